"""The parts of the README and the manual that `perf/headline` writes, all from one result."""

import functools
import itertools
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
LOADED, SECURED, SECOND_CORE = "headline-latency", "headline-production", "headline-second-core"
SCALING = "headline-scaling"
DEFAULTS = "headline-defaults"
# The cells of SCALING, and what readers call them.
ARRANGEMENTS = {
    "one core": "One core",
    "main port": "Two cores, main port",
    "core ports": "Two cores, cluster client on core ports",
    "two nodes": "Two separate one-core nodes",
}
GOAL_RATE, BOUND_MICROS = 200_000, 1000
# The pipeline depth of the curve of p99 against the rate.
CURVE_PIPELINE = 16
# Where the curve has an overloaded server: far above the top of the chart.
OVERLOADED_MICROS = 2_000_000
# The cell of SECURED at partial load.
PARTIAL = "pipeline 1, 30,000/s"
P99, OUTSIDE_P99 = "latencyMicrosP99", "outsideMicrosP99"

# Where samples are: a scenario, one of its cells and a server.
Place = tuple[str, str, str]
# A table's row titles, each with what gives a server's figure. The figure is empty if it was not measured.
Rows = dict[str, Callable[[str], str]]


def _one_core(size: int, pipeline: int, server: str = "coronet") -> Place:
    return "headline-cpu", f"{size} B, pipeline {pipeline}", server


def _two_cores(size: int, pipeline: int, port: str) -> Place:
    return "headline-cores", f"{size} B, pipeline {pipeline}, {port}", "coronet"


def _median(result: Result, place: Place, metric: str = targets.CPU) -> float:
    return float(statistics.median(result.values(*place, metric).values()))


def _key_overhead(result: Result, size: int, server: str = "coronet") -> float:
    return _median(result, ("headline-memory", f"{size} B with a TTL", server), "residentBytesPerKey")


def _title(result: Result, server: str = "coronet") -> str:
    """The server's name, and the version that the measured program reported."""
    return f"{server.capitalize()} {result.programs[server]['version']}"


def _titles(result: Result, has_floor: bool = False) -> dict[str, str]:
    """What readers call each server that was measured."""
    titles = {server: _title(result, server) for server in ("coronet", "redis", "valkey")}
    return titles | ({"floor": "Floor"} if has_floor and "floor" in result.programs else {})


def _samples(result: Result, place: Place) -> list[dict[str, float]]:
    return [each.metrics for each in result.measurements if (each.scenario, each.cell, each.server) == place]


def _ratio(result: Result, own: Place, other: Place, metric: str = targets.CPU) -> str:
    """As in the tables of results.md: the median of the ratios within each repetition."""
    ratios = stats.paired_ratios(result.values(*own, metric), result.values(*other, metric))
    return f"{stats.median(ratios):.2f}" if ratios else "-"


def _latency(result: Result, cell: str, server: str, metric: str) -> float:
    """Infinite for a server that was mostly overloaded, at that rate or a lower one. Without a probe, all requests count."""
    samples = _samples(result, (LOADED, cell, server))
    wanted = len(_samples(result, (LOADED, cell, "coronet"))) if server != "coronet" else 0
    found = [math.inf if tail.is_overloaded(each) else each.get(metric, each[P99]) for each in samples]
    return float(statistics.median(found + [math.inf] * (max(1, wanted) - len(found))))


def _fixed_rates(result: Result) -> dict[tuple[int, int], str]:
    """The cells of LOADED that have a fixed rate, by pipeline depth and rate. The name has the rate, since a trial lowers the option."""
    cells = (cell for cell in result.scenarios[LOADED]["cells"] if "rate" in cell["options"])
    return {(cell["load"]["pipeline"], int(cell["name"].partition("/s")[0].replace(",", ""))): cell["name"] for cell in cells}


def _curve(result: Result, server: str, metric: str = P99) -> dict[int, float]:
    """Rate -> p99 in µs, by rising rate. The chart and every published rate under the bound come from this."""
    cells = {rate: cell for (pipeline, rate), cell in sorted(_fixed_rates(result).items()) if pipeline == CURVE_PIPELINE}
    return {rate: min(_latency(result, cell, server, metric), OVERLOADED_MICROS) for rate, cell in cells.items()}


def crossing(curve: dict[int, float]) -> float:
    """The rate at which the chart's line first reaches the bound: 0 if it begins above, and infinite if it stays below."""
    if next(iter(curve.values())) >= BOUND_MICROS:
        return 0
    for (low, below), (high, above) in itertools.pairwise(curve.items()):
        if above >= BOUND_MICROS:
            # The chart's axis of latency is logarithmic.
            return low + (high - low) * math.log(BOUND_MICROS / below) / math.log(above / below)
    return math.inf


def _under_bound(result: Result, server: str, metric: str = P99) -> str:
    """Rounded down, so that it never names a rate at which the curve is above the bound."""
    curve = _curve(result, server, metric)
    rate = crossing(curve)
    if rate == math.inf:
        return f"over {max(curve):,}"
    return f"{rate // 10_000 * 10_000:,.0f}" if rate else f"under {min(curve):,}"


def _at_goal(result: Result, server: str, metric: str, pipeline: int = CURVE_PIPELINE) -> str:
    cell = _fixed_rates(result).get((pipeline, GOAL_RATE), "")
    if not cell or (pipeline != CURVE_PIPELINE and server != "coronet"):
        return ""
    micros = _latency(result, cell, server, metric)
    if micros == math.inf:
        return "overloaded"
    if metric == P99:
        return f"{micros:,.0f}"
    shares = result.values(LOADED, cell, server, "leftOutShare").values()
    return f"{micros:,.0f} ({100 * statistics.median(shares):.0f} %)" if shares else "no probe"


def _goal_latencies(result: Result) -> dict[int, float]:
    """Pipeline depth -> Coronet's p99 at the goal's rate, the deepest first."""
    cells = sorted(_fixed_rates(result).items(), reverse=True)
    return {pipeline: _latency(result, cell, "coronet", P99) for (pipeline, rate), cell in cells if rate == GOAL_RATE}


def _verdict(result: Result) -> str:
    subject = "In this run, with everything on, Coronet"
    if crossing(_curve(result, "coronet")) <= GOAL_RATE:
        return f"{subject} misses the goal, even with pipelines of {CURVE_PIPELINE}."
    latencies = _goal_latencies(result)
    *_, depth = itertools.takewhile(lambda each: latencies[each] < BOUND_MICROS, latencies)
    missed = max((each for each in latencies if each < depth), default=0)
    if not missed:
        rest = "the smallest depth measured"
    elif latencies[missed] == math.inf:
        rest = f"but falls behind with pipelines of {missed}"
    else:
        rest = f"but with pipelines of {missed} the p99 is {latencies[missed] / 1000:.1f} ms"
    is_short = _median(result, _one_core(1024, 1), "operationsPerSecond") < GOAL_RATE
    unpipelined = " Without pipelining, one core does not reach that rate." * is_short
    return f"{subject} meets the goal from a pipeline depth of {depth}, {rest}.{unpipelined}"


def _rate(result: Result, place: Place) -> str:
    if not (samples := _samples(result, place)):
        return ""
    is_limited = statistics.median_high(map(is_bound_by_generator, samples))
    return f"{'≥ ' if is_limited else ''}{round(_median(result, place, 'operationsPerSecond'), -3):,.0f}"


def _table(head: list[str], rows: list[list[str]]) -> str:
    return "\n".join(f"| {' | '.join(row)} |" for row in [head, ["---", *["--:"] * (len(head) - 1)], *rows])


def _origin(result: Result) -> str:
    """The version and the machine that were measured."""
    host = result.environment
    virtual = "" if host["hypervisor"] == "none seen" else " virtual"
    processor = host["cpu"].replace("(R)", "").replace("(TM)", "")
    return f"{_title(result)} on {host['cores']}{virtual} CPUs ({processor}), Linux {host['kernel'].partition('-')[0]}, over loopback"


def _by_server(rows: Rows, titles: dict[str, str]) -> str:
    """Leaves out the rows that the result has no samples for."""
    filled = ([title, *map(figure, titles)] for title, figure in rows.items())
    return _table(["", *titles.values()], [row for row in filled if any(row[1:])])


def _cpu(result: Result, place: Place) -> str:
    return f"{_median(result, place):.1f}" if _samples(result, place) else ""


def _second_core(result: Result, server: str) -> str:
    """The rate with two CPUs; for Coronet also its ratio to one core's within each repetition."""
    one, two = (result.values(SECOND_CORE, cell, server, "operationsPerSecond") for cell in ("one core", "two cores"))
    gains = stats.paired_ratios(two, one)
    return _rate(result, (SECOND_CORE, "two cores", server)) + (f" ({stats.median(gains):.2f} × one core)" if gains else "")


def _second_core_note(result: Result) -> str:
    if not (peer := targets.best_peer(result, SECOND_CORE, "two cores")):
        return ""
    cost = _ratio(result, (SECOND_CORE, "two cores", "coronet"), (SECOND_CORE, "two cores", peer))
    crossing_cost = _ratio(result, (SECOND_CORE, "two cores", "coronet"), (SECOND_CORE, "one core", "coronet"))
    return (
        "The mixed pipelines hold 400 requests with values of 64 B, among them multi-key commands, transactions and scripts. "
        "Redis and Valkey run them on one thread. Coronet's two cores forward requests and coordinate those with keys on both, "
        f"so they need {crossing_cost} times one core's CPU time per request, and {cost} times {peer.capitalize()}'s."
    )


def _scaling(result: Result) -> str:
    """Two cores beside two separate nodes. Empty if the result has no such samples."""
    if SCALING not in result.measured_scenarios():
        return ""
    places, rate = {cell: (SCALING, cell, "coronet") for cell in ARRANGEMENTS}, "operationsPerSecond"
    rows = [
        [ARRANGEMENTS[cell], f"{round(_median(result, place, rate), -3):,.0f}", _ratio(result, place, places["two nodes"], rate)]
        for cell, place in places.items()
    ]
    figures = _table(["75 % `GET` and 25 % `SET` of 64 B, pipelines of 400", "Peak requests/s", "Relative to two nodes"], rows)
    cost = _ratio(result, places["main port"], places["core ports"])
    return (
        f"{figures}\n\nThrough the main port, which forwards, these requests need {cost} times as much CPU time as through core ports. "
        "The load generator runs on the same machine, so the separate nodes show what a second CPU can add there."
    )


def headline(result: Result) -> str:
    rows: Rows = {
        "Everything on, pipelines of 16: requests/s until the p99 reaches 1 ms": lambda server: _under_bound(result, server),
        "No pipelining: peak requests/s": lambda server: _rate(result, _one_core(1024, 1, server)),
        "TLS, no pipelining: µs of CPU per request at the peak": lambda server: _cpu(result, (SECURED, "pipeline 1", server)),
        "TLS, no pipelining: µs of CPU per request at 30,000 requests/s": lambda server: _cpu(result, (SECURED, PARTIAL, server)),
        "Two cores, main port, mixed pipelines: peak requests/s": lambda server: _second_core(result, server),
        "Resident bytes per key with 1 KiB and a TTL": lambda server: (
            f"{capacity.KEY_BYTES + 1024 + _key_overhead(result, 1024, server):,.0f}"
        ),
    }
    figures = _by_server(rows, _titles(result))
    method = (
        f"The figures below are those of {_origin(result)}. "
        "They are medians of one run of `perf/headline`; rates vary by about a fifth between repetitions."
    )
    method += " ≥ marks a rate that the load generator limited." * ("≥" in figures)
    picture = f"![p99 against the rate, with everything on]({CHART})"
    return "\n\n".join(filter(None, [method, _verdict(result), picture, figures, _second_core_note(result), _scaling(result)]))


def peaks(result: Result) -> str:
    rows: Rows = {}
    for pipeline, title in PIPELINES.items():
        for name, (scenario, cell) in {
            "": _one_core(1024, pipeline)[:2], ", with TLS, a user and cluster mode": (SECURED, f"pipeline {pipeline}"),
        }.items():  # fmt: skip
            rows[f"Peak requests/s, 1 KiB, {title}{name}"] = functools.partial(_peak, result, scenario, cell)
    return _by_server(rows, _titles(result))


def _peak(result: Result, scenario: str, cell: str, server: str) -> str:
    return _rate(result, (scenario, cell, server))


def latency(result: Result) -> str:
    rows: Rows = {
        "Requests/s until the p99 reaches 1 ms": lambda server: _under_bound(result, server),
        "Requests/s until the p99 outside pauses reaches 1 ms": lambda server: _under_bound(result, server, OUTSIDE_P99),
        "p99 at 200,000 requests/s, µs": lambda server: _at_goal(result, server, P99),
        "p99 outside pauses at 200,000 requests/s, µs (share left out)": lambda server: _at_goal(result, server, OUTSIDE_P99),
    }
    for pipeline in _goal_latencies(result):
        if pipeline != CURVE_PIPELINE:
            title = f"p99 at 200,000 requests/s with pipelines of {pipeline}, µs"
            rows[title] = functools.partial(_at_goal, result, metric=P99, pipeline=pipeline)
    return _by_server(rows, _titles(result, has_floor=True))


def mixed(result: Result) -> str:
    rows: Rows = {
        "`GET`, `MGET` and `SET` of 1 KiB in pipelines of 60, two cores": lambda server: (
            _cpu(result, ("headline-mixed", "pipeline 60", server))
        ),
        "Ten kinds of request in pipelines of 400, two cores": lambda server: _cpu(result, (SECOND_CORE, "two cores", server)),
        "Ten kinds of request in pipelines of 400, one core": lambda server: _cpu(result, (SECOND_CORE, "one core", server)),
    }
    return _by_server(rows, _titles(result))


def defaults(result: Result) -> str:
    """The ratio is that of the rounded rates, so that a reader's division gives the same result."""
    if DEFAULTS not in result.measured_scenarios():
        return "The published run has no samples of this load."
    titles, cells = _titles(result), [cell["name"] for cell in result.scenarios[DEFAULTS]["cells"]]

    def medians(cell: str, metric: str) -> list[float]:
        return [_median(result, (DEFAULTS, cell, server), metric) for server in titles]

    rows = []
    for cell in cells:
        own, *peers = rates = [round(rate, -2) for rate in medians(cell, "operationsPerSecond")]
        rows.append([f"Requests/s, {cell}", *(f"{rate:,.0f}" for rate in rates), f"{own / max(peers):.2f}" if any(peers) else "-"])
    for title, metric, form in [("p99 in µs", P99, ",.0f"), ("Preemptions per request", "clientPreemptionsPerOperation", ".3f")]:
        rows += [[f"{title}, {cell}", *(format(each, form) for each in medians(cell, metric)), ""] for cell in cells]
    return _table(["", *titles.values(), "Coronet / faster peer"], rows)


def ratios(result: Result) -> str:
    rows = []
    for (size, pipeline), title in LOADS.items():
        own = _one_core(size, pipeline)
        others = (_one_core(size, pipeline, name) for name in (targets.best_peer(result, *own[:2]), "floor"))
        two = (_ratio(result, _two_cores(size, pipeline, port), own) for port in ("main port", "core ports"))
        rows.append([title, *(_ratio(result, own, other) for other in others), *two])
    for name, title in {"pipeline 1": PIPELINES[1], PARTIAL: f"{PIPELINES[1]}, at 30,000 requests/s", "pipeline 16": PIPELINES[16]}.items():
        if peer := targets.best_peer(result, SECURED, name):
            ratio = _ratio(result, (SECURED, name, "coronet"), (SECURED, name, peer))
            rows.append([f"1 KiB, {title}, with TLS, a user and cluster mode", ratio, "", "", ""])
    head = ["CPU time per request", "One core / best peer", "One core / floor", "Two cores / one, main port", "Two cores / one, core ports"]
    return f"{_table(head, rows)}\n\nFrom [perf/docs/results.md](../perf/docs/results.md), measured with {_origin(result)}."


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
    source = f"From [perf/docs/results.md](results.md), measured with {_origin(result)}."
    return f"{_table(['Input', *LOADS.values()], rows)}\n\n{source}"


def bound(result: Result) -> str:
    rate = _under_bound(result, "coronet", OUTSIDE_P99)
    return (
        f"With eviction, an AOF, a replica, values of 1 KiB and pipelines of 16, `r` is {rate} outside the pauses of the machine "
        "that the inputs come from."
    )


def example(result: Result) -> str:
    return _table(["", *LOADS.values()], capacity.example(_inputs(result)))


def chart(result: Result) -> str:
    from . import style

    figure, [axis] = style.figure(height=4.0)
    for server, name in _titles(result).items():
        curve = _curve(result, server)
        axis.plot([rate / 1000 for rate in curve], list(curve.values()), marker="o", markersize=4, color=style.colour(server), label=name)
    axis.axhline(BOUND_MICROS, color=style.colour("ink"), linestyle="--", linewidth=1)
    axis.set(yscale="log", ylim=(50, 20 * BOUND_MICROS), xlim=(0, None), xlabel="Thousand requests a second")
    axis.set_yticks([100, 300, BOUND_MICROS, 3000, 10_000], ["0.1 ms", "0.3 ms", "1 ms", "3 ms", "10 ms"])
    axis.minorticks_off()
    axis.legend(loc="lower right", frameon=False, ncols=3, fontsize=9)
    subtitle = "One core with eviction, an AOF, a replica and the cluster bus; 95 % GET of 1 KiB, pipelines of 16. Lower is better."
    return str(style.svg(style.finish(figure, "p99 of all requests against the rate", subtitle), "headline"))


#: Page -> the name of each marked part, and what writes it.
PAGES = {
    "README.md": {"headline": headline},
    "docs/performance.md": {"peaks": peaks, "ratios": ratios, "latency": latency, "mixed": mixed, "defaults": defaults},
    "perf/docs/capacity.md": {"inputs": inputs, "bound": bound, "example": example},
    "perf/docs/results.md": {"figures": lambda result: f"Measured: {_title(result)}.\n\n{table.whole(result, has_targets=False)}"},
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
