"""What it costs to copy a whole node under writes: time, CPU time and peak memory."""

import contextlib
import os
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from ..servers import Contender
from .rig import REPLICA_CPU, SLOTS, ask, form_cluster, node, wait_for

# Importing `servers` puts `support` on the path.
from support.resp import ConnectionClosed

VALUE_BYTES = 1000
TIMEOUT_SECONDS = 900


@dataclass
class Copy:
    """The figures of one copy. The lists have the sender first."""

    name: str
    seconds: float
    cpu_seconds: list[float]
    data_bytes: int
    peak_bytes: list[int]
    attempts: int = 1

    @property
    def meets_target(self) -> bool:
        return self.attempts == 1 and max(self.peak_bytes) <= 1.05 * self.data_bytes + 128e6


def measure(binary: str, bench: str, size: int, rate: int) -> Iterator[Copy]:
    """One cluster primary is filled once, and copied in each way."""
    def member(cpu: int) -> Contender:
        return node(binary, [cpu], cluster_enabled="yes", rdbcompression="no", repl_diskless_sync_delay=0, cluster_node_timeout=600_000)

    with member(0) as source, member(REPLICA_CPU) as target, contextlib.ExitStack() as until_synced:
        replica = until_synced.enter_context(member(REPLICA_CPU))
        form_cluster([source], [replica, target])
        load = [bench, "bench", "--quiet", "--port", str(source.port), "--cpus", str(REPLICA_CPU), "--mix", "set=1", "--warmup", "0"]
        load += ["--keys", str(size // VALUE_BYTES), "--value-size", str(VALUE_BYTES), "--connections", "4", "--pipeline", "16"]
        subprocess.run([*load, "--populate", "--requests", "64"], check=True, timeout=TIMEOUT_SECONDS)
        writes = [*load, "--rate", str(rate), "--duration", str(TIMEOUT_SECONDS)]
        yield _restart(source)
        with _running(writes):
            yield _timed("backup", [source], lambda: _download(source))
            before = int(source.info("stats")["sync_full"])
            copy = _timed("full sync", [source, replica], lambda: _replicate(source, replica))
            copy.attempts = int(source.info("stats")["sync_full"]) - before
            yield copy
        until_synced.close()
        with _running([*writes, "--cluster"]):
            yield _timed("slot move", [source, target], lambda: _move(source, target))


@contextlib.contextmanager
def _running(words: list[str]) -> Iterator[None]:
    with subprocess.Popen(words) as process:
        try:
            yield
            if process.poll() is not None:
                raise RuntimeError("the writes ended before the copy")
        finally:
            process.kill()


def _cpu_seconds(server: Contender) -> float:
    """With that of the child processes that have ended."""
    return sum(map(int, server.proc("stat").rsplit(")", 1)[1].split()[11:15])) / os.sysconf("SC_CLK_TCK")


def _timed(name: str, servers: Sequence[Contender], work: Callable[[], object]) -> Copy:
    data_bytes, before = servers[0].rss(), [_cpu_seconds(server) for server in servers]
    for server in servers:
        server.forget_peak()
    began = time.monotonic()
    work()
    seconds = time.monotonic() - began
    cpu = [_cpu_seconds(server) - used for server, used in zip(servers, before, strict=True)]
    return Copy(name, seconds, cpu, data_bytes, [server.peak_rss() for server in servers])


def _restart(server: Contender) -> Copy:
    """A save, a stop and a load. No writes are taken meanwhile."""
    def save() -> None:
        with server.connect(timeout=TIMEOUT_SECONDS) as connection:
            if (reply := connection.ask("SAVE")) != b"OK":
                raise RuntimeError(f"SAVE: {reply}")

    copy = _timed("restart", [server], save)
    began = time.monotonic()
    server.kill()
    server.start(wait=False)

    def is_serving() -> bool:
        with contextlib.suppress(OSError, RuntimeError, ConnectionClosed):
            return "cluster_state:ok" in ask(server, "CLUSTER", "INFO") and server.info("persistence")["loading"] == "0"
        return False

    wait_for(is_serving, "the node did not come back", TIMEOUT_SECONDS)
    copy.seconds += time.monotonic() - began
    copy.cpu_seconds[0] += _cpu_seconds(server)
    copy.peak_bytes[0] = max(copy.peak_bytes[0], server.peak_rss())
    return copy


def _download(server: Contender) -> None:
    """Reads a snapshot as a backup does, up to its end mark, and keeps nothing."""
    with server.connect(timeout=TIMEOUT_SECONDS) as connection:
        connection.ask("REPLCONF", "capa", "eof", "rdb-only", 1)
        connection.send(b"SYNC\r\n")
        head = tail = b""
        while len(head) < 47 + 40 or tail != head[5:45]:
            if not (part := connection.socket.recv(1 << 20)):
                raise RuntimeError("the snapshot ended early")
            head, tail = (head + part[:4096]).lstrip(b"\n")[:4096], (tail + part[-40:])[-40:]


def _replicate(primary: Contender, replica: Contender) -> None:
    """Until the replica is less than a megabyte behind."""
    def is_current() -> bool:
        written, own = int(primary.info("replication")["master_repl_offset"]), replica.info("replication")
        return own.get("master_link_status") == "up" and written - int(own["slave_repl_offset"]) < 1e6

    ask(replica, "CLUSTER", "REPLICATE", ask(primary, "CLUSTER", "MYID"))
    wait_for(is_current, "the full sync did not finish", TIMEOUT_SECONDS)


def _move(source: Contender, target: Contender) -> None:
    if source.is_redis:
        ask(target, "CLUSTER", "MIGRATION", "IMPORT", 0, SLOTS - 2)
    else:
        ask(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, SLOTS - 2, "NODE", ask(target, "CLUSTER", "MYID"))

    def has_slots() -> bool:
        return any("myself" in line and f" 0-{SLOTS - 2}" in line for line in ask(target, "CLUSTER", "NODES").splitlines())

    wait_for(has_slots, "the slots did not move", TIMEOUT_SECONDS)
