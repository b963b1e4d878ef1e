"""A hash in which many fields have expired and are still stored: what one command removes, and what it answers."""

import random

import pytest

from support.replication import advance_clocks, ask, assert_copies, follow
from support.resp import parse
from support.waiting import wait_for

HOUR = 3_600_000
REMOVED_BY_USE = 32


def pile_up(server, key, expired, live):
    """Their TTL is an hour, which the caller lets pass."""
    names = [f"f{number}" + "x" * (number % 2 * 50) for number in range(expired + live)]
    with server.connect() as connection:
        connection.pipeline([
            ("DEBUG", "SET-ACTIVE-EXPIRE", 0), ("HSET", key, *(word for name in names for word in (name, 1))),
            ("HPEXPIRE", key, HOUR, "FIELDS", expired, *names[:expired]),
        ])
    return names


def removed(server):
    return int(server.info("stats")["expired_subkeys"])


def commands(chance, names):
    a, b = chance.choice(names), chance.choice(names)
    return [
        ("HGET", "h", a), ("HMGET", "h", a, b), ("HEXISTS", "h", a), ("HSTRLEN", "h", a), ("HLEN", "h"), ("HSET", "h", a, 5),
        ("HSETNX", "h", a, 6), ("HDEL", "h", a, b), ("HINCRBY", "h", a, 2), ("HINCRBYFLOAT", "h", a, 2),
        ("HPEXPIRETIME", "h", "FIELDS", 1, a), ("HPEXPIREAT", "h", 1 << 45, "FIELDS", 2, a, b), ("HGETDEL", "h", "FIELDS", 1, a),
        ("HGETEX", "h", "PERSIST", "FIELDS", 1, a), ("HSETEX", "h", "FNX", "FIELDS", 1, a, 3),
        ("HSETEX", "h", "KEEPTTL", "FIELDS", 1, a, 4), ("HPERSIST", "h", "FIELDS", 2, a, b),
    ]


def test_a_command_removes_a_few_beside_those_that_it_names(start):
    node = start(cores=1)
    names = pile_up(node, "h", 5000, 10)
    advance_clocks(2 * HOUR, node)
    for command in [*commands(random.Random(1), names), ("HSCAN", "h", 0), ("EXISTS", "h")]:
        before = removed(node)
        ask(node, *command)
        assert removed(node) - before <= REMOVED_BY_USE + 2 * len(command), command


def test_a_read_by_name_changes_nothing(start):
    node = start(cores=1)
    names = pile_up(node, "h", 500, 1)
    advance_clocks(2 * HOUR, node)
    with node.connect() as connection:
        replies = connection.pipeline([("WATCH", "h"), ("HMGET", "h", names[0], names[-1]), ("MULTI",), ("EXEC",)])
    assert [parse(reply) for reply in replies] == [b"OK", [None, b"1"], b"OK", []]


@pytest.mark.parametrize("command", ["HKEYS", "HRANDFIELD"])
def test_a_read_that_steps_over_them_removes_a_share(start, command):
    node = start(cores=1)
    pile_up(node, "h", 6400, 2)
    advance_clocks(2 * HOUR, node)
    ask(node, command, "h")
    assert removed(node) == 6400 // 32


def test_writers_do_not_outrun_the_removal(start):
    node = start(cores=1)
    ask(node, "DEBUG", "SET-ACTIVE-EXPIRE", 0)
    for batch in range(10):
        ask(node, "HSETEX", "h", "PX", HOUR, "FIELDS", 500, *(word for field in range(500) for word in (f"{batch}:{field}", 1)))
        assert removed(node) == 500 * batch
        advance_clocks(2 * HOUR, node)


@pytest.mark.quick("3")
@pytest.mark.parametrize("live", [0, 3, 2000])
def test_the_answers_are_those_of_a_hash_without_them(start, folder, live):
    primary, model = start({"appendonly": "yes", "dir": folder}, cores=2), start(cores=1)
    replica = follow(start(cores=1), primary)
    names = pile_up(primary, "h", 12_000, live)
    if live:
        ask(model, "HSET", "h", *(word for name in names[12_000:] for word in (name, 1)))
    advance_clocks(2 * HOUR, primary, replica)
    chance = random.Random(live)
    some = names[11_980:12_020]
    with primary.connect() as ours, model.connect() as theirs:
        for step in range(200):
            if step % 50 == 0:
                held = sorted(theirs.ask("HKEYS", "h"))
                assert sorted(ours.ask("HKEYS", "h")) == sorted(ours.ask("HRANDFIELD", "h", 20_000)) == held
                assert sorted(ours.ask("HSCAN", "h", 0, "COUNT", 100_000, "NOVALUES")[1]) == held
                picked = ours.ask("HRANDFIELD", "h", -9)
                assert len(picked) == (9 if held else 0) and set(picked) <= set(held)
            command = chance.choice(commands(chance, some))
            assert parse(ours.command(*command)) == parse(theirs.command(*command)), command
    assert removed(primary) < 12_000
    expected = sorted(ask(model, "HGETALL", "h"))
    assert_copies(primary, replica)
    assert sorted(ask(replica, "HGETALL", "h")) == expected
    ask(primary, "DEBUG", "SET-ACTIVE-EXPIRE", 1)
    wait_for(lambda: removed(primary) == 12_000, "the background leaves expired fields")
    primary.stop()
    assert sorted(ask(start({"appendonly": "yes", "dir": folder}, cores=1), "HGETALL", "h")) == expected
