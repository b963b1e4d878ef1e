"""`coronet follow-postgres` with PostgreSQL: which changes invalidate what, and when."""

import contextlib
import re
import select
import signal
import subprocess
from pathlib import Path

import pytest

from support import peers, settings, tls
from support.freezing import frozen
from support.ports import free_port
from support.postgres import VERSIONS, Postgres
from support.proxy import Proxy
from support.replication import ask, follow
from support.shop import Shop
from support.slots import slot
from support.waiting import wait_for


@pytest.fixture(scope="module", params=[VERSIONS[0], pytest.param(VERSIONS[1], marks=pytest.mark.long)])
def postgres(request):
    with Postgres(version=request.param) as server:
        yield server


@pytest.fixture
def shop(postgres):
    return Shop(postgres)


NAMES = [f"{kind}:{n}" for kind in ("product", "category") for n in (1, 2, 3, 20, 30)] + ["session:1"]
EVERYTHING = set(NAMES) - {"session:1"}


def test_old_and_new_rows_are_invalidated(shop, start):
    cache = start(cores=2)
    with shop.follower(cache) as follower:
        for sql, expected in [
            ("UPDATE products SET cents = 5 WHERE id = 1", "product:1 category:1"),
            ("UPDATE products SET category_id = 20 WHERE id = 2", "product:2 category:2 category:20"),
            ("UPDATE products SET id = 30, category_id = NULL WHERE id = 3", "product:3 product:30 category:3"),
            ("INSERT INTO products VALUES (20, 30)", "product:20 category:30"),
            ("DELETE FROM products WHERE id = 1", "product:1 category:1"),
            ("BEGIN; DELETE FROM products; ROLLBACK", ""),
            ("BEGIN; SAVEPOINT a; DELETE FROM products; ROLLBACK TO a; DELETE FROM products WHERE id = 30; COMMIT", "product:30"),
            ("UPDATE products SET cents = 1 WHERE id = 2", "product:2 category:20"),
            ("TRUNCATE products", " ".join(EVERYTHING)),
        ]:
            assert shop.invalidated(cache, NAMES, sql) == set(expected.split()), sql
        assert (follower.metric("sweeps_total"), follower.metric("streaming")) == (2, 1)
        assert follower.metric("rows_total") >= follower.metric("tags_invalidated_total") == 7
        shop.run("ALTER TABLE products DROP notes, ADD size int")
        shop.await_catalog_check(lambda *command: ask(cache, *command))
        assert shop.invalidated(cache, NAMES, "INSERT INTO products (id, category_id, size) VALUES (2, 20, 1)") == {
            "product:2", "category:20"}
        alerts = (settings.ROOT / "tuning/monitoring/alerts.yml").read_text()
        assert [follower.metric(name) >= 0 for name in re.findall(r"coronet_postgres_(\w+)", alerts)] == [True, True]
        follower.wait_for_log("fills the database's disk")
        assert follower.stop() == 0


@pytest.mark.parametrize("sql", ["UPDATE products SET cents = 1", "TRUNCATE products"])
def test_a_load_in_flight_is_not_stored(shop, start, sql):
    cache = start(cores=2)
    with shop.follower(cache), cache.connect(timeout=60) as reader:
        tokens = {key: reader.ask("LEASE.GET", key, 600000)[2] for key in ("product:1", "product:2", "product:3", "listing")}
        shop.run(sql)
        shop.settle(reader.ask)
        shop.await_sweeps()
        for key, token in tokens.items():
            tags = ["TAGS", "category:1"] if key == "listing" else []
            assert reader.ask("LEASE.SET", key, token, "old", "PX", 600000, *tags) is None


@pytest.mark.medium
def test_toasted_values_partitions_and_a_rules_file(shop, start, tmp_path):
    slug, cache = "s" * 5000, start()
    shop.run(f"""
        UPDATE products SET slug = '{slug}' WHERE id = 1;
        CREATE SCHEMA "Sales";
        CREATE TABLE "Sales".orders (id int, region text, PRIMARY KEY (id, region)) PARTITION BY LIST (region);
        CREATE TABLE east PARTITION OF "Sales".orders FOR VALUES IN ('é');
        ALTER PUBLICATION coronet ADD TABLE "Sales".orders""")
    (tmp_path / "rules").write_text(
        '# Pages\nkey products=page:{slug:.*}\n\nkey "Sales".orders=order[{{{region:.}}}]:{id}\nkey products=all\n')
    names = [f"page:{slug}", "page:other", "all", "order[{é}]:1", "order[{w}]:1", "order{:1"]
    with shop.follower(cache, rules=["--rules", tmp_path / "rules"]):
        for sql, expected in [
            ("UPDATE products SET cents = 1 WHERE id = 1", {f"page:{slug}", "all"}),
            ("""INSERT INTO "Sales".orders VALUES (1, 'é')""", {"order[{é}]:1"}),
            ("""CREATE TABLE west PARTITION OF "Sales".orders FOR VALUES IN ('w'); UPDATE "Sales".orders SET region = 'w'""",
             {"order[{é}]:1", "order[{w}]:1"}),
            ("TRUNCATE east", {"order[{é}]:1", "order[{w}]:1"}),
        ]:
            assert shop.invalidated(cache, names, sql) == expected, sql


def test_a_large_transaction(shop, start):
    cache, count = start(), settings.by_tier(6000, 500_000)
    names = [f"product:{n}" for n in range(10, count, count // 50)]
    with shop.follower(cache) as follower:
        assert shop.invalidated(cache, names, f"INSERT INTO products SELECT generate_series(10, {count})") == set(names)
        assert follower.metric("sweeps_total") == 1 and follower.metric("keys_invalidated_total") >= count - 9


@pytest.mark.medium
def test_the_printed_sql_sets_the_database_up_and_a_commit_must_be_visible(start):
    cache = start()
    with Postgres(wal_level="replica") as postgres:
        shop = Shop(postgres, "CREATE TABLE products (id int PRIMARY KEY, category_id int); CREATE TABLE barriers (id int)")
        shop.run("CREATE ROLE reader LOGIN PASSWORD 'secret'")
        follower = shop.follower(cache, login="reader", environment={"PGPASSWORD": "secret"})

        def fix(*expected):
            refused = follower.run_once()
            statements = [line.strip() for line in refused.stderr.splitlines() if line.startswith("    ")]
            assert refused.returncode == 1 and len(statements) == len(expected), refused.stderr
            assert all(words in statement for words, statement in zip(expected, statements, strict=True)), statements
            shop.run(*statements)

        fix("wal_level = logical", "reader REPLICATION", "barriers REPLICA IDENTITY", "products REPLICA IDENTITY", "CREATE PUBLICATION")
        postgres.stop()
        postgres.start()
        mistakes = [("SET (publish = 'insert')", "SET (publish ="), ("DROP TABLE products", "ADD TABLE products")]
        if peers.version(postgres.binary) >= (15, 0):
            mistakes += [
                ("SET TABLE barriers, products WHERE (id > 1)", "DROP TABLE products"), ("SET TABLE barriers, products (id)", "DROP TABLE")]
        for mistake, remedy in mistakes:
            shop.run(f"ALTER PUBLICATION coronet {mistake}")
            fix(remedy)
        assert "no column 'colour'" in follower.run_once("--key", "products=p:{colour}").stderr
        assert "no table absent" in follower.run_once("--key", "absent=p:{id}").stderr
        assert follower.run_once("--check").returncode == 0
        assert shop.run("SELECT * FROM pg_replication_slots") == []
        with follower:
            assert shop.invalidated(cache, NAMES, "INSERT INTO products VALUES (1, 2)") == {"product:1", "category:2"}

            # A commit that waits for a synchronous standby is streamed, but not visible.
            shop.run("ALTER SYSTEM SET synchronous_standby_names = 'absent'", "SELECT pg_reload_conf()")
            ask(cache, "SET", "product:1", "old")
            with postgres.connect(shop.name) as writer:
                def waits():
                    writer.send("UPDATE products SET category_id = category_id + 1")
                    while not shop.run("SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep'"):
                        if select.select([writer.socket], [], [], 0.05)[0]:
                            writer.result()
                            return False
                    return True

                wait_for(waits, "commits do not wait for the standby")
                follower.wait_for_log("waiting for a commit to become visible")
                ask(cache, "SET", "product:1", "old")
                shop.run("ALTER SYSTEM RESET synchronous_standby_names", "SELECT pg_reload_conf()")
                writer.result()
            wait_for(lambda: ask(cache, "GET", "product:1") is None, seconds=60)
            # The follower does not hold a clean shutdown up.
            postgres.stop(signal.SIGINT)
        postgres.start()


def test_changes_during_its_downtime_are_replayed_and_a_lost_slot_invalidates_all(shop, start):
    cache = start()
    with shop.follower(cache) as follower:
        shop.settle(lambda *command: ask(cache, *command))
        for sql, expected in [
            ("UPDATE products SET cents = 1 WHERE id = 1", {"product:1", "category:1"}),
            (f"SELECT pg_drop_replication_slot('{shop.name}')", EVERYTHING),
            ("DROP PUBLICATION coronet; COMMIT; DELETE FROM products; COMMIT; CREATE PUBLICATION coronet FOR ALL TABLES", EVERYTHING),
        ]:
            follower.kill()
            wait_for(lambda: shop.slot("active") == "f")
            with cache.connect() as connection:
                connection.pipeline([("TAG.SET", name, 1, "TAGS", name) for name in NAMES])
            shop.run(sql)
            follower.start()
            if "PUBLICATION" in sql:
                # PostgreSQL 18 skips the changes from before a publication, where older ones fail.
                slots = 2 if peers.version(shop.postgres.binary) >= (18, 0) else 3
                wait_for(lambda n=slots: follower.log.read_text().count("creating the slot") == n, seconds=60)
                wait_for(lambda: follower.metric("streaming"), seconds=60)
            shop.settle(lambda *command: ask(cache, *command))
            assert {name for name in NAMES if not ask(cache, "EXISTS", name)} == expected, sql


def test_a_failover_that_loses_invalidations_is_repaired(shop, start):
    primary = start()
    replica = follow(start(), primary)
    with shop.follower(primary, replica):
        ask(primary, "MSET", "product:1", "old", "session:1", "kept")
        assert ask(primary, "WAIT", 1, 0) == 1
        # The replica keeps its data, and gets nothing more.
        ask(replica, "REPLICAOF", "127.0.0.1", free_port())
        shop.run("UPDATE products SET cents = 1 WHERE id = 1")
        wait_for(lambda: ask(primary, "GET", "product:1") is None, seconds=60)
        assert ask(replica, "GET", "product:1") == b"old"
        ask(replica, "REPLICAOF", "NO", "ONE")
        wait_for(lambda: ask(replica, "GET", "product:1") is None, seconds=60)
        assert ask(replica, "GET", "session:1") == b"kept"


@pytest.mark.parametrize("is_cluster", [False, True])
def test_it_goes_on_while_sync_replicas_lacks_a_replica(shop, start, cluster, is_cluster):
    if is_cluster:
        cluster.start(2)
    nodes = cluster.form(primaries=2).nodes if is_cluster else [start(cores=2)]
    cache_ask = cluster.ask if is_cluster else lambda *words: ask(nodes[0], *words)
    with shop.follower(nodes[0]) as follower:
        for node in nodes:
            assert ask(node, "CONFIG", "SET", "sync-replicas", 1, "sync-replicas-timeout", 20) == b"OK"
        for number, sql in enumerate(["UPDATE products SET cents = 1"] * 2 + ["TRUNCATE products"], 1):
            keys = [f"product:{number}", f"page:{number}"]
            for key, tag in zip(keys, ["other", f"category:{number}"], strict=True):
                assert cache_ask("TAG.SET", key, "old", "TAGS", tag).startswith("REPLTIMEOUT")
            shop.run(sql)
            wait_for(lambda keys=keys: all(cache_ask("GET", key) is None for key in keys), seconds=60)
        follower.wait_for_log("lacks replicas")
        assert follower.metric("errors_total") == 0


@pytest.mark.long
def test_only_what_the_cache_has_applied_is_confirmed(shop, start):
    cache = start()
    with shop.follower(cache) as follower:
        ask(cache, "SET", "product:1", "old")
        ask(cache, "SAVE")
        with frozen(cache):
            shop.run("UPDATE products SET cents = 1 WHERE id = 1")
            [[after]] = shop.run("SELECT pg_current_wal_lsn()")
            wait_for(lambda: follower.metric("lag_seconds") > 12, seconds=60)
            assert shop.slot(f"confirmed_flush_lsn < '{after}'") == "t"
        wait_for(lambda: shop.slot(f"confirmed_flush_lsn >= '{after}'") == "t", seconds=60)
        assert ask(cache, "GET", "product:1") is None
        wait_for(lambda: follower.metric("lag_seconds") < 5, seconds=60)
        # The snapshot is older than what can be replayed.
        cache.kill()
        cache.start()
        wait_for(lambda: follower.metric("sweeps_total") == 2, seconds=60)
        assert ask(cache, "GET", "product:1") is None


@pytest.mark.long
def test_a_slot_that_postgres_has_invalidated_and_a_replaced_table(start):
    cache = start()
    with Postgres(max_slot_wal_keep_size="1MB", min_wal_size="2MB") as postgres:
        shop = Shop(postgres)
        with shop.follower(cache) as follower:
            follower.kill()
            ask(cache, "SET", "product:1", "old")
            churn = ["UPDATE products SET cents = 1", "SELECT pg_switch_wal()", "CHECKPOINT"]
            wait_for(lambda: shop.run(*churn) or shop.slot("wal_status") == "lost")
            follower.start()
            assert ask(cache, "GET", "product:1") is None
            ask(cache, "SET", "product:1", "old")
            shop.run("CREATE TABLE fresh (LIKE products INCLUDING ALL); DROP TABLE products; ALTER TABLE fresh RENAME TO products")
            follower.wait_for_log("ALTER PUBLICATION coronet ADD TABLE products")
            ask(cache, "SET", "product:1", "old")
            shop.run("ALTER TABLE products REPLICA IDENTITY FULL", "ALTER PUBLICATION coronet ADD TABLE products")
            wait_for(lambda: ask(cache, "GET", "product:1") is None, seconds=60)


@pytest.mark.long
def test_it_waits_for_a_standby_that_readers_use(shop, start):
    cache = start()
    with Postgres(standby_of=shop.postgres) as standby, shop.follower(cache, options=["--standby", standby.url()]) as follower:
        standby.run("SELECT pg_wal_replay_pause()")
        wait_for(lambda: standby.run("SELECT pg_get_wal_replay_pause_state()") == [["paused"]])
        shop.run("UPDATE products SET cents = 1")
        follower.wait_for_log("waiting for a standby")
        ask(cache, "SET", "product:1", "old")
        standby.run("SELECT pg_wal_replay_resume()")
        wait_for(lambda: ask(cache, "GET", "product:1") is None, seconds=60)


@pytest.mark.long
def test_a_second_follower_takes_over(shop, start):
    cache = start()
    first = shop.follower(cache).start()
    with contextlib.ExitStack() as stack:
        stack.callback(first.kill)
        second = shop.follower(cache).start(wait=False)
        stack.callback(second.kill)
        second.wait_for_log("is active")
        first.kill()
        assert shop.invalidated(cache, NAMES, "DELETE FROM products WHERE id = 1") == {"product:1", "category:1"}


def test_tls_a_user_and_another_database(shop):
    with tls.TLSOnly(cores=2, directives={"core-ports": "yes"}) as cache, cache.connect() as connection:
        grants = "~product:* ~category:* ~barrier:* ~coronet:postgres:* +info +cluster|slots +config|get +select +get +set +unlink +scan"
        grants += " +lease.void +tag.invalidate +tag.invalidateprefix"
        assert connection.ask("ACL", "SETUSER", "follower", "on", ">hidden", *grants.split()) == b"OK"
        flags = [flag.replace("--key", "--cert-key") for flag in tls.identity().flags]
        with shop.follower(cache, options=[*flags, "--user", "follower", "-a", "hidden", "--db", 3], login="admin:hidden") as follower:
            assert b"hidden" not in Path(f"/proc/{follower.process.pid}/cmdline").read_bytes()
            connection.pipeline([("SET", "product:1", 1), ("SELECT", 3), *(("SET", f"product:{n}", 1) for n in range(20))])
            shop.run("TRUNCATE products")
            shop.settle(connection.ask)
            shop.await_sweeps()
            assert (connection.ask("KEYS", "product:*"), connection.ask("SELECT", 0), connection.ask("DBSIZE")) == ([], b"OK", 1)


@pytest.mark.medium
def test_a_cluster_with_moving_slots(shop, cluster):
    source, target, _ = cluster.start(3)
    cluster.form(primaries=3)
    moving = slot(b"product:1")
    if moving not in source.myself().slots:
        source, target = next(node for node in cluster.nodes if moving in node.myself().slots), source
    with Proxy("--cluster", source) as proxy, shop.follower(target) as follower:
        assert "is a proxy" in shop.follower(proxy).run_once("--check").stderr
        assert shop.invalidated(proxy, NAMES, "TRUNCATE products") == EVERYTHING
        cluster.ask("SET", "product:1", "old")
        target.run("CLUSTER", "SETSLOT", moving, "IMPORTING", source.id)
        source.run("CLUSTER", "SETSLOT", moving, "MIGRATING", target.id)
        source.run("MIGRATE", *target.address, "product:1", 0, 20000)
        shop.run("INSERT INTO products VALUES (1, NULL)")
        wait_for(lambda: target.run("CLUSTER", "COUNTKEYSINSLOT", moving) == 0, seconds=60)
        # A key may arrive behind the sweep's cursor, so the importing node is scanned again.
        for node in (source, target):
            node.run("CONFIG", "RESETSTAT")
        shop.run("TRUNCATE products")

        def scans(node):
            return int(node.info("commandstats").get("cmdstat_scan", "calls=0").split(",")[0].removeprefix("calls="))

        wait_for(lambda: scans(target) > scans(source) > 0 and scans(target) >= 2, seconds=60)
        for node in (target, source):
            node.run("CLUSTER", "SETSLOT", moving, "NODE", target.id)
        cluster.settle()
        shop.run("INSERT INTO products VALUES (1, NULL)")
        # The sweep of the TRUNCATE must be over and recorded, or it would take the next names too.
        shop.settle(proxy.ask)
        shop.await_sweeps()
        assert shop.invalidated(proxy, NAMES, "UPDATE products SET category_id = 2") == {"product:1", "category:2"}
        assert follower.metric("sweeps_total") >= 2


@pytest.mark.parametrize("rule, complaint", [
    ("products", "TABLE=TEMPLATE"), ("products=p:{id", "brace"), ("products={id}", "every key"), ("products=p:{id:}", "brace"),
    ("products=p:{id:[0-9}", "regular expression"), ("products=p:{id:*}", "regular expression")])
def test_bad_rules_are_refused(rule, complaint):
    line = [settings.CORONET, "follow-postgres", "--postgres", "host=/nowhere", "--cache", f"127.0.0.1:{free_port()}", "--key", rule]
    done = subprocess.run(line, capture_output=True, text=True, timeout=60)
    assert done.returncode != 0 and complaint in done.stderr


def test_a_node_needs_no_libpq(node1):
    assert "libpq" not in Path(f"/proc/{node1.process.pid}/maps").read_text()
