"""Hash-field TTLs on the way to Redis and Valkey: kept where the receiver has them, and a warning where it does not."""

import pytest
from support import peers, settings
from support.replication import ask, follow, position
from support.routing import Client
from support.waiting import wait_for

DEADLINE = 4_000_000_000_000
SIZES = {"small": 3, "large": 3000}
WARNING = "those fields will not expire there"
NEWER = [peers.redis8, peers.valkey9]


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


@pytest.mark.parametrize("peer", [lambda: settings.CORONET, *NEWER])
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
    assert ask(primary, "SAVE") == b"OK"
    assert (primary.directory / "dump.rdb").read_bytes().startswith(b"REDIS0010")
    primary.stop()
    assert WARNING not in primary.whole_log()


@pytest.mark.parametrize("peer", [lambda: settings.CORONET, *NEWER])
def test_migrate_keeps_them(start, peer):
    source, target = start(cores=2), start(binary=peer())
    fill(source)
    assert migrate(source, target) == b"OK"
    assert_kept(target)
    assert ask(source, "DBSIZE") == 0
    source.stop()
    assert WARNING not in source.whole_log()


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


@pytest.mark.parametrize("path", ["sync", "migrate"])
def test_redis_7_gets_the_fields_and_the_log_warns(start, path):
    source, target = start(cores=2), start(binary=settings.REDIS)
    fill(source)
    if path == "sync":
        follow(target, source)
    else:
        assert migrate(source, target) == b"OK"
        assert ask(source, "DBSIZE") == 0
    assert {name: ask(target, "HLEN", key(name)) for name in SIZES} == SIZES
    source.wait_for_log(WARNING)
