"""`value-compression`: it saves memory, and no client can tell otherwise."""

import random

import pytest
from differential import Differential, quiesce
from support import memcached, settings
from support.proxy import Proxy
from support.records import records
from support.replication import ask, assert_copies, follow, with_cores
from support.resp import ErrorReply
from support.routing import Client
from support.server import EVERY_VALUE_COMPRESSED, Server
from support.waiting import wait_for

MB = 1 << 20
ON = {"value-compression": "yes", "huge-pages": "no", "repl-diskless-sync-delay": 0}
AT_ONCE = {**ON, "value-compression-idle": 0}


def number(server, field):
    return int(server.info()[field])


def in_batches(server, commands):
    with Client(server) as client:
        return [reply for first in range(0, len(commands), 200) for reply in client.run_all(commands[first:first + 200])]


def store(server, values):
    in_batches(server, [("SET", *pair) for pair in values.items()])


def assert_holds(server, values):
    assert in_batches(server, [("GET", key) for key in values]) == list(values.values())


def wait_until(server, field, condition):
    wait_for(lambda: condition(number(server, field)), f"{field} is not as expected", seconds=90)


def wait_until_compressed(server, count):
    wait_until(server, "compressed_values", lambda found: found == count)


def stored_share(server):
    info = server.info("compression")
    return int(info["compressed_stored_bytes"]) / max(1, int(info["compressed_plain_bytes"]))


def test_it_is_off_by_default_and_can_be_turned_on_and_off(start):
    node, values = start({"value-compression-idle": 1, "huge-pages": "no"}, cores=2), records(6000)
    store(node, values)
    plain = number(node, "used_memory")
    assert set(node.info("compression").values()) == {"0"}
    assert ask(node, "CONFIG", "SET", "value-compression", "yes") == b"OK"
    wait_until_compressed(node, len(values))
    wait_until(node, "used_memory", lambda used: used < 0.5 * plain)
    assert number(node, "compression_dictionaries") >= 1 and number(node, "compression_saved_bytes") > 0.4 * plain
    assert ask(node, "OBJECT", "ENCODING", "order:1") == b"compressed"
    assert_holds(node, values)
    assert ask(node, "CONFIG", "SET", "value-compression", "no") == b"OK"
    wait_until_compressed(node, 0)
    wait_until(node, "compression_overhead_bytes", lambda overhead: overhead == 0)
    assert ask(node, "OBJECT", "ENCODING", "order:1") == b"raw"
    assert_holds(node, values)


def test_a_hot_value_becomes_plain_and_stays_so(start):
    node = start(AT_ONCE)
    store(node, records(10))
    wait_until_compressed(node, 10)
    ask(node, "CONFIG", "SET", "value-compression-idle", 3600)
    for _ in range(20):
        ask(node, "GET", "order:1")
    wait_until_compressed(node, 9)
    assert (number(node, "compression_promotions"), number(node, "compressions")) == (1, 10)


# Each runs on `a` and `b`, which have a TTL, a tag and Memcached flags between them.
COMMANDS = [
    "GET a", "MGET a b a", "STRLEN a", "GETRANGE a 3 70", "GETDEL a", "GETEX a PERSIST", "GETSET a x", "SET a x GET", "APPEND a x",
    "SETRANGE a 2 x", "SETRANGE a 2000 x", "SETBIT a 9 1", "GETBIT a 9", "BITCOUNT a", "BITPOS a 0", "BITFIELD a INCRBY u8 8 1",
    "BITOP XOR c a b", "BITOP OR a a b a b a b", "LCS a b LEN", "INCR a", "COPY a c", "COPY a b REPLACE", "COPY b c DB 1", "RENAME a c",
    "RENAME b a", "MOVE b 1", "DUMP a", "DUMP b", "DIGEST a", "DEBUG DIGEST-VALUE a b", "MSET a 1 b 2", "PERSIST a", "TAG.INVALIDATE t",
    "SORT list BY nosort GET *", "PFADD sketch x", "PFCOUNT sketch", "PFMERGE c sketch", "DEBUG RELOAD", "SWAPDB 0 1",
    ("EVAL", "return {redis.call('GET', 'a'), redis.call('APPEND', 'b', 'x'), redis.call('GET', 'b')}", 0),
]


@pytest.mark.quick("0-1", "900-3")
@pytest.mark.parametrize(("size", "count"), [(0, 1), (900, 1), (900, 3), (MB, 2)])
def test_commands_reply_and_write_as_without_it(start, size, count):
    directives = with_cores(count, **{"huge-pages": "no"})
    ours, plain = start({**directives, **EVERY_VALUE_COMPRESSED}), start(directives)
    a, b = ((value * 1200)[:size] for value in records(2).values())
    ask(plain, "PFADD", "sketch", *range(5000))
    setup = [
        ("FLUSHALL",), ("SET", "a", a, "PXAT", 4_000_000_000_000), ("TAG.SET", "b", b, "TAGS", "t"), ("RPUSH", "list", "a", "b"),
        ("SET", "sketch", ask(plain, "GET", "sketch"))]
    with Client(ours) as one, Client(plain) as other:
        for command in COMMANDS:
            words = command.split() if isinstance(command, str) else command
            if size == MB and words[0] in ("LCS", "DEBUG"):
                continue
            one.run_all(setup)
            other.run_all(setup)
            wait_for(lambda: b"compressed_values:3" in one.run("INFO", "compression"), every=0.002)
            questions = [words, ("MGET", "a", "b", "c", "sketch"), ("SELECT", 1), ("MGET", "a", "b", "c"), ("SELECT", 0)]
            replies = one.pipeline(questions)
            assert replies == other.pipeline(questions), command
            assert words[0] == "INCR" or not isinstance(replies[0], ErrorReply)


def test_compressing_is_no_write(start, cores):
    directives = {"notify-keyspace-events": "KEA", "maxmemory-policy": "allkeys-lfu", "lfu-decay-time": 0, "value-compression-idle": 0}
    node, [value] = memcached.with_port(start, directives, cores=cores), records(1).values()
    assert memcached.say(node, f"ms k {len(value)} F7", value.decode()) == ["HD"]
    item = memcached.say(node, "mg k v f c s")
    with node.connect(protocol=3) as watcher:
        for command in (("CLIENT", "TRACKING", "ON"), ("GET", "k"), ("WATCH", "k"), ("PSUBSCRIBE", "*")):
            watcher.ask(*command)
        before = ask(node, "OBJECT", "FREQ", "k"), number(node, "rdb_changes_since_last_save")
        for answer, count in (("yes", 1), ("no", 0), ("yes", 1)):
            ask(node, "CONFIG", "SET", "value-compression", answer)
            wait_until_compressed(node, count)
        assert (ask(node, "OBJECT", "FREQ", "k"), number(node, "rdb_changes_since_last_save")) == before
        assert watcher.pipeline([("MULTI",), ("PING",), ("EXEC",)]) == [b"+OK\r\n", b"+QUEUED\r\n", b"*1\r\n+PONG\r\n"]
    assert memcached.say(node, "mg k v f c s") == item


def test_replies_equal_those_of_redis(start, cores):
    ours, theirs = start(EVERY_VALUE_COMPRESSED, cores=cores), start(binary=settings.ORACLE)
    quiesce(ours.address)
    quiesce(theirs.address)
    # Short batches, so that most commands find compressed values.
    Differential(ours.address, theirs.address, settings.seed(), batch=5).run(settings.scaled(4000, 300_000))
    assert number(ours, "decompressions") > 0


def test_what_does_not_shrink_or_is_too_long_stays_plain(start):
    node, chance = start({**AT_ONCE, "value-compression-max-size": "4kb"}), random.Random(1)
    values = {f"noise:{n}": chance.randbytes(500) for n in range(50)} | {"long": b"x" * 4097, "short": b"x" * 63, "fits": b"x" * 4096}
    store(node, values)
    wait_until(node, "compression_rejections", lambda count: count == 50)
    store(node, {"later": b"x" * 1000})
    wait_until_compressed(node, 2)
    assert number(node, "compression_rejections") == 50
    assert_holds(node, values)


def test_skewed_keys_on_eight_cores_share_a_dictionary(start):
    node = start(with_cores(8, **AT_ONCE))
    values = {b"{hot}" + key: value for key, value in records(2000).items()} | records(200, first=2000)
    store(node, values)
    wait_until_compressed(node, len(values))
    wait_for(lambda: stored_share(node) < 0.25, seconds=90)
    assert_holds(node, values)
    ask(node, "FLUSHALL")
    wait_until(node, "compression_dictionaries", lambda count: count == 0)


def test_each_key_group_has_its_own_dictionary_and_exact_bytes(start):
    node = start({**AT_ONCE, "key-group": ["users", "user:"]})
    # The same kind of value in both groups: one dictionary would do.
    values = {prefix + key: value for prefix in (b"user:", b"rest:") for key, value in records(700).items()}
    store(node, values)
    wait_for(lambda: number(node, "compression_dictionaries") == 2 and stored_share(node) < 0.25, seconds=90)
    assert_holds(node, values)

    def is_exact():
        sizes = in_batches(node, [("MEMORY", "USAGE", key) for key in values if key.startswith(b"user:")])
        return f"keys=700,bytes={sum(sizes)}," in node.info("keygroups")["keygroup_users"]

    wait_for(is_exact)


def test_a_key_group_near_its_max_is_compressed_and_loses_nothing_when_it_is_turned_off(start):
    node = start({**ON, "value-compression-idle": 3600, "maxmemory-policy": "allkeys-lru", "key-group": ["orders", "order:", "max", "1mb"]})
    values = records(1050)
    store(node, values)
    wait_until(node, "compressed_values", lambda count: count > 0)
    ask(node, "CONFIG", "SET", "value-compression-idle", 0)
    wait_until_compressed(node, len(values))
    wait_for(lambda: stored_share(node) < 0.27, seconds=90)
    ask(node, "CONFIG", "SET", "key-group", "orders order: max 800kb", "value-compression", "no")
    wait_until(node, "compressed_values", lambda count: count < len(values) / 2)
    assert_holds(node, values)
    assert number(node, "compressed_values") > 0 and number(node, "evicted_keys") == 0


@pytest.fixture
def full(start):
    """A node that evicts nothing and holds half as much again as its maxmemory, with the directives and the data."""
    directives, values = {**ON, "maxmemory": 10 * MB, "value-compression-idle": 3600, "appendonly": "yes"}, records(16_000)
    node = start(directives, cores=2)
    store(node, values)
    return node, directives, values


@pytest.mark.medium
@pytest.mark.parametrize("cores", [2, pytest.param(1, marks=pytest.mark.long)])
def test_data_that_fitted_fits_on_a_replica_and_after_a_restart(start, full, cores):
    node, directives, values = full
    ask(node, "SAVE")
    copies = [follow(start({**directives, "appendonly": "no"}, cores=3 - cores), node)]
    assert_copies(node, *copies)
    node.stop()
    for answer in ("yes", "no"):
        copies.append(start({**directives, "dir": node.directory, "appendonly": answer}, cores=cores))
    for copy in copies:
        assert number(copy, "used_memory_peak") <= 10 * MB
        assert ask(copy, "DBSIZE") == len(values)
    with Server(binary=settings.REDIS, directives={"dir": node.directory}) as redis:
        assert_holds(redis, values)


@pytest.mark.medium
@pytest.mark.each_value_once
@pytest.mark.parametrize("source", ["snapshot", "AOF", "primary"])
@pytest.mark.parametrize("cores, count, size", [(1, 4000, 2000), (2, 4000, 2000), (1, 400, 30_000), (2, 400, 30_000)])
def test_a_fast_load_stays_under_a_small_limit(start, source, cores, count, size):
    """A core can load more than this limit's headroom in the time of one slice."""
    node = start({**ON, "appendonly": "yes", "rdbcompression": "no"}, cores=cores)
    store(node, {f"key:{n}": (b"%08d" % n).ljust(size, b"x") for n in range(count)})
    directives = {**ON, "maxmemory": 4 * MB, "value-compression-idle": 3600}
    if source == "primary":
        copy = follow(start(directives, cores=cores), node)
    else:
        ask(node, "SAVE")
        node.stop()
        copy = start({**directives, "dir": node.directory, "appendonly": "yes" if source == "AOF" else "no"}, cores=cores)
    assert ask(copy, "DBSIZE") == count
    assert number(copy, "used_memory_peak") <= 4 * MB


@pytest.mark.medium
def test_turning_it_off_at_the_limit_loses_nothing(full):
    node, _, values = full
    ask(node, "CONFIG", "SET", "value-compression-idle", 0)
    wait_until_compressed(node, len(values))
    compressed = number(node, "compressed_values")
    ask(node, "CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "value-compression", "no")
    wait_until(node, "compressed_values", lambda count: count < compressed)
    assert_holds(node, values)
    assert number(node, "evicted_keys") == 0 and number(node, "used_memory") <= 10 * MB


@pytest.mark.medium
def test_reading_large_values_costs_no_key(start):
    node = start(with_cores(8, **AT_ONCE, **{"value-compression-max-size": "1mb", "maxmemory": 48 * MB}))
    text = b"".join(value if isinstance(value, bytes) else value.encode() for value in records(1500).values())[:1_000_000]
    values = {f"big{n}": b"%03d" % n + text for n in range(40)}
    for count, pair in enumerate(values.items(), 1):
        ask(node, "SET", *pair)
        wait_until_compressed(node, count)
    ask(node, "CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
    assert all(ask(node, "STRLEN", key) == len(value) and ask(node, "GETRANGE", key, 0, 9) == value[:10] for key, value in values.items())
    assert number(node, "used_memory") < 30 * MB
    assert ask(node, "SET", "small", 1) == b"OK" and number(node, "evicted_keys") == 0


def test_a_node_that_is_really_full_refuses_writes(start):
    node, chance = start({**ON, "maxmemory": 3 * MB}), random.Random(1)
    with Client(node) as client:
        replies = [reply for n in range(40) for reply in client.pipeline([("SET", f"{n}:{m}", chance.randbytes(2000)) for m in range(50)])]
    assert replies[0] == b"OK" and replies[-1].startswith("OOM")


@pytest.mark.medium
def test_eviction_keeps_more_keys(start):
    node, values = start({**AT_ONCE, "maxmemory": 4 * MB, "maxmemory-policy": "allkeys-lru"}, cores=2), records(14_000)
    keys = list(values)
    for first in range(0, len(keys), 500):
        store(node, {key: values[key] for key in keys[first:first + 500]})
        wait_for(lambda: number(node, "compressed_values") == ask(node, "DBSIZE"), seconds=60, every=0.01)
    found = in_batches(node, [("GET", key) for key in keys])
    assert all(value in (None, values[key]) for key, value in zip(keys, found, strict=True))
    assert ask(node, "DBSIZE") * 900 > 4 * MB


def test_unpacked_replies_count_toward_the_output_limit(start):
    node = start({**EVERY_VALUE_COMPRESSED, "client-output-buffer-limit": "normal 4mb 0 0"})
    store(node, {"zeros": bytes(MB)})
    wait_until_compressed(node, 1)
    with node.connect() as greedy:
        greedy.send(b"MGET" + b" zeros" * 2000 + b"\r\n")
        assert len(greedy.read_to_close()) < 100 * MB
    assert number(node, "client_output_buffer_limit_disconnections") == 1


def test_through_the_proxy_and_a_slot_move(cluster):
    cluster.start(2, AT_ONCE)
    source, target = cluster.form(primaries=2).nodes
    values = records(300)
    with Proxy("--cluster", source, "--cpus", "0") as proxy:
        store(proxy, values)
        wait_until_compressed(source, ask(source, "DBSIZE"))
        name = ask(target, "CLUSTER", "MYID")
        assert ask(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 8191, "NODE", name) == b"OK"
        wait_until_compressed(target, len(values))
        assert_holds(proxy, values)
