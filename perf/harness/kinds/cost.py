"""Cost: CPU time, switches and system calls of the server per operation under a closed loop. Each round goes through the cells, with the
servers in turn within each. With `rounds`, each start gives so many samples. With `replica`, each server has a replica on the load's CPU.
With `rate`, the loop is open and offers so many requests a second."""

import contextlib

from .. import lineup
from ..distributed.rig import with_replica
from ..results import Measurement

CALLS_SECONDS = 0.2
WARM_SECONDS = 0.1

starts_own = False


def measure(scenario, cells, servers, run):
    with contextlib.ExitStack() as replicas:
        for server in servers if cells[0].options.get("replica") else []:
            replicas.enter_context(with_replica(server, run.generator))
        yield from measure_cells(scenario, cells, servers, lambda _: run)


def measure_cells(scenario, cells, servers, run_of):
    """The cells take turns too, because readers compare them. Every second round runs backwards, which cancels a steady drift."""
    stored = {}
    for turn in range(max(cell.options.get("rounds", 1) for cell in cells)):
        step = -1 if turn % 2 else 1
        for cell in (cell for cell in cells[::step] if turn < cell.options.get("rounds", 1)):
            run, data = run_of(cell), (cell.load.keys, cell.load.value_size)
            present = [server for server in servers if lineup.role(server.name) in cell.options.get("servers", scenario.servers)]
            sample = run.repetition * cell.options.get("rounds", 1) + turn
            for server in present:
                if turn == 0 or stored[server.name] != data:
                    stored[server.name] = data
                    run.generator.populate(server, cell.load)
                    run.generator.run(server, cell.load, WARM_SECONDS)
            for server in present[::step]:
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
