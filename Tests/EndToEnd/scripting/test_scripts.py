"""Scripts: atomicity, the journal, limits, the sandbox, and scripts that do not end. Replies are in replies/scripts.txt."""

import contextlib
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import settings
from support.append_log import kill
from support.cluster import admin, eventually
from support.proxy import Proxy
from support.replication import ask, assert_copies, follow
from support.resp import ConnectionClosed, ErrorReply, encode
from support.slots import slot
from support.tables import scenarios
from support.waiting import wait_for

# On a node of two cores, "a" and "b" belong to different ones.
COUNT = "local n = redis.call('get', KEYS[1]) or 0 redis.call('set', KEYS[1], n + 1) return n"
MOVE = "redis.call('decr', 'a') redis.call('incr', 'b') return redis.call('get', 'a') + redis.call('get', 'b')"
SLOW_PAIR = "redis.call('incr', KEYS[1]) for i = 1, 3e6 do end return redis.call('incr', KEYS[1])"


def refused(reply, beginning):
    return isinstance(reply, ErrorReply) and reply.startswith(beginning)


def together(server, *clients):
    def run(client):
        with server.connect(timeout=60) as connection:
            client(connection)

    with ThreadPoolExecutor(len(clients)) as pool:
        list(pool.map(run, clients))


def mix_scripts_and_commands(server, rounds):
    def count(connection):
        for _ in range(rounds):
            connection.pipeline([("EVAL", COUNT, 1, "{a}n"), ("INCR", "{a}n"), ("EVAL", COUNT, 1, "{b}n")])

    def move(connection):
        for _ in range(rounds):
            assert connection.ask("EVAL", MOVE, 0) == 0

    def move_in_a_transaction(connection):
        for _ in range(rounds):
            replies = connection.pipeline([("MULTI",), ("INCR", "a"), ("EVAL", MOVE, 0), ("DECR", "b"), ("EXEC",)])
            assert b"\r\n:1\r\n" in replies[-1] and replies[-1].startswith(b"*3")

    def look(connection):
        for _ in range(rounds):
            assert sum(int(value or 0) for value in connection.ask("MGET", "a", "b")) == 0
            connection.ask("MSET", "{a}x", 1, "{b}x", 1)

    together(server, count, count, count, move, move, move_in_a_transaction, look, look)
    assert ask(server, "MGET", "{a}n", "{b}n", "b") == [b"%d" % (factor * rounds) for factor in (6, 3, 2)]


@pytest.mark.long
@pytest.mark.parametrize("protocol", [2, 3])
def test_data_commands_give_a_script_what_redis_gives_it(node, oracle, protocol):
    script = f"redis.setresp({protocol}) return redis.pcall(unpack(ARGV))"
    different = []
    for scenario in scenarios():
        # Redis 7.0 refuses BLOCK in a script; later versions return at once, as Coronet does.
        lines = [line for line in scenario.lines if line.mark != "@" and " BLOCK " not in line.text]
        if scenario.name.startswith(("connection", "distributed", "scripts", "server")):
            continue
        with node.connect(protocol=protocol) as ours, oracle.connect(protocol=protocol) as theirs:
            commands = [("FLUSHALL",), *(("EVAL", script, 0, *line.arguments) for line in lines)]
            for line, *replies in zip(lines, ours.pipeline(commands)[1:], theirs.pipeline(commands)[1:], strict=True):
                # A Lua table does not keep the order of a map.
                is_map = b"%" in replies[1] and sorted(replies[0].split()) == sorted(replies[1].split())
                if not is_map and not line.agrees(*replies):
                    different.append((line.text, *replies))
    assert not different, "\n".join(map(repr, different))


def test_scripts_are_atomic_among_other_commands(node):
    mix_scripts_and_commands(node, settings.by_tier(100, 2000))


def test_nobody_sees_a_script_between_its_time_slices(node):
    def write(connection):
        for _ in range(3):
            assert connection.ask("EVAL", SLOW_PAIR, 1, "n") % 2 == 0

    def read(connection):
        while (value := int(connection.ask("GET", "n") or 0)) < 12:
            assert value % 2 == 0

    together(node, write, write, read, read)


def test_a_pipeline_keeps_its_order_around_scripts(node):
    append = "return redis.call('append', KEYS[1], 'l')"
    commands = [each for key in "ab" for each in [
        ("APPEND", key, "c"), ("EVAL", append, 1, key), ("EVAL", "for i = 1, 2e6 do end " + append, 1, key),
        ("EVAL", f"return redis.call('append', '{key}', 'x')", 0), ("APPEND", key, "c")]]
    with node.connect() as connection:
        assert connection.pipeline(commands) == [b":%d\r\n" % length for length in range(1, 6)] * 2


def test_time_stands_still_in_a_script(node):
    script = """redis.call('set', KEYS[1], 1, 'px', 1) local began = redis.call('time')
        repeat local now = redis.call('time') until (now[1] - began[1]) * 1e6 + now[2] - began[2] > 30000
        return redis.call('get', %s)"""
    for key in ("KEYS[1]", "'a'"):
        assert ask(node, "EVAL", script % key, 1, "a") == b"1"


def test_a_script_ends_although_its_client_has_left(node):
    with node.connect() as connection:
        connection.send(encode("EVAL", "redis.call('set', 'a', 1) for i = 1, 3e6 do end redis.call('set', 'b', 1)", 0))
    wait_for(lambda: ask(node, "MGET", "a", "b") == [b"1", b"1"])


def test_a_script_breaks_a_watch_and_publishes(node):
    with node.connect() as watcher, node.connect() as first, node.connect() as second:
        watcher.ask("WATCH", "a")
        for listener in (first, second):
            listener.ask("SUBSCRIBE", "news")
        assert ask(node, "EVAL", "redis.call('set', KEYS[1], 1) return redis.call('publish', 'news', 'x')", 1, "a") == 2
        assert first.read() == second.read() == encode("message", "news", "x")
        assert watcher.pipeline([("MULTI",), ("GET", "a"), ("EXEC",)])[-1] == b"*-1\r\n"


def test_a_script_never_blocks_and_waiters_see_only_its_end(node):
    assert ask(node, "EVAL", "return redis.call('blmpop', 0, 1, KEYS[1], 'left')", 1, "a") is None
    for key in ("KEYS[1]", "'a'"):
        with node.connect() as waiter:
            waiter.send(encode("BLPOP", "a", 0))
            wait_for(lambda: node.info("clients")["blocked_clients"] == "1")
            assert ask(node, "EVAL", f"redis.call('rpush', {key}, 1, 2) return redis.call('lpop', {key})", 1, "a") == b"1"
            assert waiter.read() == encode("a", "2")


def test_each_command_needs_the_callers_permission(start):
    node = start(cores=2)
    ask(node, "ACL", "SETUSER", "app", "on", "nopass", "+@all", "-del", "~a", "%R~b", "&news")
    with node.connect() as connection:
        connection.ask("AUTH", "app", "any")
        assert connection.ask("EVAL", "redis.call('set', 'a', 1) redis.call('publish', 'news', 1) redis.call('get', 'b')", 0) is None
        for call in ("'del', 'a'", "'set', 'b', 1", "'mget', 'a', 'c'", "'publish', 'other', 1"):
            assert "user executing the script" in connection.ask("EVAL", f"redis.call({call})", 0)
            assert connection.ask("EVAL", f"return redis.acl_check_cmd({call})", 0) is None
        assert refused(connection.ask("EVAL", "return 1", 1, "c"), "NOPERM")
    assert b"lua" in ask(node, "ACL", "LOG", 2)[1]


def test_monitor_shows_a_script_and_then_its_commands(node):
    with node.connect() as monitor:
        monitor.ask("MONITOR")
        ask(node, "EVAL", "redis.call('get', 'a')", 0)
        assert b'"EVAL"' in monitor.read()
        assert monitor.read().endswith(b' [0 lua] "get" "a"\r\n')


def test_replicas_and_the_aof_get_the_effects(start, cores, folder):
    directives = {"appendonly": "yes", "appendfsync": "always", "dir": folder}
    primary = start(directives, cores=cores)
    replicas = [follow(start(cores=3 - cores), primary), follow(start(binary=settings.REDIS), primary)]
    mix_scripts_and_commands(primary, 15)
    ask(primary, "EVAL", SLOW_PAIR, 1, "slow")
    ask(primary, "EVAL", "redis.call('select', 2) redis.call('set', KEYS[1], math.random()) error('late')", 1, "a")
    ask(primary, "SET", "a", "in database 0")
    assert_copies(primary, *replicas)
    assert ask(replicas[0], "EVAL", "return redis.call('get', 'slow')", 0) == b"2"
    assert refused(ask(replicas[0], "EVAL", "redis.call('del', 'slow')", 0), "READONLY")
    assert refused(ask(replicas[0], "EVAL", "#!lua\nreturn 1", 0), "READONLY")
    digest = ask(primary, "DEBUG", "DIGEST")
    kill(primary)
    assert ask(start(directives, cores=2), "DEBUG", "DIGEST") == digest


@pytest.mark.parametrize("pause", ["", "for i = 1, 3e6 do end"], ids=["short", "long"])
@pytest.mark.parametrize("second", ["KEYS[1]", "'b'"], ids=["local", "exclusive"])
def test_the_writes_of_a_script_are_one_block(start, folder, pause, second):
    node = start({"appendonly": "yes", "appendfsync": "always", "dir": folder}, cores=2)
    ask(node, "EVAL", f"redis.call('incr', KEYS[1]) {pause} redis.call('incr', {second})", 1, "a")
    log = b"".join(path.read_bytes() for path in folder.glob("*/*.incr.aof"))
    assert encode("multi") + encode("incr", "a") + encode("incr", "a" if "KEYS" in second else "b") + encode("exec") in log


def test_above_maxmemory_a_script_may_not_begin_to_write(start, cores):
    node = start(cores=cores)
    ask(node, "CONFIG", "SET", "maxmemory", 1)
    write = "return redis.call('set', 'a', 1)"
    assert refused(ask(node, "EVAL", write, 0), "OOM")
    assert refused(ask(node, "EVAL", "#!lua\nreturn 1", 0), "OOM")
    assert ask(node, "EVAL", "return redis.call('get', 'a')", 0) is None
    assert ask(node, "EVAL", "redis.call('del', 'a') " + write, 0) == b"OK"
    assert ask(node, "EVAL", "#!lua flags=allow-oom\n" + write, 0) == b"OK"


def test_a_write_pause_holds_scripts_that_may_write(start):
    node = start(cores=2)
    with node.connect() as writer:
        ask(node, "CLIENT", "PAUSE", 600000, "WRITE")
        writer.send(encode("EVAL", COUNT, 1, "a"))
        wait_for(lambda: node.info("clients")["blocked_clients"] == "1")
        assert ask(node, "EVAL_RO", "return redis.call('get', KEYS[1])", 1, "a") is None
        ask(node, "CLIENT", "UNPAUSE")
        assert writer.read() == b":0\r\n"


def test_trusted_hash_tags_confine_a_script_to_their_core(start):
    node = start({"lua-trust-hash-tags": "yes"}, cores=2)
    script = "return redis.call('incr', ARGV[1])"
    assert ask(node, "EVAL", script, 1, "{a}", "{a}undeclared") == 1
    assert "outside the hash slot" in ask(node, "EVAL", script, 1, "{a}", "b")
    assert ask(node, "EVAL", script, 1, "a", "b") == 1
    assert ask(node, "EVAL", "#!lua flags=allow-cross-slot-keys\n" + script, 1, "{a}", "b") == 2


SANDBOX = {
    "return io": "nonexistent global",
    "return os.execute('true')": "a nil value",
    "return dofile": "nonexistent global",
    "return getfenv": "nonexistent global",
    "return newproxy": "nonexistent global",
    "return string.dump(type)": "a nil value",
    "assert(loadstring('\\27LuaQ'))": "binary chunk",
    "local piece = '\\27LuaQ' assert(load(function() local next = piece piece = nil return next end))": "binary chunk",
    "\x1bLuaQ": "binary chunk",
    "rawset(_G, 'a', 1)": "readonly",
    "table.insert(redis, 1)": "readonly",
    "getmetatable('').__index.len = nil": "readonly",
    "coroutine.wrap = nil": "readonly",
    "loadstring('a = 1')()": "readonly",
    "setmetatable(_G, {})": "readonly",
    "tostring = nil": "readonly",
    "local function f() return function() redis = 1 end end f()()": "readonly",
    "function helper() end": "readonly",
    "_G.KEYS = 1": "readonly",
    "rawset(getmetatable(_G), 'a', 1)": "readonly",
    "error({})": "unknown error",
    "local function f() return 1 + f() end f()": "stack overflow",
    "local function f() string.gsub('a', 'a', f) end f()": "stack overflow",
    "string.find(('a'):rep(3e5), ('a?'):rep(3e5))": "too complex",
    "unpack({}, -2, 2147483647)": "too many results",
    "local t = {} t[1] = t return t": "stack limit",
    "local t = {} for i = 1, 60 do t = {t, t} end return t": "not enough memory",
    "local t = {} for i = 1, 60 do t = {t, t} end cjson.encode(t)": "too large",
    "local t = {} for i = 1, 60 do t = {t, t} end cjson.new().new().encode(t)": "too large",
    "cjson.new().decode('[' .. ('[],'):rep(5e5) .. '1]')": "not enough memory",
    "local t = {} for i = 1, 1e9 do t[i] = cjson.new() end": "not enough memory",
    "local t = {} for i = 1, 16 do t[i] = t end cmsgpack.pack(t)": "not enough memory",
    "table.insert({}, -2^31, 1)": "out of bounds",
    "string.rep('x', 2^31 - 1)": "not enough memory",
    "cjson.decode('[' .. ('[],'):rep(5e5) .. '1]')": "not enough memory",
    "cjson.decode(('['):rep(1e5))": "too many nested",
    "cmsgpack.unpack(('\\145'):rep(1e5))": "too deeply",
    "cmsgpack.unpack('\\219\\255\\255\\255\\255')": "Missing bytes",
    "struct.unpack('bc0', '\\255')": "too short",
    "local s = 'x' while true do s = s .. s end": "not enough memory",
    "local t = {} for i = 1, 1e9 do t[i] = {} end": "not enough memory",
    "redis.call('setrange', 'a', 2e7, 'x') redis.call('get', 'a')": "lua-memory-limit",
}


def test_the_sandbox_refuses_and_stays_usable(start):
    with start({"lua-memory-limit": "8mb"}).connect(timeout=60) as connection:
        for script, reason in SANDBOX.items():
            reply = connection.ask("EVAL", script, 0)
            assert isinstance(reply, ErrorReply) and reason in reply, (script, reply)
            assert connection.ask("EVAL", "return #string.rep('x', 1e6)", 0) == 1000000, script
        assert connection.ask("EVAL", "return bit.tohex(255, -2147483648)", 0) == b"000000FF"
        assert connection.ask("EVAL", "return #string.match(('a'):rep(5000), ('a?'):rep(5000))", 0) == 5000


def test_a_reply_is_well_formed_whatever_the_script_returns(node1):
    weak = """local entries, anchor = setmetatable({}, {__mode = 'v'}), {}
        for i = 1, 2000 do anchor[i] = {} entries[i] = anchor[i] end
        for i = 1, tonumber(ARGV[1]) do anchor[1] = {} end
        return {map = entries}"""
    with node1.connect(protocol=3) as connection:
        assert connection.command("EVAL", "return {big_number = '1x'}", 0) == b"$2\r\n1x\r\n"
        for garbage in range(0, 4000, 200):
            assert connection.pipeline([("EVAL", weak, 0, garbage), ("PING",)])[1] == b"+PONG\r\n"


def is_busy(connection):
    return refused(connection.ask("PING"), "BUSY")


@pytest.mark.parametrize("script", [
    "while true do end",
    "while true do pcall(function() while true do redis.call('mget', 'a', 'b') end end) end",
    "xpcall(error, function() coroutine.wrap(function() while true do end end)() end)",
], ids=["local", "exclusive", "handler"])
def test_a_script_that_only_reads_is_killed(start, cores, script):
    node = start({"busy-reply-threshold": 20}, cores=cores)
    with node.connect() as caller:
        caller.send(encode("EVAL", script, 1, "a"))
        with node.connect() as other:
            wait_for(lambda: is_busy(other))
            assert refused(other.ask("GET", "a"), "BUSY")
            assert refused(other.ask("FUNCTION", "KILL"), "BUSY")
            assert other.ask("SCRIPT", "KILL") == b"OK"
            assert caller.read().startswith(b"-ERR Script killed by user")
            assert other.ask("EVAL", COUNT, 1, "a") == 0


@pytest.mark.parametrize("keys", [["a"], ["a", "b"]], ids=["local", "exclusive"])
def test_commands_that_wait_behind_a_script_are_told_when_it_turns_busy(start, cores, keys):
    """They are told in any case. A round in which they may have come after the threshold is repeated with a longer one."""
    node = start(cores=cores)
    waiting = [
        [("GET", "a")], [("MGET", "a", "b")], [("MSET", "a", 1, "b", 1)], [("RENAME", "a", "b")], [("EVAL", COUNT, 2, "b", "a")],
        [("MULTI",), ("INCR", "a"), ("INCR", "b"), ("EXEC",)], [("GET", "a"), ("MGET", "a", "b"), ("SET", "a", 1)], [("DBSIZE",)],
    ] * 4
    with contextlib.ExitStack() as stack:
        caller, other, *waiters = (stack.enter_context(node.connect(timeout=60)) for _ in range(2 + len(waiting)))
        for connection in (caller, other, *waiters):
            assert connection.ask("PING") == b"PONG"
        for millis in (500, 2000, 8000):
            assert other.ask("CONFIG", "SET", "busy-reply-threshold", millis) == b"OK"
            began = time.monotonic()
            caller.send(encode("EVAL", "while true do end", len(keys), *keys))
            busy = node.cpu_seconds() + 0.05
            wait_for(lambda busy=busy: node.cpu_seconds() > busy)
            for connection, commands in zip(waiters, waiting, strict=True):
                connection.send(b"".join(encode(*command) for command in commands))
            is_in_time = time.monotonic() - began < millis / 1000
            for connection, commands in zip(waiters, waiting, strict=True):
                assert b"BUSY" in b"".join(connection.read() for _ in commands), commands
            assert other.ask("SCRIPT", "KILL") == b"OK"
            assert caller.read().startswith(b"-ERR Script killed by user")
            assert other.ask("MGET", "a", "b") == [None, None]
            if is_in_time:
                return
    pytest.fail("the commands never came before the threshold")


def test_a_script_that_has_written_ends_only_with_the_node(start, cores, folder):
    directives = {"busy-reply-threshold": 20, "appendonly": "yes", "dir": folder, "shutdown-timeout": 3600}
    node = start(directives, cores=cores)
    ask(node, "SET", "a", "before")
    with node.connect() as caller, node.connect() as other:
        caller.send(encode("EVAL", "redis.call('set', KEYS[1], 'half') while true do end", 1, "a"))
        wait_for(lambda: is_busy(other))
        assert refused(other.ask("SCRIPT", "KILL"), "UNKILLABLE")
        assert refused(other.ask("SHUTDOWN"), "BUSY")
        with pytest.raises((ConnectionClosed, ConnectionResetError)):
            other.ask("SHUTDOWN", "NOSAVE")
    assert node.process.wait(30) == 0
    kill(node)
    assert ask(start(directives), "GET", "a") == b"before"


def test_a_busy_script_can_be_killed_after_sigterm(start, cores, folder):
    directives = {"busy-reply-threshold": 20, "save": ["3600", "1"], "dir": folder}
    node = start(directives, cores=cores)
    ask(node, "SET", "a", "before")
    with node.connect() as caller, node.connect() as other:
        caller.send(encode("EVAL", "while true do end", 1, "a"))
        wait_for(lambda: is_busy(other))
        node.process.terminate()
        wait_for(lambda: "saving data first" in node.log_end())
        assert ask(node, "SCRIPT", "KILL") == b"OK"
    assert node.process.wait(30) == 0
    kill(node)
    assert ask(start(directives), "GET", "a") == b"before"


def test_a_script_that_waits_through_a_forced_failover_is_redirected(cluster):
    primary, replica = cluster.start(2, {"busy-reply-threshold": 100_000}, cores=2)
    cluster.form(primaries=1)
    with primary.connect(timeout=60) as first, primary.connect(timeout=60) as second, primary.connect(timeout=60) as other:
        first.ask("FUNCTION", "LOAD", "#!lua name=spin\nredis.register_function('spin', function() while true do end end)")
        first.send(encode("FCALL", "spin", 1, "a"))
        wait_for(lambda: b"FCALL" in other.command("FUNCTION", "STATS"))
        second.send(encode("EVAL", "#!lua\nreturn redis.call('INCR', KEYS[1])", 1, "a"))
        replica.run("CLUSTER", "FAILOVER", "TAKEOVER")
        primary.wait_for_log("now a replica of node")
        assert other.ask("FUNCTION", "KILL") == b"OK"
        assert second.read().startswith(b"-MOVED ")


def test_scripts_in_a_cluster_and_through_the_proxy(cluster):
    first, second = cluster.start(2, cores=2)
    cluster.form(primaries=2)
    mine, theirs = next(first.keys()), next(second.keys())
    count_undeclared = "return redis.call('incr', ARGV[1])"
    assert first.ask("EVAL", count_undeclared, 1, mine, f"{{{mine}}}x") == 1
    assert refused(first.ask("EVAL", COUNT, 1, theirs), "MOVED")
    assert refused(first.ask("EVAL", COUNT, 2, mine, theirs), "CROSSSLOT")
    assert "non local key" in first.ask("EVAL", count_undeclared, 0, theirs)
    assert "same slot" in first.ask("EVAL", "#!lua\n" + count_undeclared, 1, mine, theirs)
    assert "no-cluster" in first.ask("EVAL", "#!lua flags=no-cluster\nreturn 1", 0)
    assert first.ask("EVAL", "return redis.call('dbsize')", 1, mine) == 1

    with Proxy("--cluster", first) as proxy:
        sha = proxy.ask("SCRIPT", "LOAD", COUNT)
        assert proxy.ask("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function(k) return k end)") == b"l"
        for key in (mine, theirs):
            assert proxy.ask("EVALSHA", sha, 1, key) == 0
            assert proxy.ask("FCALL", "f", 1, key) == [key.encode()]
        assert proxy.ask("EVAL", "return 7", 0) == 7
        with proxy.connect(protocol=3) as connection:
            odd = "local t = {{double = 0/0}, {double = 5e-324}, {err = ''}, {ok = ''}} for i = 1, 990 do t = {t} end return t"
            assert connection.command("EVAL", odd, 0).startswith(b"*1\r\n" * 990 + b"*4")
        assert proxy.ask("SCRIPT", "EXISTS", sha) == [1]
        second.ask("SCRIPT", "FLUSH")
        assert proxy.ask("SCRIPT", "EXISTS", sha) == [1] and proxy.ask("EVALSHA", sha, 1, theirs) == b"1"
        unseen = first.ask("SCRIPT", "LOAD", "return 8")
        assert proxy.ask("SCRIPT", "EXISTS", unseen) == [0]
        assert refused(proxy.ask("SCRIPT", "KILL"), "NOTBUSY")

    third = cluster.add()
    admin("add", third.endpoint, first.endpoint, "--yes")
    assert third.ask("FCALL", "f", 0) == []

    mine = next(first.keys("later"))
    first.ask("SET", mine, 1)
    moving = slot(mine.encode())
    second.run("CLUSTER", "SETSLOT", moving, "IMPORTING", first.id)
    first.run("CLUSTER", "SETSLOT", moving, "MIGRATING", second.id)
    absent = f"{{{mine}}}absent"
    eventually(lambda: refused(first.ask("EVAL", "return 1", 1, absent), "ASK"), "no redirection")
    assert first.ask("EVAL", COUNT, 1, mine) == b"1"
    with second.connect() as connection:
        assert connection.pipeline([("ASKING",), ("EVAL", COUNT, 1, absent)])[1] == b":0\r\n"
        assert refused(connection.ask("EVAL", COUNT, 1, absent), "MOVED")


def test_library_calls_end_whatever_the_memory_limit(start):
    holes = "local t = loadstring('return {1, 2, 3, 4' .. (function() local s = '' for i = 0, 27 do " \
        "s = s .. ', [' .. 5 * 2 ^ i .. '] = 1' end return s end)() .. '}')() assert(#t > 1e8) "
    with start({"lua-memory-limit": "64gb"}).connect() as connection:
        for script, error in {
            "local t = {} for i = 1, 16 do t[i] = t end cmsgpack.pack(t)": "contains itself",
            "local a, b = {}, {} for i = 1, 16 do a['k' .. i], b[i] = b, a end cmsgpack.pack({a})": "contains itself",
            holes + "table.insert(t, 1, 0)": "out of bounds",
            holes + "table.remove(t, 1)": "out of bounds",
            holes + "table.foreachi(t, math.randomseed)": "out of bounds",
            holes + "table.sort(t, rawequal)": "out of bounds",
        }.items():
            assert error in connection.ask("EVAL", script, 0), script
        assert connection.ask("EVAL", "for i = 1, 1000 do string.rep('', 2^31 - 1) end return 1", 0) == 1


def test_a_small_cycle_is_packed_as_in_redis(node1, redis):
    script = "local a = {} a[1] = {a, 5} return cmsgpack.pack(a)"
    assert ask(node1, "EVAL", script, 0) == ask(redis, "EVAL", script, 0)


@pytest.mark.quick("cmsgpack*", "return t")
@pytest.mark.parametrize("work", [
    "cmsgpack.pack(t)", "return t", "while true do pcall(cjson.encode, t) end",
    "local s = ('x'):rep(1e7) while true do s:upper() end",
])
def test_a_script_can_be_killed_while_it_works_in_c(start, work):
    node = start({"busy-reply-threshold": 20})
    with node.connect() as looper, node.connect() as other:
        looper.send(encode("EVAL", "local t = {} for i = 1, 15 do t = {t, t, t, t, t, t, t, t} end " + work, 0))
        wait_for(lambda: is_busy(other))
        assert other.ask("SCRIPT", "KILL") == b"OK"
        assert b"killed" in looper.read()


@pytest.mark.long
def test_json_beyond_its_limit_is_refused(start):
    with start({"lua-memory-limit": "16gb"}).connect(timeout=120) as connection:
        script = "local s = (' '):rep(2^26) return cjson.decode(s..s..s..s..s..s..s..s..s..s..s..s..s..s..s..s..'1')"
        assert "longer than 1 GiB" in connection.ask("EVAL", script, 0)


def test_long_strings_that_differ_in_one_byte_stay_apart(start):
    script = """local seen, count = {}, 0
        for round = 1, 2 do
            for length = 0, 150, 5 do
                for place = 0, length do
                    local text = string.rep('x', place) .. 'y' .. string.rep('x', length - place)
                    if not seen[text] then count = count + 1 end
                    seen[text] = true
                end
            end
            collectgarbage()
        end
        return count"""
    with start().connect() as client:
        assert client.ask("EVAL", script, 0) == sum(length + 1 for length in range(0, 151, 5))
