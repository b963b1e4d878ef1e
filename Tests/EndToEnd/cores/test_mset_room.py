"""An MSET across cores stores all of its keys or none, also where only storing shows whether a shard has room."""

import itertools
import random

import pytest

from support.replication import follow, position
from support.resp import encode
from support.waiting import wait_for

NO_ROOM = b"-OOM no room in the shard"
SMALL_SHARDS = {"shard-reserve": "16mb"}


def mset(values):
    return ("MSET", *itertools.chain.from_iterable(values.items()))


def fill(client, value):
    """Stores keys until a shard is full, and returns how many were sent."""
    for first in itertools.count(0, 1000):
        replies = client.pipeline([("SET", f"fill:{number}", value) for number in range(first, first + 1000)])
        if b"+OK\r\n" not in replies:
            return first
    raise AssertionError("the count does not end")


@pytest.mark.medium
def test_on_shards_with_holes(start):
    dice, outcomes = random.Random(1), set()
    with start(SMALL_SHARDS, cores=2).connect() as client:
        client.pipeline([("DEL", f"fill:{number}") for number in range(0, fill(client, "x" * 300), 4)])
        # Enough also for the huge pages that were still being prepared when the fill ended.
        for number in range(3000):
            values = {f"new:{number}:{key}": "x" * dice.choice([1, 300, 2000]) for key in range(8)}
            [reply] = client.pipeline([mset(values)])
            assert client.ask("EXISTS", *values) == (8 if reply == b"+OK\r\n" else 0), reply
            outcomes.add(reply[: len(NO_ROOM)])
    assert NO_ROOM in outcomes


def test_values_of_the_same_size_replace_those_of_a_full_shard(start):
    with start(SMALL_SHARDS, cores=2).connect() as client:
        fill(client, "x" * 1000)
        for count in (500, 20_000):
            assert client.pipeline([mset({f"fill:{number}": "y" * 1000 for number in range(count)})]) == [b"+OK\r\n"]


@pytest.mark.quick("7000")
@pytest.mark.parametrize("size", [7000, 14_000])
def test_replacing_values_and_adding_keys_in_turn_leaves_the_reserve_for_a_restart(start, size):
    # A huge page that is being prepared would end the first fill early.
    dice, node = random.Random(size), start({**SMALL_SHARDS, "huge-pages": "no"}, cores=2)
    with node.connect() as client:
        fill(client, "x" * size)
        keys = sorted(client.ask("KEYS", "*"))
        for turn in range(40):
            client.pipeline([mset(dict.fromkeys(dice.sample(keys, 100), "y" * size))])
            client.pipeline([("SET", f"new:{turn}:{number}", "x" * size) for number in range(120)])
        count = client.ask("DBSIZE")
        # A thirty-second of the limit, and the blocks of one MSET.
        assert count <= len(keys) * 33 // 32 + 120
        client.ask("SAVE")
    node.stop()
    node.start()
    with node.connect() as client:
        assert client.ask("DBSIZE") == count


def test_of_several_clients_at_once(start):
    node = start(SMALL_SHARDS, cores=2)
    requests = [{f"{number}:{key}": "x" * 750_000 for key in range(8)} for number in range(12)]
    clients = [node.connect() for _ in requests]
    for client, values in zip(clients, requests, strict=True):
        client.send(encode(*mset(values)))
    replies = [client.read_many(1)[0] for client in clients]
    stored = [clients[0].ask("EXISTS", *values) for values in requests]
    assert stored == [8 if reply == b"+OK\r\n" else 0 for reply in replies]
    assert {0, 8} == set(stored)


def test_a_value_around_the_largest_of_a_key_group_is_on_the_replica_only_if_it_is_on_the_primary(start):
    primary = start({"key-group": "large large: max 1mb", "repl-diskless-sync-delay": 0}, cores=2)
    replica = follow(start(), primary)
    with primary.connect() as client, replica.connect() as reader:
        for size in range(982_700, 983_100, 20):
            small = {f"{size}:{key}": 1 for key in range(8)}
            [reply] = client.pipeline([mset({"large:a": "x" * size, **small})])
            wait_for(lambda: position(replica) == position(primary), "the replica does not catch up", every=0.002)
            expected = 8 if reply == b"+OK\r\n" else 0
            assert (client.ask("EXISTS", *small), reader.ask("EXISTS", *small)) == (expected, expected), size
