"""`coronet follow-postgres` never harms the database, and one row, table or shard never stops the rest."""

import contextlib
import re
import signal

import pytest

from support import peers
from support.postgres import VERSIONS, Follower, Postgres
from support.replication import ask
from support.shop import RULES, SCHEMA, Shop
from support.waiting import wait_for


@pytest.fixture(scope="module", params=VERSIONS)
def postgres(request):
    with Postgres(version=request.param) as server:
        yield server


def table(columns, more=""):
    return f"CREATE TABLE products (id int, {columns}, name text); {more}"


KEYED = "category_id int NOT NULL, PRIMARY KEY (id)"
NULLABLE = "category_id int, PRIMARY KEY (id)"
STORED = ", twice int GENERATED ALWAYS AS (id * 2) STORED"
VIRTUAL = ", thrice int GENERATED ALWAYS AS (id * 3) VIRTUAL"
PARTITIONED = """CREATE TABLE products (id int {}, category_id int, name text) PARTITION BY RANGE (id);
                 CREATE TABLE first PARTITION OF products FOR VALUES FROM (0) TO (100)"""
OWN = "CREATE PUBLICATION coronet FOR TABLE products"
# The schema, and how it ends: names are "exact", whole rules go ("wide"), or --check "refuses" without harmful advice.
SCHEMAS = {
    "no key": (table("category_id int"), "exact"),
    "deferrable key": (table("category_id int, PRIMARY KEY (id) DEFERRABLE"), "exact"),
    "stored": (table(KEYED + STORED), "exact"),
    "stored, published": (table(KEYED + STORED, OWN), "exact"),
    "stored, nullable, published": (table(NULLABLE + STORED, OWN), "exact"),
    "stored, published elsewhere": (table(KEYED + STORED, "CREATE PUBLICATION other FOR ALL TABLES"), "exact"),
    "virtual": (table(KEYED + VIRTUAL), "exact"),
    "virtual, nullable": (table(NULLABLE + VIRTUAL), "wide"),
    "virtual, long text": (table("category_id text NOT NULL, PRIMARY KEY (id)" + VIRTUAL), "wide"),
    "virtual, no key": (table("category_id int" + VIRTUAL), "refuses"),
    "own column list": (table(KEYED, f"{OWN} (id, category_id)"), "exact"),
    "own row filter": (table(KEYED, f"{OWN} WHERE (id > 5)"), "exact"),
    "other list with the column": (table(KEYED, "CREATE PUBLICATION other FOR TABLE products (id, category_id)"), "exact"),
    "other list without it": (table(KEYED, "CREATE PUBLICATION other FOR TABLE products (id)"), "wide"),
    "inserts only": (table("category_id int", f"{OWN} WITH (publish = 'insert')"), "exact"),
    "inserts only, shared": (table(KEYED, f"{OWN}, visits WITH (publish = 'insert')"), "refuses"),
    "unlogged": (table("category_id int", "ALTER TABLE products SET UNLOGGED"), "exact"),
    "child": (table(KEYED, "CREATE TABLE child () INHERITS (products)"), "exact"),
    "partitions": (PARTITIONED.format("PRIMARY KEY"), "exact"),
    "partitions without a key": (PARTITIONED.format(""), "exact"),
    "partition root": (PARTITIONED.format("PRIMARY KEY") + f"; {OWN} WITH (publish_via_partition_root)", "exact"),
}


@pytest.mark.quick("debian-no key", "debian-stored")
@pytest.mark.each_value_once("debian-*", "18-stored*", "18-virtual*")
@pytest.mark.parametrize("name", SCHEMAS)
def test_the_application_can_write_after_each_piece_of_advice(postgres, node1, name):
    schema, outcome = SCHEMAS[name]
    if "VIRTUAL" in schema and peers.version(postgres.binary) < (18, 0):
        pytest.skip("virtual columns need PostgreSQL 18")
    shop = Shop(postgres, f"CREATE TABLE barriers (id int PRIMARY KEY); CREATE TABLE visits (id int); {schema}")
    follower = shop.follower(node1)
    writes = "INSERT INTO products (id, category_id) VALUES (9, '9'); UPDATE products SET name = 'x'; DELETE FROM products WHERE id = 9;"
    if "ALL TABLES" not in schema:
        writes += "UPDATE visits SET id = 1"
    shop.run("INSERT INTO products (id, category_id) VALUES (1, '2')", writes)
    for _ in range(3):
        checked = follower.run_once("--check")
        for statement in [line for line in checked.stderr.splitlines() if line.startswith("    ")]:
            shop.run(statement, writes)
        if checked.returncode == 0:
            break
    assert (checked.returncode != 0) == (outcome == "refuses"), checked.stderr
    if outcome == "refuses":
        return
    assert 'a row invalidates "category:2"' in checked.stdout
    assert ("each update invalidates everything" in checked.stdout) == (outcome == "wide")
    with follower:
        names = ["category:2", "category:3", "category:4"]
        gone = shop.invalidated(node1, names, "UPDATE products SET category_id = '3'", may_sweep=outcome == "wide")
        assert gone == set(names if outcome == "wide" else names[:2])
    if "PARTITION" in schema:
        shop.run("CREATE TABLE second PARTITION OF products FOR VALUES FROM (100) TO (200)", writes)


NOTHING = "ALTER TABLE products REPLICA IDENTITY NOTHING"
BY_CODE = "CREATE UNIQUE INDEX by_code ON products (code); ALTER TABLE products REPLICA IDENTITY USING INDEX by_code"
CODED = f"code int NOT NULL DEFAULT 0, {KEYED}"
OTHER = "CREATE PUBLICATION other FOR TABLE products"
# The schema, the column that the rule names, and the identity that is advised.
IDENTITIES = {
    "nothing": (table(KEYED, NOTHING), "id", "DEFAULT"),
    "nothing, other list": (table(KEYED, f"{NOTHING}; {OTHER} (id)"), "id", "DEFAULT"),
    "nothing, other filter": (table(KEYED, f"{NOTHING}; {OTHER} WHERE (name <> '')"), "id", "FULL"),
    "another index": (table(CODED, BY_CODE), "id", "DEFAULT"),
    "another index, which a subscriber uses": (table(CODED, f"{BY_CODE}; {OTHER}"), "id", "FULL"),
    "stored": (table(KEYED + STORED, OWN), "category_id", "FULL"),
    "other list": (table(KEYED, f"{OTHER} (id, category_id)"), "category_id", "USING INDEX"),
}


@pytest.mark.quick("debian-nothing")
@pytest.mark.parametrize("name", IDENTITIES)
def test_the_advised_identity_survives_a_dropped_column_or_comes_with_a_warning(postgres, node1, name):
    schema, column, identity = IDENTITIES[name]
    shop = Shop(postgres, f"CREATE TABLE barriers (id int PRIMARY KEY); {schema}; INSERT INTO products (id, category_id) VALUES (1, 2)")
    follower = shop.follower(node1, rules=["--key", f"products=p:{{{column}}}"])

    def repair(identity):
        advice = follower.run_once("--check").stderr
        assert f"ALTER TABLE products REPLICA IDENTITY {identity}" in advice
        assert ("Dropping one of the index's columns" in advice) == (identity == "USING INDEX")
        shop.run(*(line for line in advice.splitlines() if line.startswith("    ")), "UPDATE products SET name = 'x'")

    repair(identity)
    assert f"pg_drop_replication_slot('{shop.name}'); DROP PUBLICATION coronet;" in follower.run_once("--check").stdout
    shop.run("ALTER TABLE products DROP COLUMN category_id CASCADE")
    if identity == "USING INDEX":
        repair("DEFAULT")
    shop.run("UPDATE products SET name = 'y'")


@pytest.mark.quick("debian")
def test_check_without_a_row_that_it_can_read(postgres, node1):
    shop = Shop(postgres)
    shop.run(f"CREATE ROLE {shop.name} LOGIN REPLICATION PASSWORD 'secret'")
    assert "permission denied" in shop.follower(node1, login=f"{shop.name}:secret").run_once("--check").stdout
    follower = shop.follower(node1)
    with postgres.connect(shop.name) as migration:
        migration.run("BEGIN; LOCK barriers")
        assert "lock timeout" in follower.run_once("--check").stdout
    assert 'would invalidate "barrier:42"' in follower.run_once("--check").stdout
    assert "no table a b" in follower.run_once("--check", "--key", "a b=x").stderr


ORDERS = """;
    CREATE TABLE orders (id int PRIMARY KEY, user_id int) PARTITION BY RANGE (id);
    CREATE TABLE early PARTITION OF orders FOR VALUES FROM (0) TO (10);
    ALTER TABLE early REPLICA IDENTITY FULL;
    INSERT INTO orders VALUES (1, 7);
    ALTER PUBLICATION coronet ADD TABLE orders
"""
LATE = "CREATE {} TABLE late PARTITION OF orders FOR VALUES FROM (10) TO (20); INSERT INTO orders VALUES (11, 6)"
UPDATE = "UPDATE orders SET user_id = 8 WHERE id = 11"


@pytest.mark.quick("debian-*")
@pytest.mark.parametrize("trouble, change", [
    (LATE.format(""), UPDATE),
    *(pytest.param(*row, marks=pytest.mark.long) for row in [
        (LATE.format("UNLOGGED"), UPDATE),
        ("ALTER PUBLICATION coronet DROP TABLE orders", "DELETE FROM orders"),
        ("ALTER TABLE orders RENAME user_id TO buyer", "DELETE FROM orders"),
        ("ALTER TABLE orders RENAME TO sales", "DELETE FROM sales"),
    ]),
])
def test_one_table_does_not_stop_the_rest(postgres, start, trouble, change):
    shop, cache = Shop(postgres, SCHEMA + ORDERS), start()
    # A follower that starts after the renaming cannot look up the column's type.
    rule = "orders=orders-of:{user_id:[0-9]+}" if "RENAME" in trouble else "orders=orders-of:{user_id}"
    with shop.follower(cache, rules=[*RULES, "--key", rule]) as follower:
        shop.run(trouble)
        follower.kill()
        follower.start()
        follower.wait_for_log("invalidating everything of orders")
        ask(cache, "SET", "orders-of:6", "old")
        shop.run(change)
        wait_for(lambda: not ask(cache, "EXISTS", "orders-of:6"), seconds=60)
        assert shop.invalidated(cache, ["product:1", "product:2"], "DELETE FROM products WHERE id = 1") == {"product:1"}
        assert follower.metric("setup_problems") >= 1 and follower.metric("unmapped_sweeps_total") >= 1


@pytest.mark.long
def test_a_locked_table_and_a_new_partition_while_it_runs(postgres, start):
    shop, cache = Shop(postgres, SCHEMA + ORDERS), start()
    with shop.follower(cache, rules=[*RULES, "--key", "orders=orders-of:{user_id}"]) as follower, postgres.connect(shop.name) as migration:
        shop.run(LATE.format(""))
        migration.run("BEGIN; LOCK orders")
        follower.wait_for_log("ALTER TABLE late REPLICA IDENTITY FULL")
        assert follower.metric("errors_total") == 0
        follower.kill()
        follower.start()
        assert shop.invalidated(cache, ["product:1", "product:2"], "DELETE FROM products WHERE id = 1") == {"product:1"}


@pytest.mark.medium
@pytest.mark.parametrize("encoding, byte", [("SQL_ASCII", "e9"), ("WIN1252", "81")])
def test_a_byte_that_is_no_character(postgres, start, encoding, byte):
    shop, cache = Shop(postgres, encoding=encoding), start()
    with shop.follower(cache, rules=[*RULES, "--key", "products=page:{slug:.*}"]) as follower:
        sql = f"UPDATE products SET notes = convert_from('\\x{byte}', '{encoding}'), slug = 'é' WHERE id = 1"
        assert shop.invalidated(cache, ["product:1", "product:2", "page:é"], sql, may_sweep=True) == {"product:1", "page:é"}
        assert follower.metric("unmapped_sweeps_total") == (encoding != "SQL_ASCII")


@pytest.mark.medium
def test_a_change_that_postgres_cannot_send(postgres, start):
    shop, cache = Shop(postgres), start()
    with shop.follower(cache) as follower:
        follower.kill()
        ask(cache, "SET", "product:1", "old")
        shop.run("ALTER PUBLICATION coronet SET TABLE barriers, products WHERE (1 / cents > 0)", "DELETE FROM products WHERE id = 1",
                 "ALTER PUBLICATION coronet SET TABLE barriers, products")
        follower.start()
        follower.wait_for_log("cannot get past")
        wait_for(lambda: follower.metric("streaming"), seconds=60)
        assert shop.invalidated(cache, ["product:2", "product:3"], "DELETE FROM products WHERE id = 2") == {"product:2"}
        assert ask(cache, "GET", "product:1") is None


@pytest.mark.medium
@pytest.mark.parametrize("trouble", ["refuses", pytest.param("frozen", marks=pytest.mark.long)])
def test_one_shard_does_not_stop_the_rest(cluster, trouble):
    well, ill = cluster.start(2, {"cluster-node-timeout": 600000})
    cluster.form(primaries=2)
    with Postgres() as postgres, (shop := Shop(postgres)).follower(well) as follower:
        keys = {node: [next(node.keys("product")), next(node.keys("page"))] for node in (well, ill)}
        ids = [key for key, _ in keys.values()]
        for node, (key, page) in keys.items():
            node.run("SET", key, "old")
            node.run("TAG.SET", page, "old", "TAGS", "category:77")
        with ill.frozen() if trouble == "frozen" else contextlib.nullcontext():
            if trouble == "refuses":
                ill.run("CONFIG", "SET", "min-replicas-to-write", 1)
            shop.run(*(f"INSERT INTO products VALUES ({key.rpartition(':')[2]}, 77) ON CONFLICT (id) DO UPDATE SET category_id = 77"
                       for key in reversed(ids)))
            wait_for(lambda: not any(well.run("EXISTS", key) for key in keys[well]), seconds=60)
            wait_for(lambda: follower.metric("cache_gaps") >= 1, seconds=60)
        ill.run("CONFIG", "SET", "min-replicas-to-write", 0)
        wait_for(lambda: not any(ill.run("EXISTS", key) for key in keys[ill]) and follower.metric("cache_gaps") == 0, seconds=60)
        assert follower.metric("sweeps_total") == 1


@pytest.mark.medium
def test_a_name_that_the_user_may_not_touch(start):
    cache = start()
    ask(cache, "ACL", "SETUSER", "follower", "on", ">hidden", "+@all", "~coronet:*", "~barrier:*", "~product:1", "~category:1")
    names = ["product:1", "product:2", "category:1", "category:2"]
    with Postgres() as postgres, (shop := Shop(postgres)).follower(cache, options=["--user", "follower", "-a", "hidden"]) as follower:
        assert shop.invalidated(cache, names, "DELETE FROM products") == {"product:1", "category:1"}
        follower.wait_for_log("NOPERM")
        ask(cache, "ACL", "SETUSER", "follower", "~*")
        wait_for(lambda: not ask(cache, "EXISTS", "product:2", "of:category:2"), seconds=60)


@pytest.mark.medium
@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize("how", [signal.SIGINT, pytest.param(signal.SIGTERM, marks=pytest.mark.long)], ids=["fast", "smart"])
def test_postgres_shuts_down_while_the_follower_waits(start, version, how):
    cache = start()
    with Postgres(version=version, wal_sender_timeout=0) as primary:
        shop = Shop(primary)
        with Postgres(standby_of=primary) as standby, shop.follower(cache, options=["--standby", standby.url()]) as follower:
            standby.run("SELECT pg_wal_replay_pause()")
            # PostgreSQL 13 has no such state: it pauses before the next record.
            if peers.version(standby.binary) >= (14, 0):
                wait_for(lambda: standby.run("SELECT pg_get_wal_replay_pause_state()") == [["paused"]])
            shop.run("UPDATE products SET cents = 1")
            follower.wait_for_log("waiting for a standby")
            ask(cache, "SET", "product:1", "old")
            primary.stop(how)
            primary.start()
            standby.run("SELECT pg_wal_replay_resume()")
            wait_for(lambda: ask(cache, "GET", "product:1") is None, seconds=60)


@pytest.mark.long
@pytest.mark.parametrize("version", VERSIONS)
def test_the_slot_on_a_former_primary_is_reported(start, version):
    cache = start()
    with Postgres(version=version) as old:
        old.run(SCHEMA)
        with Postgres(standby_of=old) as new:
            both = f"postgresql://admin@127.0.0.1:{old.port},127.0.0.1:{new.port}/postgres?target_session_attrs=read-write"
            with Follower(both, [cache], *RULES) as follower:
                old.run(f"ALTER SYSTEM SET primary_conninfo = '{new.url()}'")
                old.stop(signal.SIGINT)
                new.run("SELECT pg_promote()")
                (old.data / "standby.signal").touch()
                old.start()
                old.run(follower.wait_for_log(re.compile(rf"standby 127.0.0.1:{old.port} .* run there: (.*;)"))[1])
                assert old.run("SELECT FROM pg_replication_slots") == []


@pytest.mark.medium
def test_rules_files_as_people_type_and_save_them(node1, tmp_path):
    plain = "key products=product:{id}\n"
    accepted = [text.encode() for text in [
        "\ufeff" + plain, "# é\r\nKEY\tProducts=product:{id}\r\n", "# Shop\rkey products=product:{id}\r",
        "key products=product:{id}  # a=b {c}", "key products\u00a0= product:{ id }\u00a0", 'key "products" = "product:{id}" # "x"',
        "key 'products=product:{id}'", "key products='product:{id}'",
    ]] + [("\ufeff" + plain).encode(encoding) for encoding in ("utf-16-le", "utf-16-be")] + [b"# caf\xe9\n" + plain.encode()]
    refused = [f"key products={template}".encode() for template in [
        "product:{id} // page", "product:{id} -- page", "product:{id};", "product:{id}, page:{id}", "“product:{id}”", '"product:{id}',
        '"product":{id}', "product:${id}", "product:#{id}", "product:{{id}}", "product:<id>", "product:*", ">product:{id}",
        "product:{id}\u200b", " # nothing",
    ]] + [b"key products=caf\xe9:{id}", plain.encode("utf-16-le")]
    with Postgres() as postgres:
        follower = Shop(postgres).follower(node1, rules=["--rules", tmp_path / "rules"])
        for content in accepted + refused:
            (tmp_path / "rules").write_bytes(content)
            checked = follower.run_once("--check")
            assert 'invalidates "product:1"' in checked.stdout if content in accepted else "line 1:" in checked.stderr, (content, checked)
