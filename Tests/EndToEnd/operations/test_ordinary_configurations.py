"""Configurations that people bring along from Redis."""

import subprocess

import pytest

from support import settings
from support.server import Server, ServerFailed
from support.waiting import wait_for


def _run(*arguments, cwd=None):
    return subprocess.run([settings.CORONET, *map(str, arguments)], capture_output=True, text=True, timeout=60, cwd=cwd)


def _renames(**names):
    return [("rename-command", pair) for pair in names.items()]


def test_a_disabled_command_cannot_be_called(start, cores):
    with start(_renames(FLUSHALL="", EVAL=""), cores=cores).connect() as client:
        client.ask("SET", "k", "v")
        for name in ("FLUSHALL", "flushAll", ""):
            assert client.ask(name).startswith("ERR unknown command")
        client.send(b"FLUSHALL\r\n")
        assert client.read().startswith(b"-ERR unknown command")
        assert client.pipeline([("MULTI",), ("FLUSHALL",), ("EXEC",)])[2].startswith(b"-EXECABORT")
        assert client.pipeline([("MULTI",), ("PING",), ("EXEC",), ("FLUSHALL",)])[3].startswith(b"-ERR unknown command")
        assert client.ask("GET", "k") == b"v"
        assert client.ask("COMMAND", "INFO", "flushall") == [None]
        names = [entry[0] for entry in client.ask("COMMAND")]
        assert b"flushall" not in names and len(names) == client.ask("COMMAND", "COUNT")


def test_renamed_commands_are_stored_by_their_original_names(start, cores, folder):
    secret = "b840fc02d524045429941cc15f59e41cb7be6c52"
    stored = [("dir", folder), ("appendonly", "yes")]
    # INCR and DECR trade names.
    server = start(stored + _renames(CONFIG=secret, SET="put", EXEC="go", INCR="spare", DECR="INCR", spare="DECR"), cores=cores)
    with server.connect() as client:
        assert client.ask("CONFIG", "GET", "databases").startswith("ERR unknown command")
        assert client.ask(secret.upper(), "GET", "databases") == [b"databases", b"16"]
        assert secret.encode() not in client.command("COMMAND") + client.command(secret, "GET", "*")
        client.pipeline([("put", "a", 10), ("PUT", "b", 20)])
        assert client.pipeline([("MULTI",), ("DECR", "a"), ("INCR", "b"), ("go",)])[-1] == b"*2\r\n:11\r\n:19\r\n"
        assert client.pipeline([("MULTI",), ("DECR", "a"), ("PING",), ("go",)])[-1] == b"*2\r\n:12\r\n+PONG\r\n"
    server.stop()
    with start(stored + _renames(SET="", INCR=""), cores=cores).connect() as client:
        assert client.ask("MGET", "a", "b") == [b"12", b"19"]


@pytest.mark.parametrize("words, reason", [(["FLUSHAL", ""], "no such command"), (["GET", "set"], "already"), (["GET"], "new name")])
def test_a_wrong_rename_is_refused(words, reason):
    result = _run("node", "--check-config", "--rename-command", *words)
    assert result.returncode == 1 and reason in result.stderr


def test_loglevel_nothing_reports_only_a_failed_start(start, folder):
    server = start([("loglevel", "nothing")])
    server.stop()
    assert server.whole_log() == ""
    (folder / "dump.rdb").write_bytes(b"not an RDB file")
    with pytest.raises(ServerFailed, match=r"dump\.rdb"):
        Server(directives=[("loglevel", "nothing"), ("dir", folder)]).start().kill()


@pytest.mark.parametrize("count, appendonly", [(256, "no"), (1000, "no"), (1000, "yes"), (16384, "yes")])
def test_many_databases(start, folder, count, appendonly):
    directives = [("databases", count), ("dir", folder), ("appendonly", appendonly)]
    server, last = start(directives, cores=2), count - 1
    numbers = {0, 2, last % 256, last}
    with server.connect() as client:
        assert "out of range" in client.ask("SELECT", count)
        for number in sorted(numbers):
            client.pipeline([("SELECT", number), ("MSET", "a", number, "b", number, "c", number)])
        assert f" db={last} ".encode() in client.ask("CLIENT", "INFO")
        client.ask("PEXPIRE", "c", 1)
        wait_for(lambda: client.ask("DBSIZE") == 2)
        assert client.ask("COPY", "a", "b", "DB", last - 1) == 1
        client.ask("SWAPDB", last - 1, last - 2)
        assert client.command("SAVE") == b"+OK\r\n"
    server.stop()
    server = start(directives, cores=1)
    keys = {name: value.split(",")[0] for name, value in server.info("keyspace").items()}
    assert keys == {f"db{number}": "keys=3" for number in numbers} | {f"db{last}": "keys=2", f"db{last - 2}": "keys=1"}
    with server.connect() as client:
        for number in numbers:
            client.ask("SELECT", number)
            assert client.ask("MGET", "a", "b") == [b"%d" % number] * 2
        client.ask("CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "maxmemory", 1)
        wait_for(lambda: not server.info("keyspace"), "eviction missed a database")


def test_an_empty_dbfilename_turns_snapshots_off(start, folder):
    server = start([("dbfilename", ""), ("save", "1 1"), ("dir", folder)], cores=2)
    with server.connect() as client:
        client.ask("SET", "k", "v")
        assert "dbfilename is empty" in client.ask("SAVE")
        assert "dbfilename is empty" in client.ask("BGSAVE")
        assert client.ask("DEBUG", "RELOAD").startswith("ERR")
        assert client.ask("SHUTDOWN", "SAVE").startswith("ERR")
        assert client.ask("GETSET", "k", "w") == b"v"
    assert server.stop() == 0
    assert list(folder.iterdir()) == []


@pytest.mark.parametrize("start_of_file, ending", [("", "\n"), ("", "\r\n"), ("", "\r"), ("\ufeff", "\r\n")])
def test_every_line_is_read_whatever_ends_it(folder, start_of_file, ending):
    (folder / "my.conf").write_bytes((start_of_file + ending.join(["# it's mine", "hz 5", "port many", ""]) + "\n").encode())
    result = _run("node", "--check-config", "my.conf", cwd=folder)
    assert result.returncode == 1 and "my.conf:3: port" in result.stderr


def test_a_later_dir_replaces_a_missing_one(folder):
    (folder / "my.conf").write_text(f"dir {folder}/missing\n")
    (folder / "data").mkdir()
    assert "my.conf:1: dir" in _run("node", "my.conf", "--check-config", cwd=folder).stderr
    for replacement in (folder, "data"):
        assert _run("node", "--check-config", "my.conf", "--dir", replacement, cwd=folder).returncode == 0


def test_module_aux_records_are_skipped_but_module_keys_are_not(start, cores, folder):
    module = b"\x81" + bytes(range(1, 9)) + b"\x02\x02\x05\x03abc\x00"
    head, end = b"REDIS0010\xf7" + module + b"\xfe\x00\x00\x01k\x01v", b"\xff" + bytes(8)
    (folder / "dump.rdb").write_bytes(head + end)
    assert _run("check", "rdb", folder / "dump.rdb").returncode == 0
    server = start([("dir", folder)], cores=cores)
    server.wait_for_log("module AUX")
    with server.connect() as client:
        assert client.ask("GET", "k") == b"v"
    server.stop()
    (folder / "dump.rdb").write_bytes(head + b"\x07\x01m" + module + end)
    with pytest.raises(ServerFailed, match="type 7, module"):
        Server(directives=[("dir", folder)], cores=cores).start().kill()
