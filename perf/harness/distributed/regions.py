"""Two merging regions of one node each: their lag, and what a merged SET costs beside a replicated one."""

from ..load import KEY_PREFIX
from ..scenario import Load
from ..servers import Contender
from .replication import probe_lag
from .report import Repetition
from .rig import REPLICA_CPU, Rig, caught_up, follow, node, wait_for

WRITES_PER_SECOND = 20_000


def _drained(region: Contender) -> None:
    def is_drained() -> bool:
        info = region.info("regions")
        return bool(info["region_unread_bytes"] == "0" and "state=streaming,lag_ms=0,pending=0," in info.get("region_link0", ""))

    wait_for(is_drained, "the link did not drain", 120, 0.01)


def merging_cost(rig: Rig, binary: str) -> Repetition:
    """The writing node's CPU time per SET, without pipelining and with it, until the other side has the last one."""
    loads = [Load(mix="set=100", keys=rig.keys, pipeline=pipeline) for pipeline in (1, 16)]
    replicated, metrics = [], {}
    with node(binary) as primary, node(binary, [REPLICA_CPU]) as replica:
        rig.generator.populate(primary, loads[0])
        plain_bytes = int(primary.info("memory")["used_memory_dataset"])
        follow(replica, primary)
        for load in loads:
            before = primary.cpu_seconds()
            operations = rig.generator.run(primary, load, rig.seconds)["operations"]
            caught_up(replica, primary)
            replicated.append((primary.cpu_seconds() - before) / operations)

    east, west = node(binary, region="east"), node(binary, [REPLICA_CPU], region="west")
    for region, name, peer in ((east, "west", west), (west, "east", east)):
        region.directives += [("region-peer", [name, *peer.address]), ("region-prefix", [KEY_PREFIX.decode(), "probe"])]
    with east, west:
        _drained(east)
        rig.generator.populate(east, loads[0])
        _drained(east)
        if west.key_count() < rig.keys:
            raise RuntimeError("the keys were not merged")
        metrics["extra bytes per key"] = (int(west.info("memory")["used_memory_dataset"]) - plain_bytes) / rig.keys
        for load, reference in zip(loads, replicated, strict=True):
            before = east.cpu_seconds()
            operations = rig.generator.run(east, load, rig.seconds)["operations"]
            _drained(east)
            metrics[f"CPU, merged / replicated, pipeline {load.pipeline}"] = (east.cpu_seconds() - before) / operations / reference
        lag = probe_lag(rig, east, west, Load(mix="set=100", keys=rig.keys, pipeline=16, connections=4), WRITES_PER_SECOND)
        metrics["lag p99 ms"] = lag["p99 ms"]
    return {"coronet": metrics}
