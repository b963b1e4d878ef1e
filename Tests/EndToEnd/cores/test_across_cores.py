"""What is batched, indexed or cached to keep the cost of many cores, patterns and users low: the results equal those of redis-server."""

import concurrent.futures
import contextlib
import random

import pytest
from support.replication import assert_copies, follow, with_cores
from support.resp import encode, parse
from support.slots import slot


def multi_key_writes(chance, count):
    """Stretches of one command, as a pipeline needs them to share a call, between other commands."""
    commands = []
    while len(commands) < count:
        name = chance.choice(["DEL", "UNLINK", "MSET", "MSET", "MGET", "EXISTS", "SELECT", "INCR"])
        for _ in range(chance.choice([1, 2, 5, 90 if name in ("DEL", "MSET") else 3])):
            keys = [f"key:{chance.randrange(40)}" for _ in range(chance.randint(1, 4))]
            if name == "MSET":
                pairs = [word for key in keys for word in (key, str(chance.randrange(99)) * chance.choice([1, 1, 1, 600]))]
                commands.append((name, *pairs[:-1 if chance.random() < 0.03 else None]))
            elif name in ("SELECT", "INCR"):
                commands.append((name, chance.randrange(2) if name == "SELECT" else keys[0]))
            else:
                commands.append((name, *keys))
    return commands


@pytest.mark.parametrize("cores", [2, 5])
def test_pipelined_multi_key_writes_equal_those_of_redis(start, redis, cores):
    node, replica = start(with_cores(cores)), start()
    chance = random.Random(cores)
    with node.connect() as ours, redis.connect() as theirs:
        for has_replica in (False, True):
            if has_replica:
                follow(replica, node)
            for connection in (ours, theirs):
                connection.ask("CONFIG", "RESETSTAT")
            for _ in range(8):
                commands = multi_key_writes(chance, 300)
                assert ours.pipeline(commands) == theirs.pipeline(commands)
            for name in ("cmdstat_del", "cmdstat_unlink"):
                assert len({server.info("commandstats")[name].split(",")[0] for server in (node, redis)}) == 1
    assert_copies(node, replica)


@pytest.mark.parametrize("cores", [2, 5])
def test_pipelined_transactions_equal_those_of_redis(start, redis, cores):
    node, replica = start(with_cores(cores)), start()
    follow(replica, node)
    chance = random.Random(cores)

    def command():
        first, second = (f"key:{chance.randrange(8)}" for _ in range(2))
        rare = [("DEL", first, second), ("MGET", first, second), ("RENAME", first, second), ("GET",), ("DBSIZE",), ("PING",)]
        return chance.choice(rare if chance.random() < 0.15 else [("INCR", first), ("APPEND", first, 1), ("GETDEL", first)])

    def transaction():
        before = [("WATCH", f"key:{chance.randrange(8)}"), ("MSET", "key:0", 1, "key:1", 2), ("RENAME", "key:2", "key:3"), command()]
        queued = [command() for _ in range(chance.randrange(4))]
        end = chance.choice(["EXEC"] * 14 + ["DISCARD", "RESET"])
        return [*(each for each in before if chance.random() < 0.1), ("MULTI",), *queued, (end,)]

    with node.connect() as ours, redis.connect() as theirs:
        for _ in range(15):
            commands = [each for _ in range(50) for each in transaction()]
            assert ours.pipeline(commands) == theirs.pipeline(commands)
    assert_copies(node, replica)


def test_pipelined_writes_are_whole_in_the_slow_log_and_shares_in_the_aof(start):
    node = start(with_cores(2, appendonly="yes", appendfsync="always"))
    written = [("MSET", f"{{a}}{n}", "v", f"{{b}}{n}", "v") for n in range(5)] + [("DEL", f"{{a}}{n}", f"{{b}}{n}") for n in (1, 3)]
    idle = ("DEL", "{a}none", "{b}none")
    commands = [*written[:-1], idle, written[-1]]
    with node.connect() as connection:
        connection.ask("CONFIG", "SET", "slowlog-log-slower-than", 0)
        for name in ("MSET", "DEL"):
            connection.pipeline([command for command in commands if command[0] == name])
        logged = [tuple(word.decode() for word in entry[3]) for entry in connection.ask("SLOWLOG", "GET", 100)]
    assert sorted(entry for entry in logged if entry[0] != "CONFIG") == sorted(commands)
    aof = b"".join(path.read_bytes() for path in node.directory.rglob("*.incr.aof"))
    records = b"".join(line for line in aof.splitlines(keepends=True) if not line.startswith(b"#"))
    for tag in "{a}", "{b}":
        shares = [encode("MSET", f"{tag}{n}", "v") for n in range(5)] + [encode("DEL", f"{tag}{n}") for n in (1, 3)]
        assert [records.count(share) for share in shares] == [1] * len(shares)
        assert sorted(shares, key=records.index) == shares
    assert b"none" not in records


def test_nobody_sees_half_of_a_pipelined_write(start):
    node = start(with_cores(3))
    keys = ["{a}", "{b}", "{c}"]

    def write(value):
        with node.connect() as connection:
            for depth in [1, 8] * 150:
                connection.pipeline([("MSET", *(word for key in keys for word in (key, f"{value}{n}"))) for n in range(depth)])
                connection.pipeline([("DEL", *keys)] * depth)

    with concurrent.futures.ThreadPoolExecutor() as pool, node.connect() as reader:
        writers = [pool.submit(write, value) for value in "xy"]
        while not all(writer.done() for writer in writers):
            assert len(set(reader.ask("MGET", *keys))) == 1
            assert reader.ask("EXISTS", *keys) in (0, 3)
        for writer in writers:
            writer.result()


def test_messages_reach_the_same_subscribers_as_in_redis(start, redis):
    def counts(server):
        chance = random.Random(3)

        def name(letters):
            return chance.choice(["", "", "p" * 62]) + "".join(chance.choices(letters, k=chance.randint(1, 4)))

        with contextlib.ExitStack() as stack:
            publisher, *subscribers = [stack.enter_context(server.connect()) for _ in range(7)]
            held, found = [], []
            for _ in range(150):
                if held and chance.random() < 0.45:
                    subscriber, kind, subject = held.pop(chance.randrange(len(held)))
                    command = f"{kind}UNSUBSCRIBE"
                else:
                    subscriber, kind = chance.choice(subscribers), chance.choice(["", "P", "P", "S"])
                    subject = name(["a", "b", "a", "b", "*", "?", "[ab]", "\\a"] if kind == "P" else "ab")
                    held.append((subscriber, kind, subject))
                    command = f"{kind}SUBSCRIBE"
                subscriber.send(encode(command, subject))
                while command.lower().encode() not in subscriber.read():
                    pass
                found.append(publisher.pipeline([(chance.choice(["PUBLISH", "PUBLISH", "SPUBLISH"]), name("ab"), "x") for _ in range(12)]))
            return found

    assert counts(start(with_cores(4))) == counts(redis)


def test_many_users_are_listed_like_those_of_redis(node, redis):
    chance = random.Random(4)
    commands = [("ACL", chance.choice(["SETUSER", "SETUSER", "DELUSER"]), f"user{chance.randrange(600)}") for _ in range(1200)]
    with node.connect() as ours, redis.connect() as theirs:
        try:
            assert ours.pipeline([*commands, ("ACL", "USERS")]) == theirs.pipeline([*commands, ("ACL", "USERS")])
        finally:
            for connection in (ours, theirs):
                connection.ask("ACL", "DELUSER", *{command[2] for command in commands})


def test_slots_are_listed_whole_when_their_keys_exceed_the_cache(cluster):
    node = cluster.add(cores=2)
    cluster.form(1)
    tags = sorted((tag for tag in (b"{%d}" % number for number in range(3000)) if slot(tag) < 200), key=slot)
    by_slot = {}
    for tag in tags:
        by_slot.setdefault(slot(tag), set()).update(tag + b"%d" % number + b"x" * 8000 for number in range(700 if tag == tags[1] else 40))
    with node.connect() as connection:
        for keys in by_slot.values():
            connection.pipeline([("SET", key, 1) for key in keys])
        for number, keys in by_slot.items():
            while batch := connection.ask("CLUSTER", "GETKEYSINSLOT", number, 100):
                assert len(batch) == min(100, len(keys)) == connection.ask("DEL", *batch)
                keys.difference_update(batch)
            assert not keys


@pytest.mark.parametrize("cores", [2, 5])
def test_pipelined_scans_and_random_keys_see_exactly_the_writes_before_them(start, cores):
    chance = random.Random(cores)
    commands, expected, keys = [], [], set()
    for _ in range(600):
        key = b"key:%d" % chance.randrange(4)
        keys ^= {key}
        commands.append(("SET", key, 1) if key in keys else ("DEL", key))
        commands += [chance.choice([("RANDOMKEY",), ("SCAN", 0, "COUNT", 1000)]) for _ in range(chance.choice([1, 2, 5]))]
        expected += [set(keys)] * (len(commands) - len(expected))
    with start(with_cores(cores)).connect() as client:
        for command, reply, present in zip(commands, map(parse, client.pipeline(commands)), expected, strict=True):
            if command[0] == "SCAN":
                assert (reply[0], sorted(reply[1])) == (b"0", sorted(present))
            elif command[0] == "RANDOMKEY":
                assert reply in (present or {None})
