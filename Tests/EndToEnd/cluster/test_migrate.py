"""MIGRATE, against redis-server and under redis-cli --cluster reshard."""

import random
import socket
import subprocess

import pytest

from support import settings
from support.resharding import CounterLedger, check, fill
from support.server import Server


@pytest.fixture(scope="module")
def other():
    with Server(binary=settings.REDIS) as server:
        yield server


def test_keys_move_to_redis_and_back(node, redis):
    data = {f"key{number}": random.Random(number).randbytes(number**5) for number in range(18)}
    with node.connect() as ours, redis.connect() as theirs:
        for key, value in data.items():
            ours.ask("SET", key, value)
        ours.ask("EXPIRE", "key1", 1000)
        assert ours.ask("MIGRATE", *redis.address, "", 3, 30000, "KEYS", "missing", *data) == b"OK"
        assert ours.ask("DBSIZE") == 0
        theirs.ask("SELECT", 3)
        assert theirs.ask("MIGRATE", *node.address, "", 0, 30000, "KEYS", *data) == b"OK"
        assert ours.ask("MGET", *data) == list(data.values())
        assert 800 < ours.ask("TTL", "key1") <= 1000 and ours.ask("TTL", "key2") == -1


@pytest.mark.parametrize("arguments", [
    ("a", 0, 9000), ("missing", 0, 9000), ("a", 0, 9000, "COPY"), ("b", 0, 9000), ("b", 0, 9000, "REPLACE"),
    ("", 0, 9000, "KEYS", "a", "b", "c"), ("", 0, 9000, "KEYS"), ("a", 0, 9000, "KEYS", "b"), ("a", "x", 9000), ("a", 0, "x"),
    ("a", 0, 9000, "AUTH"), ("a", 0, 9000, "AUTH2", "u"), ("a", 0, 9000, "NONSENSE"),
])
def test_the_outcome_is_that_of_redis(node, other, redis, arguments):
    outcomes = []
    for server in node, redis:
        with server.connect() as source, other.connect() as target:
            target.pipeline([("FLUSHALL",), ("SET", "b", "old")])
            replies = source.pipeline([("MSET", *"a1b2c3"), ("MIGRATE", *other.address, *arguments), ("MGET", *"abc")])
            outcomes.append((replies[1].split()[0], b"BUSYKEY" in replies[1], replies[2], target.ask("MGET", *"abc")))
    assert outcomes[0] == outcomes[1]


def test_getkeys(node, redis):
    with node.connect() as ours, redis.connect() as theirs:
        for rest in ("a", 0, 1), ("", 0, 1, "AUTH", "keys", "KEYS", "a", "b"):
            command = ("COMMAND", "GETKEYS", "MIGRATE", "127.0.0.1", 1, *rest)
            assert ours.ask(*command) == theirs.ask(*command)


def test_a_login_is_neither_shared_nor_shown(node, start):
    target = start(directives={"requirepass": "secret"})
    with node.connect() as source, node.connect() as monitor:
        source.ask("MSET", *"a1b2")
        monitor.ask("MONITOR")
        assert source.ask("MIGRATE", *target.address, "a", 0, 9000, "AUTH", "secret") == b"OK"
        line = monitor.read()
        assert b"MIGRATE" in line and b"secret" not in line
        assert "NOAUTH" in source.ask("MIGRATE", *target.address, "b", 0, 9000)
        assert "WRONGPASS" in source.ask("MIGRATE", *target.address, "b", 0, 9000, "AUTH2", "default", "wrong")
        assert "out of range" in source.ask("MIGRATE", *target.address, "b", 99, 9000, "AUTH", "secret")
        assert source.ask("MGET", *"ab") == [None, b"2"]


@pytest.mark.parametrize("answer, reply, count", [(b"+OK\r\n", b"+OK", 1), (b"", b"-IOERR", 6), (b"nonsense\r\n", b"-IOERR", 6)])
def test_only_its_keys_wait_for_a_slow_target(node, answer, reply, count):
    with socket.create_server(("127.0.0.1", 0)) as listener, node.connect() as source, node.connect() as writer, node.connect() as other:
        source.ask("SET", "{a}1", 5)
        source.send(b"MIGRATE 127.0.0.1 %d {a}1 0 60000\r\n" % listener.getsockname()[1])
        with listener.accept()[0] as target:
            assert b"SELECT" in target.recv(1000)
            target.sendall(b"+OK\r\n")
            assert b"RESTORE" in target.recv(1000)
            writer.send(b"INCR {a}1\r\n")
            assert other.ask("INCR", "{a}2") == 1
            target.sendall(answer)
        assert source.read().startswith(reply)
        assert writer.read() == b":%d\r\n" % count
        assert source.ask("MIGRATE", *listener.getsockname(), "{a}1", 0, 50).startswith("IOERR")
        assert source.ask("GET", "{a}1") == b"%d" % count


def test_the_deletion_reaches_the_aof(start, redis):
    server = start(directives={"appendonly": "yes", "appendfsync": "always"})
    with server.connect() as source:
        source.ask("MSET", *"a1b2c3")
        assert source.ask("MIGRATE", *redis.address, "", 0, 9000, "KEYS", "a", "b") == b"OK"
    server.kill()
    server.start()
    with server.connect() as source:
        assert source.ask("KEYS", "*") == [b"c"]


def test_redis_cli_reshards_to_and_from_redis(cluster):
    first, second, theirs = *cluster.start(2), cluster.add(binary=settings.REDIS)
    cluster.form()
    data = fill(cluster.nodes, 6000)
    assert first.ask("MIGRATE", *second.address, "", 0, 9000, "KEYS", "a", "b").startswith("CROSSSLOT")
    assert first.ask("MIGRATE", *second.address, "a", 0, 9000).startswith("MOVED")
    with CounterLedger(cluster) as ledger:
        for source, target in (first, theirs), (theirs, second), (second, first):
            move = ["--cluster-from", source.id, "--cluster-to", target.id, "--cluster-slots", "20", "--cluster-yes"]
            subprocess.run(["redis-cli", "--cluster", "reshard", first.endpoint, *move], check=True, timeout=120)
            cluster.settle()
            assert target.myself().ranges[0].start == 0
            assert sum(target.run("CLUSTER", "COUNTKEYSINSLOT", number) for number in range(20)) > 0
    assert set(ledger.errors) <= {"MOVED", "ASK"}
    check(cluster.nodes, data | ledger.data)
