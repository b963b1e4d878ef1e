"""What a single node pays for cluster mode, TLS, the Memcached protocol and the AOF."""

import contextlib
import copy
import shutil
import statistics

from ..load import Generator
from ..scenario import Load
from ..servers import Contender, Memcached
from .report import Repetition
from .rig import Metrics, Rig, form_cluster, node

# Importing `servers` puts `support` on the path.
from support.ports import free_port
from support.tls import identity

TURNS = 4


class _TLSGenerator(Generator):
    def arguments(self, server: Contender, load: Load, amount: list[str], rate: float = 0) -> list[str]:
        return [*super().arguments(server, load, amount, rate), *identity().flags]


def get_cost(rig: Rig, programs: dict[str, str]) -> Repetition:
    """CPU time per GET, plain and as a cluster of one node. The baseline is a plain node in both comparisons."""
    with contextlib.ExitStack() as stack:
        servers = {name: stack.enter_context(node(binary)) for name, binary in programs.items()}
        for name in programs:
            if name != "baseline":
                servers[f"{name} cluster"] = stack.enter_context(node(programs[name], cluster_enabled="yes"))
                form_cluster([servers[f"{name} cluster"]])
        found = _get_costs(rig.generator, servers, rig.keys, rig.seconds)
    return {
        name: {
            metric.replace("CPU us", f"CPU us, {mode}"): costs[metric]
            for metric in found[name]
            for mode, costs in (("plain", found[name]), ("cluster", found.get(f"{name} cluster", found[name])))
        }
        for name in programs
    }


def tls_cost(rig: Rig, programs: dict[str, str]) -> Repetition:
    """CPU time of the whole process per GET, with TLS 1.3 and client certificates. The handshakes of each load count too."""
    with contextlib.ExitStack() as stack:
        targets = {}
        for name, binary in programs.items():
            port = free_port()
            targets[name] = _through(stack.enter_context(node(binary, (0,), tls_port=port, **identity().directives)), port)
        # Longer than the other loads, so that the handshakes weigh little.
        return _get_costs(_TLSGenerator(rig.bench, rig.generator.cpus), targets, rig.keys, 8 * rig.seconds)


def memcached_cost(rig: Rig, binary: str) -> Repetition:
    """CPU time per text-protocol `get`, with one thread on CPU 0 for either server."""
    port = free_port()
    with node(binary, memcached_port=port) as coronet, Memcached("memcached", "/usr/bin/memcached") as memcached:
        targets = {"coronet": _through(coronet, port, "memcached"), "memcached": memcached}
        return _get_costs(rig.generator, targets, rig.keys, rig.seconds, unpipelined="unpipelined")


def everysec(rig: Rig, binary: str) -> Metrics:
    """SET throughput on two cores with `appendfsync everysec`, pipeline 16, through the main port and without rewrites."""
    load = Load(mix="set=100", keys=rig.keys, pipeline=16)
    with node(binary, (0, 1), appendonly="yes", appendfsync="everysec", auto_aof_rewrite_percentage=0) as server:
        rig.generator.populate(server, load)
        found, _ = rig.generator.measure(server, load, 2 * rig.seconds)
    shutil.rmtree(server.directory / "appendonlydir")
    return {"operations/s": found["operationsPerSecond"], "CPU us": found["cpuMicrosPerOperation"]}


def _through(server: Contender, port: int, protocol: str = "resp2") -> Contender:
    """The same process, as the load generator sees it on another of its ports."""
    target = copy.copy(server)
    target.port, target.protocol = port, protocol
    return target


def _get_costs(
    generator: Generator, servers: dict[str, Contender], keys: int, seconds: float, unpipelined: str = "pipeline 1"
) -> Repetition:
    """Median CPU time per GET at pipelines 1 and 16. The servers take short turns, so that drift of the machine affects them alike."""
    metrics: Repetition = {name: {} for name in servers}
    for pipeline, label in ((1, unpipelined), (16, "pipeline 16")):
        load = Load(mix="get=100", keys=keys, pipeline=pipeline)
        samples: dict[str, list[float]] = {name: [] for name in servers}
        for _ in range(TURNS):
            for name, server in servers.items():
                generator.populate(server, load)
                samples[name].append(generator.measure(server, load, seconds / TURNS)[0]["cpuMicrosPerOperation"])
        for name, found in samples.items():
            metrics[name][f"CPU us, {label}"] = statistics.median(found)
    return metrics
