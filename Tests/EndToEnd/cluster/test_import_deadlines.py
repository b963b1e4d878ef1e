"""The target of an import neither expires nor recreates a key on its own, and behaves as usual once the import has ended."""

import ctypes
import signal
import time

import pytest

from support import peers
from support.digest import assert_same, digest
from support.freezing import frozen
from support.importing import AT_ONCE, BINARIES, DELAY_MILLIS, calls, following, is_in_import_mode, run, run_import
from support.points import condition
from support.replication import ask, follow
from support.waiting import wait_for

TARGETS = ["coronet", pytest.param("valkey", marks=pytest.mark.long), "redis8"]
DEADLINE = 4_000_000_000_000
TIMED = [f"SET key 1 PXAT {DEADLINE}", "HSET hash timed 1 lasting 2", f"HPEXPIREAT hash {DEADLINE} FIELDS 1 timed"]
DEADLINES = ["PEXPIRETIME key", "HPEXPIRETIME hash FIELDS 2 timed lasting"]
CENTURY_MILLIS = 100 * 365 * 86_400_000
# Whoever names a database may be importing another one too, so a single Coronet node is then not put into import mode.
WITHOUT_MODE = ("--database", 0)
# Each line is one transaction, in which time stands still.
LATE = [
    "SET counter 1 PX 50; INCR counter",
    "RPUSH saved a; PEXPIRE saved 50; RPUSH saved b; PERSIST saved",
    "SET {a}moved 1 PX 50; RENAME {a}moved {b}moved; EXPIRE {b}moved 1000",
    "SADD part 1 2; PEXPIRE part 50; SUNIONSTORE union part",
    "HSET fields gone 1 saved 1; HPEXPIRE fields 50 FIELDS 2 gone saved; HINCRBY fields gone 1; HINCRBY fields saved 1; "
    "HPERSIST fields FIELDS 1 saved",
]


def pair(start, kind, directives=()):
    source = start(AT_ONCE, binary=BINARIES["redis8" if kind == "coronet" else "coronet"]())
    return source, start(directives, binary=BINARIES[kind](), cores=2)


def mode(server):
    return run(server, "CONFIG GET import-mode")[0][1]


@pytest.mark.parametrize(("kind", "options"), [
    ("coronet", ()), ("coronet", WITHOUT_MODE), pytest.param("valkey", (), marks=pytest.mark.long), ("redis8", ())])
def test_writes_that_arrive_after_a_deadline_have_the_effect_that_they_had_on_the_source(start, kind, options):
    source, target = pair(start, kind)
    # No deletion follows in the stream to hide a mistake.
    run(source, "DEBUG SET-ACTIVE-EXPIRE 0")
    with following(target, source, *options) as tool:
        tool.wait_until_caught_up()
        with frozen(tool):
            for line in LATE:
                run(source, "MULTI", *line.split("; "), "EXEC")
            deadline = time.time() + 0.05
            wait_for(lambda: time.time() > deadline)
        tool.finish()
    found = run(target, "EXISTS counter part", "LRANGE saved 0 -1", "GET {b}moved", "SCARD union", "HMGET fields gone saved")
    assert found == [0, (b"a", b"b"), b"1", 2, (None, b"2")]
    # Outside import mode, the keys that have expired on the target are read again.
    assert ("cmdstat_dump" not in source.info("commandstats")) == (kind == "coronet" and not options)


@pytest.mark.parametrize("kind", TARGETS)
def test_keys_whose_deadlines_are_far_away_are_not_read_again(start, kind):
    source, target = pair(start, kind)
    run(source, *TIMED)
    with following(target, source, *WITHOUT_MODE) as tool:
        tool.wait_until_caught_up()
        run(source, "INCR key", "SET key 5 KEEPTTL", "COPY key copy", "RENAME copy renamed", "INCR renamed", "PERSIST renamed",
            "HINCRBY hash timed 1", "HSET hash new 1", f"HPEXPIREAT hash {DEADLINE} FIELDS 1 new", "HPERSIST hash FIELDS 1 timed")
        tool.finish()
    assert "cmdstat_dump" not in source.info("commandstats")
    assert_same(digest(source), digest(target))


def test_keys_and_fields_that_the_source_creates_are_not_read_again(start):
    source, target = pair(start, "coronet")
    run(source, "HSET hash timed 1 lasting 2", "HEXPIRE hash 200 FIELDS 1 timed")
    with following(target, source, *WITHOUT_MODE) as tool:
        tool.wait_until_caught_up()
        for number in range(3):
            run(source, "INCR counter", "EXPIRE counter 200", "INCR counter", "DEL counter", f"HINCRBY hash new{number} 1",
                "HINCRBY hash again 1", "HEXPIRE hash 200 FIELDS 1 again", "HDEL hash again")
        tool.finish()
    assert calls(source, "dump") == 0
    assert_same(digest(source), digest(target))


def test_a_late_write_leaves_no_key_without_its_ttl_when_the_source_is_gone(start):
    source, target = pair(start, "coronet")
    run(source, "DEBUG SET-ACTIVE-EXPIRE 0")
    with following(target, source, *WITHOUT_MODE, "--timeout", 2) as tool:
        tool.wait_until_caught_up()
        with frozen(tool):
            run(source, "MULTI", *LATE[0].split("; "), "EXEC", "SET last 1")
            deadline = time.time() + 0.05
            source.stop()
            wait_for(lambda: time.time() > deadline)
        tool.end(1)
    assert run(target, "KEYS *") == [(b"last",)]


def test_a_late_write_deletes_no_key_that_was_there_when_the_source_is_gone(start):
    source, target = pair(start, "coronet")
    run(source, "DEBUG SET-ACTIVE-EXPIRE 0", "RPUSH kept a", "HSET hash kept 1")
    late = "RPUSH brief b", "PEXPIRE brief 20", "LMOVE brief kept LEFT LEFT", "HSETEX hash PX 20 FIELDS 1 brief 1", "HINCRBY hash brief 1"
    with following(target, source, *WITHOUT_MODE, "--timeout", 2) as tool:
        tool.wait_until_caught_up()
        with frozen(tool):
            run(source, "MULTI", *late, "EXEC")
            deadline = time.time() + 0.05
            source.stop()
            wait_for(lambda: time.time() > deadline)
        tool.end(1)
    assert run(target, "LINDEX kept -1", "HGET hash kept") == [b"a", b"1"]


@pytest.mark.quick("multi")
@pytest.mark.parametrize("command", ["multi", "exec", "exists", "hlen", "hexists"])
def test_a_user_that_cannot_check_for_expired_keys_is_refused_in_the_plan(start, command):
    source, target = pair(start, "redis8")
    run(target, "SET precious 1", f"ACL SETUSER mover on >secret ~* &* +@all -{command}")
    options = "--follow", "--replace", "--user", "mover", "--password", "secret"
    for more in (["--dry-run"], []):
        assert command.upper() in run_import(target, source, *options, *more, status=1)
    assert run(target, "GET precious") == [b"1"]


def test_the_targets_user_needs_no_scan_and_no_script(start):
    source, target = pair(start, "redis8")
    run(source, *TIMED)
    run(target, "ACL SETUSER mover on >secret ~* &* +@all -scan -hscan -pexpiretime -hpexpiretime -@scripting +function")
    with following(target, source, "--user", "mover", "--password", "secret") as tool:
        tool.wait_until_caught_up()
        run(source, "INCR key", "HINCRBY hash timed 1")
        assert "Warning" not in tool.finish()["message"]
    assert_same(digest(source), digest(target))


@pytest.mark.parametrize("options", [(), WITHOUT_MODE], ids=["import mode", "checks"])
def test_a_key_of_the_snapshot_that_has_expired_on_the_way_still_gets_its_writes(start, options):
    """A source in import mode stands for one whose stream is far ahead of the import."""
    source, target = start({**AT_ONCE, "import-mode": "yes"}, binary=peers.valkey9()), start(cores=2)
    late = "CLIENT IMPORT-SOURCE ON"
    run(source, late, "SET counter 5 PXAT 1", "SET saved 5 PXAT 1", "HSET hash saved 5", "HPEXPIREAT hash 1 FIELDS 1 saved")
    with following(target, source, *options) as tool:
        tool.wait_until_caught_up()
        run(source, late, "INCR counter", "INCR saved", "PERSIST saved", "HPERSIST hash FIELDS 1 saved")
        tool.finish()
    assert run(target, "MGET counter saved", "HGET hash saved") == [(None, b"6"), b"5"]


@pytest.mark.quick("redis8-finish")
@pytest.mark.parametrize("ending", ["finish", "error"])
@pytest.mark.parametrize("kind", TARGETS)
def test_the_target_has_the_true_deadlines_during_the_import_and_after_it(start, kind, ending):
    source, target = pair(start, kind)
    run(source, *TIMED)
    with following(target, source) as tool:
        tool.wait_until_caught_up()
        assert run(target, *DEADLINES) == [DEADLINE, (DEADLINE, -1)]
        if kind == "coronet":
            wait_for(lambda: "level=1" in condition(target, "import_mode"), "INFO health does not show the mode", seconds=5)
        if ending == "finish":
            tool.finish()
        else:
            run(source, "SWAPDB 0 1")
            tool.end(1)
    assert run(target, *DEADLINES) == [DEADLINE, (DEADLINE, -1)]
    assert kind == "redis8" or "not in import mode" in ask(target, "CLIENT", "IMPORT-SOURCE", "ON")


@pytest.mark.parametrize("kind", TARGETS)
def test_a_replica_and_a_snapshot_have_the_true_deadlines_after_both_the_import_and_its_target_are_killed(start, kind):
    source, target = pair(start, kind, AT_ONCE)
    replica = follow(start(binary=target.binary), target)
    run(source, *TIMED)
    questions = [*DEADLINES, "PEXPIRETIME followed", "HPEXPIRETIME fields FIELDS 1 followed"]
    expected = [DEADLINE, (DEADLINE, -1), DEADLINE + 1, (DEADLINE + 2,)]
    with following(target, source, *WITHOUT_MODE) as tool:
        tool.wait_until_caught_up()
        run(source, f"SET followed 1 PXAT {DEADLINE + 1}", f"HSETEX fields PXAT {DEADLINE + 2} FIELDS 1 followed 1", "SET last 1")
        tool.wait_until(lambda: run(replica, "EXISTS key hash followed fields last") == [5])
        assert not is_in_import_mode(target)
        run(target, "SAVE")
        tool.process.kill()
        tool.end(-signal.SIGKILL)
    found = {"target": run(target, *questions), "replica": run(replica, *questions)}
    target.kill()
    found["snapshot"] = run(target.start(), *questions)
    assert found == dict.fromkeys(found, expected)


def test_distant_deadlines_reach_redis_as_they_are(start):
    source, target = pair(start, "redis8")
    of_fields = [DEADLINE + CENTURY_MILLIS, DELAY_MILLIS - 1, DELAY_MILLIS, DELAY_MILLIS + DEADLINE, 2 * DELAY_MILLIS - 1]

    def write(name):
        run(source, *(f"SET {name}{each} 1 PXAT {each}" for each in [*of_fields, 2 * DELAY_MILLIS, 2**63 - 1]))
        run(source, *(f"HSETEX {name} PXAT {each} FIELDS 1 {each} 1" for each in of_fields))

    write("copied")
    with following(target, source, "--verify", "all") as tool:
        tool.wait_until_caught_up()
        write("followed")
        tool.finish()
    assert_same(digest(source), digest(target))


@pytest.mark.parametrize("signals", [[signal.SIGHUP], [signal.SIGINT, signal.SIGTERM]], ids=["hangup", "twice"])
def test_an_import_that_is_aborted_leaves_the_true_deadlines(start, signals):
    source, target = pair(start, "redis8")
    run(source, *TIMED)
    with following(target, source) as tool:
        tool.wait_until_caught_up()
        # The second signal has come before the first can end the import in order, since one thread gets both.
        with frozen(tool):
            for number in signals:
                assert ctypes.CDLL(None).tgkill(tool.process.pid, tool.process.pid, number) == 0
        assert -tool.process.wait(120) in signals, tool.output
    assert run(target, *DEADLINES) == [DEADLINE, (DEADLINE, -1)]


@pytest.mark.long
def test_the_mode_ends_when_the_import_is_killed(start):
    source, target = pair(start, "coronet")
    with following(target, source) as tool:
        tool.wait_until_caught_up()
        wait_for(lambda: condition(target, "import_mode"), "the import does not set the mode", seconds=5)
        tool.process.kill()
        wait_for(lambda: not condition(target, "import_mode"), "the mode stays", seconds=60)


def test_no_setting_of_valkey_is_changed(start):
    """CONFIG REWRITE, or a kill of the import, would make the change last."""
    source, target = pair(start, "valkey")
    run(source, *TIMED)
    with following(target, source) as tool:
        tool.wait_until_caught_up()
        assert mode(target) == b"no"
        tool.finish()
    assert calls(source, "config|set") == calls(target, "config|set") == 0
    assert run(target, *DEADLINES) == [DEADLINE, (DEADLINE, -1)]


@pytest.mark.long
def test_an_idle_import_renews_its_lease(start):
    source, target = pair(start, "coronet")
    with following(target, source) as tool:
        tool.wait_until_caught_up()
        time.sleep(15)
        assert condition(target, "import_mode")
        tool.finish()
    assert not tool.events("note")


@pytest.mark.parametrize("kind", ["coronet", "valkey"])
def test_a_mode_that_the_operator_has_set_stays(start, kind):
    source, target = pair(start, kind, {"import-mode": "yes"})
    run_import(target, source)
    assert mode(target) == b"yes"


@pytest.mark.medium
@pytest.mark.parametrize("kind", TARGETS)
def test_no_write_recreates_a_part_of_a_key_that_the_target_has_evicted(start, kind):
    source, target = pair(start, kind, {"maxmemory": "8mb", "maxmemory-policy": "allkeys-lru"})
    writes = ["APPEND text{} x", "RPUSH list{} x", "HINCRBY hash{} count 1", "INCR count{}"]
    lines = [write.format(number) for number in range(100) for write in writes]
    run(source, *lines)
    with following(target, source, "--allow-eviction") as tool:
        tool.wait_until_caught_up()
        run(source, *(f"SETRANGE page{number} 50000 x" for number in range(300)))
        tool.wait_until(lambda: target.info("stats")["evicted_keys"] != "0")
        run(source, *lines)
        assert tool.finish()["evicted"] > 0
    # Reading would evict more.
    run(target, "CONFIG SET maxmemory 0")
    kept, whole = digest(target), digest(source)
    assert_same({name: whole[name] for name in kept}, kept)
