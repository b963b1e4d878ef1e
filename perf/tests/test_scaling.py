"""The scenario `headline-scaling`: each request reaches the node and core that it is meant for. Nothing here depends on speed."""

import os
from dataclasses import replace

import pytest

from harness import scenario
from harness.kinds import scaling
from support import settings

pytestmark = pytest.mark.medium

SCENARIO = scenario.read(scenario.DIRECTORY / "headline-scaling.toml")


@pytest.mark.skipif(os.cpu_count() < 2, reason="needs two CPUs")
@pytest.mark.parametrize(("name", "ports", "keys", "forwarded"), [
    ("one core", 1, [1000], 0), ("main port", 1, [1000], 0.5), ("core ports", 2, [1000], 0), ("two nodes", 2, [500, 500], 0),
])  # fmt: skip
def test_every_key_is_found_and_only_the_main_port_forwards(name, ports, keys, forwarded):
    cell = SCENARIO.cell(name)
    load = replace(cell.load, keys=1000)
    with scaling.arranged(settings.CORONET, replace(cell, load=load)) as arrangement:
        assert arrangement.measure(load, 0)["hopsPerOperation"] == pytest.approx(forwarded, rel=0.2, abs=0.01)
        assert len(arrangement.pipelines) == ports
        assert [node.key_count() for node in arrangement.nodes] == keys
        for node in arrangement.nodes:
            counts = node.info("stats")
            assert int(counts["keyspace_misses"]) == 0
            assert int(counts["keyspace_hits"]) == pytest.approx(0.75 * load.connections * load.pipeline / len(keys), rel=0.1)
