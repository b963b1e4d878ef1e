"""A node at `maxclients`: who still gets in, and that nobody else can keep them out."""

import contextlib

import pytest

from support import settings
from support.cluster import admin
from support.freezing import frozen
from support.memcached import with_port
from support.proxy import Proxy
from support.replication import with_cores
from support.resp import Connection, ConnectionClosed, encode, parse
from support.slots import slot
from support.swift_checks import Scenario
from support.waiting import wait_for

LIMIT = 10
FULL = b"-ERR max number of clients reached\r\n"
USERS = [
    ("user", "default off"), ("user", "admin on >secret ~* &* +@all"), ("user", "app on >secret ~* +@all -@dangerous +info"),
    ("user", "copy on >secret +psync +replconf +ping"),
]
RESTRICTED = [(name, rules.split()) for name, rules in USERS]


@pytest.fixture
def held():
    """Keeps connections open until the test ends."""
    with contextlib.ExitStack() as stack:
        yield stack.enter_context


def log_in(server, user):
    connection = server.connect()
    if user:
        assert connection.ask("AUTH", user, "secret") == b"OK"
    return connection


def auth(user):
    return [("AUTH", user, "secret")] if user else []


def arrive(server, *commands):
    """A newcomer to a full node, which closes those that are silent for 0.5 s. Its commands are there before the node sees it."""
    with frozen(server):
        connection = server.connect()
        connection.send(b"".join(encode(*command) for command in commands))
    return connection


def fill(server, held, user=None):
    """Takes every place. The first connection is the test's own."""
    own = held(log_in(server, user))

    def clients():
        return int(own.ask("INFO", "clients").split(b"connected_clients:")[1].split()[0])

    wait_for(lambda: clients() == 1)
    others = [held(log_in(server, user)) for _ in range(LIMIT - 1)]
    wait_for(lambda: clients() == LIMIT)
    return own, *others


def test_an_application_is_refused_until_a_place_is_free(start, cores, held):
    server = start({"maxclients": LIMIT}, cores=cores)
    own, other, *_ = fill(server, held)
    for request in [("SET", "k", 1), ("MULTI",), ("SUBSCRIBE", "news"), ("EVAL", "return redis.call('set', 'k', 1)", 0), ("NONSENSE",)]:
        for opening in [(), [("PING",), ("CLIENT", "SETNAME", "a")], [("DBSIZE",)]]:
            with arrive(server, *opening, request, ("SET", "k", 2)) as late:
                assert not any(reply.startswith(b"-") for reply in late.read_many(len(opening)))
                assert late.read_to_close() == FULL
    assert own.ask("EXISTS", "k") == 0
    assert b"rejected_connections:15\r\n" in own.ask("INFO", "stats")
    with arrive(server, ("CONFIG", "SET", "maxclients", LIMIT + 1)) as operator:
        assert operator.read() == b"+OK\r\n"
        wait_for(lambda: b"connected_clients:%d\r\n" % (LIMIT + 1) in other.ask("INFO", "clients"))
        assert operator.ask("SET", "k", 1) == b"OK"


def test_only_administrators_get_a_place_by_logging_in(start, cores, held):
    server = start([("maxclients", LIMIT), *RESTRICTED], cores=cores)
    fill(server, held, "app")
    for user in (None, "app"):
        with arrive(server, *auth(user), ("INFO",)) as late:
            assert late.read_to_close() == b"+OK\r\n" * len(auth(user)) + FULL
    with arrive(server, *auth("admin")) as pausing, arrive(server, *auth("app")) as idle:
        assert pausing.read() == idle.read() == b"+OK\r\n"
        assert idle.read_to_close() == FULL
        assert len(pausing.ask("CLIENT", "LIST").splitlines()) == LIMIT + 1


@pytest.mark.each_value_once
@pytest.mark.parametrize("words", [(), ("PING",), ("INFO", "server"), ("REPLCONF", "listening-port", 1), ("PSYNC", "?", "x")], ids=str)
def test_nobody_can_sit_on_the_reserve(start, cores, held, words):
    server = start({"maxclients": LIMIT, "repl-diskless-sync-delay": 0}, cores=cores)
    own, *_ = fill(server, held)
    for _ in range(100):
        if words:
            held(arrive(server, words)).read()
        else:
            held(server.connect())
    # Each kind has eight places.
    assert len(own.ask("CLIENT", "LIST").splitlines()) <= LIMIT + 8
    with arrive(server, ("CONFIG", "GET", "maxclients")) as operator:
        assert parse(operator.read()) == [b"maxclients", b"%d" % LIMIT]
    replica = start({"replicaof": ["127.0.0.1", server.port]})
    wait_for(lambda: replica.info("replication")["master_link_status"] == "up")


def test_greetings_do_not_keep_a_connection(start, held):
    server = start({"maxclients": LIMIT})
    fill(server, held)
    with arrive(server, *[("PING",)] * 20) as late:
        assert late.read_to_close() == b"+PONG\r\n" * 16 + FULL


def test_the_unix_socket_has_places_of_its_own(start, cores, held, tmp_path):
    path = str(tmp_path / "socket")
    server = start({"maxclients": LIMIT, "unixsocket": path}, cores=cores)
    fill(server, held)
    replies = [held(Connection(path)).command("SET", "k", 1) for _ in range(20)]
    assert replies[0] == b"+OK\r\n" and set(replies[1:]) == {b"+OK\r\n", FULL} and replies.count(FULL) >= 12
    assert held(Connection(path)).ask("CONFIG", "SET", "maxclients", 100) == b"OK"


def test_no_place_is_kept_without_the_right_to_it(start, held, tmp_path):
    path = str(tmp_path / "socket")
    server = start([("maxclients", LIMIT), ("unixsocket", path), *RESTRICTED])
    fill(server, held, "admin")
    demoted = held(arrive(server, *auth("admin"), ("CONFIG", "GET", "port"), *auth("app")))
    assert demoted.read_many(3)[::2] == [b"+OK\r\n"] * 2
    with frozen(server):
        strangers = [held(Connection(path)) for _ in range(8)]
        local = held(Connection(path))
        local.send(encode("AUTH", "app", "secret") + encode("SET", "k", 1))
    assert local.read_many(2) == [b"+OK\r\n"] * 2
    assert {connection.read_to_close() for connection in [demoted, *strangers]} == {FULL}


@pytest.mark.parametrize("binary", [None, settings.REDIS], ids=["coronet", "redis"])
def test_a_replica_logs_in_and_is_not_displaced(start, held, binary):
    server = start([*with_cores(4, maxclients=LIMIT).items(), ("repl-diskless-sync-delay", 0), *RESTRICTED], cores=4)
    own, *_ = fill(server, held, "admin")
    login = {"replicaof": ["127.0.0.1", server.port], "masteruser": "copy", "masterauth": "secret"}
    replica = start(login, binary=binary, cores=2)
    wait_for(lambda: replica.info("replication")["master_link_status"] == "up")
    for _ in range(40):
        stranger = held(arrive(server, *auth("copy"), ("PSYNC", "?", "x")))
        assert stranger.read() == b"+OK\r\n"
        with contextlib.suppress(ConnectionClosed):
            stranger.read()
    assert own.ask("SET", "k", 1) == b"OK" and own.ask("WAIT", 1, 0) == 1
    assert b"sync_full:1\r\nsync_partial_ok:0\r\n" in own.ask("INFO", "stats")


def test_a_full_node_takes_part_in_its_cluster(cluster, held):
    full, other = cluster.start(2, {"maxclients": LIMIT, "cluster-node-timeout": 60000})
    cluster.form(primaries=2)
    key = next(full.keys())
    own = held(full.connect())
    assert own.ask("TAG.SET", key, "v", "TAGS", 1, "t") == b"OK"
    assert own.ask("CONFIG", "SET", "maxclients", 1) == b"OK"
    assert full.id[:6] in admin("status", full.endpoint)
    other.run("TAG.INVALIDATE", "t")
    assert own.ask("GET", key) is None


def test_without_a_reserve_and_on_the_memcached_port_the_refusal_comes_first(start, held):
    server = start({"maxclients": LIMIT, "maxclients-reserve": 0})
    fill(server, held)
    assert held(server.connect()).read_to_close() == FULL
    server = with_port(start, {"maxclients": LIMIT})
    fill(server, held)
    assert held(Connection(server.memcached)).read_to_close() == b"SERVER_ERROR " + FULL[1:]


def test_a_slot_moves_to_a_full_node(cluster, held):
    full, other = cluster.start(2, {"cluster-node-timeout": 60000})
    cluster.form(primaries=2)
    key = next(other.keys())
    other.run("SET", key, "v")
    own = held(full.connect())
    assert own.ask("CONFIG", "SET", "maxclients", 1) == b"OK"
    other.run("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot(key.encode()), slot(key.encode()), "NODE", full.id)
    wait_for(lambda: own.ask("GET", key) == b"v")


def wait_for_refusals(operator, count):
    def refusals():
        return int(operator.ask("INFO", "stats").split(b"rejected_connections:")[1].split()[0])

    goal = refusals() + count
    wait_for(lambda: refusals() >= goal, "nobody tries again", seconds=60)


def test_the_swift_client_waits_for_room(start):
    node = start()
    with node.connect() as operator:
        assert operator.ask("CONFIG", "SET", "maxclients", 1) == b"OK"
        with Scenario("full-node", node) as scenario, scenario.asks("make room"):
            wait_for_refusals(operator, 2)
            assert operator.ask("CONFIG", "SET", "maxclients", 100) == b"OK"


def test_the_proxy_waits_for_room(cluster):
    cluster.start(1)
    [node] = cluster.form(primaries=1).nodes
    with Proxy("--cluster", node) as proxy, proxy.connect(timeout=60) as client, node.connect() as operator:
        assert operator.ask("CONFIG", "SET", "maxclients", 1) == b"OK"
        client.send(b"".join(encode("INCR", f"key{number}") for number in range(5)))
        client.send(encode("EVAL", "return redis.call('INCR', 'n')", 1, "n"))
        wait_for_refusals(operator, 2)
        assert operator.ask("CONFIG", "SET", "maxclients", 100) == b"OK"
        assert [client.read() for _ in range(6)] == [b":1\r\n"] * 6
        forged = "redis.call('INCR', 'n') return {err = 'ERR max number of clients reached'}"
        assert client.ask("EVAL", forged, 1, "n").startswith("ERR max number")
        assert client.ask("GET", "n") == b"2"
