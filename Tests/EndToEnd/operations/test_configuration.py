"""CONFIG at run time, and configuration files and command lines before it."""

import os
import signal
import socket
import subprocess
import sys
import time

import pytest

from support import settings
from support.resp import Connection
from support.server import Server, free_port

RUN_SECONDS = 10
GIVEN = {
    "maxmemory": "104857600", "maxmemory-policy": "noeviction", "timeout": "0", "slowlog-log-slower-than": "10000",
    "databases": "16", "proto-max-bulk-len": "536870912", "maxclients": "10000", "tcp-keepalive": "300",
}


def _run(*arguments):
    """The program run to its end: (exit code, everything it said)."""
    result = subprocess.run(
        [settings.CORONET, *arguments], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=RUN_SECONDS, text=True)
    return result.returncode, result.stdout


def _run_without(call, *arguments):
    """The same where the kernel answers EPERM to a system call."""
    program = [sys.executable, os.path.join(os.path.dirname(__file__), "..", "support", "forbid.py"), call, settings.CORONET, *arguments]
    result = subprocess.run(program, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=RUN_SECONDS, text=True)
    return result.returncode, result.stdout


def _node(*arguments):
    return _run(*([] if settings.is_redis(settings.CORONET) else ["node"]), *arguments)


def test_get_with_globs_and_several_names(node1):
    with node1.connect(protocol=3) as connection:
        found = connection.ask("CONFIG", "GET", "maxmemory*", "timeout", "MAXMEMORY")
        assert {b"maxmemory", b"maxmemory-policy", b"timeout"} <= found.keys()
        assert connection.ask("CONFIG", "GET", "*").keys() >= {name.encode() for name in GIVEN}


def test_set_several_is_all_or_nothing(node1):
    with node1.connect() as connection:
        before = connection.command("CONFIG", "GET", "timeout")
        assert connection.command("CONFIG", "SET", "timeout", "7", "maxmemory", "nonsense").startswith(b"-ERR")
        assert connection.command("CONFIG", "GET", "timeout") == before


def _file(directory, text: str) -> str:
    path = directory / "redis.conf"
    path.write_text(text)
    return str(path)


def _server_with(path: str, *directives) -> Server:
    """A server started with a configuration file in front of its directives."""
    server = Server(directives=list(directives))
    plain = server.arguments
    server.arguments = lambda: plain()[: 1 if server.is_redis else 2] + [path] + plain()[1 if server.is_redis else 2 :]
    return server


def test_file_include_quotes_and_override(tmp_path):
    (tmp_path / "more.conf").write_text('timeout 11\nslowlog-max-len 5\n')
    path = _file(tmp_path, f"""
# a comment
include {tmp_path}/more.conf
requirepass "p\\x61ss word"
slowlog-max-len 6
maxmemory 10mb
""")
    with _server_with(path, ("maxmemory", "20mb")) as server, server.connect() as connection:
        assert connection.command("AUTH", "pass word") == b"+OK\r\n"
        assert connection.ask("CONFIG", "GET", "timeout") == [b"timeout", b"11"]
        assert connection.ask("CONFIG", "GET", "slowlog-max-len") == [b"slowlog-max-len", b"6"]
        assert connection.ask("CONFIG", "GET", "maxmemory") == [b"maxmemory", b"20971520"]


def test_rewrite_keeps_comments_and_survives_a_restart(tmp_path):
    path = _file(tmp_path, "# keep me\ntimeout 11\n")
    with _server_with(path) as server, server.connect() as connection:
        assert connection.command("CONFIG", "SET", "timeout", "12", "slowlog-max-len", "77") == b"+OK\r\n"
        assert connection.command("CONFIG", "REWRITE") == b"+OK\r\n"
    text = open(path).read()
    assert "# keep me" in text and "timeout 12" in text and "slowlog-max-len 77" in text
    with _server_with(path) as server, server.connect() as connection:
        assert connection.ask("CONFIG", "GET", "slowlog-max-len") == [b"slowlog-max-len", b"77"]


def test_rewrite_keeps_pinning_that_was_asked_for(tmp_path):
    _ours_only()
    path = _file(tmp_path, "timeout 11\n")
    server = _server_with(path)
    line = server.arguments()
    server.arguments = lambda: [*line, "--cpu-pinning", "yes"]
    with server, server.connect() as connection:
        assert connection.command("CONFIG", "REWRITE") == b"+OK\r\n"
    assert "cpu-pinning yes" in open(path).read()


BAD_LINES = {
    "unknown directive": ("nosuch-directive 1", "nosuch-directive"),
    "bad number": ("timeout abc", "timeout"),
    "bad memory": ("maxmemory 10zz", "maxmemory"),
    "bad choice": ("maxmemory-policy whatever", "maxmemory-policy"),
    "missing value": ("timeout", "timeout"),
    "unbalanced quotes": ('requirepass "abc', "requirepass"),
    "missing include": ("include /no/such/file.conf", "/no/such/file.conf"),
}


@pytest.mark.parametrize("kind", BAD_LINES)
def test_a_bad_line_is_named(tmp_path, kind):
    line, word = BAD_LINES[kind]
    path = _file(tmp_path, f"# one\n\n{line}\n")
    code, said = _node(path, "--port", str(free_port()))
    assert code == 1, said
    assert word in said
    if not settings.is_redis(settings.CORONET):
        assert "redis.conf" in said and "3" in said, f"file and line number: {said}"
        assert len(said.strip().splitlines()) == 1, f"one clear line: {said}"


@pytest.mark.parametrize("arguments", [["--nosuch", "1"], ["--timeout", "abc"], ["/no/such/file.conf"]], ids=str)
def test_a_bad_command_line(arguments):
    code, said = _node("--port", str(free_port()), *arguments) if arguments[0].startswith("--") else _node(*arguments)
    assert code == 1 and said.strip()


def test_port_in_use():
    with socket.socket() as taken:
        port = free_port()
        taken.bind(("127.0.0.1", port))
        taken.listen()
        code, said = _node("--port", str(port), "--bind", "127.0.0.1")
    assert code == 1, said
    assert str(port) in said


@pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="redis-server names neither")
@pytest.mark.parametrize("log", [None, "node.log"])
def test_a_port_in_use_is_one_line_with_its_place(tmp_path, log):
    """Also on the terminal, where the log is a file."""
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        port = taken.getsockname()[1]
        lines = ["# one", f"port {port}", "bind 127.0.0.1", f"dir {tmp_path}"] + ([f"logfile {log}"] if log else [])
        code, said = _node(_file(tmp_path, "\n".join(lines) + "\n"))
    assert code == 1
    complaint = f"redis.conf:2: port: cannot listen on 127.0.0.1:{port}: Address already in use"
    assert len(said.strip().splitlines()) == 1 and complaint in said, said
    assert log is None or complaint in (tmp_path / log).read_text()


@pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="redis-server names neither")
@pytest.mark.parametrize("directive", ["dir /nowhere/at/all", "logfile /nowhere/at/all/log"])
def test_a_path_that_is_not_there_has_its_place(tmp_path, directive):
    code, said = _node(_file(tmp_path, f"# one\n{directive}\n"), "--port", str(free_port()))
    assert code == 1 and f"redis.conf:2: {directive.split()[0]}: " in said, said


@pytest.mark.parametrize("line", ["cpus 0,8191", "core-port-base PORT"])
def test_a_line_of_our_own_that_cannot_be_followed_is_named(tmp_path, line):
    _ours_only()
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        line = line.replace("PORT", str(taken.getsockname()[1]))
        path = _file(tmp_path, f"core-ports yes\n{line}\nport {free_port()}\nbind 127.0.0.1\n")
        code, said = _node(path)
    assert code == 1 and len(said.strip().splitlines()) == 1, said
    assert f"redis.conf:2: {line.split()[0]}: " in said


def test_no_core_port_behind_the_last_port():
    _ours_only()
    code, said = _node("--port", "65535", "--core-ports", "yes")
    assert code == 1 and "set core-port-base" in said, said


def test_port_in_use_by_ipv6_alone():
    """Clients that prefer it would come to the other program."""
    with socket.socket(socket.AF_INET6) as other:
        other.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        other.bind(("::", 0))
        other.listen()
        code, said = _node("--port", str(other.getsockname()[1]))
        assert code == 1 and "Address already in use" in said


def test_two_nodes_do_not_share_a_port(start):
    """SO_REUSEPORT between our own cores must not let a second node in: it would take half the connections."""
    first = start()
    code, said = _node("--port", str(first.port))
    assert code == 1 and str(first.port) in said


def _ours_only():
    if settings.is_redis(settings.CORONET):
        pytest.skip("an option of Coronet's own")


def test_known_directives_that_do_not_apply(start):
    _ours_only()
    server = start([("io-threads", "4"), ("activedefrag", "no"), ("hz", "10")])
    assert server.is_alive()


def test_files_of_later_servers(tmp_path):
    """Lines that Redis 7.2 to 8.8 and Valkey 9.1 have in their standard files, or write themselves."""
    file = tmp_path / "redis.conf"
    file.write_text("""
locale-collate ""
set-max-listpack-entries 128
set-max-listpack-value 64
array-slice-size 4096
server-cpulist 0-1
primaryauth secret
commandlog-execution-slower-than 77
user default on nopass sanitize-payload ~* &* alldbs +@all
""")
    found = subprocess.run([settings.CORONET, "node", str(file), "--check-config"], capture_output=True, text=True)
    assert found.returncode == 0, found.stderr
    with Server(directives={"include": file}) as node, node.connect() as client:
        assert client.ask("CONFIG", "GET", "slowlog-log-slower-than") == [b"slowlog-log-slower-than", b"77"]


def test_check_config(tmp_path):
    _ours_only()
    code, said = _node(_file(tmp_path, "timeout 5\n"), "--check-config")
    assert code == 0, said
    code, said = _node(_file(tmp_path, "timeout abc\n"), "--check-config")
    assert code == 1 and "timeout" in said


@pytest.mark.parametrize("call", ["io_uring_setup", "io_uring_enter", "sched_setaffinity"])
def test_a_system_call_that_is_forbidden_is_named(call):
    """By a filter as containers have them."""
    _ours_only()
    backend = "auto" if call == "sched_setaffinity" else "io_uring"
    code, said = _run_without(call, "node", "--port", str(free_port()), "--io-backend", backend, "--cpu-pinning", "yes")
    cause, remedy = ("CPU", "cpu-pinning no") if call == "sched_setaffinity" else ("io_uring", "seccomp")
    assert code == 1 and cause in said and remedy in said, said


def test_cores_that_may_not_run_first_say_what_they_need():
    _ours_only()
    code, said = _run_without("sched_setscheduler", "node", "--port", str(free_port()), "--core-realtime", "yes")
    assert code == 1 and "core-realtime yes" in said and "CAP_SYS_NICE" in said, said


def test_check_config_looks_at_this_machine(tmp_path):
    _ours_only()
    code, said = _node(_file(tmp_path, "cpus 0,8191\n"), "--check-config")
    assert code == 1 and "on this machine: " in said and "redis.conf:1: cpus: " in said


def test_help_and_version():
    _ours_only()
    for word in ("--help", "-h"):
        code, said = _node(word)
        assert code == 0 and "maxmemory" in said
    for arguments in (["--version"], ["node", "--version"], ["node", "-v"]):
        code, said = _run(*arguments)
        assert code == 0 and said.startswith("coronet ")


def test_json_log(start):
    _ours_only()
    server = start([("log-format", "json")])
    server.stop()
    lines = server.whole_log().splitlines()
    assert lines and all(line.startswith("{") for line in lines), lines[:3]


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_signal_ends_with_zero(start, number):
    server = start()
    os.kill(server.process.pid, number)
    assert server.process.wait(RUN_SECONDS) == 0
    server.process = None


def test_many_addresses(start, cores):
    """As many as redis-server takes."""
    addresses = [f"127.0.0.{number}" for number in range(1, 17)]
    server = start({"bind": " ".join(addresses)}, cores=cores)
    for address in addresses:
        with Connection((address, server.port)) as connection:
            assert connection.command("PING") == b"+PONG\r\n"


def test_a_relative_folder_is_remembered_whole(start):
    server = start({"enable-protected-configs": "yes"}, cores=1)
    (server.directory / "sub").mkdir()
    with server.connect() as connection:
        assert connection.command("CONFIG", "SET", "dir", "sub") == b"+OK\r\n"
        assert connection.ask("CONFIG", "GET", "dir")[1] == bytes(server.directory / "sub")


def test_values_are_never_longer_than_a_file_can_hold(start):
    server = start({"proto-max-bulk-len": "8gb"}, cores=1)
    with server.connect() as connection:
        assert b"maximum allowed size" in connection.command("SETRANGE", "k", 600_000_000, "x")
        assert b"maximum allowed size" in connection.command("SETRANGE", "k", 6_000_000_000, "x")


def test_a_log_that_cannot_begin_is_an_error(tmp_path):
    """Nothing may be acknowledged that somebody believes to be in a log."""
    (tmp_path / "appendonlydir").write_text("a file where the folder should be")
    with Server(directives=[("dir", tmp_path)]) as server, server.connect() as connection:
        reply = connection.command("CONFIG", "SET", "appendonly", "yes")
        assert reply.startswith(b"-ERR CONFIG SET failed (possibly related to argument 'appendonly') - Unable to turn on AOF")
        assert connection.ask("CONFIG", "GET", "appendonly") == [b"appendonly", b"no"]
        assert connection.command("SET", "a", "1") == b"+OK\r\n"
        (tmp_path / "appendonlydir").unlink()
        assert connection.command("CONFIG", "SET", "appendonly", "yes") == b"+OK\r\n"


def test_where_the_system_allows_fewer_files_there_are_fewer_clients(tmp_path):
    port = free_port()
    process = subprocess.Popen(
        ["prlimit", "--nofile=200:200", settings.CORONET, "node", "--port", str(port), "--cpus", "0", "--save", ""],
        cwd=tmp_path, stdout=subprocess.PIPE, text=True)
    try:
        while "listening on" not in process.stdout.readline():
            assert process.poll() is None
        with Connection(("127.0.0.1", port)) as connection:
            most = int(connection.ask("CONFIG", "GET", "maxclients")[1])
            assert 50 < most < 200
            others = [Connection(("127.0.0.1", port)) for _ in range(most + 20)]
            assert b"max number of clients reached" in others[-1].read_many(1)[0]
            assert connection.command("BGSAVE").startswith(b"+Background saving started")
            assert connection.command("SET", "a", "1") == b"+OK\r\n"
            for other in others:
                other.close()
    finally:
        process.kill()
        process.wait()


@pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="redis-server words its lines otherwise")
def test_log_levels(start):
    """Who comes and goes is for those who ask; what a core has, every five seconds, for those who ask for everything."""
    servers = {level: start({"loglevel": level}, cores=1) for level in ("notice", "verbose", "debug")}
    for server in servers.values():
        server.connect().close()
    servers["debug"].wait_for_log(" bytes in use")
    time.sleep(1)  # the rounds of the three, one a second, do not begin together: by now each would have said it
    for server in servers.values():
        server.stop()
    lines = ["client closed", " bytes in use"]
    said = {level: [line in server.whole_log() for line in lines] for level, server in servers.items()}
    assert said == {"notice": [False, False], "verbose": [True, False], "debug": [True, True]}
