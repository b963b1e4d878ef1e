"""Cost: CPU time, switches and system calls of the server per operation under a closed loop, cell by cell, the servers in
turn within each. With `rounds`, each start gives so many samples. With `replica`, each server has a replica on the load's CPU.
With `rate`, the loop is open and offers so many requests a second."""

import contextlib

from .. import lineup, stats
from ..distributed.rig import with_replica
from ..results import Measurement

CALLS_SECONDS = 0.2
WARM_SECONDS = 0.1

starts_own = False


def measure(scenario, cells, servers, run):
    with contextlib.ExitStack() as replicas:
        for server in servers if cells[0].options.get("replica") else []:
            replicas.enter_context(with_replica(server, run.generator))
        for cell in cells:
            present = [server for server in servers if lineup.role(server.name) in cell.options.get("servers", scenario.servers)]
            yield from measure_group(scenario, cell, present, run)


def measure_group(scenario, cell, servers, run):
    for server in servers:
        run.generator.populate(server, cell.load)
        run.generator.run(server, cell.load, WARM_SECONDS)
    for sample, server in stats.in_turns(servers, cell.options.get("rounds", 1), run.repetition):
        metrics, detail = _once(server, cell, run), {}
        if scenario.calls and sample == 0:
            detail["calls"], counted = run.generator.calls(server, cell.load, CALLS_SECONDS)
            metrics |= counted
        yield Measurement(scenario.name, cell.name, server.name, sample, metrics, detail)


def _once(server, cell, run) -> dict:
    hops = server.hops() if cell.setup.cores > 1 else 0
    metrics, report = run.generator.measure(server, cell.load, cell.load.seconds, cell.options.get("rate", 0))
    if cell.setup.cores > 1:
        metrics["hopsPerOperation"] = (server.hops() - hops) / report["operations"] / cell.load.per
    return metrics
