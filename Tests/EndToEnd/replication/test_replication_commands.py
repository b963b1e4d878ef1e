"""The replication commands and directives, as clients and operators use them."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from support.freezing import frozen
from support.ports import free_port
from support.replication import ask, assert_copies, follow, syncs, under_load, wait_for_link
from support.resp import encode
from support.waiting import wait_for


@pytest.fixture
def pair(start, cores):
    primary = start(cores=cores)
    replica = follow(start(cores=2), primary)
    assert ask(primary, "WAIT", 1, 0) == 1
    return primary, replica


def replica_fields(primary):
    return dict(field.split("=") for field in primary.info("replication")["slave0"].split(","))


@pytest.mark.parametrize("line", [
    "WAIT 0 0", "WAIT 1 1", "WAIT x 0", "WAIT 0 x", "WAIT 0 -1", "ROLE", "REPLICAOF NO ONE", "SLAVEOF no one", "REPLICAOF localhost x",
    "REPLICAOF localhost 70000", "REPLCONF", "REPLCONF capa", "REPLCONF what 1", "REPLCONF listening-port x", "PSYNC ? x", "SYNC 1",
    "FAILOVER", "FAILOVER ABORT", "FAILOVER TIMEOUT 0", "FAILOVER TO localhost", "FAILOVER NOW",
])
def test_replies_equal_those_of_redis(node, redis, line):
    with node.connect() as ours, redis.connect() as theirs:
        assert ours.line(line) == theirs.line(line)


def test_role_info_and_client_list(pair):
    primary, replica = pair
    role, _, [[host, port, _]] = ask(primary, "ROLE")
    assert (role, host, int(port)) == (b"master", b"127.0.0.1", replica.port)
    assert ask(replica, "ROLE")[:4] == [b"slave", b"127.0.0.1", primary.port, b"connected"]
    assert b"replica" in ask(replica, "HELLO")
    assert ask(replica, "CONFIG", "GET", "replicaof")[1] == b"127.0.0.1 %d" % primary.port
    assert ask(replica, "SLAVEOF", "127.0.0.1", primary.port) == b"OK Already connected to specified master"
    assert b"flags=S " in ask(primary, "CLIENT", "LIST", "TYPE", "replica")
    assert b"flags=M " in ask(replica, "CLIENT", "LIST", "TYPE", "master")
    assert b"flags=M " not in ask(replica, "CLIENT", "LIST", "TYPE", "normal")
    ask(replica, "CONFIG", "SET", "replica-announce-ip", "localhost", "replica-announce-port", 1234, "replica-priority", 7)
    for resyncs, (server, kind) in enumerate([(replica, "master"), (primary, "replica")], 1):
        assert ask(server, "CLIENT", "KILL", "TYPE", kind) == 1
        wait_for(lambda resyncs=resyncs: syncs(primary) == (1, resyncs) and ask(primary, "WAIT", 1, 0) == 1)
    assert (replica_fields(primary)["ip"], replica_fields(primary)["port"]) == ("localhost", "1234")
    assert replica.info()["slave_priority"] == "7"


def test_wait_and_lag(pair):
    primary, replica = pair
    with primary.connect() as connection:
        for n in range(20):
            assert connection.pipeline([("MSET", "a", n, "b", n), ("WAIT", 1, 0)])[1] == b":1\r\n"
            assert ask(replica, "MGET", "a", "b") == [b"%d" % n] * 2
        with frozen(replica):
            assert connection.pipeline([("SET", "a", "late"), ("WAIT", 1, 60)])[1] == b":0\r\n"
            assert connection.pipeline([("MULTI",), ("WAIT", 1, 0), ("EXEC",)])[2] == b"*1\r\n:0\r\n"
            wait_for(lambda: int(replica_fields(primary)["lag_ms"]) >= 50 and int(replica_fields(primary)["lag_bytes"]) > 0)
            connection.send(encode("WAIT", 1, 0))
        assert connection.read() == b":1\r\n"
    wait_for(lambda: (replica_fields(primary)["lag_bytes"], replica_fields(primary)["lag_ms"]) == ("0", "0"))
    assert ask(replica, "WAIT", 0, 0).startswith("ERR WAIT cannot be used with replica")


def test_synchronous_replication(pair):
    primary, replica = pair
    ask(primary, "CONFIG", "SET", "sync-replicas", 1, "sync-replicas-timeout", 30000)
    writes = [("SET", "a", 1), ("INCR", "b"), ("SET", "c", 1, "WHAT"), ("GET", "a"), ("MULTI",), ("MSET", "a", 2, "b", 2), ("EXEC",),
              ("MULTI",), ("INCR", "a"), ("PING",), ("EXEC",), ("MULTI",), ("INCR", "a"), ("INCR", "b"), ("EXEC",)]
    with primary.connect() as connection:
        good = connection.pipeline(writes)
        assert good[-1] == b"*2\r\n:4\r\n:3\r\n"
        assert ask(replica, "MGET", "a", "b") == [b"4", b"3"]
        ask(primary, "CONFIG", "SET", "sync-replicas-timeout", 20)
        with frozen(replica):
            late = connection.pipeline(writes)
    for index, reply in enumerate(late):
        assert reply.startswith(b"-REPLTIMEOUT " if index in (0, 1, 6, 10, 14) else good[index]), index
    assert_copies(primary, replica)


def test_a_replica_refuses_writes_unless_told_otherwise(start, cores):
    primary, replica = start(), start(cores=cores)
    ask(primary, "SET", "a", 1)
    _, version = ask(primary, "GETS", "a")
    with replica.connect() as connection:
        connection.pipeline([("MULTI",), ("SET", "queued", 1)])
        follow(replica, primary)
        assert connection.ask("EXEC").startswith("EXECABORT Transaction discarded because of: READONLY")
        assert connection.ask("FLUSHALL").startswith("READONLY")
        assert connection.ask("GETS", "a") == [b"1", 0]
        connection.ask("CONFIG", "SET", "replica-read-only", "no")
        assert connection.ask("SET", "local", 1) == b"OK"
        connection.ask("REPLICAOF", "NO", "ONE")
        assert connection.ask("GETS", "a")[1] > version
        assert connection.ask("CAS", "a", version, 2) is None


def test_stale_data(pair):
    primary, replica = pair
    ask(primary, "SET", "a", 1)
    primary.stop()
    wait_for_link(replica, "down")
    assert ask(replica, "GET", "a") == b"1"
    ask(replica, "CONFIG", "SET", "replica-serve-stale-data", "no")
    assert ask(replica, "GET", "a").startswith("MASTERDOWN")
    primary.start()
    wait_for_link(replica)
    assert ask(replica, "GET", "a") is None


def test_min_replicas(start, cores):
    primary = start({"min-replicas-to-write": 1, "min-replicas-max-lag": 1}, cores=cores)
    assert ask(primary, "SET", "a", 1).startswith("NOREPLICAS")
    assert ask(primary, "GET", "a") is None
    replica = follow(start(), primary)
    wait_for(lambda: ask(primary, "SET", "a", 1) == b"OK")
    with frozen(replica):
        wait_for(lambda: ask(primary, "SET", "a", 1) != b"OK")
    wait_for(lambda: ask(primary, "SET", "a", 1) == b"OK")


def test_the_stream_needs_the_password(start):
    primary = start({"requirepass": "secret"})
    for command in [("SYNC",), ("PSYNC", "?", -1), ("REPLCONF", "ACK", 1), ("REPLICAOF", "NO", "ONE")]:
        assert ask(primary, *command).startswith("NOAUTH")
    replica = start({"replicaof": ["localhost", primary.port], "masterauth": "wrong"})
    replica.wait_for_log("check masterauth")
    ask(replica, "CONFIG", "SET", "masterauth", "secret")
    wait_for_link(replica)


def test_failover_loses_no_write(pair):
    old, new = pair

    def count_until_refused(key):
        with old.connect(timeout=30) as connection:
            for acknowledged in range(100_000):
                if connection.command("INCR", key).startswith(b"-READONLY"):
                    return b"%d" % acknowledged
        return None

    with ThreadPoolExecutor(4) as pool:
        counts = pool.map(count_until_refused, "abcd")
        wait_for(lambda: ask(old, "DBSIZE") == 4)
        assert ask(old, "FAILOVER") == b"OK"
    assert list(counts) == ask(new, "MGET", *"abcd")
    assert ask(new, "SET", "after", 1) == b"OK"
    assert_copies(new, old)
    assert syncs(new) == (0, 1)


def test_a_failover_that_cannot_finish_lets_writes_go_on(pair):
    primary, replica = pair
    with frozen(replica):
        ask(primary, "SET", "a", 1)
        assert ask(primary, "FAILOVER", "TIMEOUT", 30) == b"OK"
        primary.wait_for_log("failover aborted")
        assert ask(primary, "INCR", "a") == 2
        assert ask(primary, "FAILOVER", "TO", "127.0.0.1", replica.port, "FORCE", "TIMEOUT", 10) == b"OK"
        wait_for(lambda: primary.info()["master_failover_state"] == "failover-in-progress")
        assert ask(primary, "FAILOVER", "ABORT") == b"OK"
        assert ask(primary, "INCR", "a") == 3
    assert_copies(primary, replica)


def test_replicaof_inside_concurrent_transactions(start, cores):
    node, nobody = start(cores=cores), free_port()

    def switch(target):
        with node.connect(timeout=30) as connection:
            for _ in range(15):
                replies = connection.pipeline([("MULTI",), ("SLAVEOF", *target), ("CONFIG", "GET", "replicaof"), ("EXEC",)])
                assert replies[3].startswith(b"*2\r\n+OK")

    with under_load(node), ThreadPoolExecutor() as pool:
        list(pool.map(switch, [("NO", "ONE"), ("127.0.0.1", nobody)] * 2))
    assert ask(node, "REPLICAOF", "NO", "ONE") == ask(node, "SET", "a", 1) == b"OK"


def test_the_backlog_is_freed_without_replicas(start):
    primary = start({"repl-backlog-ttl": 1}, cores=2)
    replica = follow(start(), primary)
    ask(replica, "REPLICAOF", "127.0.0.1", free_port())
    wait_for(lambda: primary.info()["repl_backlog_active"] == "0")
    ask(primary, "SET", "unstreamed", 1)
    assert_copies(primary, follow(replica, primary))
