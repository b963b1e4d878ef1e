"""A run of perf/commands: the servers take turns within each cell, and cells that look slow are measured again after a restart."""

import contextlib
import math
import os
import statistics
import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from ..servers import Contender
from . import loads
from .driver import Driver, LoadFailed
from .requests import SIZES, Load, Requests

Directives = Sequence[Sequence[str]]

CPU = "cpuMicrosPerOperation"
CORES = (1, 2)
PEERS = ("redis", "valkey")
# perf/compare needs three for a verdict.
SAMPLES = 3
# One round on the slowest server may take as long as so many samples.
ROUND_SAMPLES_MAX = 6
# The ratios above which a cell gets a second and a third set of samples.
AGAIN_ABOVE = (1.3, 2.0)
# A ratio that rises by this factor from the smallest size to the largest, and ends above 1, grows faster than the peer's cost.
# The middle size says little: there the peers search their compact encodings linearly.
GROWTH_MAX = 2.0

# A server's name and its cores. The peers run on one.
Seat = tuple[str, int]


@dataclass
class Cell:
    """A load at one size, or a workload, which has size 0."""

    name: str
    size: int
    family: str
    samples: dict[Seat, list[dict[str, float]]] = field(default_factory=dict)

    @property
    def title(self) -> str:
        return f"{self.name}, n={self.size}" if self.size else self.name

    def micros(self, seat: Seat) -> float:
        return statistics.median(sample[CPU] for sample in self.samples[seat])

    def peer_micros(self) -> float:
        return min(self.micros(seat) for seat in self.samples if seat[0] in PEERS)

    def ratio(self, cores: int) -> float:
        return self.micros(("coronet", cores)) / self.peer_micros()


def geometric_mean(values: list[float]) -> float:
    return statistics.geometric_mean(values) if values else math.nan


def growth(cells: list[Cell]) -> list[tuple[str, int, list[float]]]:
    """The loads whose cost grows faster than the peer's: name, cores, and the ratio at each size."""
    by_size = {(cell.name, cell.size): cell for cell in cells}
    found = []
    for name in dict.fromkeys(cell.name for cell in cells):
        if all((name, size) in by_size for size in (SIZES[0], SIZES[-1])):
            for cores in CORES:
                ratios = [by_size[name, size].ratio(cores) if (name, size) in by_size else math.nan for size in SIZES]
                if ratios[-1] > max(1, GROWTH_MAX * ratios[0]):
                    found.append((name, cores, ratios))
    return sorted(found, key=lambda row: -row[2][-1])


@contextlib.contextmanager
def started(programs: dict[str, str], directives: Directives) -> Iterator[dict[Seat, Contender]]:
    """All servers at once. This process and its children move to the last CPU."""
    seats = [("coronet", cores) for cores in CORES] + [(name, 1) for name in PEERS]
    allowed = os.sched_getaffinity(0)
    with contextlib.ExitStack() as stack:
        running = {(name, cores): stack.enter_context(Contender(name, programs[name], cores, directives)) for name, cores in seats}
        os.sched_setaffinity(0, {max(allowed)})
        stack.callback(os.sched_setaffinity, 0, allowed)
        yield running


def measure(
    programs: dict[str, str],
    chosen: list[tuple[Load, int]],
    connections: int,
    seconds: float,
    again: bool,
    failures: list[str],
    directives: Directives = (),
    greeting: str = "",
) -> list[Cell]:
    """`seconds` is the CPU time of a cell on each server. A cell that fails is left out and added to `failures`."""
    families = {load: family for family, members in loads.FAMILIES.items() for load in members}
    cells = {(load, size): Cell(load.name, size, families[load]) for load, size in chosen}
    for bar in (0, *AGAIN_ABOVE) if again else (0,):
        growing = {name for name, _, _ in growth(list(cells.values()))} if bar else set()
        due = [key for key, cell in cells.items() if not bar or cell.name in growing or max(map(cell.ratio, CORES)) > bar]
        if not due:
            break
        began = time.monotonic()
        with started(programs, directives) as servers, contextlib.ExitStack() as stack:
            drivers = {seat: stack.enter_context(contextlib.closing(Driver(server, greeting))) for seat, server in servers.items()}
            if not bar:
                failures += [f"{name} has no load" for name in loads.uncovered(drivers["coronet", 1].commands)]
            for load, size in due:
                if failure := _visit(drivers, Requests(load, size, connections), cells[load, size], seconds / SAMPLES):
                    failures.append(f"{cells.pop((load, size)).title}: {failure}")
        print(f"{len(due)} cells{f' above {bar}' if bar else ''} in {time.monotonic() - began:.0f} s", file=sys.stderr)
    return list(cells.values())


def _visit(drivers: dict[Seat, Driver], made: Requests, cell: Cell, seconds: float) -> str:
    """Adds samples to the cell. Returns what went wrong."""
    seats = [seat for seat, driver in drivers.items() if driver.supports(made.load)]
    if not any(name in PEERS for name, _ in seats):
        return "no peer has this command"
    try:
        costs = {}
        for seat in seats:
            costs[seat] = max(drivers[seat].prepare(made), 1e-6)
        # The same for all servers, because connections share the cost of waking up. Costly commands need few.
        peer_cost = min(cost for (name, _), cost in costs.items() if name in PEERS)
        connections = int(min(made.connections, seconds / peer_cost, ROUND_SAMPLES_MAX * seconds / max(costs.values())))
        for seat in seats:
            drivers[seat].widen(max(1, connections))
        for turn in range(SAMPLES):
            for seat in seats[turn:] + seats[:turn]:
                cell.samples.setdefault(seat, []).append(drivers[seat].sample(seconds))
    except LoadFailed as failure:
        drivers[seat].server.check_alive()
        drivers[seat].reconnect()
        return f"{seat[0]} on {seat[1]} cores: {failure}"
    return ""
