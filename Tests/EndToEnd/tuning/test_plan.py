"""What `tune plan` tells an operator, and that `tune` does what `cpu-layout` shows."""

import json
import shlex

import pytest

from support.fake_machine import CPU_LAYOUT, FakeMachine


def test_the_plan_gives_reasons_and_the_next_command(machine):
    plan = machine.run("plan", "--only", "sysctl", "--mode", "latency")
    assert plan.count("  change ") + plan.count("  advice ") == plan.count("why: ") > 0
    assert "Nothing was changed." in plan
    machine.run(*shlex.split(plan.partition("To apply this plan: ")[2])[2:])
    after = machine.run("plan", "--only", "sysctl", "--mode", "latency")
    assert "core/somaxconn" not in after and "To apply" not in after


def test_advice_that_is_already_followed_is_left_out(machine):
    machine.file("proc/sys/vm/nr_hugepages", "64")
    assert "advice   vm.nr_hugepages: 64 -> 0" in machine.run("plan", "--only", "memory")
    machine.file("proc/sys/vm/nr_hugepages", "0")
    assert "nr_hugepages" not in machine.run("plan", "--only", "memory")


@pytest.mark.parametrize(("queues", "options", "cpus"), [(1, [], "0"), (4, [], "0-3"), (4, ["--cgroup", "cache"], "2-3")])
def test_tune_places_interrupts_where_cpu_layout_shows_them(tmp_path, queues, options, cpus):
    machine = FakeMachine(tmp_path, nodes=[[(0,), (1,), (2,), (3,)]]).card(queues=queues).settled()
    machine.file("sys/fs/cgroup/cache/cpuset.cpus.effective", "2-3")
    assert f"\ninterrupts  {cpus}\n" in machine.run(*options, program=CPU_LAYOUT)
    shown = json.loads(machine.run("--json", *options, program=CPU_LAYOUT))["irqs"]
    machine.run("apply", "--only", "irq", "--persist", *options)
    assert len(shown) == queues
    assert {irq: int(machine.text(f"proc/irq/{irq}/smp_affinity_list")) for irq in shown} == shown
    assert ("--cpus 2-3" in machine.text("etc/systemd/system/coronet-tune.service")) == bool(options)
