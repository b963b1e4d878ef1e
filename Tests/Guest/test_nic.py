"""Interrupts, and the NIC features of the node, one by one."""

import json
import random
from contextlib import ExitStack

from machine import QUEUES, node_of
from tuned import CPUS, interrupt_counts, tuned


def test_interrupts_land_where_the_layout_draws_them(guest):
    assert guest.run("cat /sys/class/net/eth0/device/../numa_node").strip() == "-1"
    irqs = json.loads(guest.run("cpu-layout --json"))["irqs"]
    assert len(irqs) == 2 * QUEUES
    assert sorted(node_of(cpu) for cpu in set(irqs.values())) == [0, 0, 1, 1]
    with tuned(guest, "latency", more="cpus 0,4") as node:
        before = interrupt_counts(guest)
        node.serve_verified_load("64", 1000)
        after = interrupt_counts(guest)
    landed = {irq: {cpu for cpu, count in enumerate(after[irq]) if count > before[irq][cpu]} for irq in irqs}
    assert all(cpus <= {irqs[irq]} for irq, cpus in landed.items()), (landed, irqs)
    assert set().union(*landed.values()) == set(irqs.values())


def test_connections_go_to_the_core_of_their_interrupt(guest, start):
    irqs = json.loads(guest.run("cpu-layout --json"))["irqs"]
    node = start(f"cpus {','.join(map(str, CPUS))}\nconnection-steering cpu")
    assert "connection steering" in node.features()[0]
    with ExitStack() as stack:
        for irq in irqs:
            path = f"/proc/irq/{irq}/smp_affinity_list"
            stack.callback(guest.run, f"echo {guest.run(f'cat {path}').strip()} >{path}")
        for core, cpu in enumerate(CPUS):
            guest.run("\n".join(f"echo {cpu} >/proc/irq/{irq}/smp_affinity_list" for irq in irqs))
            # An interrupt moves when it next arrives.
            for _ in range(40):
                stack.enter_context(node.connect())
            before = node.numbers("cores", r",clients=(\d+)")
            clients = [stack.enter_context(node.connect()) for _ in range(12)]
            assert all(client.echo(str(number)) == b"%d" % number for number, client in enumerate(clients))
            gained = [now - then for now, then in zip(node.numbers("cores", r",clients=(\d+)"), before, strict=True)]
            assert gained == [len(clients) * (index == core) for index in range(len(CPUS))]


def test_zero_copy_sends_serve_correct_data(start):
    node = start("cpus 1,5\nzero-copy-send-min-size 64kb")
    assert "zero-copy sends" in node.features()[0]
    node.serve_verified_load("64:80,9000:15,100000:5", 2000)
    value = random.Random(1).randbytes(3 << 20)
    assert node.client.set("large", value) and node.client.get("large") == value
    [sends], [copied] = (node.numbers("coronet", rf"ring_zero_copy_{name}:(\d+)") for name in ("sends", "copied"))
    assert sends > copied
