"""The tables and the chart that `perf/latency` writes."""

from collections.abc import Mapping, Sequence

from . import machine, table
from .distributed import rig
from .marks import with_part
from .servers import ROOT
from .tail import Plan, Row, Runs

CHART = "perf/charts/percentiles.svg"
P50, P99, P999, MAX = "latencyMicrosP50", "latencyMicrosP99", "latencyMicrosP999", "latencyMicrosMax"


def _micros(runs: Runs, metric: str) -> str:
    return "overloaded" if runs.is_overloaded else f"{runs.median(metric):,.0f}"


def _method(plan: Plan) -> str:
    return f"Measured by `perf/latency` on {rig.CPUS} CPUs ({machine.cpu_model()}): medians of {plan.repeats} runs of {plan.seconds:g} s."


def headline(rows: Sequence[Row], titles: Mapping[str, str], plan: Plan) -> str:
    """`titles`: what readers call each server."""
    cells = [
        [f"{name} at {row.rate:,} requests/s, pipeline of {row.pipeline}", *(_micros(row.runs[server], metric) for server in titles)]
        for row in rows for name, metric in (("Median", P50), ("p99", P99))
    ]
    return f"{table.markdown(['Latency, µs', *titles.values()], cells)}\n\n![Latency by percentile]({CHART})\n\n{_method(plan)}"


def ratios(rows: Sequence[Row], events: Mapping[str, Runs], plan: Plan) -> str:
    head = ["Pipeline", "Operations/s", "Median / floor's", "p99 / floor's", "CPU at full load / best peer's", "Turns under 250 µs of CPU"]
    cells = [
        [f"{row.pipeline}", f"{row.rate:,}", f"{row.ratio(P50):.2f}", f"{row.ratio(P99):.2f}",
         f"{row.cpu_ratio:.2f}" if row.cpu_ratio else "-", f"{100 * row.short_turns:.2f} %"]
        for row in rows
    ]
    parts = [table.markdown(head, cells)]
    if events:
        title = f"Latency in µs of {2 * plan.seconds:g} s at pipeline {rows[-1].pipeline}, with one"
        head = [title, "Which took, s", "Median", "p99", "p99.9", "Max"]
        cells = [
            [event, f"{runs.median('eventSeconds'):.1f}", *(_micros(runs, metric) for metric in (P50, P99, P999, MAX))]
            for event, runs in events.items()
        ]
        parts.append(table.markdown(head, cells))
    parts.append(_method(plan))
    if any(row.rate < plan.rate for row in rows):
        parts.append(f"A rate below {plan.rate:,} is the highest that these CPUs carried with the node, its replica and the load.")
    return "\n\n".join(parts)


def chart(rows: Sequence[Row], titles: Mapping[str, str]) -> str:
    from . import charts, style

    figure, panels = style.figure(columns=len(rows), height=4.2, share_y=True)
    ends = [
        charts.draw_percentiles(panel, {name: row.runs[name].percentiles for name in titles}, titles, last=99.9, room=1.2)
        for panel, row in zip(panels, rows, strict=True)
    ]
    for panel, row in zip(panels, rows, strict=True):
        panel.set_title(f"{row.rate:,} requests/s, pipeline of {row.pipeline}", loc="left", fontsize=11)
    subtitle = "One core with eviction, an AOF, a replica and the cluster bus; 95 % GET of 1 KiB. Lower is better."
    style.finish(figure, "Latency by percentile", subtitle)
    for panel, each in zip(panels, ends, strict=True):
        style.label_ends(panel, each)
    return str(style.svg(figure, "percentiles"))


def publish(rows: Sequence[Row], events: Mapping[str, Runs], titles: Mapping[str, str], plan: Plan) -> None:
    """If one part cannot be made, none is written."""
    parts = {"README.md": headline(rows, titles, plan), "perf/measurements.md": ratios(rows, events, plan)}
    texts = {page: with_part((ROOT / page).read_text(), "latency", part, script="latency") for page, part in parts.items()}
    for page, text in (texts | {CHART: chart(rows, titles)}).items():
        (ROOT / page).write_text(text)
