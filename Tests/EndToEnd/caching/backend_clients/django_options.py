"""Gives the same settings to Django's Redis backend and to ours, and compares what an application can observe.

    django_options.py URL UNIX_SOCKET
"""

import asyncio
import concurrent.futures
import contextlib
import gc
import json
import sys
import threading
import unittest
import uuid
import weakref
from collections.abc import Callable, Iterator
from typing import Any

import redis
from asgiref.sync import ThreadSensitiveContext, sync_to_async
from django.conf import settings
from django.core.cache import CacheHandler
from django.core.cache.backends.redis import RedisSerializer
from redis.backoff import NoBackoff
from redis.retry import Retry

from support.waiting import wait_for

URL, UNIX_SOCKET = sys.argv[1:]
STOCK, OURS = "django.core.cache.backends.redis.RedisCache", "coronet_cache.django.CoronetCache"
ADMIN = redis.Redis.from_url(URL, socket_timeout=60)
settings.configure()


def handler(backend: str, options: dict[str, Any], **params: Any) -> CacheHandler:
    """Like Django's `caches`, it makes a backend for each thread and each asynchronous request."""
    # A caller that waits for a lease in vain makes the test time out.
    patience = {"socket_connect_timeout": 60, "socket_timeout": 60, **({"lease": 600, "wait": 1800} if backend == OURS else {})}
    return CacheHandler({"default": {"BACKEND": backend, "LOCATION": URL, "OPTIONS": {**patience, **options}, **params}})


def outcome(call: Callable[[], Any]) -> Any:
    try:
        return call()
    except (redis.RedisError, ValueError) as error:
        return type(error)


def tapped(before_reply: Callable[[redis.Connection, str], object]) -> type[redis.Connection]:
    """A class of connections that call the function with the name of each command whose reply they are about to read."""
    class Tapped(redis.Connection):
        command = ""

        def send_command(self, *words: Any, **options: Any) -> None:
            super().send_command(*words, **options)
            self.command = words[0]

        def read_response(self, *arguments: Any, **options: Any) -> Any:
            command, self.command = self.command, ""
            before_reply(self, command)
            return super().read_response(*arguments, **options)
    return Tapped


class Text:
    """A serializer for a client with `decode_responses`. It shows the type of what it was given."""

    def dumps(self, value: Any) -> str:
        return json.dumps(value, ensure_ascii=False)

    def loads(self, payload: str | bytes) -> Any:
        return [type(payload).__name__, json.loads(payload)]


class PoolFactory:
    @staticmethod
    def from_url(url: str, **options: Any) -> redis.ConnectionPool:
        return redis.ConnectionPool.from_url(url, **{**options, "db": 4})


SETTINGS: dict[str, tuple[dict[str, Any], dict[str, Any]]] = {
    "defaults": ({}, {}),
    "timeout": ({}, {"TIMEOUT": "7200"}),
    "no_timeout": ({}, {"TIMEOUT": None}),
    "zero_timeout": ({}, {"TIMEOUT": 0}),
    "prefix_and_version": ({}, {"KEY_PREFIX": "shop", "VERSION": 7}),
    "key_function": ({}, {"KEY_FUNCTION": lambda key, prefix, version: f"{version}/{key}"}),
    "database": ({"db": 3}, {}),
    "database_in_the_url": ({"db": 3}, {"LOCATION": URL + "/2"}),
    "several_locations": ({}, {"LOCATION": f"{URL};{URL},{URL}"}),
    "unix_socket": ({}, {"LOCATION": "unix://" + UNIX_SOCKET}),
    "login": ({"username": "shop", "password": "secret", "client_name": "shop", "health_check_interval": 600}, {}),
    "credential_provider": ({"credential_provider": redis.UsernamePasswordCredentialProvider("shop", "secret")}, {}),
    "resp2": ({"protocol": 2, "parser_class": "redis._parsers._RESP2Parser"}, {}),
    **({"client_side_cache": ({"protocol": 3, "cache_config": redis.cache.CacheConfig()}, {})} if redis.VERSION >= (5, 1) else {}),
    "classes_that_are_none": ({"serializer": None, "pool_class": None, "parser_class": None, "max_connections": None}, {}),
    "serializer_by_name": ({"serializer": "__main__.Text"}, {}),
    "serializer_object": ({"serializer": RedisSerializer(protocol=2)}, {}),
    "blocking_pool": ({"pool_class": "redis.BlockingConnectionPool", "max_connections": 1, "timeout": 60}, {}),
    "pool_factory": ({"pool_class": PoolFactory}, {}),
    "decode_responses": ({"serializer": Text, "decode_responses": True}, {}),
    "decode_responses_in_the_url": ({"serializer": Text}, {"LOCATION": URL + "?decode_responses=True"}),
    "encoding": ({"serializer": Text, "decode_responses": True, "encoding": "latin-1"}, {}),
}
# With each of these, a pool has two connections, and refuses a third at once.
LIMITS: dict[str, tuple[dict[str, Any], dict[str, Any]]] = {
    "option": ({"max_connections": 2}, {}),
    "url": ({}, {"LOCATION": URL + "?max_connections=2"}),
    "blocking_pool": ({"pool_class": redis.BlockingConnectionPool, "max_connections": 2, "timeout": 0}, {}),
}


def stored() -> dict[tuple[int, bytes], tuple[bytes, int]]:
    """Each key's value, and its time to live in hours."""
    found = {}
    for database in range(5):
        with redis.Redis.from_url(URL, db=database, socket_timeout=60) as client:
            found.update({(database, key): (client.get(key), round(client.ttl(key) / 3600)) for key in client.keys()})
    return found


def use(cache: Any) -> list[Any]:
    ADMIN.flushall()
    calls: list[Callable[[], Any]] = [
        lambda: [cache.get_or_set("café", value) for value in ("crème", "other")],
        lambda: [asyncio.run(cache.aget_or_set("async", value, 3600)) for value in ([1], [2])],
        lambda: [cache.get_or_set("none", value, None, version=3) for value in (None, 1)],
        lambda: cache.get_or_set("outer", lambda: cache.get_or_set("inner", 1)),
        lambda: cache.get_or_set("raced", lambda: cache.set("raced", "newer") or "older"),
        lambda: [cache.set("count", 1), cache.add("count", 2), cache.incr("count"), cache.touch("count", 10_800)],
        lambda: [cache.set_many({"a": 1, "b": "é"}), cache.get_many(["a", "b", "c"]), cache.delete("a"), cache.has_key("a")],
        stored,
        lambda: [cache.incr_version("b"), cache.has_key("b"), cache.has_key("b", version=cache.version + 1)],
        lambda: [cache.clear(), stored()]]
    return [outcome(call) for call in calls]


class Overlap:
    """Holds back the replies to reads until each of `count` callers has sent its read or has ended."""

    def __init__(self, count: int) -> None:
        self.count, self._arrived, self._all_arrived = count, set(), threading.Event()
        self.connection_class = tapped(lambda _, command: command.endswith("GET") and self._hold())

    def _arrive(self) -> None:
        self._arrived.add(threading.current_thread())
        if len(self._arrived) >= self.count:
            self._all_arrived.set()

    def _hold(self) -> None:
        self._arrive()
        assert self._all_arrived.wait(60)

    def run(self, call: Callable[[], Any]) -> Any:
        try:
            return outcome(call)
        finally:
            self._hold()

    def on_threads(self, call: Callable[[], Any]) -> list[Any]:
        with concurrent.futures.ThreadPoolExecutor(self.count) as pool:
            return list(pool.map(self.run, [call] * self.count))

    def in_requests(self, call: Callable[[], Any]) -> list[Any]:
        async def request() -> Any:
            async with ThreadSensitiveContext():
                return await sync_to_async(self.run)(call)

        async def serve() -> list[Any]:
            return await asyncio.gather(*(request() for _ in range(self.count)))
        return asyncio.run(serve())


@contextlib.contextmanager
def loading(cache: Any, key: str) -> Iterator[Callable[[], None]]:
    """Another thread loads the key. Its loader returns "first" once the function that is yielded has been called."""
    began, may_end = threading.Event(), threading.Event()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        pool.submit(cache.get_or_set, key, lambda: began.set() or may_end.wait(60) and "first")
        try:
            assert began.wait(60)
            yield may_end.set
        finally:
            may_end.set()


class Options(unittest.TestCase):
    maxDiff = None

    def test_results_and_stored_entries(self) -> None:
        ADMIN.execute_command("ACL", "SETUSER", "shop", "on", ">secret", "~*", "+@all")
        for name, (options, params) in SETTINGS.items():
            with self.subTest(name), self.assertNoLogs("coronet_cache"):
                stock, ours = (use(handler(backend, options, **params)["default"]) for backend in (STOCK, OURS))
                self.assertIn("crème", repr(stock[0]))
                self.assertEqual(ours, stock)

    def test_the_default_time_outs(self) -> None:
        def time_outs(backend: str, options: dict[str, Any]) -> tuple[float, float]:
            cache = CacheHandler({"default": {"BACKEND": backend, "LOCATION": URL, "OPTIONS": options}})["default"]
            connection = cache._cache.get_client().connection_pool.make_connection()
            return connection.socket_connect_timeout, connection.socket_timeout
        # The backend has the default of redis-py 8 with every version.
        default = {"socket_timeout": 5} if redis.VERSION < (8,) else {}
        for options in ({}, {"socket_timeout": 30}, {"socket_timeout": None}, {"socket_connect_timeout": 30}):
            self.assertEqual(time_outs(OURS, options), time_outs(STOCK, default | options))

    def test_a_limit_of_connections_is_not_shared_between_requests(self) -> None:
        ADMIN.set(":1:hit", 7)
        reads = {"get": lambda cache: cache.get("hit"), "get_or_set": lambda cache: cache.get_or_set("hit", "loaded")}
        for name, (options, params) in LIMITS.items():
            for host in (Overlap.on_threads, Overlap.in_requests):
                for backend in (STOCK, OURS):
                    for method, read in reads.items():
                        with self.subTest(name, host=host.__name__, backend=backend, method=method):
                            overlap = Overlap(5)
                            caches = handler(backend, {**options, "connection_class": overlap.connection_class}, **params)
                            self.assertEqual(host(overlap, lambda read=read, caches=caches: read(caches["default"])), [7] * 5)

    def test_a_limit_of_connections_holds_for_one_backend(self) -> None:
        ADMIN.set(":1:hit", 7)
        for name, (options, params) in LIMITS.items():
            for backend in (STOCK, OURS):
                with self.subTest(name, backend=backend):
                    overlap = Overlap(5)
                    cache = handler(backend, {**options, "connection_class": overlap.connection_class}, **params)["default"]
                    # Django makes a backend's pool at its first call, without a lock.
                    cache.delete("other")
                    self.assertEqual(overlap.on_threads(lambda cache=cache: cache.get("hit")).count(7), 2)

    def test_a_pool_ends_with_its_backend_and_without_a_limit_the_process_has_one(self) -> None:
        for options, remaining in (({"max_connections": 2}, 0), ({}, 1)):
            used = weakref.WeakSet()
            caches = handler(OURS, {**options, "connection_class": tapped(lambda connection, _, used=used: used.add(connection))})
            for _ in range(3):
                caches.create_connection("default").get_or_set("key", 1)
            gc.collect()
            self.assertEqual(len(used), remaining)

    def test_requests_with_their_own_pools_share_what_they_know_of_a_hung_cache(self) -> None:
        failures, is_hung = [], True

        def hang(_: redis.Connection, command: str) -> None:
            if is_hung and command in ("LEASE.GET", "EXISTS"):
                failures.append(command)
                raise redis.TimeoutError("made to fail")
        caches, key = handler(OURS, {"max_connections": 2, "connection_class": tapped(hang)}), uuid.uuid4().hex
        with self.assertLogs("coronet_cache"):
            self.assertEqual([caches.create_connection("default").get_or_set(key, value) for value in range(3)], [0, 1, 2])
            self.assertEqual(failures.count("LEASE.GET"), 1)
            is_hung = False
            wait_for(lambda: caches["default"].get_or_set(key, 3) == caches["default"].get_or_set(key, 4))

    def test_a_read_that_the_client_repeats_does_not_wait_for_its_own_lease(self) -> None:
        for options, error in [
            ({"retry_on_timeout": True}, redis.TimeoutError), ({"retry_on_error": [redis.ConnectionError]}, redis.ConnectionError),
            # In redis-py 5, `retry` alone repeats no command.
            *([({"retry": Retry(NoBackoff(), 2)}, redis.ConnectionError)] if redis.VERSION >= (6,) else []),
        ]:
            for backend in (STOCK, OURS):
                errors = [error("made to fail")]

                def lose(connection: redis.Connection, command: str, errors: list[Exception] = errors) -> None:
                    if command.endswith("GET") and errors:
                        connection.read_response()
                        raise errors.pop()
                cache, key = handler(backend, {**options, "connection_class": tapped(lose)})["default"], uuid.uuid4().hex
                with self.subTest(backend, **options):
                    self.assertEqual([cache.get_or_set(key, "row"), cache.get(key), errors], ["row", "row", []])

    def test_callers_wait_for_a_load_with_decode_responses(self) -> None:
        for name in ("decode_responses", "decode_responses_in_the_url"):
            with self.subTest(name):
                (options, params), key = SETTINGS[name], uuid.uuid4().hex
                with loading(handler(OURS, options, **params)["default"], key) as finish:
                    # A waiting caller sends EXISTS before each pause.
                    polls = tapped(lambda _, command, finish=finish: command == "EXISTS" and finish())
                    cache = handler(OURS, {**options, "connection_class": polls}, **params)["default"]
                    self.assertEqual(cache.get_or_set(key, "second"), ["str", "first"])

    def test_loaders_that_need_each_other_notice_it_in_any_encoding(self) -> None:
        for options in ({"encoding": "latin-1"}, SETTINGS["encoding"][0]):
            caches, both_hold = handler(OURS, options), threading.Barrier(2, timeout=60)
            keys = ["é" + uuid.uuid4().hex for _ in range(2)]

            def fetch(own: str, other: str, caches: CacheHandler = caches, both_hold: threading.Barrier = both_hold) -> str:
                cache = caches["default"]
                return repr(cache.get_or_set(own, lambda: [both_hold.wait(), cache.get_or_set(other, "row")][1]))
            with concurrent.futures.ThreadPoolExecutor(2) as pool:
                self.assertEqual(["row" in value for value in pool.map(fetch, keys, keys[::-1])], [True, True])


unittest.main(argv=sys.argv[:1])
