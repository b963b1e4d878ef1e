"""Two builds on one machine, set against each other: did it get worse?

Between two results, CPU time and the rate under a latency bound are compared as a ratio to the floor or, where the floor is not
measured, to redis-server, within each repetition: what the machine did to both cancels. Counts (system calls, bytes) are compared
as they are. Two builds of one run took turns, so they are compared in pairs. A verdict is given only where the interval of the
ratio allows one:

    worse       the whole interval is above the budget
    better      the whole interval is below its mirror image
    same        the whole interval lies between
    no worse    the whole interval is below the budget, and the mirror image is in it
    too noisy   the budget is in the interval: more repetitions, or a quieter machine
"""

import argparse
import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from . import stats, table
from .results import Result

# The exit statuses of every program that compares two builds.
NO_REGRESSION, REGRESSION, INCOMPARABLE, CANNOT_TELL = 0, 1, 2, 3
# How much more time an operation may take, unless --threshold says otherwise.
THRESHOLD = 0.10
CPU, UNDER_BOUND = "cpuMicrosPerOperation", "microsPerOperationUnderBound"
# Kind of scenario -> the time that is judged whether or not the scenario has a budget.
TIMES = {"cost": CPU, "production": CPU, "scaling": CPU, "defaults": CPU, "full": CPU, "commands": CPU, "replay": CPU,
         "loaded": UNDER_BOUND}
# What CPU time is set against, in this order of liking.
REFERENCES = ("floor", "redis", "memcached", "valkey")
RELATIVE = (CPU, UNDER_BOUND)
# Fewer repetitions than this on either side allow no verdict on what scatters. What kinds of scenario count does not.
REPETITIONS_MIN = 3
COUNTED_KINDS = ("count", "memory")
# A cell of perf/commands has a few samples of milliseconds, mostly from one start of the servers, so its interval leaves out how
# starts differ. Among two thousand cells, some lie above the threshold by chance. Up to this much, such a cell is `unconfirmed`.
COMMAND_SCATTER = 0.75
UNDECIDED = ("unconfirmed", "too noisy", "too few repetitions", "not measured")
# In the order of a report.
VERDICTS = ("worse", *UNDECIDED, "better", "no worse", "same")


class Incomparable(ValueError):
    """Two results that say nothing about each other."""


@dataclass(frozen=True)
class Line:
    """One metric of one cell. `ratio` is after / before; above one is worse."""

    scenario: str
    cell: str
    metric: str
    against: str
    before: float
    after: float
    ratio: float
    low: float
    high: float
    budget: float
    verdict: str


def compare(before: Result, after: Result, server: str = "coronet", threshold: float = THRESHOLD) -> list:
    """A line for each judged metric of each cell that both have."""
    here, there = before.environment["machine"], after.environment["machine"]
    if here != there:
        raise Incomparable(f"they come from different machines ({here}, {there}): measure both on one")
    if before.options.get("connections") != after.options.get("connections"):
        raise Incomparable("they were measured with different numbers of connections")
    lines, old = [], before.by_cell()
    for name, cell, new, metric, budget in _judged(after, threshold):
        line = (name, cell) in old and _line(old[name, cell], new, name, cell, metric, budget, server)
        lines += [line] if line else []
    if not lines:
        raise Incomparable("they have no judged scenario in common")
    return lines


def against_baseline(result: Result, threshold: float = THRESHOLD) -> list[Line]:
    """A line for each judged metric of a run in which `coronet` and `baseline` took turns."""
    lines = []
    for name, cell, part, metric, budget in _judged(result, threshold):
        old, new = (part.values(name, cell, server, metric) for server in ("baseline", "coronet"))
        if old or new:
            lines.append(paired(name, cell, metric, old, new, budget, _repetitions_min(result, name)))
    return lines


def paired(
    scenario: str, cell: str, metric: str, old: dict[int, float], new: dict[int, float], budget: float, pairs_min: int = REPETITIONS_MIN
) -> Line:
    """Judges costs that were measured side by side. `old` and `new` are by repetition."""
    ratios = stats.paired_ratios(new, old)
    if not ratios:
        return _unmeasured(scenario, cell, metric, budget)
    low, high = stats.median_interval(ratios)
    return Line(scenario, cell, metric, "", stats.median(old.values()), stats.median(new.values()), stats.median(ratios), low, high,
                budget, verdict(low, high, budget) if len(ratios) >= pairs_min else "too few repetitions")


def time_budget(threshold: float, own: float = THRESHOLD) -> float:
    """A scenario's `own` budget can only tighten the threshold. One that is no stricter than the default is ignored, so that a
    saved result with such a budget obeys a larger --threshold too."""
    return min(threshold, own) if own < THRESHOLD else threshold


def _judged(result: Result, threshold: float) -> Iterator[tuple[str, str, Result, str, float]]:
    """Scenario, cell, that cell's part of the result, metric and budget."""
    for (name, cell), part in result.by_cell().items():
        described = result.scenarios[name]
        implied = {TIMES[described["kind"]]: THRESHOLD} if described["kind"] in TIMES else {}
        for metric, own in (implied | described["budget"]).items():
            yield name, cell, part, metric, time_budget(threshold, float(own)) if metric in RELATIVE else float(own)


def _repetitions_min(result: Result, scenario: str) -> int:
    return 1 if result.scenarios[scenario]["kind"] in COUNTED_KINDS else REPETITIONS_MIN


def _unmeasured(scenario: str, cell: str, metric: str, budget: float) -> Line:
    """For a cell that only one of the builds has figures for, as when the other has crashed."""
    return Line(scenario, cell, metric, "", math.nan, math.nan, math.nan, math.nan, math.nan, budget, "not measured")


def _line(before, after, scenario, cell, metric, budget, server):
    reference = _reference(before, after, scenario, cell, server, metric) if metric in RELATIVE else ""
    old, new = (_series(result, scenario, cell, metric, server, reference) for result in (before, after))
    if not old and not new:
        return None
    if not old or not new or not stats.median(old):
        return _unmeasured(scenario, cell, metric, budget)
    ratio, low, high = stats.ratio_interval(old, new)
    enough = min(len(old), len(new)) >= _repetitions_min(after, scenario)
    line = Line(scenario, cell, metric, reference, stats.median(old), stats.median(new), ratio, low, high, budget,
                verdict(low, high, budget) if enough else "too few repetitions")
    may_be_chance = scenario == "commands" and line.verdict == "worse" and low <= 1 + COMMAND_SCATTER
    return replace(line, verdict="unconfirmed") if may_be_chance else line


def _reference(before, after, scenario, cell, server, metric):
    for name in REFERENCES:
        # Another version of a server is another yardstick.
        is_same = len({result.programs.get(name, {}).get("version") for result in (before, after)}) == 1
        if name != server and is_same and all(result.values(scenario, cell, name, metric) for result in (before, after)):
            return name
    return ""


def _series(result, scenario, cell, metric, server, reference) -> list:
    values = result.values(scenario, cell, server, metric)
    if not reference:
        return list(values.values())
    return stats.paired_ratios(values, result.values(scenario, cell, reference, metric))


def verdict(low: float, high: float, budget: float) -> str:
    worst, best = 1 + budget, 1 / (1 + budget)
    if low > worst:
        return "worse"
    if high > worst:
        return "too noisy"
    if high < best:
        return "better"
    return "same" if low >= best else "no worse"


def regressions(lines: list) -> list:
    return [line for line in lines if line.verdict == "worse"]


def status(lines: Sequence[Line], is_complete: bool = True) -> int:
    """The exit status. A regression counts even if other lines are undecided, or a scenario has failed."""
    if any(line.verdict == "worse" for line in lines):
        return REGRESSION
    is_decided = is_complete and lines and not any(line.verdict in UNDECIDED for line in lines)
    return NO_REGRESSION if is_decided else CANNOT_TELL


def report(lines: Sequence[Line], scenarios: Sequence[str]) -> str:
    """A table, which of `scenarios` it says nothing about, and a last line that counts the verdicts."""
    head = ["scenario", "cell", "metric", "set against", "before", "after", "after / before", "99 % interval", "budget", "verdict"]
    rows = [[line.scenario, line.cell, line.metric, line.against or "-", *_figures(line), f"+{line.budget * 100:g} %", line.verdict]
            for line in sorted(lines, key=lambda line: (VERDICTS.index(line.verdict), -line.ratio))]
    counts = {verdict: sum(line.verdict == verdict for line in lines) for verdict in VERDICTS}
    judged = {line.scenario for line in lines}
    others = ", ".join(name for name in scenarios if name not in judged)
    summary = ", ".join(f"{count} {verdict}" for verdict, count in counts.items() if count)
    return "\n\n".join(filter(None, [rows and table.markdown(head, rows), others and f"Not compared: {others}.", summary]))


def _figures(line: Line) -> list[str]:
    if line.verdict == "not measured":
        return ["-"] * 4
    return [table.written(line.before, "short"), table.written(line.after, "short"), f"{line.ratio:.2f}", f"{line.low:.2f} - {line.high:.2f}"]


def add_threshold(parser: argparse.ArgumentParser) -> None:
    """Adds --threshold, which is given in percent and stored as a fraction."""

    def percent(text: str) -> float:
        if not 0 < float(text) < math.inf:
            raise argparse.ArgumentTypeError("must be a positive number")
        return float(text) / 100

    parser.add_argument("--threshold", type=percent, default=THRESHOLD, metavar="PERCENT",
                        help=f"how much more time an operation may take than before; default {THRESHOLD * 100:g}")
