"""The guest as an operator leaves it who follows `tune`, and the kernel's counters that show the effects."""

import re
from contextlib import ExitStack, contextmanager

from node import Node

MODES = ("throughput", "latency", "polling")
#: As many CPUs as the NIC has queues, on both nodes.
CPUS = [1, 2, 5, 6]
NARROWED = f"--cpus {','.join(map(str, CPUS))}"
SETTINGS = """cd /sys/class/net/eth0
grep . queues/rx-*/rps_* queues/tx-*/xps_cpus napi_defer_hard_irqs gro_flush_timeout /proc/irq/*/smp_affinity_list
grep . /proc/sys/net/core/somaxconn /proc/sys/kernel/numa_balancing /sys/kernel/mm/transparent_hugepage/enabled
ethtool -l eth0"""


@contextmanager
def tuned(guest, mode, layout="", more=""):
    """Applies the plan, and gives a node that has the printed lines and `more`. Afterwards `revert` must restore everything."""
    before = guest.run(SETTINGS)
    with ExitStack() as stack:
        stack.callback(guest.run, "tune revert")
        guest.run(f"tune apply --keep-links --mode {mode} {layout}")
        assert guest.run(SETTINGS) != before
        node = Node(guest, guest.run(f"cpu-layout --line {layout}; tune config --mode {mode} {layout}") + more, wrapper="")
        stack.callback(node.stop)
        # An interrupt moves when it next arrives.
        node.serve_verified_load("64", 1000)
        yield node
    assert guest.run(SETTINGS) == before


def interrupt_counts(guest):
    """IRQ number -> its count on each CPU."""
    rows = re.findall(r"^ *(\d+):((?: +\d+)+) ", guest.run("cat /proc/interrupts"), re.MULTILINE)
    return {irq: [int(count) for count in counts.split()] for irq, counts in rows}


def tcp_count(guest, name):
    names, values = guest.run("grep ^TcpExt /proc/net/netstat").splitlines()
    return int(dict(zip(names.split(), values.split(), strict=True))[name])


def risen(before, after):
    """The indices of the counts that have grown."""
    return {index for index, (then, now) in enumerate(zip(before, after, strict=True)) if now > then}
