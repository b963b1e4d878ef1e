"""CLUSTER subcommands, redirects and core ports. The scripts run against redis-server too, and the replies must agree."""

import contextlib
import re

import pytest
from support import settings
from support.cluster import Cluster, Member, eventually, read_all
from support.resp import Connection
from support.slots import SLOTS, slot

# A line names node A or B and its commands. {b} is A's slot 3300, {f} is A's slot 3168, and {a} is B's slot 15495.
ROUTING = """
A SET b 1; GET b; GET a; SET a 1; MSET {b}1 1 {b}2 2; MGET {b}1 {b}2; MGET b f; MGET {a}1 {a}2; DEL b a; RENAME b f
A WATCH a; WATCH b f; WATCH b; UNWATCH; OBJECT ENCODING a; OBJECT ENCODING b; MEMORY USAGE a; BITOP NOT {b}3 f; GET
A SELECT 0; SELECT 1; SWAPDB 0 1; MOVE b 1; COPY b {b}4 DB 1; COPY b {b}4; ASKING; GET a; READONLY; GET a; READWRITE
A MULTI; INCR b; GET {b}1; EXEC; MULTI; INCR b; INCR f; EXEC; MULTI; INCR b; GET a; EXEC; MULTI; MGET b f; EXEC; GET b
A MULTI; INCR b; CLUSTER COUNTKEYSINSLOT 3300; CLUSTER MYID; EXEC; RENAME {b}1 {b}2; RENAME {b}2 {b}5
A CLUSTER COUNTKEYSINSLOT 3300; DEL b {b}4; CLUSTER GETKEYSINSLOT 3300 9; CLUSTER GETKEYSINSLOT 3300 0; FLUSHALL
A CLUSTER COUNTKEYSINSLOT 3300; CLUSTER GETKEYSINSLOT 3300 9; CLUSTER KEYSLOT a; CLUSTER SLOTS
"""
REFUSALS = """
A CLUSTER ADDSLOTS 1; CLUSTER ADDSLOTS 16384; CLUSTER DELSLOTS 1 1; CLUSTER DELSLOTS 1 x; CLUSTER DELSLOTSRANGE 9 1
A CLUSTER DELSLOTSRANGE 1 2 3; CLUSTER COUNTKEYSINSLOT -1; CLUSTER GETKEYSINSLOT 1 -1; CLUSTER GETKEYSINSLOT x 1
A CLUSTER MEET "not an address" 1; CLUSTER MEET 127.0.0.1 x; CLUSTER FORGET $A; CLUSTER FORGET x; CLUSTER REPLICATE $A
A CLUSTER REPLICATE $B; CLUSTER FAILOVER; CLUSTER FAILOVER x; CLUSTER SET-CONFIG-EPOCH 9; CLUSTER REPLICAS x
A CLUSTER REPLICAS $B; CLUSTER SLAVES $B; CLUSTER COUNT-FAILURE-REPORTS $B; CLUSTER SAVECONFIG; CLUSTER RESET x
A SET b 1; CLUSTER RESET; CLUSTER FLUSHSLOTS; CLUSTER SETSLOT 3300 NODE $B; CLUSTER SETSLOT 3300 IMPORTING $B; DEL b
A CLUSTER SETSLOT 15495 MIGRATING $B; CLUSTER SETSLOT 1 MIGRATING x; CLUSTER SETSLOT 1 x; CLUSTER SLOTS
"""
MIGRATION = """
B CLUSTER SETSLOT 3300 IMPORTING $A
A MSET {b}1 1 {b}2 2; CLUSTER SETSLOT 3300 MIGRATING $B; GET {b}1; INCR {b}2; GET b; SET b 1; MGET {b}1 {b}2; MGET b {b}1
A MGET b {b}9; OBJECT ENCODING b; MEMORY USAGE b; MULTI; INCR {b}1; EXEC; MULTI; INCR {b}1; PING; EXEC
B GET b; ASKING; SET b 1; GET b; ASKING; PING; GET b; ASKING; MGET b {b}1; ASKING; MGET {b}1 {b}1; RESTORE-ASKING b 0 x
B ASKING; MULTI; INCR b; INCR b; EXEC; GET b; ASKING; MULTI; INCR b; INCR {b}1; EXEC; ASKING; GET b
B ASKING; GET; GET b; ASKING; NOSUCH; GET b; ASKING; OBJECT NOSUCH b; GET b; ASKING; ASKING; GET b
B ASKING; MGET a b; GET b; MULTI; ASKING; EXEC; GET b
A CLUSTER SETSLOT 3300 STABLE; GET b; DEL {b}1 {b}2
B CLUSTER SETSLOT 3300 NODE $B; GET b
A CLUSTER SETSLOT 3300 NODE $B; GET b; CLUSTER SLOTS
"""


def transcript(cluster, script):
    nodes = dict(zip("AB", cluster.nodes, strict=True))
    replies = []
    for line in script.strip().splitlines():
        with nodes[line[0]].connect() as connection:
            for command in line[2:].split("; "):
                reply = connection.line(re.sub(r"\$([AB])", lambda match: nodes[match[1]].id, command)).decode()
                for name, node in nodes.items():
                    reply = reply.replace(node.id, name).replace(f":{node.port}\r", f":{name}\r")
                replies.append((command, "-ERR" if reply.startswith("-ERR") else reply))
    return replies


def test_replies_agree_with_redis(cluster):
    cluster.start(2)
    with Cluster() as reference:
        reference.start(2, binary=settings.REDIS)
        script = "\n".join(part.strip() for part in (ROUTING, REFUSALS, MIGRATION))
        ours, theirs = transcript(cluster.form(2), script), transcript(reference.form(2), script)
    assert [pair for pair in zip(ours, theirs, strict=True) if pair[0] != pair[1]] == []


@pytest.mark.parametrize("extra", [[], [["PING"]]], ids=["keys only", "with a connection command"])
def test_exec_looks_at_a_migrating_slot_when_it_runs(cluster, extra):
    source, target = cluster.start(2)
    cluster.form(2)
    source.run("SET", "b", 1)
    with source.connect() as connection:
        connection.pipeline([["MULTI"], ["INCR", "b"], *extra])
        source.run("CLUSTER", "SETSLOT", 3300, "MIGRATING", target.id)
        source.run("DEL", "b")
        assert connection.ask("EXEC") == f"ASK 3300 {target.endpoint}"
        assert connection.ask("DBSIZE") == 0


def test_coverage_and_the_directives_for_a_cluster_that_is_down(cluster):
    node = cluster.add(cores=2)
    assert (node.info()["redis_mode"], node.info()["cluster_enabled"], node.ask("HELLO", 3)[b"mode"]) == ("cluster", "1", b"cluster")
    node.wait_for_log("this node's ID is")
    node.run("CLUSTER", "ADDSLOTS", 3300)
    assert node.ask("GET", "a") == "CLUSTERDOWN Hash slot not served"
    assert node.ask("GET", "b") == "CLUSTERDOWN The cluster is down"
    node.run("CONFIG", "SET", "cluster-allow-reads-when-down", "yes")
    eventually(lambda: node.ask("GET", "b") is None, "reads are still refused")
    assert "only accepts read commands" in node.ask("SET", "b", 1)
    node.run("CONFIG", "SET", "cluster-require-full-coverage", "no")
    eventually(lambda: node.ask("SET", "b", 1) == b"OK", "writes are still refused")


def test_a_slot_is_drained_in_batches_and_counts_follow_expiry(cluster):
    node = cluster.add(cores=2)
    cluster.form(1)
    keys = {b"{b}%d" % number for number in range(1500)}
    with node.connect() as connection:
        connection.pipeline([("SET", key, 1) for key in keys] + [("SET", f"{{f}}{number}", 1, "PX", 50) for number in range(100)])
        while batch := connection.ask("CLUSTER", "GETKEYSINSLOT", 3300, 400):
            assert len(batch) == min(400, len(keys)) == connection.ask("DEL", *batch)
            keys -= set(batch)
            assert connection.ask("CLUSTER", "COUNTKEYSINSLOT", 3300) == len(keys)
        assert not keys
        eventually(lambda: connection.ask("CLUSTER", "COUNTKEYSINSLOT", 3168) == 0, "expired keys are still counted")


def test_keys_of_a_lost_slot_are_deleted_on_the_primary_and_its_replica(cluster):
    loser, winner, replica = cluster.start(3)
    cluster.form(2)
    with loser.connect() as connection:
        assert connection.pipeline([("SET", "b", 1), ("SET", "f", 1), ("WAIT", 1, 0)])[-1] == b":1\r\n"
    assert read_all(replica, ["b", "a"]) == [b"1", f"MOVED 15495 {winner.endpoint}"]
    with replica.connect() as connection:
        moved = f"MOVED 3300 {loser.endpoint}"
        assert [connection.ask(*command.split()) for command in ("GET b", "READONLY", "DEL b")] == [moved, b"OK", moved]
    winner.run("CLUSTER", "SETSLOT", 3300, "IMPORTING", loser.id)
    winner.run("CLUSTER", "SETSLOT", 3300, "NODE", winner.id)
    eventually(lambda: loser.ask("KEYS", "*") == replica.ask("KEYS", "*") == [b"f"], "the key was not deleted")

    replica.run("CLUSTER", "RESET", "HARD")
    assert (replica.ask("DBSIZE"), replica.ask("ROLE")[0]) == (0, b"master")
    assert len(replica.view()) == 1 and replica.id not in replica.view()
    loser.run("CLUSTER", "FORGET", replica.id)
    assert loser.view().keys() == {loser.id, winner.id}
    assert sorted(link[1] for link in loser.run("CLUSTER", "LINKS")) == [b"from", b"to"]
    eventually(lambda: loser.info()["cluster_connections"] == "2", "INFO does not count the bus links")


def test_host_names_travel_between_coronet_and_redis(cluster):
    for name, binary in [("one", settings.CORONET), ("two", settings.REDIS)]:
        cluster.add({"cluster-announce-hostname": name, "cluster-preferred-endpoint-type": "hostname"}, binary=binary)
    ours, theirs = cluster.form(2).nodes
    assert ours.ask("GET", "a") == f"MOVED 15495 two:{theirs.port}"
    assert ours.ask("CLUSTER", "SLOTS") == theirs.ask("CLUSTER", "SLOTS")
    assert sorted(ours.ask("CLUSTER", "SHARDS")) == sorted(theirs.ask("CLUSTER", "SHARDS"))


def test_on_a_core_port_all_views_and_redirects_name_the_owning_core(cluster):
    first = cluster.add({"core-ports": "yes"}, cores=2)
    second = cluster.add({"core-ports": "yes", "cluster-stripe-width": 64}, cores=2)
    third = cluster.add(binary=settings.REDIS)
    cluster.form(3)
    expected = {number: first.port + 1 + number // 16 % 2 for number in first.myself().slots}
    expected |= {number: second.port + 1 + number // 64 % 2 for number in second.myself().slots}
    expected |= dict.fromkeys(third.myself().slots, third.port)
    assert len(expected) == SLOTS and len(first.run("CLUSTER", "SLOTS")) == 3

    with contextlib.ExitStack() as stack:
        cores = [stack.enter_context(Connection(("127.0.0.1", first.port + 1 + index), protocol=3)) for index in range(2)]
        slots = cores[1].ask("CLUSTER", "SLOTS")
        assert {number: entry[2][1] for entry in slots for number in range(entry[0], entry[1] + 1)} == expected
        ports = {entry[2][2].decode(): entry[2][1] for entry in slots}
        members = [Member.parse(line) for line in cores[1].ask("CLUSTER", "NODES").decode().splitlines()]
        assert {number: ports[member.id] for member in members for number in member.slots} == expected
        assert [member.id.encode() for member in members if "myself" in member.flags] == [cores[1].ask("CLUSTER", "MYID")]
        shards = cores[1].ask("CLUSTER", "SHARDS")
        assert len(shards) == 5
        assert all(expected[number] == shard[b"nodes"][0][b"port"] for shard in shards for number in shard[b"slots"])

        keys = [b"key:%d" % number for number in range(100)]
        for key in keys:
            port = expected[slot(key)]
            is_local = port - first.port in (1, 2)
            assert cores[1].ask("SET", key, 1) == (b"OK" if is_local else f"MOVED {slot(key)} 127.0.0.1:{port}")
        for core in cores:
            assert set(core.ask("KEYS", "*")) == {key for key in keys if expected[slot(key)] == core.address[1]}
        assert "not allowed on a core port" in cores[0].ask("CLUSTER", "DELSLOTS", 0)
