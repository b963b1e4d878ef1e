"""Two common rate limiters: fixed windows per user and per address in one MULTI, and a sliding log in a script."""

import os

import redis

client = redis.Redis.from_url(os.environ["REDIS_URL"])
sliding = client.register_script("""
redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, ARGV[1] - 3600)
if redis.call('ZCARD', KEYS[1]) >= 3 then return 0 end
return redis.call('ZADD', KEYS[1], ARGV[1], ARGV[2])""")


def fixed(user: int) -> bool:
    names = f"rate:user:{user}", "rate:address:local"
    by_user, _, by_address, _ = client.pipeline().incr(names[0]).expire(names[0], 3600).incr(names[1]).expire(names[1], 3600).execute()
    return bool(by_user <= 4 and by_address <= 35)


print(sum(fixed(attempt % 10) for attempt in range(60)))
print(sum(sliding([f"log:{attempt % 10}"], [client.time()[0], attempt]) for attempt in range(60)))
