"""`tune config`: the node's own settings for a machine's CPUs and NICs."""

import gzip
import subprocess

import pytest

from support import settings
from support.fake_machine import KERNEL, FakeMachine

PLAIN = [[(0,), (1,), (2,), (3,)]]
SMT = [[(0, 4), (1, 5), (2, 6), (3, 7)]]


def with_kernel(machine, changes=None):
    for path, text in (KERNEL | (changes or {})).items():
        if text is not None:
            machine.file(path, text)
    return machine.card()


def realtime_line(machine, *options):
    [line] = (line for line in machine.run("config", *options).splitlines() if "core-realtime" in line)
    return line


@pytest.mark.parametrize(("nodes", "queues", "steering"), [(PLAIN, 4, "cpu"), (PLAIN, 2, "no"), (SMT, 4, "sibling"), (SMT, 3, "no")])
def test_connections_are_steered_only_if_every_shard_has_a_queue(tmp_path, nodes, queues, steering):
    machine = FakeMachine(tmp_path, nodes=nodes).card(queues=queues)
    assert f"connection-steering {steering}" in machine.run("config").splitlines()


def test_cores_are_pinned_also_without_steering(tmp_path):
    machine = FakeMachine(tmp_path, nodes=PLAIN).card(queues=2)
    assert {"connection-steering no", "cpu-pinning yes"} <= set(machine.run("config").splitlines())


@pytest.mark.parametrize(("shape", "options", "is_advised"), [
    ({"nodes": SMT}, [], True),
    ({"nodes": PLAIN, "isolated": "1-3"}, [], True),
    ({"nodes": [[(cpu,) for cpu in range(18)]]}, [], True),
    ({"nodes": PLAIN}, [], False),
    ({"nodes": PLAIN}, ["--cpus", "1-3"], False),
    ({"nodes": SMT}, ["--siblings", "shards"], False),
])
def test_cores_get_realtime_priority_only_on_cpus_of_their_own(tmp_path, shape, options, is_advised):
    line = realtime_line(with_kernel(FakeMachine(tmp_path, **shape)), *options)
    assert line == "core-realtime yes" if is_advised else line.startswith("# node.core-realtime: the cores share CPU")


@pytest.mark.parametrize(("changes", "reason"), [
    ({"proc/sys/kernel/sched_rt_runtime_us": "-1"}, "starve"),
    ({"proc/sys/kernel/sched_rt_runtime_us": "1000000"}, "starve"),
    ({"proc/sys/kernel/sched_rt_runtime_us": "500000"}, "pause"),
    ({"proc/sys/kernel/sched_rt_runtime_us": None}, "cannot be read"),
    ({"boot/config-6.1.0": "CONFIG_RT_GROUP_SCHED=y"}, "CONFIG_RT_GROUP_SCHED"),
    ({"boot/config-6.1.0": None}, "neither"),
    ({"boot/config-6.1.0": None, "proc/config.gz": "damaged"}, "neither"),
    ({"run/systemd/container": "lxc"}, "container"),
])
def test_realtime_priority_is_not_advised_where_it_is_unsafe_or_may_be_refused(tmp_path, changes, reason):
    line = realtime_line(with_kernel(FakeMachine(tmp_path, nodes=SMT), changes))
    assert line.startswith("#") and reason in line


@pytest.mark.parametrize(("release", "is_advised"), [("6.11.9", False), ("6.12.0-1-amd64", True), ("7.3.0", True)])
@pytest.mark.parametrize("runtime", ["-1", "1000000"])
def test_newer_kernels_need_no_throttling(tmp_path, release, runtime, is_advised):
    changes = {"proc/sys/kernel/osrelease": release, f"boot/config-{release}": "CONFIG_SMP=y"}
    machine = with_kernel(FakeMachine(tmp_path, nodes=SMT), changes | {"proc/sys/kernel/sched_rt_runtime_us": runtime})
    assert (realtime_line(machine) == "core-realtime yes") == is_advised


def test_the_kernels_configuration_is_also_read_from_proc(tmp_path):
    machine = with_kernel(FakeMachine(tmp_path, nodes=SMT), {"boot/config-6.1.0": None})
    (tmp_path / "proc/config.gz").write_bytes(gzip.compress(b"CONFIG_SMP=y\n"))
    assert realtime_line(machine) == "core-realtime yes"


@pytest.mark.parametrize("mode", ["throughput", "latency", "polling"])
def test_settings_with_a_risk_and_no_gain_are_left_alone(machine, mode):
    assert "zero-copy" not in machine.run("config", "--mode", mode)
    names = ("core/busy_read", "core/busy_poll", "ipv4/tcp_rmem", "ipv4/tcp_wmem", "ipv4/tcp_congestion_control")
    before = [machine.sysctl(f"net/{name}") for name in names]
    machine.run("apply", "--mode", mode, "--keep-links")
    assert [machine.sysctl(f"net/{name}") for name in names] == before


def test_only_the_latency_mode_polls(tmp_path):
    machine = FakeMachine(tmp_path).card()
    assert "busy-poll-usecs 0" in machine.run("config").splitlines()
    assert "busy-poll-usecs 50" in machine.run("config", "--mode", "latency").splitlines()


def test_only_the_polling_mode_defers_interrupts(machine):
    def deferral():
        return [machine.text(f"sys/class/net/eth0/{name}") for name in ("napi_defer_hard_irqs", "gro_flush_timeout")]

    machine.file("proc/sys/kernel/osrelease", "6.9.0")
    machine.file("sys/class/net/eth0/gro_flush_timeout", "20000")
    machine.run("apply", "--only", "nic", "--mode", "latency")
    assert deferral() == ["0", "20000"]
    assert "prefer-busy-poll no" in machine.run("config", "--mode", "latency").splitlines()
    machine.run("apply", "--only", "nic", "--mode", "polling")
    assert deferral() == ["2", "200000"]
    assert {"prefer-busy-poll yes", "busy-poll-usecs 50"} <= set(machine.run("config", "--mode", "polling").splitlines())
    machine.run("apply", "--only", "nic")
    assert deferral() == ["0", "0"]
    machine.run("revert")
    assert deferral() == ["0", "20000"]


@pytest.mark.parametrize(("release", "queues", "reason"), [("6.8.0", 4, "needs Linux 6.9"), ("6.9.0", 3, "needs a NIC queue for each")])
def test_the_polling_mode_says_why_it_defers_nothing(tmp_path, release, queues, reason):
    machine = FakeMachine(tmp_path, nodes=PLAIN).card(queues=queues).settled()
    machine.file("proc/sys/kernel/osrelease", release)
    applied = machine.run("apply", "--only", "nic", "--mode", "polling", "--keep-links")
    assert f"skipped  eth0/napi_defer_hard_irqs: 0  (the mode polling {reason}" in applied
    assert f"# node.prefer-busy-poll: the mode polling {reason}" in machine.run("config", "--mode", "polling")


def test_cores_that_poll_with_deferred_interrupts_keep_normal_priority(tmp_path):
    machine = with_kernel(FakeMachine(tmp_path, nodes=SMT), {"proc/sys/kernel/osrelease": "6.12.0", "boot/config-6.12.0": "CONFIG_SMP=y"})
    assert realtime_line(machine, "--mode", "latency") == "core-realtime yes"
    assert "deferred packets" in realtime_line(machine, "--mode", "polling")


def test_nothing_is_set_without_a_nic(tmp_path):
    assert {line[0] for line in FakeMachine(tmp_path).run("config").splitlines()} == {"#"}


@pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="directives of ours")
@pytest.mark.quick
def test_a_node_takes_the_lines(tmp_path):
    machine = with_kernel(FakeMachine(tmp_path / "machine", nodes=SMT))
    (tmp_path / "coronet.conf").write_text(machine.run("config", "--mode", "polling"))
    subprocess.run([settings.CORONET, "node", tmp_path / "coronet.conf", "--cpu-pinning", "no", "--check-config"], check=True, timeout=30)
