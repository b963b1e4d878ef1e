"""Loaded: one core with eviction, `everysec`, a replica and the cluster bus all on. The servers run side by side and take turns.

A cell with the option `rate` gives the latency at that rate, in `rounds` samples. A server that is overloaded is left out of the
cells with higher rates and the same pipeline depth. A cell with `under-micros` gives the highest rate whose p99 is under that time.
A cell with `servers` measures only those.
"""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from .. import lineup, tail
from ..results import Measurement
from ..scenario import Cell, Load, Scenario
from ..servers import Contender

starts_own = True


def measure(scenario: Scenario, cells: Sequence[Cell], servers: Sequence[Contender], run: Any) -> Iterator[Measurement]:
    plan = tail.Plan(run.generator, rate=0, seconds=0, repeats=0)
    with contextlib.ExitStack() as stack:
        running = {
            server.name: stack.enter_context(server if server.name == "floor" else tail.loaded(server.binary, plan)) for server in servers
        }
        overloaded_at: dict[tuple[str, int], float] = {}
        for cell in cells:
            load, rounds, rate = replace(tail.LOAD, pipeline=cell.load.pipeline), cell.options.get("rounds", 1), cell.options.get("rate", 0)
            roles = cell.options.get("servers", scenario.servers)
            for turn in range(rounds):
                for name, server in running.items():
                    if lineup.role(name) not in roles or rate > overloaded_at.get((name, load.pipeline), rate):
                        continue
                    detail: dict[str, Any] = {}
                    if rate:
                        metrics, _ = run.generator.measure(server, load, cell.load.seconds, rate)
                        if tail.is_overloaded(metrics):
                            overloaded_at[name, load.pipeline] = rate
                    else:
                        metrics, detail = _search(server, load, cell, run)
                    tail.settle(server)
                    yield Measurement(scenario.name, cell.name, name, run.repetition * rounds + turn, metrics, detail)
        # A short run is over before it has evicted anything.
        for name, server in running.items():
            if name != "floor" and not run.short:
                tail.check(server)


def _search(server: Contender, load: Load, cell: Cell, run: Any) -> tuple[dict[str, float], dict[str, Any]]:
    """A rate of 0 means that none keeps the bound. Without a probe, the figure outside pauses is that of all requests."""
    report = run.generator.search(server, load, cell.load.seconds, cell.options["under-micros"])
    outside = report["outsidePauses"] or report["all"]
    rate = outside["operationsPerSecond"] or 0
    lowest = min(step["offeredPerSecond"] for step in report["steps"])
    metrics = {
        "underBoundPerSecond": report["all"]["operationsPerSecond"] or 0, "underBoundOutsidePerSecond": rate,
        # Lower is better, as perf/compare needs it.
        "microsPerOperationUnderBound": 1e6 / (rate or lowest),
    }  # fmt: skip
    return metrics, {"limit": report["all"]["limit"], "outsideLimit": outside["limit"]}
