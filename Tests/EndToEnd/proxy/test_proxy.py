"""Plain Redis and Memcached clients through the proxy, on a healthy cluster."""

import itertools
import random
import socket
import subprocess

import pymemcache
import pytest
import redis as redis_py

from support import settings
from support.cluster import Cluster, eventually
from support.ports import free_port
from support.proxy import Proxy
from support.resp import Connection, encode, parse
from support.server import Server


@pytest.fixture(scope="module")
def nodes():
    with Cluster() as cluster:
        cluster.start(3, {"core-ports": "yes", "notify-keyspace-events": "E$", "proto-max-bulk-len": "2mb"})
        yield cluster.form(primaries=3).nodes


@pytest.fixture
def proxy(nodes):
    with Proxy("--cluster", nodes[0], "--cpus", "0,1", "--client-buffer-mb", 8) as proxy:
        assert proxy.ask("FLUSHALL") == b"OK"
        yield proxy


@pytest.fixture(params=[2, 3])
def client(request, proxy):
    with redis_py.Redis(*proxy.address, protocol=request.param, socket_timeout=20) as client:
        yield client


def test_a_mixed_pipeline_reaches_the_nodes_in_batches(nodes, proxy):
    """Except for commands without a key, such as PUBLISH: they must follow the client's earlier writes on every node."""
    forms = [
        "GET #a", "SET #a 1", "MGET #a #b", "MSET #a 1 #b 1", "UNLINK #a #b #c", "COPY {#}a {#}b",
        "MULTI;INCR {#}a;INCR {#}b;EXEC", "EVAL return(redis.call('incr',KEYS[1])) 1 #a",
    ]
    pairs, waiting = 200, []

    def turns():
        return sum(int(node.info("stats")["eventloop_cycles"]) for node in nodes)

    def is_batched(connection, lines):
        before = turns()
        assert not [reply for reply in connection.pipeline([line.split() for line in lines]) if reply.startswith(b"-")]
        return turns() - before < pairs

    with proxy.connect() as connection:
        for mix in itertools.combinations_with_replacement(forms, 2):
            lines = ";".join(mix[number % 2].replace("#", str(number)) for number in range(2 * pairs)).split(";")

            # With a round trip for each request, every attempt takes twice as many. A slow host adds idle turns to some.
            if not any(is_batched(connection, lines) for _ in range(10)):
                waiting.append(mix)
    assert waiting == []


@pytest.mark.parametrize("protocol", [2, 3])
def test_a_random_pipeline_gets_the_replies_of_one_redis_server(proxy, protocol):
    rng = random.Random(protocol)
    forms = [
        "GET k", "GET k", "SET k 7", "INCR k", "APPEND k x", "GETDEL k", "TTL k", "MGET k k k k", "MSET k 1 k 2 k 3", "MSET k 1 k",
        "DEL k k", "UNLINK k k", "EXISTS k k k", "TOUCH k k", "DBSIZE", "PING", "ECHO k", "GET", "NOSUCH k", "SELECT 0", "EXEC",
        "MULTI,INCR {t}a,MGET {t}a {t}b,PING,EXEC", "MULTI,GET,EXEC", "MULTI,SET k 1,DISCARD", "RENAME {t}a {t}b", "MULTI,EXEC",
        "WATCH {t}a,INCR {t}a,MULTI,GET {t}a,EXEC", "WATCH {t}a,UNWATCH,INCR {t}a,WATCH {t}b,WATCH {t}c,MULTI,GET {t}a,EXEC",
        "SUBSCRIBE a,PSUBSCRIBE b*,SSUBSCRIBE c,PING,GET k,UNSUBSCRIBE,SUNSUBSCRIBE c,PUNSUBSCRIBE,UNSUBSCRIBE",
    ]
    lines = ",".join(rng.choices(forms, k=600)).split(",")
    commands = [[f"key{rng.randrange(12)}" if word == "k" else word for word in line.split()] for line in lines]
    with Server(settings.REDIS) as reference, reference.connect(protocol=protocol) as theirs, proxy.connect(protocol=protocol) as ours:
        for command, got, wanted in zip(commands, ours.pipeline(commands), theirs.pipeline(commands), strict=True):
            assert got == wanted, command


def test_the_whole_keyspace(client, nodes):
    data = {b"key%d" % number: b"%d" % number for number in range(500)}
    assert client.randomkey() is None
    assert client.mset(data)
    assert all(node.run("DBSIZE") > 100 for node in nodes)
    assert client.mget(data) == list(data.values())
    assert sorted(client.scan_iter(count=50)) == sorted(client.keys()) == sorted(data)
    assert client.randomkey() in data
    assert client.flushall() and client.dbsize() == 0


def test_clients_share_connections_to_core_ports(proxy, nodes):
    for _ in range(10):
        assert proxy.ask("EXISTS", *range(100)) == 0
    lines = [line for line in nodes[0].run("CLIENT", "LIST").decode().splitlines() if "cmd=exists" in line]
    assert len(lines) <= 4
    assert {line.split("laddr=127.0.0.1:")[1].split()[0] for line in lines} == set(nodes[0].info()["core_ports"].split(","))
    assert proxy.info()["proxy_redirects"] == "0"


def test_messages_and_notifications(client, nodes):
    with client.pubsub() as subscriber:
        subscriber.subscribe("news", "__keyevent@0__:set")
        subscriber.psubscribe("n*")
        assert [subscriber.get_message(timeout=20)["data"] for _ in range(3)] == [1, 2, 3]
        assert client.pubsub_numsub("news") == [(b"news", 1)]
        assert client.publish("news", "one") == 2
        nodes[2].run("PUBLISH", "note", "two")
        assert [subscriber.get_message(timeout=20)["data"] for _ in range(3)] == [b"one", b"one", b"two"]
        keys = {next(node.keys()).encode() for node in nodes}
        client.mset(dict.fromkeys(keys, 1))
        assert {subscriber.get_message(timeout=20)["data"] for _ in keys} == keys
    eventually(lambda: client.publish("news", "three") == 0, "the subscription outlives its client")


def test_shard_channels_on_several_nodes(proxy, nodes):
    with proxy.connect() as subscriber:
        for count, node in enumerate(nodes, 1):
            name = next(node.keys()).encode()
            assert subscriber.ask("SSUBSCRIBE", name) == [b"ssubscribe", name, count]
            assert proxy.ask("PUBSUB", "SHARDNUMSUB", name) == [name, 1]
            assert proxy.ask("SPUBLISH", name, "hello") == 1
            assert parse(subscriber.read()) == [b"smessage", name, b"hello"]
        assert subscriber.ask("RESET") == b"RESET"
        assert subscriber.ask("GET", "a") is None


def test_pymemcache(proxy):
    cache = pymemcache.Client(proxy.memcached_address, timeout=20, serde=pymemcache.serde.pickle_serde)
    data = {f"key{number}": [number] for number in range(300)}
    cache.set_many(data)
    assert cache.get_many([*data, "missing"]) == data
    _, version = cache.gets("key1")
    assert cache.cas("key1", b"5", version) and not cache.cas("key1", b"6", version)
    assert cache.incr("key1", 2) == 7 and proxy.ask("GET", "key1") == b"7"
    assert cache.stats()[b"pid"] == proxy.process.pid
    assert cache.flush_all(noreply=False) and proxy.ask("DBSIZE") == 0
    cache.quit()


def test_redis_benchmark(proxy):
    subprocess.run(f"redis-benchmark -p {proxy.port} -t incr,ping -n 1600 -c 1 -P 16 -q".split(), check=True, timeout=100)
    assert proxy.ask("GET", "counter:__rand_int__") == b"1600"


def test_what_cannot_be_routed_says_why(proxy):
    with proxy.connect() as connection:
        for line in ("SHUTDOWN", "DEBUG SLEEP 0", "CONFIG SET maxmemory 1", "MONITOR", "CLIENT NO-TOUCH ON", "ASKING"):
            assert b"the proxy cannot route" in connection.line(line)
        assert "cannot route" in connection.ask("MIGRATE", *proxy.address, "a", 0, 100)
        for line in ("RENAME a b", "MSETNX a 1 b 2", "WATCH a b"):
            assert connection.line(line).startswith(b"-CROSSSLOT")
        replies = [connection.line(line).split()[0] for line in ("MULTI", "SET a 1", "SET b 1", "SELECT 0", "EXEC", "DBSIZE")]
        assert replies == [b"+OK", b"+QUEUED", b"-CROSSSLOT", b"-ERR", b"-EXECABORT", b":0"]


def test_a_half_closed_client_gets_every_reply(proxy):
    with proxy.connect(timeout=60) as connection:
        connection.send(b"".join(encode("SET", number, "x" * 200) for number in range(3000)) + b"DBSIZE\r\n")
        connection.socket.shutdown(socket.SHUT_WR)
        assert connection.read_to_close() == b"+OK\r\n" * 3000 + b":3000\r\n"


def test_limits_and_bad_input_affect_only_their_client(proxy):
    value = random.Random(1).randbytes(1 << 20)
    assert proxy.ask("SET", "big", value) == b"OK"
    # First, since a thread logs one warning a second, and the large value may cause one.
    with Connection(proxy.address, receive_buffer=4096) as slow:
        slow.send(b"MGET" + b" big" * 40 + b"\r\n")
        proxy.wait_for_log("unread replies exceed")
    assert proxy.ask("SET", "big", value * 3).startswith("ERR")
    for bad in (b"*1\r\n$x\r\n", b"*1\r\n$9000000\r\n"):
        with proxy.connect() as connection:
            connection.send(b"GET a\r\n" + bad)
            assert connection.read_to_close().startswith(b"$-1\r\n-ERR Protocol error")
    assert proxy.ask("GET", "big") == value


def test_start_up_errors(proxy, nodes):
    for options, message in [
        (f"--port {proxy.port} --cluster {nodes[0]}", "Address already in use"),
        (f"--port {free_port()} --cluster 127.0.0.1:{free_port()}", "cannot connect"),
        (f"--port {free_port()}", "either --cluster or --etcd"),
        (f"--port {free_port()} --etcd nonsense", "http://"),
    ]:
        done = subprocess.run([settings.CORONET, "proxy", *options.split()], capture_output=True, text=True, timeout=60)
        assert done.returncode and message in done.stderr
