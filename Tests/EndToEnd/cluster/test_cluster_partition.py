"""Network partitions: each node has a network namespace, and clients reach both sides."""

import contextlib

import pytest
from support.cluster import admin, eventually
from support.cluster_ledger import ClusterLedger
from support.network import Network


@pytest.fixture
def network():
    with contextlib.ExitStack() as stack:
        try:
            network = stack.enter_context(Network())
        except PermissionError:
            pytest.skip("network namespaces need CAP_SYS_ADMIN")
        yield network


def add_node(cluster, network, host, cores=1):
    with network.on(host):
        return cluster.add({"protected-mode": "no"}, host=host, cores=cores)


@pytest.fixture
def group(network, cluster):
    for cores in (2, 1, 1, 2):
        add_node(cluster, network, network.add_host(), cores)
    cluster.form(primaries=3)
    return cluster.nodes[0], cluster.nodes[3]


@pytest.mark.medium
def test_an_isolated_primary_stops_taking_writes_and_is_replaced(network, cluster, group):
    primary, replica = group
    probe = next(primary.keys("probe"))
    with ClusterLedger(group, confirm=True) as ledger:
        ledger.wait_for_confirmations()
        with cluster.detecting_failures(), network.partition({primary.host}):
            eventually(lambda: str(primary.ask("SET", probe, 1)).startswith("CLUSTERDOWN"), "the minority takes writes")
            ledger.wait_for_writes(replica)
        cluster.settle()
        ledger.wait_for_confirmations()
    assert primary.myself().primary == replica.id
    assert cluster.ask("GET", probe) is None
    ledger.check(replica, ledger.confirmed + ledger.acknowledged[replica])


def test_with_synchronous_replication_a_partition_loses_no_acknowledged_write(network, cluster, group):
    primary, replica = group
    for node in group:
        node.run("CONFIG", "SET", "sync-replicas", 1, "sync-replicas-timeout", 200)
    with ClusterLedger(group, confirm=False) as ledger:
        ledger.wait_for_writes(primary, 200)
        with cluster.detecting_failures(), network.partition({primary.host}):
            eventually(lambda: replica.myself().ranges, "the replica was not promoted")
        cluster.settle()
        ledger.wait_for_writes(replica)
    assert ledger.errors["REPLTIMEOUT"]
    ledger.check(replica, ledger.acknowledged[primary] + ledger.acknowledged[replica])


@pytest.mark.medium
def test_an_isolated_replica_is_not_promoted_and_catches_up(network, cluster, group):
    primary, replica = group
    with ClusterLedger(group, confirm=False) as ledger:
        with cluster.detecting_failures(), network.partition({replica.host}):
            eventually(lambda: "fail" in primary.view()[replica.id].flags, "the replica is not marked as failed")
            eventually(lambda: "fail?" in replica.view()[primary.id].flags, "the replica does not suspect its primary")
            ledger.wait_for_writes(primary)
        cluster.settle()
    assert replica.myself().primary == primary.id
    assert not ledger.errors
    ledger.check(primary, ledger.acknowledged[primary])


@pytest.mark.medium
def test_create_names_a_blocked_bus_and_finishes_when_run_again(network, cluster):
    hosts = [network.add_host() for _ in range(3)]
    for host in sorted(hosts * 2):
        add_node(cluster, network, host)
    with network.partition({hosts[2]}):
        output = admin("create", *cluster.endpoints, "--replicas", 1, "--timeout", 1, status=1)
    assert "has not reached the cluster bus of" in output
    assert "Warning" not in admin("create", *cluster.endpoints, "--replicas", 1)
    host_of = {node.id: node.host for node in cluster.nodes}
    pairs = [(host_of[member.primary], host_of[member.id]) for member in cluster.nodes[0].view().values() if member.primary]
    assert sorted(primary for primary, _ in pairs) == hosts
    assert all(primary != replica for primary, replica in pairs)
