"""An import knows a standalone server by its replication history, on both sides. A server that only says `master` is not enough."""

import pytest

from support.digest import assert_same, digest
from support.freezing import frozen
from support.importing import AT_ONCE, BINARIES, following, run
from support.replication import assert_copies, follow


def with_replica(start, kind):
    primary = start(AT_ONCE, binary=BINARIES[kind]())
    replica = follow(start(AT_ONCE, binary=BINARIES[kind]()), primary)
    return primary, replica


@pytest.mark.parametrize("kind", ["redis8", pytest.param("coronet", marks=pytest.mark.long)])
def test_it_stays_with_the_source_when_a_replica_is_detached_and_emptied(start, kind):
    (primary, replica), target = with_replica(start, kind), start()
    run(primary, "SET early 1")
    with following(target, primary) as tool:
        tool.wait_until_caught_up()
        run(replica, "REPLICAOF NO ONE", "FLUSHALL", "SET foreign 1")
        run(primary, "CLIENT KILL TYPE normal", "SET late 2")
        tool.finish()
    assert run(target, "MGET early late foreign") == [(b"1", b"2", None)]


def test_it_stays_with_the_target_when_a_replica_of_that_is_detached(start):
    source, (primary, replica) = start(AT_ONCE, binary=BINARIES["redis8"]()), with_replica(start, "coronet")
    run(source, "SET early 1")
    with following(primary, source) as tool:
        tool.wait_until_caught_up()
        assert_copies(primary, replica)
        run(replica, "REPLICAOF NO ONE", "SET foreign 1")
        run(primary, "CLIENT KILL TYPE normal")
        # The import has looked for the target again once either server has had its INFO.
        for server in (primary, replica):
            run(server, "CONFIG RESETSTAT")
        tool.wait_until(lambda: any(b"info" in run(server, "LATENCY HISTOGRAM info")[0] for server in (primary, replica)))
        run(source, "SET late 2")
        tool.finish()
    assert run(primary, "MGET early late foreign") == [(b"1", b"2", None)]
    assert run(replica, "MGET early late foreign") == [(b"1", None, b"1")]


@pytest.mark.parametrize("stranger", ["detached earlier", pytest.param("restarted empty", marks=pytest.mark.long)])
def test_a_former_replica_is_no_successor_of_a_source_that_dies(start, stranger):
    (primary, replica), target = with_replica(start, "redis8"), start()
    run(primary, "SET early 1")
    with following(target, primary, "--timeout", 3) as tool, primary.connect() as application:
        application.ask("SUBSCRIBE", "news")
        tool.wait_until_caught_up()
        application.ask("UNSUBSCRIBE")
        if stranger == "detached earlier":
            run(replica, "REPLICAOF NO ONE")
        else:
            replica.kill()
            (replica.directory / "dump.rdb").unlink(missing_ok=True)
            replica.start()
        run(primary, "SET late 2")
        tool.wait_until(lambda: run(target, "GET late") == [b"2"])
        primary.kill()
        tool.process.terminate()
        status = tool.process.wait(60)
    primary.start()
    assert (status, run(target, "MGET early late")) == (1, [(b"1", b"2")])


def test_a_library_that_was_loaded_in_a_gap_of_the_stream_is_copied(start):
    source, target = start({**AT_ONCE, "repl-backlog-size": "16kb"}, binary=BINARIES["redis8"]()), start()
    with following(target, source) as tool:
        tool.wait_until_caught_up()
        with frozen(tool):
            run(source, "CLIENT KILL TYPE replica", "FUNCTION LOAD \"#!lua name=shop\\nredis.register_function('one', function() end)\"")
            run(source, *[f"SET page {'x' * 10_000}"] * 20)
        tool.finish()
    assert "Copying again" in tool.output
    assert_same(digest(source), digest(target))


def test_it_goes_on_with_a_replica_that_was_promoted_before_the_primary_stopped(start):
    """SENTINEL FAILOVER leaves two primaries for some seconds, and Sentinel stays subscribed to both."""
    (primary, replica), target = with_replica(start, "redis7"), start()
    run(primary, "SET early 1")
    with following(target, primary, "--timeout", 30) as tool, primary.connect() as first, replica.connect() as second:
        for sentinel in (first, second):
            sentinel.ask("SUBSCRIBE", "__sentinel__:hello")
        tool.wait_until_caught_up()
        run(replica, "REPLICAOF NO ONE", "CLIENT KILL TYPE normal")
        tool.wait_until(lambda: f"port={replica.port}," not in (link := primary.info("replication").get("slave0", ""))
                        and "state=online" in link)
        run(primary, "PUBLISH __sentinel__:hello greeting")
        primary.stop()
        run(replica, "SET late 2")
        tool.wait_until(lambda: run(target, "GET late") == [b"2"])
        tool.finish()
    assert run(target, "MGET early late") == [(b"1", b"2")]


@pytest.mark.long
@pytest.mark.parametrize("has_seen_promotion", [False, True])
def test_it_keeps_a_promoted_replica_while_sentinel_reconnects(start, has_seen_promotion):
    """Sentinel closes its connections to both servers when it switches to the new primary."""
    (primary, replica), target = with_replica(start, "redis7"), start()

    def wait_for_a_whole_reading():
        for _ in range(3):
            run(primary, "CONFIG RESETSTAT")
            tool.wait_until(lambda: b"info" in run(primary, "LATENCY HISTOGRAM info")[0])

    with following(target, primary, "--timeout", 30) as tool, primary.connect() as sentinel, replica.connect() as reconnected:
        sentinel.ask("SUBSCRIBE", "__sentinel__:hello")
        tool.wait_until_caught_up()
        wait_for_a_whole_reading()
        if has_seen_promotion:
            run(replica, "REPLICAOF NO ONE")
            wait_for_a_whole_reading()
        sentinel.ask("UNSUBSCRIBE")
        run(replica, "REPLICAOF NO ONE")
        wait_for_a_whole_reading()
        reconnected.ask("SUBSCRIBE", "__sentinel__:hello")
        primary.stop()
        run(replica, "SET late 2")
        tool.wait_until(lambda: run(target, "GET late") == [b"2"])
        tool.finish()
