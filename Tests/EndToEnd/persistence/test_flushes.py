"""Keys that FLUSHALL or Memcached's `flush_all` has removed do not come back with a restart or a failover."""

import random
import time

import pytest
from support import peers, released, settings
from support.memcached import exchange, say, with_port
from support.points import held, reach
from support.replication import advance_clocks, ask, follow, position, syncs, wait_for_link, with_cores
from support.resp import Connection, encode
from support.waiting import wait_for

SAVING = {"save": "3600 1"}
LIBRARY = "#!lua name=kept\nredis.register_function('wipe', function() return redis.call('FLUSHALL') end)"
FLUSHES = {
    "plain": [("FLUSHALL",)], "async": [("FLUSHALL", "ASYNC")],
    "pipeline": [("SET", "old:x", 1), ("FLUSHALL",), ("GET", "old:1"), ("FLUSHALL",)],
    "transaction": [("MULTI",), ("FLUSHALL",), ("EXEC",)], "script": [("EVAL", "return redis.call('FLUSHALL')", 0)],
    "function": [("FCALL", "wipe", 0)], "script in transaction": [("MULTI",), ("EVAL", "redis.call('FLUSHALL')", 0), ("PING",), ("EXEC",)],
}
HOUR = 3_600_000


def fill(server):
    assert ask(server, "MSET", *(word for number in range(200) for word in (f"old:{number}", "revoked"))) == b"OK"
    assert ask(server, "SAVE") == b"OK"
    return server


def crash(server):
    server.kill()
    return server.start()


@pytest.mark.quick("2")
@pytest.mark.parametrize("cores", [1, 2, 8])
def test_every_form_of_flushall_lasts(start, cores):
    server = start(with_cores(cores, **SAVING))
    ask(server, "FUNCTION", "LOAD", LIBRARY)
    for name, commands in FLUSHES.items():
        with fill(server).connect() as connection:
            assert not any(reply.startswith(b"-") for reply in connection.pipeline(commands)), name
            assert ask(crash(server), "DBSIZE") == 0, name
    assert len(ask(server, "FUNCTION", "LIST")) == 1


@pytest.mark.quick("0")
@pytest.mark.parametrize("seed", range(settings.by_tier(2, 20)))
def test_random_flushes_and_crashes_leave_what_redis_has(start, seed):
    """After a crash, Redis has what it had at its last flush or save. The node may also have later writes, but no earlier ones."""
    chance = random.Random(seed)
    servers = [start(SAVING, binary=settings.REDIS), start(with_cores(chance.choice([1, 3]), **SAVING))]
    for step in range(40):
        commands = chance.choice([*list(FLUSHES.values())[:5], [("SAVE",)], None, None, *[[("SET", f"key:{step}", 1)]] * 6])
        for server in servers:
            if commands is None:
                crash(server)
            else:
                with server.connect() as connection:
                    connection.pipeline(commands)
        assert sorted(ask(servers[1], "KEYS", "*")) == sorted(ask(servers[0], "KEYS", "*")), step


@pytest.mark.parametrize("name", FLUSHES)
def test_only_its_own_reply_waits_for_the_disk(start, name):
    server = start(SAVING, cores=2)
    ask(server, "FUNCTION", "LOAD", LIBRARY)
    with fill(server).connect() as connection:
        with held(server, "snapshot-rename"):
            connection.send(b"".join(encode(*command) for command in FLUSHES[name]))
            reach(server, "snapshot-rename")
            assert ask(server, "DBSIZE") == 0
            early = connection.read_for(0.05)
            assert early.count(b"\r\n") < len(FLUSHES[name])
        connection.send(encode("ECHO", "end"))
        assert b"-" not in connection.read_until(b"end\r\n").replace(b"$-1", b"")


@pytest.mark.parametrize("point", ["snapshot-write", "snapshot-sync", "snapshot-rename"])
def test_a_running_snapshot_does_not_bring_them_back(start, point):
    server = fill(start(SAVING, cores=2))
    with server.connect() as connection:
        with held(server, point):
            assert ask(server, "BGSAVE") == b"Background saving started"
            reach(server, point)
            connection.send(encode("FLUSHALL"))
            wait_for(lambda: ask(server, "DBSIZE") == 0)
        assert connection.read() == b"+OK\r\n"
        assert server.info("persistence")["rdb_last_bgsave_status"] == "ok"
    assert ask(crash(server), "DBSIZE") == 0


def test_the_reply_does_not_wait_for_a_blocking_command_behind_it(start):
    with fill(start(SAVING, cores=2)).connect() as connection:
        connection.send(encode("FLUSHALL") + encode("BLPOP", "queue", 0))
        assert connection.read() == b"+OK\r\n"


def test_a_replica_and_a_client_that_has_left_replace_the_snapshot_too(start):
    primary = fill(start(SAVING, cores=2))
    replica = follow(start(SAVING, cores=2), primary)
    assert ask(replica, "SAVE") == b"OK"
    with primary.connect() as connection:
        connection.send(encode("FLUSHALL"))
    wait_for(lambda: all(b"old:" not in (server.directory / "dump.rdb").read_bytes() for server in (primary, replica)))


def test_a_snapshot_that_cannot_be_replaced_is_an_error(start):
    server = fill(with_port(start, SAVING, cores=2))
    with held(server, "snapshot-write", "ENOSPC"):
        assert ask(server, "FLUSHALL").startswith("MISCONF The flush has run, but a restart would load the old keys")
        with Connection(server.memcached, timeout=30) as connection:
            connection.send(b"flush_all\r\n")
            assert connection.read_until(b"\r\n").startswith(b"SERVER_ERROR MISCONF")
        with server.connect() as connection:
            connection.send(encode("EVAL", "redis.call('FLUSHALL') return 7", 0))
            assert connection.read_to_close() == b""
        (server.directory / "dump.rdb").unlink()
        assert ask(server, "FLUSHALL") == b"OK"


def test_with_an_aof_the_reply_does_not_wait_for_the_snapshot(start):
    server = fill(start({**SAVING, "appendonly": "yes"}, cores=2))
    with held(server, "snapshot-rename"):
        assert ask(server, "FLUSHALL") == b"OK"
        server.kill()
    assert ask(server.start(), "DBSIZE") == 0


def test_without_save_points_the_file_stays_as_in_redis(start):
    for binary in (settings.REDIS, settings.CORONET):
        server = fill(start(binary=binary))
        assert ask(server, "FLUSHALL") == b"OK"
        assert ask(crash(server), "DBSIZE") == 200


def test_flush_all_lasts_and_spares_other_databases(start, cores):
    server = with_port(start, SAVING, cores=cores)
    with server.connect() as connection:
        connection.pipeline([("SELECT", 1), ("SET", "other", 1)])
    with Connection(fill(server).memcached) as connection:
        assert exchange(connection, "get old:1", "flush_all", "get old:1") == ["VALUE old:1 0 7", "revoked", "END", "OK", "END"]
    assert [name for name in crash(server).info("keyspace") if name.startswith("db")] == ["db1"]


STORES = {
    "snapshot": SAVING, "aof": {"appendonly": "yes"}, "rewritten aof": {"appendonly": "yes"},
    "aof of commands": {"appendonly": "yes", "aof-use-rdb-preamble": "no"},
}


@pytest.mark.quick("snapshot", "aof")
@pytest.mark.parametrize("store", STORES)
def test_a_delayed_flush_survives_a_restart_and_runs_once(start, store):
    server = fill(with_port(start, STORES[store], cores=2))
    assert say(server, "flush_all 1800") == ["OK"]
    if store not in ("snapshot", "aof"):
        ask(server, "BGREWRITEAOF")
        wait_for(lambda: [server.info("persistence")[f"aof_rewrite_{name}"] for name in ("in_progress", "scheduled")] == ["0", "0"])
    assert ask(crash(server), "DBSIZE") == 200
    advance_clocks(HOUR, server)
    wait_for(lambda: ask(server, "DBSIZE") == 0, "the flush is forgotten")
    assert ask(server, "SET", "new", 1) == b"OK"
    server.stop()
    advance_clocks(HOUR, server.start())
    assert ask(server, "SAVE") == b"OK"
    assert b"mc-flush-at" not in (server.directory / "dump.rdb").read_bytes()
    assert ask(server, "KEYS", "*") == [b"new"]


@pytest.mark.parametrize("store", ["snapshot", "aof"])
def test_a_flush_that_became_due_while_the_node_was_down_precedes_the_first_read(start, store):
    server = fill(with_port(start, STORES[store], cores=2))
    due = schedule_soon(server, "CLIENT", "PAUSE", HOUR, "WRITE")
    server.kill()
    wait_for(lambda: time.time() > due)
    assert ask(server.start(), "DBSIZE") == 0


def schedule_soon(server, *behind):
    """Returns a time by which the flush is due. A pause in the same transaction keeps the node from running it."""
    with server.connect() as connection:
        assert connection.pipeline([("MULTI",), ("MCFLUSH", 1), behind, ("EXEC",)])[-1] == b"*2\r\n+OK\r\n+OK\r\n"
    return time.time() + 1


def lose(primary, replica):
    assert primary.stop() == 0
    wait_for_link(replica, "down")


@pytest.mark.medium
def test_a_promoted_replica_runs_an_overdue_flush_before_it_serves(start):
    for _ in range(4):
        primary = fill(with_port(start))
        replica = follow(start(with_cores(4)), primary)
        assert say(primary, "flush_all 1800") == ["OK"]
        wait_for(lambda primary=primary, replica=replica: position(replica) == position(primary))
        lose(primary, replica)
        advance_clocks(HOUR, replica)
        with replica.connect() as connection:
            requests = [("REPLICAOF", "NO", "ONE"), *(("GET", f"old:{n}") for n in range(8)), *(("SET", f"new:{n}", 1) for n in range(8))]
            assert connection.pipeline(requests)[1:] == [b"$-1\r\n"] * 8 + [b"+OK\r\n"] * 8
        assert ask(replica, "SAVE") == b"OK" and ask(replica, "DBSIZE") == 8


def test_a_flush_that_redis_has_not_run_as_the_primary_spares_its_writes(start):
    node, redis = fill(with_port(start, cores=2)), start(binary=peers.redis8())
    follow(redis, node)
    assert say(node, "flush_all 1800") == ["OK"]
    assert ask(node, "FAILOVER") == b"OK"
    wait_for(lambda: node.info("replication").get("master_link_status") == "up")
    advance_clocks(HOUR, node)
    assert ask(redis, "SET", "new", 1) == b"OK"
    node.wait_for_log("A delayed flush_all is dropped")
    assert ask(node, "REPLICAOF", "NO", "ONE") == b"OK"
    assert ask(node, "SAVE") == b"OK" and ask(node, "GET", "new") == b"1"


def test_a_flush_that_redis_has_not_run_on_the_aof_spares_its_writes(start, folder):
    directives = {"appendonly": "yes", "dir": folder}
    node = fill(with_port(start, directives, cores=2))
    due = schedule_soon(node, "CLIENT", "PAUSE", HOUR, "WRITE")
    node.kill()
    redis = start(directives, binary=peers.redis8())
    wait_for(lambda: time.time() > due + 3)
    assert ask(redis, "SET", "new", 1) == b"OK"
    redis.stop()
    assert ask(node.start(), "DBSIZE") == 201


def test_a_flushall_that_fails_replaces_no_snapshot(start):
    server = fill(start(SAVING, cores=2))
    with held(server, "snapshot-write", "ENOSPC"):
        assert ask(server, "FLUSHALL", "nonsense") == "ERR syntax error"


@pytest.mark.quick("2cores-False-before")
@pytest.mark.parametrize("joins", ["before", "after"])
@pytest.mark.parametrize("is_cancelled", [False, True])
def test_a_delayed_flush_survives_a_failover(start, cores, joins, is_cancelled):
    primary, replica = fill(with_port(start, cores=cores)), start(cores=cores)
    if joins == "before":
        follow(replica, primary)
    assert say(primary, "flush_all 1800") == ["OK"]
    if joins == "after":
        follow(replica, primary)
    if is_cancelled:
        assert ask(primary, "MCFLUSH", 0) == b"OK"
    wait_for(lambda: position(replica) == position(primary))
    lose(primary, replica)
    advance_clocks(HOUR, replica)
    assert ask(replica, "REPLICAOF", "NO", "ONE") == b"OK"
    wait_for(lambda: ask(replica, "SAVE") == b"OK" and b"mc-flush-at" not in (replica.directory / "dump.rdb").read_bytes())
    assert ask(replica, "DBSIZE") == (200 if is_cancelled else 0)


@pytest.mark.parametrize("peer", [
    lambda: settings.REDIS, peers.redis8, peers.valkey9, pytest.param(released.program, marks=pytest.mark.long)])
def test_other_servers_follow_and_load_a_delayed_flush(start, peer):
    primary = fill(with_port(start, {"appendonly": "yes"}, cores=2))
    replica = follow(start(binary=peer()), primary)
    assert say(primary, "flush_all 1800") == ["OK"]
    advance_clocks(HOUR, primary)
    wait_for(lambda: ask(replica, "DBSIZE") == 0)
    assert ask(primary, "SET", "new", 1) == b"OK"
    wait_for(lambda: ask(replica, "DBSIZE") == 1)
    assert syncs(primary) == (1, 0)
    primary.stop()
    assert ask(start({"appendonly": "yes", "dir": primary.directory}, binary=peer()), "KEYS", "*") == [b"new"]
