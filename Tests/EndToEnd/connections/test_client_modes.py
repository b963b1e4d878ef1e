"""Tracking, ACL rules and client limits hold on the short paths across cores. `Tests/run races` runs this file too."""

import random
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import settings
from support.replication import ask, with_cores
from support.resp import encode, parse
from support.slots import keys_on_each_core

pytestmark = pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="Redis has no cores")

CORES = 3
KEYS = keys_on_each_core(CORES, 1)
RUN = ("EVAL", "return redis.call(unpack(ARGV))", 0)


@pytest.fixture
def server(start):
    node = start(with_cores(CORES, **{"shard-reserve": "1gb", "appendonly": "yes", "maxmemory-clients": "256mb"}))
    yield node
    assert node.stop() == 0 and "ThreadSanitizer" not in node.whole_log()


def reads(key, other):
    """The last reply of each, or its last element, is the list of the members of `key`."""
    members = ("SMEMBERS", key)
    return [
        [members],
        [("SUNION", key, b"{%b}none" % other)],
        [(*RUN, *members)],
        [("SORT_RO", key, "BY", "none:*")],
        [("MULTI",), ("PTTL", key), members, ("EXEC",)],
        [("MULTI",), ("INCR", b"{%b}count" % other), members, ("EXEC",)],
        [("WATCH", b"{%b}none" % other), ("MULTI",), (*RUN, "PING"), members, ("EXEC",)],
    ]


def writes(key, other, member):
    return [
        [("SADD", key, member)],
        [(*RUN, "SREM", key, member)],
        [("SMOVE", key, other, member)],
        [("COPY", key, other, "REPLACE")],
        [("MULTI",), ("SREM", key, member), ("SADD", other, member), ("EXEC",)],
    ]


class CachingClient:
    def __init__(self, server, seed):
        self.connection, self.draw, self.cache = server.connect(protocol=3, timeout=120), random.Random(seed), {}
        assert self.connection.ask("AUTH", "app", "secret") == self.connection.ask("CLIENT", "TRACKING", "ON") == b"OK"

    def reply(self):
        while (frame := self.connection.read()).startswith(b">"):
            for key in parse(frame)[1]:
                self.cache.pop(key, None)
        assert not frame.startswith(b"-"), frame
        return parse(frame)

    def work(self):
        steps = []
        for _ in range(4):
            key, other = self.draw.sample(KEYS, 2)
            if self.draw.random() < 0.7:
                steps.append((key, self.draw.choice(reads(key, other))))
            else:
                steps.append((None, self.draw.choice(writes(key, other, self.draw.randrange(4)))))
        self.connection.send(b"".join(encode(*command) for _, commands in steps for command in commands))
        for key, commands in steps:
            replies = [self.reply() for _ in commands]
            if key:
                self.cache[key] = sorted(replies[-1][-1] if len(commands) > 1 else replies[0])


def test_no_client_keeps_a_stale_value(server):
    ask(server, "ACL", "SETUSER", "app", "on", ">secret", "+@all", "-@admin", "~*")
    clients, checked = [CachingClient(server, seed) for seed in range(6)], 0
    with ThreadPoolExecutor(len(clients)) as pool, server.connect(timeout=120) as judge:
        for _ in range(60 if settings.SANITIZED else settings.by_tier(300, 10_000)):
            list(pool.map(CachingClient.work, clients))
            truth = {key: sorted(judge.ask("SMEMBERS", key)) for key in KEYS}
            for client in clients:
                client.connection.send(encode("PING"))
                assert client.reply() == b"PONG"
                assert client.cache == {key: truth[key] for key in client.cache}
                checked += len(client.cache)
    assert checked > 100 and int(server.info("coronet")["hand_overs"]) > 0
    for client in clients:
        client.connection.close()


@pytest.mark.parametrize("limit", [("maxmemory-clients", "4mb"), ("client-output-buffer-limit", "normal 4mb 0 0")])
@pytest.mark.parametrize(
    ("fill", "command", "left"),
    [
        ("RPUSH A LARGE", "LMOVE A B LEFT LEFT", (0, 1)),
        ("RPUSH A LARGE", "BLPOP B A 0", (0, 0)),
        ("ZADD A 1 LARGE", "ZMPOP 2 B A MIN", (0, 0)),
        ("SADD A LARGE", "SUNION A B", (1, 0)),
        ("XADD A 1 field LARGE", "XREAD STREAMS A B 0 0", (1, 0)),
    ],
)
def test_a_reply_over_the_limit_closes_only_its_client(server, limit, fill, command, left):
    names = {"A": KEYS[0], "B": KEYS[1], "LARGE": b"x" * (6 << 20)}
    ask(server, *(names.get(word, word) for word in fill.split()))
    ask(server, "CONFIG", "SET", *limit)
    small = [b"{%b}small" % key for key in KEYS[:2]]
    ask(server, "SADD", small[0], "one")
    neighbours = [server.connect(timeout=60) for _ in range(6)]
    with server.connect(timeout=60) as client:
        client.send(encode(*(names.get(word, word) for word in command.split())))
        for neighbour in neighbours:
            neighbour.send(encode("SUNION", *small) * 20)
        assert client.read_to_close() == b""
    for neighbour in neighbours:
        with neighbour:
            assert set(neighbour.read_many(20)) == {b"*1\r\n$3\r\none\r\n"}
    assert tuple(ask(server, "EXISTS", key) for key in KEYS[:2]) == left


def test_moves_without_replies_are_made(server):
    ask(server, "RPUSH", KEYS[0], *range(50))
    with server.connect(timeout=60) as client:
        client.send(encode("CLIENT", "REPLY", "OFF") + encode("RPOPLPUSH", *KEYS[:2]) * 50)
        assert client.ask("CLIENT", "REPLY", "ON") == b"OK"
        assert [int(number) for number in client.ask("LRANGE", KEYS[1], 0, -1)] == list(range(50))


@pytest.mark.parametrize("user", ["default", "app"])
def test_each_pop_of_a_pipeline_is_checked(server, user):
    ask(server, "ACL", "SETUSER", "admin", "on", ">secret", "+@all", "~*")
    with server.connect(timeout=60) as admin, server.connect(timeout=60) as client:
        admin.ask("AUTH", "admin", "secret")
        admin.ask("ACL", "SETUSER", user, "on", "nopass", "+@all")
        assert client.ask("AUTH", user, "any") == b"OK"
        for key in KEYS:
            for allowed, denied in [(key, b"{%b}2" % key), (b"{%b}2" % key, key)]:
                admin.pipeline([("RPUSH", allowed, 1, 2), ("RPUSH", denied, 1), ("ACL", "SETUSER", user, "resetkeys", b"~" + allowed)])
                replies = client.pipeline([("BLPOP", name, 0) for name in (allowed, denied, allowed)])
                assert [reply[:2] for reply in replies] == [b"*2", b"-N", b"*2"]
                assert admin.ask("LPOP", denied) == b"1"
