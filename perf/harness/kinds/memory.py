"""Memory: what a key costs beyond the bytes of itself and its value, by the server's own count and by resident memory.
Each cell has a server of its own: what was freed before must not be filled again."""

import time
from typing import Any

from .. import filling
from ..results import Measurement

KEY_BYTES = 16
FAR_SECONDS = 86_400
# Longer than two rounds of a server's housekeeping: buffers that the filling needed are given back in them.
SETTLE_SECONDS = 2.3

starts_own = True


def measure(scenario, cells, servers, run):
    for cell in cells:
        for server in servers:
            with server:
                metrics = per_element(server, cell) if "elements" in cell.options else per_key(server, cell)
            yield Measurement(scenario.name, cell.name, server.name, run.repetition, metrics, {})


def per_key(server, cell) -> dict:
    count, size = cell.options["keys"], int(cell.load.value_size)
    used, resident = server.used_memory(), server.rss()
    began = time.monotonic()
    filling.fill(server, count, size, int(time.time()) + FAR_SECONDS if cell.options.get("expires") else 0, width=KEY_BYTES)
    seconds = time.monotonic() - began
    time.sleep(SETTLE_SECONDS)
    if server.key_count() != count:
        raise RuntimeError(f"{server.name} holds {server.key_count()} of {count} keys")
    return {
        "usedBytesPerKey": (server.used_memory() - used) / count - KEY_BYTES - size,
        "residentBytesPerKey": (server.rss() - resident) / count - KEY_BYTES - size,
        "storedPerSecond": count / seconds,
    }


def per_element(server: Any, cell: Any) -> dict[str, float]:
    """The same for the elements of collections, keys included. Members and values have 16 bytes; scores are Unix times."""
    add, keys, elements = cell.options["add"], cell.options["keys"], cell.options["elements"]
    used, resident, began = server.used_memory(), server.rss(), time.monotonic()
    commands = []
    for key in range(keys):
        for first in range(0, elements, 100):
            words: list[object] = []
            for number in range(first, min(first + 100, elements)):
                member = f"member:{number:09}"
                words += {"HSET": (member, member), "ZADD": (1_700_000_000 + number, member)}.get(add, (member,))
            commands.append((add, f"key:{key:012}", *words))
    with server.connect(timeout=filling.TIMEOUT_SECONDS) as connection:
        for first in range(0, len(commands), 100):
            connection.pipeline(commands[first:first + 100])
    seconds = time.monotonic() - began
    time.sleep(SETTLE_SECONDS)
    if server.key_count() != keys:
        raise RuntimeError(f"{server.name} holds {server.key_count()} of {keys} keys")
    count, size = keys * elements, 32 if add == "HSET" else 16
    return {
        "usedBytesPerKey": (server.used_memory() - used) / count - size,
        "residentBytesPerKey": (server.rss() - resident) / count - size,
        "storedPerSecond": count / seconds,
    }
