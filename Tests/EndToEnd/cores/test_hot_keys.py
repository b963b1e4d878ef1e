"""HOTKEYS and the announcements of hot keys."""

import itertools
import time

from support import settings
from support.resp import parse
from support.waiting import wait_for

CHANNEL = b"__coronet__:hotkeys"


def skewed(client, numbers):
    """Half of the requests are for one key, and a fifth of those are writes."""
    cold = [("GET", f"cold{next(numbers) % 500}") for _ in range(50)]
    client.pipeline([("GET", "hot key")] * 40 + [("SET", "hot key", 1)] * 10 + cold)


def test_a_hot_key_is_listed_and_announced_until_it_cools(start, cores):
    server = start({"hotkeys-min-rate": 50}, cores=cores)
    numbers = itertools.count()
    with server.connect() as client, server.connect() as listener, server.connect() as pattern, server.connect() as narrow:
        client.ask("ACL", "SETUSER", "narrow", "on", "nopass", "+@all", "&*", "~cold*")
        assert narrow.pipeline([("AUTH", "narrow", "any"), ("SUBSCRIBE", CHANNEL)])[0] == b"+OK\r\n"
        assert client.ask("HOTKEYS") == []
        listener.ask("SUBSCRIBE", CHANNEL)
        pattern.ask("PSUBSCRIBE", "*")
        client.ask("SELECT", 3)
        began = time.monotonic()

        def hottest():
            skewed(client, numbers)
            return [row for row in client.ask("HOTKEYS", "COUNT", 3) if row[4]]

        (key, database, rate, writes, _), *others = wait_for(hottest, "no key is hot", every=0)
        assert (key, database, others) == (b"hot key", 3, []) and 0 < writes < rate / 2
        if settings.TIMED:
            assert time.monotonic() - began < 2
        _, channel, payload = parse(listener.read())
        database, rate, _, key = payload.split(b" ", 3)
        assert (channel, database, key) == (CHANNEL, b"3", b"hot key") and int(rate) >= 50
        assert pattern.ask("PING") == [b"pong", b""]
        assert narrow.ask("PING") == [b"pong", b""]
        narrow.ask("UNSUBSCRIBE")
        assert b"hot key" not in narrow.command("HOTKEYS")
        wait_for(lambda: client.ask("HOTKEYS") == [], "the key stays hot")


def test_sampling_can_be_switched_and_bad_arguments_are_refused(start):
    with start({"hotkeys-sampling": "no", "maxmemory-policy": "allkeys-lru"}).connect() as client:
        for line in ["HOTKEYS 3", "HOTKEYS COUNT 0", "HOTKEYS COUNT x", "HOTKEYS COUNT 1001", "HOTKEYS TOP 1"]:
            assert client.line(line).startswith(b"-ERR")
        client.ask("CONFIG", "SET", "hotkeys-sampling", "yes")
        rows = wait_for(lambda: client.ask("MGET", "k", "k" * 600) and client.ask("HOTKEYS"), "nothing is sampled")
        assert [(row[0], row[4]) for row in rows] == [(b"k", 0)]
        client.ask("CONFIG", "SET", "hotkeys-sampling", "no")
        assert client.ask("HOTKEYS") == []
