"""The proxy while slots move and nodes fail."""

import itertools
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import settings
from support.cluster import admin, eventually, read_all
from support.proxy import Proxy
from support.resp import encode, parse
from support.slots import slot
from support.waiting import wait_for


def test_a_failover_is_hidden(cluster):
    primary, _, _, replica = cluster.start(4, {"core-ports": "yes"})
    cluster.form(primaries=3)
    key = next(primary.keys())
    with Proxy("--cluster", primary) as proxy, proxy.connect(timeout=60) as client, proxy.connect() as subscriber:
        assert client.ask("SET", key, 0) == client.ask("WATCH", f"{{{key}}}unchanged") == b"OK"
        subscriber.ask("SUBSCRIBE", "news")
        eventually(lambda: read_all(replica, [key]) == [b"0"], "the replica is behind")
        primary.kill()
        assert subscriber.read_to_close() == b""
        client.send(encode("GET", key) + encode("INCR", key) * 50 + encode("DBSIZE"))
        with cluster.detecting_failures():
            replies = client.read_many(52)
        assert list(map(parse, replies)) == [b"0", *range(1, 51), 1]
        assert client.pipeline([["MULTI"], ["SET", key, 100], ["EXEC"]])[2] == b"*-1\r\n"


def test_manual_failovers_under_load_lose_and_repeat_nothing(cluster):
    primary, _, _, replica = cluster.start(4, {"core-ports": "yes"})
    cluster.form(primaries=3)
    counts = itertools.count(1)
    with Proxy("--cluster", primary) as proxy, proxy.connect(timeout=60) as client:
        def write():
            wanted = [next(counts)] * 100 + [next(counts)] * 100
            assert list(map(parse, client.pipeline([["INCR", key] for key in range(100)] * 2))) == wanted

        for node in (replica, primary):
            write()
            node.run("CLUSTER", "FAILOVER")
            wait_for(lambda node=node: write() or node.myself().ranges, "no failover", every=0)
            write()
            cluster.settle()


@pytest.mark.medium
def test_growing_and_shrinking_under_load_is_hidden(cluster):
    seed, _ = cluster.start(2, directives := {"core-ports": "yes"})
    cluster.form(primaries=2)
    new = cluster.add(directives, cores=2)
    counts = itertools.count(1)
    with Proxy("--cluster", seed) as proxy, proxy.connect(timeout=60) as client, ThreadPoolExecutor() as pool:
        def write():
            count = next(counts)
            replies = client.pipeline([["INCR", key] for key in range(100)] + [["MGET", *range(100)]])
            assert list(map(parse, replies)) == [count] * 100 + [[b"%d" % count] * 100]

        for words in (("add", new, seed), ("remove", seed)):
            write()
            tool = pool.submit(admin, *words, "--yes")
            while not tool.done():
                write()
            tool.result()
            write()
            eventually(lambda: client.ask("DBSIZE") == 100, "keys are missing")
        assert new.run("DBSIZE") > 0


def test_ask_and_moved_are_hidden_on_redis_server(cluster):
    source, target = cluster.start(2, binary=settings.REDIS)
    cluster.form(primaries=2)
    tag = next(source.keys())
    old, new, number = f"{{{tag}}}old", f"{{{tag}}}new", slot(tag.encode())
    with Proxy("--cluster", source) as proxy, proxy.connect(timeout=60) as client:
        assert client.ask("INCR", old) == 1
        target.run("CLUSTER", "SETSLOT", number, "IMPORTING", source.id)
        source.run("CLUSTER", "SETSLOT", number, "MIGRATING", target.id)
        replies = client.pipeline([["INCR", new], ["INCR", old], ["MULTI"], ["INCR", new], ["EXEC"]])
        assert list(map(parse, replies)) == [1, 2, b"OK", b"QUEUED", [2]]
        client.send(encode("MGET", old, new) + encode("INCR", old))
        eventually(lambda: proxy.info()["proxy_held_requests"] == "1", "TRYAGAIN is not held")
        source.run("MIGRATE", *target.address, old, 0, 5000)
        for node in (target, source):
            node.run("CLUSTER", "SETSLOT", number, "NODE", target.id)
        assert list(map(parse, client.read_many(2))) == [[b"2", b"2"], 3]
        assert client.ask("INCR", old) == 4


def test_waiting_is_bounded_and_a_sent_write_is_not_repeated(cluster):
    node = cluster.add(binary=settings.REDIS)
    cluster.form(primaries=1)
    with Proxy("--cluster", node, "--timeout", 2) as proxy:
        assert proxy.ask("INCR", "a") == 1
        with node.frozen():
            assert "may or may not have run" in proxy.ask("INCR", "a")
            assert proxy.ask("INCR", "a").startswith("CLUSTERDOWN the proxy gave up")
        assert proxy.ask("GET", "a") == b"2"


def test_reads_go_to_a_replica_until_it_dies(cluster):
    primary, replica = cluster.start(2)
    cluster.form(primaries=1)
    with Proxy("--cluster", primary, "--read-from-replicas") as proxy:
        assert proxy.ask("SET", "a", 1) == b"OK"
        eventually(lambda: proxy.ask("GET", "a") == b"1" and int(replica.info()["keyspace_hits"]), "the replica is not read")
        assert proxy.ask("GETS", "a") == primary.run("GETS", "a")
        replica.kill()
        assert proxy.ask("MGET", "a", "b") == [b"1", None]
