"""Repeats the invalidations that have failed where no caller can be told."""

import threading
import time
from collections.abc import Callable

from .recovery import CACHE_ERRORS, PAUSE_SECONDS_MAX, PAUSE_SECONDS_MIN, logger

# Beyond it, the caller gets the error.
PENDING_MAX = 10_000
# For how long a process that is about to exit keeps trying.
EXIT_SECONDS = 10
_THREAD_NAME = "coronet-cache-invalidations"

# The tags, and whether their values are only to be marked stale.
Invalidation = tuple[tuple[str, ...], bool]


class Invalidations:
    """Shared between the threads of one process. A thread sends the pending invalidations in turn, and ends when there are none.

    That thread is no daemon, so Python waits for it at exit. It does so in a child of `multiprocessing` too, which skips `atexit`.
    """

    def __init__(self, send: Callable[[Invalidation], None]) -> None:
        self._send = send
        # How often each was added. One that is added again while it is being sent must be sent again.
        self._pending: dict[Invalidation, int] = {}
        self._thread: threading.Thread | None = None
        self._lock = threading.Lock()

    def repeat(self, invalidation: Invalidation) -> bool:
        """False if too many are pending."""
        with self._lock:
            if len(self._pending) >= PENDING_MAX and invalidation not in self._pending:
                return False
            self._pending[invalidation] = self._pending.get(invalidation, 0) + 1
            if self._thread is None or not self._thread.is_alive():
                self._thread = threading.Thread(target=self._run, name=_THREAD_NAME, daemon=False)
                self._thread.start()
        return True

    def _run(self) -> None:
        pause, needed_at = PAUSE_SECONDS_MIN, time.monotonic()
        while (oldest := self._oldest()) is not None:
            if self._deliver(*oldest):
                pause = PAUSE_SECONDS_MIN
                continue
            if not _is_exiting():
                needed_at = time.monotonic()
            elif time.monotonic() - needed_at >= EXIT_SECONDS:
                self._give_up()
            time.sleep(pause)
            pause = min(2 * pause, PAUSE_SECONDS_MAX)

    def _oldest(self) -> tuple[Invalidation, int] | None:
        with self._lock:
            if not self._pending:
                self._thread = None
            return next(iter(self._pending.items()), None)

    def _deliver(self, invalidation: Invalidation, count: int) -> bool:
        is_done = True
        try:
            self._send(invalidation)
        except CACHE_ERRORS as error:
            logger.warning("the tags %s are still not invalidated: %s", list(invalidation[0]), error)
            is_done = False
        with self._lock:
            # It goes to the end, so one that the server always refuses does not block the others.
            if (latest := self._pending.pop(invalidation)) != count or not is_done:
                self._pending[invalidation] = latest
        return is_done

    def _give_up(self) -> None:
        with self._lock:
            pending, self._pending = self._pending, {}
        logger.error("the process exits, and the tags %s were not invalidated", sorted({tag for tags, _ in pending for tag in tags}))


def _is_exiting() -> bool:
    """Whether only threads like this one keep the process running."""
    # From Python 3.13 on, gevent shows the main thread as alive while Python waits for the others.
    ended = threading.main_thread() if getattr(threading, "_SHUTTING_DOWN", False) else None
    others = [thread for thread in threading.enumerate() if thread is not ended and thread.name != _THREAD_NAME]
    return not any(thread.is_alive() and not thread.daemon for thread in others)
