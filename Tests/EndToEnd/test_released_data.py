"""Files that released versions wrote load whole.

Each archive in released/ holds rdb/, aof/ and expected.json (database -> key -> [value in hex, PEXPIRETIME]). The AOF of 9c3704f
has one increment per core: two cores, a rewrite, cross-core writes, SWAPDB and FLUSHDB, then kill -9.
"""

import json
import subprocess
from pathlib import Path

import pytest

from support.append_log import client, contents, kill, start_in, start_redis_in

ARCHIVES = sorted((Path(__file__).parent / "released").glob("*.tar.gz"))


@pytest.fixture(params=ARCHIVES, ids=lambda path: path.name)
def expected(request, folder):
    subprocess.run(["tar", "-xf", request.param, "-C", folder], check=True)
    databases = json.loads((folder / "expected.json").read_text())
    return {
        (int(database), key.encode()): (bytes.fromhex(value), expiry)
        for database, keys in databases.items()
        for key, (value, expiry) in keys.items()
    }


def test_rdb(folder, expected, cores):
    server = start_in(folder / "rdb", cores, appendonly="no")
    assert contents(client(server)) == expected
    server.stop()


def test_aof_loads_and_can_be_continued(folder, expected, cores):
    server = start_in(folder / "aof", cores)
    assert contents(client(server)) == expected
    client(server).mset({"{a}new": 1, "{b}new": 2})
    expected |= {(0, b"{a}new"): (b"1", -1), (0, b"{b}new"): (b"2", -1)}
    kill(server)
    for load in (start_in, start_redis_in):
        server = load(folder / "aof")
        assert contents(client(server)) == expected
        server.stop()
