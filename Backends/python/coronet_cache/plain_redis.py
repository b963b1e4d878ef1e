"""Stands in for the lease commands on a server that has none. Every caller that misses a key then loads it, as with Django's backend."""

from collections.abc import Callable
from typing import Any

import redis

from .recovery import Command

# Coronet stores nothing under this token, should it take the server's place during a load.
NO_LEASE = 0


def answer(send: Callable[[Command], Any], words: Command, error: redis.ResponseError) -> Any:
    """The reply to a command that the server has refused with `error`. Raises that error if nothing can take the command's place."""
    if str(error).startswith("unknown command"):
        match words:
            case ("LEASE.GET", key, _):
                payload = send(("GET", key))
                return (b"load", None, NO_LEASE) if payload is None else (b"hit", payload, None)
            case ("LEASE.GET", _, _, "REFRESH"):
                return (b"load", None, NO_LEASE)
            # Nothing would reload a stale value, so it expires instead. Nothing could invalidate one with tags, so that is refused.
            case ("LEASE.SET", key, _, payload, "PX", millis) | ("LEASE.SET", key, _, payload, "PX", _, "SOFT", millis):
                return send(("SET", key, payload, "PX", millis, "NX"))
            case ("LEASE.SET", key, _, payload):
                return send(("SET", key, payload, "NX"))
            case ("LEASE.RELEASE", _, _):
                return 0
    raise error
