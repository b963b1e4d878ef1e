"""`tune` and `cpu-layout` on the table of model servers: follow all of their advice, ask again, and ask `coronet doctor`."""

import json
import os
import re
import subprocess

import pytest

from support import settings
from support.fake_machine import CPU_LAYOUT, FakeMachine
from support.model_hosts import SERVERS, UNIT, ModelHost, numbers
from support.model_nic import DRIVERS
from support.waiting import wait_for

ONE_OF_EACH_DRIVER = {server.driver: server for server in SERVERS.values()}
CHECKS = (
    "memory limit", "overcommit", "swap", "huge pages", "NUMA balancing", "CPUs", "real-time priority", "CPU governor", "accept queue",
    "NIC queues",
)


def assert_interrupts_are_placed(host: ModelHost, layout: dict):
    for nic, node in zip(host.nics, host.server.ports, strict=True):
        near = numbers(host.text(f"sys/devices/system/node/node{node}/cpulist")) & set(layout["interrupts"])
        assert all(len(cpus) == 1 and cpus <= near for cpus in host.queue_cpus(nic))
        for irq in range(nic.state["first_irq"], nic.irq(0)):
            assert numbers(host.text(f"proc/irq/{irq}/smp_affinity_list")) == set(host.cpus), "this interrupt serves no queue"


def roles(layout: dict) -> list:
    return [layout[role] for role in ("shards", "interrupts", "system")]


def findings(host: ModelHost, configuration: str) -> dict:
    """Runs `doctor` in a mount namespace of its own, where the model's /sys and /proc hide this machine's."""
    if os.geteuid() != 0 or subprocess.run(["unshare", "--mount", "true"], capture_output=True).returncode:
        pytest.skip("no mount namespace can be made here")
    process = str(os.getpid())
    mounts = {"sys": "/sys", "proc/sys": "/proc/sys", "proc/meminfo": "/proc/meminfo", "proc/self/status": f"/proc/{process}/status"}
    script = "".join(f'mount --bind "$0/{source}" {target} && ' for source, target in mounts.items()) + 'exec "$@"'
    command = [settings.CORONET, "doctor", host.file("coronet.conf", configuration), "--json", "--process", process]
    result = subprocess.run(["unshare", "--mount", "sh", "-c", script, host.root, *command], capture_output=True, text=True, timeout=60)
    assert result.stdout.startswith("{"), result.stdout + result.stderr
    return {finding["check"]: finding for finding in json.loads(result.stdout)["findings"]}


def assert_doctor_is_content(host: ModelHost, configuration: str):
    # The kernel marks the value in force, which a plain file does not.
    pages = "sys/kernel/mm/transparent_hugepage/enabled"
    host.file(pages, f"[{host.text(pages)}]")
    advised = re.search(r"--maxmemory (\w+)", findings(host, configuration)["memory limit"]["remedy"])[1]
    found = findings(host, f"{configuration}maxmemory {advised}\n")
    assert [found[check] for check in CHECKS if found[check]["state"] != "ok"] == []
    assert advised == f"{48 << 10}mb"


@pytest.mark.parametrize("name", SERVERS)
def test_advice_that_is_followed_holds_before_and_after_a_reboot(tmp_path, name):
    host = ModelHost(tmp_path, SERVERS[name])
    host.file("proc/meminfo", f"MemTotal: {64 << 20} kB\nSwapTotal: {1 << 20} kB")
    layout = host.layout()
    configuration = host.follow_advice()
    assert f"connection-steering {host.server.steering}\n" in configuration
    assert ("\ncore-realtime yes\n" in configuration) == set(layout["shards"]).isdisjoint(layout["interrupts"])
    assert bool(host.boot_options) == (set(layout["shards"]) != set(host.cpus))
    assert_interrupts_are_placed(host, layout)
    host.tune("check", "--persist")

    host.reboot()
    assert_interrupts_are_placed(host, layout)
    host.tune("check", "--persist")
    assert "isolcpus" not in host.tune("plan", "--only", "cpu")
    assert roles(host.layout()) == roles(layout)
    assert host.configuration() == configuration
    assert host.cores_without_connections(configuration) == set()
    assert all(host.text(f"sys/class/net/{name}/queues/rx-0/rps_cpus") == "0" for name in ("eno1", *host.server.stack))
    assert_doctor_is_content(host, configuration)


@pytest.mark.parametrize("name", [name for name, server in SERVERS.items() if server.steering != "no"])
def test_every_core_gets_connections_if_a_boot_restores_the_default_queues(tmp_path, name):
    host = ModelHost(tmp_path, SERVERS[name])
    configuration = host.follow_advice()
    for path in tmp_path.glob("etc/systemd/network/*.link"):
        path.unlink()
    host.reboot()
    assert host.cores_without_connections(configuration) == set()


@pytest.mark.parametrize("has_ethtool", [True, False])
def test_queues_outside_the_rss_table_do_not_count(tmp_path, has_ethtool):
    host = ModelHost(tmp_path, SERVERS["ixgbe-1x32-smt"])
    if not has_ethtool:
        (tmp_path / "usr/sbin/ethtool").unlink()
    assert "connection-steering no\n" in host.tune("config")
    assert "ens1f0/queues/rx-0/rps_cpus: 0 -> fffffffe,00000000" in host.tune("plan", "--only", "nic")


@pytest.mark.parametrize("driver", DRIVERS)
def test_coalescing_follows_the_mode_and_is_reverted(tmp_path, driver):
    host = ModelHost(tmp_path, ONE_OF_EACH_DRIVER[driver])

    def coalescing(*words: str) -> tuple:
        if words:
            host.tune(*words, "--only", "nic", "--keep-links")
        return host.nics[0].state["adaptive-rx"], host.nics[0].state["rx-usecs"]

    original = coalescing()
    assert coalescing("apply", "--mode", "latency") == ((None, 8) if driver == "ixgbe" else ("off", 8))
    assert coalescing("apply", "--mode", "throughput") == ((None, 1) if driver == "ixgbe" else ("on", 8))
    assert coalescing("revert") == original


def test_the_throughput_mode_leaves_the_delay_of_virtio_alone(machine):
    assert "rx-usecs: 0 -> 8" in machine.run("plan", "--only", "nic")
    (machine.root / "sys/class/net/eth0/device/driver").symlink_to(machine.folder("sys/bus/virtio/drivers/virtio_net"))
    assert "rx-usecs" not in machine.run("plan", "--only", "nic")


def test_interrupts_stay_placed_when_a_link_reset_is_made_and_undone(tmp_path):
    host = ModelHost(tmp_path, SERVERS["i40e-1x12"])
    layout = host.layout()
    host.tune("apply", "--only", "irq")
    host.tune("apply", "--only", "nic", "--allow-link-reset", "--confirm-within", "1")
    wait_for(lambda: '"pending": null' in host.text("var/lib/coronet-tune/journal.json"))
    assert host.nics[0].state["rx"] == 512
    assert_interrupts_are_placed(host, layout)
    assert host.text("sys/class/net/ens1f0/queues/tx-3/xps_cpus") == "8"


def test_the_boot_unit_waits_for_the_network(machine):
    machine.run("apply", "--persist", "--only", "irq")
    unit = dict(line.split("=", 1) for line in machine.text(UNIT).splitlines() if "=" in line)
    assert "network-online.target" in unit["Wants"].split() and "network-online.target" in unit["After"].split()


@pytest.mark.parametrize("reason", ["no NIC found", "no queue interrupts found for eth0"])
def test_placing_no_interrupt_is_a_failure(machine, reason):
    if "eth0" in reason:
        machine.file("proc/interrupts", "")
    else:
        machine.file("sys/class/net/eth0/flags", "0x1002")
    assert f"MISSING  irq.affinity  ({reason}" in machine.run("plan")
    assert "1 missing" in machine.run("check", "--only", "irq", status=1)
    assert f"FAILED   irq.affinity  ({reason}" in machine.run("apply", "--only", "sysctl,irq", status=1)
    assert machine.sysctl("net/core/somaxconn") == "4096"


def test_a_nic_without_interrupts_beside_another_is_skipped(machine):
    machine.folder("sys/class/net/usb0/device")
    assert "skipped  irq.affinity  (no queue interrupts found for usb0)" in machine.run("apply", "--only", "irq")


def test_a_bond_without_ports_is_an_error(machine):
    machine.folder("sys/class/net/bond0/bonding")
    assert "bond0 leads to no hardware port" in machine.run("apply", "--nic", "bond0", status=1)


def test_a_port_without_a_link_is_pointed_out(tmp_path):
    host = ModelHost(tmp_path, SERVERS["i40e-1x12"])
    host.carrier(False)
    assert "note: ens1f0 has no link" in host.run(program=CPU_LAYOUT)


def test_a_port_may_be_named_like_an_interrupt_of_no_queue(tmp_path):
    machine = FakeMachine(tmp_path).card("mgmt0", queues=2)
    machine.run("apply", "--only", "irq")
    assert [machine.text(f"proc/irq/{irq}/smp_affinity_list") for irq in (40, 41, 42)] == ["0", "1", "0-1"]
