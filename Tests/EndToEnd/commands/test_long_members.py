"""Sorted sets whose members lie around the length from which both orders share one copy, beside redis-server."""

import random

import pytest

from support.append_log import client, start_in, wait_for_rewrite
from support.replication import ask, assert_copies, follow, under_load
from support.waiting import wait_for

LENGTHS = [4, 35, 36, 37, 38, 64, 120, 245, 246, 255, 256, 2000]
KEYS = ["{a}one", "{a}two", "{b}three"]


def member(chance):
    """Members differ only at their end."""
    return str(chance.randrange(150)).rjust(chance.choice(LENGTHS), "p")


def write(chance, keys=KEYS):
    key, other, score = chance.choice(keys), chance.choice(keys), chance.randrange(3)
    pairs = [word for _ in range(chance.choice([1, 1, 5, 200])) for word in (chance.randrange(3), member(chance))]
    rank = chance.randrange(200)
    return chance.choice([
        *[("ZADD", key, *pairs)] * 6, ("ZADD", key, "GT", "CH", *pairs), ("ZINCRBY", key, score, member(chance)),
        ("ZREM", key, *pairs[1:40:2]), ("ZPOPMIN", key, 3), ("ZPOPMAX", key), ("ZREMRANGEBYRANK", key, rank, rank + 40),
        ("ZREMRANGEBYSCORE", key, 3, 4), ("COPY", key, other, "REPLACE"), ("ZUNIONSTORE", key, 2, key, other, "AGGREGATE", "MIN"),
        ("ZRANGESTORE", key, other, 1, -2), ("ZINTERSTORE", key, 2, key, other, "AGGREGATE", "MAX"),
    ])


def read(chance):
    key, rank = chance.choice(KEYS), chance.randrange(300)
    return chance.choice([
        ("ZSCORE", key, member(chance)), ("ZRANK", key, member(chance)), ("ZRANGE", key, rank, rank + 9, "WITHSCORES"),
        ("ZCOUNT", key, 1, 2), ("ZRANGE", key, 2, 1, "BYSCORE", "REV", "LIMIT", rank, 5),
    ])


def contents(server, keys=KEYS):
    return [ask(server, "ZRANGE", key, 0, -1, "WITHSCORES") for key in keys]


def run_on_both(node, redis, commands):
    with node.connect() as ours, redis.connect() as theirs:
        for command in commands:
            assert ours.ask(*command) == theirs.ask(*command), command[:4]


@pytest.mark.medium
@pytest.mark.parametrize("seed", range(2))
def test_random_operations_during_rewrites_and_compaction(folder, redis, seed):
    chance = random.Random(seed)
    node = start_in(folder, activedefrag="yes", active_defrag_ignore_bytes=1, active_defrag_threshold_lower=0)
    # Each shard keeps its table.
    ask(node, "MSET", KEYS[0], 1, KEYS[2], 1)
    ask(node, "DEL", *KEYS)
    empty = int(node.info("memory")["used_memory_dataset"])
    for _ in range(4):
        client(node).bgrewriteaof()
        run_on_both(node, redis, [make(chance) for _ in range(150) for make in (write, read)])
        wait_for_rewrite(client(node))
    assert contents(node) == contents(redis)
    run_on_both(node, redis, [("DEL", *KEYS)])
    wait_for(lambda: int(node.info("memory")["used_memory_dataset"]) <= empty, "a member's block stays in use")
    run_on_both(node, redis, [write(chance) for _ in range(50)])
    node.stop()
    again = start_in(folder)
    assert contents(again) == contents(redis)
    again.stop()


def test_a_full_sync_while_they_change(start):
    primary = start(cores=2)
    with under_load(primary, lambda chance: [write(chance) for _ in range(5)]):
        wait_for(lambda: ask(primary, "ZCARD", KEYS[0]) > 300)
        replica = follow(start(cores=1), primary)
    assert_copies(primary, replica)


def test_a_slot_moves(cluster, redis):
    cluster.start(2)
    cluster.form(primaries=2)
    # {b} is slot 3300, which the first primary has.
    source, target = cluster.nodes
    chance, keys = random.Random(3), ["{b}one", "{b}two"]
    run_on_both(source, redis, [write(chance, keys) for _ in range(100)])
    assert ask(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 3300, 3300, "NODE", ask(target, "CLUSTER", "MYID")) == b"OK"
    wait_for(lambda: ask(source, "DBSIZE") == 0 and ask(target, "EXISTS", *keys) == 2, "the slot stays")
    run_on_both(target, redis, [write(chance, keys) for _ in range(30)])
    assert contents(target, keys) == contents(redis, keys)


@pytest.mark.parametrize("size", [100, 2000])
def test_a_member_is_stored_and_counted_once(start, size):
    node = start(cores=1)
    count = 2000
    with node.connect() as connection:
        connection.ask("SET", "first", 1)
        before = int(node.info("memory")["used_memory_dataset"])
        connection.pipeline([("ZADD", "jobs", number, str(number).rjust(size, "p")) for number in range(count)])
        connection.pipeline([("ZINCRBY", "jobs", 7, str(number).rjust(size, "p")) for number in range(count)])
        usage = connection.ask("MEMORY", "USAGE", "jobs")
    assert count * size < usage < count * (size * 1.03 + 50)
    assert abs(int(node.info("memory")["used_memory_dataset"]) - before - usage) < 100
