"""Snapshots and rewrites: what they cost those who write meanwhile, how fast they are done, and what memory they take. Clients write
at a fixed rate, first with nothing else going on, then with one job after the other under way. The first part is the
control: what a shared machine does to latency by itself is in both. `pairs` of such parts take turns, and each second is measured by
itself. Of the seconds of each kind the half counts in which the host took the least of the processors, and of that the median of each figure.
Before each pair the floor, which keeps nothing, has the same load: below its waits no server can be in those minutes."""

import contextlib
import shutil
import threading
import time
from dataclasses import dataclass
from typing import Any

from .. import machine, stats
from ..background import beside
from ..load import MACHINE_CORES
from ..results import Measurement

# How often the folder is looked at, which costs next to nothing.
POLL_SECONDS = 0.05
# How often the server is asked, before and after the folder shows something new. Each question takes a millisecond or two of a
# processor that the load needs, and the slowest hundredth of the answers is a hundredth of the time.
ASK_SECONDS, ASK_SECONDS_AT_END = 5, 0.2
# What a job may take that was begun while clients wrote.
JOB_SECONDS_MAX = 300

starts_own = True


@dataclass(frozen=True)
class Job:
    """What begins one, which files are new when it has ended, and the fields of INFO that say whether it is under way, went
    well, and what memory it took."""

    command: str
    files: str
    under_way: str
    status: str
    held: str


JOBS = {
    "snapshot": Job("BGSAVE", "dump.rdb", "rdb_bgsave_in_progress", "rdb_last_bgsave_status", "rdb_last_cow_size"),
    "rewrite": Job("BGREWRITEAOF", "appendonlydir/*.base.*", "aof_rewrite_in_progress", "aof_last_bgrewrite_status", "aof_last_cow_size"),
}


def measure(scenario, cells, servers, run):
    floor = next((server for server in servers if server.name == "floor"), None)
    for cell in cells:
        controls = []

        def control():
            if floor:
                controls.extend(_quiet(floor, cell, run))

        for server in servers:
            if server is floor:
                continue
            with server, floor or contextlib.nullcontext():
                metrics = _measure(server, cell, run, control)
            # The next cell starts empty.
            shutil.rmtree(server.directory / "appendonlydir", ignore_errors=True)
            (server.directory / "dump.rdb").unlink(missing_ok=True)
            yield Measurement(scenario.name, cell.name, server.name, run.repetition, metrics, {})
        if controls:
            yield Measurement(scenario.name, cell.name, "floor", run.repetition, _medians(_calmer(controls)), {})


def _measure(server, cell, run, control) -> dict:
    run.generator.populate(server, cell.load)
    job = JOBS[cell.options["job"]]
    _finish(server, job)
    quiet, busy, finished = [], [], []
    for _ in range(cell.options.get("pairs", 1)):
        control()
        quiet += _quiet(server, cell, run)
        busy += _seconds("busy", server, cell, run, cell.load.seconds, beside(_repeat, server, job, finished))
    metrics = _medians(_calmer(quiet)) | _medians(_calmer(busy))
    data = cell.load.keys * int(cell.load.value_size)
    seconds = sum(took for took, _ in finished) / len(finished)
    return metrics | {
        "ratioOfP99": metrics["busyMicrosP99"] / metrics["quietMicrosP99"],
        "jobSeconds": seconds, "jobMegabytesPerSecond": data / seconds / 1e6,
        "heldShare": max(held for _, held in finished) / data,
    }


def _medians(parts: list) -> dict:
    return {name: stats.median([part[name] for part in parts]) for name in parts[0]}


def _calmer(windows: list) -> list:
    """The half in which the host took the least: everybody waits for that, whatever the server does."""
    return sorted(windows, key=lambda window: window["stolenShare"])[:(len(windows) + 1) // 2]


def _quiet(server, cell, run) -> list:
    return _seconds("quiet", server, cell, run, cell.options["quiet-seconds"])


def _seconds(part: str, server, cell, run, count: float, jobs=contextlib.nullcontext()) -> list:
    """The metrics of each second while jobs are under way; what the end of the last job does belongs to the last."""
    server.forget_pauses()
    with jobs:
        windows = [_second(part, server, cell, run) for _ in range(max(1, round(count)))]
    away = f"{part}MicrosAway"
    windows[-1][away] = max(windows[-1][away], server.longest_pause_micros())
    return windows


def _second(part: str, server, cell, run) -> dict:
    """What clients waited for their answers, by the metrics' names in this part, and the longest that the server heard none of them."""
    stolen = machine.cpu_times()[2]
    metrics, _ = run.generator.measure(server, cell.load, 1, rate=cell.options["rate"])
    stolen = machine.cpu_times()[2] - stolen
    away = server.longest_pause_micros()
    server.forget_pauses()
    return {f"{part}Micros{each}": metrics[f"latencyMicros{each}"] for each in ("P99", "P999", "Max")} | {
        f"{part}MicrosAway": away, "unsentShare": metrics["unsentShare"], "stolenShare": stolen / MACHINE_CORES,
    }


def _finish(server, job: Job, before: frozenset = frozenset()):
    """Until no job is under way: appending may have begun a rewrite by itself. `before` are the files before it began."""
    deadline = time.monotonic() + JOB_SECONDS_MAX
    asked = 0.0
    while True:
        now = time.monotonic()
        if now > deadline:
            raise RuntimeError(f"{server.name}: {job.command} did not end in {JOB_SECONDS_MAX} s")
        if now - asked > (ASK_SECONDS if _files(server, job) == before else ASK_SECONDS_AT_END):
            asked = now
            if server.info("persistence")[job.under_way] != "1":
                return
        time.sleep(POLL_SECONDS)


def _files(server, job: Job) -> frozenset:
    """What tells a new file from the one that had its name. A file may go while they are counted: that is news as well."""
    try:
        return frozenset(path.stat().st_ino for path in server.directory.glob(job.files))
    except FileNotFoundError:
        return frozenset()


def _repeat(server: Any, job: Job, finished: list[tuple[float, int]], done: threading.Event) -> None:
    """One job after the other. Adds the seconds of each, and the bytes that it held, to `finished`."""
    while not done.is_set():
        before, began = _files(server, job), time.monotonic()
        with server.connect(timeout=JOB_SECONDS_MAX) as client:
            client.ask(job.command)
        _finish(server, job, before)
        facts = server.info("persistence")
        if facts[job.status] != "ok":
            raise RuntimeError(f"{server.name}: {job.command} failed: {server.log_end(5)}")
        finished.append((time.monotonic() - began, int(facts[job.held])))
