"""No systemd unit gives up when what it needs comes late: neither those of the package nor those that `tune` makes."""

import re
import shlex
import subprocess

import pytest

from support.model_hosts import UNIT
from support.settings import ROOT


def properties(text: str) -> dict[str, str]:
    return dict(re.findall(r"^(\w+)=(.*)", text, re.MULTILINE))


def test_every_unit_is_restarted_without_a_limit(machine):
    subprocess.run([ROOT / "tuning/package/units", machine.folder("lib/systemd/system")], check=True)
    machine.folder("run/systemd/system")
    machine.program("systemctl", "#!/bin/sh")
    machine.program("systemd-run", f"#!/bin/sh\nprintf '%s\\n' \"$@\" | sed -n 's/^--property=//p' >{machine.root}/run/undo.service")
    machine.run("apply", "--persist")
    units = {path.name: path.read_text() for path in machine.root.rglob("*.service")}
    assert {"coronet.service", "coronet@.service", "coronet-proxy.service", "coronet-tune.service", "undo.service"} < set(units)
    for name, text in units.items():
        assert properties(text.partition("[Service]")[0]).get("StartLimitIntervalSec") == "0", name
        assert properties(text)["Restart"] in ("on-failure", "always") and int(properties(text)["RestartSec"]) >= 1, name


@pytest.mark.parametrize(("options", "late"), [
    (["--only", "irq"], "eth0"),
    (["--only", "irq"], "eth0/flags"),
    (["--only", "nic"], "eth0/flags"),
    (["--only", "memory", "--nic", "eth0"], "eth0"),
    (["--only", "irq", "--nic", "bond0"], "bond0"),
    (["--only", "irq", "--nic", "bond0"], "bond0/lower_eth0"),
])
def test_the_boot_unit_is_run_again_until_its_nic_is_up(machine, options, late):
    machine.folder("sys/class/net/bond0/bonding")
    machine.folder("sys/class/net/bond0/lower_eth0")
    machine.file("sys/class/net/eth0/flags", "0x1003")
    machine.file("sys/class/net/eth0/operstate", "down")
    machine.run("apply", "--persist", "--keep-links", *options)
    unit = properties(machine.text(UNIT))
    command = shlex.split(unit["ExecStart"])[2:]
    machine.boot()
    hidden = (machine.root / "sys/class/net" / late).rename(machine.root / "hidden")
    assert "not up yet" in machine.run(*command, status=75)
    assert "75" not in unit["RestartPreventExitStatus"].split()
    hidden.rename(machine.root / "sys/class/net" / late)
    machine.run(*command)
