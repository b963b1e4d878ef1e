"""`{% cache timeout name [vary_on ...] [tags=...] [stale=...] [using=...] %}`: Django's tag with leases."""

from typing import Any

from django.template import Library, NodeList
from django.template.base import Token
from django.templatetags.cache import CacheNode, do_cache

from ..django.steps import call_with, current
from ..django.value import Value
from ..formats import identifies
from ..recovery import logger

register = Library()


class _Unidentified(Exception):
    """The fragment varies on a value whose text does not identify it."""


class _Expression:
    """Stands in for an argument of Django's tag, and evaluates it outside the fragment's steps, since it may use the cache too."""

    def __init__(self, expression: Any) -> None:
        self.expression, self.var = expression, expression.var

    def resolve(self, context: Any) -> Any:
        return call_with(None, self._resolve, current.get(), context)

    def _resolve(self, steps: Value, context: Any) -> Any:
        return self.expression.resolve(context)


class _Timeout(_Expression):
    def _resolve(self, steps: Value, context: Any) -> Any:
        steps.timeout = self.expression.resolve(context)
        return steps.timeout


class _VaryOn(_Expression):
    def _resolve(self, steps: Value, context: Any) -> str:
        value = self.expression.resolve(context)
        if not identifies(value, text := str(value)):
            raise _Unidentified
        return text


class _Content(NodeList):
    def render(self, context: Any) -> Any:
        if (steps := current.get()) is not None:
            steps.is_loaded = True
        return call_with(None, super().render, context)


class _Fragment(CacheNode):
    def __init__(self, node: Any, options: dict[str, Any]) -> None:
        super().__init__(
            _Content(node.nodelist), _Timeout(node.expire_time_var), node.fragment_name, list(map(_VaryOn, node.vary_on)),
            node.cache_name and _Expression(node.cache_name))
        self.stale, self.tags = options.get("stale"), options.get("tags")

    def render(self, context: Any) -> Any:
        stale, tags = self.stale and self.stale.resolve(context), self.tags.resolve(context) if self.tags else ()
        try:
            with Value(None, None, stale, tags) as steps:
                return call_with(steps, super().render, context)
        except _Unidentified:
            # Django's tag accepts such a value, so the page must still work.
            logger.error(
                "the fragment %s is not cached: it varies on a value whose text is a memory address or abbreviated", self.fragment_name)
        return self.nodelist.render(context)


def _compile(parser: Any, token: Any) -> _Fragment:
    """Takes out the arguments that Django's tag lacks, and lets that parse the rest."""
    words, options = token.split_contents(), {}
    while len(words) > 3 and words[-1].startswith(("tags=", "stale=", "using=")):
        name, _, value = words.pop().partition("=")
        options[name] = value
    if "using" in options:
        words.append("using=" + options.pop("using"))
    node = do_cache(parser, Token(token.token_type, " ".join(words), token.position, token.lineno))
    return _Fragment(node, {name: parser.compile_filter(value) for name, value in options.items()})


register.tag("cache", _compile)
