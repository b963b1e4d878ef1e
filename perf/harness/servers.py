"""The contenders, each pinned to its cores, as processes that can be filled, read and stopped."""

import copy
import os
import re
import shlex
import shutil
import socket
import sys
from pathlib import Path

from . import hosts, lineup

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "Tests" / "EndToEnd"))

from support import counter, settings  # noqa: E402
from support.resp import Connection, encode  # noqa: E402
from support.server import Server, ServerFailed, free_port, raise_file_limit  # noqa: E402

RELEASE = ROOT / ".build" / "release"
BUILDS = "tuning/build && tuning/build -c release --product floor"
# For servers that need a limit: room for everything that the scenarios store.
ROOMY_MEGABYTES = 12_000
# Where each program comes from when it is not there.
REMEDIES = {
    "coronet": BUILDS, "floor": BUILDS,
    "baseline": "--baseline PATH", "redis": "tuning/setup peers", "valkey": "tuning/setup peers",
    "memcached": "tuning/setup perf (Debian's memcached)",
}


class Contender(Server):
    """A server that speaks RESP, on the first `cores` cores. `name` is one of `lineup.NAMES`.

    A peer with I/O threads has one thread a core, and two cores at least."""

    protocol = "resp2"

    def __init__(self, name: str, binary: str, cores: int = 1, directives=(), value_size: int = 64, environment=None, host=hosts.LOCAL):
        self.name = name
        self.host, self.greeting_host = host, host.address
        self.is_coronet = lineup.role(name) == "coronet"
        directives = list(directives)
        if lineup.has_io_threads(name):
            cores = max(2, cores)
            # Redis before 8 needs to be told that its threads read too; the others accept it.
            directives += [("io-threads", cores), ("io-threads-do-reads", "yes")]
        self.cpus = list(range(cores))
        if self.is_coronet:
            directives.append(("cpus", ",".join(str(cpu) for cpu in self.cpus)))
        if host.is_remote:
            directives += [("bind", host.address), ("protected-mode", "no"), ("enable-debug-command", "no"), ("dir", ".")]
        # A run of ports: with core-ports each core takes one after the main port.
        super().__init__(binary=str(binary), cores=cores, directives=directives, port=self._free_port(cores + 1), environment=environment)
        self.is_redis |= lineup.role(name) == "redis"
        self.value_size = value_size
        self.filled = None  # what `filling` has stored

    def _free_port(self, run: int) -> int:
        """Never one that a remote program listens on: the load would go to that program."""
        taken = self.host.listening_ports() if self.host.is_remote else set()
        for _ in range(len(taken) + 1):
            port = free_port(run=run)
            if taken.isdisjoint(range(port, port + run)):
                return port
        raise ServerFailed(f"no free port in {settings.PORTS} on {self.host.address}: set CORONET_TEST_PORTS to another range")

    def serve(self, directive: str) -> int:
        """Gives a directive such as `metrics-port` a free port from the next start on, and returns that."""
        port = self._free_port(1)
        self.directives = [pair for pair in self.directives if pair[0] != directive] + [(directive, port)]
        return port

    @property
    def address(self):
        return (self.host.address, self.port)

    def on_port(self, port: int, protocol: str = "resp2") -> "Contender":
        """The same running process, as a load sees it on another of its ports."""
        seen = copy.copy(self)
        seen.port, seen.protocol = port, protocol
        return seen

    @property
    def megabytes(self) -> int:
        """The memory limit for servers that take no directives. A scenario with such a server gives `maxmemory` in `mb`."""
        return int(str(dict(self.directives).get("maxmemory", 0)).removesuffix("mb")) or ROOMY_MEGABYTES

    def start(self, wait: bool = True):
        self.filled = None
        if not self.host.is_remote:
            return super().start(wait)
        with open(self.log, "ab") as log:
            self.process = hosts.RemoteProcess(self.host, self.arguments(), log)
        if wait:
            self._wait_until_it_answers()
        return self

    def proc(self, pattern: str) -> str:
        """The text of the process's files in its host's /proc."""
        return self.host.read(f"/proc/{self.process.pid}/{pattern}")

    def cpu_seconds(self) -> float:
        return sum(int(line.split()[0]) for line in self.proc("task/*/schedstat").splitlines()) / 1e9

    def _status(self, field: str) -> int:
        match = re.search(rf"^{field}:\s+(\d+)", self.proc("status"), re.MULTILINE)
        return int(match[1]) * 1024 if match else 0

    def arguments(self) -> list:
        return self._pinned() + (self._floor() if self.name == "floor" else super().arguments())

    def _pinned(self) -> list:
        return ["taskset", "-c", ",".join(str(cpu) for cpu in self.cpus)]

    def _floor(self) -> list:
        return [self.binary, "--port", str(self.port), "--value", str(self.value_size)]

    def used_memory(self) -> int:
        """Bytes that the server itself says it uses for data, or 0 where it does not say."""
        return 0 if self.name == "floor" else int(self.info("memory")["used_memory"])

    def key_count(self) -> int:
        with self.connect() as connection:
            return int(connection.ask("DBSIZE"))

    def turns(self) -> int:
        """Turns of the event loops so far, where the server counts them."""
        return int(self.info("everything").get("ring_turns", 0)) if self.is_coronet else 0

    def hops(self) -> int:
        """Commands that went to another core so far."""
        return int(self.info("everything").get("hops", 0)) if self.is_coronet else 0

    def store_request(self, key: bytes, value: bytes, expires_at: int) -> bytes:
        """One request that stores, due at a Unix time if that is not 0."""
        return encode(b"SET", key, value, b"EXAT", expires_at) if expires_at else encode(b"SET", key, value)

    # What ends a run of stores, and the answer that says they are all done.
    fence = (encode("ECHO", "stored"), b"$6\r\nstored\r\n")


class Memcached(Contender):
    """Debian's memcached, one thread a core."""

    protocol = "memcached"
    greeting = b"version\r\n"
    fence = (b"mn\r\n", b"MN\r\n")

    def arguments(self) -> list:
        return [*self._pinned(), self.binary, "-l", self.host.address, "-p", str(self.port), "-U", "0", "-u", "root",
                "-t", str(len(self.cpus)), "-m", str(self.megabytes), "-c", "16384", "-I", "4m"]

    def statistics(self) -> dict:
        with socket.create_connection(self.address, 10) as connection:
            connection.sendall(b"stats\r\n")
            text = b""
            while not text.endswith(b"END\r\n"):
                part = connection.recv(1 << 16)
                if not part:
                    raise ConnectionError("memcached closed the connection before the end of its stats")
                text += part
        return dict(line.split(" ", 2)[1:] for line in text.decode().split("\r\n") if line.startswith("STAT "))

    def used_memory(self) -> int:
        return int(self.statistics()["bytes"])

    def key_count(self) -> int:
        return int(self.statistics()["curr_items"])

    def store_request(self, key: bytes, value: bytes, expires_at: int) -> bytes:
        return b"set %b 0 %d %d noreply\r\n%b\r\n" % (key, expires_at, len(value), value)


class Other(Contender):
    """Any RESP server with GET, SET, SETEX, ECHO and DBSIZE. Its command line has {port}, and may have {cores} and {megabytes}."""

    def __init__(self, name: str, line: str, **options: object) -> None:
        binary, *self.words = shlex.split(line)
        super().__init__(name, binary, **options)

    def arguments(self) -> list[str]:
        fields = {"port": self.port, "cores": self.cores, "megabytes": self.megabytes}
        return [*self._pinned(), self.binary, *(word.format_map(fields) for word in self.words)]

    def used_memory(self) -> int:
        return 0


class Proxy(Contender):
    """`coronet proxy` in front of the cluster of `node`."""

    def __init__(self, binary: str, node: Contender, *flags: str) -> None:
        super().__init__("coronet", binary)
        self.flags = ["--cluster", f"127.0.0.1:{node.port}", *flags]

    def arguments(self) -> list[str]:
        return [self.binary, "proxy", "--port", str(self.port), *self.flags]


def make(name: str, binary: str, **options) -> Contender:
    return {"memcached": Memcached, "other": Other}.get(name, Contender)(name, binary, **options)


def programs(names, coronet=None, floor=None, host=hosts.LOCAL, **given) -> dict:
    """The programs of the servers that exist on `host`, by name; says of the others what to do. `given`: paths of baseline, redis
    and valkey, and the command line of other."""
    places = {
        "coronet": coronet or RELEASE / "coronet", "floor": floor or RELEASE / "floor", "baseline": given.get("baseline"),
        "redis": given.get("redis") or os.environ.get("REDIS_SERVER"), "valkey": given.get("valkey") or settings.VALKEY,
        "memcached": shutil.which("memcached") or "/usr/bin/memcached",
    }
    wanted = dict.fromkeys(lineup.program(name) for name in names if name != "other")
    if "redis" in wanted and not places["redis"]:
        places["redis"] = settings.REDIS8 if host.exists(settings.REDIS8) else settings.REDIS
        if places["redis"] != settings.REDIS8:
            print(f"Redis 8 is not installed, so the system's redis-server stands in; get it by: {REMEDIES['redis']}", file=sys.stderr)
    found = {"other": given["other"]} if given.get("other") else {}
    for name in wanted:
        # Servers run in folders of their own.
        if places[name] and host.exists(path := str(Path(places[name]).absolute())):
            found[name] = path
        elif places[name]:
            print(f"{name} is left out, its program is not there; get it by: {REMEDIES[name]}", file=sys.stderr)
    return {name: found[lineup.program(name)] for name in names if lineup.program(name) in found}


def identity(name: str, binary: str, host=hosts.LOCAL) -> dict:
    """The version and the hash of a program: what a result was measured with, without saying where it lay."""
    if name == "other":
        binary = shlex.split(binary)[0]
    flag = {"coronet": "--version", "redis": "--version", "memcached": "-V"}.get(lineup.role(name))
    version = next(iter(re.findall(r"\d+(?:\.\d+)+", host.output(binary, flag))), "") if flag else ""
    return {"version": version, "sha256": host.output("sha256sum", binary)[:16]}


__all__ = ["Connection", "Contender", "Memcached", "Server", "ServerFailed", "counter", "identity", "make", "programs", "raise_file_limit"]
