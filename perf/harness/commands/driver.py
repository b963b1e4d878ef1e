"""One load on one server. In a round, every connection sends its pipeline and reads the replies."""

import contextlib
import ctypes
import functools
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from subprocess import run
from typing import Any

from ..servers import ROOT, Connection, Contender
from . import loads, requests
from .requests import CONNECTIONS_MAX, REFILL, Batch, Requests, batch

# A sample may cost so many times its CPU time in restoring.
RESTORING_MAX = 2
SETTLE_SECONDS_MAX = 0.2


class LoadFailed(RuntimeError):
    """An error reply, or a load that did not do its work."""


class _Link(ctypes.Structure):
    _fields_ = [("descriptor", ctypes.c_long), ("requests", ctypes.c_char_p), ("length", ctypes.c_long), ("replies", ctypes.c_long)]


class _Outcome(ctypes.Structure):
    _fields_ = [("values", ctypes.c_long), ("empties", ctypes.c_long), ("error", ctypes.c_char * 200)]


@functools.cache
def _exchange() -> Any:
    with tempfile.TemporaryDirectory(prefix="coronet-perf-") as folder:
        run(["cc", "-O2", "-Wall", "-shared", "-fPIC", "-o", f"{folder}/exchange.so", ROOT / "perf/native/exchange.c"], check=True)
        function = ctypes.CDLL(f"{folder}/exchange.so").exchange
    function.restype = ctypes.c_bool
    return function


class Round:
    """Batches on their connections, ready to be sent any number of times."""

    def __init__(self, batches: Sequence[tuple[Connection, Batch]]) -> None:
        self._links = (_Link * len(batches))(*(_Link(to.socket.fileno(), it.requests, len(it.requests), it.replies) for to, it in batches))

    def send(self) -> _Outcome:
        outcome = _Outcome()
        if not _exchange()(self._links, ctypes.c_long(len(self._links)), ctypes.byref(outcome)):
            raise LoadFailed(outcome.error.decode(errors="replace"))
        return outcome


class Clock:
    """The CPU time of all threads of a server."""

    def __init__(self, server: Contender) -> None:
        assert server.process
        self._id: int = ~server.process.pid << 3 | 2  # as clock_getcpuclockid(3) makes it
        self._states: list[Path] = list(Path(f"/proc/{server.process.pid}/task").glob("*/stat"))

    def seconds(self) -> float:
        """Waits until the threads sleep: the kernel adds a running thread's time only at the next tick."""
        deadline = time.monotonic() + SETTLE_SECONDS_MAX
        for state in self._states:
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                while b") R " in state.read_bytes() and time.monotonic() < deadline:
                    time.sleep(0.00005)
        return time.clock_gettime(self._id)


class Driver:
    """The connections to one server, and the load that is ready on it."""

    def __init__(self, server: Contender, greeting: str = "") -> None:
        """`greeting` is the first command of each connection that sends the load."""
        self.server = server
        self._greeting: str = greeting
        self._clock = Clock(server)
        self._originals: set[str] = set()
        self._pool: list[Connection] = []
        self._subscribers: list[Connection] = []
        self.reconnect()
        self.commands = loads.table(self._control.ask("COMMAND"))
        self._send(self._control, batch([["FUNCTION", "LOAD", loads.LIBRARY]]))

    def reconnect(self) -> None:
        """After a failure, replies may be left on the connections."""
        self.close()
        self._is_tracking: bool = False
        self._pool = [self.server.connect() for _ in range(2 * CONNECTIONS_MAX + 2)]
        self._control, self._copier = self._pool[-2:]
        self._copier.ask("SELECT", requests.ORIGINALS)
        if self._greeting:
            Round([(connection, batch([self._greeting.split()])) for connection in self._pool[:-2]]).send()

    def close(self) -> None:
        for connection in self._pool + self._subscribers:
            connection.close()

    def supports(self, load: requests.Load) -> bool:
        if self.server.is_coronet or load.for_peers:
            return True
        return self.server.name != load.without and all(
            requests.command_names(one) & set(self.commands) for one in load.template.split(";")
        )

    def prepare(self, made: Requests) -> float:
        """Makes the load ready on one connection. Returns the CPU time of a round, with restoring."""
        self._made, self._connections = made, 0
        self._reset()
        self.widen(1)
        began = self._clock.seconds()
        self._round.send()
        self._restoring.send()
        return self._clock.seconds() - began

    def sample(self, seconds: float) -> dict[str, float]:
        """Rounds until they have taken so much CPU time."""
        load, used, rounds, step = self._made.load, 0.0, 0, 1
        began = now = self._clock.seconds()
        while used < seconds * 0.8 and now - began < seconds * RESTORING_MAX:
            for _ in range(step):
                last = self._round.send()
            used += (after := self._clock.seconds()) - now
            now, rounds = after, rounds + step
            if load.restore:
                self._restoring.send()
                now = self._clock.seconds()
            else:
                step = max(1, min(100, round((seconds - used) / max(used, 1e-6) * rounds)))
            if last.empties / last.values - self._first.empties / self._first.values > 0.5:
                raise LoadFailed("the replies have become empty: the load needs a restoring step")
        operations = self._connections * load.pipeline
        return {"cpuMicrosPerOperation": used * 1e6 / rounds / operations, "valuesPerOperation": last.values / operations}

    def _reset(self) -> None:
        made, load = self._made, self._made.load
        if self._is_tracking:
            self.reconnect()
        self._is_tracking = bool(load.tracking)
        for connection in self._subscribers:
            connection.close()
        self._subscribers = [self.server.connect() for _ in range(made.size // 10 if load.subscribe or load.listening else 0)]
        if load.listening:
            Round([(each, requests.tracking(load.listening, each.ask("CLIENT", "ID"))) for each in self._subscribers]).send()
        if load.subscribe:
            Round([(connection, made.subscription()) for connection in self._subscribers]).send()
        commands = [["FLUSHDB", "SYNC"]]
        if load.script:
            commands.append(["SCRIPT", "LOAD", load.script])
        if load.data == "keyspace":
            commands += [["SET", f"member:{number:05}", "1"] for number in range(made.size)]
        self._send(self._control, batch(commands))
        for role in made.roles:
            self._original(role)
        self._payload = self._copier.ask("DUMP", self._original("key")).decode("latin-1") if "{payload}" in load.template else ""

    def _original(self, role: str) -> str:
        name, commands = requests.original(self._made.load.data, self._made.size, role)
        if name not in self._originals:
            self._send(self._copier, commands)
            self._originals.add(name)
        return name

    def widen(self, count: int) -> None:
        """Makes the load ready on so many connections, and warms up."""
        if count == self._connections:
            return
        made, load = self._made, self._made.load
        added, self._connections = range(self._connections, count), count
        self._send(self._copier, made.copies(added))
        if load.tracking:
            Round([(self._pool[index], requests.tracking(load.tracking)) for index in added]).send()
        Round([(self._pool[index], made.of(load.prepare, index)) for index in added]).send()

        def each(template: str, offset: int = 0) -> list[tuple[Connection, Batch]]:
            return [(self._pool[offset + index], made.of(template, index, self._payload)) for index in range(count) if template]

        template = load.template if self.server.is_coronet else load.for_peers or load.template
        messages = [(connection, Batch(replies=count * load.pipeline if load.subscribe else 0)) for connection in self._subscribers]
        self._round = Round(each(load.consumer, CONNECTIONS_MAX) + each(template) + messages)
        self._restoring = Round([(self._copier, made.copies(range(count)))] if load.restore == REFILL else each(load.restore))
        self._first = self._round.send()
        self._restoring.send()

    @staticmethod
    def _send(connection: Connection, commands: Batch) -> None:
        Round([(connection, commands)]).send()
