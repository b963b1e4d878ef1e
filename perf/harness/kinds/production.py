"""Production: the cost of a request as docs/production.md sets a node up, with cluster mode, an ACL user and TLS.

The CPU time of the handshakes is measured apart and left out.
"""

import contextlib
import copy
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from ..distributed import rig
from ..results import Measurement
from ..scenario import Cell, Scenario
from ..servers import Contender
from . import cost

# isort: split
# Importing `servers` puts `support` on the path.
from support.ports import free_port
from support.tls import identity

USER, PASSWORD = "app", "for-the-benchmark"
RULES = ("on", f">{PASSWORD}", "~*", "&*", "+@all", "-@dangerous", "+info")

starts_own = True


def measure(scenario: Scenario, cells: Sequence[Cell], servers: Sequence[Contender], run: Any) -> Iterator[Measurement]:
    flags = ("--tls", "--cacert", str(identity().ca), "--user", USER, "--password", PASSWORD)
    # At a fixed rate, the probe for pauses would preempt the server and add to its CPU time.
    unprobed = replace(run, generator=replace(run.generator, flags=(*flags, "--probe-cpus", "none")))
    secured = replace(run, generator=replace(run.generator, flags=flags))
    with contextlib.ExitStack() as stack:
        targets = [stack.enter_context(_serving(server)) for server in servers]
        for cell in cells:
            yield from cost.measure_group(scenario, cell, targets, unprobed if "rate" in cell.options else secured)


@contextlib.contextmanager
def _serving(server: Contender) -> Iterator[Contender]:
    """Yields the server as the load sees it, on its TLS port."""
    port = free_port()
    directives = {"tls-port": port, "tls-auth-clients": "no", "cluster-enabled": "yes", **identity().directives}
    with rig.node(server.binary, server.cpus, **directives) as node:
        rig.form_cluster([node])
        rig.ask(node, "ACL", "SETUSER", USER, *RULES)
        target = copy.copy(node)
        target.name, target.port = server.name, port
        yield target
