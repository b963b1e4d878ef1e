"""Every data command stops building its reply at the output limit, and works in memory that follows its result."""

import contextlib
import random

import pytest

from support import settings
from support.oracle import agree
from support.resp import encode
from support.waiting import wait_for

pytestmark = pytest.mark.memory_limited

MIB = 1 << 20
LIMIT = ("client-output-buffer-limit", ["normal", "1mb", "0", "0"])
TOO_LARGE = b"-ERR reply too large\r\n"
SMALL_PAGES = ("huge-pages", "no")
# `a` and `b` lie on different cores.
SHAPES = [line.split() for line in """
    a b, 2 a b, 2 a b WITHSCORES, 2 b missing, b missing, a, a 0 COUNT 1000, a 1000, a 0 -1, a -inf +inf, a +inf -inf, a - +, a + -
    a v GET, a ALPHA, 2 a b LEFT COUNT 1000, 2 a b MIN COUNT 1000, 1 2 a b LEFT COUNT 1000, 1 2 a b MIN COUNT 1000
    a 0 0 0 0 0 0, a FIELDS 3 0 1 2, STREAMS a b 0 0, GROUP group reader STREAMS a b > >, a group other 0 0 COUNT 1000
    STREAM a FULL COUNT 0, a 0 0 10 km, a FROMLONLAT 0 0 BYRADIUS 10 km
""".replace("\n", ",").split(",") if line.strip()]
# What the search through the command table must find at least.
LONG_REPLIES = {
    "string": "GET GETDEL GETEX GETRANGE GETSET MGET SET SUBSTR",
    "list": "BLMPOP DUMP LMPOP LPOP LRANGE RPOP SORT SORT_RO",
    "set": "SDIFF SINTER SMEMBERS SPOP SRANDMEMBER SSCAN SUNION",
    "sorted-set": "BZMPOP ZDIFF ZINTER ZMPOP ZPOPMAX ZPOPMIN ZRANDMEMBER ZRANGE ZRANGEBYLEX ZRANGEBYSCORE ZREVRANGE ZSCAN ZUNION",
    "hash": "HGETALL HSCAN HVALS",
    "stream": "XINFO XRANGE XREAD XREADGROUP XREVRANGE",
    "geo": "GEORADIUS GEORADIUS_RO GEOSEARCH",
}
# These sort or serialise a copy of one key before they reply.
COPY_THEIR_INPUT = ("SORT", "DUMP", "GEO")


def _filling(group, key, count, size):
    """Commands that make `key` a value of the group's type, with `count` elements of `size` bytes."""
    noise = random.Random(1).randbytes(size)
    elements = [b"%04d" % number + noise for number in range(count)]
    if group == "string":
        return [("SET", key, b"".join(elements))]
    adding = {
        "list": lambda _: ("RPUSH", key),
        "set": lambda _: ("SADD", key),
        "sorted-set": lambda _: ("ZADD", key, 0),
        "hash": lambda number: ("HSET", key, number),
        "stream": lambda _: ("XADD", key, "*", "field"),
        "geo": lambda _: ("GEOADD", key, 0, 0),
    }[group]
    commands = [(*adding(number), element) for number, element in enumerate(elements)]
    return [*commands, ("XGROUP", "CREATE", key, "group", 0)] if group == "stream" else commands


RESTORE_KEYS = [("COPY", "original", "a", "REPLACE"), ("COPY", "original", "b", "REPLACE")]


def _calls_with_long_replies(client, group):
    """For each command of the group, a call that returns several elements, if one of the shapes makes it do so."""
    docs = client.ask("COMMAND", "DOCS")
    groups = {name.decode().upper(): doc[doc.index(b"group") + 1].decode() for name, doc in zip(docs[::2], docs[1::2], strict=True)}
    names = [name for name in sorted(groups) if groups[name] == group and not name.startswith(("LEASE.", "LCS"))]
    client.pipeline(_filling(group, "original", 3, 1000))
    calls = {}
    for name in names + (["SORT", "SORT_RO", "DUMP"] if group == "list" else []):
        replies = client.pipeline([call for shape in SHAPES for call in (*RESTORE_KEYS, (name, *shape))])[2::3]
        shapes = [shape for shape, reply in zip(SHAPES, replies, strict=True) if len(reply) > 2000]
        if shapes:
            calls[name] = (name, *shapes[0])
    client.ask("FLUSHALL")
    return calls


def _watch_growth(server, client):
    client.ask("MEMORY", "PURGE")
    server.forget_peak()
    before = server.rss()
    return lambda: server.peak_rss() - before


def _assert_disconnected(server, command, trigger=None):
    count = int(server.info()["closed_for_output_limit"])
    with server.connect(timeout=30) as client:
        client.send(encode(*command))
        if trigger:
            wait_for(lambda: server.info("clients")["blocked_clients"] == "1")
            trigger()
        assert client.read_to_close() == b"", command
    assert int(server.info()["closed_for_output_limit"]) == count + 1, command


def _assert_shared_connection_stays(server, command):
    with server.connect(timeout=30) as client:
        replies = client.pipeline([("HELLO", 2, "SHARED"), ("DEL", "{a}x", "{b}x"), command, ("INCR", "{a}x"), ("INCR", "{b}x")])
    assert [reply[:100] for reply in replies[2:]] == [TOO_LARGE, b":1\r\n", b":1\r\n"], command


@pytest.mark.quick("2cores-hash")
@pytest.mark.each_value_once("2cores-*")
@pytest.mark.parametrize("group", LONG_REPLIES)
def test_every_long_reply_stops_at_the_limit(start, cores, group):
    server = start([LIMIT, SMALL_PAGES], cores=cores)
    with server.connect(timeout=60) as client:
        calls = _calls_with_long_replies(client, group)
        assert set(calls) >= set(LONG_REPLIES[group].split())
        client.pipeline([*_filling(group, "original", 200, 100_000), *RESTORE_KEYS])
        for name, call in calls.items():
            if name == "HMGET":
                call = (*call, *[0] * 200)
            elif "FIELDS" in call:
                call = (*call[:3], 200, *range(200))
            growth = _watch_growth(server, client)
            _assert_disconnected(server, call)
            assert growth() < (70 if name.startswith(COPY_THEIR_INPUT) else 12) * MIB, call
            restoring = RESTORE_KEYS if b"+write\r\n" in client.command("COMMAND", "INFO", name) else []
            client.pipeline(restoring)
            _assert_shared_connection_stays(server, call)
            client.pipeline(restoring)


def test_other_ways_to_a_long_reply(start, cores):
    server = start([LIMIT, SMALL_PAGES], cores=cores)
    with server.connect(timeout=60) as client, server.connect() as subscriber:
        client.pipeline([("SET", "page:x", b"x" * 100_000), ("RPUSH", "names", *["x"] * 400), *_filling("stream", "log", 4, 100_000)])
        subscriber.ask("CLIENT", "SETNAME", "n" * 2 * MIB)
        for call in [
            ("SORT", "names", "BY", "nosort", "GET", "page:*"),
            ("SORT", "names", "BY", "nosort", *["GET", "missing"] * 8000),
            ("XREAD", "STREAMS", *["log"] * 100, *[0] * 100),
            ("CLIENT", "LIST"),
            ("EVAL", "return string.rep('x', 2e6)", 0),
        ]:
            growth = _watch_growth(server, client)
            _assert_disconnected(server, call)
            assert growth() < 20 * MIB, call[:6]


@pytest.mark.quick("output")
@pytest.mark.parametrize("limit, error", [
    (LIMIT, "reply too large"), (("maxmemory-clients", "2mb"), "reply too large"), (("lua-memory-limit", "2mb"), "not enough memory"),
], ids=["output", "clients", "lua"])
def test_a_script_cannot_return_an_exponentially_large_reply(start, limit, error):
    with start([limit], cores=2).connect(timeout=60) as client:
        for key, table in [("a", "{t, t}"), ("b", "{map = {a = t, b = t}}")]:
            assert error in client.ask("EVAL", f"local t = {{1}} for i = 1, 40 do t = {table} end return t", 1, key)
            assert client.ask("EVAL", "return {{1}, {2}}", 1, key) == [[1], [2]]


def test_a_reply_to_a_script_stops_at_its_memory_limit(start):
    server = start([("lua-memory-limit", "2mb"), SMALL_PAGES], cores=2)
    with server.connect(timeout=60) as client:
        client.pipeline([("MSET", "a", b"x" * 100_000, "b", b"x" * 100_000), *_filling("stream", "{b}log", 4, 100_000)])
        # The script runs on the core of `a`.
        for call in [("MGET", *["b"] * 400), ("MGET", *["a", "b"] * 400), ("XREAD", "STREAMS", "{a}log", *["{b}log"] * 100, *[0] * 101)]:
            growth = _watch_growth(server, client)
            script = "return {redis.pcall(unpack(ARGV)).err, #redis.call('GET', KEYS[2])}"
            assert client.ask("EVAL", script, 2, "a", "b", *call) == [b"ERR the reply is larger than lua-memory-limit", 100_000]
            assert growth() < 12 * MIB, call[:4]


@pytest.mark.quick("2cores-clients")
@pytest.mark.parametrize("limit", [(LIMIT[0], ["normal", "1mb", "256kb", 1]), ("maxmemory-clients", "4mb")], ids=["output", "clients"])
def test_a_shared_connection_is_closed_only_if_it_is_not_read(start, cores, limit):
    server = start([limit, SMALL_PAGES], cores=cores)
    with server.connect(timeout=60) as client, contextlib.ExitStack() as stack:
        client.pipeline([("HELLO", 2, "SHARED"), ("SETRANGE", "a", 800_000, "x"), ("SETRANGE", "b", 800_000, "x")])
        assert {reply[:9] for reply in client.pipeline([("GET", "a"), ("GET", "b")])} == {b"$800001\r\n"}
        growth = _watch_growth(server, client)
        for key in "ab":
            client.pipeline([("EXISTS", key)] * 2000)
            replies = client.pipeline([("GET", key)] * 100 + [("INCR", key + "count")])
            assert {reply[:9] for reply in replies[:-1]} <= {b"$800001\r\n", TOO_LARGE[:9]} and replies[-1] == b":1\r\n"
        assert growth() < 50 * MIB
        for keys in ("a", "b", "ab"):
            client.pipeline([("MULTI",), *[("GET", key) for key in keys * 20]])
            reply = client.command("EXEC")
            assert TOO_LARGE in reply and len(reply) < 10 * MIB
            assert client.ask("PING") == b"PONG"
        for _ in range(10):
            stalled = stack.enter_context(server.connect(receive_buffer=4096))
            stalled.ask("HELLO", 2, "SHARED")
            stalled.send((encode("GET", "a") + encode("GET", "b")) * 200)
        wait_for(lambda: int((info := server.info())["closed_for_output_limit"]) + int(info["evicted_clients"]) > 0, seconds=60)
        assert client.ask("PING") == b"PONG"


def test_a_write_is_whole_although_its_reply_is_cut(start, cores):
    server = start([LIMIT, SMALL_PAGES, ("appendonly", "yes")], cores=cores)
    with server.connect(timeout=60) as client:
        for group, keys in [("list", ["{b}list", "{a}later"]), ("sorted-set", ["{b}scores"]), ("stream", ["{a}log", "{b}log"])]:
            for key in keys:
                client.pipeline(_filling(group, key, 30, 100_000))
        client.ask("RPUSH", "{a}one", b"x" * 2 * MIB)
        _assert_disconnected(server, ("LMPOP", 2, "{a}none", "{b}list", "LEFT", "COUNT", 25))
        _assert_disconnected(server, ("ZMPOP", 2, "{a}none", "{b}scores", "MIN", "COUNT", 25))
        _assert_disconnected(server, ("LMOVE", "{a}one", "{b}list", "LEFT", "LEFT"))
        _assert_disconnected(server, ("XREADGROUP", "GROUP", "group", "reader", "STREAMS", "{a}log", "{b}log", ">", ">"))
        _assert_disconnected(
            server, ("BLMPOP", 0, 2, "{b}none", "{a}queue", "LEFT", "COUNT", 25), lambda: client.ask("RENAME", "{a}later", "{a}queue"))

    def state():
        with server.connect() as client:
            pending = [client.ask("XPENDING", key, "group")[0] for key in ("{a}log", "{b}log")]
            lengths = [client.ask("LLEN", key) for key in ("{a}one", "{b}list", "{a}queue")]
            return pending, lengths, client.ask("ZCARD", "{b}scores")

    assert state() == ([30, 30], [0, 6, 5], 5)
    server.stop()
    server.start()
    assert state() == ([30, 30], [0, 6, 5], 5)


def test_working_memory_does_not_grow_with_the_number_of_keys(start, cores):
    server = start([SMALL_PAGES], cores=cores)
    count = settings.by_tier(60, 300)
    with server.connect(timeout=120) as client:
        members = [b"%0200d" % number for number in range(2000)]
        singles = [f"seen:{number}" for number in range(1500)]
        sketches = [f"visitors:{number}" for number in range(1500)]
        client.pipeline([("SADD", "all", *members), ("SET", "weight:x", b"1" * 100_000), ("RPUSH", "names", *["x"] * 400)])
        client.pipeline([("SADD", key, member) for key, member in zip(singles, members, strict=False)])
        client.pipeline([("PFADD", key, "visitor") for key in sketches])
        for call, expected in [
            (("SDIFFSTORE", "out", "all", *singles), 500),
            (("ZDIFFSTORE", "out", 1501, "all", *singles), 500),
            (("SUNIONSTORE", "out", *["all"] * count), 2000),
            (("ZUNIONSTORE", "out", count, *["all"] * count), 2000),
            (("SINTERCARD", 5 * count, *["all"] * 5 * count), 2000),
            (("PFCOUNT", *sketches), 1),
            (("SORT", "names", "BY", "weight:*", "ALPHA", "LIMIT", 0, 1), [b"x"]),
        ]:
            growth = _watch_growth(server, client)
            assert client.ask(*call) == expected, call[0]
            assert growth() < 10 * MIB, call[0]


@pytest.mark.medium
def test_set_algebra_in_many_batches_equals_redis(node, redis):
    chance = random.Random(38)
    keys = ["a", "b", "c", "d", "missing"]
    sizes = {"a": 1500, "b": 1200, "c": 1400, "d": 3}
    filling = [
        ("ZADD", key, *[word for number in chance.sample(range(2000), size) for word in (chance.random(), b"%01500d" % number)])
        for key, size in sizes.items()]
    with node.connect(timeout=60) as ours, redis.connect() as theirs:
        for client in (ours, theirs):
            client.pipeline(filling)
        for sources in (keys[:3], keys[:4], keys, ["b", "a", "b"], ["a", *["d"] * 20], ["missing", "a"]):
            weights = ["WEIGHTS", *[chance.choice([0.1, 3, -7]) for _ in sources]] if len(set(sources)) == len(sources) else []
            for name, options in [
                ("ZUNION", [*weights, "WITHSCORES"]), ("ZINTER", [*weights, "WITHSCORES"]), ("ZINTER", ["AGGREGATE", "MAX", "WITHSCORES"]),
                ("ZDIFF", ["WITHSCORES"]), ("ZINTERCARD", []), ("ZINTERCARD", ["LIMIT", 100]),
            ]:
                call = (name, len(sources), *sources, *options)
                expected = theirs.command(*call)
                assert expected[:1] != b"-"
                is_equal = agree(call, ours.command(*call), expected, redis.binary)
                assert is_equal, call
