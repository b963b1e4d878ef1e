"""Recordings of MONITOR as redis-cli saves them, and `coronet bench --replay` on them."""

import contextlib
import subprocess
from collections.abc import Iterator
from pathlib import Path

from . import digest, settings
from .bench import Result, bench, command_line
from .resp import ErrorReply, words
from .server import Server
from .waiting import wait_for

END = "end-of-the-recording"


@contextlib.contextmanager
def recorded(server: Server, path: Path) -> Iterator[Path]:
    """Records what the server runs during the block. The last line is an ECHO of END."""
    with path.open("wb") as file, subprocess.Popen([settings.REDIS_CLI, "-p", str(server.port), "monitor"], stdout=file) as process:
        try:
            wait_for(lambda: path.read_bytes().startswith(b"OK\n"), "MONITOR does not begin", seconds=60, every=0.005)
            yield path
            ask(server, "ECHO", END)
            wait_for(lambda: path.read_bytes().endswith(f'"{END}"\n'.encode()), "the recording does not end", seconds=60, every=0.005)
        finally:
            process.kill()


def record(server: Server, path: Path, *lines: str | tuple[str, str]) -> Path:
    """Records commands, one after the other. A pair names a client of its own and its command. Command N is on line N + 1."""
    with recorded(server, path), contextlib.ExitStack() as stack:
        clients = {}
        for name, text in (("", line) if isinstance(line, str) else line for line in lines):
            if name not in clients:
                clients[name] = stack.enter_context(server.connect())
            clients[name].command(*words(text))
    return path


def line_of(path: Path, text: str) -> int:
    """The number of the first line that has the text."""
    return next(number for number, line in enumerate(path.read_bytes().split(b"\n"), 1) if text.encode() in line)


def ask(server: Server, *command: object):
    """An error reply fails the test."""
    with server.connect() as connection:
        reply = connection.ask(*command)
    assert not isinstance(reply, ErrorReply), (command, reply)
    return reply


def assert_same_keys(source: Server, *target: Server) -> None:
    """Function libraries are left out, since a shared server keeps those of other tests."""
    digest.assert_same(digest.without_functions(digest.digest(source)), digest.without_functions(digest.digest(*target)))


def endpoint(server: Server) -> str:
    return f"127.0.0.1:{server.port}"


def replay(target: Server, path: Path, *options: object, status: int = 0, speed: object = "max") -> dict:
    """The JSON of a replay that ends with that status."""
    result = bench(target.port, "--replay", path, "--yes", "--speed", speed, *options)
    assert result.code == status, result.errors + str(result.json and (result.json["replay"], result.json["errorSamples"]))
    return result.json


def replay_as_text(target: Server, path: Path | str, *options: object, given: bytes = b"") -> Result:
    """With the report for people. `given` is the standard input."""
    line = [settings.CORONET, "bench", "--port", target.port, "--replay", path, "--yes", "--speed", "max", *options]
    done = subprocess.run(list(map(str, line)), input=given, capture_output=True, timeout=60)
    return Result(done.returncode, done.stdout.decode(), done.stderr.decode())


def piped(target: Server, *options: object, errors: int | None = None) -> subprocess.Popen:
    """A replay of what the test writes to its standard input. It prints JSON."""
    line = command_line(target.port, "--replay", "-", "--yes", "--speed", "max", "--json", "-", *options)
    return subprocess.Popen(line, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors)
