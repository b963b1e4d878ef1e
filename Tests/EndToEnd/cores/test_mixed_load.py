"""Four-core nodes with many features in use at once. `Tests/run races` runs this file under ThreadSanitizer."""

import contextlib
import random
import socket
from concurrent.futures import ThreadPoolExecutor

from support import settings
from support.awkward import Awkward
from support.families import listed, random_command
from support.ports import free_port
from support.replication import ask, assert_copies, follow, mixed_writes, with_cores
from support.waiting import wait_for

ROUNDS = settings.by_tier(10, 150)
RANDOM = listed("random")
COMPUTED_KEYS = "for i = 1, 4 do redis.call('INCR', ARGV[1] .. i) end return redis.call('SCAN', 0)[1]"


def key(chance):
    return f"k{chance.randrange(40)}"


def collections(chance):
    return [random_command(RANDOM, chance) for _ in range(20)]


def strings(chance):
    return [*mixed_writes(chance, 20), ("MGET", key(chance), key(chance), key(chance)), ("SET", key(chance), 1, "PX", 1)]


def scripts(chance):
    return [
        ("EVAL", "return redis.call('INCR', KEYS[1])", 1, key(chance)), ("EVAL", COMPUTED_KEYS, 0, "computed"),
        ("EVAL", "return redis.call('MSET', KEYS[1], 1, KEYS[2], 2)", 2, key(chance), key(chance)),
        ("WATCH", key(chance), key(chance)), ("MULTI",), ("INCR", key(chance)), ("INCR", key(chance)), ("EXEC",),
    ]


def caching(chance):
    return [*[("GET", "hot")] * 100, ("SET", "hot", chance.random()), ("LEASE.GET", f"lease{chance.random()}", 10), ("WAIT", 1, 1)]


def messages(chance):
    return [("PUBLISH", "news", chance.randbytes(200)), ("RPUSH", "jobs", 1), ("BLMOVE", "jobs", key(chance), "LEFT", "LEFT", 0.01)]


def administration(chance):
    return [chance.choice([
        ("INFO", "everything"), ("CLIENT", "LIST"), ("BGSAVE",), ("BGREWRITEAOF",), ("SLOWLOG", "GET"), ("MEMORY", "STATS"), ("HOTKEYS",),
        ("CONFIG", "SET", "maxmemory-samples", chance.randrange(3, 9)), ("ACL", "SETUSER", "reader", "on", f"~{key(chance)}"),
        ("SCRIPT", "FLUSH"), ("KEYS", "k*"), ("PUBSUB", "CHANNELS"), ("CONFIG", "RESETSTAT"), ("LATENCY", "HISTOGRAM"),
    ]) for _ in range(2)]


def run_clients(server, loads):
    """Every command gets a reply. Random ones may be refused."""

    def client(seed):
        chance = random.Random(settings.seed() + seed)
        for _ in range(5):
            # A new connection lands on another core.
            with server.connect(timeout=120) as connection:
                for _ in range(ROUNDS // 5):
                    connection.pipeline(loads[seed](chance))

    with ThreadPoolExecutor(len(loads)) as pool:
        list(pool.map(client, range(len(loads))))


def assert_clean_exit(*servers):
    for server in servers:
        status = server.stop()
        assert "ThreadSanitizer" not in server.whole_log()
        assert status == 0


def test_a_primary_and_its_replica_agree_after_a_mixed_load(start):
    directives = with_cores(4, **{"appendonly": "yes", "shard-reserve": "1gb"})
    primary, replica = start({**directives, "notify-keyspace-events": "KEA"}), start(directives)
    Awkward(large_bytes=200_000, string_bytes=100_000, alone=True).fill(primary)
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(1) as pool:
        subscriber, tracker = (stack.enter_context(primary.connect(protocol=3, timeout=120)) for _ in range(2))
        subscriber.ask("PSUBSCRIBE", "news*")
        assert tracker.ask("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "k") == b"OK"
        link = pool.submit(follow, replica, primary)
        run_clients(primary, [collections, strings, strings, scripts, caching, messages, administration])
        link.result()
        assert b"pmessage" in subscriber.read()
        assert b"invalidate" in tracker.read()
    wait_for(lambda: ask(primary, "WAIT", 1, 100) == 1, seconds=60)
    assert_copies(primary, replica)
    assert_clean_exit(replica, primary)


def test_a_full_node_evicts_while_it_is_scraped_and_monitored(start):
    metrics_port = free_port()
    node = start(with_cores(4, **{
        "maxmemory": "24mb", "maxmemory-policy": "allkeys-lru", "activedefrag": "yes", "metrics-port": metrics_port, "shard-reserve": "1gb",
    }))

    def fill(chance):
        return [("SET", f"fill{chance.random()}", bytes(chance.randrange(2_000_000 // ROUNDS))) for _ in range(40)]

    def scrape(chance):
        with socket.create_connection(("127.0.0.1", metrics_port), timeout=120) as http:
            http.sendall(b"GET /metrics HTTP/1.0\r\n\r\n")
            assert b"coronet_" in http.makefile("rb").read()
        return [("GET", key(chance))]

    with node.connect(timeout=120) as monitor:
        assert monitor.ask("MONITOR") == b"OK"
        run_clients(node, [strings, scripts])
        assert monitor.read().startswith(b"+")
    run_clients(node, [fill, fill, scrape, collections, scripts, caching])
    assert int(node.info("stats")["evicted_keys"]) > 0
    assert_clean_exit(node)
