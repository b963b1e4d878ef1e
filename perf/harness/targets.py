"""The best peer of a cell, and the verdicts on cells that have a target (`options = { at-most = ... }`)."""

from . import lineup, stats
from .results import Result

CPU = "cpuMicrosPerOperation"
# Kind -> the metric that a target limits, and its name. A cost's target is a ratio to the best peer, as is one with `of-best-peer`.
LIMITED = {"cost": (CPU, "CPU"), "production": (CPU, "CPU"),
           "steady": ("latencyMicrosP99", "p99 µs"), "memory": ("usedBytesPerKey", "used B/key")}


def best_peer(result: Result, scenario: str, cell: str, metric: str = CPU) -> str:
    """The peer with the lowest median, or "" if none was measured."""
    costs = {name: stats.median(values.values()) for name in lineup.PEERS if (values := result.values(scenario, cell, name, metric))}
    return min(costs, key=lambda name: costs[name], default="")


def _is_ratio(result: Result, scenario: str, cell: str) -> bool:
    described = result.scenarios[scenario]
    is_cost = described["kind"] in ("cost", "production")
    return is_cost or any(each["options"].get("of-best-peer") for each in described["cells"] if each["name"] == cell)


def figure(result: Result, scenario: str, cell: str, server: str) -> float | None:
    """The median that is held against a cell's target; None if it was not measured."""
    metric, _ = LIMITED[result.scenarios[scenario]["kind"]]
    values = result.values(scenario, cell, server, metric)
    found = list(values.values())
    if _is_ratio(result, scenario, cell):
        found = stats.paired_ratios(values, result.values(scenario, cell, best_peer(result, scenario, cell, metric), metric))
    return stats.median(found) if found else None


def rows(result: Result) -> tuple[list[str], list[list[str]]]:
    """(headings, rows): one row for each cell that has a target."""
    builds = ["coronet"] + ["baseline"] * ("baseline" in result.programs)
    found = []
    for name, scenario in result.scenarios.items():
        for cell in scenario["cells"]:
            if (limit := cell["options"].get("at-most")) is None:
                continue
            figures = [figure(result, name, cell["name"], build) for build in builds]
            texts = ["-" if each is None else f"{each:.2f}" for each in figures]
            title = LIMITED[scenario["kind"]][1] + " / best peer" * _is_ratio(result, name, cell["name"])
            found.append([cell["name"], title, *texts, f"{limit:g}", _verdict(result, name, cell["name"], limit)])
    return ["", "figure", *builds, "at most", "verdict"], found


def _verdict(result: Result, scenario: str, cell: str, limit: float) -> str:
    measured = figure(result, scenario, cell, "coronet")
    if measured is None:
        return "not measured"
    # Requests that were never sent are in no percentile.
    unsent = result.values(scenario, cell, "coronet", "unsentShare").values()
    if unsent and stats.median(unsent) > 0:
        return "MISSED (overloaded)"
    return "met" if measured <= limit else "MISSED"
