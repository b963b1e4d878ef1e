"""By default, readers, subscribers, replicas and the AOF see a connection's requests in their order, as if one thread ran them."""

import random
import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest
from support import settings
from support.append_log import last_increment
from support.replication import ask, assert_copies, follow, with_cores
from support.resp import encode, parse
from support.slots import keys_on_each_core
from support.waiting import wait_for

CORE_COUNTS = pytest.mark.parametrize("count", [2, 3, 8])
SCRIPT = "return redis.call('SET', KEYS[1], ARGV[1])"
STORES = {
    "set": lambda key, other, value: [("SET", key, value)],
    "mset": lambda key, other, value: [("MSET", other, 0, key, value)],
    "transaction": lambda key, other, value: [("MULTI",), ("SET", key, value), ("EXEC",)],
    "transaction across": lambda key, other, value: [("MULTI",), ("SET", other, 0), ("SET", key, value), ("EXEC",)],
    "watched": lambda key, other, value: [("WATCH", "never"), ("MULTI",), ("SET", key, value), ("EXEC",)],
    "script": lambda key, other, value: [("EVAL", SCRIPT, 1, key, value)],
    "rename": lambda key, other, value: [("SET", other, value), ("RENAME", other, key)],
}


def connect(stack, node, count):
    return [stack.enter_context(node.connect()) for _ in range(count)]


def exchange(pipelines):
    """Sends all before it reads any."""
    for connection, commands in pipelines:
        connection.send(b"".join(encode(*command) for command in commands))
    return {connection: [parse(reply) for reply in connection.read_many(len(commands))] for connection, commands in pipelines}


@pytest.mark.quick("node-3", "aof-2")
@CORE_COUNTS
@pytest.mark.parametrize("where", ["node", "aof", "replica"])
def test_no_reader_finds_a_later_write_without_an_earlier_one(start, count, where):
    node, chance = start(with_cores(count, appendonly="yes" if where == "aof" else "no")), random.Random(settings.seed())
    read = follow(start(with_cores(count)), node) if where == "replica" else node
    keys, drafts = keys_on_each_core(count, 2), keys_on_each_core(count, 1, "draft")
    ask(node, "MSET", *(word for key in keys for word in (key, 0)))
    assert_copies(node, *[read] * (read is not node))
    backwards = keys[::-1]
    with ExitStack() as stack:
        writers, readers = connect(stack, node, 6), connect(stack, read, 6)
        reads = [*(("GET", key) for key in backwards), ("MGET", *backwards)] * 3
        for number in range(1, settings.by_tier(300, 5000)):
            kinds = chance.choice([["set"], list(STORES)])
            writes = [command for key in keys for command in STORES[chance.choice(kinds)](key, chance.choice(drafts), number)]
            pipelines = [(chance.choice(writers), writes), *((reader, reads) for reader in readers)]
            chance.shuffle(pipelines)
            replies = exchange(pipelines)
            for reader in readers:
                for first in range(0, len(reads), len(keys) + 1):
                    for values in replies[reader][first:first + len(keys)], replies[reader][first + len(keys)]:
                        assert list(map(int, values)) == sorted(map(int, values))


def random_writes(chance, count, client, first, length):
    """Writes whose values name their client and count up, among reads. The clients share their keys."""
    keys, commands = keys_on_each_core(count, 4), []
    kinds = chance.choice([["set"], ["set", "mset", "transaction", "transaction across"], [*STORES][:-1]])
    for number in range(first, first + length):
        commands += STORES[chance.choice(kinds)](*chance.sample(keys, 2), f"<{client}:{number}>")
        commands += [("GET", chance.choice(keys))] * (chance.random() < 0.3)
    return commands


@pytest.mark.quick("node-3")
@CORE_COUNTS
@pytest.mark.parametrize("where", ["node", "replica"])
def test_every_prefix_of_the_aof_has_a_prefix_of_each_connection(start, count, where):
    directives, chance = with_cores(count, **{"appendonly": "yes", "auto-aof-rewrite-percentage": 0}), random.Random(settings.seed())
    node = start(directives)
    logger = follow(start(directives), node) if where == "replica" else node
    sent = [0] * 6
    with ExitStack() as stack:
        writers = connect(stack, node, len(sent))
        for _ in range(settings.by_tier(20, 300)):
            lengths = [chance.choice([1, 2, 20, 700]) for _ in sent]
            exchange([(writer, random_writes(chance, count, n, sent[n], lengths[n])) for n, writer in enumerate(writers)])
            sent = [sum(pair) for pair in zip(sent, lengths, strict=True)]
    assert_copies(node, *[logger] * (logger is not node))
    logger.stop()
    found, latest, is_open = [0] * len(sent), [-1] * len(sent), False
    for match in re.finditer(rb"(?i)\n(multi|exec)\r|<(\d+):(\d+)>", last_increment(logger.directory).read_bytes()):
        if match[1]:
            is_open = match[1].lower() == b"multi"
        else:
            client = int(match[2])
            found[client], latest[client] = found[client] + 1, max(latest[client], int(match[3]))
        assert is_open or found == [number + 1 for number in latest]
    assert found == sent


@pytest.mark.parametrize("keys", [["{a}"], ["{b}"], ["{a}", "{b}"]], ids=str)
def test_a_deep_pipeline_of_short_transactions_is_recorded(start, keys):
    with start(with_cores(2, appendonly="yes")).connect() as connection:
        replies = connection.pipeline([each for key in keys * 2000 for each in [("MULTI",), ("INCR", key), ("EXEC",)]])
        assert parse(replies[-1]) == [2000]


@pytest.mark.parametrize("tag", ["{a}", "{b}"])
@pytest.mark.parametrize("aof", ["no", "yes"])
def test_a_blocked_client_is_served_before_the_next_request_of_a_pipeline(start, tag, aof):
    node, first, second = start(with_cores(2, appendonly=aof)), tag + "1", tag + "2"
    for blocked, pipeline, expected in [
        (("BLPOP", first, second, 0), [("RPUSH", second, "x"), ("RPUSH", first, "y"), ("LLEN", first), ("LLEN", second)], [1, 1, 1, 0]),
        (("BLMOVE", first, second, "LEFT", "LEFT", 0), [("RPUSH", first, "x"), ("LLEN", second), ("RPUSH", second, "y")], [1, 1, 2]),
    ] * 4:
        with node.connect() as worker, node.connect() as writer:
            writer.ask("DEL", first, second)
            worker.send(encode(*blocked))
            wait_for(lambda: node.info("clients")["blocked_clients"] == "1")
            assert [parse(reply) for reply in writer.pipeline([("SET", "{a}", 1), ("SET", "{b}", 1), *pipeline])[2:]] == expected


@pytest.mark.medium
@CORE_COUNTS
def test_pipelines_steps_and_blocked_clients_never_wait_for_each_other(start, count):
    node = start(with_cores(count))
    replica = follow(start(with_cores(2)), node)

    def work(number):
        chance = random.Random(f"{settings.seed()} {number}")

        def key():
            return f"{{{chance.choice('ab')}}}{chance.randrange(3)}"

        def request():
            if number < 4:
                return chance.choice([("BLMOVE", key(), key(), "LEFT", "RIGHT", 0.005), ("BLPOP", key(), key(), key(), 0.005)])
            return chance.choice([
                ("RPUSH", key(), number), ("RPUSH", key(), number), ("LPOP", key()), ("DEL", key(), key()), ("EXISTS", key(), key()),
                ("EVAL", "return redis.call('RPUSH', KEYS[1], 1)", 1, key()),
            ] * 2 + [("LMOVE", key(), key(), "LEFT", "RIGHT"), ("COPY", key(), key(), "REPLACE")])

        with node.connect() as connection:
            for _ in range(settings.by_tier(400, 5000)):
                commands = [request() for _ in range(3 if number < 4 else chance.choice([1, 4, 16, 40]))]
                for first in range(0, len(commands), 3):
                    connection.send(b"".join(encode(*command) for command in commands[first:first + 3]))
                assert len(connection.read_many(len(commands))) == len(commands)

    with ThreadPoolExecutor(12) as pool:
        list(pool.map(work, range(12)))
    assert_copies(node, replica)


@pytest.mark.parametrize("is_transaction", [False, True])
def test_a_client_does_not_subscribe_to_its_own_earlier_message(start, is_transaction):
    node, commands = start(with_cores(3)), [("PUBLISH", "title", 1), ("SUBSCRIBE", "title")]
    with ExitStack() as stack:
        for subscriber in connect(stack, node, 12):
            subscriber.command("SUBSCRIBE", "title")
        replies = connect(stack, node, 1)[0].pipeline([("MULTI",), *commands, ("EXEC",)] if is_transaction else commands)
        assert (parse(replies[-1])[0] if is_transaction else parse(replies[0])) == 12


@pytest.mark.quick("3")
@CORE_COUNTS
def test_all_subscribers_get_one_order(start, count):
    node = start(with_cores(count))
    with ExitStack() as stack:
        publishers, subscribers = connect(stack, node, 8), connect(stack, node, 12)
        for subscriber in subscribers:
            subscriber.command("SUBSCRIBE", "title")
        for turn in range(settings.by_tier(200, 3000)):
            replies = exchange([(each, [("PUBLISH", "title", f"{turn}:{n}")] * 2) for n, each in enumerate(publishers)])
            assert list(replies.values()) == [[12, 12]] * 8
            assert len({tuple(subscriber.read_many(16)) for subscriber in subscribers}) == 1


@CORE_COUNTS
@pytest.mark.parametrize("aof", ["no", "yes"])
def test_the_events_of_a_pipeline_keep_its_order(start, count, aof):
    node, keys = start(with_cores(count, **{"notify-keyspace-events": "E$", "appendonly": aof})), keys_on_each_core(count, 20)
    with ExitStack() as stack:
        subscribers = connect(stack, node, 4)
        for subscriber in subscribers:
            subscriber.command("SUBSCRIBE", "__keyevent@0__:set")
        for writer in connect(stack, node, 4):
            writer.pipeline([("SET", key, 1) for key in keys])
            for subscriber in subscribers:
                assert [parse(message)[2] for message in subscriber.read_many(len(keys))] == keys


def events_of(node, batches):
    with node.connect() as client, node.connect() as listener:
        listener.command("PSUBSCRIBE", "__keyevent@0__:*")
        for batch in batches:
            client.pipeline(batch)
        client.ask("PUBLISH", "__keyevent@0__:end", "end")
        return list(iter(lambda: parse(listener.read())[2:], [b"__keyevent@0__:end", b"end"]))


@pytest.mark.quick("yes-3")
@CORE_COUNTS
@pytest.mark.parametrize("aof", ["no", "yes"])
def test_the_events_of_a_command_or_transaction_are_those_of_one_core(start, count, aof):
    chance, batches = random.Random(settings.seed()), []

    def write():
        a, b, c = chance.sample([f"string{number}" for number in range(8)], 3)
        first, second = chance.sample(range(4), 2)
        return chance.choice([
            ("MSET", a, 1, b, 2, c, 3), ("MSETNX", a, 1, b, 2), ("MSETEX", 2, a, 1, b, 2), ("DEL", a, b, c), ("UNLINK", a, b),
            ("RENAME", a, b), ("RENAMENX", a, b), ("SET", a, 1), ("COPY", a, b, "REPLACE"), ("RPUSH", f"list{first}", 1),
            ("LMOVE", f"list{first}", f"list{second}", "LEFT", "LEFT"), ("SADD", f"set{first}", 1),
            ("SMOVE", f"set{first}", f"set{second}", 1),
        ])

    for _ in range(settings.by_tier(300, 3000)):
        batches.append(chance.choice([
            [write()], [write(), write()], [("MULTI",), write(), write(), write(), ("EXEC",)],
            [("EVAL", "return redis.pcall(unpack(ARGV))", 0, *write())],
        ]))
    directives = {"notify-keyspace-events": "EA", "appendonly": aof}
    expected = events_of(start(with_cores(1, **directives)), batches)
    assert len(expected) > len(batches)
    assert events_of(start(with_cores(count, **directives)), batches) == expected


@pytest.mark.parametrize("count", [1, 3])
@pytest.mark.parametrize("script_first", [False, True])
def test_a_transaction_has_one_time_in_its_scripts_too(start, count, script_first):
    script = ("EVAL", "for i = 1, 100000 do end return redis.call('TIME')", 0)
    with start(with_cores(count)).connect() as connection:
        times = parse(connection.pipeline([("MULTI",), *[script] * script_first, ("TIME",), script, ("TIME",), ("EXEC",)])[-1])
        assert all(each == times[0] for each in times) and connection.ask("TIME") != times[0]


def test_a_script_without_flags_may_use_any_key_of_a_cluster_node(cluster):
    node, pages = cluster.add(with_cores(3)), [f"page:{number}" for number in range(100)]
    cluster.form(primaries=1)
    clear = "for _, key in ipairs(redis.call('SMEMBERS', KEYS[1])) do redis.call('DEL', key) end return redis.call('DEL', KEYS[1])"
    with node.connect() as connection:
        connection.pipeline([*(("SET", page, 1) for page in pages), ("SADD", "tag", *pages)])
        assert [connection.ask("EVAL", clear, 1, "tag"), connection.ask("DBSIZE")] == [1, 0]


@pytest.mark.quick("2")
@pytest.mark.parametrize("cores", [2, 4])
def test_a_reading_transaction_may_meet_a_full_batch_behind_a_write_across_cores(start, cores):
    """A batch for one core takes 256 requests."""
    keys = [f"k{number}" for number in range(8)]
    with start({"appendonly": "yes", "cpus": f"0-{cores - 1}", "cpu-pinning": "no"}).connect() as client:
        for count in range(236, 266):
            for filler in keys:
                write = ("MSET", *(word for key in keys for word in (key, count)))
                reads = [("GET", key) for key in keys if key != filler] + [("GET", filler)]
                filling = [("MULTI",), write, *[("GET", filler)] * count, ("EXEC",)]
                replies = client.pipeline([*filling, ("MULTI",), *reads, ("EXEC",)])
                assert replies[-1] == b"*8\r\n" + b"$3\r\n%d\r\n" % count * 8
