"""Replicas that stop reading, and primaries that die or send what cannot be applied."""

import pytest

from support.freezing import frozen
from support.replication import (
    EMPTY_RDB,
    REPLICATION_ID,
    ScriptedPrimary,
    ask,
    assert_copies,
    fill,
    follow,
    position,
    syncs,
    wait_for_link,
)
from support.resp import encode
from support.waiting import wait_for

ONE_KEY = b"REDIS0010\xfe\x00\x00\x03new\x01v"


def test_a_frozen_replica_is_disconnected_at_its_limit(start, cores):
    primary = start({"client-output-buffer-limit": ["replica", "2mb", 0, 0]}, cores=cores)
    replica = follow(start(), primary)
    with frozen(replica):
        for _ in range(40):
            fill(primary, 10, size=100_000)
        primary.wait_for_log("too far behind")
        assert int(primary.info()["mem_total_replication_buffers"]) < 6 << 20
    wait_for(lambda: position(replica) == position(primary))
    assert syncs(primary)[0] == 2
    assert ask(replica, "GET", "key:9") == ask(primary, "GET", "key:9")


def test_a_replica_that_reads_no_snapshot_stalls_no_writer(start, cores):
    primary = start({"rdbcompression": "no"}, cores=cores)
    fill(primary, 400, size=100_000)
    with primary.connect(receive_buffer=4096) as stuck:
        stuck.ask("REPLCONF", "capa", "eof")
        stuck.send(encode("PSYNC", "?", -1))
        wait_for(lambda: "send_bulk" in primary.info().get("slave0", ""))
        fill(primary, 400, size=10)
        ask(primary, "CONFIG", "SET", "repl-timeout", 1)
        primary.wait_for_log("has not read the snapshot")
    assert ask(primary, "SAVE") == b"OK"


@pytest.mark.parametrize("bad, reason", [
    (b"garbage\r\n", "malformed"), (b"*1\r\n$-5\r\n", "malformed"), (encode("EXEC"), "malformed"),
    (encode("MULTI") + encode("SET", "half", 1) + encode("JSON.SET", "a", "$", 1), "unsupported command 'JSON.SET'"),
    (encode("SHUTDOWN"), "unsupported command"), (encode("SELECT", 99), "raise 'databases'"), (encode("INCR", "good"), "failed here"),
])
def test_a_bad_stream_closes_the_link_and_says_why(start, bad, reason):
    replica = start(cores=2)
    with ScriptedPrimary(replica) as primary:
        primary.full_sync(stream=encode("SET", "good", "yes") + bad)
        replica.wait_for_log(reason)
        assert reason in replica.info()["master_link_last_error"]
        assert ask(replica, "KEYS", "*") == [b"good"]


def test_half_a_transaction_is_neither_applied_nor_counted(start, cores):
    replica = start(cores=cores)
    whole = encode("SET", "a", 1)
    with ScriptedPrimary(replica) as primary:
        primary.full_sync(stream=whole + encode("MULTI") + encode("SET", "b", 1))
        wait_for(lambda: ask(replica, "GET", "a") == b"1")
        assert primary.accept() == [b"PSYNC", REPLICATION_ID.encode(), b"%d" % (len(whole) + 1)]
        ask(replica, "REPLICAOF", "NO", "ONE")
    assert ask(replica, "KEYS", "*") == [b"a"]


def test_the_stream_sees_keys_that_have_expired_here(start, cores):
    replica = start(cores=cores)
    stream = b"".join(encode("SET", key, 1, "PXAT", 1) + encode("INCR", key) + encode("RENAME", key, "to") + encode("RENAME", "to", key)
                      + encode("PERSIST", key) for key in "abcd")
    with ScriptedPrimary(replica) as primary:
        primary.full_sync(stream=stream)
        wait_for(lambda: ask(replica, "MGET", *"abcd") == [b"2"] * 4)


def test_a_replica_keeps_its_data_if_the_primary_dies_during_a_full_sync(start, cores):
    replica = start(cores=cores)
    ask(replica, "SET", "old", 1)
    with ScriptedPrimary(replica) as primary:
        primary.full_sync(ONE_KEY, length=1000)
        wait_for(lambda: replica.info().get("master_sync_read_bytes") == str(len(ONE_KEY)))
        primary.accept()
    assert ask(replica, "KEYS", "*") == [b"old"]


def test_replicaof_during_loading_leaves_no_keys_of_the_first_primary(start, cores):
    replica, second = start(cores=cores), start()
    fill(second, 10)
    with ScriptedPrimary(replica) as primary:
        primary.full_sync(ONE_KEY, length=1000)
        wait_for(lambda: replica.info()["loading"] == "1" and "db0" in replica.info())
        assert ask(replica, "GET", "new").startswith("LOADING")
        assert_copies(second, follow(replica, second))


@pytest.mark.parametrize("rdb", [ONE_KEY + b"\xff" + b"checksum", ONE_KEY, b"not a snapshot", EMPTY_RDB + b"more"])
def test_nothing_of_a_damaged_snapshot_is_kept(start, rdb):
    replica = start(cores=2)
    with ScriptedPrimary(replica) as primary:
        primary.full_sync(rdb)
        replica.wait_for_log("cannot load the primary's snapshot")
        assert ask(replica, "DBSIZE") == 0


def test_a_silent_primary_is_given_up(start):
    replica = start()
    with ScriptedPrimary(replica) as primary:
        primary.full_sync()
        wait_for_link(replica)
        ask(replica, "CONFIG", "SET", "repl-timeout", 1)
        replica.wait_for_log("nothing received within repl-timeout")


@pytest.mark.medium
def test_large_snapshots_in_every_load_mode(start):
    primary = start({"rdbcompression": "no"}, cores=2)
    fill(primary, 90, size=1 << 20)
    keys = [f"key:{n}" for n in range(0, 90, 9)]
    for mode in ["disabled", "swapdb", "flushdb"]:
        replica = start({"repl-diskless-load": mode}, cores=2)
        ask(replica, "SET", "old", 1)
        follow(replica, primary)
        assert ask(replica, "DBSIZE") == 90
        assert all(ask(replica, "GET", key) == ask(primary, "GET", key) for key in keys)
        wait_for(lambda replica=replica: not list(replica.directory.glob("temp-*")))


def test_reloading_another_snapshot_resyncs_the_replicas(start):
    primary = start(cores=2)
    ask(primary, "SAVE")
    replica = follow(start(), primary)
    fill(primary, 10)
    assert ask(primary, "DEBUG", "RELOAD", "NOSAVE") == b"OK"
    wait_for(lambda: syncs(primary)[0] == 2)
    assert_copies(primary, replica)
