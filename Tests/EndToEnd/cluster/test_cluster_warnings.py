"""What `coronet cluster` says about risks and about members that differ, and the changes that it refuses."""

import signal

import pytest

from support import settings
from support.cluster import admin, admin_running, eventually
from support.resharding import fill, migrations

STEADY = {"cluster-node-timeout": 600_000}


@pytest.mark.medium
def test_a_zone_risk_after_a_failover_is_reported_and_mended(cluster):
    for zone in ("north", "south", "west", "south"):
        cluster.add({**STEADY, "availability-zone": zone, "cluster-manual-failover-timeout": 60_000})
    first, *_, replica = cluster.form(primaries=3).nodes
    risk = "Warning: zone south has 2 of 3 primaries"
    assert risk not in admin("check", first.endpoint)
    replica.run("CLUSTER", "FAILOVER")
    eventually(lambda: first.myself().primary, "no failover")
    cluster.settle()
    for output in (admin("status", first.endpoint), admin("check", first.endpoint), admin("check", first.endpoint, "--strict", status=1)):
        assert risk in output and f"`coronet cluster rebalance {first} --by zone`" in output
    output = admin("rebalance", first.endpoint, "--by", "zone", "--yes")
    assert f"Hand over from {replica} to {first}" in output and risk not in output
    assert replica.myself().primary == first.id
    assert "Nothing to do" in admin("rebalance", first.endpoint, "--by", "zone")


def test_members_that_differ_are_named(cluster):
    first, second = cluster.start(2, STEADY, cores=1)
    cluster.form(primaries=2)
    library = "#!lua name=shop\nredis.register_function('f', function() return %d end)"
    for node, command, warning in [
        (first, "CONFIG SET maxmemory 1gb", f"1GB on {first}"),
        (second, "CONFIG SET maxmemory 2gb cluster-weight 2", None),
        (first, "CONFIG SET maxmemory-policy allkeys-lru", f"allkeys-lru on {first}"),
        (second, "CONFIG SET maxmemory-policy allkeys-lru", None),
        (first, "ACL SETUSER shop on >one +get", f"user shop is missing on {second}"),
        (second, "ACL SETUSER shop", f"off on {second}"),
        (second, "ACL SETUSER shop on", "the passwords of user shop"),
        (second, "ACL SETUSER shop >one", "the permissions of user shop"),
        (second, "ACL SETUSER shop +get", None),
        (first, ("FUNCTION", "LOAD", library % 1), f"function library shop is missing on {second}"),
        (second, ("FUNCTION", "LOAD", library % 2), "the code of function library shop"),
        (second, ("FUNCTION", "LOAD", "REPLACE", library % 1), None),
        (first, "ACL SETUSER default -acl", f"ACL LIST is refused on {first}"),
    ]:
        node.run(*(command.split() if isinstance(command, str) else command))
        output = admin("status", first.endpoint)
        assert (warning in output and output.count("Warning") == 1) if warning else "Warning" not in output, (command, output)


def test_versions_differ_but_their_spelling_of_users_does_not(cluster):
    ours, theirs = cluster.add(STEADY), cluster.add(STEADY, binary=settings.REDIS)
    cluster.form(primaries=2)
    for node in cluster.nodes:
        node.run("ACL", "SETUSER", "shop", "on", ">one", "+@read", "-get", "+set", "~a*")
    [warning] = [line for line in admin("check", ours.endpoint).splitlines() if line.startswith("Warning")]
    assert "members differ in version" in warning and f"on {theirs}" in warning and "cluster restart" not in warning


@pytest.mark.medium
def test_no_slot_moves_to_a_node_that_would_lock_out_a_user(cluster):
    first, second = cluster.start(2, STEADY, cores=1)
    cluster.form(primaries=2)
    new = cluster.add(STEADY)
    for node in (first, second):
        node.run("ACL", "SETUSER", "shop", "on", ">secret", "~*", "+@all")
    first.run("ACL", "SETUSER", "local", "on", "nopass")
    add = ("add", new.endpoint, first.endpoint, "--yes")
    refusal = f"user shop could not log in to {new}"
    assert refusal in admin(*add, status=1) and refusal in admin(*add, "--replica", status=1)
    assert len(new.view()) == 1
    assert f"Warning: {refusal}" in admin(*add, "--ignore-users", "--dry-run")
    assert "user shop is missing" in admin(*add, "--no-slots")
    for rules in (["on", ">other"], ["off", ">secret"]):
        new.run("ACL", "SETUSER", "shop", *rules)
        assert refusal in admin("rebalance", first.endpoint, "--yes", status=1)
    new.run("ACL", "SETUSER", "shop", "on")
    output = admin(*add, "--dry-run")
    assert "Move" in output and output.count("Warning: members differ in the permissions of user shop") == 1
    new.run("ACL", "SETUSER", "shop", "~*", "+@all")
    assert "the permissions of" not in admin(*add, "--dry-run")


@pytest.mark.medium
def test_an_interrupted_add_says_that_the_migration_goes_on(cluster):
    [old] = cluster.start(1, STEADY, cores=1)
    cluster.form(primaries=1)
    fill([old], 5000)
    new = cluster.add(STEADY)
    with admin_running("add", new.endpoint, old.endpoint, "--yes", "--rate", 0.001) as process:
        eventually(lambda: migrations(old), "no migration began")
        process.send_signal(signal.SIGINT)
        output = process.communicate(timeout=60)[0]
    assert f"from {old} to {new} goes on" in output and f"CLUSTER CANCELSLOTMIGRATIONS to {old}" in output
    assert process.returncode == -signal.SIGINT
