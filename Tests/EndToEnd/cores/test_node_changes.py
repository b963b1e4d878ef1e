"""What a transaction changes about the node takes effect together for other clients, on every core."""

import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.ports import free_port
from support.replication import ask, assert_copies, follow, position, syncs, wait_for_link, with_cores
from support.resp import ErrorReply, encode, parse
from support.waiting import wait_for

# Each asks all cores, so the transaction lasts for many turns. One core also yields after 256 commands.
FILLER = [("MEMORY", "DOCTOR")] * 300
LIBRARY = "#!lua name=lib\nredis.register_function('f', function() return 1 end)"

# The administrative commands that change nothing for other clients. All others must make those wait.
REPORTS = {
    "acl|dryrun", "acl|getuser", "acl|list", "acl|log", "acl|save", "acl|users", "client|list", "client|no-evict",
    "cluster|count-failure-reports", "cluster|getslotmigrations", "cluster|replicas", "cluster|slaves", "config|get", "config|rewrite",
    "commandlog", "hotkeys", "latency", "module", "slowlog",
}


@pytest.fixture(params=[1, 2, 8], ids=lambda count: f"{count}cores")
def launch(request, start):
    return lambda **directives: start(with_cores(request.param, **directives))


def transact(connection, commands):
    return parse(connection.pipeline([("MULTI",), *commands, ("EXEC",)])[-1])


@contextlib.contextmanager
def observed(server, look, count=3):
    """Gives the set of all that `look(connection)` has returned while the block ran."""
    seen, is_over, has_begun = set(), threading.Event(), threading.Barrier(count + 1, timeout=60)

    def observe():
        with server.connect(timeout=60) as connection:
            seen.add(look(connection))
            has_begun.wait()
            while not is_over.is_set():
                seen.add(look(connection))

    with ThreadPoolExecutor(count) as pool:
        observers = [pool.submit(observe) for _ in range(count)]
        try:
            has_begun.wait()
            yield seen
        finally:
            is_over.set()
        for observer in observers:
            observer.result()


def changing_commands(connection):
    """From the command table, with as many made-up arguments as each needs."""
    entries = connection.ask("COMMAND")
    for name, arity, flags, *_ in entries + [sub for entry in entries for sub in entry[9]]:
        words = name.decode().split("|")
        if b"admin" in flags and b"write" not in flags and not {name.decode(), words[0]} & REPORTS:
            yield words + ["x"] * (abs(arity) - len(words))


@pytest.mark.quick("2cores")
def test_nobody_runs_inside_a_transaction_with_an_administrative_command(launch):
    server, tried = launch(), set()
    with server.connect(timeout=60) as operator, observed(server, lambda other: b"name=inside" in other.ask("CLIENT", "LIST")) as seen:
        for words in list(changing_commands(operator)):
            replies = transact(operator, [("CLIENT", "SETNAME", "inside"), *FILLER[:20], words, ("CLIENT", "SETNAME", "outside")])
            if not isinstance(replies, ErrorReply):
                tried.add(" ".join(words[:2]))
            assert seen == {False}, words
    assert {"replicaof x", "client unpause", "acl setuser", "config set", "cluster setslot", "failover"} <= tried


def newcomer(server, *command):
    def look(_):
        with server.connect(timeout=60) as connection:
            return connection.command(*command)
    return look


# A change, what takes it back, and the command of other clients that would show it.
ROUND_TRIPS = {
    "role": (("REPLICAOF", "127.0.0.1", free_port()), ("REPLICAOF", "NO", "ONE"), ("SET", "key", 1)),
    "memory limit": (("CONFIG", "SET", "maxmemory", 1), ("CONFIG", "SET", "maxmemory", 0), ("SET", "key", 1)),
    "replicas needed": (("CONFIG", "SET", "min-replicas-to-write", 1), ("CONFIG", "SET", "min-replicas-to-write", 0), ("SET", "key", 1)),
    "permissions": (("ACL", "SETUSER", "default", "-get"), ("ACL", "SETUSER", "default", "+get"), ("GET", "absent")),
    "client limit": (("CONFIG", "SET", "maxclients", 1), ("CONFIG", "SET", "maxclients", 1000), ("GET", "absent")),
    "password": (("CONFIG", "SET", "requirepass", "new"), ("CONFIG", "SET", "requirepass", ""), ("GET", "absent")),
    "functions": (("FUNCTION", "FLUSH"), ("FUNCTION", "LOAD", LIBRARY), ("FCALL", "f", 0)),
    "scripts": (("SCRIPT", "FLUSH"), ("SCRIPT", "LOAD", "return 1"), ("EVALSHA", "e0e1f9fabfc9d4800c877a703b823ac0578ff8db", 0)),
}


@pytest.mark.quick("2cores")
def test_a_change_that_is_taken_back_is_never_seen(launch):
    server = launch()
    with server.connect(timeout=60) as operator:
        operator.pipeline([("FUNCTION", "LOAD", LIBRARY), ("SCRIPT", "LOAD", "return 1")])
        for name, (change, restore, command) in ROUND_TRIPS.items():
            expected, fresh = operator.command(*command), newcomer(server, *command)
            with observed(server, lambda other, c=command, fresh=fresh: (other.command(*c), fresh(other))) as seen:
                replies = transact(operator, [change, *FILLER, restore])
            assert not any(isinstance(reply, ErrorReply) for reply in replies), name
            assert seen == {(expected, expected)}, name


def test_nobody_gets_in_while_a_transaction_replaces_the_password(launch):
    server = launch(requirepass="old")
    fresh = newcomer(server, "GET", "secret")
    with server.connect(timeout=60) as operator, server.connect() as idle:
        operator.ask("AUTH", "old")
        with observed(server, lambda other: (other.command("GET", "secret")[:7], fresh(other)[:7])) as seen:
            transact(operator, [("ACL", "SETUSER", "default", "nopass"), *FILLER, ("ACL", "SETUSER", "default", ">new")])
        assert seen == {(b"-NOAUTH", b"-NOAUTH")}
        assert idle.ask("GET", "secret").startswith("NOAUTH")
        assert idle.ask("AUTH", "new") == b"OK"


@pytest.mark.quick("2cores-*")
@pytest.mark.parametrize("order", [1, -1], ids=["unpause first", "replicaof first"])
def test_a_planned_switchover_confirms_no_paused_write(launch, order):
    old = launch(**{"repl-ping-replica-period": 3600})
    new = follow(launch(), old)
    with contextlib.ExitStack() as stack:
        operator, *writers = (stack.enter_context(old.connect(timeout=60)) for _ in range(13))
        # These keys are overdue when the pause ends. Deleting them would move the offset, and cost a full sync.
        operator.pipeline([*(("SET", f"brief{n}", 1, "EX", 300) for n in range(50)), ("CLIENT", "PAUSE", 900_000, "WRITE")])
        for node in (old, new):
            assert ask(node, "DEBUG", "ADVANCE-CLOCK", 301_000) == b"OK"
        for number, writer in enumerate(writers):
            writer.send(encode("SET", number, "paid"))
        wait_for(lambda: operator.ask("CLIENT", "LIST").count(b"cmd=set") == len(writers))
        wait_for(lambda: position(new) == position(old) and not operator.ask("EXISTS", "brief49"))
        assert ask(new, "REPLICAOF", "NO", "ONE") == b"OK"
        first, second = [("CLIENT", "UNPAUSE"), ("REPLICAOF", "127.0.0.1", new.port)][::order]
        replies = transact(operator, [first, *FILLER, second])
        assert replies[0] == replies[-1] == b"OK"
        assert {writer.read()[:9] for writer in writers} == {b"-READONLY"}
    wait_for_link(old)
    assert_copies(new, old)
    assert syncs(new) == (0, 1)


def test_the_node_goes_on_however_such_a_transaction_ends(launch):
    server, change = launch(**{"busy-reply-threshold": 50}), ("CONFIG", "SET", "timeout", 0)
    with server.connect(timeout=60) as other:
        with server.connect() as leaving:
            leaving.send(b"".join(encode(*words) for words in [("MULTI",), change, *FILLER, ("EXEC",)]))
        assert other.ask("SET", "watched", 1) == b"OK"
        with server.connect(timeout=60) as operator:
            assert operator.ask("WATCH", "watched") == other.ask("SET", "watched", 2)
            assert transact(operator, [change]) is None
            operator.send(b"".join(encode(*words) for words in [("MULTI",), change, ("EVAL", "while true do end", 0), ("EXEC",)]))
            wait_for(lambda: str(other.ask("GET", "watched")).startswith("BUSY"))
            assert other.ask("SCRIPT", "KILL") == b"OK"
            wait_for(lambda: other.ask("GET", "watched") == b"2")
        with server.connect(timeout=60) as operator:
            assert transact(operator, [("CLIENT", "KILL", "ID", operator.ask("CLIENT", "ID"), "SKIPME", "no")]) == [1]
        assert other.ask("GET", "watched") == b"2"


@pytest.mark.quick("2cores")
def test_such_transactions_take_turns(launch):
    server = launch()

    def set_and_read(value):
        with server.connect(timeout=60) as connection:
            commands = [("ACL", "SETUSER", "u", "resetkeys", f"~{value}"), *FILLER[:5], ("ACL", "GETUSER", "u")]
            return all(f"~{value}".encode() in transact(connection, commands)[-1] for _ in range(20))

    with ThreadPoolExecutor(4) as pool:
        assert all(pool.map(set_and_read, range(4)))
