"""One request's passage through the page cache. Django's own middleware decides what is cached and under which key.

A page has two entries: the headers that its URL varies on, and the response for their values. A request leases the first one
that it misses.
"""

from collections.abc import Callable
from typing import Any, NamedTuple

from django.conf import settings
from django.core.signals import got_request_exception

from ..leases import UNCACHED_SUFFIX, Load
from ..terms import Terms, tag_names
from .backend import CoronetCache
from .steps import Steps, call_with, status_of

# How long it is remembered that a page is not cached, and what an expired page varied on. Both keep visitors from waiting for
# a response that is not for them.
MEMORY_SECONDS = 600


class _Write(NamedTuple):
    load: Load
    payload: Any
    timeout: int | None


def _note_crash(request: Any = None, **_: Any) -> None:
    if request is not None:
        request._coronet_has_crashed = True


got_request_exception.connect(_note_crash)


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


class Page(Steps):
    """Holds back Django's writes until `finish`, since the view may add tags until the rendering ends."""

    uncached_millis = MEMORY_SECONDS * 1000

    def __init__(self, request: Any, stale: float | None = None, loop_thread: int | None = None) -> None:
        super().__init__(None, loop_thread)
        self.request, self.stale = request, stale
        self._writes: list[_Write] = []
        self._varies_on: list[str] = []
        self._reads = 0

    def read(self, middleware: Any, process_request: Callable[[Any], Any], request: Any) -> Any:
        self._use_cache_of(middleware)
        self._reads = 0
        return call_with(self, process_request, request)

    def write(self, middleware: Any, process_response: Callable[[Any, Any], Any], request: Any, response: Any) -> Any:
        self._use_cache_of(middleware)
        self.is_loaded = True
        return call_with(self, process_response, request, response)

    def _use_cache_of(self, middleware: Any) -> None:
        self.backend = middleware.cache
        if not isinstance(self.backend, CoronetCache):
            raise TypeError(f"the cache {middleware.cache_alias!r} does not have the backend coronet_cache.django.CoronetCache")

    def get(self, key: str, default: Any) -> Any:
        """Django reads the list of headers, then the response to GET, and for a HEAD request then the response to HEAD."""
        server = self.backend._cache.server
        if self.is_loaded:
            return self._decode(server.attempt("GET", key), default)
        self._reads += 1
        if self._reads == 1:
            # A stale list is not worth a load: it is rewritten with the response.
            payload = server.attempt("GET", key) or self._wait(self._load(key))
            self._varies_on = self._decode(payload, [])
            return default if payload is None else self._varies_on
        if self._reads == 2 and self.request.method == "HEAD":
            # This request cannot store the response to GET, so it must not keep that lease.
            load = Load(server, key)
            load.poll()
            load.release()
        else:
            self._wait(load := self._load(key))
        response = self._decode(load.payload, default)
        if is_rendered_late(response) and not _may_share(response, self._varies_on):
            load.seize()
            return default
        return response

    def set(self, key: str, payload: Any, timeout: int | None) -> bool:
        """Django writes the list of headers, and then the response."""
        self._writes.append(_Write(self._load(key), payload, timeout))
        return True

    def finish(self, response: Any) -> None:
        """Stores what Django has written. Called once `process_response` has seen the response, if it is going to."""
        if self.has_lease and len(self._writes) == 2 and self._writes[1].timeout != 0:
            self._store(*self._writes)
        elif response.status_code < 500:
            self.discard()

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
        tags = tag_names(f"{self.backend.key_prefix}:", getattr(self.request, "coronet_tags", ()))
        stale = self.backend._cache.stale if self.stale is None else self.stale
        for write in writes:
            if not write.load.store(write.payload, Terms(write.timeout, stale + (MEMORY_SECONDS if write is headers else 0), tags)):
                break
            write.load.server.attempt("DEL", write.load.key + UNCACHED_SUFFIX)

    def _fail(self, error: BaseException) -> None:
        """Middleware or REST framework's handler may turn any exception into a 404, and a decorator never sees that response.

        Django signals each exception that nothing has handled. If the request ends without that signal, the stale page ends.
        """
        outdated = [load for load in self.loads if load.token is not None and load.has_old_value]
        if not outdated or not isinstance(error, Exception) or status_of(error) is not None:
            return super()._fail(error)
        request = getattr(self.request, "_request", self.request)  # REST framework wraps the request.
        close = request.close

        def close_and_discard() -> None:
            try:
                if not hasattr(request, "_coronet_has_crashed"):
                    for load in outdated:
                        load.server.insist("DEL", load.key)
            finally:
                close()

        request.close = close_and_discard
