"""A replica is syncing until it has caught up, for all that ask. What it lacks is not lost, and its spool harms nobody."""

import contextlib
import os
import signal
import subprocess

import pytest

from support import peers, settings
from support.append_log import kill
from support.cluster import admin, eventually
from support.metrics import Port
from support.points import condition, held, reach, wait_for_condition
from support.ports import free_port
from support.replication import ask, assert_copies, fill, follow, syncs, wait_for_link, with_cores
from support.waiting import wait_for

MIB = 1 << 20
SAVES = {"save": "3600 1000000"}


def state(primary):
    return dict(part.split("=") for part in primary.info("replication").get("slave0", "state=").split(","))["state"]


@contextlib.contextmanager
def catching_up(primary, replica, begin, key="late"):
    """The replica has loaded its snapshot, and has not applied the write of `key` that came after it."""
    with held(replica, "replica-apply"):
        with held(primary, "full-sync"):
            begin()
            reach(primary, "full-sync")
            assert ask(primary, "SET", key, 1) == b"OK"
        wait_for(lambda: replica.info("replication").get("master_sync_catching_up") == "1", seconds=60)
        yield


@pytest.mark.parametrize("counts, is_chained", [((1, 1), False), ((2, 2), False), ((8, 2), False), ((2, 1), True), ((2, 2), True)])
def test_a_replica_is_syncing_until_it_has_caught_up(start, counts, is_chained):
    port = free_port()
    primary = start(with_cores(counts[0]))
    replica = start(with_cores(counts[1], **{"replica-serve-stale-data": "no", "metrics-port": port}))
    source = follow(start(cores=2), primary) if is_chained else primary
    fill(primary, 100)
    with held(replica, "replica-apply"):
        with held(source, "full-sync"):
            ask(replica, "REPLICAOF", *source.address)
            reach(source, "full-sync")
            ask(primary, "SET", "late", 1)
            wait_for(lambda: ask(source, "GET", "late"))
        wait_for(lambda: replica.info("replication").get("master_sync_catching_up") == "1")
        info = replica.info("replication")
        assert (info["master_link_status"], info["master_sync_in_progress"], ask(replica, "ROLE")[3]) == ("down", "1", b"sync")
        assert ask(replica, "GET", "key:1").startswith("MASTERDOWN")
        assert "catching up" in condition(replica, "primary_link_down")
        wait_for(lambda: Port(port).request("/readyz").text.startswith("syncing"))
        assert state(source) == "catch_up"
        if not is_chained:
            assert ask(primary, "ROLE")[2] == []
            assert "not online" in ask(primary, "FAILOVER", "TO", *replica.address)
            ask(primary, "CONFIG", "SET", "min-replicas-to-write", 1)
            assert ask(primary, "SET", "refused", 1).startswith("NOREPLICAS")
    wait_for_link(replica)
    assert state(source) == "online" and ask(replica, "GET", "late") == b"1"
    wait_for(lambda: ask(primary, "SET", "accepted", 1) == b"OK")
    assert_copies(primary, replica)
    assert syncs(source) == (1, 0)


def test_a_replica_that_resumes_is_syncing_until_it_has_caught_up(start, cores):
    primary = start({"repl-ping-replica-period": 3600}, cores=cores)
    replica = follow(start({"replica-serve-stale-data": "no"}, cores=cores), primary)
    ask(replica, "CONFIG", "SET", "masterauth", "wrong")
    ask(primary, "CLIENT", "KILL", "TYPE", "replica")
    wait_for_link(replica, "down")
    ask(primary, "SET", "missed", 1)
    with held(replica, "replica-apply"):
        ask(replica, "CONFIG", "SET", "masterauth", "")
        wait_for(lambda: replica.info("replication").get("master_sync_catching_up") == "1")
        assert state(primary) == "catch_up" and ask(replica, "GET", "missed").startswith("MASTERDOWN")
        wait_for_condition(primary, "replica_lagging")
    wait_for_link(replica)
    assert (ask(replica, "GET", "missed"), syncs(primary)) == (b"1", (1, 1))


@pytest.mark.parametrize("program", [lambda: settings.REDIS, pytest.param(peers.valkey9, marks=pytest.mark.long)], ids=["redis", "valkey"])
def test_the_primary_knows_that_another_server_has_not_caught_up(start, program):
    primary, replica = start(cores=2), start(binary=program())
    with replica.connect() as operator:
        with held(primary, "full-sync"):
            assert operator.ask("REPLICAOF", *primary.address) == b"OK"
            reach(primary, "full-sync")
            ask(primary, "SET", "late", 1)
            replica.process.send_signal(signal.SIGSTOP)
        try:
            wait_for(lambda: state(primary) == "catch_up")
        finally:
            replica.process.send_signal(signal.SIGCONT)
        wait_for(lambda: state(primary) == "online")
        assert operator.ask("GET", "late") == b"1"


def test_a_sync_that_does_not_gain_on_the_writes_ends(start):
    primary, replica = start(cores=2), start(cores=2)
    with catching_up(primary, replica, lambda: ask(replica, "REPLICAOF", *primary.address)):
        ask(primary, "CONFIG", "SET", "repl-timeout", 4)
        wait_for_condition(primary, "sync_failed", "has not gained on the writes")
    ask(primary, "CONFIG", "SET", "repl-timeout", 60)
    wait_for_link(replica)
    wait_for(lambda: not condition(primary, "sync_failed"))
    assert_copies(primary, replica)


def shard_of_three(cluster, directives):
    """A primary, and a member that is to become its replica."""
    primary, _, _, replica = cluster.start(4, directives)
    spare = cluster.nodes.pop()
    cluster.form(primaries=3)
    cluster.nodes.append(spare)
    for node in cluster.nodes[:3]:
        replica.run("CLUSTER", "MEET", *node.address)
    eventually(lambda: all(replica.id in node.view() and node.id in replica.view() for node in cluster.nodes[:3]), "they do not meet")
    cluster.settle()
    return primary, replica


def has_failed(node, observer):
    return "fail" in observer.view()[node.id].flags


def health_in_shards(observer, node):
    for shard in observer.run("CLUSTER", "SHARDS"):
        for member in shard[3]:
            fields = dict(zip(member[::2], member[1::2], strict=True))
            if fields[b"id"].decode() == node.id:
                return fields[b"health"].decode()
    return None


def test_a_cluster_neither_uses_nor_hands_over_to_a_replica_that_is_catching_up(cluster, folder):
    primary, replica = shard_of_three(cluster, {**SAVES, "cluster-saved-writes-timeout": -1})
    key = next(primary.keys())
    with catching_up(primary, replica, lambda: replica.run("CLUSTER", "REPLICATE", primary.id), key):
        eventually(lambda: all(health_in_shards(node, replica) == "loading" for node in cluster.nodes), "it is not loading")
        assert "is catching up" in admin("status", primary.endpoint)
        assert replica.endpoint not in admin("backup", primary.endpoint, folder / "backup")
        assert "ERR" in primary.ask("SHUTDOWN", "SAFE", "FAILOVER")
        primary.stop()
        with cluster.detecting_failures():
            eventually(lambda: has_failed(primary, replica), "the primary has not failed")
    primary.start()
    cluster.settle()
    # Either may be the primary now: a replica applies what its closed link has brought.
    assert cluster.ask("GET", key) == b"1"


def test_a_replica_that_is_catching_up_beats_a_primary_that_restarts_empty(cluster):
    primary, replica = shard_of_three(cluster, {})
    keys = primary.keys()
    early = next(keys)
    primary.run("SET", early, 1)
    with catching_up(primary, replica, lambda: replica.run("CLUSTER", "REPLICATE", primary.id), next(keys)):
        primary.kill()
    primary.start()
    eventually(lambda: replica.myself().primary is None, "the replica does not take over")
    cluster.settle()
    assert replica.run("GET", early) == b"1"


@pytest.mark.quick("directives0-restart")
@pytest.mark.parametrize("directives, choice", [
    (SAVES, "restart"), ({"appendonly": "yes"}, "restart"), (SAVES, "force"), ({}, "nothing saved"),
    ({**SAVES, "cluster-replica-validity-factor": 0}, "always fail over"),
    pytest.param(SAVES, "redis", marks=pytest.mark.long),
])
def test_saved_writes_that_no_replica_has_win_unless_the_operator_chooses_otherwise(cluster, directives, choice):
    if choice != "redis":
        directives = {**directives, "cluster-saved-writes-timeout": -1}
    primary = cluster.start(3, directives)[0]
    replica = cluster.add(directives, binary=settings.REDIS if choice == "redis" else None)
    cluster.form(primaries=3)
    key = next(primary.keys())
    assert primary.run("SET", key, "old") and primary.run("WAIT", 1, 30_000) == 1
    replica.run("CONFIG", "SET", "masterauth", "wrong")
    primary.run("CLIENT", "KILL", "TYPE", "replica")
    wait_for_link(replica, "down")
    primary.run("SET", key, "new")
    primary.stop()
    replica.run("CONFIG", "SET", "masterauth", "")
    with cluster.detecting_failures():
        if choice == "redis":
            replica.wait_for_log("Failover attempt expired")
        elif choice in ("restart", "force"):
            wait_for_condition(replica, "failover_withheld", "level=2")
        if choice == "force":
            replica.run("CLUSTER", "FAILOVER", "FORCE")
        is_kept = choice in ("restart", "redis")
        if not is_kept:
            eventually(lambda: replica.myself().primary is None, "the replica does not take over")
        primary.start()
    cluster.settle()
    assert cluster.ask("GET", key) == (b"new" if is_kept else b"old")
    if choice == "restart":
        # The next failure is an ordinary one.
        with cluster.detecting_failures():
            primary.kill()
            eventually(lambda: replica.myself().primary is None, "the replica does not take over")
        cluster.settle()
        assert replica.run("GET", key) == b"new"


@contextlib.contextmanager
def small_disk(folder, megabytes):
    if subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={megabytes}m", "tmpfs", folder], capture_output=True).returncode:
        pytest.skip("mounting a small disk needs root")
    try:
        yield folder
    finally:
        subprocess.run(["umount", "--lazy", folder], check=True)


@pytest.mark.quick("save points")
@pytest.mark.parametrize("directives, megabytes, rounds", [
    (SAVES, 64, 1), ({}, 64, 1), ({"appendonly": "yes", "auto-aof-rewrite-percentage": 0}, 220, 3),
], ids=["save points", "pure cache", "aof"])
def test_spools_leave_room_for_a_snapshot_and_the_aof(start, folder, directives, megabytes, rounds):
    """The data takes 40 MB, and so does each round of writes. The two spools would take as much each."""
    with small_disk(folder, megabytes) as disk:
        primary, replicas = start({**directives, "dir": disk}, cores=2), [start(), start()]
        fill(primary, 400, size=100_000)
        with contextlib.ExitStack() as stack:
            for replica in replicas:
                stack.enter_context(held(replica, "replica-apply"))
                with held(primary, "full-sync"):
                    ask(replica, "REPLICAOF", *primary.address)
                    reach(primary, "full-sync")
                    ask(primary, "SET", "late", 1)
                wait_for(lambda replica=replica: replica.info("replication").get("master_sync_catching_up") == "1")
            for number in range(400 * rounds):
                assert ask(primary, "SET", f"key:{number % 400}", os.urandom(100_000)) == b"OK"
            assert ask(primary, "SAVE") == ask(primary, "SET", "afterwards", 1) == b"OK"
        assert_copies(primary, *replicas)
        kill(primary)


@pytest.mark.medium
@pytest.mark.each_value_once("*-None")
@pytest.mark.parametrize("error", [None, "ENOSPC", "EIO"])
@pytest.mark.parametrize("shape", ["many keys", "a large key"])
def test_clients_never_wait_for_a_spool(start, error, shape):
    primary = start({"client-output-buffer-limit": "replica 32mb 0 0", "rdbcompression": "no", "huge-pages": "no"}, cores=2)
    replica = start(cores=2)
    fill(primary, 1500, size=100_000)
    if shape == "a large key":
        with primary.connect() as connection:
            connection.pipeline([("RPUSH", "large", bytes(100_000))] * 600)
    before = primary.rss()
    with held(primary, "spool", error):
        with held(primary, "full-sync"), primary.connect(timeout=30) as writer:
            ask(replica, "REPLICAOF", *primary.address)
            reach(primary, "full-sync")
            writer.ask("EXPIRE", "large", 3600)
            for first in range(0, 1500, 100):
                writer.pipeline([("EXPIRE", f"key:{number}", 3600) for number in range(first, first + 100)])
            wait_for_condition(primary, "sync_failed", "cannot be spooled" if error else "slower than the writes")
        # Without writes, a sync needs no spool.
        assert_copies(primary, replica)
        assert int(primary.info("memory")["mem_total_replication_buffers"]) < 8 * MIB
        assert primary.rss() - before < 160 * MIB


@pytest.mark.medium
def test_a_replica_with_an_aof_holds_its_backlog_once(start, cores):
    backlog = {"repl-backlog-size": "32mb"}
    primary = start(backlog, cores=cores)
    replica = follow(start({**backlog, "appendonly": "yes"}, cores=cores), primary)
    sibling = follow(start(backlog, cores=cores), primary)
    wait_for(lambda: replica.info("persistence")["aof_rewrites"] == "1")
    fill(primary, 20_000, size=1000)
    assert_copies(primary, sibling)
    ask(sibling, "REPLICAOF", "127.0.0.1", free_port())
    fill(primary, 28_000, size=1000, prefix="missed")
    assert_copies(primary, replica)
    info = replica.info()
    assert int(info["repl_backlog_histlen"]) >= 32 * MIB and int(info["mem_total_replication_buffers"]) < 40 * MIB
    ask(replica, "REPLICAOF", "NO", "ONE")
    follow(sibling, replica)
    assert_copies(replica, sibling)
    assert syncs(replica) == (0, 1)
