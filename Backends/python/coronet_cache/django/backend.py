"""Django's Redis backend with leases and tags. Both store values alike, so they can share a cache."""

import inspect
from collections.abc import Iterable
from functools import cached_property
from typing import Any

from asgiref.sync import sync_to_async
from django.core.cache.backends.base import DEFAULT_TIMEOUT
from django.core.cache.backends.redis import RedisCache, RedisCacheClient
from django.db import transaction
from django.utils.module_loading import import_string

from ..fetching import afetch, fetch
from ..recovery import CACHE_ERRORS, logger
from ..server import Server
from ..terms import Tags, Terms, tag_names

# Django makes a backend for each thread and each asynchronous request. Those with equal settings share their connections.
_clients: list[tuple[Any, "_Client"]] = []


class _Client(RedisCacheClient):
    def __init__(self, servers: list[str], serializer: Any = None, stale: float = 0, **options: Any) -> None:
        super().__init__(servers, serializer)
        for name in ("pool_class", "parser_class"):
            if isinstance(options.get(name), str):
                options[name] = import_string(options[name])
        self.server, self.serializer, self.stale = Server(servers, **options), self._serializer, stale

    def get_client(self, key: str | None = None, *, write: bool = False) -> Any:
        return self.server.client

    def get_many(self, keys: Iterable[str]) -> dict[str, Any]:
        keys, client = list(keys), self.server.client
        read = client.mget_nonatomic if self.server.is_cluster else client.mget
        payloads = read(keys) if keys else []
        return {key: self.serializer.loads(payload) for key, payload in zip(keys, payloads, strict=True) if payload is not None}

    def set_many(self, data: dict[str, Any], timeout: int | None) -> None:
        # A transaction could not span the slots of a cluster.
        pipeline = self.server.client.pipeline(transaction=False)
        for key, value in data.items():
            if timeout == 0:
                pipeline.delete(key)
            else:
                pipeline.set(key, self.serializer.dumps(value), ex=timeout)
        pipeline.execute()


class CoronetCache(RedisCache):
    @cached_property
    def _cache(self) -> _Client:
        settings = (self._servers, self._options)
        for known, client in _clients:
            if known == settings:
                return client
        client = _Client(self._servers, **self._options)
        _clients.append((settings, client))
        return client

    def terms(self, timeout: Any, stale: float | None, tags: Tags) -> Terms:
        return Terms(self.get_backend_timeout(timeout), self._cache.stale if stale is None else stale, self._tag_names(tags))

    def _tag_names(self, tags: Tags) -> tuple[str, ...]:
        return tag_names(f"{self.key_prefix}:", tags)

    def get_or_set(
        self, key: str, default: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None,
        *, stale: float | None = None, tags: Tags = (),
    ) -> Any:
        """Of all callers that miss the key, one calls `default`. It is also called when the cache is down."""
        key, client = self.make_and_validate_key(key, version=version), self._cache
        loader = default if callable(default) else lambda: default
        return fetch(client.server, key, loader, self.terms(timeout, stale, tags), client.serializer)

    async def aget_or_set(
        self, key: str, default: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None,
        *, stale: float | None = None, tags: Tags = (),
    ) -> Any:
        """`default` may be a coroutine function. Another callable runs where it may use the ORM."""
        key, client = self.make_and_validate_key(key, version=version), self._cache

        async def loader() -> Any:
            if not callable(default):
                return default
            value = default() if inspect.iscoroutinefunction(default) else await sync_to_async(default)()
            return await value if inspect.isawaitable(value) else value

        return await afetch(client.server, key, loader, self.terms(timeout, stale, tags), client.serializer)

    def set(self, key: str, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None, *, tags: Tags = ()) -> None:
        terms = self.terms(timeout, 0, tags)
        if terms.tags and terms.stores:
            key = self.make_and_validate_key(key, version=version)
            self._cache.server.client.execute_command("TAG.SET", key, self._cache.serializer.dumps(value), *terms.arguments())
        else:
            super().set(key, value, timeout, version)

    async def aset(
        self, key: str, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None, *, tags: Tags = ()
    ) -> None:
        await sync_to_async(self.set)(key, value, timeout, version, tags=tags)

    def incr_version(self, key: str, delta: int = 1, version: int | None = None) -> int:
        """The value keeps its tags and its expiry."""
        current: int = self.version if version is None else version
        old, new = (self.make_and_validate_key(key, version=each) for each in (current, current + delta))
        client = self._cache.server.client
        payload, ttl = client.dump(old), client.pttl(old)
        if payload is None or ttl in (0, -2):
            raise ValueError(f"Key '{key}' not found")
        if new != old:
            client.restore(new, max(ttl, 0), payload, replace=True)
            # RESTORE is a new write, which an invalidation since DUMP has not reached.
            if not client.delete(old):
                client.delete(new)
        return current + delta

    async def aincr_version(self, key: str, delta: int = 1, version: int | None = None) -> Any:
        return await sync_to_async(self.incr_version)(key, delta, version)

    def invalidate_tags(self, *tags: Tags, soft: bool = False, using: str | None = None) -> None:
        """Removes the values that have one of the tags, or with `soft` marks them stale, once the database `using` has committed.

        A failure raises. After an `atomic` block it is logged instead, since Django would skip the block's later callbacks.
        """
        names, server, database = self._tag_names(tags), self._cache.server, transaction.get_connection(using)

        def after_commit() -> None:
            try:
                server.invalidate(names, soft=soft)
            except CACHE_ERRORS:
                logger.exception("the transaction has committed, but the tags %s were not invalidated", list(names))

        if database.in_atomic_block:
            transaction.on_commit(after_commit, using)
        elif database.connection is None:
            server.invalidate(names, soft=soft)
        else:
            transaction.on_commit(lambda: server.invalidate(names, soft=soft), using)

    async def ainvalidate_tags(self, *tags: Tags, soft: bool = False, using: str | None = None) -> None:
        await sync_to_async(self.invalidate_tags)(*tags, soft=soft, using=using)
