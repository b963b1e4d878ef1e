"""An import does its source no harm: it is never taken for a replica, and costs it little memory and work."""

import random
import time

import pytest

from support import settings
from support.digest import assert_same, digest
from support.import_sides import Sharded
from support.importing import AT_ONCE, BINARIES, following, run, run_import
from support.relay import Relay
from support.replication import ask, follow, syncs, wait_for_link
from support.routing import Client
from support.sentinel import SentinelServer
from support.waiting import wait_for

SOURCES = ["redis8", pytest.param("valkey", marks=pytest.mark.long), "coronet"]


def replica_count(server):
    return int(server.info("replication")["connected_slaves"])


@pytest.mark.parametrize("kind", SOURCES)
def test_wait_and_failover_do_not_count_it(start, kind):
    source, target = start(AT_ONCE, binary=BINARIES[kind]()), start()
    with following(target, source) as tool:
        tool.wait_until_caught_up()
        assert run(source, "SET key 1", "WAIT 1 300")[1] == 0
        wait_for(lambda: run(target, "GET key") == [b"1"])
        # A server may refuse at once, or wait for a replica until the time-out.
        ask(source, "FAILOVER", "TIMEOUT", 1000)
        wait_for(lambda: source.info("replication")["master_failover_state"] == "no-failover", "the failover does not end", seconds=10)
        assert run(source, "INCR key") == [2]
        tool.finish()
    assert run(target, "GET key") == [b"2"]


@pytest.mark.quick("redis8")
@pytest.mark.parametrize("kind", SOURCES)
def test_it_goes_back_to_a_replica_and_the_failover_goes_to_that_one(start, kind):
    primary, replica, target = start(AT_ONCE, binary=BINARIES[kind]()), start(AT_ONCE, binary=BINARIES[kind]()), start()
    with following(target, primary) as tool:
        tool.wait_until_caught_up()
        follow(replica, primary)
        run(primary, "INCR count")
        wait_for(lambda: replica_count(replica) == replica_count(primary) == 1, "the import stays with the primary")
        run(primary, "INCR count", "FAILOVER")
        wait_for_link(primary)
        run(replica, "INCR count")
        tool.finish()
    assert run(target, "GET count") == [b"3"]
    assert "Copying again" not in tool.output


@pytest.mark.quick("redis8")
@pytest.mark.parametrize("kind", SOURCES)
def test_sentinel_does_not_list_it_or_the_plan_says_so(start, kind):
    source = start(AT_ONCE, binary=BINARIES[kind]())
    with SentinelServer(source):
        wait_for(lambda: run(source, "PUBSUB CHANNELS") != [()], "Sentinel does not subscribe")
        # A second Sentinel reads INFO at once, and the first only after 10 s.
        with following(start(), source) as tool:
            tool.wait_until_caught_up()
            with SentinelServer(source) as sentinel:
                run_id = source.info("server")["run_id"].encode()
                wait_for(lambda: run_id in ask(sentinel, "SENTINEL", "MASTER", "coronet"), "Sentinel does not read INFO")
                is_listed = ask(sentinel, "SENTINEL", "REPLICAS", "coronet") != []
    assert is_listed == any("Sentinel" in text for text in tool.events("plan")[0]["warnings"])
    assert not is_listed or kind == "valkey"


@pytest.mark.long
@pytest.mark.parametrize("kind", SOURCES)
def test_the_source_keeps_a_link_that_acknowledges_nothing(start, kind):
    source = start({**AT_ONCE, "repl-timeout": 3, "repl-ping-replica-period": 1}, binary=BINARIES[kind]())
    with following(start(), source) as tool:
        tool.wait_until_caught_up()
        time.sleep(8)
        tool.finish()
    assert syncs(source) == (1, 0)


@pytest.mark.medium
@pytest.mark.parametrize(("small_keys", "denied"), [(0, ""), (3000, ""), (3000, " -memory")])
def test_a_scan_and_its_verification_make_a_full_source_evict_nothing(start, small_keys, denied):
    """Many small values must not make the import ask for as many large ones at once."""
    source, target = start({"rdbcompression": "no"}, binary=settings.REDIS), start()
    page = random.Random(1).randbytes(200_000)
    with Client(source) as client:
        client.run("DEBUG", "POPULATE", small_keys)
        for number in range(150):
            client.run("SET", f"page:{number}", page)
    limit = int(source.info("memory")["used_memory"]) + (2 << 20)
    run(source, "ACL SETUSER default -psync -sync" + denied, f"CONFIG SET maxmemory {limit} maxmemory-policy allkeys-lru")
    output = run_import(target, source, "--verify", "all")
    assert source.info("stats")["evicted_keys"] == "0"
    assert "no differences" in output and run(target, "DBSIZE") == [150 + small_keys]


def test_a_small_result_of_a_large_key_does_not_make_the_source_send_that_key(start):
    source, target = start(AT_ONCE, binary=settings.REDIS), start(cores=2)
    run(source, "ZADD large " + " ".join(f"{number} member{number}" for number in range(10_000)), "SADD few member1 member2")
    with following(target, source) as tool:
        tool.wait_until_caught_up()
        with source.connect() as monitor:
            assert monitor.ask("MONITOR") == b"OK"
            run(source, "ZRANGESTORE top large 0 2", "ZINTERSTORE common 2 few large", "EXPIRE large 1000", "ZINCRBY large 1 member1")
            tool.finish()
            run(source, "ECHO end")
            seen = monitor.read_until(b'"ECHO" "end"\r\n')
    assert b'"DUMP" "large"' not in seen
    assert_same(digest(source), digest(target))


def test_valkey_moves_a_slot_of_the_primary_that_it_reads(start):
    """Valkey's CLUSTER SETSLOT waits for the replicas. The time-out is long, so only one that never answers makes it fail."""
    target = start()
    with Sharded(BINARIES["valkey"](), 1, {}) as source, following(target, source.primary) as tool:
        tool.wait_until_caught_up()
        giver, taker = source.primaries
        source.replica.stop()
        tool.wait_until(lambda: f"port={source.replica.port}," not in (link := giver.info("replication").get("slave0", ""))
                        and "state=online" in link)
        number = min(giver.myself().slots)
        steps = [(taker, "IMPORTING", giver), (giver, "MIGRATING", taker), (taker, "NODE", taker), (giver, "NODE", taker)]
        for node, state, peer in steps:
            run(node, f"CLUSTER SETSLOT {number} {state} {peer.id} TIMEOUT 20000")
        tool.finish()


class CountingRelay(Relay):
    """Counts the receives that bring DUMP commands. Each round trip has at least one."""

    batches = 0

    def note_request(self, _client, data):
        self.batches += b"DUMP" in data


@pytest.mark.medium
@pytest.mark.parametrize("denied", ["-psync -sync", "-psync -sync -memory"])
def test_a_scan_asks_for_small_values_by_the_hundred(start, denied):
    source, target = start(binary=settings.REDIS), start()
    run(source, "DEBUG POPULATE 10000 session 100", f"ACL SETUSER default {denied}")
    with CountingRelay(source) as relay:
        run_import(target, relay)
    assert run(target, "DBSIZE") == [10_000]
    assert 0 < relay.batches <= 100
