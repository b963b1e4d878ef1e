"""Files are read once, however many cores load them, and damage is reported the same on each core count."""

import random
from pathlib import Path

import pytest

from support import settings
from support.append_log import client, start_in, start_redis_in
from support.server import Server
from support.snapshots import call
from support.waiting import wait_for

CORES = [1, 2, 8]


def cpus(cores):
    """More cores than the machine may have."""
    return {"cpus": ",".join(str(core) for core in range(cores)), "cpu-pinning": "no", "shard-reserve": "1gb"}


def bytes_read(server):
    fields = dict(line.split(": ") for line in Path(f"/proc/{server.process.pid}/io").read_text().splitlines())
    return int(fields["rchar"])


def write_data(server):
    """About 12 MB, with values longer than a block and commands that move data between keys."""
    dice = random.Random(1)
    commands = []
    for number in range(2000):
        a, b = dice.randrange(50), dice.randrange(50)
        commands += [("SET", f"key:{number}", dice.randbytes(3000)), ("SET", number, "ab" * a),
                     ("HSET", f"hash:{a}", number, b), ("RPUSH", f"list:{a}", number)]
        if number % 20 == 0:
            commands += [("MSET", f"m:{a}", number, f"m:{b}", -number), ("RENAME", f"key:{number}", f"new:{a}"),
                         ("LMOVE", f"list:{a}", f"list:{b}", "LEFT", "RIGHT"), ("DEL", f"m:{a + 1}", f"hash:{b}")]
        if number % 1000 == 500:
            commands += [("SET", f"large:{number}", dice.randbytes(3 << 20))]
    with server.connect(timeout=60) as connection:
        for start in range(0, len(commands), 200):
            connection.pipeline(commands[start:start + 200])


def data(server):
    connection = client(server)
    readers = {b"hash": lambda pipe, key: pipe.hgetall(key), b"list": lambda pipe, key: pipe.lrange(key, 0, -1)}
    keys = connection.keys()
    pipe = connection.pipeline(transaction=False)
    for key in keys:
        readers.get(key[:4], lambda pipe, key: pipe.get(key))(pipe, key)
    return dict(zip(keys, pipe.execute(), strict=True))


@pytest.fixture(scope="module")
def written(tmp_path_factory):
    """A folder with redis-server's AOF and RDB file, and the data in them."""
    folder = tmp_path_factory.mktemp("written")
    server = start_redis_in(folder)
    write_data(server)
    call(server, "SAVE")
    expected = data(server)
    server.stop()
    return folder, expected


@pytest.mark.parametrize("cores", CORES)
def test_a_snapshot_is_read_once(written, cores):
    folder, expected = written
    size = (folder / "dump.rdb").stat().st_size
    server = start_in(folder, cores, appendonly="no", **cpus(cores))
    try:
        at_start = bytes_read(server)
        assert size <= at_start < size * 1.5
        assert call(server, "DEBUG", "RELOAD", "NOSAVE") == b"OK"
        assert size <= bytes_read(server) - at_start < size * 1.1
        assert data(server) == expected
    finally:
        server.stop()


@pytest.mark.parametrize("cores", CORES)
def test_an_aof_is_read_once_to_check_and_once_to_replay(written, cores):
    folder, expected = written
    size = sum(file.stat().st_size for file in (folder / "appendonlydir").iterdir())
    server = start_in(folder, cores, **cpus(cores))
    try:
        assert size <= bytes_read(server) < size * 2.5
        assert data(server) == expected
    finally:
        server.stop()


def test_a_full_sync_reaches_every_core(written):
    folder, expected = written
    directives = {"dir": folder, "repl-diskless-sync-delay": 0}
    with Server(binary=settings.REDIS, directives=directives) as primary, Server(cores=8, directives=cpus(8)) as replica:
        call(replica, "REPLICAOF", "127.0.0.1", primary.port)
        wait_for(lambda: replica.info("replication")["master_link_status"] == "up")
        assert data(replica) == expected


@pytest.mark.parametrize("cores", CORES)
def test_the_first_damage_is_reported(cores):
    """Keys of all cores come a second time, and then the file ends early."""
    entries = [b"\x00\x08%08d\x01v" % number for number in range(5000)]
    whole = b"REDIS0010\xfe\x00" + b"".join(entries)
    server = Server(cores=cores, directives=cpus(cores))
    (server.directory / "dump.rdb").write_bytes(whole + b"".join(entries[100:200]) + b"\x00\x08")
    server.start(wait=False)
    assert server.process.wait(30) == 1
    assert f"at offset {len(whole)} a key appears a second time" in server.whole_log()
