"""The steps of `get_or_set` and of a template fragment."""

from collections.abc import Callable
from typing import Any

from ..leases import Running
from ..terms import Tags, Terms
from .steps import Steps, call_with


class Value(Steps):
    """Django reads a key, writes it after a miss, and in `get_or_set` then reads it back."""

    _terms: Terms | None = None

    def __init__(self, backend: Any, timeout: Any, stale: float | None, tags: Tags, loop_thread: int | None = None) -> None:
        super().__init__(backend, loop_thread)
        self.timeout, self._stale, self._tags = timeout, stale, tags

    def get(self, key: str, default: Any) -> Any:
        if self.is_loaded:
            return self._read_back(key, default)
        # Bad arguments raise on a hit too. Tags may be lazy, as a query set is, so they are evaluated on the key function's thread.
        if self._stale is not None or not isinstance(self._tags, tuple) or self._tags:
            self._checked_terms()
        load = self._load(key)
        if self.backend.get_backend_timeout(self.timeout) == 0:
            load.look()
        elif load.token is None and (pause := load.poll()) is not None:
            self._sleep(pause)
            self._wait(load)
        return default if load.payload is None else self.backend._cache.serializer.loads(load.payload)

    def load(self, loader: Callable[..., Any], *arguments: Any) -> Any:
        self.is_loaded = True
        with Running(self.loads):
            return call_with(None, loader, *arguments)

    def _checked_terms(self) -> Terms:
        if self._terms is None:
            self._terms = self.backend.terms(self.timeout, self._stale, self._tags)
        return self._terms

    def set(self, key: str, payload: Any, timeout: int | None) -> bool:
        """If the key has changed during the load, nothing is stored: no lease shows that the new key was not deleted meanwhile."""
        load, terms = self._load(key), self._checked_terms()
        if load.token is None or timeout == 0:
            self.discard()
            return False
        if not load.store(payload, Terms(timeout, terms.stale, terms.tags)):
            return False
        encoder = load.server.client.get_encoder()
        load.payload = encoder.decode(encoder.encode(payload))
        return True

    def _read_back(self, key: str, default: Any) -> Any:
        """What this load has stored, or else what another caller has. The value that was due for this reload does not count."""
        load = self._load(key)
        if load.payload is None and load.is_missing:
            return self._decode(load.server.attempt("GET", key), default)
        return self._decode(load.payload, default)
