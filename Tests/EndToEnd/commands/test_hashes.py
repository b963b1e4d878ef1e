"""Hash fields that expire, and what a comparison with redis-server 7.0 cannot show of hashes."""

import random

import pytest

from support import peers, settings
from support.append_log import client, kill, start_in, wait_for_rewrite
from support.replication import ask, assert_copies, follow
from support.resp import parse
from support.server import Server
from support.waiting import wait_for

FAR = 4102444800000


def test_deadlines_are_set_read_and_taken_away(node):
    with node.connect() as c:
        c.ask("HSET", "h", "a", 1, "b", 2, "c", 3)
        assert c.ask("HPEXPIREAT", "h", FAR + 1, "FIELDS", 2, "a", "x") == [1, -2]
        assert c.ask("HEXPIRETIME", "h", "FIELDS", 3, "a", "b", "x") == [FAR // 1000 + 1, -1, -2]
        for condition, expected in [("XX", [1, 0]), ("GT", [0, 0]), ("LT", [0, 1]), ("NX", [0, 0])]:
            assert c.ask("HEXPIREAT", "h", FAR // 1000, condition, "FIELDS", 2, "a", "b") == expected
        assert c.ask("HEXPIRE", "h", 1000, "FIELDS", 1, "c") == [1]
        assert 0 < c.ask("HTTL", "h", "FIELDS", 1, "c")[0] <= 1000 < c.ask("HPTTL", "h", "FIELDS", 1, "c")[0]
        c.pipeline([("HINCRBY", "h", "a", 1), ("HSET", "h", "b", 2)])
        assert c.ask("HPERSIST", "h", "FIELDS", 3, "c", "c", "x") == [1, -1, -2]
        assert c.ask("HPEXPIRETIME", "h", "FIELDS", 3, "a", "b", "c") == [FAR, -1, -1]
        assert c.ask("HPEXPIRE", "h", 0, "FIELDS", 3, "a", "b", "c") == [2, 2, 2]
        assert c.ask("EXISTS", "h") == 0 and c.ask("HTTL", "h", "FIELDS", 1, "a") == [-2]
        assert c.ask("HEXPIRE", "h", -1, "FIELDS", 1, "a").startswith("ERR invalid expire time")
        for words in [(1 << 48, "FIELDS", 1, "a"), (1, "FIELDS", 2, "a"), (1, "NX", "FIELDS", 0), (1, "NO", 1, "a")]:
            assert c.ask("HEXPIRE", "h", *words).startswith("ERR")


def test_every_unit_means_the_same_deadline(node1):
    # One transaction has one time.
    table = [
        ("HSET h a 1 b 2", 2),
        ("HEXPIRE h 100 FIELDS 1 a", [1]),
        ("HTTL h FIELDS 2 a b", [100, -1]),
        ("HPTTL h FIELDS 1 a", [100_000]),
        ("HEXPIREAT h 4102444800 FIELDS 1 b", [1]),
        ("HEXPIRETIME h FIELDS 1 b", [4102444800]),
    ]
    with node1.connect() as c:
        replies = c.pipeline([("MULTI",), *(line.split() for line, _ in table), ("EXEC",)])
    assert parse(replies[-1]) == [reply for _, reply in table]


def test_deadlines_behave_as_in_redis_8(node1):
    chance = random.Random(settings.SEED or 1)

    def command():
        key, fields = chance.choice(["h", "i"]), chance.choices("abcd", k=chance.randint(1, 3))
        named, time = ("FIELDS", len(fields), *fields), chance.choice([1, FAR, FAR + 1, FAR + 1000])
        return chance.choice([
            ("HSET", key, fields[0], 1), ("HSETNX", key, fields[0], 1), ("HDEL", key, fields[0]), ("HINCRBY", key, fields[0], 1),
            ("HLEN", key), ("HPEXPIREAT", key, FAR, *named),
            ("HPEXPIREAT", key, time, *chance.choice([(), (), ("NX",), ("XX",), ("GT",), ("LT",)]), *named),
            ("HPERSIST", key, *named), ("HPEXPIRETIME", key, *named), ("HEXPIRETIME", key, *named), ("COPY", "h", "i", "REPLACE"),
        ])

    commands = [command() for _ in range(2000)]
    with Server(peers.redis8()) as peer, peer.connect() as theirs, node1.connect() as ours:
        for words, got, wanted in zip(commands, ours.pipeline(commands), theirs.pipeline(commands), strict=True):
            assert got == wanted, words


def test_fields_expire_untouched_and_reach_replica_aof_and_subscribers(start, folder, cores):
    primary = start({"appendonly": "yes", "dir": folder, "notify-keyspace-events": "Ehg"}, cores=cores)
    replica = follow(start(cores=2), primary)
    listener = client(primary).pubsub(ignore_subscribe_messages=True)
    listener.subscribe("__keyevent@0__:hexpired")
    wait_for(lambda: ask(primary, "PUBSUB", "NUMSUB", "__keyevent@0__:hexpired")[1] == 1)
    fields = [f"f{number}" for number in range(500)]
    with primary.connect() as c:
        c.pipeline([
            ("HSET", "h", "stays", 1, *(word for field in fields for word in (field, 1))), ("HSET", "{a}gone", "f", 1),
            ("HPEXPIREAT", "h", FAR, "FIELDS", 1, "stays"), ("HINCRBYFLOAT", "h", "stays", 0.5),
            ("MULTI",), ("HPEXPIRE", "h", 50, "FIELDS", 500, *fields), ("HPEXPIRE", "{a}gone", 50, "FIELDS", 1, "f"),
            ("RENAME", "{a}gone", "{b}gone"), ("EXEC",),
        ])
    wait_for(lambda: ask(replica, "DBSIZE") == 1, "the hash without fields stays")
    heard = set()
    wait_for(lambda: heard.add((listener.get_message(timeout=0.1) or {}).get("data")) or heard >= {b"h", b"{b}gone"})
    wait_for(lambda: primary.info("stats")["expired_subkeys"] == "501", "the fields stay")
    assert_copies(primary, replica)
    assert ask(replica, "HPEXPIRETIME", "h", "FIELDS", 2, "stays", "f0") == [FAR, -2]
    primary.stop()
    again = start({"appendonly": "yes", "dir": folder}, cores=2)
    assert ask(again, "DEBUG", "DIGEST") == ask(replica, "DEBUG", "DIGEST")


def test_a_replica_hides_expired_fields_until_its_primary_removes_them(start):
    primary = start()
    replica = follow(start(), primary)
    ask(primary, "DEBUG", "SET-ACTIVE-EXPIRE", 0)
    ask(primary, "HSET", "h", "a", 1, "b", 2)
    ask(primary, "HPEXPIRE", "h", 600_000, "FIELDS", 1, "a")
    assert_copies(primary, replica)
    for node in (primary, replica):
        assert ask(node, "DEBUG", "ADVANCE-CLOCK", 600_001) == b"OK"
    assert ask(replica, "HGET", "h", "a") is None
    with replica.connect() as c:
        assert c.ask("HGETALL", "h") == c.ask("HSCAN", "h", 0)[1] == [b"b", b"2"]
        assert c.ask("HLEN", "h") == 1 and c.ask("HRANDFIELD", "h", -9) == [b"b"] * 9
    assert ask(primary, "HINCRBY", "h", "a", 5) == 5
    assert_copies(primary, replica)


@pytest.mark.parametrize("preamble", ["yes", "no"])
def test_deadlines_outlast_a_rewrite(folder, preamble):
    node = start_in(folder, aof_use_rdb_preamble=preamble)
    client(node).hset("h", mapping={"a": 1, "b": 2})
    client(node).hpexpireat("h", FAR, "a")
    client(node).restore("copy", FAR, client(node).dump("h"), absttl=True)
    client(node).bgrewriteaof()
    wait_for_rewrite(client(node))
    kill(node)
    node = start_in(folder)
    assert [client(node).hpexpiretime(key, "a", "b") for key in ("h", "copy")] == [[FAR, -1]] * 2
    node.stop()


@pytest.mark.parametrize("size", [8, 600])
def test_random_fields_and_scans(node1, size):
    data = {b"f%d" % number: b"%d" % number for number in range(size)}
    c = client(node1)
    c.hset("h", mapping=data)
    assert set(c.hrandfield("h", -30 * size)) == set(data) and len({c.hrandfield("h") for _ in range(50)}) > 3
    some = c.hrandfield("h", size - 2)
    assert len(set(some)) == size - 2 and set(some) <= set(data)
    assert sorted(c.hscan_iter("h", count=7)) == sorted(data.items())
    assert sorted(c.hscan_iter("h", no_values=True)) == sorted(data)
    assert "out of range" in ask(node1, "HRANDFIELD", "h", -(1 << 61))


def test_the_packing_limits_apply_at_once(start):
    c = client(start({"hash-max-listpack-entries": 2}))
    for name, limit, expected in [("a", None, b"hashtable"), ("b", 3, b"listpack")]:
        if limit:
            c.config_set("hash-max-ziplist-entries", limit)
        c.hset(name, mapping={1: 1, 2: 2, 3: 3})
        assert c.object("encoding", name) == expected
