"""`maxmemory` judges a pipelined write when it runs, so it counts what the requests before it have taken and freed."""

import itertools

import pytest

from support.resp import parse
from support.slots import keys_on_each_core
from support.waiting import wait_for

MIB = 1 << 20
LIMIT = 64 * MIB
# A connection stays on its core, so the keys of one tag are local and those of the other are not.
TAGS = keys_on_each_core(2, 1)
BITMAPS = 200
# The bitmaps by which the data may exceed the limit.
SPARE = 8

# One command as it is sent. Each has a transaction or script of its own, because Redis does not stop one that has begun to write.
FORMS = {
    "plain": lambda *command: [command],
    "transaction": lambda *command: [("MULTI",), command, ("EXEC",)],
    "script": lambda name, key, *rest: [("EVAL", "return redis.call(ARGV[1], KEYS[1], unpack(ARGV, 2))", 1, key, name, *rest)],
    "script with flags": lambda name, key, *rest: [
        ("EVAL", "#!lua\nreturn redis.call(ARGV[1], KEYS[1], unpack(ARGV, 2))", 1, key, name, *rest)],
}


def node_with(start, cores, **directives):
    return start({"connection-migration": "no", **directives}, cores=cores)


@pytest.mark.quick("2cores-noeviction-plain", "2cores-noeviction-script", "2cores-allkeys-lru-plain")
@pytest.mark.each_value_once("2cores-noeviction-*", "2cores-allkeys-lru-plain")
@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize("policy", ["noeviction", "allkeys-lru"])
def test_a_pipeline_of_small_requests_for_large_values_stays_near_the_limit(start, cores, policy, form):
    for tag in TAGS[:cores]:
        # A node for each tag: what the process keeps of the first pipeline would count against the second.
        node = node_with(start, cores, **{"maxmemory": LIMIT, "maxmemory-policy": policy})
        writes = [FORMS[form]("SETBIT", b"{%s}%d" % (tag, number), 8_000_000, 1) for number in range(BITMAPS)]
        with node.connect() as client:
            before = node.rss()
            node.forget_peak()
            replies = client.pipeline([command for write in writes for command in write])
            growth, stored = node.peak_rss() - before, client.ask("DBSIZE")
        node.stop()
        length = len(writes[0])
        outcomes = [b"".join(replies[at : at + length]) for at in range(0, len(replies), length)]
        refused = [outcome for outcome in outcomes if not outcome.endswith(b":0\r\n")]
        assert all(b"OOM" in outcome for outcome in refused)
        assert LIMIT // MIB // 2 <= stored <= LIMIT // 1_000_000 + SPARE, tag
        assert len(refused) == (BITMAPS - stored if policy == "noeviction" else 0), tag
        assert growth // MIB <= 110, tag


SOURCE = b"{%s}source" % TAGS[0]
# Small requests that store a million bytes under a key.
GROWTHS = {
    "SETBIT": lambda key: ("SETBIT", key, 8_000_000, 1),
    "SETRANGE": lambda key: ("SETRANGE", key, 1_000_000, "x"),
    "BITFIELD": lambda key: ("BITFIELD", key, "SET", "u1", 8_000_000, 1),
    "BITOP": lambda key: ("BITOP", "NOT", key, SOURCE),
    "COPY": lambda key: ("COPY", SOURCE, key),
}


@pytest.mark.parametrize("growth", GROWTHS)
def test_pipelined_transactions_across_cores_stay_near_the_limit(start, growth):
    node = node_with(start, 2, **{"maxmemory": LIMIT, "maxmemory-policy": "noeviction"})
    writes = [
        [("MULTI",), GROWTHS[growth](b"{%s}%d" % (TAGS[0], number)), ("INCR", TAGS[1]), ("EXEC",)] for number in range(BITMAPS)]
    with node.connect() as client:
        client.ask("SETRANGE", SOURCE, 1_000_000, "x")
        client.pipeline([command for write in writes for command in write])
        stored = client.ask("DBSIZE") - 2
        assert int(client.ask("GET", TAGS[1])) == stored
    assert LIMIT // MIB // 2 <= stored <= LIMIT // 1_000_000 + SPARE


LIMITS = {"maxmemory": {"maxmemory": LIMIT // 2}, "key group": {"key-group": f"all {{ max {LIMIT // 2}"}}


@pytest.mark.quick("2cores-SETBIT-plain-maxmemory")
@pytest.mark.each_value_once(
    "2cores-SETBIT-plain-*", "2cores-COPY-plain-maxmemory", "2cores-BITOP-plain-key group",
    "2cores-SETBIT-script-key group", "2cores-SETBIT-transaction-maxmemory")
@pytest.mark.parametrize("limit", LIMITS)
@pytest.mark.parametrize("growth, form", [*((growth, "plain") for growth in GROWTHS), *(("SETBIT", form) for form in list(FORMS)[1:])])
def test_a_cache_that_is_full_of_small_values_evicts_for_what_a_pipeline_stores(start, cores, limit, growth, form):
    node = node_with(start, cores, **LIMITS[limit], **{"maxmemory-policy": "allkeys-lru"})
    with node.connect() as client:
        for first in range(0, 40_000, 1000):
            client.pipeline([("SET", b"{%d}page" % number, "v" * 900) for number in range(first, first + 1000)])
        for tag in TAGS[:cores]:
            # The source is stored again and again, since it may be evicted too.
            writes = [
                [("SETRANGE", SOURCE, 1_000_000, "x"), *FORMS[form](*GROWTHS[growth](b"{%s}%d" % (tag, number)))]
                for number in range(BITMAPS // 2)]
            replies = client.pipeline([command for write in writes for command in write])
            assert not [reply for reply in replies if b"OOM" in reply]
    assert int(node.info("memory")["used_memory_peak"]) <= LIMIT // 2 + SPARE * MIB


@pytest.mark.quick("1core-plain-maxmemory", "2cores-transaction-key group")
@pytest.mark.parametrize("limit", LIMITS)
@pytest.mark.parametrize("form", ["plain", "transaction"])
def test_scripts_that_do_not_declare_their_keys_are_evicted_for(start, cores, limit, form):
    node = node_with(start, cores, **LIMITS[limit], **{"maxmemory-policy": "allkeys-lru"})
    script = "return redis.call('SETBIT', ARGV[1], 8000000, 1)"
    writes = [FORMS[form]("EVAL", script, 0, b"{bitmap}%d" % number) for number in range(BITMAPS)]
    with node.connect() as client:
        replies = client.pipeline([command for write in writes for command in write])
    assert sum(reply.endswith(b":0\r\n") for reply in replies) == BITMAPS
    assert int(node.info("memory")["used_memory_peak"]) <= LIMIT // 2 + SPARE * MIB


@pytest.mark.quick("COPY-maxmemory")
@pytest.mark.parametrize("limit", LIMITS)
@pytest.mark.parametrize("growth", ["COPY", "BITOP"])
def test_a_result_across_cores_waits_for_the_core_that_has_the_keys_to_evict(start, limit, growth):
    node = node_with(start, 2, **LIMITS[limit], **{"maxmemory-policy": "volatile-lru"})
    with node.connect() as client:
        client.ask("SETRANGE", SOURCE, 1_000_000, "x")
        for first in range(0, 40_000, 1000):
            client.pipeline([("SET", b"{%s}%d" % (TAGS[0], number), "v" * 900, "EX", 3600) for number in range(first, first + 1000)])
        replies = client.pipeline([GROWTHS[growth](b"{%s}%d" % (TAGS[1], number)) for number in range(20)])
    assert not [reply for reply in replies if b"OOM" in reply]
    assert int(node.info("memory")["used_memory_peak"]) <= LIMIT // 2 + SPARE * MIB


@pytest.mark.parametrize("growth", ["COPY", "BITOP"])
def test_results_across_cores_are_refused_at_the_limit(start, growth):
    node = node_with(start, 2, **{"maxmemory": LIMIT, "maxmemory-policy": "noeviction", "appendonly": "yes"})
    with node.connect() as client:
        client.ask("SETRANGE", SOURCE, 1_000_000, "x")
        replies = client.pipeline([GROWTHS[growth](b"{%s}%d" % (TAGS[1], number)) for number in range(BITMAPS)])
        stored = client.ask("DBSIZE") - 1
    assert replies[stored:] == [b"-OOM command not allowed when used memory > 'maxmemory'.\r\n"] * (BITMAPS - stored)
    assert LIMIT // MIB // 2 <= stored <= LIMIT // 1_000_000 + SPARE


def test_transactions_behind_a_write_across_cores_are_evicted_for(start):
    node = node_with(start, 2, **LIMITS["maxmemory"], **{"maxmemory-policy": "allkeys-lru", "appendonly": "yes"})
    keys = [b"{%s}%d" % (TAGS[1], number) for number in range(BITMAPS)]
    writes = [[("MSET", TAGS[0], 1, key, 1), *FORMS["transaction"](*GROWTHS["SETBIT"](key))] for key in keys]
    with node.connect() as client:
        replies = client.pipeline([command for write in writes for command in write])
    assert not [reply for reply in replies if b"OOM" in reply]
    assert int(node.info("memory")["used_memory_peak"]) <= LIMIT // 2 + SPARE * MIB


REMOVALS = {
    "DEL": lambda large: ("DEL", large),
    "DEL across cores": lambda large: ("DEL", large, *TAGS),
}
WRITES = {
    **{name: lambda key, form=form: form("SET", key, "new") for name, form in FORMS.items()},
    "MSET across cores": lambda key: [("MSET", key, "new", TAGS[0], 1, TAGS[1], 1)],
}


@pytest.mark.quick("1core-DEL-plain", "2cores-DEL across cores-plain", "2cores-DEL-transaction")
@pytest.mark.parametrize("write", WRITES)
@pytest.mark.parametrize("removal", REMOVALS)
def test_a_pipelined_removal_makes_room_for_the_next_write(start, cores, removal, write):
    node = node_with(start, cores, **{"maxmemory-policy": "noeviction"})
    with node.connect() as client:
        for large_tag, small_tag in itertools.product(TAGS[:cores], repeat=2):
            large, small = b"{%s}large" % large_tag, b"{%s}small" % small_tag
            assert client.ask("CONFIG", "SET", "maxmemory", 0) == client.ask("FLUSHALL") == b"OK"
            assert client.ask("SETRANGE", large, 24 * MIB - 1, "x") == 24 * MIB
            assert client.ask("CONFIG", "SET", "maxmemory", 16 * MIB) == b"OK"
            wait_for(lambda small=small: client.command("SET", small, "old").startswith(b"-OOM"), "the node is not full")
            replies = client.pipeline([REMOVALS[removal](large), *WRITES[write](small), ("GET", small)])
            assert parse(replies[-1]) == b"new", (large, small, replies)


@pytest.mark.parametrize("limit", LIMITS)
def test_a_transaction_is_refused_if_the_limit_is_reached_before_its_exec(start, cores, limit):
    node = node_with(start, cores, **LIMITS[limit], **{"maxmemory-policy": "noeviction"})
    keys = [b"{%s}queued" % tag for tag in TAGS]
    with node.connect() as client, node.connect() as other:
        client.pipeline([("MULTI",), *(("SET", key, "v") for key in keys)])
        replies = other.pipeline([("SETBIT", b"{%s}%d" % (TAGS[0], number), 8_000_000, 1) for number in range(BITMAPS)])
        assert replies[-1].startswith(b"-OOM")
        wait_for(lambda: all(other.command("SET", b"{%s}probe" % tag, "v").startswith(b"-OOM") for tag in TAGS))
        reply = client.command("EXEC")
        assert reply.startswith(b"-EXECABORT") and b"OOM" in reply
        assert client.ask("EXISTS", *keys) == 0
