"""Serves the same visits with Django's Redis backend and with coronet-cache, in one of the ways in which people run Django.

It compares the responses, the keys written, the calls of the application's code with their threads, and the database connections
left open. With `fork`, the site is imported and used before a fork, and gevent patches only the child, as `gunicorn --preload` does.

    django_hosts.py URL wsgi|threads|asgi|gevent direct|fork FOLDER
"""

# ruff: noqa: E402
import sys

URL, HOST, START_UP, FOLDER = sys.argv[1:]
if (HOST, START_UP) == ("gevent", "direct"):
    import gevent.monkey
    gevent.monkey.patch_all()

import asyncio
import contextvars
import faulthandler
import os
import threading
import types
import unittest

import coronet_cache.django
import django.middleware.cache
import django.views.decorators.cache
import redis
from asgiref.local import Local
from django.conf import settings
from django.core.cache import caches
from django.core.cache.backends.redis import RedisCache, RedisSerializer
from django.core.handlers.asgi import ASGIHandler
from django.core.handlers.wsgi import WSGIHandler
from django.db import connection, connections
from django.db.backends.signals import connection_created
from django.http import HttpResponse
from django.template import engines
from django.template.response import SimpleTemplateResponse
from django.test import RequestFactory, override_settings
from django.urls import path
from django.utils.deprecation import MiddlewareMixin

VISITOR = contextvars.ContextVar("visitor")
OPENED = []
connection_created.connect(lambda connection, **_: OPENED.append(connection), weak=False)


def hook(name):
    """Notes where the application's code runs, and queries the database if it may. Gives the tenant that it finds there."""
    visitor = VISITOR.get()
    try:
        asyncio.get_running_loop()
        place = "event loop"
    except RuntimeError:
        place = "request" if threading.get_ident() == visitor.thread else "other thread"
        with connection.cursor() as cursor:
            cursor.execute("SELECT 1")
    visitor.calls.append((name, place))
    return f"{getattr(connection, 'tenant', 'public')}/{visitor.name}"


def make_key(key, prefix, version):
    return f"{hook('key function')}:{version}:{key}"


class Serializer(RedisSerializer):
    """It has state, so it is not to be shared between requests that Django's backend keeps apart."""

    def __init__(self):
        super().__init__()
        self.owner = hook("new serializer")

    def dumps(self, value):
        hook("dumps for " + self.owner)
        return super().dumps(value)

    def loads(self, payload):
        hook("loads for " + self.owner)
        return super().loads(payload)


class Lazy:
    """Like a query set, it queries when it is pickled."""

    def __repr__(self):
        return "lazy"

    def __reduce__(self):
        return str, ("pickled for " + hook("pickling"),)


def load():
    return ["loaded for " + hook("loader"), Lazy()]


class Overrides:
    """A site's subclass of the backend, which Django's other methods and its page cache go through."""

    def get(self, key, default=None, version=None):
        return super().get(hook("get") + key, default, version)

    def add(self, key, value, timeout=600, version=None):
        return super().add(hook("add") + key, value, timeout, version)

    def set(self, key, value, timeout=600, version=None):
        return super().set(hook("set") + key, value, timeout, version)

    def delete(self, key, version=None):
        return super().delete(hook("delete") + key, version)


class SkipsPrivate:
    """A site's subclass of either cache middleware."""

    def _should_update_cache(self, request, response):
        hook("_should_update_cache")
        return "private" not in request.path and super()._should_update_cache(request, response)


class Tenants(MiddlewareMixin):
    def process_request(self, request):
        visitor = VISITOR.get()
        visitor.thread, connection.tenant = threading.get_ident(), visitor.name


def side(name, backend, middleware, cache_page, library):
    class Fetch(middleware.FetchFromCacheMiddleware):
        def process_request(self, request):
            hook("process_request")
            return super().process_request(request)
    classes = {
        "Plain": backend, "Subclass": type("Subclass", (Overrides, backend), {}), "Fetch": Fetch,
        "Update": type("Update", (SkipsPrivate, middleware.UpdateCacheMiddleware), {})}
    globals().update({name + role: each for role, each in classes.items()})
    return types.SimpleNamespace(name=name, cache_page=cache_page, library=library)


SIDES = [
    side("stock", RedisCache, django.middleware.cache, django.views.decorators.cache.cache_page, "cache"),
    side("ours", coronet_cache.django.CoronetCache, coronet_cache.django, coronet_cache.django.cache_page, "coronet_cache")]
OPTIONS = {"serializer": Serializer, "socket_connect_timeout": 60, "socket_timeout": 60}
settings.configure(
    ALLOWED_HOSTS=["testserver"], ROOT_URLCONF=__name__, INSTALLED_APPS=["coronet_cache"], SECRET_KEY="test",
    DEBUG_PROPAGATE_EXCEPTIONS=True, DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": FOLDER + "/database"}},
    TEMPLATES=[{"BACKEND": "django.template.backends.django.DjangoTemplates"}],
    CACHES={
        "default": {"BACKEND": "django.core.cache.backends.dummy.DummyCache"},
        **{each.name + kind: {"BACKEND": f"__main__.{each.name}{kind}", "LOCATION": URL, "KEY_FUNCTION": make_key, "OPTIONS": OPTIONS}
           for each in SIDES for kind in ("Plain", "Subclass")}})
django.setup()
TEMPLATE = engines["django"].from_string("{{ load.0 }}")
urlpatterns = []

# The calls of a view, each with its arguments.
CALLS = [
    ("get_or_set", "a", load, 600), ("get_or_set", "constant", (1, 2), None), ("get_or_set", "unkept", load, 0), ("add", "b", Lazy()),
    ("set", "c", Lazy()), ("get", "c"), ("set_many", {"d": Lazy(), "e": 1}), ("get_many", ["d", "e", "x"]), ("set", "f", 1),
    ("incr_version", "f"), ("decr_version", "f", 1, 2), ("touch", "d"), ("has_key", "d"), ("delete", "c"), ("delete_many", ["d"])]


def views(each, alias):
    def calls(request):
        return HttpResponse(repr([getattr(caches[alias], name)(*arguments) for name, *arguments in CALLS]))

    async def async_calls(request):
        results = [await getattr(caches[alias], "a" + name)(*arguments) for name, *arguments in CALLS]
        return HttpResponse(repr(results))

    fragments = engines["django"].from_string(
        f"{{% load {each.library} %}}{{% cache timeout outer vary using=alias %}}{{{{ load.0 }}}}"
        "{% cache 600 inner using=alias %}{{ load.0 }}{% endcache %}{% endcache %}")

    def fragment(request):
        # The arguments of the tag use the same cache.
        return HttpResponse(fragments.render({
            "load": load, "alias": lambda: hook("using") and alias, "timeout": lambda: caches[alias].get("timeout", 600),
            "vary": lambda: caches[alias].get_or_set("vary", hook("vary"), 600)}))

    def page(request):
        response = HttpResponse(load()[0])
        response.rows = Lazy()
        return response

    def template(request):
        response = SimpleTemplateResponse(TEMPLATE, {"load": load})
        response.rows = Lazy()
        return response

    def asynchronous(view):
        async def call(request):
            return view(request)
        return call

    cached = each.cache_page(600, cache=alias)

    def overtaken(request):
        """Another request ends between this one's view and its rendering."""
        response = cached(template)(request)
        sent = []
        other = threading.Thread(target=lambda: sent.append(django.core.signals.request_finished.send(None)))
        other.start()
        other.join()
        assert sent, "a receiver of request_finished has failed"
        return response

    synchronous = {
        "calls": calls, "fragment": fragment, "page": cached(page), "template": cached(template), "overtaken": overtaken,
        "site-page": page, "site-template": template, "site-private": page}
    # Django itself cannot run an event loop beside other greenlets.
    return synchronous if HOST == "gevent" else {
        **synchronous, "async-calls": async_calls, "async-fragment": asynchronous(fragment), "async-page": cached(asynchronous(page)),
        "async-template": cached(asynchronous(template)), "site-async": asynchronous(page)}


def wsgi_visits(application, visitor, url):
    VISITOR.set(visitor)
    for _ in range(2):
        response = application(RequestFactory().get(url).environ, lambda *_: None)
        visitor.bodies.append(response.content)
        response.close()


async def asgi_visits(application, visitor, url):
    async def receive():
        return messages.pop() if messages else await asyncio.Event().wait()

    async def send(message):
        if "body" in message:
            visitor.bodies.append(message["body"])
    VISITOR.set(visitor)
    for _ in range(2):
        messages = [{"type": "http.request"}]
        scope = {"type": "http", "method": "GET", "path": url, "headers": [(b"host", b"testserver")]}
        await asyncio.create_task(application(scope, receive, send))


def serve(visitors, url):
    if HOST == "asgi":
        async def gather(application):
            await asyncio.gather(*(asgi_visits(application, visitor, url) for visitor in visitors))
        return contextvars.Context().run(asyncio.run, gather(ASGIHandler()))
    application = WSGIHandler()
    if HOST == "wsgi":
        def in_turn():
            for visitor in visitors:
                wsgi_visits(application, visitor, url)
        return contextvars.Context().run(in_turn)
    # Under gevent these threads are greenlets. One that fails leaves its visitor without a body.
    threads = [threading.Thread(target=wsgi_visits, args=(application, visitor, url)) for visitor in visitors]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


def observe(each, kind, route):
    alias, server = each.name + kind, redis.Redis.from_url(URL)
    urlpatterns[:] = [path(route, views(each, alias)[route])]
    django.urls.clear_url_caches()
    layers = [each.name + "Update", "Tenants", each.name + "Fetch"] if route.startswith("site") else ["Tenants"]
    visitors = [types.SimpleNamespace(name=name, thread=None, calls=[], bodies=[]) for name in ("Ada", "Bob")]
    server.flushdb()
    OPENED.clear()
    with override_settings(MIDDLEWARE=["__main__." + layer for layer in layers], CACHE_MIDDLEWARE_ALIAS=alias):
        serve(visitors, "/" + route)
    return {
        "bodies": [visitor.bodies for visitor in visitors], "calls": [visitor.calls for visitor in visitors],
        "keys": sorted(key for key in server.keys() if not key.endswith(b":coronet-uncached")),
        "open connections": sum(opened.connection is not None for opened in OPENED)}


class Hosts(unittest.TestCase):
    maxDiff = None

    def test_both_backends_do_the_same(self):
        for kind in ("Plain", "Subclass"):
            for route in views(SIDES[0], "stock" + kind):
                stock, ours = (observe(each, kind, route) for each in SIDES)
                if route == "async-template":
                    # Django reads on the event loop and writes on the request's thread, so under other keys, and never gets a hit.
                    # Those keys had no lease, so no response is stored.
                    stock["keys"] = [key for key in stock["keys"] if b".cache_page." not in key]
                for aspect in stock:
                    with self.subTest(kind=kind, route=route, aspect=aspect):
                        self.assertEqual(ours[aspect], stock[aspect])
                with self.subTest(kind=kind, route=route):
                    self.assertEqual([[b"/Ada" in body, b"/Bob" in body] for bodies in ours["bodies"] for body in bodies],
                                     [[True, False]] * 2 + [[False, True]] * 2)
                    self.assertEqual(bool(ours["keys"]), route != "site-private")


if START_UP == "fork":
    coronet_cache.django.CoronetCache(URL, {"OPTIONS": {**OPTIONS, "serializer": None}}).get_or_set("warm", 1)
    if child := os.fork():
        sys.exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
    if HOST == "gevent":
        import gevent.monkey
        gevent.monkey.patch_all()
        # Django's own store of database connections is from before the patching, and would give all greenlets the same one.
        connections._connections = Local(thread_critical=True)
faulthandler.dump_traceback_later(140, exit=True)
unittest.main(argv=sys.argv[:1])
