"""Values that depend on the machine: `value = layout NAME` in a profile."""

from dataclasses import dataclass

from . import cpulist, drivers
from .layout import Layout
from .machine import Absent
from .topology import Card, Topology


@dataclass(frozen=True)
class Place:
    """Where a value is wanted: which card and which of its queues. Both may be nothing."""

    card: Card = None
    queue: int = 0


def compute(name: str, topology: Topology, layout: Layout, place: Place) -> str:
    computations = {
        "channels": _channels, "irq": _irq, "rps": _rps, "xps": _xps, "rx-usecs": _rx_usecs,
    }
    if name not in computations:
        raise ValueError(f"layout {name}: the layout gives {', '.join(sorted(computations))}")
    return computations[name](topology, layout, place)


def _channels(topology: Topology, layout: Layout, place: Place) -> str:
    """A queue for each CPU that takes interrupts; the hardware's limit is put on it later."""
    return f"{len(layout.cpus_of(topology, place.card))}"


def _irq(topology: Topology, layout: Layout, place: Place) -> str:
    return str(layout.interrupt_cpu(topology, place.card, place.queue))


def _rx_usecs(topology: Topology, layout: Layout, place: Place) -> str:
    """The delay that goes with adaptive coalescing."""
    return drivers.THROUGHPUT_USECS.get(place.card.driver, "at-least 8")


def _steered(topology: Topology, layout: Layout, card: Card) -> bool:
    """Fewer RSS queues than CPUs that could take their packets: then software spreads them."""
    return len(card.rss_queues) < len(layout.cpus_of(topology, card))


def _rps(topology: Topology, layout: Layout, place: Place) -> str:
    return cpulist.mask(layout.cpus_of(topology, place.card)) if _steered(topology, layout, place.card) else "0"


def _xps(topology: Topology, layout: Layout, place: Place) -> str:
    """Each shard has one send queue: the one that interrupts its core, or else the least used on its NUMA node, or else of all."""
    if place.card.send_queues < 2:
        raise Absent(f"{place.card.name} has only one transmit queue")
    homes = [topology.core_of(layout.interrupt_cpu(topology, place.card, queue)) for queue in range(place.card.send_queues)]
    users = [[] for _ in homes]
    for cpu in sorted(layout.shards, key=lambda cpu: topology.core_of(cpu) not in homes):
        core = topology.core_of(cpu)
        costs = [(home != core, home.node != core.node, len(used)) for home, used in zip(homes, users)]
        users[costs.index(min(costs))].append(cpu)
    return cpulist.mask(users[place.queue])
