"""How Memcached clients reach a node or the proxy: the Unix socket, and ElastiCache's discovery."""

import contextlib
import stat
import subprocess

import pytest
from pymemcache.client.base import Client

from support import settings
from support.cluster import Cluster
from support.memcached import converse, exchange, packet, say, store, with_port
from support.proxy import Proxy
from support.replication import ask
from support.resp import Connection
from support.server import directories

GET = 0
LEGACY_KEY = "AmazonElastiCache:cluster"


@pytest.fixture(scope="module")
def member():
    with Cluster() as cluster:
        cluster.start(1)
        yield cluster.form(primaries=1).nodes[0]


@pytest.fixture
def path():
    """Short, since a socket's path has at most 107 bytes."""
    return directories.make() / "socket"


@pytest.fixture(params=["node", "proxy"])
def serve(request, start, member, path):
    """Starts a server with two threads and a Memcached socket at `path`."""
    with contextlib.ExitStack() as stack:
        def begin():
            if request.param == "node":
                server = start({"memcached-unixsocket": path, "memcached-unixsocketperm": 770}, cores=2)
            else:
                flags = ["--memcached-unixsocket", path, "--memcached-unixsocketperm", 770]
                server = stack.enter_context(Proxy("--cluster", member, "--cpus", "0,1", *flags))
            server.memcached = str(path)
            return server

        yield begin


def test_the_socket_serves_every_protocol(serve, path):
    server = serve()
    assert stat.S_IMODE(path.stat().st_mode) == 0o770
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Connection(str(path))) for _ in range(20)]
        for number, client in enumerate(clients):
            assert exchange(client, *store(f"k{number}", number), f"mg k{number} s") == ["STORED", f"HD s{number}"]
    with Connection(str(path)) as binary:
        assert converse(binary, packet(GET, b"k2"))[0].value == b"xx"
    with contextlib.closing(Client(str(path), timeout=60)) as client:
        assert client.get_many(["k1", "k3"]) == {"k1": b"x", "k3": b"xxx"}
    assert ask(server, "GET", "k1") == b"x"


@pytest.mark.parametrize("serve", ["proxy"], indirect=True)
def test_a_proxy_that_stops_leaves_the_socket_to_its_successor(serve):
    first, second = serve(), serve()
    first.stop()
    assert say(second, "get missing") == ["END"]


def test_the_socket_of_a_killed_server_is_replaced(serve):
    first = serve()
    first.kill()
    first.process = None
    assert say(serve(), "get missing") == ["END"]


def test_a_node_has_both_sockets_and_removes_them(start, path):
    resp = path.with_name("resp")
    node = start({"memcached-unixsocket": path, "unixsocket": resp, "requirepass": "secret"})
    with Connection(str(path)) as text, Connection(str(resp)) as connection:
        assert exchange(text, "get a", "set a 0 0 14", "default secret", *store("a", 1)) == [
            "CLIENT_ERROR unauthenticated", "STORED", "STORED"]
        assert connection.pipeline([("AUTH", "secret"), ("GET", "a")]) == [b"+OK\r\n", b"$1\r\nx\r\n"]
    node.stop()
    assert list(path.parent.iterdir()) == []


def test_a_file_in_the_place_of_the_socket_is_kept(path):
    path.write_text("data")
    result = subprocess.run([settings.CORONET, "node", "--port", "0", "--cpus", "0", "--memcached-unixsocket", path],
                            cwd=path.parent, capture_output=True, text=True, timeout=60)
    assert result.returncode == 1 and str(path) in result.stdout + result.stderr
    assert path.read_text() == "data"


def configuration(host, port):
    return f"1\n{host}|{host}|{port}\n"


def test_discovery_names_the_address_that_the_client_has_reached(member):
    with Proxy("--cluster", member, "--bind", "127.0.0.1", "--bind", "127.0.0.2") as proxy:
        port = proxy.memcached_address[1]
        for host in ("127.0.0.1", "127.0.0.2"):
            text = configuration(host, port)
            with Connection((host, port)) as connection:
                assert exchange(connection, "get missing", "config get cluster", f"get {LEGACY_KEY}", "config get other", "config") == [
                    "END", f"CONFIG cluster 0 {len(text)}", text, "END", f"VALUE {LEGACY_KEY} 0 {len(text)}", text, "END", "ERROR", "ERROR"]
            with Connection((host, port)) as binary:
                [found] = converse(binary, packet(GET, LEGACY_KEY.encode()))
                assert (found.status, found.extras, found.value) == (0, bytes(4), text.encode())


def test_a_node_offers_no_discovery(start):
    assert say(with_port(start), "config get cluster", f"get {LEGACY_KEY}") == ["ERROR", "END"]
