"""`tls-expected-peer-name`: a client's certificate from the nodes' CA does not make its holder a node."""

import contextlib
import functools
import itertools
import re
import shutil
import ssl
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from support import bus
from support.cluster import Cluster, admin, eventually
from support.ports import BUS_OFFSET, free_port
from support.proxy import Proxy
from support.regions import ask, directives, drain
from support.resharding import outcome
from support.resp import ConnectionClosed, ErrorReply
from support.server import Server
from support.slots import slot
from support.tls import Identity, TLSConnection, TLSNode, TLSOnly, authority, identity

DIRECTIVE = "tls-expected-peer-name"
NAME = "node.cache.test"
REPLICATION = {"tls-replication": "yes", "repl-diskless-sync-delay": 0, "shutdown-timeout": 0}
NUMBERS = itertools.count()


@functools.cache
def certificate(names: str, common_name: str = "") -> Identity:
    """`names` are subject alternative names besides the address. `identity()` is a client's certificate from the same CA."""
    return authority().issue(common_name or f"holder-{next(NUMBERS)}", names=",".join(filter(None, ["IP:127.0.0.1", names])))


def member() -> dict[str, object]:
    return {**certificate(f"DNS:{NAME}").directives, DIRECTIVE: NAME}


def present(node: Server, own: Identity, prefix: str = "tls") -> None:
    assert ask(node, "CONFIG", "SET", f"{prefix}-cert-file", str(own.cert), f"{prefix}-key-file", str(own.key)) == b"OK"


def wait_for_refusal(node: Server, direction: str, port: object = r"\d+") -> None:
    node.wait_for_log(re.compile(rf"TLS connection {direction} \S+:{port} closed: .*{DIRECTIVE}"))


def join(cluster: Cluster, *nodes: TLSNode) -> list[TLSNode]:
    cluster.nodes += nodes
    return [node.start() for node in nodes]


def bus_answers(node: TLSNode, own: Identity) -> bool:
    """Whether the holder of that certificate gets an answer to a PING on the bus."""
    with contextlib.suppress(ssl.SSLError, ConnectionError, ConnectionClosed):
        with TLSConnection((node.host, node.port + BUS_OFFSET), own.context()) as connection:
            connection.send(bus.frame(bus.PING))
            return connection.socket.recv(4) == b"RCmb"
    return False


def test_the_directive_is_off_by_default_and_takes_a_list_of_names() -> None:
    with TLSOnly() as node:
        assert ask(node, "CONFIG", "GET", DIRECTIVE) == [DIRECTIVE.encode(), b""]
        assert ask(node, "CONFIG", "SET", DIRECTIVE, "a.test b.test") == b"OK"
        for value, problem in [("  ", "at least one name"), ("a.test\tb.test", "whitespace"), ("a.test\n", "whitespace")]:
            assert problem in ask(node, "CONFIG", "SET", DIRECTIVE, value)
        assert ask(node, "CONFIG", "GET", DIRECTIVE)[1] == b"a.test b.test"
        assert ask(node, "CONFIG", "SET", DIRECTIVE, "") == b"OK"


@pytest.mark.medium
def test_the_names_that_match(cluster: Cluster) -> None:
    [node] = join(cluster, TLSNode(member() | {DIRECTIVE: f"old.test {NAME}"}))
    expected = {
        (f"DNS:{NAME}",): True,
        ("DNS:old.test",): True,
        (f"DNS:other.test,DNS:{NAME.upper()}",): True,
        ("DNS:*.cache.test",): True,
        ("", NAME): True,
        ("DNS:other.test", "old.test"): False,
        ("DNS:no*.cache.test",): False,
        (f"DNS:app.{NAME}",): False,
        ("DNS:cache.test",): False,
        ("",): False,
    }
    assert {names: bus_answers(node, certificate(*names)) for names in expected} == expected


def test_a_change_applies_to_new_connections(cluster: Cluster) -> None:
    [node] = join(cluster, TLSNode())
    assert bus_answers(node, identity())
    node.run("CONFIG", "SET", DIRECTIVE, NAME)
    assert not bus_answers(node, identity())
    wait_for_refusal(node, "from")
    assert int(node.info("coronet")["tls_failures"]) > 0
    node.run("CONFIG", "SET", DIRECTIVE, "")
    assert bus_answers(node, identity())


def test_a_resumed_session_does_not_get_around_the_check(cluster: Cluster) -> None:
    [node] = join(cluster, TLSNode(member()))
    context = identity().context()
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    with TLSConnection(node.address, context) as client:
        assert client.ask("PING") == b"PONG"
        session = client.socket.session
    with pytest.raises((ssl.SSLError, ConnectionError, ConnectionClosed)):
        with TLSConnection((node.host, node.port + BUS_OFFSET), context, session) as connection:
            connection.send(bus.frame(bus.PING))
            connection.read_until(b"RCmb")


@pytest.mark.parametrize("direction", ["from", "to"])
def test_the_bus_refuses_a_node_with_a_clients_certificate(cluster: Cluster, direction: str) -> None:
    node, outsider = join(cluster, TLSNode(member()), TLSNode())
    caller, called = (outsider, node) if direction == "from" else (node, outsider)
    caller.run("CLUSTER", "MEET", *called.address)
    wait_for_refusal(node, direction)
    assert outsider.id not in node.view() and node.id not in outsider.view()


def test_the_bus_checks_the_certificate_for_outgoing_connections(cluster: Cluster) -> None:
    node, other = join(cluster, TLSNode(member()), TLSNode(member()))
    present(other, identity(), "tls-client")
    other.run("CLUSTER", "MEET", *node.address)
    wait_for_refusal(node, "from")
    assert list(node.view()) == [node.id]


def test_a_replica_refuses_a_primary_with_a_clients_certificate() -> None:
    with TLSOnly(directives=REPLICATION) as primary, TLSOnly(directives=REPLICATION | member()) as replica:
        ask(primary, "SET", "key", "value")
        assert ask(replica, "REPLICAOF", *primary.address) == b"OK"
        wait_for_refusal(replica, "to", primary.port)
        assert primary.info("stats")["sync_full"] == "0"
        present(primary, certificate(f"DNS:{NAME}"))
        eventually(lambda: ask(replica, "GET", "key") == b"value", "no sync")


def test_a_primary_leaves_its_replicas_to_the_acl() -> None:
    with TLSOnly(directives=REPLICATION | member()) as primary, TLSOnly(directives=REPLICATION) as replica:
        ask(primary, "SET", "key", "value")
        assert ask(replica, "REPLICAOF", *primary.address) == b"OK"
        eventually(lambda: ask(replica, "GET", "key") == b"value", "no sync")


def test_migrate_refuses_a_target_with_a_clients_certificate() -> None:
    with TLSOnly(directives={"tls-cluster": "yes", **member()}) as source, TLSOnly() as target:
        ask(source, "SET", "key", "value")
        assert isinstance(ask(source, "MIGRATE", *target.address, "key", 0, 60_000), ErrorReply)
        wait_for_refusal(source, "to", target.port)
        assert (ask(source, "GET", "key"), ask(target, "GET", "key")) == (b"value", None)
        present(target, certificate(f"DNS:{NAME}"))
        assert ask(source, "MIGRATE", *target.address, "key", 0, 60_000) == b"OK"


@pytest.fixture
def pair(cluster: Cluster) -> list[TLSNode]:
    """Two primaries. The second has got a client's certificate since the bus connected, so only new connections notice."""
    first, second = join(cluster, TLSNode(member()), TLSNode(member()))
    cluster.form(primaries=2)
    present(second, certificate(f"DNS:{NAME}"), "tls-client")
    present(second, identity())
    return [first, second]


def test_a_slot_does_not_move_to_a_node_with_a_clients_certificate(pair: list[TLSNode]) -> None:
    source, target = pair
    key = next(source.keys())
    move = ("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot(key.encode()), slot(key.encode()), "NODE", target.id)
    source.run("SET", key, "value")
    source.run(*move)
    wait_for_refusal(source, "to", target.port)
    assert outcome(source)["state"] == "failed"
    assert source.run("GET", key) == b"value"
    present(target, certificate(f"DNS:{NAME}"))
    source.run(*move)
    eventually(lambda: target.ask("GET", key) == b"value", "the slot did not move")


@pytest.mark.medium
def test_tags_are_not_passed_to_a_node_with_a_clients_certificate(pair: list[TLSNode]) -> None:
    first, second = pair
    with first.connect(timeout=60) as connection:
        connection.send(b"TAG.INVALIDATE tag\r\n")
        wait_for_refusal(first, "to", second.port)
        assert "cmdstat_tag.apply" not in second.info("commandstats")
        present(second, certificate(f"DNS:{NAME}"))
        connection.read()
        assert not isinstance(connection.ask("TAG.INVALIDATE", "tag"), ErrorReply)


def test_a_region_refuses_a_peer_with_a_clients_certificate() -> None:
    ports = [free_port(), free_port()]
    active = REPLICATION | directives("east", {"west": ports[1]}) | member()
    passive = REPLICATION | directives("west", {"east": ports[0]}, region_mode="passive")
    with TLSOnly(port=ports[1], directives=passive) as west, TLSOnly(port=ports[0], directives=active) as east:
        wait_for_refusal(east, "to", west.port)
        assert ask(west, "DBSIZE") == 0
        present(west, certificate(f"DNS:{NAME}"))
        assert ask(east, "SET", "key", "value") == b"OK"
        drain(east)
        assert ask(west, "GET", "key") == b"value"


def test_clients_the_tools_and_the_proxy_need_no_name(cluster: Cluster) -> None:
    nodes = join(cluster, *(TLSNode(member() | {"core-ports": "yes"}) for _ in range(2)))
    admin("create", *cluster.endpoints, *identity().flags)
    with Proxy("--cluster", nodes[0].endpoint, *identity().flags) as proxy:
        for node in nodes:
            key = next(node.keys())
            assert proxy.ask("SET", key, "value") == b"OK"
            assert node.run("GET", key) == b"value"


@contextlib.contextmanager
def writing(nodes: list[TLSNode]) -> Iterator[None]:
    """Fails if one of the writes that go to these primaries meanwhile, each on a new connection, does."""
    def write() -> None:
        for count in itertools.count(1):
            assert [node.ask("INCR", key) for node, key in keys.items()] == [count] * len(keys)
            if stop.wait(0.01):
                return

    keys, stop = {node: next(node.keys()) for node in nodes}, threading.Event()
    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            stop.set()
        writer.result()


class ConfiguredNode(TLSNode):
    """Has a configuration file, for CONFIG REWRITE."""

    def arguments(self) -> list[str]:
        (self.directory / "node.conf").touch()
        line = super().arguments()
        return [*line[:2], str(self.directory / "node.conf"), *line[2:]]


@pytest.mark.medium
def test_turning_it_on_in_a_running_cluster_fails_no_request(cluster: Cluster, tmp_path: Path) -> None:
    """The steps of docs/tls.md."""
    def install(own: Identity) -> None:
        shutil.copy(own.cert, files.cert)
        shutil.copy(own.key, files.key)

    files, login = Identity(tmp_path / "node.crt", tmp_path / "node.key", authority().cert), identity().flags
    install(certificate(""))
    first, second, replica = join(cluster, *(ConfiguredNode(files.directives) for _ in range(3)))
    cluster.form(primaries=2)
    with writing([first, second]):
        install(certificate(f"DNS:{NAME}"))
        admin("config", "set", first.endpoint, "tls-cert-file", files.cert, *login)
        admin("config", "set", first.endpoint, DIRECTIVE, NAME, "--rewrite", *login)
        # The replica's links to the bus and to its primary are made again, and so checked.
        replica.stop()
        replica.start()
        cluster.settle()
    assert replica.run("CONFIG", "GET", DIRECTIVE)[1] == NAME.encode()
    assert not any(re.search(f"closed: .*{DIRECTIVE}", node.log.read_text()) for node in cluster.nodes)
    assert not any(bus_answers(node, identity()) for node in cluster.nodes)
