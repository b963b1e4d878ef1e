"""The command families that ../families describes: random commands, and a table of writes."""

import random
import re
import tomllib
from dataclasses import dataclass
from pathlib import Path
from typing import Any

FAMILIES = {path.stem: tomllib.loads(path.read_text()) for path in sorted((Path(__file__).parent.parent / "families").glob("*.toml"))}
WORDS = {name: choices for family in FAMILIES.values() for name, choices in family.get("words", {}).items()}
BAD = ["", "x", "-1", "1.5", "nan", "COUNT", "9223372036854775808"]


def listed(key: str) -> list[str]:
    """The entries of one list, from all families."""
    return [entry for family in FAMILIES.values() for entry in family.get(key, [])]


def expand(template: str, chance: random.Random) -> list[str]:
    while (optional := re.search(r"(?<= )\[([^\[\]]*)\]", template)) is not None:
        template = template[: optional.start()] + (optional[1] if chance.random() < 0.5 else "") + template[optional.end() :]
    return [word for part in template.split() for word in _words(part, chance)]


def _words(part: str, chance: random.Random) -> list[str]:
    # Sizes on both sides of the limits of the packed encodings.
    match part:
        case "<empty>":
            return [""]
        case "<long>":
            return ["long" * chance.choice([17, 300])]
        case "<many>":
            return [f"m{chance.randrange(400)}" for _ in range(chance.choice([5, 20, 200]))]
        case "<manyScored>":
            return [word for member in _words("<many>", chance) for word in (str(chance.randrange(1, 50)), member)]
    return expand(chance.choice(WORDS[part[1:-1]]), chance) if re.fullmatch(r"<\w+>", part) else [part]


def random_command(templates: list[str], chance: random.Random) -> list[str]:
    name, *arguments = expand(chance.choice(templates), chance)
    # A bad argument must not remove a time-out, SORT's order, or the equal scores that ranges of names need.
    if {"0.001", "BLOCK", "BY"} & set(arguments) or [name, *arguments[:1]] == ["ZADD", "names"] or len(arguments) > 20:
        return [name, *arguments]
    words = [chance.choice(BAD) if place > 0 and chance.random() < 0.01 else word for place, word in enumerate(arguments)]
    # For SORT an empty weight is 0 in Redis 7 and here, but an error in Redis 8, which would then store nothing.
    if name == "SET" and words[0].startswith("weight:"):
        words[1] = words[1] or "x"
    # Redis 7.0 lacks AGGREGATE COUNT.
    return [name, *("x" if pair == ("AGGREGATE", "COUNT") else pair[1] for pair in zip([name, *words], words, strict=False))]


@dataclass
class Write:
    line: str
    setup: list[list[str]]
    command: list[str]
    keys: list[str]
    is_random: bool
    is_standalone: bool
    is_newer: bool


def writes(prefixes: tuple[str, str, str]) -> list[Write]:
    """Every line of `writes`, each with keys of its own that begin with these hash tags."""
    table = []
    for number, line in enumerate(listed("writes")):
        text = line.lstrip("?!+")
        marks = line.removesuffix(text)
        keys = [f"{prefix}{number}{letter}" for prefix, letter in zip(prefixes, "abc", strict=True)]
        for letter, key in zip("abc", keys, strict=True):
            text = text.replace(f"${letter}", key)
        *setup, command = (part.split() for part in text.split(";"))
        table.append(Write(line, setup, command, keys, "?" in marks, "!" in marks, "+" in marks))
    return table


def contents(connection: Any, key: str | bytes) -> tuple[bytes, Any, bool]:
    """A key's type, its value and whether it expires, read over RESP2 with commands that every server has."""
    kind = connection.ask("TYPE", key)
    value = None
    match kind:
        case b"string":
            value = connection.ask("GET", key)
        case b"list":
            value = connection.ask("LRANGE", key, 0, -1)
        case b"set":
            value = sorted(connection.ask("SMEMBERS", key))
        case b"zset":
            flat = connection.ask("ZRANGE", key, 0, -1, "WITHSCORES")
            value = list(zip(flat[::2], map(float, flat[1::2]), strict=True))
        case b"hash":
            flat = connection.ask("HGETALL", key)
            value = dict(zip(flat[::2], flat[1::2], strict=True))
        case b"stream":
            groups = [(group[1], group[7]) for group in connection.ask("XINFO", "GROUPS", key)]
            value = connection.ask("XRANGE", key, "-", "+"), groups, [connection.ask("XPENDING", key, name) for name, _ in groups]
    return kind, value, connection.ask("PTTL", key) > 0
