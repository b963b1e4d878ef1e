"""The keys and tags that coronet-cache makes from arguments.

    python_keys.py URL node|cluster
"""

import dataclasses
import datetime
import decimal
import enum
import itertools
import pathlib
import sys
import unittest
import uuid

import django
import numpy
from coronet_cache import Cache
from coronet_cache.django import cache_page
from coronet_cache.formats import Format
from django.conf import settings
from django.template import engines
from django.test import RequestFactory

URL, KIND = sys.argv[1:]
OPTIONS = {"cluster": KIND == "cluster", "socket_connect_timeout": 60, "socket_timeout": 60}
settings.configure(
    INSTALLED_APPS=["coronet_cache"], TEMPLATES=[{"BACKEND": "django.template.backends.django.DjangoTemplates"}],
    CACHES={"default": {"BACKEND": "coronet_cache.django.CoronetCache", "LOCATION": URL, "OPTIONS": OPTIONS}})
django.setup()


class User:
    id = 7

    def method(self):
        return self.id


class Named(User):
    def __str__(self):
        return "Ada, and so on..."


class Numbered:
    def __repr__(self):
        return f"Numbered({id(self)})"


@dataclasses.dataclass
class Box:
    content: object


ANONYMOUS = [
    User(), Numbered(), [User()], [Named()], {"by": (User(),)}, Box(User()), User().method, len.__call__, lambda: 1, iter([]),
    numpy.arange(2000)]
NOON = datetime.datetime(2026, 1, 2, 12)
PLAIN = [
    ("all", 1, 2), ("url:{a}", "http://a:80/?b=%3A", 0), ("{a}:{b}", 7, "http://a:80"), ("{a}-{b}", -1, -2), ("{a}:{b}", NOON, 7),
    ("{a:%H:%M}:{b}", NOON, 7), ("{a}-{b}", uuid.uuid4(), "x"), ("{a:04}{b:02}", 2026, 1), ("{{{a}}}:{b}", "x", None),
    ("{a.id}:{b[0]}", User(), ["x"]), ("{a}:{b}", Named(), Box("<x at 0x1f>")), ("{a!r}/{b}", "x", ("wait...", 1.5)), ("{a:>{b}}", "x", 3),
    ("{a}:{b}", decimal.Decimal("1.5"), pathlib.Path("/a")), ("{a}:{b}", enum.Enum("Colour", "RED").RED, "<x at 0x1f>")]


class Keys(unittest.TestCase):
    def setUp(self):
        self.cache = Cache(URL, prefix=uuid.uuid4().hex, **OPTIONS)

    def test_an_argument_that_its_text_does_not_identify_is_refused(self):
        for value, field in itertools.product(ANONYMOUS, ["{a}", "{a!r}", "{a!s:.9}"]):
            with self.subTest(value=value, field=field):
                for decorator in (self.cache.cached(field, ttl=60), self.cache.cached("key", ttl=60, tags=field)):
                    self.assertRaisesRegex(TypeError, "name an attribute", decorator(lambda a: a), value)
                view = cache_page(60, tags=field)(lambda request, a: a)
                self.assertRaisesRegex(TypeError, "name an attribute", view, RequestFactory().get("/"), a=value)

    def test_a_fragment_that_varies_on_such_a_value_is_not_cached(self):
        template = engines["django"].from_string("{% load coronet_cache %}{% cache 60 part user %}{{ name }}{% endcache %}")
        user = User()
        with self.assertLogs("coronet_cache", "ERROR"):
            self.assertEqual([template.render({"user": user, "name": name}) for name in ("Ada", "Bob")], ["Ada", "Bob"])

    def test_different_arguments_give_different_keys(self):
        words = ["".join(letters) for length in range(4) for letters in itertools.product("a:", repeat=length)]
        words += [":coronet-fields:2,0,0", "a:coronet-uncached"]
        numbers = [-12, -1, 0, 1, 2, 11, 12, 112]
        for template, values in itertools.product(
                ["{a}:{b}:{c}", "{a}::{b}a{c}:", "{a}{b}{c}", "{a}-{b}1{c}", "{a!r}{b!r}:{c}"], [words, numbers]):
            form = Format(template)
            keys = {form.key({"a": a, "b": b, "c": c}) for a, b, c in itertools.product(values, repeat=3)}
            self.assertEqual(len(keys), len(values) ** 3, template)
            self.assertFalse([key for key in keys if key.endswith(":coronet-uncached")])

    def test_arguments_with_the_separator_get_their_own_results_and_keep_their_plain_tag(self):
        calls = []

        @self.cache.cached("file:{owner}:{name}", ttl=600, tags="{owner}:{name}")
        def file(owner, name):
            calls.append(None)
            return owner, name
        pairs = [("ada", "tax:2026"), ("ada:tax", "2026")] * 2
        for count in (2, 4):
            self.assertEqual(([file(*pair) for pair in pairs], len(calls)), (pairs, count))
            self.cache.invalidate_tags("ada:tax:2026")

    def test_an_unambiguous_key_is_the_formatted_text(self):
        for template, a, b in PLAIN:
            with self.subTest(template=template, a=a, b=b):
                self.cache.cached(template, ttl=600)(lambda a, b: "row")(a, b)
                self.assertTrue(self.cache.delete(template.format(a=a, b=b)))


unittest.main(argv=sys.argv[:1])
