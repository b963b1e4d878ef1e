"""A few counts that are kept in the repository, so that one build can be checked without another."""

import json
import platform
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from .. import comparison
from . import findings
from .counts import Counter, Counts
from .findings import Finding
from .loads import SETUPS
from .session import JOBS

FILE = Path(__file__).resolve().parents[2] / "budgets/stored-counts.json"
# Only pipelined loads, in which what depends on the kernel's version counts for little.
CASES = {
    "one-core": ["get", "set", "mix-all"],
    "two-cores": ["get", "mget", "mset", "mix-all"],
    "eight-cores": ["mget", "mset"],
    "aof": ["set"],
    "replicated": ["set"],
    "cluster-tls": ["get"],
}
METRICS = ("instructions", "allocations", "messages")
ADVICE = "If the change is intended, run `perf/check --accept` and commit the file with the reason."

# The exit status if the stored counts do not hold here.
OTHER_PLATFORM = 4


class OtherPlatform(Exception):
    """The stored counts are those of another architecture, I/O backend or compiler."""


def compiler(program: Path) -> str:
    """The commit of the toolchain's clang, which it leaves in the program."""
    comment = subprocess.run(["readelf", "--string-dump=.comment", program], capture_output=True, text=True, check=True).stdout
    found = re.search(r"clang version .* ([0-9a-f]{8})[0-9a-f]*\)", comment)
    return found[1] if found else "unknown"


def measure(counter: Counter) -> tuple[str, dict[str, Counts]]:
    """The platform, and the counts by case."""
    with ThreadPoolExecutor(JOBS) as pool:
        parts = list(pool.map(lambda name: counter.count(name, SETUPS[name], CASES[name]), CASES))
    return f"{platform.machine()}, {counter.backend}, toolchain {compiler(counter.program)}", {
        case: counts for part in parts for case, counts in part.items()}


def accept(counter: Counter, file: Path) -> None:
    where, counts = measure(counter)
    kept = {case: {metric: round(each.metrics[metric], 3) for metric in METRICS} for case, each in counts.items()}
    lines = ",\n".join(f"    {json.dumps(case)}: {json.dumps(metrics)}" for case, metrics in kept.items())
    file.write_text(f'{{\n  "platform": {json.dumps(where)},\n  "counts": {{\n{lines}\n  }}\n}}\n')


def check(counter: Counter, file: Path, threshold: float) -> list[Finding]:
    stored = json.loads(file.read_text())
    where, counts = measure(counter)
    if where != stored["platform"]:
        raise OtherPlatform(f"the stored counts are for {stored['platform']}, and this is {where}")
    found = []
    for case, new in counts.items():
        if case in stored["counts"]:
            found += findings.of_counts(case, Counts(stored["counts"][case]), new, threshold)
        else:
            found.append(findings.unmeasured(case, "counts", "none are stored"))
    return found


def status(found: list[Finding]) -> int:
    """A gain has to be stored too, or it would hide a later loss of the same size."""
    plain = findings.status(found)
    is_outdated = plain == comparison.NO_REGRESSION and any(finding.verdict == "better" for finding in found)
    return comparison.CANNOT_TELL if is_outdated else plain
