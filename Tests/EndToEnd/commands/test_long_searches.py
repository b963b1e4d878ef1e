"""A command that has much to pass over takes several steps, and answers as if it had taken one."""

import collections
import random
import socket

import pytest

from support import peers, settings
from support.proxy import Proxy
from support.replication import advance_clocks, ask, follow, with_cores
from support.resp import encode, parse
from support.routing import Client

HOUR = 3_600_000
WAYS = {
    "alone": lambda words: [words],
    "transaction": lambda words: [("MULTI",), words, ("EXEC",)],
    "script": lambda words: [("EVAL", "return {redis.call(unpack(ARGV))}", 0, *words)],
}


def send(connection, way, *words):
    reply = parse(connection.pipeline(WAYS[way](words))[-1])
    return reply if way == "alone" else reply[0]


def pile_up(chance, key):
    """Thousands of pending entries, of which a few are idle, each for a number of hours of its own, and many are deleted."""
    count = chance.randint(2000, 6000)
    idle = chance.sample(range(1, count + 1), chance.choice([0, 3, 40]))
    return [
        ("DEL", key), *(("XADD", key, number, "f", "v") for number in range(1, count + 1)), ("XGROUP", "CREATE", key, "g", 0),
        ("XREADGROUP", "GROUP", "g", "slow", "STREAMS", key, ">"),
        ("XCLAIM", key, "g", "gone", 0, *range(1, chance.choice([2, count // 2])), "IDLE", 100 * HOUR, "JUSTID"),
        ("XTRIM", key, "MINID", count // 2),
        *(("XCLAIM", key, "g", "crashed", 0, number, "IDLE", (2 + place) * HOUR, "JUSTID") for place, number in enumerate(idle))]


@pytest.mark.quick("1_1-alone-options0")
@pytest.mark.parametrize(("way", "options"), [
    ("alone", ()), ("alone", ("BLOCK", 1)), ("transaction", ()), ("transaction", ("BLOCK", 1)), ("script", ())])
@pytest.mark.parametrize("keys", [["{a}s"], ["{b}s"], ["{a}s", "{b}s"]], ids=len)
def test_a_claim_finds_the_longest_idle_entries_as_in_redis(start, keys, way, options):
    seen = []
    for server in start(cores=2), start(binary=peers.redis8()):
        chance, replies = random.Random(settings.seed()), []
        with server.connect(timeout=60) as connection:
            for _ in range(settings.by_tier(2, 10)):
                for key in keys:
                    connection.pipeline(pile_up(chance, key))
                for _ in range(3):
                    words = "XREADGROUP", "GROUP", "g", "rescuer", "COUNT", 25, *options, "CLAIM", HOUR, "STREAMS", *keys, *">" * len(keys)
                    replies.append([(name, [entry[0] for entry in entries]) for name, entries in send(connection, way, *words) or []])
        seen.append(replies)
    assert seen[0] == seen[1]


@pytest.mark.parametrize("key", ["{a}s", "{b}s"])
def test_a_claim_is_answered_after_its_client_has_closed_its_side(start, key):
    with start(cores=2).connect(timeout=60) as connection:
        connection.pipeline(pile_up(random.Random(1), key))
        connection.send(encode("XREADGROUP", "GROUP", "g", "c", "CLAIM", 1000 * HOUR, "STREAMS", key, ">") + encode("SET", "k", 1))
        connection.socket.shutdown(socket.SHUT_WR)
        assert connection.read_until(b"+OK\r\n") == b"*-1\r\n+OK\r\n"


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("count", [1, 2, 8])
@pytest.mark.parametrize("live", [0, 1, 20])
def test_randomkey_finds_a_key_among_expired_ones(start, live, count, way):
    primary = start(with_cores(count))
    replica = follow(start(with_cores(count)), primary)
    names = {b"task:%d" % number for number in range(live)}
    with Client(primary) as client:
        client.run_all([("DEBUG", "SET-ACTIVE-EXPIRE", 0), *(("SET", name, 1) for name in names)])
        client.run_all([*(("SET", f"page:{number}", 1, "PX", HOUR) for number in range(20_000)), ("WAIT", 1, 0)])
    advance_clocks(2 * HOUR, primary, replica)
    for server in replica, primary:
        with server.connect() as connection:
            drawn = {send(connection, way, "RANDOMKEY") for _ in range(10)}
        # A replica of Redis answers so too, since it must keep them.
        assert {key[:5] for key in drawn} == {b"page:"} if server is replica and not live else drawn <= (names or {None})


def assert_fair(connection):
    names = [f"{{jobs}}:{number}" for number in range(900)] + [f"session:{number}" for number in range(100)]
    connection.pipeline([("SET", name, 1) for name in names])
    drawn = collections.Counter(parse(reply)[:1] for reply in connection.pipeline([("RANDOMKEY",)] * 3000))
    # Eight standard deviations.
    assert abs(drawn[b"{"] - 2700) < 130 and set(drawn) == {b"{", b"s"}


@pytest.mark.parametrize("count", [2, 8])
def test_randomkey_weighs_the_cores_by_their_keys(start, count):
    with start(with_cores(count)).connect() as connection:
        assert_fair(connection)


@pytest.mark.medium
def test_the_proxy_weighs_the_primaries_by_their_keys(cluster):
    cluster.start(3)
    node = cluster.form(primaries=3).nodes[0]
    with Proxy("--cluster", node.endpoint) as proxy, proxy.connect(timeout=60) as connection:
        assert connection.ask("RANDOMKEY") is None
        assert_fair(connection)


def test_a_transaction_commits_however_many_missing_keys_are_watched(start):
    node = start(cores=1)
    with node.connect() as first, node.connect() as second:
        assert first.ask("WATCH", "lock") == b"OK"
        assert second.ask("WATCH", *range(70_000)) == b"OK"
        for connection, key in (first, "lock"), (second, "other"):
            assert connection.pipeline([("MULTI",), ("SET", key, 1), ("EXEC",)])[-1] == b"*1\r\n+OK\r\n"
    assert ask(node, "DBSIZE") == 2
