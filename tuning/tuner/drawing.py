"""A layout for people and for files: the machine drawn in text, the `cpus` line, the command lines."""

from . import cpulist
from .layout import Layout
from .topology import Topology

#: CPUs in one row of the drawing.
WIDTH = 16

LEGEND = "S shard   I network (interrupts, steering)   B both   . system   x offline   - not allowed"


def report(topology: Topology, layout: Layout) -> str:
    parts = [
        draw(topology, layout),
        LEGEND,
        "",
        f"shards      {cpulist.text(layout.shards)}",
        *_interrupt_lines(topology, layout),
        f"system      {cpulist.text(layout.system) or 'no CPU of its own'}",
        *[f"note: {note}" for note in layout.notes],
        "",
        "# redis.conf",
        f"cpus {cpulist.text(layout.shards)}",
        "",
        *command_lines(topology, layout),
    ]
    return "\n".join(parts) + "\n"


def _interrupt_lines(topology: Topology, layout: Layout) -> list:
    """Where `tune` sends each IRQ. A queue interrupts one CPU, so with few queues some network CPUs get no IRQ."""
    irqs = layout.irqs(topology)
    cpus = sorted(set(irqs.values()))
    lines = [f"interrupts  {cpulist.text(cpus) or 'no NIC interrupts found'}"]
    lines += [f"            CPU {cpu}: IRQ {cpulist.text([irq for irq in irqs if irqs[irq] == cpu])}" for cpu in cpus]
    if spare := set(layout.interrupts) - set(cpus):
        lines.append(f"steering    {cpulist.text(spare)} (no NIC queue: tune adds queues if it can, or steers packets here with RPS)")
    return lines


def draw(topology: Topology, layout: Layout) -> str:
    """NUMA nodes one below the other; in each, the cores' first threads, then their second ones below them."""
    lines = []
    for node in topology.nodes:
        cores = [core for core in topology.cores if core.node == node]
        lines.append(f"NUMA node {node}{_cards_at(topology, node)}")
        for start in range(0, len(cores), WIDTH):
            row = cores[start:start + WIDTH]
            for thread in range(max(len(core.threads) for core in row)):
                cpus = [core.threads[thread] if thread < len(core.threads) else None for core in row]
                lines += _cells("thread" if thread else "cpu", cpus, layout)
    unplaced = [card for card in topology.cards if card.node not in topology.nodes]
    lines += [f"{_card(card)}, NUMA node unknown" for card in unplaced]
    for letter, cpus in (("x", topology.offline), ("-", topology.forbidden)):
        if cpus:
            lines.append(f"  {letter} {cpulist.text(cpus)}")
    return "\n".join(lines)


def _cells(title: str, cpus: list, layout: Layout) -> list:
    numbers = "".join(f"{'' if cpu is None else cpu:>5}" for cpu in cpus)
    letters = "".join(f"{' ' if cpu is None else layout.letter(cpu):>5}" for cpu in cpus)
    return [f"  {title:<7}{numbers}", f"  {'':<7}{letters}"]


def _cards_at(topology: Topology, node: int) -> str:
    return "".join(f"  [{_card(card)}]" for card in topology.cards if card.node == node)


def _card(card) -> str:
    queues = f"{card.receive_queues} receive, {card.send_queues} send queues"
    return f"{card.name}: {queues}, {len(card.interrupts)} interrupts"


def command_lines(topology: Topology, layout: Layout) -> list:
    """One node on all shards; and where there are several NUMA nodes, one node on each as the other way.

    No taskset or numactl: the node pins its cores and places their memory itself. A mask would hold its other threads and
    the kernel's I/O workers on the shards' CPUs, and --membind fails on a NUMA node without memory."""
    lines = [
        "# start one node (it pins its cores and keeps each shard's memory NUMA-local)",
        "coronet node redis.conf",
    ]
    nodes = [(node, [cpu for cpu in layout.shards if topology.core_of(cpu).node == node]) for node in topology.nodes]
    nodes = [(node, cpus) for node, cpus in nodes if cpus]
    if len(nodes) > 1:
        lines.append("# or start one node per NUMA node and join them in a cluster")
        for index, (node, cpus) in enumerate(nodes):
            lines.append(f"coronet node redis.conf --port {6379 + index} --cpus {cpulist.text(cpus)}")
    return lines
