"""The append-only file: what it promises when the process is killed, both ways with redis-server, and at run time."""

import os
import random
import re
import shutil
import subprocess
import time
from pathlib import Path

import pytest
import redis

from support import sandbox, settings
from support.append_log import (
    accepts_connections, client, contents, kill, last_increment, start_in, start_redis_in, wait_for_rewrite,
    write_everything, write_snapshot)
from support.ledger import Ledger
from support.resp import encode
from support.server import Server
from support.waiting import wait_for

ROUNDS = settings.by_tier(4, 50)


@pytest.mark.quick("2-always")
@pytest.mark.each_value_once("2-always", "2-everysec")
@pytest.mark.parametrize("policy", ["always", "everysec", "no"])
@pytest.mark.parametrize("cores", [1, 2])
def test_killed_at_any_moment_nothing_acknowledged_is_lost(policy, cores, folder):
    """kill -9 while clients write; in some rounds during a rewrite, a snapshot or a switch of files."""
    seed = settings.seed()
    print("seed", seed)
    chance = random.Random(seed)
    server = start_in(folder, cores=cores, appendfsync=policy)
    for number in range(ROUNDS if cores == 2 else max(2, ROUNDS // 4)):
        base = {key: int(client(server).get(key)) for key in client(server).scan_iter("ledger:*")}
        ledger = Ledger(server.port, seed=seed + number)
        ledger.sent = {key: value for key, value in base.items()}
        ledger.acknowledged = dict(base)
        ledger.start()
        wait_for(lambda ledger=ledger, base=base: ledger.count > sum(base.values()), "nothing is acknowledged", every=0.005)
        time.sleep(chance.uniform(0.05, 0.3))  # some writes, up to any moment
        control = client(server)
        for command in chance.sample(["BGREWRITEAOF", "BGSAVE", "FLUSHDB 5", "SWAPDB 6 7", ""], 2):
            if command:
                try:
                    control.execute_command(*(["FLUSHDB"] if command.startswith("FLUSHDB") else command.split())) \
                        if not command.startswith("FLUSHDB") else redis.Redis(port=server.port, db=5).flushdb()
                except redis.ResponseError as error:
                    assert "already in progress" in str(error) or "child process is active" in str(error)
            time.sleep(chance.uniform(0, 0.02))  # so that it is killed at any moment of the job
        kill(server)
        ledger.join()
        assert not ledger.errors
        server = start_in(folder, cores=chance.choice([cores, cores, 1, 2]), appendfsync=policy)
        ledger.check(client(server).get)
    server.stop()


def test_redis_loads_what_we_wrote_and_we_what_redis_wrote(folder):
    ours = start_in(folder, cores=2)
    connection = client(ours)
    write_everything(connection)
    connection.execute_command("BGREWRITEAOF")
    wait_for_rewrite(connection)
    write_everything(connection, prefix="after:")
    expected = contents(connection)
    ours.stop()
    theirs = start_redis_in(folder)
    assert contents(client(theirs)) == expected
    write_everything(client(theirs), prefix="redis:")
    client(theirs).execute_command("BGREWRITEAOF")
    wait_for_rewrite(client(theirs))
    write_everything(client(theirs), prefix="later:")
    expected = contents(client(theirs))
    theirs.stop()
    for cores in (1, 2):
        ours = start_in(folder, cores=cores)
        assert contents(client(ours)) == expected
        ours.stop()
    check = subprocess.run(
        [shutil.which("redis-check-aof"), folder / "appendonlydir" / "appendonly.aof.manifest"],
        capture_output=True, text=True)
    assert check.returncode == 0, check.stdout


def test_the_room_behind_the_records_is_none_of_them(folder):
    """Neither the file's length nor a figure counts it, and an orderly end frees it."""
    ours = start_in(folder, cores=2)
    connection = client(ours)
    write_everything(connection)
    [path] = (folder / "appendonlydir").glob("*.incr.aof")

    def room():
        return path.stat().st_blocks * 512 - path.stat().st_size

    wait_for(lambda: connection.set("more", 1) and room() >= 128 << 10, "no space is set aside")
    assert re.search(rb"#CHECK:\w+\r\n\Z", path.read_bytes())
    wait_for(lambda: connection.info("persistence")["aof_current_size"] == path.stat().st_size, "other bytes are counted")
    ours.stop()
    assert room() < 64 << 10


def test_the_filler_that_an_older_version_has_left_is_skipped_and_cut_off(folder):
    ours = start_in(folder, cores=2)
    write_everything(client(ours))
    expected = contents(client(ours))
    kill(ours)
    [path] = (folder / "appendonlydir").glob("*.incr.aof")
    with path.open("ab") as file:
        file.write((b"#" * 63 + b"\n") * 2048)
    for start in (start_redis_in, start_in):
        server = start(folder)
        assert contents(client(server)) == expected
        server.stop()
    assert not path.read_bytes().endswith(b"#\n")


def test_a_snapshot_begins_a_log(folder):
    server = Server(cores=2, directives={"dir": folder})
    server.directory = folder
    server.start()
    client(server).set("from", "snapshot")
    client(server).save()
    server.stop()
    server = start_in(folder, cores=2)
    assert client(server).get("from") == b"snapshot"
    wait_for((folder / "appendonlydir" / "appendonly.aof.manifest").exists, "no log begins")
    client(server).set("then", "logged")
    kill(server)
    server = start_in(folder, cores=2)
    assert client(server).mget("from", "then") == [b"snapshot", b"logged"]
    server.stop()


def test_switched_on_and_off_at_run_time(folder):
    server = Server(cores=2, directives={"dir": folder})
    server.directory = folder
    server.start()
    connection = client(server)
    connection.set("before", 1)
    connection.config_set("appendonly", "yes")
    wait_for((folder / "appendonlydir" / "appendonly.aof.manifest").exists, "no log begins")
    assert connection.info("persistence")["aof_enabled"]
    connection.set("after", 1)
    kill(server)
    server = start_in(folder)
    assert client(server).mget("before", "after") == [b"1", b"1"]
    client(server).config_set("appendonly", "no")
    client(server).set("unlogged", 1)
    kill(server)
    server = start_in(folder)
    assert client(server).mget("before", "after", "unlogged") == [b"1", b"1", None]
    server.stop()


@pytest.mark.medium
@pytest.mark.parametrize("cores", [1, 2])
def test_what_was_evicted_stays_away(folder, cores):
    server = start_in(folder, cores, maxmemory="8mb", maxmemory_policy="allkeys-lru")
    connection = client(server)
    for start in range(0, 60_000, 100):
        connection.mset({f"k{index}": "v" * 200 for index in range(start, start + 100)})
    assert connection.info("stats")["evicted_keys"] > 10_000
    # Else eviction would go on, ahead of the limit.
    connection.config_set("maxmemory", 0)
    kept = set(connection.scan_iter(count=10_000))
    kill(server)
    # Without a limit: after a start eviction would go on.
    server = start_in(folder, cores, maxmemory="0")
    assert set(client(server).scan_iter(count=10_000)) == kept
    server.stop()


def test_a_start_remembers_how_large_the_base_is(folder, cores):
    """Else a log would grow by as much after each."""
    server = start_in(folder, cores)
    client(server).set("a", "x" * 100_000)
    client(server).bgrewriteaof()
    wait_for(lambda: server.info("persistence")["aof_rewrites"] == "1")
    for _ in range(5):
        client(server).set("a", "y" * 100_000)
    kill(server)
    server = start_in(folder, cores)
    figures = server.info("persistence")
    assert int(figures["aof_base_size"]) < 110_000 and int(figures["aof_current_size"]) > 500_000
    server.stop()


def test_waitaof(folder):
    server = start_in(folder, appendfsync="no")
    connection = client(server)
    connection.set("a", 1)
    assert connection.execute_command("WAITAOF", 0, 0, 0) == [0, 0]
    assert connection.execute_command("WAITAOF", 1, 0, 0) == [1, 0]
    # Who asks for nothing is told how it is.
    assert connection.execute_command("WAITAOF", 0, 0, 0) == [1, 0]
    assert connection.execute_command("WAITAOF", 0, 1, 200) == [1, 0]
    began = time.monotonic()
    assert connection.execute_command("WAITAOF", 1, 1, 200) == [1, 0]
    assert time.monotonic() - began > 0.15
    for arguments, text in [((2, 0, 0), "between 0 and 1"), ((0, -1, 0), "must be positive"),
                            ((0, 0, -1), "negative"), ((0, 0, "x"), "timeout is not an integer")]:
        with pytest.raises(redis.ResponseError, match=text):
            connection.execute_command("WAITAOF", *arguments)
    server.stop()


@pytest.mark.parametrize("spares", ["yes", "no"])
@pytest.mark.long
def test_no_sync_during_a_rewrite_where_that_is_wished(folder, spares):
    """Once a second the log says how much of it is synced."""
    server = start_in(folder, cores=1, no_appendfsync_on_rewrite=spares)
    connection = client(server)
    connection.mset({f"k{number}": number for number in range(100)})
    connection.config_set("rdb-key-save-delay", 100_000)  # 10 s
    connection.bgrewriteaof()
    wait_for(lambda: connection.info("persistence")["current_save_keys_processed"])
    for number in range(35):
        connection.set("written", number)
        time.sleep(0.1)  # 3.5 s in all: time for three syncs
    assert connection.info("persistence")["aof_rewrite_in_progress"] == 1
    assert (b"#SYNCED:" in last_increment(folder).read_bytes()) == (spares == "no")
    connection.config_set("rdb-key-save-delay", 0)
    server.stop()


@pytest.mark.parametrize("marks", ["yes", "no"])
def test_the_log_names_its_times_where_that_is_wished(folder, marks):
    began = int(time.time())
    server = start_in(folder, cores=1, aof_timestamp_enabled=marks)
    client(server).set("k", "v")
    kill(server)
    times = [int(text) for text in re.findall(rb"^#TS:(\d+)\r\n", last_increment(folder).read_bytes(), re.MULTILINE)]
    assert bool(times) == (marks == "yes")
    assert all(began <= moment <= time.time() for moment in times)
    theirs = start_redis_in(folder)
    assert client(theirs).get("k") == b"v"
    theirs.stop()


@pytest.mark.parametrize("method", ["fdatasync", "o_dsync"])
def test_both_ways_of_committing(method, folder):
    """Forced by a directive, named by INFO, and what was acknowledged is there after a kill."""
    server = start_in(folder, cores=1, appendfsync="always", aof_commit_method=method)
    connection = client(server)
    assert connection.info("everything")["log_commit_method"] == method
    for index in range(50):
        connection.set(f"k{index}", index)
    server.wait_for_log(f"commits by {method}, set by aof-commit-method")
    kill(server)
    server = start_in(folder, cores=2)
    assert [client(server).get(f"k{index}") for index in range(50)] == [b"%d" % index for index in range(50)]
    server.stop()


def test_the_way_of_committing_is_probed_where_the_log_lies(folder):
    server = start_in(folder, cores=1)
    assert client(server).info("everything")["log_commit_method"] in ("fdatasync", "o_dsync")
    server.wait_for_log("commits by")
    server.wait_for_log("a write with O_DSYNC")
    assert not list((folder / "appendonlydir").glob("temp-*"))
    server.stop()


def test_a_log_of_what_was_flushed_is_rewritten(folder):
    server = start_in(folder, cores=2, auto_aof_rewrite_min_size="20mb", auto_aof_rewrite_percentage=0)
    connection = client(server)
    for start in range(0, 300, 10):
        connection.mset({f"k{index}": os.urandom(100_000) for index in range(start, start + 10)})
    connection.execute_command("BGREWRITEAOF")
    wait_for_rewrite(connection)
    assert connection.info("persistence")["aof_current_size"] > 20 << 20
    rewrites = connection.info("persistence")["aof_rewrites"]
    connection.config_set("auto-aof-rewrite-percentage", 100)
    connection.flushall()

    def is_small_an_hour_later():
        connection.execute_command("DEBUG", "ADVANCE-CLOCK", 3_600_000)
        return connection.info("persistence")["aof_current_size"] < 1 << 20

    wait_for(is_small_an_hour_later, "old files stay")
    wait_for_rewrite(connection)
    assert connection.info("persistence")["aof_rewrites"] == rewrites + 1
    server.wait_for_log(re.compile(r"Starting automatic rewriting of AOF of \d+ bytes, more than 4 times the data's \d+"))
    server.stop()


def test_a_log_that_has_grown_is_rewritten_and_says_so(folder):
    server = start_in(folder, auto_aof_rewrite_min_size="1mb")
    for _ in range(30):
        client(server).mset({f"k{number}": "v" * 100_000 for number in range(10)})
    wait_for(lambda: client(server).info("persistence")["aof_rewrites"], "no rewrite")
    found = server.wait_for_log(re.compile(r"Starting automatic rewriting of AOF on (\d+)% growth, from \d+ to (\d+) bytes"))
    assert int(found[1]) >= 100 and int(found[2]) > 1 << 20
    server.stop()


@pytest.mark.parametrize("cores", [1, 2])
def test_a_base_of_commands(folder, cores):
    """aof-use-rdb-preamble no: the base holds commands, which redis-server loads; and we load the base that it writes so."""
    ours = start_in(folder, cores=cores, aof_use_rdb_preamble="no")
    connection = client(ours)
    write_everything(connection)
    connection.mset({f"many{index}": "x" * (index % 700) for index in range(3000)})
    connection.execute_command("BGREWRITEAOF")
    wait_for_rewrite(connection)
    write_everything(connection, prefix="after:")
    expected = contents(connection)
    base = folder / "appendonlydir" / "appendonly.aof.1.base.aof"
    assert b"*2\r\n$6\r\nselect\r\n" in base.read_bytes()[:80]
    # The next one is a snapshot again.
    ours.stop()
    theirs = start_redis_in(folder, **{"aof-use-rdb-preamble": "no"})
    assert contents(client(theirs)) == expected
    client(theirs).execute_command("BGREWRITEAOF")
    wait_for_rewrite(client(theirs))
    write_everything(client(theirs), prefix="redis:")
    expected = contents(client(theirs))
    assert list((folder / "appendonlydir").glob("*.2.base.aof")), "redis-server's base holds commands too"
    theirs.stop()
    ours = start_in(folder, cores=cores)
    assert contents(client(ours)) == expected
    client(ours).execute_command("BGREWRITEAOF")
    wait_for_rewrite(client(ours))
    assert list((folder / "appendonlydir").glob("*.3.base.rdb")), "and a snapshot where that is wanted"
    kill(ours)
    ours = start_in(folder, cores=3 - cores)
    assert contents(client(ours)) == expected
    ours.stop()


@pytest.mark.long
def test_loading_shows_how_far_it_is(folder):
    """A log that takes some seconds: -LOADING to clients, true figures in INFO, a line a second."""
    folder.joinpath("appendonlydir").mkdir()
    log = encode("SETRANGE", "k", 4_000_000, "x") + encode("BITOP", "NOT", "{k}d", "k") * 1500
    (folder / "appendonlydir" / "appendonly.aof.1.incr.aof").write_bytes(log)
    (folder / "appendonlydir" / "appendonly.aof.manifest").write_text("file appendonly.aof.1.incr.aof seq 1 type i\n")
    server = Server(cores=1, directives={"appendonly": "yes", "dir": folder})
    server.start(wait=False)
    seen = []

    def is_loaded():
        try:
            with server.connect(timeout=30) as connection:
                text, reply = connection.ask("INFO", "persistence").decode(), connection.ask("GET", "k")
        except OSError:
            return False  # not listening yet
        info = dict(line.split(":") for line in text.split("\r\n")[1:] if line)
        if info["loading"] == "1":
            # It is not known yet while it is found out what to load.
            if info["loading_total_bytes"] != "0":
                seen.append(info)
            # It may have ended between the two.
            assert str(reply).startswith("LOADING") or len(reply) == 4_000_001
            # A client that introduces itself (CLIENT SETINFO) gets in too.
            assert redis.Redis(port=server.port, retry=None).info("persistence")["loading"] in (0, 1)
        return info["loading"] == "0"

    wait_for(is_loaded, "it does not end", seconds=60)
    assert seen, "it was over too soon"
    for info in seen:
        done = int(info["loading_loaded_bytes"])
        assert info["loading_total_bytes"] == str(len(log))
        assert 0 <= done <= len(log)
        assert abs(float(info["loading_loaded_perc"]) - 100 * done / len(log)) < 0.01
        assert int(info["loading_eta_seconds"]) >= 0
    done = [int(info["loading_loaded_bytes"]) for info in seen]
    assert done == sorted(done) and done[-1] > done[0]
    server.wait_for_log(re.compile("Loading the append-only file: .*s to go"))
    server.stop()


@pytest.mark.long
def test_loading_shows_the_keys_of_the_base(folder):
    """They count up, and stand there with what the base says of itself until clients are served."""
    keys = 1_000_000
    log = folder / "appendonlydir"
    log.mkdir()
    write_snapshot(log / "appendonly.aof.1.base.rdb", keys, 123_456_789)
    (log / "appendonly.aof.1.incr.aof").write_bytes(
        encode("SETRANGE", "k", 4_000_000, "x") + encode("BITOP", "NOT", "{k}d", "k") * 300)
    (log / "appendonly.aof.manifest").write_text(
        "file appendonly.aof.1.base.rdb seq 1 type b\nfile appendonly.aof.1.incr.aof seq 1 type i\n")
    server = start_in(folder, cores=2, wait=False)
    wait_for(lambda: accepts_connections(server), every=0.001)
    seen = []
    with server.connect(timeout=30) as connection:
        while not seen or seen[-1]["loading"] == "1":
            text = connection.ask("INFO", "persistence").decode()
            seen.append(dict(line.split(":") for line in text.split("\r\n")[1:] if line))
    loaded = [int(info["rdb_last_load_keys_loaded"]) for info in seen]
    assert loaded == sorted(loaded) and loaded[-1] == keys
    assert any(0 < count < keys for count in loaded)
    used = [info["loading_rdb_used_mem"] for info in seen[:-1]]  # there as long as it loads
    assert [info for info, count in zip(used, loaded) if count == keys and info != "123456789"] == []
    assert "loading_rdb_used_mem" not in seen[-1]
    server.stop()


def test_latency_events_have_redis_names(folder):
    server = start_in(folder, cores=1, appendfsync="always", latency_monitor_threshold=1, save="")
    connection = client(server)
    for index in range(20):
        connection.set("k", "v" * 4_000_000)
    found = {row[0].decode(): row[3] for row in connection.execute_command("LATENCY", "LATEST")}
    assert set(found) & {"aof-write", "aof-write-alone", "aof-fsync-always"}
    assert connection.execute_command("LATENCY", "HISTORY", "aof-write")
    server.stop()


@pytest.mark.skipif(len(os.sched_getaffinity(0)) < 2, reason="needs a CPU beside the core's")
def test_the_kernel_syncs_beside_the_core(start):
    """Its workers would else take the core's CPU away for milliseconds."""
    server = start({"appendonly": "yes", "appendfsync": "always"}, cores=1)

    def cpus(thread):
        places = set()
        for task in Path(f"/proc/{server.process.pid}/task").iterdir():
            if (task / "comm").read_text().startswith(thread):
                places |= os.sched_getaffinity(int(task.name))
        return places

    with server.connect() as connection:
        for number in range(100):
            connection.command("SET", f"k{number}", "v")
        workers = cpus("iou-wrk" if sandbox.HAS_IO_URING else "file-io")
        assert workers and cpus("core-0").isdisjoint(workers)
