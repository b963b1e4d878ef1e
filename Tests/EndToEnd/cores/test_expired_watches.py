"""WATCH of a key that has expired, but is still in memory, ends as in Redis."""

import random

import pytest

from support import settings
from support.replication import with_cores
from support.waiting import wait_for

COMMANDS = [
    "RENAME {source} {key}",
    "RENAMENX {source} {key}",
    "COPY {source} {key} REPLACE",
    "BITOP NOT {key} {source}",
    "MSET {key} v {source} v",
    "SET {key} v XX",
    "APPEND {key} v",
    "PERSIST {key}",
    "GET {key}",
]


def outcome(server, key, source, size, command):
    """The reply of EXEC, and how many keys have expired so far."""
    with server.connect() as watcher, server.connect() as writer:
        assert writer.command("DEBUG", "SET-ACTIVE-EXPIRE", 0) == b"+OK\r\n"
        writer.pipeline([("SET", source, "v"), ("SET", key, bytes(size), "PX", 1)])
        writer.ask("SET", "timer", "v", "PX", 5)
        wait_for(lambda: writer.ask("EXISTS", "timer") == 0)
        watcher.ask("WATCH", key)
        writer.pipeline([command.format(key=key, source=source).split(), ("DEL", key)])
        return watcher.pipeline([("MULTI",), ("PING",), ("EXEC",)])[-1], server.info()["expired_keys"]


@pytest.mark.parametrize("count", [1, 8])
def test_a_write_is_noticed_although_the_key_is_gone_again(start, count):
    node, redis = start(with_cores(count)), start(binary=settings.REDIS)
    dice = random.Random(settings.seed())
    for command in COMMANDS * 4:
        case = (f"{{{dice.randrange(3)}}}key", f"{{{dice.randrange(3)}}}source", dice.choice([0, 10, 2_000_000]), command)
        assert outcome(node, *case) == outcome(redis, *case), case
