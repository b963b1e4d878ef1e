"""A node that lacks a user affects only its own keys, and a user's connections to the nodes are pooled."""

import contextlib

from support.proxy import Proxy, connections_by_user
from support.resp import encode
from support.waiting import wait_for

APP = "ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all"


def test_the_other_shards_serve_whichever_primary_lacks_the_user(cluster):
    nodes = cluster.start(3)
    cluster.form()
    with Proxy("--cluster", nodes[0]) as proxy:
        for index, lacking in enumerate(nodes):
            for node in nodes:
                node.run(*APP)
            key = next(nodes[index - 1].keys())
            with proxy.log_in("app") as opened:
                lacking.run("ACL", "DELUSER", "app")
                with proxy.log_in("app") as late:
                    assert (late.ask("GET", key), late.ask("PUBLISH", "news", 1)) == (None, 0)
                    assert "WRONGPASS" in late.ask("GET", next(lacking.keys()))
                    assert late.ask("EXISTS", key) == 0
                assert opened.pipeline([("MULTI",), ("INCR", key), ("EXEC",)])[2] == b"*1\r\n:1\r\n"


def test_a_silent_primary_does_not_hold_up_logins(cluster):
    first, second = cluster.start(2, {"requirepass": "own"})
    cluster.form(primaries=2)
    key = next(second.keys())
    for node in cluster.nodes:
        node.run(*APP)
    with Proxy("--cluster", second, "--password", "own", "--timeout", 3600) as proxy, first.frozen():
        with proxy.log_in("app") as client:
            assert client.pipeline([("MULTI",), ("INCR", key), ("EXEC",)])[2] == b"*1\r\n:1\r\n"
            assert client.ask("AUTH", "app", "guess").startswith("WRONGPASS")


def test_the_primary_is_read_if_the_replica_lacks_the_user(cluster):
    primary, _ = cluster.start(2)
    cluster.form(primaries=1)
    primary.run(*APP)
    primary.run("SET", "k", "v")
    with Proxy("--cluster", primary, "--read-from-replicas") as proxy:
        for _ in range(5):
            with proxy.log_in("app") as client:
                assert client.ask("GET", "k") == b"v"


def test_page_views_share_connections_which_end_when_idle(cluster):
    node = cluster.add()
    cluster.form(primaries=1)
    node.run(*APP)
    node.run(*APP[:2], "blog", *APP[3:])
    view = [("GET", "page"), ("WATCH", "cart"), ("MULTI",), ("INCR", "cart"), ("EXEC",), ("BLPOP", "jobs", 0.001)]
    with Proxy("--cluster", node) as proxy, node.connect() as admin:
        def accepted():
            return int(admin.ask("INFO", "stats").split(b"total_connections_received:")[1].split()[0])

        before = accepted()
        with proxy.connect() as persistent:
            for number in range(200):
                user = ("app", "blog")[number % 2]
                with contextlib.nullcontext(persistent) if number < 100 else proxy.connect() as client:
                    assert client.pipeline([("AUTH", user, "secret"), *view])[5] == b"*1\r\n:%d\r\n" % (number + 1)
        assert sum(connections_by_user(node)[user] for user in ("app", "blog")) <= 16
        # The rest reads the topology, once a second.
        assert accepted() - before < 100
        wait_for(lambda: not connections_by_user(node).keys() & {"app", "blog"}, seconds=60, every=0.5)


def test_what_a_user_may_not_undo_is_not_left_to_the_next_client(cluster):
    node = cluster.add()
    cluster.form(primaries=1)
    node.run(*APP, "-unwatch", "-unsubscribe")
    with Proxy("--cluster", node) as proxy:
        with proxy.log_in("app") as client:
            assert client.ask("WATCH", "first") == b"OK"
            client.ask("SUBSCRIBE", "news")
            client.send(encode("UNSUBSCRIBE"))
            client.read_to_close()
        wait_for(lambda: node.run("PUBLISH", "news", 1) == 0)
        node.run("SET", "first", 1)
        with proxy.log_in("app") as client:
            assert client.pipeline([("WATCH", "second"), ("MULTI",), ("INCR", "second"), ("EXEC",)])[3] == b"*1\r\n:1\r\n"


def test_a_transaction_never_runs_without_its_multi(cluster):
    node = cluster.add()
    cluster.form(primaries=1)
    node.run(*APP)
    with Proxy("--cluster", node, "--timeout", 1) as proxy:
        with proxy.log_in("app") as client:
            assert client.pipeline([("MULTI",), ("SET", "stock", 1)]) == [b"+OK\r\n", b"+QUEUED\r\n"]
            node.run("ACL", "SETUSER", "app", "-multi")
            assert client.ask("EXEC").startswith("EXECABORT")
        node.run(*APP)
        with proxy.log_in("app") as client, node.frozen():
            client.send(encode("MULTI") + encode("SET", "stock", 2) + encode("EXEC"))
            assert client.read_to_close().splitlines() == [b"-CLUSTERDOWN the proxy gave up: no node has checked the user's permissions"]
        assert proxy.ask("GET", "stock") is None
