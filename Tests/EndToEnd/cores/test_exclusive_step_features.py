"""Scripts run on borrowed shards beside the features that watch keys or clients. `Tests/run races` runs this file too."""

import random
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import settings
from support.ports import free_port
from support.replication import ask, follow, wait_for_link, with_cores
from support.resp import encode, parse
from support.slots import keys_on_each_core
from support.waiting import wait_for

pytestmark = pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="Redis has no cores")

CORES = 3
KEYS = keys_on_each_core(CORES, 1)
ROUNDS = settings.by_tier(40, 1000)
RUN = ("EVAL", "return redis.call(unpack(ARGV))", 0)
BUMP = ("EVAL", "return redis.call('INCR', KEYS[1])", 1)


@pytest.fixture
def node_with(start):
    nodes = []

    def make(directives=None):
        nodes.append(start(with_cores(CORES, **{"shard-reserve": "1gb", **(directives or {})})))
        return nodes[-1]

    yield make
    for node in nodes:
        assert node.stop() == 0 and "ThreadSanitizer" not in node.whole_log()


def count(node, field):
    return int(node.info("coronet")[field])


@pytest.mark.parametrize("appendonly", ["no", "yes"])
def test_the_events_of_a_key_arrive_in_order(node_with, appendonly):
    node = node_with({"notify-keyspace-events": "KA", "appendonly": appendonly})
    listeners = [node.connect(timeout=120) for _ in range(6)]
    for listener in listeners:
        listener.command("PSUBSCRIBE", "__keyspace@0__:*")

    def write(seed):
        draw, done = random.Random(seed), []
        with node.connect(timeout=120) as client:
            for _ in range(ROUNDS):
                writes = [(draw.choice([b"lpush", b"rpush"]), draw.choice(KEYS)) for _ in range(4)]
                lengths = client.pipeline([(*draw.choice([RUN, ()]), name, key, 1) for name, key in writes])
                done += [(key, parse(length), name) for (name, key), length in zip(writes, lengths, strict=True)]
        return done

    with ThreadPoolExecutor(4) as pool:
        expected = [(b"__keyspace@0__:" + key, name) for key, _, name in sorted(one for done in pool.map(write, range(4)) for one in done)]
    for listener in listeners:
        with listener:
            events = [tuple(parse(frame)[2:]) for frame in listener.read_many(len(expected))]
            assert sorted(events, key=lambda event: event[0]) == expected
    assert count(node, "hand_overs") > 0


@pytest.mark.parametrize("write", ["SET KEY 2", "MSET KEY 2 a 1 b 1", "DEL KEY a b", "RENAME KEY b", "PEXPIREAT KEY 1"])
@pytest.mark.parametrize("mode", [(), ("BCAST", "PREFIX", "key")], ids=["keys", "broadcast"])
def test_an_invalidation_leaves_ahead_of_the_reply(node_with, write, mode):
    node = node_with()
    for key in KEYS * 3:
        with node.connect(timeout=60) as writer, node.connect(protocol=3, timeout=60) as reader:
            writer.ask("SET", key, 1)
            assert reader.ask("CLIENT", "TRACKING", "ON", *mode) == b"OK" and reader.ask("GET", key) == b"1"
            assert not writer.command(*RUN, *write.replace("KEY", key.decode()).split()).startswith(b"-")
            reader.send(encode("PING"))
            assert parse(reader.read()) == [b"invalidate", [key]]
    assert count(node, "hand_overs") > 0


def test_a_script_voids_a_lease_and_wakes_its_waiter(node_with):
    node = node_with()
    with node.connect(timeout=60) as writer, node.connect(timeout=60) as waiter:
        for key in KEYS:
            token = writer.ask("LEASE.GET", key, 600_000)[2]
            waiter.send(encode("LEASE.GET", key, 600_000, "WAIT", 600_000))
            wait_for(lambda: node.info("clients")["blocked_clients"] == "1")
            assert writer.ask(*RUN, "SET", key, "new") == b"OK"
            assert list(parse(waiter.read())) == [b"hit", b"new", None]
            assert writer.ask("LEASE.SET", key, token, "old", "PX", 600_000) is None


@pytest.mark.parametrize("limit", [{"maxmemory-clients": "4mb"}, {"client-output-buffer-limit": "normal 4mb 0 0"}])
def test_a_transaction_that_exceeds_a_limit_still_runs_whole(node_with, limit):
    node = node_with(limit)
    for key in KEYS * 2:
        large = b"{%b}large" % key
        ask(node, "SETRANGE", large, 3 << 20, "x")
        ask(node, "DEL", key)
        with node.connect(timeout=60) as client:
            commands = [("MULTI",), (*BUMP, key), *[("GET", large)] * 3, (*BUMP, key), ("INCR", key), ("EXEC",)]
            client.send(b"".join(encode(*command) for command in commands))
            assert len(client.read_to_close()) < 8 << 20
        assert ask(node, "GET", key) == b"3"


@pytest.mark.parametrize("setup", ["plain", "cluster", "limits", "events", "strict", "monitor", "tracking"])
def test_transactions_with_scripts_share_their_steps(node_with, setup):
    node = node_with({
        "cluster": {"cluster-enabled": "yes", "cluster-port": free_port()},
        "limits": {"maxmemory-clients": "64mb"},
        "events": {"notify-keyspace-events": "KEA"},
        "strict": {"pipeline-order": "strict"},
    }.get(setup))  # fmt: skip
    if setup == "cluster":
        ask(node, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        wait_for(lambda: b"cluster_state:ok" in ask(node, "CLUSTER", "INFO"))
    commands = [command for key in range(100) for command in [("MULTI",), (*BUMP, key), ("INCR", key), ("EXEC",)]]
    laps = iter(range(0, 1_000_000, 2))
    with node.connect(timeout=120) as client, node.connect() as monitor:
        monitor.ask("MONITOR" if setup == "monitor" else "PING")
        client.ask("CLIENT", "TRACKING", "ON" if setup == "tracking" else "OFF")

        # An owner keeps its shard if another core is slow, so a single try may have hops.
        def takes_no_hop():
            hops, before = count(node, "hops"), next(laps)
            assert set(client.pipeline(commands)[3::4]) == {b"*2\r\n:%d\r\n:%d\r\n" % (before + 1, before + 2)}
            return count(node, "hops") == hops

        wait_for(takes_no_hop, seconds=120)


def test_sort_with_patterns_obeys_the_output_limit(node_with):
    node = node_with({"client-output-buffer-limit": "normal 4mb 0 0"})
    for key in KEYS:
        ask(node, "SETRANGE", key, 2 << 20, "x")
    ask(node, "RPUSH", "names", *KEYS)
    with node.connect(timeout=60) as client:
        assert len(client.ask("SORT", "names", "ALPHA", "GET", "*", "LIMIT", 0, 1)[0]) == (2 << 20) + 1
        client.send(encode("SORT", "names", "ALPHA", "GET", "*"))
        assert client.read_to_close() == b""
    assert ask(node, *RUN, "LLEN", "names") == CORES


@pytest.mark.parametrize(("change", "is_aborted"), [(("GET",), False), (("INCR",), True), (("DEL",), True), (("PEXPIREAT", 1), True)])
def test_a_watch_guards_a_script(node_with, change, is_aborted):
    node = node_with()
    with node.connect(timeout=60) as client:
        for watched in KEYS:
            for key in keys_on_each_core(CORES, 1, "counter"):
                client.pipeline([("MSET", watched, 1, key, 0), ("WATCH", watched)])
                ask(node, change[0], watched, *change[1:])
                replies = client.pipeline([("MULTI",), (*BUMP, key), ("EXEC",), ("INCR", watched)] * 2)[2::4]
                assert replies == ([b"*-1\r\n", b"*1\r\n:1\r\n"] if is_aborted else [b"*1\r\n:1\r\n", b"*1\r\n:2\r\n"])


def test_a_monitor_sees_each_command_of_a_step_once(node_with):
    node = node_with()
    with node.connect(timeout=60) as client, node.connect(timeout=60) as monitor:
        monitor.ask("MONITOR")
        for key in KEYS:
            client.pipeline([("MULTI",), (*BUMP, key), ("GET", key), ("EXEC",), ("SORT", "none", "BY", "*"), ("PING",)])
            assert [line.split(b'"')[1] for line in monitor.read_many(7)] == b"MULTI EVAL INCR GET EXEC SORT PING".split()


def test_a_snapshot_and_a_replica_show_only_whole_transactions(node_with):
    primary, replica, is_over = node_with(), node_with(), threading.Event()
    ask(primary, "EVAL", "for n = 1, ARGV[1] do redis.call('SET', n, n) end", 0, 500 if settings.SANITIZED else 20_000)
    ask(primary, "RPUSH", "names", *KEYS)

    def write():
        with primary.connect(timeout=120) as client:
            while not is_over.is_set():
                client.pipeline([("MULTI",), (*BUMP, KEYS[0]), ("INCR", KEYS[1]), (*RUN, "INCR", KEYS[2]), ("EXEC",)] * 4)

    with ThreadPoolExecutor(2) as pool, replica.connect(timeout=120) as reader:
        writers = [pool.submit(write) for _ in range(2)]
        try:
            for _ in range(settings.by_tier(2, 20)):
                reader.ask("REPLICAOF", "NO", "ONE")
                follow(replica, primary)
                wait_for_link(replica)
                for _ in range(50):
                    reads = [("MULTI",), (*RUN, "GET", KEYS[0]), ("GET", KEYS[1]), (*RUN, "GET", KEYS[2]), ("EXEC",)]
                    for reply in reader.pipeline([*reads, ("SORT_RO", "names", "ALPHA", "GET", "*")])[-2:]:
                        assert list(parse(reply)) == [parse(reply)[0]] * CORES
        finally:
            is_over.set()
        for writer in writers:
            writer.result()
        wait_for(lambda: reader.ask("MGET", *KEYS) == ask(primary, "MGET", *KEYS))
        assert b"READONLY" in reader.pipeline([("MULTI",), (*RUN, "DEL", *KEYS), ("EXEC",)])[-1]
