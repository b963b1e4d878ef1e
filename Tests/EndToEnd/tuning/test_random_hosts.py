"""What must hold on any host once the plan is applied and the node has the printed lines."""

import re

import pytest

from support.model_hosts import ModelHost, numbers
from support.random_hosts import random_host

QUEUE_CHANGE = r"^  {} +(irq/\d+/\w+|\w+/queues/\S+): \S+ -> (\S+)"


class Tuned:
    """A random host, what was planned for it, and its state after `apply`."""

    def __init__(self, host: ModelHost, options: list[str]):
        self.host = host
        self.queues_before = {nic.name: nic.state["combined"] for nic in host.nics}
        self.plan = host.tune("plan", *options)
        self.applied = host.tune("apply", *options)
        host.run("confirm", status=0 if "undone in" in self.applied else 1)
        self.config = host.tune("config", *options)
        self.lines = dict(line.split() for line in self.config.splitlines() if not line.startswith("#"))
        self.shards = set(host.layout()["shards"])

    def defers_interrupts(self) -> bool:
        return any(self.host.text(f"sys/class/net/{name}/napi_defer_hard_irqs") != "0" for name in self.host.names)

    def packet_cpus(self) -> set[int]:
        """Where the kernel processes packets, by Documentation/networking/scaling.rst and napi.rst."""
        # The timer of a deferred interrupt runs on the CPU that polled last.
        cpus = set(self.shards) if self.defers_interrupts() else set()
        for nic in self.host.nics:
            for queue, interrupted in enumerate(self.host.queue_cpus(nic)):
                folder = f"sys/class/net/{nic.name}/queues/rx-{queue}"
                mask = int(self.host.text(f"{folder}/rps_cpus").replace(",", ""), 16)
                cpus |= interrupted | {cpu for cpu in self.host.cpus if mask >> cpu & 1}
                if self.host.text(f"{folder}/rps_flow_cnt") != "0" and self.host.sysctl("net/core/rps_sock_flow_entries") != "0":
                    cpus |= self.shards
        return cpus


@pytest.fixture(scope="module", params=range(30))
def tuned(request, tmp_path_factory):
    return Tuned(*random_host(tmp_path_factory.mktemp("host"), request.param))


def test_no_packet_is_processed_behind_a_realtime_core(tuned):
    realtime_cpus = tuned.shards if tuned.lines.get("core-realtime") == "yes" else set()
    assert realtime_cpus & tuned.packet_cpus() == set()


def test_each_planned_change_of_a_queue_is_what_apply_leaves(tuned):
    planned = dict(re.findall(QUEUE_CHANGE.format("change"), tuned.plan, re.MULTILINE))
    paths = {name: tuned.host.root / ("proc" if name.startswith("irq/") else "sys/class/net") / name for name in planned}
    assert planned
    assert {name: path.read_text().strip() if path.exists() else "gone" for name, path in paths.items()} == planned


def test_apply_changes_no_queue_that_the_plan_does_not_announce(tuned):
    planned = dict(re.findall(QUEUE_CHANGE.format("change"), tuned.plan, re.MULTILINE))
    unplanned = {name for name, _ in re.findall(QUEUE_CHANGE.format("set"), tuned.applied, re.MULTILINE)} - set(planned)
    for nic in tuned.host.nics:
        before, after = tuned.queues_before[nic.name], nic.state["combined"]
        assert bool(re.search(rf"{nic.name} channels combined: .*again", tuned.plan)) == (before != after)
        if before != after:
            others = range(min(before, after), nic.state["most"])
            unplanned -= {f"irq/{nic.irq(queue)}/smp_affinity_list" for queue in others}
            unplanned = {name for name in unplanned if not any(re.match(rf"{nic.name}/queues/.x-{queue}/", name) for queue in others)}
    assert unplanned == set()


def test_interrupts_are_deferred_only_for_cores_that_poll_their_own_queue(tuned):
    polls = tuned.lines.get("prefer-busy-poll") == "yes"
    assert tuned.defers_interrupts() == polls
    if polls:
        assert tuned.host.sysctl("kernel/osrelease").startswith("6.12") and tuned.lines["connection-steering"] != "no"


def test_the_node_uses_the_accept_queue_that_the_kernel_allows(tuned):
    assert tuned.lines["tcp-backlog"] == tuned.host.sysctl("net/core/somaxconn")


def test_the_lines_name_the_cpus_that_they_are_for(tuned):
    assert numbers(re.search(r"^#.* cpus (\S+)$", tuned.config, re.MULTILINE)[1]) == tuned.shards
