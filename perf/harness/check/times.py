"""CPU time per request of two programs that take turns."""

import collections
import contextlib
import json
import os
import subprocess
from collections.abc import Callable
from functools import partial
from pathlib import Path

from support import tls
from support.waiting import wait_for

from . import CannotMeasure, nodes
from .loads import KEYS, LOADS, Load, Setup
from .native import PATIENCE_SECONDS, NativeNode

CONNECTIONS = 48
WARM_UP_SECONDS, RUN_SECONDS = 0.05, 0.12


def measure_pair(programs: tuple[Path, Path], setup: Setup, loads: list[str], number: int) -> dict[str, tuple[float, float]]:
    """Microseconds per request of the old program and the new one, by load.

    A pair starts both anew, because two processes of one program differ by a few percent for as long as they live.
    They run in the order A B B A, which cancels a steady drift of the machine, and they take turns at being A."""
    order = (0, 1) if number % 2 == 0 else (1, 0)
    cpus = sorted(os.sched_getaffinity(0))
    # The load gets the last CPU, and shares it only if there is no other way.
    node_cpus, replica_cpus = cpus[:setup.cores], cpus[setup.cores:-1] or cpus
    found = {}
    with contextlib.ExitStack() as stack:
        pair = {side: stack.enter_context(NativeNode(programs[side], setup, node_cpus)) for side in order}
        wait: Callable[[Callable[[], bool], str], object] = partial(wait_for, seconds=PATIENCE_SECONDS)
        for side, node in pair.items():
            if setup.is_secured_cluster:
                nodes.form_cluster(node.ask, wait)
            if setup.has_replica:
                nodes.follow(node, node.ask, stack.enter_context(NativeNode(programs[side], setup, replica_cpus)).ask, wait)
        for name in loads:
            # One load generator for both, so that a change in it is not taken for one in the node.
            run = partial(run_load, programs[1], cpus[-1], LOADS[name])
            for node in pair.values():
                for batch in nodes.filling(LOADS[name]):
                    node.send_all(batch)
                run(node, WARM_UP_SECONDS)
            micros = [0.0, 0.0]
            for side in (*order, *reversed(order)):
                micros[side] += run(pair[side], RUN_SECONDS) / 2
            found[name] = (micros[0], micros[1])
    return found


def run_load(generator: Path, cpu: int, load: Load, node: NativeNode, seconds: float) -> float:
    """The node's CPU time in microseconds per request."""
    command = [str(generator), "bench", "--host", node.address[0], "--port", str(node.port), "--cpus", str(cpu), "--keys", str(KEYS),
               "--connections", str(CONNECTIONS), "--pipeline", str(load.pipeline), "--value-size", str(load.value_size),
               "--duration", str(seconds), "--warmup", "0", "--quiet", "--json", "-"]
    for text, weight in collections.Counter(load.commands).items():
        command += ["--command", f"{weight}:{text}"]
    if node.uses_tls:
        # Few connections, so that their handshakes count for little.
        command += [*tls.identity().flags, "--user", nodes.USER, "--password", nodes.PASSWORD, "--connections", "4"]
    before = node.cpu_seconds()
    result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    used = node.cpu_seconds() - before
    if result.returncode:
        raise CannotMeasure(f"the load on {node.binary} has failed: {result.stderr.strip()[-500:]}\n{node.log_end(5)}")
    report = json.loads(result.stdout)
    if report["errors"] or not report["operations"]:
        raise CannotMeasure(f"the load on {node.binary} got {report['errors']} errors and {report['operations']} replies")
    return used * 1e6 / int(report["operations"])
