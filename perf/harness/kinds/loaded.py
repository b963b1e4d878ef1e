"""Loaded: one core with eviction, `everysec`, a replica and the cluster bus all on. The servers run side by side and take turns.

A cell's options are those of `tail.Features`, and:

    rate          an open loop at that rate, instead of a closed one. A server that is overloaded is left out of higher rates
    rounds        samples for each start
    servers       measure only these
    floor-writes  beside the floor, another thread writes as much to the disk as an AOF would
    under-micros  search for the highest rate whose p99 is under that time
"""

import contextlib
import itertools
import os
import sys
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
# Metrics and details.
Sample = tuple[dict[str, float], dict[str, Any]]

starts_own = True


def measure(scenario: Scenario, cells: Sequence[Cell], servers: Sequence[Contender], run: Any) -> Iterator[Measurement]:
    def present(cell: Cell) -> list[Contender]:
        return [server for server in servers if lineup.role(server.name) in cell.options.get("servers", scenario.servers)]

    def features(server: Contender, cell: Cell) -> tail.Features:
        return tail.Features(alone=True) if server.name == "floor" else tail.Features.of(cell.options)

    def load(cell: Cell, own: tail.Features) -> Load:
        return replace(tail.ALONE if own.alone else tail.LOAD, pipeline=cell.load.pipeline, connections=cell.load.connections)

    if any(cell.options.get("realtime") for cell in cells) and not tail.may_use_realtime():
        print("the cells with core-realtime are left out: they need root, CAP_SYS_NICE or ulimit -r 2", file=sys.stderr)
        cells = [cell for cell in cells if not cell.options.get("realtime")]
    with contextlib.ExitStack() as stack:
        wanted = dict.fromkeys((server, features(server, cell)) for cell in cells for server in present(cell))
        running = {(server.name, own): stack.enter_context(_started(server, own, run)) for server, own in wanted}
        overloaded_at: dict[tuple[Contender, int], float] = {}
        totals: dict[Contender, Counter[str]] = defaultdict(Counter)
        for cell, turn in _turns(cells):
            rate = cell.options.get("rate", 0)
            for name, own in ((server.name, features(server, cell)) for server in present(cell)[:: -1 if turn % 2 else 1]):
                server = running[name, own]
                if rate > overloaded_at.get((server, cell.load.pipeline), rate):
                    continue
                before = Counter() if own.alone else tail.counts(server)
                how = _search if "under-micros" in cell.options else _once
                metrics, detail = how(server, load(cell, own), cell, rate, run)
                if rate and how is _once and tail.is_overloaded(metrics):
                    overloaded_at[server, cell.load.pipeline] = rate
                if not own.alone:
                    counted = tail.counts(server) - before
                    metrics |= tail.shares(counted)
                    # The trials of a search repeat each other's keys.
                    totals[server] += Counter() if how is _search else counted
                    tail.settle(server)
                yield Measurement(scenario.name, cell.name, name, run.repetition * cell.options.get("rounds", 1) + turn, metrics, detail)
        for server, counted in totals.items():
            tail.check(server, counted)


def _turns(cells: Sequence[Cell]) -> Iterator[tuple[Cell, int]]:
    """Each cell with each of its rounds. Neighbours with the same rate and method take turns, because they are compared."""
    for _, group in itertools.groupby(cells, lambda cell: (cell.options.get("rate"), "under-micros" in cell.options)):
        yield from sorted(((cell, turn) for cell in group for turn in range(cell.options.get("rounds", 1))), key=lambda pair: pair[1])


@contextlib.contextmanager
def _started(server: Contender, features: tail.Features, run: Any) -> Iterator[Contender]:
    with server if server.name == "floor" else tail.started(server.binary, server.cores, features, run.generator) as node:
        run.generator.run(node, replace(tail.ALONE if features.alone else tail.LOAD, pipeline=16).of(WARM_REQUESTS), 0)
        if not features.alone:
            tail.settle(node)
        yield node


def _once(server: Contender, load: Load, cell: Cell, rate: float, run: Any) -> Sample:
    generator = run.generator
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


def _search(server: Contender, load: Load, cell: Cell, _: float, run: Any) -> Sample:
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
