"""Every write in families/ reaches the AOF, replicas, notifications, WATCH, the proxy and a migrating slot."""

import random

import pytest

from support import settings
from support.cluster import eventually
from support.families import FAMILIES, contents, writes
from support.oracle import agree
from support.proxy import Proxy
from support.replication import follow, position
from support.resharding import outcome, stored_keys
from support.resp import ErrorReply, encode, parse
from support.server import Server
from support.slots import core, slot
from support.waiting import wait_for

assert [core(tag, 2) for tag in (b"b", b"a", b"c")] == [0, 1, 0]
ONE_CORE, TWO_CORES = ("{b}same",) * 3, ("{b}", "{a}", "{a}")
TABLE = writes(ONE_CORE) + writes(TWO_CORES)


def run(connection, *commands):
    replies = connection.pipeline(commands)
    for command, reply in zip(commands, replies, strict=True):
        assert not isinstance(parse(reply), ErrorReply), (command, reply)
    return replies


def state(server, table):
    with server.connect() as connection:
        return {(write.line, key): contents(connection, key) for write in table for key in write.keys if f"${key[-1]}" in write.line}


def test_the_table_has_every_write_command(node1):
    groups = {family.get("group", "").encode() for family in FAMILIES.values()}
    with node1.connect(protocol=3) as connection:
        names = {name for name, docs in connection.ask("COMMAND", "DOCS").items() if docs[b"group"] in groups}
        wanted = {entry[0].decode().upper() for entry in connection.ask("COMMAND", "INFO", *names) if b"write" in entry[2]}
    assert wanted and not wanted - {write.command[0] for write in TABLE}


@pytest.mark.parametrize("in_transaction", [False, pytest.param(True, marks=pytest.mark.long)])
def test_replicas_and_the_aof(start, folder, in_transaction):
    table = [write for write in TABLE if not write.is_newer]
    primary = start({"appendonly": "yes", "dir": folder, "repl-diskless-sync-delay": 0}, cores=2)
    replicas = [follow(start(cores=2), primary), follow(start(binary=settings.REDIS), primary)]
    with primary.connect() as connection:
        for write in table:
            commands = [*write.setup, write.command]
            run(connection, *([["MULTI"], *commands, ["EXEC"]] if in_transaction else commands))
        wanted = state(primary, table)
        for replica in replicas:
            wait_for(lambda replica=replica: position(replica) == position(primary), "the replica does not catch up")
            assert state(replica, table) == wanted
        replicas.pop().stop()
        for write in TABLE:
            if write.is_newer:
                run(connection, *write.setup, write.command)
    newer = [write for write in TABLE if write.is_newer]
    wanted |= state(primary, newer)
    wait_for(lambda: position(replicas[0]) == position(primary), "the replica does not catch up")
    assert state(replicas[0], newer) == state(primary, newer)
    assert primary.info("stats")["sync_full"] == "2"
    primary.stop()
    assert state(start({"appendonly": "yes", "dir": folder}, cores=1 if in_transaction else 2), TABLE) == wanted


def test_an_aof_of_redis_is_replayed_on_two_cores(start, folder):
    table = [write for write in TABLE if not write.is_newer]
    theirs = start({"appendonly": "yes", "dir": folder}, binary=settings.REDIS)
    with theirs.connect() as connection:
        for write in table:
            run(connection, *write.setup, write.command)
    wanted = state(theirs, table)
    theirs.stop()
    assert state(start({"appendonly": "yes", "dir": folder}, cores=2), table) == wanted


def observe(server, table):
    """For each write: its reply, its events, and the keys whose WATCH it breaks."""
    seen = {}
    with server.connect() as client, server.connect() as listener:
        watchers = [server.connect() for _ in range(3)]
        listener.ask("PSUBSCRIBE", "__keyevent@0__:*")

        def events():
            # One mark for each core, behind that core's events.
            run(client, ["SET", "{a}mark", 1], ["SET", "{b}mark", 1])
            found, marks = [], 0
            while marks < 2:
                _, _, channel, key = parse(listener.read())
                marks += key.endswith(b"}mark")
                found += [] if key.endswith(b"}mark") else [(key, channel)]
            return sorted(found, key=lambda event: event[0])

        for write in table:
            run(client, *write.setup)
            events()
            for watcher, key in zip(watchers, write.keys, strict=True):
                watcher.ask("WATCH", key)
            (reply,) = run(client, write.command)
            aborted = [watcher.pipeline([["MULTI"], ["EXEC"]])[1] == b"*-1\r\n" for watcher in watchers]
            seen[write.line, write.keys[0]] = (None if write.is_random else reply, events(), aborted)
        for watcher in watchers:
            watcher.close()
    return seen


def test_notifications_and_watch(start):
    directives = {"notify-keyspace-events": "EA"}
    ours, theirs = start(directives, cores=2), start(directives, binary=settings.REDIS)
    seen = observe(ours, TABLE)
    for name, wanted in observe(theirs, [write for write in TABLE if not write.is_newer]).items():
        assert seen[name][1] == wanted[1] and agree([], seen[name][0], wanted[0], theirs.binary), name
        assert seen[name][2] == wanted[2], name
    fixed = [write for write in TABLE if not write.is_random and not write.is_newer]
    assert state(ours, fixed) == state(theirs, fixed)


@pytest.mark.medium
def test_through_the_proxy_into_a_migrating_slot(cluster):
    source, target = cluster.start(2)
    cluster.form(primaries=2)
    table = [write for write in writes(ONE_CORE) if not write.is_standalone]
    with Proxy("--cluster", source, "--cpus", "0") as proxy, proxy.connect() as client, Server() as plain, plain.connect() as other:
        for write in table:
            run(client, *write.setup)
            run(other, *write.setup)
        # A slot of another core keeps the migration open after this one has been copied: for a minute, or until it is emptied.
        ballast = [f"{{c}}{number}" for number in range(3000)]
        run(client, *(["SET", key, random.randbytes(5000).hex()] for key in ballast))
        ranges = [slot(tag) for tag in (b"b", b"c") for _ in range(2)]
        source.run("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", *ranges, "NODE", target.id, "MAXRATE", 500_000)
        eventually(lambda: stored_keys(target) > 0, "no key has arrived")
        with target.frozen():
            for write in table:
                assert run(client, write.command) == run(other, write.command) or write.is_random, write.line
            wanted = state(proxy, table)
        run(client, ["DEL", *ballast])
        assert outcome(source)["state"] == "success"
        assert state(target, table) == state(proxy, table) == wanted
        fixed = [write for write in table if not write.is_random]
        assert state(proxy, fixed) == state(plain, fixed)


def test_a_blocked_client_follows_its_slot(cluster):
    source, target = cluster.start(2, {"cluster-node-timeout": 15000})
    cluster.form(primaries=2)

    def blocked(node):
        return int(node.info("clients")["blocked_clients"])

    with Proxy("--cluster", source, "--cpus", "0") as proxy, proxy.connect() as client, source.connect() as direct:
        with proxy.connect() as leaving:
            for connection in (client, direct, leaving):
                connection.send(encode("BLPOP", "b", 0))
            eventually(lambda: blocked(source) == 3, "the clients do not block")
            assert proxy.ask("SET", "{b}other", 1) == b"OK"
        eventually(lambda: blocked(source) == 2, "a client that has left still waits")
        source.run("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot(b"b"), slot(b"b"), "NODE", target.id)
        assert parse(direct.read()) == f"MOVED {slot(b'b')} {target.endpoint}"
        eventually(lambda: blocked(target) == 1, "the proxy does not follow")
        assert proxy.ask("RPUSH", "b", "x") == 1
        assert parse(client.read()) == [b"b", b"x"]
