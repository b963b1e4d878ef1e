"""maxmemory with a policy: what goes, what is said of it, and that writes go on."""

import contextlib
import itertools
import random
import re
import time

import pytest

from support import settings
from support.points import held, reach
from support.resp import Connection, encode
from support.server import free_port
from support.slots import keys_on_each_core
from support.waiting import wait_for

pytestmark = pytest.mark.memory_limited

MIB = 1 << 20
OOM = b"-OOM command not allowed when used memory > 'maxmemory'.\r\n"
ALLKEYS = ["allkeys-lru", "allkeys-lfu", "allkeys-random", "allkeys-s3fifo"]
VOLATILE = ["volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl"]


def _limit(server, connection, policy: str, mib: int = 16):
    limit = int(server.info("memory")["used_memory"]) + mib * MIB
    connection.pipeline([("CONFIG", "SET", "maxmemory", str(limit), "maxmemory-policy", policy)])
    return limit


def _write(connection, numbers, size: int = 1000, *options) -> list:
    """Stores values in pipelines; gives the replies that are not OK."""
    refused, numbers = [], list(numbers)
    for first in range(0, len(numbers), 200):
        some = numbers[first:first + 200]
        connection.send(b"".join(encode("SET", f"key:{number}", "v" * size, *options) for number in some))
        refused += [reply for reply in connection.read_many(len(some)) if reply != b"+OK\r\n"]
    return refused


@pytest.mark.quick("2cores-allkeys-lru", "2cores-allkeys-s3fifo")
@pytest.mark.each_value_once
@pytest.mark.parametrize("policy", ALLKEYS)
def test_writes_go_on_at_the_limit(start, cores, policy):
    """Four times what fits: no write is refused, the limit holds, and INFO says what has gone."""
    server = start(cores=cores)
    with server.connect(timeout=30) as connection:
        limit = _limit(server, connection, policy)
        for first in range(0, 60_000, 6_000):
            assert not _write(connection, range(first, first + 6_000))
            # On a busy machine eviction's slices fall behind, and the last write and the clients' buffers come on top for a moment.
            assert int(server.info("memory")["used_memory"]) <= limit + limit // 32
            wait_for(lambda: int(server.info("memory")["used_memory"]) <= limit, "the node stays above its limit")
        # Eviction may go on between the two reads.
        wait_for(lambda: int(server.info("stats")["evicted_keys"]) + connection.ask("DBSIZE") == 60_000, "evicted_keys is wrong")
        info = server.info("everything")
        assert int(info["used_memory"]) > limit * 0.9 - 16 * MIB * 0.1
        assert info["maxmemory_policy"] == policy
        connection.command("CONFIG", "RESETSTAT")
        assert server.info("stats")["evicted_keys"] == "0"


@pytest.mark.quick("2cores-volatile-lru", "2cores-volatile-ttl")
@pytest.mark.each_value_once
@pytest.mark.parametrize("policy", VOLATILE)
def test_only_keys_that_expire_go(start, cores, policy):
    server = start(cores=cores)
    with server.connect(timeout=30) as connection:
        assert not _write(connection, range(4_000))
        assert not _write(connection, range(10_000, 16_000), 1000, "EX", "1000")
        limit = _limit(server, connection, policy, mib=4)
        refused = _write(connection, range(20_000, 36_000))
        assert refused and set(refused) == {OOM}, "in the end there is nothing left that may go"
        info = server.info("everything")
        assert int(info["evicted_keys"]) == 6_000
        assert int(info["used_memory"]) < limit + limit // 32
        for number in range(0, 4_000, 97):
            assert connection.ask("EXISTS", f"key:{number}") == 1
        # Reading and removing go on, and removing makes room.
        assert connection.ask("GET", "key:5") == b"v" * 1000
        connection.pipeline([("DEL", f"key:{number}") for number in range(4_000)])
        assert connection.command("SET", "again", "v") == b"+OK\r\n"


def test_the_least_recently_used_go(start):
    """What was read just now stays, what was not goes: with nine tenths idle hardly a mistake is made."""
    server = start()
    with server.connect(timeout=30) as connection:
        assert not _write(connection, range(12_000))
        _limit(server, connection, "allkeys-lru", mib=2)
        assert connection.ask("DEBUG", "ADVANCE-CLOCK", 600_000) == b"OK"
        for first in range(0, 1_200, 200):
            connection.pipeline([("GET", f"key:{number}") for number in range(first, first + 200)])
        assert not _write(connection, range(20_000, 26_000))
        kept = sum(connection.ask("EXISTS", f"key:{number}") for number in range(1_200))
        assert kept > 1_150, f"{kept} of 1200 that were in use"


@pytest.mark.medium
def test_a_scan_does_not_flush_the_hot_set(start):
    server = start()
    with server.connect(timeout=30) as connection:
        _limit(server, connection, "allkeys-s3fifo", mib=8)
        hot = [f"key:{number}" for number in range(5_000)]
        dice = random.Random(3)
        for step in range(0, 60_000, 100):
            _write(connection, range(100_000 + step, 100_100 + step))
            asked = dice.sample(range(5_000), 100)
            connection.send(b"".join(encode("GET", hot[number]) for number in asked))
            missing = [number for number, reply in zip(asked, connection.read_many(100)) if reply == b"$-1\r\n"]
            _write(connection, missing)
        kept = sum(connection.ask("EXISTS", key) for key in hot)
        assert kept > 4_800, f"{kept} of 5000 hot keys"


@pytest.mark.medium
@pytest.mark.each_value_once
@pytest.mark.parametrize("policy", ["allkeys-lfu", "allkeys-s3fifo"])
def test_a_restart_keeps_the_hot_set(start, cores, policy):
    """What was read often while a node filled is still worth more than a scan, after a restart too."""
    directives = {"maxmemory-policy": policy, "maxmemory": "16mb", "lfu-decay-time": "0"}
    server = start(directives, cores=cores)
    with server.connect(timeout=30) as connection:
        hot = [("GET", f"key:{number}") for number in range(1_000)]
        assert not _write(connection, range(1_000))
        for _ in range(10):
            connection.pipeline(hot)
        assert not _write(connection, range(1_000, 8_000))
        connection.ask("SAVE")
    again = start({**directives, "dir": server.directory}, cores=cores)
    with again.connect(timeout=30) as connection:
        assert not _write(connection, range(100_000, 130_000))
        kept = sum(connection.ask("EXISTS", f"key:{number}") for number in range(1_000))
        assert kept > 950, f"{kept} of 1000 hot keys"


@pytest.mark.medium
def test_the_policy_changes_at_run_time(start, cores):
    """Every policy after every other, at the limit, with the figures of OBJECT that belong to it."""
    server = start(cores=cores)
    with server.connect(timeout=30) as connection:
        limit = _limit(server, connection, "allkeys-lru", mib=8)
        number = 0
        for policy in [*ALLKEYS, *VOLATILE, "allkeys-lru"]:
            assert connection.command("CONFIG", "SET", "maxmemory-policy", policy) == b"+OK\r\n"
            assert not _write(connection, range(number, number + 8_000), 1000, "EX", "1000")
            number += 8_000
            assert int(server.info("memory")["used_memory"]) <= limit
            assert connection.command("SET", "here", "v", "EX", "1000") == b"+OK\r\n"
            idle, frequency = connection.command("OBJECT", "IDLETIME", "here"), connection.command("OBJECT", "FREQ", "here")
            counts = policy.endswith("lfu") or policy == "allkeys-s3fifo"
            assert idle.startswith(b"-ERR An LFU" if counts else b":"), policy
            assert frequency.startswith(b":" if counts else b"-ERR An LFU"), policy
        assert connection.command("CONFIG", "SET", "maxmemory-policy", "noeviction") == b"+OK\r\n"
        assert OOM in _write(connection, range(number, number + 8_000))


def test_frequency_and_idle_time_are_those_of_redis(start, redis):
    """The same calls under each policy: the same figures."""
    server = start()
    with server.connect() as ours, redis.connect() as theirs:
        for policy in ("allkeys-lfu", "volatile-lfu", "allkeys-lru", "noeviction", "allkeys-random"):
            seen, idle, began = [], set(), time.monotonic()
            for connection in (ours, theirs):
                connection.pipeline([("FLUSHALL",), ("CONFIG", "SET", "maxmemory-policy", policy),
                                     ("CONFIG", "SET", "lfu-log-factor", "0", "lfu-decay-time", "0")])
                calls = [("SET", "k", "v"), ("OBJECT", "FREQ", "k"), ("GET", "k"), ("GET", "k"), ("OBJECT", "FREQ", "k"),
                         ("SET", "k", "w"), ("OBJECT", "FREQ", "k"), ("SET", "k", "x", "XX"), ("APPEND", "k", "yy"),
                         ("OBJECT", "FREQ", "k"), ("SET", "n", 5_000_000), ("INCR", "n"), ("DECRBY", "n", 3),
                         ("INCRBYFLOAT", "n", "0.5"), ("OBJECT", "FREQ", "n"), ("TTL", "k"), ("EXISTS", "k"), ("OBJECT", "FREQ", "k"),
                         ("OBJECT", "FREQ", "none"), ("OBJECT", "IDLETIME", "none")]
                seen.append([connection.command(*call) for call in calls])
                idle.add(connection.command("OBJECT", "IDLETIME", "k"))
            for connection in (ours, theirs):
                connection.pipeline([("CONFIG", "SET", "maxmemory-policy", "noeviction"),
                                     ("CONFIG", "SET", "lfu-log-factor", "10", "lfu-decay-time", "1")])
            assert seen[0] == seen[1], policy
            # A second may end between write and question.
            assert len(idle) == 1 or all(0 <= int(reply[1:]) <= 1 + time.monotonic() - began for reply in idle)


def test_no_touch_leaves_the_clock_alone(start, cores):
    directives = {"maxmemory-policy": "allkeys-lfu", "lfu-log-factor": "0", "lfu-decay-time": "0"}
    server = start(directives, cores=cores)
    with server.connect() as connection, server.connect() as quiet:
        quiet.command("CLIENT", "NO-TOUCH", "ON")
        connection.command("SET", "k", "v")
        for call in (("GET", "k"), ("SET", "k", "w"), ("APPEND", "k", "x"), ("MGET", "k", "k"), ("GETRANGE", "k", "0", "-1"),
                     ("MSET", "k", "v", "n", "w"), ("MSETNX", "k", "v", "m", "w"), ("BITOP", "NOT", "n", "k"),
                     ("LCS", "k", "n"), ("COPY", "k", "c"), ("RENAME", "k", "q"), ("RENAME", "q", "k")):
            assert not quiet.command(*call).startswith(b"-")
            assert connection.ask("OBJECT", "FREQ", "q" if call[-1] == "q" else "k") == 5, call
        assert connection.ask("OBJECT", "FREQ", "n") == 5
        quiet.command("CLIENT", "NO-TOUCH", "OFF")
        quiet.command("GET", "k")
        assert connection.ask("OBJECT", "FREQ", "k") == 6


@contextlib.contextmanager
def _two_full_cores(start, *options):
    """A node at its limit, with 300 keys on its second core. Gives the names of those with a connection to that core, and a
    writer of new keys on the first one, which answers the reply."""
    base = free_port(run=3)
    server = start({"core-ports": "yes", "core-port-base": base + 1}, cores=2, port=base)
    ours, theirs = (key.decode() for key in keys_on_each_core(2, 1))
    names = [f"{{{theirs}}}{number}" for number in range(300)]
    with Connection(("127.0.0.1", base + 1)) as first, Connection(("127.0.0.1", base + 2)) as second:
        # The first key that expires brings its core's calendar, which stays. What is changed later has room in its block.
        second.pipeline([("SET", names[0], "v", "EX", "1000"), ("DEL", names[0])])
        second.pipeline([("SET", name, "v" * 1060, *options) for name in names])
        limit = int(server.info("memory")["used_memory"]) + 60_000
        first.command("CONFIG", "SET", "maxmemory", limit)
        numbers = itertools.count()
        write = lambda: first.command("SET", f"{{{ours}}}{next(numbers)}", "v" * 1000)
        while int(server.info("memory")["used_memory"]) < limit - 2500:
            assert write() == b"+OK\r\n"
        first.command("CONFIG", "SET", "maxmemory-policy", "volatile-lru")
        yield names, second, write


def test_another_core_s_keys_may_go_as_soon_as_they_expire(start):
    with _two_full_cores(start) as (names, core, write):
        core.pipeline([("EXPIRE", name, "1000") for name in names])
        assert {write() for _ in range(100)} == {b"+OK\r\n"}


def test_nobody_waits_for_keys_that_may_go_no_more(start):
    with _two_full_cores(start, "EX", "1000") as (names, core, write):
        core.pipeline([("PERSIST", name) for name in names])
        began = time.monotonic()
        while write() != OOM:
            pass
        if settings.TIMED:
            assert time.monotonic() - began < 3


@pytest.mark.parametrize("policy", ["noeviction", "allkeys-lru"])
def test_what_is_flushed_makes_room_during_a_snapshot(start, policy):
    """The snapshot still needs the old data; new data may take its place all the same."""
    server = start({"maxmemory": "12mb", "maxmemory-policy": policy})
    with server.connect(timeout=30) as connection, held(server, "snapshot-slice"):
        _write(connection, range(1_000), 10_000)
        connection.command("BGSAVE")
        reach(server, "snapshot-slice")
        connection.command("FLUSHALL")
        assert not _write(connection, range(500), 10_000)
        assert connection.ask("DBSIZE") == 500
        info = server.info("persistence")
        assert info["rdb_bgsave_in_progress"] == "1" and int(info["current_cow_size"]) > 9_000_000


def test_the_limit_is_lowered_under_load(start, cores):
    """Nobody is refused while the node shrinks to a quarter, and it gets there."""
    server = start(cores=cores)
    with server.connect(timeout=30) as connection:
        _limit(server, connection, "allkeys-lru", mib=64)
        assert not _write(connection, range(60_000))
        base = int(server.info("memory")["used_memory"])
        limit = base - 40 * MIB
        connection.command("CONFIG", "SET", "maxmemory", limit)
        refused, number, deadline = [], 100_000, time.monotonic() + 20
        while (used := int(server.info("memory")["used_memory"])) > limit and time.monotonic() < deadline:
            refused += _write(connection, range(number, number + 200))
            number += 200
        assert not refused
        assert used <= limit
        wait_for(lambda: server.info("stats")["current_eviction_exceeded_time"] == "0", "it still counts as above the limit")


def test_many_keys_in_one_write(start, cores):
    """A write of many keys makes room for all of them, however little time a turn has for eviction."""
    server = start({"maxmemory-eviction-tenacity": "0"}, cores=cores)
    with server.connect(timeout=30) as connection:
        limit = _limit(server, connection, "allkeys-lru", mib=16)
        assert not _write(connection, range(16_000))
        for turn in range(40):
            pairs = [word for number in range(1_000) for word in (f"many:{turn}:{number}", "v" * 200)]
            assert connection.command("MSET", *pairs) == b"+OK\r\n"
            assert int(server.info("memory")["used_memory"]) <= limit + limit // 32


@pytest.mark.long
def test_one_hot_shard(start):
    """All keys in one slot of a node of two cores: they may take the whole limit, whichever core is asked. At full speed
    more goes than must while the other core's waste is being compacted, so what counts is what comes to stay."""
    server = start(cores=2)
    with server.connect(timeout=30) as connection:
        limit = _limit(server, connection, "allkeys-lru", mib=16)
        for tag in ("{a}", "{b}", "{c}", "{d}"):
            most = 0
            for _ in range(8):
                for first in range(0, 20_000, 200):
                    connection.send(b"".join(encode("SET", f"{tag}{number}", "v" * 1000) for number in range(first, first + 200)))
                    assert set(connection.read_many(200)) == {b"+OK\r\n"}
                kept = connection.ask("DBSIZE")
                assert int(server.info("memory")["used_memory"]) <= limit + limit // 64
                most = max(most, kept)
                if kept > 12_000:
                    break
                time.sleep(0.5)
            # In so small a node the pages that the other core keeps ready weigh; the rest is still more than a half.
            assert most > 8_500, f"{most} keys of a kilobyte in 16 MiB: a core's half would be 7,900"


@pytest.mark.long
def test_one_client_fills_every_core(start):
    """New keys, one at a time: no core gives up more than its part, whichever has the connection."""
    server = start(cores=2)
    with server.connect(timeout=30) as connection:
        _limit(server, connection, "allkeys-lru", mib=8)
        for number in range(15_000):
            assert connection.command("SET", f"key:{number}", "v" * 2_000) == b"+OK\r\n"
        kept = [_keys(server, core) for core in range(2)]
        assert sum(kept) > 3_000 and min(kept) > sum(kept) / 4, kept


def _keys(server, core: int) -> int:
    """How many a core has."""
    return int(re.search(r"\bkeys=(\d+)", server.info("everything")[f"core{core}"])[1])


@pytest.mark.parametrize("policy", ALLKEYS + ["volatile-lru"])
@pytest.mark.long
def test_what_was_just_stored_is_there(start, cores, policy):
    """However few keys fit. (Where a core is held up and still owes something a turn later, that may take the last.)"""
    server = start(cores=cores)
    with server.connect(timeout=30) as connection:
        _limit(server, connection, policy)
        missed = 0
        for number in range(1_500):
            connection.command("SET", f"key:{number}", "v" * 200_000, "EX", 1000)
            missed += connection.ask("EXISTS", f"key:{number}") == 0
        assert missed <= 2
        assert int(server.info("stats")["evicted_keys"]) > 1_300


def test_a_reply_that_nobody_reads_costs_no_keys(start):
    server = start({"client-output-buffer-limit": ["normal", "0", "0", "0"]})
    with server.connect(timeout=30) as connection:
        # Without a TTL, the large key cannot be evicted in place of thousands of small ones.
        connection.command("SET", "large", "v" * (16 * MIB))
        assert not _write(connection, range(24_000), 1000, "EX", "3600")
        wait_for(lambda: int(server.info("memory")["mem_clients_normal"]) < MIB, "the buffers stay")
        _limit(server, connection, "volatile-lru", mib=4)
        assert connection.ask("DBSIZE") == 24_001
        with server.connect(timeout=30) as lazy:
            # GET would send the value from where it is stored.
            lazy.send(encode("GETRANGE", "large", 0, -1))
            wait_for(lambda: int(server.info("memory")["mem_not_counted_for_evict"]) > 10 * MIB, "the reply is not shown")
            assert not _write(connection, range(50_000, 50_200))
            assert connection.ask("DBSIZE") == 24_201


@pytest.mark.long
def test_latency_of_eviction_is_noted(start):
    server = start({"latency-monitor-threshold": "1", "maxmemory-eviction-tenacity": "100"})
    with server.connect(timeout=30) as connection:
        _limit(server, connection, "allkeys-lru", mib=64)
        assert not _write(connection, range(300_000), 100)
        base = int(server.info("memory")["used_memory"])
        assert connection.command("CONFIG", "SET", "maxmemory", base // 4) == b"+OK\r\n"
        connection.command("PING")
        time.sleep(0.2)
        events = [event[0] for event in connection.ask("LATENCY", "LATEST")]
        assert b"eviction-cycle" in events


def test_names_and_values_of_the_directives(start):
    server = start({"maxmemory-policy": "volatile-ttl", "maxmemory-samples": "7", "maxmemory-eviction-tenacity": "50"})
    with server.connect() as connection:
        for name, value in (("policy", b"volatile-ttl"), ("samples", b"7"), ("eviction-tenacity", b"50")):
            assert connection.ask("CONFIG", "GET", f"maxmemory-{name}")[1] == value
        assert connection.command("CONFIG", "SET", "maxmemory-policy", "allkeys-fifo")[:1] == b"-"
        assert connection.command("CONFIG", "SET", "maxmemory-samples", "0")[:1] == b"-"
        assert connection.command("CONFIG", "SET", "maxmemory-policy", "allkeys-s3fifo") == b"+OK\r\n"


def test_a_lower_limit_takes_no_more_than_it_must(start, cores):
    server = start(cores=cores)
    with server.connect(timeout=30) as connection:
        assert not _write(connection, range(60_000))
        # Buffers of the writes show in used_memory, until they are given back.
        wait_for(lambda: int(server.info("memory")["mem_clients_normal"]) < MIB, "the buffers stay")
        limit = 20 * MIB
        connection.command("CONFIG", "SET", "maxmemory", str(limit), "maxmemory-policy", "allkeys-lru")

        def counted():
            info = server.info("memory")
            return int(info["used_memory"]) - int(info["mem_not_counted_for_evict"])

        wait_for(lambda: counted() <= limit, "the limit is not reached")
        time.sleep(0.5)  # in which nothing more may go
        assert limit * 0.8 < counted() <= limit
        # What comes now replaces as much as it brings, also while freed pages are still being given back.
        for first in range(100_000, 110_000, 1000):
            assert not _write(connection, range(first, first + 1000))
            assert int(server.info("memory")["used_memory"]) > limit * 0.75


@pytest.mark.long
def test_a_shard_that_is_full_evicts_though_the_node_is_not(start, cores):
    server = start({"shard-reserve": "64mb"}, cores=cores)
    with server.connect(timeout=30) as connection:
        _limit(server, connection, "allkeys-lru", mib=1000)
        # Keys of one length, so that a new one fits where an old one was. test_full_shard.py has sizes that change.
        for first in range(100_000, 300_000, 10_000):
            assert not _write(connection, range(first, first + 10_000))
        assert int(server.info("stats")["evicted_keys"]) > 0
        assert int(server.info("memory")["used_memory"]) > cores * 40 * MIB


@pytest.mark.long
def test_an_empty_node_remembers_nothing_of_what_has_gone(start):
    """What is kept of evicted keys must not fill a small limit."""
    server = start(cores=1)
    with server.connect(timeout=30) as connection:
        _limit(server, connection, "allkeys-s3fifo", mib=100)
        assert not _write(connection, range(1_200_000), 16)
        connection.ask("FLUSHALL")
        empty = int(server.info("memory")["used_memory"])
        connection.ask("CONFIG", "SET", "maxmemory", str(max(4 * MIB, empty - MIB)))
        began = time.monotonic()
        assert connection.command("SET", "k", "v") == b"+OK\r\n"
        if settings.TIMED:
            assert time.monotonic() - began < 2


@pytest.mark.medium
def test_writes_wait_for_the_core_that_holds_the_data(start):
    """All keys lie on one core when the limit falls; writes to the other one find nothing to evict there."""
    server = start({"maxmemory": "100mb", "maxmemory-policy": "allkeys-lru"}, cores=2)
    with server.connect(timeout=30) as connection:
        for first in range(0, 60_000, 500):
            connection.send(b"".join(encode("SET", f"{{h}}{n}", "v" * 1000) for n in range(first, first + 500)))
            connection.read_many(500)
        connection.ask("CONFIG", "SET", "maxmemory", "30mb")
        for number in range(3000):
            assert connection.ask("SET", f"small{number}", "v") == b"OK"


@pytest.mark.quick("0")
@pytest.mark.parametrize("core", [0, 1])
def test_a_large_value_counts_once_while_it_arrives(start, core):
    server = start({"maxmemory": "100mb", "maxmemory-policy": "allkeys-lru", "core-ports": "yes"}, cores=2)
    with Connection(("127.0.0.1", server.port + 1 + core), timeout=30) as connection:
        assert not _write(connection, range(20_000))
        connection.send(b"*3\r\n$3\r\nSET\r\n$3\r\nbig\r\n$%d\r\n" % (41 * MIB) + b"x" * 41 * MIB)
        wait_for(lambda: int(server.info("memory")["mem_clients_normal"]) >= 41 * MIB)
        assert int(server.info("memory")["mem_clients_normal"]) < 50 * MIB
        connection.send(b"\r\n")
        assert connection.read() == b"+OK\r\n"
        assert server.info("stats")["evicted_keys"] == "0"


def test_a_value_that_moves_between_cores_counts_once(start):
    server = start({"maxmemory": "100mb", "maxmemory-policy": "allkeys-lru"}, cores=2)
    with server.connect(timeout=30) as connection:
        assert not _write(connection, range(20_000))
        connection.ask("SET", "big0", b"x" * 40 * MIB)
        for number in range(6):
            assert connection.ask("RENAME", f"big{number}", f"big{number + 1}") == b"OK"
        assert connection.ask("STRLEN", "big6") == 40 * MIB
        assert server.info("stats")["evicted_keys"] == "0"


@pytest.mark.parametrize("policy, most", [("allkeys-lfu", 200), ("allkeys-s3fifo", 12)])
def test_a_key_keeps_its_popularity_under_another_name(start, cores, policy, most):
    server = start({"maxmemory-policy": policy, "lfu-decay-time": "0"}, cores=cores)
    with server.connect() as connection:
        payload = (connection.ask("SET", "k", "v"), connection.ask("DUMP", "k"))[1]
        frequency = lambda key: connection.ask("OBJECT", "FREQ", key)
        for number in range(8):  # on the same core, and on the other
            connection.ask("RESTORE", f"hot{number}", 0, payload, "FREQ", 200)
            connection.ask("SET", f"new{number}", "x")
            connection.ask("RENAME", f"hot{number}", f"new{number}")
            assert frequency(f"new{number}") >= most
            connection.ask("COPY", f"new{number}", f"copy{number}")
            assert frequency(f"copy{number}") < 10
            connection.ask("MOVE", f"new{number}", 1)
            connection.ask("SELECT", 1)
            assert frequency(f"new{number}") >= most
            connection.ask("SELECT", 0)


def test_a_full_shard_takes_new_values_in_place_of_old_ones(start, cores):
    """Also those of an MSET, which lays the old ones aside until all have room."""
    server = start({"shard-reserve": "8mb"}, cores=cores)
    value = "x" * 3_000_000
    with server.connect() as connection:
        for key in ("{a}1", "{a}2"):
            assert connection.ask("SET", key, value) == b"OK"
        assert connection.ask("SET", "{a}1", value) == b"OK"
        assert connection.ask("MSET", "{a}1", value, "{a}2", value) == b"OK"
        assert connection.ask("MSET", "{a}1", value, "b", "1", "c", "2") == b"OK"
