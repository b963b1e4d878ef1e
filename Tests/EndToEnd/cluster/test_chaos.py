"""Seeded faults on real processes, under a ledger of writes. No crash, no hang, no divergence, no confirmed write lost or doubled.

A seed fixes the topology, the persistence, the core counts and the faults, but not their timing. To run other seeds:

    CORONET_CHAOS_SEEDS=200-299 python3 -m pytest Tests/EndToEnd/cluster/test_chaos.py -n 5

`test_links` has seeds of its own, and the same variable chooses them.
"""

import contextlib
import os

import pytest
from support.chaos.applications import Applications
from support.chaos.faults import FAULTS, Schedule, strike
from support.chaos.links import LINK_FAULTS, LinkSchedule, strike_link
from support.chaos.run import TOPOLOGIES, Run, Topology
from support.network import Network

QUICK_SEEDS = [4, 6, 7, 9, 20, 23]
# The other quick seeds are medium tests.
CHEAP_SEEDS = [4]
LONG_SEEDS = range(1, 101)
QUICK_LINK_SEEDS = [15]
LONG_LINK_SEEDS = range(22)


def seeds(quick, long):
    """CORONET_CHAOS_SEEDS is a list of seeds and ranges, such as 7,20-29."""
    if chosen := os.environ.get("CORONET_CHAOS_SEEDS"):
        ranges = [part.split("-") for part in chosen.split(",")]
        return [seed for ends in ranges for seed in range(int(ends[0]), int(ends[-1]) + 1)]
    marks = {seed: pytest.mark.medium for seed in quick} | {seed: () for seed in quick if seed in CHEAP_SEEDS}
    return [pytest.param(seed, marks=marks.get(seed, pytest.mark.long)) for seed in long]


@contextlib.contextmanager
def prepared(schedule, topology, persistence):
    print(schedule)
    with contextlib.ExitStack() as stack:
        try:
            network = stack.enter_context(Network())
        except PermissionError:
            pytest.skip("network namespaces and mounts need CAP_SYS_ADMIN")
        run = Run(network, topology, persistence, schedule.seed)
        try:
            yield run
        except BaseException as failure:
            run.print_logs()
            failure.add_note(f"repeat with CORONET_CHAOS_SEEDS={schedule.seed}\n{schedule}")
            raise


@pytest.mark.timeout(600)
@pytest.mark.parametrize("seed", seeds(QUICK_SEEDS, LONG_SEEDS))
def test_faults(seed):
    schedule = Schedule.of(seed)
    with prepared(schedule, schedule.topology, schedule.persistence) as run, run.running():
        for step in schedule.steps:
            strike(run, step)
            run.heal()


@pytest.mark.long
@pytest.mark.timeout(600)
@pytest.mark.parametrize("seed", QUICK_SEEDS)
def test_with_every_value_compressed(seed, compressing):
    test_faults(seed)


@pytest.mark.timeout(600)
@pytest.mark.parametrize("seed", seeds(QUICK_LINK_SEEDS, LONG_LINK_SEEDS))
def test_links(seed):
    schedule = LinkSchedule.of(seed)
    topology = Topology("applications", 6, is_cluster=True, has_proxy=True, has_tls=schedule.has_tls)
    with prepared(schedule, topology, "everysec") as run:
        applications = Applications(run)
        with run.running(applications.running()):
            for fault in schedule.faults:
                strike_link(run, applications, fault)


def test_the_long_seeds_cover_every_link_fault_with_and_without_tls():
    schedules = map(LinkSchedule.of, LONG_LINK_SEEDS)
    assert len({(schedule.has_tls, fault) for schedule in schedules for fault in schedule.faults}) == 2 * len(LINK_FAULTS)


def test_the_quick_seeds_cover_every_topology_and_fault():
    schedules = [Schedule.of(seed) for seed in QUICK_SEEDS]
    assert {schedule.topology for schedule in schedules} == set(TOPOLOGIES)
    assert {step.fault for schedule in schedules for step in schedule.steps} == set(FAULTS)
