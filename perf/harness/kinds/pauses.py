"""Pauses: every single wait of one client while others write at `rate`, without and with a snapshot, `rounds` times in turn.

Waits are also given without the time in which the machine stood still: while a top-priority thread that only sleeps wakes late, no
server could have answered (pauses.c). Needs root.
"""

import functools
import operator
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from .. import tools
from ..distributed import rig
from ..pauses import Pauses
from ..results import Measurement
from ..scenario import Cell, Scenario
from ..servers import Contender

# The writers start this long before the measured client and end as long after it; the snapshot begins as much later again.
MARGIN_SECONDS = 0.4
# Cores keep their real-time priority for a second after a snapshot.
REST_SECONDS = 1.5
LONG_NANOS = 2_000_000

starts_own = False


def measure(scenario: Scenario, cells: Sequence[Cell], servers: Sequence[Contender], run: Any) -> Iterator[Measurement]:
    for server in servers:
        run.generator.populate(server, cells[0].load)
        rounds = [[_pauses(server, cell, run) for cell in cells] for _ in range(cells[0].options["rounds"])]
        for cell, parts in zip(cells, zip(*rounds, strict=True), strict=True):
            yield Measurement(scenario.name, cell.name, server.name, run.repetition, _metrics(functools.reduce(operator.add, parts)))


def _pauses(server: Contender, cell: Cell, run: Any) -> Pauses:
    def is_saving() -> bool:
        return bool(server.info("persistence")["rdb_bgsave_in_progress"] == "1")

    load = cell.load
    line = [tools.compiled("pauses"), *map(str, (server.port, load.seconds, load.keys, load.value_size, run.generator.cpus[-1]))]
    with ThreadPoolExecutor() as pool:
        writers = pool.submit(run.generator.run, server, load, load.seconds + 2 * MARGIN_SECONDS, cell.options["rate"])
        # The measurement starts under steady load, and the snapshot well inside the measurement.
        time.sleep(MARGIN_SECONDS)
        client = pool.submit(subprocess.check_output, line, text=True, timeout=load.seconds + 60)
        time.sleep(MARGIN_SECONDS)
        began = time.monotonic_ns()
        if "command" in cell.options:
            rig.ask(server, cell.options["command"])
        text = client.result()
        if is_saving():
            print("the snapshot outlasted the measured client", file=sys.stderr)
        writers.result()
    rig.wait_for(lambda: not is_saving(), "the snapshot did not end", 300, 0.2)
    # Keeps the snapshot's after-effects out of the next measurement.
    time.sleep(REST_SECONDS)
    return Pauses.parse(text, began)


def _metrics(pauses: Pauses) -> dict[str, float]:
    return {
        "requests": pauses.asked,
        "waitMillisMax": max(pauses.waits, default=0) / 1e6,
        "longWaits": sum(wait > LONG_NANOS for wait in pauses.waits),
        "sleeperMillisMax": pauses.latest / 1e6,
        "ownWaitMillisMax": max(pauses.own, default=0) / 1e6,
        "longOwnWaits": sum(wait > LONG_NANOS for wait in pauses.own),
        "earlyWaitMillisMax": pauses.at_beginning / 1e6,
    }
