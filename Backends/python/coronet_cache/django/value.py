"""The steps of `get_or_set` and of a template fragment."""

from typing import Any

from ..terms import Tags, Terms
from .steps import Steps


class Value(Steps):
    """Django reads a key, writes it after a miss, and in `get_or_set` then reads it back."""

    def __init__(self, backend: Any, timeout: Any, stale: float | None, tags: Tags, loop_thread: int | None = None) -> None:
        super().__init__(backend, loop_thread)
        self.timeout, self._stale, self._tags = timeout, stale, tags
        self._terms: Terms | None = None

    def get(self, key: str, default: Any) -> Any:
        if self.is_loaded:
            return self._read_back(key, default)
        # The tags may be lazy, as a query set is, so they are evaluated on the thread of the key function.
        self._terms = self._terms or self.backend.terms(self.timeout, self._stale, self._tags)
        load = self._load(key)
        if self._terms.stores:
            return self._decode(self._wait(load), default)
        load.look()
        return self._decode(load.payload, default)

    def set(self, key: str, payload: Any, timeout: int | None) -> bool:
        """If the key has changed during the load, nothing is stored: no lease shows that the new key was not deleted meanwhile."""
        load = self._load(key)
        if load.token is None or self._terms is None or timeout == 0:
            self.discard()
            return False
        if not load.store(payload, Terms(timeout, self._terms.stale, self._terms.tags)):
            return False
        load.payload = load.server.client.get_encoder().encode(payload)
        return True

    def _read_back(self, key: str, default: Any) -> Any:
        """What this load has stored, or else what another caller has. The value that was due for this reload does not count."""
        load = self._load(key)
        if load.payload is None and load.is_missing:
            return self._decode(load.server.attempt("GET", key), default)
        return self._decode(load.payload, default)
