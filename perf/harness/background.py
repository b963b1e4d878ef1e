"""Work that goes on beside a measurement."""

import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any


@contextmanager
def beside(work: Callable[..., Any], *arguments: object) -> Iterator[Future[Any]]:
    """Runs `work(*arguments, done)` in a thread. When the body ends, sets the event `done`, waits for the work and raises its failure."""
    done = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        future = pool.submit(work, *arguments, done)
        try:
            yield future
        finally:
            done.set()
    future.result()
