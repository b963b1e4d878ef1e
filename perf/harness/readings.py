"""Finds the latencies in a result of `perf/headline`, for its tables and its charts alike."""

import itertools
import math
import statistics
from collections.abc import Callable
from typing import Any

from . import lineup, tail
from .results import Result

# What readers call the servers that are compared.
NAMES = {"coronet": "Coronet", "redis": "Redis", "valkey": "Valkey", "memcached": "memcached", "other": "Other"}
LOADED, SECURED, SECOND_CORE = "headline-latency", "headline-production", "headline-second-core"
SCALING, DEFAULTS, FULL, PLANNING = "headline-scaling", "headline-defaults", "headline-full", "headline-planning"
STEPS, MEMCACHED = "headline-steps", "headline-memcached"
# The cells of STEPS, and what readers call them.
STEP_TITLES = {
    "floor": "The floor",
    "floor, disk writes": "The floor, beside as many disk writes as the AOF's",
    "alone": "The node alone",
    "real-time, alone": "Alone, with `core-realtime yes`",
    "real-time, no AOF": "Plus eviction, a replica and the cluster bus",
    "real-time, appendfsync no": "Plus an AOF with `appendfsync no`",
    "real-time, everything on": "Everything on: the same with `everysec`",
    "everything on": "Everything on, with default priorities",
}
SHALLOW_TITLES = {
    "real-time, everything on, pipeline 8": "Everything on, `core-realtime yes`, pipelines of 8",
    "real-time, everything on, pipeline 4": "The same with pipelines of 4",
    "real-time, everything on, pipeline 1": "The same without pipelining",
    "floor, disk writes, pipeline 4": "The floor beside disk writes, pipelines of 4",
}
GOAL_RATE, BOUND_MICROS = 200_000, 1000
# The pipeline depth of the curve of p99 against the rate.
CURVE_PIPELINE = 16
# Where the curve has an overloaded server: far above the top of the chart.
OVERLOADED_MICROS = 2_000_000
P99, OUTSIDE_P99 = "latencyMicrosP99", "outsideMicrosP99"
# Where samples are: a scenario, one of its cells and a server.
Place = tuple[str, str, str]


def server_title(result: Result, server: str = "coronet") -> str:
    """The server's name, and the version that the measured program reported."""
    return f"{NAMES[server]} {result.programs[server]['version']}".strip()


def server_titles(result: Result) -> dict[str, str]:
    return {server: server_title(result, server) for server in NAMES if server in result.programs}


def samples_at(result: Result, place: Place) -> list[dict[str, float]]:
    return [each.metrics for each in result.measurements if (each.scenario, each.cell, each.server) == place]


def latencies_at(result: Result, place: Place, metric: str = P99) -> list[float]:
    """Infinite where the server was overloaded, at that rate or a lower one. Without a probe, all requests count."""
    scenario, name, server = place
    cell = next((each for each in cells_of(result, scenario) if each["name"] == name), None)
    if not cell or server not in result.servers(scenario):
        return []
    if lineup.role(server) not in cell["options"].get("servers", lineup.NAMES):
        return []
    # No server is left out of the first cell.
    first = cells_of(result, scenario)[0]
    starts = len(samples_at(result, (scenario, first["name"], server))) // first["options"].get("rounds", 1)
    wanted: int = starts * cell["options"].get("rounds", 1)
    found = [math.inf if tail.is_overloaded(each) else each.get(metric, each[P99]) for each in samples_at(result, place)]
    return found + [math.inf] * (wanted - len(found))


def cells_of(result: Result, scenario: str) -> list[dict[str, Any]]:
    return list(result.scenarios.get(scenario, {}).get("cells", []))


def fixed_rates(result: Result, scenario: str = LOADED) -> dict[tuple[int, int], str]:
    """The cells with a fixed rate and a full cache, by pipeline depth and rate. The name has the rate, since a trial lowers the option."""
    cells = (cell for cell in cells_of(result, scenario) if "rate" in cell["options"] and not cell["options"].get("alone"))
    return {(cell["load"]["pipeline"], int(cell["name"].partition("/s")[0].replace(",", ""))): cell["name"] for cell in cells}


def rate_curve(
    result: Result, server: str, metric: str = P99, scenario: str = LOADED, pick: Callable[[list[float]], float] = statistics.median
) -> dict[int, float]:
    """Rate -> p99 in µs, by rising rate. The chart and every published rate under the bound come from this."""
    cells = {rate: cell for (pipeline, rate), cell in sorted(fixed_rates(result, scenario).items()) if pipeline == CURVE_PIPELINE}
    samples = {rate: latencies_at(result, (scenario, cell, server), metric) for rate, cell in cells.items()}
    return {rate: min(pick(each), OVERLOADED_MICROS) for rate, each in samples.items() if each}


def crossing(curve: dict[int, float], bound_micros: float = BOUND_MICROS) -> float:
    """The rate at which the chart's line first reaches the bound: 0 if it begins above, and infinite if it stays below."""
    if next(iter(curve.values())) >= bound_micros:
        return 0
    for (low, below), (high, above) in itertools.pairwise(curve.items()):
        if above >= bound_micros:
            # The chart's axis of latency is logarithmic.
            return low + (high - low) * math.log(bound_micros / below) / math.log(above / below)
    return math.inf


def step_place(cell: str) -> Place:
    return STEPS, cell, "floor" if cell.startswith("floor") else "coronet"


def step_latencies(result: Result, cell: str, metric: str = P99) -> list[float]:
    """Of every sample; infinite where the server was overloaded. Empty if the step was not measured."""
    return [math.inf if tail.is_overloaded(each) else each.get(metric, each[P99]) for each in samples_at(result, step_place(cell))]
