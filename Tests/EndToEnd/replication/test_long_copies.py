"""A copy that takes longer than the output limit bridges: it finishes at the first attempt, in bounded memory, or says why not."""

import contextlib
import random
from pathlib import Path

import pytest

from support import peers, released, settings
from support.cluster import admin, eventually
from support.relay import Relay
from support.replication import ask, assert_copies, fill, follow, position, syncs, under_load, wait_for_link, with_cores, write_mix
from support.resp import encode
from support.waiting import wait_for

MIB = 1 << 20
LIMITED = {"client-output-buffer-limit": "replica 32mb 0 0", "rdbcompression": "no", "huge-pages": "no"}
KEYS, SIZE = 400, 100_000
long = pytest.mark.long


def replica_line(primary, number=0):
    return dict(part.split("=") for part in primary.info("replication").get(f"slave{number}", "state=").split(","))


def overwrite(primary, times=3):
    """Each time, 40 MB of writes."""
    for _ in range(times):
        fill(primary, KEYS, size=SIZE)


def overwrite_at_disk_speed(primary, spooling=None):
    """120 MB of writes that never outrun the spools of a node, which would drop its replica."""
    noise = random.Random(1).randbytes
    with primary.connect(timeout=60) as client:
        for first in list(range(0, KEYS, 50)) * 3:
            client.pipeline([("SET", f"key:{number}", noise(SIZE)) for number in range(first, first + 50)])
            wait_for(lambda: int((spooling or primary).info()["mem_total_replication_buffers"]) < 26 * MIB, "the spools did not keep up")


@contextlib.contextmanager
def held_sync(source, replica):
    with Relay(source, budget=MIB) as relay:
        ask(replica, "REPLICAOF", "127.0.0.1", relay.port)
        wait_for(lambda: relay.budget <= 0)
        yield relay


@pytest.mark.medium
@pytest.mark.parametrize("primary_cores, kind", [
    (1, "1 core"), (8, "2 cores"), (2, "with data"), (2, "redis7"), pytest.param(2, "2 cores", marks=long),
    pytest.param(2, "redis8", marks=long), pytest.param(2, "valkey9", marks=long), pytest.param(2, "released", marks=long),
])
def test_writes_beyond_the_limit_wait_on_the_disk(start, primary_cores, kind):
    primary = start(with_cores(primary_cores, **LIMITED))
    programs = {"redis7": lambda: settings.REDIS, "redis8": peers.redis8, "valkey9": peers.valkey9, "released": released.program}
    replica = start(binary=programs[kind]() if kind in programs else None, cores=1 if kind == "1 core" else 2)
    if kind == "with data":
        fill(replica, 10, prefix="old")
    overwrite(primary, 1)
    with held_sync(primary, replica) as relay:
        overwrite_at_disk_speed(primary)
        write_mix(primary, count=50)
        ask(primary, "SET", "huge", bytes(40 * MIB))
        wait_for(lambda: int(replica_line(primary)["spool_bytes"]) > 144 * MIB)
        # It includes what the spools have yet to write.
        wait_for(lambda: int(primary.info()["mem_total_replication_buffers"]) < 32 * MIB)
        assert [path.name for path in primary.directory.iterdir()] == ["log"]
        with under_load(primary):
            relay.release()
            wait_for_link(replica)
            wait_for(lambda: "spool_bytes" not in replica_line(primary))
        assert_copies(primary, replica)
        assert syncs(primary) == (1, 0)


@pytest.mark.medium
def test_a_replica_spools_for_two_replicas_of_its_own(start):
    primary = start(cores=2)
    middle = follow(start(LIMITED, cores=2), primary)
    first, second = start(cores=2), start()
    overwrite(primary, 1)
    assert_copies(primary, middle)
    with held_sync(middle, first) as relay:
        ask(second, "REPLICAOF", *middle.address)
        overwrite_at_disk_speed(primary, spooling=middle)
        relay.release()
        assert_copies(primary, middle, first, second)
        assert syncs(middle) == (2, 0)


def test_a_link_that_breaks_frees_the_spool_and_keeps_the_replicas_data(start):
    primary, replica = start(LIMITED, cores=2), start(cores=2)
    fill(replica, 10, prefix="old")
    overwrite(primary, 1)

    def spools():
        files = list(Path(f"/proc/{primary.process.pid}/fd").iterdir())
        with contextlib.suppress(FileNotFoundError):
            return sum(".sync.rdb" in str(file.readlink()) for file in files)

    with held_sync(primary, replica):
        overwrite_at_disk_speed(primary)
        wait_for(spools)
        ask(replica, "REPLICAOF", "NO", "ONE")
    wait_for(lambda: spools() == 0)
    assert ask(replica, "DBSIZE") == 10


def test_a_stop_names_a_replica_that_lacks_writes(start):
    primary, replica = start({**LIMITED, "shutdown-timeout": 1}), start()
    overwrite(primary, 1)
    with held_sync(primary, replica):
        primary.stop()
    assert "has not finished its full sync" in primary.whole_log()


def without_a_disk(start, folder, directives):
    (folder / "gone").mkdir()
    node = start({**directives, "dir": folder / "gone"}, cores=2)
    (folder / "gone").rmdir()
    return node


@pytest.mark.medium
def test_a_sync_without_a_disk_says_why_it_failed(start, folder):
    primary, replica = without_a_disk(start, folder, LIMITED), start(cores=2)
    overwrite(primary, 1)
    with held_sync(primary, replica) as relay:
        overwrite(primary, 2)
        primary.wait_for_log("cannot be spooled in dir")
        assert "cannot be spooled in dir" in primary.info("health")["condition_sync_failed"]
        relay.release()
        assert_copies(primary, replica)
        wait_for(lambda: "condition_sync_failed" not in primary.info("health"))


@contextlib.contextmanager
def stalled_backup(node):
    with node.connect(receive_buffer=65536, timeout=60) as reader:
        reader.ask("REPLCONF", "capa", "eof", "rdb-only", 1)
        reader.send(encode("SYNC"))
        wait_for(lambda: replica_line(node)["state"] == "send_bulk")
        yield reader


def touch_all(node, count):
    """No faster than the disk takes the old values: writes do not wait for it."""
    with node.connect(timeout=60) as connection:
        for first in range(0, count, 100):
            connection.pipeline([("EXPIRE", f"key:{number}", 3600) for number in range(first, first + 100)])
            wait_for(lambda: int(node.info("memory")["mem_total_replication_buffers"]) < 8 * MIB, every=0.005)


@pytest.mark.medium
def test_old_values_for_a_slow_backup_wait_on_the_disk(start, cores):
    node = start(LIMITED, cores=cores)
    fill(node, 2500, size=SIZE)
    digest, before = ask(node, "DEBUG", "DIGEST"), node.rss()
    node.forget_peak()
    with stalled_backup(node) as reader:
        touch_all(node, 2500)
        assert node.peak_rss() - before < (48 + 22 * cores) * MIB
        received = b"".join(iter(lambda: reader.socket.recv(MIB), b"")).lstrip(b"\n")
    copy = start()
    copy.stop()
    (copy.directory / "dump.rdb").write_bytes(received[47:-40])
    copy.start()
    wait_for(lambda: ask(copy, "DEBUG", "DIGEST") == digest)


@pytest.mark.medium
def test_a_slow_backup_without_a_disk_is_dropped_and_writes_go_on(start, folder):
    node = without_a_disk(start, folder, LIMITED)
    fill(node, 1500, size=SIZE)
    with stalled_backup(node), node.connect(timeout=60) as connection:
        connection.pipeline([("EXPIRE", f"key:{number}", 3600) for number in range(1500)])
        node.wait_for_log("the snapshot cannot be spooled")


def test_cluster_status_shows_the_progress(cluster):
    primary, replica = cluster.start(2, LIMITED)
    cluster.form(primaries=1)
    overwrite(primary, 1)
    assert "Full sync" not in admin("status", primary.endpoint)
    with primary.connect(receive_buffer=65536) as stalled:
        replica.kill()
        wait_for(lambda: not replica_line(primary)["state"])
        stalled.ask("REPLCONF", "listening-port", replica.port, "capa", "eof")
        stalled.send(encode("PSYNC", "?", -1))
        eventually(lambda: replica_line(primary)["state"] == "send_bulk", "no full sync begins")
        report = admin("status", primary.endpoint)
    assert f"Full sync: {replica.endpoint} is receiving the snapshot" in report
    assert "% of 400 keys" in report


def test_a_link_survives_a_relay_that_closes_idle_connections(start):
    primary, replica = start(with_cores(4, **{"repl-ping-replica-period": 1})), start(with_cores(4))
    with Relay(primary, idle_seconds=4) as relay:
        ask(replica, "REPLICAOF", "127.0.0.1", relay.port)
        wait_for(lambda: replica.info().get("master_connection_bytes", "").count("/") == 3)
        ping, began = len(encode("PING")), int(position(replica)[1])
        wait_for(lambda: int(position(replica)[1]) >= began + 6 * ping)
        assert (relay.idle_closes, syncs(primary)) == (0, (1, 0))


@pytest.mark.parametrize("source, listed", [("127.0.0.9", "127.0.0.9"), ("localhost", "127.0.0.1"), ("::1", "127.0.0.1")])
def test_links_come_from_the_source_address(start, source, listed):
    primary = start({"protected-mode": "no"})
    replica = follow(start({"bind-source-addr": source}), primary)
    assert replica_line(primary)["ip"] == listed
    assert ask(replica, "CONFIG", "SET", "bind-source-addr", "127.0.0.8") == b"OK"
    ask(primary, "CLIENT", "KILL", "TYPE", "replica")
    wait_for(lambda: replica_line(primary).get("ip") == "127.0.0.8")
