"""A limit of the file size (RLIMIT_FSIZE) cuts writes short: nothing torn stays behind, and all is well when it goes."""

import os
import subprocess

import pytest
import redis

from support.append_log import accepts, client, kill, last_increment, run_check, start_in, wait_for_rewrite
from support.resp import encode
from support.server import Server
from support.waiting import wait_for


def limit(server, size):
    subprocess.run(["prlimit", f"--pid={server.process.pid}", f"--fsize={size}:unlimited"], check=True)


def write_in_vain(server, key, value):
    """The log cannot take the write, so it is refused or gets no reply. Its client then leaves."""
    with server.connect(timeout=60) as writer:
        writer.send(encode("SET", key, value))
        wait_for(lambda: server.info("persistence")["aof_last_write_status"] == "err", "the write does not fail")
        assert writer.read_for(0.1)[:1] in (b"", b"-")


@pytest.mark.parametrize("policy, method", [("everysec", "fdatasync"), ("always", "fdatasync"), ("always", "o_dsync")])
def test_a_log_is_cut_back_to_its_last_whole_batch(folder, policy, method):
    server = start_in(folder, cores=1, appendfsync=policy, aof_commit_method=method)
    connection = client(server)
    connection.set("first", "1")
    limit(server, 4096)
    acknowledged = ["k0", "k1", "k2"]
    for key in acknowledged:
        assert connection.set(key, "v" * 1000)
    write_in_vain(server, "k3", "v" * 1000)
    assert connection.get("first") == b"1"
    assert 0 < last_increment(folder).stat().st_size <= 4096
    # Each new attempt is written in part before it fails and is cut back, so a look in between may see a torn end.
    manifest = folder / "appendonlydir" / "appendonly.aof.manifest"
    wait_for(lambda: run_check(manifest).returncode == 0, "the torn record stays")
    limit(server, "unlimited")
    wait_for(lambda: accepts(lambda: connection.set("again", "1")), "writes do not come back")
    kill(server)
    server = start_in(folder, cores=1)
    assert client(server).mget("first", "again") == [b"1", b"1"]
    assert client(server).mget(acknowledged) == [b"v" * 1000] * 3
    server.stop()


@pytest.mark.parametrize("cores", [1, 2])
def test_a_log_that_is_given_up_with_much_unwritten_lets_writes_go_on(folder, cores):
    server = start_in(folder, cores=cores)
    connection = client(server)
    limit(server, 4096)
    write_in_vain(server, "large", b"x" * (70 << 20))
    wait_for(lambda: not accepts(lambda: client(server).set("k", 1)), "writes are not refused")
    # Refused, in a transaction too, not kept waiting.
    pipeline = client(server).pipeline()
    with pytest.raises(redis.ResponseError, match="MISCONF|EXECABORT"):
        pipeline.set("k", 1).execute()
    connection.config_set("appendonly", "no")
    for number in range(8):
        assert client(server).set(f"k{number}", 1)
    server.stop()


@pytest.mark.parametrize("cores", [1, 2])
@pytest.mark.parametrize("direct", ["0", "1gb"])
def test_a_snapshot_that_does_not_fit_leaves_the_old_one(folder, cores, direct):
    with Server(cores=cores, directives={"dir": folder, "rdb-direct-min-size": direct}) as server:
        connection = client(server)
        connection.set("old", "1")
        connection.save()
        old = (folder / "dump.rdb").read_bytes()
        for index in range(40):
            connection.set(f"k{index}", os.urandom(10_000))
        limit(server, 100_000)
        with pytest.raises(redis.ResponseError):
            connection.save()
        connection.bgsave()
        wait_for(lambda: connection.info("persistence")["rdb_last_bgsave_status"] == "err", "it does not fail")
        assert (folder / "dump.rdb").read_bytes() == old
        wait_for(lambda: os.listdir(folder) == ["dump.rdb"], "the temporary file stays")
        limit(server, "unlimited")
        connection.save()
        assert len((folder / "dump.rdb").read_bytes()) > 400_000
    with Server(cores=1, directives={"dir": folder}) as server:
        assert client(server).dbsize() == 41


def test_a_rewrite_that_does_not_fit_leaves_the_log_as_it_was(folder):
    server = start_in(folder, cores=2)
    connection = client(server)
    for index in range(40):
        connection.set(f"k{index}", os.urandom(10_000))
    limit(server, 100_000)
    connection.execute_command("BGREWRITEAOF")
    wait_for(lambda: connection.info("persistence")["aof_last_bgrewrite_status"] == "err", "it does not fail")
    assert connection.info("persistence")["aof_rewrites_consecutive_failures"] >= 1
    connection.set("between", "1")
    wait_for(lambda: not list((folder / "appendonlydir").glob("temp-*")), "the temporary file stays")
    limit(server, "unlimited")
    # It is tried again after some seconds by itself, or now.
    wait_for(lambda: accepts(lambda: connection.set("again", "1")), "writes do not come back")
    try:
        connection.execute_command("BGREWRITEAOF")
    except redis.ResponseError as error:
        assert "already in progress" in str(error)
    wait_for_rewrite(connection)
    figures = connection.info("persistence")
    assert figures["aof_rewrites_consecutive_failures"] == 0
    assert figures["aof_last_cow_size"] > 400_000, "all of it at once, since it is less than a chunk"
    kill(server)
    server = start_in(folder, cores=1)
    assert client(server).dbsize() == 42
    server.stop()
