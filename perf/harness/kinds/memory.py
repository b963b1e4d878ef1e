"""Memory: what a key costs beyond the bytes of itself and its value, by the server's own count and by resident memory.
Each cell has a server of its own: what was freed before must not be filled again."""

import time
from typing import Any

from .. import filling
from .common import each_alone

KEY_BYTES = 16
FAR_SECONDS = 86_400
# After two seconds of rest, Coronet gives back the huge pages that it has prepared: up to 64 MiB, 16 a second.
SETTLE_SECONDS = 7.5

starts_own = True


@each_alone
def measure(server: Any, cell: Any, run: Any) -> dict[str, float]:
    keys = cell.options["keys"]
    used, resident, began = server.used_memory(), server.rss(), time.monotonic()
    size = int(cell.load.value_size)
    payload = KEY_BYTES + size
    filling.fill(server, keys, size, int(time.time()) + FAR_SECONDS if cell.options.get("expires") else 0, width=KEY_BYTES)
    seconds = time.monotonic() - began
    time.sleep(SETTLE_SECONDS)
    if server.key_count() != keys:
        raise RuntimeError(f"{server.name} holds {server.key_count()} of {keys} keys")
    counted = {"usedBytesPerKey": (now - used) / keys - payload} if (now := server.used_memory()) else {}
    return counted | {
        "residentBytesPerKey": (server.rss() - resident) / keys - payload,
        "storedPerSecond": keys / seconds,
    }
