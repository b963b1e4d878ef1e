"""Each place where a node waits for its disk is held, and then made to fail. HeldPointTests.swift holds them for an hour."""

import contextlib
import os
import subprocess
from dataclasses import dataclass, field

import pytest

from support.append_log import kill
from support.cluster import eventually
from support.metrics import Port
from support.points import condition, held, reach, wait_for_condition
from support.ports import free_port
from support.replication import ask, assert_copies, fill, follow, wait_for_link, with_cores
from support.resp import ErrorReply, encode
from support.waiting import wait_for

AOF = {"appendonly": "yes"}
long = pytest.mark.long


@dataclass
class Row:
    point: str
    job: tuple
    # What `disk_stalled` says, and the condition after an error.
    stall: str | None
    failure: str | None
    writes_wait: bool = False
    directives: dict = field(default_factory=dict)


SAVE, REWRITE, WRITE = ("BGSAVE",), ("BGREWRITEAOF",), ("INCR", "job")
ROWS = {
    "snapshot slice": Row("snapshot-slice", SAVE, None, None),
    "snapshot write": Row("snapshot-write", SAVE, "write a snapshot", "save_failed"),
    "snapshot sync": Row("snapshot-sync", SAVE, "sync a snapshot", "save_failed"),
    "snapshot rename": Row("snapshot-rename", SAVE, "rename or remove a snapshot", "save_failed"),
    "rewrite slice": Row("snapshot-slice", REWRITE, None, None),
    "rewrite write": Row("snapshot-write", REWRITE, "write a snapshot", "aof_failed"),
    "rewrite rename": Row("snapshot-rename", REWRITE, "rename or remove a snapshot", "aof_failed"),
    "rewrite manifest": Row("aof-manifest", REWRITE, "replace the AOF's manifest", "aof_failed"),
    "aof write": Row("aof-write", WRITE, "write the AOF", "aof_failed", writes_wait=True),
    "aof background write": Row("aof-write", WRITE, "write the AOF", "aof_failed", True, {"aof-background-writes": "yes"}),
    "aof sync": Row("aof-sync", WRITE, "sync the AOF", "aof_failed", writes_wait=True),
}
# Each wait for `disk_stalled` takes five seconds, so the quick tier leaves most rows to the simulator.
QUICK = ["snapshot slice", "snapshot write", "rewrite manifest", "aof write", "aof sync"]


def is_idle(node):
    info = node.info("persistence")
    return info["rdb_bgsave_in_progress"] == info["aof_rewrite_in_progress"] == info["aof_rewrite_scheduled"] == "0"


def turns(node):
    return int(node.info("stats")["eventloop_cycles"])


def assert_survives_a_kill(node):
    digest = ask(node, "DEBUG", "DIGEST")
    kill(node)
    node.start()
    assert ask(node, "DEBUG", "DIGEST") == digest


@pytest.mark.quick("snapshot write-2", "aof sync-2")
@pytest.mark.parametrize("name, count", [
    pytest.param(name, count, marks=[] if name in QUICK and count == 2 else long) for name in ROWS for count in (1, 2, 8)])
def test_a_held_point_stops_only_what_depends_on_it(start, name, count):
    row = ROWS[name]
    node = start(with_cores(count, **AOF, **row.directives))
    replica = follow(start(), node)
    fill(node, 2000)
    ask(node, "MSET", "empty", "", "huge", os.urandom(3 << 20))
    assert ask(node, "WAITAOF", 1, 0, 0)[0] == 1
    with node.connect(timeout=60) as operator, node.connect(timeout=60) as writer:
        with held(node, row.point):
            operator.send(encode(*row.job))
            reach(node, row.point)
            if row.stall:
                wait_for_condition(node, "disk_stalled", row.stall, f"level={1 + row.writes_wait}")
            writer.send(encode("SET", "meanwhile", 1))
            wait_for(lambda: ask(node, "GET", "meanwhile") == ask(replica, "GET", "meanwhile") == b"1")
            assert ask(node, "GET", "empty") == b""
            if row.writes_wait:
                assert writer.read_for(0.1) == b""
            else:
                assert writer.read() == b"+OK\r\n"
                # A second job of another kind waits for the first.
                assert b"scheduled" in ask(node, *(REWRITE if row.job == SAVE else ("BGSAVE", "SCHEDULE")))
        assert operator.read()[:1] in b"+:"
        assert not row.writes_wait or writer.read() == b"+OK\r\n"
    wait_for(lambda: is_idle(node) and not condition(node, "disk_stalled"))
    info = node.info("persistence")
    assert info["rdb_last_bgsave_status"] == info["aof_last_bgrewrite_status"] == "ok"
    assert row.writes_wait or info["rdb_saves"] == "1"
    assert_copies(node, replica)
    assert_survives_a_kill(node)


@pytest.mark.parametrize("name, error", [
    pytest.param(name, error, marks=[] if (place + (error == "EIO")) % 2 else long)
    for place, name in enumerate(name for name in ROWS if ROWS[name].failure) for error in ("ENOSPC", "EIO")])
def test_a_point_that_fails_is_named_and_recovers(start, name, error):
    row = ROWS[name]
    node = start({**AOF, "save": "3600 1000000", **row.directives}, cores=2)
    fill(node, 2000)
    assert ask(node, "SAVE") == b"OK"
    saved = (node.directory / "dump.rdb").read_bytes()
    ask(node, "SET", "later", 1)
    with node.connect(timeout=60) as operator:
        with held(node, row.point, error):
            operator.send(encode(*row.job))
            wait_for_condition(node, row.failure)
            assert ask(node, "GET", "later") == b"1"
            if row.job == REWRITE:
                assert ask(node, "SET", "meanwhile", 1) == b"OK"
            else:
                wait_for(lambda: str(ask(node, "SET", "meanwhile", 1)).startswith("MISCONF"))
            wait_for(lambda: is_idle(node))
            assert (node.directory / "dump.rdb").read_bytes() == saved
        if row.point != "aof-write":
            wait_for(lambda: not isinstance(ask(node, *(SAVE if row.job == SAVE else REWRITE)), ErrorReply))
        wait_for(lambda: is_idle(node) and not condition(node, row.failure))
        operator.read()
    wait_for(lambda: ask(node, "SET", "afterwards", 1) == b"OK")
    assert not [path.name for path in node.directory.rglob("temp*")]
    assert_survives_a_kill(node)


@pytest.mark.medium
def test_writes_wait_for_a_stalled_snapshot_in_bounded_memory_until_it_is_cancelled(start):
    node = start({"rdbcompression": "no", "huge-pages": "no"}, cores=2)
    fill(node, 1500, size=100_000)
    before = node.rss()
    with held(node, "snapshot-write"), node.connect(timeout=60) as writer:
        ask(node, "BGSAVE")
        writer.send(b"".join(encode("EXPIRE", f"key:{number}", 3600) for number in range(1500)))
        wait_for_condition(node, "disk_stalled", "level=2", "so writes wait")
        assert node.rss() - before < 64 << 20
        assert ask(node, "BGSAVE", "CANCEL") == b"Background saving cancelled"
        assert set(writer.read_many(1500)) == {b":1\r\n"}
        # The job still waits for its chunks, and no core spins for it: one that did would take thousands of turns for each request.
        began = turns(node)
        for _ in range(20):
            ask(node, "PING")
        assert turns(node) - began < 2000
    wait_for(lambda: is_idle(node))
    assert ask(node, "SAVE") == b"OK"


@pytest.mark.quick("snapshot-write")
@pytest.mark.parametrize("point", ["snapshot-write", "snapshot-rename"])
def test_a_stop_waits_for_its_snapshot_unless_it_is_to_save_nothing(start, point):
    node = start({"save": "3600 1000000"}, cores=2)
    for value, release in [(1, ("DEBUG", "POINT", "RELEASE")), (2, ("SHUTDOWN", "NOSAVE"))]:
        with node.connect() as operator, node.connect() as other:
            assert other.pipeline([("SET", "key", value), ("DEBUG", "POINT", "HOLD", point)]) == [b"+OK\r\n"] * 2
            operator.send(encode("SHUTDOWN"))
            wait_for(lambda: other.ask("DEBUG", "POINT", "REACHED", point) == 1)
            assert other.ask("GET", "key") == b"%d" % value
            other.send(encode(*release))
            assert node.process.wait(30) == 0
        node.start()
        assert ask(node, "GET", "key") == b"1"


@long
@pytest.mark.parametrize("point", ["aof-write", "aof-sync"])
def test_a_stop_gives_up_on_a_stalled_aof_and_says_so(start, point):
    node = start(AOF, cores=2)
    ask(node, "DEBUG", "POINT", "HOLD", point)
    with node.connect() as writer:
        writer.send(encode("SET", "key", 1))
        reach(node, point)
    node.process.terminate()
    assert node.process.wait(60) == 1
    assert "may not be on the disk" in node.whole_log()
    node.process = None


@pytest.mark.parametrize("point, job", [("snapshot-write", SAVE), ("aof-manifest", REWRITE), ("aof-sync", WRITE)])
def test_a_primary_whose_disk_has_stalled_hands_over(start, point, job):
    node = start(AOF, cores=2)
    replica = follow(start(), node)
    fill(node, 500)
    with node.connect() as operator, held(node, point):
        operator.send(encode(*job))
        reach(node, point)
        digest = ask(node, "DEBUG", "DIGEST")
        assert ask(node, "FAILOVER") == b"OK"
        wait_for(lambda: replica.info("replication")["role"] == "master")
        assert ask(replica, "DEBUG", "DIGEST") == digest
        assert ask(replica, "SET", "afterwards", 1) == b"OK"
    assert_copies(replica, node)


@pytest.mark.parametrize("directives", [{"save": "3600 1"}, AOF], ids=["snapshot", "aof"])
def test_a_start_can_be_held_in_its_load(start, directives):
    node = start(directives, cores=2)
    fill(node, 500)
    digest = ask(node, "DEBUG", "DIGEST")
    node.stop()
    node.directives.append(("debug-hold-load", "yes"))
    node.start(wait=False)
    node.wait_for_log("Loading ")
    reach(node, "load")
    assert ask(node, "GET", "key:1").startswith("LOADING") and condition(node, "data_not_loaded")
    ask(node, "DEBUG", "POINT", "RELEASE")
    wait_for(lambda: ask(node, "DEBUG", "DIGEST") == digest and node.info("persistence")["loading"] == "0")


@pytest.mark.quick("full-sync-0-None")
@pytest.mark.parametrize("point, side, error", [
    ("full-sync", 0, None), ("snapshot-slice", 0, None), ("load", 1, None), ("load", 1, "EIO"), ("spool", 1, None)])
def test_a_full_sync_that_is_held_or_fails_leaves_the_primary_alone(start, point, side, error):
    nodes = primary, replica = start(cores=2), start(cores=2)
    fill(primary, 200, size=100_000)
    ask(replica, "SET", "old", 1)
    with held(nodes[side], point, error):
        ask(replica, "REPLICAOF", *primary.address)
        reach(nodes[side], point)
        wait_for_condition(replica, "sync_failed" if error else "primary_link_down")
        fill(primary, 100, prefix="meanwhile")
        assert point == "load" or ask(replica, "GET", "old") == b"1"
    wait_for_link(replica)
    assert_copies(primary, replica)


@pytest.mark.parametrize("error", [None, "ENOSPC", "EIO"])
def test_nodes_conf(cluster, error):
    [node] = cluster.start(1)
    cluster.form(primaries=1)
    with node.connect(timeout=60) as operator:
        with held(node, "nodes-file", error):
            operator.send(encode("CLUSTER", "SAVECONFIG"))
            wait_for_condition(node, *(("nodes_file_failed",) if error else ("disk_stalled", "level=1", "save nodes.conf")))
            assert node.ask("SET", "key", 1) == b"OK"
        assert operator.read().startswith(b"-ERR" if error else b"+OK")
    eventually(lambda: node.info("health")["health_level"] == "0", "the node does not recover")


@pytest.mark.parametrize("error", [None, "EIO"])
def test_configuration_files(start, folder, error):
    (folder / "users.acl").write_text("user default on nopass ~* &* +@all\n")
    node = start({**AOF, "aclfile": folder / "users.acl"}, cores=2)
    with node.connect(timeout=60) as operator:
        with held(node, "config-files", error):
            operator.send(encode("ACL", "SAVE"))
            reach(node, "config-files")
            assert ask(node, "SET", "key", 1) == ask(node, "SAVE") == b"OK"
            assert b"started" in ask(node, "BGREWRITEAOF")
        assert operator.read().startswith(b"-ERR" if error else b"+OK")
        assert operator.ask("ACL", "SAVE") == b"OK"


@contextlib.contextmanager
def loop_disk(folder):
    made = subprocess.run(
        "truncate -s 256M image && mkfs.ext4 -q image && mkdir disk && mount -o loop image disk",
        shell=True, cwd=folder, capture_output=True)
    if made.returncode:
        pytest.skip("a file system that can be frozen needs root and a loop device")
    try:
        yield folder / "disk"
    finally:
        subprocess.run(["fsfreeze", "--unfreeze", folder / "disk"], capture_output=True)
        subprocess.run(["umount", "--lazy", folder / "disk"], check=True)


@long
def test_background_writes_keep_a_frozen_file_system_off_the_cores(start, folder):
    with loop_disk(folder) as disk:
        node = start({**AOF, "aof-background-writes": "yes", "dir": disk}, cores=2)
        fill(node, 1000)
        subprocess.run(["fsfreeze", "--freeze", disk], check=True)
        with node.connect(timeout=60) as writer:
            writer.send(encode("SET", "meanwhile", 1))
            wait_for_condition(node, "disk_stalled", "level=2", "write the AOF")
            assert ask(node, "EXISTS", *(f"key:{number}" for number in range(1000))) == 1000
            subprocess.run(["fsfreeze", "--unfreeze", disk], check=True)
            assert writer.read() == b"+OK\r\n"
        assert_survives_a_kill(node)
        node.stop()


@pytest.mark.parametrize("method", ["fdatasync", "o_dsync"])
def test_under_always_no_reply_passes_a_held_sync(start, method):
    node = start({**AOF, "appendfsync": "always", "aof-commit-method": method})
    ask(node, "SET", "first", 1)
    with node.connect() as operator, node.connect() as writer:
        assert operator.ask("DEBUG", "POINT", "HOLD", "aof-sync") == b"OK"
        writer.send(encode("SET", "second", 1))
        assert writer.read_for(0.3) == b""
        operator.send(encode("DEBUG", "POINT", "RELEASE"))
        assert writer.read() == operator.read() == b"+OK\r\n"


def test_a_node_is_not_ready_while_shutdown_waits_for_its_snapshot(start):
    port = free_port()
    node = start({"save": "3600 1000000", "metrics-port": port})
    with node.connect() as operator, node.connect() as stopper:
        assert operator.ask("DEBUG", "POINT", "HOLD", "snapshot-write") == b"OK"
        stopper.send(encode("SHUTDOWN"))
        wait_for(lambda: Port(port).request("/readyz").text.startswith("shutting down"))
        assert operator.ask("DEBUG", "POINT", "FAIL", "snapshot-write", "EIO") == b"OK"
        assert stopper.read().startswith(b"-ERR")
        assert operator.ask("DEBUG", "POINT", "RELEASE") == b"OK"
    wait_for(lambda: Port(port).request("/readyz").text.startswith("ok"))


@pytest.mark.quick("0-crash")
@pytest.mark.parametrize("bad, how", [(0, "hand-over"), (1, "hand-over"), (0, "crash"), (1, "crash")])
def test_the_replica_with_the_good_disk_takes_over(cluster, bad, how):
    directives = {**AOF, "cluster-allow-replica-migration": "no", "repl-ping-replica-period": 3600}
    nodes = cluster.start(3, directives)
    cluster.form(primaries=3)
    primary, key = nodes[0], next(nodes[0].keys())
    replicas = cluster.start(2, directives)
    for replica in replicas:
        replica.run("CLUSTER", "MEET", *primary.address)
        eventually(lambda replica=replica: primary.id in replica.view(), "they do not meet")
        replica.run("CLUSTER", "REPLICATE", primary.id)
        wait_for_link(replica)
        wait_for(lambda replica=replica: is_idle(replica))
    cluster.settle()
    replicas.sort(key=lambda replica: replica.id)
    assert all(replica.myself().primary == primary.id for replica in replicas)
    with held(replicas[bad], "aof-write"):
        assert primary.run("SET", key, 1) == b"OK"
        wait_for_condition(replicas[bad], "disk_stalled")
        assert "disk has stalled" in replicas[bad].ask("CLUSTER", "FAILOVER")
        if how == "crash":
            primary.kill()
        else:
            primary.run("CONFIG", "SET", "shutdown-on-sigterm", "failover")
            primary.stop()
        with cluster.detecting_failures() if how == "crash" else contextlib.nullcontext():
            eventually(lambda: any(replica.myself().primary is None for replica in replicas), "no replica takes over")
        assert replicas[bad].myself().primary is not None
        eventually(lambda: replicas[1 - bad].ask("INCR", key) == 2, "the new primary takes no write")
