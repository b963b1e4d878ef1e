"""The append-only file on a full, failing or slow disk."""

import os
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from support import faulty_disk
from support.append_log import accepts, client, kill, last_increment, start_in, wait_for_rewrite
from support.resp import Connection, encode
from support.slots import keys_on_each_core
from support.waiting import wait_for


@pytest.fixture
def mount(folder):
    """A file system of two megabytes."""
    mount = folder / "small"
    mount.mkdir()
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=2m", "tmpfs", mount], capture_output=True).returncode:
        pytest.skip("this machine does not let us mount a tmpfs")
    yield mount
    subprocess.run(["umount", "-l", mount])


@pytest.mark.parametrize("policy", ["always", "everysec"])
def test_a_full_disk_refuses_writes_and_serves_reads_until_there_is_room(policy, mount):
    """-MISCONF at once, reads go on, no torn record, and writes again when there is room."""
    server = start_in(mount, cores=2, appendfsync=policy)
    connection = client(server)
    connection.set("small", "1")
    filler = mount / "filler"
    filler.write_bytes(b"x" * (1 << 20))
    acknowledged = []

    def write_until_refused(writer):
        own = redis.Redis(port=server.port, socket_timeout=5, retry=None)
        with pytest.raises(redis.ResponseError, match="MISCONF Errors writing to the AOF file"):
            for index in range(400):
                own.set(f"k{writer}:{index}", "v" * 5000)
                acknowledged.append(f"k{writer}:{index}")
        assert own.get("small") == b"1"

    with ThreadPoolExecutor() as pool:
        list(pool.map(write_until_refused, range(4)))
    wait_for(lambda: not accepts(lambda: connection.set("refused", "1")), "writes go on without room")
    with pytest.raises(redis.ResponseError, match="MISCONF Errors writing to the AOF file"):
        connection.set("refused", "1")
    assert connection.info("persistence")["aof_last_write_status"] == "err"

    def rewrite() -> bool:
        os.truncate(filler, filler.stat().st_size - 8192)  # some room, for a manifest and no more
        try:
            return connection.bgrewriteaof()
        except redis.ResponseError:  # the log has taken it
            return False

    # It begins new files, which get no room either.
    wait_for(rewrite, "no rewrite begins")
    wait_for(lambda: not connection.info("persistence")["aof_rewrite_in_progress"], "the rewrite does not end")
    write_until_refused("later")
    filler.unlink()
    wait_for(lambda: accepts(lambda: connection.set("again", "1")), "writes do not come back")
    kill(server)
    server = start_in(mount, cores=2)
    assert client(server).mget("small", "again") == [b"1", b"1"]
    assert client(server).exists(*acknowledged) == len(acknowledged)
    server.stop()


def _mset(connection, values):
    return connection.mset(values)


def _transaction(connection, values):
    pipeline = connection.pipeline()
    for name, value in values.items():
        pipeline.set(name, value)
    return all(pipeline.execute())


@pytest.mark.parametrize("write", [_mset, _transaction])
def test_reads_go_on_while_a_call_over_two_cores_waits_for_room(mount, write):
    """Its keys are free when it is done, not when it is written."""
    server = start_in(mount, cores=2, appendfsync="everysec")
    names = [f"k{index}" for index in range(8)]
    client(server).mset({name: "old" for name in names})
    filler = mount / "filler"
    _fill(filler)
    answers = []
    values = {name: "x" * 300_000 for name in names}
    writer = threading.Thread(
        target=lambda: answers.append(write(redis.Redis(port=server.port, socket_timeout=60), values)))
    writer.start()
    wait_for(lambda: client(server).strlen("k0") == 300_000, "nothing is written")
    reader = redis.Redis(port=server.port, socket_timeout=5)
    assert [len(value) for value in reader.mget(names)] == [300_000] * 8
    assert reader.dbsize() == 8 and len(reader.keys("k*")) == 8
    assert not answers
    # Room for all of it comes with a larger file system.
    subprocess.run(["mount", "-o", "remount,size=64m", mount], check=True)
    writer.join(60)
    assert answers == [True]
    kill(server)
    server = start_in(mount, cores=2)
    assert [len(value) for value in client(server).mget(names)] == [300_000] * 8
    server.stop()


def test_a_log_that_cannot_begin_refuses_writes(mount):
    """CONFIG SET has said OK: from then on nothing may be acknowledged that no log will ever hold."""
    server = start_in(mount, appendonly="no", appendfsync="always", save="")
    filler = mount / "filler"
    _fill(filler)
    client(server).config_set("appendonly", "yes")
    wait_for(lambda: not accepts(lambda: client(server).set("a", 1)), "writes go on without a log")
    assert client(server).info("persistence")["aof_last_write_status"] == "err"
    assert "MISCONF Errors writing to the AOF file: No space left on device" in _refusal(server)
    filler.unlink()
    wait_for(lambda: accepts(lambda: client(server).set("b", 2)), "writes do not come back")
    kill(server)
    server = start_in(mount)
    assert client(server).get("b") == b"2"
    # Without a log there is none to wait for.
    _fill(filler)
    client(server).config_set("appendonly", "no")
    client(server).config_set("appendonly", "yes")
    wait_for(lambda: not accepts(lambda: client(server).set("a", 1)), "writes go on without a log")
    client(server).config_set("appendonly", "no")
    client(server).set("a", 2)
    server.stop()


def test_a_stop_says_that_the_log_could_not_begin(mount):
    server = start_in(mount, appendonly="no")
    client(server).set("only", "in memory")
    _fill(mount / "filler")
    client(server).config_set("appendonly", "yes")
    assert server.stop() == 1
    assert "stopping although it could not begin (No space left on device" in server.whole_log()


def test_whoever_gives_up_a_log_that_is_beginning_writes_on(mount):
    """Writes are refused since the first base did not fit; then there is room, and while the next is written the log is given up."""
    server = start_in(mount, appendonly="no", save="", rdb_key_save_delay=1000)
    client(server).mset({f"k{number}": "v" for number in range(4000)})
    filler = mount / "filler"
    _fill(filler)
    client(server).config_set("appendonly", "yes")
    wait_for(lambda: not accepts(lambda: client(server).set("a", 1)), "writes go on without a log")
    filler.unlink()
    wait_for(lambda: client(server).info("persistence")["aof_rewrite_in_progress"], "the log does not begin")
    _refusal(server)
    client(server).config_set("appendonly", "no")
    wait_for(lambda: accepts(lambda: client(server).set("a", 1)), "writes stay refused without a log")
    server.stop()


def _refusal(server) -> str:
    with pytest.raises(redis.ResponseError) as refused:
        client(server).set("refused", 1)
    return str(refused.value)


def _fill(filler):
    """Until the file system takes no more."""
    with pytest.raises(OSError), open(filler, "wb", buffering=0) as file:
        while file.write(b"x" * 4096) == 4096:
            pass
        raise OSError


def test_a_node_starts_on_a_full_disk(mount):
    """It answers reads, refuses writes, and begins a log when there is room."""
    server = start_in(mount)
    client(server).set("a", 1)
    # An orderly end: files with room behind their records would leave some for new ones.
    server.stop()
    filler = mount / "filler"
    _fill(filler)
    server = start_in(mount)
    assert client(server).get("a") == b"1"

    def check_refusal():
        with pytest.raises(redis.ResponseError, match="MISCONF Errors writing to the AOF file"):
            client(server).set("b", 1)
        assert client(server).info("persistence")["aof_last_write_status"] == "err"

    check_refusal()
    server.wait_for_log("Background AOF rewrite failed")  # it has tried in vain to begin a log
    check_refusal()
    filler.unlink()
    wait_for(lambda: accepts(lambda: client(server).set("b", 2)), "writes do not come back")
    kill(server)
    server = start_in(mount)
    assert client(server).mget("a", "b") == [b"1", b"2"]
    server.stop()


def test_the_snapshot_outlives_a_log_that_began_with_it_on_a_full_disk(mount):
    """The log's first base is the snapshot under a second name: what becomes of one becomes of both."""
    subprocess.run(["mount", "-o", "remount,nr_inodes=40", mount], check=True)
    server = start_in(mount, cores=1, appendonly="no")
    client(server).set("precious", 1)
    client(server).save()
    server.stop()
    fillers = []
    while os.statvfs(mount).f_favail > 3:  # for the folder, the manifest and the base's name, not for an increment
        fillers.append(mount / f"filler{len(fillers)}")
        fillers[-1].touch()
    server = start_in(mount, cores=1, save="")
    assert not accepts(lambda: client(server).set("k", 1))
    for filler in fillers:
        filler.unlink()
    wait_for(lambda: accepts(lambda: client(server).set("k", 1)), "writes do not come back")
    assert (mount / "dump.rdb").stat().st_size > 0
    kill(server)
    server = start_in(mount, cores=1)
    assert client(server).get("precious") == b"1"
    server.stop()


def test_a_first_base_that_does_not_fit_is_written_when_there_is_room(folder, mount):
    """The log's folder is on another file system than the snapshot, and so needs a base of its own."""
    server = start_in(folder, appendonly="no", save="")
    client(server).mset({f"k{number}": os.urandom(100_000) for number in range(30)})
    client(server).save()
    server.stop()
    (folder / "appendonlydir").symlink_to(mount)
    server = start_in(folder, save="")
    with pytest.raises(redis.ResponseError, match="MISCONF Errors writing to the AOF file"):
        client(server).set("new", 1)
    assert client(server).dbsize() == 30
    subprocess.run(["mount", "-o", "remount,size=20m", mount], check=True)
    wait_for(lambda: accepts(lambda: client(server).set("new", 1)), "writes do not come back")
    kill(server)
    server = start_in(folder, save="")
    assert client(server).dbsize() == 31
    server.stop()


@pytest.fixture
def disk(tmp_path):
    if not faulty_disk.is_possible():
        pytest.skip("a faulty disk needs root, /dev/fuse and Debian's python3-fusepy")
    with faulty_disk.FaultyDisk(tmp_path) as disk:
        yield disk


@pytest.mark.parametrize("method, step", [("fdatasync", "fdatasync of"), ("o_dsync", "a write with O_DSYNC to")])
def test_a_failed_sync_under_always_ends_the_node_with_the_reason(disk, method, step):
    server = start_in(disk.path, cores=2, appendfsync="always", aof_commit_method=method)
    client(server).set("good", "1")
    disk.fail_syncs()
    with pytest.raises(redis.RedisError):
        redis.Redis(port=server.port, socket_timeout=10).set("bad", "1")
    assert server.process.wait(20) == 1
    server.process = None
    assert step in server.whole_log() and "nothing more is acknowledged" in server.whole_log()
    disk.heal()
    server = start_in(disk.path, cores=2)
    assert client(server).get("good") == b"1"
    server.stop()


def test_after_a_failed_sync_writes_wait_for_a_rewrite(disk):
    server = start_in(disk.path, cores=2, appendfsync="everysec")
    connection = client(server)
    connection.set("first", "1")
    disk.fail_syncs()
    # The sync of the second in which it fails.
    wait_for(lambda: not accepts(lambda: connection.set("more", "1")), "the failure is not noticed")
    with pytest.raises(redis.ResponseError, match="MISCONF Errors writing to the AOF file"):
        connection.set("more", "1")
    assert connection.get("first") == b"1"
    rewrites = connection.info("persistence")["aof_rewrites"]
    disk.heal()
    wait_for(lambda: accepts(lambda: connection.set("again", "1")), "no rewrite mends it")
    assert connection.info("persistence")["aof_rewrites"] > rewrites
    kill(server)
    server = start_in(disk.path, cores=2)
    assert client(server).mget("first", "again") == [b"1", b"1"]
    server.stop()


@pytest.mark.parametrize("spoil, reason", [
    pytest.param(lambda disk: disk.fail_syncs(), "Input/output error", id="failing"),
    pytest.param(lambda disk: disk.slow_syncs(13), "not done after 10 s", id="stuck")])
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


@pytest.mark.parametrize("words", ["BGREWRITEAOF", "FLUSHDB", "CONFIG SET appendonly yes"])
def test_a_file_that_cannot_be_opened_is_tried_again(disk, words):
    """The log goes on in another file, which is there: writes are refused until it can be opened."""
    begins = "CONFIG" in words
    server = start_in(disk.path, cores=2, appendonly="no" if begins else "yes", appendfsync="everysec")
    connection = client(server)
    connection.set("before", "1")
    disk.fail_opens(".incr.aof")
    connection.execute_command(*words.split())
    wait_for(lambda: not accepts(lambda: connection.set("refused", "1")), "nobody has noticed")
    disk.heal()
    wait_for(lambda: accepts(lambda: connection.set("after", "1")), "it is not tried again")
    if begins:
        assert connection.execute_command("WAITAOF", 1, 0, 0)[0] == 1
    kill(server)
    server = start_in(disk.path, cores=2)
    assert client(server).mget("before", "after") == [None if words == "FLUSHDB" else b"1", b"1"]
    server.stop()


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


def _started_slowly(disk, seconds=1.5):
    """A node whose look through the log takes a while, since the disk reads slowly."""
    disk.slow_reads(seconds)
    server = start_in(disk.path, wait=False, cores=2)
    wait_for(lambda: _reply(server, "PING") is not None, "the port does not open")
    return server


def _reply(server, *words):
    try:
        with Connection(("127.0.0.1", server.port), timeout=1) as connection:
            return connection.command(*words)
    except OSError:
        return None


def test_a_transaction_is_acknowledged_when_its_own_sync_is_over(disk):
    """Not with the one that is under way when it begins. SELECT makes it one that the connection executes itself."""
    server = start_in(disk.path, cores=2, appendfsync="always", aof_commit_method="fdatasync")
    disk.slow_syncs(0.3)
    for key in keys_on_each_core(2, 1) * 3:  # the connection's core, and the other one
        with server.connect() as other, server.connect() as connection:
            connection.pipeline([("MULTI",), ("SELECT", 0), ("SET", key, "v")])
            other.send(encode("SET", b"{%s}" % key, "v"))
            time.sleep(0.1)  # until the sync of that is under way
            began = time.monotonic()
            assert connection.command("EXEC") == b"*2\r\n+OK\r\n+OK\r\n"
            assert time.monotonic() - began > 0.29, "the rest of that one is 0.2"
            other.read()
    disk.heal()
    server.stop()


def test_nobody_waits_for_a_log_that_has_ended(disk):
    """One core's log has ended while another one's still syncs: whoever waits for both hears that there is none."""
    keys = keys_on_each_core(2, 1)
    server = start_in(disk.path, cores=2, appendfsync="always")
    with server.connect() as writer:
        disk.slow_syncs(1)
        writer.send(encode("SET", keys[1], "v"))
        time.sleep(0.2)  # until its sync is under way: nothing shows that from outside
        client(server).config_set("appendonly", "no")
        waiting = [server.connect() for _ in range(12)]  # some on each core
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
        disk.slow_syncs(0.5)
        began = time.monotonic()
        assert connection.command("SET", "k", 2) == b"+OK\r\n"
        assert time.monotonic() - began > 0.4
        disk.heal()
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
    assert server.stop() == 0
    disk.heal()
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


def test_a_rewrite_does_not_mend_what_came_after_its_instant(disk):
    """The sync of the file that began with it fails: its base holds nothing of that file, so the next one has to help."""
    server = start_in(disk.path, cores=1, save="", rdb_key_save_delay=50_000)
    connection = client(server)
    write = lambda: connection.set("late", "v")
    for number in range(80):
        connection.set(f"k{number}", "v")
    assert connection.execute_command("WAITAOF", 1, 0, 10_000) == [1, 0]
    before = last_increment(disk.path)
    connection.bgrewriteaof()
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
