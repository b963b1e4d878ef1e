"""CLIENT TRACKING in broadcast mode, with so many listeners that the sends to them are paced."""

import contextlib

import pytest

from support import settings
from support.cluster import Cluster
from support.proxy import Proxy
from support.replication import ask, follow, wait_for_link, with_cores
from support.resp import encode, parse

LISTENERS = 24
PREFIXES = (b"", b"a", b"a:1", b"b")


@pytest.fixture
def stack():
    with contextlib.ExitStack() as stack:
        yield stack


def listen(stack, server, *options, redirects=False):
    """Returns the connection that gets the invalidations."""
    client = listener = stack.enter_context(server.connect(protocol=2 if redirects else 3))
    if redirects:
        listener = stack.enter_context(server.connect())
        options += ("REDIRECT", listener.ask("CLIENT", "ID"))
        listener.ask("SUBSCRIBE", "__redis__:invalidate")
    assert client.ask("CLIENT", "TRACKING", "ON", "BCAST", *options) == b"OK"
    return listener


def told_before_last_reply(connection, *commands):
    connection.send(b"".join(encode(*command) for command in commands))
    keys = set()
    for _ in commands:
        while (frame := connection.read()).startswith(b">"):
            keys.update(parse(frame)[1])
        assert not frame.startswith(b"-"), frame
    return keys


def check_idle_listeners(stack, written, heard):
    listeners = [
        (prefix, listen(stack, heard, "PREFIX", prefix, redirects=number % 3 == 0))
        for number, prefix in enumerate(PREFIXES * (LISTENERS // len(PREFIXES)))
    ]
    writer, keys = stack.enter_context(written.connect()), set()
    for number in range(settings.by_tier(200, 2000)):
        a, b = b"a:%d" % number, b"b:%d" % number
        forms = [
            [("SET", a, 1), ("RPUSH", b, 1)],
            [("MSET", a, 1, b, 1)],
            [("EVAL", "redis.call('incr', KEYS[1])", 1, a), ("MULTI",), ("SADD", b, 1), ("EXEC",)],
        ]
        if not isinstance(written, Proxy):
            forms.append([("EVAL", "redis.call('incr', ARGV[1]) redis.call('incr', ARGV[2])", 0, a, b)])
        writer.pipeline(forms[number % len(forms)])
        keys |= {a, b}
    for prefix, listener in listeners:
        expected, told = {key for key in keys if key.startswith(prefix)}, set()
        while len(told) < len(expected):
            told.update(parse(listener.read())[-1])
        assert told == expected


@pytest.mark.parametrize(
    "directives",
    [{}, {"coalesce-usecs": 0}, {"appendonly": "yes", "appendfsync": "always"}, {"maxmemory-clients": "1gb"}],
    ids=lambda directives: ",".join(directives),
)
def test_idle_listeners_hear_of_every_write(start, stack, directives):
    server = start(with_cores(3, **directives), cores=3)
    check_idle_listeners(stack, server, server)


def test_they_do_so_in_redis(redis, stack):
    check_idle_listeners(stack, redis, redis)


def test_they_do_so_on_a_replica(start, stack):
    primary, replica = start(), start(cores=2)
    follow(replica, primary)
    wait_for_link(replica)
    check_idle_listeners(stack, primary, replica)


def test_they_do_so_through_the_proxy(stack):
    cluster = stack.enter_context(Cluster())
    cluster.start(2)
    proxy = stack.enter_context(Proxy("--cluster", cluster.form(primaries=2).nodes[0]))
    check_idle_listeners(stack, proxy, proxy)


def test_they_hear_of_evicted_keys(start, stack):
    server, keys = start(cores=2), {b"key:%d" % number for number in range(20_000)}
    ask(server, "MSET", *(word for key in keys for word in (key, 1)))
    listeners = [listen(stack, server) for _ in range(8)]
    ask(server, "CONFIG", "SET", "maxmemory-policy", "allkeys-random", "maxmemory", 1)
    for listener in listeners:
        told = set()
        while len(told) < len(keys):
            told.update(parse(listener.read())[-1])
        assert told == keys


@pytest.mark.quick("2cores-GET b", "2cores-INCR a")
@pytest.mark.parametrize("next_command", [("GET", "a"), ("GET", "b"), ("INCR", "a"), ("INCR", "b"), ("PING",)], ids=" ".join)
def test_an_invalidation_precedes_the_next_reply(start, cores, stack, next_command):
    server = start(cores=cores)
    listeners = [listen(stack, server) for _ in range(LISTENERS)]
    for number in range(200):
        key = b"key:%d" % number
        told_before_last_reply(listeners[number % 5], ("SET", key, 1))
        assert key in told_before_last_reply(listeners[5 + number % 7], next_command)


def test_a_pipeline_hears_of_its_writes_before_its_read(start, stack):
    writes = [("SET", key, 1) for key in "abc"]
    assert told_before_last_reply(listen(stack, start(cores=1)), *writes, ("GET", "a")) == {b"a", b"b", b"c"}


def test_listeners_of_one_prefix_hear_only_what_their_users_may_read(start, stack, cores):
    server = start(cores=cores)
    patterns = {"one": b"a", "two": b"b"}
    for user, pattern in patterns.items():
        ask(server, "ACL", "SETUSER", user, "on", "nopass", "+@all", b"~" + pattern)
    listeners = [(user, listen(stack, server)) for user in list(patterns) * (LISTENERS // 2)]
    for user, listener in listeners:
        assert listener.ask("AUTH", user, "any") == b"OK"
    for pattern in (b"a", b"c", b"b"):
        patterns["one"] = pattern
        ask(server, "ACL", "SETUSER", "one", "resetkeys", b"~" + pattern)
        ask(server, "MSET", "a", 1, "b", 1, "c", 1)
        for user, listener in listeners:
            assert told_before_last_reply(listener, ("DBSIZE",), ("DBSIZE",)) == {patterns[user]}


@pytest.mark.parametrize("line", ["XSETID s 9-0", "XGROUP SETID s g 5-0", "XGROUP CREATE s h 0", "XGROUP CREATECONSUMER s g c"])
def test_a_change_to_a_group_invalidates_unlike_in_redis(start, redis, stack, line):
    for server, expected in ((start(), {b"s"}), (redis, set())):
        ask(server, "XGROUP", "CREATE", "s", "g", 0, "MKSTREAM")
        listener = listen(stack, server)
        ask(server, *line.split())
        assert told_before_last_reply(listener, ("DBSIZE",)) | told_before_last_reply(listener, ("DBSIZE",)) == expected
