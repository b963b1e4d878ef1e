"""Keeps leases alive while their loaders run, so that a lease can be short and ends soon after its process does."""

import atexit
import os
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

import redis

from . import cluster as clusters
from .recovery import CACHE_ERRORS, logger
from .terms import millis

# A lease lasts this part of `wait`, so a caller that waits for a dead loader gets the lease in time.
PART_OF_WAIT = 1 / 3
SECONDS_MIN = 1
RENEWALS_PER_LEASE = 5
# A loader that takes longer than this and than `lease` counts as hung, and another caller gets its key.
LOAD_SECONDS_MAX = 600
# How long a process with gevent waits at its exit for a renewal that is under way.
EXIT_SECONDS_MAX = 5

# A key and a token.
Lease = tuple[str, int]


class Renewer:
    """Shared between the threads of one process. One thread renews all leases, and ends when there are none.

    That thread has a client of its own, because the application may have every connection of its pool. No caller waits for it.
    """

    def __init__(self, connect: Callable[[], Any], is_cluster: bool, lease_seconds: float, wait_seconds: float) -> None:
        self._connect, self._is_cluster = connect, is_cluster
        seconds = min(lease_seconds, max(wait_seconds * PART_OF_WAIT, SECONDS_MIN))
        self._pause_seconds, self._load_seconds_max = seconds / RENEWALS_PER_LEASE, max(lease_seconds, LOAD_SECONDS_MAX)
        # Encoded once, since every hit sends one of them.
        self.short_millis, self.long_millis = b"%d" % millis(seconds), b"%d" % millis(lease_seconds)
        # Whether the server has accepted the last LEASE.EXTEND, or None before the first.
        self.is_accepted: bool | None = None
        # When each lease was granted.
        self._leases: dict[Lease, float] = {}
        self._client: Any = None
        # The thread that renews, as its only value. Unlike a lock, this works between greenlets and native threads.
        self._runner: dict[None, object] = {}

    @property
    def lease_millis(self) -> bytes:
        """What to ask of LEASE.GET. A lease that the server does not renew must cover a whole load."""
        return self.long_millis if self.is_accepted is False else self.short_millis

    def hold(self, lease: Lease) -> None:
        self._leases[lease] = time.monotonic()
        if not self._runner:
            try:
                _start_native_thread(self._run, stop=self._leases.clear)
            except RuntimeError as error:
                logger.warning("leases are not renewed, so a slow load is not stored: %s", error)

    def drop(self, lease: Lease) -> None:
        self._leases.pop(lease, None)

    def note_reply(self, reply: object) -> None:
        """Takes the server's reply to LEASE.EXTEND, or the error with which it has refused the command."""
        is_refused = isinstance(reply, Exception)
        if is_refused and self.is_accepted is not False:
            logger.warning("the cache does not renew leases, so a load must end within the option `lease`: %s", reply)
        self.is_accepted = not is_refused

    def _run(self) -> None:
        """Of threads that were started together, one runs. It looks again after its end, since `hold` may have relied on it."""
        own = object()
        while self._runner.setdefault(None, own) is own:
            try:
                # The first pause comes even without a lease, so that quick loads do not start a thread each.
                time.sleep(self._pause_seconds)
                while self._leases:
                    self._renew()
                    time.sleep(self._pause_seconds)
                self._disconnect()
            finally:
                self._client = None
                self._runner.clear()
            if not self._leases:
                return

    def _renew(self) -> None:
        now, due = time.monotonic(), []
        for lease, granted_at in self._leases.copy().items():
            if now - granted_at > self._load_seconds_max:
                logger.warning("the loader of %r has run for %d seconds, and loses its lease", lease[0], now - granted_at)
                self.drop(lease)
            elif now - granted_at >= self._pause_seconds:
                due.append(lease)
        if not due:
            return
        try:
            replies = self._extend(due)
        except CACHE_ERRORS as error:
            logger.warning("LEASE.EXTEND failed: %s", error)
            return self._disconnect()
        for lease, reply in zip(due, replies, strict=True):
            self.note_reply(reply)
            if reply == 0:
                self.drop(lease)

    def _extend(self, leases: list[Lease]) -> Any:
        self._client = self._client or self._connect()
        pipeline = self._client.pipeline(transaction=False)
        for key, token in leases:
            target = {"target_nodes": clusters.node_of(self._client, key)} if self._is_cluster else {}
            pipeline.execute_command("LEASE.EXTEND", key, token, self.short_millis, **target)
        return pipeline.execute(raise_on_error=False)

    def _disconnect(self) -> None:
        client, self._client = self._client, None
        if isinstance(client, redis.Redis):
            client.connection_pool.disconnect()
        elif client is not None:
            client.disconnect_connection_pools()


def _start_native_thread(run: Callable[[], None], stop: Callable[[], None]) -> None:
    """With gevent's patches a thread is a greenlet, which would stand still while a loader computes or blocks in a driver."""
    monkey = sys.modules.get("gevent.monkey")
    if monkey is None or not monkey.is_module_patched("threading"):
        return threading.Thread(target=run, name="coronet-cache-renewal", daemon=True).start()

    def run_in_pool() -> None:
        try:
            run()
        finally:
            _pool_tasks.pop(run_in_pool, None)

    _pool_tasks[run_in_pool] = (os.getpid(), stop)
    sys.modules["gevent"].get_hub().threadpool.spawn(run_in_pool)


# What runs in gevent's pool of threads: its process, and how it is told to end.
_pool_tasks: dict[object, tuple[int, Callable[[], None]]] = {}


@atexit.register
def _end_pool_tasks() -> None:
    """A thread of that pool crashes the process if it wakes while Python shuts down."""
    deadline = time.monotonic() + EXIT_SECONDS_MAX
    while stops := [stop for process, stop in _pool_tasks.copy().values() if process == os.getpid()]:
        for stop in stops:
            stop()
        if time.monotonic() > deadline:
            return
        time.sleep(0.02)
