"""Hashes, lists, sets and sorted sets in files and under memory limits, beside redis-server."""

import shutil

import pytest

from support import settings
from support.append_log import client, kill, start_in, start_redis_in, wait_for_rewrite
from support.foreign_snapshots import EXPIRY_MILLIS, FOLDER, HUGE, LONG
from support.replication import ask, assert_copies, follow, under_load
from support.waiting import wait_for


def fill(server, sizes=(3, 100, 2500)):
    with server.connect(timeout=60) as c:
        for size in sizes:
            numbers = [(number - 5) * 7 ** (number % 15) for number in range(size)]
            texts = [f"member:{number}" + "x" * (number % 97 == 96) * 400 for number in range(size)]
            pairs = list(zip(texts, numbers, strict=True))
            c.pipeline([
                ("RPUSH", f"list:{size}", *numbers, *texts, ""), ("SADD", f"numbers:{size}", *numbers), ("SADD", f"set:{size}", *texts),
                ("ZADD", f"zset:{size}", "-inf", "", *(word for text, number in pairs for word in (number / 4, text))),
                ("HSET", f"hash:{size}", *(word for pair in pairs for word in pair)), ("PEXPIREAT", f"set:{size}", EXPIRY_MILLIS),
            ])


def digest(server):
    return ask(server, "DEBUG", "DIGEST")


def test_payloads_go_both_ways(node, redis):
    fill(redis)
    wanted = digest(redis)
    for source, target in [(client(redis), client(node)), (client(node), client(redis))]:
        target.flushall()
        for key in source.keys():
            target.restore(key, max(0, source.pexpiretime(key)), source.dump(key), absttl=True)
        assert digest(node) == digest(redis) == wanted


@pytest.mark.parametrize("preamble", ["yes", "no"])
def test_files_go_both_ways(folder, preamble):
    server = start_redis_in(folder, **{"aof-use-rdb-preamble": preamble})
    fill(server)
    wanted = digest(server)
    for start_next in (lambda: start_in(folder, aof_use_rdb_preamble=preamble), lambda: start_redis_in(folder)):
        client(server).bgrewriteaof()
        wait_for_rewrite(client(server))
        kill(server)
        if not server.is_redis:
            with_one_core = start_in(folder, cores=1)
            assert ask(with_one_core, "DEBUG", "RELOAD") == b"OK" and digest(with_one_core) == wanted
            with_one_core.stop()
        server = start_next()
        assert digest(server) == wanted
    server.stop()


@pytest.mark.parametrize("name", ["redis-6.2", "redis-7.2", "redis-7.4", "valkey-9.1"])
def test_the_encodings_of_other_versions_are_loaded(folder, name):
    shutil.copy(FOLDER / f"{name}.rdb", folder / "dump.rdb")
    node = start_in(folder, appendonly="no")
    c, long, huge = client(node), LONG.encode(), HUGE.encode()
    assert c.lrange("list", 0, -1) == [b"a", b"b"] and c.lrange("list:large", 0, -1) == [b"a", huge, b"b", huge]
    assert [set(c.smembers(key)) for key in ("set:numbers", "set", "set:large")] == [{b"1", b"2"}, {b"a", b"b"}, {b"a", long}]
    assert c.zscore("sorted", "a") == 1 and c.zmscore("sorted:large", ["a", "b", long]) == [float("inf"), float("-inf"), 1.5]
    assert c.hgetall("hash") == {b"f": b"v"} and c.hgetall("hash:large") == {b"f": b"v", b"g": long}
    deadline = -1 if name in ("redis-6.2", "redis-7.2") else EXPIRY_MILLIS
    assert [c.hpexpiretime(key, "f", "g") for key in ("fields", "fields:large")] == [[deadline, -1]] * 2
    node.stop()


def test_a_full_sync_shows_one_instant_of_collections_that_change(start):
    size = settings.by_tier(40_000, 1_000_000)
    primary = start(cores=2)
    with primary.connect(timeout=60) as c:
        for first in range(0, size, 5000):
            members = [f"member:{number:040}" for number in range(first, first + 5000)]
            c.pipeline([("RPUSH", "{a}list", *members), ("HSET", "{b}hash", *(word for member in members[::4] for word in (member, 1)))])

    def writes(chance):
        # None of these can be repeated without effect.
        field = f"member:{chance.randrange(size):040}"
        return [("HINCRBY", "{b}hash", field, 1), ("LPOP", "{a}list"), ("RPUSH", "{a}list", chance.random())]

    with under_load(primary, writes):
        replica = follow(start(cores=1), primary)
    assert_copies(primary, replica)


def test_collections_are_evicted_and_their_memory_comes_back(start):
    node = start({"maxmemory-policy": "allkeys-lru"})
    empty = int(node.info("memory")["used_memory"])
    ask(node, "CONFIG", "SET", "maxmemory", empty + (4 << 20))
    with node.connect() as c:
        for number in range(60):
            assert c.ask("HSET", f"hash:{number}", *(word for field in range(200) for word in (field, "v" * 1000))) == 200
        assert 5 < c.ask("DBSIZE") < 21 and 200_000 < c.ask("MEMORY", "USAGE", "hash:59") < 240_000
        c.ask("DEL", *c.ask("KEYS", "*"))
    wait_for(lambda: int(node.info("memory")["used_memory"]) < empty + 200_000, "the memory stays in use")
