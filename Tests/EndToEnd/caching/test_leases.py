"""LEASE.GET, LEASE.SET, LEASE.EXTEND and LEASE.RELEASE."""

import contextlib
import multiprocessing
import re
import selectors
import socket
from pathlib import Path

import pytest
import redis as redis_py

from support import memcached, settings
from support.cluster import eventually
from support.replication import advance_clocks, ask, follow, wait_for_link, with_cores
from support.resharding import outcome
from support.resp import ErrorReply, encode, parse
from support.server import raise_file_limit
from support.waiting import wait_for

LONG = 600_000
BUSY = [b"busy", None, None]
# On two cores, each has one of these.
KEYS = ["a", "b"]


def take(connection, key, millis=LONG, expected=b"load"):
    state, _, token = connection.ask("LEASE.GET", key, millis)
    assert state == expected
    return token


def fill(connection, key, value, *options):
    assert connection.ask("LEASE.SET", key, take(connection, key), value, "PX", LONG, *options) == b"OK"


def wait_for_waiters(server, count):
    wait_for(lambda: int(server.info("coronet")["lease_waiters"]) == count, f"not {count} waiters")


@contextlib.contextmanager
def waiters(server, key, count):
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(server.connect(timeout=30)) for _ in range(count)]
        for number, connection in enumerate(connections):
            connection.send(encode("LEASE.GET", key, LONG, "WAIT", LONG))
            wait_for_waiters(server, number + 1)
        yield connections


def wait_until_stale(connection, key):
    def reply():
        state, value, token = connection.ask("LEASE.GET", key, LONG, "BETA", 0)
        return state != b"hit" and (state, value, token)
    return wait_for(reply, "the value stays fresh")


@pytest.mark.parametrize("protocol", [2, 3])
def test_one_client_loads_and_the_value_is_an_ordinary_string(node, protocol):
    with node.connect(protocol=protocol) as client:
        for key in KEYS:
            token = take(client, key)
            assert client.ask("LEASE.GET", key, LONG) == client.ask("LEASE.GET", key, LONG, "WAIT", 5) == BUSY
            assert client.ask("EXISTS", key) == 0
            assert client.ask("LEASE.SET", key, token + 1, "v", "PX", LONG) is None
            assert client.ask("LEASE.SET", key, token, "v", "PX", LONG) == b"OK"
            assert client.ask("LEASE.SET", key, token, "again", "PX", LONG) is None
            assert client.ask("LEASE.GET", key, LONG, "WAIT", LONG, "BETA", 0) == [b"hit", b"v", None]
            assert client.ask("GET", key) == b"v" and 0 < client.ask("PTTL", key) <= LONG


def test_bad_arguments_are_refused_and_keep_the_lease(node1):
    with node1.connect() as client:
        token = take(client, "k")
        for line in [
            "GET k 0", "GET k x", "GET k 3600001", "GET k 1 WAIT", "GET k 1 WAIT -1", "GET k 1 BETA -1", "GET k 1 BETA inf", "GET k 1 A 1",
            "SET k x v PX 1", "SET k T v PX 0", "SET k T v SOFT 0", "SET k T v PX 1 SOFT 2", "SET k T v PX 1 PX 1", "SET k T v PX 9 SOFT",
            "SET k T v PX 9223372036854775807", "RELEASE k x", "GET k 1 REFRESH WAIT 1", "EXTEND k x 1", "EXTEND k T 0",
            "EXTEND k T 3600001",
        ]:
            assert client.line("LEASE." + line.replace(" T ", f" {token} ")).startswith(b"-ERR"), line
        assert [client.ask("LEASE.RELEASE", "k", number) for number in (0, token, token)] == [0, 1, 0]


def miss_together(server, count, results):
    """One application process. Its database answers once all other clients of all processes are waiting."""
    selector, states = selectors.DefaultSelector(), []
    for _ in range(count):
        connection = server.connect(timeout=60)
        selector.register(connection.socket, selectors.EVENT_READ, connection)
        connection.send(encode("LEASE.GET", "viral", LONG, "WAIT", 60_000, "BETA", 0))
    while len(states) < count:
        for ready, _ in selector.select():
            state, value, token = parse(ready.data.read())
            if state == b"load":
                wait_for_waiters(server, 999)
                value = b"row" if ready.data.ask("LEASE.SET", "viral", token, "row", "PX", LONG) == b"OK" else None
            states.append((state, value))
    results.put(states)


def test_a_thousand_misses_from_four_processes_cause_one_load(start):
    raise_file_limit(4096)
    server = start(with_cores(3), cores=3)
    context = multiprocessing.get_context("fork")
    results = context.Queue()
    processes = [context.Process(target=miss_together, args=(server, 250, results), daemon=True) for _ in range(4)]
    for process in processes:
        process.start()
    states = [state for _ in processes for state in results.get(timeout=120)]
    assert sorted(states) == [(b"hit", b"row")] * 999 + [(b"load", b"row")]
    assert server.info("coronet")["leases_granted"] == "1"


@pytest.mark.parametrize("key", KEYS)
def test_a_loader_that_dies_is_replaced(node, key):
    with node.connect() as first, node.connect() as loader, node.connect() as heir:
        # The heir already waits when the loader gets its short lease.
        held = take(first, key)
        for count, (connection, millis) in enumerate([(loader, 200), (heir, LONG)], 1):
            connection.send(encode("LEASE.GET", key, millis, "WAIT", LONG))
            wait_for_waiters(node, count)
        assert first.ask("LEASE.RELEASE", key, held) == 1
        state, _, dead = parse(loader.read())
        assert state == b"load"
        loader.close()
        state, _, token = parse(heir.read())
        assert state == b"load" and token > dead
        assert heir.ask("LEASE.SET", key, dead, "late", "PX", LONG) is None
        assert heir.ask("LEASE.SET", key, token, "v", "PX", LONG) == b"OK"


@pytest.mark.parametrize("key", KEYS)
def test_a_lease_ends_when_its_holder_last_said(start, key):
    server = start(cores=2)
    with server.connect() as client:
        token = client.ask("LEASE.GET", key, 600_000)[2]
        assert [client.ask("LEASE.EXTEND", key, number, 1_800_000) for number in (0, token + 1, token)] == [0, 0, 1]
        advance_clocks(1_200_000, server)
        assert client.ask("LEASE.GET", key, LONG)[0] == b"busy"
        assert client.ask("LEASE.EXTEND", key, token, 100_000) == 1
        advance_clocks(200_000, server)
        assert client.ask("LEASE.EXTEND", key, token, 100_000) == 0
        token = take(client, key)
        assert client.pipeline([("DEL", key), ("LEASE.EXTEND", key, token, 100_000)]) == [b":0\r\n"] * 2


@pytest.mark.parametrize("key", KEYS)
def test_the_oldest_waiter_that_is_still_there_inherits(node, key):
    with node.connect() as client:
        token = take(client, key)
        with waiters(node, key, 4) as (gone, half_closed, heir, last):
            gone.close()
            half_closed.socket.shutdown(socket.SHUT_WR)
            assert parse(half_closed.read()) == BUSY
            wait_for_waiters(node, 2)
            last.send(encode("ECHO", "behind"))
            assert client.ask("LEASE.RELEASE", key, token) == 1
            assert parse(heir.read())[0] == b"load"
            client.ask("MSET", "a", "v", "b", "v")
            assert list(map(parse, last.read_many(2))) == [[b"hit", b"v", None], b"behind"]


@pytest.mark.parametrize("write", [
    "DEL b", "UNLINK a b", "SET b new", "SET b new XX", "MSET a 1 b 2", "GETDEL b", "EXPIRE b 0", "INCR b", "RENAME a b", "COPY a b",
    "FLUSHDB", "FLUSHALL", "SWAPDB 0 1", "MULTI,DEL a,DEL b,EXEC", "SELECT 1,SET b 1,MOVE b 0", "MCALTER b delete",
])
def test_a_slow_loader_never_overwrites_a_newer_invalidation(node, write):
    with node.connect() as loader, node.connect() as writer:
        writer.ask("SET", "a", "source")
        token = take(loader, "b")
        for line in write.split(","):
            assert not writer.line(line).startswith(b"-")
        assert loader.ask("LEASE.SET", "b", token, "old row", "PX", LONG) is None
        assert loader.ask("GET", "b") != b"old row"


def test_reads_other_databases_and_expiry_leave_a_lease_alone(start, cores):
    node = start(cores=cores)
    with node.connect() as client:
        assert client.ask("LEASE.SET", "k", take(client, "k"), "old", "PX", LONG // 2, "SOFT", 1) == b"OK"
        token = wait_until_stale(client, "k")[2]
        client.pipeline([("GET", "k"), ("SET", "other", 1), ("SELECT", 1), ("DEL", "k"), ("FLUSHDB",), ("SELECT", 0)])
        advance_clocks(LONG // 2, node)
        assert client.ask("LEASE.GET", "k", LONG) == BUSY
        assert client.ask("LEASE.SET", "k", token, "new", "PX", LONG) == b"OK"


def test_one_client_refreshes_and_the_others_get_the_stale_value(node):
    with node.connect() as client:
        fill(client, "k", "old", "SOFT", 1)
        state, value, token = wait_until_stale(client, "k")
        assert (state, value) == (b"refresh", b"old")
        assert client.ask("LEASE.GET", "k", LONG, "WAIT", LONG) == [b"stale", b"old", None]
        client.ask("LEASE.RELEASE", "k", token)
        take(client, "k", expected=b"refresh")
        client.ask("SET", "k", "plain")
        assert client.ask("LEASE.GET", "k", LONG) == [b"hit", b"plain", None]


def test_xfetch_picks_one_reader_early(node1):
    with node1.connect() as client:
        token = take(client, "k")
        assert client.ask("LEASE.GET", "k", LONG, "WAIT", 20) == BUSY
        client.ask("LEASE.SET", "k", token, "v", "PX", LONG)
        assert {parse(reply)[0] for reply in client.pipeline([("LEASE.GET", "k", LONG, "BETA", 0)] * 50)} == {b"hit"}
        states = [parse(reply)[0] for reply in client.pipeline([("LEASE.GET", "k", LONG, "BETA", 1e7)] * 50)]
        assert sorted(states) == [b"hit"] * 49 + [b"refresh"]


def test_a_transaction_does_not_wait(node):
    with node.connect() as client:
        take(client, "a")
        replies = client.pipeline([("MULTI",), ("LEASE.GET", "a", LONG, "WAIT", LONG), ("PING",), ("EXEC",)])
        assert parse(replies[-1]) == [BUSY, b"PONG"]


def test_the_table_is_bounded_and_counted(start):
    server = start({"lease-table-max-keys": 100})
    with server.connect() as client:
        for number in range(100):
            take(client, number)
        assert "too many leases" in client.ask("LEASE.GET", "more", LONG)
        assert int(server.info("coronet")["mem_caching"]) > 4000
        client.ask("DEL", 0)
        take(client, "more")
        client.ask("FLUSHALL")
        take(client, "short", 1)
        wait_for(lambda: server.info("coronet")["mem_caching"] == "0", "the table is not freed")


def test_a_waiter_counts_as_blocked_and_can_be_unblocked(node):
    with node.connect() as client, node.connect() as waiter:
        take(client, "a")
        number = waiter.ask("CLIENT", "ID")
        waiter.send(encode("LEASE.GET", "a", LONG, "WAIT", LONG))
        wait_for_waiters(node, 1)
        assert node.info("clients")["blocked_clients"] == "1"
        assert client.ask("CLIENT", "UNBLOCK", number) == 1
        assert parse(waiter.read()) == BUSY


def test_shutdown_answers_waiters(start):
    server = start(cores=2)
    with server.connect() as client:
        take(client, "k")
    with waiters(server, "k", 3) as connections:
        assert server.stop() == 0
        assert [parse(connection.read()) for connection in connections] == [BUSY] * 3


@pytest.mark.parametrize("persistence", [{"appendonly": "no"}, {"appendonly": "yes"}], ids=["rdb", "aof"])
def test_soft_ttls_survive_a_restart_and_redis_loads_the_files(start, folder, persistence):
    directives = {"dir": folder, **persistence}
    server = start(directives)
    with server.connect() as client:
        fill(client, "stale", "v", "SOFT", 1)
        fill(client, "fresh", "v", "SOFT", LONG)
        assert client.ask("SAVE") == b"OK"
    server.stop()
    server = start(directives, cores=2)
    with server.connect() as client:
        assert wait_until_stale(client, "stale")[0] == b"refresh"
        assert client.ask("LEASE.GET", "fresh", LONG, "BETA", 0)[0] == b"hit"
    server.stop()
    assert ask(start(directives, binary=settings.REDIS), "MGET", "stale", "fresh") == [b"v", b"v"]


def test_replicas_have_soft_ttls_and_a_change_of_role_voids_leases(start):
    primary, replica, redis = start(cores=2), start(), start(binary=settings.REDIS)
    with primary.connect() as client, replica.connect() as reader:
        fill(client, "synced", "v", "SOFT", 1)
        for follower in (replica, redis):
            follow(follower, primary)
            wait_for_link(follower)
        fill(client, "streamed", "v", "SOFT", 1)
        token = take(client, "k")
        assert client.ask("WAIT", 2, 9000) == 2
        assert ask(redis, "MGET", "synced", "streamed") == [b"v", b"v"]
        assert wait_until_stale(reader, "synced") == wait_until_stale(reader, "streamed") == (b"stale", b"v", None)
        assert reader.ask("LEASE.GET", "k", LONG, "WAIT", LONG).startswith("READONLY")
        reader.ask("REPLICAOF", "NO", "ONE")
        with waiters(primary, "k", 1) as (waiter,):
            follow(primary, replica)
            assert parse(waiter.read()).startswith(("READONLY", "LOADING"))
        wait_for_link(primary)
        client.ask("REPLICAOF", "NO", "ONE")
        for each in (client, reader):
            wait_for(lambda each=each: each.ask("LEASE.SET", "k", token, "old", "PX", LONG) is None, "the lease has survived")
        take(reader, "streamed", expected=b"refresh")


def test_a_slot_move_takes_soft_ttls_along_and_voids_leases(cluster):
    source, target = cluster.start(2)
    cluster.form(primaries=2)
    with source.connect() as client, source.connect(protocol=3) as tracker:
        fill(client, "{b}stale", "v", "SOFT", 1)
        token = take(client, "{b}k")
        tracker.pipeline([("CLIENT", "TRACKING", "ON"), ("GET", "{b}stale")])
        with waiters(source, "{b}k", 1) as (waiter,):
            source.run("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 3300, 3300, "NODE", target.id)
            assert outcome(source)["state"] == "success"
            assert parse(waiter.read()) == f"MOVED 3300 {target.endpoint}"
        assert parse(tracker.read()) == [b"invalidate", None]
    eventually(lambda: not isinstance(target.ask("GET", "{b}k"), ErrorReply), "the target does not serve the slot")
    assert target.run("LEASE.SET", "{b}k", token, "old", "PX", LONG) is None
    assert target.run("LEASE.GET", "{b}stale", LONG)[:2] == [b"refresh", b"v"]
    assert source.info("coronet")["leases_active"] == "0"


def test_memcached_clients_share_the_leases(start):
    server = memcached.with_port(start, cores=2)
    with server.connect() as client:
        assert memcached.say(server, "mg theirs N600") == ["HD W"]
        with waiters(server, "theirs", 1) as (waiter,):
            memcached.say(server, "ms theirs 1", "v")
            assert parse(waiter.read()) == [b"hit", b"v", None]

        memcached.say(server, "md theirs I")
        token = take(client, "theirs", expected=b"refresh")
        assert memcached.say(server, "mg theirs T600") == ["HD Z X"]
        assert client.ask("LEASE.SET", "theirs", token, "v", "PX", LONG, "SOFT", 1) == b"OK"
        wait_for(lambda: memcached.say(server, "mg theirs f") == ["HD f0 X W"], "nobody wins")
        assert client.ask("LEASE.GET", "theirs", LONG) == [b"stale", b"v", None]

        token = take(client, "ours")
        assert memcached.say(server, "mg ours N600") == ["HD Z"]
        assert client.ask("LEASE.RELEASE", "ours", token) == 1
        assert memcached.say(server, "mg ours N600") == ["HD W"]


def test_the_python_example_of_the_manual(node1):
    page = (Path(__file__).parents[3] / "docs/stampede.md").read_text()
    example = {}
    exec(re.search(r"```python\n(.*?)```", page, re.DOTALL).group(1), example)
    loads = []
    with redis_py.Redis(*node1.address) as client:
        with pytest.raises(ZeroDivisionError):
            example["cached"](client, "k", lambda: 1 / 0)
        assert [example["cached"](client, "k", lambda: loads.append(1) or b"row") for _ in range(3)] == [b"row"] * 3
    assert loads == [1]


def test_a_value_is_stored_without_an_expiry(start):
    with start().connect() as client:
        client.ask("SET", "k", "old", "PX", LONG)
        assert client.ask("LEASE.SET", "k", client.ask("LEASE.GET", "k", LONG, "REFRESH")[2], "v") == b"OK"
        assert [client.ask("PTTL", "k"), client.ask("LEASE.GET", "k", LONG)] == [-1, [b"hit", b"v", None]]
        assert client.ask("LEASE.SET", "soft", take(client, "soft"), "v", "SOFT", 1, "TAGS", "t") == b"OK"
        wait_for(lambda: client.ask("LEASE.GET", "soft", LONG)[0] == b"refresh")
        assert client.ask("PTTL", "soft") == -1


def test_refresh_leases_a_key_that_is_present(start):
    with start().connect() as client:
        client.ask("SET", "k", "old")
        state, value, token = client.ask("LEASE.GET", "k", LONG, "REFRESH")
        assert (state, value) == (b"refresh", b"old")
        assert client.ask("LEASE.GET", "k", LONG, "REFRESH") == [b"stale", b"old", None]
        assert client.ask("LEASE.GET", "k", LONG) == [b"hit", b"old", None]
        client.ask("DEL", "k")
        assert client.ask("LEASE.SET", "k", token, "new") is None
        assert [client.ask("LEASE.GET", "k", LONG, "REFRESH")[0] for _ in range(2)] == [b"load", b"busy"]
