"""Cores that run before all else on their CPUs."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from support import settings
from support.waiting import wait_for

pytestmark = pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="Redis has no such cores")
SHARED, FIRST = os.SCHED_OTHER, os.SCHED_FIFO


def _policy(server) -> int:
    """Of the thread of the first core."""
    for task in Path(f"/proc/{server.process.pid}/task").iterdir():
        if (task / "comm").read_text() == "core-0\n":
            return os.sched_getscheduler(int(task.name)) & 0xFFFF
    raise AssertionError("no core")


def _may_run_first() -> bool:
    code = "import os; os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))"
    return subprocess.run([sys.executable, "-c", code], capture_output=True).returncode == 0


@pytest.mark.skipif(not _may_run_first(), reason="this system lets nobody run first")
@pytest.mark.long
@pytest.mark.timed
def test_a_core_runs_first_while_it_leaves_others_some_time(start):
    server = start([("core-realtime", "yes")], cores=1)
    with server.connect() as client:
        # Something for the core to do now and then: asleep it looks at nothing.
        wait_for(lambda: client.ask("PING") and _policy(server) == FIRST, "a core that rests does not run first")
        client.ask("SETBIT", "large", "1000000000", "1")
        wait_for(lambda: client.ask("BITCOUNT", "large") and _policy(server) == SHARED, "a core that never rests keeps its CPU", every=0)
        wait_for(lambda: client.ask("PING") and _policy(server) == FIRST, "a core that rests again does not run first again")


@pytest.mark.skipif(not _may_run_first(), reason="this system lets nobody run first")
@pytest.mark.parametrize("when", ["saving", "no"])
@pytest.mark.long
@pytest.mark.timed
def test_a_core_may_run_first_while_it_saves(start, folder, when):
    # A second for ten keys.
    server = start([("core-realtime", when), ("rdb-key-save-delay", "100000"), ("dir", folder)], cores=1)
    with server.connect() as client:
        client.pipeline([("SET", number, "x") for number in range(10)])
        assert _policy(server) == SHARED
        client.ask("BGSAVE")
        seen = set()
        while b"rdb_bgsave_in_progress:1" in client.ask("INFO", "persistence"):
            seen.add(_policy(server))
        assert seen and (FIRST in seen) == (when == "saving")
        wait_for(lambda: client.ask("PING") and _policy(server) == SHARED, "a core that has saved runs first")
