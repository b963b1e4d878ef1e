"""Which copy a shard keeps when its nodes restart (see docs/internals/design-cluster.md), and slots that move during a failover."""

import shutil

import pytest
from support import regions, settings
from support.cluster import admin, eventually
from support.ports import free_port
from support.replication import assert_copies, syncs

RDB, AOF = {"save": [3600, 1]}, {"appendonly": "yes"}
QUIET = {"repl-ping-replica-period": 3600}


def kill_after_a_confirmed_write(primary):
    with primary.connect() as connection:
        assert connection.pipeline([("SET", "b", "kept"), ("WAIT", 1, 0)]) == [b"+OK\r\n", b":1\r\n"]
    primary.run("CLUSTER", "SAVECONFIG")
    primary.kill()


@pytest.mark.parametrize(("primaries", "binary"), [(1, settings.CORONET), (3, settings.REDIS)], ids=["only primary", "among redis"])
def test_it_yields_to_its_replica(cluster, primaries, binary):
    primary = cluster.add(cores=2)
    replica = cluster.start(primaries, binary=binary)[-1]
    cluster.form(primaries)
    kill_after_a_confirmed_write(primary)
    primary.start()
    assert primary.ask("GET", "b").startswith(("CLUSTERDOWN", "MOVED"))
    eventually(lambda: primary.myself().primary == replica.id, "the primary did not yield")
    cluster.settle()
    assert (replica.ask("GET", "b"), primary.ask("DBSIZE")) == (b"kept", 1)


def test_without_its_nodes_conf_it_is_a_stranger_and_is_replaced(cluster):
    primary, *_, replica = cluster.start(4)
    cluster.form(3)
    kill_after_a_confirmed_write(primary)
    (primary.directory / "nodes.conf").unlink()
    primary.start()
    with cluster.detecting_failures():
        eventually(lambda: replica.ask("GET", "b") == b"kept", "the replica did not take over with its data")


def shard(cluster, directives, replica_binary=None):
    """One primary with all slots, and its replica. Both have the key `first`."""
    primary = cluster.add({**QUIET, **directives}, cores=2)
    replica = cluster.add({**QUIET, **directives}, binary=replica_binary)
    cluster.form(1)
    write(primary, replica, "first")
    if "appendonly" in directives:
        eventually(lambda: replica.info("persistence")["aof_rewrites"] != "0", "the replica has no AOF")
    return primary, replica


def write(primary, replica, key):
    primary.run("SET", key, 1)
    assert_copies(primary, replica)


def assert_wins(cluster, winner, loser, keys):
    eventually(lambda: winner.ask("GET", "first") in (b"1", None), f"{winner} does not serve")
    cluster.settle()
    assert loser.myself().primary == winner.id
    assert_copies(winner, loser)
    assert sorted(winner.run("KEYS", "*")) == [key.encode() for key in keys]


def lose_files(node):
    (node.directory / "dump.rdb").unlink(missing_ok=True)
    shutil.rmtree(node.directory / "appendonlydir", ignore_errors=True)


@pytest.mark.quick("rdb")
@pytest.mark.parametrize(("directives", "end", "binary"), [
    (RDB, "stop", None), (AOF, "kill", None), (AOF, "stop", settings.REDIS), ({**AOF, "repl-backlog-ttl": 1}, "stop", None),
], ids=["rdb", "aof after a crash", "redis replica", "backlog freed"])
def test_a_newer_primary_does_not_yield_to_a_stale_replica(cluster, directives, end, binary):
    primary, replica = shard(cluster, directives, binary)
    replica.run("CONFIG", "SET", "masterauth", "wrong")
    primary.run("CLIENT", "KILL", "TYPE", "replica")
    if "repl-backlog-ttl" in directives:
        eventually(lambda: primary.info("replication")["repl_backlog_active"] == "0", "the backlog stays")
    primary.run("SET", "second", 1)
    getattr(primary, end)()
    primary.start()
    eventually(lambda: primary.ask("GET", "second") == b"1", "the primary does not serve")
    replica.run("CONFIG", "SET", "masterauth", "")
    assert_wins(cluster, primary, replica, ["first", "second"])


@pytest.mark.quick("aof")
@pytest.mark.parametrize("directives", [RDB, AOF], ids=["rdb", "aof"])
def test_a_clean_restart_of_all_nodes_needs_no_failover_and_no_full_sync(cluster, directives):
    primary, replica = shard(cluster, directives)
    for step in (primary.stop, replica.stop, replica.start, primary.start):
        step()
    assert_wins(cluster, primary, replica, ["first"])
    assert syncs(primary) == (0, 1)


@pytest.mark.parametrize("replica_restarts", [False, True])
def test_a_primary_with_an_older_snapshot_yields(cluster, replica_restarts):
    primary, replica = shard(cluster, RDB)
    primary.run("SAVE")
    write(primary, replica, "second")
    primary.kill()
    if replica_restarts:
        replica.stop()
        replica.start()
    primary.start()
    assert_wins(cluster, replica, primary, ["first", "second"])
    assert syncs(replica) == ((1, 0) if replica_restarts else (0, 1))


def test_a_restored_backup_is_not_replaced_by_a_replica_without_keys(cluster):
    primary, replica = shard(cluster, {})
    primary.run("SAVE")
    backup = (primary.directory / "dump.rdb").read_bytes()
    primary.run("FLUSHALL")
    assert_copies(primary, replica)
    primary.stop()
    (primary.directory / "dump.rdb").write_bytes(backup)
    primary.start()
    assert_wins(cluster, primary, replica, ["first"])


@pytest.mark.quick("together-rdb")
@pytest.mark.parametrize("directives", [RDB, AOF], ids=["rdb", "aof"])
@pytest.mark.parametrize("is_late", [False, True], ids=["together", "replica is late"])
def test_a_primary_that_lost_its_files_yields_to_a_replica_that_loaded_some(cluster, directives, is_late):
    primary, replica = shard(cluster, directives)
    primary.kill()
    replica.stop()
    lose_files(primary)
    primary.start()
    if is_late:
        line = "restarted without its AOF" if directives is AOF else "it does not answer"
        with cluster.detecting_failures():
            primary.wait_for_log(line)
    replica.start()
    assert_wins(cluster, replica, primary, ["first"])


def test_a_primary_that_resumed_empty_yields_to_a_replica_that_was_cut_off(cluster):
    primary, replica = shard(cluster, {})
    with replica.frozen():
        primary.kill()
        primary.start()
        with cluster.detecting_failures():
            primary.wait_for_log("it does not answer")
    assert_wins(cluster, replica, primary, ["first"])


def test_a_backup_replaces_newer_data_if_the_replica_may_not_take_over(cluster):
    primary, replica = shard(cluster, {})
    primary.run("SAVE")
    write(primary, replica, "second")
    replica.run("CONFIG", "SET", "cluster-replica-no-failover", "yes")
    primary.kill()
    primary.start()
    assert_wins(cluster, primary, replica, ["first"])


@pytest.mark.medium
@pytest.mark.parametrize("binary", [settings.CORONET, settings.REDIS], ids=["coronet", "redis"])
def test_a_replica_does_not_copy_another_node_at_its_primarys_address(cluster, binary):
    first = cluster.add(AOF)
    second = cluster.add(AOF, binary=binary)
    _, replica = cluster.start(2)
    cluster.form(3)
    write(first, replica, "b")
    second.run("SET", "c", 1)
    first.kill()
    second.kill()
    first.port, second.port = second.port, first.port
    second.start()
    replica.wait_for_log(f"answers at the address of node {first.id}")
    # Redis never suspects a node whose address it has dropped, so with it there is no majority for a failover.
    if not second.is_redis:
        with cluster.detecting_failures():
            eventually(lambda: replica.ask("GET", "b") == b"1", "the replica did not take over with its data")
    first.start()
    # A node that has come back is forgiven only after a multiple of the node time-out.
    with cluster.detecting_failures():
        cluster.settle()
    assert (first.run("KEYS", "*"), replica.run("KEYS", "*"), syncs(second)) == ([b"b"], [b"b"], (0, 0))


def test_only_the_node_itself_confirms_its_id(cluster, start):
    node = cluster.add()
    assert node.ask("REPLCONF", "primary-id", node.id) == b"OK"
    assert node.ask("REPLCONF", "primary-id", "0" * 40).startswith("WRONGNODE")
    assert regions.ask(start(), "REPLCONF", "primary-id", node.id).startswith("WRONGNODE")


def test_a_primary_that_restarts_empty_deletes_nothing_in_the_passive_region(cluster, start):
    port = free_port(run=2)
    primary, replica = cluster.start(2, {**QUIET, **regions.directives("east", {"west": port})})
    west = start(regions.directives("west", {"east": primary.port}, region_mode="passive"), port=port)
    cluster.form(1)
    eventually(lambda: primary.ask("SET", "first", 1) == b"OK", "the region is not active")
    assert_copies(primary, replica)
    eventually(lambda: regions.ask(west, "DBSIZE") == 1, "the key did not arrive")
    regions.ask(west, "CONFIG", "RESETSTAT")
    primary.kill()
    primary.start()
    eventually(lambda: replica.ask("SET", "second", 1) == b"OK", "the replica did not take over")
    eventually(lambda: regions.ask(west, "DBSIZE") == 2, "the new primary does not export")
    assert "cmdstat_del" not in west.info("commandstats")


@pytest.mark.medium
@pytest.mark.parametrize("failing", ["source", "target"])
def test_a_slot_that_moves_key_by_key_survives_a_failover(cluster, failing):
    nodes = cluster.start(4)
    cluster.form(3)
    dying, other, _, replica = nodes
    source, target = (dying, other) if failing == "source" else (other, dying)
    tag = next(source.keys())
    moved, left = f"{{{tag}}}moved", f"{{{tag}}}left"
    number = source.run("CLUSTER", "KEYSLOT", tag)
    source.run("MSET", moved, 1, left, 1)
    target.run("CLUSTER", "SETSLOT", number, "IMPORTING", source.id)
    source.run("CLUSTER", "SETSLOT", number, "MIGRATING", target.id)
    source.run("MIGRATE", *target.address, moved, 0, 30000)
    assert_copies(dying, replica)
    with cluster.detecting_failures():
        dying.kill()
        eventually(lambda: replica.myself().ranges, "the replica did not take over")
    dying.start()
    cluster.settle()
    source, target = (replica, target) if failing == "source" else (source, replica)
    assert (source.ask("GET", left), source.ask("GET", moved)) == (b"1", f"ASK {number} {target.endpoint}")
    with target.connect() as connection:
        assert connection.pipeline([("ASKING",), ("GET", moved)])[1] == b"$1\r\n1\r\n"
    admin("rebalance", other.endpoint, "--yes")
    cluster.settle()
    assert all(b"[" not in node.run("CLUSTER", "NODES") for node in nodes)
    assert cluster.ask("MGET", moved, left) == [b"1", b"1"]
