"""Every state that refuses commands, against every way in: a command, EXEC, a script, a woken client and Memcached."""

import contextlib
import resource

import pytest

from support.memcached import say, with_port
from support.replication import ScriptedPrimary, ask
from support.resp import Connection, ErrorReply, encode, parse
from support.waiting import wait_for

# On a node of two cores, "a" and "b" belong to different ones.
WRITES = [
    [("INCR", "a")], [("INCR", "b")], [("INCR", "a"), ("INCR", "b")], [("MSET", "a", 5, "b", 5)], [("ECHO", "x"), ("INCR", "a")],
]
READS = [[("GET", "a")], [("GET", "b")], [("MGET", "a", "b")]]
WRITE_SCRIPTS = ["return redis.call('incr', KEYS[1])", "#!lua\nreturn redis.call('incr', KEYS[1])"]
READ_SCRIPT = "#!lua flags=no-writes\nreturn redis.call('get', KEYS[1])"


def code(reply):
    """The error code of a reply, or the one that EXECABORT quotes; None if it is no error."""
    if not isinstance(reply, ErrorReply):
        return None
    return reply.removeprefix("EXECABORT Transaction discarded because of: ").split()[0]


def wait_for_code(node, wanted):
    """Probes with a write that changes nothing, so that its reply does not wait for the AOF."""
    wait_for(lambda: code(ask(node, "SET", "probe", 1, "XX")) == wanted, f"writes do not get {wanted}")


def limit_files(node, size):
    resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (size, resource.RLIM_INFINITY))


@contextlib.contextmanager
def setting(node, name, value, normal):
    assert ask(node, "CONFIG", "SET", name, value) == b"OK"
    yield
    assert ask(node, "CONFIG", "SET", name, normal) == b"OK"


@contextlib.contextmanager
def busy_script(node):
    with node.connect() as looper:
        looper.send(encode("EVAL", "while true do end", 1, "a"))
        wait_for(lambda: code(ask(node, "PING")) == "BUSY")
        yield
        assert ask(node, "SCRIPT", "KILL") == b"OK"
        assert b"killed" in looper.read()


@contextlib.contextmanager
def replica(node):
    with ScriptedPrimary(node) as primary:
        yield primary
        assert ask(node, "REPLICAOF", "NO", "ONE") == b"OK"


@contextlib.contextmanager
def stale_replica(node):
    with setting(node, "replica-serve-stale-data", "no", "yes"), setting(node, "replica-read-only", "no", "yes"), replica(node):
        yield


@contextlib.contextmanager
def loading(node):
    with setting(node, "repl-diskless-load", "flushdb", "disabled"), replica(node) as primary:
        primary.full_sync(b"REDIS0010\xfe\x00\x00\x03key\x01v", length=1000)
        yield


@contextlib.contextmanager
def failed_snapshot(node):
    with setting(node, "save", "3600 1000000", ""):
        (node.directory / "dump.rdb" / "in the way").mkdir(parents=True)
        ask(node, "BGSAVE")
        yield


@contextlib.contextmanager
def failed_aof(node):
    limit_files(node, 16 << 10)
    with node.connect() as writer:
        writer.send(encode("SET", "large", "x" * (32 << 10)))
        wait_for(lambda: node.info("persistence")["aof_last_write_status"] == "err")
        yield
        limit_files(node, resource.RLIM_INFINITY)


# How to enter and leave the state, the error code for writes, and whether reads get it too.
STATES = {
    "busy script": (busy_script, "BUSY", True),
    "loading": (loading, "LOADING", True),
    "out of memory": (lambda node: setting(node, "maxmemory", 1, 0), "OOM", False),
    "read-only replica": (replica, "READONLY", False),
    "stale replica": (stale_replica, "MASTERDOWN", True),
    "too few replicas": (lambda node: setting(node, "min-replicas-to-write", 1, 0), "NOREPLICAS", False),
    "failed snapshot": (failed_snapshot, "MISCONF", False),
    "failed AOF": (failed_aof, "MISCONF", False),
}


def queued(stack, node, commands):
    connection = stack.enter_context(node.connect())
    assert connection.pipeline([("MULTI",), *commands])[1:] == [b"+QUEUED\r\n"] * len(commands)
    return connection


def waiting(stack, node, key):
    before = int(node.info("clients")["blocked_clients"])
    connection = stack.enter_context(node.connect())
    connection.send(encode("BLPOP", key, 0))
    wait_for(lambda: int(node.info("clients")["blocked_clients"]) > before)
    return connection


@pytest.mark.parametrize("state", STATES)
def test_every_way_in_gets_the_same_refusal(start, cores, state):
    enter, wanted, refuses_reads = STATES[state]
    directives = {"busy-reply-threshold": 20, "maxmemory-policy": "noeviction", "appendonly": "yes" if state == "failed AOF" else "no"}
    node = with_port(start, directives, cores=cores)
    for_reads = wanted if refuses_reads else None
    with contextlib.ExitStack() as stack:
        client = stack.enter_context(node.connect())
        client.ask("MSET", "a", 1, "b", 1)
        transactions = [(queued(stack, node, commands), wanted) for commands in WRITES]
        transactions += [(queued(stack, node, commands), for_reads) for commands in READS]
        scripts = [(queued(stack, node, [("EVAL", script, 1, "b")]), wanted) for script in WRITE_SCRIPTS]
        scripts.append((queued(stack, node, [("EVAL", READ_SCRIPT, 1, "b")]), for_reads))
        spoiled = queued(stack, node, [])
        worker = waiting(stack, node, "jobs")
        with enter(node):
            wait_for_code(node, wanted)
            # A WATCH of keys on all cores is allowed in every state, and follows the message that tells them of it.
            assert client.pipeline([("WATCH", "a", "b"), ("UNWATCH",)]) == [b"+OK\r\n"] * 2
            for connection, expected in transactions:
                assert code(connection.ask("EXEC")) == expected
                assert connection.ask("DISCARD") == "ERR DISCARD without MULTI"
            assert code(spoiled.ask("INCR", "a")) == wanted
            assert code(spoiled.ask("EXEC")) == ("BUSY" if wanted == "BUSY" else "EXECABORT")
            assert spoiled.ask("DISCARD") == "ERR DISCARD without MULTI"
            for connection, expected in scripts:
                reply = connection.ask("EXEC")
                assert code(reply[0] if isinstance(reply, list) else reply) == expected
            for key in "ab":
                assert [code(client.ask(name, key)) for name in ("INCR", "GET")] == [wanted, for_reads]
                assert [code(client.ask("EVAL", script, 1, key)) for script in WRITE_SCRIPTS] == [wanted] * 2
                assert code(client.ask("EVAL", READ_SCRIPT, 1, key)) == for_reads
            assert code(client.ask("LPUSH", "jobs", "refused")) == wanted
            assert say(node, "add new 0 0 1", "x")[0].startswith("SERVER_ERROR")
        wait_for_code(node, None)
        assert client.ask("MGET", "a", "b", "new") == ([None] * 3 if state == "loading" else [b"1", b"1", None])
        client.ask("LPUSH", "jobs", "job")
        reply = parse(worker.read())
        assert code(reply) == "UNBLOCKED" if wanted in ("LOADING", "READONLY", "MASTERDOWN") else reply == [b"jobs", b"job"]


def test_a_pause_holds_every_way_in(start, cores):
    node = with_port(start, cores=cores)
    with contextlib.ExitStack() as stack:
        held = [queued(stack, node, commands) for commands in (*WRITES[:3], [("EVAL", WRITE_SCRIPTS[0], 1, "b")])]
        reader = queued(stack, node, [("MGET", "a", "b")])
        assert ask(node, "CLIENT", "PAUSE", 600_000, "WRITE") == b"OK"
        for connection in held:
            connection.send(encode("EXEC"))
        for request in (("INCR", "a"), *(("EVAL", script, 1, "a") for script in WRITE_SCRIPTS)):
            held.append(stack.enter_context(node.connect()))
            held[-1].send(encode(*request))
        memcached = stack.enter_context(Connection(node.memcached))
        memcached.send(b"set c 0 0 1\r\nx\r\n")
        wait_for(lambda: int(node.info("clients")["blocked_clients"]) == len(held) + 1)
        assert reader.ask("EXEC") == [[None, None]] and reader.ask("EVAL", READ_SCRIPT, 1, "c") is None
        assert ask(node, "CLIENT", "UNPAUSE") == b"OK"
        assert [code(parse(connection.read())) for connection in held] == [None] * len(held)
        assert memcached.read_until(b"\r\n") == b"STORED\r\n"
        assert reader.ask("MGET", "a", "b", "c") == [b"5", b"3", b"x"]


@pytest.mark.parametrize("begin, end", [
    (("CONFIG", "SET", "min-replicas-to-write", 1), ("CONFIG", "SET", "min-replicas-to-write", 0)),
    (("CLIENT", "PAUSE", 600_000, "WRITE"), ("CLIENT", "UNPAUSE")),
], ids=["too few replicas", "pause"])
def test_a_woken_client_takes_nothing_while_writes_are_refused(start, cores, begin, end):
    node = start(cores=cores)
    with contextlib.ExitStack() as stack:
        workers = {key: waiting(stack, node, key) for key in "ab"}
        client = queued(stack, node, [("LPUSH", "a", "job"), ("LPUSH", "b", "job"), begin])
        assert client.ask("EXEC") == [1, 1, b"OK"]
        assert [client.ask("LLEN", key) for key in "ab"] == [1, 1]
        assert client.ask(*end) == b"OK"
        for key, worker in workers.items():
            assert parse(worker.read()) == [key.encode(), b"job"]


def test_a_replica_runs_a_transaction_that_only_names_a_writing_container(start):
    node = start()
    with replica(node), node.connect() as client:
        assert parse(client.pipeline([("MULTI",), ("FUNCTION", "LIST"), ("EXEC",)])[-1]) == [[]]


LIBRARY = """#!lua name=library
redis.register_function('write', function(keys) return redis.call('incr', keys[1]) end)
redis.register_function{function_name='read', callback=function() return 1 end, flags={'no-writes'}}
"""


def test_a_full_node_runs_all_of_a_transaction_with_scripts_or_none(start, cores):
    node = start({"maxmemory-policy": "noeviction"}, cores=cores)
    ask(node, "FUNCTION", "LOAD", LIBRARY)
    digest = ask(node, "SCRIPT", "LOAD", WRITE_SCRIPTS[1])
    writers = [("FCALL", "write"), ("EVALSHA", digest), ("EVAL", WRITE_SCRIPTS[1]), ("EVAL", WRITE_SCRIPTS[1] + " -- not cached")]
    allowed = [("FCALL", "read"), ("EVAL", "return 1"), ("EVAL", "#!lua flags=allow-oom\nreturn redis.call('incr', KEYS[1])")]
    with contextlib.ExitStack() as stack:
        for script in writers + allowed:
            ask(node, "SET", "a", "old")
            client = queued(stack, node, [("DEL", "a"), (*script, 1, "b")])
            with setting(node, "maxmemory", 1, 0):
                reply = client.ask("EXEC")
            if script in writers:
                assert code(reply) == "OOM" and ask(node, "MGET", "a", "b") == [b"old", None], script
            else:
                assert reply == [1, 1], script
        # The node becomes full in the middle.
        for script in [*writers, ("EVAL", WRITE_SCRIPTS[0])]:
            commands = [("CONFIG", "SET", "maxmemory", 1), ("DEL", "b"), (*script, 1, "b"), ("FUNCTION", "LOAD", "REPLACE", LIBRARY)]
            assert queued(stack, node, commands).ask("EXEC")[2:] == [1, b"library"], script
            ask(node, "CONFIG", "SET", "maxmemory", 0)
            wait_for_code(node, None)


def test_a_write_pause_holds_a_transaction_only_if_replicas_may_hear_of_it(start, cores):
    node = start(cores=cores)
    ask(node, "FUNCTION", "LOAD", LIBRARY)
    writers = [("PUBLISH", "news", "x"), ("SPUBLISH", "news", "x"), ("FCALL", "write", 1, "a"), ("EVAL", "return 1", 0)]
    readers = [("EVAL_RO", "return 1", 0), ("EVAL", "#!lua flags=no-writes\nreturn 1", 0), ("FCALL", "read", 0), ("FCALL_RO", "read", 0)]
    with contextlib.ExitStack() as stack:
        held = [queued(stack, node, [command]) for command in writers]
        assert ask(node, "CLIENT", "PAUSE", 600_000, "WRITE") == b"OK"
        for connection in held:
            connection.send(encode("EXEC"))
        wait_for(lambda: int(node.info("clients")["blocked_clients"]) == len(held))
        assert queued(stack, node, readers).ask("EXEC") == [1] * len(readers)
        assert ask(node, "CLIENT", "UNPAUSE") == b"OK"
        assert [parse(connection.read()) for connection in held] == [[0], [0], [1], [1]]


LOAD_LIBRARY = ("FUNCTION", "LOAD", "#!lua name=late\nredis.register_function('late', function() return 1 end)")


@pytest.mark.parametrize("change", [LOAD_LIBRARY, ("FUNCTION", "FLUSH"), ("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")])
def test_exec_of_a_subcommand_that_writes_waits_for_a_pause(start, change):
    node = start(cores=2)
    with node.connect() as client:
        assert client.pipeline([("MULTI",), change]) == [b"+OK\r\n", b"+QUEUED\r\n"]
        assert ask(node, "CLIENT", "PAUSE", 600_000, "WRITE") == b"OK"
        client.send(encode("EXEC"))
        wait_for(lambda: any(b"cmd=exec" in line and b"multi=1" in line for line in ask(node, "CLIENT", "LIST").splitlines()))
        assert ask(node, "CLIENT", "UNPAUSE") == b"OK"
        assert code(parse(client.read())[0]) is None


def test_exec_loads_no_library_on_a_full_node(start):
    node = start(cores=2)
    with node.connect() as client:
        assert client.pipeline([("MULTI",), LOAD_LIBRARY]) == [b"+OK\r\n", b"+QUEUED\r\n"]
        with setting(node, "maxmemory", 1, 0):
            wait_for_code(node, "OOM")
            assert code(client.ask("EXEC")) == "OOM"
