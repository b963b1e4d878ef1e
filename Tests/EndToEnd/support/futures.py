"""A thread pool keeps a job's exception in its future. These are the exceptions that a test never asked for."""

import contextlib
from concurrent.futures import Future, ThreadPoolExecutor
from unittest import mock


@contextlib.contextmanager
def raising_unread_errors():
    """Raises, after the block, the first exception of a job whose result nobody has read."""
    unread = {}
    submit, result, exception = ThreadPoolExecutor.submit, Future.result, Future.exception

    def submitted(*arguments, **options):
        future = submit(*arguments, **options)
        unread[future] = None
        return future

    def reading(method):
        def read(future, timeout=None):
            try:
                return method(future, timeout)
            finally:
                if future.done():
                    unread.pop(future, None)
        return read

    with (mock.patch.object(ThreadPoolExecutor, "submit", submitted), mock.patch.object(Future, "result", reading(result)),
          mock.patch.object(Future, "exception", reading(exception))):
        yield
    for future in list(unread):
        if future.done() and not future.cancelled() and (error := future.exception()):
            raise AssertionError(f"a job of a thread pool failed, and the test did not read its result: {error!r}") from error
