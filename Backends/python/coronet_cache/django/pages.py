"""Django's page decorator and middleware with leases. They call `process_request` and `process_response` when Django's do."""

import contextlib
import functools
import threading
from collections.abc import AsyncIterator, Callable, Iterator
from typing import Any

from asgiref.sync import iscoroutinefunction, markcoroutinefunction, sync_to_async
from django.conf import settings
from django.core.cache import DEFAULT_CACHE_ALIAS, caches
from django.core.signals import request_finished

from ..fetching import await_turn, in_thread, wait
from ..formats import Format
from ..leases import running
from ..terms import Tags, tag_names
from .backend import CoronetCache
from .page import Page, is_rendered_late


class _Unrendered(threading.local):
    """The pages whose responses wait to be rendered, which never happens if the visitor leaves or an outer layer drops the response.

    Under ASGI too, Django gives a request one thread for its synchronous code, and sends `request_finished` there on every path.
    """

    def __init__(self) -> None:
        self.pages: list[Page] = []


_unrendered = _Unrendered()


def _release_unrendered(**_: Any) -> None:
    while _unrendered.pages:
        _unrendered.pages.pop().release()


request_finished.connect(_release_unrendered)


@contextlib.contextmanager
def _serving(page: Page) -> Iterator[None]:
    try:
        with running(page.loads):
            yield
    except BaseException:
        page.release()
        raise


@contextlib.asynccontextmanager
async def _aserving(page: Page) -> AsyncIterator[None]:
    try:
        with running(page.loads):
            yield
    except GeneratorExit:
        page.release()
        raise
    except BaseException:
        await in_thread(page.release)
        raise


def _conclude(page: Page, response: Any) -> Any:
    response = page.process_response(page.request, response)
    page.finish(response)
    return response


def _is_unrendered(response: Any) -> bool:
    return is_rendered_late(response) and not response.is_rendered


def _conclude_after_rendering(page: Page, response: Any) -> Any:
    """Outer decorators, REST framework and the template still add the headers and cookies that decide who may get the page."""
    response.add_post_render_callback(functools.partial(page.process_response, page.request))
    if not page.has_lease:
        return response
    original = response.render

    # The rendering is part of the load. The wrapper removes itself first, since the response is pickled.
    def render() -> Any:
        vars(response).pop("render", None)
        with _serving(page):
            rendered = original()
            page.finish(rendered)
        _unrendered.pages = [other for other in _unrendered.pages if other.has_lease]
        return rendered

    async def arender() -> Any:
        vars(response).pop("render", None)
        async with _aserving(page):
            rendered = await original()
            await in_thread(lambda: page.finish(rendered))
        return rendered

    response.render = arender if iscoroutinefunction(original) else render
    _unrendered.pages.append(page)
    return response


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

    def begin(request: Any, arguments: dict[str, Any]) -> Page:
        if formats:
            tag_page(request, *(tag.tag(arguments) for tag in formats))
        return Page(request, _backend(cache or DEFAULT_CACHE_ALIAS), stale, page_timeout=timeout, key_prefix=key_prefix)

    def decorate(view: Callable[..., Any]) -> Callable[..., Any]:
        def call(request: Any, *args: Any, **kwargs: Any) -> Any:
            page = begin(request, kwargs)
            with _serving(page):
                wait(page.poll)
                if page.cached_response is not None:
                    return page.cached_response
                response = view(request, *args, **kwargs)
                return (_conclude_after_rendering if _is_unrendered(response) else _conclude)(page, response)

        async def acall(request: Any, *args: Any, **kwargs: Any) -> Any:
            page = begin(request, kwargs)
            async with _aserving(page):
                await await_turn(page.poll)
                if page.cached_response is not None:
                    return page.cached_response
                response = await view(request, *args, **kwargs)
                if _is_unrendered(response):
                    return await sync_to_async(_conclude_after_rendering)(page, response)
                return await in_thread(lambda: _conclude(page, response))

        return functools.wraps(view)(acall if iscoroutinefunction(view) else call)

    return decorate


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
        page = request._coronet_page = Page(request, _backend(settings.CACHE_MIDDLEWARE_ALIAS))
        if self.is_async:
            return self._acall(request, page)
        with _serving(page):
            return _conclude(page, self.get_response(request))

    async def _acall(self, request: Any, page: Page) -> Any:
        async with _aserving(page):
            response = await self.get_response(request)
            return response if page.cached_response is not None else await in_thread(lambda: _conclude(page, response))


class FetchFromCacheMiddleware(_Middleware):
    """Takes the place of Django's, last in MIDDLEWARE."""

    def __call__(self, request: Any) -> Any:
        page = getattr(request, "_coronet_page", None)
        if page is None:
            raise TypeError("coronet_cache.django.UpdateCacheMiddleware must come before FetchFromCacheMiddleware")
        if self.is_async:
            return self._acall(request, page)
        wait(page.poll)
        return self.get_response(request) if page.cached_response is None else page.cached_response

    async def _acall(self, request: Any, page: Page) -> Any:
        await await_turn(page.poll)
        return await self.get_response(request) if page.cached_response is None else page.cached_response
