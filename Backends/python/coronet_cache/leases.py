"""The lease protocol, on encoded keys and values.

A caller that finds its key leased polls. It holds no connection meanwhile, so waiting can neither use up the pool nor reach the
socket's time-out.
"""

import asyncio
import contextlib
import contextvars
import inspect
import logging
import math
import threading
import time
import uuid
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Protocol

import redis
from redis.exceptions import RedisClusterException

logger = logging.getLogger("coronet_cache")

CACHE_ERRORS = (redis.RedisError, RedisClusterException)
# While a key with this suffix exists, loads of the key without it store nothing, and nobody waits for them.
UNCACHED_SUFFIX = ":coronet-uncached"
UNCACHED_MILLIS = 2000
# A key with this suffix names the key that the loader of the key without it waits for. It is rewritten at each poll.
AWAITS_SUFFIX = ":coronet-awaits"
AWAITS_MILLIS = 1000
CYCLE_LENGTH_MAX = 16
PAUSE_SECONDS_MIN, PAUSE_SECONDS_MAX = 0.005, 0.1
INVALIDATION_ATTEMPTS = 3
TAGS_MAX, TAG_BYTES_MAX = 128, 1024

Tags = str | int | uuid.UUID | Iterable["Tags"]

# The loads that the running code is part of. It must not wait for them.
_loading: contextvars.ContextVar[tuple["Load", ...]] = contextvars.ContextVar("coronet_loading", default=())


class Serializer(Protocol):
    def dumps(self, value: Any, /) -> Any: ...
    def loads(self, payload: bytes, /) -> Any: ...


@dataclass(frozen=True, slots=True)
class Terms:
    """How a value is stored: fresh for `ttl` seconds (None for ever), and then served for `stale` more while it is reloaded."""

    ttl: float | None
    stale: float = 0
    tags: tuple[str, ...] = ()

    def __post_init__(self) -> None:
        if self.stale < 0:
            raise ValueError("stale must not be negative")
        if len(self.tags) > TAGS_MAX:
            raise ValueError(f"a value can have {TAGS_MAX} tags at most")

    @property
    def stores(self) -> bool:
        return self.ttl is None or self.ttl > 0

    def arguments(self) -> list[str | int]:
        words: list[str | int] = []
        if self.ttl is not None:
            words += ["PX", millis(self.ttl + self.stale)]
            if self.stale:
                words += ["SOFT", millis(self.ttl)]
        return [*words, "TAGS", *self.tags] if self.tags else words


def millis(seconds: float) -> int:
    return math.ceil(seconds * 1000)


def _each_tag(tags: Tags) -> Iterator[str]:
    if isinstance(tags, str | int | uuid.UUID) and not isinstance(tags, bool):
        yield f"{tags}"
    elif isinstance(tags, Iterable) and not isinstance(tags, bytes | bytearray | Mapping):
        for tag in tags:
            yield from _each_tag(tag)
    else:
        raise TypeError(f"a tag must be a string, an integer or a UUID, not {type(tags).__name__}")


def tag_names(prefix: str, tags: Tags | None) -> tuple[str, ...]:
    """`tags` is one tag, or a collection of tags and collections. Raises TypeError or ValueError for anything else but None."""
    names = () if tags is None else tuple(prefix + tag for tag in _each_tag(tags))
    for name in names:
        if name == prefix or len(name.encode()) > TAG_BYTES_MAX:
            raise ValueError(f"a tag must have 1 to {TAG_BYTES_MAX} bytes")
    return names


class Server:
    """A node, a proxy or a cluster. Shared between threads; connects on first use."""

    def __init__(self, url: str, *, cluster: bool = False, lease: float = 30, wait: float = 10, **options: Any) -> None:
        if not 0 < lease <= 3600 or wait < 0:
            raise ValueError("lease must be above 0 and at most 3600 seconds, and wait must not be negative")
        if options.get("decode_responses"):
            raise ValueError("decode_responses would corrupt cached values")
        self.url, self.is_cluster, self.lease_millis, self.wait = url, cluster, millis(lease), wait
        # A connection is taken for one command, so the number of threads bounds the pool.
        self._options = {"socket_connect_timeout": 1, "socket_timeout": 6, "max_connections": 2**31, **options}
        self._client: Any = None
        self._lock = threading.Lock()

    @property
    def client(self) -> Any:
        if self._client is None:
            # Not under the lock: a cluster client connects here, and callers must not queue behind its time-out.
            client = self._connect()
            with self._lock:
                self._client = self._client or client
        return self._client

    def _connect(self) -> Any:
        if self.is_cluster:
            return redis.RedisCluster.from_url(self.url, **self._options)
        options = dict(self._options)
        pool_class = options.pop("pool_class", redis.ConnectionPool)
        if issubclass(pool_class, redis.BlockingConnectionPool) and options["max_connections"] == 2**31:
            del options["max_connections"]
        return redis.Redis(connection_pool=pool_class.from_url(self.url, **options))

    def attempt(self, *words: Any) -> Any:
        """The reply to a command that the application can do without. A failure is logged, and gives None."""
        try:
            return self.client.execute_command(*words)
        except CACHE_ERRORS as error:
            logger.warning("%s failed: %s", words[0], error)
            return None

    def invalidate(self, tags: tuple[str, ...], *, soft: bool) -> None:
        """Raises if some shard may still serve the keys."""
        if not tags:
            return
        # A last word SOFT is the option, unless it is the only word.
        if not soft and len(tags) > 1 and tags[-1].upper() == "SOFT":
            self.invalidate(tags[-1:], soft=False)
            return self.invalidate(tags[:-1], soft=False)
        target = {"target_nodes": redis.RedisCluster.RANDOM} if self.is_cluster else {}
        for attempt in range(1, INVALIDATION_ATTEMPTS + 1):
            try:
                self.client.execute_command("TAG.INVALIDATE", *tags, *(["SOFT"] if soft else []), **target)
                return
            except CACHE_ERRORS as error:
                is_final = isinstance(error, redis.ResponseError) and not str(error).startswith("PARTIAL")
                if is_final or attempt == INVALIDATION_ATTEMPTS:
                    raise
            time.sleep(PAUSE_SECONDS_MAX * attempt)

    def fetch(self, key: str, loader: Callable[[], Any], terms: Terms, serializer: Serializer) -> Any:
        load = Load(self, key)
        wait(load.poll)
        if load.payload is not None:
            return serializer.loads(load.payload)
        try:
            with running(load):
                value = loader()
            load.store(serializer.dumps(value), terms)
            return value
        finally:
            load.release()

    async def afetch(self, key: str, loader: Callable[[], Any], terms: Terms, serializer: Serializer) -> Any:
        load = Load(self, key)
        try:
            await await_turn(load.poll)
            if load.payload is not None:
                return serializer.loads(load.payload)
            with running(load):
                value = loader()
                if inspect.isawaitable(value):
                    value = await value
            await in_thread(lambda: load.store(serializer.dumps(value), terms))
            return value
        finally:
            if load.token is not None:
                await in_thread(load.release)


class Load:
    """One caller's read of one key. Once `poll` returns None, the caller uses `payload`, or without one loads the value."""

    def __init__(self, server: Server, key: str) -> None:
        self.server, self.key = server, key
        self.payload: bytes | None = None
        self.token: int | None = None
        self._waits_since: float | None = None

    def poll(self) -> float | None:
        """Returns the seconds after which to call again, while another caller loads the key."""
        state, payload, self.token = self.server.attempt("LEASE.GET", self.key, self.server.lease_millis) or (None, None, None)
        if state != b"busy":
            self.payload = payload if self.token is None else None
            return None
        self._waits_since = self._waits_since or time.monotonic()
        waited = time.monotonic() - self._waits_since
        if waited >= self.server.wait or self._waits_for_itself() or self.server.attempt("EXISTS", self.key + UNCACHED_SUFFIX):
            return None
        return min(max(waited / 4, PAUSE_SECONDS_MIN), PAUSE_SECONDS_MAX)

    def _waits_for_itself(self) -> bool:
        """Whether the key's loader is this caller, or waits for it through other loaders. Tells those what this caller waits for."""
        outer = _loading.get()
        if any(load.key == self.key for load in outer):
            return True
        held = {load.key: load.server for load in outer if load.token is not None}
        if not held:
            return False
        for key, server in held.items():
            server.attempt("SET", key + AWAITS_SUFFIX, self.key, "PX", AWAITS_MILLIS)
        key = self.key
        for _ in range(CYCLE_LENGTH_MAX):
            # GET could wait under a `stampede-prefix`.
            key = (self.server.attempt("GETRANGE", key + AWAITS_SUFFIX, 0, -1) or b"").decode(errors="replace")
            if not key or key in held:
                return bool(key)
        return False

    def seize(self) -> None:
        """Takes the lease if it is free, also of a key that is present."""
        self.token = (self.server.attempt("LEASE.GET", self.key, self.server.lease_millis, "REFRESH") or [None] * 3)[2]

    def store(self, payload: Any, terms: Terms) -> bool:
        """False without a lease, or if an invalidation has voided it. `release` is to follow."""
        if self.token is None:
            return False
        if not terms.stores:
            self.release(is_uncached=True)
        elif self.server.attempt("LEASE.SET", self.key, self.token, payload, *terms.arguments()):
            self.token = None
            return True
        return False

    def release(self, *, is_uncached: bool = False) -> None:
        """Passes the lease to one waiting caller. After a second load in vain, or a value that is not to be kept, all stop waiting."""
        token, self.token = self.token, None
        if token is None:
            return
        if is_uncached or self._waits_since is not None:
            self.server.attempt("SET", self.key + UNCACHED_SUFFIX, 1, "PX", UNCACHED_MILLIS)
        self.server.attempt("LEASE.RELEASE", self.key, token)


@contextlib.contextmanager
def running(*loads: Load) -> Iterator[None]:
    """Surrounds the code that computes the values of these loads."""
    previous = _loading.set((*_loading.get(), *loads))
    try:
        yield
    finally:
        _loading.reset(previous)


def wait(poll: Callable[[], float | None]) -> None:
    while (pause := poll()) is not None:
        time.sleep(pause)


async def await_turn(poll: Callable[[], float | None]) -> None:
    while (pause := await in_thread(poll)) is not None:
        await asyncio.sleep(pause)


async def in_thread(step: Callable[[], Any]) -> Any:
    """A cancelled caller still waits for the step, which may bring a lease that has to be released."""
    future = asyncio.get_running_loop().run_in_executor(None, contextvars.copy_context().run, step)
    try:
        return await asyncio.shield(future)
    except asyncio.CancelledError:
        await asyncio.wait([future])
        raise
