"""What is measured when: counts side by side, since they do not depend on the machine's load, and times alone."""

import os
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from support.resp import ConnectionClosed

from .. import comparison
from . import CannotMeasure, findings, sizes, times
from .counts import Counter, Counts
from .findings import BYTES, TIME, Finding
from .loads import SETUPS, SHAPES, chosen

# The test support reports a node that does not answer by an AssertionError.
FAILURES = (CannotMeasure, AssertionError, OSError, ConnectionClosed, subprocess.SubprocessError)
JOBS = min(8, len(os.sched_getaffinity(0)))


@dataclass
class Session:
    patterns: list[str]
    say: Callable[[str], None]

    def counts(self, old: Counter, new: Counter, threshold: float) -> list[Finding]:
        def compare(pool: ThreadPoolExecutor, name: str, loads: list[str]) -> list[Finding]:
            jobs = [pool.submit(counter.count, name, SETUPS[name], loads) for counter in (old, new)]
            sides: list[dict[str, Counts]] = []
            for side, job in zip(("old", "new"), jobs, strict=True):
                try:
                    sides.append(job.result())
                except FAILURES as error:
                    return [findings.unmeasured(name, "counts", f"{side} program: {error}")]
            return [found for case in sides[1] for found in findings.of_counts(case, sides[0][case], sides[1][case], threshold)]

        def compare_and_confirm(pool: ThreadPoolExecutor, name: str, loads: list[str]) -> list[Finding]:
            first = compare(pool, name, loads)
            if any(finding.verdict == "worse" for finding in first):
                second = compare(pool, name, loads)
                first = second if second[0].verdict == "not measured" else [*map(findings.confirmed, first, second)]
            self.say(f"{name} is done")
            return first

        work = {name: loads for name, setup in SETUPS.items() if (loads := chosen(name, setup.counted, self.patterns))}
        with ThreadPoolExecutor(JOBS) as counting, ThreadPoolExecutor(len(SETUPS)) as waiting:
            jobs = [waiting.submit(compare_and_confirm, counting, name, loads) for name, loads in work.items()]
            return [finding for job in jobs for finding in job.result()]

    def sizes(self, programs: tuple[Path, Path], threshold: float) -> list[Finding]:
        found = []
        for shape in chosen("memory", list(SHAPES), self.patterns):
            try:
                old, new = (sizes.bytes_per_key(program, shape) for program in programs)
                found.append(findings.of_count(f"memory/{shape}", BYTES, old, new, threshold))
            except FAILURES as error:
                found.append(findings.unmeasured(f"memory/{shape}", BYTES, str(error)))
        return found

    def times(self, programs: tuple[Path, Path], threshold: float, seconds: float) -> list[Finding]:
        """Adds pairs to the undecided cases, one setup after the other, until none is left or the time is over."""
        end = time.monotonic() + seconds
        undecided = {name: loads for name, setup in SETUPS.items() if (loads := chosen(name, setup.timed, self.patterns))}
        pairs: dict[str, list[tuple[float, float]]] = {f"{name}/{load}": [] for name, loads in undecided.items() for load in loads}
        found = {case: findings.of_times(case, [], threshold) for case in pairs}
        number = 0
        while any(undecided.values()) and time.monotonic() < end:
            for name, loads in undecided.items():
                if not loads or time.monotonic() >= end:
                    continue
                try:
                    for load, pair in times.measure_pair(programs, SETUPS[name], loads, number).items():
                        case = f"{name}/{load}"
                        pairs[case].append(pair)
                        found[case] = findings.of_times(case, pairs[case], threshold)
                    undecided[name] = [load for load in loads if found[f"{name}/{load}"].verdict in comparison.UNDECIDED]
                except FAILURES as error:
                    found |= {f"{name}/{load}": findings.unmeasured(f"{name}/{load}", TIME, str(error)) for load in loads}
                    undecided[name] = []
            number += 1
            self.say(f"timed pair {number}; undecided: {sum(map(len, undecided.values()))} of {len(found)}")
        return list(found.values())
