"""CLUSTERSCAN, SHUTDOWN SAFE and the CLUSTER subcommands of Redis 7.2 to 8.8 and Valkey 9.1."""

import signal

import pytest

from support import peers
from support.cluster import eventually
from support.proxy import Proxy
from support.resp import ConnectionClosed, ErrorReply
from operations.test_later_server_commands import compare, pairs, peer

STATISTICS = """
SET a b; GET a; MSET {b}1 1 {b}2 2; MGET {b}1 {b}2; EVAL "return 1" 1 c
CLUSTER SLOT-STATS SLOTSRANGE 15494 15496; CLUSTER SLOT-STATS SLOTSRANGE 15999 16005; CLUSTER SLOT-STATS SLOTSRANGE 5 4
CLUSTER SLOT-STATS SLOTSRANGE 5 x; CLUSTER SLOT-STATS SLOTSRANGE 5; CLUSTER SLOT-STATS x y; CLUSTER SLOT-STATS ORDERBY x
CLUSTER SLOT-STATS ORDERBY key-count LIMIT 5; CLUSTER SLOT-STATS ORDERBY key-count LIMIT 2 ASC; CLUSTER SLOT-STATS ORDERBY cpu-usec
CLUSTER SLOT-STATS ORDERBY network-bytes-in LIMIT 4; CLUSTER SLOT-STATS ORDERBY network-bytes-out DESC LIMIT 1
CLUSTER SLOT-STATS ORDERBY key-count LIMIT 0; CLUSTER SLOT-STATS ORDERBY key-count ASC DESC; CLUSTER SLOT-STATS ORDERBY key-count x
CONFIG RESETSTAT; CLUSTER SLOT-STATS SLOTSRANGE 15495 15495
HOTKEYS START METRICS 1 CPU SLOTS 1 16300; HOTKEYS START METRICS 1 CPU SLOTS 2 1 1
"""
FLUSHING = """
MSET {a}1 1 {a}2 2; SET b 1; CLUSTER FLUSHSLOT x; CLUSTER FLUSHSLOT 1 x; CLUSTER FLUSHSLOT 15495 ASYNC; DBSIZE; GET b
CLUSTER REPLICATE NO ONE; CLUSTER SETSLOT 1 STABLE TIMEOUT 1; CLUSTER SETSLOT 1 STABLE TIMEOUT x; CLUSTER SETSLOT 1 STABLE TIMEOUT
CLUSTERSCAN 0 SLOT x; CLUSTERSCAN 0 SLOT 1 SLOT 1; CLUSTERSCAN 0 COUNT 0; CLUSTERSCAN 0-{a}-x; CLUSTERSCAN 0-{a}-0 SLOT 3
CLUSTERSCAN 0-{b}-0 SLOT 3300 COUNT 1000; SHUTDOWN SAFE
"""


@pytest.mark.parametrize(
    "binary, counted, script", [(peers.redis8, "net", STATISTICS), (peers.valkey9, "no", FLUSHING)], ids=["redis8", "valkey"]
)
def test_replies(cluster, binary, counted, script):
    directives = {"cluster-enabled": "yes", "cluster-require-full-coverage": "no", "cluster-slot-stats-enabled": counted}
    with peer(binary, directives) as other, cluster.add(directives, cores=2).connect() as ours, other.connect() as theirs:
        for connection in (ours, theirs):
            connection.ask("CLUSTER", "ADDSLOTSRANGE", 0, 16000)
            eventually(lambda connection=connection: b"cluster_state:ok" in connection.ask("CLUSTER", "INFO"), "the cluster is down")
        compare(ours, theirs, script)


def scan(ask, *options, cursor=b"0", steps=5000):
    """The keys of at most so many steps, and the cursor after them."""
    keys = []
    for _ in range(steps):
        cursor, found = ask("CLUSTERSCAN", cursor, *options)
        keys += found
        if cursor == b"0":
            break
    return sorted(keys), cursor


def test_clusterscan(cluster):
    first, second, third = cluster.start(3)
    cluster.form(primaries=3)
    keys = sorted([b"key:%d" % number for number in range(300)] + [b"{a}%d" % number for number in range(40)])
    with Proxy("--cluster", first.endpoint) as proxy:
        assert proxy.ask("MSET", *[word for key in keys for word in (key, 1)]) == b"OK"
        assert proxy.ask("MODULE", "LIST") == [] and proxy.ask("CLIENT", "CAPA", "redirect") == b"OK"
        assert scan(proxy.ask, "COUNT", 50) == scan(cluster.ask) == (keys, b"0")
    tagged = [key for key in keys if key.startswith(b"{a}")]
    assert scan(cluster.ask, "SLOT", 15495) == scan(cluster.ask, "MATCH", "{a}*") == (tagged, b"0")
    assert scan(cluster.ask, "MATCH", "*:1?", "TYPE", "string", "COUNT", 99)[0] == [b"key:1%d" % digit for digit in range(10)]
    assert scan(cluster.ask, "TYPE", "hash", "COUNT", 99)[0] == []

    # Slots move from a node that the iteration has not reached to one that it has left.
    early, cursor = scan(cluster.ask, "COUNT", 1000, steps=3)
    assert early and not set(early) & set(tagged)
    third.run("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 15000, 16000, "NODE", first.id)
    eventually(lambda: first.ask("GET", "{a}1") == b"1", "the slots did not move")
    cluster.settle()
    late, cursor = scan(cluster.ask, "COUNT", 100, cursor=cursor)
    assert (sorted(set(early + late)), cursor) == (keys, b"0")
    assert scan(cluster.ask, "COUNT", 100)[0] == keys
    assert second.run("CLUSTERSCAN", 0)[1] == []


def test_a_shard_keeps_its_id_until_a_replica_leaves(cluster):
    primary, other, replica = cluster.start(3)
    cluster.form(primaries=2)

    def shard(node):
        return node.run("CLUSTER", "MYSHARDID")

    known = shard(primary)
    assert len(known) == 40 and shard(replica) == known != shard(other)
    primary.run("SET", next(primary.keys()), 1)
    replica.run("CLUSTER", "FAILOVER")
    eventually(lambda: replica.myself().ranges and not primary.myself().ranges, "no failover")
    cluster.settle()
    eventually(lambda: shard(primary) == shard(replica) == known, "the shard has another ID")
    replica.run("CLUSTER", "SAVECONFIG")
    assert known.decode() in (replica.directory / "nodes.conf").read_text().splitlines()[-1]
    assert primary.run("CLUSTER", "REPLICATE", "NO", "ONE") == b"OK"
    eventually(lambda: primary.info("replication")["role"] == "master" and primary.run("DBSIZE") == 0, "it is no empty primary")
    assert shard(primary) != known == shard(replica) and replica.run("DBSIZE") == 1


def test_flushslot_reaches_replicas_the_aof_and_tracking_clients(cluster):
    primary, replica = cluster.start(2, {"appendonly": "yes", "cluster-slot-stats-enabled": "yes"})
    cluster.form(primaries=1)
    with primary.connect() as writer, primary.connect(protocol=3) as reader:
        writer.pipeline([("SET", "{a}1", 1), ("SADD", "{a}2", 1), ("SET", "b", 1), ("CLUSTER", "FLUSHSLOT", 3300), ("SET", "b", 2)])
        assert pairs(writer.ask("CLUSTER", "SLOT-STATS", "ORDERBY", "key-count", "LIMIT", 1)[0][1]).keys() > {b"cpu-usec"}
        reader.pipeline([("CLIENT", "TRACKING", "ON"), ("GET", "{a}1")])
        assert replica.ask("CLUSTER", "FLUSHSLOT", 15495).startswith("READONLY")
        assert b"not allowed inside a transaction" in writer.pipeline([("MULTI",), ("CLUSTER", "FLUSHSLOT", 15495), ("EXEC",)])[2]
        assert writer.ask("CLUSTER", "FLUSHSLOT", 15495) == b"OK"
        assert b"{a}1" in reader.read()
        assert writer.ask("WAIT", 1, 0) == 1
    assert primary.run("KEYS", "*") == replica.run("KEYS", "*") == [b"b"]
    replica.kill()
    primary.stop()
    primary.start()
    assert primary.run("KEYS", "*") == [b"b"]


def test_a_safe_shutdown_waits_until_the_node_has_no_slots(cluster):
    node = cluster.add({"shutdown-on-sigterm": "safe"})
    cluster.form(primaries=1)
    for options in (["SAFE"], ["SAFE", "FAILOVER"]):
        assert isinstance(node.ask("SHUTDOWN", *options), ErrorReply)
    node.process.send_signal(signal.SIGTERM)
    node.wait_for_log("the signal is set to safe")
    assert node.run("CLUSTER", "FLUSHSLOTS") == b"OK"
    node.is_expected_up = False

    def has_stopped():
        try:
            return not node.ask("SHUTDOWN", "SAFE")
        except (ConnectionClosed, ConnectionError):
            return True

    eventually(has_stopped, "it does not stop")
    assert node.process.wait(30) == 0
