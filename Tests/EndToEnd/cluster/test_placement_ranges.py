"""`--placement ranges`: a small slot map that stays small, and the advice to use it."""

import pytest

from support.cluster import admin
from support.resharding import check, fill
from support.slots import SLOTS

FEW_RANGES = 16
# `cluster check` calls a map with more ranges large.
LARGE_MAP = 64


def range_count(node):
    return len(node.run("CLUSTER", "SLOTS"))


def check_shares(nodes):
    assert all(abs(len(node.myself().slots) - SLOTS / len(nodes)) <= 32 for node in nodes)


@pytest.mark.medium
@pytest.mark.parametrize("origin", ["option", "other tool", "one primary"])
def test_a_map_of_few_ranges_stays_small_as_nodes_join_and_leave(cluster, origin):
    old = cluster.start(1 if origin == "one primary" else 3)
    if origin == "other tool":
        cluster.form(primaries=3)
    else:
        admin("create", *old, *["--placement", "ranges"] * (origin == "option"))
    assert range_count(old[0]) == len(old)
    data, before = fill(old, 300), [node.myself().slots for node in old]

    new = cluster.add()
    admin("add", new, old[0], "--yes")
    cluster.settle()
    assert range_count(new) <= FEW_RANGES
    check_shares(cluster.nodes)
    assert all(node.myself().slots < slots for node, slots in zip(old, before, strict=True)), "slots moved between the old nodes"

    shares = [node.myself().slots for node in cluster.nodes]
    admin("rebalance", new, "--yes")
    # Another tool's ranges may end inside a stripe.
    moved = sum(len(node.myself().slots - share) for node, share in zip(cluster.nodes, shares, strict=True))
    assert moved <= (2 * 15 if origin == "other tool" else 0)

    admin("remove", old[0], "--yes")
    staying = cluster.nodes[1:]
    cluster.settle(staying)
    assert range_count(new) <= FEW_RANGES
    check_shares(staying)
    check(staying, data)


@pytest.mark.medium
def test_rebalance_changes_the_placement_and_check_advises_it(cluster):
    nodes = cluster.start(3)
    admin("create", *nodes)
    data = fill(nodes, 300)
    assert range_count(nodes[0]) > LARGE_MAP
    assert "--placement ranges" not in admin("check", nodes[0])
    with nodes[1].connect() as client:
        client.pipeline([("CLUSTER", "NODES")] * 2000)
    [advice] = [line for line in admin("check", nodes[0]).splitlines() if "--placement ranges" in line]
    assert advice.startswith("Warning")

    for placement in ("ranges", "ring"):
        admin("rebalance", nodes[0], "--placement", placement, "--yes")
        cluster.settle()
        check_shares(nodes)
        check(nodes, data)
        if placement == "ranges":
            assert range_count(nodes[0]) <= FEW_RANGES
            assert "--placement ranges" not in admin("check", nodes[0])
    assert range_count(nodes[0]) > LARGE_MAP


def test_ranges_honour_weights(cluster):
    nodes = [cluster.add({"cluster-weight": weight}) for weight in (2, 1, 1)]
    assert "--placement" in admin("create", *nodes, "--placement", "circle", status=64)
    admin("create", *nodes, "--placement", "ranges")
    assert [len(node.myself().slots) for node in nodes] == [8192, 4096, 4096]
