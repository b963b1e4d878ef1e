"""`{% cache timeout name [vary_on ...] [tags=...] [stale=...] [using=...] %}`: Django's tag with leases."""

from collections.abc import Callable
from typing import Any

from django.template import Context, Library, NodeList
from django.template.base import Token
from django.templatetags.cache import CacheNode, do_cache

from ..django.steps import call_with, current
from ..django.value import Value
from ..formats import identifies
from ..recovery import logger

register = Library()


class _Unidentified(Exception):
    """The fragment varies on a value whose text does not identify it."""


class _Argument:
    """Stands in for an argument of Django's tag, and evaluates it outside the fragment's steps, since it may use the cache too."""

    def __init__(self, expression: Any, accept: Callable[[Any, Any], Any] | None) -> None:
        self.expression, self.var, self.accept = expression, expression.var, accept

    def resolve(self, context: Any) -> Any:
        previous = current.set(None)
        try:
            value = self.expression.resolve(context)
            return value if self.accept is None else self.accept(previous.old_value, value)
        finally:
            current.reset(previous)


def _is_literal(expression: Any) -> bool:
    return not expression.filters and getattr(expression.var, "lookups", None) is None


def _argument(expression: Any, accept: Callable[[Any, Any], Any] | None = None) -> Any:
    """A literal runs no code of the application, so it needs no stand-in, which saves time on each hit."""
    return expression if expression is None or _is_literal(expression) else _Argument(expression, accept)


def _note_timeout(steps: Value, timeout: Any) -> Any:
    steps.timeout = timeout
    return timeout


def _identifying_text(_: Value, value: Any) -> str:
    if not identifies(value, text := str(value)):
        raise _Unidentified
    return text


class _Content(NodeList):
    def render(self, context: Any) -> Any:
        steps = current.get()
        return steps.load(super().render, context) if isinstance(steps, Value) else super().render(context)


class _Fragment(CacheNode):
    def __init__(self, node: Any, options: dict[str, Any]) -> None:
        super().__init__(
            _Content(node.nodelist), _argument(node.expire_time_var, _note_timeout), node.fragment_name,
            [_argument(expression, _identifying_text) for expression in node.vary_on], _argument(node.cache_name))
        self.timeout = node.expire_time_var.resolve(Context()) if _is_literal(node.expire_time_var) else None
        self.stale, self.tags = options.get("stale"), options.get("tags")

    def render(self, context: Any) -> Any:
        stale, tags = self.stale and self.stale.resolve(context), self.tags.resolve(context) if self.tags else ()
        try:
            with Value(None, self.timeout, stale, tags) as steps:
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
