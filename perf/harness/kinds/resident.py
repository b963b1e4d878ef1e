"""Resident memory at the limit: two writers store values of 16 B to 64 KiB at full speed, while memory is sampled against `maxmemory`."""

import random
import threading
import time
from contextlib import ExitStack
from typing import Any

from ..background import beside
from ..scenario import Cell
from ..servers import Contender
from .common import each_alone

WRITERS = 2
BATCH = 64
SAMPLE_SECONDS = 0.05
# About a quarter of the mean value, so that the keys need four times the limit.
LIMIT_BYTES_PER_KEY = 2000

starts_own = True


@each_alone
def measure(server: Contender, cell: Cell, run: Any) -> dict[str, float]:
    limit = int(server.info("memory")["maxmemory"])
    began, resident, used = time.monotonic(), 0, 0
    with ExitStack() as stack:
        writers = [stack.enter_context(beside(_write, server, seed, limit // LIMIT_BYTES_PER_KEY)) for seed in range(WRITERS)]
        while time.monotonic() - began < cell.load.seconds:
            resident, used = max(resident, server.rss()), max(used, server.used_memory())
            # The sampling interval.
            time.sleep(SAMPLE_SECONDS)
    return {
        "limitBytes": limit,
        "writtenBytesPerSecond": sum(writer.result()[0] for writer in writers) / (time.monotonic() - began),
        "refusedWrites": sum(writer.result()[1] for writer in writers),
        "usedShareMax": used / limit,
        "residentShareMax": resident / limit,
        "evictedKeys": int(server.info("stats")["evicted_keys"]),
    }


def _write(server: Contender, seed: int, keys: int, done: threading.Event) -> tuple[int, int]:
    """The bytes sent and the writes refused."""
    choice, payload = random.Random(seed), bytes(65536)
    written = refused = 0
    with server.connect(timeout=60) as connection:
        while not done.is_set():
            sizes = [int(16 * 4096 ** choice.random()) for _ in range(BATCH)]
            replies = connection.pipeline([("SET", b"key:%d" % choice.randrange(keys), payload[:size]) for size in sizes])
            written += sum(sizes)
            refused += sum(reply.startswith(b"-") for reply in replies)
    return written, refused
