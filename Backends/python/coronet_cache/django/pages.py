"""Page caching with leases. Django's own middleware decides what is cached and under which key, against a stand-in for the cache.

A page has two entries: the headers that its URL varies on, and the response for their values. A request leases the first one
that it misses.
"""

import functools
from collections.abc import Callable
from typing import Any

from asgiref.sync import iscoroutinefunction, markcoroutinefunction
from django.conf import settings
from django.core.cache import DEFAULT_CACHE_ALIAS, caches
from django.middleware.cache import CacheMiddleware

from ..formats import Format
from ..leases import Load, Tags, Terms, await_turn, in_thread, running, tag_names, wait
from .backend import CoronetCache


class _Busy(Exception):
    def __init__(self, pause: float) -> None:
        self.pause = pause


def _is_rendered_late(response: Any) -> bool:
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


class _Page(CacheMiddleware):
    """One request's passage through the page cache. It is its own `cache`."""

    def __init__(self, request: Any, backend: CoronetCache, stale: float | None = None, **options: Any) -> None:
        super().__init__(lambda request: None, **options)
        self.request, self.backend, self.stale = request, backend, stale
        self.server, self.serializer = backend._cache.server, backend._cache.serializer
        self.cached_response: Any = None
        self.loads: dict[str, Load] = {}
        self.writes: list[tuple[str, Any, Any]] = []
        self.varies_on: list[str] = []

    @property
    def cache(self) -> "_Page":
        return self

    def get(self, name: str) -> Any:
        key = self.backend.make_and_validate_key(name)
        load = self.loads.setdefault(key, Load(self.server, key))
        if load.token is None and load.payload is None:
            # A stale list of headers is not worth a load: it is rewritten with the response.
            if ".cache_header." in name:
                load.payload = self.server.attempt("GET", key)
            if load.payload is None and (pause := load.poll()) is not None:
                raise _Busy(pause)
        value = None if load.payload is None else self.serializer.loads(load.payload)
        if isinstance(value, list):
            self.varies_on = value
        elif _is_rendered_late(value) and not _may_share(value, self.varies_on):
            load.payload = value = None
            load.seize()
        return value

    def set(self, name: str, value: Any, timeout: Any) -> None:
        self.writes.append((self.backend.make_and_validate_key(name), self.serializer.dumps(value), timeout))

    def poll(self) -> float | None:
        try:
            self.cached_response = self.process_request(self.request)
        except _Busy as busy:
            return busy.pause
        return None

    @property
    def leased(self) -> list[Load]:
        return [load for load in self.loads.values() if load.token is not None]

    def conclude(self, response: Any) -> Any:
        if _is_rendered_late(response) and not response.is_rendered:
            # Outer decorators, REST framework and the template itself still add headers and cookies.
            response.add_post_render_callback(functools.partial(self.process_response, self.request))
        else:
            response = self.process_response(self.request, response)
            self.finish()
            return response

        original = response.render

        def render() -> Any:
            vars(response).pop("render", None)
            try:
                return original()
            finally:
                self.finish()

        response.render = render
        return response

    def finish(self) -> None:
        if not self.leased:
            return
        try:
            if len(self.writes) == 2:
                self._store()
        finally:
            self.release(is_uncached=not self.writes and self.cached_response is None)

    def _store(self) -> None:
        tags = getattr(self.request, "coronet_tags", ())
        held = {load.key for load in self.leased}
        # Only a lease from before the view ran shows that nothing was invalidated meanwhile, so its entry goes first. Without one,
        # the page varies on other headers than before, and just their list is stored.
        writes = sorted(self.writes, key=lambda write: write[0] not in held)
        if writes[0][0] not in held:
            del writes[1:]
        entries: list[tuple[Load, Any, Terms]] = []
        for key, payload, timeout in writes:
            load = self.loads.setdefault(key, Load(self.server, key))
            if load.token is None:
                load.seize()
            entries.append((load, payload, self.backend.terms(timeout, self.stale, tags)))
        for load, payload, terms in entries:
            if not load.store(payload, terms):
                break

    def release(self, *, is_uncached: bool = False) -> None:
        for load in self.loads.values():
            load.release(is_uncached=is_uncached)

    def serve(self, view: Callable[[], Any], *, fetches: bool) -> Any:
        try:
            if fetches:
                wait(self.poll)
            with running(*self.leased):
                return self.conclude(view() if self.cached_response is None else self.cached_response)
        except BaseException:
            self.release()
            raise

    async def aserve(self, view: Callable[[], Any], *, fetches: bool) -> Any:
        try:
            if fetches:
                await await_turn(self.poll)
            with running(*self.leased):
                response = await view() if self.cached_response is None else self.cached_response
            return await in_thread(lambda: self.conclude(response))
        except BaseException:
            await in_thread(self.release)
            raise


def _backend(alias: str) -> CoronetCache:
    backend = caches[alias]
    if not isinstance(backend, CoronetCache):
        raise TypeError(f"the cache {alias!r} does not have the backend coronet_cache.django.CoronetCache")
    return backend


def tag_page(request: Any, *tags: Tags) -> None:
    """Gives tags to the page that is cached for this request."""
    request = getattr(request, "_request", request)  # REST framework wraps the request.
    request.coronet_tags = (*getattr(request, "coronet_tags", ()), *tag_names("", tags))


def cache_page(
    timeout: float | None, *, cache: str | None = None, key_prefix: str | None = None, stale: float | None = None, tags: Tags = ()
) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    """Django's decorator with leases. `tags` are format strings over the view's keyword arguments, such as "product:{pk}"."""
    formats = [Format(tag) for tag in tag_names("", tags)]

    def begin(request: Any, arguments: dict[str, Any]) -> _Page:
        request = getattr(request, "_request", request)
        tag_page(request, *(tag.tag(arguments) for tag in formats))
        return _Page(request, _backend(cache or DEFAULT_CACHE_ALIAS), stale, page_timeout=timeout, key_prefix=key_prefix)

    def decorate(view: Callable[..., Any]) -> Callable[..., Any]:
        def call(request: Any, *args: Any, **kwargs: Any) -> Any:
            page = begin(request, kwargs)
            return page.serve(lambda: view(request, *args, **kwargs), fetches=not _is_loading(page))

        async def acall(request: Any, *args: Any, **kwargs: Any) -> Any:
            page = begin(request, kwargs)
            return await page.aserve(lambda: view(request, *args, **kwargs), fetches=not _is_loading(page))

        return functools.wraps(view)(acall if iscoroutinefunction(view) else call)

    return decorate


def _is_loading(page: _Page) -> bool:
    """Whether the middleware holds a lease for this request, which may be the one that the decorator would wait for."""
    outer = getattr(page.request, "_coronet_page", None)
    return outer is not None and outer.key_prefix == page.key_prefix and bool(outer.leased)


class _Middleware:
    sync_capable = async_capable = True

    def __init__(self, get_response: Callable[[Any], Any]) -> None:
        self.get_response, self.is_async = get_response, iscoroutinefunction(get_response)
        if self.is_async:
            markcoroutinefunction(self)

    def __call__(self, request: Any) -> Any:
        raise NotImplementedError


class UpdateCacheMiddleware(_Middleware):
    """Takes the place of Django's, first in MIDDLEWARE."""

    def __call__(self, request: Any) -> Any:
        page = request._coronet_page = _Page(request, _backend(settings.CACHE_MIDDLEWARE_ALIAS))
        return (page.aserve if self.is_async else page.serve)(lambda: self.get_response(request), fetches=False)


class FetchFromCacheMiddleware(_Middleware):
    """Takes the place of Django's, last in MIDDLEWARE."""

    def __call__(self, request: Any) -> Any:
        page = getattr(request, "_coronet_page", None)
        if page is None:
            raise TypeError("coronet_cache.django.UpdateCacheMiddleware must come before FetchFromCacheMiddleware")
        if self.is_async:
            return self._acall(request, page)
        wait(page.poll)
        with running(*page.leased):
            return self.get_response(request) if page.cached_response is None else page.cached_response

    async def _acall(self, request: Any, page: _Page) -> Any:
        await await_turn(page.poll)
        with running(*page.leased):
            return await self.get_response(request) if page.cached_response is None else page.cached_response
