"""The scenario `second-core`: its load, its floor and its table. Nothing here depends on how fast a server is."""

import contextlib
import random
from dataclasses import replace

import pytest

from harness import prepared, results, scenario, servers, table, tools
from support import settings
from support.resp import encode, parse, split

SCENARIO = scenario.read(scenario.DIRECTORY / "second-core.toml")
LOAD = scenario.Load(tool="prepared", mix="all", keys=100, connections=3, pipeline=400)


@contextlib.contextmanager
def hop_floor(cores):
    server = servers.make("hop-floor", tools.hop_floor(), cores=cores)
    try:
        server.start()
    except servers.ServerFailed as failure:
        if "cannot set up io_uring" not in str(failure):
            raise
        pytest.skip("io_uring is not available")
    try:
        yield server
    finally:
        server.stop()


@pytest.mark.parametrize("cores", [1, 2, 4])
def test_the_floor_answers_as_redis_does(cores):
    """Each client has keys of its own, so the order between clients does not matter. Pipelines span several receive buffers."""
    dice = random.Random(cores)

    def command(client):
        keys = [f"{client}:{dice.randrange(30)}" for _ in range(dice.randint(1, 8))]
        values = [dice.randbytes(dice.choice([0, 64, 64, 3000])) for _ in keys]
        pairs = [word for pair in zip(keys, values, strict=True) for word in pair]
        return dice.choice([("GET", keys[0]), ("SET", *pairs[:2], "EX", 900), ("MGET", *keys), ("MSET", *pairs), ("UNLINK", *keys),
                            ("EXISTS", *keys), ("ECHO", values[0]), ("PING",)])

    with hop_floor(cores) as floor, servers.make("redis", settings.REDIS) as redis, redis.connect() as oracle:
        for _ in range(3):
            with contextlib.ExitStack() as stack:
                sent = {stack.enter_context(floor.connect()): [command(client) for _ in range(200)] for client in range(8)}
                for connection, commands in sent.items():
                    connection.send(b"".join(encode(*each) for each in commands))
                for connection, commands in sent.items():
                    assert connection.read_many(len(commands)) == oracle.pipeline(commands)


def test_a_pipeline_has_the_mix_and_the_depth():
    names = [parse(request)[0] for request in split(prepared.pipelines(replace(LOAD, mix="get=3,set"))[0])]
    assert (len(names), names[-1], set(names[:-1])) == (401, b"ECHO", {b"GET", b"SET"})
    assert 250 < names.count(b"GET") < 350


def test_every_kind_of_request_is_answered_and_counted():
    with servers.make("redis", settings.REDIS) as redis:
        prepared.populate(redis, LOAD)
        assert redis.key_count() == LOAD.keys
        assert prepared.run(redis, LOAD, 0)["operations"] == LOAD.connections * LOAD.pipeline


def test_the_floor_gets_only_the_mixes_that_it_knows_and_an_error_fails_a_load():
    assert len({cell.load.mix for cell in SCENARIO.cells if prepared.can_serve("hop-floor", cell.load)}) == 4
    with hop_floor(2) as floor:
        assert prepared.run(floor, replace(LOAD, mix=",".join(sorted(prepared.HOP_FLOOR_KINDS))), 0)["operations"]
        with pytest.raises(RuntimeError, match="unknown command"):
            prepared.run(floor, LOAD, 0)


def test_the_table_gives_the_gain(result):
    whole = result()
    whole.scenarios, whole.measurements = {SCENARIO.name: results.describe(SCENARIO)}, []
    for cell in SCENARIO.cells:
        rate = 1000 if not cell.against else 500 if cell.load.mix == "all" else 2000
        for server, micros in (("coronet", 1.0), ("redis", 4.0), ("hop-floor", 0.5)):
            metrics = {"cpuMicrosPerOperation": micros, "operationsPerSecond": rate, "serverShare": 1.0, "generatorShare": 0.1}
            if prepared.can_serve(server, cell.load):
                whole.measurements.append(results.Measurement(SCENARIO.name, cell.name, server, 0, metrics))
    head, rows = table.rows(whole, SCENARIO.name)
    assert [row[head.index("coronet rate / cell beside")] for row in rows[:2]] == ["", "2.00"]
    assert ("Pipeline 400, geometric means: two cores serve 1.68 times one core's rate (at worst 0.50). "
            "Their CPU time is 1.00 of one core's, 0.25 of redis's, 2.00 of hop-floor's.") in table.notes(whole, SCENARIO.name)
