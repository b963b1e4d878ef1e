"""What a single node pays for cluster mode and the journal."""

import contextlib
import shutil
import statistics

from ..scenario import Load
from ..servers import Contender
from .rig import Metrics, Rig, form_cluster, node

TURNS = 4


def get_cost(rig: Rig, programs: dict[str, str]) -> dict[str, Metrics]:
    """CPU time per GET, plain and as a cluster of one node. The baseline is a plain node in both comparisons."""
    metrics: dict[str, Metrics] = {name: {} for name in programs}
    with contextlib.ExitStack() as stack:
        servers = {name: stack.enter_context(node(binary)) for name, binary in programs.items()}
        clustered = {
            f"{name} cluster": stack.enter_context(node(binary, cluster_enabled="yes"))
            for name, binary in programs.items()
            if name != "baseline"
        }
        for server in clustered.values():
            form_cluster([server])
        for pipeline in (1, 16):
            found = cpu_micros(rig, servers | clustered, Load(mix="get=100", keys=rig.keys, pipeline=pipeline))
            for name in programs:
                metrics[name][f"CPU us, plain, pipeline {pipeline}"] = found[name]
                metrics[name][f"CPU us, cluster, pipeline {pipeline}"] = found.get(f"{name} cluster", found[name])
    return metrics


def everysec(rig: Rig, binary: str) -> Metrics:
    """SET throughput on two cores with `appendfsync everysec`, pipeline 16, through the main port and without rewrites."""
    load = Load(mix="set=100", keys=rig.keys, pipeline=16)
    with node(binary, (0, 1), appendonly="yes", appendfsync="everysec", auto_aof_rewrite_percentage=0) as server:
        rig.generator.populate(server, load)
        found, _ = rig.generator.measure(server, load, 2 * rig.seconds)
    shutil.rmtree(server.directory / "appendonlydir")
    return {"operations/s": found["operationsPerSecond"], "CPU us": found["cpuMicrosPerOperation"]}


def cpu_micros(rig: Rig, servers: dict[str, Contender], load: Load) -> dict[str, float]:
    """Median CPU time per operation. The servers take short turns, so that drift of the machine affects them alike."""
    samples: dict[str, list[float]] = {name: [] for name in servers}
    for _ in range(TURNS):
        for name, server in servers.items():
            rig.generator.populate(server, load)
            samples[name].append(rig.generator.measure(server, load, rig.seconds / TURNS)[0]["cpuMicrosPerOperation"])
    return {name: statistics.median(found) for name, found in samples.items()}
