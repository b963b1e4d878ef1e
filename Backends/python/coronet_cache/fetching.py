"""Reads a key through the cache, from a thread or from a coroutine."""

import asyncio
import contextvars
import inspect
import threading
import time
from collections.abc import Callable
from typing import Any

from .leases import Load, Running
from .server import Server
from .terms import Serializer, Terms


def fetch(server: Server, key: str, loader: Callable[[], Any], terms: Terms, serializer: Serializer) -> Any:
    load = Load(server, key)
    try:
        wait(load.poll if terms.stores else load.look)
        if load.payload is not None:
            return serializer.loads(load.payload)
        with Running([load]):
            value = loader()
        load.store(serializer.dumps(value), terms)
        return value
    finally:
        if load.token is not None:
            load.release()


async def afetch(server: Server, key: str, loader: Callable[[], Any], terms: Terms, serializer: Serializer) -> Any:
    """The loader and the serializer run in the caller's task. Only commands go to another thread."""
    load = Load(server, key, threading.get_ident())
    try:
        await await_turn(load.poll if terms.stores else load.look)
        if load.payload is not None:
            return serializer.loads(load.payload)
        with Running([load]):
            value = loader()
            if inspect.isawaitable(value):
                value = await value
        payload = serializer.dumps(value)
        await in_thread(lambda: load.store(payload, terms))
        if load.token is not None:
            await in_thread(load.release)
        return value
    except GeneratorExit:
        # The coroutine is being destroyed, and can await nothing.
        load.release()
        raise
    except BaseException:
        await in_thread(load.release)
        raise


def wait(poll: Callable[[], float | None]) -> None:
    while (pause := poll()) is not None:
        time.sleep(pause)


async def await_turn(poll: Callable[[], float | None]) -> None:
    while (pause := await in_thread(poll)) is not None:
        await asyncio.sleep(pause)


async def in_thread(step: Callable[[], Any]) -> Any:
    """The step runs to its end even if the caller is cancelled. It may send commands, but must call no code of the application."""
    return await asyncio.shield(asyncio.get_running_loop().run_in_executor(None, contextvars.copy_context().run, step))
