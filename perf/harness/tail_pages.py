"""The tables that `perf/latency` writes."""

from collections.abc import Mapping, Sequence

from . import machine, table
from .distributed import rig
from .marks import with_part
from .servers import ROOT
from .tail import Plan, Row, Runs

P50, P99, P999, MAX = "latencyMicrosP50", "latencyMicrosP99", "latencyMicrosP999", "latencyMicrosMax"
OUTSIDE_P99 = "outsideMicrosP99"


def _micros(runs: Runs, metric: str) -> str:
    return "overloaded" if runs.is_overloaded else f"{runs.median(metric):,.0f}"


def _method(plan: Plan) -> str:
    return f"Measured by `perf/latency` on {rig.CPUS} CPUs ({machine.cpu_model()}): medians of {plan.repeats} runs of {plan.seconds:g} s."


def _outside(runs: Runs) -> list[str]:
    """The p99 outside the host's pauses, and the share of the requests that it leaves out."""
    if runs.is_overloaded or not runs.has_probe:
        return ["-", "-"]
    return [_micros(runs, OUTSIDE_P99), f"{100 * runs.median('leftOutShare'):.0f} %"]


def latencies(rows: Sequence[Row], titles: Mapping[str, str]) -> str:
    """`titles`: what readers call each server."""
    cells = [
        [title, f"{row.pipeline}", f"{row.rate:,}", _micros(row.runs[name], P50), _micros(row.runs[name], P99), *_outside(row.runs[name])]
        for row in rows for name, title in titles.items()
    ]
    text = table.markdown(["Latency, µs", "Pipeline", "Operations/s", "Median", "p99", "p99 outside pauses", "Left out"], cells)
    has_probe = all(runs.has_probe for row in rows for runs in row.runs.values())
    return text if has_probe else f"{text}\n\nPauses of the host are not told apart, because the probe needs real-time priority."


def ratios(rows: Sequence[Row], events: Mapping[str, Runs], plan: Plan) -> str:
    head = ["Pipeline", "p99 outside pauses / floor's", "CPU at full load / best peer's", "Turns under 250 µs of CPU"]
    cells = [
        [f"{row.pipeline}", f"{row.ratio(OUTSIDE_P99):.2f}" if row.runs["floor"].has_probe else "-",
         f"{row.cpu_ratio:.2f}" if row.cpu_ratio else "-", f"{100 * row.short_turns:.2f} %"]
        for row in rows
    ]
    parts = [table.markdown(head, cells)]
    if events:
        title = f"Latency in µs of {2 * plan.seconds:g} s at pipeline {rows[-1].pipeline}, with one"
        head = [title, "Which took, s", "Median", "p99", "p99.9", "Max", "p99 outside pauses", "Left out"]
        cells = [
            [event, f"{runs.median('eventSeconds'):.1f}", *(_micros(runs, metric) for metric in (P50, P99, P999, MAX)), *_outside(runs)]
            for event, runs in events.items()
        ]
        parts.append(table.markdown(head, cells))
    parts.append(_method(plan))
    if any(row.rate < plan.rate for row in rows):
        parts.append(f"A rate below {plan.rate:,} is the highest that these CPUs carried with the node, its replica and the load.")
    return "\n\n".join(parts)


def publish(text: str) -> None:
    page = ROOT / "perf/docs/measurements.md"
    page.write_text(with_part(page.read_text(), "latency", text, script="latency"))
