"""How the leases of coronet-cache end, who waits for them, and what becomes of stale values.

    django_leases.py URL node|cluster quick|long
"""

import asyncio
import concurrent.futures
import contextlib
import itertools
import logging
import sys
import threading
import time
import unittest
import uuid
from unittest import mock

import redis
from asgiref.sync import ThreadSensitiveContext
from coronet_cache.django import cache_page, tag_page
from django.conf import settings
from django.core.asgi import get_asgi_application
from django.core.cache import cache
from django.http import HttpResponse
from django.template import engines
from django.template.response import SimpleTemplateResponse
from django.test import AsyncClient, Client, override_settings
from django.urls import path

URL, KIND, TIER = sys.argv[1:]
# A caller that waits for a lease in vain makes the test time out.
OPTIONS = {"cluster": KIND == "cluster", "lease": 600, "wait": 1800, "socket_connect_timeout": 60, "socket_timeout": 60}
settings.configure(
    ALLOWED_HOSTS=["testserver"], ROOT_URLCONF=__name__, INSTALLED_APPS=["coronet_cache"], SECRET_KEY="test",
    CACHES={"default": {"BACKEND": "coronet_cache.django.CoronetCache", "LOCATION": URL, "OPTIONS": OPTIONS}},
    TEMPLATES=[{"BACKEND": "django.template.backends.django.DjangoTemplates"}])
APPLICATION = get_asgi_application()
logging.disable(logging.ERROR)

SITE_CACHE = ["coronet_cache.django.UpdateCacheMiddleware", "coronet_cache.django.FetchFromCacheMiddleware"]
TEMPLATE = engines["django"].from_string("{{ load }}")
FRAGMENT = engines["django"].from_string("{% load coronet_cache %}{% cache timeout part name tags=name %}{{ load }}{% endcache %}")
SERVER = cache._cache.server
EXECUTE = SERVER.client.execute_command
RUNNER = asyncio.Runner()
# For each name: the loader, and the keyword arguments of its response.
PAGES = {}


def plain(request, name):
    tag_page(request, name)
    return HttpResponse(PAGES[name][0](), **PAGES[name][1])


def late(request, name):
    tag_page(request, name)
    return SimpleTemplateResponse(TEMPLATE, {"load": PAGES[name][0]}, **PAGES[name][1])


def asynchronous(view):
    async def call(request, name):
        return await asyncio.to_thread(view, request, name)
    return call


def then(action, view):
    """A layer around the view that calls `action` before the response is rendered, and replaces it if that gives another."""
    def call(request, name):
        response = view(request, name)
        return action(name) or response

    async def acall(request, name):
        response = await view(request, name)
        return await asyncio.to_thread(action, name) or response
    return acall if asyncio.iscoroutinefunction(view) else call


cached = cache_page(600)
VIEWS = {
    "plain": cached(plain), "late": cached(late), "async": cached(asynchronous(plain)), "async-late": cached(asynchronous(late)),
    "twice": cached(cache_page(600, key_prefix="inner")(late)), "bare": late}
AFTER_VIEW = {}
urlpatterns = [path(f"{route}/<name>", then(lambda name: AFTER_VIEW.get(name, lambda: None)(), view)) for route, view in VIEWS.items()]
UNCACHED = {"status": 404}


def page(route, middleware=(), method="get", client=Client):
    def visit(name, load, *, keeps=True):
        PAGES[name] = (load, {} if keeps else UNCACHED)
        with override_settings(MIDDLEWARE=middleware):
            visitor = client()
            visitor.handler.load_middleware(is_async=client is AsyncClient)
        response = getattr(visitor, method)(f"/{route}/{name}")
        return text(response) if client is AsyncClient else response.content.decode()

    async def text(response):
        return (await response).content.decode()
    return visit


# Each takes a name, which is also its tag, and a loader. It gives the value or, if it is asynchronous, a coroutine.
VALUES = {
    "get_or_set": lambda name, load, keeps=True: cache.get_or_set(name, load, 600 * keeps, tags=name),
    "aget_or_set": lambda name, load, keeps=True: cache.aget_or_set(name, load, 600 * keeps, tags=name),
    "fragment": lambda name, load, keeps=True: FRAGMENT.render({"name": name, "load": load, "timeout": 600 * keeps})}
READERS = {
    **VALUES, "page": page("plain"), "template page": page("late"), "two decorators": page("twice"),
    "async page": page("async", client=AsyncClient), "async template page": page("async-late", client=AsyncClient),
    "middleware": page("bare", SITE_CACHE), "async middleware": page("bare", SITE_CACHE, client=AsyncClient),
    "middleware and decorator": page("late", SITE_CACHE)}


def read(reader, *arguments, **options):
    result = reader(*arguments, **options)
    if not asyncio.iscoroutine(result):
        return result

    async def in_own_thread():
        async with ThreadSensitiveContext():
            return await result
    return RUNNER.run(result) if threading.current_thread() is threading.main_thread() else asyncio.run(in_own_thread())


def prepare(reader=None):
    """A new name. With a reader, it has the stale value "old"."""
    name = uuid.uuid4().hex
    if reader:
        read(reader, name, lambda: "old")
        cache.invalidate_tags(name, soft=True)
    return name


def fail():
    raise LookupError


def wait_for(condition, what):
    deadline = time.monotonic() + 30
    while not condition():
        if time.monotonic() > deadline:
            raise AssertionError(what)
        time.sleep(0.001)


def is_free(key):
    token = EXECUTE("LEASE.GET", key, 600_000, "REFRESH")[2]
    return token is not None and EXECUTE("LEASE.RELEASE", key, token) is not None


@contextlib.contextmanager
def watching(fault=None, number=None, is_after=False):
    """Lists the commands that requests send, and calls `fault` before or after the server runs one. No lease may outlast the block."""
    calls = []

    def execute(*words, **options):
        if threading.current_thread().name == "coronet-cache-recovery":
            return EXECUTE(*words, **options)
        calls.append(words)
        is_due = len(calls) == number
        if is_due and not is_after:
            fault()
        try:
            return EXECUTE(*words, **options)
        finally:
            if is_due and is_after:
                fault()
    with mock.patch.object(SERVER.client, "execute_command", execute):
        yield calls
    for key in {words[1] for words in calls if words[0] == "LEASE.GET"}:
        wait_for(lambda key=key: is_free(key), f"{key} is still leased after {[words[0] for words in calls]}")
    # These two keys are on different nodes of the cluster.
    wait_for(lambda: not any([SERVER.recovery.is_suspended(key) for key in "ab"]), "the cache is not used again")


@contextlib.contextmanager
def loading(reader, name, **options):
    """Another request is in its loader, which returns "new" at the end of the block."""
    began, may_end = threading.Event(), threading.Event()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        result = pool.submit(read, reader, name, lambda: began.set() or may_end.wait() and "new", **options)
        try:
            wait_for(began.is_set, "the loader does not run")
            yield
        finally:
            may_end.set()
        result.result()


async def serve(route, name, stay):
    """The messages that Django's ASGI application sends to a visitor who leaves once `stay` has returned."""
    messages, sent = [{"type": "http.request"}], []

    async def receive():
        if messages:
            return messages.pop()
        await stay()
        return {"type": "http.disconnect"}

    async def send(message):
        sent.append(message)
    await APPLICATION({"type": "http", "method": "GET", "path": f"/{route}/{name}", "headers": [(b"host", b"testserver")]}, receive, send)
    return sent


def after_turns(count, action):
    asyncio.get_running_loop().call_soon(*((after_turns, count - 1, action) if count else (action,)))


class Interrupt(Exception):
    """What a signal handler raises, such as that of a job's time limit."""


ERRORS = [redis.ConnectionError, redis.TimeoutError, Interrupt]


class Leases(unittest.TestCase):
    def test_a_lease_ends_whichever_call_fails(self):
        errors = itertools.cycle([ERRORS] if TIER == "long" else [[error] for error in ERRORS])
        outcomes = {"value": (lambda: "new", True), "exception": (fail, True), "nothing to keep": (lambda: "new", False)}
        readers = {**READERS, "HEAD": page("late", method="head")}
        for kind, is_stale, outcome, is_after in itertools.product(readers, [False, True], outcomes, [False, True]):
            for number in itertools.count(1):
                for error in next(errors):
                    with self.subTest(kind=kind, is_stale=is_stale, outcome=outcome, is_after=is_after, number=number, error=error):
                        name, (load, keeps) = prepare(readers[kind] if is_stale else None), outcomes[outcome]
                        expected = [Interrupt] * (error is Interrupt) + [LookupError] * (load is fail)
                        results = ["" if kind == "HEAD" else "new"]
                        if is_stale and is_after and kind == "middleware and decorator":
                            # The decorator asks for the middleware's key, whose lost lease may not have been ended yet.
                            results.append("old")
                        with watching(mock.Mock(side_effect=error), number, is_after) as calls, contextlib.suppress(*expected):
                            self.assertIn(read(readers[kind], name, load, keeps=keeps), results)
                if len(calls) < number:
                    break

    def test_a_lease_ends_whenever_its_task_is_cancelled(self):
        async def run(reader, name, number, is_after):
            loop, has_ended = asyncio.get_running_loop(), threading.Event()

            def cancel():
                # An asynchronous view's page is read on the event loop, as with Django's decorator.
                if threading.current_thread() is threading.main_thread():
                    return task.cancel()
                # Again and again, as anyio's cancel scopes do.
                while not has_ended.wait(0.001):
                    loop.call_soon_threadsafe(task.cancel)
            with watching(cancel, number, is_after) as calls:
                task = asyncio.create_task(reader(name, lambda: "new"))
                await asyncio.wait([task])
                has_ended.set()
                await loop.shutdown_default_executor()
            self.assertEqual(task.cancelled(), len(calls) >= number)
            return task.cancelled()

        for kind, is_after in itertools.product(["aget_or_set", "async page", "async middleware"], [False, True]):
            for number in itertools.count(1):
                if not asyncio.run(run(READERS[kind], prepare(), number, is_after)):
                    break

    def test_a_lease_ends_if_the_visitor_leaves(self):
        async def visit(route, name, is_in_view):
            has_arrived, has_left = threading.Event(), threading.Event()

            def linger():
                has_arrived.set()
                has_left.wait()

            async def stay():
                await asyncio.to_thread(has_arrived.wait)
                # The visitor leaves now. Django learns that from this task, and cancels the request a few turns of the loop later.
                after_turns(10, has_left.set)
            PAGES[name] = (linger if is_in_view else str, {})
            AFTER_VIEW[name] = str if is_in_view else linger
            self.assertEqual(await serve(route, name, stay), [])

        for route, is_in_view in itertools.product(VIEWS.keys() - {"bare"}, [False, True]):
            with self.subTest(route=route, is_in_view=is_in_view), watching() as calls:
                asyncio.run(visit(route, prepare(), is_in_view))
                self.assertIn("LEASE.GET", [words[0] for words in calls])

    def test_a_lease_ends_if_the_response_is_never_rendered(self):
        for route, action, is_asgi in itertools.product(["late", "twice", "async-late"], [fail, HttpResponse], [False, True]):
            with self.subTest(route=route, action=action, is_asgi=is_asgi), watching():
                name, load = prepare(), mock.Mock()
                PAGES[name], AFTER_VIEW[name] = (load, {}), action
                if is_asgi:
                    asyncio.run(serve(route, name, asyncio.Event().wait))
                else:
                    Client(raise_request_exception=False).get(f"/{route}/{name}")
                load.assert_not_called()

    def test_a_value_that_is_built_from_a_stale_one_is_not_stored(self):
        for (kind, reader), inner, is_stale in itertools.product(READERS.items(), ["get_or_set", "fragment"], [False, True]):
            with self.subTest(kind=kind, inner=inner, is_stale=is_stale):
                name, part, middle = prepare(reader if is_stale else None), prepare(VALUES[inner]), prepare()

                def build(part=part, middle=middle, inner=inner):
                    return cache.get_or_set(middle, lambda: VALUES[inner](part, fail))
                with loading(VALUES[inner], part):
                    self.assertEqual(read(reader, name, build), "old")
                self.assertEqual([read(reader, name, build), read(reader, name, fail)], ["new", "new"])

    def test_a_reload_that_asks_for_its_own_key_does_not_get_the_stale_value(self):
        reader = VALUES["get_or_set"]
        name = prepare(reader)
        self.assertEqual([reader(name, lambda: reader(name, lambda: "new")), reader(name, fail)], ["new", "new"])

    def test_a_reload_with_nothing_to_keep_ends_the_stale_value_and_an_error_does_not(self):
        for kind, reader in READERS.items():
            with self.subTest(kind=kind):
                name = prepare(reader)
                self.assertRaises(LookupError, read, reader, name, fail)
                if kind not in VALUES:
                    with mock.patch.dict(UNCACHED, status=503):
                        read(reader, name, str, keeps=False)
                with loading(reader, name):
                    self.assertEqual(read(reader, name, fail), "old")
            for response in [{"status": 404}, {"status": 302}, {"headers": {"Cache-Control": "private"}}]:
                with self.subTest(kind=kind, response=response), mock.patch.dict(UNCACHED, response, clear=True):
                    name = prepare(reader)
                    read(reader, name, str, keeps=False)
                    with loading(reader, name, keeps=False):
                        self.assertEqual(read(reader, name, lambda: "own", keeps=False), "own")

    def test_nobody_waits_for_a_private_page_until_it_is_cached_again(self):
        for kind in READERS.keys() - VALUES.keys():
            with self.subTest(kind=kind), mock.patch.dict(UNCACHED, {"headers": {"Cache-Control": "private"}}, clear=True):
                reader, name = READERS[kind], prepare()
                with watching() as calls:
                    read(reader, name, str, keeps=False)
                marks = {words[1] for words in calls if words[0] == "SET"}
                self.assertGreater(min(map(SERVER.client.ttl, marks)), 300)
                with loading(reader, name, keeps=False):
                    self.assertEqual(read(reader, name, lambda: "own", keeps=False), "own")
                read(reader, name, str)
                self.assertFalse(any(map(SERVER.client.exists, marks)))

    def test_a_head_request_keeps_no_get_request_waiting(self):
        name, head = prepare(), page("plain", method="head")
        head(name, str)
        cache.invalidate_tags(name, soft=True)
        with loading(head, name):
            self.assertEqual(READERS["page"](name, lambda: "own"), "own")

    def test_the_list_of_headers_outlives_the_page(self):
        with watching() as calls:
            READERS["page"](prepare(), str)
        headers, response = (SERVER.client.ttl(words[1]) for words in calls if words[0] == "LEASE.SET")
        self.assertGreater(headers, response + 300)


if __name__ == "__main__":
    with RUNNER:
        unittest.main(argv=sys.argv[:1])
