"""One request's passage through the page cache. Django's own middleware decides what is cached and under which key.

A page has two entries: the headers that its URL varies on, and the response for their values. A request leases the first one
that it misses.
"""

import contextlib
import threading
from typing import Any, NamedTuple

from django.conf import settings
from django.middleware.cache import CacheMiddleware

from ..leases import UNCACHED_SUFFIX, Load
from ..terms import Terms
from .backend import CoronetCache

# How long it is remembered that a page is not cached, and what an expired page varied on. Both keep visitors from waiting for
# a response that is not for them.
MEMORY_SECONDS = 600


class _Busy(Exception):
    def __init__(self, pause: float) -> None:
        self.pause = pause


class _Write(NamedTuple):
    load: Load
    payload: Any
    # Without tags, which the view may add until the rendering ends.
    terms: Terms


def is_rendered_late(response: Any) -> bool:
    return callable(getattr(response, "render", None))


def _may_share(response: Any, varies_on: list[str]) -> bool:
    """Whether a stored response belongs under a key that was made from the request headers `varies_on`.

    An earlier release chose the key before the rendering, but stored the response after it, so its own headers give it away.
    """
    vary = {"HTTP_" + name.upper().replace("-", "_") for name in response.get("Vary", "").replace(",", " ").split()}
    control = response.get("Cache-Control", "").lower()
    if (response.cookies and "HTTP_COOKIE" in vary) or "private" in control or "no-cache" in control or "no-store" in control:
        return False
    # With translations, the key has the language instead.
    return all(name in varies_on or (name == "HTTP_ACCEPT_LANGUAGE" and settings.USE_I18N) for name in vary)


class Page(CacheMiddleware):
    """It is its own `cache`, so it sees Django's reads and holds back its writes. Every path must reach `finish` or `release`."""

    def __init__(self, request: Any, backend: CoronetCache, stale: float | None = None, **options: Any) -> None:
        super().__init__(lambda request: None, **options)
        self.request, self.backend, self.stale = request, backend, stale
        self.server, self.serializer = backend._cache.server, backend._cache.serializer
        self.cached_response: Any = None
        self.loads: list[Load] = []
        self._writes: list[_Write] = []
        self._varies_on: list[str] = []
        self._reads = 0
        self._is_released = False
        # A cancelled request releases while another thread may still poll or store for it.
        self._lock = threading.RLock()

    @property
    def cache(self) -> "Page":
        return self

    @property
    def has_lease(self) -> bool:
        return any(load.token is not None for load in self.loads)

    def _load(self, key: str) -> Load:
        for load in self.loads:
            if load.key == key:
                return load
        self.loads.append(Load(self.server, key))
        return self.loads[-1]

    def poll(self) -> float | None:
        """Looks for `cached_response`. Returns the seconds after which to call again, while another request loads the page."""
        with self._lock:
            self._reads = 0
            try:
                self.cached_response = None if self._is_released else self.process_request(self.request)
            except _Busy as busy:
                return busy.pause
        return None

    def get(self, name: str) -> Any:
        """Django reads the list of headers, then the response to GET, and for a HEAD request then the response to HEAD."""
        key = self.backend.make_and_validate_key(name)
        self._reads += 1
        if self._reads == 1:
            # A stale list is not worth a load: it is rewritten with the response.
            payload = self.server.attempt("GET", key) or self._read(self._load(key))
            self._varies_on = [] if payload is None else self.serializer.loads(payload)
            return None if payload is None else self._varies_on
        if self._reads == 2 and self.request.method == "HEAD":
            # This request cannot store the response to GET, so it must not keep that lease.
            load = Load(self.server, key)
            load.poll()
            load.release()
        else:
            self._read(load := self._load(key))
        response = None if load.payload is None else self.serializer.loads(load.payload)
        if is_rendered_late(response) and not _may_share(response, self._varies_on):
            load.seize()
            return None
        return response

    def _read(self, load: Load) -> bytes | None:
        if load.token is None and (pause := load.poll()) is not None:
            raise _Busy(pause)
        return load.payload

    def set(self, name: str, value: Any, timeout: Any) -> None:
        """Django writes the list of headers, and then the response."""
        load = self._load(self.backend.make_and_validate_key(name))
        self._writes.append(_Write(load, self.serializer.dumps(value), self.backend.terms(timeout, self.stale, ())))

    def finish(self, response: Any) -> None:
        """Stores what Django has written. Called once `process_response` has seen the response, if it is going to."""
        with self._lock:
            try:
                if self.has_lease and len(self._writes) == 2 and self._writes[1].terms.stores:
                    self._store(*self._writes)
                elif response.status_code < 500:
                    for load in self.loads:
                        load.discard(MEMORY_SECONDS * 1000)
            finally:
                self.release()

    def _store(self, headers: _Write, response: _Write) -> None:
        # Only a lease from before the view ran shows that nothing was invalidated meanwhile, so its entry goes first.
        if response.load.token is not None:
            writes = [response, headers]
        elif headers.load.token is not None:
            writes = [headers, response]
        else:
            # The page varies on other headers than before. Just their list is stored, and the response under the old key ends.
            writes = [headers]
            for load in self.loads:
                load.discard()
        for write in writes:
            if write.load.token is None:
                write.load.seize()
        tags = getattr(self.request, "coronet_tags", ())
        for write in writes:
            stale = write.terms.stale + (MEMORY_SECONDS if write is headers else 0)
            if not write.load.store(write.payload, self.backend.terms(write.terms.ttl, stale, tags)):
                break
            self.server.attempt("DEL", write.load.key + UNCACHED_SUFFIX)

    def release(self) -> None:
        with self._lock, contextlib.ExitStack() as stack:
            self._is_released = True
            # The stack reaches every load even if one is interrupted.
            for load in self.loads:
                stack.callback(load.release)
