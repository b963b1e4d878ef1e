"""The lease protocol, on encoded keys and values.

A caller that finds its key leased polls. It holds no connection meanwhile, so waiting can neither use up the pool nor reach the
socket's time-out.
"""

import contextvars
import threading
import time
from collections.abc import Sequence
from typing import Any

from .link import lost_replies
from .recovery import Command
from .server import Server
from .terms import Terms

# While a key with this suffix exists, nobody waits for loads of the key without it, because they have lately stored nothing.
UNCACHED_SUFFIX = ":coronet-uncached"
UNCACHED_MILLIS = 2000
# A key with this suffix names the key that the loader of the key without it waits for. It is rewritten at each poll.
AWAITS_SUFFIX = ":coronet-awaits"
AWAITS_MILLIS = 1000
CYCLE_LENGTH_MAX = 16
PAUSE_SECONDS_MIN, PAUSE_SECONDS_MAX = 0.005, 0.1

_loading: contextvars.ContextVar[tuple[Sequence["Load"], ...]] = contextvars.ContextVar("coronet_loading", default=())
# The leases that coroutines of this process hold, by key, and the threads that each needs in order to finish.
_coroutine_loads: dict[str, tuple["Load", set[int]]] = {}


def voiding(key: str) -> Command:
    """A command that ends the key's lease, whoever holds it. Any write does, and this one changes nothing."""
    return ("SETRANGE", key, 0, "")


class Running:
    """Surrounds the code that computes the values of these loads. The list may grow meanwhile."""

    def __init__(self, loads: Sequence["Load"]) -> None:
        self._loads = loads

    def __enter__(self) -> None:
        self._previous = _loading.set((*_loading.get(), self._loads))

    def __exit__(self, *_: object) -> None:
        _loading.reset(self._previous)


class Load:
    """One caller's read of one key. Once `poll` returns None, the caller uses `payload`, or without one loads the value.

    Every path on which the caller got no payload must reach `release`. Another thread may call it at any time, and never waits
    for a poll. If the caller is a coroutine, `loop_thread` is the thread of its event loop.
    """

    payload: bytes | None = None
    token: int | None = None
    is_missing = has_old_value = _uses_stale_value = _is_released = False
    _waits_since: float | None = None

    def __init__(self, server: Server, key: str, loop_thread: int | None = None) -> None:
        self.server, self.key, self._loop_thread = server, key, loop_thread

    def poll(self) -> float | None:
        """Returns the seconds after which to call again, while another caller loads the key."""
        state, self.payload = self._ask()
        if state == b"hit":
            return None
        self.is_missing = state in (b"load", b"busy")
        if state == b"stale":
            self._use_stale_value()
        if state != b"busy" or self._blocks_loader():
            return None
        if self._waits_since is None:
            if self._is_shard_down():
                return None
            self._waits_since = time.monotonic()
        waited = time.monotonic() - self._waits_since
        if waited >= self.server.wait or self._waits_for_itself() or self.server.attempt("EXISTS", self.key + UNCACHED_SUFFIX):
            return None
        return min(max(waited / 4, PAUSE_SECONDS_MIN), PAUSE_SECONDS_MAX)

    def look(self) -> None:
        """Takes the place of `poll` for a caller that will store nothing, which neither waits nor makes others wait."""
        self.poll()
        self.discard()
        self.release()

    def seize(self) -> None:
        """Takes the lease if it is free, also of a key that is present."""
        self.payload = None
        self._ask("REFRESH")

    def _ask(self, *options: str, may_repeat: bool = True) -> tuple[bytes | None, bytes | None]:
        """The state, and the value unless this caller is to load it."""
        if self._is_released:
            return None, None
        lost_before, lease_millis = lost_replies.get(), self.server.renewer.lease_millis
        # A lease whose token never arrives is voided. At worst, another's load is not stored.
        reply = self.server.attempt("LEASE.GET", self.key, lease_millis, *options, if_lost=voiding)
        state, payload, token = reply or (None, None, None)
        # A client with `decode_responses` gives strings.
        if isinstance(state, str):
            state = state.encode()
        if may_repeat and lost_replies.get() != lost_before and state in (b"busy", b"stale"):
            # The client has repeated the request, so the holder may be its first attempt.
            self.server.insist(*voiding(self.key))
            return self._ask(*options, may_repeat=False)
        if token is None:
            return state, payload
        if self._loop_thread is not None:
            _coroutine_loads[self.key] = (self, {self._loop_thread, threading.get_ident()})
        self.has_old_value, self.token = state == b"refresh", token
        # No server accepts the token 0, so there is nothing to renew.
        if token and not self.server.keep((self.key, token), lease_millis):
            self._give_back(token)
            return self._ask(*options, may_repeat=may_repeat)
        # `release` sets its flag and then reads the token, so at least one thread sees both. Releasing twice is harmless.
        if self._is_released:
            self.release()
        return state, None

    def _give_back(self, token: int) -> None:
        """The loader has not begun, so it misses no invalidation if it gets another lease."""
        self.server.insist("LEASE.RELEASE", self.key, token)
        self._forget_lease(token)

    def _blocks_loader(self) -> bool:
        """Whether this caller would sleep on a thread that the key's loader needs."""
        holder = _coroutine_loads.get(self.key)
        return self._loop_thread is None and holder is not None and threading.get_ident() in holder[1]

    def _is_shard_down(self) -> bool:
        """A proxy with --miss-after-ms answers `busy` for a shard that it cannot reach, also to PEEK, which a node never does."""
        reply = self.server.attempt("LEASE.GET", self.key, self.server.renewer.lease_millis, "PEEK")
        if not reply or reply[0] not in (b"busy", "busy"):
            return False
        self.server.recovery.deliver(voiding(self.key))
        return True

    def _outer_loads(self) -> list["Load"]:
        """The loads that the running code is part of."""
        return [load for loads in _loading.get() for load in loads if load is not self]

    def _use_stale_value(self) -> None:
        outer = self._outer_loads()
        if any(load.key == self.key and load.token is not None for load in outer):
            # This caller is the one that reloads the key.
            self.payload = None
            return
        for load in outer:
            load._uses_stale_value = True

    def _waits_for_itself(self) -> bool:
        """Whether the key's loader is this caller, or waits for it through other loaders. Tells those what this caller waits for."""
        outer = self._outer_loads()
        if any(load.key == self.key for load in outer):
            return True
        held = {load.key: load.server for load in outer if load.token is not None}
        if not held:
            return False
        for key, server in held.items():
            server.attempt("SET", key + AWAITS_SUFFIX, self.key, "PX", AWAITS_MILLIS)
        encode = self.server.client.get_encoder().encode
        awaited = encode(self.key)
        for _ in range(CYCLE_LENGTH_MAX):
            # GET could wait under a `stampede-prefix`.
            awaited = encode(self.server.attempt("GETRANGE", awaited + encode(AWAITS_SUFFIX), 0, -1) or b"")
            if not awaited or awaited in map(encode, held):
                return bool(awaited)
        return False

    def store(self, payload: Any, terms: Terms) -> bool:
        """False without a lease, if an invalidation has voided it, or if the value was built from a stale one."""
        if (token := self.token) is None:
            return False
        if self._uses_stale_value:
            # The next loader would get the same stale value.
            self._stop_waiters(UNCACHED_MILLIS, "NX")
            return False
        if not self.server.attempt("LEASE.SET", self.key, token, payload, *terms.arguments()):
            return False
        self._forget_lease(token)
        return True

    def _forget_lease(self, token: int) -> None:
        self.server.renewer.drop((self.key, token))
        self.token = None
        if _coroutine_loads.get(self.key, (None,))[0] is self:
            _coroutine_loads.pop(self.key, None)

    def discard(self, uncached_millis: int = 0) -> None:
        """The load has given nothing to keep, so an old value is out of date. For `uncached_millis`, nobody waits for the key."""
        if self.token is None:
            return
        if uncached_millis:
            self._stop_waiters(uncached_millis)
        if self.has_old_value:
            self.server.insist("DEL", self.key)

    def _stop_waiters(self, duration_millis: int, *options: str) -> None:
        self.server.attempt("SET", self.key + UNCACHED_SUFFIX, 1, "PX", duration_millis, *options)

    def release(self) -> None:
        """Passes the lease to one waiting caller. If this caller had waited itself, that makes two loads in vain, and all stop waiting."""
        self._is_released = True
        if (token := self.token) is None:
            return
        self._forget_lease(token)
        try:
            if self._waits_since is not None:
                self._stop_waiters(UNCACHED_MILLIS, "NX")
        finally:
            self.server.insist("LEASE.RELEASE", self.key, token)
