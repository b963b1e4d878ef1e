"""Regions lose no acknowledged write on full nodes, and a passive one shows whole transactions."""

import random

import pytest
from support.memcached import say
from support.ports import free_port
from support.regions import ask, drain, link, wait_for_state
from support.replication import advance_clocks, under_load
from support.resp import ErrorReply
from support.waiting import wait_for

PASSIVE = {"region_mode": "passive"}
LIMIT = 16 << 20


def fill(server, share):
    with server.connect(timeout=60) as client:
        for first in range(0, LIMIT // 1000, 50):
            if int(server.info("memory")["used_memory"]) >= share * LIMIT:
                return
            client.pipeline([("SET", f"local:{number}", "x" * 1000) for number in range(first, first + 50)])


def has_tombstone(server, key):
    return ask(server, "HEXISTS", "__region__:{0}", key) == 1


@pytest.mark.quick("noeviction+noeviction")
@pytest.mark.parametrize("policies", [("noeviction",) * 2, ("volatile-lru",) * 2, ("allkeys-lru", "noeviction")], ids="+".join)
def test_a_long_partition_loses_no_write(pair, policies):
    east, west, network = pair(
        {"maxmemory_policy": policies[1]}, region_prefix="m:", region_tombstone_ttl=1, maxmemory=LIMIT, maxmemory_policy=policies[0])
    ask(east, "MSET", "m:{0}token", 1, "m:{0}early", 1)
    drain(east, west)
    for region in (east, west):
        fill(region, 0.92)
    network.cut()
    ask(west, "SET", "m:{0}cart", "lamp")
    advance_clocks(1000, east, west)
    ask(east, "DEL", "m:{0}token")
    advance_clocks(7_200_000, east, west)
    # The walk over the tombstones takes under three seconds.
    ticks = int(east.info("server")["uptime_in_seconds"])
    wait_for(lambda: int(east.info("server")["uptime_in_seconds"]) >= ticks + 4)
    assert has_tombstone(east, "m:{0}token")
    network.heal()
    drain(east, west)
    assert [ask(region, "MGET", "m:{0}cart", "m:{0}token") for region in (east, west)] == [[b"lamp", None]] * 2
    wait_for(lambda: not has_tombstone(east, "m:{0}token"), "the tombstone stayed", seconds=60)


@pytest.mark.medium
def test_regions_that_are_full_of_tombstones_refuse_writes_and_recover(pair):
    east, west, network = pair(region_prefix="m:", maxmemory=LIMIT)
    drain(east, west)
    network.cut()
    for number, region in enumerate((east, west)):
        fill(region, 0.7)
        assert ask(region, "SET", f"m:kept{number}", "v") == b"OK"
        with region.connect(timeout=60) as client:
            for first in range(0, 40_000, 100):
                replies = client.pipeline([("DEL", f"m:{number}:{key:0500}") for key in range(first, first + 100)])
                if replies[-1].startswith(b"-"):
                    break
        assert replies[-1].startswith(b"-OOM the node is full of deletions")
        assert int(region.info("memory")["used_memory"]) < 1.25 * LIMIT
        assert ask(region, "DEL", "local:0") == 1
    network.heal()
    drain(east, west)
    for region in (east, west):
        assert ask(region, "MGET", "m:kept0", "m:kept1") == [b"v"] * 2
        wait_for(lambda region=region: ask(region, "SET", "m:later", 1) == b"OK", "the node stays full", seconds=60)


def test_what_builds_on_the_old_value_is_merged_or_refused(pair):
    ports = [free_port(), free_port()]
    east, west, network = pair({"memcached_port": ports[1]}, region_prefix="m:", memcached_port=ports[0])
    east.memcached, west.memcached = (("127.0.0.1", port) for port in ports)
    ask(east, "SET", "m:n", 10)
    drain(east, west)
    network.cut()
    changes = ["APPEND m:n 1", "SETRANGE m:n 0 1", "SETBIT m:n 7 0", "BITFIELD m:n INCRBY u8 0 1"]
    for command in ["INCRBYFLOAT m:n 1", "INCREX m:n BYFLOAT 1", *changes]:
        assert "under a region-prefix" in ask(east, *command.split())
        assert "under a region-prefix" in ask(east, "EVAL", "return redis.call(unpack(ARGV))", 0, *command.split())
        assert not isinstance(ask(east, *command.replace("m:n", "own").split()), ErrorReply)
    assert ask(east, "SETRANGE", "m:n", 0, "") == 2
    for lines in [["append m:n 0 0 1", "1"], ["prepend m:n 0 0 1", "1"], ["ms m:n 1 MA", "1"], ["decr m:n 1"], ["ma m:n MD"]]:
        assert "under a region-prefix" in say(east, *lines)[0]
    assert say(east, "incr m:n 1") == say(west, "incr m:n 1") == ["11"]
    assert say(west, "ma m:n D5") == ["HD"]
    network.heal()
    drain(east, west)
    assert ask(east, "GET", "m:n") == ask(west, "GET", "m:n") == b"17"
    for old, new in [("007", "8"), ("12 ", "13"), (str(2**64 - 1), "0")]:
        ask(east, "SET", "m:n", old)
        assert say(east, "incr m:n 1") == [new]
        drain(east, west)
        assert ask(west, "GET", "m:n") == ask(east, "GET", "m:n")


ACCOUNTS, QUEUES = [f"account{number}" for number in range(8)], ["queue0", "queue1"]


def transfers(chance):
    """Each keeps the sum of the accounts, the pair and the queues' lengths at 0. Keys come and go."""
    (source, target), (queue, other), amount = chance.sample(ACCOUNTS, 2), chance.sample(QUEUES, 2), chance.randrange(99)
    return chance.choice([
        [("MULTI",), ("DECRBY", source, amount), ("INCRBY", target, amount), ("EXEC",)],
        [("MULTI",), ("DECR", source), ("RPUSH", queue, "job"), ("EXEC",)],
        [("EVAL", "redis.call('INCRBY', KEYS[1], redis.call('LLEN', KEYS[2])) redis.call('DEL', KEYS[2])", 2, source, queue)],
        [("LMOVE", queue, other, "LEFT", "RIGHT")], [("MSET", "{a}pair", amount, "{b}pair", -amount)], [("DEL", "{a}pair", "{b}pair")],
    ])


def test_a_passive_region_shows_whole_transactions(pair):
    rights = "on >secret +region +region.apply +region.merge +set +del +rename +restore +restore.piece +tag.apply +select +scan +info ~*"
    east, west, _ = pair({**PASSIVE, "user": ["link", *rights.split()], "cpus": "0-2", "cpu_pinning": "no"},
                               masteruser="link", masterauth="secret")
    drain(east)
    read = [("MULTI",), ("MGET", *ACCOUNTS, "{a}pair", "{b}pair"), *(("LLEN", queue) for queue in QUEUES)]
    seen = set()
    with under_load(east, transfers, clients=2, rounds=200_000), west.connect() as reader:

        def check():
            reader.pipeline(read)
            values, *lengths = reader.ask("EXEC")
            assert sum(int(value or 0) for value in values) + sum(lengths) == 0
            seen.add(tuple(values))
            return len(seen) >= 300

        wait_for(check, every=0, seconds=90)
    drain(east)
    assert ask(east, "DEBUG", "DIGEST") == ask(west, "DEBUG", "DIGEST") and link(east)["full_syncs"] == "1"


def test_a_transaction_may_select_invalidate_and_hold_a_large_value(pair):
    east, west, _ = pair(PASSIVE)
    drain(east)
    large = random.Random(1).randbytes(900_000)
    with east.connect() as client:
        client.pipeline([
            ("MULTI",), ("TAG.SET", "old", "v", "TAGS", "t"), ("TAG.INVALIDATE", "t"), ("TAG.SET", "new", "v", "TAGS", "t"),
            ("SELECT", 3), ("SET", "large", large), ("RENAME", "large", "renamed"), ("EXEC",), ("SET", "later", 1),
        ])
    drain(east)
    with west.connect() as client:
        assert client.ask("MGET", "old", "new") == [None, b"v"]
        assert client.ask("SELECT", 3) == b"OK" and client.ask("MGET", "renamed", "later") == [large, b"1"]


@pytest.mark.parametrize("then", [(), ("DEL", "filler0", "spare"), ("SET", "filler0", 1), ("COPY", "{a}n", "filler0")], ids=str)
def test_a_full_passive_region_takes_no_part_of_a_transaction_and_gets_room_by_deletions(pair, then):
    east, west, network = pair(PASSIVE)
    ask(east, "SET", "spare", 1)
    ask(east, "MSET", "{a}n", 0, "{b}n", 0, *(word for number in range(200) for word in (f"filler{number}", "x" * 20_000)))
    drain(east)
    ask(west, "CONFIG", "SET", "maxmemory", 2_000_000)
    ask(east, "MSET", "{a}n", 1, "{b}n", -1)
    wait_for_state(east, "down")
    assert "OOM" in link(east)["reason"] and ask(west, "MGET", "{a}n", "{b}n") == [b"0", b"0"]
    network.cut()
    ask(east, "DEL", *(f"filler{number}" for number in range(200)))
    if then:
        ask(east, *then)
    network.heal()
    drain(east)
    assert ask(west, "MGET", "{a}n", "{b}n") == [b"1", b"-1"] and ask(west, "DBSIZE") == ask(east, "DBSIZE")
    assert ask(west, "GET", "filler0") == ask(east, "GET", "filler0")


@pytest.mark.medium
def test_deletions_go_ahead_once_however_many_transactions_follow(pair):
    east, west, network = pair(PASSIVE)
    keys = [f"filler{number}" for number in range(5000)]
    ask(east, "MSET", *(word for key in keys for word in (key, "x" * 1000)))
    drain(east)
    ask(west, "CONFIG", "SET", "maxmemory", 2_500_000)
    ask(east, "MSET", "{a}n", 1, "{b}n", -1)
    wait_for_state(east, "down")
    network.cut()
    with east.connect() as connection:
        connection.pipeline([("DEL", key) for key in keys])
        before = east.rss()
        network.heal(budget=20_000)
        wait_for(lambda: ask(west, "DBSIZE") < len(keys), "no deletion goes ahead")
        for _ in range(2000):
            connection.ask("MSET", "{a}n", 2, "{b}n", -2)
    wait_for(lambda: east.info("regions")["region_unread_bytes"] == "0")
    assert east.rss() - before < 50 << 20
    network.cut()
    network.heal()
    drain(east)
    assert ask(west, "DBSIZE") == 2


@pytest.mark.parametrize("transaction", [
    [("LMOVE", "list", "other", "LEFT", "RIGHT")],
    [("RENAME", "list", "other")],
    [("DEL", "list"), ("RPUSH", "other", "x")],
], ids=lambda commands: commands[0][0])
def test_a_full_passive_region_takes_no_deletion_out_of_a_transaction(pair, transaction):
    east, west, _ = pair(PASSIVE)
    ask(east, "RPUSH", "list", "x")
    ask(east, "MSET", "first", 1, "second", 1)
    drain(east)
    ask(west, "CONFIG", "SET", "maxmemory", 1)
    ask(east, "MSET", "{a}n", 1, "{b}n", -1)
    wait_for_state(east, "down")
    with east.connect() as connection:
        connection.pipeline([("MULTI",), *transaction, ("EXEC",)])
    for key in "first", "second":
        ask(east, "DEL", key)
        wait_for(lambda key=key: not ask(west, "EXISTS", key), "a deletion does not go ahead")
    assert [ask(west, "LLEN", key) for key in ("list", "other")] == [1, 0]
    ask(west, "CONFIG", "SET", "maxmemory", 0)
    drain(east)
    assert [ask(west, "LLEN", key) for key in ("list", "other")] == [0, 1]


@pytest.mark.parametrize("limit", [
    {"client_query_buffer_limit": "1mb"}, {"maxmemory_clients": "2mb"}, {"key_group": "g g: max 1mb"},
], ids=str)
def test_only_maxmemory_holds_up_a_link(pair, limit):
    east, west, _ = pair(PASSIVE | limit)
    drain(east)
    for batch in range(2):
        ask(east, "MSET", *(word for number in range(400) for word in (f"g:{batch}:{number}", "x" * 10_000)))
    ask(east, "SET", "later", 1)
    drain(east)
    assert ask(west, "DBSIZE") == 801


def test_a_write_to_a_database_that_the_peer_lacks_goes_into_no_other(pair):
    east, west, _ = pair(PASSIVE | {"databases": 4})
    ask(east, "SET", "a", "zero")
    drain(east)
    with east.connect() as client:
        client.pipeline([("SELECT", 9), ("SET", "a", "nine")])
        ask(east, "MSET", "b", 1, "c", 1)
        wait_for(lambda: ask(west, "EXISTS", "b", "c") == 2)
        wait_for_state(east, "stopped")
        assert "lacks database 9" in link(east)["reason"] and ask(west, "GET", "a") == b"zero"
        client.ask("FLUSHDB")
    drain(east)
