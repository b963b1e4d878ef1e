"""The sockets, locks and threads through which one process reaches the cache."""

import contextvars
import copy
import threading
from collections.abc import Callable
from typing import Any

import redis

from . import cluster as clusters
from . import plain_redis
from .invalidations import Invalidation, Invalidations
from .recovery import Command, Recovery
from .renewal import Renewer

# How many replies this thread or task has lost.
lost_replies = contextvars.ContextVar("coronet_lost_replies", default=0)


class Client(redis.Redis):
    """With `retry` and similar options, redis-py repeats a command without telling its caller. `lost_replies` shows it."""

    def parse_response(self, connection: Any, command_name: Any, **options: Any) -> Any:
        try:
            return super().parse_response(connection, command_name, **options)  # type: ignore[no-untyped-call]
        except (redis.ConnectionError, redis.TimeoutError):
            lost_replies.set(lost_replies.get() + 1)
            raise


class Link:
    """Shared between the threads of one process; connects on first use."""

    def __init__(
        self, connect: Callable[[], Any], invalidate: Callable[[Invalidation], None], is_cluster: bool, lease_seconds: float,
        wait_seconds: float,
    ) -> None:
        self._connect, self._is_cluster = connect, is_cluster
        self.recovery = Recovery(self.send, self._node_name, lease_seconds)
        self.renewer = Renewer(connect, is_cluster, lease_seconds, wait_seconds)
        self.invalidations = Invalidations(invalidate)
        self._client: Any = None
        self._lock = threading.Lock()

    def with_own_client(self) -> "Link":
        """The copy shares the background threads, none of which uses the copy's client."""
        link = copy.copy(self)
        link._client = None
        return link

    @property
    def has_client(self) -> bool:
        return self._client is not None

    @property
    def client(self) -> Any:
        if self._client is None:
            # Not under the lock: a cluster client connects here, and callers must not queue behind its time-out.
            client = self._connect()
            with self._lock:
                self._client = self._client or client
        return self._client

    def _node_name(self, key: str) -> str:
        node = clusters.node_of(self._client, key) if self._is_cluster and self._client is not None else None
        return "" if node is None else str(node.name)

    def send(self, words: Command) -> Any:
        """The reply to a command on one key."""
        client = self._client or self.client
        try:
            if not self._is_cluster:
                # With `cache_config`, older versions of redis-py refuse a cacheable read without `keys`. Hits save the argument's cost.
                return client.execute_command(*words) if words[0] == "LEASE.GET" else client.execute_command(*words, keys=words[1:2])
            # With a named node, redis-py follows redirections but does not retry, which would multiply a time-out.
            return client.execute_command(*words, target_nodes=clusters.node_of(client, words[1]))
        except redis.ResponseError as error:
            return plain_redis.answer(self.send, words, error)
