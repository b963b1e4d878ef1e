"""Usage: django_app.py BACKEND LOCATION DATABASE KEY THREADS. An ordinary Django cache, read by many threads."""

import sys
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from django.conf import settings
from django.core.cache import cache

backend, location, database, key, threads = sys.argv[1:]
settings.configure(CACHES={"default": {"BACKEND": backend, "LOCATION": location}})


def query():
    with urllib.request.urlopen(database) as response:
        return response.read().decode()


with ThreadPoolExecutor(int(threads)) as pool:
    print(*pool.map(lambda _: cache.get_or_set(key, query, 600), range(int(threads))))
