"""With the same settings, Coronet fails over wherever Redis does: each state of a replica against each way to lose the primary.

There is one exception. A cluster waits for a primary that has stopped with saved writes which no replica has.
`-rP` shows after how many seconds each shard served again.
"""

import contextlib
import itertools
from concurrent.futures import ThreadPoolExecutor

import pytest
from support import faulty_disk, settings
from support.advice import REPLICA_KINDS, follow_advice
from support.network import Network
from support.points import wait_for_condition
from support.situations import ClusterShard, SentinelShard
from support.waiting import wait_for

SHARDS = {"cluster": ClusterShard, "sentinel": SentinelShard}
STATES = ["in sync", "cut off", "receiving", "loaded", "catching up", "disk stalled"]
LOSSES = ["crash", "power cut", "stop with saving", "stop without saving"]
SITUATIONS = [
    *itertools.product(STATES, LOSSES),
    ("cut off while idle", "stop with saving"),
    ("loaded after a restart", "crash"),
    ("loaded after a long transfer", "crash"),
]
TABLE = [(mode, *situation) for mode in SHARDS for situation in SITUATIONS]
EXCEPTIONS = [("cluster", state, "stop with saving") for state in ("cut off", "receiving", "loaded", "catching up")]
QUICK = [
    ("cluster", "cut off while idle", "stop with saving"),
    ("cluster", "catching up", "crash"),
    ("cluster", "cut off", "stop with saving"),
    ("sentinel", "cut off", "power cut"),
]


def rows(table):
    return pytest.mark.parametrize(("mode", "state", "loss"), table, ids=["-".join(row).replace(" ", "_") for row in table])


@pytest.fixture(autouse=True)
def namespaces():
    try:
        with Network():
            pass
    except PermissionError:
        pytest.skip("network namespaces need CAP_SYS_ADMIN")


def set_timeout(shard, millis):
    for node in shard.cluster.live:
        if node.binary == settings.CORONET:
            node.run("CONFIG", "SET", "cluster-saved-writes-timeout", millis)


def seconds_until_it_serves(binary, folder, mode, state, loss):
    with SHARDS[mode](binary, folder, state) as shard:
        waits = (mode, state, loss) in EXCEPTIONS and not settings.is_redis(binary)
        if waits:
            set_timeout(shard, -1)
        shard.lose_primary(loss)
        if waits:
            for node in (shard.replica, *shard.voters):
                wait_for_condition(node, "failover_withheld")
            assert shard.replica.myself().primary == shard.primary.id
            set_timeout(shard, 1)
        seconds = shard.wait_until_it_serves()
        if waits:
            wait_for(lambda: not any("condition_failover_withheld" in node.info("health") for node in shard.cluster.live),
                     "a node still reports failover_withheld")
    print(f"=== {binary} serves after {seconds:.1f} s")
    return seconds


@pytest.mark.quick("cluster-catching_up-crash", "sentinel-*")
@rows(QUICK)
def test_the_replica_takes_over(folder, mode, state, loss):
    seconds_until_it_serves(settings.CORONET, folder, mode, state, loss)


@pytest.mark.long
@rows(TABLE)
def test_coronet_serves_again_wherever_redis_does(folder, mode, state, loss):
    """Redis serves in every row. The two run side by side, each in a network of its own, since they mostly wait."""
    if state == "disk stalled" and not faulty_disk.is_possible():
        pytest.skip("a stalled disk needs root and /dev/fuse")
    with ThreadPoolExecutor() as pool:
        redis = pool.submit(seconds_until_it_serves, settings.ORACLE, folder / "redis", mode, state, loss)
        try:
            seconds_until_it_serves(settings.CORONET, folder / "coronet", mode, state, loss)
        finally:
            redis.result()


@pytest.mark.long
@pytest.mark.parametrize("kind", REPLICA_KINDS)
@rows(EXCEPTIONS)
def test_the_command_that_check_prints_ends_the_wait(folder, mode, state, loss, kind):
    with SHARDS[mode](settings.CORONET, folder, state, REPLICA_KINDS[kind]()) as shard:
        set_timeout(shard, -1)
        shard.lose_primary(loss)
        for node in shard.voters:
            wait_for_condition(node, "failover_withheld")
        if shard.replica.is_redis:
            # An operator comes after the replica's own attempt, which delays its next one.
            shard.replica.wait_for_log("Starting a failover election")
        follow_advice(shard.voters[0], [shard.replica], "saved writes")
        shard.wait_until_it_serves()


def awaits_a_pong(node, other):
    [line] = [line for line in node.run("CLUSTER", "NODES").decode().splitlines() if line.startswith(other.id)]
    return line.split()[4] != "0"


def test_voters_that_read_an_earlier_pong_after_the_stop_still_wait_for_saved_writes(folder):
    with ClusterShard(settings.CORONET, folder, "cut off") as shard:
        set_timeout(shard, -1)
        with contextlib.ExitStack() as stalled:
            with shard.primary.frozen():
                for voter in shard.voters:
                    wait_for(lambda voter=voter: awaits_a_pong(voter, shard.primary), "a voter sends no PING")
                    stalled.enter_context(voter.frozen())
            # The PONGs wait on the voters' links, and the news of the stop on the primary's.
            shard.primary.view()
            shard.stop_primary("SAVE")
        shard.lose_primary("crash")
        for node in (*shard.voters, shard.replica):
            wait_for_condition(node, "failover_withheld")
        assert shard.replica.myself().primary == shard.primary.id


@pytest.mark.long
def test_the_wait_for_saved_writes_ends_by_itself_after_a_minute(folder):
    with ClusterShard(settings.CORONET, folder, "cut off") as shard:
        assert shard.replica.run("CONFIG", "GET", "cluster-saved-writes-timeout")[1:] == [b"60000"]
        shard.lose_primary("stop with saving")
        wait_for(shard.serves, "the shard stays down", seconds=120, every=0.5)
        assert shard.wait_until_it_serves() >= 60


@pytest.mark.long
def test_a_timeout_of_zero_never_waits_for_saved_writes(folder):
    with ClusterShard(settings.CORONET, folder, "cut off") as shard:
        set_timeout(shard, 0)
        shard.lose_primary("stop with saving")
        shard.wait_until_it_serves()
