"""How a load becomes bytes.

A load is a template: commands separated by `;`, with these placeholders. `n` is the size: 10, 100, 1,000 or 10,000.

    {key} {other}   keys that hold the load's data; half of their members are the same
    {small}         a key of the same type with 10 members
    {new} {new2}    keys of this operation alone, which do not exist at first
    {value}         10 n bytes
    {member}        a member in the second half of {key}; no other operation of a round has the same key and member
    {index} {id}    its position, score and stream ID
    {fresh}         a member that no key has
    {n} {bytes}     the size, and the length of {value}
    {script} {sha}  the load's script
    *NAME           several words; see `_several`
"""

import binascii
import functools
import hashlib
import itertools
import json
import random
import re
from dataclasses import dataclass

SIZES = (10, 100, 1000)
# Measured only on request.
LARGE_SIZE = 10_000
CONNECTIONS = 16
CONNECTIONS_MAX = 64
PIPELINE = 16
# Keys for each connection. Operations share the larger keys, so that filling stays cheap.
KEYS_BY_SIZE = {10: 16, 100: 4, 1000: 1, LARGE_SIZE: 1}
ROLES = ("key", "other", "small")
# The database with the originals from which each load's keys are copied.
ORIGINALS = 1
# As `restore`: copy the keys from their originals again.
REFILL = "refill"
FUTURE_SECONDS = 4_000_000_000


@dataclass(frozen=True)
class Load:
    """One operation, which is usually one command."""

    template: str
    data: str = ""
    # Runs once for each operation before the first round.
    prepare: str = ""
    # Undoes the operation after each round. Its cost is not counted.
    restore: str = ""
    label: str = ""
    script: str = ""
    pipeline: int = PIPELINE
    # Sent first, on a second connection, and counted: a consumer that blocks.
    consumer: str = ""
    # Sent once on each of n / 10 further connections, which then get one message for each operation.
    subscribe: str = ""
    # The arguments of CLIENT TRACKING for the connections that send the load, which then speak RESP3.
    tracking: str = ""
    # The same for n / 10 further connections, which only listen.
    listening: str = ""
    # What the peers run in place of a command that only Coronet has.
    for_peers: str = ""
    # A peer that has the command but not this option.
    without: str = ""
    is_sized: bool = True
    # A pipeline has the first command of every operation, then the second, and so on. A transaction counts as one.
    is_sorted: bool = False

    @property
    def name(self) -> str:
        return self.label or self.template.replace("{", "").replace("}", "")

    @property
    def sizes(self) -> tuple[int, ...]:
        if not self.is_sized:
            return SIZES[:1]
        # These would need a thousand connections, or seconds for one command.
        return SIZES if self.subscribe or self.listening or self.template.startswith("LCS") else (*SIZES, LARGE_SIZE)


@dataclass(frozen=True)
class Batch:
    requests: bytes = b""
    replies: int = 0


def batch(commands: list[list[str]]) -> Batch:
    text = "".join(f"*{len(words)}\r\n" + "".join([f"${len(word)}\r\n{word}\r\n" for word in words]) for words in commands)
    return Batch(text.encode("latin-1"), len(commands))


def tracking(arguments: str, client_id: int = 0) -> Batch:
    """`{self}` in the arguments is the connection's own ID."""
    arguments = arguments.format(self=client_id)
    return batch([["HELLO", "3"], ["CLIENT", "TRACKING", "OFF"], ["CLIENT", "TRACKING", *arguments.split()]])


def command_names(template: str) -> set[str]:
    """As the command table has them: `get`, and `xinfo|stream` beside `xinfo`."""
    commands = [command.lower().split() for command in template.split(";") if command]
    return {"|".join(words[:count]) for words in commands for count in (1, 2)}


@functools.cache
def key_name(role: str, number: int) -> str:
    """Half of each role's keys lie on each of two cores, and the keys of two roles on different cores in half of the operations."""
    mask = {"key": 1, "other": 2, "small": 4, "new": 8, "new2": 3}[role]
    names = (f"{role}:{number}:{suffix}" for suffix in range(1000))
    return next(name for name in names if binascii.crc_hqx(name.encode(), 0) % 16384 // 8192 == (number & mask).bit_count() % 2)


@functools.cache
def _value(length: int, seed: int = 0) -> str:
    return "".join(random.Random(seed).choices("abcdefghijklmnopqrstuvwxyz", k=length))


@functools.cache
def _document(size: int) -> str:
    return json.dumps({f"field{number}": f"value {number}" for number in range(size // 2)})


def _member(index: int) -> str:
    return f"member:{index:05}"


def original(data: str, size: int, role: str) -> tuple[str, Batch]:
    """The name of the key that `role` is copied from, and the commands that make it."""
    return _original(data, SIZES[0] if role == "small" else size, role == "other")


@functools.cache
def _original(data: str, size: int, is_shifted: bool) -> tuple[str, Batch]:
    key, first = f"{data}:{size}:{is_shifted}", size // 2 * is_shifted
    chance = random.Random(first)
    indexes = chance.sample(range(first, first + size), size)
    members = [_member(index) for index in indexes]

    def each(*templates: str) -> list[str]:
        return [word.format(index=index, member=_member(index)) for index in indexes for word in templates]

    stream = [["XADD", key, f"{index + 1}-0", "sensor", _member(index), "reading", str(index)] for index in range(size)]
    group = [*stream, ["XGROUP", "CREATE", key, "group", "0"]]
    places = [word for name in members for word in (f"{chance.uniform(13, 14):.5f}", f"{chance.uniform(52, 53):.5f}", name)]
    fields = ["HSET", key, *each("{member}", "{index}")]
    commands = {
        "string": [["SET", key, _value(10 * size, first)]],
        "short string": [["SET", key, _value(size // 2, first)]],
        "number": [["SET", key, "1000"]],
        "zeros": [["SETBIT", key, str(80 * size - 1), "1"]],
        "json": [["SET", key, _document(size)]],
        "512 KiB": [["SETRANGE", key, str(512 * 1024 - 1), "x"]],
        "hash": [fields],
        "expiring hash": [fields, ["HEXPIREAT", key, str(FUTURE_SECONDS), "FIELDS", str(size), *members]],
        "list": [["RPUSH", key, *sorted(members)]],
        "numbers": [["RPUSH", key, *each("{index}")]],
        "set": [["SADD", key, *members]],
        "integer set": [["SADD", key, *each("{index}")]],
        "zset": [["ZADD", key, *each("{index}", "{member}")]],
        "lexical zset": [["ZADD", key, *each("0", "{member}")]],
        "geo": [["GEOADD", key, *places]],
        "hll": [["PFADD", key, *map(_member, range(10 * first, 10 * (first + size)))]],
        "stream": stream,
        "group": group,
        "pending": [*group, ["XREADGROUP", "GROUP", "group", "reader", "STREAMS", key, ">"]],
    }
    return key, batch(commands[data])


class Requests:
    """The batches of one load at one size, by connection. All servers get the same bytes."""

    def __init__(self, load: Load, size: int, connections: int = CONNECTIONS) -> None:
        self.load, self.size, self.connections = load, size, connections
        text = " ".join((load.template, load.prepare, load.restore, load.consumer))
        self.roles = [role for role in ROLES if load.data and f"{{{role}}}" in text]
        self._keys = connections * (PIPELINE if load.restore == REFILL else KEYS_BY_SIZE[size])
        self._sha = hashlib.sha1(load.script.encode()).hexdigest()
        self._batches: dict[tuple[str, int], Batch] = {}

    def of(self, template: str, connection: int, payload: str = "") -> Batch:
        """`payload` is the server's own DUMP of the data."""
        if (template, connection) not in self._batches or payload:
            kinds = re.findall(r"MULTI;.*?EXEC|[^; ][^;]*", template) if self.load.is_sorted else [template]
            made = []
            for kind, operation in itertools.product(kinds, self._operations(connection)):
                values = self._values(operation) | {"payload": payload}
                made += [self._words(command.split(), operation, values) for command in kind.split(";") if command]
            self._batches[template, connection] = batch(made)
        return self._batches[template, connection]

    def subscription(self) -> Batch:
        words = self._words(self.load.subscribe.split(), 0, self._values(0))
        return Batch(batch([words]).requests, len(words) - 1)

    def copies(self, connections: range) -> Batch:
        """Makes the keys that these connections use and no earlier one does."""
        numbers = [number for connection in connections for number in self._operations(connection) if number < self._keys]
        sources = {role: original(self.load.data, self.size, role)[0] for role in self.roles}
        return batch([["COPY", sources[role], key_name(role, number), "DB", "0", "REPLACE"] for role in sources for number in numbers])

    def _operations(self, connection: int) -> list[int]:
        """In an order that does not alternate between the cores."""
        return random.Random(connection).sample(range(connection * self.load.pipeline, (connection + 1) * self.load.pipeline),
                                                self.load.pipeline)  # fmt: skip

    def _values(self, operation: int) -> dict[str, str]:
        index = self.size // 2 + operation // self._keys * (self.size // 40)
        return {
            **{role: key_name(role, operation % self._keys) for role in ROLES},
            **{role: key_name(role, operation) for role in ("new", "new2")},
            "value": _value(10 * self.size),
            "member": _member(index),
            "index": str(index),
            "id": f"{index + 1}-0",
            "fresh": f"fresh:{operation:06}",
            "n": str(self.size),
            "fifth": str(self.size // 5),
            "bytes": str(10 * self.size),
            "future": str(FUTURE_SECONDS),
            "script": self.load.script,
            "sha": self._sha,
        }

    def _words(self, words: list[str], operation: int, values: dict[str, str]) -> list[str]:
        made = []
        for word in words:
            made += self._several(word[1:], operation) if word[0] == "*" and word[1:].isalpha() else [word.format_map(values)]
        return made

    def _several(self, name: str, operation: int) -> list[str]:
        """n / 5 items, which `{fifth}` counts."""
        each = {
            "keys": ["many:{operation}:{index}"],
            "pairs": ["many:{operation}:{index}", _value(64)],
            "members": ["member:{index:05}"],
            "fields": ["member:{index:05}", "{index}"],
            "scored": ["{index}", "member:{index:05}"],
            "patterns": ["topic:{index}:*"],
        }[name]
        return [word.format(operation=operation, index=index) for index in range(0, self.size, 5) for word in each]
