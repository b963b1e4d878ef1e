"""The parts of the README and the manual that `perf/headline` writes, all from one result."""

import statistics
from pathlib import Path

from . import capacity, results, table, targets
from .load import is_bound_by_generator
from .marks import with_part
from .results import Result
from .servers import ROOT

SERVERS = ("coronet", "redis", "valkey", "floor")
CHART, SAMPLES = "perf/charts/headline.svg", "perf/charts/headline.json"
PIPELINES = {1: "no pipelining", 16: "pipeline of 16"}
SIZES = {64: "64 B", 1024: "1 KiB"}
LOADS = {(size, pipeline): f"{SIZES[size]}, {PIPELINES[pipeline]}" for size in SIZES for pipeline in PIPELINES}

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


def _columns(result: Result, pipeline: int) -> dict[str, Place]:
    """The README's servers by title. Each has one core: a second would share its CPU with the load."""
    peers = {f"{name.capitalize()} {result.programs[name]['version']}": _one_core(64, pipeline, name) for name in ("redis", "valkey")}
    floor = {"Floor": _one_core(64, pipeline, "floor")} if "floor" in result.programs else {}
    return {"Coronet": _one_core(64, pipeline)} | peers | floor


def _rate(result: Result, place: Place) -> str:
    samples = [each.metrics for each in result.measurements if (each.scenario, each.cell, each.server) == place]
    is_limited = statistics.median_high(map(is_bound_by_generator, samples))
    return f"{'≥ ' if is_limited else ''}{round(_median(result, place, 'operationsPerSecond'), -3):,.0f}"


def _table(head: list[str], rows: list[list[str]]) -> str:
    return "\n".join(f"| {' | '.join(row)} |" for row in [head, ["---", *["--:"] * (len(head) - 1)], *rows])


def _machine(result: Result) -> str:
    host = result.environment
    virtual = "" if host["hypervisor"] == "none seen" else " virtual"
    return f"{host['cores']}{virtual} CPUs ({host['cpu']}), Linux {host['kernel'].partition('-')[0]}, over loopback"


def headline(result: Result) -> str:
    rows = [[f"Requests/s, {title}", *(_rate(result, place) for place in _columns(result, pipeline).values())]
            for pipeline, title in PIPELINES.items()]
    present = [server for server in SERVERS if server in result.programs]
    overhead = ["" if server == "floor" else f"{_key_overhead(result, 64, server):.0f}" for server in present]
    rows.append(["Resident bytes of overhead per key with a TTL", *overhead])
    method = (
        f"Measured by `perf/headline` on {_machine(result)}: 95 % GET, 5 % SET, 64-byte values.\n"
        "≥ marks a rate that the load generator limited."
    )
    return f"{_table(['One core', *_columns(result, 1)], rows)}\n\n![Server CPU time per request]({CHART})\n\n{method}"


def ratios(result: Result) -> str:
    rows = []
    for (size, pipeline), title in LOADS.items():
        own = _median(result, _one_core(size, pipeline))
        peer = min(_median(result, _one_core(size, pipeline, name)) for name in ("redis", "valkey"))
        floor = f"{own / _median(result, _one_core(size, pipeline, 'floor')):.2f}" if "floor" in result.programs else "-"
        two = (f"{_median(result, _two_cores(size, pipeline, port)) / own:.2f}" for port in ("main port", "core ports"))
        rows.append([title, f"{own / peer:.2f}", floor, *two])
    head = ["CPU time per request", "One core / best peer", "One core / floor", "Two cores / one, main port", "Two cores / one, core ports"]
    return f"{_table(head, rows)}\n\nRatios of the medians in [perf/results.md](../perf/results.md), measured on {_machine(result)}."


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
    return f"{_table(['Input', *LOADS.values()], rows)}\n\nFrom [perf/results.md](../perf/results.md), measured on {_machine(result)}."


def example(result: Result) -> str:
    return _table(["", *LOADS.values()], capacity.example(_inputs(result)))


def chart(result: Result) -> str:
    from . import style

    figure, axes = style.figure(columns=len(PIPELINES), height=3.1)
    for axis, (pipeline, title) in zip(axes, PIPELINES.items(), strict=True):
        columns = _columns(result, pipeline)
        micros = [_median(result, place) for place in columns.values()]
        colours = [style.colour("coronet" if server == "coronet" else "quiet") for _, _, server in columns.values()]
        axis.bar_label(axis.barh(list(columns), micros, height=0.6, color=colours), fmt="%.2f µs", padding=4)
        axis.set(xlim=(0, max(micros) * 1.3), xticks=[])
        axis.set_title(title.capitalize(), loc="left", fontsize=11)
        axis.spines["bottom"].set_visible(False)
        axis.grid(False)
        axis.invert_yaxis()
    subtitle = "95 % GET and 5 % SET of 64 bytes, kernel time included. Shorter is better; each panel has its own scale."
    return str(style.svg(style.finish(figure, "Server CPU time per request", subtitle), "headline"))


#: Page -> the name of each marked part, and what writes it.
PAGES = {
    "README.md": {"headline": headline},
    "docs/performance.md": {"ratios": ratios},
    "docs/capacity.md": {"inputs": inputs, "example": example},
    "perf/results.md": {"figures": table.whole},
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
