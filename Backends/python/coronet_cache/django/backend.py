"""Django's Redis backend with leases and tags. Both store values alike, so they can share a cache."""

import inspect
import re
import threading
from collections.abc import Iterable
from typing import Any

import redis
from asgiref.sync import sync_to_async
from django.core.cache.backends.base import DEFAULT_TIMEOUT
from django.core.cache.backends.redis import RedisCache, RedisCacheClient
from django.core.exceptions import SynchronousOnlyOperation
from django.db import transaction

from ..leases import Running
from ..server import UNLIMITED, Server
from ..terms import Tags, Terms, tag_names
from .move import Move
from .steps import Steps, await_with, call_with, current, in_turn
from .value import Value

# The default of redis-py 8. Earlier versions wait for ever, so that a hung cache would never be noticed.
SOCKET_TIMEOUT_SECONDS = 5
_LIMIT_IN_URL = re.compile(r"(?<=[?&])max_connections=[^&]*&?")

# Django makes a backend and a serializer for each thread and each asynchronous request. Those with equal settings share a server.
_servers: list[tuple[Any, Server]] = []


def _shared_server(urls: list[str], options: dict[str, Any]) -> Server:
    for settings, server in _servers:
        if settings == (urls, options):
            return server
    _servers.append(((urls, options), server := Server(urls, **options)))
    return server


class _Client(RedisCacheClient):
    """Django gives each backend a pool, so a pool's limit is never the process's. Settings that can set a limit get that here too.

    Without them nothing tells the pools apart, and one unlimited pool saves each ASGI request a new connection. A cluster's client
    is always shared, since a new one reads the topology, so it gets no limit. Only its own `connection_pool_class` keeps one.
    """

    def __init__(self, servers: list[str], stale: float = 0, **options: Any) -> None:
        super().__init__(servers, **options)
        self.serializer, self.stale = self._serializer, stale
        urls, settings = list(servers), {"socket_timeout": SOCKET_TIMEOUT_SECONDS, "pool_class": self._pool_class, **self._pool_options}
        is_limited = options.get("pool_class") or options.get("max_connections") or any(map(_LIMIT_IN_URL.search, urls))
        if is_limited and not options.get("cluster"):
            self.server = _shared_server(urls, settings).with_own_pool()
        elif "connection_pool_class" in options:
            self.server = _shared_server(urls, settings)
        else:
            self.server = _shared_server([_LIMIT_IN_URL.sub("", url) for url in urls], {**settings, "max_connections": UNLIMITED})

    def get_client(self, key: str | None = None, *, write: bool = False) -> Any:
        return self.server.client

    def get_many(self, keys: Iterable[str]) -> Any:
        if not self.server.is_cluster:
            return super().get_many(keys)
        keys = list(keys)
        payloads = self.server.client.mget_nonatomic(keys) if keys else []
        return {key: self.serializer.loads(payload) for key, payload in zip(keys, payloads, strict=True) if payload is not None}

    def set_many(self, data: dict[str, Any], timeout: int | None) -> None:
        payloads = {key: self.serializer.dumps(value) for key, value in data.items()}
        try:
            self._set_all(payloads, timeout, is_atomic=not self.server.is_cluster)
        except redis.ResponseError as error:
            # The proxy refuses a transaction that spans slots, and runs none of it.
            if "hash to the same slot" not in str(error):
                raise
            self._set_all(payloads, timeout, is_atomic=False)

    def _set_all(self, payloads: dict[str, Any], timeout: int | None, *, is_atomic: bool) -> None:
        pipeline = self.server.client.pipeline(transaction=is_atomic)
        for key, payload in payloads.items():
            if timeout == 0:
                pipeline.delete(key)
            else:
                pipeline.set(key, payload, ex=timeout)
        pipeline.execute()


async def _load_in_coroutine(default: Any) -> Any:
    """Calls a loader on the event loop, as Django does. One that Django stops there for using the ORM runs again where it may."""
    if not callable(default):
        return default
    try:
        value = default()
    except SynchronousOnlyOperation:
        value = await sync_to_async(default)()
    return await value if inspect.isawaitable(value) else value


class CoronetCache(RedisCache):
    def __init__(self, server: Any, params: dict[str, Any]) -> None:
        super().__init__(server, params)
        self._class = _Client

    def terms(self, timeout: Any, stale: float | None, tags: Tags) -> Terms:
        return Terms(self.get_backend_timeout(timeout), self._cache.stale if stale is None else stale, self._tag_names(tags))

    def _tag_names(self, tags: Tags) -> tuple[str, ...]:
        return tag_names(f"{self.key_prefix}:", tags)

    def _steps(self) -> Steps | None:
        """The lease holder that Django's code is running for, if that uses this backend."""
        steps = current.get()
        if steps is not None and steps.backend is None:
            steps.backend = self
        return steps if steps is not None and steps.backend is self else None

    def get(self, key: str, default: Any = None, version: int | None = None) -> Any:
        if (steps := self._steps()) is None:
            return super().get(key, default, version)
        previous = current.set(None)
        try:
            return steps.get(self.make_and_validate_key(key, version=version), default)
        finally:
            current.reset(previous)

    def _write(self, steps: Steps, key: str, value: Any, timeout: Any, version: int | None) -> bool:
        key, timeout = self.make_and_validate_key(key, version=version), self.get_backend_timeout(timeout)
        return steps.set(key, self._cache.serializer.dumps(value), timeout)

    def add(self, key: str, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None) -> Any:
        if (steps := self._steps()) is None or not steps.is_loaded:
            return super().add(key, value, timeout, version)
        return call_with(None, self._write, steps, key, value, timeout, version)

    def set(self, key: str, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None, *, tags: Tags = ()) -> None:
        if (steps := self._steps()) is not None and steps.is_loaded:
            call_with(None, self._write, steps, key, value, timeout, version)
        elif (names := self._tag_names(tags)) and (terms := Terms(self.get_backend_timeout(timeout), 0, names)).stores:
            key = self.make_and_validate_key(key, version=version)
            self._cache.server.client.execute_command("TAG.SET", key, self._cache.serializer.dumps(value), *terms.arguments())
        else:
            super().set(key, value, timeout, version)

    async def aset(
        self, key: str, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None, *, tags: Tags = ()
    ) -> None:
        if isinstance(tags, tuple) and not tags:
            await super().aset(key, value, timeout, version)
        else:
            await sync_to_async(self.set)(key, value, timeout, version, tags=tags)

    def get_or_set(
        self, key: str, default: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None,
        *, stale: float | None = None, tags: Tags = (),
    ) -> Any:
        """Of all callers that miss the key, one calls `default`. It is also called when the cache is down."""
        steps = Value(self, timeout, stale, tags)
        previous = current.set(steps)
        try:
            with steps:
                return super().get_or_set(key, lambda: steps.load(default if callable(default) else lambda: default), timeout, version)
        finally:
            current.reset(previous)

    async def aget_or_set(
        self, key: str, default: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None,
        *, stale: float | None = None, tags: Tags = (),
    ) -> Any:
        """`default` may be a coroutine function, which Django's method cannot await. So this one makes the same three calls itself."""
        async with Value(self, timeout, stale, tags, threading.get_ident()) as steps:
            value = await await_with(steps, in_turn, lambda: self.aget(key, self._missing_key, version=version))
            if value is not self._missing_key:
                return value
            with Running(steps.loads):
                value, steps.is_loaded = await _load_in_coroutine(default), True
            await await_with(steps, lambda: self.aadd(key, value, timeout=timeout, version=version))
            return await await_with(steps, lambda: self.aget(key, value, version=version))

    def incr_version(self, key: str, delta: int = 1, version: int | None = None) -> Any:
        """The value keeps its tags and its expiry."""
        return call_with(Move(self), super().incr_version, key, delta, version)

    async def aincr_version(self, key: str, delta: int = 1, version: int | None = None) -> Any:
        return await sync_to_async(self.incr_version)(key, delta, version)

    def invalidate_tags(self, *tags: Tags, soft: bool = False, using: str | None = None) -> None:
        """Removes the values that have one of the tags, or with `soft` marks them stale, once the database `using` has committed.

        A failure raises. After an `atomic` block it is repeated in the background instead, since Django would skip the later callbacks.
        """
        names, server, database = self._tag_names(tags), self._cache.server, transaction.get_connection(using)
        if database.in_atomic_block:
            transaction.on_commit(lambda: server.invalidate_eventually(names, soft=soft), using)
        elif database.connection is None:
            server.invalidate(names, soft=soft)
        else:
            transaction.on_commit(lambda: server.invalidate(names, soft=soft), using)

    async def ainvalidate_tags(self, *tags: Tags, soft: bool = False, using: str | None = None) -> None:
        await sync_to_async(self.invalidate_tags)(*tags, soft=soft, using=using)
