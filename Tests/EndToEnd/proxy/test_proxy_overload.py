"""The proxy with clients that leave early, and short of memory or files."""

import contextlib
import fcntl
import itertools
import os
import re
import resource
import socket
import struct
import termios
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.cluster import Cluster, eventually
from support.freezing import frozen
from support.proxy import Proxy
from support.resp import Connection, ErrorReply, encode
from support.slots import slot

LIMIT_MB = 32
LIMITS = ["--client-buffer-mb", 16, "--total-buffer-mb", LIMIT_MB, "--timeout", 600]


@pytest.fixture(scope="module")
def two():
    with Cluster() as cluster:
        cluster.start(2, {"cluster-node-timeout": 600_000}, cores=1)
        yield cluster.form(primaries=2).nodes


@pytest.fixture
def nodes(two):
    for node in two:
        node.run("FLUSHALL")
    return two


def leave(client, resets):
    client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", resets, 0))
    client.close()


PIPELINES = {
    "one key": encode("INCR", "count") * 500,
    "transactions": (encode("MULTI") + encode("INCR", "count") + encode("EXEC")) * 500,
    "scripts": encode("EVAL", "return redis.call('INCR', KEYS[1])", 1, "count") * 500,
    "split and broadcast": (encode("MSET", "a", 1, "b", 2) + encode("DBSIZE") + encode("INCR", "count")) * 500,
    "memcached": b"set count 0 0 1\r\n0\r\n" + b"incr count 1\r\n" * 500,
}


@pytest.mark.quick("one key-False", "transactions-True", "memcached-False")
@pytest.mark.parametrize("resets", [False, True])
@pytest.mark.parametrize("name", PIPELINES)
def test_what_a_departed_client_has_sent_runs(nodes, name, resets):
    with Proxy("--cluster", nodes[0]) as proxy:
        client = Connection(proxy.memcached_address if name == "memcached" else proxy.address)
        # After a reset the kernel no longer tells whether a connection is local, so it must have been accepted.
        client.send(b"version\r\n" if name == "memcached" else encode("PING"))
        client.read_until(b"\r\n")
        client.send(PIPELINES[name])
        leave(client, resets)
        eventually(lambda: proxy.ask("GET", "count") == b"500", "writes were dropped")
        eventually(lambda: proxy.info("clients")["connected_clients"] == "1", "the client is kept")


# Everything that makes the proxy pause a client, or use a connection of the client's own.
PAUSES = {
    "watch": ["WATCH k", "MULTI", "RPUSH k x", "EXEC"],
    "unwatch": ["WATCH k", "WATCH k", "UNWATCH"],
    "discard": ["WATCH k", "MULTI", "DISCARD"],
    "split transaction": ["MULTI", "SET a 1", "SET b 1", "EXEC"],
    "split watched transaction": ["WATCH a", "MULTI", "SET a 1", "SET b 1", "EXEC"],
    "keyless transaction": ["MULTI", "PUBLISH news x", "EXEC"],
    "tracking": ["HELLO 3", "CLIENT TRACKING on", "GET k", "CLIENT TRACKING off"],
    "broadcast tracking": ["HELLO 3", "CLIENT TRACKING on BCAST PREFIX other"],
    "subscription": ["SUBSCRIBE news", "PING", "UNSUBSCRIBE news"],
    "shard subscription": ["SSUBSCRIBE news", "RESET"],
    "login": ["AUTH nobody wrong", "PING"],
    "permission": ["ROLE", "CLIENT LIST"],
    "reset": ["GET k", "RESET"],
    "every node": ["DBSIZE", "INFO", "SCAN 0", "PING"],
    "one node": ["PUBLISH news x", "TIME", "PING"],
    "list poll": ["RPUSH a x", "BLPOP a b 0", "PING"],
    "large request": ["SET k " + "x" * 600_000, "PING"],
    "full pipeline": ["GET k", *["PING"] * 300],
    "refusal": ["WATCH k", "UNWATCH", "NOSUCHCOMMAND"],
}


@pytest.fixture(scope="module")
def splitting_proxy(two):
    with Proxy("--cluster", two[0], "--split-transactions", "--split-watched-transactions") as proxy:
        yield proxy


@pytest.mark.parametrize("how", ["close", "reset", "half-close"])
@pytest.mark.parametrize("name", PAUSES)
def test_a_departed_client_goes_on_after_a_pause(nodes, splitting_proxy, name, how):
    commands = [*PAUSES[name], "INCR count"] * 2
    with splitting_proxy.connect(timeout=60) as client:
        assert client.ask("PING") == b"PONG"
        client.send(b"".join(encode(*command.split()) for command in commands))
        if how == "half-close":
            client.socket.shutdown(socket.SHUT_WR)
            assert client.read_to_close().endswith(b":2\r\n")
        elif name == "large request":
            # A reply to a closed socket resets it, and its kernel then discards what it has not sent.
            eventually(lambda: unsent_bytes(client) == 0, "the proxy does not read")
        leave(client, how == "reset")
    eventually(lambda: splitting_proxy.ask("GET", "count") == b"2", "writes were dropped")


def unsent_bytes(client):
    return struct.unpack("i", fcntl.ioctl(client.socket, termios.TIOCOUTQ, bytes(4)))[0]


@pytest.mark.parametrize("pings", [10_000, 500_000])
@pytest.mark.parametrize("command", ["BLPOP {a}q 0", "BLMOVE {a}q {a}taken LEFT LEFT 0", "BLPOP {a}q {b}q 0"])
def test_a_blocked_client_with_a_long_pipeline_is_seen_to_leave(nodes, command, pings):
    with Proxy("--cluster", nodes[0], *LIMITS) as proxy:
        with proxy.connect(timeout=60) as client:
            client.send(encode(*command.split()) + encode("PING") * pings)
        eventually(lambda: proxy.info("clients")["connected_clients"] == "1", "the client is kept")
        eventually(lambda: all(node.info("clients")["blocked_clients"] == "0" for node in nodes), "its command still waits")
        assert [proxy.ask("RPUSH", "{a}q", "job"), proxy.ask("LLEN", "{a}q")] == [1, 1]


def test_the_input_behind_a_blocked_command_is_limited(nodes):
    with Proxy("--cluster", nodes[0], "--client-buffer-mb", 1) as proxy, proxy.connect(timeout=60) as client:
        with contextlib.suppress(ConnectionError):
            client.socket.sendall(encode("BLPOP", "q", 0) + encode("PING") * 2_000_000)
        proxy.wait_for_log("behind a blocked command")


@pytest.mark.parametrize("count", [8, 8000])
@pytest.mark.parametrize("leaves", ["at once", "after the first error"])
def test_no_write_of_a_departed_client_runs_after_one_has_timed_out(nodes, leaves, count):
    key = next(nodes[0].keys())
    with Proxy("--cluster", nodes[1], "--timeout", 2) as proxy, proxy.connect(timeout=60) as client:
        assert client.ask("DEL", key) == 0
        with nodes[0].frozen():
            client.send(b"".join(encode("RPUSH", key, number) for number in range(count)))
            if leaves != "at once":
                assert b"may or may not" in client.read()
            client.close()
            eventually(lambda: proxy.info("clients")["connected_clients"] == "1", "the client is kept")
        # The first had reached the node's host.
        assert proxy.ask("LRANGE", key, 0, -1) in ([], [b"0"])


def test_nothing_is_sent_later_than_the_time_out_after_a_client_has_left(nodes):
    spin = "local function now() local t = redis.call('TIME') return t[1] * 1e6 + t[2] end local s = now() while now() - s < 1e5 do end"
    with Proxy("--cluster", nodes[0], "--timeout", 1) as proxy:
        with proxy.connect(timeout=60) as client:
            client.send(encode("EVAL", spin + " return redis.call('INCR', KEYS[1])", 1, "count") * 50)
        proxy.wait_for_log("which has left")
        assert int(proxy.ask("GET", "count") or 0) <= 11


def test_a_departed_client_waits_for_one_time_out_only(nodes):
    key = next(nodes[0].keys())
    with Proxy("--cluster", nodes[1], "--timeout", 1) as proxy, nodes[0].frozen():
        client = proxy.connect()
        assert client.ask("PING") == b"PONG"
        # So that no request times out before the client has left.
        with frozen(proxy):
            client.send(encode("INCR", key) * 500)
            # A reset may discard what is still on its way.
            eventually(lambda: unsent_bytes(client) == 0, "the requests do not arrive")
            leave(client, True)
        proxy.wait_for_log("which has left")
        eventually(lambda: "connected_clients:1\r" in proxy.ask("INFO", "clients").decode(), "the client is kept")


@pytest.mark.parametrize("read", ["SORT {b}cart BY nosort GET {b}price:*", "SORT_RO {b}cart BY nosort GET {b}price:*"])
def test_a_read_of_unnamed_keys_waits_for_a_retried_write(nodes, read):
    source, target = nodes
    number = slot(b"b")
    with Proxy("--cluster", source) as proxy, proxy.connect(timeout=60) as client:
        assert client.ask("RPUSH", "{b}cart", 1) == 1 and client.ask("SET", "{b}price:1", "old") == b"OK"
        source.run("CLUSTER", "SETSLOT", number, "MIGRATING", target.id)
        client.send(encode("MSET", "{b}price:1", "new", "{b}price:2", "new") + encode(*read.split()))
        eventually(lambda: proxy.info("proxy")["proxy_held_requests"] == "1", "the write is not refused")
        source.run("CLUSTER", "SETSLOT", number, "STABLE")
        assert [client.read(), client.read()] == [b"+OK\r\n", b"*1\r\n$3\r\nnew\r\n"]


FLOODS = {
    "shared": lambda key: encode("SET", key, b"x" * 400_000),
    "own connection": lambda key: encode("SET", key, b"x" * 600_000),
    "pipeline": lambda key: encode("SET", key, b"x" * 4000) * 100,
    "split": lambda key: encode("DEL", key, *(f"{number:040}" for number in range(150))),
    "memcached": lambda key: b"set %s 0 0 400000\r\n%s\r\n" % (key.encode(), b"x" * 400_000),
}


@pytest.mark.parametrize("name", FLOODS)
def test_departed_clients_of_a_stalled_node_do_not_fill_the_memory(nodes, name):
    stalled, healthy = nodes
    key, other = next(stalled.keys()), next(healthy.keys())
    request = FLOODS[name](key)
    with Proxy("--cluster", healthy, *LIMITS) as proxy, proxy.connect(timeout=60) as bystander:
        assert bystander.ask("MSET", key, 0, other, 0) == b"OK"
        before = proxy.rss()
        with stalled.frozen():
            for _ in range(300):
                with socket.create_connection(proxy.memcached_address if name == "memcached" else proxy.address) as client:
                    client.setblocking(False)
                    client.send(request)
            proxy.wait_for_log("reading less from clients")
            assert bystander.ask("INCR", other) == 1 and proxy.ask("INCR", other) == 2
        eventually(lambda: proxy.info("clients")["connected_clients"] == "2", "the departed clients are kept")
        assert proxy.info("stats")["evicted_clients"] == "0"
        assert proxy.peak_rss() - before < 2.5 * (LIMIT_MB << 20)


def test_uploads_beyond_the_limit_take_turns(nodes):
    with Proxy("--cluster", nodes[0], *LIMITS) as proxy, ThreadPoolExecutor(64) as pool:
        before, value = proxy.rss(), b"x" * (2 << 20)
        assert list(pool.map(lambda number: proxy.ask("SET", number % 4, value), range(128))) == [b"OK"] * 128
        assert proxy.peak_rss() - before < 3 * LIMIT_MB << 20


@pytest.mark.parametrize(("count", "size"), [(50, 3_000_000), (4, 15_000_000)])
def test_small_requests_are_served_while_uploads_wait_for_a_stalled_node(nodes, count, size):
    stalled, healthy = nodes
    key, other, value = next(stalled.keys()), next(healthy.keys()), b"x" * size
    with Proxy("--cluster", healthy, *LIMITS) as proxy, proxy.connect(timeout=30) as bystander, ThreadPoolExecutor(count) as pool:
        assert bystander.ask("SET", other, 0) == b"OK"
        with stalled.frozen():
            uploads = [pool.submit(proxy.ask, "SET", key, value) for _ in range(count)]
            proxy.wait_for_log("reading less from clients")
            for number in range(1, 11):
                assert bystander.ask("INCR", other) == number and proxy.ask("PING") == b"PONG"
        assert [upload.result() for upload in uploads] == [b"OK"] * count


@pytest.mark.medium
def test_more_held_requests_than_a_connection_takes_are_all_answered(nodes):
    stalled, healthy = nodes
    # A read of so many keys is split by slot.
    keys = list({slot(key.encode()): key for key in itertools.islice(stalled.keys(), 5000)}.values())[:1025]
    with Proxy("--cluster", healthy, "--timeout", 600) as proxy, contextlib.ExitStack() as stack:
        assert proxy.ask("MSET", *(word for key in keys for word in (key, key))) == b"OK"
        observer, *clients = [stack.enter_context(proxy.connect(timeout=120)) for _ in range(221)]

        def held_requests():
            """The answer waits while the proxy splits all the requests, which takes seconds of CPU time."""
            return int(re.search(rb"proxy_held_requests:(\d+)", observer.ask("INFO", "proxy"))[1])

        with stalled.frozen():
            for client in clients:
                client.send(encode("MGET", *keys))
            eventually(lambda: held_requests() > 2 * 65536, "too few requests are held")
        assert {client.read() for client in clients} == {encode(*keys)}
        eventually(lambda: held_requests() == 0, "requests are still held")


def test_a_command_with_more_keys_than_fit_is_refused(nodes):
    with Proxy("--cluster", nodes[0], "--client-buffer-mb", 1, "--total-buffer-mb", 1) as proxy:
        assert "too many keys" in proxy.ask("MGET", *range(5000))
        assert proxy.ask("MGET", *range(500)) == [None] * 500


class ProxyWithFewFiles(Proxy):
    def arguments(self):
        # Without the capability, root cannot raise the hard limit either.
        unprivileged = ["setpriv", "--bounding-set", "-sys_resource"] if os.geteuid() == 0 else []
        return ["prlimit", "--nofile=128:128", *unprivileged, *super().arguments()]


def test_out_of_files_new_clients_are_refused_and_old_ones_served(nodes):
    with ProxyWithFewFiles("--cluster", nodes[0]) as proxy, contextlib.ExitStack() as stack:
        assert resource.prlimit(proxy.process.pid, resource.RLIMIT_NOFILE) == (128, 128)
        old = stack.enter_context(proxy.connect(timeout=60))
        assert old.ask("PING") == b"PONG"
        crowd = [stack.enter_context(proxy.connect(timeout=60)) for _ in range(300)]
        replies = [client.ask("PING") for client in crowd]
        refusals = [reply for reply in replies if reply != b"PONG"]
        assert len(refusals) > 172 and all(isinstance(reply, ErrorReply) and "open files" in reply for reply in refusals)
        for client in [client for client, reply in zip(crowd, replies, strict=True) if reply == b"PONG"]:
            client.send(encode("BLPOP", "jobs", 0))
        proxy.wait_for_log(re.compile(r"\d: the proxy is short of open files"))
        assert [old.ask("SET", next(node.keys()), 1) for node in nodes] == [b"OK", b"OK"]


@pytest.mark.parametrize("commands", [["BLPOP jobs 0"], ["WATCH k", "UNWATCH"], ["SUBSCRIBE news", "UNSUBSCRIBE news"]], ids=lambda c: c[0])
def test_out_of_files_idle_connections_are_given_up(nodes, commands):
    with ProxyWithFewFiles("--cluster", nodes[0]) as proxy, contextlib.ExitStack() as stack:
        crowd = [stack.enter_context(proxy.connect(timeout=60)) for _ in range(60)]
        assert crowd[-1].ask("RPUSH", "jobs", *range(60)) == 60
        for client in crowd:
            client.send(b"".join(encode(*command.split()) for command in commands))
        assert not [reply for client in crowd for reply in client.read_many(len(commands)) if reply.startswith(b"-")]
