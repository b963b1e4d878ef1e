"""Streams: seeded commands beside redis-server, both directions of DUMP and replication, and blocked readers."""

import random

import pytest
from support import peers, settings
from support.oracle import STREAM_FIELDS_NOT_IN_7, STREAM_FIELDS_OF_8, agree, without
from support.replication import follow
from support.resp import ErrorReply, encode, parse
from support.waiting import wait_for
from test_dump import crc64

KEYS = ["a", "b", "c"]
STEPS = settings.by_tier(800, 4000)


def commands(seed, count, size_max=5000, peer=settings.REDIS):
    chance = random.Random(seed)
    for step in range(1, count):
        key, group, consumer = chance.choice(KEYS), chance.choice(["g", "g\0", "h"]), chance.choice(["", "x", "y"])
        some = [chance.randrange(max(0, step - 80), step + 1) for _ in range(chance.randint(1, 6))]
        size = chance.choice([1, 1, 1, 70, size_max])
        fields = chance.choice([["f", "v" * size], ["f", -step], ["f", step, "g" * size, ""]])
        command = chance.choice([
            *[["XADD", key, f"{step}-*", *fields]] * 8,
            ["XADD", key, "MAXLEN", chance.randint(0, 300), step, *fields],
            ["XTRIM", key, "MINID", some[0] // 4],
            ["XDEL", key, *some],
            ["XRANGE", key, some[0], "+", "COUNT", 3],
            ["XREVRANGE", key, f"({some[0]}", "-", "COUNT", 3],
            ["XREAD", "COUNT", 2, "STREAMS", *KEYS, some[0], "$", some[-1]],
            ["XGROUP", "CREATE", key, group, chance.choice(["$", 0]), "MKSTREAM"],
            ["XGROUP", *chance.choice([["SETID", key, group, some[0]], ["DELCONSUMER", key, group, consumer]])],
            ["XREADGROUP", "GROUP", group, consumer, "COUNT", 5, "STREAMS", key, chance.choice([">", ">", some[0]])],
            ["XREADGROUP", "GROUP", group, consumer, "COUNT", 9, *chance.choice([[], ["NOACK"]]), "STREAMS", "a", "b", ">", ">"],
            ["XACK", key, group, *some],
            ["XCLAIM", key, group, consumer, 0, *some, *chance.choice([[], ["FORCE"], ["JUSTID"], ["RETRYCOUNT", 7]])],
            ["XAUTOCLAIM", key, group, consumer, 0, some[0], "COUNT", 3],
            ["XPENDING", key, group],
            ["XINFO", "GROUPS", key],
        ])
        if command[0] in ("XREADGROUP", "XCLAIM", "XAUTOCLAIM") and peers.version(peer) < (7, 2):
            # Unlike later versions, Redis 7.0 creates no consumer for a read or a claim that finds nothing.
            yield from (["XGROUP", "CREATECONSUMER", name, group, consumer] for name in KEYS)
        yield command


def state(server, with_times=False, peer=settings.REDIS):
    """All that XINFO says about the streams, without what each server decides for itself or in which `peer`, if any, differs."""
    streams = {}
    with server.connect(protocol=3) as connection:
        for key in connection.ask("KEYS", "*"):
            stream = streams[key] = connection.ask("XINFO", "STREAM", key, "FULL", "COUNT", 0)
            del stream[b"radix-tree-keys"], stream[b"radix-tree-nodes"]
            for group in stream[b"groups"]:
                for holder in [group, *group[b"consumers"]]:
                    holder.pop(b"seen-time", None)
                    if b"active-time" in holder:
                        holder[b"active-time"] = holder[b"active-time"] > 0
                    if not with_times:
                        holder[b"pending"] = [entry[:-2] + entry[-1:] for entry in holder[b"pending"]]
    return without(streams, *(STREAM_FIELDS_NOT_IN_7 if peer and peers.version(peer) < (7, 2) else STREAM_FIELDS_OF_8))


def play(server, seed, count=STEPS, protocol=2, peer=settings.REDIS):
    with server.connect(protocol=protocol, timeout=60) as connection:
        return [connection.command(*command) for command in commands(seed, count, peer=peer)]


@pytest.mark.parametrize("seed", range(settings.by_tier(2, 40)))
def test_replies_and_state_equal_redis(node, oracle, seed):
    ours, theirs = (play(server, seed, protocol=2 + seed % 2, peer=oracle.binary) for server in (node, oracle))
    for command, our_reply, their_reply in zip(commands(seed, STEPS, peer=oracle.binary), ours, theirs, strict=True):
        # Redis's errors quote a name only up to a zero byte.
        assert agree(command, our_reply.replace(b"g\0'", b"g'"), their_reply), (command, our_reply, their_reply)
    assert state(node, peer=oracle.binary) == state(oracle, peer=oracle.binary)


@pytest.mark.parametrize("from_redis", [True, False])
def test_payloads_travel_both_ways(start, from_redis):
    redis = start({"sanitize-dump-payload": "yes"}, binary=settings.REDIS)
    source, target = (redis, start()) if from_redis else (start(), redis)
    play(source, 7)
    with source.connect() as reader, target.connect() as writer:
        for key in KEYS:
            assert writer.ask("RESTORE", key, 0, reader.ask("DUMP", key)) == b"OK"
    assert state(target, with_times=True) == state(source, with_times=True)


def test_replicas_and_the_aof_repeat_groups(start):
    primary = start({"appendonly": "yes"}, cores=2)
    replicas = [start(cores=1), start(binary=settings.REDIS)]
    for replica in replicas:
        follow(replica, primary)
    play(primary, 11)
    expected = state(primary, with_times=True)
    for replica in replicas:
        wait_for(lambda replica=replica: state(replica, with_times=True) == expected, "the replica differs")
    counters = without(state(primary, peer=None), b"active-time")
    assert without(state(replicas[0], peer=None), b"active-time") == counters
    primary.stop()
    assert state(primary.start(), with_times=True) == expected
    assert without(state(primary, peer=None), b"active-time") == counters


def test_follows_a_redis_primary(start):
    primary, replica, redis_replica = start(binary=settings.REDIS), start(cores=2), start(binary=settings.REDIS)
    with primary.connect() as connection:
        connection.ask("CONFIG", "SET", "repl-diskless-sync-delay", 0)
        for follower in (replica, redis_replica):
            follow(follower, primary)
        play(primary, 12)
        connection.pipeline([["XADD", "long", "MAXLEN", "~", 150, "LIMIT", 100, "*", "f", "v"]] * 400)
        assert connection.ask("WAIT", 2, 0) == 2
    # Redis does not replicate every delivery count, so its own replica is the measure.
    assert state(replica) == state(redis_replica)


def test_approximate_trimming_keeps_to_its_limit(node):
    with node.connect() as connection:
        connection.pipeline([["XADD", "s", number, "f", "v"] for number in range(1, 51)])
        assert connection.ask("XTRIM", "s", "MAXLEN", "~", 10, "LIMIT", 15) == 15
        assert connection.ask("XTRIM", "s", "MAXLEN", "~", 10) == 25


def block(node, connection, *command):
    waiting = int(node.info("clients")["blocked_clients"])
    connection.send(encode(*command))
    wait_for(lambda: int(node.info("clients")["blocked_clients"]) > waiting, "the reader did not block")


@pytest.mark.parametrize("key", ["a", "b"])
def test_an_entry_wakes_every_reader_and_one_consumer(node, key):
    with node.connect() as writer, node.connect() as reader, node.connect() as first, node.connect() as second:
        for name in ("a", "b"):
            writer.ask("XADD", name, 1, "old", "entry")
            writer.ask("XGROUP", "CREATE", name, "g", "$")
        block(node, reader, "XREAD", "BLOCK", 0, "STREAMS", "a", "b", "$", "$")
        block(node, first, "XREADGROUP", "GROUP", "g", "first", "COUNT", 1, "BLOCK", 0, "STREAMS", "a", "b", ">", ">")
        block(node, second, "XREADGROUP", "GROUP", "g", "second", "COUNT", 1, "BLOCK", 0, "STREAMS", "a", "b", ">", ">")
        writer.ask("XADD", key, 2, "f", "v")
        assert parse(reader.read()) == [[key.encode(), [[b"2-0", [b"f", b"v"]]]]]
        writer.ask("XADD", key, 3, "f", "v")
        delivered = sorted(parse(consumer.read()) for consumer in (first, second))
        assert delivered == [[[key.encode(), [[number, [b"f", b"v"]]]]] for number in (b"2-0", b"3-0")]
        assert writer.ask("XPENDING", key, "g")[3] == [[b"first", b"1"], [b"second", b"1"]]


@pytest.mark.parametrize(("command", "code"), [
    (["DEL", "s"], "NOGROUP"), (["XGROUP", "DESTROY", "s", "g"], "NOGROUP"), (["SET", "s", "v"], "WRONGTYPE"),
])
def test_a_consumer_is_released_when_its_group_goes(node, command, code):
    with node.connect() as writer, node.connect() as consumer:
        writer.ask("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")
        block(node, consumer, "XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", "s", ">")
        writer.ask(*command)
        reply = parse(consumer.read())
        assert isinstance(reply, ErrorReply) and reply.startswith(code)


def test_a_damaged_payload_is_refused_or_usable(node1):
    chance = random.Random(3)
    refused = 0
    with node1.connect() as connection:
        connection.pipeline([*commands(5, 120, size_max=1), ["XTRIM", "a", "MAXLEN", 4]])
        body = connection.ask("DUMP", "a")[:-8]
        for _ in range(400):
            damaged = bytearray(body)
            damaged[chance.randrange(1, len(body) - 2)] = chance.randrange(256)
            reply = connection.ask("RESTORE", "copy", 0, bytes(damaged) + crc64(damaged).to_bytes(8, "little"), "REPLACE")
            refused += isinstance(reply, ErrorReply)
            connection.ask("XINFO", "STREAM", "copy", "FULL")
            connection.ask("DUMP", "copy")
    assert 0 < refused < 400


# Around each change in the length of a stored ID.
NUMBERS = sorted({0, 1, 9, 10, 239, 240, 10**12 - 1, 10**12, 10**13, 10**19 - 1, 10**19, 2**64 - 1,
                  *[256**length + step for length in range(1, 8) for step in (-1, 0)]})


def test_ids_of_every_length_keep_their_order(node1, redis):
    ids = [f"{millis}-{sequence}" for millis in NUMBERS for sequence in NUMBERS][1:]
    lines = [["XADD", "s", name, "f", "v"] for name in ids]
    lines += [[command, "s", name, end, "COUNT", 2] for name in ids[::7] for command, end in (("XRANGE", "+"), ("XREVRANGE", "-"))]
    lines += [["XRANGE", "s", "0009-010", "010"], ["XGROUP", "CREATE", "s", "g", 0]]
    lines += [["XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">"], ["XACK", "s", "g", *ids[::3]], ["XDEL", "s", *ids[::5]]]
    lines += [["XAUTOCLAIM", "s", "g", "d", 0, 0, "COUNT", 1000], ["XPENDING", "s", "g"]]
    with node1.connect() as ours, redis.connect() as theirs:
        assert ours.pipeline(lines) == theirs.pipeline(lines)


def test_groups_and_consumers_with_names_of_every_length(node1, redis):
    lines = [["XADD", "s", number, "f", "v"] for number in range(1, 4)]
    for length in range(0, 120):
        group, consumer = "g" * length, "c\0" * (length % 50)
        lines += [["XGROUP", "CREATE", "s", group, 0], ["XREADGROUP", "GROUP", group, consumer, "STREAMS", "s", ">"]]
        lines += [["XACK", "s", group, 1], ["XCLAIM", "s", group, "d" * length, 0, 2], ["XPENDING", "s", group]]
    with node1.connect() as ours, redis.connect() as theirs:
        assert ours.pipeline(lines) == theirs.pipeline(lines)
    assert state(node1) == state(redis)


@pytest.mark.parametrize("name_length", [1, 150])
def test_entries_keep_their_names_whether_shared_or_not(node1, redis, name_length):
    """With more lists of names, or longer ones, than a stream shares."""
    chance = random.Random(name_length)
    names = ["", "a", "ab", "\0", "n" * name_length]
    lists = [chance.choices(names, k=chance.choice([1, 2, 3, 4, 140])) for _ in range(80)]
    lines = [
        ["XADD", "s", "MAXLEN", 300, number, *[word for name in chance.choice(lists) for word in (name, f"v{number}")]]
        for number in range(1, 500)
    ]
    with node1.connect() as ours, redis.connect() as theirs:
        assert ours.pipeline(lines) == theirs.pipeline(lines)
        payload = ours.ask("DUMP", "s")
        for connection in (ours, theirs):
            assert connection.ask("RESTORE", "restored", 0, payload) == b"OK"
            assert connection.ask("COPY", "s", "copied") == 1
        # The restored stream shares other lists, since it has not seen the trimmed entries.
        assert ours.ask("DUMP", "restored") == payload
        for key in ("s", "restored", "copied"):
            more = [["XADD", key, 1000 + number, *line[5:]] for number, line in enumerate(lines[:40])]
            more += [["XRANGE", key, "-", "+"]]
            assert ours.pipeline(more) == theirs.pipeline(more)


def test_repeated_field_names_take_no_memory(node1):
    with node1.connect() as connection:
        for key, name in (("a", "f"), ("b", "f" * 100)):
            connection.pipeline([["XADD", key, number, name, "v"] for number in range(1, 2001)])
        short, long = (connection.ask("MEMORY", "USAGE", key) for key in "ab")
        assert long < short + 2000


def varied_entries(seed, count):
    """IDs, numbers and texts around each change in the length of their listpack item, and of the record that holds an entry."""
    chance = random.Random(seed)
    numbers = [sign * 2**bits + step for bits in (0, 7, 12, 15, 23, 31, 62) for sign in (1, -1) for step in (-1, 0)]
    lengths = [0, 1, 6, 7, 8, 14, 15, 16, 17, 62, 63, 64, 125, 126, 127, 128, *range(235, 256), 4095, 4096]
    millis = 0
    for _ in range(count):
        millis += chance.choice([1, 1, 1, 1, 100, 4000, 2**16, 2**31, 2**40])
        names = chance.choice([["f"], ["f"], ["f"], ["f", "g"], [7, "n" * 70]])
        values = [chance.choice([chance.choice(numbers), "short", chance.randbytes(chance.choice(lengths))]) for _ in names]
        yield [f"{millis}-{chance.choice(NUMBERS)}", *[word for pair in zip(names, values, strict=True) for word in pair]]


@pytest.mark.parametrize("count", [1, 300, pytest.param(6000, marks=pytest.mark.long)])
def test_entries_of_every_size_survive_payloads_and_files(start, count):
    """The longest stream is decoded in pieces, and saved in slices."""
    node, redis = start(cores=1), start({"sanitize-dump-payload": "yes"}, binary=settings.REDIS)
    entries = list(varied_entries(count, count))
    lines = [["XADD", "s", *entry] for entry in entries] + [["XDEL", "s", entry[0]] for entry in entries[3::7]]
    lines += [["XGROUP", "CREATE", "s", "g", 0], ["XREADGROUP", "GROUP", "g", "c", "COUNT", count // 3 + 1, "STREAMS", "s", ">"]]
    with node.connect() as ours, redis.connect() as theirs:
        assert ours.pipeline(lines) == theirs.pipeline(lines)
        payloads = {"ours": ours.ask("DUMP", "s"), "theirs": theirs.ask("DUMP", "s")}
        for connection in (ours, theirs):
            for key, payload in payloads.items():
                assert connection.ask("RESTORE", key, 0, payload) == b"OK"
        assert ours.ask("DUMP", "ours") == payloads["ours"]
        more = [["XTRIM", "theirs", "MINID", entries[count // 2][0]], ["XADD", "theirs", 2**63, "f", "v"]]
        assert ours.pipeline(more) == theirs.pipeline(more)
        assert ours.ask("SAVE") == b"OK"
    expected = state(redis)
    assert state(node) == expected
    node.stop()
    assert state(node.start()) == expected


def test_a_node_with_any_byte_changed_is_refused_unless_redis_reads_the_same(start):
    node, redis = start(cores=1), start({"sanitize-dump-payload": "yes"}, binary=settings.REDIS)
    with node.connect() as ours, redis.connect() as theirs:
        for millis in (1, 2, 3, 300, 70000):
            ours.ask("XADD", "s", millis, "f", "v" * (millis % 19), *(["g", ""] if millis == 300 else []))
        body = ours.ask("DUMP", "s")[:-8]
        # Type, count of nodes, the node's key, and two bytes of length.
        first = 21
        for place in range(first, first + int.from_bytes(body[first : first + 4], "little")):
            for flipped in (0x01, 0x10, 0x40):
                damaged = body[:place] + bytes([body[place] ^ flipped]) + body[place + 1 :]
                restore = ["RESTORE", "copy", 0, damaged + crc64(damaged).to_bytes(8, "little"), "REPLACE"]
                if ours.ask(*restore) == b"OK":
                    assert theirs.ask(*restore) == b"OK", (place, flipped)
                    assert ours.ask("XRANGE", "copy", "-", "+") == theirs.ask("XRANGE", "copy", "-", "+"), (place, flipped)


def test_a_repeated_producer_record_takes_one_place(node1):
    with node1.connect() as connection:
        connection.ask("XADD", "old", 1, "f", "v")
        # This record has expired, so each call records it again.
        assert connection.ask("XIDMPRECORD", "old", "p", "m", "1-0") == b"OK"
        size = len(connection.ask("DUMP", "old"))
        assert connection.ask("XIDMPRECORD", "old", "p", "m", "1-0") == b"OK"
        assert len(connection.ask("DUMP", "old")) == size


def test_a_worker_reads_and_acknowledges_under_its_own_watch(start, cores):
    server = start(cores=cores)
    with server.connect() as worker, server.connect() as producer:
        producer.pipeline([("XGROUP", "CREATE", "jobs", "workers", 0, "MKSTREAM"), ("XADD", "jobs", "1-1", "job", 1)])
        acknowledge = [("MULTI",), ("INCR", "done"), ("XACK", "jobs", "workers", "1-1"), ("EXEC",)]
        worker.pipeline([("WATCH", "jobs"), ("XREADGROUP", "GROUP", "workers", "one", "STREAMS", "jobs", ">")])
        assert worker.pipeline(acknowledge)[-1] == b"*2\r\n:1\r\n:1\r\n"
        for change in [("XADD", "jobs", "2-1", "job", 2), ("XDEL", "jobs", "2-1"), ("XTRIM", "jobs", "MAXLEN", 0)]:
            worker.ask("WATCH", "jobs")
            producer.ask(*change)
            assert worker.pipeline(acknowledge)[-1] == b"*-1\r\n", change
