"""`coronet cluster import --follow` while either side fails or changes. Counters show a write that is lost or applied twice."""

import contextlib
import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import settings
from support.cluster import Cluster, admin, eventually
from support.digest import assert_same, digest
from support.freezing import frozen
from support.importing import following, run_import
from support.resharding import fill
from support.resp import ConnectionClosed
from support.routing import Client, Router
from support.waiting import wait_for

AT_ONCE = {"repl-diskless-sync-delay": 0}


class Counting:
    """Increments, appends and deletes until its block ends. It goes on after a server has failed."""

    def __init__(self, servers):
        self.servers, self.count, self.stop, self.pool = servers, 0, threading.Event(), ThreadPoolExecutor(1)

    def __enter__(self):
        self.work = self.pool.submit(self.write)
        return self

    def __exit__(self, *_):
        self.stop.set()
        self.work.result()

    def go_on(self):
        goal = self.count + 300
        wait_for(lambda: self.count > goal, "the client is held up", seconds=60)

    def write(self):
        numbers = itertools.count()
        while not self.stop.is_set():
            alive = [each for each in self.servers if each.is_alive()]
            with contextlib.suppress(OSError, AssertionError, ConnectionClosed), Router(alive) as router:
                while not self.stop.wait(0.001):
                    number = next(numbers)
                    name, key, *rest = [("INCR", "count"), ("RPUSH", "list", number), ("SET", "brief", 1), ("DEL", "brief")][number % 4]
                    key = f"{key}{number * 7 % 101}".encode()
                    router.send(key, [(name, key, *rest)])
                    self.count += 1


def primaries(cluster):
    return [node for node in cluster.live if node.myself().slots]


def fail_over(cluster, replica, *options):
    replica.run("CLUSTER", "FAILOVER", *options)
    eventually(lambda: replica.myself().slots, "no failover")
    cluster.settle()


def kill_primary(cluster):
    cluster.nodes[0].kill()
    cluster.nodes[2].run("CLUSTER", "FAILOVER", "TAKEOVER")


def restart(cluster):
    cluster.nodes[2].kill()
    cluster.nodes[0].kill()
    cluster.nodes[0].start()


def drop_connections(cluster):
    for node, kind in itertools.product(cluster.nodes, ("normal", "replica")):
        node.run("CLIENT", "KILL", "TYPE", kind)


def stand_still(cluster, writer):
    with frozen(cluster.nodes[2]):
        writer.go_on()


# What happens to a cluster of two primaries and a replica of the first, and whether the import may copy again.
EVENTS = {
    "planned failover": (lambda cluster, _: fail_over(cluster, cluster.nodes[2]), False),
    "connections dropped": (lambda cluster, _: drop_connections(cluster), False),
    "replica stands still": (stand_still, False),
    "replica killed": (lambda cluster, _: cluster.nodes[2].kill(), False),
    "primary killed": (lambda cluster, _: kill_primary(cluster), True),
    "primary restarted": (lambda cluster, _: restart(cluster), True),
    "slots moved": (lambda cluster, _: admin("add", cluster.add(binary=cluster.nodes[0].binary), cluster.nodes[0], "--yes"), True),
}


@pytest.mark.quick("target-primary killed")
@pytest.mark.each_value_once("target-primary killed", "redis source-slots moved", "coronet source-planned failover")
@pytest.mark.parametrize("event", EVENTS)
@pytest.mark.parametrize("side", ["redis source", "coronet source", "target"])
def test_it_follows_through(cluster, side, event):
    happen, may_copy_again = EVENTS[event]
    with Cluster() as sources:
        sources.start(3, binary=settings.CORONET if side == "coronet source" else settings.REDIS)
        cluster.start(3)
        fill(sources.form(primaries=2).nodes[:2], 500)
        cluster.form(primaries=2)
        with following(cluster.nodes[0], sources.nodes[0]) as tool:
            with Counting(sources.nodes) as writer:
                tool.wait_until_caught_up()
                happen(cluster if side == "target" else sources, writer)
                writer.go_on()
            tool.finish()
        assert may_copy_again or "Copying again" not in tool.output
        assert_same(digest(*primaries(sources)), digest(*primaries(cluster)))


def test_it_reads_from_a_replica_and_follows_a_standalone_failover(start):
    primary = start(AT_ONCE, binary=settings.REDIS)
    replica, target = start({**AT_ONCE, "replicaof": primary.address}, binary=settings.REDIS), start()
    wait_for(lambda: "state=online" in primary.info("replication").get("slave0", ""), "the replica does not sync")
    with following(target, primary) as tool:
        with Counting([primary, replica]) as writer:
            tool.wait_until_caught_up()
            assert (primary.info("stats")["sync_full"], replica.info("stats")["sync_full"]) == ("1", "1")
            primary.kill()
            with Client(replica) as client:
                client.run("REPLICAOF", "NO", "ONE")
            writer.go_on()
        tool.finish()
    assert_same(digest(replica), digest(target))
    primary.start()


@pytest.mark.quick("link")
@pytest.mark.parametrize("victim", ["tool", "link", "target"])
def test_a_copy_that_breaks_in_the_middle_keeps_no_deleted_key(start, victim):
    def key_count():
        with Client(target) as client:
            return client.run("DBSIZE")

    source, target = start({**AT_ONCE, "rdbcompression": "no"}, binary=settings.REDIS), start()
    with Client(source) as client:
        client.run("DEBUG", "POPULATE", 3000, "key", 10_000)
        with following(target, source, "--rate", 2) as tool:
            tool.wait_until(lambda: key_count() > 0)
            client.run("DEL", *(f"key:{number}" for number in range(100, 3000)))
            if victim == "link":
                assert client.run("CLIENT", "KILL", "TYPE", "replica") == 1
            elif victim == "target":
                target.kill()
                target.start()
            if victim != "tool":
                tool.finish()
    if victim == "tool":
        run_import(target, source, "--replace")
    assert_same(digest(source), digest(target))
