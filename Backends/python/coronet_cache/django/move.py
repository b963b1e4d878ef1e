"""The steps of `incr_version`."""

from typing import Any

from ..leases import voiding
from .steps import Steps


class Move(Steps):
    """Django reads the old key, writes the new one, and deletes the old one. Here the write copies the tags and the expiry too."""

    def get(self, key: str, default: Any) -> Any:
        client = self.backend._cache.server.client
        self._old_key, self._dump, self._ttl_millis = key, client.dump(key), client.pttl(key)
        if self._dump is None or self._ttl_millis in (0, -2):
            # The key may be missing because it is being loaded, and the caller wants no value under this version.
            client.execute_command(*voiding(key))
            return default
        self.is_loaded = True
        return self._decode(client.get(key), default)

    def set(self, key: str, payload: Any, timeout: int | None) -> bool:
        client = self.backend._cache.server.client
        client.restore(key, max(self._ttl_millis, 0), self._dump, replace=True)
        # RESTORE is a new write, which an invalidation since DUMP has not reached.
        if not client.exists(self._old_key):
            client.delete(key)
        return True
