"""The machine that runs the servers: this one, or another behind a remote shell such as ssh."""

import contextlib
import glob
import os
import select
import shlex
import signal
import subprocess
import threading
import uuid
from collections.abc import Sequence
from pathlib import Path
from typing import IO

REPLY_SECONDS = 60
TCP_LISTEN = "0A"

# Runs a server in a temporary directory. Prints its process id, sends it each signal named on standard input, and ends with its status.
# When the input ends, as it does if the harness dies or the link breaks, the server is killed.
SUPERVISOR = """{{
trap '' INT HUP PIPE
directory=$(mktemp -d) && cd "$directory" || exit 1
exec 3<&0
{command} </dev/null >&2 3<&- &
server=$!
{{ while read -r name; do kill -s "$name" $server; done; kill -s KILL $server; }} <&3 >/dev/null 2>&1 &
watcher=$!
echo " $server started"
wait $server
status=$?
kill $watcher 2>/dev/null
cd / && rm -rf "$directory"
exit $status
}}
"""


class Host:
    """This machine."""

    address = "127.0.0.1"
    is_remote = False

    def cpu_count(self) -> int:
        return os.cpu_count() or 1

    def paths(self, pattern: str) -> list[str]:
        return sorted(glob.glob(pattern))

    def read(self, pattern: str) -> str:
        """The text of the files that match, joined. Unreadable ones are skipped: a thread may end while it is listed."""
        texts = []
        for path in self.paths(pattern):
            with contextlib.suppress(OSError):
                texts.append(Path(path).read_text())
        return "".join(texts)

    def exists(self, path: str) -> bool:
        return os.path.exists(path)

    def output(self, *command: str) -> str:
        """What a command prints. Raises if it fails."""
        return subprocess.check_output(command, stdin=subprocess.DEVNULL, text=True, timeout=REPLY_SECONDS)


LOCAL = Host()


class RemoteHost(Host):
    """Another Linux machine. `shell` followed by `sh` must start a shell there that reads our standard input.

    One such shell stays open, so that reading a counter costs a round trip and no login."""

    is_remote = True

    def __init__(self, address: str, shell: Sequence[str]):
        self.address = address
        self.shell = [*shell, "sh"]
        self._lock = threading.Lock()
        self._mark = uuid.uuid4().hex
        self._session = subprocess.Popen(self.shell, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        self._run("true")  # skips what a login script prints
        self._cpu_count = int(self.output("getconf", "_NPROCESSORS_ONLN"))

    def close(self) -> None:
        with self._session:
            self._session.terminate()

    def cpu_count(self) -> int:
        return self._cpu_count

    def paths(self, pattern: str) -> list[str]:
        return self._run(f"ls -d {pattern} 2>/dev/null")[0].splitlines()

    def read(self, pattern: str) -> str:
        return self._run(f"cat {pattern} 2>/dev/null")[0]

    def exists(self, path: str) -> bool:
        return self._run(shlex.join(["test", "-e", path]))[1] == 0

    def output(self, *command: str) -> str:
        text, status = self._run(shlex.join(command))
        if status:
            raise RuntimeError(f"{shlex.join(command)} ended with {status} on {self.address}")
        return text

    def listening_ports(self) -> set[int]:
        rows = (line.split() for line in self.read("/proc/net/tcp*").splitlines())
        return {int(row[1].rpartition(":")[2], 16) for row in rows if row[3] == TCP_LISTEN}

    def _run(self, script: str) -> tuple[str, int]:
        with self._lock:
            _write(self._session, f"{script} </dev/null; printf '\\n%d {self._mark}\\n' $?\n")
            text, _, status = _read_until(self._session, f" {self._mark}\n", self.shell).rpartition("\n")
        return text, int(status)


class RemoteProcess:
    """A server on a remote host, with as much of `subprocess.Popen` as `Server` uses. `pid` is its id there."""

    def __init__(self, host: RemoteHost, command: Sequence[str], log: IO[bytes]):
        self._session = subprocess.Popen(host.shell, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, bufsize=0)
        self.poll, self.wait = self._session.poll, self._session.wait
        _write(self._session, SUPERVISOR.format(command=shlex.join(command)))
        self.pid = int(_read_until(self._session, " started\n", host.shell).split()[-1])

    @property
    def returncode(self) -> int | None:
        return self._session.returncode

    def send_signal(self, number: int) -> None:
        _write(self._session, signal.Signals(number).name.removeprefix("SIG") + "\n")

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)


def _write(session: subprocess.Popen[bytes], text: str) -> None:
    """A shell that has ended is noticed by whoever reads from it or waits for it next."""
    assert session.stdin
    with contextlib.suppress(BrokenPipeError):
        session.stdin.write(text.encode())


def _read_until(session: subprocess.Popen[bytes], ending: str, shell: Sequence[str]) -> str:
    """What the shell prints before `ending`."""
    assert session.stdout
    text = b""
    while not text.endswith(ending.encode()):
        if not select.select([session.stdout], [], [], REPLY_SECONDS)[0]:
            session.kill()
            raise RuntimeError(f"the remote shell did not answer in {REPLY_SECONDS} s: {shlex.join(shell)}")
        if not (part := session.stdout.read(1 << 16)):
            raise RuntimeError(f"the remote shell ended with {session.wait(REPLY_SECONDS)}: {shlex.join(shell)}")
        text += part
    return text.decode(errors="replace").removesuffix(ending)
