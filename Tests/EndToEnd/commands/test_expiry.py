"""Expiry: never seen after its time, and reclaimed within a second of it, a million keys or one."""

import time

import pytest

from support import settings
from support.resp import encode
from support.slots import keys_on_each_core
from support.waiting import wait_for

KEYS = 1_000_000
SPREAD_SECONDS = 4  # the keys' times are spread over this long
LOAD_SECONDS = 5  # time for loading them; where that is too short, the next attempt gets twice what the load took
RECLAIM_SECONDS = 1.0
SLACK_SECONDS = 0.5  # between looking at the clock and at the answer, on a busy machine


def _load(connection, count: int, first: int, last: int):
    """`count` keys whose times lie evenly between `first` and `last` (Unix milliseconds)."""
    step = (last - first) / count
    for start in range(0, count, 20_000):
        numbers = range(start, min(start + 20_000, count))
        data = [b"*5\r\n$3\r\nSET\r\n$%d\r\nexp:%d\r\n$16\r\nvvvvvvvvvvvvvvvv\r\n$4\r\nPXAT\r\n$13\r\n%d\r\n" % (
            4 + len(str(number)), number, first + int(number * step)) for number in numbers]
        connection.send(b"".join(data) + encode("ECHO", "loaded"))
        connection.read_until(b"$6\r\nloaded\r\n")


def _load_ahead(connection, spread_seconds: float):
    """A million keys, all loaded before the first of them runs out. Gives the first and the last time."""
    lead = LOAD_SECONDS
    for _ in range(4):
        connection.command("FLUSHALL")
        connection.command("CONFIG", "RESETSTAT")
        began = _now()
        first = began + int(lead * 1000)
        last = first + int(spread_seconds * 1000)
        _load(connection, KEYS, first, last)
        if _now() < first:
            return first, last
        lead = 2 * (_now() - began) / 1000
    pytest.fail("loading a million keys takes twice as long each time")


def _now() -> int:
    return int(time.time() * 1000)


def _advance_clock(connection, millis: int):
    assert connection.ask("DEBUG", "ADVANCE-CLOCK", millis) == b"OK"


@pytest.fixture
def server(start, cores):
    return start(cores=cores)


@pytest.mark.long
@pytest.mark.timed
def test_a_million_keys_are_reclaimed_in_time(server):
    """Nobody reads the keys: only the node itself can find them."""
    with server.connect(timeout=60) as connection:
        used_before = int(server.info("memory")["used_memory"])
        first, last = _load_ahead(connection, SPREAD_SECONDS)
        assert connection.ask("DBSIZE") == KEYS
        worst = _watch(connection, first, last)
        print(f"latest reclaim {worst:.2f} s after its time")
        if not server.is_redis:
            assert worst <= RECLAIM_SECONDS + SLACK_SECONDS
        assert int(server.info("stats")["expired_keys"]) == KEYS
        assert int(server.info("memory")["used_memory"]) - used_before < 16 << 20


def _watch(connection, first: int, last: int) -> float:
    """Follows DBSIZE down to zero; gives the largest delay seen, in seconds."""
    worst = 0.0
    while True:
        size, now = connection.ask("DBSIZE"), _now()
        # The keys that are left ran out, or will, after this moment.
        oldest = last - size * (last - first) / KEYS
        if size and now > oldest:
            worst = max(worst, (now - oldest) / 1000)
        if size == 0 or now > last + 20_000:
            return worst if size == 0 else 99.0
        time.sleep(0.05)


@pytest.mark.long
@pytest.mark.timed
def test_background_cost(server):
    """A million keys, 16,000 of them running out each second: at most 5 % of one core for each core."""
    with server.connect(timeout=60) as connection:
        first, _ = _load_ahead(connection, 60)
        time.sleep(max(0.0, (first - _now()) / 1000 + 0.5))
        before = server.cpu_seconds()
        time.sleep(3)
        used = (server.cpu_seconds() - before) / 3
    print(f"background CPU {used * 100:.1f} %")
    if not server.is_redis:
        assert used <= 0.05


def test_never_seen_after_its_time(server):
    """Read at once after its time, a key is gone, before anybody swept it up."""
    with server.connect() as connection:
        connection.command("DEBUG", "SET-ACTIVE-EXPIRE", "0")
        until = _now() + 600_000
        keys = [f"k{number}" for number in range(100)]
        assert connection.pipeline([*(("SET", key, "v", "PXAT", until) for key in keys), ("EXISTS", *keys)])[-1] == b":100\r\n"
        _advance_clock(connection, until - _now() + 2)
        replies = connection.pipeline([("GET", "k0"), ("EXISTS", "k1"), ("TTL", "k2"), ("TYPE", "k3"), ("RENAME", "k4", "z"), ("STRLEN", "k5"),
                                       ("INCR", "k6"), ("SETNX", "k7", "n"), ("APPEND", "k8", "n"), ("DEL", "k9"), ("MGET", "k10", "k11"),
                                       ("GETRANGE", "k12", 0, -1), ("PERSIST", "k13"), ("EXPIRE", "k14", 100), ("COPY", "k15", "z"), ("OBJECT", "ENCODING", "k16"),
                                       ("KEYS", "k2?"), ("SETRANGE", "k17", 0, ""), ("GETDEL", "k18"), ("SET", "k19", "v", "XX")])
        assert replies == [b"$-1\r\n", b":0\r\n", b":-2\r\n", b"+none\r\n", b"-ERR no such key\r\n", b":0\r\n", b":1\r\n", b":1\r\n", b":1\r\n", b":0\r\n",
                           b"*2\r\n$-1\r\n$-1\r\n", b"$0\r\n\r\n", b":0\r\n", b":0\r\n", b":0\r\n", b"$-1\r\n", b"*0\r\n", b":0\r\n", b"$-1\r\n", b"$-1\r\n"]
        connection.command("DEBUG", "SET-ACTIVE-EXPIRE", "1")


def test_short_times_of_a_few_keys(server):
    """Times of 1 to 100 ms, set and waited for many times over; DBSIZE falls without anybody looking."""
    with server.connect() as connection:
        for milliseconds in (1, 2, 5, 10, 50, 100):
            connection.pipeline([("SET", f"s{number}", "v", "PX", milliseconds) for number in range(500)])
        seconds = RECLAIM_SECONDS + 0.1 + SLACK_SECONDS if settings.TIMED else 20
        wait_for(lambda: connection.ask("DBSIZE") == 0, "expired keys stay", seconds=seconds, every=0.02)


def test_expiry_in_every_database_and_after_swapdb(server):
    with server.connect() as connection:
        for database in range(16):
            connection.command("SELECT", database)
            connection.pipeline([("SET", f"k{number}", "v", "PX", 600_000) for number in range(50)])
        connection.command("SWAPDB", 0, 9)
        _advance_clock(connection, 600_001)
        seconds = RECLAIM_SECONDS + SLACK_SECONDS if settings.TIMED else 20
        wait_for(lambda: not server.info("keyspace"), "expired keys stay", seconds=seconds)
        for database in range(16):
            connection.command("SELECT", database)
            assert connection.ask("DBSIZE") == 0, f"database {database}"


def test_changed_and_removed_times(server):
    """A time moved, removed or inherited leaves no ghost behind that would kill the key."""
    with server.connect() as connection:
        life = 600_000
        connection.pipeline([
            ("SET", "persisted", "v", "PX", life), ("PERSIST", "persisted"), ("SET", "later", "v", "PX", life), ("EXPIRE", "later", 9999),
            ("SET", "overwritten", "v", "PX", life), ("SET", "overwritten", "w"), ("SET", "recreated", "v", "PX", life), ("DEL", "recreated"),
            ("SET", "recreated", "w"), ("SET", "renamed", "v", "PX", life), ("RENAME", "renamed", "gone"), ("SET", "from", "v", "PX", life),
            ("COPY", "from", "copied"), ("PERSIST", "copied"), ("SET", "target", "v", "PX", life), ("SET", "plain", "v"), ("RENAME", "plain", "target")])
        # When these have been reclaimed, each core has passed the old deadlines.
        connection.pipeline([("SET", key, "v", "PX", life + 10_000) for key in keys_on_each_core(2, 1)])
        _advance_clock(connection, life + 10_001)
        wait_for(lambda: int(server.info("stats")["expired_keys"]) >= 4, "expired keys stay")
        alive = connection.ask("KEYS", "*")
        assert sorted(alive) == [b"copied", b"later", b"overwritten", b"persisted", b"recreated", b"target"]


@pytest.mark.long
@pytest.mark.timed
def test_a_life_begins_when_the_command_is_executed(node):
    """Not with the turn in which it came: behind slow commands it would be over before anybody hears of it."""
    with node.connect(timeout=60) as connection:
        connection.pipeline([("SET", "{t}a", "ab" * 2000), ("SET", "{t}b", "ba" * 2000)])
        slow = ("LCS", "{t}a", "{t}b", "LEN")
        began = time.monotonic()
        connection.command(*slow)
        times = int(0.4 / (time.monotonic() - began)) + 1
        replies = connection.pipeline([slow] * times + [("SET", "{t}lock", "mine", "NX", "PX", "300")])
        assert replies[-1] == b"+OK\r\n"
        assert connection.ask("PTTL", "{t}lock") > 100


def test_nothing_expires_while_clients_are_paused(node, redis):
    """What others hold the data against in the meantime stays as it is; and nobody finds what is over."""

    def seen(server):
        with server.connect() as connection:
            connection.command("FLUSHALL")
            connection.command("CONFIG", "RESETSTAT")
            expiring = [("SET", f"k{number}", "v", "PX", "500") for number in range(20)]
            # One transaction, so that no key is reclaimed before the pause begins.
            connection.pipeline([("MULTI",), *expiring, ("SET", "stays", "v"), ("CLIENT", "PAUSE", "60000", "WRITE"), ("EXEC",)])
            time.sleep(0.8)  # their time is over, and some more for whoever would remove them
            found = [connection.ask("GET", "k1"), connection.ask("DBSIZE"), server.info()["expired_keys"]]
            connection.command("CLIENT", "UNPAUSE")
            wait_for(lambda: connection.ask("DBSIZE") == 1)
            return found

    assert seen(node) == seen(redis) == [None, 21, "0"]


def test_no_key_is_there_twice_behind_a_pause(start, cores):
    """A write that had been let in before replaces what has expired, once and for all: the log says so too."""
    names = [f"k{number}" for number in range(10)]
    server = start({"appendonly": "yes"}, cores=cores)
    with server.connect() as connection:
        connection.command("DEBUG", "SET-ACTIVE-EXPIRE", "0")
        connection.pipeline([("SET", name, "old", "PX", "1") for name in names])
        time.sleep(0.01)  # their time is over; nobody has removed them
        pairs = [word for name in names for word in (name, "new")]
        connection.pipeline([("MULTI",), ("CLIENT", "PAUSE", "60000", "WRITE"), ("MSET", *pairs), ("EXEC",)])
        assert connection.ask("DBSIZE") == len(names) and connection.ask("MGET", *names) == [b"new"] * len(names)
        connection.command("CLIENT", "UNPAUSE")
    server.stop()
    server.start()
    with server.connect() as connection:
        assert connection.ask("MGET", *names) == [b"new"] * len(names)
