"""The Redis that replies are compared with, and the one table of where a release of Redis differs from Coronet.

Coronet announces 7.4. So Redis 7.0 differs where 7.2 or 7.4 changed a reply, and Redis 8 where a later release did.
"""

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from . import peers, settings
from .resp import ErrorReply, Incomplete, parse

Words = list[bytes]
_FRACTION = re.compile(rb"-?[0-9]+(\.[0-9]+)?(e[-+][0-9]+)?")
_DOUBLE = re.compile(rb"(?m)^,[^\r]*")
_LOWEST = b"%d" % -(2**63)


def numbers(value: Any) -> Any:
    """A parsed reply in which fractions and large numbers have one spelling. Redis 7.0 rounds coordinates to 17 places."""
    if isinstance(value, list | tuple):
        return [numbers(item) for item in value]
    if isinstance(value, dict):
        return {name: numbers(item) for name, item in value.items()}
    if isinstance(value, bytes) and _FRACTION.fullmatch(value) and (len(value) > 17 or not value.lstrip(b"-").isdigit()):
        value = float(value)
    return f"{value:.9e}" if isinstance(value, float) and 0 < abs(value) < 0.1 else repr(value) if isinstance(value, float) else value


def without(value: Any, *names: bytes) -> Any:
    """A parsed reply without these fields, at any depth."""
    if isinstance(value, dict):
        return {name: without(item, *names) for name, item in value.items() if name not in names}
    if not isinstance(value, list):
        return value
    dropped = {index + step for index, item in enumerate(value) if index % 2 == 0 and item in names for step in (0, 1)}
    return [without(item, *names) for index, item in enumerate(value) if index not in dropped]


def _refused(reply: Any, text: str = "") -> bool:
    return isinstance(reply, ErrorReply) and text in reply


def _apart_from(*names: bytes) -> Callable[[Words, Any, Any], bool]:
    return lambda _, ours, theirs: bool(without(ours, *names) == without(theirs, *names))


@dataclass(frozen=True)
class Difference:
    release: int
    # Empty for all commands.
    commands: str
    what: str
    # Whether it is the reason for two parsed replies to these words, which are in upper case.
    explains: Callable[[Words, Any, Any], bool]


STREAM_FIELDS_NOT_IN_7 = (b"inactive", b"active-time", b"lag", b"entries-read")
STREAM_FIELDS_OF_8 = (b"idmp-duration", b"idmp-maxsize", b"pids-tracked", b"iids-tracked", b"iids-added", b"iids-duplicates",
                      b"nacked-count")

DIFFERENCES = [
    Difference(7, "", "writes numbers with 17 digits", lambda _, ours, theirs: numbers(ours) == numbers(theirs)),
    Difference(7, "BITCOUNT BITPOS", "looks at the key before the arguments", lambda _, ours, theirs: _refused(ours, "ERR") and (
        theirs in (0, -1) or _refused(theirs, "WRONGTYPE"))),
    Difference(7, "ZRANK ZREVRANK", "lacks WITHSCORE", lambda words, _, theirs: len(words) == 4 and _refused(theirs, "wrong number")),
    Difference(7, "SCAN SSCAN ZSCAN", "does not know NOVALUES", lambda _, ours, theirs: _refused(ours, "NOVALUES") and _refused(theirs)),
    Difference(7, "LREM HRANDFIELD", "has another range of counts", lambda words, ours, _: _LOWEST in words and _refused(ours, "range")),
    Difference(7, "XREAD XREADGROUP", "lacks the ID +", lambda words, ours, theirs: _refused(theirs) and (
        b"+" in words or _refused(ours, "Unbalanced"))),
    Difference(7, "XINFO", "lacks a consumer's activity, and counts trimmed entries as lag", _apart_from(*STREAM_FIELDS_NOT_IN_7)),
    Difference(7, "COMMAND", "wants an argument behind GETKEYS's command", lambda words, ours, theirs: len(words) == 3 and (
        _refused(theirs, "'command|getkeys") and _refused(ours))),
    Difference(7, "EVAL", "calls a log level a debug level", lambda _, ours, theirs: _refused(ours, "log level") and (
        ours.replace("log level", "debug level") == theirs)),
    Difference(8, "", "shortens the error for an unknown command without arguments", lambda _, ours, theirs: _refused(theirs) and (
        ours == f"{theirs}, with args beginning with: ")),
    Difference(8, "SCAN HSCAN SSCAN ZSCAN", "refuses empty and negative cursors", lambda words, _, theirs: (
        _refused(theirs, "invalid cursor") and words[1 if words[0] == b"SCAN" else 2][:1] in (b"", b"-", b"\0"))),
    Difference(8, "SCAN HSCAN SSCAN ZSCAN", "takes a blank before a cursor", lambda words, ours, _: (
        _refused(ours, "invalid cursor") and words[1 if words[0] == b"SCAN" else 2][:1].isspace())),
    Difference(8, "HELLO", "lists the module of vector sets", lambda _, ours, theirs: "vectorset" in repr(theirs) and (
        without(ours, b"version", b"id", b"modules") == without(theirs, b"version", b"id", b"modules"))),
    Difference(8, "LSET LINDEX", "finds an element at the lowest index", lambda words, _, __: words[2:3] == [_LOWEST]),
    Difference(8, "LSET", "cuts the index to 32 bits", lambda words, ours, _: (
        _refused(ours, "index out of range") and abs(int(words[2])) >= 2**31)),
    Difference(8, "SORT SORT_RO", "does not take an empty string for 0", lambda words, ours, theirs: (
        _refused(theirs, "converted into double") and isinstance(ours, list) and (b"" in ours or b"LIMIT" in words))),
    Difference(8, "DUMP FUNCTION", "writes a later RDB version", lambda _, ours, theirs: (
        isinstance(ours, bytes) and isinstance(theirs, bytes) and ours[-10:-8] == b"\x0a\0" and ours[:-10] == theirs[:-10])),
    Difference(8, "OBJECT", "embeds a string by the length of its key too", lambda _, ours, theirs: (ours, theirs) == (b"embstr", b"raw")),
    Difference(8, "XINFO", "always has the fields of idempotent XADD and XNACK", _apart_from(*STREAM_FIELDS_OF_8)),
]

# The fields of COMMAND INFO that differ.
COMMAND_FACTS: dict[int, dict[str, set[str]]] = {
    7: {
        **dict.fromkeys(["blmove", "blpop", "brpop", "brpoplpush", "bzpopmax", "bzpopmin"], {"flags"}),
        **dict.fromkeys(["zrank", "zrevrank", "command|getkeys", "command|getkeysandflags"], {"arity"}),
        **dict.fromkeys(["msetnx", "randomkey", "scan", "acl|deluser", "acl|save", "acl|setuser", "client|setname", "config|resetstat",
                         "config|rewrite", "latency|reset"], {"tips"}),
        "sinterstore": {"specs"},
        "wait": {"flags", "categories"},
    },
    8: dict.fromkeys(["subscribe", "psubscribe", "ssubscribe", "wait"], {"flags"}),
}


def _release(peer: str) -> int:
    """Which rows of the tables apply to this program."""
    return 7 if peers.version(peer) < (7, 2) else 8


def different_facts(peer: str) -> dict[str, set[str]]:
    """By command, the fields of COMMAND INFO in which this program differs."""
    return COMMAND_FACTS[_release(peer)]


def agree(command: Sequence[Any], ours: bytes, theirs: bytes, peer: str = settings.ORACLE) -> bool:
    """Whether two raw replies are equal, or differ as the table says of the program `peer`."""
    if ours == theirs:
        return True
    release = _release(peer)
    words = [(word if isinstance(word, bytes) else str(word).encode()).upper() for word in command]
    try:
        values = parse(ours), parse(theirs)
    except (Incomplete, ValueError):
        return False
    name = words[0].decode(errors="replace") if words else ""
    if repr(values[0]) == repr(values[1]):
        # Only the frames differ, or the digits of RESP3's doubles.
        return release == 7 and _DOUBLE.sub(b",", ours) == _DOUBLE.sub(b",", theirs)
    return any(
        row.release == release and (not row.commands or name in row.commands.split()) and row.explains(words, *values)
        for row in DIFFERENCES
    )


def ask_both(ours: Any, theirs: Any, *command: Any) -> Any:
    """Coronet's reply, which must agree with the oracle's."""
    our_reply, their_reply = ours.command(*command), theirs.command(*command)
    assert agree(command, our_reply, their_reply), (command[:8], our_reply[:300], their_reply[:300])
    return parse(our_reply)
