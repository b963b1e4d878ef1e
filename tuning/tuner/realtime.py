"""Whether a machine suits `core-realtime yes`. This is the only place that decides it.

A busy core returns to normal priority by itself, but only between two commands. During one long command, other tasks on its CPU get
only what the kernel's throttling keeps for them. And a node that is refused the priority does not start, so doubt counts against it.
"""

from . import cpulist
from .layout import Layout
from .machine import Machine

LINE = "core-realtime yes"
#: The share of its time from which a core returns to normal priority. The kernel must not throttle it sooner.
BUSY_SHARE = 0.9
#: From this version on, ordinary threads get a twentieth of each CPU even without throttling.
RESERVING_KERNEL = (6, 12)
CONTAINER_MARKS = ("/run/systemd/container", "/run/.containerenv", "/.dockerenv")


def obstacle(machine: Machine, layout: Layout, mode: str) -> str:
    """Why the setting is not recommended here. Empty if it is."""
    # Interrupts that have CPUs of their own also leave those to logins and to the node's file I/O.
    if shared := set(layout.shards) & set(layout.interrupts):
        return f"the cores share CPU {cpulist.text(shared)} with NIC interrupts"
    if mode == "polling":
        return "in the mode polling, the kernel processes deferred packets on the cores' CPUs"
    return kernel_obstacle(machine)


def kernel_obstacle(machine: Machine) -> str:
    """The part of `obstacle` that holds for any layout and mode."""
    if any(map(machine.exists, CONTAINER_MARKS)):
        return "a container may share its CPUs, and may be refused real-time priority"
    return _throttling_obstacle(machine) or _cgroup_obstacle(machine)


def _throttling_obstacle(machine: Machine) -> str:
    try:
        runtime, period = (int(machine.read_or(f"/proc/sys/kernel/sched_rt_{name}_us")) for name in ("runtime", "period"))
    except ValueError:
        return "kernel.sched_rt_runtime_us cannot be read"
    if not 0 <= runtime < period:
        if machine.kernel_version >= RESERVING_KERNEL:
            return ""
        return f"kernel.sched_rt_runtime_us is {runtime}, so a long command could starve the kernel's workers"
    if runtime <= BUSY_SHARE * period:
        return f"kernel.sched_rt_runtime_us is {runtime} of {period}, so the kernel would pause a busy core"
    return ""


def _cgroup_obstacle(machine: Machine) -> str:
    options = _kernel_options(machine)
    if not options:
        return "the kernel's configuration is neither in /boot nor in /proc/config.gz, so real-time priority may be refused"
    if "CONFIG_RT_GROUP_SCHED=y" in options:
        return "the kernel has CONFIG_RT_GROUP_SCHED, so it may refuse real-time priority to a service"
    return ""


def _kernel_options(machine: Machine) -> list[str]:
    text = machine.read_or(f"/boot/config-{machine.read_or('/proc/sys/kernel/osrelease')}")
    return (text or machine.read_or("/proc/config.gz")).splitlines()
