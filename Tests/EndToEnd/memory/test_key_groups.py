"""`key-group`: the counts, the limits and the settings."""

import contextlib
import itertools
import random
import subprocess

import pytest
from support import settings
from support.key_groups import groups, miscounts
from support.ports import free_port
from support.proxy import Proxy
from support.random_states import Episode, write_commands
from support.replication import ask, follow, position, with_cores
from support.resp import Connection, ErrorReply
from support.routing import Client
from support.slots import keys_on_each_core
from support.waiting import wait_for

KIB, MIB = 1 << 10, 1 << 20
VALUE = "v" * 4000
FULL = "OOM command not allowed when key group 'a' uses more than its 'max'."


def fill(server, prefix, count, *options, value=VALUE):
    with Client(server) as client:
        for first in range(0, count, 50):
            client.run_all([("SET", f"{prefix}{number}", value, *options) for number in range(first, min(count, first + 50))])


def assert_exact(server):
    """Expired and invalidated keys count until they are removed, which is soon."""
    with contextlib.suppress(AssertionError):
        return wait_for(lambda: not miscounts(server), seconds=60, every=0.2)
    assert not miscounts(server)


def settles(server, name, most):
    wait_for(lambda: groups(server)[name]["bytes"] <= most, f"{name} stays above its max", seconds=60)
    return groups(server)[name]


# Counting


def test_the_longest_prefix_wins_and_every_event_is_counted(start, cores):
    node = start([("key-group", ["a", "a:"]), ("key-group", ["long", "a:long:prefix:"])], cores=cores)
    with Client(node) as client:
        client.run_all([
            ("SET", "a:1", ""), ("SET", "a:1", "x" * 100_000), ("MSET", "a:2", 1, "a:3", 1, "b", 1), ("INCR", "a:2"), ("GET", "a:2"),
            ("HSET", "a:hash", "f", 1, "g", 2), ("HSET", "a:hash", "f", 3, "h", 4), ("SETRANGE", "a:range", 5, "x"), ("GET", "a:long:"),
            ("SET", "a:long:prefix:", 1, "PX", 1), ("SET", "", 1), ("MGET", "a", "b", "a:1"),
        ])
    wait_for(lambda: groups(node)["long"]["expired"] == 1)
    events = {name: [group[part] for part in ("keys", "hits", "misses", "writes", "expired")] for name, group in groups(node).items()}
    assert events == {"a": [5, 2, 1, 8, 0], "long": [0, 0, 0, 1, 1], "other": [2, 1, 1, 2, 0]}
    assert_exact(node)
    ask(node, "CONFIG", "RESETSTAT")
    assert [groups(node)["a"][part] for part in ("keys", "hits", "writes")] == [5, 0, 0]
    assert not any(field.startswith("keygroup") for field in node.info("default"))


def test_counts_stay_exact_through_random_writes_new_groups_a_replica_and_a_restart(start, folder):
    chance = random.Random(settings.seed())
    directives = with_cores(3, **{"key-group": "one e1 tagged {e max 1gb two e2", "appendonly": "yes", "dir": folder})
    directives |= {"hit-ratio-curve": "yes", "maxmemory": "1gb", "maxmemory-policy": "allkeys-s3fifo", "hash-max-listpack-entries": 4}
    node = start(directives)
    replica = follow(start({"key-group": "all e tagged {"}, cores=2), node)
    with Client(node) as client:
        table, payloads = write_commands(client), [client.run_all([("SET", "first", 1), ("DUMP", "first")])[1]]
        for number in range(settings.by_tier(120, 1200)):
            episode = Episode(f"e{number}", table, payloads, chance)
            commands = [words for _, words in episode.commands()]
            if number % 20 == 10:
                commands.insert(0, ("CONFIG", "SET", "key-group", f"one e{chance.randrange(10)} tagged {{e max 1gb more {{e{number // 20}"))
            client.pipeline([*commands, ("RENAME", episode.keys[0], f"e{chance.randrange(100)}:renamed")])
        assert_exact(node)
        wait_for(lambda: position(replica) == position(node), seconds=60)
        assert_exact(replica)
        client.run_all([("SELECT", 0), ("SWAPDB", 0, 1), ("FLUSHDB",)])
        assert_exact(node)
    node.stop()
    again = start(directives)
    wait_for(lambda: again.info("persistence")["loading"] == "0", seconds=60)
    assert_exact(again)
    ask(again, "DEBUG", "RELOAD")
    assert_exact(again)
    ask(again, "FLUSHALL")
    assert {(group["keys"], group["bytes"]) for group in groups(again).values()} == {(0, 0)}


def test_a_thousand_groups_with_any_text_in_their_prefixes(start):
    node, odd = start(cores=2), 'a b,c=d%41\r\n"\\<é>'
    ask(node, "SET", odd + "1", 1)
    many = " ".join(f"t{number} tenant:{number}:" for number in range(1023))
    assert ask(node, "CONFIG", "SET", "key-group", many + r' odd "a b,c=d%41\r\n\"\\<é>"') == b"OK"
    with Client(node) as client:
        client.run_all([("SET", f"tenant:{number}:key", 1) for number in range(0, 1100, 7)])
    assert_exact(node)
    found = groups(node)
    assert (len(found), found["odd"]["prefix"], found["odd"]["keys"], found["t7"]["keys"]) == (1025, odd.encode(), 1, 1)
    assert ask(node, "CONFIG", "SET", "key-group", "") == b"OK"
    assert ask(node, "INFO", "keygroups") == b""


# Settings


@pytest.mark.parametrize("line, warning", [("a a:* max 1mb", "not a pattern"), ("a a: limit 1m", "'max' and 'reserved'")])
def test_a_likely_slip_is_accepted_with_a_warning(start, line, warning):
    start({"key-group": line}).wait_for_log(warning)
    node = start()
    assert ask(node, "CONFIG", "SET", "key-group", line) == b"OK"
    node.wait_for_log(warning)


def test_bad_settings_are_explained_and_change_nothing(start):
    node = start({"maxmemory": "10mb", "key-group": ["a", "a:", "reserved", "6mb"]})
    before = ask(node, "CONFIG", "GET", "key-group", "maxmemory")
    for words, reason in [
        (["key-group", "a"], "needs a prefix"),
        (["key-group", 'a ""'], "needs a prefix"),
        (["key-group", "other o:"], "cannot name a key group"),
        (["key-group", "a:b a:"], "cannot name a key group"),
        (["key-group", "a a: a b:"], "defined twice"),
        (["key-group", "a a: b a:"], "the same prefix"),
        (["key-group", "a a: max"], "must be a memory value"),
        (["key-group", "a a: max -1"], "must be a memory value"),
        (["key-group", "a a: max 99999999999999999999"], "must be a memory value"),
        (["key-group", "a a: reserve 1mb"], "no option of a key group"),
        (["key-group", "a a: max 1mb max 2mb"], "twice"),
        (["key-group", "a a: max 1mb reserved 2mb"], "reserves more than its max"),
        (["key-group", 'a "a:'], "unbalanced quotes"),
        (["key-group", " ".join(f"g{number} {number}:" for number in range(1025))], "at most 1024"),
        (["key-group", "a a: reserved 6mb b b: reserved 6mb"], "more than maxmemory"),
        (["maxmemory", "5mb"], "more than maxmemory"),
    ]:
        assert reason in ask(node, "CONFIG", "SET", *words), words
    assert ask(node, "CONFIG", "GET", "key-group", "maxmemory") == before
    assert ask(node, "CONFIG", "SET", "maxmemory", "5mb", "key-group", "a a: reserved 5mb") == b"OK"
    options = ["--check-config", "--maxmemory", "1mb", "--key-group", "a", "a:", "reserved", "2mb"]
    refused = subprocess.run([settings.CORONET, "node", *options], capture_output=True, text=True, timeout=60)
    assert refused.returncode != 0 and "more than maxmemory" in refused.stdout + refused.stderr


# Limits


@pytest.mark.parametrize("policy, count", [
    ("allkeys-lru", 1), ("allkeys-lru", 8), ("allkeys-s3fifo", 2), ("allkeys-lfu", 2), ("volatile-ttl", 2), ("allkeys-random", 2)])
def test_a_group_above_its_max_evicts_only_its_own_keys(start, policy, count):
    node = start(with_cores(count, **{"key-group": "a a: max 1mb", "maxmemory-policy": policy}))
    fill(node, "b:", 300, "EX", 100)
    fill(node, "a:", 800, "EX", 1000)
    group = settles(node, "a", MIB)
    assert group["bytes"] > 0.8 * MIB and group["keys"] + group["evicted"] == 800
    # The group goes on evicting until it is a little below its max.
    wait_for(lambda: int(node.info("stats")["evicted_keys"]) == groups(node)["a"]["evicted"], "keys outside the group are evicted")
    assert groups(node)["other"]["keys"] == 300
    ask(node, "CONFIG", "SET", "key-group", "a a: max 100kb")
    assert settles(node, "a", 100 * KIB)["keys"] > 0
    assert_exact(node)


def test_an_idle_core_gives_up_a_groups_old_keys(start):
    node = start(with_cores(8, **{"key-group": "a a: max 1mb", "maxmemory-policy": "allkeys-lru"}))
    tags = [f"a:{{{key.decode()}}}" for key in keys_on_each_core(8, 1)]
    fill(node, tags[0], 240)
    wait_for(lambda: ask(node, "OBJECT", "IDLETIME", f"{tags[0]}239") > 0)
    fill(node, tags[-1], 1000)
    settles(node, "a", MIB)
    assert len(ask(node, "KEYS", tags[0] + "*")) < 40


def test_the_policy_chooses_within_a_group_and_the_idle_time_is_told(start):
    node = start({"key-group": "a a: max 1mb", "maxmemory-policy": "allkeys-lru"})
    fill(node, "a:old", 200)
    began = int(ask(node, "TIME")[0])
    wait_for(lambda: int(ask(node, "TIME")[0]) > began)
    fill(node, "a:new", 100)
    assert settles(node, "a", MIB)["evicted_idle_seconds"] >= 0.9
    assert len(ask(node, "KEYS", "a:new*")) >= 97


@pytest.mark.parametrize("policy", ["noeviction", "volatile-lru"])
def test_a_group_that_cannot_evict_refuses_only_its_own_writes(start, policy):
    memcached = free_port()
    node = start({"key-group": "a a: max 100kb", "maxmemory-policy": policy, "memcached-port": memcached}, cores=2)
    with Client(node) as client:
        client.run("SADD", "a:set", 1)
        number = next(number for number in range(100) if isinstance(client.ask("SET", f"a:{number}", VALUE), ErrorReply))
        assert 20 < number < 30
        for command in [("SET", "a:new", 1), ("MSET", "b", 1, "a:new", 1), ("LPUSH", "a:list", 1), ("COPY", "a:0", "a:new"),
                        ("XGROUP", "CREATE", "a:stream", "g", 0, "MKSTREAM"), ("EVAL", "return redis.call('SET', KEYS[1], 1)", 1, "a:new")]:
            assert FULL in client.ask(*command), command
        assert client.pipeline([("MULTI",), ("SET", "a:new", 1), ("EXEC",)])[1] == FULL
        client.run_all([("SET", "b", 1), ("COPY", "a:0", "c"), ("SUNIONSTORE", "d", "a:set"), ("GET", "a:0"), ("MULTI",), ("INCR", "b"),
                        ("GET", "a:1"), ("EXEC",), ("EVAL", "return redis.call('SET', 'b', redis.call('GET', KEYS[1]))", 1, "a:0")])
        with Connection(("127.0.0.1", memcached)) as text:
            text.send(b"set a:new 0 0 1\r\nx\r\nset e 0 0 1\r\nx\r\n")
            assert text.read_until(b"STORED\r\n") == b"SERVER_ERROR out of memory storing object\r\nSTORED\r\n"
        client.run_all([("DEL", "a:0"), ("DEL", "a:1"), ("DEL", "a:2"), ("SET", "a:new", 1)])


def test_a_value_above_the_max_costs_no_other_key(start):
    node = start({"key-group": "a a: max 100kb", "maxmemory-policy": "allkeys-lru"}, cores=2)
    fill(node, "a:", 10)
    assert ask(node, "SET", "a:huge", "x" * MIB) == "OOM the value is larger than the 'max' of key group 'a'."
    assert ask(node, "SET", "huge", "x" * MIB) == b"OK"
    assert groups(node)["a"]["keys"] == 10


def test_scripts_and_transactions_are_held_to_the_max(start):
    node = start(with_cores(3, **{"key-group": "a a: max 500kb", "maxmemory-policy": "allkeys-lru"}))
    script = "for _, key in ipairs(KEYS) do redis.call('SET', key, ARGV[1]) end"
    with Client(node) as client:
        for turn in range(20):
            client.run_all([("EVAL", script, 10, *(f"a:{turn}:{number}" for number in range(10)), VALUE),
                            ("MULTI",), *(("SET", f"a:{turn}/{number}", VALUE) for number in range(10)), ("EXEC",)])
    assert settles(node, "a", 500 * KIB)["evicted"] > 250
    assert_exact(node)


@pytest.mark.parametrize("policy, count", [("allkeys-lru", 1), ("allkeys-s3fifo", 8), ("volatile-ttl", 2), ("allkeys-random", 2)])
def test_a_reserve_survives_a_flood_and_is_lent_while_unused(start, policy, count):
    node = start(with_cores(count, **{"key-group": "a a: reserved 5mb", "maxmemory": "8mb", "maxmemory-policy": policy}))
    fill(node, "a:", 300, "EX", 500)
    fill(node, "b:", 2500, "EX", 1000)
    found = groups(node)
    assert (found["a"]["keys"], found["a"]["evicted"]) == (300, 0)
    assert found["other"]["evicted"] > 0 and found["other"]["bytes"] > 4 * MIB
    fill(node, "a:more", 700, "EX", 500)
    assert groups(node)["a"]["keys"] == 1000


def test_a_group_shrinks_to_its_reserve_and_no_further(start):
    node = start({"key-group": "a a: reserved 2mb", "maxmemory": "6mb", "maxmemory-policy": "allkeys-random"}, cores=2)
    fill(node, "a:", 1200)
    fill(node, "b:", 3000)
    assert 2 * MIB - 32 * KIB <= groups(node)["a"]["bytes"] < 2.5 * MIB


def test_groups_that_reserve_all_memory_pay_for_their_own_writes(start, cores):
    node = start({"key-group": "a a: reserved 2mb b b: reserved 2mb", "maxmemory": "4mb", "maxmemory-policy": "allkeys-lru"}, cores=cores)
    fill(node, "a:", 500)
    fill(node, "b:", 1000)
    assert groups(node)["a"]["evicted"] == 0 and groups(node)["b"]["evicted"] > 400


@pytest.mark.parametrize("excess", ["one large value", "keys without a TTL"])
def test_a_reserve_does_not_pay_for_what_others_have_caused(start, cores, excess):
    node = start({"key-group": "a a: reserved 4mb", "maxmemory": "8mb", "maxmemory-policy": "volatile-lru"}, cores=cores)
    fill(node, "a:", 500, "EX", 1000)
    with node.connect(timeout=60) as other:
        if excess == "one large value":
            other.ask("SETRANGE", "b", 7 * MIB, "x")
        else:
            # Filling alone ends just at the limit, with no excess.
            other.ask("CONFIG", "SET", "maxmemory", "9mb")
            wait_for(lambda: isinstance(other.ask("APPEND", f"b:{random.random()}", "x" * 60_000), ErrorReply), seconds=60, every=0)
            other.ask("CONFIG", "SET", "maxmemory", "8mb")
        mixed = ["a:0", "v", *(word for number in range(10) for word in (f"c:{number}", VALUE))]
        wait_for(lambda: str(ask(node, "MSET", *mixed)).startswith("OOM"), seconds=60)
        for number in range(10):
            assert ask(node, "SET", f"a:new{number}", VALUE, "EX", 1000) == b"OK"
        assert groups(node)["a"]["keys"] >= 480


@pytest.mark.parametrize("count", [1, 2, 8])
def test_small_requests_for_large_values_do_not_take_a_reserve_past_maxmemory(start, count):
    node = start(with_cores(count, **{"key-group": "a a: reserved 14mb", "maxmemory-policy": "volatile-lru"}))
    fill(node, "a:", 500, "EX", 1000)
    fill(node, "b:", 3500)
    size, dice = 100 * KIB, random.Random(settings.seed())
    ask(node, "SET", "b:source", bytes(size))
    most = sum(group["bytes"] for group in groups(node).values())
    assert ask(node, "CONFIG", "SET", "maxmemory", int(most)) == b"OK"
    with node.connect(timeout=60) as client:
        for key in (f"a:new{number}" for number in range(200)):
            client.ask(*dice.choice([("SETBIT", key, 8 * size, 1), ("SETRANGE", key, size, "x"), ("COPY", "b:source", key)]))
        assert client.ask("SET", "a:plain", VALUE, "EX", 1000) == b"OK"
    assert sum(group["bytes"] for group in groups(node).values()) <= most + most / 8 + (count + 1) * size


def test_a_value_that_cannot_fit_beside_the_reserves_is_refused(start, cores):
    node = start({"key-group": "a a: reserved 8mb", "maxmemory": "16mb", "maxmemory-policy": "allkeys-lru"}, cores=cores)
    fill(node, "a:", 1800)
    fill(node, "b:", 100)
    assert ask(node, "SET", "b:big", "x" * 10_000_000).startswith("OOM")
    assert [groups(node)[name]["keys"] for name in ("a", "other")] == [1800, 100]


def test_a_replica_follows_its_primarys_evictions_and_has_its_own_limit_once_promoted(start):
    primary = start({"key-group": "a a: max 1mb", "maxmemory-policy": "allkeys-lru"}, cores=2)
    replica = follow(start({"key-group": "a a: max 200kb", "maxmemory-policy": "allkeys-lru"}, cores=2), primary)
    fill(primary, "a:", 500)
    settles(primary, "a", MIB)
    wait_for(lambda: groups(replica)["a"]["keys"] == groups(primary)["a"]["keys"])
    assert groups(replica)["a"]["evicted"] == 0
    ask(replica, "REPLICAOF", "NO", "ONE")
    assert settles(replica, "a", 200 * KIB)["keys"] > 0


def test_limits_follow_a_slot_move_and_hold_through_the_proxy(cluster):
    source, target = cluster.start(2, {"key-group": "a a: max 400kb", "maxmemory-policy": "allkeys-lru"})
    cluster.form(primaries=2)
    for node in (source, target):
        for key in itertools.islice(node.keys("a:"), 80):
            node.run("SET", key, VALUE)
    source.run("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 8000, "NODE", target.id)
    wait_for(lambda: groups(target)["a"]["evicted"] > 0 and groups(source)["a"]["keys"] < 20, seconds=60)
    with Proxy("--cluster", target.endpoint) as proxy:
        fill(proxy, "a:proxied", 200)
    for node in (source, target):
        settles(node, "a", 400 * KIB)
        assert_exact(node)
