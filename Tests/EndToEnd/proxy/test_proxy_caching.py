"""Leases and hot keys through the proxy."""

import contextlib

import pytest

from support.cluster import Cluster
from support.proxy import Proxy
from support.resp import encode, parse
from support.waiting import wait_for

LONG = 600_000


@pytest.fixture(scope="module")
def nodes():
    with Cluster() as cluster:
        cluster.start(2, {"core-ports": "yes", "hotkeys-min-rate": 50})
        yield cluster.form(primaries=2).nodes


@pytest.fixture
def proxy(nodes):
    with Proxy("--cluster", nodes[0], "--cpus", "0,1", "--hot-keys") as proxy:
        assert proxy.ask("FLUSHALL") == b"OK"
        yield proxy


def reads_at(node):
    return int(node.info("commandstats").get("cmdstat_get", "calls=0,").split(",")[0].removeprefix("calls="))


def heat(client, node, key):
    """Reads the key until nine of ten reads no longer reach its node."""
    def is_copied():
        before = reads_at(node)
        client.pipeline([("GET", key)] * 200)
        return reads_at(node) - before < 20
    wait_for(is_copied, "the proxy makes no copy", seconds=60, every=0)


def test_waiters_do_not_block_the_shared_connections(proxy, nodes):
    with contextlib.ExitStack() as stack:
        loader, *waiters = (stack.enter_context(proxy.connect(timeout=30)) for _ in range(6))
        state, _, token = loader.ask("LEASE.GET", "b", LONG, "WAIT", LONG)
        assert state == b"load"
        assert loader.ask("LEASE.GET", "b", LONG, "WAIT", 10) == [b"busy", None, None]
        for waiter in waiters:
            waiter.send(encode("LEASE.GET", "b", LONG, "WAIT", LONG))
        wait_for(lambda: nodes[0].info("coronet")["lease_waiters"] == "5")
        waiters.pop().close()
        wait_for(lambda: nodes[0].info("coronet")["lease_waiters"] == "4")
        assert loader.ask("LEASE.SET", "b", token, "v", "PX", LONG) == b"OK"
        assert [parse(waiter.read())[1] for waiter in waiters] == [b"v"] * 4


def test_a_hot_key_is_served_from_a_copy_that_follows_writes(proxy, nodes):
    with proxy.connect(protocol=3) as client, proxy.connect() as listener:
        listener.ask("SUBSCRIBE", "__coronet__:hotkeys")
        heat(client, nodes[1], "a")
        assert parse(listener.read())[2].endswith(b" a")
        assert client.command("GET", "a") == b"_\r\n"
        for number, script in enumerate(["SET a %d", "DEL a b,SETNX a %d", "MSET a %d b 0", "MULTI,SET a %d,EXEC"] * 3):
            heat(client, nodes[1], "a")
            with proxy.connect() as writer:
                writer.pipeline([line.split() for line in (script % number).split(",")])
            assert client.ask("GET", "a") == b"%d" % number
        heat(client, nodes[1], "a")
        assert parse(client.pipeline([("GET", "a"), ("SET", "a", "own"), ("GET", "a")])[2]) == b"own"
        heat(client, nodes[1], "a")
        nodes[1].run("SET", "a", "direct")
        wait_for(lambda: client.ask("GET", "a") == b"direct", "the copy is not invalidated")
        wait_for(lambda: int(proxy.info()["proxy_hot_key_hits"]) > 1000)
        heat(client, nodes[1], "a")
        client.pipeline([("DEL", "a"), ("HSET", "a", "f", 1)])
        wait_for(lambda: str(client.ask("GET", "a")).startswith("WRONGTYPE"), "the error does not get through")


def test_copies_come_back_after_their_connection_is_lost(proxy, nodes):
    with proxy.connect() as client:
        heat(client, nodes[0], "b")
        assert nodes[0].run("CLIENT", "KILL", "TYPE", "pubsub") >= 1
        nodes[0].run("SET", "b", "new")
        wait_for(lambda: client.ask("GET", "b") == b"new", "the copy stays")
        heat(client, nodes[0], "b")


def test_a_copy_is_no_way_around_permissions(proxy, nodes):
    for node in nodes:
        node.run("ACL", "SETUSER", "narrow", "on", ">secret", "+@all", "~other")
    with proxy.connect() as client:
        client.ask("SET", "b", "private")
        heat(client, nodes[0], "b")
        assert client.ask("AUTH", "narrow", "secret") == b"OK"
        assert client.ask("GET", "b").startswith("NOPERM")


@pytest.mark.long
def test_a_key_that_has_cooled_is_dropped(proxy, nodes):
    with proxy.connect() as client:
        heat(client, nodes[0], "b")
    wait_for(lambda: proxy.info()["proxy_hot_keys"] != "0")
    wait_for(lambda: proxy.info()["proxy_hot_keys"] == "0")
