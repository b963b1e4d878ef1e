"""`tune` on NICs whose drivers refuse a change: it is skipped with its likely cause, the rest is applied, and `check` passes."""

import shutil

import pytest

from support.fake_machine import JOURNAL
from support.model_hosts import ModelHost, Server
from tuner import refusals
from tuner.machine import Absent, Machine, Refused

OPTIONS = ("--only", "nic,irq", "--persist", "--allow-link-reset")
RDMA = "sys/class/net/ens1f0/device/infiniband"


def host_with(tmp_path, driver: str) -> ModelHost:
    return ModelHost(tmp_path, Server(driver, 1, 4, True, "sibling"))


def apply(host: ModelHost, status: int = 0) -> str:
    applied = host.tune("apply", *OPTIONS, status=status)
    host.run("confirm", status=0 if "undone in" in applied else 1)
    return applied


@pytest.mark.parametrize(("name", "title", "complaint", "cause"), [
    ("combined", "channels combined", "netlink error: Device or resource busy", "XDP"),
    ("rx", "rings rx", "netlink error: Operation not supported", "does not let this be changed"),
])
def test_a_refused_change_is_skipped_and_not_asked_for_again(tmp_path, name, title, complaint, cause):
    host = host_with(tmp_path, "bnxt_en")
    host.nics[0].update(refuses={name: complaint})
    wanted = {"combined": 4, "rx": 1024, "tx": 1024, "adaptive-rx": "on"} | {name: host.nics[0].state[name]}
    applied = apply(host)
    [line] = [line for line in applied.splitlines() if f"skipped  ens1f0 {title}" in line]
    assert complaint in line and cause in line
    assert wanted.items() <= host.nics[0].state.items()
    assert all(len(cpus) == 1 for cpus in host.queue_cpus(host.nics[0]))
    assert ("CombinedChannels" in applied, "RxBufferSize" in applied) == (name != "combined", name != "rx")
    host.tune("check", *OPTIONS)
    # The playbook restarts a node for the words "resets the link of".
    plan = host.tune("plan", "--only", "nic", "--keep-links")
    assert cause in plan and "resets the link of" not in plan


def test_an_e810_gets_its_channels_once_rdma_is_gone(tmp_path):
    host = host_with(tmp_path, "ice")
    host.folder(f"{RDMA}/irdma0")
    assert "unload and blacklist the module irdma" in apply(host)
    host.boot()
    host.tune("check", *OPTIONS)
    shutil.rmtree(tmp_path / RDMA)
    assert "1 to change" in host.tune("check", *OPTIONS, status=1)
    assert "set      ens1f0 channels combined: 8 -> 4" in apply(host)


def test_apply_tries_again_and_revert_forgets(tmp_path):
    host = host_with(tmp_path, "bnxt_en")
    host.nics[0].update(refuses=dict.fromkeys(["rx", "tx"], "netlink error: Cannot allocate memory"))
    apply(host)
    host.nics[0].update(refuses={"tx": "netlink error: Cannot allocate memory"})
    assert "set      ens1f0 rings rx" in apply(host)
    host.run("revert")
    assert not (tmp_path / JOURNAL).parent.exists()


def test_a_change_that_the_driver_ignores_is_skipped(machine):
    """virtio_net in Linux 6.12 does that where the hypervisor lacks coalescing."""
    machine.ethtool(stubborn={"Adaptive RX": "off"})
    assert "skipped  eth0 coalescing adaptive-rx: off -> on" in machine.run("apply", "--only", "nic", "--keep-links")
    machine.run("check", "--only", "nic", "--keep-links")


def test_a_missing_permission_is_a_failure(tmp_path):
    host = host_with(tmp_path, "bnxt_en")
    host.nics[0].update(refuses={"rx": "netlink error: Operation not permitted"})
    assert "FAILED   ens1f0 rings rx" in apply(host, status=1)


@pytest.mark.parametrize(("complaint", "cause"), [
    ("requested channel counts are too low for existing indirection table settings", "RSS table"),
    ("requested channel counts are too low for existing ntuple filter settings", "flow rule"),
    ("Cannot allocate memory", "lacks memory"),
    ("Invalid argument", "does not take this value"),
    ("Input/output error", "the kernel's log"),
])
def test_each_complaint_of_ethtool_has_a_likely_cause(tmp_path, complaint, cause):
    assert cause in refusals.cause(Machine(tmp_path), "ethtool:eth0:channels:combined", Refused(f"netlink error: {complaint}"))


@pytest.mark.parametrize(("path", "error", "is_skipped"), [
    ("/proc/irq/40/smp_affinity_list", Refused("was refused: Input/output error"), True),
    ("/proc/irq/40/smp_affinity_list", Refused("was refused: Operation not permitted"), True),
    ("/proc/irq/40/smp_affinity_list", Refused("was refused: Read-only file system"), False),
    ("/sys/class/net/eth0/queues/tx-0/xps_cpus", Absent("there is no such file"), True),
    ("/sys/class/net/eth0/queues/tx-0/xps_cpus", Refused("was refused: Permission denied"), False),
    ("/proc/sys/vm/swappiness", Refused("was refused: Operation not permitted"), False),
])
def test_which_errors_of_kernel_files_are_a_drivers_refusal(tmp_path, path, error, is_skipped):
    assert bool(refusals.cause(Machine(tmp_path), f"file:{path}", error)) == is_skipped
