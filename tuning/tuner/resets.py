"""What a link reset takes away. A driver that rebuilds its queues may forget their interrupts' CPUs and their steering."""

from collections.abc import Iterator
from contextlib import contextmanager

from . import access
from .journal import GONE, OURS, Journal
from .machine import Machine, Refused

_QUEUE_FILES = ("file:/proc/irq/", "file:/sys/class/net/")


@contextmanager
def keeping_queues(machine: Machine, journal: Journal) -> Iterator[list[str]]:
    """Sets again those of our values that the enclosed changes lose. Afterwards the list holds the addresses that the kernel refused."""
    entries = [entry for entry in journal.entries if entry.address.startswith(_QUEUE_FILES)]
    before = [(entry, *entry.standing(machine)) for entry in entries]
    refused: list[str] = []
    yield refused
    for entry, state, value in before:
        state_now, value_now = entry.standing(machine)
        if state != OURS or state_now == GONE or value_now == value:
            continue
        try:
            access.write(machine, entry.address, value)
            print(f"  set      {access.title(entry.address)}: {value_now} -> {value}  (lost in the link reset)")
        except Refused as reason:
            print(f"  FAILED   {access.title(entry.address)}: {reason}")
            refused.append(entry.address)
