"""`coronet cluster import` from Redis, Valkey and Coronet: what is copied, what is followed, and what is refused."""

import json
import subprocess
import sys
from dataclasses import replace

import pytest

from support import peers, settings
from support.awkward import Awkward, Writer
from support.cluster import admin
from support.digest import NOT_IN_REDIS, assert_same, digest
from support.freezing import frozen
from support.importing import AT_ONCE, BINARIES, endpoint, following, run, run_import
from support.tls import TLSOnly, identity

DATA = Awkward(large_bytes=1200 << 10, string_bytes=1 << 20, small_keys=300, databases=(0,))


@pytest.fixture
def redis(start):
    return start(AT_ONCE, binary=settings.REDIS)


@pytest.fixture
def targets(cluster):
    cluster.start(2)
    return cluster.form(primaries=2).nodes


@pytest.mark.quick("redis7")
@pytest.mark.parametrize("kind", BINARIES)
def test_every_type_is_copied_and_followed_under_a_writing_client(start, targets, kind):
    source = start(AT_ONCE, binary=BINARIES[kind](), cores=2)
    data = replace(DATA, field_ttls=kind != "redis7")
    data.fill(source)
    with following(targets[0], source, "--verify", "all") as tool:
        with Writer(data, source) as writer:
            tool.wait_until_caught_up()
            writer.wait_for_changes(300)
        done = tool.finish()
    assert done["writes"] >= 100 and done["shards"][0]["offset"] > 0
    assert tool.events("verified")[0]["differences"] == 0
    assert_same(digest(source), digest(*targets), ignore=["entries read"])


@pytest.mark.medium
@pytest.mark.parametrize("kind", ["redis7", "redis8"])
def test_exchanging_the_sides_is_the_way_back(start, targets, kind):
    data = Awkward(large_bytes=300 << 10, string_bytes=1 << 20, small_keys=300, databases=(0,), field_ttls=kind != "redis7")
    old = start(binary=BINARIES[kind]())
    run(old, "SET stale 1")
    data.fill(*targets)
    assert "--replace" in run_import(old, targets[0], status=1)
    with following(old, targets[0], "--replace") as tool:
        tool.wait_until_caught_up()
        with Writer(data, *targets) as writer:
            writer.wait_for_changes(200)
        tool.finish()
    assert_same(digest(*targets), digest(old), ignore=NOT_IN_REDIS)


def test_the_way_back_is_refused_while_the_import_runs(start, redis):
    target = start()
    run(redis, "SET precious 1")
    with following(target, redis) as tool:
        tool.wait_until_caught_up()
        assert "another import" in run_import(redis, target, "--follow", "--replace", status=1)
        tool.finish()
    assert run(redis, "GET precious") == run(target, "GET precious") == [b"1"]


def test_the_ttls_of_fields_that_cross_cores_reach_redis(start):
    source, target = start(cores=2), start(binary=peers.redis8())
    with following(target, source) as tool:
        tool.wait_until_caught_up()
        run(source, "HSETEX hash EX 1000 FIELDS 1 field 1", *(f"COPY hash copy{number}" for number in range(8)), "RENAME copy0 renamed")
        tool.finish()
    assert_same(digest(source), digest(target))


def test_a_target_that_somebody_has_flushed_is_no_success(start, redis):
    target = start()
    run(redis, "DEBUG POPULATE 100")
    with following(target, redis) as tool:
        tool.wait_until_caught_up()
        run(target, "FLUSHALL")
        tool.process.terminate()
        assert "has another client written to it" in tool.end(1)


def test_a_slot_that_stays_half_moved_is_named(start, targets):
    targets[1].run("CLUSTER", "SETSLOT", 7, "IMPORTING", targets[0].id)
    targets[0].run("CLUSTER", "SETSLOT", 7, "MIGRATING", targets[1].id)
    assert "gave up after 1 s: slot 7 of the source is half moved" in run_import(start(), targets[0], "--timeout", 1, status=1)


@pytest.mark.quick("MULTI; INCR a*")
@pytest.mark.parametrize("lines", [
    "MSET a 1 b 2 c 3; DEL a b; UNLINK c old; SET d 1",
    "MULTI; INCR a; INCR b; RPUSH c x y; EXEC; LPOP c",
    "RPUSH {t}a 1 2 3; LMOVE {t}a {t}b LEFT LEFT; RENAME {t}b {t}c; COPY {t}a {t}d",
    "SADD {t}a 1 2; SADD {t}b 2 3; SUNIONSTORE {t}c {t}a {t}b; SPOP {t}c; MSETNX {t}x 1 {t}y 2",
    "HSET session user 1; EXPIRE session 1000; HINCRBY session views 1; EXPIRE session 2000; PERSIST old",
    "SET a 1; FLUSHALL; SET b 2",
    "SET a 1; FLUSHDB; SET b 2; PUBLISH news text",
    "EVAL \"redis.call('SET', 'a', redis.call('INCR', 'b'))\" 0",
    "FUNCTION LOAD \"#!lua name=shop\\nredis.register_function('one', function() return 1 end)\"",
], ids=lambda lines: lines[:24])
def test_writes_are_followed(redis, targets, lines):
    run(redis, "SET old 1 EX 1000")
    with following(targets[0], redis) as tool:
        tool.wait_until_caught_up()
        run(redis, *lines.split("; "))
        tool.finish()
    assert_same(digest(redis), digest(*targets))


@pytest.mark.quick("*late 1; PERSIST key")
@pytest.mark.parametrize("lines", [
    "HSET key late 1; PEXPIRE key 1000000", "HSET key late 1; PERSIST key", "PEXPIRE key 1000000", "RENAME key {key}new; PERSIST {key}new",
], ids=lambda lines: lines[-20:])
def test_a_key_that_the_source_prolongs_outlives_its_deadline_on_a_target_that_is_behind(start, redis, lines):
    target = start()
    run(redis, "HSET key early 1", "EXPIRE key 1000")
    with following(target, redis) as tool:
        tool.wait_until_caught_up()
        # The target's own clock has reached the deadline before the writes come.
        run(target, "PEXPIREAT key 1")
        run(redis, *lines.split("; "))
        tool.finish()
    assert_same(digest(redis), digest(target))


@pytest.mark.quick("SWAPDB*")
@pytest.mark.parametrize(("lines", "name"), [
    ("SET a 1; RENAME a b", "RENAME"), ("SADD a 1; SUNIONSTORE b a", "SUNIONSTORE"), ("SELECT 1; LPUSH a 1", "LPUSH"),
    ("SET a 1; MOVE a 2", "MOVE"), ("SWAPDB 0 1", "SWAPDB")])
def test_a_write_that_a_cluster_cannot_run_stops_it(redis, targets, lines, name):
    with following(targets[0], redis) as tool:
        tool.wait_until_caught_up()
        run(redis, *lines.split("; "))
        assert f"the source has run {name}" in tool.end(1)


def test_the_plan_names_what_stands_in_the_way_and_changes_nothing(start):
    source, target = start(AT_ONCE, binary=peers.redis8()), start({"maxmemory": "8mb"})
    run(source, "SETRANGE large 20000000 x", "ARSET array 0 1", "SELECT 2", "SET other 1")
    run(target, "SET precious 1")
    output = run_import(target, source, status=1)
    assert all(text in output for text in ("database 2 has 1 key", 'such as "array"', "--replace deletes them", "will probably not fit"))
    plan = json.loads(run_import(target, source, "--json", status=1).splitlines()[0])
    assert (plan["keys"], plan["fits"], len(plan["problems"])) == (2, False, 3)
    assert run(target, "KEYS *") == [(b"precious",)] and source.info("stats")["sync_full"] == "0"
    assert "the same" in run_import(target, target, "--replace", status=1)


@pytest.mark.medium
def test_one_database_of_several_becomes_database_0(redis, targets):
    run(redis, "SET other 1", "SELECT 2", "SET a 1", "RPUSH list x", "DEBUG POPULATE 20000")
    with following(targets[0], redis, "--database", 2, "--verify", "all") as tool:
        tool.wait_until_caught_up()
        run(redis, "SET more 1", "MOVE other 2", "SELECT 2", "RPUSH list y", "MOVE a 3")
        assert tool.finish()["left_out"] == 2
    assert {key for _, key in digest(*targets)} == {b"list", b"other", *(b"key:%d" % number for number in range(20000))}


def test_a_source_that_denies_psync_is_scanned(redis, targets):
    DATA.fill(redis)
    run(redis, "ACL SETUSER app on >secret ~* +@all -psync -sync -replconf")
    login = "--from-user", "app", "--from-password", "secret"
    assert "--follow needs PSYNC" in run_import(targets[0], redis, *login, "--follow", status=1)
    assert "no single moment" in run_import(targets[0], redis, *login, "--verify")
    assert_same(digest(redis), digest(*targets), ignore=["entries read"], slack_ms=5000)


@pytest.mark.quick("SET text other-*")
@pytest.mark.parametrize(("line", "finding"), [
    ("SET text other", "has another value"), ("SREM set 1", "has another value"), ("DEL set", "is missing on the target"),
    ("SET extra 1", "is only on the target"), ("PERSIST brief", "has another TTL")])
def test_verify_finds_a_difference(start, redis, line, finding):
    target = start()
    run(redis, "SET text 1", "SADD set 1 2 x", "SET brief 1 EX 1000")
    assert "no differences" in run_import(target, redis, "--verify")
    run(target, line)
    assert finding in run_import(target, redis, "--dry-run", "--verify", "all", status=1)


def test_each_side_has_its_own_login_and_tls_with_the_documented_permissions(start):
    rules = (settings.ROOT / "docs/migrating.md").read_text().partition("The source's user needs `")[2].partition("`")[0].split()
    target = start({"requirepass": "ours"})
    with TLSOnly(binary=settings.REDIS, directives=AT_ONCE) as source, source.connect() as client:
        assert client.ask("ACL", "SETUSER", "import", "on", ">theirs", *rules) == client.ask("SET", "a", 1) == b"OK"
        flags = [flag.replace("--", "--from-") if flag.startswith("--") else flag for flag in identity().flags]
        with following(target, source, *flags, "--from-user", "import", "--from-password", "theirs", "-a", "ours", "--verify") as tool:
            tool.wait_until_caught_up()
            assert (client.ask("INCR", "b"), client.ask("EXPIRE", "b", 1000)) == (1, 1)
            tool.finish()
    assert tool.events("verified")[0]["keys"] == 2 and not tool.events("note")


def test_the_way_back_works_with_the_documented_permissions(start):
    page = (settings.ROOT / "docs/migrating.md").read_text()
    rules, further = (page.partition(words)[2].partition("`")[0].split() for words in ("source's user needs `", "old cache's user `"))
    old, new = start(binary=settings.REDIS), start()
    run(new, "SET session after EX 1000")
    login = ["--replace", "--user", "import", "--password", "theirs"]
    with old.connect() as client:
        assert client.ask("ACL", "SETUSER", "import", "on", ">theirs", *rules) == b"OK"
        assert "NOPERM" in run_import(old, new, *login, status=1)
        assert client.ask("ACL", "SETUSER", "import", *further) == b"OK"
    with following(old, new, *login) as tool:
        tool.wait_until_caught_up()
        run(new, "INCR visits")
        tool.finish()
    assert run(old, "GET session", "GET visits") == [b"after", b"1"]


def test_it_does_not_finish_while_the_target_stands_still(start, redis):
    target = start()
    with following(target, redis, "--timeout", 2) as tool:
        tool.wait_until_caught_up()
        with frozen(target):
            run(redis, "INCR a")
            tool.process.terminate()
            assert "Nothing is outstanding" not in tool.end(1)


def test_a_full_target_stops_it(start, redis):
    run(redis, "DEBUG POPULATE 3000 key 10000")
    assert "OOM" in run_import(start({"maxmemory": "8mb"}), redis, status=1)


@pytest.mark.parametrize("options", ["--from http://a:1", "--from redis://u:p@a:1", "--max-ttl 5", "--rate 0", "--from-cacert ca.crt"])
def test_bad_options_are_refused(options):
    admin("import", "127.0.0.1:1", "--from", "redis://127.0.0.1:2", *options.split(), status=64)


PAGES = """
import sys
from django.conf import settings
settings.configure(CACHES={"default": {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": sys.argv[1]}})
from django.core.cache import cache
queries = []
assert all(cache.get_or_set(f"product:{n}", lambda: queries.append(n) or {"id": n}, 600) == {"id": n} for n in range(int(sys.argv[2])))
print(len(queries))
"""


@pytest.mark.medium
def test_a_django_application_makes_no_query_after_the_switch(start, redis):
    def queries(server, pages):
        return int(subprocess.check_output([sys.executable, "-c", PAGES, f"redis://{endpoint(server)}", str(pages)], timeout=60))

    target = start(cores=2)
    assert queries(redis, 300) == 300
    with following(target, redis) as tool:
        tool.wait_until_caught_up()
        assert queries(redis, 400) == 100
        tool.finish()
    assert queries(target, 400) == 0


@pytest.mark.long
def test_its_memory_does_not_grow_with_the_data(start, redis):
    def peak_bytes(key_count):
        run(redis, f"DEBUG POPULATE {key_count} key 500")
        with following(target, redis, "--replace") as tool:
            tool.wait_until_caught_up()
            with open(f"/proc/{tool.process.pid}/status") as status:
                return next(int(line.split()[1]) for line in status if line.startswith("VmHWM")) << 10

    target = start()
    assert peak_bytes(100_000) + (20 << 20) > peak_bytes(1_000_000)
