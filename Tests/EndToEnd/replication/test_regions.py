"""Two regions of one node each: active-passive, promotion, and merging."""

import subprocess
import threading
import time

import pytest
from support import tls
from support.ports import free_port
from support.regions import ask, directives, drain, link, tool, wait_for_state
from support.replication import advance_clocks
from support.resp import ErrorReply
from support.server import Server
from support.waiting import wait_for

PASSIVE = {"region_mode": "passive"}


def assert_equal(east, west):
    drain(east)
    assert ask(east, "DEBUG", "DIGEST") == ask(west, "DEBUG", "DIGEST")


def write_every_type(server, turn):
    lines = f"""
        SET plain {turn}; SET timed v EX 1000; INCR counter; APPEND text {turn}; MSET a {turn} b {turn}; HINCRBY hash f 2
        HSET hash gone {turn}; HEXPIRE hash 1000 FIELDS 1 gone; RPUSH list {turn} x; LMOVE list other LEFT RIGHT; SADD set {turn} y
        SPOP set; ZINCRBY scores 1.5 m; ZUNIONSTORE union 2 scores set; XADD stream * f v; PFADD visitors {turn}; RENAME a renamed
        SET moved{turn} v; MOVE moved{turn} 3; COPY text copy DB 4 REPLACE; SET old{turn + 1} v; DEL old{turn} b; SELECT 2; INCR counter
    """
    ask(server, "SET", "started", 1)
    with server.connect() as connection:
        for line in lines.replace("\n", ";").split(";"):
            if line.strip():
                assert not isinstance(connection.ask(*line.split()), ErrorReply), line


def test_a_passive_region_follows_every_type_through_a_cut(pair):
    east, west, network = pair(PASSIVE)
    drain(east)
    for turn in range(3):
        write_every_type(east, turn)
        assert_equal(east, west)
    network.cut()
    wait_for_state(east, "down")
    write_every_type(east, 3)
    assert "down" in tool("status", f"127.0.0.1:{east.port}", status=1)
    network.heal()
    assert_equal(east, west)
    assert link(east)["full_syncs"] == "1"
    # Each direction connects again by itself.
    drain(west)
    assert "Region west is passive; the active region is east" in tool("status", f"127.0.0.1:{west.port}")

    ask(east, "FLUSHALL")
    assert_equal(east, west)


def test_a_passive_region_refuses_every_way_to_write(pair):
    east, west, _ = pair(PASSIVE)
    drain(east)
    refusal = "READONLY region west is passive; write to the active region, east"
    assert ask(west, "SET", "k", "v") == ask(west, "FLUSHALL") == refusal
    assert refusal in ask(west, "EVAL", "return redis.call('SET', 'k', 'v')", 0)
    assert "only a region link" in ask(west, "REGION.APPLY", "k", "INCR", "k")
    with west.connect() as connection:
        assert [connection.ask(*line.split()) for line in ["MULTI", "SET k v"]] == [b"OK", refusal]
        assert connection.ask("EXEC").startswith("EXECABORT")
    assert ask(west, "DBSIZE") == 0


def test_a_key_that_the_passive_region_has_evicted_returns_whole(pair):
    east, west, _ = pair({**PASSIVE, "maxmemory_policy": "allkeys-random"})
    ask(east, "HSET", "hash", "a", 1)
    drain(east)
    ask(west, "CONFIG", "SET", "maxmemory", 1)
    wait_for(lambda: ask(west, "DBSIZE") == 0, "nothing was evicted")
    ask(west, "CONFIG", "SET", "maxmemory", 0)
    ask(east, "HSET", "hash", "b", 2)
    assert_equal(east, west)


def test_a_renewal_that_arrives_after_the_deadline_restores_the_value(pair):
    east, west, network = pair(PASSIVE)
    ask(east, "HSET", "hash", "kept", 1, "renewed", 2)
    ask(east, "SET", "key", 1)
    drain(east)
    network.delay = 0.5
    with east.connect() as connection:
        connection.pipeline([
            ["MULTI"], ["HPEXPIRE", "hash", 50, "FIELDS", 1, "renewed"], ["PEXPIRE", "key", 50],
            ["HPERSIST", "hash", "FIELDS", 1, "renewed"], ["PERSIST", "key"], ["EXEC"],
        ])
    assert_equal(east, west)
    assert (ask(west, "HLEN", "hash"), ask(west, "TTL", "key")) == (2, -1)


def test_promotion_loses_no_write(pair):
    east, west, network = pair(PASSIVE)
    network.delay = 0.05
    ask(east, "SET", "count", 0)
    drain(east)
    wait_for(lambda: west.info("regions")["region_active"] == "east", "west has not heard from east")
    replies = []

    def write():
        with east.connect(timeout=120) as connection:
            while len(replies) < 500_000 and not (replies and isinstance(replies[-1], ErrorReply)):
                replies.append(connection.ask("INCR", "count"))

    writer = threading.Thread(target=write)
    writer.start()
    wait_for(lambda: len(replies) > 50, "no writes")
    assert "Region west is active" in tool("promote", f"127.0.0.1:{west.port}")
    writer.join()
    assert replies[-1].endswith("the active region, west")
    assert ask(west, "INCR", "count") == replies[-2] + 1
    assert_equal(west, east)


def test_a_dead_region_returns_as_passive(pair):
    east, west, network = pair(PASSIVE, appendonly="yes", appendfsync="always")
    ask(east, "SET", "kept", 1)
    drain(east)
    wait_for(lambda: link(west).get("incoming_lag_ms", "-1") != "-1", "no heartbeat")
    network.cut()
    ask(east, "SET", "lost", 1)
    east.kill()
    assert "use --force" in tool("promote", f"127.0.0.1:{west.port}", status=1)
    assert "The last known lag behind east was" in tool("promote", f"127.0.0.1:{west.port}", "--force")
    assert ask(west, "SET", "new", 1) == b"OK"
    west.stop()
    west.start()
    network.heal()
    east.start()
    wait_for(lambda: east.info("regions")["region_mode"] == "passive", "the old region stayed active")
    assert_equal(west, east)
    assert ask(east, "MGET", "kept", "lost", "new") == [b"1", None, b"1"]


def test_active_regions_merge_after_a_partition(pair):
    east, west, network = pair(region_prefix="m:", appendonly="yes")
    ask(east, "MSET", "m:count", 10, "m:deleted", "v", "m:name", "old", "m:timed", "v", "local", "east")
    drain(east, west)
    network.cut()
    for region, command in [
        (east, "INCRBY m:count 5"), (west, "DECR m:count"), (west, "EXPIRE m:count 1000"), (east, "DEL m:deleted local2"),
        (east, "SET m:name east"), (east, "SET m:unseen v"), (east, "INCR m:new"), (west, "INCR m:new"),
    ]:
        ask(region, *command.split())
    written = time.time()
    east.stop()
    east.start()
    wait_for(lambda: time.time() > written + 0.002, "the clock stands still")
    ask(west, "SET", "m:name", "west")
    assert ask(west, "DEL", "m:unseen") == 0
    ask(west, "EVAL", "return redis.call('INCR', KEYS[1])", 1, "m:new")
    network.heal()
    drain(east, west)
    for region in (east, west):
        assert ask(region, "MGET", "m:count", "m:deleted", "m:name", "m:unseen", "m:new") == [b"14", None, b"west", None, b"3"]
        assert ask(region, "TTL", "m:count") > 0
    assert ask(west, "DBSIZE") == 4 and sorted(ask(west, "KEYS", "*")) == [b"m:count", b"m:name", b"m:new", b"m:timed"]


def test_only_strings_and_counters_are_merged(pair):
    east, _, _ = pair(region_prefix=["m:", "n:"])
    ask(east, "SET", "local", "v")
    for command in ["HSET m:h f v", "RENAME local n:k", "PFADD m:p x"]:
        assert "regions merge only strings and counters" in ask(east, *command.split())
    assert "merge only" in ask(east, "EVAL", "return redis.call('HSET', 'm:h', 'f', 'v')", 0)
    assert "reserved" in ask(east, "DEL", "__region__:{0}")
    assert ask(east, "HSET", "h", "f", "v") == 1


def test_eviction_stays_local_and_spares_the_stamps(pair):
    east, west, _ = pair(region_prefix="m:", maxmemory_policy="allkeys-lru")
    ask(east, "SET", "m:k", "v")
    drain(east, west)
    ask(east, "CONFIG", "SET", "maxmemory", 1)
    wait_for(lambda: ask(east, "GET", "m:k") is None, "nothing was evicted")
    drain(east)
    assert ask(west, "GET", "m:k") == b"v" and "keys=1," in east.info("keyspace")["db0"]


def test_a_deletion_outlives_its_tombstone(pair):
    east, west, network = pair(region_prefix="m:", region_tombstone_ttl=600, maxmemory_policy="allkeys-lru")
    ask(east, "SET", "m:{0}", "v")
    drain(east, west)
    network.cut()
    ask(east, "DEL", "m:{0}")
    assert ask(east, "HLEN", "__region__:{0}") > 0
    # The restart has each region send all its keys.
    ask(west, "SAVE")
    west.stop()
    west.start()
    advance_clocks(601_000, east, west)
    wait_for(lambda: ask(east, "HEXISTS", "__region__:{0}", "m:{0}") == 0, "the tombstone stayed", seconds=60)
    network.heal()
    drain(east, west)
    assert ask(east, "GET", "m:{0}") is None and ask(west, "GET", "m:{0}") is None


@pytest.mark.parametrize(("common", "west_only", "reason"), [
    ({"region_prefix": "m:"}, {"region_prefix": "other:"}, "the region-prefix lists of east and west differ"),
    ({}, {"region": "east", "region_peer": ["north", "127.0.0.1", free_port()]}, "both regions are called east"),
    ({}, {}, "are both active"),
    ({}, {**PASSIVE, "requirepass": "secret"}, "masterauth"),
], ids=["prefixes", "names", "two active", "password"])
def test_a_mismatch_stops_the_link_with_the_reason(pair, common, west_only, reason):
    east, _, _ = pair(west_only, **common)
    wait_for_state(east, "stopped")
    assert reason in link(east)["reason"]
    east.wait_for_log(reason)


def test_a_clock_far_ahead_is_refused(pair):
    east, _, _ = pair(region_prefix="m:")
    ahead = int(time.time() + 600) * 1000
    assert "s ahead of that of east" in ask(east, "REGION", "HELLO", "west", "east", 0, "west", ahead, "m:", "node", "")
    with east.connect() as connection:
        assert len(connection.ask("REGION", "HELLO", "west", "east", 0, "west", 0, "m:", "node", "")) == 7
        state = b"\x01" + (ahead << 16).to_bytes(8, "little") + b"\x01\0\0\0value"
        assert "too far ahead" in connection.ask("REGION.MERGE", "m:k", state)
        assert "not the state" in connection.ask("REGION.MERGE", "m:k", state[:7])
    assert ask(east, "GET", "m:k") is None


def test_links_use_tls_and_a_password(start):
    ports = [free_port(), free_port()]
    secure = {**tls.identity().directives, "tls-replication": "yes", "masterauth": "secret"}
    east = start({**directives("east", {"west": ports[1]}), **secure, "tls-port": ports[0]})
    west = start({**directives("west", {"east": ports[0]}, **PASSIVE), **secure, "tls-port": ports[1], "requirepass": "secret"})
    ask(east, "SET", "k", "v")
    drain(east)
    with west.connect() as connection:
        assert (connection.ask("AUTH", "secret"), connection.ask("GET", "k")) == (b"OK", b"v")


def test_too_many_stale_keys_become_a_full_sync(pair):
    east, west, network = pair(PASSIVE)
    ask(east, "SET", "deleted", 1)
    drain(east)
    network.cut()
    wait_for_state(east, "down")
    with east.connect(timeout=60) as connection:
        for number in range(600):
            connection.ask("SET", f"{number:04}" * (1 << 14), 1)
        connection.ask("DEL", "deleted")
    wait_for(lambda: link(east)["full_syncs"] == "2" and link(east)["pending"] == "0", "the names were kept")
    network.heal()
    drain(east)
    assert (ask(west, "DBSIZE"), ask(west, "GET", "deleted")) == (600, None)


@pytest.mark.parametrize(("given", "message"), [
    ({"region-prefix": "m:"}, "need the region directive"),
    ({"region": "a", "region-peer": ["b", "localhost"]}, "a name, a host and a port"),
    ({"region": "a", "region-peer": ["a", "localhost", 1]}, "own region"),
    ({"region": "a b"}, "letters, digits"),
])
def test_bad_directives_stop_the_start(given, message):
    result = subprocess.run(Server(directives=given).arguments(), capture_output=True, text=True, timeout=30)
    assert result.returncode == 1 and message in result.stdout + result.stderr
