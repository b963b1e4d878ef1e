"""The target has the true deadlines however an import ends. `coronet cluster restore-ttls` repairs those that 0.8.0 has postponed."""

import contextlib
import json
import signal

import pytest

from support import peers
from support.cluster import admin, admin_running
from support.freezing import frozen
from support.importing import AT_ONCE, BINARIES, DELAY_MILLIS, endpoint, following, run
from support.waiting import wait_for

DEADLINE = 4_000_000_000_000
POSTPONED = DEADLINE + DELAY_MILLIS


def write(server, deadline, database=0):
    run(server, f"SELECT {database}", f"SET key 1 PXAT {deadline}", "HSET hash timed 1 lasting 2",
        f"HPEXPIREAT hash {deadline} FIELDS 1 timed")


def assert_deadlines(server, deadline, database=0):
    found = run(server, f"SELECT {database}", "PEXPIRETIME key", "HPEXPIRETIME hash FIELDS 2 timed lasting")
    assert found[1:] == [deadline, (deadline, -1)]


@pytest.fixture
def source(start):
    server = start(AT_ONCE)
    write(server, DEADLINE)
    return server


@pytest.fixture
def target(start):
    return start(binary=peers.redis8())


def signal_during_the_paused_write(process, target):
    wait_for(lambda: target.info("clients")["blocked_clients"] != "0", "no deadline is being set", seconds=60)
    for number in (signal.SIGINT, signal.SIGHUP, signal.SIGTERM, signal.SIGQUIT, signal.SIGINT):
        process.send_signal(number)
    run(target, "CLIENT UNPAUSE")


def test_a_third_signal_ends_an_import_whose_target_does_not_answer(source, target):
    with following(target, source) as tool:
        tool.wait_until_caught_up()
        with frozen(target):
            run(source, "INCR key")
            wait_for(lambda: tool.process.send_signal(signal.SIGINT) or tool.process.poll() is not None, "it does not end", seconds=60)
        tool.end(-signal.SIGINT)
    assert_deadlines(target, DEADLINE)


def test_no_signal_stops_the_command(target):
    write(target, POSTPONED)
    run(target, "CLIENT PAUSE 600000 WRITE")
    with admin_running("restore-ttls", endpoint(target)) as process:
        signal_during_the_paused_write(process, target)
        assert process.wait(120) == 0
    assert_deadlines(target, DEADLINE)


@pytest.mark.parametrize("loss", ["stopped", pytest.param("frozen", marks=pytest.mark.long)])
def test_an_import_without_a_source_does_not_wait_for_its_timeout_to_finish(source, target, loss):
    with following(target, source, "--timeout", 3600) as tool, contextlib.ExitStack() as stack:
        tool.wait_until_caught_up()
        if loss == "stopped":
            source.stop()
        else:
            stack.enter_context(frozen(source))
        tool.process.send_signal(signal.SIGINT)
        assert tool.process.wait(60) == 1
    assert_deadlines(target, DEADLINE)


def test_the_command_repairs_one_database_and_can_be_repeated(target):
    run(target, "ACL SETUSER mover on >secret ~* &* +@all")
    for database in (0, 3):
        write(target, POSTPONED, database)
    for _ in range(2):
        admin("restore-ttls", endpoint(target), "--database", 3, "--user", "mover", "--password", "secret")
        assert_deadlines(target, DEADLINE, database=3)
    assert_deadlines(target, POSTPONED)


@pytest.mark.parametrize("kind", ["redis8", "valkey", "coronet"])
def test_the_command_works_on_a_full_target_and_changes_only_postponed_deadlines(start, kind):
    target, others = start(binary=BINARIES[kind](), cores=2), [DEADLINE, DELAY_MILLIS - 1, 2 * DELAY_MILLIS]
    write(target, POSTPONED)
    run(target, f"SET overdue 1 PXAT {DELAY_MILLIS + 1}", *(f"SET {each} 1 PXAT {each}" for each in others))
    run(target, "SETRANGE lasting 4000000 x", "CONFIG SET maxmemory 2mb")
    output = admin("restore-ttls", endpoint(target), "--json")
    assert output and all(json.loads(line)["event"] for line in output.splitlines())
    assert_deadlines(target, DEADLINE)
    assert run(target, *(f"PEXPIRETIME {key}" for key in ["overdue", "lasting", *others])) == [-2, -1, *others]


def test_the_command_goes_on_past_refusals(target):
    keys = [f"{owner}:{number}" for owner in ("ours", "theirs") for number in range(1500)]
    run(target, "ACL SETUSER mover on >secret ~ours:* %R~* +@all", *(f"SET {key} 1 PXAT {POSTPONED}" for key in keys))
    assert "NOPERM" in admin("restore-ttls", endpoint(target), "--user", "mover", "--password", "secret", status=1)
    assert run(target, *(f"PEXPIRETIME {key}" for key in keys)) == [DEADLINE] * 1500 + [POSTPONED] * 1500


@pytest.mark.long
def test_the_command_gives_up_at_its_timeout(target):
    write(target, POSTPONED)
    run(target, "CLIENT PAUSE 600000 WRITE")
    admin("restore-ttls", endpoint(target), "--timeout", 2, status=1)


@pytest.mark.long
def test_the_command_restores_the_live_shards_while_one_is_gone(cluster):
    live, lost = cluster.start(2, cores=1)
    cluster.form(primaries=2)
    key = next(live.keys())
    live.run("SET", key, 1, "PXAT", POSTPONED)
    lost.kill()
    assert "may never expire" in admin("restore-ttls", live.endpoint, "--timeout", 2, status=1)
    assert live.run("PEXPIRETIME", key) == DEADLINE
