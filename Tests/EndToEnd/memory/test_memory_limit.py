"""maxmemory under noeviction: writes that need memory are refused in Redis's words, everything else goes on."""

import random
from pathlib import Path

import pytest

from support import peers
from support.commands import ALL, NOT_AT_RANDOM
from support.resp import encode, shown
from support.waiting import wait_for

pytestmark = pytest.mark.memory_limited

MIB = 1 << 20
OOM = b"-OOM command not allowed when used memory > 'maxmemory'.\r\n"
# Would end, hold or silence the connection, or answer with clocks.
LEFT_OUT = {"SHUTDOWN", "MONITOR", "QUIT", "DEBUG", "CLIENT", "RESET", "TIME", "INFO", "LOLWUT", "COMMAND", "MEMORY", "SLOWLOG", "LATENCY",
            "CONFIG", "HELLO", "AUTH", "MULTI", "EXEC", "DISCARD", "WATCH", "UNWATCH"}


def test_the_same_commands_are_refused(start, redis, cores):
    """With no byte to spare, each command is refused or served as redis-server does."""
    server = start(cores=cores)
    calls = [[name] + words for name in ALL if name not in LEFT_OUT | NOT_AT_RANDOM for words in ([], ["k"], ["k", "1"], ["k", "1", "v"], ["k", "k2"], ["k", "10", "GT"])]
    different = []
    with server.connect() as ours, redis.connect() as theirs:
        for connection in (ours, theirs):
            connection.pipeline([("FLUSHALL",), ("SET", "k", "1"), ("CONFIG", "SET", "maxmemory", "1")])
        for words in calls:
            a, b = ours.command(*words), theirs.command(*words)
            if (a == OOM) != (b == OOM):
                different.append(f"{words}: {shown(a)}, not {shown(b)}")
        for connection in (ours, theirs):
            connection.pipeline([("CONFIG", "SET", "maxmemory", "0"), ("SELECT", "0"), ("FLUSHALL",)])
    assert not different, "\n".join(different)


def test_the_same_transactions_are_refused(start, cores):
    """Only a command that can add data is refused in the queue, and only its transaction at EXEC."""
    words = [
        ("GET", "k"), ("DEL", "a", "b"), ("LLEN", "list"), ("LPOP", "list"), ("EXPIRE", "k", 100), ("PUBLISH", "c", "m"), ("PING",),
        ("HEXPIRE", "hash", 100, "FIELDS", 1, "f"), ("HPEXPIREAT", "hash", 2**45, "FIELDS", 1, "f"), ("FUNCTION", "LIST"),
        ("EVAL", "return 1", 0), ("EVAL", "#!lua flags=allow-oom\nreturn 1", 0), ("EVAL", "#!lua flags=no-writes\nreturn 1", 0),
        ("EVAL", "#!lua\nreturn 1", 0), ("SET", "k", "2"), ("RPUSH", "list", "v"), ("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM"),
    ]  # fmt: skip
    chance = random.Random(1)
    with start(cores=cores).connect() as ours, start(binary=peers.redis8()).connect() as theirs:
        for _ in range(150):
            requests = [("MULTI",), *chance.sample(words, chance.randint(1, 3)), ("EXEC",)]
            requests.insert(0, ("CONFIG", "SET", "maxmemory", 1))
            fill = [("FLUSHALL",), ("SET", "k", "1"), ("RPUSH", "list", "v"), ("HSET", "hash", "f", "v")]
            requests = [*fill, *requests, ("CONFIG", "SET", "maxmemory", 0)]
            assert ours.pipeline(requests) == theirs.pipeline(requests), requests[5:]


@pytest.mark.medium
@pytest.mark.parametrize("command", [("HEXPIRE", 1000), ("HGETEX", "EX", 1000)], ids=lambda command: command[0])
def test_deadlines_of_fields_are_set_on_a_full_node_and_take_a_few_bytes_each(start, cores, command):
    server = start({"maxmemory": "4mb"}, cores=cores)
    with server.connect() as client:
        count = 0
        while client.command("HSET", count, *[word for field in range(100) for word in (field, 1)]) != OOM:
            count += 1
        assert OOM not in [client.command(command[0], key, *command[1:], "FIELDS", 100, *range(100)) for key in range(count)]
        assert int(server.info("memory")["used_memory"]) < 4 * MIB + count * 100 * 9


def test_a_limit_below_what_is_used_is_said(start):
    server = start()
    with server.connect() as connection:
        connection.command("SET", "k", "x" * 2_000_000)
        connection.command("CONFIG", "SET", "maxmemory", "1mb")
        connection.command("CONFIG", "SET", "maxmemory", "100mb")
    server.stop()
    lines = [line for line in server.whole_log().splitlines() if "maxmemory is" in line]
    assert len(lines) == 1 and "1048576" in lines[0]


@pytest.mark.parametrize("policy, expires, is_found", [
    ("noeviction", True, True), ("volatile-ttl", False, True), ("volatile-ttl", True, False), ("allkeys-lru", False, False)])
def test_the_doctor_knows_when_nothing_may_go(start, policy, expires, is_found):
    server = start({"maxmemory-policy": policy})
    with server.connect() as connection:
        connection.command("SET", "k", "x" * 8 * MIB)
        if expires:
            connection.command("SET", "short", "v", "EX", 1000)
        connection.command("CONFIG", "SET", "maxmemory", int(server.info("memory")["used_memory"]) + MIB // 2)
        assert (b"writes are refused" in connection.ask("MEMORY", "DOCTOR")) == is_found


def test_filled_to_the_limit(start, cores):
    """The limit holds, deleting makes room, and nothing that was stored is lost."""
    server = start(cores=cores)
    with server.connect(timeout=30) as connection:
        limit = int(server.info("memory")["used_memory"]) + 20 * MIB
        connection.command("CONFIG", "SET", "maxmemory", limit)
        stored = _fill(connection)

        def is_full() -> bool:
            """Once a second a buffer that is of no more use may go, and makes room for another key."""
            nonlocal stored
            stored = _top_up(connection, stored)
            return {connection.command("INCR", "n"), connection.command("APPEND", "fill:0", "x")} == {OOM}

        wait_for(is_full, "writes go on above the limit")
        connection.command("DEL", "n")
        assert 10_000 < stored < 25_000
        used = int(server.info("memory")["used_memory"])
        assert limit * 0.9 < used < limit + 2 * MIB
        assert connection.ask("GET", "fill:0")[:1000] == b"v" * 1000
        for number in range(0, stored, 2):
            assert connection.command("DEL", f"fill:{number}") == b":1\r\n"
        assert connection.command("SET", "again", "v") == b"+OK\r\n"
        assert connection.ask("DBSIZE") == stored - (stored + 1) // 2 + 1


def _fill(connection) -> int:
    """Stores kilobytes until refused for good; gives how many went in."""
    stored = 0
    for start in range(0, 40_000, 100):
        connection.send(b"".join(encode("SET", f"fill:{stored + step}", "v" * 1000) for step in range(100)))
        replies = connection.read_many(100)
        good = next((place for place, reply in enumerate(replies) if reply != b"+OK\r\n"), 100)
        stored += good
        if good < 100:
            assert replies[good] == OOM
            connection.pipeline([("DEL", f"fill:{number}") for number in range(stored, stored + 100)])
            return _top_up(connection, stored)
    return stored


def _top_up(connection, stored: int) -> int:
    """One by one, which needs no buffers worth counting."""
    while connection.command("SET", f"fill:{stored}", "v" * 1000) == b"+OK\r\n":
        stored += 1
    return stored


@pytest.mark.parametrize("size", [1 << 20, 8 << 20])
def test_a_value_larger_than_the_limit(start, size):
    """One that even the empty node could not hold is refused, whether the request has all of it or the command makes it."""
    server = start()
    with server.connect(timeout=30) as connection:
        limit = int(server.info("memory")["used_memory"]) + size // 2
        connection.command("CONFIG", "SET", "maxmemory", limit)
        assert connection.command("SET", "large", "v" * (size + 1)) == OOM
        assert connection.command("SETRANGE", "larger", size, "x") == OOM
        assert connection.command("PING") == b"+PONG\r\n"
        assert connection.command("DEL", "large", "larger")[:1] == b":"
    with server.connect() as connection:  # the first one's buffers may count as well
        assert connection.command("SET", "small", "v") == b"+OK\r\n"


def test_bitop_copies_no_source(start, cores):
    """However often a large value is named, the command needs memory for its result, and for one copy a core."""
    server = start(cores=cores)
    size = 16 * MIB
    with server.connect(timeout=30) as connection:
        connection.command("SETRANGE", "source", size - 1, "x")
        before = _peak(server)
        for target in ("target", "elsewhere", "third"):
            assert connection.ask("BITOP", "OR", target, *["source"] * 40) == size
            assert connection.ask("GETRANGE", target, -2, -1) == b"\0x"
            connection.command("DEL", target)
        assert _peak(server) - before < 6 * size


def _peak(server) -> int:
    """The most memory that the process has had, in bytes."""
    status = Path(f"/proc/{server.process.pid}/status").read_text()
    return int(status.split("VmHWM:")[1].split()[0]) << 10


@pytest.mark.parametrize("policy", ["noeviction", "allkeys-lru"])
def test_a_result_that_can_never_fit_is_refused_before_it_is_built(start, cores, policy):
    server = start({"maxmemory": "16mb", "maxmemory-policy": policy, "huge-pages": "no"}, cores=cores)
    large = "v" * 100_000
    with server.connect(timeout=60) as client:
        client.pipeline([("MSET", "large", large, "a", "old"), ("RPUSH", "list", *["g"] * 2000), ("RPUSH", "one", large)])
        before = _peak(server)
        for key in "ab":
            for command in [
                ("SORT", "list", "BY", "nosort", "GET", "lar*e", "STORE", key),
                ("SORT", "one", "ALPHA", *["GET", "#"] * 2000, "STORE", key),
                ("SETRANGE", key, 200 * MIB, "x"), ("SETBIT", key, 1600 * MIB, 1), ("BITFIELD", key, "SET", "u8", 1600 * MIB, 1),
            ]:
                assert client.command(*command) == OOM, command[:6]
                assert client.pipeline([("MULTI",), command, ("EXEC",)])[2] == b"*1\r\n" + OOM, command[:6]
                assert client.command("EVAL", "return redis.pcall(unpack(ARGV))", 0, *command) == OOM, command[:6]
        assert _peak(server) - before < 32 * MIB
        assert client.ask("MGET", "a", "b") == [b"old", None] and client.ask("DBSIZE") == 4
        assert client.ask("SORT", "list", "BY", "nosort", "LIMIT", 0, 20, "GET", "lar*e", "STORE", "b") == 20


def test_the_aof_may_hold_results_above_the_limit(start, cores, tmp_path):
    commands = [
        ("SETRANGE", "large", 3 * MIB, "x"), ("SETBIT", "bits", 24 * MIB, 1), ("RPUSH", "list", "g", "g"),
        ("SORT", "list", "BY", "nosort", "GET", "lar*e", "STORE", "sorted"),
    ]
    (tmp_path / "appendonly.aof").write_bytes(b"".join(encode(*command) for command in commands))
    server = start({"maxmemory": "2mb", "appendonly": "yes", "dir": tmp_path}, cores=cores)
    with server.connect(timeout=60) as client:
        assert client.ask("EXISTS", "large", "bits", "sorted") == 3
