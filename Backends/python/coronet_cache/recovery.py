"""What happens in the background after a call to the cache has failed, so that no request waits for it."""

import logging
import threading
import time
from collections.abc import Callable
from typing import Any

import redis
from redis.exceptions import RedisClusterException

logger = logging.getLogger("coronet_cache")

CACHE_ERRORS = (redis.RedisError, RedisClusterException)
# A failure that is quicker than this costs a request little, so the next request may try again.
STALL_SECONDS = 0.25
PAUSE_SECONDS_MIN, PAUSE_SECONDS_MAX = 0.02, 0.5
# For each node. Beyond it, a command is logged and dropped, and its lease runs out by itself.
UNDELIVERED_MAX = 10_000

# The command's name, its key, and further arguments.
Command = tuple[Any, ...]


def is_stall(error: Exception, began: float) -> bool:
    """Whether a call that began at the monotonic time `began` kept its caller waiting before it failed."""
    return isinstance(error, redis.TimeoutError) or time.monotonic() - began >= STALL_SECONDS


class Recovery:
    """Finds out when a stalled server answers again, and delivers the commands that end leases. Shared between threads.

    One stall suspends all nodes, because a request cannot afford to try them in turn. Each node then gets a thread that
    probes it, so the healthy nodes of a cluster are back after one round trip. A thread ends when it has nothing to do.
    """

    def __init__(self, send: Callable[[Command], Any], node_name: Callable[[str], str], lease_seconds: float) -> None:
        self._send, self._node_name, self._lease_seconds = send, node_name, lease_seconds
        # The nodes that have answered since the last stall, or None if there has been none.
        self._answering: set[str] | None = None
        # For each node, the commands and the times at which their leases are over anyway.
        self._undelivered: dict[str, dict[Command, float]] = {}
        self._threads: dict[str, threading.Thread] = {}
        self._lock = threading.Lock()

    def suspend(self, key: str) -> None:
        """Called after a command on the key has stalled."""
        with self._lock:
            self._answering = set()
            self._start(self._node_name(key), key)

    def is_suspended(self, key: str) -> bool:
        """Whether requests are to do without the key's node. If so, the node is being probed."""
        if self._answering is None or (node := self._node_name(key)) in self._answering:
            return False
        with self._lock:
            self._start(node, key)
        return True

    def deliver(self, command: Command) -> None:
        """Repeats the command until it succeeds, for as long as a lease lasts."""
        node = self._node_name(command[1])
        with self._lock:
            self._enqueue(node, command, time.monotonic() + self._lease_seconds)
            self._start(node, command[1])

    def _enqueue(self, node: str, command: Command, deadline: float) -> None:
        commands = self._undelivered.setdefault(node, {})
        if len(commands) < UNDELIVERED_MAX:
            commands[command] = deadline
        else:
            logger.warning("%s %s is dropped: too many commands wait for the cache", *command[:2])

    def _start(self, node: str, key: str) -> None:
        if node not in self._threads or not self._threads[node].is_alive():
            self._threads[node] = threading.Thread(target=self._run, args=(node, key), name="coronet-cache-recovery", daemon=True)
            self._threads[node].start()

    def _run(self, node: str, key: str) -> None:
        pause = PAUSE_SECONDS_MIN
        while True:
            with self._lock:
                is_suspended = self._answering is not None and node not in self._answering
                if not is_suspended and not self._undelivered.get(node):
                    del self._threads[node]
                    return
            if not (self._probe(node, key) if is_suspended else self._deliver_oldest(node)):
                time.sleep(pause)
                pause = min(2 * pause, PAUSE_SECONDS_MAX)

    def _probe(self, node: str, key: str) -> bool:
        began = time.monotonic()
        try:
            # Not PING, which the proxy would answer itself.
            self._send(("EXISTS", key))
        except CACHE_ERRORS as error:
            logger.warning("the cache is still unavailable: %s", error)
            if is_stall(error, began):
                return False
        with self._lock:
            if self._answering is not None:
                self._answering.add(node)
        return True

    def _deliver_oldest(self, node: str) -> bool:
        with self._lock:
            command = next(iter(self._undelivered[node]))
            deadline = self._undelivered[node].pop(command)
        try:
            self._send(command)
        except CACHE_ERRORS as error:
            if time.monotonic() >= deadline:
                logger.warning("%s %s is given up: %s", *command[:2], error)
            else:
                with self._lock:
                    self._enqueue(node, command, deadline)
            return False
        except UnicodeError:
            # The request has failed in the same way, so the server has no lease under this key.
            logger.warning("%s %r is dropped: its key cannot be encoded", *command[:2])
        return True
