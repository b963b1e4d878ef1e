"""Migrations change rows without a record in the log. `coronet follow-postgres` sweeps the tables that they change, and no others."""

import pytest

from support import peers
from support.postgres import VERSIONS, Postgres
from support.replication import ask
from support.shop import SCHEMA, Shop, wait_for_marker
from support.waiting import wait_for


@pytest.fixture(scope="module", params=[VERSIONS[0], pytest.param(VERSIONS[1], marks=pytest.mark.long)])
def postgres(request):
    with Postgres(version=request.param) as server:
        server.run("CREATE ROLE reader LOGIN REPLICATION PASSWORD 'secret'")
        yield server


# Each case has a schema of its own, in which a rule names the table `t`.
PLAIN = """
    CREATE TYPE mood AS ENUM ('sad'); CREATE TYPE size AS ENUM ('big'); CREATE DOMAIN sizes AS size[];
    CREATE TYPE parcel AS (sizes sizes);
    CREATE TABLE t (id int PRIMARY KEY, n int, name varchar(9), at timestamp, mood mood, parcel parcel);
    INSERT INTO t VALUES (1, 2, 'a', now(), 'sad', ROW('{big}')); ALTER PUBLICATION coronet ADD TABLE t"""
SPLIT = """
    CREATE TABLE t (id int PRIMARY KEY, n int DEFAULT 0) PARTITION BY RANGE (id);
    CREATE TABLE old PARTITION OF t FOR VALUES FROM (0) TO (10); INSERT INTO t VALUES (1); ALTER PUBLICATION coronet ADD TABLE t"""
PARENT = """
    CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE child (n int, PRIMARY KEY (id)) INHERITS (t);
    CREATE TABLE other (id int PRIMARY KEY); INSERT INTO child VALUES (1); INSERT INTO other VALUES (2);
    ALTER PUBLICATION coronet ADD TABLE t, other"""
NEW, LIKE = "CREATE TABLE new PARTITION OF t FOR VALUES FROM (10) TO (20)", "CREATE TABLE new (LIKE t INCLUDING ALL)"
FILL, ATTACH = "INSERT INTO new VALUES (11)", "ALTER TABLE t ATTACH PARTITION new FOR VALUES FROM (10) TO (20)"

# The tables, and the transactions of the migration.
CHANGING = {
    "rewrite": (PLAIN, "ALTER TABLE t ALTER n TYPE bigint USING n * 100"),
    "rewrite_to_the_same_type": (PLAIN, "ALTER TABLE t ALTER n TYPE int USING n * 100, ALTER n SET NOT NULL"),
    "type_without_a_rewrite": (PLAIN, "SET timezone = 'UTC'; ALTER TABLE t ALTER at TYPE timestamptz"),
    "added_column": (PLAIN, "ALTER TABLE t ADD more int DEFAULT 7"),
    "dropped_column": (PLAIN, "ALTER TABLE t DROP n"),
    "renamed_column": (PLAIN, "ALTER TABLE t RENAME n TO m"),
    "renamed_and_back": (PLAIN, "ALTER TABLE t RENAME n TO m; ALTER TABLE t RENAME m TO n"),
    "table_renamed_and_back": (PLAIN, "ALTER TABLE t RENAME TO u; ALTER TABLE u RENAME TO t"),
    "renamed_label": (PLAIN, "ALTER TYPE mood RENAME VALUE 'sad' TO 'blue'"),
    "renamed_inner_label": (PLAIN, "ALTER TYPE size RENAME VALUE 'big' TO 'large'"),
    "added_field": (PLAIN, "ALTER TYPE parcel ADD ATTRIBUTE weight int"),
    "rewritten_partitions": (SPLIT, "ALTER TABLE t ALTER n TYPE int USING n + 1"),
    "dropped_partition": (SPLIT, "DROP TABLE old"),
    "detached_partition": (SPLIT, "ALTER TABLE t DETACH PARTITION old"),
    "detached_concurrently": (SPLIT, "ALTER TABLE t DETACH PARTITION old CONCURRENTLY"),
    "detached_and_back": (
        SPLIT, "ALTER TABLE t DETACH PARTITION old; UPDATE old SET n = 1; ALTER TABLE t ATTACH PARTITION old FOR VALUES FROM (0) TO (10)"),
    "attached_partition": (SPLIT, LIKE, FILL, ATTACH),
    "attached_in_one_transaction": (SPLIT, f"{LIKE}; {FILL}; {ATTACH}"),
    "attached_tree": (SPLIT, f"{LIKE} PARTITION BY RANGE (id); CREATE TABLE leaf PARTITION OF new DEFAULT; {FILL}; {ATTACH}"),
    "truncated_partition": (SPLIT, "TRUNCATE old"),
    "unlogged_for_a_while": (SPLIT, "ALTER TABLE old SET UNLOGGED; UPDATE t SET n = 1; ALTER TABLE old SET LOGGED"),
    "born_unlogged": (SPLIT, f"{NEW.replace('TABLE', 'UNLOGGED TABLE')}; {FILL}; ALTER TABLE new SET LOGGED"),
    "adopted_child": (PARENT, "ALTER TABLE other INHERIT t"),
    "released_child": (PARENT, "ALTER TABLE child NO INHERIT t"),
    "column_of_a_child": (PARENT, "ALTER TABLE child DROP n"),
    "child_published_late": (
        PARENT, f"CREATE TABLE new (PRIMARY KEY (id)) INHERITS (t); {FILL}; ALTER PUBLICATION coronet ADD TABLE new"),
    "child_unpublished_for_a_while": (
        PARENT, "ALTER PUBLICATION coronet DROP TABLE child; DELETE FROM child; ALTER PUBLICATION coronet ADD TABLE child"),
}
CHANGING_ON_18 = {
    "expression": (f"{PLAIN}; ALTER TABLE t ADD g int GENERATED ALWAYS AS (n * 2) STORED", "ALTER TABLE t ALTER g SET EXPRESSION AS (n)"),
}
HARMLESS = {
    "upkeep": (PLAIN, "ANALYZE t", "VACUUM FREEZE t", "REINDEX TABLE t", "VACUUM FULL pg_attribute, pg_type, pg_inherits, pg_enum"),
    "upkeep_of_partitions": (SPLIT, "ANALYZE t", "VACUUM FREEZE t", "CREATE INDEX ON t (n)", "ALTER TABLE old RENAME TO older"),
    "vacuum_full": (PLAIN, "VACUUM FULL t", "CLUSTER t USING t_pkey"),
    "index": (PLAIN, "CREATE INDEX CONCURRENTLY ON t (n)", "ALTER TABLE t ADD CHECK (n > 0), ADD UNIQUE (name), REPLICA IDENTITY FULL"),
    "grants": (PLAIN, "GRANT SELECT ON t TO PUBLIC", "REVOKE SELECT ON t FROM PUBLIC", "COMMENT ON COLUMN t.n IS 'x'"),
    "repeated_grant": (f"{PLAIN}; GRANT UPDATE (n) ON t TO PUBLIC", "GRANT UPDATE (n) ON t TO PUBLIC"),
    "owner": (PLAIN, "ALTER TABLE t OWNER TO reader"),
    "other_default": (SPLIT, "ALTER TABLE t ALTER n SET DEFAULT 5"),
    "not_null": (PLAIN, "ALTER TABLE t ALTER n SET NOT NULL"),
    "longer_text": (PLAIN, "ALTER TABLE t ALTER name TYPE varchar(99)", "ALTER TABLE t ALTER name TYPE text"),
    "added_label": (PLAIN, "ALTER TYPE mood ADD VALUE 'glad' BEFORE 'sad'"),
    "new_partition": (SPLIT, NEW),
    "new_partition_in_use": (SPLIT, f"{NEW}; {FILL}"),
    "attached_empty_partition": (SPLIT, LIKE, ATTACH),
    "rolled_back": (SPLIT, "BEGIN; DROP TABLE old; ALTER TABLE t DROP n; ROLLBACK"),
}


@pytest.mark.medium
@pytest.mark.parametrize("is_running", [True, False], ids=["running", "stopped"])
def test_a_migration_sweeps_its_table_only_if_it_may_change_rows(postgres, start, is_running):
    shop, cache = Shop(postgres), start()
    changing = CHANGING | (CHANGING_ON_18 if peers.version(postgres.binary) >= (18, 0) else {})
    if peers.version(postgres.binary) < (14, 0):
        del changing["detached_concurrently"]
    cases = HARMLESS | changing
    for name, (tables, *_) in cases.items():
        shop.run(f"CREATE SCHEMA {name}; GRANT USAGE ON SCHEMA {name} TO reader; SET search_path = {name}; {tables}")
    rules = [f"--key={name}.t={name}:{{id}}" for name in cases]
    with shop.follower(cache, rules=rules, login="reader:secret") as follower, cache.connect(timeout=60) as connection:
        wait_for_marker(cache)
        if not is_running:
            follower.kill()
        # No row has this key, so only a sweep deletes it.
        connection.pipeline([("SET", f"{name}:999", "old") for name in cases])
        for name, (_, *migration) in cases.items():
            shop.run(f"SET search_path = {name}", *migration)
        if not is_running:
            follower.start()
        shop.await_catalog_check(connection.ask)
        assert {name for name in cases if not connection.ask("EXISTS", f"{name}:999")} == set(changing)


def test_the_periodic_check_finds_a_migration_and_a_restart_does_not_sweep_it_again(postgres, start):
    shop, cache = Shop(postgres), start()
    with shop.follower(cache) as follower:
        marker = wait_for_marker(cache)
        digests = ask(cache, "GET", marker).split()[2:]
        ask(cache, "SET", "product:1", "old")
        ask(cache, "TAG.SET", "listing", "old", "TAGS", "category:1")
        shop.run("ALTER TABLE products ALTER cents TYPE bigint USING cents * 100")
        wait_for(lambda: not ask(cache, "EXISTS", "product:1", "listing"), seconds=60)
        wait_for(lambda: ask(cache, "GET", marker).split()[2:] != digests, seconds=60)
        follower.kill()
        ask(cache, "SET", "product:1", "new")
        follower.start()
        assert ask(cache, "GET", "product:1") == b"new"


@pytest.mark.medium
def test_a_partition_that_is_filled_and_dropped_between_two_checks(postgres, start):
    shop, cache = Shop(postgres, f"{SCHEMA}; {SPLIT}"), start()
    with shop.follower(cache, rules=["--key", "t=t:{id}"]), cache.connect(timeout=60) as connection:
        assert shop.invalidated(cache, ["t:1", "t:11"], NEW, FILL) == {"t:11"}
        connection.ask("SET", "t:11", "old")
        shop.run("DROP TABLE new")
        shop.await_catalog_check(connection.ask)
        assert connection.ask("GET", "t:11") is None


def test_a_locked_new_partition_is_taken_to_have_rows(postgres, start):
    shop, cache = Shop(postgres, f"{SCHEMA}; {SPLIT}"), start()
    with shop.follower(cache, rules=["--key", "t=t:{id}"]) as follower, postgres.connect(shop.name) as migration:
        wait_for_marker(cache)
        follower.kill()
        ask(cache, "SET", "t:11", "missing")
        shop.run(LIKE, FILL, ATTACH)
        migration.run("BEGIN; LOCK new")
        follower.start()
        assert ask(cache, "GET", "t:11") is None


@pytest.mark.medium
@pytest.mark.parametrize(("column", "migration", "key"), [
    ("mood", "ALTER TYPE mood RENAME VALUE 'sad' TO 'blue'", "t:sad"),
    ("n", "ALTER TABLE t ALTER n TYPE uuid USING md5(n::text)::uuid", "t:2"),
    ("n", "DROP TABLE t", "t:2"),
])
def test_the_keys_of_a_type_that_went_while_the_follower_was_stopped(postgres, start, column, migration, key):
    shop, cache = Shop(postgres, f"{SCHEMA}; {PLAIN}; ALTER TABLE t REPLICA IDENTITY FULL"), start()
    with shop.follower(cache, rules=["--key", f"t=t:{{{column}}}"]) as follower:
        wait_for_marker(cache)
        follower.kill()
        ask(cache, "MSET", key, "old", "t:count", "kept")
        shop.run(migration)
        follower.start()
        assert ask(cache, "MGET", key, "t:count") == [None, b"kept"]


def test_the_marker_of_version_0_8_0_needs_no_sweep(postgres, start):
    shop, cache = Shop(postgres), start()
    with shop.follower(cache) as follower:
        marker = wait_for_marker(cache)
        follower.kill()
        ask(cache, "MSET", marker, b" ".join(ask(cache, "GET", marker).split()[:2]), "product:1", "kept", "product:2", "old")
        shop.run("DELETE FROM products WHERE id = 2")
        follower.start()
        shop.settle(lambda *command: ask(cache, *command))
        assert ask(cache, "MGET", "product:1", "product:2") == [b"kept", None]


@pytest.mark.medium
def test_a_sweep_waits_until_a_standby_has_the_migration(postgres, start):
    if peers.version(postgres.binary) < (14, 0):
        pytest.skip("only PostgreSQL 14 and later say when a standby has paused")
    shop, cache = Shop(postgres), start()
    with Postgres(standby_of=postgres) as standby, shop.follower(cache, options=["--standby", standby.url()]) as follower:
        wait_for_marker(cache)
        follower.kill()
        standby.run("SELECT pg_wal_replay_pause()")
        wait_for(lambda: standby.run("SELECT pg_get_wal_replay_pause_state()") == [["paused"]])
        waits = follower.log.read_text().count("waiting for a standby")
        shop.run("SET synchronous_commit = off", "ALTER TABLE products DROP notes")
        follower.start(wait=False)
        wait_for(lambda: follower.log.read_text().count("waiting for a standby") > waits, seconds=60)
        ask(cache, "SET", "product:1", "old")
        standby.run("SELECT pg_wal_replay_resume()")
        wait_for(lambda: ask(cache, "GET", "product:1") is None, seconds=60)


def test_what_has_no_changes_in_the_log_is_refused(postgres, node1):
    shop = Shop(postgres, f"""{SCHEMA};
        CREATE VIEW a_view AS TABLE products; CREATE MATERIALIZED VIEW a_copy AS TABLE products; CREATE SEQUENCE a_sequence;
        CREATE FOREIGN DATA WRAPPER nothing; CREATE SERVER nowhere FOREIGN DATA WRAPPER nothing;
        CREATE TABLE split (id int) PARTITION BY RANGE (id); CREATE FOREIGN TABLE far PARTITION OF split DEFAULT SERVER nowhere;
        ALTER PUBLICATION coronet ADD TABLE split""")
    complaints = dict.fromkeys(["a_view", "a_copy", "a_sequence", "far"], "no changes of a view") | {"split": "far is a foreign table"}
    for table, complaint in complaints.items():
        refused = shop.follower(node1, rules=["--tag", f"{table}=all"]).run_once("--check")
        assert refused.returncode == 1 and complaint in refused.stderr, refused
