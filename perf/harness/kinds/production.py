"""Production: the cost of a request as docs/production.md sets a node up, with cluster mode, an ACL user and TLS.

The CPU time of the handshakes is measured apart and left out.
"""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from .. import secured
from ..distributed import rig
from ..results import Measurement
from ..scenario import Cell, Scenario
from ..servers import Contender
from . import cost

starts_own = True


def measure(scenario: Scenario, cells: Sequence[Cell], servers: Sequence[Contender], run: Any) -> Iterator[Measurement]:
    # At a fixed rate, the probe for pauses would preempt the server and add to its CPU time.
    unprobed = replace(run, generator=secured.generator(run.generator, "--probe-cpus", "none"))
    closed = replace(run, generator=secured.generator(run.generator))
    with contextlib.ExitStack() as stack:
        targets = [stack.enter_context(_serving(server)) for server in servers]
        yield from cost.measure_cells(scenario, cells, targets, lambda cell: unprobed if "rate" in cell.options else closed)


@contextlib.contextmanager
def _serving(server: Contender) -> Iterator[Contender]:
    """Yields the server as the load sees it, on its TLS port."""
    node = rig.node(server.binary, server.cpus, cluster_enabled="yes")
    secured.offer(node)
    with node:
        rig.form_cluster([node])
        target = secured.target(node)
        target.name = server.name
        yield target
