"""Hash-field TTLs on the way to Redis and Valkey: kept where the receiver has them, and refused where it does not."""

import random

import pytest
from support import peers, released, settings
from support.replication import ask, follow, position
from support.routing import Client
from support.server import Server
from support.waiting import wait_for

DEADLINE = 4_000_000_000_000
SIZES = {"small": 3, "large": 3000}
NEWER = [peers.redis8, peers.valkey9]
LAST_RELEASE = pytest.param(released.program, marks=pytest.mark.long)


def key(name):
    return f"{{a}}{name}"


def expected(count):
    return [DEADLINE + number if number % 3 else -1 for number in range(count)]


def fill(server):
    with Client(server) as client:
        for name, count in SIZES.items():
            client.run("HSET", key(name), *(word for number in range(count) for word in (number, "v" * 100)))
            client.run_all([("HPEXPIREAT", key(name), at, "FIELDS", 1, number) for number, at in enumerate(expected(count)) if at > 0])
        client.run("HSET", key("plain"), "field", "value")


def assert_kept(server, suffix=""):
    for name, count in SIZES.items():
        assert ask(server, "HPEXPIRETIME", key(name) + suffix, "FIELDS", count, *range(count)) == expected(count)
    assert ask(server, "HGET", key("plain"), "field") == b"value"


def migrate(source, target):
    return ask(source, "MIGRATE", *target.address, "", 0, 60_000, "KEYS", *map(key, [*SIZES, "plain"]))


@pytest.mark.parametrize("peer", [lambda: settings.CORONET, LAST_RELEASE, *NEWER])
def test_a_replica_keeps_them(start, peer):
    primary = start(cores=2)
    fill(primary)
    replica = follow(start(binary=peer()), primary)
    assert_kept(replica)
    with Client(primary) as client:
        for name in SIZES:
            client.run("RESTORE", key(name) + ":restored", 0, client.run("DUMP", key(name)))
            client.run("COPY", key(name), key(name) + ":copied")
    wait_for(lambda: position(replica) == position(primary), "the replica does not catch up", seconds=60)
    assert_kept(replica, ":restored")
    assert_kept(replica, ":copied")


@pytest.mark.parametrize("peer", [lambda: settings.CORONET, LAST_RELEASE, *NEWER])
def test_migrate_keeps_them(start, peer):
    source, target = start(cores=2), start(binary=peer())
    fill(source)
    assert migrate(source, target) == b"OK"
    assert_kept(target)
    assert ask(source, "DBSIZE") == 0


@pytest.mark.parametrize("peer", NEWER)
def test_migrate_keeps_them_in_an_importing_slot(cluster, peer):
    source, target = cluster.add({}), cluster.add({}, binary=peer())
    ask(source, "CLUSTER", "ADDSLOTSRANGE", 0, 16382)
    ask(target, "CLUSTER", "ADDSLOTS", 16383)
    ask(source, "CLUSTER", "MEET", *target.address)
    cluster.settle()
    fill(source)
    slot = ask(source, "CLUSTER", "KEYSLOT", key(""))
    assert ask(target, "CLUSTER", "SETSLOT", slot, "IMPORTING", source.id) == b"OK"
    assert ask(source, "CLUSTER", "SETSLOT", slot, "MIGRATING", target.id) == b"OK"
    assert migrate(source, target) == b"OK"
    assert ask(target, "CLUSTER", "SETSLOT", slot, "NODE", target.id) == b"OK"
    assert_kept(target)


@pytest.mark.parametrize("peer", NEWER)
def test_migrate_leaves_an_existing_key_alone(start, peer):
    source, target = start(), start(binary=peer())
    fill(source)
    ask(target, "HSET", key("small"), 1, "theirs")
    assert "BUSYKEY" in migrate(source, target)
    assert ask(target, "HPEXPIRETIME", key("small"), "FIELDS", 1, 1) == [-1]
    assert ask(source, "KEYS", "*") == [key("small").encode()]


def test_redis_7_refuses_them_and_the_keys_stay(start):
    source, target = start(cores=2), start(binary=settings.REDIS)
    fill(source)
    assert "DUMP payload version" in migrate(source, target)
    assert ask(target, "KEYS", "*") == [key("plain").encode()]
    assert ask(source, "DBSIZE") == len(SIZES)
    assert ask(target, "REPLICAOF", *source.address) == b"OK"
    target.wait_for_log("Can't handle RDB format version 12")


FILES = {
    "snapshot": {"save": "3600 1"}, "aof": {"appendonly": "yes"}, "rewritten aof": {"appendonly": "yes"},
    "aof of commands": {"appendonly": "yes", "aof-use-rdb-preamble": "no"},
}


def random_hashes(seed):
    """Fields and their deadlines, with -1 for none. The large ones are written in slices."""
    chance = random.Random(seed)
    return {
        f"hash:{number}": {
            chance.choice([b"%d", b"field:%d", b"\0" + b"x" * 70 + b"%d"]) % field:
                DEADLINE + chance.getrandbits(bits) if chance.random() < share else -1
            for field in range(size)}
        for number, (size, share, bits) in enumerate(
            (size, chance.choice([0.01, 0.5, 1]), chance.choice([1, 14, 44])) for size in (1, 1, 2, 5, 60, 129, 700, 6000))}


def write_files(start, kind, hashes):
    """Returns the directives for a server that loads them, and a payload of each hash."""
    source = start(FILES[kind], cores=2)
    with Client(source) as client:
        for name, fields in hashes.items():
            client.run("HSET", "draft", *(word for field in fields for word in (field, field * 3)))
            client.run_all([("HPEXPIREAT", "draft", at, "FIELDS", 1, field) for field, at in fields.items() if at > 0])
            client.run("RENAME", "draft", name)
        payloads = {name: client.run("DUMP", name) for name in hashes}
    if kind not in ("snapshot", "aof"):
        ask(source, "BGREWRITEAOF")
        fields = "aof_rewrite_in_progress", "aof_rewrite_scheduled"
        wait_for(lambda: [source.info("persistence")[name] for name in fields] == ["0", "0"], seconds=60)
    source.stop()
    return {**FILES[kind], "dir": source.directory}, payloads


@pytest.mark.quick("redis8-snapshot", "redis8-aof")
@pytest.mark.parametrize("kind", FILES)
@pytest.mark.parametrize("peer", [lambda: settings.CORONET, LAST_RELEASE, peers.redis8])
def test_files_and_payloads_keep_them(start, peer, kind):
    hashes = random_hashes(kind)
    directives, payloads = write_files(start, kind, hashes)
    with Client(start(directives, binary=peer())) as client:
        for name, fields in hashes.items():
            assert client.run("RESTORE", f"{name}:restored", 0, payloads[name]) == b"OK"
            for copy in (name, f"{name}:restored"):
                assert client.run("HMGET", copy, *fields) == tuple(field * 3 for field in fields)
                assert client.run("HPEXPIRETIME", copy, "FIELDS", len(fields), *fields) == tuple(fields.values())


@pytest.mark.quick("snapshot")
@pytest.mark.parametrize("kind", FILES)
def test_redis_7_refuses_only_the_files_that_have_them(start, kind):
    directives, _ = write_files(start, kind, {"plain": {b"field": -1}})
    assert ask(start(directives, binary=settings.REDIS), "HLEN", "plain") == 1
    directives, _ = write_files(start, kind, {"token": {b"field": DEADLINE}})
    assert Server(binary=settings.REDIS, directives=directives).start(wait=False).process.wait(60) == 1
