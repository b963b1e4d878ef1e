"""redis-py's client-side cache, while another client writes."""

import os
import time

import redis
from redis.cache import CacheConfig

reader = redis.Redis.from_url(os.environ["REDIS_URL"], protocol=3, cache_config=CacheConfig())
writer = redis.Redis.from_url(os.environ["REDIS_URL"])
prices = [f"price:{number}" for number in range(20)]


def hits() -> int:
    return int(writer.info("stats").get("keyspace_hits", -1))


writer.mset(dict.fromkeys(prices, 1))
# Until a round is served from the cache alone.
while True:
    before, total = hits(), sum(int(reader.get(key)) for key in prices)
    if hits() == before > 0:
        break
print(total)
for change, wanted in ((lambda: writer.mset(dict.fromkeys(prices, 2)), b"2"), (writer.flushall, None)):
    change()
    while any(reader.get(key) != wanted for key in prices):
        time.sleep(0.01)
    print("fresh")
