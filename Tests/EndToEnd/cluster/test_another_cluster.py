"""Programs stay with their cluster when another one's node gets an address of it, and follow one that was rebuilt."""

import contextlib

import pytest

from support.another_cluster import CASES, Program, check, has_key
from support.cluster import Cluster, eventually
from support.ports import free_port
from support.postgres import Postgres
from support.proxy import Proxy
from support.regions import ask
from support.server import Server
from support.shop import Shop


@pytest.mark.quick("rebuilt")
@pytest.mark.parametrize("case", CASES)
def test_the_proxy(case):
    @contextlib.contextmanager
    def program(seeds):
        with Proxy("--timeout", 1, *(f"--cluster=127.0.0.1:{port}" for port in seeds)) as proxy:
            yield Program(lambda number: proxy.ask("SET", f"m:{number}", 1), has_key)

    check(case, program)


@pytest.fixture(scope="module")
def postgres():
    with Postgres() as server:
        yield server


@pytest.mark.medium
@pytest.mark.parametrize("case", CASES)
def test_follow_postgres(postgres, case):
    shop = Shop(postgres)

    def change(number):
        # A new session looks for the cache again.
        if follower.metric("streaming") and number == 1:
            shop.run(f"SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE slot_name = '{shop.name}'")
        shop.run(f"UPDATE products SET cents = cents + 1 WHERE id = {number + 1}")

    @contextlib.contextmanager
    def program(seeds):
        nonlocal follower
        with shop.follower(*(Server(port=port) for port in seeds)) as follower:
            yield Program(
                change, lambda node, number: not node.run("EXISTS", f"product:{number + 1}"),
                prepare=lambda node, number: node.run("SET", f"product:{number + 1}", "old"))

    follower = None
    check(case, program)


@pytest.mark.quick("rebuilt")
@pytest.mark.parametrize("case", ["while it is down", "rebuilt"])
def test_a_region_link(case):
    """The other cluster is a region of the same name. A link to a healthy cluster does not return to its seeds."""
    port = free_port()

    @contextlib.contextmanager
    def program(seeds):
        peers = [word for seed in seeds for word in ("west", "127.0.0.1", seed)]
        with Server(port=port, directives={"region": "east", "region-peer": peers, "region-prefix": "m:"}) as east:
            yield Program(lambda number: ask(east, "SET", f"m:{number}", 1), has_key)

    check(case, program, {"region": "west", "region-peer": ["east", "127.0.0.1", port], "region-prefix": "m:"})


def test_hello_names_the_node_on_request(cluster, node1):
    [member] = cluster.start(1)
    greeting = member.run("HELLO", 2, "NODEID")
    assert greeting[greeting.index(b"node_id") + 1].decode() == member.id
    assert b"node_id" not in member.run("HELLO", 2)
    assert ask(node1, "HELLO", 2, "NODEID")[-2:] == [b"node_id", b""]


def lose_a_primary(ours, theirs):
    """Our second primary's address and bus port go to another cluster's node, so our first lists it without an address."""
    kept, gone, stranger = *ours.nodes, theirs.nodes[0]
    stranger.stop()
    gone.kill()
    stranger.port = gone.port
    stranger.start()
    eventually(lambda: "noaddr" in kept.view()[gone.id].flags, "the address is not given up")


def test_a_region_link_stays_with_a_cluster_that_lists_a_primary_without_an_address():
    port = free_port()
    west = {"region": "west", "region-peer": ["east", "127.0.0.1", port], "region-prefix": "m:", "cluster-require-full-coverage": "no"}
    with Cluster() as ours, Cluster() as theirs:
        # One of two primaries is no majority, so it would stop serving after the node time-out.
        kept, gone = ours.start(2, {**west, "cluster-node-timeout": 600_000}, cores=1)
        [stranger] = theirs.start(1, west, cores=1)
        ours.form(primaries=2)
        theirs.form(primaries=1)
        keys = kept.keys("m")
        with Server(port=port, directives={"region": "east", "region-peer": ["west", *gone.address], "region-prefix": "m:"}) as east:
            def reaches_ours():
                key = next(keys)
                eventually(lambda: ask(east, "SET", key, 1) and kept.run("EXISTS", key), "the link does not reach our cluster")

            reaches_ours()
            lose_a_primary(ours, theirs)
            eventually(lambda: "127.0.0.1:0" in str(east.info("regions")), "the link does not report the lost primary")
            reaches_ours()
            assert stranger.run("DBSIZE") == 0
