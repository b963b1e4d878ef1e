"""Snapshots and the AOF work where Redis's do, and take no more of a disk or of locked memory than they should."""

import os
import random
import re
import subprocess
from pathlib import Path

import pytest

from support import faulty_disk, plain_disk, settings
from support.append_log import client, last_increment, wait_for_rewrite
from support.points import held
from support.replication import ask
from support.sandbox import WrappedServer, needs_io_uring
from support.waiting import wait_for

needs_fuse = pytest.mark.skipif(not faulty_disk.is_possible(), reason="needs root and FUSE")
ALL_RULES = ["smb", "one-writer", "appends", "no-direct-write"]


def save_rewrite_and_restart(start, folder, rules, directives, **options):
    chance, values = random.Random(1), {}

    def write(connection):
        new = {str(chance.randrange(300)): chance.randbytes(chance.choice([0, 10, 30_000, 100_000])) for _ in range(150)}
        connection.mset(new)
        values.update(new)

    with faulty_disk.FaultyDisk(folder, [plain_disk.__file__, *rules]) as disk:
        directives = {"dir": disk.path, **directives}
        server = start(directives, **options)
        for _ in range(2):
            write(client(server))
            assert client(server).save()
        server.kill()
        server.process = None
        server = start(directives, **options)
        connection = client(server)
        assert connection.mget(values) == list(values.values())
        connection.config_set("appendonly", "yes")
        wait_for_rewrite(connection)
        write(connection)
        connection.bgrewriteaof()
        wait_for_rewrite(connection)
        assert connection.info("persistence")["aof_last_bgrewrite_status"] == "ok"
        write(connection)
        server.kill()
        server.process = None
        server = start({**directives, "appendonly": "yes"}, **options)
        assert client(server).mget(values) == list(values.values())
        server.stop()


@pytest.mark.quick("smb-auto-cached", "no-direct-write-auto-direct")
@needs_fuse
@pytest.mark.each_value_once("no-direct-write-*-direct", "no-direct-open-*-direct", "no-direct-file-*-direct", "all-*-direct")
@pytest.mark.parametrize("direct_from", [1, "1gb"], ids=["direct", "cached"])
@pytest.mark.parametrize("backend", ["auto", "epoll"])
@pytest.mark.parametrize("rule", [*plain_disk.RULES, "all"])
def test_a_node_keeps_its_data(start, folder, rule, backend, direct_from):
    directives = {"cpu-pinning": "no", "io-backend": backend, "rdb-direct-min-size": direct_from}
    save_rewrite_and_restart(start, folder, ALL_RULES if rule == "all" else [rule], directives, cores=4)


@needs_fuse
def test_a_folder_stays_with_the_plain_way_and_says_so_once(start, folder):
    with faulty_disk.FaultyDisk(folder, [plain_disk.__file__, "no-direct-file"]) as disk:
        server = start({"dir": disk.path, "rdb-direct-min-size": 1, "save": "3600 1"}, cores=2)
        connection = client(server)
        for number in range(3):
            connection.set(number, "v")
            connection.bgsave()
            wait_for(lambda: not connection.info("persistence")["rdb_bgsave_in_progress"])
            assert connection.info("persistence")["rdb_last_bgsave_status"] == "ok"
        assert connection.info("persistence")["rdb_saves"] == 3
        server.stop()
        log = server.whole_log()
        assert log.count("are written in order") == 1 and "Invalid argument" in log and "snapshot failed" not in log


@needs_fuse
def test_a_start_that_repeats_its_first_base_refuses_no_write(start, folder):
    with faulty_disk.FaultyDisk(folder, [plain_disk.__file__, *ALL_RULES]) as disk:
        server = start({"dir": disk.path})
        assert [ask(server, "SET", "old", "v"), ask(server, "SAVE")] == [b"OK"] * 2
        server.stop()
        server = start({"dir": disk.path, "appendonly": "yes", "rdb-direct-min-size": 1})
        assert [ask(server, "SET", "new", "v"), ask(server, "GET", "old")] == [b"OK", b"v"]
        server.stop()
        assert "begins again" in server.whole_log()


@pytest.mark.parametrize("error", ["EIO", "ENOSPC"])
def test_a_disk_that_was_broken_or_full_keeps_the_last_file_and_the_fast_way(start, folder, error):
    server = start({"dir": folder})
    connection = client(server)
    connection.set("key", "old")
    connection.save()
    good = (folder / "dump.rdb").read_bytes()
    connection.set("key", "new")
    with held(server, "snapshot-write", error):
        assert [ask(server, "SAVE") for _ in range(2)] == ["ERR"] * 2
    assert [(path.name, path.read_bytes()) for path in folder.glob("*.rdb")] == [("dump.rdb", good)]
    assert connection.save() and connection.save()
    server.stop()
    assert "are written in order" not in server.whole_log()


@pytest.mark.medium
@needs_fuse
def test_redis_keeps_its_data(start, folder):
    """It renames an AOF that it has open."""
    save_rewrite_and_restart(start, folder, ALL_RULES[1:], {}, binary=settings.REDIS)


def test_the_preallocation_stays_ahead_of_large_batches(start, folder):
    (folder / "probe").touch()
    if subprocess.run(["fallocate", "--keep-size", "--length", "1M", folder / "probe"]).returncode:
        pytest.skip("this file system has no fallocate")
    server = start({"dir": folder, "appendonly": "yes", "appendfsync": "no", "aof-background-writes": "yes"})
    connection = client(server)
    for _ in range(20):
        connection.set("key", bytes(1 << 20))
    # Its write follows the preallocation.
    connection.set("key", 1)
    facts = last_increment(folder).stat()
    assert 3 << 20 < facts.st_blocks * 512 - facts.st_size < 9 << 20


@needs_io_uring
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
@pytest.mark.skipif([*map(int, re.findall(r"\d+", os.uname().release)[:2])] < [6, 14], reason="rings are locked memory since Linux 6.14")
@pytest.mark.parametrize("prefix", ["unshare --map-root-user", "setpriv --bounding-set -ipc_lock --inh-caps -ipc_lock"])
def test_a_root_without_the_capability_gives_locked_memory_back(prefix):
    prefix = ["prlimit", f"--memlock={8 << 20}", *prefix.split()]
    if subprocess.run([*prefix, "true"], capture_output=True).returncode:
        pytest.skip("the capability cannot be dropped here")
    with WrappedServer(prefix, cores=1) as server:
        client(server).mset({number: os.urandom(10_000) for number in range(300)})
        assert client(server).save()
        assert int(re.search(r"VmPin:\s*(\d+)", Path(f"/proc/{server.process.pid}/status").read_text())[1]) <= 512
