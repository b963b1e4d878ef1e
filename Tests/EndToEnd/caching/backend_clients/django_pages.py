"""Gives the same visits to Django's page cache and to coronet-cache's, and compares what the visitors get.

    django_pages.py URL node|cluster STEP        checks every STEP-th site of the table
"""

import asyncio
import collections
import functools
import itertools
import logging
import sys
import unittest
import uuid

import coronet_cache.django
import django
from asgiref.sync import iscoroutinefunction
from django.conf import settings

URL, KIND, STEP = sys.argv[1:]
# A caller that waits for a lease in vain makes the test time out.
OPTIONS = {"cluster": KIND == "cluster", "lease": 600, "wait": 1800, "socket_connect_timeout": 60, "socket_timeout": 60}
settings.configure(
    ALLOWED_HOSTS=["testserver"], ROOT_URLCONF=__name__, SECRET_KEY="test",
    CACHES={
        "default": {"BACKEND": "coronet_cache.django.CoronetCache", "LOCATION": URL, "OPTIONS": OPTIONS},
        "stock": {"BACKEND": "django.core.cache.backends.locmem.LocMemCache"}},
    TEMPLATES=[{"BACKEND": "django.template.backends.django.DjangoTemplates"}],
    REST_FRAMEWORK={"DEFAULT_AUTHENTICATION_CLASSES": [], "UNAUTHENTICATED_USER": None})
django.setup()
logging.getLogger("django").setLevel(logging.CRITICAL)

from django.http import HttpResponse, StreamingHttpResponse  # noqa: E402
from django.middleware.cache import CacheMiddleware  # noqa: E402
from django.middleware.csrf import get_token  # noqa: E402
from django.template import engines  # noqa: E402
from django.template.response import TemplateResponse  # noqa: E402
from django.test import AsyncClient, Client, RequestFactory, override_settings  # noqa: E402
from django.urls import clear_url_caches, path  # noqa: E402
from django.utils.cache import patch_vary_headers  # noqa: E402
from django.views.decorators.cache import cache_control, cache_page, never_cache  # noqa: E402
from django.views.decorators.csrf import csrf_protect  # noqa: E402
from django.views.decorators.vary import vary_on_cookie, vary_on_headers  # noqa: E402
from rest_framework.decorators import api_view  # noqa: E402
from rest_framework.response import Response  # noqa: E402

TEMPLATE = engines["django"].from_string("{{ text }}")
Seen = collections.namedtuple("Seen", "status content cookies vary control is_hit")
urlpatterns = []


def text(request):
    """Names the visit that the page was made for."""
    get_token(request)
    return "visit " + request.headers["X-Visit"]


def template(request):
    return TemplateResponse(request, TEMPLATE, {"text": lambda: text(request)})


def rest(request):
    return Response(text(request))


def changing(change):
    """A decorator that calls `change(request, response)`."""
    def decorate(view):
        def call(request):
            response = view(request)
            return change(request, response) or response

        async def acall(request):
            response = await view(request)
            return change(request, response) or response
        return functools.wraps(view)(acall if iscoroutinefunction(view) else call)
    return decorate


def set_cookie(request, response):
    response.set_cookie("visit", request.headers["X-Visit"])


def vary_after_rendering(request, response):
    if hasattr(response, "render"):
        response.add_post_render_callback(lambda rendered: patch_vary_headers(rendered, ["Cookie"]))


RESPONSES = {
    "plain": lambda request: HttpResponse(text(request)),
    "template": template,
    "rendered template": lambda request: template(request).render(),
    "stream": lambda request: StreamingHttpResponse([text(request)]),
    "missing": lambda request: TemplateResponse(request, TEMPLATE, {"text": text(request)}, status=404),
    "REST inside": rest,
    "REST outside": rest,
}
HEADERS = {
    "nothing": lambda view: view,
    "csrf_protect": csrf_protect,
    "Vary: Cookie": vary_on_cookie,
    "Vary: X-Team": vary_on_headers("X-Team"),
    "Vary: Accept-Language": vary_on_headers("Accept-Language"),
    "Vary: *": vary_on_headers("*"),
    "late Vary": changing(vary_after_rendering),
    "private": cache_control(private=True),
    "public": cache_control(public=True),
    "no-store": cache_control(no_store=True),
    "no-cache": cache_control(no_cache=True),
    "max-age=0": cache_control(max_age=0),
    "never_cache": never_cache,
    "cookie": changing(set_cookie),
    "cookie and Vary": lambda view: vary_on_cookie(changing(set_cookie)(view)),
}
CACHING = ["decorator", "decorator without a time", "two decorators", "middleware", "both"]
ADA, BOB = {"Cookie": "name=ada", "X-Team": "a"}, {"Cookie": "name=bob", "X-Team": "b"}
VISITS = [
    ("HEAD", ADA), ("HEAD", BOB), ("GET", ADA), ("GET", BOB), ("GET", ADA), ("HEAD", BOB), ("POST", ADA),
    ("GET", {**ADA, "Accept": "application/json; indent=2"}), ("GET", {"Authorization": "ada"}), ("GET", {"Authorization": "bob"})]


def make_view(response, headers, order, caching, is_async, decorator):
    """With "REST inside", the cache is inside REST framework's view, as it is on a method of a class."""
    view = RESPONSES[response]
    if response == "REST outside":
        view = api_view(["GET", "HEAD", "POST"])(view)
    if is_async and not response.startswith("REST"):
        async def view(request, inner=view):
            return inner(request)
    layers = {
        "decorator without a time": [decorator(None)], "two decorators": [decorator(600), decorator(600, key_prefix="outer")],
        "middleware": []}.get(caching, [decorator(600)])
    for layer in [HEADERS[headers], *layers] if order == "inside" else [*layers, HEADERS[headers]]:
        view = layer(view)
    return api_view(["GET", "HEAD", "POST"])(view) if response == "REST inside" else view


def publish(view):
    name = uuid.uuid4().hex
    urlpatterns[:] = [path(name, view)]
    clear_url_caches()
    return "/" + name


def visit(runner, url, number, method, headers):
    """What a visitor can tell about a response. It goes through ASGI if there is a `runner`."""
    headers = {**headers, "X-Visit": str(number)}
    if runner:
        response = runner.run(AsyncClient().generic(method, url, headers=headers))
    else:
        response = Client().generic(method, url, headers=headers)
    cookies = {name: name == "csrftoken" or cookie.value for name, cookie in response.cookies.items()}
    return Seen(response.status_code, response.getvalue(), cookies, response.get("Vary"), response.get("Cache-Control"), "Age" in response)


class Pages(unittest.TestCase):
    maxDiff = None

    def visits(self, site, runner, module, decorator, alias):
        names = ["UpdateCacheMiddleware", "FetchFromCacheMiddleware"] if site[3] in ("middleware", "both") else []
        url = publish(make_view(*site, functools.partial(decorator, cache=alias)))
        with override_settings(MIDDLEWARE=[f"{module}.{name}" for name in names], CACHE_MIDDLEWARE_ALIAS=alias):
            return [visit(runner if site[4] else None, url, number, *each) for number, each in enumerate(VISITS)]

    def test_visitors_get_what_djangos_page_cache_gives_them(self):
        sites = list(itertools.product(RESPONSES, HEADERS, ["inside", "outside"], CACHING, [False, True]))
        hits = 0
        with asyncio.Runner() as runner:
            for site in sites[::int(STEP)]:
                with self.subTest(site=site):
                    ours = self.visits(site, runner, "coronet_cache.django", coronet_cache.django.cache_page, "default")
                    stock = self.visits(site, runner, "django.middleware.cache", cache_page, "stock")
                    # The middleware holds the lease, so the decorator stores no page that the middleware declines. Django's does.
                    compared = [number for number, each in enumerate(ours) if each.is_hit or site[3] != "both"]
                    self.assertEqual([ours[number] for number in compared], [stock[number] for number in compared])
                    hits += sum(each.is_hit for each in ours)
        self.assertGreater(hits, len(sites) // int(STEP))

    def test_a_page_whose_key_was_chosen_before_its_rendering_is_served_only_if_the_key_is_right(self):
        for name, headers in HEADERS.items():
            with self.subTest(headers=name):
                url = publish(headers(coronet_cache.django.cache_page(600)(template)))
                request = RequestFactory().get(url, headers={**ADA, "X-Visit": "old"})
                early = CacheMiddleware(template, page_timeout=600)
                early.process_request(request)
                headers(lambda request, early=early: early.process_response(request, template(request)))(request).render()
                # The first two add their header after the page has been stored, so Django shares it too.
                is_shared = name in ("csrf_protect", "late Vary", "nothing", "Vary: Accept-Language", "public", "max-age=0", "cookie")
                self.assertEqual(visit(None, url, "new", "GET", BOB).content, b"visit old" if is_shared else b"visit new")


unittest.main(argv=sys.argv[:1])
