"""Verdicts on counts and times. The verdicts and exit statuses are those of `comparison`."""

import math
import shutil
import subprocess
from dataclasses import dataclass, field

from .. import comparison
from .counts import Counts

COUNT_THRESHOLD = 0.02
# A count that changes by less than this per request has not changed, even if it was zero.
NEGLIGIBLE = 0.005
PAIRS_MIN = 7
FUNCTIONS_MAX = 5
TIME, BYTES = "CPU time in µs", "bytes per key"


@dataclass
class Finding:
    """One metric of one case. Larger is worse."""

    case: str
    metric: str
    verdict: str
    old: float | None = None
    new: float | None = None
    ratio: float | None = None
    # Of times only.
    interval: tuple[float, float] | None = None
    pairs: int | None = None
    # The functions that have grown most, with the instructions per request that each has gained.
    grown: dict[str, float] = field(default_factory=dict)
    reason: str = ""


def of_count(case: str, metric: str, old: float, new: float, threshold: float) -> Finding:
    ratio = new / old if old else math.inf if new else 1.0
    verdict = "same" if abs(new - old) < NEGLIGIBLE else comparison.verdict(ratio, ratio, threshold)
    return Finding(case, metric, verdict, old, new, ratio if math.isfinite(ratio) else None)


def of_counts(case: str, old: Counts, new: Counts, threshold: float) -> list[Finding]:
    found = [of_count(case, metric, old.metrics[metric], value, threshold)
             for metric, value in new.metrics.items() if metric in old.metrics]
    for finding in found:
        if finding.metric == "instructions" and finding.verdict == "worse" and old.instructions_by_function:
            finding.grown = grown_functions(old.instructions_by_function, new.instructions_by_function)
    return found


def grown_functions(old: dict[str, float], new: dict[str, float]) -> dict[str, float]:
    """By readable names, which also join the specialisations of one function."""
    symbols = list(old.keys() | new.keys())
    growth: dict[str, float] = {}
    for symbol, name in zip(symbols, demangled(symbols), strict=True):
        growth[name] = growth.get(name, 0) + new.get(symbol, 0) - old.get(symbol, 0)
    return {name: growth[name] for name in sorted(growth, key=lambda name: -growth[name])[:FUNCTIONS_MAX] if growth[name] >= 1}


def demangled(symbols: list[str]) -> list[str]:
    if not shutil.which("swift"):
        return symbols
    result = subprocess.run(["swift", "demangle", "--simplified"], input="\n".join(symbols), capture_output=True, text=True, check=True)
    return [name.removeprefix("specialized ") for name in result.stdout.splitlines()]


def confirmed(first: Finding, second: Finding) -> Finding:
    """A count is a regression only if a second run says so too."""
    if first.verdict == "worse" and second.verdict != "worse":
        first.verdict, first.reason = "unconfirmed", f"a second run counted {second.old:.4g} and {second.new:.4g}"
    return first


def of_times(case: str, pairs: list[tuple[float, float]], threshold: float) -> Finding:
    if not pairs:
        return Finding(case, TIME, "too few repetitions", pairs=0)
    old, new = (dict(enumerate(side)) for side in zip(*pairs, strict=True))
    line = comparison.paired("", case, TIME, old, new, threshold, PAIRS_MIN)
    interval = (line.low, line.high) if len(pairs) >= PAIRS_MIN else None
    return Finding(case, TIME, line.verdict, line.before, line.after, line.ratio, interval, len(pairs))


def unmeasured(case: str, metric: str, reason: str) -> Finding:
    return Finding(case, metric, "not measured", reason=reason)


def status(findings: list[Finding]) -> int:
    verdicts = {finding.verdict for finding in findings}
    if "worse" in verdicts:
        return comparison.REGRESSION
    return comparison.NO_REGRESSION if verdicts and verdicts.isdisjoint(comparison.UNDECIDED) else comparison.CANNOT_TELL
