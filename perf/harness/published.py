"""The parts of the README and the manual that `perf/headline` writes, all from one result."""

import math
import statistics
from collections.abc import Callable
from pathlib import Path

from . import capacity, results, stats, table, tail, targets
from .load import is_bound_by_generator
from .marks import with_part
from .results import Result
from .servers import ROOT

SERVERS = ("coronet", "redis", "valkey", "floor")
CHART, SAMPLES = "perf/charts/headline.svg", "perf/charts/headline.json"
PIPELINES = {1: "no pipelining", 16: "pipeline of 16"}
SIZES = {64: "64 B", 1024: "1 KiB"}
LOADS = {(size, pipeline): f"{SIZES[size]}, {PIPELINES[pipeline]}" for size in SIZES for pipeline in PIPELINES}
LOADED, BOUND, GOAL = "headline-latency", "p99 under 1 ms", "200,000/s"
BOUND_MICROS = 1000
P99, OUTSIDE_P99 = "latencyMicrosP99", "outsideMicrosP99"

# Where samples are: a scenario, one of its cells and a server.
Place = tuple[str, str, str]


def _one_core(size: int, pipeline: int, server: str = "coronet") -> Place:
    return "headline-cpu", f"{size} B, pipeline {pipeline}", server


def _two_cores(size: int, pipeline: int, port: str) -> Place:
    return "headline-cores", f"{size} B, pipeline {pipeline}, {port}", "coronet"


def _median(result: Result, place: Place, metric: str = targets.CPU) -> float:
    return float(statistics.median(result.values(*place, metric).values()))


def _key_overhead(result: Result, size: int, server: str = "coronet") -> float:
    return _median(result, ("headline-memory", f"{size} B with a TTL", server), "residentBytesPerKey")


def _titles(result: Result) -> dict[str, str]:
    """What readers call each server that was measured."""
    peers = {name: f"{name.capitalize()} {result.programs[name]['version']}" for name in ("redis", "valkey")}
    return {"coronet": "Coronet"} | peers | ({"floor": "Floor"} if "floor" in result.programs else {})


def _samples(result: Result, place: Place) -> list[dict[str, float]]:
    return [each.metrics for each in result.measurements if (each.scenario, each.cell, each.server) == place]


def _ratio(result: Result, own: Place, other: Place) -> str:
    """Of CPU time, as in the tables of results.md: the median of the ratios within each repetition."""
    ratios = stats.paired_ratios(result.values(*own, targets.CPU), result.values(*other, targets.CPU))
    return f"{stats.median(ratios):.2f}" if ratios else "-"


def _latency(result: Result, cell: str, server: str, metric: str) -> float:
    """Infinite for a server that was mostly overloaded, at that rate or a lower one. Without a probe, all requests count."""
    samples = _samples(result, (LOADED, cell, server))
    wanted = len(_samples(result, (LOADED, cell, "coronet"))) if server != "coronet" else 0
    found = [math.inf if tail.is_overloaded(each) else each.get(metric, each[P99]) for each in samples]
    return float(statistics.median(found + [math.inf] * (max(1, wanted) - len(found))))


def _goal(result: Result, server: str, metric: str) -> str:
    micros = _latency(result, GOAL, server, metric)
    if micros == math.inf:
        return "overloaded"
    shares = result.values(LOADED, GOAL, server, "leftOutShare").values()
    if metric == P99:
        return f"{micros:,.0f}"
    return f"{micros:,.0f} ({100 * statistics.median(shares):.0f} %)" if shares else "no probe"


def _under_bound(result: Result, server: str, metric: str, limit: str) -> str:
    rate = _median(result, (LOADED, BOUND, server), metric)
    is_limited = statistics.median_high(each == "generator" for each in result.details(LOADED, BOUND, server, limit))
    return f"{'≥ ' if is_limited else ''}{round(rate, -3):,.0f}" if rate else "none"


def _verdict(result: Result) -> str:
    if _latency(result, GOAL, "coronet", P99) < BOUND_MICROS:
        outcome = "is reached with everything on and pipelines of 16, over all requests"
    elif _latency(result, GOAL, "coronet", OUTSIDE_P99) < BOUND_MICROS:
        outcome = "is reached with pipelines of 16 outside this machine's pauses, but not over all requests"
    else:
        outcome = "is not reached on this machine"
    unpipelined = _median(result, _one_core(1024, 1), "operationsPerSecond")
    rest = "; without pipelining, one core does not reach that rate" if unpipelined < 200_000 and "not reached" not in outcome else ""
    return f"The design's goal of 200,000 requests/s per core with a p99 under 1 ms {outcome}{rest}."


def _rate(result: Result, place: Place) -> str:
    if not (samples := _samples(result, place)):
        return ""
    is_limited = statistics.median_high(map(is_bound_by_generator, samples))
    return f"{'≥ ' if is_limited else ''}{round(_median(result, place, 'operationsPerSecond'), -3):,.0f}"


def _table(head: list[str], rows: list[list[str]]) -> str:
    return "\n".join(f"| {' | '.join(row)} |" for row in [head, ["---", *["--:"] * (len(head) - 1)], *rows])


def _machine(result: Result) -> str:
    host = result.environment
    virtual = "" if host["hypervisor"] == "none seen" else " virtual"
    return f"{host['cores']}{virtual} CPUs ({host['cpu']}), Linux {host['kernel'].partition('-')[0]}, over loopback"


def headline(result: Result) -> str:
    def stored(place: Place, metric: str, digits: int, base: int = 0) -> str:
        return f"{base + _median(result, place, metric):,.{digits}f}" if _samples(result, place) else ""

    cells: dict[str, Callable[[str], str]] = {
        "Everything on: requests/s with a p99 under 1 ms": lambda server: _under_bound(result, server, "underBoundPerSecond", "limit"),
        "The same outside pauses": lambda server: _under_bound(result, server, "underBoundOutsidePerSecond", "outsideLimit"),
        "Everything on: p99 at 200,000 requests/s, µs": lambda server: _goal(result, server, P99),
        "The same outside pauses (share left out)": lambda server: _goal(result, server, OUTSIDE_P99),
        "Peak requests/s, no pipelining": lambda server: _rate(result, _one_core(1024, 1, server)),
        "The same with TLS, a user and cluster mode": lambda server: _rate(result, ("headline-production", "pipeline 1", server)),
        "Peak requests/s, pipeline of 16": lambda server: _rate(result, _one_core(1024, 16, server)),
        "The same with TLS, a user and cluster mode ": lambda server: _rate(result, ("headline-production", "pipeline 16", server)),
        "Mixed pipelines on two cores: CPU per request, µs": lambda server: stored(
            ("headline-mixed", "pipeline 60", server), targets.CPU, 1),
        "Resident bytes per key with 1 KiB and a TTL": lambda server: stored(
            ("headline-memory", "1024 B with a TTL", server), "residentBytesPerKey", 0, capacity.KEY_BYTES + 1024),
    }
    titles = _titles(result)
    rows = [[title.strip(), *map(cell, titles)] for title, cell in cells.items()]
    method = f"Medians of one run of `perf/headline` on {_machine(result)}. Rates vary by about a fifth between repetitions."
    method += " ≥ marks a rate that the load generator limited." * any("≥" in cell for row in rows for cell in row)
    picture = f"![p99 against the rate, with everything on]({CHART})"
    return "\n\n".join([_verdict(result), picture, _table(["", *titles.values()], rows), method])


def ratios(result: Result) -> str:
    rows = []
    for (size, pipeline), title in LOADS.items():
        own = _one_core(size, pipeline)
        others = (_one_core(size, pipeline, name) for name in (targets.best_peer(result, *own[:2]), "floor"))
        two = (_ratio(result, _two_cores(size, pipeline, port), own) for port in ("main port", "core ports"))
        rows.append([title, *(_ratio(result, own, other) for other in others), *two])
    for pipeline, title in PIPELINES.items():
        cell = "headline-production", f"pipeline {pipeline}"
        ratio = _ratio(result, (*cell, "coronet"), (*cell, targets.best_peer(result, *cell)))
        rows.append([f"1 KiB, {title}, with TLS, a user and cluster mode", ratio, "", "", ""])
    head = ["CPU time per request", "One core / best peer", "One core / floor", "Two cores / one, main port", "Two cores / one, core ports"]
    return f"{_table(head, rows)}\n\nFrom [perf/docs/results.md](../perf/docs/results.md), measured on {_machine(result)}."


def _inputs(result: Result) -> list[capacity.Inputs]:
    """Rounded as they are shown, so that a reader's calculation gives the same result."""
    return [
        capacity.Inputs(
            size, pipeline, round(_median(result, _two_cores(size, pipeline, "core ports")), 2),
            round(_median(result, ("headline-replica", f"pipeline {pipeline}", "coronet")), 2), round(_key_overhead(result, size)))
        for size, pipeline in LOADS
    ]


def inputs(result: Result) -> str:
    loads = _inputs(result)
    rows = [
        ["`c`: CPU per request on two cores, with core ports, µs", *(f"{load.request_micros:.2f}" for load in loads)],
        ["`s`: CPU per `SET` of 64 B with a replica, µs", *(f"{load.replicated_set_micros:.2f}" for load in loads)],
        ["`m`: resident bytes per key beyond key and value, with a TTL", *(f"{load.key_overhead_bytes:.0f}" for load in loads)],
    ]
    source = f"From [perf/docs/results.md](../perf/docs/results.md), measured on {_machine(result)}."
    return f"{_table(['Input', *LOADS.values()], rows)}\n\n{source}"


def bound(result: Result) -> str:
    rate = _under_bound(result, "coronet", "underBoundOutsidePerSecond", "outsideLimit")
    return (
        f"With eviction, an AOF, a replica, values of 1 KiB and pipelines of 16, `r` is {rate} outside the pauses of the machine "
        "that the inputs come from."
    )


def example(result: Result) -> str:
    return _table(["", *LOADS.values()], capacity.example(_inputs(result)))


def chart(result: Result) -> str:
    from . import style

    figure, axes = style.figure(columns=2, height=4.2, share_y=True)
    rates = {cell["name"]: cell["options"]["rate"] for cell in result.scenarios[LOADED]["cells"] if "rate" in cell["options"]}
    top = 20 * BOUND_MICROS
    for axis, (metric, title) in zip(axes, {P99: "All requests", OUTSIDE_P99: "Outside the machine's pauses"}.items(), strict=True):
        for server, name in _titles(result).items():
            # An overloaded server leaves the chart at the top.
            micros = [min(_latency(result, cell, server, metric), 100 * top) for cell in rates]
            axis.plot([rate / 1000 for rate in rates.values()], micros, marker="o", markersize=4, color=style.colour(server), label=name)
        axis.axhline(BOUND_MICROS, color=style.colour("ink"), linestyle="--", linewidth=1)
        axis.set(yscale="log", ylim=(50, top), xlim=(0, None), xlabel="Thousand requests a second")
        axis.set_yticks([100, 300, BOUND_MICROS, 3000, 10_000], ["0.1 ms", "0.3 ms", "1 ms", "3 ms", "10 ms"])
        axis.minorticks_off()
        axis.set_title(title, loc="left", fontsize=11)
    axes[0].legend(loc="lower right", frameon=False, ncols=2, fontsize=9)
    subtitle = "One core with eviction, an AOF, a replica and the cluster bus; 95 % GET of 1 KiB, pipelines of 16. Lower is better."
    return str(style.svg(style.finish(figure, "p99 against the rate", subtitle), "headline"))


#: Page -> the name of each marked part, and what writes it.
PAGES = {
    "README.md": {"headline": headline},
    "docs/performance.md": {"ratios": ratios},
    "docs/capacity.md": {"inputs": inputs, "bound": bound, "example": example},
    "perf/docs/results.md": {"figures": lambda result: table.whole(result, has_targets=False)},
}


def write(result: Result, root: Path) -> None:
    """Writes the checkout's pages, with new figures, under `root`. If one cannot be made, none is written."""
    texts = {CHART: chart(result)}
    for page, parts in PAGES.items():
        texts[page] = (ROOT / page).read_text()
        for name, make in parts.items():
            texts[page] = with_part(texts[page], name, make(result))
    for page, text in texts.items():
        (root / page).parent.mkdir(parents=True, exist_ok=True)
        (root / page).write_text(text)
    results.write(result, root / SAMPLES)
