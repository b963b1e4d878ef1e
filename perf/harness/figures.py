"""Figures as the users' pages print them. A ratio is calculated from the printed text, so a reader's division gives the same result."""

import math
import re
import statistics
from collections.abc import Callable, Collection, Iterable, Sequence

from . import stats

# A figure is unsteady if its quartiles are further apart than this share of the median.
UNSTEADY = 0.10
NO_SAMPLES = "The published run has no samples of this load."

Form = Callable[[float], str]


def whole(value: float) -> str:
    return "overloaded" if value == math.inf else f"{value:,.0f}"


def rate(value: float) -> str:
    return whole(round(value, -3 if value >= 100_000 else -2))


def micros(value: float) -> str:
    return f"{value:.1f}" if value >= 10 else f"{value:.2f}"


def share(value: float) -> str:
    return f"{100 * value:.1f}"


def figure(samples: Collection[float], form: Form) -> str:
    """The median, with the lowest and highest sample if it is unsteady. Empty without samples."""
    if not samples:
        return ""
    median, low, high = (form(each) for each in (statistics.median(samples), min(samples), max(samples)))
    is_unsteady = math.inf in samples or not statistics.median(samples) or 2 * stats.spread(list(samples)) > UNSTEADY
    return f"{median} ({low}\N{EN DASH}{high})" if is_unsteady and low != high else median


def number(text: str) -> float:
    """The median that a figure shows, or 0 if it shows none."""
    found = re.match(r"[\d,.]+", text.removeprefix("≥ "))
    return float(found[0].replace(",", "")) if found else 0


def quotient(own: str, others: Iterable[str], best: Callable[[list[float]], float] = min) -> str:
    """One figure divided by the best of the others. Empty if either is missing."""
    divisors = [each for each in map(number, others) if each]
    return f"{number(own) / best(divisors):.2f}" if number(own) and divisors else ""


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """Leaves out the rows and columns without figures."""
    filled = [row for row in rows if any(row[1:])]
    columns = [index for index in range(len(head)) if any(row[index] for row in filled)]
    lines = [head, ["---", *["--:"] * (len(head) - 1)], *filled]
    return "\n".join(f"| {' | '.join(line[index] for index in columns)} |" for line in lines) if filled else NO_SAMPLES
