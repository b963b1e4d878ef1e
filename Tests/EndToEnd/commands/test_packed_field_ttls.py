"""A small hash stays packed with the TTLs of its fields."""

import random

import pytest

from support import peers, settings
from support.digest import assert_same, digest
from support.replication import advance_clocks, ask, assert_copies, follow
from support.waiting import wait_for

HOUR = 3_600_000
FAR = 4_000_000_000_000
KEYS = ["{a}1", "{a}2", "{b}1"]


def request(chance, deadline):
    key, other = chance.sample(KEYS, 2)
    # Some names and values are too long for a pack, and some fill a record to its last byte.
    f, g = (name * chance.choice([1] * 60 + [64, 120, 130]) for name in chance.sample("abcdefgh", 2))
    value, time = "v" * chance.choice([0, *[3] * 50, 64, 116, 117, 124, 125, 200]), deadline(chance)
    return chance.choice([
        *[("HSET", key, f, value, g, 1), ("HPEXPIREAT", key, time, "FIELDS", 2, f, g)] * 5,
        ("HSETEX", key, "PXAT", time, "FIELDS", 1, f, value), ("HSETEX", key, "KEEPTTL", "FIELDS", 1, f, value),
        ("HPEXPIREAT", key, time, chance.choice(["NX", "XX", "GT", "LT"]), "FIELDS", 1, f), ("HGETEX", key, "PXAT", time, "FIELDS", 1, f),
        ("HPERSIST", key, "FIELDS", 2, f, g), ("HDEL", key, f), ("HINCRBY", key, g, 1000), ("HSETNX", key, f, value), ("HLEN", key),
        ("HPEXPIRETIME", key, "FIELDS", 2, f, g), ("HMGET", key, f, g), ("HSTRLEN", key, f), ("COPY", key, other, "REPLACE"),
        ("RENAME", key, other), ("MOVE", key, 1), ("SWAPDB", 0, 1), ("PEXPIREAT", key, FAR), ("PERSIST", key), ("DEL", key),
        ("MSETNX", key, 1, other, 1) if chance.random() < 0.1 else ("EXISTS", key)])


@pytest.mark.quick("*-64")
@pytest.mark.parametrize("longest", [64, 250])
def test_random_commands_answer_as_in_redis(start, cores, longest):
    limits = {"hash-max-listpack-value": longest, "hash-max-listpack-entries": 7}
    ours, theirs = start(limits, cores=cores), start(limits, binary=peers.redis8())
    chance = random.Random(settings.seed())
    with ours.connect() as a, theirs.connect() as b:
        for _ in range(settings.by_tier(60, 600)):
            batch = [request(chance, lambda chance: FAR + chance.randrange(50)) for _ in range(50)]
            for words, found, expected in zip(batch, a.pipeline(batch), b.pipeline(batch), strict=True):
                assert found == expected, words
            if chance.random() < 0.1:
                assert a.ask("DEBUG", "RELOAD") == b"OK"
    assert_same(digest(theirs), digest(ours))


@pytest.mark.quick("0")
@pytest.mark.parametrize("is_active", [0, 1])
def test_their_fields_expire_as_those_of_a_large_hash_do(start, is_active):
    packed, trees = start({"hash-max-listpack-value": 250}, cores=2), start({"hash-max-listpack-entries": 0}, cores=2)
    replica, chance, now = follow(start(), packed), random.Random(settings.seed()), ask(packed, "TIME")
    hours = int(now[0]) * 1000 // HOUR * HOUR
    offset = int(now[0]) * 1000 - hours + HOUR // 2
    with packed.connect() as a, trees.connect() as b:
        for each in a, b:
            each.ask("DEBUG", "SET-ACTIVE-EXPIRE", is_active)
        for _ in range(settings.by_tier(40, 400)):
            # Each deadline is half an hour away from the times at which requests run.
            batch = [request(chance, lambda chance, base=hours + offset: base + chance.randrange(4) * HOUR) for _ in range(50)]
            batch = [words for words in batch if words[0].startswith("H") or words[0] == "SWAPDB"]
            assert a.pipeline(batch) == b.pipeline(batch), batch
            advance_clocks(HOUR, packed, trees, replica)
            hours += HOUR
            for key in KEYS:
                assert sorted(a.ask("HGETALL", key)) == sorted(b.ask("HGETALL", key))
                cursor, found = a.ask("HSCAN", key, 0, "COUNT", 1000)
                assert cursor == b"0" and sorted(found) == sorted(a.ask("HGETALL", key))
    assert_copies(packed, replica)


@pytest.mark.parametrize("way", [
    [], [("RENAME", "{a}1", "{a}2")], [("RENAME", "{a}1", "{b}1")], [("COPY", "{a}1", "{b}1")], [("COPY", "{a}1", "{a}2")],
    [("MOVE", "{a}1", 1)],
    [("DEBUG", "RELOAD")], [("HSET", "{a}1", "f", "x" * 100), ("HEXPIRE", "{a}1", 7200, "FIELDS", 1, "f")]], ids=str)
def test_a_hash_that_nobody_reads_goes_with_its_last_field(start, way):
    node = start(cores=2)
    for words in [("HSETEX", "{a}1", "EX", 3600, "FIELDS", 2, "f", 1, "g", 2), *way]:
        assert not isinstance(ask(node, *words), str)
    advance_clocks(3 * HOUR, node)
    wait_for(lambda: not node.info("keyspace"))


@pytest.mark.medium
def test_a_session_takes_no_more_memory_than_in_redis(start):
    def bytes_each(server):
        before = int(server.info("memory")["used_memory"])
        with server.connect() as connection:
            for first in range(0, 20_000, 500):
                connection.pipeline([words for number in range(first, first + 500) for words in [
                    ("HSET", f"session:{number}", "user", number, "token", "t" * 32, "csrf", "c" * 16, "lang", "en", "seen", 1_700_000_000),
                    ("HPEXPIREAT", f"session:{number}", FAR + number, "FIELDS", 2, "token", "csrf")]])
            assert connection.ask("OBJECT", "ENCODING", "session:0") == b"listpackex"
        return (int(server.info("memory")["used_memory"]) - before) / 20_000

    assert bytes_each(start(cores=2)) <= bytes_each(start(binary=peers.redis8()))
