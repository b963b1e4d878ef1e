"""Random states of a node's data, reached by random write commands that are made from the syntax in its command table.

An episode has a few keys of its own, and uses only some of the commands and options of one or two groups. So it reaches states that need
the same rare command twice, and its few names make removals hit: values become empty or half-empty.
"""

import random
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from .routing import Client

Fields = dict[bytes, Any]
Words = list[Any]

# They need another node, or arguments that only a node can make.
LEFT_OUT = {
    "migrate", "cluster|flushslot", "trimslots", "region.apply", "region.merge", "restore.piece", "tag.apply", "function|restore",
    "lease.set", "lease.extend", "lease.release", "cas", "mcalter", "mcstore",
    # They would erase the other episodes.
    "flushall", "flushdb", "mcflush", "function|flush",
}
KEYS = {"key", "newkey", "source", "destination", "destkey", "sourcekey", "src", "dst"}
COUNTS = {"numkeys", "numfields", "numids", "num-vertices"}
# No deadline passes while a test runs: each is far away, or over.
DURATIONS = [10**9, 10**9 + 1, 10**10, -1]
TIMES = {"unix-time-seconds": [4 * 10**9, 4 * 10**9 + 1, 1], "unix-time-milliseconds": [4 * 10**12, 4 * 10**12 + 1, 1]}
IDS = ["0", "0-1", "1-1", "2-0", "3-5", "9", "150-0", "5000000000000-1", "18446744073709551615-18446744073709551615"]
NUMBERS = [0, 0, 1, 1, 2, 3, -1, -2, 7, 100, 200, 5000, -300]
LARGE_NUMBERS = [2**31, 2**63 - 1, -(2**63)]
DOUBLES = [0, 1, -1, 1.5, "-0", "inf", "-inf", 1e300, 5e-324, 100, 2**53]
TEXTS: list[Any] = ["", "a", "b", 0, 1, -1, 12, "007", 2**63 - 1, b"\0", b"\0\xff\r\n", "m" * 65, "long" * 80, "z" * 9000]
BY_NAME: dict[str, list[Any]] = {
    **TIMES, **dict.fromkeys(("seconds", "milliseconds"), DURATIONS), "ttl": [0, 0, 4 * 10**12],
    **dict.fromkeys(("id", "last-id", "max_deleted_entry_id", "stream-id"), IDS), "threshold": [0, 0, 1, 2, 100, *IDS],
    **dict.fromkeys(("db", "destination-db", "index1", "index2"), [0, 1, 15]),
    "group": ["g", "g", "g", "", b"h\0"], "consumer": ["c", "c", "", b"d\0"], "pid": ["p", b"q\0"], "iid": ["i", "j"],
    "min-idle-time": [0], "timeout": [0.001], "idmp-duration": [3600, 86400], "idmp-maxsize": [1, 2, 100],
    "longitude": [0, 13.3, -180, 180], "latitude": [0, 38.1, -85], "radius": [0, 100, 30000], "encoding": ["u8", "i64", "u1", "i5"],
    **dict.fromkeys(("min", "max"), ["-", "+", "[a", "(b", "-inf", "+inf", 0, 1, -1, 100]), "offset": [0, 1, 7, 100, 70000],
    "pattern": ["#", "nosort", "*"], "library-name": ["one", "two"],
    "function-code": [f"#!lua name={name}\nredis.register_function('{name}', function() return 1 end)" for name in ("one", "two")],
}
# What an episode may begin with, so that most of its commands find a value. A size is the number of elements.
STARTS = {
    "string": lambda key, size: [["SET", key, "7" * size]],
    "bitmap": lambda key, size: [["SETBIT", key, size * 8, 1]],
    "list": lambda key, size: [["RPUSH", key, *range(size)]],
    "set": lambda key, size: [["SADD", key, *range(size)]],
    "hash": lambda key, size: [["HSET", key, *(word for number in range(size) for word in (number, number))]],
    "sorted-set": lambda key, size: [["ZADD", key, *(word for number in range(size) for word in (number, number))]],
    "geo": lambda key, size: [["GEOADD", key, *(word for number in range(size) for word in (number / 100, 38, number))]],
    "hyperloglog": lambda key, size: [["PFADD", key, *range(size)]],
    "stream": lambda key, size: [
        ["XGROUP", "CREATE", key, "g", 0, "MKSTREAM"],
        *(["XADD", key, f"{number}-{number % 2}", "f", number] for number in range(1, size)),
    ],
}


def _fields(reply: Any) -> Fields:
    return dict(zip(reply[::2], reply[1::2], strict=True))


@dataclass(frozen=True)
class Syntax:
    name: str
    group: str
    arguments: tuple[Any, ...]


def write_commands(client: Client) -> list[Syntax]:
    def visit(entry: Any, docs: Fields) -> Iterator[Syntax]:
        name = entry[0].decode()
        if b"write" in entry[2] and name not in LEFT_OUT:
            yield Syntax(name, docs[b"group"].decode(), docs.get(b"arguments", ()))
        for subcommand in entry[9]:
            yield from visit(subcommand, _fields(_fields(docs[b"subcommands"])[subcommand[0]]))

    docs = _fields(client.run("COMMAND", "DOCS"))
    return sorted((found for entry in client.run("COMMAND") for found in visit(entry, _fields(docs[entry[0]]))), key=lambda each: each.name)


class Episode:
    """Its keys begin with `name`. Half of the episodes keep them on one core."""

    def __init__(self, name: str, table: list[Syntax], payloads: list[bytes], chance: random.Random) -> None:
        self.chance, self.payloads = chance, payloads
        stem = f"{{{name}}}" if chance.random() < 0.5 else name
        # `digest` reads the tags of keys with this word.
        self.keys = [f"{stem}:tagged:{number}" for number in range(chance.choice((1, 1, 2, 3)))]
        self.group = chance.choice([*STARTS, "stream", "stream", "stream", "hash"])
        own = [syntax for syntax in table if syntax.group == self.group]
        self.table = 3 * chance.sample(own, min(len(own), chance.randint(2, 7))) + chance.sample(table, 2)
        self.option_share = chance.choice((0.1, 0.3, 0.6))
        self.texts = chance.sample(TEXTS, chance.randint(1, 4))

    def commands(self) -> Iterator[tuple[str, Words]]:
        """Each with its name in the command table; those that only prepare or observe have none."""
        for key in self.keys:
            if self.chance.random() < 0.8:
                yield from (("", words) for words in STARTS[self.group](key, self.chance.choice((1, 1, 1, 2, 4, 4, 10, 200))))
        for step in range(self.chance.choice((2, 4, 8, 16, 32))):
            syntax = self.chance.choice(self.table)
            yield syntax.name, [*syntax.name.split("|"), *self._sequence(syntax.arguments, syntax.name)]
            # States on the way count too: each is written out, and some are kept.
            key = self.chance.choice(self.keys)
            yield "", ["COPY", key, f"{key}@{step}"] if self.chance.random() < 0.05 else ["DUMP", key]

    def _sequence(self, arguments: tuple[Any, ...], command: str) -> Words:
        words: Words = []
        repeats = 1 if command == "xreadgroup" else self.chance.choice((1, 1, 2, 3))
        for argument in map(_fields, arguments):
            flags = argument.get(b"flags", ())
            is_skipped = b"optional" in flags and self.chance.random() > self.option_share
            if is_skipped or argument.get(b"token") == b"BLOCK":
                continue
            for repeat in range(repeats if b"multiple" in flags else 1):
                if b"token" in argument and (repeat == 0 or b"multiple_token" in flags):
                    words.append(argument[b"token"])
                words += [repeats] if argument[b"name"].decode() in COUNTS else self._value(argument, command)
        return words

    def _value(self, argument: Fields, command: str) -> Words:
        name, kind = argument[b"name"].decode(), argument[b"type"].decode()
        if kind == "pure-token":
            return []
        if kind in ("block", "oneof"):
            parts = argument[b"arguments"]
            return self._sequence(parts if kind == "block" else (self.chance.choice(parts),), command)
        return [self.chance.choice(self._choices(name, kind, command))]

    def _choices(self, name: str, kind: str, command: str) -> Words:
        if kind == "key" or name in KEYS:
            return self.keys
        if name in ("tag", "prefix"):
            return [self.keys[0], self.keys[0] + "+"]
        if name == "serialized-value":
            return self.payloads
        if (command, name) == ("xreadgroup", "id"):
            return [">", ">", ">", "0"]
        if (command, name) == ("xautoclaim", "start"):
            return IDS
        if name in BY_NAME:
            return BY_NAME[name]
        return {"integer": NUMBERS * 3 + LARGE_NUMBERS, "double": DOUBLES}.get(kind, self.texts)
