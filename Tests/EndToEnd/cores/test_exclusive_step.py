"""Scripts that compute key names run on the shards that the other cores hand over. `Tests/run races` runs this file too."""

import random
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import settings
from support.append_log import kill
from support.replication import ask, assert_copies, follow, with_cores
from support.resp import ErrorReply, encode, parse
from support.slots import keys_on_each_core
from support.waiting import wait_for

pytestmark = pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="Redis has no cores")

CORES = 4
KEYS = keys_on_each_core(CORES, 1)
COUNT = ("EVAL", "local n for i = 1, #ARGV do n = redis.call('INCR', ARGV[i]) end return n", 0, *KEYS)
ROUNDS = settings.by_tier(20, 500)
SETUPS = {
    "plain": {},
    "epoll": {"io-backend": "epoll"},
    "aof": {"appendonly": "yes", "appendfsync": "always"},
    "events": {"notify-keyspace-events": "KEA"},
    "limits": {"maxmemory-clients": "64mb", "client-output-buffer-limit": "normal 32mb 0 0"},
    "evicting": {"maxmemory": "64mb", "maxmemory-policy": "volatile-lru"},
}


def node_with(start, **directives):
    return start(with_cores(CORES, **{"shard-reserve": "1gb", **directives}))


def count_together(node, writers=5):
    """Returns what the scripts returned, while a reader checks that it never sees half of one."""

    def write(number):
        batch = [("MULTI",), COUNT, ("EXEC",)] if number == 0 else [COUNT] * 4
        with node.connect(timeout=120) as client:
            replies = [list(map(parse, client.pipeline(batch))) for _ in range(ROUNDS)]
        return [count for reply in replies for count in (reply[-1] if number == 0 else reply)]

    with ThreadPoolExecutor(writers) as pool, node.connect(timeout=120) as reader:
        work = [pool.submit(write, number) for number in range(writers)]
        while not all(one.done() for one in work):
            assert len(set(reader.ask("MGET", *KEYS))) == 1
        return [count for one in work for count in one.result()]


@pytest.mark.quick("plain", "aof")
@pytest.mark.parametrize("setup", SETUPS)
def test_scripts_are_atomic_and_reach_a_replica(start, setup):
    primary = node_with(start, **SETUPS[setup])
    replica = follow(start(), primary)
    counts = count_together(primary)
    assert sorted(counts) == list(range(1, len(counts) + 1))
    assert_copies(primary, replica)
    assert int(primary.info("coronet")["hand_overs"]) > 0
    assert primary.stop() == 0
    assert "ThreadSanitizer" not in primary.whole_log()


def test_acknowledged_scripts_survive_a_kill(start, folder):
    node = node_with(start, dir=folder, **SETUPS["aof"])
    total = len(count_together(node))
    kill(node)
    assert list(ask(node_with(start, dir=folder, **SETUPS["aof"]), "MGET", *KEYS)) == [b"%d" % total] * CORES


def test_a_script_that_never_ends_can_be_killed(start):
    node = node_with(start, **{"busy-reply-threshold": 20})
    with node.connect(timeout=60) as runner:
        runner.send(encode("EVAL", "while true do for i = 1, #ARGV do redis.call('GET', ARGV[i]) end end", 0, *KEYS) + encode(*COUNT))
        wait_for(lambda: isinstance(ask(node, "PING"), ErrorReply), "no BUSY")
        assert ask(node, "SCRIPT", "KILL") == b"OK"
        assert b"killed" in runner.read()
        second = parse(runner.read())
        # Its core may not have heard yet that the first has ended.
        assert second == 1 or second.startswith("BUSY")
    wait_for(lambda: ask(node, "PING") == b"PONG")


def test_a_pause_holds_a_script_that_waits_for_a_step(start):
    node = node_with(start)
    assert ask(node, "CLIENT", "PAUSE", 600_000, "WRITE") == b"OK"
    with node.connect(timeout=60) as client:
        client.send(encode(*COUNT))
        wait_for(lambda: b"cmd=eval" in ask(node, "CLIENT", "LIST"))
        assert set(ask(node, "MGET", *KEYS)) == {None}
        assert ask(node, "CLIENT", "UNPAUSE") == b"OK"
        assert parse(client.read()) == 1


# Declared keys, and commands that span shards.

TRANSFER = "redis.call('DECR', KEYS[1]) return redis.call('INCR', KEYS[2])"
LIBRARY = """#!lua name=bank
local function transfer(keys) redis.call('DECR', keys[1]) return redis.call('INCR', keys[2]) end
redis.register_function('transfer', transfer)
redis.register_function('read', function(keys) return redis.call('GET', keys[1]) end)
redis.register_function('computed', function(keys, args) return redis.call('MGET', unpack(args)) end)"""


def test_a_function_of_one_key_takes_no_step(start):
    node = node_with(start)
    assert ask(node, "FUNCTION", "LOAD", LIBRARY) == b"bank"
    ask(node, "MSET", *(word for key in KEYS for word in (key, key)))
    with node.connect() as client:
        read = [client.ask("FCALL", "read", 1, key) for key in KEYS]
        assert int(node.info("coronet")["hand_overs"]) == 0
        assert list(client.ask("FCALL", "computed", 0, *KEYS)) == read == list(client.ask("MGET", *KEYS))


@pytest.mark.quick("plain-2", "events-4")
@pytest.mark.parametrize("cores", [2, CORES])
@pytest.mark.parametrize("setup", ["plain", "aof", "events", "limits"])
def test_scripts_with_declared_keys_are_atomic(start, setup, cores):
    primary = start(with_cores(cores, **{"shard-reserve": "1gb", **SETUPS[setup]}))
    replica = follow(start(), primary)
    keys = keys_on_each_core(cores, 2)
    assert ask(primary, "FUNCTION", "LOAD", LIBRARY) == b"bank"

    def write(seed):
        draw = random.Random(seed)
        with primary.connect(timeout=120) as client:
            for _ in range(ROUNDS):
                batch = [(*draw.choice([("EVAL", TRANSFER), ("FCALL", "transfer")]), 2, *draw.sample(keys, 2)) for _ in range(2)]
                if draw.random() < 0.4:
                    batch = [("MULTI",), ("INCR", draw.choice(keys)), *batch, ("DECR", draw.choice(keys)), ("EXEC",)]
                replies = client.pipeline(batch)
                assert all(isinstance(n, int) for n in (parse(replies[-1]) if len(batch) > 2 else map(parse, replies)))

    def total(client):
        return sum(int(value or 0) for value in client.ask("MGET", *keys))

    with ThreadPoolExecutor(5) as pool, primary.connect(timeout=120) as reader:
        work = [pool.submit(write, seed) for seed in range(5)]
        while not all(one.done() for one in work):
            assert total(reader) == 0
        for one in work:
            one.result()
        assert total(reader) == 0
    assert_copies(primary, replica)


SPIN = "while true do redis.call('GET', KEYS[1]) redis.call('GET', KEYS[2]) end"


@pytest.mark.parametrize("in_multi", [False, True])
@pytest.mark.parametrize("owners", [(0, 0), (0, 1), (1, 1)])
def test_a_long_script_holds_only_its_declared_keys(start, owners, in_multi):
    node = start(with_cores(2, **{"shard-reserve": "1gb", "busy-reply-threshold": 3_600_000}))
    keys = keys_on_each_core(2, 1)
    script = ("EVAL", SPIN, 2, *(keys[owner] for owner in owners))
    with node.connect(timeout=60) as runner, node.connect(timeout=60) as other:
        runner.send(b"".join(encode(*request) for request in ([("MULTI",), script, ("EXEC",)] if in_multi else [script])))
        wait_for(lambda: "cmdstat_get" in node.info("commandstats"))
        for key in keys:
            assert other.ask("INCR", b"{%s}other" % key) == 1
        wait_for(lambda: other.ask("SCRIPT", "KILL") == b"OK")
        assert b"killed" in [runner.read() for _ in range(3 if in_multi else 1)][-1]


def test_a_transaction_of_copies_does_not_wait_for_a_long_script(start):
    node = start(with_cores(2, **{"shard-reserve": "1gb", "busy-reply-threshold": 3_600_000}))
    keys = keys_on_each_core(2, 1)
    others = [b"{%s}other" % key for key in keys]
    with node.connect(timeout=60) as runner, node.connect(timeout=60) as other:
        runner.send(encode("EVAL", SPIN, 2, *keys))
        wait_for(lambda: "cmdstat_get" in node.info("commandstats"))
        assert [other.ask("INCR", key) for key in others] == [1, 1]
        replies = other.pipeline([("MULTI",), *[("COPY", *others, "REPLACE")] * 40, ("EXEC",)])
        assert list(parse(replies[-1])) == [1] * 40
        wait_for(lambda: other.ask("SCRIPT", "KILL") == b"OK")
        assert b"killed" in runner.read()


@pytest.mark.parametrize("in_multi", [False, True])
def test_a_long_script_is_atomic_beside_other_keys(start, folder, in_multi):
    # On a slow machine the script runs for so long that others would get BUSY.
    patient = {"busy-reply-threshold": 120_000}
    primary = start(with_cores(2, dir=folder, **{"shard-reserve": "1gb", "appendonly": "yes", **patient}))
    replica = follow(start(), primary)
    keys, calls = keys_on_each_core(2, 1), 100 if settings.SANITIZED else 10_000
    script = ("EVAL", "for i = 1, ARGV[1] do redis.call('INCR', KEYS[1]) redis.call('INCR', KEYS[2]) end", 2, *keys, calls)

    def write():
        with primary.connect(timeout=120) as client:
            client.pipeline(([("MULTI",), script, ("EXEC",)] if in_multi else [script]) * 2)

    with ThreadPoolExecutor(1) as pool, primary.connect(timeout=120) as other:
        work = pool.submit(write)
        while not work.done():
            other.pipeline([("INCR", b"{%s}other" % key) for key in keys] * 2)
            (count,) = {int(value or 0) for value in other.ask("MGET", *keys)}
            assert count % calls == 0
        work.result()
        assert list(other.ask("MGET", *keys)) == [b"%d" % (2 * calls)] * 2
    assert_copies(primary, replica)


@pytest.mark.quick("2")
@pytest.mark.parametrize("cores", [2, CORES])
def test_commands_that_span_shards_do_the_same_in_a_script(start, cores):
    """The same random commands go to one node as they are, and to another through scripts."""
    plain, scripted = (start(with_cores(cores, **{"shard-reserve": "1gb"})) for _ in range(2))
    replica = follow(start(), scripted)
    keys, draw = keys_on_each_core(cores, 2), random.Random(cores)
    forms = """RPUSH k n n|SADD k n n|ZADD k n n|SET k n|MSET k n k n|MSETNX k n k n|MGET k k k|EXISTS k k k|TOUCH k k
        |DEL k k|UNLINK k k|RENAME k k|RENAMENX k k|COPY k k REPLACE|RPOPLPUSH k k|LMOVE k k LEFT RIGHT|SMOVE k k n
        |SUNIONSTORE k k k|SINTERCARD 2 k k|ZUNIONSTORE k 2 k k|ZRANGESTORE k k 0 -1|LMPOP 2 k k LEFT|BITOP OR k k k""".split("|")
    with plain.connect() as direct, scripted.connect() as client:
        for _ in range(settings.by_tier(600, 10_000)):
            words = draw.choice(forms).split()
            command = [draw.choice(keys) if word == "k" else draw.randrange(4) if word == "n" else word for word in words]
            assert client.ask("EVAL", "return redis.pcall(unpack(ARGV))", 0, *command) == direct.ask(*command), command
    assert_copies(scripted, replica)


@pytest.mark.parametrize("cores", [2, CORES])
def test_sort_with_patterns_does_the_same_as_on_one_core(start, cores):
    one, many = (start(with_cores(count, **{"shard-reserve": "1gb"})) for count in (1, cores))
    replica, draw = follow(start(), many), random.Random(cores)
    writes = [("RPUSH", "list", *range(12), 3), ("SADD", "set", *range(12)), ("SET", "text", 1)]
    for number in range(10):
        writes += [("SET", f"w:{number}", draw.randrange(5)), ("HSET", f"h:{number}", "name", f"n{draw.randrange(5)}")]
    options = ["BY w:*", "BY h:*->name", "BY none:*", "GET w:*", "GET #", "GET h:*->name", "ALPHA", "DESC", "LIMIT 2 5", "STORE out", "x"]
    sorts = [
        ("SORT", draw.choice(["list", "set", "text", "missing"]), *" ".join(draw.sample(options, 3)).split()) for _ in range(300)
    ]
    with one.connect() as expected, many.connect() as client:
        for batch in (writes, sorts, [("LRANGE", "out", 0, -1)]):
            assert client.pipeline(batch) == expected.pipeline(batch)
    assert_copies(many, replica)


@pytest.mark.parametrize("read", ["MGET", "EXISTS", "TOUCH"])
def test_a_read_that_follows_a_write_across_cores_is_counted(start, read):
    node = node_with(start)
    with node.connect() as client:
        client.pipeline([("MSET", *(word for key in KEYS for word in (key, 1))), (read, *KEYS)] * 20)
    assert node.info("commandstats")[f"cmdstat_{read.lower()}"].startswith("calls=20,")


@pytest.mark.parametrize("setup", ["plain", "aof", "events", "evicting"])
def test_long_transactions_across_cores_do_the_same_as_in_redis(start, redis, setup):
    node = node_with(start, **SETUPS[setup])
    replica, draw = follow(start(), node), random.Random(setup)
    forms = ["COPY k k", "COPY k k REPLACE", "RENAME k k", "RENAMENX k k", "LMOVE k k LEFT RIGHT", "RPOPLPUSH k k",
             "SMOVE k k n", "SADD k n", "MSETNX k n k n", "MSET k n k n", "UNLINK k k", "EXISTS k k", "RPUSH k n",
             "INCR k", "PUBLISH news n"]

    def command():
        return [{"k": draw.choice(KEYS), "n": draw.randrange(9)}.get(word, word) for word in draw.choice(forms).split()]

    with node.connect() as client, redis.connect() as expected:
        for number in range(ROUNDS):
            watch = [("WATCH", draw.choice(KEYS)), ("SET", draw.choice(KEYS), number)] * (number % 2)
            batch = [*watch, ("MULTI",), *(command() for _ in range(80)), ("EXEC",), ("MGET", *KEYS)]
            assert client.pipeline(batch) == expected.pipeline(batch), batch
    assert int(node.info("coronet")["hand_overs"]) > 0
    assert_copies(node, replica)


def test_a_transaction_that_may_take_long_borrows_no_shard(start):
    node, other = node_with(start), ("ZUNIONSTORE", KEYS[2], 1, KEYS[3])
    with node.connect() as client:
        replies = client.pipeline([("MULTI",), *[("COPY", KEYS[0], KEYS[1])] * 40, other, ("EXEC",)])
    assert len(parse(replies[-1])) == 41
    assert int(node.info("coronet")["hand_overs"]) == 0
