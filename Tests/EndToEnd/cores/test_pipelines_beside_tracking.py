"""Pipelines that are deep enough to fill batches between cores, while a tracking client makes their writes form blocks."""

import random
from concurrent.futures import ThreadPoolExecutor

import pytest
from support import settings

ROUNDS = settings.by_tier(8, 200)


def random_pipeline(chance):
    def key():
        return f"k{chance.randrange(1000)}"

    commands = []
    for _ in range(400):
        commands += chance.choice([
            [("SET", key(), 1)],
            [("SET", key(), 2)],
            [("MSET", key(), 3, key(), 4)],
            [("MULTI",), ("INCR", key()), ("INCR", "total"), ("DEL", key(), key()), ("EXEC",)],
            [("MULTI",), ("GET", key()), ("MGET", key(), "total"), ("EXEC",)],
        ])
    return commands


@pytest.mark.parametrize("core_count", [2, 4])
@pytest.mark.parametrize("tracker", ["stays", "comes-and-goes"])
def test_deep_pipelines_get_the_replies_of_redis(start, oracle, core_count, tracker):
    node = start({"cpu-pinning": "no"}, cores=core_count)
    chance = random.Random(settings.seed())
    switches = [("CLIENT", "TRACKING", state) for state in ("OFF", "ON") * 20 if tracker == "comes-and-goes"]
    with node.connect() as client, node.connect() as cache, oracle.connect() as model, ThreadPoolExecutor(1) as pool:
        assert cache.command("CLIENT", "TRACKING", "ON") == b"+OK\r\n"
        for _ in range(ROUNDS):
            commands = random_pipeline(chance)
            switching = pool.submit(cache.pipeline, switches)
            assert client.pipeline(commands) == model.pipeline(commands)
            assert set(switching.result()) <= {b"+OK\r\n"}
