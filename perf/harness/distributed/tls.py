"""GET over TLS."""

import contextlib
import copy

from ..load import Generator
from ..scenario import Load
from ..servers import Contender
from .overhead import cpu_micros
from .rig import Metrics, Rig, node

# Importing `servers` puts `support` on the path.
from support.ports import free_port
from support.tls import identity


class TLSGenerator(Generator):
    def arguments(self, server: Contender, load: Load, amount: list[str], rate: float = 0) -> list[str]:
        return [*super().arguments(server, load, amount, rate), *identity().flags]


class TLSRig(Rig):
    @property
    def generator(self) -> Generator:
        return TLSGenerator(self.bench, super().generator.cpus)


def get_cost(rig: Rig, programs: dict[str, str]) -> dict[str, Metrics]:
    """CPU time of the whole process per GET, with TLS 1.3 and client certificates. The handshakes of each load count too."""
    metrics: dict[str, Metrics] = {name: {} for name in programs}
    with contextlib.ExitStack() as stack:
        targets: dict[str, Contender] = {}
        for name, binary in programs.items():
            port = free_port()
            server = node(binary, tls_port=port)
            server.directives += identity().directives.items()
            # The same process, as the load generator is to see it.
            targets[name] = copy.copy(stack.enter_context(server))
            targets[name].port = port
        for pipeline in (1, 16):
            load = Load(mix="get=100", keys=rig.keys, pipeline=pipeline)
            # Longer than the other loads, so that the handshakes weigh little.
            for name, micros in cpu_micros(TLSRig(**{**vars(rig), "seconds": 8 * rig.seconds}), targets, load).items():
                metrics[name][f"CPU us, pipeline {pipeline}"] = micros
    return metrics
