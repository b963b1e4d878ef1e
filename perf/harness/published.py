"""The parts of the README and the manual that `perf/headline` writes, all from one result."""

import itertools
import math
import statistics
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path

from . import capacity, figures, results, targets
from .headline_charts import rates_chart, steps_chart
from .load import is_bound_by_generator
from .marks import with_part
from .readings import (
    BOUND_MICROS,
    CURVE_PIPELINE,
    DEFAULTS,
    FULL,
    GOAL_RATE,
    LOADED,
    MEMCACHED,
    OUTSIDE_P99,
    P99,
    PLANNING,
    SCALING,
    SECOND_CORE,
    SECURED,
    SHALLOW_TITLES,
    STEP_TITLES,
    STEPS,
    Place,
    cells_of,
    crossing,
    fixed_rates,
    latencies_at,
    rate_curve,
    samples_at,
    server_title,
    server_titles,
    step_latencies,
    step_place,
)
from .results import Result
from .servers import ROOT

SERVERS = ("coronet", "redis", "valkey", "memcached", "floor")
CHART, RATES_CHART, SAMPLES = "perf/charts/headline.svg", "perf/charts/rates.svg", "perf/charts/headline.json"
PIPELINES = {1: "no pipelining", 16: "pipeline of 16"}
SIZES = {64: "64 B", 1024: "1 KiB"}
LOADS = {(size, pipeline): f"{SIZES[size]}, {PIPELINES[pipeline]}" for size in SIZES for pipeline in PIPELINES}
# The clauses of the README's first sentence. Each has cells of STEPS, from the easiest to the hardest.
CONDITIONS = {
    "with default priorities and pipelines of 16": {"alone": "for the node alone", "everything on": "with everything on"},
    "with `core-realtime yes` and pipelines of 16": {
        "real-time, alone": "for the node alone",
        "real-time, no AOF": "with eviction, a replica and the cluster bus",
        "real-time, appendfsync no": "with everything on except the AOF's sync",
        "real-time, everything on": "with everything on",
    },
    "with `core-realtime yes` and everything on": {
        "real-time, everything on": "with pipelines of 16",
        "real-time, everything on, pipeline 8": "with pipelines of 8",
        "real-time, everything on, pipeline 4": "with pipelines of 4",
        "real-time, everything on, pipeline 1": "without pipelining",
    },
}
GOAL = "Coronet's goal is 200,000 requests/s for each core with a p99 under 1 ms"
# The cells of SCALING.
ARRANGEMENTS = ("one core", "main port", "core ports", "two nodes")
# The cells of STEPS with default priorities, which stand beside the peers' and in no other table.
EVERYTHING_ON, ALONE, FLOOR = "everything on", "alone", "floor"
# The cell of SECURED at partial load.
PARTIAL = "pipeline 1, 30,000/s"

# A table's row titles, each with what gives a server's figure, a scenario and a cell. The figure is empty if it was not measured.
Rows = dict[str, tuple[Callable[[Result, Place], str], str, str]]


def _one_core(size: int, pipeline: int, server: str = "coronet") -> Place:
    return "headline-cpu", f"{size} B, pipeline {pipeline}", server


def _two_cores(size: int, pipeline: int, port: str) -> Place:
    return "headline-cores", f"{size} B, pipeline {pipeline}, {port}", "coronet"


def _median(result: Result, place: Place, metric: str = targets.CPU) -> float:
    return float(statistics.median(result.values(*place, metric).values()))


def _key_overhead(result: Result, size: int, server: str = "coronet") -> float:
    return _median(result, ("headline-memory", f"{size} B with a TTL", server), "residentBytesPerKey")


def _under_bound(result: Result, place: Place, metric: str = P99) -> str:
    """Of the place's whole scenario. The range is that of the curves through the worst and the best samples."""
    scenario, _, server = place
    if not (curve := rate_curve(result, server, metric, scenario)):
        return ""

    def form(rate: float) -> str:
        """Rounded down, so that it never names a rate at which the curve is above the bound."""
        if rate == math.inf:
            return f"over {max(curve):,}"
        return f"{rate // 10_000 * 10_000:,.0f}" if rate else f"under {min(curve):,}"

    curves = curve, rate_curve(result, server, metric, scenario, max), rate_curve(result, server, metric, scenario, min)
    return figures.figure([crossing(each) for each in curves], form)


def _p99(result: Result, place: Place, metric: str = P99) -> str:
    return figures.figure(latencies_at(result, place, metric), figures.whole)


def _of(metric: str, form: figures.Form) -> Callable[[Result, Place], str]:
    return lambda result, place: figures.figure(result.values(*place, metric).values(), form)


_cpu = _of(targets.CPU, figures.micros)
_hits, _evicting = _of("hitShare", figures.share), _of("evictingShare", figures.share)
_bytes_per_key = _of("residentBytesPerKey", lambda overhead: figures.whole(capacity.KEY_BYTES + 1024 + overhead))


def _rate(result: Result, place: Place) -> str:
    limited = ["generatorShare" in each and is_bound_by_generator(each) for each in samples_at(result, place)]
    return "≥ " * statistics.median_high(limited or [False]) + _of("operationsPerSecond", figures.rate)(result, place)


def _goal_cells(result: Result) -> dict[int, str]:
    """Pipeline depth -> the cell at the goal's rate, the deepest first."""
    return {pipeline: cell for (pipeline, rate), cell in sorted(fixed_rates(result).items(), reverse=True) if rate == GOAL_RATE}


def _verdict(result: Result) -> str:
    subject = f"{GOAL}; in this run, with everything on, it"
    latencies = {depth: statistics.median(latencies_at(result, (LOADED, cell, "coronet"))) for depth, cell in _goal_cells(result).items()}
    if latencies[CURVE_PIPELINE] >= BOUND_MICROS:
        return f"{subject} misses the goal, even with pipelines of {CURVE_PIPELINE}."
    if crossing(rate_curve(result, "coronet")) < GOAL_RATE:
        return f"{subject} keeps that p99 at that rate with pipelines of {CURVE_PIPELINE}, but not at every lower rate."
    *_, depth = itertools.takewhile(lambda each: latencies[each] < BOUND_MICROS, latencies)
    missed = max((each for each in latencies if each < depth), default=0)
    if not missed:
        rest = "the smallest depth measured"
    elif latencies[missed] == math.inf:
        rest = f"but falls behind with pipelines of {missed}"
    else:
        rest = f"but with pipelines of {missed} the p99 is {latencies[missed] / 1000:.1f} ms"
    return f"{subject} meets the goal from a pipeline depth of {depth}, {rest}."


def _conditions(result: Result) -> str:
    """One sentence. A clause names the last step up to which the median p99 of all requests keeps the bound, and the step after it."""
    clauses = []
    for condition, ladder in CONDITIONS.items():
        micros = {words: statistics.median(found) for cell, words in ladder.items() if (found := step_latencies(result, cell))}
        if not micros:
            continue
        names = list(micros)
        held = next((index for index, words in enumerate(names) if micros[words] >= BOUND_MICROS), len(names))
        verdict = f"holds {names[held - 1]}" if held else f"does not hold, even {names[0]}"
        clauses.append(f"- {condition}, it {verdict}" + (f", but not {names[held]}" if 0 < held < len(names) else ""))
    return f"{GOAL}, and in this run:\n\n" + ";\n".join(clauses) + "."


def _origin(result: Result) -> str:
    """The version and the machine that were measured."""
    host = result.environment
    virtual = "" if host["hypervisor"] == "none seen" else " virtual"
    processor = host["cpu"].replace("(R)", "").replace("(TM)", "")
    return f"{server_title(result)} on {host['cores']}{virtual} CPUs ({processor}), Linux {host['kernel'].partition('-')[0]}, over loopback"


def _by_server(result: Result, rows: Rows, corner: str = "", has_floor: bool = False, best: str = "") -> str:
    """With `best`, which is "lowest" or "highest", a last column divides Coronet's figure by that peer's."""
    titles, lines = server_titles(result), []
    for title, (figure, scenario, cell) in rows.items():
        own, *peers = (figure(result, (scenario, cell, server)) for server in titles)
        floor = figure(result, (scenario, cell, "floor")) if has_floor else ""
        lines.append([title, own, *peers, floor, best and figures.quotient(own, peers, max if best == "highest" else min)])
    return figures.table([corner, *titles.values(), "Floor", f"Coronet / {best} peer"], lines)


def source(result: Result) -> str:
    return (
        f"The figures are medians from one run of `perf/headline`, with {_origin(result)}. "
        "An unsteady figure has its lowest and highest sample in parentheses."
    )


def headline(result: Result) -> str:
    if STEPS not in result.measured_scenarios():
        return _headline_without_steps(result)
    method = (
        f"The figures are medians from one run of `perf/headline`, with {_origin(result)}. The servers take turns in short rounds, "
        "and a ratio has its 90 % confidence interval in parentheses."
    )
    shown = _beside_best_peer(result)
    method += " ≥ marks a rate that the load generator limited." * ("≥" in shown)
    return "\n\n".join([_conditions(result), f"![p99 at 200,000 requests/s, as features are added]({CHART})", shown, method])


def _beside_best_peer(result: Result) -> str:
    """A row that lacks Coronet or every peer is left out, so each row is full."""
    rows = {
        "Peak requests/s": (_rate, targets.RATE, *_one_core(1024, 16)[:2]),
        "The same without pipelining": (_rate, targets.RATE, *_one_core(1024, 1)[:2]),
        "With TLS, a user and cluster mode: peak requests/s": (_rate, targets.RATE, SECURED, "pipeline 16"),
        "Memcached's protocol, no pipelining: peak requests/s": (_rate, targets.RATE, MEMCACHED, "pipeline 1"),
        "Default settings, `redis-benchmark`, no pipelining, 1 client: `GET`s/s of 100 B": (_rate, targets.RATE, DEFAULTS, "1 client"),
        "The same with 50 clients": (_rate, targets.RATE, DEFAULTS, "50 clients"),
        "Full cache: CPU per `SET` of 100 B that evicts, pipelines of 32, µs": (_cpu, targets.CPU, FULL, "100 B, LRU"),
        "Resident bytes per key with 1 KiB and a TTL": (_bytes_per_key, "residentBytesPerKey", "headline-memory", "1024 B with a TTL"),
    }
    lines = []
    for title, (figure, metric, scenario, cell) in rows.items():
        peer = targets.best_cache(result, scenario, cell, metric)
        own, theirs = (figure(result, (scenario, cell, server)).partition(" (")[0] for server in ("coronet", peer))
        if own and theirs:
            # The bytes per key are shown with key and value, so an interval of the overhead alone would not fit them.
            found = figure is not _bytes_per_key and targets.interval(result, scenario, cell, metric)
            ratio = figures.quotient(own, [theirs]) + (f" ({found[0]:.2f}\N{EN DASH}{found[1]:.2f})" if found else "")
            lines.append([title, own, theirs, server_title(result, peer), ratio])
    return figures.table(["", server_title(result), "Best peer", "Which is", "Coronet / best peer"], lines)


def _headline_without_steps(result: Result) -> str:
    """For a result of Coronet 0.7.0 or earlier, which has neither the steps nor short rounds."""
    rows: Rows = {
        "**Alone**, no pipelining: peak requests/s": (_rate, *_one_core(1024, 1)[:2]),
        "Alone: peak requests/s": (_rate, *_one_core(1024, 16)[:2]),
        "Alone: p99 at 200,000 requests/s, µs": (_p99, LOADED, "200,000/s, alone"),
        "**Everything on**: p99 at 200,000 requests/s, µs": (_p99, LOADED, "200,000/s"),
        "**Full cache**: CPU per `SET` of 100 B that evicts, pipelines of 32, µs": (_cpu, FULL, "100 B, LRU"),
        "**Default settings**, `redis-benchmark`, no pipelining, 1 client: `GET`s/s of 100 B": (_rate, DEFAULTS, "1 client"),
        "The same with 50 clients": (_rate, DEFAULTS, "50 clients"),
        "**Two cores**, core ports, 25 % `SET`, 64 B, pipelines of 400: requests/s": (_rate, SCALING, "core ports"),
        "The same through the main port": (_rate, SCALING, "main port"),
        "The same on one core": (_rate, SCALING, "one core"),
        "**Memory**: resident bytes per key with 1 KiB and a TTL": (_bytes_per_key, "headline-memory", "1024 B with a TTL"),
    }
    shown = _by_server(result, rows)
    method = source(result) + " ≥ marks a rate that the load generator limited." * ("≥" in shown)
    return "\n\n".join([_verdict(result), f"![p99 against the rate, with everything on]({CHART})", shown, method])


def peaks(result: Result) -> str:
    rows: Rows = {}
    for pipeline, title in PIPELINES.items():
        rows[f"1 KiB, {title}"] = _rate, *_one_core(1024, pipeline)[:2]
        rows[f"1 KiB, {title}, with TLS"] = _rate, SECURED, f"pipeline {pipeline}"
        rows[f"1 KiB, {title}, Memcached's protocol"] = _rate, MEMCACHED, f"pipeline {pipeline}"
    return _by_server(result, rows, "Peak requests/s")


def costs(result: Result) -> str:
    rows: Rows = {title: (_cpu, *_one_core(*load)[:2]) for load, title in LOADS.items()}
    for cell, title in {"pipeline 1": PIPELINES[1], PARTIAL: f"{PIPELINES[1]}, at 30,000 requests/s", "pipeline 16": PIPELINES[16]}.items():
        rows[f"1 KiB, {title}, with TLS"] = _cpu, SECURED, cell
    return _by_server(result, rows, "CPU per request, µs", has_floor=True, best="lowest")


def full(result: Result) -> str:
    rows: Rows = {cell["name"]: (_cpu, FULL, cell["name"]) for cell in cells_of(result, FULL)}
    return _by_server(result, rows, "CPU per `SET`, µs", best="lowest")


def latency(result: Result) -> str:
    rows: Rows = {
        "Requests/s until the p99 reaches 1 ms": (_under_bound, LOADED, ""),
        "The same outside pauses": (partial(_under_bound, metric=OUTSIDE_P99), LOADED, ""),
    }

    def step(figure: Callable[[Result, Place], str], cell: str = EVERYTHING_ON) -> tuple[Callable[[Result, Place], str], str, str]:
        """The floor has no features, and a cell of its own."""
        return lambda found, at: figure(found, step_place(FLOOR) if at[1:] == (EVERYTHING_ON, "floor") else at), STEPS, cell

    at_goal: Rows = {f"p99 with pipelines of {depth}, µs": (_p99, LOADED, cell) for depth, cell in _goal_cells(result).items()}
    at_goal |= {
        f"p99 with pipelines of {CURVE_PIPELINE}, µs": step(_p99),
        "p99 outside pauses, µs": step(partial(_p99, metric=OUTSIDE_P99)),
        "Requests left out around pauses, %": step(_of("leftOutShare", figures.share)),
        "CPU per request, µs": step(_cpu),
        "Reads that hit, %": step(_hits),
        "Writes that evict, %": step(_evicting),
        "Alone: p99, µs": step(_p99, ALONE),
        "Alone: CPU per request, µs": step(_cpu, ALONE),
    }
    parts = [_by_server(result, rows, has_floor=True), _by_server(result, at_goal, "At 200,000 requests/s", has_floor=True)]
    if STEPS in result.measured_scenarios():
        parts = [steps(result), f"![p99 against the rate, with everything on](../{RATES_CHART})", *parts]
    return "\n\n".join(parts)


def steps(result: Result) -> str:
    rows = [
        [
            title,
            *(figures.figure(step_latencies(result, cell, metric), figures.whole) for metric in (P99, OUTSIDE_P99)),
            _of("leftOutShare", figures.share)(result, step_place(cell)),
            _cpu(result, step_place(cell)),
        ]
        for cell, title in (STEP_TITLES | SHALLOW_TITLES).items()
        if cell not in (FLOOR, ALONE, EVERYTHING_ON)
    ]
    head = ["At 200,000 requests/s", "p99 of all requests, µs", "p99 outside pauses, µs", "Left out, %", "CPU per request, µs"]
    return figures.table(head, rows)


def cores(result: Result) -> str:
    rows = []
    for load, title in LOADS.items():
        one, two = _cpu(result, _one_core(*load)), [_cpu(result, _two_cores(*load, port)) for port in ("main port", "core ports")]
        rows.append([title, one, *two, *(figures.quotient(each, [one]) for each in two)])
    head = ["CPU per request, µs", "One core", "Main port", "Core ports", "Main port / one core", "Core ports / one core"]
    return figures.table(head, rows)


def scaling(result: Result) -> str:
    rows = []
    for title, figure in {"Peak requests/s": _rate, "CPU per request, µs": _cpu}.items():
        one, *two, nodes = (figure(result, (SCALING, cell, "coronet")) for cell in ARRANGEMENTS)
        rows.append([title, one, *two, nodes, *(figures.quotient(each, [nodes]) for each in two)])
    return figures.table(["", *map(str.capitalize, ARRANGEMENTS), "Main port / two nodes", "Core ports / two nodes"], rows)


def mixed(result: Result) -> str:
    rows: Rows = {
        "`GET`, `MGET` and `SET` of 1 KiB in pipelines of 60, two cores": (_cpu, "headline-mixed", "pipeline 60"),
        "Ten kinds of request in pipelines of 400, two cores": (_cpu, SECOND_CORE, "two cores"),
        "Ten kinds of request in pipelines of 400, one core": (_cpu, SECOND_CORE, "one core"),
    }
    rates: Rows = {f"Ten kinds of request, {cell}": (_rate, SECOND_CORE, cell) for cell in ("two cores", "one core")}
    return f"{_by_server(result, rows, 'CPU per request, µs', best='lowest')}\n\n{_by_server(result, rates, 'Peak requests/s')}"


def defaults(result: Result) -> str:
    if DEFAULTS not in result.measured_scenarios():
        return figures.NO_SAMPLES
    cells = [cell["name"] for cell in cells_of(result, DEFAULTS)]
    others = {"p99 in µs": _of(P99, figures.whole), "Preemptions per request": _of("clientPreemptionsPerOperation", "{:.3f}".format)}
    rates = _by_server(result, {cell: (_rate, DEFAULTS, cell) for cell in cells}, "Requests/s", best="highest")
    rows: Rows = {f"{title}, {cell}": (figure, DEFAULTS, cell) for title, figure in others.items() for cell in cells}
    return f"{rates}\n\n{_by_server(result, rows)}"


def _planned(result: Result, figure: Callable[[Result, Place], str], variant: str = "") -> list[str]:
    """A figure of PLANNING at the peak, for each of PIPELINES."""
    return [figure(result, (PLANNING, f"peak, pipeline {pipeline}{variant}", "coronet")) for pipeline in PIPELINES]


def plan_inputs(result: Result) -> str:
    rows = [
        ["`c`: CPU per request on two cores through the main port, µs", *_planned(result, _cpu, ", two cores")],
        ["`c` on one core, which forwards nothing, µs", *_planned(result, _cpu)],
        ["Peak requests/s of one core", *_planned(result, _rate)],
        ["`r`: requests/s of one core until the p99 reaches 1 ms", "", _under_bound(result, (PLANNING, "", "coronet"))],
        ["Reads that hit, %", *_planned(result, _hits)],
        ["Writes that evict, %", *_planned(result, _evicting)],
        ["`m`: resident bytes per key beyond key and value, with a TTL", *[f"{_key_overhead(result, 1024):.0f}"] * 2],
        ["`m` for values of 64 B", *[f"{_key_overhead(result, 64):.0f}"] * 2],
    ]
    return f"{figures.table(['Input', *map(str.capitalize, PIPELINES.values())], rows)}\n\n{source(result)}"


def plan_example(result: Result) -> str:
    """Calculated from the inputs as they are printed. Their CPU time includes replication."""
    if PLANNING not in result.measured_scenarios():
        return figures.NO_SAMPLES
    loads = {
        title.capitalize(): capacity.Inputs(1024, pipeline, figures.number(micros), 0, round(_key_overhead(result, 1024)))
        for (pipeline, title), micros in zip(PIPELINES.items(), _planned(result, _cpu, ", two cores"), strict=True)
    }
    if rate := figures.number(_under_bound(result, (PLANNING, "", "coronet")).removeprefix("over ")):
        micros = _planned(result, _cpu)[-1]
        bounded = replace(loads["Pipeline of 16"], request_micros=figures.number(micros), core_rate=rate)
        loads["Pipeline of 16, core ports, p99 under 1 ms"] = bounded
    return figures.table(["", *loads], capacity.example(list(loads.values())))


def _inputs(result: Result) -> list[capacity.Inputs]:
    """Rounded as they are shown, so that a reader's calculation gives the same result."""
    return [
        capacity.Inputs(
            size,
            pipeline,
            round(_median(result, _two_cores(size, pipeline, "core ports")), 2),
            round(_median(result, ("headline-replica", f"pipeline {pipeline}", "coronet")), 2),
            round(_key_overhead(result, size)),
        )
        for size, pipeline in LOADS
    ]


def inputs(result: Result) -> str:
    loads = _inputs(result)
    rows = [
        ["`c`: CPU per request on two cores, with core ports, µs", *(f"{load.request_micros:.2f}" for load in loads)],
        ["`s`: CPU per `SET` of 64 B with a replica, µs", *(f"{load.replicated_set_micros:.2f}" for load in loads)],
        ["`m`: resident bytes per key beyond key and value, with a TTL", *(f"{load.key_overhead_bytes:.0f}" for load in loads)],
    ]
    origin = f"Measured with {_origin(result)}."
    return f"{figures.table(['Input', *LOADS.values()], rows)}\n\n{origin}"


def example(result: Result) -> str:
    return figures.table(["", *LOADS.values()], capacity.example(_inputs(result)))


#: Page -> the name of each marked part, and what writes it.
PAGES: dict[str, dict[str, Callable[[Result], str]]] = {
    "README.md": {"headline": headline},
    "docs/performance.md": {make.__name__: make for make in (source, defaults, peaks, costs, full, latency, cores, scaling, mixed)},
    "docs/capacity.md": {"inputs": plan_inputs, "example": plan_example},
    "perf/docs/results.md": {"inputs": inputs, "example": example},
}


def write(result: Result, root: Path) -> None:
    """Writes the checkout's pages, with new figures, under `root`. If one cannot be made, none is written."""
    has_steps = STEPS in result.measured_scenarios()
    texts = {CHART: steps_chart(result), RATES_CHART: rates_chart(result)} if has_steps else {CHART: rates_chart(result)}
    for page, parts in PAGES.items():
        texts[page] = (ROOT / page).read_text()
        for name, make in parts.items():
            texts[page] = with_part(texts[page], name, make(result))
    for page, text in texts.items():
        (root / page).parent.mkdir(parents=True, exist_ok=True)
        (root / page).write_text(text)
    results.write(result, root / SAMPLES)
