"""An invalidation covers the cluster from any node and through the proxy, also while slots move, or names what it has missed."""

import itertools

import pytest
from support import regions
from support.cluster import Cluster, eventually
from support.ports import free_port
from support.proxy import Proxy
from support.resharding import migrations, outcome
from support.resp import ErrorReply, parse
from support.tags import NO_RECLAIMING, store
from proxy.test_proxy_caching import heat

# In the slots 3300, 7365 and 15495: one for each of three primaries.
KEYS = ["b", "c", "a"]


def fill(cluster, *tags):
    for key in KEYS:
        assert cluster.ask("TAG.SET", key, "v", "TAGS", *tags) == b"OK"


def values(cluster):
    return [cluster.ask("GET", key) for key in KEYS]


def invalidate(server, *words):
    """Repeats the command, as a client does: on a loaded machine a node may take longer than the 5 seconds."""
    def attempt():
        with server.connect(timeout=60) as client:
            reply = client.ask("TAG.INVALIDATE", *words)
        assert reply == b"OK" or "within 5000 ms" in reply or "TRYAGAIN" in reply, reply
        return reply == b"OK"

    eventually(attempt, "the invalidation keeps failing")


def test_any_node_covers_the_cluster_or_names_the_shard_that_it_misses(cluster):
    login = {"requirepass": "secret", "masterauth": "secret", "cluster-require-full-coverage": "no"}
    first, _, third, replica = cluster.start(4, login)
    cluster.form(primaries=3)
    for node in cluster.nodes:
        fill(cluster, "t")
        invalidate(node, "other", "t")
        assert values(cluster) == [None] * 3
    fill(cluster, "row:1")
    token = third.run("LEASE.GET", "{a}loading", 600_000)[2]
    assert first.run("TAG.INVALIDATEPREFIX", "row:", "SOFT") == b"OK"
    assert [cluster.ask("LEASE.GET", key, 1000)[0] for key in KEYS] == [b"refresh"] * 3
    assert third.run("LEASE.SET", "{a}loading", token, "old", "PX", 1000, "TAGS", "row:2") is None

    with first.connect() as client:
        _, queued, end = map(parse, client.pipeline([("MULTI",), ("TAG.INVALIDATE", "row:1"), ("EXEC",)]))
        assert "inside a transaction" in queued and end.startswith("EXECABORT")
        assert "from a script" in client.ask("EVAL", "return redis.call('TAG.INVALIDATE', 'row:1')", 0)
        assert client.ask("TAG.APPLY", "HARD", "TAGS", "0-16383", "row:1").startswith("TRYAGAIN")
        assert client.ask("TAG.APPLY", "HARD", "TAGS", "5-", "row:1") == "ERR invalid slot ranges"
    assert values(cluster) == [b"v"] * 3

    fill(cluster, "t")
    invalidate(first, "t")
    assert first.run("WAIT", 1, 9000) == 1
    first.kill()
    error = replica.ask("TAG.INVALIDATE", "t")
    assert error.startswith("PARTIAL") and f"{first.endpoint} ({first.id}, slots 0-5460)" in error and third.id not in error
    replica.run("CLUSTER", "FAILOVER", "TAKEOVER")
    eventually(lambda: third.ask("TAG.INVALIDATE", "other") == b"OK", "the new primary is not reached")
    assert replica.run("GET", "b") is None


@pytest.mark.long
def test_a_silent_primary_and_a_missing_login_are_named(cluster):
    first, second = cluster.start(2, {"requirepass": "secret"})
    cluster.form(primaries=2)
    assert "masterauth" in first.ask("TAG.INVALIDATE", "t")
    first.run("CONFIG", "SET", "masterauth", "secret")
    first.run("TAG.SET", "b", "v", "TAGS", "t")
    with second.frozen(), first.connect(timeout=60) as client:
        assert f"{second.id}, slots 8192-16383): no reply" in client.ask("TAG.INVALIDATE", "t")
        assert client.ask("GET", "b") is None
    invalidate(first, "t")


def test_through_the_proxy_and_its_copies(cluster):
    nodes = cluster.start(3, {"hotkeys-min-rate": 50})
    cluster.form(primaries=3)
    with Proxy("--cluster", nodes[0], "--hot-keys") as proxy, proxy.connect(timeout=60) as client:
        nodes[2].run(*NO_RECLAIMING)
        fill(cluster, "t")
        heat(client, nodes[2], "a")
        replies = client.pipeline([("TAG.INVALIDATE", "t"), *(("GET", key) for key in KEYS), ("TAG.SET", "a", "new", "TAGS", "t")])
        assert list(map(parse, replies)) == [b"OK", None, None, None, b"OK"]
        assert {node.info("coronet")["tag_invalidations"] for node in nodes} == {"1"}
        heat(client, nodes[2], "a")
        invalidate(nodes[0], "t")
        eventually(lambda: client.ask("GET", "a") is None, "the copy stays")


@pytest.mark.parametrize("dead", [0, 1])
def test_the_proxy_asks_another_primary_when_its_choice_has_died(cluster, dead):
    nodes = cluster.start(2)
    cluster.form(primaries=2)
    with Proxy("--cluster", nodes[0]) as proxy, proxy.connect(timeout=20) as client:
        assert [client.ask("TAG.SET", key, "v", "TAGS", "t") for key in "ba"] == [b"OK", b"OK"]
        nodes[dead].kill()
        assert nodes[dead].id in client.ask("TAG.INVALIDATE", "t")
        assert client.ask("GET", "ab"[dead]) is None
        assert len(client.ask("TIME")) == 2
        assert client.ask("CONFIG", "GET", "databases") == [b"databases", b"1"]


def test_invalidations_while_a_slot_moves_atomically(cluster):
    source, target = cluster.start(2)
    cluster.form(primaries=2)
    with source.connect() as client:
        for group in range(20):
            store(client, 30, f"group:{group}", prefix=f"{{b}}{group}:", value="v" * 500)
        for name in ("kept", "stale", "gone"):
            client.ask("TAG.SET", f"{{b}}{name}", "x" * 200_000, "TAGS", name)
    source.run(*NO_RECLAIMING)
    source.run("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 3300, 3300, "NODE", target.id, "MAXRATE", 500_000)
    eventually(lambda: "db0" in target.info("keyspace") or migrations(source)[0]["state"] == "success", "no key arrives")
    invalidate(source, "stale", "SOFT")
    # The handover waits until this key is reclaimed, and invalidations wait for the handover: none may follow before reclaiming is on.
    invalidate(target, "gone")
    source.run("DEBUG", "SET-ACTIVE-EXPIRE", 1)
    for turn in itertools.count():
        # What is stored after the reply stays, in the moving slot and in one of the target's own.
        invalidate(cluster.nodes[turn % 2], f"group:{turn % 10}")
        for key in (f"{{b}}new:{turn % 10}", f"{{a}}new:{turn % 10}"):
            eventually(lambda key=key, turn=turn: cluster.ask("TAG.SET", key, turn, "TAGS", f"group:{turn % 10}") == b"OK", "no write")
        if turn >= 9 and migrations(source)[0]["state"] in ("success", "failed"):
            break
    assert outcome(source)["state"] == "success"
    eventually(lambda: not isinstance(target.ask("GET", "b"), ErrorReply), "the target does not serve the slot")
    assert [target.run("EXISTS", *(f"{{b}}{group}:{number}" for number in range(30))) for group in range(20)] == [0] * 10 + [30] * 10
    assert [target.run("EXISTS", *(f"{{{name}}}new:{number}" for number in range(10))) for name in "ab"] == [10, 10]
    assert [target.run("LEASE.GET", f"{{b}}{name}", 1000)[0] for name in ("kept", "stale", "gone")] == [b"hit", b"refresh", b"load"]
    invalidate(source, "kept", "group:19")
    assert target.run("EXISTS", "{b}kept", "{b}19:0") == 0


def test_a_primary_that_imports_its_first_slot_key_by_key_is_reached(cluster):
    source, target = cluster.start(2)
    source.run("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    source.run("CLUSTER", "MEET", *target.address)
    cluster.settle()
    keys = ["{b}moved", "{b}large", "{b}left"]
    for key in keys:
        source.run("TAG.SET", key, "v" * (200_000 if "large" in key else 1), "TAGS", "t")
    target.run("CLUSTER", "SETSLOT", 3300, "IMPORTING", source.id)
    source.run("CLUSTER", "SETSLOT", 3300, "MIGRATING", target.id)
    source.run("MIGRATE", *target.address, "", 0, 9000, "KEYS", *keys[:2])
    assert target.info("coronet")["tagged_keys"] == "2"
    invalidate(source, "t")
    assert source.run("KEYS", "*") == target.run("KEYS", "*") == []


def test_a_cluster_hands_over_to_its_passive_region_without_invalidated_keys(start):
    ports = [free_port(run=3) for _ in range(3)]
    west = start(regions.directives("west", {"east": ports[0]}, region_mode="passive"), port=ports[2])
    with Cluster() as east:
        for port in ports[:2]:
            east.add(regions.directives("east", {"west": ports[2]}), port=port)
        east.form(primaries=2)
        for node in east.nodes:
            node.run(*NO_RECLAIMING)
            node.run("DEL", next(node.keys()))
        fill(east, "gone")
        east.ask("TAG.SET", "stale", "v", "TAGS", "stale")
        regions.drain(*east.nodes)
        assert regions.ask(west, "EXISTS", *KEYS) == 3
        invalidate(east.nodes[0], "gone")
        invalidate(east.nodes[1], "stale", "SOFT")
        east.ask("TAG.SET", "a", "new", "TAGS", "gone")
        regions.tool("promote", f"127.0.0.1:{west.port}")
        assert regions.ask(west, "MGET", *KEYS) == [None, None, b"new"] and regions.ask(west, "LEASE.GET", "stale", 1000)[0] == b"refresh"
        assert regions.ask(west, "TAG.INVALIDATE", "gone") == b"OK"
        eventually(lambda: east.ask("GET", "a") is None, "the invalidation does not reach the cluster")
