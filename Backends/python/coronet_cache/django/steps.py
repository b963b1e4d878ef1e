"""Puts leases around Django's own caching code.

Django's code runs unchanged, so it calls the key function, the serializer and the loader when and where it always does. While it
runs, `current` holds a `Steps`, and the backend hands that object its `get`, `add` and `set`. Code of the application runs with
`current` empty, so that its own use of the cache is ordinary.
"""

import asyncio
import contextlib
import contextvars
import sys
import time
from collections.abc import Awaitable, Callable
from typing import Any, Self

from django.core.exceptions import BadRequest, PermissionDenied, SuspiciousOperation
from django.http import Http404
from django.http.multipartparser import MultiPartParserError

from ..fetching import in_thread
from ..leases import Load

current: contextvars.ContextVar["Steps | None"] = contextvars.ContextVar("coronet_steps", default=None)


def call_with(steps: "Steps | None", function: Callable[..., Any], *arguments: Any) -> Any:
    previous = current.set(steps)
    try:
        return function(*arguments)
    finally:
        current.reset(previous)


async def await_with(steps: "Steps", function: Callable[..., Awaitable[Any]], *arguments: Any) -> Any:
    previous = current.get()
    current.set(steps)
    try:
        return await function(*arguments)
    finally:
        # The garbage collector may close a coroutine in another context.
        if current.get() is steps:
            current.set(previous)


class _Busy(BaseException):
    """Carries a coroutine out of Django's synchronous code in order to wait. It is no failure, so `except Exception` lets it pass."""

    def __init__(self, pause: float) -> None:
        self.pause = pause


async def in_turn(attempt: Callable[[], Awaitable[Any]]) -> Any:
    """Repeats an attempt for as long as its read finds that another caller loads the key."""
    while True:
        try:
            return await attempt()
        except _Busy as busy:
            pause = busy.pause
        await asyncio.sleep(pause)


def status_of(error: BaseException) -> int | None:
    """The status with which Django or REST framework answers the exception; 400 stands for all of Django's client errors."""
    if isinstance(error, Http404 | PermissionDenied | BadRequest | SuspiciousOperation | MultiPartParserError):
        return 400
    rest = sys.modules.get("rest_framework.exceptions")
    return int(error.status_code) if rest is not None and isinstance(error, rest.APIException) else None


class Steps:
    """The reads, the load and the writes of one value or page. As a context manager it surrounds them, and ends their leases."""

    # For how long nobody waits for a key whose load had nothing to keep.
    uncached_millis = 0
    # The reads are over, and what Django writes now is the result.
    is_loaded = False
    # The load goes on after this `with` block, in another one.
    continues = False
    _is_released = False

    def __init__(self, backend: Any = None, loop_thread: int | None = None) -> None:
        """Without a `backend`, the first one that is read counts. Reads with a `loop_thread` must be made through `in_turn`."""
        self.backend, self.loop_thread = backend, loop_thread
        self.loads: list[Load] = []

    def get(self, key: str, default: Any) -> Any:
        raise NotImplementedError

    def set(self, key: str, payload: Any, timeout: int | None) -> bool:
        raise NotImplementedError

    @property
    def has_lease(self) -> bool:
        for load in self.loads:
            if load.token is not None:
                return True
        return False

    def _load(self, key: str) -> Load:
        for load in self.loads:
            if load.key == key:
                return load
        self.loads.append(load := Load(self.backend._cache.server, key, self.loop_thread))
        # A cancelled request releases while another thread may still read or write for it.
        if self._is_released:
            load.release()
        return load

    def _wait(self, load: Load) -> bytes | None:
        """The stored value, or None if this caller is to load it."""
        while load.token is None and (pause := load.poll()) is not None:
            self._sleep(pause)
        return load.payload

    def _sleep(self, seconds: float) -> None:
        if self.loop_thread is not None:
            raise _Busy(seconds)
        time.sleep(seconds)

    def _decode(self, payload: bytes | None, default: Any) -> Any:
        return default if payload is None else self.backend._cache.serializer.loads(payload)

    def discard(self) -> None:
        for load in self.loads:
            load.discard(self.uncached_millis)

    def _fail(self, error: BaseException) -> None:
        """A client error is the load's answer, so it ends a stale value. Any other exception leaves that in place."""
        if (status := status_of(error)) is not None and status < 500:
            self.discard()

    def release(self) -> None:
        self._is_released = True
        if len(self.loads) == 1:
            return self.loads[0].release()
        # The stack reaches every load even if one is interrupted.
        with contextlib.ExitStack() as stack:
            for load in self.loads:
                stack.callback(load.release)

    def _end(self, error: BaseException | None) -> None:
        try:
            if error is not None:
                self._fail(error)
        finally:
            self.release()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        if error is not None or (not self.continues and self.has_lease):
            self._end(error)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        # A coroutine that is being destroyed can await nothing.
        if kind is GeneratorExit or not self.has_lease or (error is None and self.continues):
            return self.__exit__(kind, error, traceback)
        await in_thread(lambda: self._end(error))
