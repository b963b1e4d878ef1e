"""Seeded random migrations, while the follower runs, is stopped, or is killed in the middle of its sweep.

PostgreSQL is the model: after each round, no cached value differs from what its query returns.
"""

import itertools
import random

import pytest

from support import settings
from support.postgres import VERSIONS, Postgres
from support.shop import Shop, wait_for_marker
from support.waiting import wait_for

pytestmark = pytest.mark.medium

IDS = range(6)


class Table:
    """A plain table, a partitioned one or a parent. Each ID of the latter two has a partition or child of its own, or none."""

    def __init__(self, name, kind, chance):
        self.name, self.kind, self.chance, self.numbers = name, kind, chance, itertools.count()
        self.columns, self.label, self.parts = [], "first", {}

    def create(self):
        t = self.name
        yield f"CREATE TYPE {t}_mood AS ENUM ('first')"
        yield (f"CREATE TABLE {t} (id int PRIMARY KEY, n int DEFAULT 1, mood {t}_mood DEFAULT 'first')"
               + (" PARTITION BY LIST (id)" if self.kind == "partitioned" else ""))
        yield f"ALTER PUBLICATION coronet ADD TABLE {t}"
        for id in IDS[:3]:
            yield f"INSERT INTO {t} (id) VALUES ({id})" if self.kind == "plain" else self.add_part(id)

    def fresh(self):
        return f"{self.name}_{next(self.numbers)}"

    def add_part(self, id):
        t, part = self.name, self.parts.setdefault(id, self.fresh())
        like, fill = f"CREATE TABLE {part} (LIKE {t} INCLUDING ALL)", f"INSERT INTO {part} (id) VALUES ({id})"
        if self.kind == "partitioned":
            born = f"CREATE TABLE {part} PARTITION OF {t} FOR VALUES IN ({id})"
            join = f"ALTER TABLE {t} ATTACH PARTITION {part} FOR VALUES IN ({id})"
            return "; ".join(self.chance.choice([[born], [born, fill], [like, join], [like, fill, join], [like, join, fill]]))
        born, join = f"CREATE TABLE {part} (PRIMARY KEY (id)) INHERITS ({t})", f"ALTER TABLE {part} INHERIT {t}"
        publish = f"ALTER PUBLICATION coronet ADD TABLE {part}"
        return "; ".join(self.chance.choice([[born, publish], [born, fill, publish], [like, fill, publish, join]]))

    def change_part(self):
        t, id = self.name, self.chance.choice(IDS)
        if id not in self.parts:
            return self.add_part(id)
        part, update = self.parts[id], f"UPDATE {t} SET n = n + 1 WHERE id = {id}"
        if self.kind == "partitioned":
            leave = f"ALTER TABLE {t} DETACH PARTITION {part}"
            hidden = f"ALTER TABLE {part} SET UNLOGGED; {update}; ALTER TABLE {part} SET LOGGED"
        else:
            leave = f"ALTER TABLE {part} NO INHERIT {t}"
            hidden = f"ALTER PUBLICATION coronet DROP TABLE {part}; {update}; ALTER PUBLICATION coronet ADD TABLE {part}"
        if self.chance.random() < 0.4:
            return self.chance.choice([hidden, f"TRUNCATE {part}"])
        del self.parts[id]
        return self.chance.choice([leave, f"DROP TABLE {part}"])

    def change_column(self):
        t, new = self.name, self.fresh()
        if not self.columns or self.chance.random() < 0.4:
            self.columns.append(new)
            return f"ALTER TABLE {t} ADD {new} int DEFAULT {self.chance.choice(['NULL', '7', 'random() * 100'])}"
        old = self.columns.pop(self.chance.randrange(len(self.columns)))
        if self.chance.random() < 0.5:
            return f"ALTER TABLE {t} DROP {old}"
        self.columns.append(new)
        return f"ALTER TABLE {t} RENAME {old} TO {new}"

    def convert(self):
        return f"ALTER TABLE {self.name} ALTER n TYPE {self.chance.choice(['int', 'bigint', 'numeric(9, 2)'])} USING n + 1"

    def rename_label(self):
        old, self.label = self.label, self.fresh()
        return f"ALTER TYPE {self.name}_mood RENAME VALUE '{old}' TO '{self.label}'"

    def routine(self):
        t = self.name
        return self.chance.choice([
            f"UPDATE {t} SET n = n + 1 WHERE id = {self.chance.choice(IDS)}", f"VACUUM FULL {t}", f"ANALYZE {t}",
            f"ALTER TABLE {t} ALTER n SET DEFAULT {next(self.numbers)}", f"ALTER TYPE {t}_mood ADD VALUE '{self.fresh()}'"])

    def migrate(self):
        """One migration amid routine work, which must not hide it."""
        kinds = [self.change_column, self.convert, self.rename_label] + [self.change_part] * (0 if self.kind == "plain" else 5)
        steps = [self.chance.choice(kinds), *[self.routine] * self.chance.randrange(3)]
        self.chance.shuffle(steps)
        return [step() for step in steps]

    def values(self, database):
        """By key. Each row is cached twice, under a rule's key and under a rule's tag; so is the absence of a row."""
        rows = dict(database.run(f"SELECT id, to_json(t) FROM {self.name} t"))
        return {f"{self.name}{form}:{id}": rows.get(str(id), "missing").encode() for id in IDS for form in ("", "-page")}


@pytest.mark.parametrize("version", VERSIONS)
def test_no_cached_value_differs_from_its_row(start, version):
    seed, cache = settings.seed(), start(cores=2)
    print("seed", seed)
    chance = random.Random(seed)
    tables = [Table(f"{kind}{n}", kind, chance) for kind in ("plain", "partitioned", "parent") for n in range(3)]
    rules = [f"--{kind}={t.name}={t.name}{form}:{{id}}" for t in tables for kind, form in (("key", ""), ("tag", "-page"))]
    with Postgres(version=version) as postgres:
        shop = Shop(postgres)
        shop.run(*(statement for table in tables for statement in table.create()))
        with shop.follower(cache, rules=rules) as follower, postgres.connect(shop.name) as database, cache.connect(timeout=60) as client:
            def fill(table):
                for key, value in table.values(database).items():
                    if not client.ask("EXISTS", key):
                        client.ask(*(("TAG.SET", key, value, "TAGS", key) if "-page" in key else ("SET", key, value)))

            wait_for_marker(cache)
            for mode in ["running", "stopped", "running", "killed"] * settings.by_tier(1, 15):
                if mode == "stopped":
                    follower.kill()
                if mode == "killed":
                    # A sweep then gets through the tags, but not through the keys.
                    assert client.ask("ACL", "SETUSER", "default", "-scan") == b"OK"
                migrations = {table.name: table.migrate() for table in tables}
                for table in tables:
                    for statement in migrations[table.name]:
                        fill(table)
                        database.run(statement)
                if mode == "killed":
                    database.run("TRUNCATE barriers")
                    wait_for(lambda: follower.metric("cache_gaps"), seconds=60)
                    follower.kill()
                    assert client.ask("ACL", "SETUSER", "default", "+scan") == b"OK"
                if mode != "running":
                    follower.start()
                shop.await_catalog_check(client.ask)
                for table in tables:
                    stale = [key for key, value in table.values(database).items() if client.ask("GET", key) not in (None, value)]
                    assert stale == [], (mode, migrations[table.name])
