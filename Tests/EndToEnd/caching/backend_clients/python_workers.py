"""A worker that inherits its `Cache` from before a fork or gevent's patching, and whose node then hangs for a while.

    python_workers.py URL NODE_PID made|used patch|fork|fork,patch
"""

import concurrent.futures
import faulthandler
import os
import sys
import threading
import time
import types
import uuid

import redis
from coronet_cache import Cache

from support.freezing import frozen

URL, PID, BEFORE, CHANGES = sys.argv[1], int(sys.argv[2]), sys.argv[3], sys.argv[4].split(",")
NODE = types.SimpleNamespace(process=types.SimpleNamespace(pid=PID, poll=lambda: None, send_signal=lambda number: os.kill(PID, number)))
OPTIONS = {"socket_timeout": 0.3, "lease": 600, "wait": 1800}
CACHES = [Cache(URL, **OPTIONS), Cache(URL, pool_class=redis.BlockingConnectionPool, max_connections=1, timeout=600, **OPTIONS)]


def wait_until_cached(cache, key):
    while cache.get_or_set(key, lambda: "stored", ttl=600) != cache.get_or_set(key, lambda: "loaded", ttl=600):
        time.sleep(0.01)


def together(task, arguments):
    if "patch" in CHANGES:
        return gevent.pool.Group().map(task, arguments)
    with concurrent.futures.ThreadPoolExecutor(len(arguments)) as pool:
        return list(pool.map(task, arguments))


if BEFORE == "used":
    for each in CACHES:
        wait_until_cached(each, "warm")
if "fork" in CHANGES:
    if BEFORE == "used":
        # The fork comes while another thread is inside the package. That thread does not exist in the child.
        for each in CACHES:
            holder = threading.Thread(target=each._server.recovery._lock.acquire)
            holder.start()
            holder.join()
    if child := os.fork():
        sys.exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
if "patch" in CHANGES:
    import gevent.monkey
    import gevent.pool
    gevent.monkey.patch_all()

# A frozen worker shows where it stands, and does not outlive the test.
faulthandler.dump_traceback_later(100, exit=True)
for cache in CACHES:
    keys = [uuid.uuid4().hex for _ in range(3)]
    wait_until_cached(cache, "before")
    with frozen(NODE):
        assert together(lambda key, cache=cache: cache.get_or_set(key, key.upper, ttl=600), keys) == [key.upper() for key in keys]
    together(lambda key, cache=cache: wait_until_cached(cache, key), keys)
