"""Loaded: one core with eviction, `everysec`, a replica and the cluster bus all on. The servers run side by side and take turns.

A cell with the option `rate` gives the latency at that rate, in `rounds` samples. A server that is overloaded is left out of the
cells with higher rates and the same pipeline depth. A cell with `under-micros` gives the highest rate whose p99 is under that time.
A cell with `servers` measures only those. In a cell that is `alone`, the servers have none of those features and no memory limit.
With `floor-writes`, another thread writes as much to the disk beside the floor as an AOF would.
With `production`, the settings are those of docs/production.md: TLS, a user, S3-FIFO and no AOF. Without `rate`, the loop is closed.
"""

import contextlib
import itertools
import os
import tempfile
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from .. import capacity, lineup, secured, tail
from ..background import beside
from ..results import Measurement
from ..scenario import Cell, Load, Scenario
from ..servers import Contender

# Uses up the room that the full sync and the filling connections have left.
WARM_REQUESTS = 100_000
AOF_BYTES_PER_WRITE = 1080
WRITE_INTERVAL_SECONDS = 0.005

starts_own = True


def measure(scenario: Scenario, cells: Sequence[Cell], servers: Sequence[Contender], run: Any) -> Iterator[Measurement]:
    def present(cell: Cell) -> list[Contender]:
        return [server for server in servers if lineup.role(server.name) in cell.options.get("servers", scenario.servers)]

    def key(server: Contender, cell: Cell) -> tuple[str, bool]:
        return server.name, server.name == "floor" or cell.options.get("alone", False)

    with contextlib.ExitStack() as stack:
        wanted = {key(server, cell): server for cell in cells for server in present(cell)}
        running = {
            (name, is_alone): stack.enter_context(_alone(server, run) if is_alone else _loaded(server, cells[0], run))
            for (name, is_alone), server in wanted.items()
        }
        overloaded_at: dict[tuple[Contender, int], float] = {}
        totals: dict[Contender, Counter[str]] = defaultdict(Counter)
        for cell, turn in _turns(cells):
            rate = cell.options.get("rate", 0)
            for name, is_alone in (key(server, cell) for server in present(cell)):
                server = running[name, is_alone]
                load = replace(tail.ALONE if is_alone else tail.LOAD, pipeline=cell.load.pipeline, connections=cell.load.connections)
                if rate > overloaded_at.get((server, load.pipeline), rate):
                    continue
                before = Counter() if is_alone else tail.counts(server)
                metrics, detail = (_search if "under-micros" in cell.options else _once)(server, load, cell, run)
                if rate and tail.is_overloaded(metrics):
                    overloaded_at[server, load.pipeline] = rate
                if not is_alone:
                    counted = tail.counts(server) - before
                    metrics |= tail.shares(counted)
                    # The trials of a search repeat each other's keys.
                    totals[server] += Counter() if detail else counted
                    tail.settle(server)
                yield Measurement(scenario.name, cell.name, name, run.repetition * cell.options.get("rounds", 1) + turn, metrics, detail)
        for server, counted in totals.items():
            tail.check(server, counted)


def _turns(cells: Sequence[Cell]) -> Iterator[tuple[Cell, int]]:
    """Each cell with each of its rounds. Neighbours with the same rate take turns, because they are compared."""
    for _, group in itertools.groupby(cells, lambda cell: cell.options.get("rate")):
        yield from sorted(((cell, turn) for cell in group for turn in range(cell.options.get("rounds", 1))), key=lambda pair: pair[1])


@contextlib.contextmanager
def _alone(server: Contender, run: Any) -> Iterator[Contender]:
    with server:
        run.generator.populate(server, tail.ALONE)
        _warm(server, tail.ALONE, run)
        yield server


@contextlib.contextmanager
def _loaded(server: Contender, cell: Cell, run: Any) -> Iterator[Contender]:
    plan = tail.Plan(run.generator, rate=0, seconds=0, repeats=0, cores=cell.setup.cores)
    if cell.options.get("production"):
        plan = replace(plan, has_aof=False, has_tls=True, policy="allkeys-s3fifo")
    with tail.loaded(server.binary, plan) as node:
        _warm(node, tail.LOAD, run)
        tail.settle(node)
        yield node


def _warm(server: Contender, load: Load, run: Any) -> None:
    run.generator.run(server, replace(load, pipeline=16, round_trips=WARM_REQUESTS // 16), 0)


def _once(server: Contender, load: Load, cell: Cell, run: Any) -> tuple[dict[str, float], dict[str, Any]]:
    rate, generator = cell.options.get("rate", 0), run.generator
    if cell.options.get("production"):
        server, generator = secured.target(server), secured.generator(generator)
    with beside(_write_like_aof, rate) if server.name == "floor" and cell.options.get("floor-writes") else contextlib.nullcontext():
        return generator.measure(server, load, cell.load.seconds, rate)[0], {}


def _write_like_aof(rate: float, done: threading.Event) -> None:
    """Syncs once a second, first after half of one, so that a run of a second has its sync."""
    with tempfile.TemporaryFile(buffering=0) as file:
        began, syncs = time.monotonic(), 0
        while not done.wait(WRITE_INTERVAL_SECONDS):
            seconds = time.monotonic() - began
            file.write(bytes(int(seconds * rate * capacity.WRITE_SHARE * AOF_BYTES_PER_WRITE) - file.tell()))
            if round(seconds) > syncs:
                os.fdatasync(file)
                syncs += 1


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
