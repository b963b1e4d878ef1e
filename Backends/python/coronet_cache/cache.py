"""A cache for any Python program."""

import functools
import inspect
import pickle
from collections.abc import Callable, Sequence
from typing import Any, ParamSpec, TypeVar, cast

import redis

from .fetching import afetch, fetch, in_thread
from .formats import Format
from .server import UNLIMITED, Server
from .terms import Serializer, Tags, Terms, tag_names

P = ParamSpec("P")
T = TypeVar("T")


class Cache:
    """`prefix` goes before every key and tag. `options` are `cluster`, `lease`, `wait`, and those of redis-py.

    With `cluster=True`, `url` may list several nodes.
    """

    def __init__(
        self, url: str | Sequence[str] = "redis://127.0.0.1:6379", *, prefix: str = "", serializer: Serializer = pickle, **options: Any
    ) -> None:
        if options.get("decode_responses"):
            raise ValueError("decode_responses would corrupt cached values")
        options = {"socket_connect_timeout": 1, "socket_timeout": 6, **options}
        # A blocking pool allocates a place for each connection in advance.
        pool_class = options.get("connection_pool_class" if options.get("cluster") else "pool_class", redis.ConnectionPool)
        if not issubclass(pool_class, redis.BlockingConnectionPool):
            options.setdefault("max_connections", UNLIMITED)
        self._server, self._prefix, self._serializer = Server(url, **options), prefix, serializer

    def get_or_set(self, key: str, loader: Callable[[], T], *, ttl: float | None, stale: float = 0, tags: Tags = ()) -> T:
        """The cached value. Of all callers that miss it, one calls `loader`."""
        terms = Terms(ttl, stale, tag_names(self._prefix, tags))
        return cast(T, fetch(self._server, self._prefix + key, loader, terms, self._serializer))

    async def aget_or_set(
        self, key: str, loader: Callable[[], Any], *, ttl: float | None, stale: float = 0, tags: Tags = ()
    ) -> Any:
        """`get_or_set` for coroutines. `loader` may return an awaitable."""
        terms = Terms(ttl, stale, tag_names(self._prefix, tags))
        return await afetch(self._server, self._prefix + key, loader, terms, self._serializer)

    def cached(
        self, key: str, *, ttl: float | None, stale: float = 0, tags: Tags = ()
    ) -> Callable[[Callable[P, T]], Callable[P, T]]:
        """Caches a function or coroutine function. `key` and `tags` are format strings over its parameters, such as "user:{id}".

        A call raises TypeError if one of them names an argument that prints as its memory address.
        """
        key_format, tag_formats = Format(key), [Format(tag) for tag in tag_names("", tags)]

        def decorate(function: Callable[P, T]) -> Callable[P, T]:
            signature = inspect.signature(function)

            def through(get_or_set: Callable[..., Any], args: Any, kwargs: Any) -> Any:
                bound = signature.bind(*args, **kwargs)
                bound.apply_defaults()
                name, names = key_format.key(bound.arguments), [tag.tag(bound.arguments) for tag in tag_formats]
                return get_or_set(name, lambda: function(*args, **kwargs), ttl=ttl, stale=stale, tags=names)

            def call(*args: Any, **kwargs: Any) -> Any:
                return through(self.get_or_set, args, kwargs)

            async def acall(*args: Any, **kwargs: Any) -> Any:
                return await through(self.aget_or_set, args, kwargs)

            return cast(Callable[P, T], functools.wraps(function)(acall if inspect.iscoroutinefunction(function) else call))

        return decorate

    def delete(self, key: str) -> bool:
        """Also keeps a load that is under way from being stored."""
        return bool(self._server.client.delete(self._prefix + key))

    def invalidate_tags(self, *tags: Tags, soft: bool = False) -> None:
        """Removes the values that have one of the tags, or with `soft` marks them stale. Call it after the database has committed."""
        self._server.invalidate(tag_names(self._prefix, tags), soft=soft)

    async def ainvalidate_tags(self, *tags: Tags, soft: bool = False) -> None:
        names = tag_names(self._prefix, tags)
        await in_thread(lambda: self._server.invalidate(names, soft=soft))
