"""Copies of a node's data, and what they cost each side. `perf/copies` prints them."""

import contextlib
import os
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace

from ..load import Generator
from ..scenario import Load
from ..servers import Contender
from .rig import REPLICA_CPU, SLOTS, ask, form_cluster, node, wait_for

# Importing `servers` puts `support` on the path.
from support.resp import ConnectionClosed

VALUE_BYTES = 1000
TIMEOUT_SECONDS = 900


@dataclass
class Copy:
    """The figures of one copy. The lists have the sender first. Memory is resident, without a forked child's."""

    name: str
    seconds: float
    cpu_seconds: list[float]
    bytes_before: list[int]
    peak_bytes: list[int]
    attempts: int = 1


def timed(name: str, servers: Sequence[Contender], work: Callable[[], object]) -> Copy:
    resident, before = [server.rss() for server in servers], [_cpu_seconds(server) for server in servers]
    for server in servers:
        server.forget_peak()
    began = time.monotonic()
    work()
    seconds = time.monotonic() - began
    cpu = [_cpu_seconds(server) - used for server, used in zip(servers, before, strict=True)]
    return Copy(name, seconds, cpu, resident, [server.peak_rss() for server in servers])


def filled(server: Contender, generator: Generator, size: int) -> Load:
    """Stores `size` bytes of values. Returns the load that overwrites them during a copy."""
    load = Load(mix="set=100", keys=size // VALUE_BYTES, value_size=str(VALUE_BYTES), connections=4, pipeline=16)
    generator.populate(server, load)
    return load


def move_slots(source: Contender, target: Contender, first: int, last: int) -> None:
    """Returns when the target owns them."""
    if source.is_redis:
        ask(target, "CLUSTER", "MIGRATION", "IMPORT", first, last)
    else:
        ask(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", first, last, "NODE", ask(target, "CLUSTER", "MYID"))

    def has_slots() -> bool:
        slots = f"{first}-{last}" if first < last else str(first)
        return any("myself" in line and slots in line.split()[8:] for line in ask(target, "CLUSTER", "NODES").splitlines())

    wait_for(has_slots, "the slots did not move", TIMEOUT_SECONDS)


def of_a_node(binary: str, generator: Generator, size: int, rate: int) -> Iterator[Copy]:
    """One cluster primary is filled once, and copied in each way."""

    def member(cpu: int) -> Contender:
        return node(binary, [cpu], cluster_enabled="yes", rdbcompression="no", repl_diskless_sync_delay=0, cluster_node_timeout=600_000)

    with member(0) as source, member(REPLICA_CPU) as target, contextlib.ExitStack() as until_synced:
        replica = until_synced.enter_context(member(REPLICA_CPU))
        form_cluster([source], [replica, target])
        writes = filled(source, generator, size)
        yield _restart(source)
        with generator.running(source, writes, rate):
            yield timed("backup", [source], lambda: _download(source))
            before = int(source.info("stats")["sync_full"])
            copy = timed("full sync", [source, replica], lambda: _replicate(source, replica))
            yield replace(copy, attempts=int(source.info("stats")["sync_full"]) - before)
        until_synced.close()
        with generator.running(source, replace(writes, cluster=True), rate):
            yield timed("slot move", [source, target], lambda: move_slots(source, target, 0, SLOTS - 2))


def _cpu_seconds(server: Contender) -> float:
    """With that of the child processes that have ended."""
    return sum(map(int, server.proc("stat").rsplit(")", 1)[1].split()[11:15])) / os.sysconf("SC_CLK_TCK")


def _restart(server: Contender) -> Copy:
    """A save, a stop and a load. No writes are taken meanwhile."""
    def save() -> None:
        with server.connect(timeout=TIMEOUT_SECONDS) as connection:
            if (reply := connection.ask("SAVE")) != b"OK":
                raise RuntimeError(f"SAVE: {reply}")

    copy = timed("restart", [server], save)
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
