"""Read copies of hot keys: other cores answer GET, and never with an old value."""

import concurrent.futures
import contextlib
import threading

import pytest
import redis as redis_py

from support import memcached, settings
from support.cluster import eventually
from support.replication import ask, assert_copies, follow
from support.resp import ErrorReply, parse
from support.waiting import wait_for

HOT = {"hotkeys-min-rate": 20, "hotkeys-factor": 0, "enable-debug-command": "yes"}
# On two cores, these two belong to different ones.
KEY, OTHER = "a", "b"


def figure(client, name, section="coronet"):
    lines = client.ask("INFO", section).decode().splitlines()
    return next(line.split(":")[1] for line in lines if line.startswith(name + ":"))


def copy_reads(client):
    return int(figure(client, "hot_key_copy_reads"))


def hops(client):
    return sum(int(figure(client, f"core{core}", "everything").split("hops=")[1].split(",")[0]) for core in (0, 1))


def connect_beside(server, key=KEY, **options):
    """A connection to a core that does not own the key."""
    for _ in range(200):
        client = server.connect(timeout=60, **options)
        before = hops(client)
        client.pipeline([("STRLEN", key)] * 50)
        if hops(client) - before >= 50:
            return client
        client.close()
    raise AssertionError("every connection lands on the key's core")


def heat(client, key=KEY):
    """Reads the key until a copy has answered a whole pipeline, and returns the value."""
    def served():
        before = copy_reads(client)
        replies = client.pipeline([("GET", key)] * 200)
        return copy_reads(client) - before >= 200 and replies[-1]
    return parse(wait_for(served, "no copy is made", seconds=60, every=0.005))


WRITES = [
    ("SET a new", b"new"),
    ("APPEND a er", b"older"),
    ("SETRANGE a 0 b", b"bld"),
    ("SETBIT a 6 0", b"mld"),
    ("GETDEL a", None),
    ("UNLINK a b", None),
    ("PEXPIREAT a 1", None),
    ("MSET b 1 a new", b"new"),
    ("SET b new;RENAME b a", b"new"),
    ("RENAME a {a}gone", None),
    ("MOVE a 1", None),
    ("SELECT 2;SET a new;COPY a a DB 0 REPLACE;SELECT 0", b"new"),
    ("SET b new;BITOP OR a b", b"new"),
    ("MULTI;SET a new;EXEC", b"new"),
    ("MULTI;SET b 1;SET a new;EXEC", b"new"),
    ("EVAL redis.call('set',KEYS[1],'new') 1 a", b"new"),
    ("EVAL redis.call('set','a','new') 0", b"new"),
    ("SWAPDB 0 3", None),
    ("FLUSHDB", None),
    ("FLUSHALL ASYNC", None),
    ("SAVE;SET a newer;GET a;DEBUG RELOAD NOSAVE", b"old"),
]


def test_every_write_is_seen_in_its_own_pipeline_and_by_others(start):
    server = start(HOT, cores=2)
    with connect_beside(server) as reader, connect_beside(server, OTHER) as owner:
        for script, expected in WRITES:
            commands = [line.split() for line in script.split(";")]
            for writer in (reader, owner):
                reader.pipeline([("SELECT", 3), ("FLUSHDB",), ("SELECT", 1), ("FLUSHDB",), ("SELECT", 0), ("SET", KEY, "old")])
                assert heat(reader) == b"old"
                replies = writer.pipeline([*commands, ("GET", KEY)])
                assert not any(reply.startswith(b"-") for reply in replies), (script, replies)
                assert (parse(replies[-1]), reader.ask("GET", KEY)) == (expected, expected), script


def test_concurrent_clients_never_read_an_older_number(start):
    server = start(HOT, cores=2)
    stop, seen = threading.Event(), [0] * 5

    def read(number):
        with contextlib.closing(redis_py.Redis(*server.address)) as client:
            while not stop.is_set():
                flag = int(client.get(OTHER))
                floor = max(flag, *seen)
                pipeline = client.pipeline(transaction=False)
                for _ in range(30):
                    pipeline.get(KEY)
                values = [floor, *map(int, pipeline.execute())]
                assert values == sorted(values)
                seen[number] = values[-1]

    with connect_beside(server) as writer, concurrent.futures.ThreadPoolExecutor(4) as pool:
        writer.ask("MSET", KEY, 0, OTHER, 0)
        readers = [pool.submit(read, number) for number in range(4)]
        try:
            for value in range(1, settings.by_tier(30, 1000)):
                assert heat(writer) == b"%d" % (value - 1)
                writer.pipeline([("SET", KEY, value), ("SET", OTHER, value)] if value % 2 else [("MSET", OTHER, value, KEY, value)])
                seen[4] = value
        finally:
            stop.set()
        for reader in readers:
            reader.result()


def test_reads_from_copies_are_counted_shown_checked_and_tracked(start):
    server = start(HOT, cores=2)
    ask(server, "SET", KEY, "v" * 5000)
    with connect_beside(server) as client, connect_beside(server, protocol=3) as tracker, server.connect() as monitor:
        heat(client)
        client.ask("CONFIG", "RESETSTAT")
        client.pipeline([("GET", KEY)] * 100)
        assert figure(client, "keyspace_hits", "stats") == "100"
        assert figure(client, "cmdstat_get", "commandstats").startswith("calls=100,")
        wait_for(lambda: heat(client) and int(figure(client, "mem_caching")) > 10_000, "copies are not counted")

        tracker.ask("CLIENT", "TRACKING", "ON")
        heat(client)
        tracker.ask("GET", KEY)
        client.ask("SET", KEY, "w")
        assert parse(tracker.read()) == [b"invalidate", [b"a"]]

        tracker.pipeline([("ACL", "SETUSER", "narrow", "on", "nopass", "+@all", "~b"), ("CLIENT", "TRACKING", "OFF")])
        tracker.ask("AUTH", "narrow", "any")
        heat(client)
        assert tracker.command("GET", KEY).startswith(b"-NOPERM")

        heat(client)
        monitor.ask("MONITOR")
        client.ask("GET", KEY)
        assert monitor.read().endswith(b'"GET" "a"\r\n')


def test_copies_end_by_directive_by_expiry_and_when_the_key_cools(start):
    server = start(HOT, cores=2)
    ask(server, "SET", KEY, "v")
    with connect_beside(server) as client:
        heat(client)
        client.ask("CONFIG", "SET", "hotkeys-read-copies", "no")
        before = copy_reads(client)
        client.pipeline([("GET", KEY)] * 100)
        assert (copy_reads(client), figure(client, "hot_key_copies")) == (before, "0")
        client.ask("CONFIG", "SET", "hotkeys-read-copies", "yes")
        heat(client)
        wait_for(lambda: figure(client, "hot_key_copies") == figure(client, "mem_caching") == "0", "the copy stays")
        heat(client)
        client.ask("PEXPIRE", KEY, 600_000)
        heat(client)
        assert client.pipeline([("DEBUG", "ADVANCE-CLOCK", 600_001), ("GET", KEY)]) == [b"+OK\r\n", b"$-1\r\n"]
        assert client.ask("EXISTS", KEY) == 0


def test_eviction_and_memcached_writes_revoke_copies(start):
    server = memcached.with_port(start, cores=2)
    for name in ("hotkeys-min-rate", "hotkeys-factor"):
        ask(server, "CONFIG", "SET", name, HOT[name])
    ask(server, "SET", KEY, "v")
    with connect_beside(server) as client:
        heat(client)
        memcached.say(server, "ms a 1", "w")
        assert client.ask("GET", KEY) == b"w"
        heat(client)
        client.ask("CONFIG", "SET", "maxmemory-policy", "allkeys-random", "maxmemory", 1)
        wait_for(lambda: client.ask("DBSIZE") == 0, "the key is not evicted")
        assert client.ask("GET", KEY) is None


def test_a_replicas_copies_follow_the_stream_and_a_full_sync(start):
    primary, other, replica = start({"repl-diskless-sync-delay": 0}), start({"repl-diskless-sync-delay": 0}), start(HOT, cores=2)
    ask(primary, "SET", KEY, "first")
    ask(other, "SET", KEY, "third")
    with connect_beside(replica) as client:
        follow(replica, primary)
        assert heat(client) == b"first"
        ask(primary, "SET", KEY, "second")
        assert_copies(primary, replica)
        assert client.ask("GET", KEY) == b"second"
        heat(client)
        follow(replica, other)
        assert_copies(other, replica)
        assert client.ask("GET", KEY) == b"third"


@pytest.mark.parametrize("way", ["MIGRATE", "MIGRATESLOTS"])
def test_a_key_whose_slot_moves_is_redirected(cluster, way):
    source, target = cluster.start(2, {**HOT, "cluster-node-timeout": 15000}, cores=2)
    cluster.form(primaries=2)
    source.run("SET", OTHER, "v")
    with connect_beside(source, OTHER) as client:
        heat(client, OTHER)
        if way == "MIGRATE":
            target.run("CLUSTER", "SETSLOT", 3300, "IMPORTING", source.id)
            source.run("CLUSTER", "SETSLOT", 3300, "MIGRATING", target.id)
            source.run("MIGRATE", *target.address, OTHER, 0, 60_000)
            assert client.ask("GET", OTHER) == f"ASK 3300 {target.endpoint}"
        else:
            source.run("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 3300, 3300, "NODE", target.id)
            eventually(lambda: not isinstance(target.ask("SET", OTHER, "w"), ErrorReply), "the slot does not move")
            assert client.ask("GET", OTHER) == f"MOVED 3300 {target.endpoint}"
