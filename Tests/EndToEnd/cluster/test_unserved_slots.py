"""Every node says why a slot is not served, and a shard waits for saved writes while their primary loads."""

import pytest

from support import peers, settings
from support.advice import advised_commands, follow_advice
from support.cluster import admin, eventually
from support.points import condition, held, reach, wait_for_condition
from support.replication import position, wait_for_link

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


def wait_until_failed(primary, nodes):
    eventually(lambda: all("fail" in node.view()[primary.id].flags for node in nodes), "the failure is not noticed")


@pytest.mark.quick("yes-cluster_down-coronet")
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
        follow_advice(voters[0], [replica], "cluster-replica-no-failover")
        eventually(lambda: not any(condition(node, name) for node in voters), "the condition stays")
        primary.start()


def test_a_shard_without_a_live_node_is_named(cluster):
    primary, replica, voters = shard_and_voters(cluster, {})
    with cluster.detecting_failures():
        replica.kill()
        primary.kill()
        for node in voters:
            wait_for_condition(node, "cluster_down", "no replica of it answers", f"coronet cluster replace {primary.endpoint}")
        assert advised_commands(admin("check", voters[0].endpoint, status=1)) == []
        primary.start()
        replica.start()


@pytest.mark.medium
def test_a_replica_that_is_catching_up_does_not_replace_a_primary_that_is_back(cluster):
    primary, replica, _ = shard_and_voters(cluster, {"appendonly": "yes", "appendfsync": "always"})
    replica.kill()
    primary.run("SET", "{b}saved", 1)
    primary.kill()
    replica.start()
    replica.run("CONFIG", "SET", "masterauth", "wrong")
    with cluster.detecting_failures():
        wait_until_failed(primary, cluster.live)
    # Under the long node time-out, the FAIL flag outlasts the test.
    primary.start()
    eventually(lambda: primary.ask("GET", "{b}saved") == b"1", "the primary does not serve again")
    keys = [f"{{b}}{number}" for number in range(20)]
    with held(replica, "replica-apply"):
        with held(primary, "full-sync"):
            replica.run("CONFIG", "SET", "masterauth", "")
            reach(primary, "full-sync")
            for key in keys:
                primary.run("SET", key, 1)
        eventually(lambda: replica.ask("KEYS", "*saved") == [b"{b}saved"], "the replica does not load its snapshot")
        # An election takes less than the time between two of the primary's PINGs.
        for _ in range(2):
            offset = position(primary)
            eventually(lambda offset=offset: position(primary) != offset, "the primary sends no PING")
            assert replica.myself().primary == primary.id, "the replica has replaced a primary that works"
    eventually(lambda: primary.ask("DBSIZE") == replica.ask("DBSIZE") == 1 + len(keys), "acknowledged writes are lost")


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


@pytest.mark.medium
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


@pytest.mark.medium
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


@pytest.mark.long
def test_a_primary_that_dies_again_and_again_while_it_loads_is_not_waited_for(cluster):
    primary, replica, voters = shard_and_voters(cluster, {**SAVES, "cluster-saved-writes-timeout": -1})
    cut_off(primary, replica)
    primary.run("SET", next(primary.keys()), "saved")
    primary.stop()
    replica.run("CONFIG", "SET", "masterauth", "")
    primary.directives.append(("debug-hold-load", "yes"))

    def see_it_load():
        return ["is loading" in condition(node, "failover_withheld") for node in (replica, *voters)]

    with cluster.detecting_failures():
        for _ in range(3):
            primary.start(wait=False)
            eventually(lambda: all(see_it_load()), "the load is not noticed")
            primary.kill()
            eventually(lambda: not any(see_it_load()), "the end of the load is not noticed")
        primary.start(wait=False)
        eventually(lambda: primary.log.read_text().count("listening on") == 5, "the primary does not start")
        for node in (replica, *voters):
            node.run("CONFIG", "SET", "cluster-saved-writes-timeout", 1)
        eventually(lambda: replica.myself().primary is None, "the replica does not take over")
        primary.kill()


@pytest.mark.long
@pytest.mark.parametrize("kind", ["coronet", "redis", "valkey"])
def test_the_most_complete_replica_takes_over_when_the_wait_ends(cluster, kind):
    directives = {**SAVES, "cluster-allow-replica-migration": "no"}
    endless = {"cluster-saved-writes-timeout": -1}
    primary, *voters = cluster.start(3, {**directives, **endless})
    cluster.form(primaries=3)
    binary = {"coronet": lambda: None, "redis": peers.redis8, "valkey": peers.valkey9}[kind]()
    worse, better = (cluster.add({**directives, **({} if binary else endless)}, binary=binary) for _ in range(2))
    for replica in (worse, better):
        replica.run("CLUSTER", "MEET", *primary.address)
        eventually(lambda node=replica: primary.id in node.view(), "the replica does not join")
        replica.run("CLUSTER", "REPLICATE", primary.id)
    cluster.settle()
    key = next(primary.keys())
    for value, left in ((1, [worse, better]), (2, [better])):
        with primary.connect() as client:
            assert client.ask("SET", key, value) == b"OK" and client.ask("WAIT", len(left), 30_000) == len(left)
        cut_off(primary, left[0])
        for replica in left[1:]:
            wait_for_link(replica, "up")
    primary.run("SET", key, 3)
    primary.stop()
    with cluster.detecting_failures():
        for node in voters:
            wait_for_condition(node, "failover_withheld")
        if binary:
            for replica in (worse, better):
                eventually(lambda node=replica: node.log.read_text().count("Starting a failover election") > 1, "no second attempt")
        assert worse.myself().primary and better.myself().primary
        for node in voters + ([] if binary else [worse, better]):
            node.run("CONFIG", "SET", "cluster-saved-writes-timeout", 1)
        eventually(lambda: not (worse.myself().primary and better.myself().primary), "no replica takes over")
        assert better.myself().primary is None
    eventually(lambda: better.ask("GET", key) == b"2", "the shard does not serve")
