"""One awkward data set for every test that copies data, and a writer that changes its large keys.

    data = Awkward()                          # or Awkward(large_bytes=300 << 20, types=("list",), alone=True)
    data.fill(primary)                        # a cluster: data.fill(*nodes)
    with Writer(data, primary) as writer:
        follow(replica, primary)
        writer.wait_for_changes()
    ...                                       # wait until the replica has caught up
    assert_same(digest(primary), digest(replica))

It holds every type with one element, on both sides of each packing limit, and large; deadlines of keys and fields, consumer groups,
a function library, Memcached flags, soft TTLs, tags, a second database and many small keys. What a server lacks is left out.
The same arguments give the same data, apart from the soft TTLs, and the same seed gives the same changes.
"""

import itertools
import random
import threading
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any, Self

from .digest import NOT_IN_REDIS, assert_same, differences, digest, without_functions
from .resp import ErrorReply
from .routing import Client, Command, Router
from .server import Server
from .slots import slot
from .waiting import wait_for

__all__ = ["LOW_LIMITS", "NOT_IN_REDIS", "TYPES", "Awkward", "Writer", "assert_same", "differences", "digest", "without_functions"]

TYPES = ("string", "list", "hash", "set", "zset", "stream")
# Directives under which each large collection of the default data set is above every limit. Redis takes them too.
LOW_LIMITS = {
    "proto-max-bulk-len": "1mb",
    "client-query-buffer-limit": "2mb",
    "client-output-buffer-limit": ["replica", "1mb", "0", "0"],
    "repl-backlog-size": "64kb",
}
# The longest string that LOW_LIMITS let a client write, less what a Writer may append.
LOW_STRING_BYTES = 900_000
# Deadlines lie after this time, in the year 2100.
FAR = 4_102_444_800_000
# All keys have one of these hash tags, so that a test can move all slots that hold data one by one.
TAGS = [b"{t%d}" % number for number in range(24)]
SLOTS_USED = sorted(slot(tag) for tag in TAGS)
LIBRARY = "#!lua name=awkward\nredis.register_function('awkward_length', function(keys) return redis.call('LLEN', keys[1]) end)"

_BATCH_BYTES = 1 << 17
# Half of it compresses, half does not.
_NOISE = b"".join(random.Random(number).randbytes(4096) + b"\r\n\x00abc$-1" * 455 for number in range(32))
_ODD_STRINGS = [b"", b"0", b"-0", b"007", b"-1", b"127", b"128", b"32768", b"2147483648", b"9223372036854775807", b"9223372036854775808",
                b"-9223372036854775808", b"1.5", b"\r\n", b"\x00\xff"]
# Element counts at the default packing limits. A list is packed up to 8 KiB.
_COUNTS = {"list": (1, 128, 129, 500, 700), "hash": (1, 128, 129, 512, 513), "set": (1, 128, 129), "zset": (1, 128, 129),
           "stream": (1, 100, 101)}


def noise(number: int, size: int) -> bytes:
    """`size` bytes that depend on `number`."""
    start = number * 7919 % (len(_NOISE) // 2)
    return _NOISE[start:start + size] if size <= len(_NOISE) // 2 else (_NOISE * (size // len(_NOISE) + 2))[start:start + size]


@dataclass(frozen=True)
class Awkward:
    large_bytes: int = 3 << 20
    """Of each large collection."""
    element_bytes: int = 300
    """Their average element. A few have 70 KB."""
    string_bytes: int = LOW_STRING_BYTES
    small_keys: int = 1000
    types: tuple[str, ...] = TYPES
    alone: bool = False
    """Only the large keys."""
    prefix: bytes = b""
    field_ttls: bool = True
    """Switch them off if Redis 7.0 has to replay the commands."""
    is_merged: bool = False
    """Only the writes that regions merge: no HyperLogLogs, tagged keys or changes of a part of a string."""
    databases: tuple[int, ...] = (0, 3)
    """The others get a few keys, except in a cluster."""

    def key(self, name: str, tag: int) -> bytes:
        return self.prefix + TAGS[tag % len(TAGS)] + name.encode()

    def large_key(self, kind: str) -> bytes:
        return self.key(f"large:{kind}", TYPES.index(kind))

    @property
    def large_pattern(self) -> bytes:
        """Matches the keys that `changes` writes."""
        return self.prefix + b"{*}large:*"

    @property
    def count(self) -> int:
        """The elements of a large collection."""
        return max(self.large_bytes // self.element_bytes, 200)

    def element(self, number: int) -> bytes:
        size = min(70_000, self.large_bytes // 16) if number % 20_000 == 77 else self.element_bytes // 2 + number * 31 % self.element_bytes
        return b"%d:%b" % (number, noise(number, size))

    def fill(self, *servers: Server) -> None:
        """Writes to one server, or to the nodes of a cluster."""
        with Router(servers) as router:
            first = router.client(servers[0])
            field_ttls = self.field_ttls and first.knows("HPEXPIREAT")
            for kind in self.types:
                _send(router.owner(self.large_key(kind)), self._large(kind, field_ttls))
            if self.alone:
                return
            by_tag: dict[bytes, list[Command]] = {}
            for command in self._small(field_ttls, first.knows("MCSTORE")):
                key = key_of(command)
                by_tag.setdefault(key[:key.index(b"}") + 1], []).append(command)
            for tag, commands in by_tag.items():
                _send(router.owner(tag), commands)
            if first.knows("LEASE.SET"):
                for name, soft_ms in (("soft:stale", 1), ("soft:fresh", 10**9)):
                    client = router.owner(key := self.key(name, soft_ms))
                    client.run("LEASE.SET", key, client.run("LEASE.GET", key, 600_000)[2], name, "PX", 2 * 10**9, "SOFT", soft_ms)
            if first.knows("TAG.SET") and "string" in self.types and not self.is_merged:
                self._fill_tagged(router)
            for server in servers:
                if b"role:master" in router.client(server).run("INFO", "replication"):
                    router.client(server).run("FUNCTION", "LOAD", "REPLACE", LIBRARY)
            if b"cluster_enabled:1" not in first.run("INFO", "cluster"):
                for database in self.databases[1:]:
                    first.run("SELECT", database)
                    for kind in self.types:
                        _send(first, _collection(kind, self.key(f"other:{kind}", database), [b"%d" % database, b"\x00"]))

    def _fill_tagged(self, router: Router) -> None:
        """Valid, stale and invalidated keys of several sizes. `TAG.APPLY` needs no connections between the nodes of a cluster."""
        for number, (state, size) in enumerate(itertools.product(("valid", "stale", "invalid"), (0, 100, 140_000))):
            client = router.owner(key := self.key(f"tagged:{state}:{size}", number))
            tags = [self.prefix + state.encode(), b"\x00\r\n" + b"long" * 255, *range(number)]
            client.run("TAG.SET", key, noise(number, size), "TAGS", *tags)
            if number % 2:
                client.run("PEXPIREAT", key, FAR + number)
            if state != "valid":
                client.run("TAG.APPLY", "SOFT" if state == "stale" else "HARD", "TAGS", "", tags[0])
                # A read reclaims an invalidated key, so that DBSIZE does not depend on the time.
                assert client.run("EXISTS", key) == (state == "stale")

    def _large(self, kind: str, field_ttls: bool) -> Iterator[Command]:
        key = self.large_key(kind)
        if kind == "string" and self.is_merged:
            yield ("SET", key, noise(0, self.string_bytes))
            return
        if kind == "string":
            for first in range(0, self.string_bytes, 1 << 22):
                yield ("APPEND", key, noise(first, min(1 << 22, self.string_bytes - first)))
            return
        yield from _collection(kind, key, map(self.element, range(self.count)))
        if kind == "zset":
            yield ("PEXPIREAT", key, FAR)
        if kind == "hash" and field_ttls:
            for number in range(0, self.count, max(self.count // 2000, 7)):
                yield ("HPEXPIREAT", key, FAR + number, "FIELDS", 1, b"f%d" % number)
        if kind == "stream":
            yield from _groups(key, min(self.count // 2, 20_000))

    def _small(self, field_ttls: bool, flags: bool) -> Iterator[Command]:
        tags = itertools.count()
        for kind in self.types:
            for name, elements in _borders(kind):
                key = self.key(f"{kind}:{name}", tag := next(tags))
                yield from _collection(kind, key, elements)
                if tag % 3 == 0:
                    yield ("PEXPIREAT", key, FAR + tag)
                if kind == "hash" and field_ttls and tag % 2:
                    yield ("HPEXPIREAT", key, FAR + tag, "FIELDS", 1, b"f0")
        if "string" in self.types:
            yield ("SET", self.key("binary\r\n\x00\xff key", 1), "v")
            yield ("SET", self.key("long key " * 200, 2), "v")
            if not self.is_merged:
                yield ("SETBIT", self.key("bitmap", 3), 100_003, 1)
                for count in (20, 4000):
                    yield ("PFADD", self.key(f"hll:{count}", count), *range(count))
            for number, size in ((1, 2), (77, 70_000), (2**32 - 1, 0)) if flags else ():
                yield ("MCSTORE", self.key(f"flagged:{number}", number), "set", f"{number} 0 {size}", noise(number, size))
        if "zset" in self.types:
            yield ("ZADD", self.key("zset:scores", 6), "-inf", "a", "inf", "b", "1e-300", "c", "0.1", "d", "0.1", "e", 2**53, "f")
            yield ("GEOADD", self.key("geo", 7), 13.405, 52.52, "berlin", 11.582, 48.135, "munich")
        if "stream" in self.types:
            yield ("XGROUP", "CREATE", self.key("stream:never written", 8), "waiting", "$", "MKSTREAM")
            yield ("XADD", self.key("stream:emptied", 9), "MAXLEN", 0, "5-5", "f", "v")
            yield from _collection("stream", key := self.key("stream:groups", 10), [b"%d" % number for number in range(20)])
            yield from _groups(key, 10)
        for number in range(self.small_keys):
            deadline = ("PXAT", FAR + number) if number % 5 == 0 else ()
            yield ("SET", self.key(f"small:{number}", number), noise(number, number % 40) if number % 3 else number, *deadline)

    def changes(self, seed: int) -> Iterator[Command]:
        """Endless small writes all over the large keys, which keep their size. Each has one outcome, and is valid even if others
        were lost. Use a seed only once on the same data."""
        chance = random.Random(seed)
        for step in itertools.count():
            kind = self.types[step % len(self.types)]
            yield chance.choice(self._changes(kind, chance.randrange(self.count), seed * 10**7 + step))

    def _changes(self, kind: str, number: int, step: int) -> list[Command]:
        key, new = self.large_key(kind), b"new:%d" % step
        other = key + b":other"
        if kind == "string" and self.is_merged:
            return [("SET", key, noise(step, self.string_bytes)), ("INCR", other)]
        if kind == "string":
            offset = number * self.string_bytes // self.count
            return [("SETRANGE", key, offset, new), ("APPEND", key, b"+"), ("SETBIT", key, offset * 8, step % 2), ("INCR", other)]
        if kind == "list":
            return [("RPUSH", key, new), ("LPUSH", key, new), ("RPUSH", key, new, new), ("LPOP", key), ("RPOP", key),
                    ("LSET", key, number // 4, new), ("LMOVE", key, key, "LEFT", "RIGHT"), ("LMOVE", key, other, "RIGHT", "LEFT")]
        if kind == "hash":
            field = b"f%d" % number
            timed = [("HPEXPIREAT", key, FAR + step, "FIELDS", 1, field), ("HPERSIST", key, "FIELDS", 1, field)] * self.field_ttls
            return [("HSET", key, field, new), ("HSET", key, new, new), ("HDEL", key, field), ("HINCRBY", key, b"n%d" % (number % 20), 1),
                    *timed]
        member = self.element(number if number % 20_000 != 77 else 0)
        if kind == "set":
            return [("SADD", key, new), ("SADD", key, member), ("SREM", key, member), ("SMOVE", key, other, member)]
        if kind == "zset":
            return [("ZADD", key, number, new), ("ZINCRBY", key, self.count / 4, member), ("ZREM", key, member), ("ZPOPMIN", key),
                    ("ZADD", key, -number, new), ("PEXPIREAT", key, FAR + step)]
        entry = f"{number + 1}-1"
        return [("XADD", key, f"{self.count + 1}-*", "f", new), ("XDEL", key, entry), ("XACK", key, "workers", entry),
                ("XREADGROUP", "GROUP", "workers", "first", "COUNT", 1, "STREAMS", key, ">"),
                ("XGROUP", "CREATECONSUMER", key, "workers", f"consumer {number % 5}")]


def key_of(command: Command) -> bytes:
    """The first key of one of this module's commands."""
    return next(word for word in command if isinstance(word, bytes))


def _borders(kind: str) -> Iterator[tuple[str, list[bytes]]]:
    if kind == "string":
        yield from ((f"odd {index}", [value]) for index, value in enumerate(_ODD_STRINGS))
        yield from ((f"{size} bytes", [noise(size, size)]) for size in (1, 20, 21, 63, 64, 254, 255, 16383, 16384, 32769, 131073))
        return
    yield from ((f"{count} elements", [b"element %d" % number for number in range(count)]) for count in _COUNTS[kind])
    yield from ((f"element of {size}", [b"a", noise(size, size)]) for size in (64, 65, 254, 255, 8192))
    yield from ((f"{count} integers", [b"%d" % (number**5 - 999) for number in range(count)]) for count in (1, 512, 513))
    yield "odd", _ODD_STRINGS


def _collection(kind: str, key: bytes, elements: Iterable[bytes]) -> Iterator[Command]:
    if kind == "string":
        yield ("SET", key, b"".join(elements))
        return
    numbered = enumerate(elements)
    while batch := list(itertools.islice(numbered, 100)):
        if kind == "stream":
            yield from (("XADD", key, b"%d-1" % (number + 1), b"f" if number % 9 else b"other", element) for number, element in batch)
        elif kind == "hash":
            yield ("HSET", key, *(word for number, element in batch for word in (b"f%d" % number, element)))
        elif kind == "zset":
            yield ("ZADD", key, *(word for number, element in batch for word in (number // 2 / 4, element)))
        else:
            yield ("RPUSH" if kind == "list" else "SADD", key, *(element for _, element in batch))


def _groups(key: bytes, pending: int) -> Iterator[Command]:
    """Pending entries of two consumers, of which one entry is claimed and one deleted; an idle consumer; an idle group."""
    yield ("XGROUP", "CREATE", key, "workers", 0)
    yield ("XGROUP", "CREATE", key, "late", "$")
    for index, first in enumerate(range(0, pending, 100)):
        yield ("XREADGROUP", "GROUP", "workers", ("first", "second")[index % 2], "COUNT", min(100, pending - first), "STREAMS", key, ">")
    yield ("XGROUP", "CREATECONSUMER", key, "workers", "idle")
    yield ("XACK", key, "workers", "2-1")
    yield ("XCLAIM", key, "workers", "second", 0, "3-1", "RETRYCOUNT", 5, "JUSTID")
    yield ("XDEL", key, "4-1")


def _send(client: Client, commands: Iterable[Command]) -> None:
    batch: list[Command] = []
    size = 0
    for command in commands:
        batch.append(command)
        size += 200 + sum(len(word) for word in command if isinstance(word, bytes))
        if size >= _BATCH_BYTES:
            client.run_all(batch)
            batch, size = [], 0
    client.run_all(batch)


class Writer:
    """Sends `data.changes(seed)` one at a time while its `with` block runs, and follows redirects. Any other error fails the test."""

    def __init__(self, data: Awkward, *servers: Server, seed: int = 1, pause: float = 0.002) -> None:
        self.data, self.servers, self.seed, self.pause = data, servers, seed, pause
        self.count = 0
        self._stop = threading.Event()
        self._pool = ThreadPoolExecutor(1)

    def __enter__(self) -> Self:
        self._work = self._pool.submit(self._write)
        return self

    def __exit__(self, kind: Any, *_: object) -> None:
        self._stop.set()
        self._pool.shutdown(wait=kind is None)
        if kind is None:
            self._work.result()

    def wait_for_changes(self, count: int = 60) -> None:
        goal = self.count + count
        wait_for(lambda: self.count >= goal or self._work.done(), "the writer is held up", seconds=120, every=0.01)
        if self._work.done():
            self._work.result()

    def replay(self, server: Server) -> None:
        """Gives a server that has the original large keys the changes that were sent."""
        with Client(server) as client:
            _send(client, itertools.islice(self.data.changes(self.seed), self.count))

    def _write(self) -> None:
        with Router(self.servers) as router:
            for command in self.data.changes(self.seed):
                while True:
                    if self._stop.wait(self.pause):
                        return
                    [reply] = router.send(key_of(command), [command])[1]
                    if not isinstance(reply, ErrorReply):
                        break
                    # While a slot changes its owner, the two nodes may point at each other.
                    assert reply.startswith(("TRYAGAIN", "MOVED", "ASK")), f"{command[:2]}: {reply}"
                self.count += 1
