"""Under maxmemory, resident memory comes back after use: for each thing that takes memory, on a primary and on its replica."""

import json
import os
import random
import signal
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest
from support import settings
from support.memcached import Command, exchange, statistics, store, with_port
from support.replication import ask, assert_copies, follow, with_cores
from support.resp import Connection, ErrorReply, parse
from support.slots import keys_on_each_core
from support.waiting import wait_for

MIB = 1 << 20
LIMITS = {"maxmemory": "256mb", "maxmemory-policy": "allkeys-lru", "databases": 1000}
COUNT = 60_000
VALUE = "v" * 800


def run(connection, commands):
    commands = list(commands)
    for first in range(0, len(commands), 500):
        errors = [reply for reply in connection.pipeline(commands[first:first + 500]) if reply.startswith(b"-")]
        assert not errors, errors[0]


def member(number):
    return f"{number}:{VALUE}"


def in_database(number, *command):
    return [("SELECT", number % 997), command]


# For each number: the commands that store about 800 bytes, and those that remove them.
DATA = {
    "strings": (lambda n: [("SET", n, VALUE)], lambda n: [("DEL", n)]),
    "strings that expire": (lambda n: [("SET", n, VALUE, "EX", 9999)], lambda n: [("PEXPIRE", n, 1)]),
    "strings that shrink": (lambda n: [("SET", n, VALUE)], lambda n: [("SET", n, 1)]),
    "small hashes": (lambda n: [("HSET", n, *[word for field in range(16) for word in (field, "v" * 48)])], lambda n: [("DEL", n)]),
    "hash fields": (lambda n: [("HSET", f"h{n % 7}", n, VALUE)], lambda n: [("HDEL", f"h{n % 7}", n)]),
    "fields that expire": (
        lambda n: [("HSETEX", f"h{n % 7}", "EX", 9999, "FIELDS", 1, n, VALUE)], lambda n: [("HPEXPIRE", f"h{n % 7}", 1, "FIELDS", 1, n)]),
    "set members": (lambda n: [("SADD", f"s{n % 7}", member(n))], lambda n: [("SREM", f"s{n % 7}", member(n))]),
    "sorted set members": (lambda n: [("ZADD", f"z{n % 7}", n, member(n))], lambda n: [("ZREM", f"z{n % 7}", member(n))]),
    "list elements": (lambda n: [("RPUSH", f"l{n % 2999}", member(n))], lambda n: [("LREM", f"l{n % 2999}", 1, member(n))]),
    "stream entries": (lambda n: [("XADD", f"x{n % 7}", f"{n + 1}-0", "f", VALUE)], lambda n: [("XDEL", f"x{n % 7}", f"{n + 1}-0")]),
    "tags": (
        lambda n: [("TAG.SET", n, "v", "TAGS", *[f"{tag}:{n}".ljust(200, "t") for tag in range(4)])], lambda n: [("DEL", n)]),
    "many databases": (lambda n: in_database(n, "SET", n, "v" * (n % 1600)), lambda n: in_database(n, "DEL", n)),
}
QUICK = {"strings", "tags", "many databases"}


def doomed():
    """95 %, so that every page keeps something."""
    return [number for number in range(COUNT) if number % 20]


def assert_follows(server, before, peak, tables=0):
    """Besides a fifth of the growth, up to 14 MiB of waste and free heap may stay."""
    assert peak - before > 30 * MIB
    most = before + tables + (peak - before) // 5 + 14 * MIB
    wait_for(lambda: server.rss() <= most, f"resident memory stays above {most >> 20} MiB; it was {peak >> 20}", seconds=60)


@pytest.mark.quick("strings")
@pytest.mark.parametrize("kind", [kind if kind in QUICK else pytest.param(kind, marks=pytest.mark.long) for kind in DATA])
def test_data(start, kind):
    store, remove = DATA[kind]
    # By default anything up to 10 MiB of waste stays, depending on how many deletes follow the last pass of compaction.
    directives = {**LIMITS, "active-defrag-ignore-bytes": "1mb"}
    servers = primary, replica = start(directives, cores=2), start(directives, cores=2)
    follow(replica, primary)
    before = [server.rss() for server in servers]
    with primary.connect(timeout=60) as connection:
        run(connection, (command for number in range(COUNT) for command in store(number)))
        assert connection.ask("WAIT", 1, 50_000) == 1
        peaks = [server.rss() for server in servers]
        run(connection, (command for number in doomed() for command in remove(number)))
    for server, least, peak in zip(servers, before, peaks, strict=True):
        # A database that keeps a key keeps 4 KiB of table on each core.
        assert_follows(server, least, peak, tables=8 * MIB if kind == "many databases" else 0)
    assert_copies(primary, replica)


def long_names(count=50_000):
    return [member(number) for number in range(count)]


# What a client sends to take about 50 MB outside the shards, and what frees that. `None` closes the connection.
BESIDE_THE_DATA = {
    "tracked keys": ([("CLIENT", "TRACKING", "ON"), *(("EXISTS", name) for name in long_names())], [("CLIENT", "TRACKING", "OFF")]),
    "subscriptions": ([("SUBSCRIBE", name) for name in long_names()], None),
    "watched keys": ([("WATCH", name) for name in long_names()], [("UNWATCH",)]),
    "a transaction": ([("MULTI",), *(("EXISTS", name) for name in long_names())], [("DISCARD",)]),
    "scripts": ([("SCRIPT", "LOAD", f"return '{name * 20}'") for name in long_names(2500)], [("SCRIPT", "FLUSH")]),
}


@pytest.mark.parametrize("role", ["primary", pytest.param("replica", marks=pytest.mark.long)])
@pytest.mark.parametrize("kind", [kind if "tracked" in kind else pytest.param(kind, marks=pytest.mark.long) for kind in BESIDE_THE_DATA])
def test_what_lies_beside_the_data(start, kind, role):
    take, release = BESIDE_THE_DATA[kind]
    server = start({**LIMITS, "maxmemory": "1gb"}, cores=2)
    if role == "replica":
        follow(server, start())
    before = server.rss()
    with ExitStack() as stack:
        connection = stack.enter_context(server.connect(timeout=60))
        run(connection, take)
        peak = server.rss()
        # A later block of the heap stays in use.
        stack.enter_context(server.connect()).ask("CLIENT", "SETNAME", "n" * 5000)
        if release:
            run(connection, release)
        else:
            connection.close()
        assert_follows(server, before, peak)


@pytest.mark.medium
def test_writes_that_waited_for_a_replica(start):
    primary, replica = start({"client-output-buffer-limit": "replica 256mb 0 0"}, cores=2), start()
    follow(replica, primary)
    with primary.connect(timeout=60) as connection:
        before = primary.rss()
        os.kill(replica.process.pid, signal.SIGSTOP)
        try:
            run(connection, (("SET", number % 100, "v" * 8000) for number in range(10_000)))
            peak = primary.rss()
        finally:
            os.kill(replica.process.pid, signal.SIGCONT)
        assert connection.ask("WAIT", 1, 50_000) == 1
        assert_follows(primary, before, peak)


def test_small_databases_share_their_pages(start):
    server = start({"databases": 1000, "huge-pages": "no"}, cores=2)
    before = server.rss()
    with server.connect(timeout=60) as connection:
        for database in range(1000):
            run(connection, [("SELECT", database), *(("SET", number, "v" * 40 * number) for number in range(25))])
        assert server.rss() - before < 1.25 * int(server.info("memory")["used_memory"]) + 8 * MIB
        run(connection, [("SWAPDB", 3, 0), ("SELECT", 7), ("FLUSHDB",), ("SELECT", 0), ("MOVE", 24, 7), ("EXPIRE", 1, 1000)])
        sizes = [parse(connection.pipeline([("SELECT", database), ("DBSIZE",)])[1]) for database in (0, 3, 7, 8)]
        assert sizes == [24, 25, 1, 25]


# How a client of a writable replica leaves a key, or a field, that expires.
LOCAL_WRITES = {
    "SET": lambda key: [("SET", key, "v", "PX", 100_000)],
    "a shorter TTL": lambda key: [("SET", key, "v", "EX", 9999), ("PEXPIRE", key, 100_000)],
    "a collection": lambda key: [("SADD", key, 1, 2), ("PEXPIRE", key, 100_000)],
    "RENAME": lambda key: [("SET", f"old{key}", "v", "EX", 600), ("RENAME", f"old{key}", key)],
    "MSETEX": lambda key: [("MSETEX", 2, key, "v", f"other{key}", "v", "PX", 100_000)],
    "another database": lambda key: [("SET", key, "v", "EX", 600), ("MOVE", key, 5)],
    "a script": lambda key: [("EVAL", "return redis.call('SET', KEYS[1], 1, 'PX', 100000)", 1, key)],
    "a field": lambda key: [("HSETEX", key, "EX", 100, "FIELDS", 1, "a", 1), ("HSETEX", key, "EX", 700, "FIELDS", 1, "b", 1)],
}


def test_a_writable_replica_expires_what_its_clients_wrote_and_nothing_else(start):
    primary, replica = start(cores=2), start({"replica-read-only": "no"}, cores=2)
    ask(primary, "DEBUG", "SET-ACTIVE-EXPIRE", 0)
    follow(replica, primary)
    with replica.connect() as local, primary.connect() as remote:
        run(local, [("SET", "kept", "v", "EX", 600), ("PERSIST", "kept"), ("SET", "replaced", "v", "EX", 600)])
        run(remote, [("SET", "theirs", "v", "PX", 100_000), ("SET", "replaced", "v", "PX", 100_000)])
        assert remote.ask("WAIT", 1, 10_000) == 1
        for kind, write in LOCAL_WRITES.items():
            run(local, (command for number in range(20) for command in write(f"{kind}:{number}")))
        # In two steps, so that a hash loses its second field after its first.
        assert local.ask("DEBUG", "ADVANCE-CLOCK", 601_000) == b"OK"
        wait_for(lambda: int(replica.info("stats")["expired_subkeys"]) >= 20, "expired fields stay")
        assert local.ask("DEBUG", "ADVANCE-CLOCK", 100_000) == b"OK"

    def counts():
        return {name: line.split(",")[0] for name, line in replica.info("keyspace").items() if name.startswith("db")}

    wait_for(lambda: counts() == {"db0": "keys=3"}, "expired keys stay, or the primary's have gone")
    assert ask(replica, "KEYS", "*") == [b"kept"]


# Each makes the node remember something about a key or tag that does not exist.
SIDE_TABLES = {
    "tracked keys": ([("CLIENT", "TRACKING", "ON")], lambda n: ("GET", f"missing:{n}")),
    "leases": ([], lambda n: ("LEASE.GET", f"missing:{n}", 600_000)),
    "leases of plain reads": ([("CONFIG", "SET", "stampede-prefix", "missing:")], lambda n: ("GET", f"missing:{n}")),
    "invalidated tags": (
        [("LEASE.GET", f"missing:{n}", 600_000) for n in range(50)],
        lambda n: ("TAG.INVALIDATE", f"tag:{n}")),
}


@pytest.mark.quick("leases")
@pytest.mark.parametrize("table", SIDE_TABLES)
def test_a_side_table_keeps_to_its_share(start, table):
    setup, command = SIDE_TABLES[table]
    server = start({"maxmemory": "16mb", "maxmemory-policy": "allkeys-lru"}, cores=2)
    with server.connect(timeout=60) as connection:
        run(connection, [*(("SET", number, VALUE) for number in range(12_000)), *setup])
        for first in range(0, 80_000, 250):
            connection.pipeline([command(number) for number in range(first, first + 250)])
        assert not isinstance(connection.ask("SET", "new", "v"), ErrorReply)
        assert connection.ask("DBSIZE") == 12_001 and int(server.info("memory")["used_memory"]) < 14 * MIB


@pytest.mark.medium
def test_scripts_that_every_core_has_compiled_keep_to_their_share(start):
    server = start({"maxmemory": "32mb", "maxmemory-policy": "allkeys-lru", "cpus": "0-7", "cpu-pinning": "no"})
    with server.connect(timeout=60) as connection:
        run(connection, (("SET", number, VALUE) for number in range(18_000)))
        digests = [connection.ask("SCRIPT", "LOAD", f"return #'{number:050000}'") for number in range(70)]
        for key in keys_on_each_core(8, 1):
            assert {connection.ask("EVALSHA", digest, 1, key) for digest in digests} == {50_000}
        assert int(server.info("memory")["used_memory"]) < 30 * MIB and connection.ask("DBSIZE") == 18_000


@pytest.mark.quick("1048576")
@pytest.mark.parametrize("size", [MIB, 20 * MIB])
def test_what_scripts_have_worked_with_costs_no_keys(start, size):
    server = start({"maxmemory": "32mb", "maxmemory-policy": "allkeys-lru", "cpus": "0-7", "cpu-pinning": "no"})
    body = f"return #string.rep('x', {size})"
    with server.connect(timeout=60) as connection:
        run(connection, (("SET", number, VALUE) for number in range(24_000)))
        connection.ask("FUNCTION", "LOAD", f"#!lua name=l\nredis.register_function('f', function() {body} end)")
        for key in keys_on_each_core(8, 1):
            assert [connection.ask("EVAL", body, 1, key), connection.ask("FCALL", "f", 1, key)] == [size, size]
        wait_for(lambda: int(server.info("memory")["used_memory"]) < 28 * MIB, "the interpreters keep their garbage")
        assert connection.ask("DBSIZE") == 24_000


@pytest.mark.medium
def test_many_cores_prepare_no_more_pages_than_few(start):
    node = start(with_cores(32, **{"io-backend": "epoll", "huge-pages": "yes"}))
    before = node.rss()
    with node.connect() as connection:
        run(connection, (("SET", number, VALUE) for number in range(COUNT)))
    assert node.peak_rss() - before < 2 * COUNT * len(VALUE)


@pytest.mark.medium
@pytest.mark.parametrize("protocol", ["resp", "memcached"])
@pytest.mark.parametrize("count", [2, 8])
def test_many_writers_of_large_values_stay_within_a_third_above_the_limit(start, count, protocol):
    node, noise = with_port(start, with_cores(count, **LIMITS)), memoryview(os.urandom(2 * MIB))
    before = node.rss()

    def write(number):
        chance = random.Random(number)
        with Connection(node.memcached if protocol == "memcached" else node.address, timeout=120) as connection:
            for chunk in range(20):
                size, key = chance.randrange(MIB // 4, 2 * MIB), b"%03d:%03d" % (number, chunk)
                head = b"set %s 0 0 %d\r\n" if protocol == "memcached" else b"*3\r\n$3\r\nSET\r\n$7\r\n%s\r\n$%d\r\n"
                connection.send(head % (key, size) + noise[:size] + b"\r\n")
                assert connection.read_until(b"\r\n") in (b"STORED\r\n", b"+OK\r\n")

    with ThreadPoolExecutor(50) as pool:
        list(pool.map(write, range(50)))
    assert node.peak_rss() - before < 256 * MIB * 4 // 3
    wait_for(lambda: int(node.info("memory")["mem_clients_normal"]) < 16 * MIB, "the buffers stay")


def test_the_buffers_of_requests_that_are_answered_do_not_count(start):
    node = start(with_cores(2, **{"maxmemory": "128mb", "maxmemory-policy": "allkeys-lru"}))
    request = b"*3\r\n$3\r\nSET\r\n$3\r\nbig\r\n$%d\r\n%s\r\n" % (MIB, bytes(MIB))
    with ExitStack() as stack:
        writers = [stack.enter_context(node.connect(timeout=120)) for _ in range(100)]
        for part in request[:-10], request[-10:]:
            for writer in writers:
                writer.send(part)
        assert {writer.read_until(b"\r\n") for writer in writers} == {b"+OK\r\n"}
        assert int(node.info("memory")["used_memory"]) < 32 * MIB


def test_the_heap_of_a_large_script_goes_back(start):
    node = start(cores=2)
    document = json.dumps([{"id": number, "name": f"product {number}"} for number in range(100_000)])
    with node.connect() as connection:
        small = [("EVAL", "return redis.call('INCR', KEYS[1])", 1, f"{{{tag}}}count") for tag in "ab" * 200]
        connection.pipeline(small)
        before = node.rss()
        for tag in "abab":
            assert connection.ask("EVAL", "return #cjson.decode(ARGV[1])", 1, f"{{{tag}}}count", document) == 100_000
        connection.pipeline(small)
        connection.ask("MEMORY", "PURGE")
    wait_for(lambda: node.rss() < before + 10 * MIB, "the memory stays resident")


@pytest.mark.long
@pytest.mark.parametrize("sizes", [(2000, 30_000), (100, 4000), (20_000, 500_000)], ids=str)
def test_memcached_stays_within_what_its_manual_says(sizes):
    chance, limit = random.Random(f"{settings.seed()} {sizes}"), 512 * MIB
    with Command("-l", "127.0.0.1", "-p", "{port}", "-m", limit // MIB, "-t", 2) as server, Connection(server.memcached) as client:
        for phase, (least, most) in enumerate([(2000, 2000), sizes]):
            for batch in range(int(1.2 * limit / (50 * (least + most) / 2))):
                lines = [line for number in range(50) for line in store(f"{phase}:{batch}:{number}", chance.randint(least, most))]
                assert exchange(client, *lines) == ["STORED"] * 50
        assert int(statistics(server)["evictions"]) > 0
        assert server.peak_rss() <= limit + 60 * MIB
