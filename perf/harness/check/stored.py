"""A few counts that are kept in the repository, so that one build can be checked without another."""

import json
import platform
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from . import CannotMeasure, findings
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


def compiler(program: Path) -> str:
    """The version of Swift, which the linker leaves in the program."""
    comment = subprocess.run(["readelf", "--string-dump=.comment", program], capture_output=True, text=True, check=True).stdout
    found = re.search(r"clang version [\d.]+[^\n]*?([0-9a-f]{8})[0-9a-f]*\)", comment)
    if not found:
        raise CannotMeasure("the program does not say which compiler built it")
    return found[1]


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
        raise CannotMeasure(f"the stored counts are for {stored['platform']}, and this is {where}")
    found = []
    for case, new in counts.items():
        if case in stored["counts"]:
            found += findings.of_counts(case, Counts(stored["counts"][case]), new, threshold)
        else:
            found.append(findings.unmeasured(case, "counts", "none are stored"))
    return found
