"""Seeded random commands of the families in families/: every reply equals redis-server's."""

import random

import pytest

from support import settings
from support.families import FAMILIES, contents, listed, random_command
from support.oracle import agree
from support.resp import parse, reply_end
from support.server import Server

UNORDERED, SHAPE = set(listed("unordered")), set(listed("shape"))
BATCH = 50


def shape(value):
    return [shape(item) for item in value] if isinstance(value, list) else type(value)


def comparable(command, reply):
    """A reply without what the protocol leaves open."""
    if command[0] not in UNORDERED | SHAPE or reply[:1] == b"-":
        return reply
    value = parse(reply)
    if command[0] in SHAPE:
        return reply[:1], shape(value)
    return reply[:1], sorted(value, key=repr) if isinstance(value, list) else value


def elements(array):
    """The raw replies in that of EXEC."""
    start = array.index(b"\n") + 1
    while start < len(array):
        end = reply_end(array, start)
        yield array[start:end]
        start = end


@pytest.fixture(scope="module")
def reference():
    # Redis looks at time-outs this many times a second.
    with Server(settings.ORACLE, directives={"hz": 500}) as server:
        yield server


@pytest.mark.parametrize("protocol", [2, 3])
def test_every_reply_is_the_same(node, reference, protocol):
    seed = settings.SEED or (random.SystemRandom().randrange(1 << 32) if settings.LONG else 10 * node.cores + protocol)
    print(f"seed {seed}")
    chance, templates = random.Random(seed), listed("random")
    with node.connect(protocol=protocol) as ours, reference.connect(protocol=protocol) as theirs:
        theirs.ask("FLUSHALL")
        for _ in range(settings.by_tier(10, 400) * len(FAMILIES)):
            commands = [random_command(templates, chance) for _ in range(BATCH)]
            if chance.random() < 0.2:
                ordered = [command for command in commands[:10] if command[0] not in UNORDERED | SHAPE]
                commands[:10] = [["MULTI"], *ordered, ["EXEC"]]
            for command, got, wanted in zip(commands, ours.pipeline(commands), theirs.pipeline(commands), strict=True):
                compared = [(command, got, wanted)]
                if command == ["EXEC"] and got[:1] == wanted[:1] == b"*":
                    compared = zip(ordered, elements(got), elements(wanted), strict=True)
                for words, one, other in compared:
                    assert comparable(words, one) == comparable(words, other) or agree(words, one, other), (words, one, other)
    with node.connect() as ours, reference.connect() as theirs:
        keys = sorted(theirs.ask("KEYS", "*"))
        assert keys and sorted(ours.ask("KEYS", "*")) == keys
        for key in keys:
            assert contents(ours, key) == contents(theirs, key), key
