"""Scripts that compute key names run on the shards that the other cores hand over. `Tests/run races` runs this file too."""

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
# With keyspace events, owners keep their shards.
SETUPS = {
    "plain": {},
    "epoll": {"io-backend": "epoll"},
    "aof": {"appendonly": "yes", "appendfsync": "always"},
    "events": {"notify-keyspace-events": "KEA"},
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


@pytest.mark.parametrize("setup", SETUPS)
def test_scripts_are_atomic_and_reach_a_replica(start, setup):
    primary = node_with(start, **SETUPS[setup])
    replica = follow(start(), primary)
    counts = count_together(primary)
    assert sorted(counts) == list(range(1, len(counts) + 1))
    assert_copies(primary, replica)
    assert (int(primary.info("coronet")["hand_overs"]) > 0) == (setup != "events")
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
