"""`hit-ratio-curve` and MEMORY CURVE. perf/hitratio/curve measures how exact it is."""

import random

import pytest

from support.replication import ask, follow
from support.routing import Client
from support.waiting import wait_for

MIB = 1 << 20
ON = {"hit-ratio-curve": "yes", "maxmemory": "16mb", "maxmemory-policy": "allkeys-random"}
# So large that every fourth key is sampled.
VALUE = "v" * 4000


def read_through(client, keys):
    for first in range(0, len(keys), 20):
        batch = keys[first:first + 20]
        lengths = client.run_all([("STRLEN", key) for key in batch])
        client.run_all([("SET", key, VALUE) for key, length in zip(batch, lengths, strict=True) if not length])


def curve(client, *group):
    return {size / MIB: float(ratio) for size, ratio in client.run("MEMORY", "CURVE", *group)}


def test_it_says_why_there_is_no_curve(start):
    node = start(cores=2)
    for change, reason in [
        (("hit-ratio-curve", "no"), "set hit-ratio-curve to yes"), (("hit-ratio-curve", "yes"), "needs maxmemory to be set"),
        (("maxmemory", "16mb"), "needs a maxmemory-policy that evicts"), (("maxmemory-policy", "allkeys-lru"), "too little traffic"),
    ]:
        ask(node, "CONFIG", "SET", *change)
        ask(node, "GET", "key")
        assert reason in ask(node, "MEMORY", "CURVE")
    assert node.info("keygroups")["curve_status"] == "too_little_traffic"
    assert ask(node, "MEMORY", "CURVE", "nobody") == "ERR no such key group"
    assert ask(node, "MEMORY", "CURVE", "other", "more") == "ERR syntax error"
    replica = follow(start(ON), node)
    wait_for(lambda: "ask its primary" in ask(replica, "MEMORY", "CURVE"))


def test_evenly_read_keys_hit_in_proportion_to_the_memory(start):
    """The keys take 24 MB. The margins are wide, because each process samples other keys."""
    node, chance = start({**ON, "key-group": "wide w: hot h:"}, cores=2), random.Random(1)
    with Client(node) as client:
        read_through(client, [f"w:{number}" for number in range(6000)])
        read_through(client, [f"w:{chance.randrange(6000)}" for _ in range(3000)] + ["h:1"])
        client.run("CONFIG", "RESETSTAT")
        read_through(client, [key for _ in range(6000) for key in (f"w:{chance.randrange(6000)}", "h:1")])
        wide, whole = curve(client, "wide"), curve(client)
        assert list(wide) == [4, 8, 12, 16, 24, 32, 48, 64]
        assert all(abs(wide[size] - min(1, size / 24.5)) < 0.15 for size in (4, 8, 16, 32, 64)), wide
        # One key has half of the reads, whether it is sampled or not.
        assert all(abs(whole[size] - (1 + wide[size]) / 2) < 0.03 for size in wide), whole
        assert node.info("keygroups")["curve_size_200"].startswith(f"bytes={32 * MIB},hit_ratio=")
        client.run("CONFIG", "SET", "maxmemory", "32mb")
        assert "too little traffic" in client.ask("MEMORY", "CURVE")


@pytest.mark.medium
def test_a_curve_that_begins_on_a_full_cache_waits_until_the_larger_sizes_have_filled(start):
    """The keys take twice the memory, so four times the memory would hold them all."""
    def read_some():
        read_through(client, [chance.randrange(8000) for _ in range(2000)])
        return not isinstance(ask(node, "MEMORY", "CURVE"), str)

    node, chance = start({**ON, "hit-ratio-curve": "no"}), random.Random(2)
    with Client(node) as client:
        read_through(client, range(8000))
        client.run("CONFIG", "SET", "hit-ratio-curve", "yes")
        wait_for(read_some, "there is no curve", seconds=120, every=0)
        first = curve(client)
    assert first[16] < 0.6 and first[64] > 0.85, first


def test_a_larger_cache_loses_invalidated_keys_too(start):
    """Each key is invalidated before it is read again, so no size has a hit."""
    with Client(start({**ON, "maxmemory": "4mb"})) as client:
        for _ in range(8):
            for first in range(0, 2000, 20):
                client.run_all([command for key in range(first, first + 20) for command in [
                    ("STRLEN", key), ("TAG.SET", key, VALUE, "TAGS", f"part{key % 2}:{key % 10}")]])
            # These are never read. Without them the cache would be empty, and the curve would start anew.
            client.run_all([("SET", f"kept:{key}", VALUE) for key in range(100)])
            client.run_all([("TAG.INVALIDATE", *[f"part0:{n}" for n in range(10)]), ("TAG.INVALIDATEPREFIX", "part1:")])
        wait_for(lambda: client.run("DBSIZE") <= 100, "the invalidated keys are not removed")
        assert max(curve(client).values()) < 0.02


def test_it_starts_anew_when_the_cache_is_emptied(start):
    with Client(start(ON)) as client:
        for _ in range(2):
            read_through(client, [number % 1000 for number in range(8000)])
            assert abs(curve(client)[16] - 7 / 8) < 0.02
            client.run("FLUSHALL")
            wait_for(lambda: "too little traffic" in client.ask("MEMORY", "CURVE"))
