"""The `limits` library, which Flask-Limiter uses: 20 users, and its three strategies in turn. Some requests are refused."""

import os
import sys

from limits import parse, storage, strategies

store = storage.storage_from_string(os.environ["REDIS_URL"])
kinds = (strategies.FixedWindowRateLimiter, strategies.MovingWindowRateLimiter, strategies.SlidingWindowCounterRateLimiter)
limiters = [kind(store) for kind in kinds]
limit = parse("20/hour")

for line in sys.stdin:
    for number in range(int(line)):
        limiters[number % 3].hit(limit, f"strategy{number % 3}", f"user{number % 20}")
    print("done", flush=True)
