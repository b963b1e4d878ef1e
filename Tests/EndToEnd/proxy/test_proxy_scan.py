"""SCAN through the proxy returns every key that exists throughout, whatever happens between two pages."""

import contextlib
import itertools

import pytest

from support import settings
from support.cluster import Cluster, eventually
from support.proxy import Proxy
from support.resharding import fill, outcome
from support.slots import slot
from support.waiting import wait_for


class Scene:
    """Two primaries in the order in which they are scanned, and two proxies that take turns as the user `scanner`."""

    def __init__(self, cluster, proxies):
        self.cluster = cluster
        self.first, self.last = sorted(cluster.nodes, key=lambda node: node.id)
        self.proxies = itertools.cycle(proxies)
        self.keys = set(fill(cluster.nodes, 200))
        self.cursor, self.found = 0, []

    def add_slot(self, node):
        """Fills a slot of the node with many keys, and returns its number."""
        tag = next(node.keys())
        keys = [f"{{{tag}}}{number}".encode() for number in range(100)]
        node.run("MSET", *itertools.chain(*((key, 1) for key in keys)))
        self.keys.update(keys)
        return slot(keys[0])

    def page(self):
        with next(self.proxies).connect(timeout=60) as connection:
            assert connection.ask("AUTH", "scanner", "pw") == b"OK"
            cursor, keys = connection.ask("SCAN", self.cursor, "COUNT", 20)
        self.cursor = int(cursor)
        assert 0 <= self.cursor < 2**53
        self.found += keys
        return keys

    def scan_into(self, node):
        """Reads up to the node's first page."""
        own = set(node.run("KEYS", "*"))
        while not own.intersection(self.page()):
            assert self.cursor
        assert self.cursor

    def finish(self):
        """While the proxies have different maps, each repeats the other's pass. So the number of pages has no bound."""
        def is_last_page():
            self.page()
            return not self.cursor

        wait_for(is_last_page, "the scan does not end", seconds=60, every=0)
        assert set(self.found) == self.keys


def add_scanner(node):
    node.run("ACL", "SETUSER", "scanner", "on", ">pw", "~*", "+scan")


@contextlib.contextmanager
def make_scene(kind):
    with Cluster() as cluster:
        if kind == "redis":
            cluster.start(2, binary=settings.REDIS)
        else:
            cluster.start(2, {"core-ports": "yes" if kind == "core-ports" else "no"}, cores=2)
        for node in cluster.nodes:
            add_scanner(node)
        seed = cluster.form(primaries=2).nodes[0]
        with Proxy("--cluster", seed) as one, Proxy("--cluster", seed) as other:
            yield Scene(cluster, [one, other])


@pytest.fixture(params=["core-ports", "redis"])
def scene(request):
    with make_scene(request.param) as scene:
        yield scene


def open_slot(number, source, target):
    target.run("CLUSTER", "SETSLOT", number, "IMPORTING", source.id)
    source.run("CLUSTER", "SETSLOT", number, "MIGRATING", target.id)


def move_keys(number, source, target, count=1000):
    keys = source.run("CLUSTER", "GETKEYSINSLOT", number, count)
    assert source.run("MIGRATE", *target.address, "", 0, 30000, "KEYS", *keys) == b"OK"


def move_slot(number, source, target):
    source.run("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", number, number, "NODE", target.id)
    assert outcome(source)["state"] == "success"


def test_keys_move_to_a_scanned_node_and_the_slot_stays_half_moved(scene):
    number = scene.add_slot(scene.last)
    open_slot(number, scene.last, scene.first)
    scene.scan_into(scene.last)
    move_keys(number, scene.last, scene.first, 50)
    scene.finish()
    scene.found = []
    scene.finish()
    assert len(scene.found) < 2 * len(scene.keys), "a quiet cluster takes one pass"


def test_a_node_restarts_between_pages(scene):
    scene.add_slot(scene.last)
    scene.scan_into(scene.last)
    scene.page()
    scene.last.run("SAVE")
    scene.last.kill()
    add_scanner(scene.last.start())
    scene.finish()


@pytest.mark.parametrize("comes_back", [False, True])
def test_a_slot_moves_at_once(comes_back):
    with make_scene("main-ports") as scene:
        if comes_back:
            # It is away while its owner is scanned, and back before the other node is.
            number = scene.add_slot(scene.first)
            scene.scan_into(scene.first)
            move_slot(number, scene.first, scene.last)
            scene.scan_into(scene.last)
        else:
            number = scene.add_slot(scene.last)
            scene.scan_into(scene.last)
        move_slot(number, scene.last, scene.first)
        scene.finish()


def test_keys_move_to_a_node_that_has_just_joined():
    with make_scene("main-ports") as scene:
        number = scene.add_slot(scene.last)
        new = scene.cluster.add()
        add_scanner(new)
        for node in (scene.first, scene.last):
            new.run("CLUSTER", "MEET", *node.address)
            eventually(lambda node=node: new.id in node.view() and node.id in new.view(), "the nodes did not meet")
        eventually(lambda: new.cluster_info()["cluster_state"] == "ok", "the new node is down")
        open_slot(number, scene.last, new)
        move_keys(number, scene.last, new)
        scene.finish()


def test_a_scan_works_if_the_proxy_may_not_ask_the_nodes():
    with make_scene("main-ports") as scene:
        for node in scene.cluster.nodes:
            node.run("ACL", "SETUSER", "default", "-info", "-cluster")
        scene.finish()
