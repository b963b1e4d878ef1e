"""Whether a machine suits the mode `polling`. A deferred interrupt only delays packets unless a core polls that queue."""

from . import directives
from .layout import Layout
from .machine import Machine
from .topology import Topology

#: The first version whose io_uring polls NIC queues.
KERNEL = (6, 9)


def obstacle(machine: Machine, topology: Topology, layout: Layout) -> str:
    """Why the values of the mode `latency` are used instead. Empty if they are not."""
    if machine.kernel_version < KERNEL:
        return f"the mode polling needs Linux {KERNEL[0]}.{KERNEL[1]}"
    if directives.steering(topology, layout) == "no":
        return "the mode polling needs a NIC queue for each core"
    return ""
