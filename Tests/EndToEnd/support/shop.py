"""A database with products, and what a follower of it invalidates."""

import itertools

from .postgres import Follower
from .replication import ask
from .waiting import wait_for

SCHEMA = """
    CREATE TABLE products (id int PRIMARY KEY, category_id int, cents int DEFAULT 0, slug text, notes text);
    ALTER TABLE products REPLICA IDENTITY FULL, ALTER slug SET STORAGE EXTERNAL;
    INSERT INTO products SELECT n, n, 0 FROM generate_series(1, 9) n;
    CREATE TABLE barriers (id int PRIMARY KEY);
    CREATE PUBLICATION coronet FOR TABLE products, barriers
"""
RULES = ["--key", "products=product:{id}", "--tag", "products=category:{category_id}"]
numbers = itertools.count()


def wait_for_marker(cache):
    """Returns the marker's key. A follower that is killed before it has written one sweeps everything at its next start."""
    [key] = wait_for(lambda: ask(cache, "KEYS", "coronet:postgres:*"), "the follower writes no marker", 60)
    return key


class Shop:
    """A database of its own, with a slot of the same name."""

    def __init__(self, postgres, schema=SCHEMA, encoding="UTF8"):
        self.postgres, self.name = postgres, f"shop{next(numbers)}"
        postgres.run(f"CREATE DATABASE {self.name} TEMPLATE template0 ENCODING '{encoding}'")
        self.run(schema)

    def run(self, *statements):
        return self.postgres.run(*statements, database=self.name)

    def follower(self, *caches, rules=RULES, options=(), login="admin", environment=None):
        return Follower(
            self.postgres.url(self.name, login), caches, "--slot", self.name, "--key", "barriers=barrier:{id}", *rules, *options,
            environment=environment)

    def settle(self, ask_cache):
        """Returns when every earlier commit has been applied. The second barrier is in a later batch than those."""
        for number in (next(numbers), next(numbers)):
            assert ask_cache("SET", f"barrier:{number}", 1) == b"OK"
            self.run(f"INSERT INTO barriers VALUES ({number})")
            wait_for(lambda number=number: ask_cache("GET", f"barrier:{number}") is None, "the change is not applied", 120)

    def await_sweeps(self):
        """Later changes overtake a sweep, but the position that the follower reports does not."""
        [[end]] = self.run("SELECT pg_current_wal_lsn()")
        query = f"SELECT FROM pg_stat_replication JOIN pg_replication_slots ON pid = active_pid WHERE slot_name = '{self.name}'"
        wait_for(lambda: self.run(f"{query} AND write_lsn >= '{end}'"), "a sweep does not end", 120)

    def await_catalog_check(self, ask_cache):
        """Returns when every earlier migration has been swept. Any sweep reads the catalogs first, which saves waiting for the timer."""
        self.run("TRUNCATE barriers")
        self.settle(ask_cache)
        self.await_sweeps()

    def invalidated(self, cache, names, *statements, may_sweep=False):
        """Caches the names (those with `category:` as tags), runs the statements, and returns the names that are gone."""
        with cache.connect(timeout=60) as connection:
            connection.pipeline([("TAG.SET", f"of:{n}", 1, "TAGS", n) if "category:" in n else ("SET", n, 1) for n in names])
            self.run(*statements)
            self.settle(connection.ask)
            if may_sweep or any("TRUNCATE" in statement for statement in statements):
                self.await_sweeps()
            return {name for name in names if not connection.ask("EXISTS", name, f"of:{name}")}

    def slot(self, column):
        return self.run(f"SELECT {column} FROM pg_replication_slots WHERE slot_name = '{self.name}'")[0][0]
