"""The latency of one core with eviction, `everysec`, a replica and the cluster bus all on: the servers, the load and the runs."""

import os
import re
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field, replace
from statistics import median

from . import secured
from .background import beside
from .distributed import rig
from .distributed.sink import acknowledging_replica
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
PIPELINES = (4, 8)
SLOW_TURN_MICROS = 250
# An event begins so long after the load.
EVENT_DELAY_SECONDS = 0.2


@dataclass(frozen=True)
class Plan:
    """`replica` is "node", "acknowledging" or "none"."""

    generator: Generator
    rate: int
    seconds: float
    repeats: int
    has_aof: bool = True
    replica: str = "node"
    policy: str = "allkeys-lru"
    has_tls: bool = False
    cores: int = 1


def is_overloaded(metrics: Mapping[str, float]) -> bool:
    """The queue grows for as long as the run lasts, so its percentiles only show that length."""
    return metrics["unsentShare"] > 0 or metrics["latencyMicrosP50"] > 10_000


@dataclass
class Runs:
    """The metrics of one server's runs at one pipeline depth."""

    metrics: list[rig.Metrics] = field(default_factory=list)

    def median(self, metric: str) -> float:
        return median(each[metric] for each in self.metrics)

    @property
    def is_overloaded(self) -> bool:
        return 2 * sum(map(is_overloaded, self.metrics)) > len(self.metrics)

    @property
    def has_probe(self) -> bool:
        return all("leftOutShare" in each for each in self.metrics)


@dataclass
class Row:
    """One pipeline depth: the runs by server, their CPU time at full load, `turn_cpu_usec`, and the time of slow turns by phase."""

    pipeline: int
    rate: int
    runs: dict[str, Runs]
    cpu_micros: dict[str, list[float]] = field(default_factory=dict)
    turns: dict[str, int] = field(default_factory=dict)
    slow_micros: dict[str, int] = field(default_factory=dict)

    def ratio(self, metric: str) -> float:
        """The node's figure over the floor's in the same repetition."""
        pairs = zip(self.runs["coronet"].metrics, self.runs["floor"].metrics, strict=True)
        return median(ours[metric] / floor[metric] for ours, floor in pairs)

    @property
    def cpu_ratio(self) -> float | None:
        """Over the better peer's; None without peers."""
        peers = [median(each) for name, each in self.cpu_micros.items() if name != "coronet"]
        return median(self.cpu_micros["coronet"]) / min(peers) if peers else None

    @property
    def short_turns(self) -> float:
        return self.turns["le_250"] / self.turns["turns"]


@contextmanager
def loaded(binary: str, plan: Plan) -> Iterator[Contender]:
    """A full primary from CPU 0 on. Its replica and its peer on the bus share the load's CPU."""
    common = {"cluster_enabled": "yes", "repl_diskless_sync_delay": 0}
    primary = rig.node(
        binary, range(plan.cores), maxmemory=MAXMEMORY, maxmemory_policy=plan.policy, appendonly="yes" if plan.has_aof else "no",
        appendfsync="everysec", auto_aof_rewrite_percentage=0, **common,
    )
    peer = rig.node(binary, (rig.REPLICA_CPU,), **common)
    for server in (primary, peer) if plan.has_tls else ():
        secured.offer(server, between_nodes=True)
    with primary, peer, ExitStack() as stack:
        rig.form_cluster([primary], [peer])
        fill(primary, plan.generator)
        if plan.replica == "node":
            rig.ask(peer, "CLUSTER", "REPLICATE", rig.ask(primary, "CLUSTER", "MYID"))
            rig.caught_up(peer, primary)
        elif plan.replica == "acknowledging":
            stack.enter_context(acknowledging_replica(primary.address, rig.REPLICA_CPU))
        rig.ask(primary, "CONFIG", "RESETSTAT")
        yield primary
        if plan.replica == "node":
            rig.caught_up(peer, primary)


def fill(server: Contender, generator: Generator) -> None:
    """Leaves the cache as LOAD does in the long run: full, and with the keys that are read as its most recently used."""

    def send(command: str, count: int, distribution: str = "sequential") -> None:
        load = replace(LOAD, command=command, distribution=distribution, connections=1, pipeline=200, round_trips=count // 200)
        generator.run(server, load, 0)

    send("SET __key__ __value__", LOAD.keys)
    # S3-FIFO keeps only keys that have been read.
    send("GET __key__", 2 * LOAD.keys)
    send(NEW_KEY, FILLING_KEYS, "uniform")
    time.sleep(LRU_TICK_SECONDS)
    send("GET __key__", LOAD.keys)
    send("SET __key__ __value__ NX", LOAD.keys)


def counts(server: Contender) -> Counter[str]:
    """The statistics that `shares` needs. The floor has none."""
    if server.name == "floor":
        return Counter()
    info = server.info("everything")
    writes = info.get("cmdstat_set", "calls=0").partition(",")[0].removeprefix("calls=")
    return Counter({name: int(info[name]) for name in ("keyspace_hits", "keyspace_misses", "evicted_keys")} | {"writes": int(writes)})


def shares(counted: Counter[str]) -> rig.Metrics:
    """The share of the reads that hit, and the keys evicted per write. Empty without reads or writes."""
    reads = counted["keyspace_hits"] + counted["keyspace_misses"]
    if not reads or not counted["writes"]:
        return {}
    return {"hitShare": counted["keyspace_hits"] / reads, "evictingShare": counted["evicted_keys"] / counted["writes"]}


def check(server: Contender, counted: Counter[str] | None = None) -> None:
    """The runs so far, or those of `counted`, were what they were meant to be."""
    if (syncs := server.info("stats")["sync_full"]) != "0":
        raise RuntimeError(f"{server.name} had {syncs} full syncs")
    counted = counts(server) if counted is None else counted
    # Fewer writes may fit into the room that the full sync has left.
    if counted["writes"] < CHECKED_WRITES_MIN:
        return
    hits, evicting = shares(counted).values()
    if hits < HIT_SHARE_MIN or evicting < EVICTING_SHARE_MIN:
        raise RuntimeError(f"on {server.name}, only {hits:.0%} of the reads hit and {evicting:.0%} of the writes evicted")


def carried_rate(node: Contender, load: Load, plan: Plan) -> int:
    """The wanted rate, or the highest eighth of it at which no queue builds up in one of two trials."""
    for eighths in range(8, 0, -1):
        rate = plan.rate * eighths // 8
        for _ in range(2):
            metrics, _ = plan.generator.measure(node, load, min(1, plan.seconds), rate)
            if not metrics["unsentShare"] and metrics["latencyMicrosP50"] < 1000:
                return rate
    raise RuntimeError("this machine carries not even an eighth of the rate")


def measure(servers: Mapping[str, Contender], pipeline: int, plan: Plan) -> Row:
    """The servers take turns. The floor is always next to the node, and which of the two comes first alternates."""
    load, node = replace(LOAD, pipeline=pipeline), servers["coronet"]
    row = Row(pipeline, carried_rate(node, load, plan), {name: Runs() for name in servers})
    peers = [name for name in servers if name not in ("coronet", "floor")]
    for repetition in range(plan.repeats):
        for name in [*(("coronet", "floor") if repetition % 2 else ("floor", "coronet")), *peers]:
            metrics, _ = plan.generator.measure(servers[name], load, plan.seconds, row.rate)
            row.runs[name].metrics.append(metrics)
            settle(servers[name])
    for name in ["coronet", *peers] * min(3, plan.repeats) * bool(peers):
        metrics, _ = plan.generator.measure(servers[name], load, plan.seconds / 2)
        row.cpu_micros.setdefault(name, []).append(metrics["cpuMicrosPerOperation"])
        settle(servers[name])
    _count_turns(node, load, row, plan)
    return row


def settle(server: Contender) -> None:
    """What a run has left for the disk and the replica must not fall into the next server's."""
    if server.name != "floor":
        with server.connect(timeout=60) as connection:
            info = server.info("everything")
            connection.ask("SET", "settled", 1)
            connection.ask("WAITAOF", info["aof_enabled"], 0, 5000)


def _count_turns(node: Contender, load: Load, row: Row, plan: Plan) -> None:
    """Reading the CPU time costs a system call in each turn, so it is kept out of the latencies."""
    rig.ask(node, "DEBUG", "TIME-TURNS", 1)
    plan.generator.run(node, load, 2 * plan.seconds, row.rate)
    rig.ask(node, "DEBUG", "TIME-TURNS", 0)
    row.turns = {name: int(count) for name, count in re.findall(r"(\w+)=(\d+)", node.info("coronet")["turn_cpu_usec"])}
    rig.ask(node, "CONFIG", "SET", "slow-turn-usecs", SLOW_TURN_MICROS)
    before = _slow_micros(node)
    plan.generator.run(node, load, 2 * plan.seconds, row.rate)
    row.slow_micros = {phase: micros - before[phase] for phase, micros in _slow_micros(node).items()}
    rig.ask(node, "CONFIG", "SET", "slow-turn-usecs", 0)


def _slow_micros(node: Contender) -> dict[str, int]:
    rows = {name.removeprefix("slowturn_"): text for name, text in node.info("coronet").items() if name.startswith("slowturn_")}
    return {phase: int(dict(pair.split("=") for pair in text.split(","))["usec"]) for phase, text in rows.items()}


def _in_background(command: str, status: str, *running: str) -> Callable[[Contender], None]:
    def event(node: Contender) -> None:
        rig.ask(node, command)
        rig.wait_for(lambda: all(node.info("persistence")[name] == "0" for name in running), f"{command} did not end", 120, 0.05)
        if node.info("persistence")[status] != "ok":
            raise RuntimeError(f"{command} failed")

    return event


def _full_sync(node: Contender) -> None:
    with acknowledging_replica(node.address, rig.REPLICA_CPU):
        pass


#: Each returns when it is over.
EVENTS: dict[str, Callable[[Contender], None]] = {
    "AOF rewrite": _in_background("BGREWRITEAOF", "aof_last_bgrewrite_status", "aof_rewrite_in_progress", "aof_rewrite_scheduled"),
    "Snapshot": _in_background("BGSAVE", "rdb_last_bgsave_status", "rdb_bgsave_in_progress"),
    "Full sync": _full_sync,
}


def during(event: str, node: Contender, pipeline: int, rate: int, plan: Plan) -> Runs:
    """Runs in each of which the event happens once. Their metrics include its `eventSeconds`."""
    def happen(_: threading.Event) -> float:
        os.sched_setaffinity(0, {rig.REPLICA_CPU})
        time.sleep(min(EVENT_DELAY_SECONDS, plan.seconds / 2))
        began = time.monotonic()
        EVENTS[event](node)
        return time.monotonic() - began

    runs = Runs()
    for _ in range(min(3, plan.repeats)):
        with beside(happen) as seconds:
            metrics, _ = plan.generator.measure(node, replace(LOAD, pipeline=pipeline), 2 * plan.seconds, rate)
        runs.metrics.append(metrics | {"eventSeconds": seconds.result()})
        settle(node)
    return runs
