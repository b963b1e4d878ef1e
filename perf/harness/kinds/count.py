"""Counts: one client that waits for each answer, so that what the server does for it is the same on any machine, quiet or
not: system calls, turns of its loop, and (of the node's cores) allocations and references counted. With the option
`replica`, also the replica's turns, which follow the sends to it."""

import contextlib
import tempfile
from pathlib import Path

from ..distributed.rig import with_replica
from ..results import Measurement
from ..servers import counter

starts_own = True


def measure(scenario, cells, servers, run):
    with tempfile.TemporaryDirectory(prefix="coronet-perf-") as scratch:
        library = counter.build(Path(scratch)) if any(server.is_coronet for server in servers) else None
        answer = Path(scratch) / "counts"
        for server in servers:
            if server.is_coronet:
                server.environment = counter.environment(library, answer)
            with server:
                for cell in cells:
                    metrics, detail = _measure(server, cell, run, answer)
                    yield Measurement(scenario.name, cell.name, server.name, run.repetition, metrics, detail)


def _measure(server, cell, run, answer: Path) -> tuple:
    if "script" in cell.options:
        with server.connect() as connection:
            connection.ask("SCRIPT", "LOAD", cell.options["script"])
    run.generator.populate(server, cell.load)
    run.generator.run(server, cell.load, cell.load.seconds)  # arrays and buffers reach their size
    calls, metrics = run.generator.calls(server, cell.load, cell.load.seconds)
    if not server.is_coronet:
        return metrics, {"calls": calls}
    with with_replica(server, run.generator) if cell.options.get("replica") else contextlib.nullcontext() as replica:
        turns = replica.turns() if replica else 0
        before = counter.counts(server, answer)
        units = run.generator.run(server, cell.load, cell.load.seconds)["operations"] * cell.load.per
        allocations, references = (late - early for early, late in zip(before, counter.counts(server, answer)))
        if replica:
            metrics["replicaTurnsPerOperation"] = (replica.turns() - turns) / units
    metrics |= {"allocationsPerOperation": allocations / units, "referencesPerOperation": references / units}
    return metrics, {"calls": calls}
