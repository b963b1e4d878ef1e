"""DEBUG where a table of replies does not do: what takes its time, and what redis-server 7.0 does not have."""

import re
import time

import pytest

from support import settings


def test_all_cores_sleep_together(node):
    with node.connect() as connection:
        before = time.monotonic()
        assert connection.command("DEBUG", "SLEEP", "2") == b"+OK\r\n"
        assert time.monotonic() - before >= 2
        if settings.TIMED:
            assert time.monotonic() - before < 3.9


def test_a_key_that_has_expired_and_is_still_there(node, redis):
    """Only who asks for the truth sees it: DEBUG and MEMORY USAGE."""
    value = "abc" * 100

    def seen(server):
        with server.connect() as connection:
            connection.command("FLUSHALL")
            connection.command("DEBUG", "SET-ACTIVE-EXPIRE", "0")
            connection.command("SET", "k", value, "PX", "1")
            time.sleep(0.01)  # its time is over
            shown = connection.ask("DEBUG", "OBJECT", "k")
            digest = connection.ask("DEBUG", "DIGEST-VALUE", "k")
            usage = connection.ask("MEMORY", "USAGE", "k")
            assert connection.ask("GET", "k") is None
            connection.command("DEBUG", "SET-ACTIVE-EXPIRE", "1")
            return re.search(rb"encoding:\w+ serializedlength:\d+", shown)[0], digest, usage > len(value)

    assert seen(node) == seen(redis)


@pytest.mark.parametrize("policy", ["allkeys-lru", "volatile-lfu", "allkeys-random"])
def test_numbers_are_shared_where_nobody_counts_their_uses(node, redis, policy):
    def references(server):
        with server.connect() as connection:
            counts = []
            for limit in ("0", "1gb"):
                connection.command("CONFIG", "SET", "maxmemory", limit, "maxmemory-policy", policy)
                connection.command("SET", "number", "12")
                counts.append(connection.ask("OBJECT", "REFCOUNT", "number"))
            connection.command("CONFIG", "SET", "maxmemory", "0", "maxmemory-policy", "noeviction")
            return counts

    assert references(node) == references(redis)


def test_a_number_of_its_own_stays_so(start, cores, redis):
    """Copies, and what came while uses were counted; whatever the settings are by now, and under whatever name."""
    def references(server):
        with server.connect() as connection:
            connection.command("FLUSHALL")
            connection.command("SET", "shared", "12")
            for name in ("copy", "renamed", "moved", "replaced"):
                connection.command("COPY", "shared", name)
            connection.command("RENAME", "renamed", "b")
            connection.command("RENAME", "b", "c")
            connection.command("MOVE", "moved", "1")
            connection.command("SET", "replaced", "12")
            connection.command("CONFIG", "SET", "maxmemory", "1gb", "maxmemory-policy", "allkeys-lru")
            connection.pipeline([("SET", "counted", "12"), ("MSET", "d", "1", "e", "2"), ("INCR", "f"), ("RENAME", "f", "g")])
            connection.command("CONFIG", "SET", "maxmemory", "0", "maxmemory-policy", "noeviction")
            names = ("shared", "copy", "c", "replaced", "counted", "d", "e", "g")
            counts = {name: connection.ask("OBJECT", "REFCOUNT", name) for name in names}
            connection.command("SELECT", "1")
            return counts, connection.ask("OBJECT", "REFCOUNT", "moved")

    assert references(start(cores=cores)) == references(redis)


def test_stringmatch_len(node1):
    with node1.connect() as connection:
        def matches(length, pattern):
            return connection.command("DEBUG", "STRINGMATCH-LEN", length, pattern)

        assert matches("3", "aaa") == b":1\r\n"
        assert matches("3", "a*") == b":1\r\n"
        assert matches("3", "a?") == b":0\r\n"
        assert matches("0", "b") == b":0\r\n"
        assert matches("-1", "a").startswith(b"-ERR")
        assert matches("99999999999", "a").startswith(b"-ERR")


def test_stringmatch_len_is_bounded(node1):
    with node1.connect() as connection:
        before = time.monotonic()
        assert connection.command("DEBUG", "STRINGMATCH-LEN", "3000", "a*" * 500 + "b") == b":0\r\n"
        if settings.TIMED:
            assert time.monotonic() - before < 2


def test_the_wall_clock_can_be_advanced(start, cores):
    node = start(cores=cores)
    with node.connect() as connection:
        keys = [f"key:{number}" for number in range(20)]
        connection.pipeline([("SET", key, 1, "EX", 3600) for key in keys] + [("SET", "lasting", 1, "EX", 86_400)])
        before = int(connection.ask("TIME")[0])
        assert connection.pipeline([("DEBUG", "ADVANCE-CLOCK", 3_600_001), ("EXISTS", *keys)]) == [b"+OK\r\n", b":0\r\n"]
        assert int(connection.ask("TIME")[0]) >= before + 3600 and 0 < connection.ask("TTL", "lasting") <= 82_800
        for millis in (-1, "soon", 2**63 - 1):
            assert connection.ask("DEBUG", "ADVANCE-CLOCK", millis).startswith("ERR")


def test_points_are_listed_and_mistakes_are_named(start):
    with start().connect(protocol=3) as connection:
        assert set(connection.ask("DEBUG", "POINT", "LIST").values()) == {b"open"}
        assert connection.ask("DEBUG", "POINT", "HOLD", "snapshot-slice") == b"OK"
        assert connection.ask("DEBUG", "POINT", "LIST")[b"snapshot-slice"] == b"held"
        assert connection.ask("DEBUG", "POINT", "REACHED", "snapshot-slice") == 0
        for words, error in [
                (("HOLD", "nodes-file"), "no such point"), (("HOLD",), "takes LIST"), (("FAIL", "spool", "EPERM"), "ENOSPC or EIO"),
                (("FAIL", "full-sync", "EIO"), "can only be held")]:
            assert error in connection.ask("DEBUG", "POINT", *words)
        assert connection.ask("DEBUG", "POINT", "RELEASE") == connection.ask("SAVE") == b"OK"
