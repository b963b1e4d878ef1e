"""Each mode on a host whose cores have CPUs of their own, and whose NIC has fewer queues than CPUs for its packets."""

import os

import pytest
from tuned import MODES, interrupt_counts, risen, tuned

ISOLATED = {1, 5}
FLOW_TABLES = "/proc/sys/net/core/rps_sock_flow_entries /sys/class/net/eth0/queues/rx-*/rps_flow_cnt"


@pytest.fixture
def isolated(guest):
    """The tools see CPUs as isolated, which saves a second boot. Receive flow steering is on, as an earlier `tune` left it."""
    file = "/sys/devices/system/cpu/isolated"
    guest.run(f"echo {','.join(map(str, ISOLATED))} >/tmp/isolated; /busybox mount --bind /tmp/isolated {file}")
    guest.run(f"for file in {FLOW_TABLES}; do echo 4096 >$file; done")
    # The guest has the kernel without its package. If this line were untrue, the node would not start.
    guest.run("mkdir -p /boot; echo '# CONFIG_RT_GROUP_SCHED is not set' >/boot/config-$(uname -r)")
    yield
    guest.run(f"/busybox umount {file}; rm -r /boot; for file in {FLOW_TABLES}; do echo 0 >$file; done")


def steered_packets(guest):
    """How often each CPU was woken for packets that another CPU received."""
    return [int(line.split()[9], 16) for line in guest.run("cat /proc/net/softnet_stat").splitlines()]


@pytest.mark.parametrize("mode", MODES)
def test_realtime_cores_get_no_interrupt_and_no_steered_packet(guest, isolated, mode):
    with tuned(guest, mode) as node:
        # A busy core returns to normal priority for a while.
        guest.wait_until(lambda: node.cores() == [(str(cpu), os.SCHED_FIFO) for cpu in sorted(ISOLATED)], "the cores are not real-time")
        assert int(guest.run("cat /sys/class/net/eth0/napi_defer_hard_irqs")) == 0
        irqs = guest.run("ls /sys/class/net/eth0/device/../msi_irqs").split()
        before, steered = interrupt_counts(guest), steered_packets(guest)
        node.serve_verified_load("64:80,9000:20", 2000)
        after, woken = interrupt_counts(guest), risen(steered, steered_packets(guest))
    interrupted = set().union(*(risen(before[irq], after[irq]) for irq in irqs))
    assert woken and interrupted
    assert (woken | interrupted) & ISOLATED == set()
