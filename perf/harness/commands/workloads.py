"""Whole applications, with their own libraries: the programs in perf/workloads.

A program reads a number from its standard input, completes so many jobs or requests against REDIS_URL, and prints `done`.
"""

import contextlib
import os
import select
import signal
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass

from ..servers import ROOT, Contender
from .driver import Clock, LoadFailed
from .session import CPU, SAMPLES, Cell, Directives, started

FAMILY = "Workloads"
PYTHON = str(ROOT / ".build-perf/venv/bin/python")
WAIT_SECONDS = 120
# A program has few connections, and its cost depends on the cores that the kernel gives them. Each start draws those anew.
STARTS = 9


@dataclass(frozen=True)
class Workload:
    name: str
    command: tuple[str, ...]
    # In one sample.
    jobs: int
    # A command on several cores' keys, which is all that sets it apart from another workload.
    spans_with: str = ""


WORKLOADS = [
    Workload("BullMQ", (PYTHON, "bullmq_jobs.py"), 150),
    Workload("Sidekiq, one queue", ("ruby", "sidekiq_jobs.rb", "default"), 200),
    Workload("Sidekiq, three queues", ("ruby", "sidekiq_jobs.rb", "urgent", "default", "low"), 200, spans_with="brpop"),
    Workload("Celery", ("/usr/bin/python3", "celery_tasks.py"), 50),
    Workload("Rate limiter (limits)", (PYTHON, "rate_limiter.py"), 450),
    Workload("Session store (Django)", (PYTHON, "session_store.py"), 150),
    Workload("Product pages (valkey-glide)", (PYTHON, "glide_pages.py"), 400),
]


def measure(programs: dict[str, str], chosen: list[Workload], again: bool, failures: list[str], directives: Directives = ()) -> list[Cell]:
    cells = []
    for workload in chosen:
        cell = Cell(workload.name, 0, FAMILY)
        try:
            for _ in range(STARTS if again else 1):
                with started(programs, directives) as servers:
                    for seat, found in zip(servers, samples(workload, list(servers.values())), strict=True):
                        cell.samples.setdefault(seat, []).extend(found)
            cells.append(cell)
        except (LoadFailed, FileNotFoundError) as failure:
            failures.append(f"{workload.name}: {failure}; `tuning/setup perf` installs the workloads")
    return cells


def samples(workload: Workload, servers: list[Contender]) -> list[list[dict[str, float]]]:
    """By server. They take turns, so that a slow spell of the host hits all alike."""
    found: list[list[dict[str, float]]] = [[] for _ in servers]
    with contextlib.ExitStack() as stack:
        running = [stack.enter_context(_running(workload, server)) for server in servers]
        for _ in range(SAMPLES):
            for program, clock, own in zip(running, map(Clock, servers), found, strict=True):
                began = clock.seconds()
                _complete(program, workload.jobs)
                own.append({CPU: (clock.seconds() - began) * 1e6 / workload.jobs})
    return found


@contextlib.contextmanager
def _running(workload: Workload, server: Contender) -> Iterator[subprocess.Popen[bytes]]:
    """The program, warmed up."""
    environment = {**os.environ, "REDIS_URL": f"redis://127.0.0.1:{server.port}/0", "PYTHONWARNINGS": "ignore"}
    pipe = subprocess.PIPE
    with subprocess.Popen(
        workload.command, cwd=ROOT / "perf/workloads", env=environment, stdin=pipe, stdout=pipe, bufsize=0, process_group=0
    ) as program:
        try:
            # Libraries probe for features at first, which gives errors.
            _complete(program, workload.jobs // 5)
            errors = _errors(server)
            yield program
            if _errors(server) != errors:
                raise LoadFailed(f"{server.name} replied with errors: {_errors(server)}")
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(program.pid, signal.SIGKILL)


def _errors(server: Contender) -> dict[str, str]:
    """Without NOSCRIPT, which a library answers by loading its script."""
    return {name: count for name, count in server.info("errorstats").items() if name != "errorstat_NOSCRIPT"}


def _complete(program: subprocess.Popen[bytes], jobs: int) -> None:
    assert program.stdin and program.stdout
    with contextlib.suppress(BrokenPipeError):
        program.stdin.write(b"%d\n" % jobs)
    if not select.select([program.stdout], [], [], WAIT_SECONDS)[0] or program.stdout.readline() != b"done\n":
        raise LoadFailed("the program did not complete its jobs")
