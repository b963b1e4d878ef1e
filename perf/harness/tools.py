"""redis-benchmark as the load, in a closed loop of one command, and the C programs of perf/native."""

import atexit
import functools
import resource
import shutil
import subprocess
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from .scenario import Load
from .servers import Contender

NATIVE = Path(__file__).resolve().parents[1] / "native"
# redis-benchmark counts operations, not seconds. By pipeline: what the slowest server answers in about a second.
OPERATIONS_PER_SECOND = {1: 60_000, 4: 200_000, 16: 600_000}
RUN_SECONDS_MAX = 300


@functools.cache
def compiled(name: str, *libraries: str) -> str:
    """The program built from perf/native/NAME.c. It is removed at exit."""
    folder = tempfile.mkdtemp(prefix="coronet-perf-")
    atexit.register(shutil.rmtree, folder)
    subprocess.run(["cc", "-O2", "-Wall", "-pthread", "-o", f"{folder}/{name}", NATIVE / f"{name}.c", *libraries], check=True)
    return f"{folder}/{name}"


def run(server: Contender, load: Load, seconds: float, cpus: Sequence[int], flags: Sequence[str] = ()) -> dict[str, Any]:
    """`flags` are those of `coronet bench` for TLS and the login. The report has its fields that can be seen from outside."""
    wanted = load.round_trips * load.pipeline or int(seconds * OPERATIONS_PER_SECOND.get(load.pipeline, OPERATIONS_PER_SECOND[16]))
    operations = max(load.pipeline, wanted)
    line = ["taskset", "-c", ",".join(map(str, cpus)), *_redis_benchmark(server, load, operations)]
    line += ["-a" if flag == "--password" else flag for flag in flags]
    before, began = resource.getrusage(resource.RUSAGE_CHILDREN), time.monotonic()
    done = subprocess.run(line, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=RUN_SECONDS_MAX)
    elapsed, after = time.monotonic() - began, resource.getrusage(resource.RUSAGE_CHILDREN)
    if done.returncode:
        raise RuntimeError(f"{' '.join(line)} ended with {done.returncode}: {done.stderr[-1000:]}")
    used = {"user": after.ru_utime - before.ru_utime, "system": after.ru_stime - before.ru_stime}
    return {"operations": operations, "elapsedSeconds": elapsed, "cpuSeconds": used}


def with_csv(server: Contender, load: Load, requests: int) -> list[str]:
    """The command line of a redis-benchmark that prints its own rate and percentiles as CSV."""
    return [*_redis_benchmark(server, load, requests), "--csv"]


def _redis_benchmark(server: Contender, load: Load, operations: int) -> list[str]:
    flags = {"h": server.address[0], "p": server.port, "t": load.mix.lower(), "n": operations, "c": load.connections}
    flags |= {"P": load.pipeline, "r": load.keys, "d": load.value_size}
    words = [word for flag, value in flags.items() for word in (f"-{flag}", str(value))]
    return ["redis-benchmark", *words, "-q", *["--cluster"] * load.cluster]
