"""`coronet proxy` beside twemproxy (Debian's nutcracker), each on one CPU in front of three Coronet nodes."""

import contextlib
import shutil

from ..scenario import Load
from ..servers import Contender
from .rig import REPLICA_CPU, Metrics, Rig, form_cluster, node


class _Proxy(Contender):
    def __init__(self, name: str, binary: str, nodes: list[Contender]) -> None:
        super().__init__(name, binary)
        self.endpoints = [f"127.0.0.1:{each.port}" for each in nodes]

    def arguments(self) -> list[str]:
        if self.name == "coronet":
            return [self.binary, "proxy", "--port", str(self.port), "--cluster", self.endpoints[0], "--cpus", "0"]
        servers = "".join(f"    - {each}:1\n" for each in self.endpoints)
        path = self.directory / "nutcracker.yml"
        path.write_text(f"pool:\n  listen: 127.0.0.1:{self.port}\n  redis: true\n  servers:\n{servers}")
        return ["taskset", "-c", "0", self.binary, "-c", str(path), "-v", "3", "-a", "127.0.0.1", "-s", str(self.port + 1)]


def proxy_cost(rig: Rig, coronet: str, repetition: int) -> dict[str, Metrics]:
    """The proxy's CPU time per operation (95 % GET), and the median latency that it adds for one connection."""
    nutcracker = shutil.which("nutcracker") or shutil.which("/usr/sbin/nutcracker")
    if not nutcracker:
        raise RuntimeError("nutcracker is not installed; run tuning/setup perf")
    programs = sorted({"coronet": coronet, "twemproxy": nutcracker}.items(), reverse=bool(repetition % 2))
    with node(coronet, (REPLICA_CPU,)) as server:
        direct = _median_millis(rig, server)
    metrics: dict[str, Metrics] = {}
    for name, binary in programs:
        with contextlib.ExitStack() as stack:
            # twemproxy shards by its own hash over independent nodes.
            mode = "yes" if name == "coronet" else "no"
            nodes = [stack.enter_context(node(coronet, (REPLICA_CPU,), cluster_enabled=mode)) for _ in range(3)]
            if name == "coronet":
                form_cluster(nodes)
            proxy = stack.enter_context(_Proxy(name, binary, nodes))
            metrics[name] = {"added ms at the median": _median_millis(rig, proxy) - direct}
            for pipeline in (1, 16):
                found, _ = rig.generator.measure(proxy, Load(keys=rig.keys, pipeline=pipeline), rig.seconds)
                metrics[name][f"CPU us, pipeline {pipeline}"] = found["cpuMicrosPerOperation"]
    return metrics


def _median_millis(rig: Rig, server: Contender) -> float:
    load = Load(keys=rig.keys, connections=1)
    rig.generator.populate(server, load)
    return float(rig.generator.measure(server, load, rig.seconds)[0]["latencyMicrosP50"]) / 1000
