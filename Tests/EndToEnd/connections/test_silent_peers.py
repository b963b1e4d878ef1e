"""Peers that stop answering without closing their connections."""

import contextlib
import socket
import subprocess
import time
from pathlib import Path

import pytest

from support import regions, settings
from support.cluster import eventually
from support.network import Network
from support.proxy import Proxy
from support.resp import ConnectionClosed, ErrorReply, encode, parse
from support.server import Server
from support.swift_checks import Scenario, calls


@contextlib.contextmanager
def migrate(port):
    with Server() as node, node.connect() as client:
        client.ask("SET", "key", "value")
        assert client.ask("MIGRATE", "127.0.0.1", port, "key", 0, 500).startswith("IOERR")
        yield lambda: None


@contextlib.contextmanager
def replica(port):
    with Server(directives={"replicaof": ("127.0.0.1", port)}) as node, node.connect() as client:
        yield lambda: client.ask("REPLICAOF", "NO", "ONE")


@contextlib.contextmanager
def region_link(port):
    node = Server(directives=regions.directives("near", {"far": port})).start(wait=False)
    try:
        yield node.kill
    finally:
        node.kill()


@contextlib.contextmanager
def cluster_tool(port):
    with subprocess.Popen([settings.CORONET, "cluster", "status", f"127.0.0.1:{port}"]) as process:
        yield process.kill


@contextlib.contextmanager
def swift_client(port):
    with Scenario("silence", port, kind="single") as scenario:
        yield lambda: None
        scenario.kill()


@pytest.mark.parametrize("sender", [migrate, replica, region_link, cluster_tool, swift_client])
def test_a_connection_that_is_given_up_is_reset(sender):
    with socket.create_server(("127.0.0.1", 0)) as listener, sender(listener.getsockname()[1]) as give_up:
        listener.settimeout(60)
        with listener.accept()[0] as peer, pytest.raises(ConnectionResetError):
            peer.settimeout(60)
            peer.recv(1)
            give_up()
            while peer.recv(4096):
                pass


@pytest.fixture
def network():
    with contextlib.ExitStack() as stack:
        try:
            network = stack.enter_context(Network())
        except PermissionError:
            pytest.skip("network namespaces need CAP_SYS_ADMIN")
        yield network


@pytest.fixture
def far_node(network, cluster):
    host = network.add_host()
    with network.on(host):
        node = cluster.add({"protected-mode": "no"}, host=host)
    cluster.form(primaries=1)
    return node


def unsent_bytes(port):
    """What the kernel of the current host still has for a port, also in sockets that have been closed."""
    rows = [line.split() for line in Path("/proc/thread-self/net/tcp").read_text().splitlines()[1:]]
    return [int(row[4].split(":")[0], 16) for row in rows if int(row[2].split(":")[1], 16) == port]


def test_a_write_that_the_proxy_gave_up_is_not_sent_later(network, far_node):
    host, old = network.add_host(), "old" * 1000
    with contextlib.ExitStack() as stack:
        with network.on(host):
            proxy = stack.enter_context(Proxy("--cluster", far_node, "--timeout", 2))
            client = stack.enter_context(proxy.connect(timeout=60))
        assert client.ask("SET", "price", "first") == b"OK"
        with network.partition({host}), network.on(host):
            assert "may or may not have run" in client.ask("SET", "price", old)
            eventually(lambda: max(unsent_bytes(far_node.port), default=0) < len(old), "the write is still queued")
        eventually(lambda: client.ask("SET", "price", "new") == b"OK", "the node is not reached again")
        assert client.ask("GET", "price") == b"new"


def is_told(client):
    """Whether a waiting client gets an error or is disconnected."""
    try:
        return isinstance(parse(client.read()), ErrorReply)
    except ConnectionClosed:
        return True


def start_waiting(stack, proxy, commands):
    clients = [stack.enter_context(proxy.connect(timeout=60)) for _ in commands]
    for client, command in zip(clients, commands, strict=True):
        client.send(encode(*command.split()))
        if "SUBSCRIBE" in command:
            client.read()
    return clients


def test_waiting_clients_learn_that_their_node_has_vanished(network, far_node):
    host = network.add_host()
    with contextlib.ExitStack() as stack:
        with network.on(host):
            proxy = stack.enter_context(Proxy("--cluster", far_node, "--timeout", 3))
            clients = start_waiting(stack, proxy, ["BLPOP a 0", "XREAD BLOCK 0 STREAMS s $", "SUBSCRIBE a", "SSUBSCRIBE a"])
            late = stack.enter_context(proxy.connect(timeout=60))
        assert late.ask("BLPOP", "b", 0.01) is None
        eventually(lambda: far_node.info("clients")["blocked_clients"] == "2", "the clients do not block")
        with network.partition({host}):
            # The kernel sends no keepalive probes while this is unacknowledged.
            late.send(encode("BLPOP", "b", 0))
            assert all(is_told(client) for client in [*clients, late])


def test_waiting_clients_learn_that_their_node_has_been_replaced(cluster):
    old, other, heir = cluster.start(3, {"cluster-node-timeout": 600_000}, cores=1)
    cluster.form(primaries=2)
    key = next(old.keys())
    with Proxy("--cluster", other, "--timeout", 600) as proxy, contextlib.ExitStack() as stack:
        clients = start_waiting(stack, proxy, [f"BLPOP {key} 0", "SUBSCRIBE news", f"SSUBSCRIBE {key}"])
        eventually(lambda: old.info("clients")["blocked_clients"] == "1", "the client does not block")
        with old.frozen():
            heir.run("CLUSTER", "FAILOVER", "TAKEOVER")
            eventually(lambda: other.view()[heir.id].ranges, "the replica does not take over")
            for node in (other, heir):
                node.run("CLUSTER", "FORGET", old.id)
            assert all(is_told(client) for client in clients)
            old.kill()
        old.is_expected_up = False


@pytest.mark.parametrize("options", [[], pytest.param(["--miss-after-ms", 900], marks=pytest.mark.long)])
def test_reads_leave_a_silent_replica_and_return_to_it(cluster, options):
    primary, follower = cluster.start(2, {"cluster-node-timeout": 600_000}, cores=1)
    cluster.form(primaries=1)
    with Proxy("--cluster", primary, "--read-from-replicas", "--timeout", 600, *options) as proxy, proxy.connect(timeout=60) as client:
        def reads_from_replica():
            before = calls(follower, "get")
            return client.ask("GET", "key") == b"value" and calls(follower, "get") > before

        def failures():
            return int(proxy.info("proxy")["proxy_replica_failures"])

        assert client.ask("SET", "key", "value") == b"OK"
        eventually(reads_from_replica, "the replica is not read")
        before = failures()
        with follower.frozen():
            start = time.monotonic()
            assert client.ask("GET", "key") == b"value"
            if settings.TIMED:
                assert time.monotonic() - start < 1
            assert [client.ask("GET", "key") for _ in range(200)] == [b"value"] * 200
            assert failures() - before <= 1
        eventually(reads_from_replica, "the replica is not read again")
