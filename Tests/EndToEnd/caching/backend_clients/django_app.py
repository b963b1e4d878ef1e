"""A Django site on the installed coronet-cache.

    django_app.py URL node|cluster checks
    django_app.py URL node|cluster herd DATABASE_URL KEY REQUESTS
"""

import asyncio
import concurrent.futures
import sys
import threading
import time
import unittest
import urllib.request
import uuid

import django
import redis
from coronet_cache import Cache
from coronet_cache.django import CoronetCache, cache_page, tag_page
from django.conf import settings
from django.core.cache import cache
from django.core.cache.backends.redis import RedisCache
from django.db import transaction
from django.http import HttpResponse
from django.template import engines
from django.template.response import SimpleTemplateResponse
from django.test import AsyncClient, Client, override_settings
from django.urls import path

URL, KIND, MODE, *ARGUMENTS = sys.argv[1:]
# A caller that waits for a lease in vain makes the test time out.
OPTIONS = {"cluster": KIND == "cluster", "lease": 600, "wait": 1800, "socket_connect_timeout": 60, "socket_timeout": 60}
DOWN = "redis://127.0.0.1:" + (ARGUMENTS[0] if MODE == "checks" else "")
SITE_CACHE = ["coronet_cache.django.UpdateCacheMiddleware", "coronet_cache.django.FetchFromCacheMiddleware"]
settings.configure(
    ALLOWED_HOSTS=["testserver"], ROOT_URLCONF=__name__, INSTALLED_APPS=["coronet_cache"], SECRET_KEY="test",
    CACHES={"default": {"BACKEND": "coronet_cache.django.CoronetCache", "LOCATION": URL, "KEY_PREFIX": "shop", "OPTIONS": OPTIONS}},
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
    TEMPLATES=[{"BACKEND": "django.template.backends.django.DjangoTemplates"}])
django.setup()
VIEWS = {}


def view(request, name):
    tag_page(request, [name])
    return VIEWS[name](request)


async def async_view(request, name):
    return await asyncio.to_thread(VIEWS[name], request)


urlpatterns = [
    path("decorator/<name>", cache_page(600, stale=600)(view)), path("site/<name>", view),
    path("async/<name>", cache_page(600, tags=["{name}"])(async_view))]


def together(task, count=10):
    with concurrent.futures.ThreadPoolExecutor(count) as pool:
        return list(pool.map(lambda _: task(), range(count)))


def fail():
    raise LookupError


class Checks(unittest.TestCase):
    def setUp(self):
        self.key, self.queries = uuid.uuid4().hex, []

    def query(self):
        self.queries.append(None)
        count = len(self.queries)
        time.sleep(0.05)
        return f"row{count}"

    def test_values_and_expiries(self):
        for index, value in enumerate([None, 0, "", b"\xff" * 100_000, {"a": [1]}]):
            self.assertEqual(cache.get_or_set(f"{self.key}{index}", value, None), value)
            self.assertEqual(cache.get_or_set(f"{self.key}{index}", fail), value)
        self.assertEqual(cache.incr(self.key + "1"), 1)
        self.assertEqual([cache.get_or_set(self.key, self.query, 0) for _ in range(2)], ["row1", "row2"])

    def test_many_keys_and_versions(self):
        data = {f"{self.key}{index}": index for index in range(20)}
        cache.set_many(data)
        self.assertEqual(cache.get_many([*data, self.key]), data)
        cache.delete_many(data)
        self.assertEqual(cache.get_many(data), {})
        cache.set(self.key, "row", tags=[self.key])
        self.assertEqual(cache.get(self.key, version=cache.incr_version(self.key)), "row")
        cache.invalidate_tags(self.key)
        self.assertEqual([cache.get(self.key, version=version) for version in (1, 2)], [None, None])

    @unittest.skipIf(KIND == "cluster", "Django's backend has no cluster client")
    def test_the_stock_backend_reads_the_same_values(self):
        cache.get_or_set(self.key, [1])
        self.assertEqual(RedisCache(URL, {"KEY_PREFIX": "shop"}).get(self.key), [1])

    def test_a_load_that_is_invalidated_is_returned_and_not_stored(self):
        for invalidate in (cache.delete, cache.invalidate_tags):
            self.assertEqual(cache.get_or_set(self.key, lambda act=invalidate: act(self.key) or "old", tags=[self.key]), "old")
            self.assertFalse(cache.has_key(self.key))

    def test_a_failed_or_nested_load_keeps_nobody_waiting(self):
        self.assertRaises(LookupError, cache.get_or_set, self.key, fail)
        self.assertEqual(cache.get_or_set(self.key, lambda: cache.get_or_set(self.key, "inner") + "+outer"), "inner+outer")

    def test_loaders_that_need_each_others_keys_do_not_stall(self):
        for count in (2, 3):
            all_hold = threading.Barrier(count, timeout=60)

            def fetch(index, count=count, all_hold=all_hold):
                def load():
                    all_hold.wait()
                    return cache.get_or_set(f"{self.key}{count}:{(index + 1) % count}", "row")
                return cache.get_or_set(f"{self.key}{count}:{index}", load)
            with concurrent.futures.ThreadPoolExecutor(count) as pool:
                self.assertEqual(list(pool.map(fetch, range(count))), ["row"] * count)

    def test_loaders_of_different_keys_share_the_loads_that_they_need(self):
        def shared():
            return cache.get_or_set(self.key, lambda: cache.get_or_set(self.key + "inner", self.query))
        self.assertEqual(together(lambda: cache.get_or_set(uuid.uuid4().hex, shared)), ["row1"] * 10)

    def test_a_page_and_a_loader_that_need_each_other_do_not_stall(self):
        for url in self.routes():
            renders, loads = threading.Event(), threading.Event()

            def page(request, renders=renders, loads=loads):
                renders.set()
                loads.wait()
                return HttpResponse(cache.get_or_set(self.key, b"row"))
            VIEWS[self.key] = page
            with concurrent.futures.ThreadPoolExecutor(1) as pool:
                visit = pool.submit(Client().get, url)
                renders.wait()
                self.assertEqual(cache.get_or_set(self.key, lambda url=url, loads=loads: loads.set() or Client().get(url).content), b"row")
                self.assertEqual(visit.result().content, b"row")

    def test_tags_come_alone_or_in_collections_and_anything_else_is_refused(self):
        plain, name = Cache(URL, prefix=self.key, **OPTIONS), uuid.uuid4()
        for fetch, invalidate in [
            (lambda value, tags: cache.get_or_set(self.key, value, tags=tags), cache.invalidate_tags),
            (lambda value, tags: plain.get_or_set("k", lambda: value, ttl=600, tags=tags), plain.invalidate_tags),
        ]:
            for index, (given, taken) in enumerate([
                ("abc", ["abc"]), (["abc"], "abc"), ({"abc"}, ("x", ["abc"])), (iter(["abc"]), iter(["abc"])), (0, "0"), (str(name), name)
            ]):
                self.assertEqual(fetch(index, given), index)
                invalidate(taken)
            self.assertEqual(fetch("last", None), "last")
            for bad in ([None], b"abc", {"a": 1}, True, 1.5, object(), "", ["a", ""], "x" * 1025):
                self.assertRaises((TypeError, ValueError), invalidate, bad)
                self.assertRaises((TypeError, ValueError), fetch, "row", bad)
                self.assertRaises((TypeError, ValueError), cache.set, self.key, "row", tags=bad)
                self.assertRaises((TypeError, ValueError), cache_page, 60, tags=bad)
                self.assertRaises((TypeError, ValueError), plain.cached, "k", ttl=60, tags=bad)
            self.assertRaises(TypeError, invalidate, None)

    def test_a_failed_invalidation_raises_outside_a_transaction(self):
        down = CoronetCache(DOWN, {"OPTIONS": OPTIONS})
        self.assertRaises((redis.RedisError, redis.exceptions.RedisClusterException), down.invalidate_tags, self.key)

    def test_a_stale_value_is_served_during_its_reload(self):
        cache.get_or_set(self.key, "old", 1, stale=600)
        while (value := cache.get_or_set(self.key, lambda: together(lambda: cache.get_or_set(self.key, fail), 2))) == "old":
            time.sleep(0.05)
        self.assertEqual(value, ["old", "old"])

    def test_tags_are_invalidated_at_commit_and_not_at_rollback(self):
        cache.get_or_set(self.key, "old", tags=[self.key])
        with self.assertRaises(LookupError), transaction.atomic():
            cache.invalidate_tags(self.key)
            fail()
        with transaction.atomic():
            cache.invalidate_tags(self.key)
            self.assertEqual(cache.get(self.key), "old")
        self.assertIsNone(cache.get(self.key))

    def test_the_loader_runs_when_the_cache_is_down(self):
        down = CoronetCache(DOWN, {"OPTIONS": OPTIONS})
        with self.assertLogs("coronet_cache"):
            self.assertEqual([down.get_or_set("k", self.query), asyncio.run(down.aget_or_set("k", self.query))], ["row1", "row2"])

    def test_tasks_share_a_load_and_a_cancelled_one_passes_it_on(self):
        async def run():
            began = asyncio.Event()

            async def hang():
                began.set()
                await asyncio.Event().wait()
            first = asyncio.create_task(cache.aget_or_set(self.key, hang))
            await began.wait()
            others = asyncio.gather(*(cache.aget_or_set(self.key, self.query) for _ in range(50)))
            first.cancel()
            return await others
        self.assertEqual(asyncio.run(run()), ["row1"] * 50)

    def test_the_decorator(self):
        plain = Cache(URL, prefix=self.key, **OPTIONS)

        @plain.cached("user:{id}", ttl=600, tags=["user:{id}"])
        def user(id=7):
            return self.query()

        @plain.cached("user:{id}", ttl=600)
        async def async_user(id):
            return self.query()
        self.assertEqual([*together(user), asyncio.run(async_user(id=7))], ["row1"] * 11)
        plain.invalidate_tags("user:7")
        self.assertEqual([asyncio.run(async_user(7)), user(7), user(8)], ["row2", "row2", "row3"])

    def test_fragments(self):
        template = engines["django"].from_string("{% load coronet_cache %}{% cache 600 part key tags=key %}{{ query }}{% endcache %}")
        for expected in ("row1", "row2"):
            self.assertEqual(together(lambda: template.render({"key": self.key, "query": self.query})), [expected] * 10)
            cache.invalidate_tags(self.key)

    def routes(self):
        for route, middleware in [("decorator", []), ("async", []), ("site", SITE_CACHE), ("decorator", SITE_CACHE)]:
            self.setUp()
            with override_settings(MIDDLEWARE=middleware):
                yield f"/{route}/{self.key}"

    def test_pages(self):
        for url in self.routes():
            VIEWS[self.key] = lambda request: SimpleTemplateResponse(engines["django"].from_string("{{ query }}"), {"query": self.query})
            for expected in (b"row1", b"row2"):
                self.assertEqual(together(lambda url=url: Client().get(url).content), [expected] * 10, url)
                self.assertEqual(asyncio.run(AsyncClient().get(url)).content, expected)
                cache.invalidate_tags(self.key)

    def test_pages_vary(self):
        for url in self.routes():
            VIEWS[self.key] = lambda request: HttpResponse(self.query(), headers={"Vary": "X-Team"})
            self.assertEqual([Client().get(url, headers={"X-Team": team}).content for team in "abab"], [b"row1", b"row2"] * 2, url)

    def test_a_page_that_is_invalidated_while_it_renders_is_not_stored(self):
        for url in self.routes():
            VIEWS[self.key] = lambda request: cache.invalidate_tags(self.key) or HttpResponse(self.query())
            self.assertEqual([Client().get(url).content for _ in range(2)], [b"row1", b"row2"], url)

    def test_visitors_of_an_uncached_page_do_not_take_turns(self):
        for url in self.routes():
            # It opens only for two views at once, so the test fails if they run one after another.
            pair = threading.Barrier(2, timeout=60)
            overlapped = threading.Event()

            def missing(request, pair=pair, overlapped=overlapped):
                if self.query() != "row1" and not overlapped.is_set():
                    pair.wait()
                    overlapped.set()
                return HttpResponse(status=404)
            VIEWS[self.key] = missing
            self.assertEqual(together(lambda url=url: Client().get(url).status_code, 3), [404] * 3)


if MODE == "checks":
    unittest.main(argv=sys.argv[:1])
database, key, requests = ARGUMENTS
print(*together(lambda: cache.get_or_set(key, lambda: urllib.request.urlopen(database).read().decode()), int(requests)))
