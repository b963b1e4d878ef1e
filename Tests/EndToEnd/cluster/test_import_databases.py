"""An import of one database of a shared server, and the way back into it."""

import shlex

import pytest

from support import peers
from support.cluster import admin
from support.importing import AT_ONCE, endpoint, event, following, is_in_import_mode, run, run_import
from support.replication import under_load
from support.waiting import wait_for

DEADLINE = 4_000_000_000_000


@pytest.fixture
def old(start):
    """The application that moves uses database 2."""
    server = start(AT_ONCE, binary=peers.redis8())
    run(server, "SET neighbour 1", "SELECT 2", "SET session before", "SET ended 1")
    return server


def keys(server, database):
    return sorted(run(server, f"SELECT {database}", "KEYS *")[1])


def test_the_printed_way_back_fills_the_database_that_the_keys_came_from(start, old):
    new = start()
    with following(new, old, "--database", 2) as tool:
        tool.wait_until_caught_up()
        done = tool.finish()
    assert done["way_back"] in done["message"]
    program, group, verb, address, option, url, *options = shlex.split(done["way_back"])
    assert [program, group, verb, address, option, url] == f"coronet cluster import {endpoint(old)} --from redis://{endpoint(new)}".split()
    run(new, "SET session after", "DEL ended")
    with following(old, new, *(word for word in options if word != "--follow")) as tool:
        tool.wait_until_caught_up()
        run(new, "SET later 1")
        tool.finish()
    assert (keys(old, 0), keys(old, 2)) == ([b"neighbour"], [b"later", b"session"])
    assert run(old, "SELECT 2", "GET session")[1] == b"after"


def test_the_printed_way_back_has_no_password(start, old):
    new = start({"requirepass": "target-secret"})
    run(old, "ACL SETUSER app on >source-secret ~* &* +@all")
    logins = "-a", "target-secret", "--from-user", "app", "--from-password", "source-secret"
    output = run_import(new, old, "--database", 2, "--json", *logins)
    assert "--user app" in event(output, "done")["way_back"] and "-secret" not in output


def test_the_same_options_with_the_sides_exchanged_are_refused(start, old):
    new = start()
    run_import(new, old, "--database", 2)
    assert "--target-database" in run_import(old, new, "--database", 2, "--replace", status=1)
    assert (keys(old, 0), keys(old, 2)) == ([b"neighbour"], [b"ended", b"session"])


def test_only_the_chosen_database_of_the_target_is_checked_written_flushed_and_verified(start, old):
    target = start(cores=2)
    run(target, "SET precious 1")
    with following(target, old, "--database", 2, "--target-database", 5, "--verify", "all") as tool:
        tool.wait_until_caught_up()
        assert keys(target, 5) == [b"ended", b"session"]
        run(target, "CLIENT KILL TYPE normal")
        run(old, "FLUSHALL", "SELECT 2", "SET fresh 1 EX 1000", "COPY fresh copied DB 2")
        tool.finish()
    assert (keys(target, 0), keys(target, 2), keys(target, 5)) == ([b"precious"], [], [b"copied", b"fresh"])
    assert "--replace" in run_import(target, old, "--database", 2, "--target-database", 5, status=1)


def test_a_database_that_the_target_lacks_is_refused_before_anything_is_deleted(start, old, cluster):
    cluster.start(1)
    for target, database in [(start(), 16), (cluster.form(primaries=1).nodes[0], 1)]:
        run(target, "SET precious 1")
        run_import(target, old, "--database", 2, "--target-database", database, "--replace", status=1)
        assert keys(target, 0) == [b"precious"]
    admin("import", endpoint(target), "--from", f"redis://{endpoint(old)}", "--target-database=-1", status=64)


def test_the_cut_over_does_not_wait_for_writes_to_other_databases(start, old):
    target = start()
    with under_load(old, lambda _: [("INCR", "neighbour")], clients=1, rounds=10**6):
        with following(target, old, "--database", 2, "--timeout", 10) as tool:
            tool.wait_until_caught_up()
            tool.finish()
    assert keys(target, 0) == [b"ended", b"session"]


def test_an_array_in_a_database_that_is_left_out_does_not_stop_it(start, old):
    target = start()
    run(old, "ARSET array 0 a b", "ARSET array 100000 5 1.5", "SELECT 3", "ARINSERT array c")
    with following(target, old, "--database", 2) as tool:
        tool.wait_until_caught_up()
        run(old, "ARSET array 1 d", "SELECT 2", "DEL ended")
        tool.finish()
    assert keys(target, 0) == [b"session"]


def test_a_copy_that_names_its_own_database_is_followed(start):
    source, target = start(AT_ONCE, binary=peers.redis8()), start()
    with following(target, source) as tool:
        tool.wait_until_caught_up()
        run(source, "SET a 1", "COPY a b DB 0", "INCR a", "COPY a c REPLACE db 0")
        tool.finish()
    assert run(target, "MGET a b c") == [(b"2", b"1", b"2")]


def test_the_target_leaves_import_mode_when_another_application_begins_to_use_it(start):
    source, target = start(AT_ONCE), start()
    run(source, f"SET session 1 PXAT {DEADLINE}")
    with following(target, source) as tool:
        tool.wait_until_caught_up()
        run(target, "SELECT 1", "SET neighbour 1")
        wait_for(lambda: "Copying again" in tool.output and not is_in_import_mode(target), "the target stays in import mode")
        tool.finish()
    assert run(target, "PEXPIRETIME session") == [DEADLINE] and keys(target, 1) == [b"neighbour"]


def test_imports_into_two_databases_end_one_after_the_other(start):
    """The source is empty at first, so neither import can tell from the target's keys that it is not alone."""
    source, target = start(AT_ONCE, binary=peers.redis8()), start()
    with (following(target, source, "--database", 0) as first,
          following(target, source, "--database", 1, "--target-database", 1) as second):
        first.wait_until_caught_up()
        second.wait_until_caught_up()
        assert not is_in_import_mode(target)
        run(source, f"SET page 1 PXAT {DEADLINE}", "SELECT 1", f"SET session 1 PXAT {DEADLINE}")
        second.wait_until(lambda: keys(target, 1))
        first.finish()
        run(source, "SELECT 1", "INCR session")
        second.wait_until(lambda: run(target, "SELECT 1", "GET session")[1] == b"2")
        second.finish()
    assert "Copying again" not in first.output + second.output
    assert run(target, "PEXPIRETIME page", "SELECT 1", "PEXPIRETIME session") == [DEADLINE, b"OK", DEADLINE]
