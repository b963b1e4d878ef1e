"""Adding a node where writes need replicas, and what a removed node tells its clients."""

import pytest

from support.cluster import admin, eventually
from support.slots import slot

LIBRARY = "#!lua name=one\nredis.register_function('one', function() return 1 end)"


@pytest.mark.medium
@pytest.mark.each_value_once
@pytest.mark.parametrize("directive, refusal", [("sync-replicas", "REPLTIMEOUT"), ("min-replicas-to-write", "NOREPLICAS")])
@pytest.mark.parametrize("replica_first", [False, True])
def test_a_primary_is_added_where_writes_need_a_replica(cluster, directive, refusal, replica_first):
    primary, replica = cluster.start(2)
    cluster.form(primaries=1)
    primary.run("FUNCTION", "LOAD", LIBRARY)
    with primary.connect() as client:
        client.pipeline([["SET", key, key] for key in range(200)])
    new, follower = cluster.start(2)
    for node in (primary, replica, new, follower):
        node.run("CONFIG", "SET", directive, 1, "sync-replicas-timeout", 200)
    output = admin("add", new, primary, "--yes", *["--no-slots"] * replica_first)
    assert (f"{directive} 1" in output) == bool(new.myself().slots) == (not replica_first)
    if not replica_first:
        assert new.ask("SET", next(new.keys()), 1).startswith(refusal)
    admin("add", follower, primary, "--replica-of", new, "--yes")
    assert "Warning" not in admin("rebalance", primary, "--yes").replace("Warning: all nodes share host", "")
    assert [cluster.ask("GET", key) for key in range(200)] == [b"%d" % key for key in range(200)]
    key = next(new.keys())
    eventually(lambda: new.ask("SET", key, 1) == b"OK", "the new primary takes no writes")
    assert new.run("FCALL", "one", 0) == 1


def test_a_new_replica_goes_to_the_primary_with_the_fewest_even_if_it_has_no_slots(cluster):
    [primary] = cluster.start(1)
    cluster.form(primaries=1)
    new, first, second = cluster.start(3)
    admin("add", new, primary, "--no-slots", "--yes")
    for replica, expected in [(first, primary), (second, new)]:
        admin("add", replica, primary, "--replica", "--yes")
        assert replica.info("replication")["master_port"] == str(expected.port)


def test_a_removed_node_redirects_until_it_is_used_again(cluster):
    staying, leaving = cluster.start(2)
    cluster.form(primaries=2)
    key = next(leaving.keys())
    leaving.run("SET", key, "kept")
    admin("remove", leaving, "--yes")
    assert len(leaving.view()) == 1
    for command in (["GET", key], ["SET", key, 1], ["EVAL", "return 1", 1, key]):
        assert leaving.ask(*command) == f"MOVED {slot(key.encode())} {staying.endpoint}"
    assert staying.ask("GET", key) == b"kept"
    leaving.run("CLUSTER", "RESET")
    assert leaving.ask("GET", key).startswith("CLUSTERDOWN")
