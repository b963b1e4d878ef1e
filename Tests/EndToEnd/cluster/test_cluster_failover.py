"""Failover between real processes, under a ledger of acknowledged writes."""

import random
import time

import pytest
from support import settings
from support.cluster import FAILURE_DETECTION, eventually
from support.cluster_ledger import ClusterLedger
from support.waiting import wait_for

CORE_COUNTS = [(2, 1), *(pytest.param(counts, marks=pytest.mark.long) for counts in [(1, 2), (2, 2)])]


@pytest.fixture(params=CORE_COUNTS, ids=lambda counts: f"{counts[0]}to{counts[1]}cores")
def group(request, cluster):
    """A primary and its replica, beside two more primaries."""
    for cores in (request.param[0], 1, 1, request.param[1]):
        cluster.add(cores=cores)
    cluster.form(primaries=3)
    return cluster.nodes[0], cluster.nodes[3]


def test_a_killed_primary_is_replaced_and_returns_as_a_replica(cluster, group):
    primary, replica = group
    before = primary.myself()
    with ClusterLedger(group, confirm=True) as ledger:
        ledger.wait_for_confirmations()
        with cluster.detecting_failures():
            primary.kill()
            killed = time.monotonic()
            ledger.wait_for_writes(replica, 1)
            if settings.TIMED:
                assert time.monotonic() - killed < 2 * FAILURE_DETECTION["cluster-node-timeout"] / 1000 + 1.5
            cluster.settle()
            assert replica.myself().ranges == before.ranges
            assert replica.myself().epoch > before.epoch
            eventually(lambda: all("fail" in node.view()[primary.id].flags for node in cluster.live), "a node has not heard of it")
        acknowledged_before_restart = len(ledger.acknowledged[primary])
        primary.start()
        cluster.settle()
        ledger.wait_for_confirmations()
    assert (primary.id, primary.myself().primary) == (before.id, replica.id)
    assert len(ledger.acknowledged[primary]) == acknowledged_before_restart
    ledger.check(replica, ledger.confirmed + ledger.acknowledged[replica])


def test_a_frozen_primary_is_replaced_and_steps_down_when_it_wakes(cluster, group):
    primary, replica = group
    with ClusterLedger(group, confirm=True) as ledger:
        with cluster.detecting_failures():
            ledger.wait_for_confirmations()
            with primary.frozen():
                ledger.wait_for_writes(replica)
        cluster.settle()
        ledger.wait_for_confirmations()
    assert primary.myself().primary == replica.id
    ledger.check(replica, ledger.confirmed + ledger.acknowledged[replica])


def test_manual_failover_loses_no_write_even_without_wait(cluster, group):
    primary, replica = group
    with ClusterLedger(group, confirm=False) as ledger:
        ledger.wait_for_writes(primary, 200)
        for heir in (replica, primary):
            heir.run("CLUSTER", "FAILOVER")
            ledger.wait_for_writes(heir, 200)
            cluster.settle()
    assert set(ledger.errors) == {"MOVED"}
    ledger.check(primary, ledger.acknowledged[primary] + ledger.acknowledged[replica])
    assert replica.info("stats")["sync_full"] == "0"


def test_without_a_majority_only_takeover_promotes_a_replica(cluster):
    first, second, survivor, *replicas = cluster.start(5)
    cluster.form(primaries=3)
    key = next(first.keys())
    with first.connect() as connection:
        assert connection.pipeline([("SET", key, "kept"), ("WAIT", 1, 0)]) == [b"+OK\r\n", b":1\r\n"]
    with cluster.detecting_failures():
        first.kill()
        second.kill()
        eventually(lambda: survivor.cluster_info()["cluster_state"] == "fail", "the minority keeps serving")
        assert survivor.ask("SET", next(survivor.keys()), 1).startswith("CLUSTERDOWN")
        assert all(replica.myself().primary for replica in replicas)
        replicas[0].run("CLUSTER", "FAILOVER", "TAKEOVER")
        # That restores the majority, which then elects the other replica.
        eventually(lambda: replicas[1].myself().ranges, "the other replica was not elected")
    cluster.settle()
    assert all(replica.myself().ranges for replica in replicas)
    assert cluster.ask("GET", key) == b"kept"


@pytest.mark.long
@pytest.mark.parametrize("appendonly", ["no", "yes"])
def test_confirmed_writes_survive_a_series_of_faults(cluster, appendonly):
    for cores in (2, 1, 1, 2):
        cluster.add({**FAILURE_DETECTION, "appendonly": appendonly}, cores=cores)
    cluster.form(primaries=3)
    primary, replica = cluster.nodes[0], cluster.nodes[3]
    faults = ["kill", "stop", "freeze", "manual", "force", "kill replica", "cut link"] * 2
    random.Random(appendonly).shuffle(faults)
    with ClusterLedger((primary, replica), confirm=True) as ledger:
        for fault in faults:
            print(fault, "with primary", primary)
            ledger.wait_for_confirmations()
            if fault == "kill replica":
                replica.kill()
                replica.start()
            elif fault == "cut link":
                assert primary.run("CLIENT", "KILL", "TYPE", "replica") == 1
            else:
                replace(primary, replica, fault, ledger)
                primary, replica = replica, primary
            cluster.settle()
    ledger.check(primary, ledger.confirmed)


def replace(primary, replica, fault, ledger):
    if fault == "freeze":
        with primary.frozen():
            ledger.wait_for_writes(replica)
    elif fault in ("kill", "stop"):
        getattr(primary, fault)()
        ledger.wait_for_writes(replica)
        primary.start()
    else:
        # Primaries refuse a second vote about the same node for two node time-outs, so the request may have to be repeated.
        command = ["CLUSTER", "FAILOVER"] + ["FORCE"] * (fault == "force")
        wait_for(lambda: replica.ask(*command) != b"OK", "the replica was not promoted", seconds=60, every=1)
        ledger.wait_for_writes(replica)
