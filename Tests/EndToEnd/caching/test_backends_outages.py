"""The Python package of Backends/ while nodes hang, die, or have their addresses taken."""

import asyncio
import concurrent.futures
import contextlib
import importlib
import json
import threading
import types
import uuid
from pathlib import Path

import pytest
from redis import VERSION, RedisError
from redis.connection import AbstractConnection

from support.cluster import Cluster
from support.freezing import frozen
from support.proxy import Proxy
from support.waiting import wait_for

pytestmark = pytest.mark.medium

# A lease that is left behind outlasts the test.
PATIENT = {"lease": 600, "wait": 1800}
# In a cluster of two primaries, these belong to the first and the second.
FIRST, SECOND = "{b}", "{a}"


@pytest.fixture
def package(monkeypatch):
    monkeypatch.syspath_prepend(Path(__file__).parents[3] / "Backends/python")
    return importlib.import_module("coronet_cache")


@pytest.fixture
def time_outs(monkeypatch):
    """The reads that have kept a request waiting until they failed."""
    failed, read = [], AbstractConnection.read_response

    def counted(*arguments, **options):
        try:
            return read(*arguments, **options)
        except RedisError as error:
            if "Timeout" in str(error) and threading.current_thread().name != "coronet-cache-recovery":
                failed.append(error)
            raise
    monkeypatch.setattr(AbstractConnection, "read_response", counted)
    return failed


def url(node):
    return f"redis://127.0.0.1:{node.port}"


def is_cached(cache, key):
    """Both calls load the same value, because the cache may come back between them and store the second."""
    loads = []
    cache.get_or_set(key, lambda: "stored", ttl=600)
    return cache.get_or_set(key, lambda: loads.append(key) or "stored", ttl=600) == "stored" and not loads


def form(cluster, count, primaries):
    cluster.start(count, {"cluster-node-timeout": 600_000}, cores=1)
    return cluster.form(primaries=primaries).nodes


@pytest.mark.parametrize("kind", ["node", "cluster"])
def test_a_hung_cache_costs_one_time_out_and_is_used_again_without_leases_left(package, start, cluster, time_outs, kind):
    nodes = form(cluster, 2, 2) if kind == "cluster" else [start()]
    cache = package.Cache(url(nodes[0]), cluster=kind == "cluster", socket_timeout=0.5, **PATIENT)
    keys = [f"{shard}{number}" for number in range(5) for shard in (FIRST, SECOND)]
    wait_for(lambda: is_cached(cache, FIRST) and is_cached(cache, SECOND))
    with contextlib.ExitStack() as stack:
        for node in nodes:
            stack.enter_context(frozen(node))
        time_outs.clear()
        assert [cache.get_or_set(key, key.upper, ttl=600) for key in keys] == [key.upper() for key in keys]
        assert asyncio.run(cache.aget_or_set("other", lambda: "row", ttl=600)) == "row"
        # Before 8.2, redis-py asks each node for the topology inside the call that has failed.
        assert len(time_outs) == 1 + (len(nodes) if kind == "cluster" and VERSION < (8, 2) else 0)
    # The first key's lease is granted only now, to nobody.
    for key in keys:
        wait_for(lambda key=key: is_cached(cache, key))


def test_concurrent_tasks_do_not_queue_for_a_time_out_each(package, start, time_outs):
    node = start()
    cache = package.Cache(url(node), socket_timeout=0.3, **PATIENT)

    async def burst():
        asyncio.get_running_loop().set_default_executor(concurrent.futures.ThreadPoolExecutor(4))
        return await asyncio.gather(*(cache.aget_or_set(f"{number}", number.__int__, ttl=600) for number in range(40)))
    with frozen(node):
        assert asyncio.run(burst()) == list(range(40))
    assert 1 <= len(time_outs) <= 4


def test_the_healthy_nodes_of_a_cluster_stay_in_use(package, cluster):
    nodes = form(cluster, 2, 2)
    cache = package.Cache(url(nodes[0]), cluster=True, socket_timeout=0.5, **PATIENT)
    wait_for(lambda: is_cached(cache, FIRST) and is_cached(cache, SECOND))
    with nodes[0].frozen():
        assert not is_cached(cache, FIRST)
        wait_for(lambda: is_cached(cache, SECOND))


def test_nobody_waits_for_a_shard_that_the_proxy_reports_as_busy_because_it_is_down(package, cluster):
    nodes = form(cluster, 1, 1)
    with Proxy("--cluster", nodes[0], "--miss-after-ms", "50") as proxy:
        cache = package.Cache(url(proxy), socket_timeout=60, **PATIENT)
        wait_for(lambda: is_cached(cache, "warm"))
        with nodes[0].frozen():
            assert cache.get_or_set("key", lambda: "row", ttl=600) == "row"
        wait_for(lambda: is_cached(cache, "key"))


def test_a_cluster_is_reached_through_any_listed_node(package, cluster):
    primary, replica = form(cluster, 2, 1)
    replica.kill()
    urls, options = [url(replica), url(primary)], {"cluster": True, "socket_connect_timeout": 60, "socket_timeout": 60}
    assert is_cached(package.Cache(urls, **options), "key")
    backend = importlib.import_module("coronet_cache.django").CoronetCache(urls, {"OPTIONS": options})
    backend.set("session", 1)
    assert backend.get("session") == 1


def test_tags_are_invalidated_on_every_shard_and_after_a_failover(package, cluster):
    nodes = form(cluster, 3, 2)
    options = {"cluster": True, "socket_connect_timeout": 60, "socket_timeout": 60}

    def check(cache, keys):
        assert [cache.get_or_set(key, lambda: "row", ttl=600, tags="tag") for key in keys] == ["row"] * len(keys)
        cache.invalidate_tags("tag")
        assert [cache.get_or_set(key, lambda: "new", ttl=0) for key in keys] == ["new"] * len(keys)

    # Each asks a random node, so some will ask the one that is gone.
    caches = [package.Cache(url(nodes[0]), **options) for _ in range(6)]
    for cache in caches:
        check(cache, [FIRST, SECOND])
    nodes[0].kill()
    nodes[2].run("CLUSTER", "FAILOVER", "TAKEOVER")
    wait_for(lambda: all({shard[2][1] for shard in node.run("CLUSTER", "SLOTS")} == {nodes[1].port, nodes[2].port} for node in nodes[1:]))
    assert caches[0].get_or_set(FIRST + "absent", lambda: "loaded", ttl=600) == "loaded"
    assert not caches[1].delete(FIRST + "other")
    for cache in caches:
        check(cache, [SECOND])


def test_a_client_still_knows_the_nodes_after_all_were_down(package, cluster):
    [node] = form(cluster, 1, 1)
    options = {"cluster": True, "socket_connect_timeout": 60, "socket_timeout": 60}
    backend = importlib.import_module("coronet_cache.django").CoronetCache(url(node), {"OPTIONS": options})
    backend.set("key", "row")
    node.kill()
    assert backend.get_or_set("key", "loaded") == "loaded"
    with Cluster() as rebuilt:
        rebuilt.add(port=node.port)
        rebuilt.form(primaries=1)
        backend.set("key", "row")
        backend.clear()
        assert not backend.has_key("key")


def test_another_cluster_at_a_known_address_is_used_only_once_the_own_one_is_gone(package, cluster):
    primary, replica = form(cluster, 2, 1)
    wait_for(lambda: len(primary.run("CLUSTER", "SLOTS")[0]) == len(replica.run("CLUSTER", "SLOTS")[0]) == 4)
    cache = package.Cache([url(replica), url(primary)], cluster=True, socket_connect_timeout=60, socket_timeout=60)
    assert is_cached(cache, "key")
    replica.kill()
    with Cluster() as other:
        stranger = other.add(port=replica.port)
        other.form(primaries=1)
        # The stranger is to be asked first. redis-py 8 shuffles the nodes, except for the one that failed last.
        manager = cache._server.client.nodes_manager
        manager.startup_nodes = {node.endpoint: manager.startup_nodes[node.endpoint] for node in (replica, primary)}
        manager.initialize(**{"last_failed_node_name": primary.endpoint} if VERSION >= (8,) else {})
        assert is_cached(cache, "ours")
        assert (primary.run("EXISTS", "ours"), stranger.run("DBSIZE")) == (1, 0)
    primary.kill()
    with Cluster() as rebuilt:
        rebuilt.add(port=primary.port)
        rebuilt.form(primaries=1)
        wait_for(lambda: is_cached(cache, "again"))


def test_django_decodes_the_responses_of_a_cluster(package, cluster):
    options = {"cluster": True, "decode_responses": True, "serializer": json, "socket_connect_timeout": 60, "socket_timeout": 60}
    backend = importlib.import_module("coronet_cache.django").CoronetCache(url(form(cluster, 1, 1)[0]), {"OPTIONS": options})
    assert [backend.get_or_set("key", value) for value in ("row", "other")] == ["row", "row"]
    backend.clear()
    assert not backend.has_key("key")


@pytest.mark.parametrize("protocol", [2, 3])
def test_every_call_follows_a_slot_that_moves_to_a_node_without_slots(package, cluster, caplog, protocol):
    old, new = form(cluster, 1, 1)[0], cluster.add({"cluster-node-timeout": 600_000}, cores=1)
    old.run("CLUSTER", "MEET", *new.address)
    cluster.settle()
    slot = old.run("CLUSTER", "KEYSLOT", FIRST)
    new.run("CLUSTER", "SETSLOT", slot, "IMPORTING", old.id)
    old.run("CLUSTER", "SETSLOT", slot, "MIGRATING", new.id)
    options = {"cluster": True, "protocol": protocol, "socket_connect_timeout": 60, "socket_timeout": 60, **PATIENT}

    def backend():
        """Each has a client of its own, which has yet to hear of the new node."""
        name = uuid.uuid4().hex
        return importlib.import_module("coronet_cache.django").CoronetCache(url(old), {"OPTIONS": {**options, "client_name": name}})

    cache = package.Cache(url(old), **options)
    assert is_cached(cache, FIRST) and new.run("DBSIZE") == 1
    assert asyncio.run(package.Cache(url(old), **options).aget_or_set(FIRST, lambda: "loaded", ttl=600)) == "stored"
    assert package.Cache(url(old), **options).delete(FIRST)
    assert [backend().get_or_set(FIRST, value, tags="tag") for value in (1, 2)] == [1, 1]
    assert (backend().incr(FIRST), backend().incr_version(FIRST), backend().get(FIRST, version=2)) == (2, 2, 2)
    package.Cache(url(old), **options).invalidate_tags(":tag")
    assert backend().get(FIRST, version=2) is None
    data = {FIRST: 1, SECOND: 2}
    for remove in (lambda: backend().delete_many(data), lambda: backend().set_many(data, 0), lambda: backend().clear()):
        backend().set_many(data)
        assert backend().get_many(data) == data
        remove()
        assert backend().get_many(data) == {}
        assert backend().get_or_set(FIRST, lambda remove=remove: [remove(), "old"][1]) == "old"
        assert not backend().has_key(FIRST)
    assert not [record for record in caplog.records if record.name == "coronet_cache" and record.threadName != "coronet-cache-recovery"]


@pytest.mark.parametrize("options, query", [({"max_connections": 1}, ""), ({}, "?max_connections=1&client_name=shop")])
def test_the_requests_on_a_cluster_do_not_share_djangos_limit_of_connections(package, cluster, options, query):
    node = form(cluster, 1, 1)[0]
    params = {"OPTIONS": {"cluster": True, "socket_connect_timeout": 60, "socket_timeout": 60, **options}}
    first, second = (importlib.import_module("coronet_cache.django").CoronetCache(url(node) + query, params) for _ in range(2))
    first.set("key", "row")
    client = first._cache.get_client()
    pool = client.get_redis_connection(client.get_default_node()).connection_pool
    with contextlib.ExitStack() as stack:
        stack.callback(pool.release, pool.get_connection(*["GET"] if VERSION < (5, 3) else []))
        assert second.get("key") == "row"


def test_a_coroutines_own_code_stays_in_its_task(package, node1):
    places = {}

    def note(hook, result):
        places[hook] = asyncio.current_task()
        return result

    def tags(hook):
        yield note(hook, "tag")

    async def run():
        serializer = types.SimpleNamespace(dumps=lambda value: note("dumps", value), loads=lambda payload: note("loads", payload))
        cache = package.Cache(url(node1), serializer=serializer, socket_timeout=60)
        for _ in range(2):
            assert await cache.aget_or_set("key", lambda: note("loader", b"row"), ttl=600, tags=tags("tags")) == b"row"
        await cache.ainvalidate_tags(tags("invalidated tags"))
        assert places == dict.fromkeys(["tags", "loader", "dumps", "loads", "invalidated tags"], asyncio.current_task())
    asyncio.run(run())
