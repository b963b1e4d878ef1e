"""Large keys in pieces: MIGRATE, slot migration and region links. test_copy_paths.py sends ordinary data down the same paths."""

import shutil

import pytest
from support import settings
from support.awkward import FAR, noise
from support.cluster import eventually
from support.digest import NOT_IN_REDIS, assert_same, digest
from support.freezing import frozen
from support.ports import free_port
from support.regions import WideArea, ask, directives, drain, link, wait_for_state
from support.replication import follow, position
from support.resharding import migrations, outcome, stored_keys
from support.routing import Client
from support.waiting import wait_for
from commands.test_dump import crc64

LOW_LIMIT = {"proto-max-bulk-len": "1mb"}
PARTIAL = "__coronet_partial__:1{k}"


def run(server, *commands):
    """Commands are tuples, or lines of words."""
    with Client(server) as client:
        return [client.run(*(command.split() if isinstance(command, str) else command)) for command in commands]


def elements(count=1500, size=400):
    return [b"%d:%b" % (number, noise(number, size)) for number in range(count)]


def fill_collections(server, tag="{b}"):
    members = elements()
    run(server, ("RPUSH", f"{tag}list", *members), ("SADD", f"{tag}set", *members, "member"),
        ("HSET", f"{tag}hash", *(word for pair in enumerate(members) for word in pair)),
        ("ZADD", f"{tag}zset", *(word for pair in enumerate(members) for word in pair)), ("SET", f"{tag}string", noise(1, 900_000)))


def fill_rare_keys(server, field_ttls=True):
    """What no single ordinary command recreates. Returns the keys."""
    for key, ends in (("trimmed", ["XTRIM {} MAXLEN 40"]), ("holes", ["XDEL {} 1-1 7-1 50-1"])):
        run(server, *(("XADD", key, f"{number + 1}-1", "f", value) for number, value in enumerate(elements(50, 5000))),
            ("XGROUP", "CREATE", key, b"a\x00b", 0), f"XGROUP CREATE {key} other 3-1", f"XGROUP CREATECONSUMER {key} other idle",
            ("XREADGROUP", "GROUP", b"a\x00b", b"\x00", "STREAMS", key, ">"), f"XREADGROUP GROUP other c COUNT 9 STREAMS {key} >",
            *(end.format(key) for end in ends))
    # XSETID of Redis 7.0 can put the last ID below the highest deleted one: here 49-5 for 50-1.
    [payload] = run(server, "DUMP holes")
    before, summary, after = payload[:-8].rpartition(bytes([47, 50, 1, 2, 1, 50, 1]))
    assert summary
    payload = before + bytes([47, 49, 5, 2, 1, 50, 1]) + after
    run(server, ("RESTORE", "holes", 0, payload + crc64(payload).to_bytes(8, "little"), "REPLACE"))
    run(server, "XGROUP CREATE emptied g 0 MKSTREAM", *(f"XADD emptied {number}-1 f v" for number in range(1, 201)),
        ("XREADGROUP", "GROUP", "g", "c" * 500, "STREAMS", "emptied", ">"), "XTRIM emptied MAXLEN 0")
    run(server, ("SET", "long}string", noise(2, 2_500_000), "PXAT", FAR), ("HSET", "long element", "a", noise(3, 1_500_000), "b", ""),
        ("MCSTORE", "flagged", "set", "77 0 300000", noise(4, 300_000)))
    [lease] = run(server, "LEASE.GET soft 600000")
    run(server, ("LEASE.SET", "soft", lease[2], noise(5, 300_000), "PX", 2 * 10**9, "SOFT", 10**9))
    if field_ttls:
        run(server, ("HPEXPIREAT", "long element", FAR, "FIELDS", 1, "a"))
    return ["trimmed", "holes", "emptied", "long}string", "long element", "flagged", "soft"]


def stored(server):
    """With the partial keys."""
    return int(server.info("keyspace").get("db0", "keys=0,").partition("=")[2].partition(",")[0])


def received(server):
    return int(server.info("stats")["total_net_input_bytes"])


# MIGRATE


def test_migrate_keeps_everything_above_the_limits_of_target_and_replica(start):
    source, target, replica = start(cores=2), start(LOW_LIMIT, cores=2), start(LOW_LIMIT)
    follow(replica, target)
    keys = fill_rare_keys(source)
    expected = digest(source)
    [[before, _]] = run(source, "XINFO CONSUMERS holes other")
    assert run(source, ("MIGRATE", *target.address, "", 0, 60_000, "KEYS", *keys), "DBSIZE") == [b"OK", 0]
    assert run(target, "XINFO CONSUMERS holes other")[0][0][5] >= before[5]
    wait_for(lambda: position(replica) == position(target), "the replica does not catch up")
    for copy in target, replica:
        assert_same(expected, digest(copy), slack_ms=60_000)
        assert stored(copy) == len(keys)


@pytest.mark.medium
def test_redis_follows_and_loads_what_the_target_has_received(start):
    source, target = start(), start({"appendonly": "yes", "appendfsync": "always"})
    replica = start(binary=settings.REDIS)
    follow(replica, target)
    fill_collections(source)
    fill_rare_keys(source, field_ttls=False)
    # Redis refuses a last ID below a deleted one.
    run(source, "XSETID holes 60-0")
    expected = digest(source)
    run(source, ("MIGRATE", *target.address, "", 0, 60_000, "KEYS", *(key for _, key in expected)))
    wait_for(lambda: position(replica)[1] == position(target)[1], "the replica does not catch up")
    assert_same(expected, digest(replica), "the replica", NOT_IN_REDIS, slack_ms=60_000)

    target.stop()
    loader = start(binary=settings.REDIS)
    loader.kill()
    shutil.copytree(target.directory / "appendonlydir", loader.directory / "appendonlydir")
    loader.directives += [("appendonly", "yes")]
    loader.start()
    assert ask(loader, "DBSIZE") == len(expected)
    assert_same(expected, digest(loader), "the AOF", NOT_IN_REDIS, slack_ms=60_000)


@pytest.mark.parametrize("refusal, error", [("SET {b}list old", "BUSYKEY"), ("CONFIG SET maxmemory 400000", "OOM")])
def test_a_refused_migrate_leaves_both_sides_as_they_were(start, refusal, error):
    source, target = start(), start()
    fill_collections(source)
    run(target, "SET other 1", refusal)
    before = [digest(source), digest(target)]
    assert f"Target instance replied with error: {error}" in ask(source, "MIGRATE", *target.address, "{b}list", 0, 60_000)
    assert [digest(source), digest(target)] == before
    assert stored(target) == len(before[1])


def test_a_full_target_evicts_other_keys_than_the_partial_one(start):
    source, target = start(), start({"maxmemory-policy": "volatile-ttl"})
    run(source, ("RPUSH", "list", *elements(30, 100_000)))
    run(target, *(("SET", number, noise(number, 50_000), "EX", 9999) for number in range(200)))
    run(target, ("CONFIG", "SET", "maxmemory", target.info("memory")["used_memory"]))
    run(source, ("MIGRATE", *target.address, "list", 0, 60_000))
    assert ask(target, "LLEN", "list") == 30
    assert int(target.info("stats")["evicted_keys"]) > 0


def test_migrate_sends_one_restore_to_a_user_who_may_not_send_pieces(start):
    source, target = start(), start()
    fill_collections(source)
    run(target, "ACL SETUSER mover on >secret ~* +select +restore")
    keys = [key for _, key in digest(source)]
    run(source, ("MIGRATE", *target.address, "", 0, 60_000, "COPY", "AUTH2", "mover", "secret", "KEYS", *keys))
    assert_same(digest(source), digest(target))


def test_a_partial_key_is_hidden_and_expires_and_takes_no_piece_out_of_order(start):
    server = start(cores=2)

    def add(number, key=PARTIAL):
        return ask(server, "RESTORE.PIECE", "k", "ADD", PARTIAL, number, f"*3\r\n$5\r\nRPUSH\r\n${len(key)}\r\n{key}\r\n$1", "\r\nx\r\n")

    assert add(0) == add(1) == b"OK"
    assert run(server, "KEYS *", "DBSIZE", "RANDOMKEY", "EXISTS k") == [(), 0, None, 0]
    assert 0 < ask(server, "TTL", PARTIAL) <= 30
    assert ask(server, "RESTORE.PIECE", "k", "COMMIT", PARTIAL, 3, 0).startswith("NOKEY")
    assert add(2).startswith("NOKEY")
    assert add(0, "{k}other").startswith("ERR not a write to that key")
    assert ask(server, "RESTORE.PIECE", "other slot", "ADD", PARTIAL, 0).startswith("ERR not the name of a partial key")
    assert ask(server, "RESTORE.PIECE", "k", "APPLY", "*1\r\n$3") == "ERR syntax error"
    assert stored(server) == 0


# Writes to large keys that the other side has. None of them may send a large key again.

FOLLOWED = [
    "LMOVE {b}list {b}small LEFT RIGHT", "RPOPLPUSH {b}list {b}list", "LMOVE {b}small {b}list LEFT LEFT", "BLMPOP 1 2 {b}no {b}list LEFT",
    "SMOVE {b}set {b}few member", "SINTERSTORE {b}both {b}set {b}few", "ZRANGESTORE {b}top {b}zset 0 2", "ZMPOP 2 {b}no {b}zset MIN",
    "SORT {b}list BY nosort LIMIT 0 2 STORE {b}sorted", "HINCRBY {b}hash n 1", "HEXPIRE {b}hash 1000 FIELDS 1 n", "HINCRBY {b}hash n 1",
    "BITFIELD {b}string INCRBY u13 #999 5 GET u8 0 OVERFLOW SAT SET i64 77 -3", f"BITFIELD {{b}}string SET u8 #{2**61} 9",
    "APPEND {b}string x", f"PEXPIREAT {{b}}set {FAR}",
    "RENAME {b}list {b}renamed", "RPUSH {b}renamed x", "RENAMENX {b}hash {b}list", "HDEL {b}list 7",
]


# Slot migration


def test_a_slot_migration_follows_writes_as_commands(cluster):
    source, target = cluster.start(2, LOW_LIMIT, cores=2)
    replica = cluster.add()
    cluster.form(primaries=2)
    replica.run("CLUSTER", "REPLICATE", target.id)
    cluster.settle()
    fill_collections(source)
    run(source, "BGSAVE")
    # The migration waits for the target's replica once the keys have been copied.
    with replica.frozen():
        source.run("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 3300, 3300, "NODE", target.id)
        eventually(lambda: migrations(source)[0]["state"] == "flushing", "the keys do not arrive")
        sent = migrations(source)[0]["bytes_sent"]
        run(source, *FOLLOWED)
        expected = digest(source)
    assert outcome(source)["state"] == "success"
    assert outcome(source)["bytes_sent"] - sent < 50_000
    assert_same(expected, digest(target))
    eventually(lambda: replica.run("DEBUG", "DIGEST") == target.run("DEBUG", "DIGEST"), "the replica differs")
    assert stored_keys(target) == len(expected)


def test_writes_that_reach_a_migration_target_after_a_deadline(cluster):
    source, target, replica = cluster.start(3)
    cluster.form(primaries=2)
    replica.run("CLUSTER", "REPLICATE", target.id)
    cluster.settle()
    fill_collections(source)
    run(source, "HSET {b}hash late 100", "HSET {b}small late 100", "SET {b}counter 100")
    with replica.frozen():
        source.run("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 3300, 3300, "NODE", target.id)
        eventually(lambda: migrations(source)[0]["state"] == "flushing", "the keys do not arrive")
        fields, keys = ["{b}hash", "{b}small"], ["{b}list", "{b}counter"]
        run(source, "MULTI", *(f"HPEXPIRE {key} 50 FIELDS 1 late" for key in fields), *(f"PEXPIRE {key} 50" for key in keys),
            *(f"HINCRBY {key} late 1" for key in fields), "RPUSH {b}list x", "INCR {b}counter",
            *(f"HPERSIST {key} FIELDS 1 late" for key in fields), *(f"PERSIST {key}" for key in keys), "PEXPIRE {b}set 50", "EXEC")
        eventually(lambda: not source.run("EXISTS", "{b}set"), "the deadlines do not pass")
        expected = digest(source)
    assert outcome(source)["state"] == "success"
    assert_same(expected, digest(target))
    assert target.run("HGET", "{b}hash", "late") == b"101"


# Region links


@pytest.fixture
def regions(start):
    """An active region, a passive one with a low proto-max-bulk-len, and the network between them."""
    ports = [free_port(run=3), free_port(run=3)]
    with WideArea(ports) as network:
        def begin(cores=1):
            east = start(directives("east", {"west": network.ports[ports[1]]}), port=ports[0], cores=cores)
            west = start(directives("west", {"east": network.ports[ports[0]]}, region_mode="passive", **LOW_LIMIT), port=ports[1], cores=2)
            drain(east)
            assert ask(east, "DEL", "nothing") == 0
            return east, west, network

        yield begin


def assert_mirrored(east, west):
    drain(east)
    assert_same(digest(east), digest(west))
    wait_for(lambda: stored(west) == stored(east), "a partial key is left")


@pytest.mark.medium
@pytest.mark.parametrize("count", [1, 2])
def test_a_region_link_follows_writes_as_commands(regions, count):
    east, west, _ = regions(count)
    fill_collections(east)
    drain(east)
    before = received(west)
    # All are sent before the first is answered. The peer refuses those that create a key, which must not affect the renames.
    with frozen(west):
        run(east, *FOLLOWED)
    drain(east)
    assert received(west) - before < 100_000
    run(east, ("RPUSH", "{b}renamed", noise(1, 1_200_000)), "COPY {b}zset copy", "SUNIONSTORE union {b}set {b}few", "RENAME {b}set far")
    fill_rare_keys(east)
    assert_mirrored(east, west)
    assert link(east)["full_syncs"] == "1"


def test_renames_that_follow_a_refused_write_are_repaired(regions):
    east, west, _ = regions()
    run(east, "SET a old", "SET other 1")
    drain(east)
    run(west, "ACL SETUSER default -set")
    with frozen(west):
        run(east, "SET a new", "RENAME a b", "RENAME b c", "RENAME other a")
    wait_for(lambda: ask(west, "GET", "a") == b"1", "the renames do not arrive")
    run(west, "ACL SETUSER default +set")
    assert_mirrored(east, west)
    assert ask(west, "GET", "c") == b"new"


def test_readers_never_see_half_a_key_and_a_cut_leaves_none(regions):
    east, west, network = regions()
    run(east, "RPUSH list old")
    drain(east)
    network.cut()
    wait_for_state(east, "down")
    run(east, ("RPUSH", "list", *elements(120, 100_000)))
    # A link that comes back before it has noted the key as stale sends the command itself, in one piece.
    wait_for(lambda: east.info("regions")["region_unread_bytes"] == "0" and link(east)["pending"] != "0", "the key is not noted")
    network.heal(budget=4_000_000)
    wait_for(lambda: stored(west) == 2, "no piece arrives", seconds=60)
    network.cut()
    assert run(west, "LRANGE list 0 -1", "KEYS *", "DBSIZE") == [(b"old",), (b"list",), 1]
    network.heal()
    assert_mirrored(east, west)


def test_a_link_whose_user_may_not_send_pieces_sends_keys_whole(regions):
    east, west, _ = regions()
    run(west, "ACL SETUSER default -restore.piece -rename")
    fill_collections(east)
    drain(east)
    run(east, "RENAME {b}list {b}renamed")
    assert_mirrored(east, west)


LATE = {
    "a field is incremented and renewed": ["HPEXPIRE h 50 FIELDS 1 f", "HINCRBY h f 1", "HEXPIRE h 999 FIELDS 1 f"],
    "a field is incremented by a fraction": ["HPEXPIRE h 50 FIELDS 1 f", "HINCRBYFLOAT h f 0.5", "HPERSIST h FIELDS 1 f"],
    "a hash with a TTL outlives its fields": [f"PEXPIREAT h {FAR}", "HPEXPIRE h 50 FIELDS 2 f g", "HSET h f 1 g 2"],
    "a counter is incremented and renewed": ["PEXPIRE n 50", "INCR n", "EXPIRE n 999"],
    "a key is renamed": ["PEXPIRE n 50", "RENAME n h", "PERSIST h"],
    "a hash is renamed after a renewal": ["HPEXPIRE h 50 FIELDS 1 f", "HPERSIST h FIELDS 1 f", "RENAME h n", "RENAME n m"],
}


@pytest.mark.quick("a key is renamed")
@pytest.mark.parametrize("writes", LATE.values(), ids=LATE)
def test_writes_that_reach_a_region_after_a_deadline(regions, writes):
    east, west, network = regions()
    run(east, "HSET h f 100 g 1", "SET n 100")
    drain(east)
    network.delay = 0.2
    run(east, "MULTI", *writes, "EXEC")
    assert_mirrored(east, west)


def test_a_link_does_not_obey_an_error_that_quotes_a_key(regions):
    east, west, _ = regions()
    keys = [f"{code} 1 127.0.0.1:{west.port},state=stopped" for code in ("FENCED", "MOVED", "REGION", "NOKEY", "DB index")]
    run(west, "ACL SETUSER default resetkeys ~allowed")
    run(east, *(("SET", key, "-FENCED\r\n") for key in keys))
    wait_for(lambda: "NOPERM" in link(east).get("reason", ""), "the refusal is not reported")
    assert link(east)["state"] == "streaming"
    run(west, "ACL SETUSER default allkeys")
    assert_mirrored(east, west)
    assert link(east)["full_syncs"] == "1"
