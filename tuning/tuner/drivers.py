"""How NIC drivers differ: the names of their interrupts, the queues that get connections, and their coalescing."""

import re

from . import ethtool
from .machine import Machine

#: The most queues that a driver hashes packets over (RSS), for when `ethtool -x` cannot tell.
RSS_QUEUES_MAX = {"ixgbe": 16, "ixgbevf": 4, "i40e": 64, "iavf": 16}

#: rx-usecs for throughput, on drivers without an adaptive-rx switch. To Intel's, these numbers mean "adaptive". virtio_net shows
#: a delay even where the hypervisor lets nobody set it.
THROUGHPUT_USECS = {"ixgbe": "1", "ixgbevf": "1", "igb": "3", "igc": "3", "e1000e": "3", "virtio_net": "unchanged"}

# Interrupts that serve no queue of the port. i40e's flow director has one that is named like queue 0.
_NO_QUEUE = re.compile(r"config|async|mgmnt|mgmt|control|ctrl|firmware|cmd|pages|event|misc|fdir", re.IGNORECASE)
# eth0-TxRx-3, eth0-Tx-Rx-3, eth0-rx-3, eth0-fp-3, mlx5_comp3@pci:0000:81:00.0, virtio2-input.3
_QUEUE = re.compile(r"(?:[rt]x-|-fp-|_comp|put\.)\d+$", re.IGNORECASE)


def name(machine: Machine, port: str) -> str:
    """The port's driver; empty for a virtual interface."""
    return machine.link_name(f"/sys/class/net/{port}/device/driver")


def queue_interrupts(port: str, labels: dict[int, str]) -> list[tuple[int, int]]:
    """(queue, IRQ) pairs, from the names of a port's interrupts. If some have a usual name for a queue, the others are for
    link changes or RDMA. Otherwise all count, and one without a number is queue 0."""
    names = {irq: label.split("@")[0].replace(port, "", 1) for irq, label in labels.items()}
    names = {irq: text for irq, text in names.items() if not _NO_QUEUE.search(text)}
    names = {irq: text for irq, text in names.items() if _QUEUE.search(text)} or names
    numbers = {irq: re.search(r"\d+$", text) for irq, text in names.items()}
    return sorted((int(number[0]) if number else 0, irq) for irq, number in numbers.items())


def rss_queues(machine: Machine, port: str, receive_queues: int) -> frozenset[int]:
    """The queues that new connections can arrive on."""
    most = RSS_QUEUES_MAX.get(name(machine, port), receive_queues)
    return frozenset(ethtool.rss_table(machine, port) or range(min(receive_queues, most)))
