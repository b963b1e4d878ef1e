"""A primary hands over before it stops, and `coronet cluster restart` restarts or upgrades all nodes."""

import contextlib
import re
import shlex
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from support import released, settings
from support.cluster import admin, eventually, read_all
from support.cluster_ledger import ClusterLedger
from support.proxy import Proxy
from support.resp import ConnectionClosed

# Only a hand-over can promote a replica within a test, and a loaded machine cannot make one time out.
PATIENT = {"cluster-node-timeout": 600_000, "shutdown-timeout": 10}
OURS = {**PATIENT, "cluster-manual-failover-timeout": 60_000}
HANDS_OVER = {**OURS, "shutdown-on-sigterm": "failover", "shutdown-on-sigint": "nosave failover"}


def stop(node, how):
    node.is_expected_up = False
    if isinstance(how, signal.Signals):
        node.process.send_signal(how)
    else:
        with node.connect() as connection, pytest.raises((ConnectionClosed, ConnectionResetError)):
            connection.ask(*how.split())
    assert node.process.wait(100) == 0


def roles(cluster):
    return [node.myself().primary for node in cluster.nodes]


def run_ids(cluster):
    return [node.info("server")["run_id"] for node in cluster.nodes]


def test_a_primary_hands_over_without_losing_a_write(cluster):
    primary, replica = cluster.start(2, HANDS_OVER, cores=2)
    cluster.form(primaries=1)
    with ClusterLedger([primary, replica], confirm=False) as ledger:
        for how in (signal.SIGTERM, "SHUTDOWN FAILOVER", signal.SIGINT, "SHUTDOWN SAVE FAILOVER"):
            ledger.wait_for_writes(primary)
            stop(primary, how)
            assert replica.myself().primary is None, how
            assert (primary.directory / "dump.rdb").exists() == (how == "SHUTDOWN SAVE FAILOVER")
            ledger.wait_for_writes(replica)
            primary.start()
            cluster.settle()
            assert primary.myself().primary == replica.id
            primary, replica = replica, primary
    assert set(ledger.errors) <= {"MOVED", "connection", "LOADING", "CLUSTERDOWN"}
    ledger.check(primary, [key for keys in ledger.acknowledged.values() for key in keys])


def test_frozen_and_unwilling_replicas_are_passed_over(cluster):
    primary, frozen, unwilling, able = cluster.start(4, HANDS_OVER, cores=1)
    cluster.form(primaries=1)
    unwilling.run("CONFIG", "SET", "cluster-replica-no-failover", "yes")
    primary.run("CONFIG", "SET", "shutdown-timeout", 0)
    with frozen.frozen():
        stop(primary, signal.SIGTERM)
        assert able.myself().primary is None
    eventually(lambda: frozen.myself().primary == unwilling.myself().primary == able.id, "the other replicas did not follow")


@pytest.mark.parametrize("replica", [None, "redis", "frozen"])
def test_a_primary_that_nobody_can_replace_stops_anyway(cluster, replica):
    primary = cluster.add({**HANDS_OVER, "cluster-manual-failover-timeout": 300, "shutdown-timeout": 0})
    if replica:
        cluster.add(PATIENT, binary=settings.REDIS if replica == "redis" else None)
    cluster.form(primaries=1)
    with cluster.nodes[-1].frozen() if replica == "frozen" else contextlib.nullcontext():
        stop(primary, signal.SIGTERM)
    assert "shutting down without a failover: no replica" in primary.whole_log()


def test_without_the_option_or_a_cluster_a_node_just_stops(cluster, start):
    primary, replica = cluster.start(2, OURS, cores=1)
    cluster.form(primaries=1)
    assert primary.ask("SHUTDOWN", "FAILOVER", "ABORT") == "ERR syntax error"
    stop(primary, signal.SIGTERM)
    assert replica.myself().primary == primary.id
    stop(replica, "SHUTDOWN FAILOVER")
    assert start({"shutdown-on-sigterm": "failover"}).stop() == 0
    alone = start()
    stop(alone, "SHUTDOWN FAILOVER")
    alone.process = None


@contextlib.contextmanager
def service_manager(cluster, folder, before_start=lambda node: None):
    """Yields a shell command that has this process restart the node of `{port}`, and the list of the nodes that it has restarted."""
    restarted, done = [], threading.Event()

    def serve():
        while not done.wait(0.02):
            for request in folder.glob("restart-*"):
                node = cluster.at(f"127.0.0.1:{request.name.partition('-')[2]}")
                restarted.append((node, bool(node.myself().ranges)))
                assert node.stop() == 0
                before_start(node)
                node.start()
                request.unlink()

    file = f"{shlex.quote(str(folder))}/restart-{{port}}"
    with ThreadPoolExecutor(1) as pool:
        work = pool.submit(serve)
        try:
            yield f"touch {file}; for i in $(seq 1200); do [ -e {file} ] || exit 0; sleep 0.05; done; exit 9", restarted
        finally:
            done.set()
            work.result()


@contextlib.contextmanager
def counting_through(proxy):
    """Increments counters in all shards. Any error, and any reply but the next number, fails the test."""
    done, values = threading.Event(), {}

    def write(name):
        keys = [f"{name}:{number}" for number in range(12)]
        with proxy.connect(timeout=120) as connection:
            for value in range(1, 200_000):
                assert connection.pipeline([("INCR", key) for key in keys]) == [b":%d\r\n" % value] * len(keys)
                values.update(dict.fromkeys(keys, b"%d" % value))
                if done.wait(0.01):
                    return

    with ThreadPoolExecutor(2) as pool:
        writers = [pool.submit(write, name) for name in ("first", "second")]
        try:
            eventually(lambda: len(values) == 24 or any(writer.done() for writer in writers), "no write is acknowledged")
            yield
        finally:
            done.set()
            for writer in writers:
                writer.result()
    assert proxy.ask("MGET", *values) == list(values.values())


@pytest.mark.medium
def test_restart_takes_replicas_first_and_keeps_the_roles(cluster, folder):
    first, second, *replicas = cluster.start(4, OURS, cores=1)
    cluster.form(primaries=2)
    before, started = roles(cluster), run_ids(cluster)
    with service_manager(cluster, folder) as (command, restarted):
        restart = ("restart", first.endpoint, "--command", command)
        assert len(re.findall(r"^  \d\. (Restart|Hand over)", admin(*restart, "--dry-run"), flags=re.MULTILINE)) == 8
        assert run_ids(cluster) == started
        with Proxy("--cluster", first.endpoint) as proxy, counting_through(proxy):
            assert "[8/8] Hand over" in admin(*restart, "--yes")
    assert not any(had_slots for _, had_slots in restarted)
    assert [{node for node, _ in part} for part in (restarted[:2], restarted[2:])] == [set(replicas), {first, second}]
    assert roles(cluster) == before


@pytest.mark.medium
def test_restart_goes_on_when_the_planned_stand_in_has_moved_to_another_shard(cluster, folder):
    def exchange_replicas(node):
        """As replica migration does while a host is away."""
        if node is last:
            for replica, primary in zip(replicas, reversed(before), strict=True):
                if replica is not node:
                    replica.run("CLUSTER", "REPLICATE", primary)

    first, second, *replicas = cluster.start(6, OURS, cores=1)
    cluster.form(primaries=2)
    replicas.sort(key=lambda node: (node.myself().primary, node.port))
    before, last = [node.myself().primary for node in replicas], max(replicas, key=lambda node: node.port)
    with service_manager(cluster, folder, exchange_replicas) as (command, restarted):
        output = admin("restart", first.endpoint, "--command", command, "--yes")
    assert "has moved to another shard" in output and "since the cluster has changed" in output
    assert len(restarted) == 6 and not any(had_slots for _, had_slots in restarted)
    assert roles(cluster)[:2] == [None, None] and second.myself().ranges


def test_restart_stops_at_the_first_problem_and_continues_later(cluster, folder):
    primary, replica = cluster.start(2, OURS, cores=1)
    cluster.form(primaries=1)
    started = run_ids(cluster)

    def restart(command, *options, status=1):
        return admin("restart", primary.endpoint, "--yes", "--command", command, *options, status=status)

    assert "the command is the same for" in restart("true {host}")
    assert "has no {hostname}" in restart("true {hostname}")
    assert f"exited with status 3: exit 3 # {replica.port}" in restart("exit 3 # {port}")
    assert "it has not restarted" in restart("true {port}", "--timeout", 1)
    assert "has not ended after 1 s" in restart("exec sleep 60 # {port}", "--timeout", 1)
    primary.run("ACL", "SETUSER", "shop", "on", ">secret")
    assert f"user shop is missing on {replica}" in restart("true {port}")
    assert run_ids(cluster) == started

    replica.run("ACL", "SETUSER", "shop", "on", ">secret")
    with service_manager(cluster, folder) as (command, restarted):
        assert f"{replica} has come back without user shop" in restart(command)
        assert restarted == [(replica, False)]
        primary.run("ACL", "DELUSER", "shop")
        assert "Nothing to do" in restart(command, "--since", 1, status=0)
        assert "Done" in restart(command, status=0)
    assert [node for node, _ in restarted] == [replica, replica, primary]

    replica.kill()
    assert "the cluster must be healthy" in restart("true {port}")
    primary.run("CLUSTER", "FORGET", replica.id)
    assert "has no replica" in restart("true {port}")
    assert "Warning" in restart("true {port}", "--force", "--dry-run", status=0)


@pytest.mark.long
def test_restart_spreads_the_primaries_over_the_zones_again(cluster, folder):
    for zone in "aabbca":
        cluster.add({**OURS, "availability-zone": zone})
    cluster.form(primaries=3)
    with service_manager(cluster, folder) as (command, _):
        admin("restart", cluster.endpoints[0], "--yes", "--command", command)
    assert sorted(dict(node.directives)["availability-zone"] for node in cluster.nodes if node.myself().ranges) == list("abc")


@pytest.mark.long
@pytest.mark.parametrize("old", ["released", "redis"])
def test_an_upgrade_loses_no_write_and_the_proxy_shows_no_error(cluster, folder, old):
    cluster.start(6, {"cluster-node-timeout": 15_000, "shutdown-timeout": 10, "save": "3600 1"},
                  binary=released.program() if old == "released" else settings.REDIS)
    cluster.form(primaries=3)
    before = roles(cluster)
    data = {node: [key for key, _ in zip(node.keys(), range(200), strict=False)] for node in cluster.nodes[:3]}
    for node, keys in data.items():
        with node.connect() as connection:
            connection.pipeline([("SET", key, key) for key in keys])

    def upgrade(node):
        node.binary, node.is_redis = settings.CORONET, False

    with (service_manager(cluster, folder, upgrade) as (command, restarted),
          Proxy("--cluster", cluster.endpoints[0]) as proxy, counting_through(proxy)):
        admin("restart", cluster.endpoints[0], "--yes", "--command", command)
    assert sorted(restarted, key=lambda entry: cluster.nodes.index(entry[0])) == [(node, False) for node in cluster.nodes]
    assert roles(cluster) == before
    for node, keys in data.items():
        assert read_all(node, keys) == [key.encode() for key in keys]
    assert "members differ" not in admin("check", cluster.endpoints[0])


@pytest.mark.long
def test_the_last_release_is_upgraded_and_rolled_back_under_writes(cluster, folder):
    old = released.program()
    cluster.start(6, {"cluster-node-timeout": 15_000, "shutdown-timeout": 10, "appendonly": "yes"}, binary=old)
    cluster.form(primaries=3)
    before = roles(cluster)
    with Proxy("--cluster", cluster.endpoints[0]) as proxy, counting_through(proxy):
        for binary in (settings.CORONET, old):
            with service_manager(cluster, folder, lambda node, binary=binary: setattr(node, "binary", binary)) as (command, restarted):
                admin("restart", cluster.endpoints[0], "--yes", "--command", command)
            assert len(restarted) == 6 and roles(cluster) == before


@pytest.mark.long
def test_old_and_new_nodes_replace_each_other_after_a_crash(cluster):
    old = released.program()
    primary, _, _, replica = (cluster.add(binary=binary, cores=2) for binary in (old, old, None, None))
    cluster.form(primaries=3)
    with ClusterLedger([primary, replica], confirm=True) as ledger:
        for _ in range(2):
            ledger.wait_for_confirmations()
            with cluster.detecting_failures():
                primary.kill()
                ledger.wait_for_writes(replica)
                primary.start()
            cluster.settle()
            primary, replica = replica, primary
        ledger.wait_for_confirmations()
    ledger.check(primary, ledger.confirmed)
