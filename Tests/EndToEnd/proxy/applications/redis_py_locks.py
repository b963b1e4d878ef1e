"""redis-py's lock and its WATCH helper, each guarding a counter against four threads."""

import os
from concurrent.futures import ThreadPoolExecutor

import redis

client = redis.Redis.from_url(os.environ["REDIS_URL"])


def add_under_lock(_: int) -> None:
    with client.lock("lock", timeout=60, sleep=0.001) as lock:
        lock.extend(10)
        client.set("locked", int(client.get("locked") or 0) + 1)


def add_watched(pipeline: redis.client.Pipeline) -> None:
    value = int(pipeline.get("watched") or 0)
    pipeline.multi()
    pipeline.set("watched", value + 1)


with ThreadPoolExecutor(4) as pool:
    list(pool.map(add_under_lock, range(20)))
    list(pool.map(lambda _: client.transaction(add_watched, "watched"), range(20)))
print(*map(int, client.mget("locked", "watched")), client.exists("lock"))
