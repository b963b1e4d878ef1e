"""DUMP and RESTORE: the bytes are redis-server's, and each takes the other's."""

import random
import time

import pytest

from support import settings
from support.resp import ErrorReply
from support.snapshots import crc64, payload_of


def values():
    dice = random.Random(settings.SEED or 7)
    fixed = [
        b"", b"0", b"-0", b"00", b"-1", b"127", b"128", b"-128", b"-129", b"32767", b"32768", b"-32769", b"2147483647",
        b"2147483648", b"-2147483648", b"-2147483649", b"9223372036854775807", b"-9223372036854775808", b"+1", b" 1", b"1 ",
        b"3.14", b"12345678901", b"123456789012", b"a" * 20, b"a" * 21, b"a" * 63, b"a" * 64, b"a" * 16383, b"a" * 16384,
        b"a" * 100_000, bytes(range(256)), dice.randbytes(63), dice.randbytes(64), dice.randbytes(20_000),
    ]
    words = [b"alpha", b"beta", b"gamma", b"42", b" ", b"\x00\xff"]
    return fixed + [b"".join(dice.choices(words, k=dice.randrange(40))) for _ in range(200)]


def test_payloads_are_redis_bytes(node, redis):
    with node.connect() as ours, redis.connect() as theirs:
        for value in values():
            for client in (ours, theirs):
                client.command("SET", "key", value)
            assert ours.command("DUMP", "key") == theirs.command("DUMP", "key"), value[:50]
        for client in (ours, theirs):
            client.command("SET", "key", "12")
            client.command("APPEND", "key", "34")
        assert ours.command("DUMP", "key") == theirs.command("DUMP", "key")
        assert ours.command("DUMP", "missing") == theirs.command("DUMP", "missing")


@pytest.mark.quick("2cores")
def test_each_restores_what_the_other_dumped(node, redis):
    with node.connect() as ours, redis.connect() as theirs:
        for source, target in ((ours, theirs), (theirs, ours)):
            for value in values():
                source.command("SET", "key", value)
                payload = source.ask("DUMP", "key")
                for verb in "RESTORE", "RESTORE-ASKING":
                    target.command("DEL", "copy")
                    assert target.ask(verb, "copy", "0", payload) == b"OK"
                    assert target.ask("GET", "copy") == value
                assert target.ask("PTTL", "copy") == -1
                source.command("SET", "copy", value)
                assert source.command("OBJECT", "ENCODING", "copy") == target.command("OBJECT", "ENCODING", "copy")


def test_options_and_mistakes(node, redis):
    with node.connect() as ours, redis.connect() as theirs:
        theirs.command("SET", "key", "some value that is long enough to be compressed, pressed, pressed, pressed")
        payload = theirs.ask("DUMP", "key")
        theirs.command("DEL", "list")
        theirs.command("RPUSH", "list", "a")
        damaged = payload[:-1] + bytes([payload[-1] ^ 1])
        lines = [
            ("RESTORE", "k", "0", payload), ("RESTORE", "k", "0", payload), ("RESTORE", "k", "0", damaged),
            ("RESTORE", "k", "0", damaged, "REPLACE"), ("RESTORE", "k", "-1", payload, "REPLACE"),
            ("RESTORE", "k", "x", payload, "REPLACE"), ("RESTORE", "k", "-1", payload), ("RESTORE", "k", "0", "", "REPLACE"),
            ("RESTORE", "k", "0", "short", "REPLACE"), ("RESTORE", "k", "0", payload, "NONSENSE"),
            ("RESTORE", "k", "0", payload, "REPLACE", "IDLETIME", "1000"), ("OBJECT", "IDLETIME", "k"),
            ("RESTORE", "k", "0", payload, "REPLACE", "IDLETIME", "-1"), ("RESTORE", "k", "0", payload, "IDLETIME"),
            ("RESTORE", "k", "0", payload, "REPLACE", "IDLETIME", "x"),
            ("RESTORE", "k", "0", payload, "REPLACE", "FREQ", "255"), ("RESTORE", "k", "0", payload, "REPLACE", "FREQ", "256"),
            ("RESTORE", "k", "0", payload, "REPLACE", "FREQ", "-1"),
            ("RESTORE", "k", "0", payload, "REPLACE", "FREQ", "1", "IDLETIME", "1"),
            ("RESTORE", "k", "4102444800000", payload, "REPLACE", "ABSTTL"), ("PEXPIRETIME", "k"),
            ("RESTORE", "k", "1000", payload, "REPLACE", "ABSTTL"), ("EXISTS", "k"),
            ("RESTORE", "new", "1", payload, "ABSTTL"), ("EXISTS", "new"), ("RESTORE", "k"), ("DUMP",),
        ]
        for client in (ours, theirs):
            client.command("DEL", "k", "new")
        began = time.monotonic()
        for line in lines:
            if line[:2] == ("OBJECT", "IDLETIME"):
                # A second may end between the RESTORE and this.
                assert all(1000 <= client.ask(*line) <= 1001 + time.monotonic() - began for client in (ours, theirs))
                continue
            assert ours.command(*line) == theirs.command(*line), line[:2] + line[4:]


@pytest.mark.parametrize("value", ["abcd" * 20, "0123456789abcdef" * 2 + "x" * 40, "12", "-70000"])
def test_cut_payloads_with_a_right_footer(node, redis, value):
    """A payload that ends too early, under a checksum that is right. Some are read all the same, and as Redis reads them:
    what is missing is taken from the footer."""
    with node.connect() as ours, redis.connect() as theirs:
        theirs.command("SET", "key", value)
        body = theirs.ask("DUMP", "key")[:-10]
        for client in (ours, theirs):
            client.command("DEL", "k")
        for length in range(len(body)):
            payload = with_footer(body[:length])
            replies = [client.ask("RESTORE", "k", "0", payload, "REPLACE") for client in (ours, theirs)]
            assert replies[0] == replies[1], length
            assert ours.command("GET", "k") == theirs.command("GET", "k"), length


def test_unsupported_and_malformed_values_are_refused(node):
    with node.connect() as ours:
        ours.command("SET", "k", "stays")
        # A module's value, an empty list, a member twice, a score that is no number, a list that ends early.
        for body in (b"\x07\x01\x00", b"\x01\x00", b"\x02\x02\x01a\x01a", b"\x03\x01\x01a\xfd", b"\x01\x02\x01a"):
            assert ours.ask("RESTORE", "k", "0", with_footer(body), "REPLACE") == "ERR Bad data format"
        assert ours.ask("GET", "k") == b"stays"


def rdb_string(text: bytes) -> bytes:
    return (bytes([len(text)]) if len(text) < 64 else (0x4000 | len(text)).to_bytes(2, "big")) + text


@pytest.mark.parametrize("kind", [2, 4, 5], ids=["set", "hash", "zset"])
@pytest.mark.parametrize("count", [3, 100, 600])
def test_a_repeated_member_or_a_cut_is_refused_anywhere(node1, kind, count):
    """The number 7 is repeated in its other encoding."""
    tail = {2: b"", 4: rdb_string(b"value"), 5: bytes(8)}[kind]
    members = [b"\xc0\x07", *(rdb_string(b"m%d" % number) for number in range(count - 1))]

    def body(strings):
        return bytes([kind]) + (0x4000 | len(strings)).to_bytes(2, "big") + b"".join(string + tail for string in strings)

    whole = body(members)
    repeated = [body([*members[:at], again, *members[at:]]) for at in (0, count // 2, count) for again in (rdb_string(b"7"), members[-1])]
    with node1.connect() as ours:
        assert ours.ask("RESTORE", "k", 0, with_footer(whole), "REPLACE") == b"OK"
        stored = ours.ask("DUMP", "k")
        for bad in (*repeated, *(whole[:-cut] for cut in range(1, 9))):
            assert ours.ask("RESTORE", "k", 0, with_footer(bad), "REPLACE") == "ERR Bad data format"
        assert ours.ask("DUMP", "k") == stored


@pytest.mark.parametrize("count", [1, 9, 120, 1500])
@pytest.mark.parametrize("longest", [0, 40, 300])
def test_elements_of_every_form_survive_a_round_trip(node1, redis, count, longest):
    dice = random.Random(count + longest)
    edges = [b"%d" % (sign * 2**bits + step) for bits in (0, 7, 15, 31, 62) for sign in (1, -1) for step in (-1, 0)]
    numbers = [*edges, *(b"%d" % dice.randrange(-(10**5), 10**5) for _ in range(count))]
    texts = [dice.choice([dice.randbytes, b"a".__mul__])(dice.randrange(longest)) for _ in range(count if longest else 0)]
    words = dice.sample(numbers + texts, count)
    scores = [dice.choice(["inf", "-inf", 0, 0.125, -3, 2**40 + 1]) for _ in words]
    cases = [
        (("RPUSH", "k", *words), ("LRANGE", "new", 0, -1), list),
        (("SADD", "k", *words), ("SMEMBERS", "new"), sorted),
        (("HSET", "k", *(word for pair in zip(words, reversed(words), strict=True) for word in pair)), ("HMGET", "new", *words), list),
        (("ZADD", "k", *(word for pair in zip(scores, words, strict=True) for word in pair)), ("ZRANGE", "new", 0, -1, "WITHSCORES"), list),
    ]
    with node1.connect() as ours, redis.connect() as theirs:
        for write, read, order in cases:
            ours.ask("DEL", "k")
            ours.ask(*write)
            payload = ours.ask("DUMP", "k")
            assert [client.ask("RESTORE", "new", 0, payload, "REPLACE") for client in (ours, theirs)] == [b"OK", b"OK"]
            assert order(ours.ask(*read)) == order(theirs.ask(*read)) == order(ours.ask(read[0], "k", *read[2:]))
            assert ours.ask("OBJECT", "ENCODING", "new") == ours.ask("OBJECT", "ENCODING", "k")


@pytest.mark.quick("set")
@pytest.mark.parametrize("kind", ["set", "hash", "zset"])
def test_a_payload_of_several_batches_is_restored_whole(node1, redis, kind):
    members = [b"%030d" % number for number in range(120_000)]
    write, read, words = {
        "set": ("SADD", "SMISMEMBER", lambda number: (members[number],)),
        "hash": ("HSET", "HMGET", lambda number: (members[number], number)),
        "zset": ("ZADD", "ZMSCORE", lambda number: (number % 977, members[number])),
    }[kind]
    with node1.connect(timeout=60) as ours, redis.connect(timeout=60) as theirs:
        theirs.ask(write, "k", *(word for number in range(len(members)) for word in words(number)))
        expected = theirs.ask(read, "k", *members)
        # The second payload is in the order of this node's own trees.
        for source in (theirs, ours):
            assert ours.ask("RESTORE", "k", 0, source.ask("DUMP", "k"), "REPLACE") == b"OK"
            is_equal = ours.ask(read, "k", *members) == expected
            assert is_equal
        if kind == "zset":
            is_in_order = ours.ask("ZRANGE", "k", 0, -1) == theirs.ask("ZRANGE", "k", 0, -1)
            assert is_in_order


@pytest.mark.parametrize("count", [300, 380, 420, 5000])
@pytest.mark.parametrize("odd_every", [3, 11, 10**6])
def test_long_lists_keep_their_order_and_encoding_and_refuse_damage(node1, count, odd_every):
    """Runs of short elements go straight into leaves; numbers and long elements lie between them."""
    dice = random.Random(count)
    odd = [b"7", b"-40000", b"", dice.randbytes(63), dice.randbytes(64), b"a" * 300]
    words = [dice.choice(odd) if number % odd_every == 1 else dice.randbytes(dice.randrange(1, 40)) for number in range(count)]
    with node1.connect() as ours:
        ours.ask("RPUSH", "k", *words)
        payload = ours.ask("DUMP", "k")
        assert ours.ask("RESTORE", "new", 0, payload) == b"OK"
        assert ours.ask("OBJECT", "ENCODING", "new") == ours.ask("OBJECT", "ENCODING", "k")
        body = payload[:-10]
        recounted = [b"\x01" + (0x4000 | stated).to_bytes(2, "big") + body[3:] for stated in (0, 9, count - 1, count + 1)]
        for bad in (*recounted, *(body[:-cut] for cut in (1, 2, 33, 70))):
            assert ours.ask("RESTORE", "new", 0, with_footer(bad), "REPLACE") == "ERR Bad data format"
        assert ours.ask("LRANGE", "new", 0, -1) == words


def with_footer(body: bytes) -> bytes:
    payload = body + b"\x0a\x00"
    return payload + crc64(payload).to_bytes(8, "little")


def compressed_payload(redis, kind, value):
    """Redis compresses strings of any length."""
    write = {"string": ("SET", "big", value), "list": ("RPUSH", "big", value), "hash": ("HSET", "big", "field", value)}[kind]
    with redis.connect(timeout=60) as theirs:
        theirs.ask("DEL", "big")
        theirs.ask(*write)
        payload = theirs.ask("DUMP", "big")
        theirs.ask("DEL", "big")
    assert len(payload) < len(value) // 50
    return payload


@pytest.mark.medium
@pytest.mark.parametrize(("kind", "read", "copies"), [
    ("string", ("GET", "k"), 1), ("list", ("LINDEX", "k", 0), 2), ("hash", ("HGET", "k", "field"), 2),
])
def test_restore_holds_few_copies_of_a_compressed_value(start, redis, kind, read, copies):
    value = b"abcdefgh" * (5 << 20)
    payload = compressed_payload(redis, kind, value)
    node = start({"huge-pages": "no"})
    with node.connect(timeout=60) as connection:
        connection.ask("SADD", "k", "old")
        node.forget_peak()
        before = node.rss()
        assert connection.ask("RESTORE", "k", 100_000_000, payload, "REPLACE") == b"OK"
        assert node.peak_rss() - before < (copies + 0.4) * len(value)
        assert connection.ask(*read) == value and connection.ask("TTL", "k") > 0 and connection.ask("DBSIZE") == 1


@pytest.mark.parametrize("kind", ["string", "list", "hash"])
@pytest.mark.parametrize("megabytes", [4, 40])
def test_restore_counts_a_compressed_value_at_its_full_size(start, redis, kind, megabytes):
    payload = compressed_payload(redis, kind, bytes(megabytes << 20))
    node = start({"huge-pages": "no"})
    with node.connect(timeout=60) as connection:
        connection.ask("SET", "k", "old")
        connection.ask("CONFIG", "SET", "maxmemory", int(node.info()["used_memory"]) + (3 << 20))
        node.forget_peak()
        before = node.rss()
        assert connection.ask("RESTORE", "k", 0, payload, "REPLACE").startswith("OOM")
        assert node.peak_rss() - before < 20 << 20
        assert connection.ask("GET", "k") == b"old"


def test_a_long_string_that_does_not_decompress_replaces_nothing(start):
    with start().connect() as connection:
        connection.ask("SET", "k", "old")
        # It refers to bytes before its beginning.
        packed = b"\xe0\xff\x00" * 4000
        body = b"\x00\xc3\x80" + len(packed).to_bytes(4, "big") + b"\x80" + (264 * 4000).to_bytes(4, "big") + packed
        assert connection.ask("RESTORE", "k", 0, payload_of(body), "REPLACE") == "ERR Bad data format"
        assert connection.ask("GET", "k") == b"old"
