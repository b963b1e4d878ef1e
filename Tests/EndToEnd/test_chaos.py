"""Seeded faults on real processes, under a ledger of writes. No crash, no hang, no divergence, no confirmed write lost or doubled.

A seed fixes the topology, the persistence, the core counts and the faults, but not their timing. To run other seeds:

    CORONET_CHAOS_SEEDS=200-299 python3 -m pytest Tests/EndToEnd/test_chaos.py -n 5
"""

import contextlib
import os

import pytest
from support.chaos.faults import FAULTS, Schedule, strike
from support.chaos.run import TOPOLOGIES, Run
from support.network import Network

QUICK_SEEDS = [4, 6, 7, 9, 20, 23]
LONG_SEEDS = range(1, 101)


def seeds():
    """CORONET_CHAOS_SEEDS is a list of seeds and ranges, such as 7,20-29."""
    if chosen := os.environ.get("CORONET_CHAOS_SEEDS"):
        ranges = [part.split("-") for part in chosen.split(",")]
        return [seed for ends in ranges for seed in range(int(ends[0]), int(ends[-1]) + 1)]
    return [pytest.param(seed, marks=[] if seed in QUICK_SEEDS else [pytest.mark.long]) for seed in LONG_SEEDS]


@pytest.mark.timeout(600)
@pytest.mark.parametrize("seed", seeds())
def test_faults(seed):
    schedule = Schedule.of(seed)
    print(schedule)
    with contextlib.ExitStack() as stack:
        try:
            network = stack.enter_context(Network())
        except PermissionError:
            pytest.skip("network namespaces and mounts need CAP_SYS_ADMIN")
        run = Run(network, schedule.topology, schedule.persistence, seed)
        try:
            with run.running():
                for step in schedule.steps:
                    strike(run, step)
                    run.heal()
        except BaseException as failure:
            run.print_logs()
            failure.add_note(f"repeat with CORONET_CHAOS_SEEDS={seed}\n{schedule}")
            raise


def test_the_quick_seeds_cover_every_topology_and_fault():
    schedules = [Schedule.of(seed) for seed in QUICK_SEEDS]
    assert {schedule.topology for schedule in schedules} == set(TOPOLOGIES)
    assert {step.fault for schedule in schedules for step in schedule.steps} == set(FAULTS)
