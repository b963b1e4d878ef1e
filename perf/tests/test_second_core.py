"""The scenario `headline-second-core`: its load and its table. Nothing here depends on how fast a server is."""

from dataclasses import replace

import pytest

from harness import prepared, results, scenario, servers, table
from support import settings
from support.resp import parse, split

SCENARIO = scenario.read(scenario.DIRECTORY / "headline-second-core.toml")
LOAD = scenario.Load(tool="prepared", mix="all", keys=100, connections=3, pipeline=400)


def test_a_pipeline_has_the_mix_and_the_depth():
    names = [parse(request)[0] for request in split(prepared.pipelines(replace(LOAD, mix="get=3,set"))[0])]
    assert (len(names), names[-1], set(names[:-1])) == (401, b"ECHO", {b"GET", b"SET"})
    assert 250 < names.count(b"GET") < 350


def test_every_kind_of_request_is_answered_and_counted():
    with servers.make("redis", settings.REDIS) as redis:
        prepared.populate(redis, LOAD)
        assert redis.key_count() == LOAD.keys
        assert prepared.run(redis, LOAD, 0)["operations"] == LOAD.connections * LOAD.pipeline


def test_an_error_fails_a_load():
    with servers.make("redis", settings.REDIS) as redis:
        with redis.connect() as connection:
            connection.ask("ACL", "SETUSER", "default", "-publish")
        with pytest.raises(RuntimeError, match="NOPERM"):
            prepared.run(redis, LOAD, 0)


def test_the_table_gives_the_gain(result):
    whole = result()
    whole.scenarios, whole.measurements = {SCENARIO.name: results.describe(SCENARIO)}, []
    for cell in SCENARIO.cells:
        rate = 2000 if cell.against else 1000
        for server, micros in (("coronet", 1.0), ("redis", 4.0)):
            metrics = {"cpuMicrosPerOperation": micros, "operationsPerSecond": rate, "serverShare": 1.0, "generatorShare": 0.1}
            whole.measurements.append(results.Measurement(SCENARIO.name, cell.name, server, 0, metrics))
    head, rows = table.rows(whole, SCENARIO.name)
    assert [row[head.index("coronet rate / cell beside")] for row in rows[:2]] == ["", "2.00"]
    assert ("Pipeline 400, geometric means: two cores serve 2.00 times one core's rate (at worst 2.00). "
            "Their CPU time is 1.00 of one core's, 0.25 of redis's.") in table.notes(whole, SCENARIO.name)
