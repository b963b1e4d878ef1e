"""The append-only file on a full disk."""

import os
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from support.append_log import accepts, client, kill, start_in
from support.points import held, reach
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
@pytest.mark.long  # needs an idle machine: a write that takes over 5 ms suspends preallocation for a second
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
    assert "stopping although the initial AOF could not be written (No space left on device" in server.whole_log()


def test_whoever_gives_up_a_log_that_is_beginning_writes_on(mount):
    """Writes are refused since the first base did not fit; then there is room, and while the next is written the log is given up."""
    server = start_in(mount, appendonly="no", save="")
    client(server).mset({f"k{number}": "v" for number in range(4000)})
    filler = mount / "filler"
    _fill(filler)
    client(server).config_set("appendonly", "yes")
    wait_for(lambda: not accepts(lambda: client(server).set("a", 1)), "writes go on without a log")
    with held(server, "snapshot-slice"):
        filler.unlink()
        reach(server, "snapshot-slice")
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
