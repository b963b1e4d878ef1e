"""Two clusters of different sizes with a round trip of 200 ms between them, through a cut, failovers and resharding."""

import contextlib

import pytest
from support.cluster import Cluster, admin, eventually
from support.ports import free_port
from support.regions import WideArea, directives, drain, tool
from support.resp import ErrorReply

KEYS = [f"m:{number}" for number in range(40)]


@contextlib.contextmanager
def regions(common, west_only):
    """East has three primaries and a replica of the first; west has two primaries."""
    ports = [free_port(run=3) for _ in range(6)]
    with WideArea(ports, round_trip=0.2) as network, Cluster() as east, Cluster() as west:
        for port in ports[:4]:
            east.add(directives("east", {"west": network.ports[ports[4]]}, **common), port=port)
        for port in ports[4:]:
            west.add(directives("west", {"east": network.ports[ports[0]]}, **common, **west_only), port=port, cores=2)
        east.form(primaries=3)
        west.form(primaries=2)
        drain(*east.live, *west.live)
        yield east, west, network


def run(cluster, *command):
    """Repeats a command while the cluster refuses it."""
    return eventually(lambda: [reply for reply in [cluster.ask(*command)] if not isinstance(reply, ErrorReply)], str(command))[0]


def fail_over(cluster):
    primary, replica = cluster.nodes[0], cluster.nodes[3]
    offset = int(primary.info("replication")["master_repl_offset"])
    eventually(lambda: int(replica.info("replication")["slave_repl_offset"]) >= offset, "the replica lags")
    with cluster.detecting_failures():
        primary.kill()
        eventually(lambda: replica.info("replication")["role"] == "master", "no failover")
    cluster.settle()


def converge(clusters, command, expected):
    for cluster in clusters:
        eventually(lambda cluster=cluster: all(cluster.ask(command, key) == value for key, value in expected.items()), "no convergence")


def test_active_clusters_converge_after_a_cut_and_a_failover():
    with regions({"region_prefix": "m:"}, {}) as (east, west, network):
        for key in KEYS:
            run(east, "INCRBY", key, 100)
        converge([west], "GET", dict.fromkeys(KEYS, b"100"))
        network.cut()
        for key in KEYS:
            run(east, "INCRBY", key, 10)
            run(west, "INCR", key)
        fail_over(east)
        for key in KEYS[:30]:
            run(east, "INCRBY", key, 1000)
        for key in KEYS[30:]:
            run(west, "DEL", key)
        network.heal()
        expected = {**dict.fromkeys(KEYS[:30], b"1111"), **dict.fromkeys(KEYS[30:])}
        converge([east, west], "GET", expected)

        # The stamps move with their slots.
        admin("remove", west.nodes[1].endpoint, "--yes")
        west.nodes[1].kill()
        for key in KEYS[:30]:
            run(west, "DECR", key)
            run(east, "DECR", key)
        converge([east, west], "GET", {**expected, **dict.fromkeys(KEYS[:30], b"1109")})


@pytest.mark.long
def test_a_passive_cluster_follows_failover_and_resharding_and_takes_over():
    with regions({}, {"region_mode": "passive"}) as (east, west, _):
        def push(cluster):
            for key in KEYS:
                run(cluster, "RPUSH", key, "x")

        push(east)
        fail_over(east)
        push(east)
        admin("remove", west.nodes[1].endpoint, "--yes")
        west.nodes[1].kill()
        push(east)
        tool("promote", west.nodes[0].endpoint)
        assert [west.ask("LLEN", key) for key in KEYS] == [3] * len(KEYS)
        push(west)
        converge([east], "LLEN", dict.fromkeys(KEYS, 4))
