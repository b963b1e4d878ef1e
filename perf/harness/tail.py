"""A node with eviction, an AOF, a replica and the cluster bus, or with some of them: its servers and its load."""

import subprocess
import time
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, fields, replace
from typing import Any

from . import secured
from .distributed import rig
from .load import Generator
from .scenario import Load
from .servers import Contender

# The keys that are read fill about a third of maxmemory. Four writes in five store a new key, whose name is two random keys joined,
# and so evict another. The fifth writes a key that is read, which also brings back the few of those that were evicted.
NEW_KEY = "SET __key____key__ __value__"
LOAD = Load(command=f"95:GET __key__; 1:SET __key__ __value__; 4:{NEW_KEY}", value_size="1024", keys=30_000, misses=True, reseeds=True)
# For a server without a memory limit, where every write overwrites.
ALONE = replace(LOAD, command="", misses=False)
HIT_SHARE_MIN, EVICTING_SHARE_MIN = 0.9, 0.5
CHECKED_WRITES_MIN = 30_000
# With the keys that are read, so many new ones exceed MAXMEMORY.
FILLING_KEYS = 70_000
# LRU cannot tell apart keys that were used within the same second.
LRU_TICK_SECONDS = 1.1
MAXMEMORY = "100mb"


@dataclass(frozen=True)
class Features:
    """What a node runs with. The fields are options of a cell."""

    # No memory limit, AOF, replica or cluster.
    alone: bool = False
    # With `core-realtime yes`.
    realtime: bool = False
    # A value of `appendfsync`, or "off" for no AOF.
    aof: str = "everysec"
    # TLS, a user and S3-FIFO, as in docs/production.md.
    production: bool = False

    @staticmethod
    def of(options: Mapping[str, Any]) -> "Features":
        return Features(**{each.name: options[each.name] for each in fields(Features) if each.name in options})


def may_use_realtime() -> bool:
    """Without that right, a node with `core-realtime yes` refuses to start."""
    return subprocess.run(["chrt", "--fifo", "1", "true"], capture_output=True).returncode == 0


def is_overloaded(metrics: Mapping[str, float]) -> bool:
    """The queue grows for as long as the run lasts, so its percentiles only show that length."""
    return metrics["unsentShare"] > 0 or metrics["latencyMicrosP50"] > 10_000


@contextmanager
def started(binary: str, cores: int, features: Features, generator: Generator) -> Iterator[Contender]:
    """A filled primary from CPU 0 on. Its replica and its peer on the bus share the load's CPU."""
    primary = rig.node(binary, range(cores))
    primary.directives += [("core-realtime", "yes")] * features.realtime
    if features.alone:
        with primary:
            generator.populate(primary, ALONE)
            yield primary
        return
    peer = rig.node(binary, (rig.REPLICA_CPU,))
    primary.directives += {
        "maxmemory": MAXMEMORY, "maxmemory-policy": "allkeys-s3fifo" if features.production else "allkeys-lru",
        **({} if features.aof == "off" else {"appendonly": "yes", "appendfsync": features.aof, "auto-aof-rewrite-percentage": 0}),
    }.items()
    for server in (primary, peer):
        server.directives += [("cluster-enabled", "yes"), ("repl-diskless-sync-delay", 0)]
        if features.production:
            secured.offer(server, between_nodes=True)
    with primary, peer:
        rig.form_cluster([primary], [peer])
        fill(primary, generator)
        rig.ask(peer, "CLUSTER", "REPLICATE", rig.ask(primary, "CLUSTER", "MYID"))
        rig.caught_up(peer, primary)
        rig.ask(primary, "CONFIG", "RESETSTAT")
        yield primary
        rig.caught_up(peer, primary)


def fill(server: Contender, generator: Generator) -> None:
    """Leaves the cache as LOAD does in the long run: full, and with the keys that are read as its most recently used."""

    def send(command: str, count: int, distribution: str = "sequential") -> None:
        generator.run(server, replace(LOAD, command=command, distribution=distribution, connections=1, pipeline=200).of(count), 0)

    send("SET __key__ __value__", LOAD.keys)
    # S3-FIFO keeps only keys that have been read.
    send("GET __key__", 2 * LOAD.keys)
    send(NEW_KEY, FILLING_KEYS, "uniform")
    time.sleep(LRU_TICK_SECONDS)
    send("GET __key__", LOAD.keys)
    send("SET __key__ __value__ NX", LOAD.keys)


def counts(server: Contender) -> Counter[str]:
    """The statistics that `shares` needs."""
    info = server.info("everything")
    writes = info.get("cmdstat_set", "calls=0").partition(",")[0].removeprefix("calls=")
    return Counter({name: int(info[name]) for name in ("keyspace_hits", "keyspace_misses", "evicted_keys")} | {"writes": int(writes)})


def shares(counted: Counter[str]) -> rig.Metrics:
    """The share of the reads that hit, and the keys evicted per write. Empty without reads or writes."""
    reads = counted["keyspace_hits"] + counted["keyspace_misses"]
    if not reads or not counted["writes"]:
        return {}
    return {"hitShare": counted["keyspace_hits"] / reads, "evictingShare": counted["evicted_keys"] / counted["writes"]}


def check(server: Contender, counted: Counter[str]) -> None:
    """The runs of `counted` were what they were meant to be."""
    if syncs := int(server.info("stats")["sync_full"]):
        raise RuntimeError(f"{server.name} had {syncs} full syncs")
    # Fewer writes may fit into the room that the full sync has left.
    if counted["writes"] < CHECKED_WRITES_MIN:
        return
    hits, evicting = shares(counted).values()
    if hits < HIT_SHARE_MIN or evicting < EVICTING_SHARE_MIN:
        raise RuntimeError(f"on {server.name}, only {hits:.0%} of the reads hit and {evicting:.0%} of the writes evicted")


def settle(server: Contender) -> None:
    """What a run has left for the disk and the replica must not fall into the next server's."""
    with server.connect(timeout=60) as connection:
        info = server.info("everything")
        connection.ask("SET", "settled", 1)
        connection.ask("WAITAOF", info["aof_enabled"], 0, 5000)
