"""Function libraries in snapshots, the AOF and on replicas, both ways with redis-server."""

import random
import subprocess

import pytest

from support import settings
from support.append_log import kill
from support.replication import ask, assert_copies, follow
from support.resp import encode
from support.waiting import wait_for


def library(name, body=None):
    return f"#!lua name={name}\nredis.register_function('{name}', function(keys) {body or f'return {name!r}'} end)"


def functions(server):
    """The names of its libraries, whose functions must answer."""
    names = sorted(entry[1] for entry in ask(server, "FUNCTION", "LIST"))
    assert [ask(server, "FCALL", name, 0) for name in names] == names
    return [name.decode() for name in names]


@pytest.mark.parametrize("binary", [settings.CORONET, settings.REDIS], ids=["to coronet", "to redis"])
def test_a_snapshot_holds_them(start, folder, binary):
    node = start({"dir": folder}, cores=2)
    ask(node, "FUNCTION", "LOAD", library("one"))
    ask(node, "FUNCTION", "LOAD", library("two") + "--" + random.Random(1).randbytes(2 << 20).hex())
    ask(node, "MSET", "a", 1, "b", 2)
    assert ask(node, "SAVE") == b"OK"
    ask(node, "FUNCTION", "LOAD", library("unsaved"))
    assert ask(node, "DEBUG", "RELOAD", "NOSAVE") == b"OK"
    assert functions(node) == functions(start({"dir": folder}, binary=binary)) == ["one", "two"]


@pytest.mark.parametrize("preamble", ["yes", "no"])
def test_the_aof_holds_them_in_its_base_and_after_it(start, folder, preamble):
    directives = {"dir": folder, "appendonly": "yes", "appendfsync": "always", "aof-use-rdb-preamble": preamble}
    node = start(directives, cores=2)
    for name in ("base", "deleted"):
        ask(node, "FUNCTION", "LOAD", library(name))
    ask(node, "BGREWRITEAOF")
    wait_for(lambda: {"aof_rewrites": "1", "aof_rewrite_in_progress": "0"}.items() <= node.info("persistence").items())
    with node.connect() as connection:
        connection.pipeline([("MULTI",), ("FUNCTION", "DELETE", "deleted"), ("FUNCTION", "LOAD", library("later")), ("EXEC",)])
        assert connection.command("FUNCTION", "LOAD", library("base")).startswith(b"-ERR")
    kill(node)
    for binary in (settings.CORONET, settings.REDIS):
        again = start(directives, binary=binary, cores=2)
        assert functions(again) == ["base", "later"]
        again.stop()


def test_replicas_get_them_from_and_for_redis(start, tmp_path):
    primary, middle = start(binary=settings.REDIS, directives={"repl-diskless-sync-delay": 0}), start(cores=2)
    ask(primary, "FUNCTION", "LOAD", library("synced"))
    ask(middle, "FUNCTION", "LOAD", library("dropped"))
    follow(middle, primary)
    last = follow(start(binary=settings.REDIS), middle)
    ask(primary, "FUNCTION", "LOAD", library("streamed"))
    assert_copies(primary, middle, last)
    assert middle.info("memory")["number_of_libraries"] == last.info("memory")["number_of_libraries"] == "2"
    assert ask(middle, "FUNCTION", "DELETE", "synced").startswith("READONLY")
    ask(middle, "REPLICAOF", "NO", "ONE")
    assert functions(middle) == ["streamed", "synced"]
    ask(middle, "FUNCTION", "DELETE", "synced")
    wait_for(lambda: last.info("memory")["number_of_libraries"] == "1")
    subprocess.run(["redis-cli", "-p", str(middle.port), "--functions-rdb", tmp_path / "dump.rdb"], check=True, timeout=30)
    assert functions(start({"dir": tmp_path})) == ["streamed"]


def test_dump_and_restore_with_redis(start):
    ours, theirs = start(cores=2), start(binary=settings.REDIS)
    ask(ours, "FUNCTION", "LOAD", library("ours"))
    ask(theirs, "FUNCTION", "LOAD", library("theirs"))
    payload = ask(theirs, "FUNCTION", "DUMP")
    assert ask(theirs, "FUNCTION", "RESTORE", ask(ours, "FUNCTION", "DUMP")) == b"OK"
    assert ask(ours, "FUNCTION", "RESTORE", ask(theirs, "FUNCTION", "DUMP")) == "ERR Library 'ours' already exists"
    assert ask(ours, "FUNCTION", "RESTORE", payload[:5] + payload[6:], "FLUSH").startswith("ERR DUMP payload")
    assert functions(ours) == ["ours"]
    assert ask(ours, "FUNCTION", "RESTORE", ask(theirs, "FUNCTION", "DUMP"), "REPLACE") == b"OK"
    assert functions(ours) == functions(theirs) == ["ours", "theirs"]
    assert ask(ours, "FUNCTION", "RESTORE", payload, "FLUSH") == b"OK"
    assert functions(ours) == ["theirs"]


def test_endless_code_is_stopped(start):
    node = start({"busy-reply-threshold": 20}, cores=2)
    assert "timeout" in ask(node, "FUNCTION", "LOAD", "#!lua name=l\nwhile true do end")
    ask(node, "FUNCTION", "LOAD", library("spin", "while keys[1] do end return 'spin'"))
    with node.connect() as caller, node.connect(protocol=3) as other:
        caller.send(encode("FCALL", "spin", 1, "a"))
        wait_for(lambda: b"FUNCTION KILL" in other.command("PING"))
        assert encode("FCALL", "spin", 1, "a") in other.command("FUNCTION", "STATS")
        assert other.ask("FUNCTION", "KILL") == b"OK"
        assert caller.read().startswith(b"-ERR Script killed by user")
    assert functions(node) == ["spin"]


def test_the_api_is_also_called_server(start):
    """As in Valkey. Keys that such a script computes are found on any core."""
    node = start(cores=2)
    assert ask(node, "FUNCTION", "LOAD", library("one").replace("redis.", "server.")) == b"one"
    assert functions(node) == ["one"]
    assert ask(node, "EVAL", "return server.call('INCR', KEYS[1]) + server.call('INCR', '{a}x') + server.call('INCR', '{b}x')", 1, "k") == 3
    assert "readonly" in ask(node, "EVAL", "server.call = nil", 0)


@pytest.mark.parametrize("expression", ["math.random(1000000)", "os.clock() * 1e6", "collectgarbage('count') * 1024"])
def test_top_level_code_does_the_same_at_every_load(start, folder, expression):
    code = f"#!lua name=l\nredis.register_function('f' .. math.floor({expression}), function() return math.random(1e9) end)"
    node = start({"dir": folder}, cores=2)
    ask(node, "FUNCTION", "LOAD", code)
    listed = ask(node, "FUNCTION", "LIST")
    ask(node, "SAVE")
    again = start({"dir": folder}, cores=2)
    assert ask(again, "FUNCTION", "LIST") == listed
    assert ask(node, "FCALL", listed[0][5][0][1], 0) != ask(again, "FCALL", listed[0][5][0][1], 0)


def test_a_library_that_fails_later_does_not_keep_a_node_from_its_keys(start, folder):
    """Its code is kept, also through a snapshot, until it is replaced."""
    broken = "#!lua name=one\nerror('not today')"
    (folder / "appendonly.aof").write_bytes(encode("FUNCTION", "LOAD", broken) + encode("SET", "key", 1))
    node = start({"dir": folder, "appendonly": "yes"}, cores=2)
    node.wait_for_log("function library 'one' failed to load")
    assert ask(node, "DEBUG", "RELOAD") == b"OK"
    assert ask(node, "GET", "key") == b"1"
    assert ask(node, "FUNCTION", "LIST", "WITHCODE")[0][5::2] == [[], broken.encode()]
    assert ask(node, "FUNCTION", "LOAD", "REPLACE", library("one")) == b"one"
    assert functions(node) == ["one"]


@pytest.mark.long
def test_loading_and_calling_take_no_longer_among_many_libraries(start):
    node = start()
    seconds = []
    with node.connect(timeout=600) as connection:
        for first in range(0, 20_000, 1000):
            before = node.cpu_seconds()
            for number in range(first, first + 1000):
                code = f"#!lua name=l{number}\nredis.register_function('f{number}', function() return {number} end)"
                assert connection.ask("FUNCTION", "LOAD", code) == b"l%d" % number
                assert connection.ask("FCALL", f"f{number}", 0) == number
            seconds.append(node.cpu_seconds() - before)
    print("CPU seconds for each thousand:", *(f"{each:.2f}" for each in seconds))
    if settings.TIMED:
        assert sum(seconds[-3:]) < 2 * sum(seconds[:3])
