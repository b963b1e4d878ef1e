"""Lists, sets and sorted sets: what the comparison with redis-server in test_family_replies.py cannot see."""

import random
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import settings
from support.commands import BLOCKING, COLLECTIONS
from support.oracle import agree
from support.replication import ask


@pytest.mark.parametrize("size", [8, 600])
def test_random_members_are_members_and_all_get_drawn(node1, size):
    members = {b"m%d" % number for number in range(size)}
    with node1.connect() as client:
        client.ask("SADD", "s", *members)
        client.ask("ZADD", "z", *(word for member in members for word in (member[1:], member)))
        for name, key in [("SRANDMEMBER", "s"), ("ZRANDMEMBER", "z")]:
            assert set(client.ask(name, key, -30 * size)) == members
            some = client.ask(name, key, size - 2)
            assert len(set(some)) == size - 2 and set(some) <= members
            assert len({client.ask(name, key) for _ in range(50)}) > 3
            assert "out of range" in client.ask(name, key, -(1 << 62))
        pairs = client.ask("ZRANDMEMBER", "z", 5, "WITHSCORES")
        assert [member[1:] for member in pairs[::2]] == pairs[1::2]
        popped = [client.ask("SPOP", "s"), *client.ask("SPOP", "s", size // 2), *client.ask("SPOP", "s", size)]
        assert sorted(popped) == sorted(members) and client.ask("EXISTS", "s") == 0


@pytest.mark.parametrize("scan, add, step", [("SSCAN", ["SADD", "k"], 1), ("ZSCAN", ["ZADD", "k", 1], 2)])
def test_a_scan_finds_what_stays_while_the_key_grows(node1, scan, add, step):
    with node1.connect() as client:
        client.pipeline([(*add, f"old{number}") for number in range(1000)])
        cursor, found, added = b"0", set(), 0
        while True:
            cursor, items = client.ask(scan, "k", cursor, "MATCH", "old*", "COUNT", 50)
            found.update(items[::step])
            client.pipeline([(*add, f"new{added + number}") for number in range(10)])
            added += 10
            if cursor == b"0":
                break
    assert found == {b"old%d" % number for number in range(1000)}


def test_sort_reads_hash_fields_of_every_core(node):
    with node.connect() as client:
        for number in range(20):
            client.pipeline([("SADD", "users", number), ("HSET", f"user:{number}", "age", 90 - number, "name", f"n{number}")])
        command = ("SORT", "users", "BY", "user:*->age", "LIMIT", 1, 2, "GET", "#", "GET", "user:*->name", "GET", "user:*->none")
        assert client.ask(*command) == [b"18", b"n18", None, b"17", b"n17", None]
        assert client.pipeline([("MULTI",), command, ("EXEC",)])[-1] == b"*1\r\n" + client.command(*command)


def test_moves_between_cores_are_atomic(shared):
    node = shared.get(cores=2)
    with node.connect() as client:
        client.pipeline([("FLUSHALL",), ("RPUSH", "{a}l", *range(10)), ("SADD", "{a}s", *range(10))])

    def move(source, target):
        with node.connect() as mover:
            for number in range(settings.by_tier(200, 5000)):
                mover.pipeline([("LMOVE", source + "l", target + "l", "LEFT", "RIGHT"), ("SMOVE", source + "s", target + "s", number % 10)])

    with ThreadPoolExecutor() as pool, node.connect() as client:
        movers = [pool.submit(move, "{a}", "{b}"), pool.submit(move, "{b}", "{a}")]
        while not all(mover.done() for mover in movers):
            counts = client.pipeline([("MULTI",), ("LLEN", "{a}l"), ("LLEN", "{b}l"), ("EXEC",)])[-1].split(b"\r\n")[1:3]
            assert sum(int(count[1:]) for count in counts) == 10
            assert len(client.ask("SUNION", "{a}s", "{b}s")) == 10 and client.ask("SINTERCARD", 2, "{a}s", "{b}s") == 0
    for mover in movers:
        mover.result()


@pytest.mark.parametrize(
    "line",
    [
        "ZUNIONSTORE d 2 a b WEIGHTS 1 2", "ZINTERCARD 2 a b", "LMPOP 2 a b LEFT", "BLMPOP 0 1 a LEFT", "BLPOP a b 0", "SMOVE a b x",
        "SORT a BY store GET store STORE b", "SORT a STORE b STORE c", "SORT_RO a", "ZUNION 3 a b", "LMPOP 0 a LEFT",
    ],
)
def test_getkeys(node1, redis, line):
    assert ask(node1, "COMMAND", "GETKEYSANDFLAGS", *line.split()) == ask(redis, "COMMAND", "GETKEYSANDFLAGS", *line.split())


def test_extreme_arguments_are_accepted_or_refused_as_by_redis(node, oracle):
    chance = random.Random(settings.SEED or 1)
    numbers = [0, 1, 2, -1, 2**63 - 1, -(2**63), 2**63, 1 - 2**63, "1e5000", "1e-400", "(", "", " 1", "inf", "nan", "-", "+"]
    words = [*numbers, "a", "b", "c", "LIMIT", "COUNT", "RANK", "REV", "BYSCORE", "WEIGHTS", "LEFT", "MIN"]
    reset = [("DEL", "a", "b", "c"), ("RPUSH", "a", 1, 2), ("SADD", "b", 1, 2), ("ZADD", "c", 1, 1, 1, 2)]
    # Redis tries to build a reply of any size for a negative count.
    names = sorted(set(COLLECTIONS) - BLOCKING - {"SRANDMEMBER", "ZRANDMEMBER", "SPOP"})
    with node.connect() as ours, oracle.connect() as theirs:
        for name in names:
            arity = theirs.ask("COMMAND", "INFO", name)[0][1]
            counts = [abs(arity) - 2 + (chance.randrange(4) if arity < 0 else 0) for _ in range(settings.by_tier(25, 1000))]
            commands = [*reset, *((name, chance.choice(["a", "b", "c", 1]), *chance.choices(words, k=count)) for count in counts)]
            # Redis takes a blank before a stream ID.
            commands = [command for command in commands if not (name.startswith("X") and " 1" in command)]
            for command, got, wanted in zip(commands, ours.pipeline(commands), theirs.pipeline(commands), strict=True):
                # Of several mistakes each server may name another, and Redis does not read the radius around a missing key.
                is_refused = wanted[:1] == b"-" or ("BYMEMBER" in name and wanted == b"*0\r\n")
                if name.startswith(("GEO", "LPOS")) and got[:1] == b"-" and is_refused:
                    continue
                assert agree(command, got, wanted) or got[:1] == wanted[:1] == b"*", command


@pytest.mark.parametrize(
    "weight, is_number",
    [(weight, True) for weight in (b"", b" 1", b"\t\n1", b"1\0x", b"\0")]
    + [(weight, False) for weight in (b" ", b"1 ", b"1e999", b"nan")],
)
def test_sort_reads_weights_as_strtod_does(node, weight, is_number):
    with node.connect() as client:
        client.pipeline([("RPUSH", "list", "late", "early"), ("SET", "w-late", 2), ("SET", "w-early", weight)])
        found = client.ask("SORT", "list", "BY", "w-*")
    assert found == ([b"early", b"late"] if is_number else "ERR One or more scores can't be converted into double")
