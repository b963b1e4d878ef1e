"""The Memcached port under the node's rules: access control, persistence, replication and cluster mode."""

import pytest

from support import settings
from support.freezing import frozen
from support.memcached import exchange, say, with_port
from support.replication import ask, assert_copies, follow
from support.resp import Connection
from support.waiting import wait_for

KEYS = [f"k{n}" for n in range(10)]


def write_items(server):
    for n, key in enumerate(KEYS):
        value = "v" * 70000 if n == 9 else "15"
        assert say(server, f"set {key} {n * 477218588} {n % 2 * 1000} {len(value)}", value) == ["STORED"]
    say(server, "gets k1 k2 k9", "touch k1 0", "gat 1000 k2", "prepend k3 0 0 1", "1", "incr k4 1", "delete k5", "mg k5 N1000")
    for command in ("INCR k6", "INCRBYFLOAT k7 1.5", "APPEND k8 0123456789abcdef0123456789"):
        ask(server, *command.split())
    assert say(server, *(f"mg {key} f" for key in KEYS)) == ["HD f0 Z" if n == 5 else f"HD f{n * 477218588}" for n in range(10)]
    return items(server)


def items(server):
    return say(server, *(f"mg {key} f v" for key in KEYS)), strings(server)


def strings(server):
    return [(ask(server, "GET", key), ask(server, "PEXPIRETIME", key)) for key in KEYS]


@pytest.mark.parametrize("form", ["rdb", "aof", "rewritten", "commands"])
def test_flags_survive_a_restart_and_redis_loads_the_files(start, tmp_path, form):
    files = {"dir": tmp_path, "appendonly": "no" if form == "rdb" else "yes", "appendfsync": "always",
             "aof-use-rdb-preamble": "no" if form == "commands" else "yes"}
    server = with_port(start, files, cores=2)
    expected = write_items(server)
    if form == "rdb":
        ask(server, "SAVE")
    elif form != "aof":
        ask(server, "BGREWRITEAOF")
        wait_for(lambda: int(server.info("persistence")["aof_rewrite_in_progress"]) == 0)
    server.stop()
    again = with_port(start, files)
    assert items(again) == expected
    again.stop()
    assert strings(start(files, binary=settings.REDIS)) == expected[1]


def test_flags_reach_replicas_and_redis_follows(start):
    primary = with_port(start, cores=2)
    early, redis = follow(with_port(start), primary), follow(start(binary=settings.REDIS), primary)
    expected = write_items(primary)
    late = follow(with_port(start, cores=2), primary)
    say(primary, "set stale 4 0 1", "x", "md stale I")
    assert_copies(primary, early, late)
    assert items(early) == items(late) == expected
    wait_for(lambda: strings(redis) == expected[1])
    assert say(early, "mg stale f") == ["HD f4 X"]
    for request in ("set a 0 0 1\r\nx", "delete k1", "gat 1 k1 k2", "mg k1 T1", "mg a N1", "incr k1 1", "flush_all", "flush_all 1"):
        [response] = say(early, request)
        assert response.startswith("SERVER_ERROR READONLY")


def test_flags_follow_the_value(start, redis):
    server = with_port(start, cores=2)
    say(server, "set k0 77 1000 1", "x")
    names = [*KEYS, "long" * 100, "last"]
    for old, new in zip(names, names[1:], strict=False):
        ask(server, "RENAME", old, new)
    ask(server, "COPY", "last", "copy")
    payload = ask(server, "DUMP", "last")
    for target in (server, redis):
        assert ask(target, "RESTORE", "restored", 0, payload) == b"OK"
    assert ask(redis, "GET", "restored") == b"x"
    ask(server, "SET", "last", "y")
    assert say(server, "mg copy f", "mg restored f", "mg last f") == ["HD f77", "HD f77", "HD f0"]


def test_a_delayed_flush_is_replicated(start, cores):
    primary = with_port(start, cores=cores)
    replica = follow(start(), primary)
    assert say(primary, "set a 0 0 1", "x", "flush_all 1000", "mg a", "flush_all 1") == ["STORED", "OK", "HD", "OK"]
    wait_for(lambda: say(primary, "mg a") == ["EN"])
    assert_copies(primary, replica)


def test_a_disabled_flush_stays_disabled(start):
    server = with_port(start, {"rename-command": ["flushdb", "hidden"]})
    assert say(server, "flush_all", "flush_all 1") == ["CLIENT_ERROR flush_all not allowed"] * 2


def test_the_password_is_required(start):
    server = with_port(start, {"requirepass": "s3cret"}, cores=2)
    with Connection(server.memcached) as connection:
        for request in ("get a b", "add a 0 0 1\r\nx", "set a 0 0 1\r\nx", "mg a N1", "stats", "flush_all", "flush_all 1"):
            [response] = exchange(connection, request)
            assert response.startswith("CLIENT_ERROR unauthenticated")
        refused = exchange(connection, "set a 0 0 13", "default wrong", "get a")
        assert refused == ["CLIENT_ERROR authentication failure", "CLIENT_ERROR unauthenticated"]
        assert exchange(connection, "set a 0 0 14", "default s3cret", "get a", "set a 0 0 1", "x") == ["STORED", "END", "STORED"]


def test_above_maxmemory_keys_can_be_read_and_deleted(start):
    server = with_port(start, {"maxmemory-policy": "noeviction"})
    say(server, "set a 0 0 1", "x")
    ask(server, "CONFIG", "SET", "maxmemory", 1)
    assert say(server, "set b 0 0 1", "x", "mg a", "delete a") == ["SERVER_ERROR out of memory storing object", "HD", "DELETED"]


def test_a_pause_holds_writes(start):
    server = with_port(start, cores=2)
    ask(server, "CLIENT", "PAUSE", 100000, "WRITE")
    with Connection(server.memcached) as writer:
        writer.send(b"set a 0 0 1\r\nx\r\n")
        wait_for(lambda: int(server.info("clients")["blocked_clients"]) == 1)
        assert say(server, "get a") == ["END"]
        ask(server, "CLIENT", "UNPAUSE")
        assert exchange(writer) == ["STORED"]


def test_writes_wait_for_sync_replicas(start):
    primary = with_port(start, cores=2)
    replica = follow(start(), primary)
    assert ask(primary, "WAIT", 1, 0) == 1
    ask(primary, "CONFIG", "SET", "sync-replicas", 1, "sync-replicas-timeout", 20000)
    assert say(primary, "set a 1 0 1", "x") == ["STORED"]
    assert ask(replica, "GET", "a") == b"x"
    ask(primary, "CONFIG", "SET", "sync-replicas-timeout", 100)
    with frozen(replica):
        failed, read = say(primary, "set b 1 0 1 noreply", "x", "delete a", "mg b")
    assert failed.startswith("SERVER_ERROR REPLTIMEOUT") and read == "HD"


def test_a_cluster_node_serves_only_its_slots(cluster):
    first, second, _ = (with_port(cluster.add) for _ in range(3))
    cluster.form(primaries=3)
    own, foreign = next(iter(first.keys())), next(iter(second.keys()))
    stored, refused, fetched, read = say(first, f"ms {own} 1 F3", "x", f"ms {foreign} 1", "x", f"get {foreign} {own}", f"mg {own} f")
    assert (stored, read) == ("HD", "HD f3")
    assert refused == fetched and refused.startswith("SERVER_ERROR MOVED")


def test_flags_move_with_a_key(start):
    source, target = with_port(start, cores=2), with_port(start)
    expected = write_items(source)[0]
    assert ask(source, "MIGRATE", *target.address, "", 0, 20000, "KEYS", *KEYS) == b"OK"
    assert items(target)[0] == expected


def test_flags_move_with_a_slot(cluster):
    source, target, _ = (with_port(cluster.add) for _ in range(3))
    cluster.form(primaries=3)
    key = next(iter(source.keys()))
    assert say(source, f"ms {key} 1 F3", "x") == ["HD"]
    slot = source.run("CLUSTER", "KEYSLOT", key)
    source.run("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", target.run("CLUSTER", "MYID"))
    wait_for(lambda: say(target, f"mg {key} f v") == ["VA 1 f3", "x"])
