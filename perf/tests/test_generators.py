"""The scenarios `generators-*`: both load generators reach a real node, also with TLS and a login. Nothing here depends on speed."""

import os

import pytest

from harness import scenario, servers, targets
from harness.session import Run
from support import settings

pytestmark = pytest.mark.medium


@pytest.mark.parametrize("name", ["generators-plain", "generators-tls"])
def test_each_generator_gives_a_figure(name):
    changes = {"load": {"keys": 100, "seconds": 0.02}, "options": {"rounds": 1}, "matrix": {"pipeline": [1], "mix": ["get"]}}
    chosen = scenario.read(scenario.DIRECTORY / f"{name}.toml", changes=changes)
    run = Run([chosen], servers.programs(["coronet"], settings.CORONET), settings.CORONET, repeats=1)
    # A run pins its own process.
    affinity = os.sched_getaffinity(0)
    try:
        result = run.perform()
    finally:
        os.sched_setaffinity(0, affinity)
    assert run.failures == []
    assert [each.cell for each in result.measurements if targets.CPU in each.metrics] == [
        "get, pipeline 1, bench",
        "get, pipeline 1, redis-benchmark",
    ]
