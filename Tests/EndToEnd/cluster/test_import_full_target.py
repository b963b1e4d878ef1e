"""An import into a full Redis 8, which refuses a write whenever one random sample of its table finds no key to evict."""

import random

import pytest

from support import peers
from support.digest import assert_same, digest
from support.importing import AT_ONCE, following, run, run_import
from support.routing import Client

# A scan reads the time that is left, not the deadline.
SCAN_SLACK_MILLIS = 5000
LIBRARY = "#!lua name=library\nredis.register_function('one', function() return 1 end)"


def small_target(start, policy):
    """Without a time limit on eviction, since Redis accepts any write once that has run out."""
    return start({"maxmemory": "8mb", "maxmemory-policy": policy, "maxmemory-eviction-tenacity": 100}, binary=peers.redis8())


def sparse_target(start, policy, buckets):
    """An empty Redis whose tables keep that size."""
    target = small_target(start, policy)
    keys = [f"k{number}" for number in range(buckets - 1)]
    run(target, *(f"SET {key} 1 EX 1000" for key in keys), "DEBUG DICT-RESIZING 0", *(f"DEL {key}" for key in keys))
    return target


def pages(count):
    return [line for number in range(count) for line in (f"SETRANGE page{number} 50000 x", f"EXPIRE page{number} 1000")]


def refusals(target):
    return target.info("errorstats").get("errorstat_OOM")


@pytest.mark.medium
@pytest.mark.each_value_once
@pytest.mark.parametrize("policy", ["allkeys-lru", "volatile-lfu"])
@pytest.mark.parametrize("stage", ["snapshot", "stream", "scan"])
def test_a_key_that_is_refused_by_chance_is_written_again(start, stage, policy):
    source, target = start(AT_ONCE), sparse_target(start, policy, 4096)
    if stage == "stream":
        with following(target, source, "--allow-eviction") as tool:
            tool.wait_until_caught_up()
            run(source, *pages(400), *(f"APPEND page{number} y" for number in range(400)))
            assert tool.finish()["evicted"] > 0
    else:
        run(source, *pages(400), *(["ACL SETUSER default -psync -sync"] if stage == "scan" else []))
        assert "Imported 400 keys" in run_import(target, source, "--allow-eviction")
    assert refusals(target), "Redis has refused nothing"
    run(target, "CONFIG SET maxmemory 0")
    kept, whole = digest(target), digest(source)
    assert len(kept) > 50
    assert_same({name: whole[name] for name in kept}, kept, slack_ms=SCAN_SLACK_MILLIS if stage == "scan" else 0)


@pytest.mark.medium
def test_a_function_library_that_is_refused_by_chance_is_loaded_again(start):
    source, target = start(AT_ONCE), sparse_target(start, "allkeys-lru", 32768)
    run(source, *(f"SET key{number} 1" for number in range(100)))
    with following(target, source, "--allow-eviction") as tool, Client(source) as client:
        tool.wait_until_caught_up()
        run(target, "CONFIG SET maxmemory 1")
        client.run("FUNCTION", "LOAD", LIBRARY)
        tool.wait_until(lambda: any("OOM" in note["message"] for note in tool.events("note")))
        run(target, "CONFIG SET maxmemory 0")
        tool.finish()
    assert run(target, "FCALL one 0") == [1]


@pytest.mark.quick("noeviction")
@pytest.mark.parametrize("policy", ["noeviction", "volatile-lru", "allkeys-lru"])
def test_a_target_that_cannot_make_room_stops_it_without_a_wait(start, policy):
    source, target = start(AT_ONCE), small_target(start, policy)
    with following(target, source) as tool, Client(source) as client:
        tool.wait_until_caught_up()
        run(source, *pages(20))
        if policy == "allkeys-lru":
            client.run("SET", "huge", random.Random(1).randbytes(12 << 20))
        else:
            run(source, *(f"SETRANGE lasting{number} 50000 x" for number in range(400)))
        output = tool.end(1)
    assert "OOM" in output and "gave up" not in output
