"""Before a login a client costs next to nothing, in every protocol of the node and of the proxy."""

import contextlib
import random

import pytest

from support.cluster import Cluster
from support.memcached import packet, packets
from support.ports import free_port
from support.proxy import Proxy
from support.resp import Connection, encode

LOGIN = b"set login 0 0 14\r\ndefault secret\r\n"
SASL = packet(0x21, b"PLAIN", value=b"\0default\0secret")
REFUSED = b"CLIENT_ERROR unauthenticated\r\n"


@pytest.fixture(scope="module")
def servers():
    with Cluster() as cluster:
        port = free_port()
        node = cluster.add({"requirepass": "secret", "memcached-port": port})
        node.memcached_address = ("127.0.0.1", port)
        cluster.form(primaries=1)
        with Proxy("--cluster", node, "--password", "secret") as proxy:
            yield {"node": node, "proxy": proxy}


@pytest.fixture(params=["node", "proxy"])
def server(request, servers):
    return servers[request.param]


@pytest.mark.parametrize(("is_memcached", "request_", "reply"), [
    (False, b"*11\r\n", b"-ERR Protocol error: unauthenticated multibulk length\r\n"),
    (False, b"*2\r\n$4\r\nAUTH\r\n$16385\r\n", b"-ERR Protocol error: unauthenticated bulk length\r\n"),
    (False, b"MGET" + b" k" * 10 + b"\r\n", b"-ERR Protocol error: unauthenticated multibulk length\r\n"),
    (False, b"AUTH " + b"x" * 16385 + b"\r\n", b"-ERR Protocol error: unauthenticated bulk length\r\n"),
    (True, (b"get" + b" k" * 20_000)[:32768], b"CLIENT_ERROR line too long\r\n"),
    (True, b"set k 0 0 32769\r\n", b"SERVER_ERROR object too large for cache\r\n"),
    (True, b"ms k 1000000 q\r\n", b"SERVER_ERROR object too large for cache\r\n"),
    (True, packet(0x01, b"k", bytes(8), bytes(32769))[:24], b"Too large."),
    (True, packet(0x21, b"PLAIN", value=bytes(32769))[:24], b"Too large."),
    (True, packet(0x7F, value=bytes(32769))[:24], b"Too large."),
], ids=lambda value: repr(value)[:20])
def test_a_large_request_ends_the_connection(server, is_memcached, request_, reply):
    with Connection(server.memcached_address if is_memcached else server.address) as client:
        client.send(request_)
        assert client.read_to_close().endswith(reply)


@pytest.mark.quick("*-long line", "*-many keys", "*-shared")
@pytest.mark.parametrize(("is_memcached", "request_"), [
    (True, b"get" + b" k" * 500_000 + b"\r\n"), (True, b"\n" * 1_000_000), (True, (b"get" + b" k" * 16_000 + b"\r\n") * 30 + b"quit\r\n"),
    (False, b"HELLO 2 SHARED\r\n" + b"HELLO\r\n" * 140_000),
], ids=["long line", "empty lines", "many keys", "shared"])
def test_strangers_take_little_memory(server, is_memcached, request_):
    server.forget_peak()
    before = server.peak_rss()
    with contextlib.ExitStack() as stack:
        address = server.memcached_address if is_memcached else server.address
        strangers = [stack.enter_context(Connection(address, receive_buffer=4096)) for _ in range(20)]
        for stranger in strangers:
            with contextlib.suppress(ConnectionError):
                stranger.send(request_ + b"\r\nquit\r\n")
        for stranger in strangers:
            with contextlib.suppress(ConnectionError):
                stranger.read_to_close()
    assert server.peak_rss() - before < len(strangers) * (2 << 20)


@pytest.mark.parametrize("refused", [
    "HELLO 3 SETNAME early", "HELLO 3 SETNAME early AUTH default wrong", "HELLO 3 AUTH default secret SETNAME early BAD",
    "MULTI", "SELECT 1",
    "CLIENT SETNAME early", "CLIENT REPLY OFF", "SUBSCRIBE news",
])
def test_a_refused_request_changes_nothing(server, refused):
    with Connection(server.address) as client:
        assert client.line(refused).startswith(b"-")
        assert client.line("GET nothing").startswith(b"-NOAUTH")
        assert [client.line(line) for line in ("AUTH secret", "CLIENT GETNAME", "GET nothing")] == [b"+OK\r\n", b"$-1\r\n", b"$-1\r\n"]


@pytest.mark.quick("*-0")
@pytest.mark.parametrize("seed", range(5))
def test_memcached_requests_around_a_login_however_they_are_cut(server, seed):
    chance, value = random.Random(seed), b"v" * 100_000
    before = [
        (b"get a b c\r\n", REFUSED), (b"delete kept\r\n", REFUSED), (b"delete kept noreply\r\n", b""),
        (b"add kept 0 0 1\r\nx\r\n", REFUSED), (b"what\r\n", b"ERROR\r\n"),
        (b"flush_all\r\n", REFUSED), (b"stats\r\n", REFUSED), (b"mg kept v\r\n", REFUSED), (b"mn\r\n", b"MN\r\n"),
        (b"set login 0 0 13\r\ndefault wrong\r\n", b"CLIENT_ERROR authentication failure\r\n"),
    ]
    steps = [
        *chance.choices(before, k=30), (LOGIN, b"STORED\r\n"), (b"set large 0 0 100000\r\n%b\r\n" % value, b"STORED\r\n"),
        (b"get" + b" none" * 10_000 + b" large kept\r\n", b"VALUE large 0 100000\r\n%b\r\nVALUE kept 0 1\r\n1\r\nEND\r\n" % value),
        (b"quit\r\n", b""),
    ]
    with Connection(server.address) as admin:
        admin.pipeline([("AUTH", "secret"), ("SET", "kept", 1)])
    requests, replies = (b"".join(column) for column in zip(*steps, strict=True))
    cuts = [0, *sorted(chance.sample(range(1, 1000), seed * 20)), len(requests)]
    with Connection(server.memcached_address) as client:
        for start, end in zip(cuts, cuts[1:], strict=False):
            client.send(requests[start:end])
        assert client.read_to_close() == replies


def test_binary_requests_around_a_login(server):
    store, read = packet(0x01, b"large", bytes(8), bytes(100_000)), packet(0x0C, b"large")
    with Connection(server.memcached_address) as client:
        client.send(read + packet(0x0D, b"large") + packet(0x08) + packet(0x20) + SASL + store + read + packet(0x07))
        responses = packets(client.read_to_close())
    expected = [(0x0C, 0x20), (0x08, 0x20), (0x20, 0), (0x21, 0), (0x01, 0), (0x0C, 0), (0x07, 0)]
    assert [(each.opcode, each.status) for each in responses] == expected
    assert responses[-2].value == bytes(100_000)


def test_a_large_request_may_follow_the_login_at_once(server):
    with Connection(server.address) as client:
        client.send(encode("AUTH", "secret") + encode("SET", "large", bytes(2 << 20)))
        assert client.read_many(2) == [b"+OK\r\n"] * 2
