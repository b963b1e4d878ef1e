"""Keys of several MB in snapshots, AOF bases, payloads and full syncs, to and from Redis. They travel in pieces."""

import random
import shutil
import subprocess

import pytest

from support import peers, settings
from support.append_log import client, kill, start_in, start_redis_in, wait_for_rewrite
from support.points import held, reach
from support.replication import ScriptedPrimary, ask, assert_copies, fill, follow, syncs, under_load, wait_for_link, with_cores
from support.resp import encode
from support.snapshots import check_rdb, wait_for_save
from support.waiting import wait_for

# Above the size from which a snapshot streams a value.
SIZE = 2_500_000
FAR = 4_102_444_800_000
PLAIN_KINDS = ["string", "packed-string", "list", "set", "zset", "hash", "stream"]
KINDS = [*PLAIN_KINDS, "expiring-hash"]
NO_DELAY = {"repl-diskless-sync-delay": 0}


def commands(kind, size, element):
    """What makes a key named after its kind. Half of each element can be compressed."""
    chance = random.Random(kind)
    if kind == "string":
        yield "SET", kind, b"".join(chance.randbytes(min(1 << 27, size - first)) for first in range(0, size, 1 << 27))
        return
    if kind == "packed-string":
        yield "SET", kind, b"".join(chance.randbytes(chance.randrange(1, 20)) * 60 for _ in range(size // 550))
        return
    for first in range(0, size // element, 100):
        texts = {number: chance.randbytes(element // 2) + b"." * (element // 2) for number in range(first, first + 100)}
        if kind in ("list", "set"):
            yield "RPUSH" if kind == "list" else "SADD", kind, *texts.values()
        elif kind == "stream":
            yield from (("XADD", kind, f"{number + 1}-1", "field", text) for number, text in texts.items())
        else:
            yield "ZADD" if kind == "zset" else "HSET", kind, *(word for pair in texts.items() for word in pair)
        if kind == "expiring-hash":
            yield "HPEXPIREAT", kind, FAR + first, "FIELDS", 90, *range(first, first + 90)
    if kind == "stream":
        for group in ("one", "two"):
            yield "XGROUP", "CREATE", kind, group, 0
            yield from (("XREADGROUP", "GROUP", group, name, "COUNT", 400, "STREAMS", kind, ">") for name in ("ann", "bob"))
    yield "PEXPIREAT", kind, FAR


def add(server, kinds=KINDS, size=SIZE, element=2000):
    with server.connect(timeout=60) as connection:
        for kind in kinds:
            for command in commands(kind, size, element):
                assert not connection.command(*command).startswith(b"-"), command[:2]


def state(server):
    """The digest, and what it leaves out."""
    with server.connect(timeout=60) as c:
        found = [c.ask("DEBUG", "DIGEST"), [c.ask("PEXPIRETIME", kind) for kind in KINDS]]
        if c.ask("EXISTS", "stream"):
            found += [c.ask("XPENDING", "stream", group) for group in ("one", "two")]
        if c.ask("EXISTS", "expiring-hash"):
            found += [c.ask("HPEXPIRETIME", "expiring-hash", "FIELDS", 1000, *range(1000))]
        return found


def check(path, *options):
    return subprocess.run([settings.CORONET, "check", "rdb", path, *options], capture_output=True, text=True, timeout=120)


@pytest.mark.quick("coronet")
@pytest.mark.parametrize("source", ["coronet", "redis"])
def test_a_full_sync_may_end_with_any_type(start, source):
    primary = start(NO_DELAY, binary=settings.REDIS) if source == "redis" else start()
    replica = start(cores=2 if source == "redis" else 1)
    for count, kind in enumerate(PLAIN_KINDS if source == "redis" else KINDS, 1):
        add(primary, [kind])
        follow(replica, primary)
        assert state(replica) == state(primary), kind
        assert syncs(primary)[0] == count, kind
        ask(replica, "REPLICAOF", "NO", "ONE")
        for server in (primary, replica):
            ask(server, "FLUSHALL")


@pytest.mark.medium
@pytest.mark.parametrize("source", ["coronet", "redis7", *(pytest.param(name, marks=pytest.mark.long) for name in ("redis8", "valkey9"))])
def test_every_load_mode_takes_large_keys(start, source):
    if source == "coronet":
        primary = start(with_cores(3))
    else:
        primary = start(NO_DELAY, binary=settings.REDIS if source == "redis7" else getattr(peers, source)())
    # Redis 7.0 has no field TTLs, and Valkey's digest leaves them out.
    add(primary, PLAIN_KINDS if source in ("redis7", "valkey9") else KINDS)
    fill(primary, 500)
    wanted = state(primary)
    for count, (mode, cores) in enumerate([("disabled", 2), ("on-empty-db", 1), ("swapdb", 2), ("flushdb", 1)], 1):
        replica = start({"repl-diskless-load": mode}, cores=cores)
        ask(replica, "SET", "old", 1)
        assert state(follow(replica, primary)) == wanted, mode
        assert syncs(primary)[0] == count, mode
        wait_for(lambda replica=replica: not list(replica.directory.glob("temp-*")))


@pytest.mark.medium
def test_redis_follows_large_keys_that_are_written(start):
    primary = start(with_cores(3))
    add(primary, PLAIN_KINDS)
    fill(primary, 2000)

    def writes(chance):
        # None of these can be repeated without effect.
        return [
            ("LPOP", "list"), ("RPUSH", "list", chance.randbytes(2000)), ("ZINCRBY", "zset", 1, "member"),
            ("APPEND", "string", "more"), ("XADD", "stream", "*", "a", 1), ("APPEND", f"key:{chance.randrange(2000)}", "more"),
        ]

    with under_load(primary, writes, clients=1):
        replica = follow(start(binary=settings.REDIS), primary)
    assert_copies(primary, replica)
    assert syncs(primary)[0] == 1


def receive(connection, count):
    """Reads at least so many bytes of a snapshot."""
    while count > 0:
        received = len(connection.socket.recv(1 << 20))
        assert received, "the primary has closed the link"
        count -= received


@pytest.mark.medium
def test_a_snapshot_does_not_count_against_the_output_limit(start):
    primary = start({"client-output-buffer-limit": ["replica", "2mb", 0, 0], "rdbcompression": "no"})
    value = bytes(1 << 20)
    with primary.connect(timeout=60) as c, primary.connect(timeout=60) as slow:
        for _ in range(48):
            c.ask("RPUSH", "list", value)
        for number in range(60):
            c.ask("SET", number, value)
        slow.ask("REPLCONF", "capa", "eof")
        slow.send(encode("PSYNC", "?", -1))
        wait_for(lambda: "send_bulk" in primary.info().get("slave0", ""))
        # Each of these puts an old value into the snapshot.
        assert c.ask("DEL", *range(60)) == 60
        receive(slow, 108 << 20)
    assert "too far behind" not in primary.log.read_text()


def test_writers_do_not_wait_for_a_replica_that_stops_inside_a_large_key(start):
    primary = start({"rdbcompression": "no"}, cores=2)
    ask(primary, "SETRANGE", "large", 60 << 20, "x")
    fill(primary, 400, size=100_000)
    with primary.connect(timeout=60) as stuck:
        stuck.ask("REPLCONF", "capa", "eof")
        stuck.send(encode("PSYNC", "?", -1))
        receive(stuck, 42_000_000)
        fill(primary, 400, size=10)
    assert ask(primary, "SAVE") == b"OK"


@pytest.mark.quick("0")
@pytest.mark.parametrize("direct", ["0", "1gb"])
def test_a_snapshot_file_holds_large_keys_as_they_were(start, folder, direct):
    node = start(with_cores(3, **{"rdb-direct-min-size": direct}))
    add(node, PLAIN_KINDS)
    fill(node, 500)
    wanted = state(node)
    with node.connect(timeout=60) as c:
        c.pipeline([
            ("BGSAVE",), ("SETRANGE", "string", SIZE - 1, "new"), ("SET", "packed-string", 1), ("DEL", "list"), ("SPOP", "set", 50),
            ("RENAME", "hash", "other"), ("XTRIM", "stream", "MAXLEN", 5), ("FLUSHALL",),
        ])
    wait_for_save(node)
    path = shutil.copy(node.directory / "dump.rdb", folder)
    check_rdb(path)
    for server in (start({"dir": folder}, binary=settings.REDIS), start({"dir": folder}, cores=1 if direct == "0" else 2)):
        assert state(server) == wanted


@pytest.mark.quick("APPEND")
@pytest.mark.parametrize("write", [
    ("SETBIT", "large", 123_456_789, 1), ("BITFIELD", "large", "SET", "i64", 8 * 4096 * 7000 - 9, -1), ("APPEND", "large", "more"),
    ("SETRANGE", "large", 30_000_000, "x" * 10_000), ("PEXPIREAT", "large", FAR), ("SET", "large", "short"), ("DEL", "large"),
], ids=lambda write: write[0])
def test_a_write_does_not_copy_a_string_that_is_being_saved(start, write):
    node = start()
    ask(node, "SETRANGE", "large", 40_000_000, "end")
    before = node.rss()
    node.forget_peak()
    with node.connect(timeout=60) as c, held(node, "snapshot-slice"):
        assert c.ask("BGSAVE") == b"Background saving started"
        reach(node, "snapshot-slice")
        assert not c.command(*write).startswith(b"-")
    wait_for_save(node)
    assert node.peak_rss() - before < 25_000_000
    assert ask(node, "DEBUG", "RELOAD", "NOSAVE") == b"OK"
    assert [ask(node, command, "large") for command in ("STRLEN", "BITCOUNT", "TTL")] == [40_000_003, 12, -1]


@pytest.mark.medium
@pytest.mark.parametrize("preamble", ["yes", "no"])
def test_an_aof_base_holds_large_keys(folder, preamble):
    server = start_in(folder, aof_use_rdb_preamble=preamble, auto_aof_rewrite_percentage=0)
    add(server)
    wanted = state(server)
    client(server).bgrewriteaof()
    wait_for_rewrite(client(server))
    kill(server)
    with_one_core = start_in(folder, cores=1)
    assert state(with_one_core) == wanted
    with_one_core.stop()
    redis = start_redis_in(folder, peers.redis8())
    assert ask(redis, "DBSIZE") == len(KINDS) and ask(redis, "HLEN", "expiring-hash") == 1300
    redis.stop()


def test_a_reload_keeps_the_encoding_of_values_that_come_in_pieces(start, cores):
    node = start(cores=cores)
    ask(node, "HSET", "packed", *(word for number in range(400) for word in (number, f"{number:060}")))
    ask(node, "SADD", "numbers", *range(20_000))
    ask(node, "SET", "expired", bytes(1 << 20), "PX", 1)
    wanted = [(ask(node, "OBJECT", "ENCODING", key), ask(node, "DEBUG", "DIGEST-VALUE", key)) for key in ("packed", "numbers")]
    assert ask(node, "DEBUG", "RELOAD") == b"OK" and ask(node, "DBSIZE") == 2 and wanted[0][0] == b"listpack"
    assert [(ask(node, "OBJECT", "ENCODING", key), ask(node, "DEBUG", "DIGEST-VALUE", key)) for key in ("packed", "numbers")] == wanted


def test_large_payloads_go_both_ways(start):
    node, other, redis = start(), start(), start(binary=settings.REDIS)
    add(node, size=400_000, element=200)
    for kind in KINDS:
        payload, expiry = ask(node, "DUMP", kind), max(0, ask(node, "PEXPIRETIME", kind))
        if kind != "expiring-hash":
            assert ask(redis, "RESTORE", kind, 0, payload) == b"OK"
            payload = ask(redis, "DUMP", kind)
        ask(other, "SET", kind, "old")
        assert ask(other, "RESTORE", kind, expiry, payload, "REPLACE", "ABSTTL") == b"OK"
    assert state(other) == state(node)


def test_damage_inside_a_large_key_is_found_and_the_rest_is_kept(start, folder, cores):
    node = start({"rdbcompression": "no", "rdbchecksum": "no"})
    ask(node, "SET", "small", 1)
    ask(node, "SADD", "set", *(f"member:{number:01000}" for number in range(3000)))
    ask(node, "SAVE")
    whole, path = (node.directory / "dump.rdb").read_bytes(), folder / "dump.rdb"
    offset = whole.index(b"\x02\x03set")
    for damaged, reason in [
        (whole[:-100_000], "ends in the middle"), (whole.replace(b"0002999", b"0002998"), "a member appears a second time"),
    ]:
        replica = start(cores=cores)
        with ScriptedPrimary(replica) as primary:
            primary.full_sync(damaged)
            replica.wait_for_log(reason)
            assert f"at offset {offset} " in replica.info()["master_link_last_error"]
            primary.full_sync(whole)
            wait_for_link(replica)
            assert ask(replica, "SCARD", "set") == 3000
        path.write_bytes(damaged)
        assert f"offset {offset}" in check(path).stdout
        assert check(path, "--fix").returncode == 0
        assert "1 keys" in check(path).stdout
        for backup in folder.iterdir():
            backup.unlink()


@pytest.mark.long
@pytest.mark.parametrize("kind", ["list", "string"])
@pytest.mark.parametrize("is_filled", [False, True])
def test_a_key_of_300_mb_takes_little_extra_memory(start, kind, is_filled):
    size = 300_000_000
    # A growing arena prepares up to 64 MiB of huge pages ahead, whether a key travels or not.
    # The digests may take longer than the time between two pings, each of which moves the offset.
    directives = {"huge-pages": "no", "repl-ping-replica-period": 1800, "repl-timeout": 3600}
    primary, replica = (start(directives, cores=2) for _ in range(2))
    add(primary, [kind], size, element=100)
    if is_filled:
        ask(replica, "SET", "old", 1)
    before = primary.rss()
    primary.forget_peak()
    empty = replica.rss()
    follow(replica, primary)
    assert primary.peak_rss() - before < size // 10
    # Its receive buffers, the snapshot pipe and the cores' load queues are bounded, whatever the key's size.
    assert replica.peak_rss() - empty - int(replica.info("memory")["used_memory_dataset"]) < 48 << 20
    assert_copies(primary, replica)
