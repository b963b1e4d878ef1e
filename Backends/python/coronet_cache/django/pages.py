"""Django's page decorator and middleware, with leases around their `process_request` and `process_response`."""

import functools
import threading
from collections.abc import Callable
from typing import Any

from asgiref.sync import iscoroutinefunction, sync_to_async
from django.core.signals import request_finished
from django.middleware import cache as stock
from django.utils.decorators import decorator_from_middleware_with_args

from ..fetching import in_thread
from ..formats import Format
from ..leases import Running
from ..terms import Tags, tag_names
from .page import Page, is_rendered_late
from .steps import in_turn

# The pages whose responses wait to be rendered, which never happens if the visitor leaves or an outer layer drops the response,
# and the thread of each. Under ASGI too, Django gives a request one thread for its synchronous code, and sends `request_finished`
# there on every path. A `threading.local` from before gevent's patching would be shared by all requests.
_unrendered: dict[Page, int] = {}


def _release_unrendered(**_: Any) -> None:
    for page, thread in _unrendered.copy().items():
        if thread == threading.get_ident():
            _unrendered.pop(page, None)
            page.release()


request_finished.connect(_release_unrendered)


def _is_unrendered(response: Any) -> bool:
    return is_rendered_late(response) and not response.is_rendered


def _finish_after_rendering(page: Page, response: Any) -> None:
    """Outer decorators, REST framework and the template still add the headers and cookies that decide who may get the page."""
    original = response.render

    # The rendering is part of the load. The wrapper removes itself first, since the response is pickled.
    def begin() -> Page:
        vars(response).pop("render", None)
        _unrendered.pop(page, None)
        page.continues = False
        return page

    def render() -> Any:
        with begin(), Running(page.loads):
            rendered = original()
            page.finish(rendered)
        return rendered

    async def arender() -> Any:
        async with begin():
            with Running(page.loads):
                rendered = await original()
            await in_thread(lambda: page.finish(rendered))
        return rendered

    response.render = arender if iscoroutinefunction(original) else render
    _unrendered[page] = threading.get_ident()
    page.continues = True


def tag_page(request: Any, *tags: Tags) -> None:
    """Gives tags to the page that is cached for this request."""
    request = getattr(request, "_request", request)  # REST framework wraps the request.
    request.coronet_tags = (*getattr(request, "coronet_tags", ()), *tag_names("", tags))


class _ViewMiddleware(stock.CacheMiddleware):
    """Django's decorator makes one for each view. A request may pass several decorators, so it keeps a page for each `name`."""

    def __init__(self, view: Callable[..., Any], name: object, **options: Any) -> None:
        super().__init__(view, **options)
        self._name = name

    def process_request(self, request: Any) -> Any:
        return request._coronet_pages[self._name].read(self, super().process_request, request)

    def process_response(self, request: Any, response: Any) -> Any:
        return request._coronet_pages[self._name].write(self, super().process_response, request, response)


def cache_page(
    timeout: float | None, *, cache: str | None = None, key_prefix: str | None = None, stale: float | None = None, tags: Tags = ()
) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    """Django's decorator with leases. `tags` are format strings over the view's keyword arguments, such as "product:{pk}"."""
    formats = [Format(tag) for tag in tag_names("", tags)]

    def decorate(view: Callable[..., Any]) -> Callable[..., Any]:
        name = object()
        cached = decorator_from_middleware_with_args(_ViewMiddleware)(
            name, page_timeout=timeout, cache_alias=cache, key_prefix=key_prefix)(view)

        def begin(request: Any, arguments: dict[str, Any], loop_thread: int | None = None) -> Page:
            if formats:
                tag_page(request, *(tag.tag(arguments) for tag in formats))
            page = vars(request).setdefault("_coronet_pages", {})[name] = Page(request, stale, loop_thread)
            return page

        def call(request: Any, *args: Any, **kwargs: Any) -> Any:
            with begin(request, kwargs) as page, Running(page.loads):
                response = cached(request, *args, **kwargs)
                if page.has_lease and _is_unrendered(response):
                    _finish_after_rendering(page, response)
                elif page.has_lease:
                    page.finish(response)
                return response

        async def acall(request: Any, *args: Any, **kwargs: Any) -> Any:
            async with begin(request, kwargs, threading.get_ident()) as page:
                with Running(page.loads):
                    response = await in_turn(lambda: cached(request, *args, **kwargs))
                if page.has_lease and _is_unrendered(response):
                    await sync_to_async(_finish_after_rendering)(page, response)
                elif page.has_lease:
                    await in_thread(lambda: page.finish(response))
                return response

        return functools.wraps(view)(acall if iscoroutinefunction(view) else call)

    return decorate


class UpdateCacheMiddleware(stock.UpdateCacheMiddleware):
    """Takes the place of Django's, first in MIDDLEWARE."""

    def __call__(self, request: Any) -> Any:
        if self.async_mode:
            return self.__acall__(request)
        with Page(request) as request._coronet_page, Running(request._coronet_page.loads):
            return super().__call__(request)

    async def __acall__(self, request: Any) -> Any:
        async with Page(request) as request._coronet_page:
            with Running(request._coronet_page.loads):
                return await super().__acall__(request)

    def process_response(self, request: Any, response: Any) -> Any:
        page = request._coronet_page
        response = page.write(self, super().process_response, request, response)
        page.finish(response)
        return response


class FetchFromCacheMiddleware(stock.FetchFromCacheMiddleware):
    """Takes the place of Django's, last in MIDDLEWARE."""

    async def __acall__(self, request: Any) -> Any:
        _site_page(request).loop_thread = threading.get_ident()
        return await in_turn(functools.partial(super().__acall__, request))

    def process_request(self, request: Any) -> Any:
        return _site_page(request).read(self, super().process_request, request)


def _site_page(request: Any) -> Page:
    page: Page | None = getattr(request, "_coronet_page", None)
    if page is None:
        raise TypeError("coronet_cache.django.UpdateCacheMiddleware must come before FetchFromCacheMiddleware")
    return page
