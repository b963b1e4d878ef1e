"""A primary that comes back empty before anybody has missed it must not wipe its replica."""

import pytest
from support import settings
from support.cluster import eventually


def kill_after_a_confirmed_write(primary):
    with primary.connect() as connection:
        assert connection.pipeline([("SET", "b", "kept"), ("WAIT", 1, 0)]) == [b"+OK\r\n", b":1\r\n"]
    primary.run("CLUSTER", "SAVECONFIG")
    primary.kill()


@pytest.mark.parametrize(("primaries", "binary"), [(1, settings.CORONET), (3, settings.REDIS)], ids=["only primary", "among redis"])
def test_it_yields_to_its_replica(cluster, primaries, binary):
    directives = {"cluster-node-timeout": 15000}
    primary = cluster.add(directives, cores=2)
    replica = cluster.start(primaries, directives, binary=binary)[-1]
    cluster.form(primaries)
    kill_after_a_confirmed_write(primary)
    primary.start()
    assert primary.ask("GET", "b").startswith(("CLUSTERDOWN", "MOVED"))
    eventually(lambda: primary.myself().primary == replica.id, "the primary did not yield")
    cluster.settle()
    assert (replica.ask("GET", "b"), primary.ask("DBSIZE")) == (b"kept", 1)


def test_without_its_nodes_conf_it_is_a_stranger_and_is_replaced(cluster):
    primary, *_, replica = cluster.start(4)
    cluster.form(3)
    kill_after_a_confirmed_write(primary)
    (primary.directory / "nodes.conf").unlink()
    primary.start()
    eventually(lambda: replica.ask("GET", "b") == b"kept", "the replica did not take over with its data")
