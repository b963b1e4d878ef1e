"""Resharding while processes are killed, and coronet cluster replace."""

import subprocess

import pytest

from support import settings
from support.cluster import admin, eventually
from support.resharding import CounterLedger, add_ballast, check, fill, stored_keys

DURABLE = {"appendonly": "yes", "appendfsync": "always"}


@pytest.mark.medium
@pytest.mark.parametrize("victim", ["source", "target", "tool"])
def test_a_second_run_finishes_after_a_kill(cluster, victim):
    source = cluster.add(DURABLE)
    cluster.form(primaries=1)
    data = fill([source], 2000)
    target = cluster.add(DURABLE)
    # One in each half of the slots.
    ballast = [add_ballast(source, tag, 16_000) for tag in "ab"]
    command = ["add", target.endpoint, source.endpoint, "--yes"]
    with CounterLedger(cluster) as ledger:
        with subprocess.Popen([settings.CORONET, "cluster", *command, "--rate", "0.015"]) as tool:
            eventually(lambda: stored_keys(target) > 20, "no key has arrived")
            killed = {"source": source, "target": target, "tool": tool}[victim]
            killed.kill()
        assert tool.returncode != 0
        if killed is not tool:
            killed.start()
            cluster.settle()
        assert [cluster.ask("DEL", key) for key in ballast] == [1, 1]
        admin(*command)
    assert len(target.myself().slots) == 8192
    check(cluster.nodes, data | ledger.data)


def test_dead_nodes_are_replaced(cluster):
    first, second, third = cluster.start(3)
    cluster.form()
    data = fill(cluster.nodes, 300)
    replica, spare, empty = cluster.start(3, cores=1)
    admin("add", replica.endpoint, first.endpoint, "--replica-of", second.endpoint, "--yes")
    assert "still answers" in admin("replace", replica.endpoint, spare.endpoint, "--via", first.endpoint, status=1)
    replica.kill()
    assert "--via" in admin("replace", replica.endpoint, spare.endpoint, status=1)
    admin("replace", replica.endpoint, spare.endpoint, "--via", first.endpoint, "--yes")
    assert spare.myself().primary == second.id and spare.run("DBSIZE") == second.run("DBSIZE")

    lost = third.run("KEYS", "*")
    with cluster.detecting_failures():
        third.kill()
        eventually(lambda: "fail" in first.view()[third.id].flags, "the failure was not noticed")
    assert "owns slots" in admin("remove", third.endpoint, "--via", first.endpoint, status=1)
    assert "keys are lost" in admin("replace", third.id, empty.endpoint, "--via", first.endpoint, "--yes")
    cluster.settle()

    admin("remove", second.endpoint, "--yes")
    assert first.view().keys() == {first.id, spare.id, empty.id} and spare.myself().primary in (first.id, empty.id)
    check([first, empty], {key: value for key, value in data.items() if key not in lost})
    admin("add", second.endpoint, first.endpoint, "--replica", "--yes")
    assert {member.primary for member in first.view().values()} == {None, first.id, empty.id}
