"""Deep pipelines of large requests, which are received straight into their connection's buffer. `Tests/run races` runs this file too."""

import contextlib
import random
import socket
import struct
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import settings
from support.append_log import kill
from support.proxy import Proxy
from support.replication import ask, assert_copies, follow, with_cores
from support.resp import encode, parse
from support.waiting import wait_for

pytestmark = pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="Redis has no cores")

LENGTHS = [1, 3000, 32_767, 32_768, 40_000, 100_000, 100_000, 262_144, 1_100_000]
STEPS = settings.by_tier(40, 200)
SETUPS = {
    "one core": (1, {}),
    "four cores": (4, {}),
    "epoll": (2, {"io-backend": "epoll"}),
    "few small buffers": (2, {"receive-buffer-size": 4096, "receive-buffers": 64, "receive-bundles": "yes"}),
    "strict order": (2, {"pipeline-order": "strict"}),
    "always": (2, {"appendfsync": "always"}),
    "client limit": (2, {"maxmemory-clients": "400mb"}),
}


def steps(key, other, value):
    """Ways to store a value: requests, with their replies."""
    return [
        [(("SET", key, value), b"OK")],
        [(("SET", key, value, "EX", 10_000), b"OK"), (("GET", key), value)],
        [(("MSET", other, value[::-1], key, value), b"OK")],
        [(("MULTI",), b"OK"), (("SET", key, value), b"QUEUED"), (("EXEC",), [b"OK"])],
        [(("MULTI",), b"OK"), (("SET", key, value), b"QUEUED"), (("PING",), b"QUEUED"), (("EXEC",), [b"OK", b"PONG"])],
        [(("EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", 1, key, value), b"OK")],
        [(("EVAL", "return redis.call('SET', KEYS[1] .. '', ARGV[1])", 1, key, value), b"OK")],
        [(("RPUSH", key + b"q", value), 1), (("BLPOP", key + b"q", 0), [key + b"q", value]), (("SET", key, value), b"OK")],
    ]


def write(server, seed):
    """Sends one long pipeline and checks its replies. Returns the last value of each key."""
    chance, values, pipeline = random.Random(seed), {}, []
    for _ in range(STEPS):
        key = b"key:%d:%d" % (seed, chance.randrange(8))
        values[key] = chance.randbytes(chance.choice(LENGTHS))
        pipeline += chance.choice(steps(key, b"other:%d" % chance.randrange(4), values[key]))
    with ThreadPoolExecutor(1) as sender, server.connect(timeout=120) as client:
        sent = sender.submit(client.send, b"".join(encode(*request) for request, _ in pipeline))
        for number, (request, expected) in enumerate(pipeline):
            is_right = parse(client.read()) == expected
            assert is_right, f"request {number}, {request[0]}"
        sent.result()
    return values


def write_together(server):
    with ThreadPoolExecutor(3) as pool:
        return {key: value for values in pool.map(lambda seed: write(server, seed), range(3)) for key, value in values.items()}


def wrong_keys(server, values):
    with server.connect(timeout=120) as client:
        return [key for key, value in values.items() if client.ask("GET", key) != value]


def direct_bytes(node):
    return int(node.info("coronet")["ring_direct_receive_bytes"])


@pytest.mark.quick("four cores")
@pytest.mark.parametrize("setup", SETUPS)
def test_values_reach_a_replica_and_survive_a_kill(start, folder, setup):
    cores, own = SETUPS[setup]
    directives = with_cores(cores, **{"shard-reserve": "1gb", "dir": folder, "appendonly": "yes", **own})
    primary = start(directives)
    replica = follow(start(with_cores(2, **{"shard-reserve": "1gb"})), primary)
    values = write_together(primary)
    assert_copies(primary, replica)
    assert wrong_keys(replica, values) == []
    assert replica.stop() == 0
    kill(primary)
    assert "ThreadSanitizer" not in primary.whole_log() + replica.whole_log()
    assert wrong_keys(start(directives), values) == []


@pytest.mark.medium
def test_through_the_proxy(cluster):
    cluster.start(3, {"cluster-node-timeout": 15000})
    with Proxy("--cluster", cluster.form(primaries=3).nodes[0]) as proxy:
        assert wrong_keys(proxy, write_together(proxy)) == []


def test_beside_eviction(start):
    node = start(with_cores(2, **{"maxmemory": "32mb", "maxmemory-policy": "allkeys-lru"}))
    values = {number: b"%05d" % number * 20_000 for number in range(800)}
    with node.connect(timeout=120) as client:
        assert set(client.pipeline([("SET", *pair) for pair in values.items()])) == {b"+OK\r\n"}
        kept = [value == values[key] for key in values if (value := client.ask("GET", key))]
    assert all(kept) and 100 < len(kept) < 340
    assert direct_bytes(node) > 0


@pytest.mark.parametrize("resets", [False, True])
def test_a_client_that_leaves_inside_a_value_stores_none_of_it(start, resets):
    node = start(cores=2)
    value = b"v" * 3_000_000
    with node.connect(timeout=60) as client:
        assert client.ask("SET", "key", value) == b"OK"
        client.send(encode("SET", "key", value.upper())[:-3])
        client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", resets, 0))
    wait_for(lambda: node.info("clients")["connected_clients"] == "1")
    assert wrong_keys(node, {"key": value}) == []


def test_the_query_buffer_limit_holds(start):
    node = start({"client-query-buffer-limit": "16mb"})
    with node.connect(timeout=60) as client, contextlib.suppress(ConnectionError):
        client.send(encode("SET", "key", b"v" * (18 << 20)))
    wait_for(lambda: node.info("stats")["client_query_buffer_limit_disconnections"] == "1")
    assert ask(node, "EXISTS", "key") == 0
