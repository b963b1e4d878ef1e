"""CLUSTER MIGRATESLOTS between real processes."""

import pytest

from support.cluster import eventually
from support.resharding import add_ballast, check, fill, migrations, outcome, stored_keys


def begin(source, target, rate=0):
    source.run("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 99, 1000, 7999, "NODE", target.id, "MAXRATE", rate)
    if rate:
        eventually(lambda: stored_keys(target) > target.run("DBSIZE"), "no key has arrived")


def test_changes_during_the_copy_reach_the_target_and_its_replica(cluster):
    source, target, *replicas = cluster.start(4, {"requirepass": "secret", "masterauth": "secret"})
    cluster.form(primaries=2)
    data = fill(cluster.nodes, 1500)
    source.run("SET", "{b}expiring", 1, "PXAT", 4_000_000_000_000)
    source.run("MSET", *(word for number in range(100) for word in (f"{{b}}{number}", "x")))
    version = source.run("GETS", "{b}expiring")[1]
    ballast = add_ballast(source, "c", 20_000)
    begin(source, target, rate=20_000)
    source.run("BGSAVE")
    eventually(lambda: target.run("CLUSTER", "COUNTKEYSINSLOT", 3300) > 20, "the copy has stopped")
    with target.frozen(), source.connect() as client:
        for number in range(100):
            old, new = b"{b}%d" % number, b"{b}new%d" % number
            assert client.pipeline([("MULTI",), ("APPEND", old, "y"), ("RENAME", old, new), ("EXEC",)])[-1].startswith(b"*2")
            data[new] = b"xy"
    assert source.run("DEL", ballast) == 1
    assert outcome(source)["state"] == outcome(target)["state"] == "success"
    assert source.ask("GET", "b") == f"MOVED 3300 {target.endpoint}"
    assert target.run("PEXPIRETIME", "{b}expiring") == 4_000_000_000_000
    assert int(target.run("GETS", "{b}expiring")[1]) > int(version)
    check(cluster.nodes, data | {b"{b}expiring": b"1"})
    eventually(lambda: list(map(stored_keys, replicas)) == [stored_keys(source), stored_keys(target)], "the replicas differ")


def test_a_replica_of_the_target_that_fails_is_not_waited_for(cluster):
    source, target, replica = cluster.start(3)
    cluster.form(primaries=2)
    replica.run("CLUSTER", "REPLICATE", target.id)
    cluster.settle()
    data = fill([source, target], 300)
    with replica.frozen():
        begin(source, target)
        with cluster.detecting_failures():
            assert outcome(source)["state"] == "success"
        cluster.settle()
        check([source, target], data)


def test_a_stopped_migration_leaves_nothing_behind(cluster):
    source, target = cluster.start(2)
    cluster.form(primaries=2)
    cancel = ("CLUSTER", "CANCELSLOTMIGRATIONS")
    for node, command, message in [
        (source, cancel, "cancelled"), (target, cancel, "cancelled"), (source, ("FLUSHALL",), "flushed"),
        (target, ("FLUSHALL",), "flushed"), (target, ("CLIENT", "KILL", "TYPE", "normal"), "closed"),
    ]:
        data = fill(cluster.nodes, 1000)
        own = {each: set(each.run("KEYS", "*")) for each in cluster.nodes}
        begin(source, target, rate=500)
        assert set(target.run("KEYS", "*")) == set(target.run("SCAN", 0, "COUNT", 9999)[1]) == own[target]
        assert "already migrating" in source.ask("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 5, 5, "NODE", target.id)
        assert "not allowed" in source.ask("CLUSTER", "SETSLOT", 5, "MIGRATING", target.id)
        node.run(*command)
        assert message in outcome(node)["message"]
        assert "success" not in (outcome(source)["state"], outcome(target)["state"])
        check(cluster.nodes, {key: value for key, value in data.items() if message != "flushed" or key not in own[node]})


@pytest.mark.parametrize("setting, value, message", [("maxmemory", 1, "OOM"), ("requirepass", "secret", "masterauth")])
def test_a_target_that_refuses(cluster, setting, value, message):
    source, target = cluster.start(2)
    cluster.form(primaries=2)
    source.run("SET", "b", 1)
    target.run("CONFIG", "SET", setting, value)
    begin(source, target)
    assert message in outcome(source)["message"]
    assert source.run("INCR", "b") == 2


def test_bad_requests_start_nothing(cluster):
    source, target = cluster.start(2)
    cluster.form(primaries=2)
    good = f"MIGRATESLOTS SLOTSRANGE 1 2 NODE {target.id}"
    for request in [
        *(good.replace("1 2", ends, 1) for ends in ("2 1", "1 2 3", "1 16384", "-1 2", "1 9000", "1 2 2 3", "a b")),
        *(f"{good} {rest}" for rest in ("MAXRATE -1", "MAXRATE", "SLOTSRANGE 3 4 NODE", f"SLOTSRANGE 2 3 NODE {target.id}")),
        good.replace(target.id, source.id), good.replace(target.id, "nobody"), "CANCELSLOTMIGRATIONS",
        "SYNCSLOTS BEGIN", "SYNCSLOTS COMMIT 99", f"SYNCSLOTS BEGIN {target.id} {target.id} {source.id} 1 2",
    ]:
        assert source.ask("CLUSTER", *request.split()).startswith("ERR"), request
    assert migrations(source) == []
