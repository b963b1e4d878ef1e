"""coronet cluster add, remove, rebalance and check."""

import subprocess

import pytest

from support import settings
from support.cluster import admin, eventually
from support.resharding import CounterLedger, check, fill, stored_keys


@pytest.mark.medium
def test_growing_and_shrinking_loses_no_write(cluster):
    first, second, third = cluster.start(3)
    cluster.form()
    data = fill(cluster.nodes, settings.by_tier(2000, 20_000))
    fourth, fifth = cluster.start(2)
    assert "Dry run" in admin("add", fourth.endpoint, first.endpoint, "--dry-run")
    declined = subprocess.run([settings.CORONET, "cluster", "add", fourth.endpoint, first.endpoint], input=b"no\n")
    assert declined.returncode == 1 and len(fourth.view()) == 1
    with CounterLedger(cluster) as ledger:
        assert "100%" in admin("add", fourth.endpoint, first.endpoint, "--yes")
        before = {node: node.myself().slots for node in cluster.nodes[:4]}
        admin("add", fifth.endpoint, first.endpoint, "--yes")
        assert abs(len(fifth.myself().slots) - 16384 / 5) <= 16
        assert all(node.myself().slots < slots for node, slots in before.items())
        assert "Nothing to do" in admin("add", fifth.endpoint, first.endpoint)
        for node in second, fourth:
            admin("remove", node.endpoint, "--yes")
            assert len(node.view()) == 1 and stored_keys(node) == 0
        assert "Nothing to do" in admin("remove", second.endpoint)
    assert set(ledger.errors) == {"MOVED"}
    assert first.view().keys() == {first.id, third.id, fifth.id}
    check([first, third, fifth], data | ledger.data)
    assert "OK" in admin("check", first.endpoint)


def test_rebalancing_by_memory_and_by_weight(cluster):
    first, second = cluster.start(2)
    cluster.form(primaries=2)
    fill(cluster.nodes, 4000)
    second.run("FLUSHALL")
    total = first.run("DBSIZE")
    assert "Nothing to do" in admin("rebalance", first.endpoint)
    assert "idle" in admin("rebalance", first.endpoint, "--by", "load", status=1)
    admin("rebalance", first.endpoint, "--by", "memory", "--yes")
    assert second.run("DBSIZE") == pytest.approx(total / 2, rel=0.05)
    first.run("CONFIG", "SET", "cluster-weight", 3)
    admin("rebalance", first.endpoint, "--yes")
    assert len(first.myself().slots) == 12288
    assert first.run("DBSIZE") + second.run("DBSIZE") == total


@pytest.mark.long
def test_rebalancing_by_load(cluster):
    first, second = cluster.start(2)
    cluster.form(primaries=2)
    data = fill(cluster.nodes, 4000)
    command = [settings.CORONET, "cluster", "rebalance", first.endpoint, "--by", "load", "--yes"]
    with subprocess.Popen(command) as tool, first.connect() as client:
        eventually(lambda: client.pipeline([("GET", "b")] * 200) and tool.poll() is not None, "the tool did not end")
    assert tool.returncode == 0 and second.run("DBSIZE") == pytest.approx(3000, rel=0.1)
    check(cluster.nodes, data)


def test_check_finds_misplaced_keys(cluster):
    first, second = cluster.start(2, cores=1)
    cluster.form(primaries=2)
    second.run("CLUSTER", "SETSLOT", 3300, "IMPORTING", first.id)
    with second.connect() as client:
        client.pipeline([("ASKING",), ("SET", "b", 1), ("CLUSTER", "SETSLOT", 3300, "STABLE")])
    assert f"{second.endpoint} holds 1 key in slots" in admin("check", first.endpoint, status=1)


def test_asking_ends_with_a_request_that_may_wait_for_a_lease(cluster):
    first, second = cluster.start(2, cores=2)
    cluster.form(primaries=2)
    second.run("CLUSTER", "SETSLOT", 3300, "IMPORTING", first.id)
    with second.connect() as client:
        _, lease, later = client.pipeline([("ASKING",), ("LEASE.GET", "b", 1000, "WAIT", 100), ("SET", "b", 1)])
    assert not lease.startswith(b"-") and later.startswith(b"-MOVED")


@pytest.mark.medium
def test_a_redis_node_is_filled_and_drained_key_by_key(cluster):
    ours = cluster.add({"cluster-weight": 511})
    cluster.form(primaries=1)
    data = fill([ours], 6000)
    theirs = cluster.add(binary=settings.REDIS)
    assert "only primary" in admin("remove", ours.endpoint, "--yes", status=1)
    assert "has keys" in admin("add", ours.endpoint, theirs.endpoint, "--yes", status=1)
    assert "key by key" in admin("add", theirs.endpoint, ours.endpoint, "--yes")
    assert theirs.run("DBSIZE") > 0
    check(cluster.nodes, data)
    ours.run("CLUSTER", "SETSLOT", min(theirs.myself().slots), "IMPORTING", theirs.id)
    assert "importing or migrating 1 slot" in admin("check", ours.endpoint, status=1)
    assert "already begun" in admin("remove", theirs.endpoint, "--yes")
    check([ours], data)
