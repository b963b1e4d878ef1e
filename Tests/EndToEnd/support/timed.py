"""Finds the tests that assert a wall-clock or CPU figure, so that none is missing from `Tests/run timed`."""

from types import CodeType, FunctionType


def _names(code):
    yield from code.co_names
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _names(constant)


def reads_timed(function, callers=()):
    """Whether the function reads `settings.TIMED`, itself or through other functions that its file names."""
    names = set(_names(function.__code__))
    called = (function.__globals__.get(name) for name in names)
    helpers = [each for each in called if isinstance(each, FunctionType) and each is not function and each not in callers]
    return {"settings", "TIMED"} <= names or any(reads_timed(helper, (*callers, function)) for helper in helpers)
