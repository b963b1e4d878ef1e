"""A private network of namespaces on one bridge, which can be partitioned or degraded. It has no link to the machine's own network.

The namespaces have no names, so they vanish with their last process even if a test is killed. Needs CAP_SYS_ADMIN.
"""

import contextlib
import ctypes
import itertools
import os
import subprocess
import tempfile

from .programs import require
from .waiting import wait_for

CLONE_NEWNET = 0x40000000
SUBNET = "192.0.2"
UNUSED_MAC = "02:00:00:00:00:99"
_libc = ctypes.CDLL(None, use_errno=True)


def _check(result):
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def _ip(*commands):
    subprocess.run(["ip", "-batch", "-"], input="\n".join(commands) + "\n", text=True, check=True, timeout=30)


class Network:
    """Inside the `with` block the calling thread, and all that it starts, is on the bridge and reaches every host."""

    def __enter__(self):
        self._hosts = {}
        with contextlib.ExitStack() as self._cleanup:
            outside = self._current()
            _check(_libc.unshare(CLONE_NEWNET))
            self._cleanup.callback(lambda: _check(_libc.setns(outside, CLONE_NEWNET)))
            self._hub = self._current()
            _ip("link set lo up", "link add name hub address 02:00:00:00:00:01 up type bridge", f"address add {SUBNET}.254/24 dev hub")
            self._cleanup = self._cleanup.pop_all()
        return self

    def __exit__(self, *_):
        self._cleanup.close()

    def add_host(self):
        """Returns its address."""
        number = len(self._hosts) + 1
        host = f"{SUBNET}.{number}"
        _check(_libc.unshare(CLONE_NEWNET))
        self._hosts[host] = self._current()
        with self.on(host):
            _ip(f"link add name eth0 type veth peer name port{number} netns /proc/{os.getpid()}/fd/{self._hub}",
                f"address add {host}/24 dev eth0", "link set eth0 up", "link set lo up")
        _ip(f"link set port{number} master hub up")
        return host

    @contextlib.contextmanager
    def on(self, host):
        """Processes that are started in this block run on `host`."""
        _check(_libc.setns(self._hosts[host], CLONE_NEWNET))
        try:
            yield
        finally:
            _check(_libc.setns(self._hub, CLONE_NEWNET))

    def unplug(self, host):
        """Takes the host off the bridge for good. Nobody gets a reset."""
        _ip(f"link set port{host.rpartition('.')[2]} nomaster")

    @contextlib.contextmanager
    def partition(self, side, others=None):
        """Silently drops all packets between the hosts of `side` and the others, by sending them to a MAC address that nobody has."""
        hosts = {*side, *(others or self._hosts)}
        pairs = [(one, other) for one, other in itertools.permutations(hosts, 2) if (one in side) != (other in side)]
        for one, other in pairs:
            with self.on(one):
                _ip(f"neighbor replace {other} lladdr {UNUSED_MAC} dev eth0 nud permanent")
        yield
        for one, other in pairs:
            with self.on(one):
                _ip(f"neighbor delete {other} dev eth0")

    @contextlib.contextmanager
    def degraded(self, host, delay_ms=0, loss_percent=0):
        """Leads a host's link through wirefilter, since not every kernel has netem. The delay varies by a quarter, in each direction."""
        require("vde_switch")
        require("wirefilter")
        port = f"port{host.rpartition('.')[2]}"
        _ip("tuntap add inner mode tap", "tuntap add outer mode tap", "link add name detour up type bridge",
            "link set inner master detour up", "link set outer master hub up")
        with contextlib.ExitStack() as stack:
            def run(tap, *line):
                # Both programs end when their input does.
                process = stack.enter_context(subprocess.Popen(line, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL))
                stack.callback(process.kill)
                wait_for(lambda: b"LOWER_UP" in subprocess.check_output(["ip", "link", "show", tap]), f"{line[0]} does not start")

            stack.callback(_ip, f"link set {port} master hub", "link delete inner", "link delete outer", "link delete detour")
            switch = stack.enter_context(tempfile.TemporaryDirectory()) + "/switch"
            run("inner", "vde_switch", "--hub", "--tap", "inner", "--sock", switch)
            wait_for(lambda: os.path.exists(f"{switch}/ctl"), "vde_switch does not listen")
            run("outer", "wirefilter", "-v", f"{switch}:tap://outer", "-d", f"{delay_ms}+{delay_ms // 4}", "-l", str(loss_percent))
            _ip(f"link set {port} master detour")
            yield

    def _current(self):
        descriptor = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        self._cleanup.callback(os.close, descriptor)
        return descriptor
