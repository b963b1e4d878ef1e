"""Usage: recipe.py RECIPE PORT DATABASE KEY REQUESTS bytes|text. Runs the manual's recipe in many threads."""

import runpy
import sys
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import redis

recipe, port, database, key, requests, replies = sys.argv[1:]
cached = runpy.run_path(recipe)["cached"]
client = redis.Redis(port=int(port), host="127.0.0.1", decode_responses=replies == "text", socket_timeout=60)


def query():
    with urllib.request.urlopen(database) as response:
        return response.read().decode() if replies == "text" else response.read()


def page(_):
    try:
        value = cached(client, key, query)
    except urllib.error.HTTPError:
        return "failed"
    return value if replies == "text" else value.decode()


with ThreadPoolExecutor(int(requests)) as pool:
    print(*pool.map(page, range(int(requests))))
