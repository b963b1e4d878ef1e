"""What a client's own command publishes or invalidates follows the reply, as in Redis 7.4 and later. WAITAOF where nothing may block."""

import itertools

import pytest

from support import peers
from support.replication import with_cores
from support.resp import encode
from support.waiting import wait_for

PUBLISH = "redis.call('publish', 'news', 'x') return 7"
WRITE = "redis.call('set', KEYS[1], 1) " + PUBLISH
# The keys a and b lie on different cores. Each row ends with the number of pushes.
OWN = [
    ([("PUBLISH", "news", "x")], 1),
    ([("SPUBLISH", "shard", "x")], 1),
    ([("MULTI",), ("PING",), ("PUBLISH", "news", "x"), ("PING",), ("EXEC",)], 1),
    ([("EVAL", PUBLISH, 0)], 1),
    ([("EVAL", "redis.call('publish', 'news', 'x') return redis.error_reply('ERR no')", 0)], 1),
    ([("EVAL", "redis.call('publish', 'news', 'x') for i = 1, 3e6 do end return 7", 0)], 1),
    ([("EVAL", WRITE, 1, "a")], 2),
    ([("EVAL", WRITE, 1, "b")], 2),
    ([("EVAL", WRITE, 2, "a", "b")], 2),
    ([("MULTI",), ("EVAL", WRITE, 1, "a"), ("EVAL", WRITE, 1, "b"), ("EXEC",)], 4),
    ([("MSET", "a", 1, "b", 1)], 2),
]


@pytest.fixture(params=[1, 4, "redis8"])
def server(request, start):
    if request.param == "redis8":
        return start(binary=peers.redis8())
    return start(with_cores(request.param), cores=request.param)


def listening(server):
    connection = server.connect(protocol=3)
    connection.pipeline([("SUBSCRIBE", "news"), ("SSUBSCRIBE", "shard"), ("PSUBSCRIBE", "__keyspace@0__:[abd]*")])
    return connection


def pushes(replies):
    return [reply.startswith(b">") for reply in replies]


def test_own_messages_follow_the_reply(server):
    with server.connect() as other:
        assert other.ask("CONFIG", "SET", "notify-keyspace-events", "KA") == b"OK"
    for _, (commands, count) in itertools.product(range(4), OWN):
        with listening(server) as client:
            client.send(b"".join(encode(*command) for command in commands))
            assert pushes(client.read_many(len(commands) + count)) == [False] * len(commands) + [True] * count, commands


@pytest.mark.parametrize("kind", ["event", "invalidation"])
def test_what_a_woken_command_causes_follows_its_reply(server, kind):
    with server.connect() as other:
        assert other.ask("CONFIG", "SET", "notify-keyspace-events", "KA" if kind == "event" else "") == b"OK"
        for number, source, target in itertools.product(range(4), "ab", "ab"):
            source, target = f"s{{{source}}}", f"d{{{target}}}"
            with listening(server) as client:
                if kind == "invalidation":
                    client.pipeline([("CLIENT", "TRACKING", "ON"), ("LLEN", target)])
                client.send(encode("BLMOVE", source, target, "LEFT", "LEFT", 0))
                wait_for(lambda: b"blocked_clients:1\r\n" in other.ask("INFO", "clients"), every=0.002)
                assert other.ask("LPUSH", source, number) == 1
                assert pushes(client.read_many(2)) == [False, True], (source, target)


def test_waitaof_answers_at_once_in_scripts_and_transactions(server):
    script = "return redis.call('waitaof', ARGV[1], 5, 0)"
    with server.connect() as client:
        assert client.ask("EVAL", script, 0, 0) == [0, 0]
        assert "appendonly is disabled" in client.ask("EVAL", script, 0, 1)
        assert client.ask("CONFIG", "SET", "appendonly", "yes", "appendfsync", "always") == b"OK"
        assert client.ask("SET", "a", 1) == b"OK" and client.ask("WAITAOF", 1, 0, 0) == [1, 0]
        for keys in [(), ("a",), ("b",), ("a", "b")]:
            assert client.ask("EVAL", script, len(keys), *keys, 1) == [1, 0]
        for keys in [("a",), ("b",), ("a", "b")]:
            assert client.ask("EVAL", "redis.call('set', KEYS[1], 2) " + script, len(keys), *keys, 1)[1] == 0
        replies = client.pipeline([("MULTI",), ("SET", "a", 3), ("WAITAOF", 1, 5, 0), ("SET", "b", 3), ("EXEC",)])
        assert replies[-1] in [b"*3\r\n+OK\r\n*2\r\n:%d\r\n:0\r\n+OK\r\n" % synced for synced in (0, 1)]
