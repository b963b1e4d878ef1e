"""`coronet cluster backup` and `restore`."""

import contextlib
import hashlib
import itertools
import shutil
import signal
import subprocess
from pathlib import Path

import pytest
from support import peers, settings
from support.awkward import Awkward
from support.cluster import Cluster, admin, admin_running, eventually
from support.digest import NOT_IN_REDIS, assert_same, digest
from support.points import held, reach
from support.resharding import check, fill, outcome
from support.routing import Client, Router
from support.slots import slot
from support.tls import TLSNode, identity

STEADY = {"cluster-node-timeout": 600_000}
# Its collections travel in pieces, and take more than one slice.
DATA = Awkward(large_bytes=600 << 10, string_bytes=300 << 10, small_keys=200)


@contextlib.contextmanager
def formed(primaries, replicas=0, directives=None, **options):
    with Cluster() as cluster:
        cluster.start(primaries + replicas, {**STEADY, **(directives or {})}, **options)
        yield cluster.form(primaries)


def restore(cluster, backup, *options, status=0):
    return admin("restore", cluster.endpoints[0], backup, "--yes", *options, status=status)


def names(backup):
    return sorted(path.name for path in backup.iterdir())


@contextlib.contextmanager
def held_backup(cluster, source, backup):
    """A backup whose download from `source` waits behind a held one until `release()`, which returns the output."""
    source.run("DEBUG", "POINT", "HOLD", "snapshot-slice")
    ahead = source.connect()
    ahead.ask("REPLCONF", "capa", "eof", "rdb-only", 1)
    ahead.send(b"SYNC\r\n")
    reach(source, "snapshot-slice")
    with ahead, admin_running("backup", cluster.endpoints[0], backup) as process:
        eventually(lambda: source.info("stats")["sync_full"] == "2", "the backup did not ask for a snapshot")

        def release(status=0):
            ahead.socket.close()
            if source.is_alive():
                source.run("DEBUG", "POINT", "RELEASE")
            output = process.communicate(timeout=150)[0]
            assert process.returncode == status, output
            return output

        yield process, release


@pytest.mark.parametrize("data", [DATA, pytest.param(Awkward(large_bytes=20 << 20, small_keys=50_000), marks=pytest.mark.long)],
                         ids=["small", "large"])
def test_everything_reaches_a_cluster_of_another_size(folder, data):
    backup = folder / "backup"
    with formed(2, replicas=1) as old, formed(3, replicas=1, directives={"proto-max-bulk-len": "1mb"}) as new:
        data.fill(*old.nodes[:2])
        output = admin("backup", old.endpoints[1], backup)
        assert f"replica {old.nodes[2]}" in output and f"primary {old.nodes[1]}" in output
        assert names(backup) == ["manifest", "shard-1.rdb", "shard-2.rdb"]
        for file in backup.glob("*.rdb"):
            assert hashlib.sha256(file.read_bytes()).hexdigest() in (backup / "manifest").read_text()
            assert file.stat().st_mode & 0o077 == 0
        assert "holds a backup already" in admin("backup", old.endpoints[0], backup, status=1)

        expected = digest(*old.nodes[:2])
        assert f"Restored {sum(node.run('DBSIZE') for node in old.nodes[:2])} keys" in restore(new, backup)
        assert_same(expected, digest(*new.nodes[:3]))
        assert new.nodes[3].run("DBSIZE") == new.nodes[0].run("DBSIZE")
        assert all(node.run("FUNCTION", "LIST") for node in new.nodes)
    for file in backup.glob("*.rdb"):
        subprocess.run([Path(peers.redis8()).with_name("redis-check-rdb"), file], check=True, stdout=subprocess.DEVNULL, timeout=120)


@pytest.mark.long
def test_to_and_from_redis(folder):
    data = Awkward(large_bytes=1 << 20, string_bytes=1 << 20, small_keys=200, field_ttls=False)
    with formed(2, replicas=1, binary=settings.REDIS) as theirs, formed(1) as ours:
        data.fill(*theirs.nodes[:2])
        expected = digest(*theirs.nodes[:2])
        admin("backup", theirs.endpoints[0], folder / "theirs")
        restore(ours, folder / "theirs")
        assert_same(expected, digest(*ours.nodes), ignore=NOT_IN_REDIS)
        admin("backup", ours.endpoints[0], folder / "ours")
        restore(theirs, folder / "ours", "--replace")
        assert_same(expected, digest(*theirs.nodes[:2]), ignore=NOT_IN_REDIS)


def test_tags_and_expiry_survive_and_slices_end_anywhere(folder):
    with formed(1) as old, formed(2) as new:
        with Client(old.nodes[0]) as client:
            for key, value in (("small", "v"), ("other", "v"), ("large", "v" * 300_000)):
                client.run("TAG.SET", key, value, "EX", 9000, "TAGS", "all", key)
            client.run("TAG.SET", "invalid", "v", "TAGS", "gone")
            client.run("TAG.INVALIDATE", "gone")
            # One piece of the file each, so that a last slice has a single short element.
            for count in range(30, 35):
                client.run("RPUSH", f"list:{count}", *[b"%09000d" % number for number in range(count)], "end")
            client.run("HSET", "fields", *itertools.chain(*((number, "v" * 1000) for number in range(200))))
            # The restore goes by its own clock, so these reach the file although their time has passed.
            client.run("DEBUG", "SET-ACTIVE-EXPIRE", 0)
            client.run("HPEXPIRE", "fields", 1, "FIELDS", 200, *range(200))
            client.run("SET", "brief", "v", "PX", 1)
        admin("backup", old.endpoints[0], folder / "backup")
        saved = (folder / "backup/shard-1.rdb").read_bytes()
        assert b"brief" in saved and b"fields" in saved
        old.nodes[0].ask("DEBUG", "SET-ACTIVE-EXPIRE", 1)
        eventually(lambda: not old.ask("GET", "brief") and not old.ask("EXISTS", "fields"), "nothing expires")
        restore(new, folder / "backup")
        assert_same(digest(*old.nodes), digest(*new.nodes))
        with Router(new.nodes) as router:
            def left():
                return [key for key in (b"small", b"other", b"large", b"invalid") if router.owner(key).run("EXISTS", key)]

            assert left() == [b"small", b"other", b"large"]
            new.nodes[0].run("TAG.INVALIDATE", "small")
            assert left() == [b"other", b"large"]
            new.nodes[0].run("TAG.INVALIDATE", "all")
            assert left() == []


@pytest.mark.medium
def test_a_bad_backup_or_a_used_cluster_changes_nothing(folder):
    good, bad = folder / "good", folder / "bad"

    def edit(name, change):
        return lambda: (bad / name).write_bytes(change((bad / name).read_bytes()))

    def resealed(old, new):
        def change(text):
            body = text[:text.rindex(b"sha256 ")].replace(old, new)
            return body + b"sha256 %s\n" % hashlib.sha256(body).hexdigest().encode()
        return edit("manifest", change)

    with formed(2) as cluster:
        data = fill(cluster.nodes, 100)
        library = "#!lua name=shop\nredis.register_function('f', function() return %d end)"
        for node in cluster.nodes:
            node.run("FUNCTION", "LOAD", library % 1)
        admin("backup", cluster.endpoints[0], good)
        for damage, message in [
            (lambda: (bad / "manifest").unlink(), "holds no complete backup"),
            (lambda: (bad / "shard-2.rdb").unlink(), "shard-2.rdb: No such file"),
            (edit("shard-2.rdb", lambda data: data[:-1]), "the manifest says"),
            (edit("shard-2.rdb", lambda data: data[:-20] + bytes([data[-20] ^ 1]) + data[-19:]), "shard-2.rdb cannot be loaded"),
            (edit("shard-2.rdb", lambda data: data[:-8] + bytes(8)), "SHA-256"),
            (edit("manifest", lambda text: text.replace(b"created 1", b"created 2")), "checksum is wrong"),
            (edit("manifest", lambda _: b"\xff\x00"), "not the manifest"),
            (resealed(b"coronet-backup 1", b"coronet-backup 2"), "version 2"),
            (resealed(b"slots 0-", b"slots 1-"), "leave out slots"),
            (resealed(b"shard shard-1", b"shard ../good/shard-1"), "malformed"),
        ]:
            shutil.rmtree(bad, ignore_errors=True)
            shutil.copytree(good, bad)
            damage()
            assert message in restore(cluster, bad, "--replace", status=1)
        assert "--replace deletes" in restore(cluster, good, status=1)
        assert "Delete all data of the cluster (100 keys)" in restore(cluster, good, "--replace", "--dry-run")
        check(cluster.nodes, data)

        cluster.ask("SET", "later", 1)
        restore(cluster, good, "--replace")
        check(cluster.nodes, data)

        for node in cluster.nodes:
            node.run("FLUSHALL")
        cluster.nodes[0].run("FUNCTION", "LOAD", "REPLACE", library % 2)
        assert "other code for function library shop" in restore(cluster, good, status=1)
        cluster.nodes[0].run("CONFIG", "SET", "maxmemory", 1)
        output = restore(cluster, good, "--replace", status=1)
        assert "will evict keys or refuse them" in output and "OOM" in output and "again with --replace" in output


def test_a_full_cluster_is_replaced_if_it_has_the_functions_and_else_keeps_its_keys(folder):
    library = "#!lua name=shop\nredis.register_function('f', function() return %d end)"
    with formed(1, cores=1) as cluster:
        [node] = cluster.nodes

        def overfill():
            node.run("SETRANGE", "large", 64 << 20, "x")
            node.run("CONFIG", "SET", "maxmemory", "32mb")

        data = fill(cluster.nodes, 100)
        node.run("FUNCTION", "LOAD", library % 1)
        admin("backup", node.endpoint, folder)
        overfill()
        restore(cluster, folder, "--replace")
        check(cluster.nodes, data)
        node.run("CONFIG", "SET", "maxmemory", 0)
        node.run("FUNCTION", "LOAD", "REPLACE", library % 2)
        overfill()
        assert "run FLUSHALL there first" in restore(cluster, folder, "--replace", status=1)
        assert node.run("DBSIZE") == 101


def test_slots_that_move_meanwhile_start_the_backup_again(folder):
    with formed(2, cores=1) as cluster:
        first, second = sorted(cluster.nodes, key=lambda node: node.port)
        data = fill(cluster.nodes, 1000)
        moved = slot(next(key for key in data if slot(key) in second.myself().slots))
        with held_backup(cluster, first, folder) as (_, release):
            assert "another backup is being written" in admin("backup", first.endpoint, folder, status=1)
            # Neither the first file nor the second would have its keys.
            second.run("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", moved, moved, "NODE", first.id)
            assert outcome(second)["state"] == "success"
            assert f"Starting again, because the slots of {first} have changed" in release()
        restore(cluster, folder, "--replace")
        check(cluster.nodes, data)


@pytest.mark.medium
@pytest.mark.parametrize("event", ["failover", "lost replica"])
def test_a_backup_outlasts_a_change_of_its_shard(folder, event):
    with formed(1, replicas=1, cores=1) as cluster:
        primary, replica = cluster.nodes
        data = fill([primary], 500)
        with held_backup(cluster, replica, folder) as (_, release):
            if event == "failover":
                # The tool turns to the primary at once, and would get a valid backup before that hears of the takeover.
                with held(primary, "snapshot-slice"):
                    replica.run("CLUSTER", "FAILOVER", "TAKEOVER")
                    eventually(lambda: primary.myself().primary, "no failover")
                assert f"{primary} has failed over" in release()
                cluster.settle()
            else:
                replica.kill()
                assert "Trying another node" in release()
        restore(cluster, folder, "--replace")
        check(cluster.live, data)


@pytest.mark.medium
def test_an_interrupted_backup_is_no_backup_and_an_open_slot_is_waited_for(folder):
    with formed(2, cores=1) as cluster:
        first, second = cluster.nodes
        data = fill(cluster.nodes, 1000)
        with held_backup(cluster, second, folder) as (process, release):
            process.send_signal(signal.SIGINT)
            assert "Interrupted" in release(status=-signal.SIGINT)
        assert names(folder) and all(name.endswith(".partial") for name in names(folder))
        assert "holds no complete backup" in restore(cluster, folder, "--replace", status=1)

        first.run("CLUSTER", "SETSLOT", 0, "MIGRATING", second.id)
        assert "slots are moving" in admin("backup", first.endpoint, folder, "--timeout", 1, status=1)
        assert names(folder) == []
        first.run("CLUSTER", "SETSLOT", 0, "STABLE")
        admin("backup", first.endpoint, folder)
        restore(cluster, folder, "--replace")
        check(cluster.nodes, data)


def test_a_full_disk_leaves_nothing_behind(folder):
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=16k", "tmpfs", folder], capture_output=True).returncode:
        pytest.skip("mounting a small file system takes root")
    try:
        with formed(1, directives={"rdbcompression": "no"}) as cluster:
            fill(cluster.nodes, 1000)
            assert "No space left" in admin("backup", cluster.endpoints[0], folder, status=1)
        assert names(folder) == []
    finally:
        subprocess.run(["umount", "-l", folder], check=True)


@pytest.mark.medium
def test_over_tls_with_the_documented_permissions(cluster, folder):
    cluster.nodes.append(node := TLSNode(STEADY).start())
    cluster.form(primaries=1)
    data = fill([node], 50)
    rules = (settings.ROOT / "docs/backup.md").read_text().partition("The backup's user needs `")[2].partition("`")[0].split()
    node.run("ACL", "SETUSER", "backup", "on", ">pw", *rules, "-sync")
    backup = ("backup", node.endpoint, folder, "--user", "backup", "--password", "pw", *identity().flags)
    assert "NOPERM" in admin(*backup, status=1)
    node.run("ACL", "SETUSER", "backup", "+sync")
    admin(*backup)
    node.run("FLUSHALL")
    restore(cluster, folder, *identity().flags)
    check([node], data)
