"""CoronetCache with Coronet's leases, in a cluster, and with its mutex on redis-server. The Swift side is Tests/Client/ClientChecks."""

import contextlib

import pytest

from support import settings
from support.cluster import Cluster
from support.freezing import freeze
from support.proxy import Proxy
from support.server import Server
from support.slots import slot
from support.swift_checks import Scenario, ask, calls, run

BINARIES = pytest.mark.parametrize("binary", [settings.CORONET, settings.REDIS], ids=["coronet", "redis"])


@pytest.fixture(scope="module")
def three():
    with Cluster() as cluster:
        cluster.start(3, {"hotkeys-min-rate": 20})
        yield cluster.form(primaries=3)


@pytest.fixture(params=["coronet", "redis", "cluster"])
def servers(request):
    """Empty servers. The client is told of the first only."""
    if request.param != "cluster":
        return [request.getfixturevalue("node1" if request.param == "coronet" else "redis")]
    nodes = request.getfixturevalue("three").nodes
    for node in nodes:
        node.run("FLUSHALL")
    return nodes


@pytest.mark.quick("coronet")
def test_1000_concurrent_misses_from_four_processes_cause_one_load(servers):
    with contextlib.ExitStack() as stack:
        processes = [stack.enter_context(Scenario("stampede", servers[0])) for _ in range(4)]
        requests = []
        for _ in range(3):
            requests.append(sorted(process.request() for process in processes))
            for process in processes:
                process.answer()
        assert requests == [["ready"] * 4, ["all missed"] * 4, ["loads 0"] * 3 + ["loads 1"]]


def test_a_loader_that_dies_is_replaced(servers):
    with Scenario("hanging-loader", servers[0]) as loader:
        assert loader.request() == "loading"
        loader.kill()
    run("waiter", servers[0])


def test_a_slow_loader_never_overwrites_a_newer_invalidation(servers):
    run("slow-loader", servers[0])


@BINARIES
def test_a_near_cache_drops_its_entries_when_its_connection_breaks(binary):
    server = Server(binary=binary).start()
    with contextlib.ExitStack() as stack, Scenario("near-disconnect", server) as scenario:
        stack.callback(server.kill)
        with scenario.asks("disconnect, then write"), server.connect() as connection:
            # One request, so that the client cannot reconnect in between and be told of the write.
            connection.send(b"CLIENT KILL TYPE normal\r\nSET item:n new\r\n")
            assert connection.read_many(2)[1] == b"+OK\r\n"
        with scenario.asks("freeze"):
            freeze(server)


def test_near_caches_follow_writes_and_flushes(servers):
    with Scenario("near", servers[0]) as scenario, scenario.asks("flush"):
        for server in servers:
            assert ask(server, "FLUSHALL") == b"OK"


@pytest.mark.quick("coronet-*", "cluster-reads", "redis-reads")
@pytest.mark.parametrize("name", ["reads", "failed-loads", "stale", "early-refresh", "batches", "writes", "write-behind", "lock", "split"])
def test_scenario(servers, name):
    run(name, servers[0])


def test_tags(servers, request):
    run("no-tags" if request.node.callspec.id == "redis" else "tags", servers[0])


def test_failed_invalidations_are_retried_and_their_keys_not_served(start):
    server = start()
    with Scenario("refused-invalidations", server) as scenario:
        with scenario.asks("refuse"):
            assert ask(server, "ACL", "SETUSER", "default", "-del", "-tag.invalidate") == b"OK"
        with scenario.asks("allow"):
            assert ask(server, "ACL", "SETUSER", "default", "+@all") == b"OK"


def test_an_invalidation_outlasts_a_failover(cluster):
    primary, replica = cluster.start(2)
    cluster.form(primaries=1)
    with Scenario("invalidation-failover", primary, replica) as scenario:
        with scenario.asks("kill the primary"):
            primary.kill()
        with scenario.asks("promote the replica"):
            replica.run("CLUSTER", "FAILOVER", "TAKEOVER")


def test_reads_go_to_the_database_while_the_cache_is_down():
    server = Server()
    with contextlib.ExitStack() as stack, Scenario("cache-down", server) as scenario, scenario.asks("start"):
        stack.enter_context(server)


def test_an_announced_key_is_read_from_other_nodes(three):
    [owner] = [node for node in three.nodes if slot(b"item:hot") in node.myself().slots]
    with Scenario("announced", owner) as scenario, scenario.asks("split"):
        for node in three.nodes:
            node.run("CONFIG", "RESETSTAT")
    total = sum(calls(node, "lease.get") for node in three.nodes)
    print(f"the owner served {calls(owner, 'lease.get')} of {total} reads")
    assert total >= 2000 and calls(owner, "lease.get") <= 200


@pytest.mark.medium
def test_the_patterns_work_through_the_proxy(three):
    for node in three.nodes:
        node.run("FLUSHALL")
    with Proxy("--cluster", three.nodes[0]) as proxy:
        for name in ("commands", "slow-loader", "batches", "writes", "lock", "ordered"):
            run(name, proxy)


@pytest.mark.medium
def test_the_patterns_work_on_a_redis_cluster(cluster):
    cluster.start(2, binary=settings.REDIS)
    cluster.form(primaries=2)
    for name in ("commands", "slow-loader", "batches", "split", "lock"):
        run(name, cluster.nodes[0])
