"""Random SQL beside cache-aside readers with leases, while the follower, the cache and PostgreSQL are killed in turn.

Nothing expires during a test, so a value that misses its invalidation stays wrong.
"""

import contextlib
import random
import threading
import time

import pytest

from support import settings
from support.cluster import FAILURE_DETECTION
from support.postgres import Follower, Postgres, SQLError
from support.replication import ask
from support.resp import Connection, ConnectionClosed, ErrorReply
from support.waiting import wait_for

PRODUCTS, CATEGORIES = 40, 6
SCHEMA = """
    CREATE TABLE products (id int PRIMARY KEY, category_id int, cents int);
    ALTER TABLE products REPLICA IDENTITY FULL;
    CREATE PUBLICATION coronet FOR TABLE products
"""
# Key, query and tags.
PAGES = [(f"product:{n}", f"SELECT * FROM products WHERE id = {n}", []) for n in range(PRODUCTS)] + [
    (f"listing:{n}", f"SELECT * FROM products WHERE category_id = {n} ORDER BY id", ["TAGS", f"category:{n}"]) for n in range(CATEGORIES)
]


class Client(contextlib.ExitStack):
    """Connections to the cache, which follow MOVED."""

    def __init__(self, port):
        super().__init__()
        self.port, self.connections = port, {}

    def ask(self, *command):
        for _ in range(3):
            if self.port not in self.connections:
                self.connections[self.port] = self.enter_context(Connection(("127.0.0.1", self.port), timeout=30))
            reply = self.connections[self.port].ask(*command)
            if not isinstance(reply, ErrorReply):
                return reply
            if not reply.startswith("MOVED"):
                break
            self.port = int(reply.rpartition(":")[2])
        raise ConnectionError(reply)


def write(chance, database, _):
    def statement():
        id, other, category = chance.randrange(PRODUCTS), chance.randrange(PRODUCTS), chance.randrange(CATEGORIES)
        return chance.choice([
            f"INSERT INTO products VALUES ({id}, {category}, 0) ON CONFLICT DO NOTHING",
            f"INSERT INTO products VALUES ({other}, NULL, 0) ON CONFLICT DO NOTHING",
            f"UPDATE products SET cents = cents + 1 WHERE id = {id}",
            f"UPDATE products SET category_id = {category} WHERE id = {id}",
            f"UPDATE products SET id = {other} WHERE id = {id} AND NOT EXISTS (SELECT FROM products WHERE id = {other})",
            f"DELETE FROM products WHERE id = {id}",
        ])

    database.run("; ".join(statement() for _ in range(chance.choice([1, 1, 3]))))


def read(chance, database, cache):
    key, query, tags = chance.choice(PAGES)
    token = cache.ask("LEASE.GET", key, 1000, "BETA", 0)[2]
    if token:
        value = repr(database.run(query))
        time.sleep(chance.choice([0, 0, 0.02]))  # a slow load, which a change may overtake
        cache.ask("LEASE.SET", key, token, value, "PX", 36_000_000, *tags)


class Worker(threading.Thread):
    """Repeats a step, and connects again after every failure."""

    def __init__(self, step, seed, postgres, nodes, pause):
        super().__init__(daemon=True)
        self.step, self.chance, self.postgres, self.nodes, self.pause = step, random.Random(seed), postgres, nodes, pause
        self.is_over, self.steps = threading.Event(), 0
        self.start()

    def run(self):
        while not self.is_over.wait(0.05):
            with (contextlib.suppress(OSError, SQLError, ConnectionClosed), self.postgres.connect() as database,
                  Client(self.chance.choice(self.nodes).port) as cache):
                while not self.is_over.wait(self.pause):
                    self.step(self.chance, database, cache)
                    self.steps += 1

    def advance(self, count):
        goal = self.steps + count
        wait_for(lambda: self.steps >= goal, "a client makes no progress", seconds=120)

    def finish(self):
        self.is_over.set()
        self.join()


def prove(nodes, kill_cache, seed):
    print("seed", seed)
    chance = random.Random(seed)
    with Postgres() as postgres, contextlib.ExitStack() as stack:
        postgres.run(SCHEMA)
        rules = ["--key", "products=product:{id}", "--tag", "products=category:{category_id}"]
        follower = stack.enter_context(Follower(postgres.url(), nodes, *rules))
        readers = [Worker(read, seed + n, postgres, nodes, 0.003) for n in range(2)]
        for reader in readers:
            stack.callback(reader.finish)

        def stale_keys():
            with Client(nodes[0].port) as cache, postgres.connect() as database:
                cached = [(key, query, cache.ask("GET", key)) for key, query, _ in PAGES]
                return [key for key, query, value in cached if value is None or value.decode() != repr(database.run(query))]

        kills = {
            "follower": lambda: (follower.kill(), writer.advance(10), follower.start()),
            "cache": lambda: kill_cache(chance, lambda: writer.advance(10)),
            "postgres": lambda: (postgres.stop(), postgres.start()),
            "follower and cache": lambda: (follower.kill(), kill_cache(chance, lambda: writer.advance(10)), follower.start()),
            "truncate": lambda: postgres.run("TRUNCATE products"),
        }
        for name in list(kills) * settings.by_tier(1, 6):
            writer = Worker(write, chance.random(), postgres, nodes, 0.01)
            stack.callback(writer.finish)
            writer.advance(chance.randrange(10, settings.by_tier(30, 700)))
            kills[name]()
            writer.advance(3)
            writer.finish()
            # The readers fill what is missing, but never replace a value.
            with contextlib.suppress(AssertionError):
                wait_for(lambda: not stale_keys(), seconds=60, every=0.3)
                continue
            assert stale_keys() == [], f"after killing: {name}\n{follower.log_end()}"


@pytest.mark.medium
def test_with_a_node_that_restarts_from_older_snapshots(start):
    node = start(cores=2)

    def kill_cache(_, let_writes_pass):
        ask(node, "SAVE")
        let_writes_pass()
        node.kill()
        node.start()

    prove([node], kill_cache, settings.seed())


@pytest.mark.long
def test_with_a_cluster_that_fails_over(cluster):
    cluster.start(6, FAILURE_DETECTION)
    cluster.form(primaries=3)

    def kill_cache(chance, let_writes_pass):
        victim = chance.choice([node for node in cluster.nodes if node.myself().slots])
        [heir] = [node for node in cluster.nodes if node.myself().primary == victim.id]
        # The replica misses the last invalidations.
        with heir.frozen():
            victim.run("CLIENT", "KILL", "TYPE", "replica")
            let_writes_pass()
            victim.kill()
        wait_for(lambda: heir.myself().slots, "no failover", seconds=90)
        victim.start()
        cluster.settle()

    prove(cluster.nodes, kill_cache, settings.seed())
