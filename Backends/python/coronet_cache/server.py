"""The connection to a node, a proxy or a cluster."""

import copy
import os
import socket
import threading
import time
from collections.abc import Callable, Sequence
from typing import Any

import redis

from . import cluster as clusters
from .link import Client, Link
from .recovery import CACHE_ERRORS, Command, Recovery, is_stall, logger
from .renewal import Lease, Renewer

INVALIDATION_ATTEMPTS = 3
INVALIDATION_PAUSE_SECONDS = 0.1
# As `max_connections`. A connection is taken for one command, so the number of threads bounds such a pool.
UNLIMITED = 2**31


class Server:
    """Shared between threads; connects on first use. Of several URLs, a cluster uses any that answers, and otherwise the first counts."""

    def __init__(self, url: str | Sequence[str], *, cluster: bool = False, lease: float = 30, wait: float = 10, **options: Any) -> None:
        self.urls = [url] if isinstance(url, str) else list(url)
        if not self.urls:
            raise ValueError("the cache needs at least one URL")
        if not 0 < lease <= 3600 or wait < 0:
            raise ValueError("lease must be above 0 and at most 3600 seconds, and wait must not be negative")
        self.is_cluster, self.wait, self._lease = cluster, wait, lease
        self._options = options
        self._links: dict[object, Link] = {}
        self._origin: Server | None = None

    def with_own_pool(self) -> "Server":
        """A copy with connections of its own, which close when it is collected. Both still know when the other has met a stall."""
        server = copy.copy(self)
        server._links, server._origin = {}, self
        return server

    @property
    def _link(self) -> Link:
        """A server is often made at import. The process may then fork, or gevent may replace its locks and sockets.

        A lock from before either can block for ever, so the first use afterwards makes a new link.
        """
        runtime = (os.getpid(), threading.Lock, socket.socket)
        return self._links.get(runtime) or self._links.setdefault(runtime, self._new_link())

    def _new_link(self) -> Link:
        if self._origin is not None:
            return self._origin._link.with_own_client()
        return Link(self._connect, lambda pending: self.invalidate(pending[0], soft=pending[1]), self.is_cluster, self._lease, self.wait)

    @property
    def client(self) -> Any:
        return self._link.client

    @property
    def recovery(self) -> Recovery:
        return self._link.recovery

    @property
    def renewer(self) -> Renewer:
        return self._link.renewer

    def _connect(self) -> Any:
        if self.is_cluster:
            return clusters.connect(self.urls, self._options)
        options = dict(self._options)
        pool_class = options.pop("pool_class", redis.ConnectionPool)
        return Client(connection_pool=pool_class.from_url(self.urls[0], **options))

    def attempt(self, *words: Any, if_lost: Callable[[str], Command] | None = None, may_be_refused: bool = False) -> Any:
        """The reply to a command on one key that the application can do without. A failure is logged, and gives None.

        If the server may have run the command although no reply came, the command `if_lost(key)` is sent in the background.
        With `may_be_refused`, an error reply is returned and not logged.
        """
        link = self._link
        if link.recovery.is_suspended(words[1]):
            return None
        began = time.monotonic()
        try:
            return link.send(words)
        except CACHE_ERRORS as error:
            if may_be_refused and isinstance(error, redis.ResponseError):
                return error
            logger.warning("%s failed: %s", words[0], error)
            if is_stall(error, began):
                self.recovery.suspend(words[1])
            if if_lost and link.has_client and _may_have_run(error):
                self.recovery.deliver(if_lost(words[1]))
            return None
        except BaseException:
            # A signal handler or a green thread's time-out has interrupted the call.
            if if_lost:
                self.recovery.deliver(if_lost(words[1]))
            raise

    def insist(self, *words: Any) -> None:
        """Sends a command that is safe to repeat: now, or in the background once the server answers."""
        is_done = False
        try:
            is_done = self.attempt(*words) is not None
        finally:
            if not is_done:
                self.recovery.deliver(words)

    def keep(self, lease: Lease, granted_millis: bytes) -> bool:
        """Has the lease renewed until `renewer.drop`. False if the server turns out not to renew it, and a longer one is to be had."""
        renewer = self.renewer
        renewer.hold(lease)
        if renewer.is_accepted or (reply := self.attempt("LEASE.EXTEND", *lease, renewer.short_millis, may_be_refused=True)) is None:
            return True
        renewer.note_reply(reply)
        return not isinstance(reply, Exception) or granted_millis == renewer.long_millis

    def invalidate_eventually(self, tags: tuple[str, ...], *, soft: bool) -> None:
        """Repeats a failed invalidation in the background. Raises only if too many are being repeated."""
        try:
            self.invalidate(tags, soft=soft)
        except CACHE_ERRORS:
            if not self._link.invalidations.repeat((tags, soft)):
                raise
            logger.exception("the tags %s were not invalidated, which is repeated until it succeeds", list(tags))

    def invalidate(self, tags: tuple[str, ...], *, soft: bool) -> None:
        """Raises if some shard may still serve the keys."""
        if not tags:
            return
        # A last word SOFT is the option, unless it is the only word.
        if not soft and len(tags) > 1 and tags[-1].upper() == "SOFT":
            self.invalidate(tags[-1:], soft=False)
            return self.invalidate(tags[:-1], soft=False)
        asked: set[str] = set()
        for attempt in range(1, INVALIDATION_ATTEMPTS + 1):
            try:
                target = {"target_nodes": clusters.next_primary(self.client, asked)} if self.is_cluster else {}
                self.client.execute_command("TAG.INVALIDATE", *tags, *(["SOFT"] if soft else []), **target)
                return
            except CACHE_ERRORS as error:
                is_final = isinstance(error, redis.ResponseError) and not str(error).startswith("PARTIAL")
                if is_final or attempt == INVALIDATION_ATTEMPTS:
                    raise
            time.sleep(INVALIDATION_PAUSE_SECONDS * attempt)


def _may_have_run(error: Exception) -> bool:
    if isinstance(error, redis.ResponseError):
        # Any other error reply is a refusal, except that the proxy also gives up on commands that it has forwarded.
        return "may or may not have run" in str(error) or "the proxy gave up" in str(error)
    # Only its message tells a failure to connect, or a pool without a free connection, from a connection that broke.
    return not any(text in str(error) for text in (" connecting to ", "Too many connections", "No connection available"))
