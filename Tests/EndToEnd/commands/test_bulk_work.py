"""Commands that skip work, cache it or do it many bytes at a time, beside redis-server or a naive model."""

import functools
import operator
import random

import pytest
from support.oracle import ask_both

LENGTHS = [0, 1, 9, 31, 33, 127, 130, 257, 600, 5000]


def _both(ours, theirs):
    def ask(*command):
        reply = ours.ask(*command)
        assert reply == theirs.ask(*command), command[:8]
        return reply

    return ask


def test_bit_counts_positions_and_fields_equal_redis(node1, redis):
    chance = random.Random(1)
    with node1.connect() as ours, redis.connect() as theirs:
        both = _both(ours, theirs)
        for length in LENGTHS[1:]:
            for value in [chance.randbytes(length), bytes(length), b"\xff" * length]:
                both("SET", "k", value)
                for _ in range(8):
                    start, end = sorted(chance.randrange(8 * length) for _ in range(2))
                    both("BITCOUNT", "k", start, end, "BIT")
                    for bit in (0, 1):
                        both("BITPOS", "k", bit)
                        both("BITPOS", "k", bit, start, end, "BIT")
                    kind = chance.choice([f"i{chance.randint(1, 64)}", f"u{chance.randint(1, 63)}", "i64"])
                    both("BITFIELD", "k", "INCRBY", kind, end, chance.getrandbits(62), "GET", kind, start)
                both("GET", "k")


def test_bitop_equals_integer_arithmetic(node):
    chance = random.Random(2)
    with node.connect() as client:
        for _ in range(60):
            values = [chance.randbytes(chance.choice(LENGTHS)) for _ in range(chance.randint(2, 5))]
            keys = [f"k{number}" for number in range(len(values))]
            for key, value in zip(keys, values, strict=True):
                client.ask(*(("SET", key, value) if value else ("DEL", key)))
            length = max(map(len, values))
            first, *others = numbers = [int.from_bytes(value, "little") for value in values]
            union = functools.reduce(operator.or_, others)
            twice = functools.reduce(operator.or_, (a & b for at, a in enumerate(numbers) for b in numbers[:at]))
            for verb, expected in {
                "AND": functools.reduce(operator.and_, numbers), "OR": first | union,
                "XOR": functools.reduce(operator.xor, numbers), "DIFF": first & ~union, "DIFF1": union & ~first,
                "ANDOR": first & union, "ONE": (first | union) & ~twice,
            }.items():
                assert client.ask("BITOP", verb, "out", *keys) == length
                assert (client.ask("GET", "out") or b"") == expected.to_bytes(length, "little"), verb
            client.ask("BITOP", "NOT", keys[0], keys[0])
            assert (client.ask("GET", keys[0]) or b"") == bytes(byte ^ 255 for byte in values[0])


def test_lcs_equals_redis(node, redis):
    chance = random.Random(3)
    with node.connect() as ours, redis.connect() as theirs:
        both = _both(ours, theirs)
        for _ in range(60):
            letters = chance.choice([b"a", b"ab", b"abcdefgh", bytes(range(256))])
            for key in "ab":
                both("SET", key, bytes(chance.choices(letters, k=chance.choice([0, 1, 63, 64, 65, 128, 300]))))
            both("LCS", "a", "b")
            both("LCS", "a", "b", "IDX", "WITHMATCHLEN")


def test_single_additions_make_the_string_that_a_merge_makes(node1, redis):
    with node1.connect() as ours, redis.connect() as theirs:
        for start in range(0, 2400, 100):
            additions = [("PFADD", "a", number) for number in [*range(start, start + 100), start]]
            assert ours.pipeline(additions) == theirs.pipeline(additions)
            assert ours.ask("PFCOUNT", "a") == theirs.ask("PFCOUNT", "a")
            ours.pipeline([("DEL", "b"), ("PFMERGE", "b", "a")])
            assert ours.ask("GET", "a") == ours.ask("GET", "b")


def test_a_cached_count_follows_every_change_and_is_no_write(node):
    with node.connect() as client, node.connect() as watcher:
        client.pipeline([("PFADD", "small", 1, 2, 3), ("PFADD", "large", *range(5000)), ("PFADD", "a", "x")])
        small, large = client.ask("GET", "small"), client.ask("GET", "large")
        for change in [
            ("PFADD", "a", "y"), ("SET", "a", small), ("SETRANGE", "a", 0, large), ("PFADD", "a", *range(-99, 0)),
            ("SETRANGE", "a", 100, bytes(3000)), ("BITFIELD", "a", "SET", "i64", 1600, 0x0101010101010101),
            ("COPY", "small", "a", "REPLACE"), ("PFMERGE", "a", "large"), ("RENAME", "small", "a"),
            ("RESTORE", "a", 0, client.ask("DUMP", "large"), "REPLACE"), ("PEXPIRE", "a", 10**9), ("SWAPDB", 0, 1),
        ]:
            watcher.ask("WATCH", "a")
            before = client.ask("GET", "a")
            client.ask("PFCOUNT", "a")
            assert client.ask("GET", "a") == before
            assert watcher.pipeline([("MULTI",), ("EXEC",)])[1] == b"*0\r\n"
            client.ask(*change)
            # A count of several keys is never cached.
            expected = client.ask("PFCOUNT", "a", "missing")
            assert [client.ask("PFCOUNT", "a") for _ in range(2)] == [expected] * 2, change[0]


@pytest.mark.parametrize("center", [(13.4, 52.5), (180, 0), (0, 84)])
def test_searches_among_many_places_equal_redis(node1, oracle, center):
    chance = random.Random(4)

    def place():
        return (center[0] + chance.uniform(-1, 1) + 180) % 360 - 180, center[1] + chance.uniform(-1, 1)

    with node1.connect() as ours, oracle.connect() as theirs:
        both = _both(ours, theirs)
        both("GEOADD", "g", *[word for number in range(3000) for word in (*place(), number)])
        for _ in range(25):
            size, count = chance.uniform(1, 60), chance.choice([1, 5, 100])
            area = chance.choice([("BYRADIUS", size, "km"), ("BYBOX", size, 2 * size, "km")])
            search = ("GEOSEARCH", "g", "FROMLONLAT", *place(), *area)
            everything = ours.ask(*search)
            assert sorted(everything) == sorted(theirs.ask(*search))
            some = ours.ask(*search, "COUNT", count, "ANY")
            assert len(some) == len(set(some) & set(everything)) == min(count, len(everything))
            assert sorted(ours.ask(*search, "COUNT", 5000, "ANY")) == sorted(everything)
            ask_both(ours, theirs, *search, chance.choice(["ASC", "DESC"]), "COUNT", count, "WITHDIST", "WITHCOORD")


@pytest.mark.parametrize("size", [5, 3000])
def test_copied_renamed_and_moved_collections_are_whole_and_independent(node, size):
    names = [b"%d" % number + b"x" * (400 if number % 50 == 7 else 1) for number in range(size)]
    pairs = [word for number, name in enumerate(names) for word in (number, name)]
    with node.connect() as client:
        for fill, read, change in [
            ([("RPUSH", "a", *names)], ("LRANGE", 0, -1), ("LTRIM", 1, 2)),
            ([("SADD", "a", *names)], ("SMEMBERS",), ("SREM", *names[1:])),
            ([("ZADD", "a", *pairs)], ("ZMSCORE", *names), ("ZREM", *names[1:])),
            ([("HSET", "a", *pairs)], ("HMGET", *range(size)), ("HDEL", *range(1, size))),
            (
                [("HSET", "a", *pairs), ("HPEXPIREAT", "a", 1 << 45, "FIELDS", 2, 1, 2)],
                ("HPEXPIRETIME", "FIELDS", 3, 0, 1, 2), ("HPERSIST", "FIELDS", 1, 1),
            ),
            ([("XADD", "a", "*", "f", name) for name in names], ("XRANGE", "-", "+"), ("XTRIM", "MAXLEN", 1)),
        ]:
            client.pipeline([("FLUSHALL",), ("SELECT", 0), *fill])
            expected = client.ask(read[0], "a", *read[1:])
            assert client.ask("COPY", "a", "b") == 1
            client.pipeline([(change[0], "a", *change[1:]), ("RENAME", "b", "c"), ("RENAME", "c", "a")])
            client.pipeline([("MOVE", "a", 1), ("SELECT", 1)])
            assert client.ask(read[0], "a", *read[1:]) == expected, read[0]
            client.ask("RESTORE", "b", 0, client.ask("DUMP", "a"))
            assert client.ask(read[0], "b", *read[1:]) == expected, read[0]


def test_many_elements_in_one_command_equal_redis(node1, redis):
    chance = random.Random(5)
    with node1.connect() as ours, redis.connect() as theirs:
        both = _both(ours, theirs)
        for longest in (3, 40, 400):
            both("DEL", "list")
            for count in (6, 127, 128, 1, 900, 128, 9000):
                words = [chance.randbytes(chance.randrange(longest)) for _ in range(2 * count)]
                both(chance.choice(["LPUSH", "RPUSH"]), "list", *words[:count])
                both("DEL", "hash")
                both("HSET", "hash", *words)
                both("HMGET", "hash", *words)
            both("LRANGE", "list", 0, -1)


def test_key_patterns_equal_redis(node, redis):
    names = ["", "a", "ab", "abc", "abd", "ab*", "ab\\", "b", "a[b", "abcdefghij", "abcdefghiJ"]
    patterns = ["", "*", "**", "a", "a*", "ab*", "ab**", "abc*", "ab?", "ab\\*", "ab\\", "a[b]*", "a[b", "*b", "a*c", "abcdefghij*", "x*"]
    with node.connect() as ours, redis.connect() as theirs:
        _both(ours, theirs)("MSET", *(word for name in names for word in (name, 1)))
        _both(ours, theirs)("SADD", "set", *names)
        for pattern in patterns:
            assert sorted(ours.ask("KEYS", pattern)) == sorted(theirs.ask("KEYS", pattern)), pattern
            for scan in [("SCAN", 0), ("SSCAN", "set", 0)]:
                found, expected = (client.ask(*scan, "MATCH", pattern, "COUNT", 1000) for client in (ours, theirs))
                assert (found[0], sorted(found[1])) == (expected[0], sorted(expected[1])), pattern
