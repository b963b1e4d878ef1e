"""A write waits only for what writes have added above a limit, and holds no lock meanwhile."""

import random

import pytest

from support.key_groups import groups
from support.replication import ask, with_cores

KEYS = 200_000
REQUESTS = {
    "computed key": [("EVAL", "return redis.call('INCR', 'queue:' .. ARGV[1])", 0, "id")],
    "script in a transaction": [("MULTI",), ("EVAL", "return redis.call('INCR', KEYS[1])", 1, "n"), ("EXEC",)],
}


@pytest.mark.quick("computed key-maxmemory", "script in a transaction-key-group")
@pytest.mark.parametrize("setting", [("maxmemory", "{}"), ("key-group", "pages page: max {}")], ids=lambda setting: setting[0])
@pytest.mark.parametrize("requests", REQUESTS)
def test_a_script_does_not_wait_for_the_excess_of_a_lowered_limit(start, setting, requests):
    """On one core, where the count of evictions before the reply does not depend on the scheduler."""
    node = start(with_cores(1, **{"maxmemory-policy": "allkeys-lru", "key-group": "pages page:"}))
    with node.connect(timeout=60) as client:
        for first in range(0, KEYS, 1000):
            client.ask("MSET", *[word for number in range(first, first + 1000) for word in (f"page:{number}", "v" * 30)])
        lowering = ("CONFIG", "SET", setting[0], setting[1].format(int(node.info()["used_memory"]) // 4))
        replies = client.pipeline([lowering, *REQUESTS[requests], ("DBSIZE",)])
    assert replies[0] == b"+OK\r\n" and replies[-2].endswith(b":1\r\n")
    assert int(replies[-1][1:]) > KEYS * 4 // 5


@pytest.mark.parametrize("count", [2, 8])
@pytest.mark.parametrize("write", [("COPY", "source", "{}", "REPLACE"), ("BITOP", "NOT", "{}", "source")], ids=lambda write: write[0])
def test_results_that_queue_for_the_same_keys_of_a_full_group_are_all_stored(start, write, count):
    node = start(with_cores(count, **{"maxmemory-policy": "allkeys-lru", "key-group": "results result: max 2mb"}))
    ask(node, "SET", "source", "x" * 40_000)
    names = [f"result:{number}" for number in random.Random(1).choices(range(100), k=500)]
    with node.connect(timeout=60) as client:
        replies = client.pipeline([[word.format(name) for word in write] for name in names])
    assert set(replies) == {b":1\r\n" if write[0] == "COPY" else b":40000\r\n"}
    assert groups(node)["results"]["bytes"] < (2 << 20) * 9 // 8


def test_large_results_do_not_lock_all_keys_that_could_go(start):
    node = start(with_cores(8, **{"maxmemory-policy": "allkeys-lru", "key-group": "results result: max 2mb"}))
    names = [f"result:{number}" for number in random.Random(1).choices(range(20), k=2000)]
    with node.connect(timeout=60) as client:
        client.ask("MSET", "small", "x", "large", "x" * 300_000)
        for source, count in (("small", 2000), ("large", 3), ("large", 600)):
            assert set(client.pipeline([("COPY", source, name, "REPLACE") for name in names[:count]])) == {b":1\r\n"}


@pytest.mark.parametrize("policy", ["allkeys-lru", "noeviction"])
@pytest.mark.parametrize("limit", [{"maxmemory": "8mb"}, {"key-group": "results result: max 7mb"}], ids=["node", "group"])
def test_large_results_behind_small_ones_do_not_overrun_a_limit(start, limit, policy):
    node = start(with_cores(2, **limit, **{"maxmemory-policy": policy}))
    with node.connect(timeout=60) as client:
        client.ask("MSET", "{a}small", "x", "{b}large", "x" * 200_000)
        client.pipeline([("COPY", "{a}small", "result:{b}", "REPLACE")] * 1000)
        writes = [("BITOP", "OR", f"result:{{b}}{number}", "{a}small", "{b}large") for number in range(300)]
        replies = client.pipeline(writes)
    assert replies.count(b":200000\r\n") >= 20
    assert any(b"OOM" in reply for reply in replies) == (policy == "noeviction")
    assert int(node.info("memory")["used_memory_peak"]) < 10 << 20


def test_a_pipeline_of_small_requests_for_large_values_keeps_the_limit(start):
    node = start(with_cores(2, **{"maxmemory": "4mb", "maxmemory-policy": "allkeys-lru"}))
    with node.connect(timeout=60) as client:
        # The keys of one of the tags lie on another core than the connection.
        for tag in ("{a}", "{b}"):
            client.ask("PFADD", f"{tag}source", *range(5000))
            replies = client.pipeline([("PFMERGE", f"{tag}{number}", f"{tag}source") for number in range(4000)])
            assert all(reply.startswith((b"+OK", b"-OOM")) for reply in replies)
    assert int(node.info("stats")["evicted_keys"]) > 0
    assert int(node.info("memory")["used_memory_peak"]) < 6 << 20
