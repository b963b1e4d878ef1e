"""What a server holds, read by a client in bounded requests, and how two such digests differ. Works on Redis and Valkey too.

Unlike DEBUG DIGEST it covers deadlines, consumer groups, functions and Memcached flags, and names the keys that differ.
Checksums are Python's `hash`, so compare digests only within one process.
"""

import re
from collections.abc import Callable, Collection, Iterator, Sequence
from typing import Any

from .routing import Client
from .server import Server

# What is known of one key, by the name of the aspect: "type", "length", "contents", "deadline" and so on.
Entry = dict[str, Any]
# By database and key. Function libraries are in the database FUNCTIONS.
Digest = dict[tuple[int, bytes], Entry]

FUNCTIONS = -1
PAGE = 500
STRING_PAGE = 1 << 18
SHOWN_BYTES_MAX = 40
# Flags, soft TTLs and tags cost further requests, so they are read only for keys that have these words in their names.
FLAGGED, SOFT, TAGGED = b"flagged", b"soft", b"tagged"
# Redis drops the first four from Coronet's data. A replica of Redis 7.0 does not count the entries that a group has read.
NOT_IN_REDIS = ("flags", "soft TTL", "tags", "field deadlines", "entries read")


def digest(*servers: Server, match: bytes = b"*") -> Digest:
    """Of one server, or of the primaries of a cluster. Nothing may write meanwhile. An error reply raises `Refused`."""
    whole: Digest = {}
    for server in servers:
        with Client(server) as client:
            part = _Reader(client).read(match)
        twice = [name for name in part.keys() & whole.keys() if name[0] != FUNCTIONS]
        assert not twice, f"{len(twice)} keys are on two nodes, such as {twice[:3]}"
        whole |= part
    return whole


def without_functions(found: Digest) -> Digest:
    return {name: entry for name, entry in found.items() if name[0] != FUNCTIONS}


def differences(expected: Digest, found: Digest, ignore: Collection[str] = (), slack_ms: int = 0) -> list[str]:
    """A line for each key that differs. Deadlines of keys may be `slack_ms` apart, for paths that send them as relative times."""
    lines = []
    for name in sorted(expected.keys() | found.keys()):
        one, other = expected.get(name), found.get(name)
        if one == other:
            continue
        title = f"library {name[1]!r}" if name[0] == FUNCTIONS else f"db {name[0]} key {name[1][:80]!r}"
        if one is None or other is None:
            entry = one or other or {}
            lines.append(f"{title} is {'missing' if one else 'unexpected'} ({entry['type']}, length {entry['length']})")
            continue
        aspects = [aspect for aspect in {**one, **other} if aspect not in ignore and one.get(aspect) != other.get(aspect)]
        if "deadline" in aspects and abs(one["deadline"] - other["deadline"]) <= slack_ms:
            aspects.remove("deadline")
        if aspects:
            lines.append(f"{title}: " + "; ".join(_describe(aspect, one.get(aspect), other.get(aspect)) for aspect in aspects))
    return lines


def report(lines: Sequence[str], what: str) -> str:
    return "\n  ".join([f"{what}: {len(lines)} keys differ", *lines[:20]])


def assert_same(expected: Digest, found: Digest, what: str = "the copy", ignore: Collection[str] = (), slack_ms: int = 0) -> None:
    assert expected, "there is nothing to compare"
    if lines := differences(expected, found, ignore, slack_ms):
        raise AssertionError(report(lines, what))


def _describe(aspect: str, expected: Any, found: Any) -> str:
    if isinstance(expected, list) and isinstance(found, list):
        first = next((index for index, pair in enumerate(zip(expected, found, strict=False)) if pair[0] != pair[1]), None)
        return f"{aspect} differ from page {min(len(expected), len(found)) if first is None else first} of {len(expected)} on"
    if isinstance(expected, frozenset) and isinstance(found, frozenset):
        return f"{aspect}: {len(expected - found)} missing or changed, {len(found - expected)} unexpected"
    return f"{aspect} is {repr(found)[:200]}, expected {repr(expected)[:200]}"


def _fields(reply: Sequence[Any]) -> dict[bytes, Any]:
    return dict(zip(reply[::2], reply[1::2], strict=True))


class _Reader:
    """Ordered contents become a list with a checksum for each page, unordered ones a set with a checksum for each element."""

    def __init__(self, client: Client) -> None:
        self.client = client
        self.is_coronet = client.knows("MCREAD")
        self.has_field_ttls = client.knows("HPEXPIRETIME")

    def read(self, match: bytes) -> Digest:
        found: Digest = {}
        if b"cluster_enabled:1" in self.client.run("INFO", "cluster"):
            self.client.run("READONLY")
        for database in map(int, re.findall(rb"(?m)^db(\d+):", self.client.run("INFO", "keyspace"))):
            self.client.run("SELECT", database)
            for keys in self._scan(("SCAN",), "MATCH", match):
                found |= {(database, key): entry for key, entry in self._entries(keys)}
        for library in map(_fields, self.client.run("FUNCTION", "LIST", "WITHCODE") if match == b"*" else ()):
            code = library[b"library_code"]
            found[FUNCTIONS, library[b"library_name"]] = {"type": "library", "length": len(code), "contents": hash(code)}
        return found

    def _scan(self, command: tuple[Any, ...], *options: Any) -> Iterator[tuple[bytes, ...]]:
        cursor = b"0"
        while True:
            cursor, page = self.client.run(*command, cursor, "COUNT", PAGE, *options)
            if page:
                yield page
            if cursor == b"0":
                return

    def _entries(self, keys: Sequence[bytes]) -> Iterator[tuple[bytes, Entry]]:
        types = dict(zip(keys, self.client.run_all([("TYPE", key) for key in keys]), strict=True))
        deadlines = self.client.run_all([("PEXPIRETIME", key) for key in types])
        strings = [key for key, kind in types.items() if kind == b"string"]
        starts = dict(zip(strings, self.client.run_all([("GETRANGE", key, 0, SHOWN_BYTES_MAX) for key in strings]), strict=True))
        readers: dict[bytes, Callable[[bytes], Entry]] = {
            b"string": lambda key: self._string(key, starts[key]),
            b"list": self._list, b"set": self._set, b"zset": self._sorted_set, b"hash": self._hash, b"stream": self._stream,
        }
        for (key, kind), deadline in zip(types.items(), deadlines, strict=True):
            if kind != b"none":
                yield key, {"type": kind.decode(), "deadline": deadline, **readers[kind](key)}

    def _pages(self, length: int, size: int, command: str, key: bytes, *options: str) -> Entry:
        pages = [hash(self.client.run(command, key, first, first + size - 1, *options)) for first in range(0, length, size)]
        return {"length": length, "contents": pages}

    def _string(self, key: bytes, start: bytes) -> Entry:
        entry: Entry = {"length": len(start), "contents": start}
        if len(start) > SHOWN_BYTES_MAX:
            entry = self._pages(self.client.run("STRLEN", key), STRING_PAGE, "GETRANGE", key)
        if self.is_coronet and FLAGGED in key:
            entry["flags"] = self.client.run("MCREAD", key, "mg", "f")
        if self.is_coronet and SOFT in key:
            # LEASE.GET would take a lease. The payload ends with the soft TTL, the RDB version and a checksum.
            entry["soft TTL"] = self.client.run("DUMP", key)[-19:-10].hex()
        if self.is_coronet and TAGGED in key:
            # The payload has the tags, and whether they have made the value stale.
            entry["tags"] = hash(self.client.run("DUMP", key))
        return entry

    def _list(self, key: bytes) -> Entry:
        return self._pages(self.client.run("LLEN", key), PAGE, "LRANGE", key)

    def _sorted_set(self, key: bytes) -> Entry:
        length = self.client.run("ZCARD", key)
        pages = (self.client.run("ZRANGE", key, first, first + PAGE - 1, "WITHSCORES") for first in range(0, length, PAGE))
        # Versions of Redis print the same score with different numbers of digits.
        return {"length": length, "contents": [hash((page[::2], tuple(map(float, page[1::2])))) for page in pages]}

    def _set(self, key: bytes) -> Entry:
        members = frozenset(hash(member) for page in self._scan(("SSCAN", key)) for member in page)
        return {"length": self.client.run("SCARD", key), "contents": members}

    def _hash(self, key: bytes) -> Entry:
        pairs: set[int] = set()
        deadlines: set[int] = set()
        for page in self._scan(("HSCAN", key)):
            fields = page[::2]
            pairs.update(map(hash, zip(fields, page[1::2], strict=True)))
            if self.has_field_ttls:
                times = self.client.run("HPEXPIRETIME", key, "FIELDS", len(fields), *fields)
                deadlines.update(hash(pair) for pair in zip(fields, times, strict=True) if pair[1] != -1)
        return {"length": self.client.run("HLEN", key), "contents": frozenset(pairs), "field deadlines": frozenset(deadlines)}

    def _by_id(self, *command: Any, count: tuple[Any, ...]) -> Iterator[tuple[Any, ...]]:
        first = b"-"
        while page := self.client.run(*command, first, "+", *count):
            yield page
            if len(page) < PAGE:
                return
            first = b"(" + page[-1][0]

    def _stream(self, key: bytes) -> Entry:
        info = _fields(self.client.run("XINFO", "STREAM", key))
        groups = {group[b"name"]: group for group in map(_fields, self.client.run("XINFO", "GROUPS", key))}
        consumers = {name: map(_fields, self.client.run("XINFO", "CONSUMERS", key, name)) for name in groups}
        return {
            "length": info[b"length"],
            "contents": [hash(page) for page in self._by_id("XRANGE", key, count=("COUNT", PAGE))],
            "last ID": info[b"last-generated-id"],
            "last deleted ID": info[b"max-deleted-entry-id"],
            "entries added": info[b"entries-added"],
            "groups": {name: group[b"last-delivered-id"] for name, group in groups.items()},
            "entries read": {name: group[b"entries-read"] for name, group in groups.items()},
            "consumers": {name: sorted((each[b"name"], each[b"pending"]) for each in found) for name, found in consumers.items()},
            "pending entries": frozenset(
                hash((name, entry_id, consumer, deliveries))
                for name in groups
                for page in self._by_id("XPENDING", key, name, count=(PAGE,))
                for entry_id, consumer, _, deliveries in page
            ),
        }
