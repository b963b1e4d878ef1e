"""After a crash, a write that spans cores is in the AOF whole or not at all."""

import itertools
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import settings
from support.append_log import client, kill, last_increment, start_in, start_redis_in
from support.resp import ConnectionClosed
from support.waiting import wait_for

WRITES = {
    "mset": lambda a, b, n: [("MSET", a, n, b, n)],
    "multi": lambda a, b, n: [("MULTI",), ("SET", a, n), ("SET", b, n), ("EXEC",)],
    "multi-select": lambda a, b, n: [("MULTI",), ("SET", a, n), ("SELECT", 0), ("SET", b, n), ("EXEC",)],
    "rename": lambda a, b, n: [("RENAME", a, b) if n % 2 else ("RENAME", b, a)],
}
# The tags {a} and {b} belong to different cores.
WRITERS = [(kind, f"{{a}}{kind}{n}", f"{{b}}{kind}{n}") for kind in WRITES for n in range(3)]


def write_until_killed(server):
    """Returns the number of acknowledged writes of each writer."""
    acknowledged = dict.fromkeys(WRITERS, 0)

    def write(writer):
        kind, a, b = writer
        with server.connect() as connection, pytest.raises((ConnectionError, ConnectionClosed)):
            connection.pipeline([("DEL", b), ("SET", a, 0)])
            for n in itertools.count(1):
                assert connection.pipeline(WRITES[kind](a, b, n))[-1].endswith(b"+OK\r\n")
                acknowledged[writer] = n

    with ThreadPoolExecutor(len(WRITERS)) as pool:
        results = pool.map(write, WRITERS)
        try:
            wait_for(lambda: min(acknowledged.values()) >= 10)
        finally:
            kill(server)
        list(results)
    return acknowledged


@pytest.mark.quick("always")
@pytest.mark.parametrize("policy", ["always", "everysec"])
def test_kill_under_load(folder, policy):
    server = start_in(folder, appendfsync=policy)
    try:
        for _ in range(settings.by_tier(6, 60)):
            acknowledged = write_until_killed(server)
            server = start_in(folder, appendfsync=policy)
            for (kind, a, b), count in acknowledged.items():
                first, second = client(server).mget(a, b)
                if kind == "rename":
                    assert {first, second} == {b"0", None}
                else:
                    assert first == second and int(first) in (count, count + 1), kind
    finally:
        server.stop()


@pytest.mark.parametrize("checksums", ["yes", "no"])
@pytest.mark.parametrize("load", [start_in, start_redis_in])
def test_a_block_without_its_exec_is_dropped(folder, cores, checksums, load):
    server = start_in(folder, cores, aof_checksums=checksums)
    with server.connect() as connection:
        for n in (1, 2):
            connection.pipeline(WRITES["multi"]("a", "b", n))
    server.stop()
    path = last_increment(folder)
    data = path.read_bytes()
    path.write_bytes(data[: data.rindex(b"*3")])
    server = load(folder)
    assert client(server).mget("a", "b") == [b"1", b"1"]
    server.stop()


def test_a_block_needs_its_checksum(folder):
    """Without it, a page in the middle of a value may never have reached the disk."""
    server = start_in(folder)
    with server.connect() as connection:
        for n in (1, 2):
            connection.pipeline(WRITES["multi"]("a", "b", n))
    server.stop()
    path = last_increment(folder)
    data = path.read_bytes()
    path.write_bytes(data[: data.rindex(b"exec\r\n") + 6])
    server = start_in(folder)
    assert client(server).mget("a", "b") == [b"1", b"1"]
    server.stop()
