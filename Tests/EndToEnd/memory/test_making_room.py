"""One rule for every limit and every writer: what fitted on one node fits on an equal one, and what can never fit costs no key."""

import os

import pytest

from support.append_log import kill
from support.cluster import admin
from support.key_groups import groups
from support.records import records
from support.replication import ask, assert_copies, follow, with_cores
from support.resp import ErrorReply
from support.routing import Client
from support.waiting import wait_for

MB = 1 << 20
VALUES = records(20_000)


def run_all(server, commands):
    with Client(server) as client:
        return [reply for first in range(0, len(commands), 200) for reply in client.run_all(commands[first:first + 200])]


def number(server, field):
    return int(server.info()[field])


def fill(server, is_compressed):
    """Without a limit, and at full speed."""
    run_all(server, [("SET", *pair) for pair in VALUES.items()])
    if is_compressed:
        ask(server, "CONFIG", "SET", "value-compression-idle", 0)
        wait_for(lambda: number(server, "compressed_stored_bytes") * 3 < number(server, "compressed_plain_bytes") > 17 * MB, seconds=90)
        wait_for(lambda: number(server, "compressed_values") == len(VALUES), seconds=90)


def restart(start, source, directives, folder):
    assert ask(source, "SAVE") == b"OK"
    kill(source)
    return start({**directives, "dir": folder})


def replay(start, source, directives, folder):
    ask(source, "CONFIG", "SET", "aof-use-rdb-preamble", "no", "appendonly", "yes")
    wait_for(lambda: number(source, "aof_rewrites") > 0 and not number(source, "aof_rewrite_in_progress"), seconds=60)
    source.stop()
    return start({**directives, "dir": folder, "appendonly": "yes"})


def full_sync(start, source, directives, _):
    replica = follow(start(directives), source)
    assert_copies(source, replica)
    ask(replica, "REPLICAOF", "NO", "ONE")
    return replica


def stream(start, source, directives, _):
    ask(source, "FLUSHALL")
    replica = follow(start(directives), source)
    run_all(source, [("SET", *pair) for pair in VALUES.items()])
    assert_copies(source, replica)
    ask(replica, "REPLICAOF", "NO", "ONE")
    return replica


def failover(start, source, directives, _):
    """At the moment when the replica has the last write."""
    ask(source, "FLUSHALL")
    replica = follow(start(directives), source)
    with source.connect(timeout=60) as writer, replica.connect() as operator:
        assert writer.pipeline([*(("SET", *pair) for pair in VALUES.items()), ("WAIT", 1, 50_000)])[-1] == b":1\r\n"
        assert operator.ask("REPLICAOF", "NO", "ONE") == b"OK"
    return replica


def restore(start, source, directives, _):
    target, payloads = start(directives), run_all(source, [("DUMP", key) for key in VALUES])
    run_all(target, [("RESTORE", key, 0, payload) for key, payload in zip(VALUES, payloads, strict=True)])
    return target


# In the quick tier each way meets compression, which has to keep up with it.
@pytest.mark.quick("restart-group-yes-noeviction-2")
@pytest.mark.each_value_once(
    "restart-group-yes-noeviction-2", "replay-group-yes-allkeys-lru-8", "full_sync-group-yes-noeviction-1",
    "stream-group-yes-allkeys-lru-2", "restore-maxmemory-yes-allkeys-lru-2", "slot move-maxmemory-yes-allkeys-lru-1",
    "failover-group-yes-allkeys-lru-1", "slot move-maxmemory-yes-allkeys-lru-8")
@pytest.mark.parametrize("count", [1, 2, 8])
@pytest.mark.parametrize("policy", ["allkeys-lru", "noeviction"])
@pytest.mark.parametrize("compression", ["yes", "no"])
@pytest.mark.parametrize("limit", ["maxmemory", "group"])
@pytest.mark.parametrize("way", [restart, replay, full_sync, stream, restore, "slot move", failover])
def test_what_fitted_fits_however_it_arrives(start, cluster, folder, way, limit, compression, policy, count):
    directives = with_cores(count, **{
        "value-compression": compression, "maxmemory-policy": policy, "key-group": "orders order:", "repl-diskless-sync-delay": 0})
    source = cluster.start(1, directives)[0] if way == "slot move" else start({**directives, "dir": folder})
    if way == "slot move":
        cluster.form(primaries=1)
    fill(source, compression == "yes")
    # Each node trains dictionaries of its own, and requests in flight count toward maxmemory.
    most = int(groups(source)["orders"]["bytes"] * (1.25 if compression == "yes" else 1.01))
    directives |= {"maxmemory": most + 4 * MB} if limit == "maxmemory" else {"key-group": f"orders order: max {most}"}
    if way == "slot move":
        target = cluster.start(1, directives)[-1]
        admin("add", target.endpoint, source.endpoint, "--no-slots", "--yes")
        admin("remove", source.endpoint, "--yes")
    else:
        target = way(start, source, directives, folder)
    wait_for(lambda: number(target, "loading") == 0, seconds=60)
    wait_for(lambda: groups(target)["orders"]["bytes"] <= most if limit == "group" else number(target, "used_memory") <= most + 4 * MB)
    assert run_all(target, [("GET", key) for key in VALUES]) == list(VALUES.values())
    assert number(target, "evicted_keys") == 0


@pytest.mark.medium
def test_a_backup_fits_where_its_data_fitted(cluster, folder):
    directives = {"value-compression": "yes", "maxmemory-policy": "allkeys-lru"}
    node = cluster.start(1, directives)[0]
    cluster.form(primaries=1)
    fill(node, True)
    admin("backup", node.endpoint, f"{folder}/backup")
    ask(node, "CONFIG", "SET", "maxmemory", number(node, "used_memory") + 6 * MB, "value-compression-idle", 60)
    ask(node, "FLUSHALL")
    admin("restore", node.endpoint, f"{folder}/backup", "--yes")
    assert (ask(node, "DBSIZE"), number(node, "evicted_keys")) == (len(VALUES), 0)


@pytest.mark.medium
def test_a_tool_says_that_its_move_has_evicted_keys(cluster):
    source = cluster.start(1)[0]
    cluster.form(primaries=1)
    fill(source, False)
    target = cluster.start(1, {"maxmemory": "8mb", "maxmemory-policy": "allkeys-lru"})[-1]
    admin("add", target.endpoint, source.endpoint, "--no-slots", "--yes")
    assert "have evicted" in admin("remove", source.endpoint, "--yes")


@pytest.mark.medium
def test_a_tool_says_that_it_cannot_tell_whether_keys_were_evicted(cluster):
    source = cluster.start(1)[0]
    cluster.form(primaries=1)
    target = cluster.start(1)[-1]
    admin("add", target.endpoint, source.endpoint, "--no-slots", "--yes")
    target.run("ACL", "SETUSER", "default", "-info", "+info|server", "+info|coronet")
    assert "cannot tell whether" in admin("remove", source.endpoint, "--yes")


@pytest.mark.quick("2")
@pytest.mark.parametrize("count", [1, 2, 8])
def test_a_value_that_can_never_fit_its_group_costs_no_key(start, count):
    node = start(with_cores(count, **{"key-group": "pages page: max 2mb", "maxmemory-policy": "allkeys-lru"}))
    large = os.urandom(3 * MB)
    run_all(node, [("SET", f"page:{n}", "v" * 1000) for n in range(1500)])
    run_all(node, [("SET", "large", large), ("SET", "{page:0}large", large), ("RPUSH", "list", *[large[:1000]] * 3000)])
    run_all(node, [("RPUSH", "{page:0}list", *[large[:1000]] * 3000)])
    writes = [
        ("SET", "page:0", large), ("SET", "page:0", large[:2_090_000]), ("MSET", "page:new", 1, "page:0", large),
        ("MSETNX", "page:new", 1, "page:newer", large), ("MSETEX", 2, "page:new", 1, "page:0", large, "EX", 100),
        ("SETRANGE", "page:0", 3 * MB, "x"), ("SETBIT", "page:0", 24 * MB, 1), ("APPEND", "page:0", large),
        ("RESTORE", "page:0", 0, ask(node, "DUMP", "large"), "REPLACE"), ("BITOP", "NOT", "page:0", "large"),
        ("EVAL", "redis.call('DEL', KEYS[2]) return redis.call('SET', KEYS[1], ARGV[1])", 2, "page:0", "page:new", large),
        *[(name, source, "page:0", *more) for name, *more in (["COPY", "REPLACE"], ["RENAME"])
          for source in ("large", "{page:0}large", "list", "{page:0}list")],
    ]
    for write in writes:
        reply = ask(node, *write)
        assert isinstance(reply, ErrorReply) and reply.startswith("OOM") and "'max'" in reply, write[:2]
        assert (ask(node, "DBSIZE"), ask(node, "GET", "page:0")) == (1504, b"v" * 1000), write[:2]


@pytest.mark.parametrize("limit", [{"maxmemory": "8mb"}, {"key-group": "pages page: max 8mb"}], ids=["maxmemory", "group"])
def test_a_value_that_nearly_fills_the_limit_stays(start, cores, limit):
    node = start({**limit, "maxmemory-policy": "allkeys-lru"}, cores=cores)
    run_all(node, [("SET", f"page:{n}", "v" * 1000) for n in range(6000)])
    wait_for(lambda: ask(node, "OBJECT", "IDLETIME", "page:5999") > 0)
    assert ask(node, "SET", "page:large", "x" * (7 * MB - 1000)) == b"OK"
    wait_for(lambda: ask(node, "DBSIZE") < 1100)
    assert ask(node, "EXISTS", "page:large") == 1


def test_the_largest_value_does_not_go_for_its_own_size(start, cores):
    node = start({"maxmemory": 8 * MB + 300_000, "maxmemory-policy": "allkeys-lru"}, cores=cores)
    run_all(node, [("SET", f"page:{n}", "v" * 1000) for n in range(100)])
    with node.connect() as client:
        assert client.ask("SETRANGE", "large", 8 * MB - 1000, "x") == 8 * MB - 999
        assert {client.ask("EXISTS", "large") for _ in range(200)} == {1}


@pytest.mark.medium
def test_rare_keys_among_reserved_ones_are_found(start):
    node = start({"maxmemory": "24mb", "maxmemory-policy": "allkeys-lru", "key-group": "sessions session: reserved 17mb"})
    run_all(node, [("MSET", *[word for n in range(first, first + 100) for word in (f"session:{n}", "v" * 36)])
                   for first in range(0, 220_000, 100)])
    assert [ask(node, "SET", f"page:{n}", "p" * 1_000_000) for n in range(100)] == [b"OK"] * 100
    assert groups(node)["sessions"]["keys"] == 220_000


@pytest.mark.parametrize("source", ["list", "{page:list}list"])
def test_a_collection_that_outgrows_its_group_goes_first(start, cores, source):
    node = start({"key-group": "pages page: max 2mb", "maxmemory-policy": "allkeys-lru"}, cores=cores)
    run_all(node, [("SET", f"page:{n}", "v" * 1000) for n in range(1500)])
    transaction = [("MULTI",), *[("RPUSH", "page:list", "x" * 30_000)] * 100, ("EXEC",)]
    for commands in ([("RPUSH", source, "x" * 3 * MB), ("LMOVE", source, "page:list", "LEFT", "LEFT")], transaction):
        run_all(node, commands)
        wait_for(lambda: ask(node, "EXISTS", "page:list") == 0)
        assert ask(node, "DBSIZE") == 1500


@pytest.mark.medium
def test_a_group_that_is_a_little_above_its_max_moves_to_an_equal_node(cluster):
    source = cluster.start(1, {"key-group": "orders order:"})[0]
    cluster.form(primaries=1)
    fill(source, False)
    target = cluster.start(1, {"key-group": f"orders order: max {int(groups(source)['orders']['bytes'] * 0.98)}"})[-1]
    admin("add", target.endpoint, source.endpoint, "--no-slots", "--yes")
    admin("remove", source.endpoint, "--yes")
    assert ask(target, "DBSIZE") == len(VALUES)


def test_a_node_whose_groups_pay_for_their_writes_is_not_reported_full(start):
    node = start({"maxmemory": "8mb", "maxmemory-policy": "allkeys-lru", "key-group": "pages page: reserved 8mb"})
    assert all(ask(node, "SET", f"page:{n}", "v" * 20_000) == b"OK" for n in range(600))
    assert "condition_memory_full" not in node.info("health")


@pytest.mark.quick("3145728-2")
@pytest.mark.each_value_once("3145728-[12]")
@pytest.mark.parametrize("count", [1, 2, 8])
@pytest.mark.parametrize("size", [100_000, 3 * MB])
def test_a_large_write_waits_for_compression_as_a_small_one_does(start, count, size):
    node = start(with_cores(count, **{"value-compression": "yes", "value-compression-idle": 3600}))
    fill(node, False)
    limit = number(node, "used_memory") + size // 2
    run_all(node, [("CONFIG", "SET", "maxmemory", limit), ("SET", "large", os.urandom(size))])
    assert ask(node, "SET", "larger", bytes(limit)).startswith("OOM")
    assert run_all(node, [("GET", key) for key in VALUES]) == list(VALUES.values())


@pytest.mark.medium
@pytest.mark.parametrize("count", [1, 2])
def test_reads_do_not_fill_a_group_because_another_one_evicts(start, count):
    node = start(with_cores(count, **{
        "value-compression": "yes", "maxmemory": "256mb", "maxmemory-policy": "volatile-lru", "key-group": "orders order: pages page:"}))
    fill(node, True)
    most = int(groups(node)["orders"]["bytes"]) * 10 // 7
    run_all(node, [("CONFIG", "SET", "value-compression-idle", 3600, "key-group", f"orders order: max {most} pages page: max 100kb")])
    keys = list(VALUES)
    for step in range(500):
        pages = [("SET", f"page:{step}:{page}", os.urandom(50), "EX", 600) for page in range(20)]
        run_all(node, [("MGET", *keys[step % 25 * 200:][:200]), *pages])
    assert groups(node)["pages"]["evicted"] > 0 and groups(node)["orders"]["bytes"] <= most
    assert ask(node, "SET", "order:new", 1) == b"OK"


@pytest.mark.parametrize("is_compressed", [False, True])
def test_a_group_that_just_fits_loses_no_key_when_it_is_counted_again(start, is_compressed):
    node = start(with_cores(1, **{
        "value-compression": "yes" if is_compressed else "no", "maxmemory-policy": "allkeys-lru", "key-group": "orders order:"}))
    fill(node, is_compressed)
    rules = f"orders order: max {int(groups(node)['orders']['bytes']) + 10_000} pages page:"
    assert ask(node, "CONFIG", "SET", "value-compression", "no", "key-group", rules) == b"OK"
    wait_for(lambda: node.info("keygroups")["groups_recounting"] == "0")
    assert ask(node, "DBSIZE") == len(VALUES)


def test_work_buffers_do_not_change_what_clients_take(start):
    node = start({"value-compression": "yes", "value-compression-idle": 0})
    pairs = list(VALUES.items())
    for first in range(0, 6000, 200):
        run_all(node, [("SET", *pair) for pair in pairs[first:first + 200]] + [("GET", pairs[first // 2][0])])
        assert 0 < number(node, "mem_clients_normal") < 4 * MB
