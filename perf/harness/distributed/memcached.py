"""The Memcached port beside memcached."""

import copy

from ..scenario import Load
from ..servers import Memcached
from .overhead import cpu_micros
from .rig import Metrics, Rig, node

# Importing `servers` puts `support` on the path.
from support.ports import free_port


def get_cost(rig: Rig, binary: str) -> dict[str, Metrics]:
    """CPU time per text-protocol `get`, with one thread on CPU 0 for either server."""
    metrics: dict[str, Metrics] = {"coronet": {}, "memcached": {}}
    port = free_port()
    with node(binary, memcached_port=port) as coronet, Memcached("memcached", "/usr/bin/memcached") as memcached:
        # The same process, as the load generator is to see it.
        target = copy.copy(coronet)
        target.port, target.protocol = port, "memcached"
        for pipeline in (1, 16):
            load = Load(mix="get=100", keys=rig.keys, pipeline=pipeline)
            for name, micros in cpu_micros(rig, {"coronet": target, "memcached": memcached}, load).items():
                metrics[name]["CPU us, unpipelined" if pipeline == 1 else f"CPU us, pipeline {pipeline}"] = micros
    return metrics
