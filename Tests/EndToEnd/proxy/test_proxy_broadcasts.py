"""Pub/sub through the proxy as a WebSocket server uses it: many channels on one connection, and pipelines of messages."""

import contextlib
import random

import pytest

from support import settings
from support.cluster import Cluster
from support.proxy import Proxy
from support.resp import encode, parse
from support.waiting import wait_for


@pytest.fixture(scope="module")
def nodes():
    with Cluster() as cluster:
        cluster.start(2, {"notify-keyspace-events": "KESTIVh", "busy-reply-threshold": 1})
        yield cluster.form(primaries=2).nodes


@pytest.fixture
def proxy(nodes):
    with Proxy("--cluster", nodes[0]) as proxy:
        yield proxy


def test_messages_travel_together_and_in_order(proxy, nodes):
    def reads():
        return sum(int(node.info("stats")["total_reads_processed"]) for node in nodes)

    chance = random.Random(1)
    texts = [b"%d" % number + bytes(chance.choices([0, 600_000], [500, 1])[0]) for number in range(2000)]
    with proxy.connect() as subscriber, proxy.connect() as publisher:
        subscriber.ask("SUBSCRIBE", "news")
        before = reads()
        assert publisher.pipeline([("PUBLISH", "news", text) for text in texts]) == [b":1\r\n"] * len(texts)
        assert reads() - before < len(texts) / 4
        assert [parse(subscriber.read())[2] for _ in texts] == texts


def test_no_message_overtakes_a_write(proxy, nodes):
    key = next(nodes[1].keys())
    with proxy.connect() as subscriber, proxy.connect() as publisher:
        subscriber.ask("SUBSCRIBE", "news")
        nodes[1].run("CLIENT", "PAUSE", 600_000, "WRITE")
        publisher.send(encode("PUBLISH", "news", "before") + encode("SET", key, 1) + encode("PUBLISH", "news", "after") * 2)
        assert parse(subscriber.read())[2] == b"before"
        assert proxy.ask("PUBLISH", "news", "other") == 1
        nodes[1].run("CLIENT", "UNPAUSE")
        assert [parse(subscriber.read())[2] for _ in range(3)] == [b"other", b"after", b"after"]


def test_a_pipeline_passes_a_busy_shard_in_order(proxy, nodes):
    with proxy.connect() as publisher, nodes[0].connect() as script, nodes[1].connect() as subscriber:
        subscriber.ask("SUBSCRIBE", "news")
        script.send(encode("EVAL", "while true do end", 0))
        try:
            wait_for(lambda: str(nodes[0].ask("PUBLISH", "probe", "")).startswith("BUSY"))
            assert publisher.pipeline([("PUBLISH", "news", number) for number in range(300)]) == [b":1\r\n"] * 300
            assert [int(parse(subscriber.read())[2]) for _ in range(300)] == list(range(300))
        finally:
            nodes[0].ask("SCRIPT", "KILL")
            script.read()


@pytest.mark.medium
@pytest.mark.parametrize("names_them", [False, True])
def test_very_many_channels(proxy, nodes, names_them):
    channels = [f"user:{number}" for number in range(settings.by_tier(20_000, 1_000_000))]
    with proxy.connect(timeout=120) as server:
        for first in range(0, len(channels), 10_000):
            server.send(encode("SUBSCRIBE", *channels[first:first + 10_000]))
            assert parse(server.read_many(10_000)[-1])[2] == first + 10_000
        assert proxy.ask("PUBLISH", channels[-1], "hello") == 1
        assert parse(server.read())[2] == b"hello"
        server.send(encode("UNSUBSCRIBE", *channels * names_them))
        confirmations = [parse(reply) for reply in server.read_many(len(channels))]
        assert [left for _, _, left in confirmations] == list(range(len(channels)))[::-1]
        assert sorted(name.decode() for _, name, _ in confirmations) == sorted(channels)
        assert server.ask("PING") == b"PONG" and nodes[0].run("PUBSUB", "CHANNELS", "user:*") == []


def test_the_bytes_of_subscriptions_are_bounded(nodes):
    names = [b"%d" % number * 300_000 for number in range(4)]
    with Proxy("--cluster", nodes[0], "--client-buffer-mb", 1) as proxy, proxy.connect() as client:
        assert [client.ask("SUBSCRIBE", name)[2] for name in names[:3]] == [1, 2, 3]
        assert "--client-buffer-mb" in client.ask("SUBSCRIBE", names[3])
        commands = (("SUBSCRIBE", names[0]), ("UNSUBSCRIBE", names[0]), ("SUBSCRIBE", names[3]))
        assert [client.ask(*command)[2] for command in commands] == [3, 2, 3]


def test_each_kind_of_notification_comes_from_every_primary(proxy, nodes):
    def heard(listeners):
        return sorted(parse(listener.read())[2:] for listener in listeners for _ in range(len(keys) * 6 // len(listeners)))

    keys = [next(node.keys("hash")) for node in nodes]
    with contextlib.ExitStack() as stack:
        direct = [stack.enter_context(node.connect()) for node in nodes]
        proxied = stack.enter_context(proxy.connect(timeout=20))
        for listener in (*direct, proxied):
            listener.pipeline([("PSUBSCRIBE", "__key*"), ("PSUBSCRIBE", "__subkey*")])
        for key in keys:
            assert proxy.ask("HSET", key, "field", 1) == 1
        assert heard([proxied]) == heard(direct)


def test_subscriptions_beyond_the_total_are_refused_and_nobody_is_disconnected(nodes):
    with contextlib.ExitStack() as stack:
        proxy = stack.enter_context(Proxy("--cluster", nodes[0], "--client-buffer-mb", 1, "--total-buffer-mb", 2))
        clients = [stack.enter_context(proxy.connect()) for _ in range(4)]
        replies = [client.ask("SUBSCRIBE", "c" * 600_000) for client in clients]
        assert [reply[0] for reply in replies[:3]] == [b"subscribe"] * 3 and "--total-buffer-mb" in replies[3]
        assert [client.ask("PING")[0] for client in clients[:3]] == [b"pong"] * 3
        clients[0].ask("UNSUBSCRIBE")
        assert clients[3].ask("SUBSCRIBE", "c" * 600_000)[0] == b"subscribe"
