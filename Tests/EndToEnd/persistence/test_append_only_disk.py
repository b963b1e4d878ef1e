"""The append-only file on a failing or slow disk."""

import os
import subprocess
import threading
import time

import pytest
import redis

from support import faulty_disk, programs
from support.append_log import accepts, client, kill, last_increment, start_in, wait_for_rewrite
from support.points import held, reach
from support.resp import Connection, encode
from support.slots import keys_on_each_core
from support.snapshots import held_snapshot
from support.waiting import wait_for


@pytest.fixture
def disk(tmp_path):
    if not faulty_disk.is_possible():
        pytest.skip("a faulty disk needs root and /dev/fuse")
    programs.require(faulty_disk.PYTHON, "-c", "import fusepy")
    with faulty_disk.FaultyDisk(tmp_path) as disk:
        yield disk


@pytest.mark.quick("fdatasync-*")
@pytest.mark.parametrize("method, step", [("fdatasync", "fdatasync of"), ("o_dsync", "a write with O_DSYNC to")])
def test_a_failed_sync_under_always_ends_the_node_with_the_reason(disk, method, step):
    server = start_in(disk.path, cores=2, appendfsync="always", aof_commit_method=method)
    client(server).set("good", "1")
    disk.fail_syncs()
    with pytest.raises(redis.RedisError):
        redis.Redis(port=server.port, socket_timeout=10).set("bad", "1")
    assert server.process.wait(20) == 1
    server.process = None
    assert step in server.whole_log() and "writes since the last sync may be lost" in server.whole_log()
    disk.heal()
    server = start_in(disk.path, cores=2)
    assert client(server).get("good") == b"1"
    server.stop()


def test_after_a_failed_sync_writes_wait_for_a_rewrite(disk):
    server = start_in(disk.path, cores=2, appendfsync="everysec")
    connection = client(server)
    connection.mset({"first": "1", **{f"k{number}": "v" for number in range(100)}})
    # Only the syncs of increments fail, so a rewrite could succeed at once.
    with held_snapshot(server):
        disk.fail_syncs()
        # The sync of the second in which it fails.
        wait_for(lambda: not accepts(lambda: connection.set("more", "1")), "the failure is not noticed")
        assert connection.get("first") == b"1"
        rewrites = connection.info("persistence")["aof_rewrites"]
        disk.heal()
        with pytest.raises(redis.ResponseError, match="MISCONF Errors writing to the AOF file"):
            connection.set("more", "1")
    wait_for(lambda: accepts(lambda: connection.set("again", "1")), "no rewrite mends it")
    assert connection.info("persistence")["aof_rewrites"] > rewrites
    kill(server)
    server = start_in(disk.path, cores=2)
    assert client(server).mget("first", "again") == [b"1", b"1"]
    server.stop()


@pytest.mark.parametrize("spoil, reason", [
    pytest.param(lambda disk: disk.fail_syncs(), "Input/output error", id="failing"),
    pytest.param(lambda disk: disk.slow_syncs(13), "not done after 10 s", id="stuck", marks=pytest.mark.long)])
def test_a_stop_says_that_the_log_is_not_on_the_disk(disk, spoil, reason):
    server = start_in(disk.path, cores=1, appendfsync="no")
    client(server).set("k", "v")
    spoil(disk)
    assert server.stop() == 1
    assert f".incr.aof may not be on the disk ({reason}" in server.whole_log()


def test_a_stop_waits_for_a_slow_disk(disk):
    server = start_in(disk.path, cores=1, appendfsync="no")
    client(server).set("k", "v")
    disk.slow_syncs(1)
    assert server.stop() == 0
    assert b"#SYNCED:" in last_increment(disk.back).read_bytes()


@pytest.mark.quick("CONFIG SET*")
@pytest.mark.parametrize("words", ["BGREWRITEAOF", "CONFIG SET appendonly yes"])
def test_a_file_that_cannot_be_opened_is_tried_again(disk, words):
    """The log goes on in another file, which is there: writes are refused until it can be opened."""
    begins = "CONFIG" in words
    server = start_in(disk.path, cores=2, appendonly="no" if begins else "yes", appendfsync="everysec")
    connection = client(server)
    connection.set("before", "1")
    disk.fail_opens(".incr.aof")
    connection.execute_command(*words.split())
    # The reply to a write that came before the failure would wait for the file.
    wait_for(lambda: connection.info()["aof_last_write_status"] == "err", "INFO does not show the failure")
    wait_for(lambda: not accepts(lambda: connection.set("refused", "1")), "nobody has noticed")
    disk.heal()
    wait_for(lambda: accepts(lambda: connection.set("after", "1")), "it is not tried again")
    if begins:
        assert connection.execute_command("WAITAOF", 1, 0, 0)[0] == 1
    kill(server)
    server = start_in(disk.path, cores=2)
    assert client(server).mget("before", "after") == [b"1", b"1"]
    server.stop()


@pytest.mark.long
@pytest.mark.timed
def test_a_slow_disk_makes_writers_wait_and_nobody_else(disk):
    """everysec: when a sync takes longer than two seconds replies to writes wait for it; the loop goes on."""
    server = start_in(disk.path, cores=1, appendfsync="everysec")
    connection = client(server)
    connection.set("first", "1")
    disk.slow_syncs(4)
    times = {"SET": [], "GET": []}
    deadline = time.monotonic() + 9

    def repeat(name, *arguments):
        own = redis.Redis(port=server.port, socket_timeout=30)
        while time.monotonic() < deadline:
            began = time.monotonic()
            own.execute_command(name, *arguments)
            times[name].append(time.monotonic() - began)
            time.sleep(0.01)

    threads = [threading.Thread(target=repeat, args=("SET", "more", "1")),
               threading.Thread(target=repeat, args=("GET", "first"))]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(60)
    assert 1 < max(times["SET"]) < 7, "a writer must have waited for the disk"
    assert max(times["GET"]) < max(times["SET"]) / 2, "a reader must not"
    assert connection.info("persistence")["aof_delayed_fsync"] > 0
    disk.heal()
    server.stop()


@pytest.mark.parametrize("words", ["BGREWRITEAOF", "FLUSHDB", "SWAPDB 1 2"])
@pytest.mark.long
@pytest.mark.timed
def test_new_files_on_a_slow_disk_keep_nobody_waiting(disk, cores, words):
    """The manifest is replaced, with syncs."""
    server = start_in(disk.path, cores=cores, appendfsync="everysec")
    connection = client(server)
    connection.set("first", "1")
    disk.slow_syncs(1)
    connection.config_resetstat()
    assert connection.execute_command(*words.split())
    if words == "BGREWRITEAOF":
        wait_for_rewrite(connection)
    assert connection.info("everything")["longest_turn_usec"] < 500_000
    disk.heal()
    server.stop()


def _started_slowly(disk):
    """A node that looks through its log until the disk is healed."""
    disk.hold("read")
    server = start_in(disk.path, wait=False, cores=2)
    wait_for(lambda: disk.is_holding() and _reply(server, "PING") is not None, "the port does not open")
    return server


def _reply(server, *words):
    try:
        with Connection(("127.0.0.1", server.port)) as connection:
            return connection.command(*words)
    except OSError:
        return None


def test_a_transaction_is_acknowledged_when_its_own_sync_is_over(disk):
    """Not with the one that is under way when it begins. SELECT makes it one that the connection executes itself."""
    server = start_in(disk.path, cores=2, appendfsync="always", aof_commit_method="fdatasync")
    for key in keys_on_each_core(2, 1) * 3:  # the connection's core, and the other one
        with server.connect() as other, server.connect() as connection:
            connection.pipeline([("MULTI",), ("SELECT", 0), ("SET", key, "v")])
            disk.hold("sync")
            other.send(encode("SET", b"{%s}" % key, "v"))
            wait_for(disk.is_holding, "the other write is not synced")
            connection.send(encode("EXEC"))
            assert connection.read_for(0.1) == b""
            disk.hold("sync")
            wait_for(disk.is_holding, "the transaction has no sync of its own")
            assert connection.read_for(0.1) == b""
            disk.heal()
            assert connection.read() == b"*2\r\n+OK\r\n+OK\r\n"
            other.read()
    server.stop()


def test_nobody_waits_for_a_log_that_has_ended(disk):
    """It has been switched off and still syncs: WAITAOF hears that there is none."""
    keys = keys_on_each_core(2, 1)
    server = start_in(disk.path, cores=2, appendfsync="always")
    with server.connect() as writer, server.connect() as operator:
        waiting = [server.connect() for _ in range(12)]  # some on each core
        for connection in [operator, *waiting]:
            assert connection.ask("PING") == b"PONG"
        disk.hold("sync")
        writer.send(encode("SET", keys[1], "v"))
        wait_for(disk.is_holding, "the write is not synced")
        assert operator.ask("CONFIG", "SET", "appendonly", "no") == b"OK"
        for connection in waiting:
            connection.send(encode("WAITAOF", 1, 0, 0))
        for connection in waiting:
            assert connection.read().startswith(b"-ERR WAITAOF cannot be used")
            connection.close()
        disk.heal()
        assert writer.read() == b"+OK\r\n"
    server.stop()


def test_a_log_that_begins_anew_holds_replies_from_its_beginning(disk):
    """What a connection remembers of the log before it has no meaning in the next."""
    server = start_in(disk.path, cores=1, appendfsync="always")
    with server.connect() as connection:
        connection.pipeline([("SET", "k", 1), ("CONFIG", "SET", "appendonly", "no")])
        connection.command("CONFIG", "SET", "appendonly", "yes")
        wait_for_rewrite(client(server))
        for number in range(20):
            client(server).set("other", number)
        disk.hold("sync")
        connection.send(encode("SET", "k", 2))
        wait_for(disk.is_holding, "the write is not synced")
        assert connection.read_for(0.1) == b""
        disk.heal()
        assert connection.read() == b"+OK\r\n"
    server.stop()


def test_clients_are_told_to_wait_while_the_log_is_looked_through(disk):
    server = start_in(disk.path, cores=2)
    client(server).mset({f"k{index}": "v" for index in range(1000)})
    kill(server)
    server = _started_slowly(disk)
    assert _reply(server, "GET", "k1").startswith(b"-LOADING")
    assert b"loading:1" in _reply(server, "INFO", "persistence")
    disk.heal()
    wait_for(lambda: _reply(server, "GET", "k1") == b"$1\r\nv\r\n", "the log is not loaded")
    assert client(server).dbsize() == 1000
    assert client(server).info("persistence")["loading"] == 0
    assert server.stop() == 0


def test_a_node_that_looks_through_its_log_can_be_stopped(disk):
    server = start_in(disk.path, cores=2, save="3600 1")
    client(server).set("k", "v")
    kill(server)
    server = _started_slowly(disk)
    server.process.terminate()
    server.wait_for_log("shutdown requested")
    disk.heal()
    assert server.process.wait(20) == 0
    server = start_in(disk.path, cores=2)
    assert client(server).get("k") == b"v"
    server.stop()


def test_a_broken_log_that_is_found_late_ends_the_node_with_the_reason(disk):
    server = start_in(disk.path, cores=2)
    client(server).mset({f"k{index}": "v" * 100 for index in range(1000)})
    kill(server)
    path = max((disk.back / "appendonlydir").glob("*.incr.aof"), key=lambda path: path.stat().st_size)
    content = bytearray(path.read_bytes())
    content[len(content) // 2] ^= 1
    path.write_bytes(content)
    server = _started_slowly(disk)
    disk.heal()
    assert server.process.wait(20) == 1
    server.process = None
    assert "not started" in server.whole_log() and "coronet check aof" in server.whole_log()


def test_a_log_on_the_disk_leaves_the_page_cache(folder):
    """What has been synced is not kept in memory that data could use."""
    server = start_in(folder, cores=1)
    connection = client(server)
    for _ in range(40):
        connection.mset({f"k{index}": os.urandom(100_000) for index in range(10)})

    def cached():
        run = subprocess.run(["fincore", "-b", "-n", "-o", "RES", str(last_increment(folder))],
                             capture_output=True, text=True, check=True)
        return int(run.stdout)

    assert last_increment(folder).stat().st_size > 40_000_000
    wait_for(lambda: cached() < 3_000_000, "it stays in the page cache")
    server.stop()


@pytest.mark.long
def test_a_rewrite_does_not_mend_what_came_after_its_instant(disk):
    """The sync of the file that began with it fails: its base holds nothing of that file, so the next one has to help."""
    server = start_in(disk.path, cores=1, save="")
    connection = client(server)
    write = lambda: connection.set("late", "v")
    for number in range(80):
        connection.set(f"k{number}", "v")
    assert connection.execute_command("WAITAOF", 1, 0, 10_000) == [1, 0]
    before = last_increment(disk.path)
    with held(server, "snapshot-slice"):
        connection.bgrewriteaof()
        reach(server, "snapshot-slice")
        wait_for(lambda: write() and last_increment(disk.path) != before, "the new file must begin")
        disk.fail_syncs()
        wait_for(lambda: not accepts(write), "writes must be refused")
        assert connection.info("persistence")["aof_rewrite_in_progress"] == 1
    wait_for(lambda: connection.info("persistence")["aof_rewrites"] == 1, "the rewrite must end")
    assert not accepts(write)
    assert connection.execute_command("WAITAOF", 1, 0, 100) == [0, 0]
    disk.heal()
    wait_for(lambda: accepts(write), "the next rewrite must help", seconds=20)
    server.stop()
