"""What keeps a running load from being stored, what ends a stale value, and what coroutines may do in a load.

    django_removals.py URL node|cluster quick|long
"""

import asyncio
import contextlib
import itertools
import sys
import unittest
from unittest import mock

import django_leases
from asgiref.sync import sync_to_async
from coronet_cache import Cache
from coronet_cache.django import CoronetCache, cache_page
from django.core import exceptions
from django.core.cache import cache
from django.http import Http404, HttpResponse
from django.http.multipartparser import MultiPartParserError
from django.test import Client
from django.urls import path
from django.utils.asyncio import async_unsafe
from django.utils.deprecation import MiddlewareMixin
from django_leases import OPTIONS, READERS, RUNNER, URL, VALUES, loading, page, prepare, read, watching
from rest_framework import exceptions as rest
from rest_framework.views import APIView


class Withdrawn(Exception):
    pass


class Handlers(MiddlewareMixin):
    def process_exception(self, request, exception):
        return HttpResponse(status=410) if isinstance(exception, Withdrawn) else None


class Rest(APIView):
    authentication_classes = permission_classes = ()

    def perform_authentication(self, request):
        pass

    def get(self, request, name):
        return django_leases.VIEWS["plain"](request, name)


django_leases.urlpatterns.append(path("rest/<name>", Rest.as_view()))
CLIENT_ERRORS = [
    Http404, exceptions.PermissionDenied, exceptions.BadRequest, exceptions.SuspiciousOperation, exceptions.DisallowedHost,
    MultiPartParserError]


def bump(key):
    with contextlib.suppress(ValueError):
        cache.incr_version(key)


async def abump(key):
    with contextlib.suppress(ValueError):
        await cache.aincr_version(key)


# Each takes the key and its tag.
REMOVALS = {
    "delete": lambda key, tag: cache.delete(key),
    "adelete": lambda key, tag: cache.adelete(key),
    "delete_many": lambda key, tag: cache.delete_many([key, "other"]),
    "adelete_many": lambda key, tag: cache.adelete_many([key, "other"]),
    "set": lambda key, tag: cache.set(key, "x", 0),
    "aset": lambda key, tag: cache.aset(key, "x", -1),
    "set with tags": lambda key, tag: cache.set(key, "x", 0, tags="other"),
    "set_many": lambda key, tag: cache.set_many({key: "x", "other": "x"}, 0),
    "touch": lambda key, tag: cache.touch(key, 0),
    "incr_version": lambda key, tag: bump(key),
    "aincr_version": lambda key, tag: abump(key),
    "clear": lambda key, tag: cache.clear(),
    "aclear": lambda key, tag: cache.aclear(),
    "invalidate_tags": lambda key, tag: cache.invalidate_tags(tag),
    "ainvalidate_tags": lambda key, tag: cache.ainvalidate_tags(tag),
    "Cache.delete": lambda key, tag: PLAIN.delete(cache.make_key(key)),
    "Cache.ainvalidate_tags": lambda key, tag: PLAIN.ainvalidate_tags(f":{tag}")}
PLAIN = Cache(URL, **OPTIONS)


def raising(error):
    def load():
        raise error
    return load


class Removals(unittest.TestCase):
    def test_every_removal_keeps_a_running_load_from_being_stored(self):
        for (way, remove), kind, is_stale in itertools.product(REMOVALS.items(), [*VALUES, "page"], [False, True]):
            with self.subTest(way=way, kind=kind, is_stale=is_stale):
                reader = READERS[kind]
                name = prepare(reader if is_stale else None)
                with watching() as calls, loading(reader, name):
                    key = [words[1] for words in calls if words[0] == "LEASE.GET"][-1]
                    read(remove, key.removeprefix(":1:"), name)
                self.assertEqual(read(reader, name, lambda: "newer"), "newer")

    def has_stale_value_after(self, reader, error):
        """Whether a reader gets the old value during the next reload, after one reload has raised `error`."""
        name = prepare(reader)
        with watching() as calls, contextlib.suppress(error):
            read(reader, name, raising(error))
        key = [words[1] for words in calls if words[0] == "LEASE.GET"][0]
        return bool(django_leases.SERVER.client.exists(key))

    def test_an_exception_that_is_a_client_error_ends_the_stale_value(self):
        for (kind, reader), error in itertools.product(READERS.items(), [*CLIENT_ERRORS, LookupError]):
            with self.subTest(kind=kind, error=error):
                self.assertEqual(self.has_stale_value_after(reader, error), error is LookupError)

    def test_so_does_one_that_middleware_or_rest_framework_turns_into_a_response(self):
        for route, client, error in itertools.product(
                ["plain", "late", "async", "async-late"], [Client, django_leases.AsyncClient], [Withdrawn, LookupError]):
            with self.subTest(route=route, client=client, error=error):
                reader = page(route, ["__main__.Handlers"], client=client)
                self.assertEqual(self.has_stale_value_after(reader, error), error is LookupError)
        for error, stays in [(rest.NotFound, False), (rest.PermissionDenied, False), (rest.APIException, True), (LookupError, True)]:
            with self.subTest(error=error):
                self.assertEqual(self.has_stale_value_after(page("rest"), error), stays)

    def test_a_value_whose_key_changes_during_its_load_is_not_stored(self):
        for method in ("get_or_set", "aget_or_set"):
            name, generation = prepare(), [1]
            backend = CoronetCache(URL, {"OPTIONS": OPTIONS, "KEY_FUNCTION": lambda key, *_, at=generation: f"{key}:{len(at)}"})
            with watching():
                self.assertEqual(read(getattr(backend, method), name, lambda at=generation: at.append(1) or "old"), "old")
            self.assertFalse(any(django_leases.SERVER.client.exists(f"{name}:{number}") for number in (1, 2)))

    def test_a_value_that_is_set_during_a_load_is_kept_and_returned(self):
        for kind in ("get_or_set", "aget_or_set"):
            name = prepare()
            self.assertEqual([read(VALUES[kind], name, lambda name=name: cache.set(name, "set") or "old"), cache.get(name)], ["set"] * 2)


class Coroutines(unittest.TestCase):
    def test_a_loader_and_lazy_tags_may_use_the_orm(self):
        query, name = async_unsafe(lambda text: text), prepare()
        self.assertEqual(read(lambda: cache.aget_or_set(name, lambda: query("row"), tags=map(query, [name]))), "row")
        self.assertEqual(cache.get(name), "row")
        cache.invalidate_tags(name)
        self.assertIsNone(cache.get(name))

    def test_a_synchronous_call_does_not_wait_on_a_thread_that_the_loader_needs(self):
        async def run(name, hold, ask):
            began, may_end = asyncio.Event(), asyncio.Event()

            async def load():
                began.set()
                await may_end.wait()
                return "first"
            holder = asyncio.create_task(hold(name, load))
            await began.wait()
            second = ask(name)
            second = await second if asyncio.iscoroutine(second) else second
            may_end.set()
            return await holder, second

        for hold, ask in [
            (cache.aget_or_set, lambda name: cache.get_or_set(name, "second")),
            (cache.aget_or_set, lambda name: sync_to_async(cache.get_or_set)(name, "second")),
            (lambda name, load: PLAIN.aget_or_set(name, load, ttl=600), lambda name: PLAIN.get_or_set(name, lambda: "second", ttl=600)),
        ]:
            self.assertEqual(RUNNER.run(run(prepare(), hold, ask)), ("first", "second"))

    def test_requests_on_one_event_loop_share_the_load_of_a_page(self):
        async def run(reader, name):
            busy = asyncio.Event()
            loop, loads, execute = asyncio.get_running_loop(), [], django_leases.EXECUTE

            def watch(*words, **options):
                reply = execute(*words, **options)
                if words[0] == "LEASE.GET" and reply[0] == b"busy":
                    loop.call_soon_threadsafe(busy.set)
                return reply

            async def view(request, name):
                loads.append(None)
                await busy.wait()
                return HttpResponse("row")
            django_leases.urlpatterns.append(path(f"{name}/<name>", reader[0](view)))
            with mock.patch.object(django_leases.SERVER.client, "execute_command", watch):
                bodies = await asyncio.gather(*(page(name, reader[1], client=django_leases.AsyncClient)(name, str) for _ in range(3)))
            return bodies, len(loads)

        for reader in [(cache_page(600), ()), (lambda view: view, django_leases.SITE_CACHE)]:
            self.assertEqual(RUNNER.run(run(reader, prepare())), (["row"] * 3, 1))


with RUNNER:
    unittest.main(argv=sys.argv[:1])
