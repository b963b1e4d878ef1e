"""A pytest plug-in that records what each test costs: `python -m pytest -p Tests.costs --costs=FILE`, from the repository's root.

FILE gets a line for each test, with tabs between its CPU seconds, its wall-clock seconds, its file and its name.
The CPU time is that of pytest's process and all its descendants. A shared fixture counts for the test that sets it up.
"""

import contextlib
import os
import time
from pathlib import Path

import pytest

TICKS_PER_SECOND = os.sysconf("SC_CLK_TCK")


class Recorder:
    def __init__(self, path):
        self.path = path
        self.ticks = 0
        self.unrelated_pids = set()

    def cpu_ticks(self):
        """The CPU time of this process and its descendants, whether they still run or have been waited for."""
        pids = {int(name) for name in os.listdir("/proc") if name.isdigit()}
        parents, ticks = {}, {}
        for pid in pids - self.unrelated_pids:
            # The process may have ended.
            with contextlib.suppress(OSError), open(f"/proc/{pid}/stat", "rb", buffering=0) as stat:
                # ppid, and utime to cstime, of proc_pid_stat(5)
                fields = stat.read().rpartition(b")")[2].split()
                parents[pid], ticks[pid] = int(fields[1]), sum(map(int, fields[11:15]))
        family = {os.getpid()}
        while children := {pid for pid, parent in parents.items() if parent in family} - family:
            family |= children
        self.unrelated_pids = pids - family
        return sum(ticks[pid] for pid in family)

    def pytest_collection_finish(self):
        self.ticks = self.cpu_ticks()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item):
        began, before = time.monotonic(), self.ticks
        result = yield
        # The sum falls when a descendant outlives its parent.
        self.ticks = self.cpu_ticks()
        cpu_seconds = max(self.ticks - before, 0) / TICKS_PER_SECOND
        file = os.path.relpath(item.path, item.config.invocation_params.dir)
        with self.path.open("a") as costs:
            costs.write(f"{cpu_seconds:.2f}\t{time.monotonic() - began:.2f}\t{file}\t{item.name[:200]}\n")
        return result


def pytest_addoption(parser):
    parser.addoption("--costs", metavar="FILE", help="append each test's CPU and wall-clock time to FILE")


def pytest_configure(config):
    if path := config.getoption("costs"):
        config.pluginmanager.register(Recorder(Path(path).resolve()))
