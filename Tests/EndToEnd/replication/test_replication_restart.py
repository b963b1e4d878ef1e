"""The replication ID and offset across restarts of standalone nodes, and replicas that refuse to be wiped."""

import re
import shutil
import subprocess

import pytest
from support import settings
from support.replication import ask, assert_copies, fill, follow, position, syncs, wait_for_link, write_mix
from support.resp import encode
from support.waiting import wait_for

FILES = {"rdb": {"save": [3600, 1]}, "aof": {"appendonly": "yes"}, "aof of commands": {"appendonly": "yes", "aof-use-rdb-preamble": "no"}}
RDB, AOF = FILES["rdb"], FILES["aof"]
# A PING would move the offset while a test compares it.
QUIET = {"repl-ping-replica-period": 3600, "repl-diskless-sync-delay": 0}


def pair(start, primary_directives, replica_directives, primary_binary=None, replica_binary=None):
    primary = start({**QUIET, **primary_directives}, cores=2, binary=primary_binary)
    replica = start({"replicaof": ["127.0.0.1", primary.port], **replica_directives}, cores=2, binary=replica_binary)
    wait_for_link(replica)
    fill(primary, 50)
    assert_copies(primary, replica)
    wait_for_aof(replica)
    return primary, replica


def wait_for_aof(server):
    """A replica writes a new AOF after a full sync."""
    if dict(server.directives).get("appendonly") == "yes":
        wait_for(lambda: server.info("persistence")["aof_rewrites"] != "0", "the AOF was not rewritten")


@pytest.mark.quick("rdb", "aof")
@pytest.mark.parametrize("files", FILES)
def test_a_clean_restart_of_either_side_needs_no_full_sync(start, files):
    primary, replica = pair(start, FILES[files], FILES[files])
    with primary.connect() as connection:
        write_mix(primary, count=100)
        connection.pipeline([("SELECT", 5), ("SET", "a", 1)])
        assert_copies(primary, replica)
        assert replica.stop() == 0
        connection.ask("SET", "b", 2)
    assert_copies(primary, replica.start())
    assert syncs(primary) == (1, 1)

    old_id, offset = position(primary)
    assert primary.stop() == 0
    info = primary.start().info("replication")
    assert (info["master_replid2"], int(info["second_repl_offset"])) == (old_id, int(offset) + 1)
    # A replica that is back at once may have had its first PING.
    assert int(info["master_repl_offset"]) - int(offset) in (0, len(encode("PING")))
    write_mix(primary, seed=2, count=100)
    assert_copies(primary, replica)
    assert syncs(primary) == (0, 1)

    assert (primary.stop(), replica.stop()) == (0, 0)
    assert_copies(primary.start(), replica.start())
    assert syncs(primary) == (0, 1)


@pytest.mark.parametrize("redis_is", ["primary", "replica"])
def test_a_clean_restart_beside_redis_needs_no_full_sync(start, redis_is):
    primary, replica = pair(start, RDB, RDB, **{f"{redis_is}_binary": settings.REDIS})
    ours = replica if redis_is == "primary" else primary
    ours.stop()
    ours.start()
    ask(primary, "SET", "later", 1)
    wait_for(lambda: ask(replica, "GET", "later") == b"1")
    assert syncs(primary) == (int(redis_is == "primary"), 1)


@pytest.mark.parametrize("files", ["rdb", "aof"])
def test_redis_loads_files_with_a_position(start, files):
    primary, _ = pair(start, FILES[files], {})
    digest, (old_id, _) = ask(primary, "DEBUG", "DIGEST"), position(primary)
    primary.stop()
    redis = start({**FILES[files], "dir": primary.directory}, binary=settings.REDIS)
    assert ask(redis, "DEBUG", "DIGEST") == digest
    assert files == "aof" or redis.info("replication")["master_replid2"] == old_id


def test_keys_that_expire_while_the_primary_is_down_leave_its_replica_too(start):
    primary, replica = pair(start, RDB, {})
    ask(primary, "DEBUG", "SET-ACTIVE-EXPIRE", 0)
    ask(primary, "SET", "brief", 1, "PX", 50)
    wait_for(lambda: ask(replica, "DBSIZE") == 51 and ask(replica, "GET", "brief") is None)
    assert_copies(primary, replica)
    primary.stop()
    primary.start()
    wait_for(lambda: ask(replica, "DBSIZE") == 50)
    assert syncs(primary) == (0, 1)


@pytest.mark.quick("rdb")
@pytest.mark.parametrize("files", ["rdb", "aof"])
def test_a_restored_backup_never_continues_the_stream_that_followed_it(start, files, folder):
    primary, replica = pair(start, FILES[files], FILES[files])
    primary.stop()
    shutil.copytree(primary.directory, folder / "backup")
    primary.start()
    ask(primary, "SET", "lost", 1)
    assert_copies(primary, replica)
    replica.stop()
    primary.kill()
    shutil.rmtree(primary.directory)
    shutil.copytree(folder / "backup", primary.directory)
    # This write has the same length, so both sides have the same offset.
    ask(primary.start(), "SET", "kept", 1)
    assert_copies(primary, replica.start())
    assert (ask(replica, "MGET", "lost", "kept"), syncs(primary)) == ([None, b"1"], (1, 0))


def repair_a_cut_snapshot(directory):
    dump = directory / "dump.rdb"
    dump.write_bytes(dump.read_bytes()[:-500])
    subprocess.run([settings.CORONET, "check", "rdb", dump, "--fix"], capture_output=True, timeout=60)


def remove_a_command(directory):
    [increment] = (directory / "appendonlydir").glob("*.incr.aof")
    edited, count = re.subn(rb"\*3\r\n\$6\r\nAPPEND\r\n\$5\r\nkey:0\r\n\$1\r\nx\r\n", b"", increment.read_bytes())
    assert count == 1
    increment.write_bytes(edited)


@pytest.mark.parametrize(("files", "change"), [(RDB, repair_a_cut_snapshot), ({**AOF, "aof-checksums": "no"}, remove_a_command)])
def test_a_file_that_was_changed_does_not_resume(start, files, change):
    primary, replica = pair(start, files, {})
    ask(primary, "APPEND", "key:0", "x")
    assert_copies(primary, replica)
    primary.stop()
    change(primary.directory)
    assert_copies(primary.start(), replica)
    assert syncs(primary) == (1, 0)


def wait_for_refusal(replica, reason):
    wait_for(lambda: reason in replica.info("replication").get("master_link_last_error", ""), "the replica does not refuse")
    replica.wait_for_log(f"full sync refused: the primary{reason}")


@pytest.mark.parametrize("binary", [settings.CORONET, settings.REDIS], ids=["coronet", "redis"])
def test_a_replica_can_refuse_a_primary_that_restarted_empty(start, binary):
    primary, replica = pair(start, {}, {**RDB, "replica-refuse-full-sync": "unrelated"}, primary_binary=binary)
    primary.kill()
    fill(primary.start(), 200, prefix="new")
    wait_for_refusal(replica, "'s data is unrelated")
    replica.stop()
    wait_for_refusal(replica.start(), "'s data is unrelated")
    assert (ask(replica, "DBSIZE"), syncs(primary)) == (50, (0, 0))
    ask(replica, "CONFIG", "SET", "replica-refuse-full-sync", "no")
    assert_copies(primary, replica)


def test_a_replica_can_refuse_a_primary_that_restarted_from_an_older_file(start):
    primary, strict = pair(start, RDB, {"replica-refuse-full-sync": "older"})
    lenient = follow(start({"replica-refuse-full-sync": "unrelated"}), primary)
    primary.stop()
    assert_copies(primary.start(), strict, lenient)
    ask(primary, "SET", "unsaved", 1)
    assert_copies(primary, strict, lenient)
    ask(primary, "SAVE")
    ask(primary, "INCR", "unsaved")
    assert_copies(primary, strict, lenient)
    primary.kill()
    assert_copies(primary.start(), lenient)
    wait_for_refusal(strict, " lacks writes")
    assert ask(strict, "REPLICAOF", "NO", "ONE") == b"OK"
    assert_copies(strict, follow(primary, strict))
    assert ask(primary, "GET", "unsaved") == b"2"


@pytest.mark.quick("rdb-rdb-stop-yes", "aof-aof-kill-no")
@pytest.mark.parametrize(
    ("files", "replica_files", "replica_end", "per_core"),
    [
        ("aof", "rdb", None, "yes"),
        ("aof", "rdb", None, "no"),
        ("rdb", "rdb", "stop", "yes"),
        ("aof", "aof", "stop", "yes"),
        ("aof", "aof", "kill", "no"),
    ],
)
def test_a_refusing_replica_accepts_a_primary_that_lost_no_write(start, files, replica_files, replica_end, per_core):
    durable = {"appendfsync": "always"}
    strict = {"replica-refuse-full-sync": "older", "repl-connection-per-core": per_core}
    primary, replica = pair(start, {**FILES[files], **durable}, {**FILES[replica_files], **durable, **strict})
    with primary.connect() as connection:
        assert connection.pipeline([("SET", "last", 1), ("WAIT", 1, 0)]) == [b"+OK\r\n", b":1\r\n"]
        if files == "rdb":
            connection.ask("SAVE")
            offset = position(primary)[1]
            connection.ask("CONFIG", "SET", "repl-ping-replica-period", 1)
            wait_for(lambda: position(primary)[1] != offset, "the primary sent no PING")
        connection.pipeline([("SELECT", 3), ("PUBLISH", "channel", "message")])
    assert_copies(primary, replica)
    primary.kill()
    if replica_end:
        getattr(replica, replica_end)()
        replica.start()
    ask(primary.start(), "SET", "later", 1)
    assert_copies(primary, replica)
    assert ask(replica, "MGET", "last", "later") == [b"1", b"1"]


def test_a_refusing_replica_accepts_newer_data_and_a_primary_that_a_command_names(start):
    primary, replica = pair(start, AOF, {**RDB, "replica-refuse-full-sync": "older"})
    replica.stop()
    for number in range(3):
        ask(primary, "SET", "restart", number)
        primary.kill()
        primary.start()
    assert_copies(primary, replica.start())
    other = start()
    assert_copies(other, follow(replica, other))
