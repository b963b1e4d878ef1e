"""Findings as a table for a terminal, as Markdown for a pull request, and as JSON."""

import collections
import dataclasses
import json
from dataclasses import dataclass

from .. import comparison
from .findings import BYTES, Finding

CONCLUSIONS = {comparison.NO_REGRESSION: "No regression", comparison.REGRESSION: "Regression", comparison.CANNOT_TELL: "Cannot tell"}
COUNTED = ("instructions", "allocations", "system calls", "messages", "turns")
Table = list[list[str]]


@dataclass
class Report:
    old: str
    new: str
    count_threshold: float
    time_threshold: float
    findings: list[Finding]
    status: int
    advice: str = ""

    def as_json(self) -> str:
        return json.dumps({"conclusion": CONCLUSIONS[self.status].lower()} | dataclasses.asdict(self), indent=1) + "\n"

    def as_text(self) -> str:
        """The conclusion comes last, where a terminal shows it."""
        parts = [f"{title}\n{aligned(table)}" for title, table in self.tables() if len(table) > 1]
        return "\n\n".join([*parts, *("\n    ".join(note) for note in self.notes()), self.conclusion()]) + "\n"

    def as_markdown(self) -> str:
        """The conclusion comes first, and the figures that have not changed are folded away."""
        *others, (_, changes) = self.tables()
        parts = [f"**{self.conclusion()}**", *([markdown(changes)] if len(changes) > 1 else [])]
        parts += ["\n".join([note[0], "```", *note[1:], "```"]) for note in self.notes()]
        parts += [f"<details><summary>{title}</summary>\n\n{markdown(table)}\n\n</details>" for title, table in others if len(table) > 1]
        return "\n\n".join(parts) + "\n"

    def conclusion(self) -> str:
        verdicts = collections.Counter(finding.verdict for finding in self.findings)
        tally = ", ".join(f"{verdicts[verdict]} {verdict}" for verdict in comparison.VERDICTS if verdicts[verdict])
        return f"{CONCLUSIONS[self.status]} from {self.old} to {self.new}: {tally}. {self.advice}".rstrip()

    def tables(self) -> list[tuple[str, Table]]:
        counts: dict[str, dict[str, str]] = {}
        for finding in self.findings:
            if finding.metric in COUNTED:
                counts.setdefault(finding.case, {})[finding.metric] = figure(finding.new) + (
                    f" ({change(finding)})" if finding.metric == "instructions" or finding.verdict != "same" else "")
        columns = [metric for metric in COUNTED if any(metric in row for row in counts.values())]
        notable = sorted((finding for finding in self.findings if finding.verdict not in ("same", "no worse")),
                         key=lambda finding: comparison.VERDICTS.index(finding.verdict))
        return [
            (f"Counts per request of the new program; the threshold is {self.count_threshold * 100:g} %",
             [["case", *columns], *([case, *(row.get(metric, "-") for metric in columns)] for case, row in counts.items())]),
            ("Bytes per key", [["case", "old", "new", "change"], *(
                [each.case, figure(each.old), figure(each.new), change(each)] for each in self.findings if each.metric == BYTES)]),
            (f"CPU time per request in µs; the threshold is {self.time_threshold * 100:g} %",
             [["case", "old", "new", "median change", "99 % interval", "pairs", "verdict"], *(
                 [each.case, figure(each.old), figure(each.new), change(each), " to ".join(map(percent, each.interval or ())) or "-",
                  str(each.pairs), each.verdict] for each in self.findings if each.pairs)]),
            ("Changed or undecided", [["case", "metric", "old", "new", "change", "verdict"], *(
                [each.case, each.metric, figure(each.old), figure(each.new), change(each), each.verdict] for each in notable)]),
        ]

    def notes(self) -> list[list[str]]:
        """Each is a heading and its lines."""
        notes = [[f"{finding.case}: these functions have grown most, in instructions per request:",
                  *(f"{growth:+8,.0f}  {name:.100}" for name, growth in finding.grown.items())]
                 for finding in self.findings if finding.grown]
        return notes + [[f"{finding.case}, {finding.metric}: {finding.verdict}:", *finding.reason.splitlines()]
                        for finding in self.findings if finding.reason]


def figure(value: float | None) -> str:
    return "-" if value is None else f"{value:,.0f}" if value >= 100 or value == 0 else f"{value:.1f}" if value >= 10 else f"{value:.3f}"


def percent(ratio: float) -> str:
    return f"{(ratio - 1) * 100:+z.1f} %"


def change(finding: Finding) -> str:
    return percent(finding.ratio) if finding.ratio is not None else "new" if finding.new else "-"


def is_text(heading: str) -> bool:
    return heading in ("case", "metric", "verdict")


def aligned(table: Table) -> str:
    widths = [max(map(len, column)) for column in zip(*table, strict=True)]
    return "\n".join("  ".join(cell.ljust(width) if is_text(heading) else cell.rjust(width)
                               for cell, width, heading in zip(row, widths, table[0], strict=True)).rstrip() for row in table)


def markdown(table: Table) -> str:
    rule = ["---" if is_text(heading) else "--:" for heading in table[0]]
    return "\n".join(f"| {' | '.join(row)} |" for row in (table[0], rule, *table[1:]))
