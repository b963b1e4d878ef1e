"""Coronet follows Coronet: full and partial syncs, chains and promotions, on equal and unequal core counts."""

import random

import pytest

from support.replication import (
    CuttingRelay,
    advance_clocks,
    ask,
    assert_copies,
    fill,
    follow,
    syncs,
    under_load,
    wait_for_link,
    with_cores,
    write_mix,
)
from support.waiting import wait_for


@pytest.fixture(params=[(1, 1), (2, 2), (2, 3), (3, 1)], ids=str)
def pair(request, start):
    return tuple(start(with_cores(count)) for count in request.param)


def test_full_sync_under_load_replaces_old_keys_and_writes_no_file(pair):
    primary, replica = pair
    fill(primary, 2000)
    fill(replica, 50, prefix="old")
    with under_load(primary):
        follow(replica, primary)
        write_mix(primary)
    assert_copies(primary, replica)
    assert syncs(primary) == (1, 0)
    assert not [*primary.directory.glob("*.rdb"), *replica.directory.glob("*.rdb")]


def test_links_cut_inside_commands_resume(pair):
    primary, replica = pair
    ask(primary, "CONFIG", "SET", "repl-backlog-size", "64mb")
    # The relay carries one connection at a time.
    ask(primary, "CONFIG", "SET", "repl-connection-per-core", "no")
    chance = random.Random(3)
    with CuttingRelay(primary, [2000] + [chance.randrange(200, 1500) for _ in range(7)]) as relay:
        follow(replica, relay)
        write_mix(primary, count=1000)
        assert_copies(primary, replica)
        assert relay.cuts == 8
        assert syncs(primary) == (1, 8)


def test_readers_of_a_replica_see_whole_transactions(pair):
    primary, replica = pair
    follow(replica, primary)
    keys = [f"part{n}" for n in range(6)]

    def writes(chance):
        value = chance.randrange(10**9)
        return [("MSET", *[word for key in keys for word in (key, value)]), ("MULTI",), *[("INCR", key) for key in keys], ("EXEC",)]

    seen = set()
    with under_load(primary, writes), replica.connect() as reader:

        def read():
            values = reader.ask("MGET", *keys)
            assert len(set(values)) == 1
            seen.add(values[0])
            return len(seen) >= 50

        wait_for(read, every=0, seconds=60)


def test_after_a_promotion_all_resume_without_a_full_sync(pair, start):
    old, new = pair
    sibling, chained = start(), start(with_cores(2))
    for replica, source in [(new, old), (sibling, old), (chained, new)]:
        ask(source, "CONFIG", "SET", "repl-ping-replica-period", 3600)
        follow(replica, source)
    write_mix(old)
    assert_copies(old, new, sibling, chained)
    before = old.info("replication")
    with new.connect() as connection:
        assert connection.pipeline([("REPLICAOF", "NO", "ONE"), ("SET", "promoted", 1)]) == [b"+OK\r\n"] * 2
    after = new.info("replication")
    assert after["master_replid2"] == before["master_replid"] != after["master_replid"]
    assert int(after["second_repl_offset"]) == int(before["master_repl_offset"]) + 1
    write_mix(new, seed=2)
    assert_copies(new, follow(sibling, new), follow(old, new), chained)
    assert syncs(new) == (1, 3)


def test_a_diverged_primary_gets_a_full_sync(start):
    old = start(cores=2)
    new = follow(start(), old)
    ask(new, "REPLICAOF", "NO", "ONE")
    ask(old, "SET", "diverged", 1)
    fill(new, 20)
    assert_copies(new, follow(old, new))
    assert ask(old, "GET", "diverged") is None


def test_a_chained_replica_that_restarts_stays_in_the_selected_database(pair, start):
    primary, middle = pair
    follow(middle, primary)
    last = start({"replicaof": ["127.0.0.1", middle.port], "save": [3600, 1]}, cores=2)
    with primary.connect() as connection:
        connection.pipeline([("SELECT", 5), ("SET", "a", 1)])
        assert_copies(primary, middle, last)
        last.stop()
        wait_for_link(last.start())
        connection.ask("SET", "b", 2)
    assert_copies(primary, middle, last)


def test_a_replica_hides_expired_keys_and_leaves_their_removal_to_the_primary(start, cores):
    primary = start()
    replica = follow(start(cores=cores), primary)
    ask(primary, "DEBUG", "SET-ACTIVE-EXPIRE", 0)
    for key in "abcd":
        ask(primary, "SET", key, 1, "EX", 600)
    assert_copies(primary, replica)
    advance_clocks(601_000, primary, replica)
    assert ask(replica, "MGET", *"abcd") == [None] * 4
    assert ask(replica, "KEYS", "*") == []
    assert ask(replica, "DBSIZE") == 4
    assert ask(primary, "INCR", "a") == 1
    assert_copies(primary, replica)
    ask(replica, "REPLICAOF", "NO", "ONE")
    wait_for(lambda: ask(replica, "DBSIZE") == 1)


def test_only_the_primary_evicts(start, cores):
    primary = start({"maxmemory": "8mb", "maxmemory-policy": "allkeys-lru"}, cores=cores)
    replica = follow(start({"maxmemory": "2mb", "maxmemory-policy": "allkeys-lru"}, cores=2), primary)
    fill(primary, 1500, size=10_000)
    ask(primary, "CONFIG", "SET", "maxmemory", 0)
    assert_copies(primary, replica)
    assert int(primary.info()["evicted_keys"]) > 0 == int(replica.info()["evicted_keys"])
    ask(replica, "REPLICAOF", "NO", "ONE")
    wait_for(lambda: int(replica.info()["evicted_keys"]) > 0)


def test_the_aof_of_a_replica_holds_the_snapshot_and_the_stream(start, cores):
    primary, replica = start({"appendonly": "yes"}, cores=2), start({"appendonly": "yes"}, cores=cores)
    fill(primary, 100)
    fill(replica, 10, prefix="old")
    follow(replica, primary)
    wait_for(lambda: replica.info()["aof_rewrites"] == "1")
    write_mix(primary)
    assert_copies(primary, replica)
    digest = ask(primary, "DEBUG", "DIGEST")
    for server in (replica, primary):
        assert server.stop() == 0
        assert ask(server.start(), "DEBUG", "DIGEST") == digest


def test_a_primary_that_stops_sends_everything_first(start):
    primary = start(cores=2)
    replica = follow(start({"proto-max-bulk-len": "1mb", "client-query-buffer-limit": "1mb"}, cores=2), primary)
    fill(primary, 4, size=5 << 20)
    assert primary.stop() == 0
    assert ask(replica, "DBSIZE") == 4
