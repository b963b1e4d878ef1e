"""Coronet and redis-server 7.0 in one cluster. Every election here needs a vote from each kind."""

import pytest
from support import settings
from support.cluster_ledger import ClusterLedger


@pytest.fixture(params=["redis-to-coronet", "coronet-to-redis"])
def group(request, cluster):
    first, second = (settings.REDIS if name == "redis" else settings.CORONET for name in request.param.split("-to-"))
    for binary in (first, settings.REDIS, settings.CORONET, second):
        cluster.add(binary=binary, cores=2)
    cluster.form(primaries=3)
    return cluster.nodes[0], cluster.nodes[3]


def test_a_killed_primary_is_replaced_by_the_other_kind(cluster, group):
    primary, replica = group
    with ClusterLedger(group, confirm=True) as ledger:
        ledger.wait_for_confirmations()
        primary.kill()
        ledger.wait_for_writes(replica)
        primary.start()
        cluster.settle()
        ledger.wait_for_confirmations()
    assert primary.myself().primary == replica.id
    ledger.check(replica, ledger.confirmed + ledger.acknowledged[replica])


def test_manual_failover_to_the_other_kind_loses_no_write(cluster, group):
    primary, replica = group
    with ClusterLedger(group, confirm=False) as ledger:
        ledger.wait_for_writes(primary, 200)
        replica.run("CLUSTER", "FAILOVER")
        ledger.wait_for_writes(replica, 200)
        cluster.settle()
    assert set(ledger.errors) == {"MOVED"}
    ledger.check(replica, ledger.acknowledged[primary] + ledger.acknowledged[replica])
