"""Logins, and calls of every command made up from what COMMAND and COMMAND DOCS say."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from .resp import Connection

KEY = object()
Fields = dict[bytes, Any]


def log_in(connection: Connection, user: str, password: str = "pw") -> Connection:
    assert connection.ask("AUTH", user, password) == b"OK"
    return connection


def table(connection: Connection) -> Iterator[tuple[list[str], int, list[bytes]]]:
    """The words, arity and flags of every command and subcommand. Needs RESP3."""
    for entry in connection.ask("COMMAND"):
        containers = [] if entry[9] and entry[1] != -1 else [entry]
        for name, arity, flags, *_ in containers + entry[9]:
            yield name.decode().split("|"), arity, flags


def shortest_calls(connection: Connection) -> list[tuple[list[str], list[bytes]]]:
    """One call of each command, with its flags. The filler is no number, so no call names a port to connect to."""
    return [(words + ["x"] * (abs(arity) - len(words)), flags) for words, arity, flags in table(connection)]


def keyed_calls(connection: Connection) -> list[list[object]]:
    """Calls with KEY for each key. They follow the documented syntax, so they do not depend on the key specs."""
    calls: list[list[object]] = []
    for container, described in connection.ask("COMMAND", "DOCS").items():
        for name, docs in (described.get(b"subcommands") or {container: described}).items():
            if name != b"migrate":
                calls += [[*name.decode().split("|"), *form] for form in _forms(docs.get(b"arguments", []))]
    return [call for call in calls if KEY in call]


def _forms(arguments: list[Fields]) -> list[list[object]]:
    """The required arguments, combined with each optional one and each alternative that has a key."""
    forms: list[list[object]] = [[]]
    for argument in arguments:
        choices = _choices(argument)
        keyed = [choice for choice in choices if KEY in choice]
        wanted = [[], *keyed] if b"optional" in argument.get(b"flags", []) else keyed or choices[:1]
        forms = [form + choice for form in forms for choice in wanted]
    return forms


def _choices(argument: Fields) -> list[list[object]]:
    token: list[object] = [argument[b"token"].decode()] if b"token" in argument else []
    kind = argument[b"type"]
    if kind == b"oneof":
        return [token + choice for part in argument[b"arguments"] for choice in _choices(part)]
    if kind == b"block":
        return [token + form for form in _forms(argument[b"arguments"])]
    return [token if kind == b"pure-token" else [*token, KEY if kind == b"key" else "1"]]


def with_keys(call: list[object], key: str, at: int | None = None, other: str = "") -> list[object]:
    """`key` for every KEY; or only at one index, and `other` elsewhere."""
    return [word if word is not KEY else key if at in (None, index) else other for index, word in enumerate(call)]
