"""Whatever jobs go on meanwhile, a restart brings back what was acknowledged: rewrites, snapshots and flushes in any order."""

import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from support import settings
from support.append_log import client, kill, start_in

LIVES = settings.scaled(settings.by_tier(4, 12), 100)
DATABASES = range(3)
KEYS = [b"k%d" % number for number in range(12)]


class Model:
    """What the databases hold. Each step changes node and model alike."""

    def __init__(self, chance: random.Random):
        self.chance = chance
        self.databases = [{} for _ in DATABASES]

    def step(self, connections: list):
        index = self.chance.choice(DATABASES)
        held, connection = self.databases[index], connections[index]
        key, other, value = self.chance.choice(KEYS), self.chance.choice(KEYS), b"%d" % self.chance.randrange(1000)
        match self.chance.choices(["set", "mset", "delete", "rename", "flushdb", "flushall", "swapdb"], [50, 12, 10, 8, 10, 4, 6])[0]:
            case "set":
                connection.set(key, value)
                held[key] = value
            case "mset":
                connection.mset({key: value, other: value})
                held[key] = held[other] = value
            case "delete":
                connection.delete(key)
                held.pop(key, None)
            case "rename" if key in held:
                connection.rename(key, other)
                held[other] = held.pop(key)
            case "flushdb":
                connection.flushdb()
                held.clear()
            case "flushall":
                connection.flushall()
                self.databases = [{} for _ in DATABASES]
            case "swapdb":
                partner = self.chance.choice(DATABASES)
                connection.swapdb(index, partner)
                self.databases[index], self.databases[partner] = self.databases[partner], self.databases[index]


def begin_jobs(port: int, seed: int, has_begun: threading.Event, is_over: threading.Event):
    """One job after the other, as often as the node takes them, until it is gone."""
    chance = random.Random(seed)
    control = redis.Redis(port=port)
    while not is_over.wait(chance.uniform(0, 0.02)):
        try:
            control.execute_command(chance.choice(["BGREWRITEAOF", "BGREWRITEAOF", "BGSAVE"]))
            has_begun.set()
        except redis.ConnectionError:
            assert is_over.is_set(), "the node has hung up before it was killed"
        except redis.ResponseError as error:
            assert "in progress" in str(error) or "active" in str(error)


@pytest.mark.parametrize("policy", ["always", "everysec"])
def test_every_mix_of_jobs_and_writes_survives_a_kill(policy, folder):
    seed = settings.seed()
    print("seed", seed)
    model = Model(random.Random(seed))
    for life in range(LIVES):
        server = start_in(folder, cores=model.chance.choice([1, 2, 2]), appendfsync=policy)
        connections = [client(server)] + [redis.Redis(port=server.port, db=index) for index in DATABASES[1:]]
        for connection, held in zip(connections, model.databases):
            assert {key: connection.get(key) for key in connection.scan_iter()} == held, f"life {life}"
        has_begun, is_over = threading.Event(), threading.Event()
        with ThreadPoolExecutor(1) as pool:
            jobs = pool.submit(begin_jobs, server.port, seed + life, has_begun, is_over)
            try:
                while not has_begun.is_set() and not jobs.done():
                    model.step(connections)
                end = time.monotonic() + model.chance.uniform(0.05, 0.4)
                model.step(connections)
                while time.monotonic() < end:
                    model.step(connections)
            finally:
                is_over.set()
                kill(server)
            jobs.result()
