"""`{% cache timeout name [vary_on ...] [tags=...] [stale=...] [using=...] %}`: Django's tag with leases."""

from typing import Any

from django.core.cache import caches
from django.core.cache.utils import make_template_fragment_key
from django.template import Library, Node, TemplateSyntaxError

from ..django import CoronetCache
from ..formats import identifies
from ..recovery import logger

register = Library()


class _Fragment(Node):
    def __init__(self, nodelist: Any, timeout: Any, name: str, vary_on: list[Any], options: dict[str, Any]) -> None:
        self.nodelist, self.timeout, self.name, self.vary_on, self.options = nodelist, timeout, name, vary_on, options

    def render(self, context: Any) -> Any:
        options = {name: value.resolve(context) for name, value in self.options.items()}
        timeout = self.timeout.resolve(context)
        try:
            timeout = None if timeout is None else int(timeout)
        except (TypeError, ValueError):
            raise TemplateSyntaxError(f"the timeout of a cache tag must be an integer or None, not {timeout!r}") from None
        aliases = caches.settings
        alias = options.pop("using", "template_fragments" if "template_fragments" in aliases else "default")
        if alias not in aliases:
            raise TemplateSyntaxError(f"the cache tag names an unknown cache: {alias!r}")
        cache, values = caches[alias], [value.resolve(context) for value in self.vary_on]
        texts = list(map(str, values))
        if not all(map(identifies, values, texts)):
            # Django's tag accepts such a value, so the page must still work.
            logger.error("the fragment %s is not cached: it varies on a value whose text is a memory address or abbreviated", self.name)
            return self.nodelist.render(context)
        key = make_template_fragment_key(self.name, texts)
        return cache.get_or_set(key, lambda: self.nodelist.render(context), timeout, **(options if isinstance(cache, CoronetCache) else {}))


def _compile(parser: Any, token: Any) -> _Fragment:
    nodelist = parser.parse(("endcache",))
    parser.delete_first_token()
    words, options = token.split_contents()[1:], {}
    while len(words) > 2 and words[-1].startswith(("tags=", "stale=", "using=")):
        name, _, value = words.pop().partition("=")
        options[name] = parser.compile_filter(value)
    if len(words) < 2:
        raise TemplateSyntaxError("the cache tag needs a timeout and a fragment name")
    return _Fragment(nodelist, parser.compile_filter(words[0]), words[1], [parser.compile_filter(word) for word in words[2:]], options)


register.tag("cache", _compile)
