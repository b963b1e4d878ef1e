"""Replay: each server gets a recording of MONITOR, from a fresh start or from a snapshot. `perf/run --replay` names the files."""

import hashlib
import json
import re
import subprocess
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from support.server import ServerFailed

from ..load import Generator, LoadFailed
from ..results import Measurement
from ..scenario import Cell, Load, Scenario, read
from ..servers import Contender

starts_own = True


def scenario_of(recording: Path, speed: str, snapshot: Path | None) -> Scenario:
    """The cell's name has a checksum of the files, so that only results of the same input compare."""
    checksum = hashlib.sha256()
    for path in filter(None, (recording, snapshot)):
        with path.open("rb") as file:
            checksum.update(hashlib.file_digest(file, "sha256").digest())
    options = {"recording": str(recording.absolute()), "speed": speed, "snapshot": snapshot and str(snapshot.absolute())}
    cell = {"name": f"recording {checksum.hexdigest()[:8]}, speed {speed}", "options": options}
    return read(Path(__file__).with_suffix(".toml"), changes={"cells": [cell]})


@dataclass
class Replayer(Generator):
    """Sends the recording that its `flags` name, instead of a load. Error replies are part of real traffic, so they fail nothing."""

    def run(self, server: Contender, load: Load, seconds: float, rate: float = 0) -> dict[str, Any]:
        line = [self.binary, "bench", "--port", str(server.port), "--cpus", str(self.cpus[0]), *self.flags, "--yes", "--json", "-"]
        result = subprocess.run(line, stdin=subprocess.DEVNULL, capture_output=True, text=True)
        if result.returncode:
            raise LoadFailed(f"{' '.join(line)}: exit {result.returncode}, {result.stderr[-1000:]}\n{server.name}: {server.log_end(5)}")
        return dict(json.loads(result.stdout))


def measure(scenario: Scenario, cells: Sequence[Cell], servers: Sequence[Contender], run: Any) -> Iterator[Measurement]:
    (cell,) = cells
    replayer = Replayer(run.generator.binary, run.generator.cpus, ("--replay", cell.options["recording"], "--speed", cell.options["speed"]))
    for server in servers:
        if snapshot := cell.options["snapshot"]:
            (server.directory / "dump.rdb").symlink_to(snapshot)
        try:
            with server:
                metrics, report = replayer.measure(server, cell.load, 0)
        except ServerFailed:
            # Redis and Valkey cannot read each other's newer snapshots.
            if server.name not in ("redis", "valkey") or not re.search("RDB format version|Wrong signature", server.log_end(10)):
                raise
            print(f"left out, because it cannot load the snapshot: {server.name}", file=sys.stderr)
            continue
        # Judged, because a build that refuses requests would otherwise look cheap.
        metrics |= {"errors": report["errors"], "requestsPerSuccess": 1 + report["errors"] / report["operations"]}
        yield Measurement(scenario.name, cell.name, server.name, run.repetition, metrics)
