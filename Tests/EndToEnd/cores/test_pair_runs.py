"""The outcome of pipelined multi-key commands whose keys lie on two cores equals that of redis-server."""

import concurrent.futures
import random

import pytest
from support.digest import assert_same, digest
from support.replication import assert_copies, follow, with_cores
from support.resp import encode, parse
from support.waiting import wait_for

# On two cores, `{a}` and `{b}` lie on different ones.
A, B = "{a}", "{b}"
UNORDERED = ("SINTER", "SUNION", "SDIFF")


def fill(chance):
    """Keys of each type, packed and large. A key's letter is the type that it usually has."""
    commands = []
    for number in range(5):
        size = chance.choice([1, 3, 20, 200, 700])
        members = chance.sample(range(size + size // 2 + 1), size)
        names = [f"m{member}" for member in members]
        commands += [("DEL", *(f"{kind}{number}" for kind in "lszthgx")), ("RPUSH", f"l{number}", *members[:30])]
        commands += [("SADD", f"s{number}", *(members if number == 0 else names)), ("PFADD", f"h{number}", *names)]
        commands += [("ZADD", f"z{number}", *(word for name in names for word in (chance.randrange(50), name)))]
        commands += [("SET", f"t{number}", chance.randbytes(chance.choice([0, 5, 40, 40, 300])))]
        commands += [("GEOADD", f"g{number}", 13, 52, "near", 13.1, 52, "far"), ("XADD", f"x{number}", "1-1", "field", number)]
    return commands


def multi_key_command(chance):
    def key(kind):
        return f"{chance.choice('lszt') if chance.random() < 0.04 and kind in 'lszt' else kind}{chance.randrange(6)}"

    def keys(kind, most=3):
        return [key(kind) for _ in range(chance.randint(1, most))]

    def counted(kind):
        return [len(some := keys(kind)), *some]

    def pairs():
        return [word for name in keys("t") for word in (name, chance.randrange(99))]

    def end():
        return chance.choice(["LEFT", "RIGHT", "RIGHT", "RIGHT", "RIGHT", "neither"])

    kind, operation, limit = chance.choice("lszt"), chance.choice(["INTER", "UNION", "DIFF"]), chance.choice([0, 1, 3, 70])
    options = [
        lambda: ("LMOVE", key("l"), key("l"), end(), end()),
        lambda: ("RPOPLPUSH", key("l"), key("l")),
        lambda: ("SMOVE", key("s"), key("s"), f"m{chance.randrange(6)}"),
        lambda: ("LMPOP", *counted("l"), end(), "COUNT", chance.randint(1, 9)),
        lambda: ("ZMPOP", *counted("z"), "MIN"),
        lambda: (chance.choice(["RENAME", "RENAMENX", "COPY"]), key(kind), key(kind)),
        lambda: ("COPY", key(kind), key(kind), *chance.choice([["REPLACE"], ["DB", 1], ["DB", 99]])),
        lambda: ("MSETNX", *pairs()),
        lambda: ("BITOP", chance.choice(["AND", "OR", "XOR", "NOT"]), key("t"), *keys("t")),
        lambda: ("LCS", key("t"), key("t"), "LEN"),
        lambda: ("PFMERGE", *keys("h")),
        lambda: ("PFCOUNT", key("h"), *keys("h")),
        lambda: (f"S{operation}", *keys("s")),
        lambda: (f"S{operation}STORE", key("s"), *keys("s")),
        lambda: (f"Z{operation}", *counted("z"), "WITHSCORES"),
        lambda: (f"Z{operation}STORE", key("z"), *counted(chance.choice("zzs"))),
        lambda: ("SINTERCARD", *counted("s"), "LIMIT", limit),
        lambda: ("ZINTERCARD", *counted("z"), "LIMIT", limit),
        lambda: ("ZRANGESTORE", key("z"), key("z"), 5, "+inf", "BYSCORE", "LIMIT", 0, chance.choice([3, 300])),
        lambda: ("SORT", key("l"), "ALPHA", "STORE", key("l")),
        lambda: ("GEOSEARCHSTORE", key("g"), key("g"), "FROMLONLAT", 13, 52, "BYRADIUS", chance.choice([1, 50]), "km"),
        lambda: ("GEORADIUS", key("g"), 13, 52, 50, "km", "STORE", key("g")),
        lambda: ("XREAD", "STREAMS", key("x"), key("x"), 0, 0),
    ]
    return chance.choice(options)()


def pipeline(chance, count):
    """Moves and pops come in stretches on the same keys, as from the workers of a queue."""
    commands = []
    while len(commands) < count:
        command = multi_key_command(chance)
        commands.append(command)
        for _ in range(chance.choice([0, 0, 2, 7]) if "MOVE" in command[0] or "MPOP" in command[0] else 0):
            last = f"m{chance.randrange(6)}" if command[0] == "SMOVE" else command[-1]
            commands.append((*command[:-1], last))
    return commands


def comparable(command, reply):
    value = parse(reply)
    return sorted(value) if command[0] in UNORDERED and isinstance(value, list) else value


@pytest.mark.quick("2")
@pytest.mark.parametrize("cores", [2, 4])
def test_replies_data_replica_and_aof_equal_those_of_redis(start, oracle, cores):
    node, replica = start(with_cores(cores)), start()
    chance = random.Random(cores)
    with node.connect() as ours, oracle.connect() as theirs:
        for number in range(24):
            if number == 12:
                follow(replica, node)
                ours.ask("CONFIG", "SET", "appendonly", "yes")
                wait_for(lambda: (info := node.info("persistence"))["aof_rewrite_in_progress"] == info["aof_rewrite_scheduled"] == "0")
            commands = fill(chance) + pipeline(chance, 150)
            for command, found, expected in zip(commands, ours.pipeline(commands), theirs.pipeline(commands), strict=True):
                assert comparable(command, found) == comparable(command, expected), (number, command)
    assert_copies(node, replica)
    before = digest(node)
    node.stop()
    node.directives = [*node.directives, ("appendonly", "yes")]
    assert_same(before, digest(node.start()))


def test_large_strings_and_expiry_travel(start):
    node, value = start(with_cores(2)), random.Random(1).randbytes(200_000)
    with node.connect() as connection:
        for size in (10, 65_000, 70_000, len(value)):
            connection.ask("SET", A, value[:size], "PXAT", 4_000_000_000_000)
            commands = [("RENAME", A, B), ("COPY", B, A), ("BITOP", "OR", f"{A}or", A, B), ("MSETEX", 2, A, 1, f"{B}x", 2, "NX")]
            assert [parse(reply) for reply in connection.pipeline(commands)][1:] == [1, size, 0]
            assert connection.ask("MGET", A, B, f"{A}or") == [value[:size]] * 3
            assert connection.ask("PEXPIRETIME", A) == 4_000_000_000_000


def test_each_source_counts_as_one_hit_or_miss(start):
    node = start(with_cores(2))
    with node.connect() as connection:
        for first, second in [(5, 5), (5, 900), (900, 5), (900, 900), (0, 900)]:
            connection.ask("FLUSHALL")
            connection.pipeline([("SADD", key, *range(size)) for key, size in ((A, first), (B, second)) if size])
            for command in [("SINTER", A, B), ("SINTERCARD", 2, A, B, "LIMIT", 2), ("SUNIONSTORE", f"{A}all", A, B)]:
                connection.ask("CONFIG", "RESETSTAT")
                connection.ask(*command)
                stats = node.info("stats")
                assert (int(stats["keyspace_hits"]), int(stats["keyspace_misses"])) == ((2, 0) if first else (1, 1)), command


def test_a_blocked_client_is_served_before_the_next_command_of_the_pipeline(start):
    node = start(with_cores(2))
    with node.connect() as connection, node.connect() as waiter:
        for commands in ([("RPOPLPUSH", A, B)] * 3, [("RPOPLPUSH", A, B), ("LMPOP", 2, B, f"{A}none", "LEFT")]):
            connection.pipeline([("DEL", A, B), ("RPUSH", A, 3, 2, 1)])
            waiter.send(encode("BLPOP", B, 0))
            wait_for(lambda: node.info("clients")["blocked_clients"] == "1", every=0.005)
            connection.pipeline(commands)
            assert parse(waiter.read()) == [B.encode(), b"1"]


@pytest.mark.quick("2")
@pytest.mark.parametrize("cores", [2, 3])
def test_nobody_sees_half_of_a_move(start, cores):
    node, replica = start(with_cores(cores, appendonly="yes")), start()
    follow(replica, node)
    lists, sets, names = ([f"{tag}{kind}" for tag in (A, B, "{c}")] for kind in ("list", "set", "name"))

    def move(seed):
        chance = random.Random(seed)
        with node.connect() as connection:
            for _ in range(60):
                first, second = chance.sample(range(3), 2)
                moves = [("RPOPLPUSH", lists[first], lists[second])] * 6 + [("RENAMENX", names[first], names[second])]
                moves += [("SMOVE", sets[first], sets[second], chance.randrange(20)) for _ in range(6)]
                connection.pipeline(chance.sample(moves, 10))

    with concurrent.futures.ThreadPoolExecutor() as pool, node.connect() as reader:
        reader.pipeline([("RPUSH", lists[0], *range(20)), ("SADD", sets[0], *range(20)), ("SET", names[0], 1)])
        movers = [pool.submit(move, seed) for seed in range(4)]
        counting = [("MULTI",), *(("LRANGE", key, 0, -1) for key in lists), *(("SCARD", key) for key in sets), ("EXEC",)]
        is_over = False
        while not is_over:
            is_over = all(mover.done() for mover in movers)
            found = parse(reader.pipeline(counting)[-1])
            assert sorted(int(element) for elements in found[:3] for element in elements) == list(range(20))
            assert sum(found[3:]) == len(reader.ask("SUNION", *sets)) == 20
            assert reader.ask("EXISTS", *names) == 1
        for mover in movers:
            mover.result()
    assert_copies(node, replica)
