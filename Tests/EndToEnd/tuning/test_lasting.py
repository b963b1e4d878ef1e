"""`tuning/tune --persist`: what outlives a boot lies in files of our own."""

import shlex

from support.fake_machine import LOG, TUNE
from tuner import profile

SYSCTL = "etc/sysctl.d/90-coronet.conf"
LIMITS = "etc/systemd/system/coronet.service.d/90-tune.conf"
UNIT = "etc/systemd/system/coronet-tune.service"


def boot(machine, status=0):
    """The kernel begins anew where no file of ours says otherwise, and the unit runs."""
    machine.boot()
    for number in range(40, 45):
        machine.file(f"proc/irq/{number}/smp_affinity_list", "0-3")
    machine.file("sys/kernel/mm/transparent_hugepage/enabled", "always")
    state = machine.ethtool()
    state["rings"]["now"]["RX"] = "512"
    state["coalescing"]["now"] = {"Adaptive RX": "off", "rx-usecs": "0"}
    machine.ethtool(**state)
    (machine.root / LOG).unlink(missing_ok=True)
    command = next(line for line in machine.text(UNIT).splitlines() if line.startswith("ExecStart="))
    _, program, *words = shlex.split(command.removeprefix("ExecStart="))
    assert program == str(TUNE)
    return machine.run(*words, status=status)


def test_nothing_lasts_unless_asked(machine):
    machine.run("apply")
    assert not (machine.root / "etc").exists()


def test_what_lasts_is_in_files_of_our_own_that_revert_removes(machine):
    machine.folder("etc/sysctl.d")
    before = machine.tree(without=[LOG])
    applied = machine.run("apply", "--persist", "--nic", "eth0")
    assert "wrote    /etc/sysctl.d/90-coronet.conf" in applied
    lines = machine.text("etc/sysctl.d/90-coronet.conf").splitlines()
    assert "net.core.somaxconn = 4096" in lines
    # Only what was changed: enough already, or ours to compute at boot, is not in it.
    assert not any("nr_open" in line or "rps" in line for line in lines[1:])
    limits = machine.text("etc/systemd/system/coronet.service.d/90-tune.conf")
    assert "LimitMEMLOCK=infinity" in limits
    # Instances have the same.
    assert machine.text("etc/systemd/system/coronet@.service.d/90-tune.conf") == limits
    unit = machine.text(UNIT)
    assert all(f"--only {group} --nic eth0 --mode throughput" in unit for group in ("memory", "nic", "irq"))
    assert "--allow-link-reset" not in unit
    assert (machine.root / "etc/systemd/system/multi-user.target.wants/coronet-tune.service").is_symlink()
    assert "ours     /etc/sysctl.d/90-coronet.conf" in machine.run("status")
    machine.run("check", "--persist", "--nic", "eth0")
    machine.run("revert")
    assert machine.tree(without=[LOG]) == before


def test_two_lasting_applies_leave_one_whole_file(machine):
    before = machine.tree(without=[LOG])
    machine.run("apply", "--persist", "--only", "sysctl")
    machine.run("apply", "--persist", "--only", "memory,limits", "--mode", "latency")
    lines = machine.text("etc/sysctl.d/90-coronet.conf").splitlines()
    assert "net.core.somaxconn = 4096" in lines and "vm.swappiness = 1" in lines
    machine.run("revert")
    assert machine.tree(without=[LOG]) == before


def test_what_was_applied_before_lasts_once_that_is_asked(machine):
    machine.run("apply")
    machine.run("confirm")
    assert "to write: /etc/sysctl.d/90-coronet.conf" in machine.run("check", "--persist", "--only", "sysctl", status=1)
    machine.run("apply", "--persist")
    assert "net.core.somaxconn = 4096" in machine.text(SYSCTL)
    machine.run("check", "--persist")
    assert "nothing to change" in machine.run("apply", "--persist")
    boot(machine)
    assert machine.text("proc/irq/42/smp_affinity_list") == "2"
    assert machine.text("sys/kernel/mm/transparent_hugepage/enabled") == "madvise"


def test_what_lasts_goes_on_lasting_when_one_interrupt_moved(machine):
    machine.run("apply", "--persist", "--only", "memory,irq")
    machine.file("proc/irq/41/smp_affinity_list", "0-3")
    machine.run("apply", "--persist", "--only", "irq")
    boot(machine)
    assert machine.text("proc/irq/41/smp_affinity_list") == "1"
    assert machine.text("sys/kernel/mm/transparent_hugepage/enabled") == "madvise"


def test_what_lasts_goes_on_lasting_when_one_limit_changed(machine, tmp_path_factory):
    machine.run("apply", "--persist", "--only", "limits")
    folder = tmp_path_factory.mktemp("profiles")
    text = (profile.FOLDER / "limits.conf").read_text()
    (folder / "limits.conf").write_text(text.replace("= LimitMEMLOCK", "= LimitNOFILE").replace("infinity", "1000000"))
    machine.run("apply", "--persist", "--profiles", folder)
    assert machine.text(LIMITS).splitlines()[1:] == ["[Service]", "LimitMEMLOCK=infinity", "LimitNOFILE=1000000"]


def test_each_group_keeps_the_choices_it_was_applied_with(machine):
    machine.run("apply", "--persist", "--only", "nic", "--mode", "latency")
    machine.run("apply", "--persist", "--only", "irq")
    boot(machine)
    assert machine.ethtool()["coalescing"]["now"] == {"Adaptive RX": "off", "rx-usecs": "8"}
    # The later choice for the same takes the earlier one's place.
    machine.run("apply", "--persist", "--only", "nic")
    boot(machine)
    assert machine.ethtool()["coalescing"]["now"]["Adaptive RX"] == "on"


def test_the_last_change_wins_at_boot(machine):
    """Of applies that overlap, as one card and all cards do."""
    one_card = ("apply", "--persist", "--only", "nic", "--nic", "eth0", "--mode", "latency")
    machine.run(*one_card)
    machine.run("apply", "--persist", "--only", "nic")
    machine.run(*one_card)
    boot(machine)
    assert machine.ethtool()["coalescing"]["now"]["Adaptive RX"] == "off"


def test_no_link_is_reset_at_boot(machine):
    machine.run("apply", "--persist")
    machine.run("confirm")
    assert machine.ethtool()["rings"]["now"]["RX"] == "1024"
    told = boot(machine)
    assert "resets the link of eth0, which --keep-links forbids" in told and "undone in" not in told
    assert [words.split()[0] for words in machine.set_by_ethtool()] == ["-C", "-C"]


def test_what_fails_at_boot_stops_nothing_else(machine):
    machine.run("apply", "--persist")
    machine.ethtool(stubborn={"rx-usecs": "3"})
    assert "FAILED   eth0 coalescing rx-usecs" in boot(machine, status=1)
    assert machine.text("proc/irq/42/smp_affinity_list") == "2"


def test_a_file_that_a_death_left_as_it_was_is_still_ours(machine):
    machine.run("apply", "--persist", "--only", "sysctl")
    before = machine.text(SYSCTL)
    machine.run("apply", "--persist", "--only", "memory")
    assert machine.text(SYSCTL) != before
    machine.file(SYSCTL, before)
    machine.run("revert")
    assert not (machine.root / SYSCTL).exists()


def test_a_file_of_somebody_else_is_not_overwritten(machine):
    machine.file("etc/sysctl.d/90-coronet.conf", "net.core.somaxconn = 1024")
    before = machine.tree()
    assert "exists and was not written by tune; nothing was changed" in machine.run("apply", "--persist", "--only", "sysctl", status=1)
    assert machine.tree() == before


def test_a_file_of_ours_that_somebody_changed_stays(machine):
    machine.run("apply", "--persist", "--only", "sysctl")
    path = machine.root / "etc/sysctl.d/90-coronet.conf"
    path.write_text(path.read_text() + "net.core.optmem_max = 131072\n")
    assert "modified since apply" in machine.run("revert", status=1)
    assert path.exists()
    machine.run("revert", "--force")
    assert not path.exists()


def test_what_was_not_taken_does_not_last(machine):
    path = machine.root / "proc/sys/net/core/somaxconn"
    path.unlink()
    path.symlink_to("/proc/self/oom_score_adj")
    machine.run("apply", "--persist", "--only", "sysctl", status=1)
    assert "somaxconn" not in machine.text("etc/sysctl.d/90-coronet.conf")


def test_after_a_boot_only_what_lasts_is_ours(machine):
    machine.run("apply", "--persist", "--only", "sysctl")
    machine.run("apply", "--only", "irq")
    # A boot: the kernel begins anew, systemd-sysctl sets what our file says, interrupts have other numbers.
    machine.boot()
    machine.file("proc/irq/41/smp_affinity_list", "3")
    told = machine.run("revert")
    assert "gone     irq/41/smp_affinity_list: the last boot undid it" in told
    assert machine.text("proc/irq/41/smp_affinity_list") == "3"
    assert machine.sysctl("net/core/somaxconn") == "128"


def test_limits_of_one_of_the_two_services_are_not_enough(machine):
    before = machine.tree(without=[LOG])
    machine.run("apply", "--persist", "--only", "limits")
    machine.run("check", "--persist", "--only", "limits")
    (machine.root / "etc/systemd/system/coronet@.service.d/90-tune.conf").unlink()
    machine.run("check", "--persist", "--only", "limits", status=1)
    machine.run("apply", "--persist", "--only", "limits")
    machine.run("check", "--persist", "--only", "limits")
    machine.run("revert")
    assert machine.tree(without=[LOG]) == before
