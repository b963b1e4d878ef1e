"""Data and clients for tests that move slots."""

import random
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from .cluster import eventually, read_all
from .resp import ConnectionClosed, ErrorReply, parse
from .slots import SLOTS, slot

WRITES_MAX = 200_000


def by_owner(nodes, keys):
    """The keys of each primary. Every slot must have exactly one owner."""
    owned = {node: node.myself().slots for node in nodes}
    assert sorted(number for slots in owned.values() for number in slots) == list(range(SLOTS))
    return {node: [key for key in keys if slot(key) in slots] for node, slots in owned.items() if slots}


def fill(nodes, count):
    """Stores binary keys, and returns them with their values."""
    data = {b"key\xff\r\n%d" % number: b"%050d" % number for number in range(count)}
    for node, keys in by_owner(nodes, data).items():
        with node.connect() as connection:
            assert set(connection.pipeline([("SET", key, data[key]) for key in keys])) <= {b"+OK\r\n"}
    return data


def check(nodes, data):
    """Each primary has the keys of its slots, and no others."""
    for node, keys in by_owner(nodes, data).items():
        assert read_all(node, keys) == [data[key] for key in keys]
        eventually(lambda node=node, keys=keys: stored_keys(node) == len(keys), f"{node} has keys of other slots")


def add_ballast(node, tag, bytes_per_second):
    """Returns a key with that hash tag. A migration of its slot at that rate outlasts any test, unless the key is deleted."""
    names = [f"{{{tag}}}ballast{number}" for number in range(50)]
    node.run("MSET", *(word for name in names for word in (name, "")))
    # A migration goes in the order of SCAN, and gets no further than this key.
    cursor, found = 0, []
    while cursor != b"0":
        cursor, page = node.run("SCAN", cursor, "MATCH", f"{{{tag}}}ballast*", "COUNT", 100)
        found += page
    node.run("DEL", *names)
    node.run("SETRANGE", found[-1], 200 * bytes_per_second, "x")
    return found[-1]


def stored_keys(node):
    """Unlike DBSIZE, this counts the keys that a migration hides."""
    return int(node.run("INFO", "keyspace").decode().partition("db0:keys=")[2].partition(",")[0] or 0)


def migrations(node):
    with node.connect(protocol=2) as connection:
        jobs = connection.ask("CLUSTER", "GETSLOTMIGRATIONS")
    texts = [[item.decode() if isinstance(item, bytes) else item for item in job] for job in jobs]
    return [dict(zip(job[::2], job[1::2], strict=True)) for job in texts]


def outcome(node):
    """The node's latest migration, once it has ended."""
    eventually(lambda: migrations(node)[0]["state"] in ("success", "failed", "cancelled"), "the migration did not end")
    return migrations(node)[0]


class CounterLedger:
    """Increments counters in all slots, follows redirects, and checks every reply against the writes acknowledged before it."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.values = {}
        self.errors = Counter()
        self._unanswered = Counter()
        self._stop = threading.Event()
        self._pool = ThreadPoolExecutor(1)

    def __enter__(self):
        self._writer = self._pool.submit(self._write)
        eventually(lambda: len(self.values) > 20 or self._writer.done(), "no write is acknowledged")
        return self

    def __exit__(self, kind, *_):
        self._stop.set()
        self._pool.shutdown()
        self._writer.result()
        for key in [] if kind else list(self._unanswered):
            self._acknowledge(key, self.cluster.ask("INCR", key))

    @property
    def data(self):
        return {key: b"%d" % value for key, value in self.values.items()}

    def _acknowledge(self, key, value):
        least = self.values.get(key, 0) + 1
        assert least <= value <= least + self._unanswered.pop(key, 0), f"{key} is {value} and should be {least}"
        self.values[key] = value

    def _write(self):
        numbers = random.Random(1)
        for _ in range(WRITES_MAX):
            if self._stop.wait(0.002):
                return
            key = b"counter:%d" % numbers.randrange(200)
            try:
                self._increment(key)
            except (OSError, ConnectionClosed):
                self.errors["connection"] += 1
                self._unanswered[key] += 1

    def _increment(self, key):
        node, prefix = self.cluster.nodes[0], []
        for _ in range(5):
            with node.connect() as connection:
                reply = parse(connection.pipeline([*prefix, ("INCR", key)])[-1])
            if not isinstance(reply, ErrorReply):
                self._acknowledge(key, reply)
                return
            code, *_, address = reply.split()
            self.errors[code] += 1
            if code not in ("MOVED", "ASK"):
                return
            node, prefix = self.cluster.at(address), [("ASKING",)] * (code == "ASK")
