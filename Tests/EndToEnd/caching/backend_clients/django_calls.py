"""A Django program that makes the calls that a test asks for. Reads one request from each line, and answers with a line of JSON.

    django_calls.py URL ours|stock OPTIONS TUNING [gevent|asyncio]

OPTIONS are the backend's and TUNING has constants of the package, both as JSON. rails_calls.rb takes the same requests.
"""

import sys

if "gevent" in sys.argv[5:]:
    import gevent.monkey
    gevent.monkey.patch_all()

import asyncio
import importlib
import json
import multiprocessing
import os
import threading
from collections.abc import Callable
from typing import Any

import django
import redis
from django.conf import settings
from django.core.cache import cache
from django.db import transaction

URL, IS_OURS = sys.argv[1], sys.argv[2] == "ours"
BACKEND = "coronet_cache.django.CoronetCache" if IS_OURS else "django.core.cache.backends.redis.RedisCache"
OPTIONS = {"socket_connect_timeout": 60, "socket_timeout": 60, "max_connections": 1, **json.loads(sys.argv[3])}
settings.configure(
    CACHES={"default": {"BACKEND": BACKEND, "LOCATION": URL, "OPTIONS": OPTIONS, "KEY_FUNCTION": lambda key, *_: key}},
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}})
django.setup()
for constant, number in json.loads(sys.argv[4]).items():
    module, _, attribute = constant.partition(".")
    setattr(importlib.import_module(f"coronet_cache.{module}"), attribute, number)
# A child of multiprocessing closes sys.stdin.
REQUESTS = open(os.dup(0))


def answer(reply: Any) -> None:
    print(json.dumps(reply), flush=True)


def serve(greeting: Any) -> Any:
    """Answers requests until `return`, and returns its argument."""
    answer(greeting)
    for line in REQUESTS:
        name, *arguments = json.loads(line)
        if name == "return":
            return arguments[0]
        try:
            answer(CALLS[name](*arguments))
        except redis.RedisError:
            answer("raised")


def get_or_set(key: str, loader: Callable[[], Any], timeout: int | None, tag: str | None) -> Any:
    tags = {"tags": tag} if IS_OURS and tag else {}
    if "asyncio" in sys.argv[5:]:
        return asyncio.run(cache.aget_or_set(key, loader, timeout, **tags))
    return cache.get_or_set(key, loader, timeout, **tags)


def hold_connection() -> None:
    pool = cache._cache.get_client().connection_pool
    connection = pool.get_connection(*["GET"] if redis.VERSION < (5, 3) else [])
    serve("holding")
    pool.release(connection)


def fork() -> int | None:
    child = multiprocessing.get_context("fork").Process(target=lambda: serve(os.getpid()))
    child.start()
    child.join()
    return child.exitcode


def commit(tag: str) -> list[str]:
    """The callbacks that have run after the invalidation."""
    later: list[str] = []
    with transaction.atomic():
        cache.invalidate_tags(tag)
        transaction.on_commit(lambda: later.append("callback"))
    return later


def settle() -> None:
    for thread in threading.enumerate():
        if thread.name in ("coronet-cache-recovery", "coronet-cache-invalidations"):
            thread.join()


CALLS: dict[str, Callable[..., Any]] = {
    "get": cache.get, "set": cache.set, "add": cache.add, "delete": cache.delete, "has": cache.has_key,
    "get_many": cache.get_many, "set_many": cache.set_many, "delete_many": cache.delete_many,
    "fetch": lambda key, value, timeout=None, tag=None: get_or_set(key, lambda: value, timeout, tag),
    "fetch_many": lambda keys, value, timeout=None: {key: cache.get_or_set(key, value, timeout) for key in keys},
    "load": lambda key, timeout=None: get_or_set(key, lambda: serve("loading"), timeout, None),
    "hold_connection": hold_connection, "fork": fork, "commit": commit, "settle": settle,
    "count_renewers": lambda: sum(thread.name == "coronet-cache-renewal" for thread in threading.enumerate())}
serve("ready")
