"""Publish/subscribe: the same bytes as redis-server, and delivery across cores, replicas and a cluster."""

import contextlib
import random

import pytest
import redis as redis_py

from support import settings
from support.replication import ask, follow, under_load, with_cores
from support.resp import encode, parse, words
from support.waiting import wait_for


def until_pong(connection, *lines):
    """All that arrives up to the reply to a closing PING."""
    connection.send(b"".join(encode(*words(line)) for line in lines) + encode("PING", "the end"))
    replies = [connection.read()]
    while b"the end" not in replies[-1]:
        replies.append(connection.read())
    return replies


@pytest.fixture
def subscribe():
    with contextlib.ExitStack() as stack:

        def begin(server, *command, **options):
            connection = stack.enter_context(server.connect(**options))
            assert connection.ask(*command)[0] == command[0].lower().encode()
            return connection

        yield begin


@pytest.mark.parametrize("protocol", [2, 3])
def test_replies_equal_those_of_redis(node, redis, protocol):
    def conversation(server):
        with server.connect(protocol=protocol) as listener, server.connect(protocol=protocol) as other:
            return [
                until_pong(listener, "UNSUBSCRIBE", "SUBSCRIBE a b a", "PSUBSCRIBE a*", "SSUBSCRIBE a", "GET k", "GET", "PING"),
                until_pong(other, "PUBLISH a 1", "PUBLISH ab 2", "SPUBLISH a 3", "PUBLISH none 4", "PUBSUB NUMSUB a b c", "PUBSUB NUMPAT",
                           "PUBSUB CHANNELS b*", "PUBSUB SHARDCHANNELS", "PUBSUB SHARDNUMSUB a b", "PUBSUB NUMSUB",
                           "MULTI", "SET k v", 'PUBLISH b ""', "EXEC"),
                [server.info()[name] for name in ("pubsub_channels", "pubsub_patterns", "pubsubshard_channels")],
                b"flags=P db=0 sub=2 psub=1 ssub=1" in other.ask("CLIENT", "LIST", "TYPE", "pubsub"),
                until_pong(listener, "UNSUBSCRIBE a c", "PUNSUBSCRIBE", "SUNSUBSCRIBE", "SUNSUBSCRIBE", "UNSUBSCRIBE", "GET k",
                           "SUBSCRIBE a", "RESET", "PUBLISH a 5"),
            ]

    assert conversation(node) == conversation(redis)


def test_each_publishers_order_holds_on_all_cores(start, subscribe):
    node = start(with_cores(3))
    listeners = [subscribe(node, "SUBSCRIBE", "news") for _ in range(9)]
    with node.connect() as first, node.connect() as second:
        for name, publisher in [("a", first), ("b", second)]:
            publisher.send(b"".join(encode("PUBLISH", "news", f"{name}{n}") for n in range(200)))
        assert first.read_many(200) == second.read_many(200) == [b":9\r\n"] * 200
    for listener in listeners:
        payloads = [parse(reply)[2].decode() for reply in listener.read_many(400)]
        assert sorted(payloads, key=lambda text: text[0]) == [f"{name}{n}" for name in "ab" for n in range(200)]
        listener.close()
    wait_for(lambda: ask(node, "PUBSUB", "CHANNELS") == [])


def test_no_message_follows_unsubscribe_or_splits_exec(start):
    node = start(cores=2)
    with under_load(node, lambda _: [("PUBLISH", "news", "x")] * 5, clients=3), node.connect(protocol=3) as connection:
        for _ in range(30):
            replies = until_pong(connection, "SUBSCRIBE news", "MULTI", "MSET a 1 b 2", "PUBLISH news own", "GET a", "EXEC", "UNSUBSCRIBE")
            assert b"*3\r\n+OK\r\n:1\r\n$1\r\n1\r\n" in replies
            assert [b"message", b"news", b"own"] in map(parse, replies)
            assert parse(replies[0])[0] == b"subscribe" and parse(replies[-2])[0] == b"unsubscribe"


def test_a_slow_subscriber_is_disconnected(start, cores, subscribe):
    node = start({"client-output-buffer-limit": ["pubsub", "1mb", 0, 0]}, cores=cores)
    subscribe(node, "SUBSCRIBE", "news", receive_buffer=4096)
    with node.connect() as publisher:
        counts = [publisher.ask("PUBLISH", "news", b"x" * 100_000) for _ in range(200)]
    assert (counts[0], counts[-1]) == (1, 0)


def test_a_message_reaches_replicas_after_the_write_before_it(start, subscribe):
    primary = start(cores=2)
    replica = follow(start(cores=2), primary)
    listener, theirs = (subscribe(server, "SUBSCRIBE", "changed") for server in (replica, follow(start(binary=settings.REDIS), replica)))
    with primary.connect() as writer:
        for n in range(20):
            commands = [("SET", f"key{n}", n), ("PUBLISH", "changed", f"key{n}")]
            writer.pipeline(commands if n % 2 else [("MULTI",), *commands, ("EXEC",)])
            message = listener.read()
            assert ask(replica, "GET", parse(message)[2]) == b"%d" % n
            assert theirs.read() == message


def test_messages_cross_a_mixed_cluster(cluster, subscribe):
    nodes = [cluster.add(cores=2), cluster.add(), cluster.add(binary=settings.REDIS), cluster.add()]
    cluster.form(primaries=3)
    listeners = [subscribe(node, "SUBSCRIBE", "news") for node in nodes]
    for node in nodes:
        assert node.ask("PUBLISH", "news", node.port) == 1
        assert [int(parse(listener.read())[2]) for listener in listeners] == [node.port] * 4
    owner, other, _, replica = nodes
    channel = next(owner.keys())
    assert other.ask("SSUBSCRIBE", channel).startswith("MOVED") and other.ask("SPUBLISH", channel, 1).startswith("MOVED")
    sharded = [subscribe(node, "SSUBSCRIBE", channel) for node in (owner, replica)]
    assert owner.ask("SPUBLISH", channel, "x") == 1
    assert [parse(listener.read())[0] for listener in sharded] == [b"smessage"] * 2
    slot = owner.ask("CLUSTER", "KEYSLOT", channel)
    other.run("CLUSTER", "SETSLOT", slot, "IMPORTING", owner.ask("CLUSTER", "MYID"))
    other.run("CLUSTER", "SETSLOT", slot, "NODE", other.ask("CLUSTER", "MYID"))
    assert [parse(listener.read())[0] for listener in sharded] == [b"sunsubscribe"] * 2


WRITES = """
    SET a 1 | SET a 2 EX 100 | SET a 3 KEEPTTL | SET a 4 NX | SETEX b 100 1 | SETNX c 1 | GETSET c 2 | INCR c | DECRBY d 2 | APPEND d 1
    | INCRBYFLOAT c 0.5 | SETRANGE d 0 x | SETBIT e 7 1 | BITFIELD e SET u8 0 9 | EXPIRE c 100 | PERSIST c | PERSIST c | GETEX c EX 100
    | GETEX c PERSIST | GETEX c | GETDEL c | EXPIRE d -1 | MSET a 1 b 2 c 3 | MSETNX f 1 g 2 h 3 | RENAME a z | RENAME b y | RENAME c x
    | COPY f i | COPY f f DB 1 | MOVE g 2 | BITOP OR j f h | BITOP OR j no | DEL f h no | UNLINK x | GET no | MGET no z | INCR e
"""


def test_keyspace_notifications_equal_those_of_redis(start, cores, subscribe):
    ours, theirs = (start({"notify-keyspace-events": "KEAmn"}, **options) for options in ({"cores": cores}, {"binary": settings.REDIS}))
    our_listener, their_listener = (subscribe(server, "PSUBSCRIBE", "__key*") for server in (ours, theirs))
    for line in WRITES.split("|"):
        assert ask(ours, *line.split()) == ask(theirs, *line.split())
        expected = until_pong(their_listener)[:-1]
        assert sorted(our_listener.read_many(len(expected))) == sorted(expected), line


def test_redis_py_hears_of_expired_and_evicted_keys(start, cores):
    node = start({"maxmemory": "8mb", "maxmemory-policy": "allkeys-lru"}, cores=cores)
    with redis_py.Redis(port=node.port) as client, client.pubsub() as listener:
        client.config_set("notify-keyspace-events", "Exe")
        listener.psubscribe("__keyevent@0__:*")
        assert listener.get_message(timeout=20)["type"] == "psubscribe"
        client.set("short", 1, px=1)
        message = listener.get_message(timeout=20)
        assert (message["channel"], message["data"]) == (b"__keyevent@0__:expired", b"short")
        for n in range(120):
            client.set(n, b"x" * 100_000)
        message = listener.get_message(timeout=20)
        assert message["channel"] == b"__keyevent@0__:evicted" and not client.exists(message["data"])


def test_a_pipelines_messages_keep_their_order_on_a_primary_and_its_replica(start):
    primary = start(with_cores(8, **{"repl-diskless-sync-delay": 0}))
    replica = follow(start(with_cores(3)), primary)
    script = "redis.call('SET', KEYS[1], 1) redis.call('PUBLISH', 'news', ARGV[1])"
    forms = [
        lambda n: [("SET", n, 1), ("PUBLISH", "news", n)], lambda n: [("EVAL", script, 1, n, n)],
        lambda n: [("MULTI",), ("MSET", n, 1, -n, 1), ("PUBLISH", "news", n), ("EXEC",)], lambda n: [("FLUSHDB",), ("PUBLISH", "news", n)],
    ]
    chosen = random.Random(1).choices(forms, weights=(10, 5, 2, 1), k=2000)
    with contextlib.ExitStack() as stack:
        subscribers = [stack.enter_context(node.connect(timeout=60)) for node in (primary, replica) for _ in range(4)]
        for subscriber in subscribers:
            subscriber.ask("SUBSCRIBE", "news")
        for first in range(0, len(chosen), 40):
            with primary.connect(timeout=60) as publisher:
                publisher.pipeline([command for n in range(first, first + 40) for command in chosen[n](n)])
            for subscriber in subscribers:
                assert [int(subscriber.read().split()[-1]) for _ in range(40)] == list(range(first, first + 40))
