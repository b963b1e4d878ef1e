"""A read of keys on several cores returns a state that existed, also beside writes of single keys.

The keys here only grow. So of two states that existed, one is at least the other in both keys; replies that cross prove a fault.
A faulty node shows that only while both cores run at once, so busy CPUs can hide it. They cannot fail a correct node.
"""

import contextlib
import itertools
import random

import pytest

from support import settings
from support.replication import follow
from support.resp import encode, parse, split
from support.slots import keys_on_each_core
from support.waiting import wait_for

TAGS = keys_on_each_core(2, 1)
# So many that some are on each core.
CLIENTS = 16
DEPTH = 20
ROUNDS = 5 if settings.SANITIZED else settings.by_tier(100, 1000)
END, END_REPLY = encode("ECHO", "end"), b"$3\r\nend\r\n"

# The commands that read two counters; the last reply holds both.
COUNTER_READS = {
    "MGET": lambda a, b: [("MGET", a, b)],
    "GETs in MULTI": lambda a, b: [("MULTI",), ("GET", a), ("GET", b), ("EXEC",)],
    "MGET in MULTI": lambda a, b: [("MULTI",), ("MGET", a, b), ("EXEC",)],
    "script": lambda a, b: [("EVAL_RO", "return {redis.call('GET', KEYS[1]), redis.call('GET', KEYS[2])}", 2, a, b)],
}
# The second key counts twice, so the sum tells which keys exist.
PRESENCE_READS = {
    "EXISTS": lambda a, b: [("EXISTS", a, b, b)],
    "TOUCH": lambda a, b: [("TOUCH", a, b, b)],
    "EXISTS in MULTI": lambda a, b: [("MULTI",), ("EXISTS", a, b, b), ("EXEC",)],
}


@pytest.fixture
def clients(start, cores):
    node = start({"connection-migration": "no"}, cores=cores)
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(node.connect()) for _ in range(CLIENTS)]


def encoded(steps):
    return b"".join(encode(*command) for step in steps for command in step) + END


def race(clients, pipelines):
    """Sends all pipelines before it reads any reply. Returns, for each client, the last reply of each of its DEPTH steps."""
    for client, pipeline in zip(clients, pipelines, strict=True):
        client.send(pipeline)
    found = []
    for client in clients:
        replies = split(client.read_until(END_REPLY))[:-1]
        length = len(replies) // DEPTH
        found.append([numbers(parse(reply)) for reply in replies[length - 1 :: length]])
    return found


def numbers(reply):
    return tuple(number for part in reply for number in numbers(part)) if isinstance(reply, list) else (int(reply),)


@pytest.mark.quick("2cores-MGET")
@pytest.mark.each_value_once("2cores-*")
@pytest.mark.parametrize("read", COUNTER_READS)
def test_no_two_reads_of_counters_contradict_each_other(clients, read):
    dice, states = random.Random(settings.seed()), set()
    assert clients[0].ask("MSET", TAGS[0], 0, TAGS[1], 0) == b"OK"
    pipelines = [encoded([[("INCR", key), *COUNTER_READS[read](*TAGS)]] * DEPTH) for key in TAGS]
    for _ in range(ROUNDS):
        states.update(*race(clients, dice.choices(pipelines, k=CLIENTS)))
    crossed = [(one, other) for one, other in itertools.pairwise(sorted(states)) if other[1] < one[1]]
    assert not crossed, f"{len(crossed)} of {len(states)} states contradict another"
    assert sum(max(states)) == ROUNDS * CLIENTS * DEPTH


@pytest.mark.quick("2cores-EXISTS")
@pytest.mark.parametrize("read", PRESENCE_READS)
def test_no_two_reads_disagree_on_which_key_came_first(clients, read):
    """Two clients each create one of two keys and then look for both. At least one of them must find both."""
    dice = random.Random(settings.seed())
    pipelines = []
    for couple, side in itertools.product(range(CLIENTS // 2), range(2)):
        pairs = [[b"{%s}%d:%d" % (tag, couple, step) for tag in TAGS] for step in range(DEPTH)]
        pipelines.append(encoded([("SET", keys[side], 1), *PRESENCE_READS[read](*keys)] for keys in pairs))
    for number in range(ROUNDS):
        assert clients[0].ask("FLUSHALL") == b"OK"
        found = race(dice.sample(clients, CLIENTS), pipelines)
        couples = zip(found[::2], found[1::2], strict=True)
        sums = {one + other for couple in couples for one, other in zip(*couple, strict=True)}
        assert sums <= {(1, 3), (3, 2), (3, 3)}, f"in round {number}"


@pytest.mark.parametrize("read", ["MGET", "EXISTS", "TOUCH"])
def test_a_key_that_a_read_expires_behind_swapdb_is_removed_from_that_database_on_a_replica(start, cores, read):
    directives = {"enable-debug-command": "yes", "repl-diskless-sync-delay": 0}
    primary = start(directives, cores=cores)
    replica = follow(start(directives, cores=1), primary)
    with primary.connect() as client:
        assert client.ask("DEBUG", "SET-ACTIVE-EXPIRE", 0) == b"OK"
        client.pipeline([*(("SET", key, "old", "PX", 1) for key in TAGS), ("SELECT", 1), ("MSET", TAGS[0], 1, TAGS[1], 1)])
        client.ask("SET", "clock", 1, "PX", 5)
        wait_for(lambda: client.ask("EXISTS", "clock") == 0, "no key expires")
        client.pipeline([("MULTI",), ("SWAPDB", 0, 1), (read, *TAGS), ("EXEC",)])
        assert client.ask("WAIT", 1, 0) == 1
    with replica.connect() as client:
        assert client.ask("MGET", *TAGS) == [b"1", b"1"]
