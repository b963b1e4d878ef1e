"""The proxy admits only clients that the nodes would admit."""

import contextlib
import threading

import pytest

from support.bench import FakeServer
from support.cluster import eventually
from support.network import Network
from support.proxy import Proxy
from support.resp import Connection, ErrorReply


def single(cluster, directives=None):
    cluster.add(directives)
    return cluster.form(primaries=1).nodes[0]


def test_clients_need_the_password(cluster):
    with Proxy("--cluster", single(cluster, {"requirepass": "secret"}), "--password", "secret") as proxy:
        with proxy.connect() as client:
            for line in ("GET a", "MGET a b", "FLUSHALL", "INFO", "MULTI", "SUBSCRIBE a", "HELLO 3"):
                assert client.line(line).startswith(b"-NOAUTH")
            for line in ('AUTH ""', "AUTH secretsecret", "AUTH other secret", "HELLO 3 AUTH default wrong"):
                assert client.line(line).startswith(b"-WRONGPASS")
            replies = [client.line(line).split()[0] for line in ("AUTH secret", "SET a 1", "RESET", "GET a", "HELLO 3 AUTH default secret")]
            assert replies == [b"+OK", b"+OK", b"+RESET", b"-NOAUTH", b"%7"]
        with Connection(proxy.memcached_address) as client:
            client.send(b"get a\r\n")
            assert client.read_until(b"\r\n").startswith(b"CLIENT_ERROR")
            client.send(b"set login 0 0 14\r\ndefault secret\r\n")
            assert client.read_until(b"\r\n") == b"STORED\r\n"
            client.send(b"get a\r\n")
            assert client.read_until(b"END\r\n") == b"VALUE a 0 1\r\n1\r\nEND\r\n"


def test_maxclients(cluster):
    with Proxy("--cluster", single(cluster), "--maxclients", 3) as proxy:
        with contextlib.ExitStack() as stack:
            clients = [stack.enter_context(proxy.connect()) for _ in range(8)]
            assert clients[-1].read_to_close() == b"-ERR max number of clients reached\r\n"
            assert clients[0].ask("PING") == b"PONG"
        eventually(lambda: proxy.ask("PING") == b"PONG", "closed clients still count")


def test_a_new_password_ends_access_through_open_connections(cluster):
    node = single(cluster)
    with Proxy("--cluster", node) as proxy:
        assert proxy.ask("SET", "a", 1) == b"OK"
        node.run("CONFIG", "SET", "requirepass", "secret")
        eventually(lambda: isinstance(proxy.ask("GET", "a"), ErrorReply), "the proxy still serves")
        assert "NOAUTH" in proxy.ask("GET", "a")


def test_protected_mode_follows_the_nodes(cluster):
    with contextlib.ExitStack() as stack:
        try:
            network = stack.enter_context(Network())
        except PermissionError:
            pytest.skip("network namespaces need CAP_SYS_ADMIN")
        host = network.add_host()
        with network.on(host):
            node = single(cluster)
            proxy = stack.enter_context(Proxy("--cluster", node, "--bind", "0.0.0.0"))
            local = stack.enter_context(node.connect())

        def first_line(port):
            with Connection((host, port)) as client:
                client.send(b"get a\r\n")
                return client.read_until(b"\r\n")

        assert b"DENIED" in first_line(proxy.port) and b"DENIED" in first_line(proxy.memcached_address[1])
        local.ask("CONFIG", "SET", "protected-mode", "no")
        eventually(lambda: first_line(proxy.port) == b"$-1\r\n", "remote clients are still refused")
        local.ask("CONFIG", "SET", "protected-mode", "yes")
        eventually(lambda: b"DENIED" in first_line(proxy.port), "remote clients are still served")


@pytest.mark.parametrize(("fault", "reply"), [("dies", b"+PONG"), ("refuses", b"-DENIED")])
def test_a_node_stops_answering_for_protected_mode(cluster, fault, reply):
    with contextlib.ExitStack() as stack:
        try:
            network = stack.enter_context(Network())
        except PermissionError:
            pytest.skip("network namespaces need CAP_SYS_ADMIN")
        host, is_faulty, since_fault = network.add_host(), threading.Event(), []

        def relay(words, _):
            asks = b"protected-mode" in words
            if since_fault or (asks and is_faulty.is_set()):
                since_fault.append(words)
                if fault == "dies":
                    raise ConnectionError
                if asks:
                    return b"-NOPERM\r\n"
            with node.connect() as connection:
                return connection.command(*words)

        with network.on(host):
            front = stack.enter_context(FakeServer(relay))
            node = single(cluster, {"protected-mode": "no"})
            node.run("CONFIG", "SET", "cluster-announce-port", front.port)
            proxy = stack.enter_context(Proxy("--cluster", f"127.0.0.1:{front.port}", "--bind", "0.0.0.0"))

        def ping():
            with Connection((host, proxy.port)) as client:
                return client.command("PING")

        eventually(lambda: ping() == b"+PONG\r\n", "remote clients are refused")
        is_faulty.set()
        eventually(lambda: since_fault.count([b"INFO", b"coronet"]) >= 3, "the proxy does not ask again")
        assert ping().startswith(reply)
