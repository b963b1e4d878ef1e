"""Expiry storm: many keys fall due in the same second while clients read others at a steady rate. How much later are
they answered, what does the server spend, and how soon is the memory back?"""

import math
import threading
import time
from typing import Any

from .. import filling
from ..background import beside
from .common import each_alone

POLL_SECONDS = 0.05
# The load is under way when the keys fall due.
LEAD_SECONDS = 0.2
# A busy machine may need this much longer than it needed for a tenth.
SPARE = 1.5

starts_own = True


@each_alone
def measure(server, cell, run) -> dict:
    keys, size, rate = cell.options["keys"], int(cell.load.value_size), cell.options["rate"]
    run.generator.populate(server, cell.load)
    staying = server.key_count()
    quiet, _ = run.generator.measure(server, cell.load, cell.options["quiet-seconds"], rate=rate)
    due = math.ceil(time.time() + _fill_seconds(server, keys, size))
    filling.fill(server, keys, size, due)
    left = due - LEAD_SECONDS - time.time()
    if left < 0:
        raise RuntimeError(f"{server.name} was filled {-left:.1f} s too late: the machine slowed down meanwhile")
    time.sleep(left)
    with beside(_watch, server, staying, due) as watch:
        storm, _ = run.generator.measure(server, cell.load, cell.load.seconds, rate=rate)
    remaining, reclaimed_after = watch.result()
    metrics = {
        "quietMicrosP99": quiet["latencyMicrosP99"], "quietMicrosMax": quiet["latencyMicrosMax"],
        "stormMicrosP99": storm["latencyMicrosP99"], "stormMicrosMax": storm["latencyMicrosMax"],
        "cpuMicrosPerExpiredKey": (storm["cpuMicrosPerOperation"] - quiet["cpuMicrosPerOperation"])
        * storm["operationsPerSecond"] * cell.load.seconds / keys,
        "leftShare": remaining / keys,
        "unsentShare": storm["unsentShare"],
    }
    if reclaimed_after is not None:
        metrics["reclaimedAfterSeconds"] = reclaimed_after
    return metrics


def _fill_seconds(server, keys: int, size: int) -> float:
    """How long storing all keys will take here, with room to spare: by storing a tenth that is due at once."""
    began = time.monotonic()
    filling.fill(server, keys // 10, size, math.ceil(time.time()) + 1)
    return (time.monotonic() - began) * 10 * SPARE + 2


def _watch(server: Any, staying: int, due: float, done: threading.Event) -> tuple[int, float | None]:
    """How many expired keys are left, and after how many seconds none was. A server may leave them until they are asked for."""
    while True:
        is_last = done.wait(POLL_SECONDS)
        left = max(0, server.key_count() - staying)
        if not left and time.time() >= due:
            return 0, time.time() - due
        if is_last:
            return left, None
