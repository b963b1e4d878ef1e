"""Every node says why a slot is not served, and a shard waits for saved writes while their primary loads."""

import pytest

from support import settings
from support.cluster import admin, eventually
from support.points import condition, wait_for_condition
from support.replication import wait_for_link

SAVES = {"save": "3600 1"}


def shard_and_voters(cluster, directives, replica_directives=(), binary=None):
    primary, *voters = cluster.start(3, directives)
    replica = cluster.add({**directives, **dict(replica_directives)}, binary=binary)
    cluster.form(primaries=3)
    return primary, replica, voters


def cut_off(primary, replica):
    replica.run("CONFIG", "SET", "masterauth", "wrong")
    primary.run("CLIENT", "KILL", "TYPE", "replica")
    wait_for_link(replica, "down")


@pytest.mark.parametrize("kind", ["coronet", "redis"])
@pytest.mark.parametrize(("coverage", "name"), [("yes", "cluster_down"), ("no", "slots_unserved")])
def test_a_replica_that_may_not_fail_over_is_named_with_the_command_that_helps(cluster, kind, coverage, name):
    primary, replica, voters = shard_and_voters(
        cluster, {"cluster-require-full-coverage": coverage}, {"cluster-replica-no-failover": "yes"},
        binary=settings.REDIS if kind == "redis" else None)
    with cluster.detecting_failures():
        primary.kill()
        for node in voters + [replica] * (kind == "coronet"):
            wait_for_condition(node, name, primary.endpoint, "cluster-replica-no-failover", f"FAILOVER FORCE to {replica.endpoint}")
        assert "has cluster-replica-no-failover set" in admin("check", voters[0].endpoint, status=1)
        replica.run("CLUSTER", "FAILOVER", "FORCE")
        eventually(lambda: not any(condition(node, name) for node in voters), "the condition stays")
        primary.start()


def test_a_shard_without_a_live_node_is_named(cluster):
    primary, replica, voters = shard_and_voters(cluster, {})
    with cluster.detecting_failures():
        replica.kill()
        primary.kill()
        for node in voters:
            wait_for_condition(node, "cluster_down", "no replica of it answers", f"coronet cluster replace {primary.endpoint}")
        primary.start()
        replica.start()


def test_expiries_are_no_saved_writes(cluster):
    primary, replica, _ = shard_and_voters(cluster, {**SAVES, "cluster-saved-writes-timeout": -1})
    kept, brief = (key for key, _ in zip(primary.keys(), range(2), strict=False))
    primary.run("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    assert primary.run("SET", kept, 1) and primary.run("SET", brief, 1, "PX", 1) and primary.run("WAIT", 1, 30_000) == 1
    cut_off(primary, replica)
    primary.run("DEBUG", "SET-ACTIVE-EXPIRE", 1)
    eventually(lambda: primary.run("DBSIZE") == 1, "the key does not expire")
    primary.stop()
    replica.run("CONFIG", "SET", "masterauth", "")
    with cluster.detecting_failures():
        eventually(lambda: replica.myself().primary is None, "the replica does not take over")
        primary.start()
    cluster.settle()
    assert replica.run("GET", kept) == b"1"


def test_a_primary_that_has_had_no_replica_since_a_crash_is_waited_for(cluster):
    primary, replica, voters = shard_and_voters(cluster, {"appendonly": "yes", "appendfsync": "always"})
    key = next(iter(primary.keys()))
    assert primary.run("SET", key, 1) and primary.run("WAIT", 1, 30_000) == 1
    cut_off(primary, replica)
    primary.run("SET", key, 2)
    primary.kill()
    primary.start()
    eventually(lambda: b"cluster_state:ok" in primary.run("CLUSTER", "INFO"), "the primary does not serve again")
    primary.run("SET", key, 3)
    primary.stop()
    with cluster.detecting_failures():
        for node in voters:
            wait_for_condition(node, "failover_withheld")
        primary.start()
    replica.run("CONFIG", "SET", "masterauth", "")
    cluster.settle()
    assert primary.run("GET", key) == b"3"


def test_the_wait_goes_on_while_the_primary_is_seen_to_load(cluster):
    primary, replica, voters = shard_and_voters(cluster, {**SAVES, "cluster-saved-writes-timeout": -1})
    cut_off(primary, replica)
    primary.run("SET", next(primary.keys()), "saved")
    primary.stop()
    replica.run("CONFIG", "SET", "masterauth", "")
    primary.directives.append(("debug-hold-load", "yes"))
    with cluster.detecting_failures():
        primary.start(wait=False)
        for node in (replica, *voters):
            wait_for_condition(node, "failover_withheld", "level=2", "is loading")
        for node in (replica, *voters):
            node.run("CONFIG", "SET", "cluster-saved-writes-timeout", 1)
            assert "is loading" in condition(node, "failover_withheld")
        primary.kill()
        eventually(lambda: replica.myself().primary is None, "the replica does not take over")
    replica.wait_for_log("bytes of writes that node")
