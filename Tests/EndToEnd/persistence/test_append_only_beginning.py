"""A log begins beside data that is there already: until it holds all of it nothing is lost, whatever ends the node."""

import shutil
import threading
import time
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest
import redis

from support.append_log import (
    accepts_connections, client, kill, refuses_to_start, start_in, wait_for_rewrite, write_snapshot)
from support.points import held, reach
from support.replication import ask
from support.resp import encode
from support.snapshots import held_snapshot
from support.waiting import wait_for

MANY = 3000


def make_snapshot(folder, count=1, database=0):
    server = start_in(folder, cores=1, appendonly="no", save="")
    redis.Redis(port=server.port, db=database).mset({f"k{number}": "old" for number in range(count)})
    client(server).save()
    server.stop()


def start_without_log(folder, cores):
    server = start_in(folder, cores, appendonly="no", save="")
    client(server).mset({f"k{number}": "old" for number in range(MANY)})
    return server


def test_a_start_that_is_refused_begins_no_log(folder):
    make_snapshot(folder, database=5)
    refused = start_in(folder, cores=1, wait=False, databases=4)
    assert refused.process.wait(20) == 1
    assert "Nothing has been changed" in refused.whole_log()
    server = start_in(folder, cores=1, appendonly="no")
    view = redis.Redis(port=server.port, db=5)
    view.set("k0", "new")
    view.save()
    server.stop()
    server = start_in(folder, cores=1)
    assert redis.Redis(port=server.port, db=5).get("k0") == b"new"
    server.stop()


@pytest.fixture
def elsewhere(tmp_path):
    """A folder on another file system: there a snapshot of this one cannot have a second name."""
    path = Path("/dev/shm") / f"coronet-{tmp_path.name}-{time.time_ns()}"
    path.mkdir()
    if path.stat().st_dev == tmp_path.stat().st_dev:
        path.rmdir()
        pytest.skip("there is one file system only")
    yield path
    shutil.rmtree(path)


def test_clients_wait_for_a_log_that_needs_a_base_of_its_own(folder, elsewhere):
    make_snapshot(folder, MANY)
    (folder / "appendonlydir").symlink_to(elsewhere)
    server = start_in(folder, wait=False, appendfsync="always", debug_hold_load="yes")
    server.wait_for_log("Loading ")
    reach(server, "load")
    with held(server, "snapshot-slice"):
        assert ask(server, "DEBUG", "POINT", "RELEASE", "load") == b"OK"
        reach(server, "snapshot-slice")
        assert ask(server, "SET", "new", 1).startswith("LOADING")
    wait_for(lambda: ask(server, "SET", "new", 1) == b"OK", "clients go on waiting")
    kill(server)
    server = start_in(folder)
    assert client(server).get("new") == b"1"
    assert client(server).dbsize() == MANY + 1
    server.stop()


@contextmanager
def waiting_for_log(server):
    """A client whose WAITAOF has not been answered."""
    with server.connect(timeout=30) as connection:
        connection.send(encode("WAITAOF", 1, 0, 0))
        wait_for(lambda: server.info("clients")["blocked_clients"] == "1", "nobody waits")
        yield connection


@pytest.mark.parametrize("has_begun", [True, False])
@pytest.mark.parametrize("cores", [1, 2])
def test_waitaof_waits_for_the_first_base_too(cores, has_begun, folder):
    """Without it the log is nothing, whatever is on the disk. While another snapshot is written the log has no file yet."""
    server = start_without_log(folder, cores)
    with ExitStack() as connections:
        with held(server, "snapshot-slice") if has_begun else held_snapshot(server):
            client(server).config_set("appendonly", "yes")
            client(server).set("new", 1)
            assert (folder / "appendonlydir").exists() == has_begun
            connection = connections.enter_context(waiting_for_log(server))
        assert connection.read() == b"*2\r\n:1\r\n:0\r\n"
    kill(server)
    server = start_in(folder, cores)
    assert client(server).dbsize() == MANY + 1
    server.stop()


@pytest.mark.parametrize("has_begun", [True, False])
@pytest.mark.parametrize("cores", [1, 2])
def test_info_says_when_the_log_has_begun(cores, has_begun, folder):
    """Not before what is written from then on survives. Another snapshot that is under way puts the log off."""
    server = start_without_log(folder, cores)
    connection = client(server)
    with held(server, "snapshot-slice") if has_begun else held_snapshot(server):
        _, info = connection.pipeline(transaction=False).config_set("appendonly", "yes").info("persistence").execute()
    assert (info["aof_enabled"], info["aof_rewrite_in_progress"], info["aof_rewrite_scheduled"]) == (1, has_begun, not has_begun)
    wait_for_rewrite(connection)
    connection.set("new", 1)
    kill(server)
    server = start_in(folder, cores)
    assert client(server).get("new") == b"1"
    server.stop()


@pytest.mark.long
def test_the_log_is_switched_only_when_all_is_loaded(folder):
    """Other directives change meanwhile."""
    write_snapshot(folder / "dump.rdb", keys=1_000_000)
    server = start_in(folder, cores=1, wait=False, appendonly="no")
    wait_for(lambda: accepts_connections(server), every=0.001)
    with server.connect(timeout=30) as connection:
        for directive, answer in [("appendonly", b"-LOADING"), ("rdbcompression", b"+OK")]:
            assert connection.command("CONFIG", "SET", directive, "yes").startswith(answer)
        assert b"loading:1" in connection.ask("INFO", "persistence"), "it was over too soon"
        wait_for(lambda: b"\nloading:0" in connection.ask("INFO", "persistence"))
        assert connection.command("CONFIG", "SET", "appendonly", "yes") == b"+OK\r\n"
    wait_for_rewrite(client(server))
    client(server).set("new", 1)
    kill(server)
    server = start_in(folder, cores=1)
    assert client(server).get("new") == b"1"
    server.stop()


@pytest.mark.parametrize("cores", [1, 2])
def test_waitaof_ends_when_there_is_to_be_no_log_after_all(cores, folder):
    server = start_without_log(folder, cores)
    with held_snapshot(server):
        client(server).config_set("appendonly", "yes")
        with waiting_for_log(server) as connection:
            client(server).config_set("appendonly", "no")
            assert b"appendonly is disabled" in connection.read()
    kill(server)


@pytest.mark.parametrize("cores", [1, 2])
def test_waitaof_fails_when_the_first_base_does(cores, folder):
    """What is on the disk is nothing then."""
    server = start_without_log(folder, cores)
    with ExitStack() as connections:
        with held(server, "snapshot-slice"):
            client(server).config_set("appendonly", "yes")
            client(server).set("new", 1)
            connection = connections.enter_context(waiting_for_log(server))
            reach(server, "snapshot-slice")
            base, = (folder / "appendonlydir").glob("temp-*.base")
            base.unlink()
        assert b"appendonly is disabled" in connection.read()
    kill(server)


@pytest.mark.parametrize("cores", [1, 2])
def test_killed_while_a_log_begins_the_snapshot_counts(cores, folder):
    make_snapshot(folder, MANY)
    server = start_in(folder, cores, appendonly="no", save="")

    def is_logged():
        """A core that has not begun its log yet has a write in the snapshot, so that one is not enough."""
        client(server).set("new", 1)
        return any(path.stat().st_size for path in (folder / "appendonlydir").glob("*.incr.aof"))

    with held(server, "snapshot-slice"):
        client(server).config_set("appendonly", "yes")
        wait_for(is_logged, "nothing is logged")
        kill(server)
    assert not (folder / "appendonlydir" / "appendonly.aof.manifest").exists()
    server = start_in(folder, cores)
    assert client(server).dbsize() == MANY
    kill(server)
    server = start_in(folder, cores)
    assert client(server).dbsize() == MANY
    server.stop()


@pytest.mark.parametrize("cores", [1, 2])
def test_a_log_moves_by_being_switched_off_and_on(cores, folder):
    """While it is on it stays: the next start would look for it in the new folder."""
    (folder / "other").mkdir()
    server = start_in(folder, cores, enable_protected_configs="yes")
    client(server).set("a", 1)
    with pytest.raises(redis.ResponseError, match="stays in its folder"):
        client(server).config_set("dir", str(folder / "other"))
    client(server).config_set("appendonly", "no")
    client(server).config_set("dir", str(folder / "other"))
    client(server).config_set("appendonly", "yes")
    wait_for((folder / "other" / "appendonlydir" / "appendonly.aof.manifest").exists, "no log begins")
    client(server).set("b", 1)
    kill(server)
    server = start_in(folder / "other", cores)
    assert client(server).mget("a", "b") == [b"1", b"1"]
    server.stop()


def test_a_log_that_has_moved_leaves_its_folder_to_others(folder):
    (folder / "other").mkdir()
    server = start_in(folder, cores=1, enable_protected_configs="yes")
    client(server).config_set("appendonly", "no")
    client(server).config_set("dir", str(folder / "other"))
    client(server).config_set("appendonly", "yes")
    start_in(folder, cores=1).stop()
    server.stop()


def test_a_log_that_has_lost_its_manifest_is_nobodys_to_replace(folder):
    server = start_in(folder, cores=1)
    client(server).set("only", "here")
    kill(server)
    manifest = folder / "appendonlydir" / "appendonly.aof.manifest"
    kept = manifest.read_bytes()
    manifest.unlink()
    server = start_in(folder, cores=1, appendonly="no")
    with pytest.raises(redis.ResponseError):
        client(server).config_set("appendonly", "yes")
    server.stop()
    manifest.write_bytes(kept)
    server = start_in(folder, cores=1)
    assert client(server).get("only") == b"here"
    server.stop()


def test_a_log_begins_beside_one_with_a_longer_name(folder):
    """Whose files are not its own: neither a log without a manifest, nor remains to be removed."""
    server = start_in(folder, cores=1)
    client(server).set("whose", "the first")
    server.stop()
    unfinished = folder / "appendonlydir" / "temp-appendonly.aof.manifest"
    unfinished.touch()
    server = start_in(folder, cores=1, appendfilename="appendonly")
    assert client(server).set("whose", "the second", nx=True)
    server.stop()
    assert unfinished.exists()
    for name, value in [("appendonly.aof", b"the first"), ("appendonly", b"the second")]:
        server = start_in(folder, cores=1, appendfilename=name)
        assert client(server).get("whose") == value
        server.stop()


def test_no_log_begins_over_an_adopted_file_whose_manifest_is_lost(folder):
    (folder / "appendonly.aof").write_bytes(encode("SET", "only", "here"))
    start_in(folder, cores=1).stop()
    (folder / "appendonlydir" / "appendonly.aof.manifest").unlink()
    assert "holds appendonly.aof, but there is no appendonly.aof.manifest" in refuses_to_start(folder)


def test_a_log_begins_with_the_snapshot_that_a_link_names(folder):
    (folder / "backups").mkdir()
    server = start_in(folder, cores=1, appendonly="no", dbfilename="x.rdb")
    client(server).set("old", 1)
    client(server).save()
    kill(server)
    (folder / "x.rdb").rename(folder / "backups" / "x.rdb")
    (folder / "dump.rdb").symlink_to("backups/x.rdb")
    server = start_in(folder, cores=1)
    client(server).set("new", 1)
    kill(server)  # before the log has a base of its own
    server = start_in(folder, cores=1)
    assert client(server).mget("old", "new") == [b"1", b"1"]
    server.stop()


def test_nobody_stops_a_node_whose_log_waits_to_begin(folder):
    """It was switched off and on at once: until the new one has begun, a stop would lose what has been acknowledged."""
    server = start_in(folder, cores=1, save="")
    connection = client(server)
    connection.set("k", "old")
    pipeline = connection.pipeline(transaction=False)
    pipeline.config_set("appendonly", "no").config_set("appendonly", "yes").set("k", "new").execute_command("SHUTDOWN")
    with held(server, "snapshot-slice"):
        replies = pipeline.execute(raise_on_error=False)
    assert replies[2] and isinstance(replies[3], redis.ResponseError)
    server.stop()  # a signal waits for it
    server = start_in(folder, cores=1)
    assert client(server).get("k") == b"new"
    server.stop()


def test_a_log_that_cannot_begin_elsewhere_leaves_the_node_where_it_was(folder, tmp_path):
    other = tmp_path / "other"
    other.mkdir()
    (other / "appendonlydir").write_text("no folder")
    server = start_in(folder, cores=1, appendonly="no", save="", enable_protected_configs="yes")
    connection = client(server)
    with pytest.raises(redis.ResponseError, match="Unable to turn on AOF"):
        connection.execute_command("CONFIG", "SET", "dir", str(other), "appendonly", "yes")
    connection.set("k", "v")
    connection.save()
    assert (folder / "dump.rdb").exists() and not (other / "dump.rdb").exists()
    server.stop()


@pytest.mark.medium
def test_what_others_set_stays_when_a_log_cannot_begin(folder):
    (folder / "appendonlydir").write_text("no folder")
    server = start_in(folder, cores=2, appendonly="no")
    connection, other = client(server), client(server)
    stopping = threading.Event()

    def fail():
        while not stopping.is_set():
            with pytest.raises(redis.ResponseError):
                other.config_set("appendonly", "yes")

    thread = threading.Thread(target=fail)
    thread.start()
    try:
        for number in range(1, 200):
            connection.config_set("slowlog-max-len", number)
            assert connection.config_get("slowlog-max-len")["slowlog-max-len"] == str(number)
    finally:
        stopping.set()
        thread.join()
    server.stop()
