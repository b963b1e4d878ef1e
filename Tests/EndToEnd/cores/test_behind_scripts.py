"""Requests that wait for a script: those of its own client get no BUSY, and each read keeps its own `CLIENT CACHING`."""

import itertools

import pytest

from support import settings
from support.resp import encode, parse
from support.slots import keys_on_each_core
from support.waiting import wait_for

# Each core owns one of A and B, and one of C and D.
A, B, C, D = keys_on_each_core(2, 2)
READ_KEYS = "for _, key in ipairs(KEYS) do redis.call('GET', key) end for _, key in ipairs(ARGV) do redis.call('GET', key) end"
ENDLESS = f"{READ_KEYS} while true do end"
# Ends by itself, after five times the threshold.
SLOW = f"""{READ_KEYS} local function now() local time = redis.call('TIME') return time[1] * 1e6 + time[2] end
    local last = now() + 50000 while now() < last do end return 1"""
# What follows a script's text: no keys, those of either core, of both, and keys that it does not declare.
SCRIPT_KEYS = [(0,), (1, A), (1, B), (2, A, B), (0, A, B)]

# Requests and their replies, while every key holds "1". Scripts use A and B, but not C and D.
FOLLOWERS = {
    "GET": [(("GET", key), b"1") for key in (A, B, C, D)],
    "SET": [(("SET", key, 1), b"OK") for key in (A, B, C, D)],
    "MGET": [(("MGET", A, B), [b"1", b"1"]), (("MGET", C, D), [b"1", b"1"])],
    "MSET": [(("MSET", A, 1, B, 1), b"OK"), (("MSET", C, 1, D, 1), b"OK")],
    "transaction": [
        step for keys in [(A,), (B,), (A, B)]
        for step in [(("MULTI",), b"OK"), *((("SET", key, 1), b"QUEUED") for key in keys), (("EXEC",), [b"OK"] * len(keys))]],
    "script": [(("EVAL", "return redis.call('GET', KEYS[1])", 1, key), b"1") for key in (A, B)],
    "PING": [(("PING",), b"PONG")],
}


def node_with(start, cores, busy_millis):
    node = start({"busy-reply-threshold": busy_millis, "connection-migration": "no"}, cores=cores)
    with node.connect() as client:
        assert client.ask("MSET", A, 1, B, 1, C, 1, D, 1) == b"OK"
    return node


def encoded(commands):
    return b"".join(encode(*command) for command in commands)


def is_busy(client, *command):
    return client.command(*command).startswith(b"-BUSY")


@pytest.mark.quick("1core-GET", "2cores-GET", "2cores-transaction", "2cores-script")
@pytest.mark.parametrize("follower", FOLLOWERS)
def test_requests_behind_a_slow_script_of_their_client_run_after_it(start, cores, follower):
    commands, expected = zip(*FOLLOWERS[follower], strict=True)
    with node_with(start, cores, 10).connect() as client:
        for keys in SCRIPT_KEYS:
            assert list(map(parse, client.pipeline([("EVAL", SLOW, *keys), *commands]))) == [1, *expected], keys


@pytest.mark.quick("1core-with the script-GET", "2cores-*-GET", "2cores-when it is busy-transaction")
@pytest.mark.parametrize("follower", FOLLOWERS)
@pytest.mark.parametrize("sent", ["with the script", "when it is busy"])
def test_only_other_clients_get_busy(start, cores, sent, follower):
    node = node_with(start, cores, 10)
    commands, expected = zip(*FOLLOWERS[follower], strict=True)
    early, late = (commands, ()) if sent == "with the script" else ((), commands)
    for keys in SCRIPT_KEYS:
        with node.connect() as client, node.connect() as other:
            client.send(encoded([("EVAL", ENDLESS, *keys), *early]))
            wait_for(lambda: is_busy(other, "PING"), "no BUSY", every=0.005)
            client.send(encoded(late))
            assert all(is_busy(other, "GET", key) for key in keys[1:]), keys
            assert other.ask("SCRIPT", "KILL") == b"OK"
            assert client.read().startswith(b"-ERR Script killed by user")
            assert list(map(parse, client.read_many(len(commands)))) == list(expected), keys
            wait_for(lambda: not is_busy(other, "PING"), "still BUSY")


def test_a_reader_of_what_was_written_ahead_of_an_endless_script_is_answered(start):
    node = start({"busy-reply-threshold": 0, "appendonly": "yes"}, cores=2)
    with node.connect() as client, node.connect() as first, node.connect() as second, node.connect() as admin:
        admin.ask("FUNCTION", "LOAD", "#!lua name=endless\nredis.register_function('endless', function() while true do end end)")
        client.send(encoded([*[("SET", key, 1) for key in (C, D)] * 2, ("FCALL", "endless", 1, B)]))
        wait_for(lambda: b"duration_ms" in admin.command("FUNCTION", "STATS"), "the function has not begun")
        first.send(encode("GET", C))
        second.send(encode("GET", D))
        wait_for(lambda: admin.ask("CLIENT", "LIST").count(b"cmd=get") == 2, "the reads have not arrived")
        assert admin.ask("CONFIG", "SET", "busy-reply-threshold", 10) == b"OK"
        assert all(reader.read().startswith((b"-BUSY", b"$1\r\n1")) for reader in (first, second))
        assert admin.ask("FUNCTION", "KILL") == b"OK"


READS = {
    "GET": lambda key: [("GET", key)],
    "MGET": lambda key: [("MGET", key, *(b"{%s}absent" % tag for tag in (A, B)))],
    "transaction": lambda key: [("MULTI",), ("GET", key), ("EXEC",)],
}
CACHING = {"OPTOUT": "NO", "OPTIN": "YES"}


def invalidated(reader):
    """The keys that have been pushed. DBSIZE visits every core."""
    keys = []
    for _ in range(2):
        reader.send(encode("DBSIZE"))
        while (frame := reader.read()).startswith(b">"):
            keys += parse(frame)[1]
    return keys


@pytest.mark.quick("*-OPTIN-first-MGET", "*-OPTOUT-second-GET")
@pytest.mark.parametrize("read", READS)
@pytest.mark.parametrize("marked", ["first", "second"])
@pytest.mark.parametrize("mode", CACHING)
@pytest.mark.parametrize("is_held", [False, True], ids=["free", "held"])
def test_client_caching_covers_exactly_the_next_read(start, is_held, mode, marked, read):
    """The first of two pipelined reads is of a key that another client's script may hold. CLIENT CACHING precedes one of them."""
    if is_held and settings.is_redis(settings.CORONET):
        pytest.skip("Redis answers nobody while a script runs")
    node = node_with(start, 2, 3_600_000)
    for first, second in itertools.product((A, B), (C, D)):
        named, unnamed = (first, second) if marked == "first" else (second, first)
        commands = [each for key in (first, second) for each in [("CLIENT", "CACHING", CACHING[mode])] * (key == named) + READS[read](key)]
        with node.connect(protocol=3) as reader, node.connect() as holder, node.connect() as other:
            identity = reader.ask("CLIENT", "ID")
            assert reader.ask("CLIENT", "TRACKING", "ON", mode) == b"OK"
            if is_held:
                assert other.ask("CONFIG", "RESETSTAT") == b"OK"
                holder.send(encode("EVAL", f"while true do {READ_KEYS} end", 2, A, B))
                wait_for(lambda: "cmdstat_get" in node.info("commandstats"), "the script does not start")
            reader.send(encoded(commands))
            if is_held:
                wait_for(lambda who=identity: b"cmd=client|tracking" not in other.ask("CLIENT", "LIST", "ID", who), "nothing is read")
                assert other.ask("SCRIPT", "KILL") == b"OK"
                assert b"killed" in holder.read()
            assert not [reply for reply in reader.read_many(len(commands)) if reply.startswith(b"-")]
            assert other.ask("MSET", first, 2, second, 2) == b"OK"
            assert invalidated(reader) == [named if mode == "OPTIN" else unnamed], (first, second)


UNTIL = """local function now() local time = redis.call('TIME') return time[1] * 1e3 + time[2] / 1e3 end
    while now() < tonumber(ARGV[1]) do end return 1"""
# Each reads one key. The last reply is its value.
LEADERS = {
    "GET": lambda key: [("GET", key)],
    "script": lambda key: [("EVAL", "return redis.call('GET', KEYS[1])", 1, key)],
    "transaction": lambda key: [("MULTI",), ("GET", key), ("EXEC",)],
}
# Requests for all keys, and their last reply if the keys are alive and if they have expired.
ACROSS_CORES = {
    "EXISTS": ([("EXISTS", A, B, C, D)], 4, 0),
    "MGET": ([("MGET", A, B, C, D)], [b"1"] * 4, [None] * 4),
    "DEL": ([("DEL", A, B, C, D)], 4, 0),
    "transaction": ([("MULTI",), *(("INCR", key) for key in (A, B, C, D)), ("EXEC",)], [2] * 4, [1] * 4),
}


@pytest.mark.quick("1core-GET-no", "2cores-script-yes", "2cores-transaction-no")
@pytest.mark.parametrize("appendonly", ["no", "yes"])
@pytest.mark.parametrize("leader", LEADERS)
def test_keys_with_one_deadline_expire_together_while_requests_wait_for_a_script(start, cores, leader, appendonly):
    node = start({"connection-migration": "no", "appendonly": appendonly}, cores=cores)
    with node.connect() as client:
        for key, (commands, alive, expired) in itertools.product((A, B), ACROSS_CORES.values()):
            seconds, micros = map(int, client.ask("TIME"))
            deadline = seconds * 1000 + micros // 1000 + 30
            client.pipeline([("MULTI",), *(("SET", each, 1, "PXAT", deadline) for each in (A, B, C, D)), ("EXEC",)])
            first = [("EVAL", UNTIL, 1, key, deadline + 10), *LEADERS[leader](key)]
            replies = list(map(parse, client.pipeline([*first, *commands])))
            has_expired = replies[len(first) - 1] in (None, [None])
            assert replies[-1] in ([expired] if has_expired else [alive, expired]), (key, commands, replies)


# Each locks keys of both cores, among them A. E and F do not expire.
E, F = (b"{%s}other" % tag for tag in (A, B))
ON_TWO_CORES = {
    "MSETNX": [("MSETNX", A, 1, F, 1)],
    "LCS": [("LCS", A, F)],
    "COPY": [("COPY", A, F)],
    "script": [("EVAL", "return redis.call('GET', KEYS[1])", 2, A, F)],
    "script without keys": [("EVAL", "return redis.call('GET', ARGV[1])", 0, A)],
    "transaction with WATCH": [("WATCH", E, F), ("MULTI",), ("GET", A), ("INCR", F), ("EXEC",)],
    "transaction with a script": [("MULTI",), ("EVAL", "return redis.call('GET', KEYS[1])", 2, A, F), ("EXEC",)],
}


@pytest.mark.quick("MSETNX-no", "script-yes")
@pytest.mark.parametrize("appendonly", ["no", "yes"])
@pytest.mark.parametrize("leader", ON_TWO_CORES)
def test_keys_with_one_deadline_expire_together_behind_a_waiting_step(start, leader, appendonly):
    """Whichever order the three clients get, the last one sees all keys alive or none."""
    node = start({"connection-migration": "no", "appendonly": appendonly}, cores=2)
    for slow_key, (commands, alive, expired) in itertools.product((A, F), ACROSS_CORES.values()):
        with node.connect() as holder, node.connect() as first, node.connect() as second:
            assert first.ask("MSET", E, 1, F, 1) == b"OK"
            seconds, micros = map(int, second.ask("TIME"))
            deadline = seconds * 1000 + micros // 1000 + 60
            second.pipeline([("MULTI",), *(("SET", each, 1, "PXAT", deadline) for each in (A, B, C, D)), ("EXEC",)])
            for client, requests in (holder, [("EVAL", UNTIL, 1, slow_key, deadline + 10)]), (first, ON_TWO_CORES[leader]):
                with node.connect() as other:
                    client.send(encoded(requests))
                    assert other.ask("PING") == b"PONG"
            assert parse(second.pipeline(commands)[-1]) in (alive, expired), (slow_key, commands)
            assert not [reply for reply in first.read_many(len(ON_TWO_CORES[leader])) if reply.startswith(b"-")]
