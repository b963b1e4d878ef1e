"""Taking snapshots: SAVE, BGSAVE, save points, both ways with redis-server, and what happens when things go wrong."""

import os
import random
import shutil
import subprocess
import threading
import time

import pytest

from support import sandbox, settings
from support.points import held, reach
from support.resp import encode
from support.server import Server
from support.snapshots import CORES, call, check_rdb, contents, fill, held_snapshot, info, refused, wait_for_save
from support.waiting import wait_for

# From how much data on a file is written past the page cache: all of these, or none.
DIRECT = pytest.mark.parametrize("direct", ["0", "1gb"])


def wait_until_gone(server):
    """The server ends by itself, and well."""
    process, server.process = server.process, None
    assert process.wait(20) == 0


@pytest.mark.quick("yes-0-2", "no-1gb-2")
@CORES
@DIRECT
@pytest.mark.parametrize("compression", ["yes", "no"])
def test_redis_loads_what_we_save(cores, compression, direct):
    with Server(cores=cores, directives={"rdbcompression": compression, "rdb-direct-min-size": direct}) as node:
        known = fill(node)
        for number in range(3):
            long = bytes(random.Random(number).randbytes(300_000))
            call(node, "SET", f"long:{number}", long)
            known[0, b"long:%d" % number] = (long, -1)
        assert call(node, "SAVE") == b"OK"
        check_rdb(node.directory / "dump.rdb")
        with Server(binary=settings.REDIS, directives={"dir": node.directory}) as redis:
            assert contents(redis) == known
            assert call(redis, "DEBUG", "DIGEST") == call(node, "DEBUG", "DIGEST")


@CORES
@pytest.mark.parametrize("compression", ["yes", "no"])
def test_we_load_what_redis_saves(cores, compression):
    with Server(binary=settings.REDIS, directives={"rdbcompression": compression}) as redis:
        known = fill(redis)
        assert call(redis, "SAVE") == b"OK"
        with Server(cores=cores, directives={"dir": redis.directory}) as node:
            assert contents(node) == known
            assert info(node)["rdb_last_load_keys_loaded"] == str(len(known))
            assert call(redis, "DEBUG", "DIGEST") == call(node, "DEBUG", "DIGEST")


@CORES
def test_a_change_of_cores_is_no_matter(cores):
    with Server(cores=3 - cores) as first:
        known = fill(first)
        call(first, "SAVE")
        with Server(cores=cores, directives={"dir": first.directory}) as second:
            assert contents(second) == known


@CORES
def test_fields_of_info(cores):
    with Server(cores=cores) as node:
        before = int(time.time())
        fill(node, keys=100)
        fields = info(node)
        assert int(fields["rdb_changes_since_last_save"]) >= 100
        assert fields["rdb_last_bgsave_time_sec"] == "-1"
        assert call(node, "BGSAVE") == b"Background saving started"
        wait_for_save(node)
        fields = info(node)
        assert fields["rdb_changes_since_last_save"] == "0"
        assert fields["rdb_last_bgsave_status"] == "ok"
        assert 0 <= int(fields["rdb_last_bgsave_time_sec"]) <= time.time() - before + 1
        assert fields["rdb_saves"] == "1"
        assert int(fields["rdb_last_save_time"]) >= before
        assert call(node, "LASTSAVE") == int(fields["rdb_last_save_time"])
        assert (fields["current_save_keys_processed"], fields["current_save_keys_total"]) == ("0", "0")
        # The shards' chunks came from registered memory, and the log says what was written.
        if sandbox.HAS_IO_URING:
            assert int(node.info("everything")["ring_fixed_writes"]) >= 1
        node.wait_for_log("dump.rdb: 100 keys, 0.")
        call(node, "SET", "one", "more")
        assert info(node)["rdb_changes_since_last_save"] == "1"
        call(node, "CONFIG", "RESETSTAT")
        assert info(node)["rdb_saves"] == "0"


@CORES
def test_a_rewrite_that_had_to_wait_comes_without_a_log_too(cores):
    with Server(cores=cores) as node:
        fill(node, keys=1000)
        with held_snapshot(node):
            assert call(node, "BGREWRITEAOF") == b"Background append only file rewriting scheduled"
            assert info(node)["aof_rewrite_scheduled"] == "1"
        wait_for(lambda: info(node)["aof_rewrites"] == "1")
        assert info(node)["aof_rewrite_scheduled"] == info(node)["aof_enabled"] == "0"
        call(node, "CONFIG", "RESETSTAT")
        assert info(node)["aof_rewrites"] == "0"


@CORES
def test_a_snapshot_that_waits_for_a_rewrite(cores):
    with Server(cores=cores) as node:
        fill(node, keys=1000)
        with held(node, "snapshot-slice"), node.connect() as client:
            _, refusal, scheduled, state = client.pipeline([("BGREWRITEAOF",), ("BGSAVE",), ("BGSAVE", "SCHEDULE"), ("INFO", "persistence")])
        assert b"Use BGSAVE SCHEDULE" in refusal
        assert scheduled == b"+Background saving scheduled\r\n"
        assert {b"rdb_bgsave_in_progress:0", b"rdb_saves:0"} <= set(state.splitlines())
        wait_for(lambda: info(node)["rdb_saves"] == "1")
        assert info(node)["aof_rewrites"] == "1" and (node.directory / "dump.rdb").exists()


def test_latency_shows_what_takes_the_place_of_a_fork():
    with Server(cores=2, directives={"latency-monitor-threshold": 1}) as node:
        call(node, "RPUSH", "big", b"x" * (64 << 20))
        call(node, "SAVE")
        events = {row[0] for row in call(node, "LATENCY", "LATEST")}
        # One element is copied in one slice.
        assert b"snapshot-slice" in events
        assert {b"snapshot-slice", b"fork", b"command", b"fast-command", b"rdb-unlink-temp-file"} >= events


def test_info_persistence_has_redis_fields_in_redis_order(redis, node):
    ours = [line.split(":")[0] for line in call(node, "INFO", "persistence").decode().splitlines()]
    theirs = [line.split(":")[0] for line in call(redis, "INFO", "persistence").decode().splitlines()]
    assert ours == theirs


@CORES
def test_bgsave_comes_after_the_save_of_somebody_else(cores):
    with Server(cores=cores) as node, node.connect() as saving, node.connect() as other:
        fill(node, keys=200)
        with held(node, "snapshot-slice"):
            saving.send(encode("SAVE"))
            reach(node, "snapshot-slice")
            other.send(encode("BGSAVE"))
            wait_for(lambda: "cmd=bgsave" in call(node, "CLIENT", "LIST").decode())
        assert saving.read() == b"+OK\r\n" and other.read() == b"+Background saving started\r\n"
        wait_for_save(node)
        assert info(node)["rdb_saves"] == "2"


@CORES
def test_a_second_bgsave_is_refused(cores):
    with Server(cores=cores) as node, held(node, "snapshot-sync"):
        fill(node, keys=200)
        assert call(node, "BGSAVE") == b"Background saving started"
        assert info(node)["rdb_bgsave_in_progress"] == "1"
        assert refused(node, "BGSAVE") == "ERR Background save already in progress"
        assert refused(node, "SAVE") == "ERR Background save already in progress"
        assert refused(node, "BGSAVE", "nonsense") == "ERR syntax error"
        wait_for(lambda: int(info(node)["current_save_keys_processed"]) > 0)
        assert int(info(node)["current_save_keys_total"]) > 0


@pytest.mark.quick("0-2")
@pytest.mark.each_value_once("*-2")
@CORES
@DIRECT
def test_the_file_shows_one_instant(cores, direct):
    """Writers keep two keys, usually of different cores, equal by MSET; the file never shows them different."""
    pairs = settings.by_tier(1000, 5000)
    with Server(cores=cores, directives={"rdb-key-save-delay": 30, "rdb-direct-min-size": direct}) as node:
        with node.connect() as client:
            for number in range(pairs):
                client.ask("MSET", f"a:{number}", "0", f"b:{number}", "0")
        stop = threading.Event()
        writes = [0] * 3

        def write(seed):
            dice = random.Random(seed)
            with node.connect() as client:
                while not stop.is_set():
                    number, value = dice.randrange(pairs), dice.randrange(10**9)
                    assert client.ask("MSET", f"a:{number}", value, f"b:{number}", value) == b"OK"
                    writes[seed] += 1

        def wait_for_writes():
            goal = sum(writes) + 100
            wait_for(lambda: sum(writes) >= goal, "the writers do not get on", every=0.01)

        writers = [threading.Thread(target=write, args=(seed,)) for seed in range(3)]
        for writer in writers:
            writer.start()
        try:
            for round in range(3):
                wait_for_writes()
                with held(node, "snapshot-slice"):
                    call(node, "BGSAVE")
                    reach(node, "snapshot-slice")
                    wait_for_writes()
                wait_for_save(node)
                copy = node.directory / f"copy{round}"
                copy.mkdir()
                shutil.copy(node.directory / "dump.rdb", copy / "dump.rdb")
        finally:
            stop.set()
            for writer in writers:
                writer.join()
        for round in range(3):
            path = node.directory / f"copy{round}"
            check_rdb(path / "dump.rdb")
            with Server(binary=settings.REDIS, directives={"dir": path}) as redis:
                assert call(redis, "DBSIZE") == 2 * pairs
                with redis.connect() as client:
                    for number in range(pairs):
                        left, right = client.ask("MGET", f"a:{number}", f"b:{number}")
                        assert left == right, f"round {round}: {number}: {left} and {right}"


@CORES
def test_flushes_and_swaps_during_a_snapshot(cores):
    with Server(cores=cores) as node:
        known = fill(node)
        with held(node, "snapshot-slice"), node.connect() as client:
            call(node, "BGSAVE")
            reach(node, "snapshot-slice")
            *_, state = client.pipeline([
                ("SWAPDB", 0, 3), ("SET", "new", "value"), ("FLUSHDB",), ("SET", "newer", "value"), ("FLUSHALL",),
                ("SET", "newest", "value"), ("INFO", "persistence")])
        assert b"rdb_bgsave_in_progress:1" in state
        wait_for_save(node)
        with Server(binary=settings.REDIS, directives={"dir": node.directory}) as redis:
            assert contents(redis) == known
        assert call(node, "DBSIZE") == 1


@pytest.mark.quick("0-2")
@CORES
@DIRECT
def test_kill_during_bgsave_leaves_the_old_file(cores, direct):
    node = Server(cores=cores, directives={"rdb-direct-min-size": direct}).start()
    known = fill(node)
    call(node, "SAVE")
    call(node, "FLUSHALL")
    fill(node, seed=2)
    with held(node, "snapshot-sync"):
        call(node, "BGSAVE")
        reach(node, "snapshot-sync")
        node.kill()
    with Server(cores=cores, directives={"dir": node.directory}) as again:
        assert contents(again) == known


def test_a_start_removes_what_killed_processes_have_left(folder):
    """Not what somebody may still write: a process that is there, or one of another machine that shares the folder."""
    ended = subprocess.Popen(["true"])
    ended.wait()
    orphan = folder / f"temp-{ended.pid}.rdb"
    others = [folder / name for name in (f"temp-{os.getpid()}.rdb", "temp-x.rdb", "temp-1.rdb.old", "temp-+9.rdb")]
    for path in [orphan, *others]:
        path.write_bytes(b"REDIS0010")
        os.utime(path, (0, time.time() - 70))
    fresh = folder / "temp-999999999.rdb"
    fresh.write_bytes(b"REDIS0010")
    with Server(directives={"dir": folder}) as node:
        assert sorted(folder.glob("temp-*")) == sorted([fresh, *others])
        node.wait_for_log(f"removed {orphan}, 9 bytes")


@pytest.mark.long
def test_what_a_process_has_left_that_was_killed_just_now_goes_later(folder):
    remains = folder / "temp-999999999.rdb"
    remains.write_bytes(b"REDIS0010")
    os.utime(remains, (0, time.time() - 55))
    with Server(directives={"dir": folder}) as node:
        wait_for(lambda: not remains.exists(), "it stays")
        node.wait_for_log(f"removed {remains}, 9 bytes")


@CORES
def test_stopping_saves_when_save_points_are_configured(cores):
    node = Server(cores=cores, directives={"save": "3600 1"}).start()
    known = fill(node)
    assert node.stop() == 0
    with Server(cores=cores, directives={"dir": node.directory, "save": "3600 1"}) as again:
        assert contents(again) == known
        call(again, "FLUSHDB")
        with again.connect() as client:
            client.send(encode("SHUTDOWN", "NOSAVE"))
            assert client.read_to_close() == b""
        wait_until_gone(again)
    with Server(cores=cores, directives={"dir": node.directory}) as third:
        assert contents(third) == known


@CORES
def test_shutdown_save(cores):
    node = Server(cores=cores).start()
    known = fill(node)
    with node.connect() as client:
        client.send(encode("SHUTDOWN", "SAVE"))
        assert client.read_to_close() == b""
    wait_until_gone(node)
    with Server(cores=cores, directives={"dir": node.directory}) as again:
        assert contents(again) == known


@CORES
def test_save_points(cores):
    with Server(cores=cores, directives={"save": "1 3"}) as node:
        call(node, "MSET", "a", 1, "b", 2)
        time.sleep(3)  # that nothing happens shows only after its second and one more look at it
        assert info(node)["rdb_saves"] == "0"
        call(node, "SET", "c", 3)
        wait_for(lambda: info(node)["rdb_saves"] == "1")
        call(node, "CONFIG", "SET", "save", "")
        call(node, "MSET", "a", 1, "b", 2, "c", 3)
        time.sleep(3)  # as above
        assert info(node)["rdb_saves"] == "1"


@CORES
def test_a_failed_save_stops_writes_until_a_good_one(cores, redis):
    """The folder goes read-only under the node; root may write all the same, so a folder of the temporary name."""
    with Server(cores=cores, directives={"save": "3600 1"}) as node:
        call(node, "SET", "a", 1)
        obstacle = node.directory / f"temp-{node.process.pid}.rdb"
        obstacle.mkdir()
        call(node, "BGSAVE")
        wait_for(lambda: info(node)["rdb_last_bgsave_status"] == "err")
        refusal = (
            "MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk. "
            "Commands that may modify the data set are disabled, because this instance is configured to report "
            "errors during writes if RDB snapshotting fails (stop-writes-on-bgsave-error option). Please check the "
            "Redis logs for details about the RDB error.")
        wait_for(lambda: refused(node, "SET", "a", 2) == refusal)
        assert refused(node, "PING") == refusal
        assert refused(node, "FUNCTION", "FLUSH") == refusal
        assert call(node, "FUNCTION", "HELP")
        assert call(node, "GET", "a") == b"1"
        assert refused(node, "SAVE") == "ERR"
        call(node, "CONFIG", "SET", "stop-writes-on-bgsave-error", "no")
        assert call(node, "SET", "a", 2) == b"OK"
        call(node, "CONFIG", "SET", "stop-writes-on-bgsave-error", "yes")
        assert refused(node, "SET", "a", 3) == refusal
        obstacle.rmdir()
        call(node, "BGSAVE")
        wait_for(lambda: info(node)["rdb_last_bgsave_status"] == "ok")
        wait_for(lambda: refused(node, "SET", "a", 3) is None)


@pytest.fixture
def small_disk(tmp_path):
    """A file system of two megabytes."""
    run = subprocess.run(["mount", "-t", "tmpfs", "-o", "size=2m", "tmpfs", str(tmp_path)], capture_output=True)
    if run.returncode != 0:
        pytest.skip("mounting a small file system takes root")
    yield tmp_path
    subprocess.run(["umount", "-l", str(tmp_path)], check=True)


@CORES
@DIRECT
def test_full_disk(cores, small_disk, direct):
    with Server(cores=cores, directives={"dir": small_disk, "save": "3600 1", "rdb-direct-min-size": direct}) as node:
        call(node, "SET", "a", "1")
        assert call(node, "SAVE") == b"OK"
        for number in range(40):
            call(node, "SET", f"big:{number}", random.randbytes(100_000))
        assert refused(node, "SAVE") == "ERR"
        assert os.listdir(small_disk) == ["dump.rdb"]
        call(node, "BGSAVE")
        wait_for(lambda: info(node)["rdb_last_bgsave_status"] == "err")
        wait_for(lambda: refused(node, "SET", "b", 1) is not None)
        check_rdb(small_disk / "dump.rdb")
        # Deleting is a write as well, so room is made on the disk: here by a larger one.
        subprocess.run(["mount", "-o", "remount,size=20m", str(small_disk)], check=True)
        call(node, "BGSAVE")
        wait_for(lambda: info(node)["rdb_last_bgsave_status"] == "ok")
        wait_for(lambda: refused(node, "SET", "b", 1) is None)
        assert sorted(os.listdir(small_disk)) == ["dump.rdb"]


def open_flags(server, part):
    """The flags of the files that a server has open and whose path holds this."""
    folder = f"/proc/{server.process.pid}"
    found = []
    for name in os.listdir(f"{folder}/fd"):
        try:
            if part in os.readlink(f"{folder}/fd/{name}"):
                lines = open(f"{folder}/fdinfo/{name}").read().splitlines()
                found += [int(line.split()[1], 8) for line in lines if line.startswith("flags:")]
        except FileNotFoundError:
            continue  # closed meanwhile
    return found


@CORES
@pytest.mark.parametrize("least, expected", [("20000", True), ("100mb", False)])
def test_only_a_large_snapshot_goes_past_the_page_cache(cores, least, expected):
    with Server(cores=cores, directives={"rdb-direct-min-size": least}) as node:
        known = fill(node)
        with held(node, "snapshot-slice"):
            call(node, "BGSAVE")
            # All cores write through one descriptor.
            wait_for(lambda: open_flags(node, "/temp-"))
            assert [bool(flags & os.O_DIRECT) for flags in open_flags(node, "/temp-")] == [expected]
        wait_for_save(node)
        assert os.path.getsize(node.directory / "dump.rdb") < 1_000_000, "what was made ahead is cut off"
        with Server(binary=settings.REDIS, directives={"dir": node.directory}) as redis:
            assert contents(redis) == known
