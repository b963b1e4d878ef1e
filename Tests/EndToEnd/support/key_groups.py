"""`INFO keygroups`, and the same counts made from outside."""

import re
from collections.abc import Callable
from typing import Any
from urllib.parse import unquote_to_bytes

from .routing import Client
from .server import Server

Group = dict[str, Any]
PREFIX = "<img/src=x/onerror=alert(1)>,a=b:"
# A node with everything that the tools show.
SIZED = {"key-group": ["pages", PREFIX, "max", "1mb"], "hit-ratio-curve": "yes", "maxmemory": "64mb", "maxmemory-policy": "allkeys-lru"}


def groups(server: Server) -> dict[str, Group]:
    """By name. `prefix` is bytes, and the other parts are numbers."""
    found = {}
    for field, value in server.info("keygroups").items():
        if field.startswith("keygroup_"):
            parts = dict(part.split("=") for part in value.split(","))
            found[field.removeprefix("keygroup_")] = {
                name: unquote_to_bytes(text) if name == "prefix" else float(text) for name, text in parts.items()}
    return found


def miscounts(server: Server, is_compared: Callable[[str], bool] = lambda _: True) -> str | None:
    """How the keys and bytes of the groups differ from SCAN and MEMORY USAGE. Nobody may write meanwhile."""
    if server.info("keygroups")["groups_recounting"] != "0":
        return "the groups are still being counted"
    prefixes = {name: group["prefix"] for name, group in groups(server).items()}
    longest_first = sorted(prefixes, key=lambda name: -len(prefixes[name]))
    counted = {name: [0, 0] for name in prefixes}
    with Client(server) as client:
        if b"cluster_enabled:1" in client.run("INFO", "cluster"):
            client.run("READONLY")
        for database in re.findall(rb"(?m)^db(\d+):", client.run("INFO", "keyspace")):
            client.run("SELECT", database)
            cursor = b"0"
            while True:
                cursor, keys = client.run("SCAN", cursor, "COUNT", 1000)
                for key, size in zip(keys, client.run_all([("MEMORY", "USAGE", key) for key in keys]), strict=True):
                    sums = counted[next(name for name in longest_first if key.startswith(prefixes[name]))]
                    sums[:] = sums[0] + (size is not None), sums[1] + (size or 0)
                if cursor == b"0":
                    break
    wrong = [f"{name} has {counted[name]} keys and bytes, but INFO says {[group['keys'], group['bytes']]}"
             for name, group in groups(server).items() if is_compared(name) and counted[name] != [group["keys"], group["bytes"]]]
    return "; ".join(wrong) or None


def give_a_curve(server: Server, key: str | bytes = "key") -> None:
    """While a node has only a few keys, it samples them all, and few reads are enough."""
    with Client(server) as client:
        client.run_all([("SET", key, 1), *[("STRLEN", key)] * 1100])
