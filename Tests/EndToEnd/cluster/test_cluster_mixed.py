"""Coronet with redis-server 7.0 or Valkey in one cluster. Every election here needs a vote from each kind."""

import pytest
from support import peers, settings
from support.cluster import eventually
from support.cluster_ledger import ClusterLedger
from support.replication import assert_copies


@pytest.fixture(params=["redis-to-coronet", "coronet-to-redis"])
def group(request, cluster):
    first, second = (settings.REDIS if name == "redis" else settings.CORONET for name in request.param.split("-to-"))
    for binary in (first, settings.REDIS, settings.CORONET, second):
        cluster.add(binary=binary, cores=2)
    cluster.form(primaries=3)
    return cluster.nodes[0], cluster.nodes[3]


@pytest.mark.quick("redis-to-coronet")
def test_a_killed_primary_is_replaced_by_the_other_kind(cluster, group):
    primary, replica = group
    with ClusterLedger(group, confirm=True) as ledger:
        ledger.wait_for_confirmations()
        with cluster.detecting_failures():
            primary.kill()
            ledger.wait_for_writes(replica)
        primary.start()
        cluster.settle()
        ledger.wait_for_confirmations()
    assert primary.myself().primary == replica.id
    ledger.check(replica, ledger.confirmed + ledger.acknowledged[replica])


@pytest.mark.quick("coronet-to-redis")
def test_manual_failover_to_the_other_kind_loses_no_write(cluster, group):
    primary, replica = group
    with ClusterLedger(group, confirm=False) as ledger:
        ledger.wait_for_writes(primary, 200)
        replica.run("CLUSTER", "FAILOVER")
        ledger.wait_for_writes(replica, 200)
        cluster.settle()
    assert set(ledger.errors) == {"MOVED"}
    ledger.check(replica, ledger.acknowledged[primary] + ledger.acknowledged[replica])


def leaving_valkey(cluster, *replicas):
    """A Valkey primary that hands over when it stops, with its replicas and a key. Nobody would notice a failure within the test."""
    patient = {"cluster-node-timeout": 600_000, "repl-ping-replica-period": 3600}
    primary = cluster.add({**patient, "shutdown-on-sigterm": "failover"}, binary=peers.valkey9())
    cluster.add(patient, binary=peers.valkey9())
    cluster.add(patient)
    cluster.form(primaries=3)
    followers = [cluster.add(patient, binary=binary, cores=2) for binary in replicas]
    for follower in followers:
        for node in cluster.nodes:
            follower.run("CLUSTER", "MEET", *node.address)
        eventually(lambda node=follower: primary.id in node.view() and node.id in primary.view(), "the nodes did not meet")
        follower.run("CLUSTER", "REPLICATE", primary.id)
    cluster.settle()
    return primary, followers, next(primary.keys())


def await_acknowledgements(primary, count):
    """Valkey chooses among the replicas that have acknowledged all of its stream."""
    def have_all():
        info = primary.info("replication")
        return sum(f"offset={info['master_repl_offset']}," in info.get(f"slave{index}", "") for index in range(2)) == count

    eventually(have_all, "the replicas lag")


def test_a_valkey_primary_hands_over_when_it_stops(cluster):
    primary, [replica], key = leaving_valkey(cluster, settings.CORONET)
    primary.run("SET", key, 1)
    await_acknowledgements(primary, 1)
    primary.stop()
    eventually(lambda: replica.ask("INCR", key) == 2, "the replica did not take over")


@pytest.mark.parametrize("chosen", ["valkey", pytest.param("coronet", marks=pytest.mark.long)])
def test_a_replica_that_valkey_passes_over_follows_the_chosen_one(cluster, chosen):
    primary, [winner, other], key = leaving_valkey(cluster, peers.valkey9() if chosen == "valkey" else settings.CORONET, settings.CORONET)
    with other.frozen():
        primary.run("SET", key, 1)
        await_acknowledgements(primary, 1)
        primary.stop()
    eventually(lambda: winner.ask("INCR", key) == 2, "the chosen replica did not take over")
    eventually(lambda: other.myself().primary == winner.id, "the other replica does not follow")
    assert_copies(winner, other)
    assert winner.info("stats")["sync_full"] == "0"


def test_a_request_to_take_over_is_void_once_the_primary_has_gone_on(cluster):
    """As when the chosen replica misses it, and later gets it from the backlog of another that was elected."""
    primary, [replica], key = leaving_valkey(cluster, settings.CORONET)
    assert replica.run("CLIENT", "PAUSE", 600_000, "WRITE") == b"OK"
    primary.run("DEBUG", "REPLICATE", "CLUSTER", "FAILOVER", "FORCE", "REPLICAID", replica.id)
    offset = int(primary.info("replication")["master_repl_offset"])

    def announced():
        shards = [dict(zip(shard[::2], shard[1::2], strict=True))[b"nodes"] for shard in replica.run("CLUSTER", "SHARDS")]
        nodes = [dict(zip(node[::2], node[1::2], strict=True)) for shard in shards for node in shard]
        return next(node[b"replication-offset"] for node in nodes if node[b"id"].decode() == primary.id)

    eventually(lambda: announced() >= offset, "the primary's offset did not arrive")
    replica.run("CLIENT", "UNPAUSE")
    await_acknowledgements(primary, 1)
    primary.run("SET", key, 1)
    assert_copies(primary, replica)
    assert replica.myself().primary == primary.id and "take over" not in replica.log_end(100)
