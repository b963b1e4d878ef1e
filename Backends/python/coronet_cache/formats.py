"""Keys and tags that are made from a function's arguments by a format string."""

import dataclasses
import datetime
import re
import string
import uuid
from collections.abc import Collection, Mapping
from typing import Any

# Every suffix that this package gives a key begins so.
RESERVED = ":coronet-"
_ADDRESS = re.compile(r" at 0x[0-9a-fA-F]+\b")
_SELF_EVIDENT = (str, int, bytes, float)
_FORMATTER = string.Formatter()
# The width in a format specification such as "04d".
_WIDTH = re.compile(r"(?:.?[<>=^])?[-+ ]?#?(\d+)")


def identifies(value: Any, text: str) -> bool:
    """False if `text`, which is how `value` prints, holds a memory address or leaves out elements. Other values then print alike."""
    if value is None or isinstance(value, _SELF_EVIDENT):
        return True
    has_address = bool(_ADDRESS.search(text)) or f"{id(value):x}" in text or str(id(value)) in text
    if not has_address and "..." not in text:
        return True
    # The suspicious text may be part of a string in a collection.
    parts: Collection[Any]
    if isinstance(value, dict):
        parts = [*value, *value.values()]
    elif isinstance(value, list | tuple | set | frozenset):
        parts = value
    elif dataclasses.is_dataclass(value):
        parts = [getattr(value, field.name) for field in dataclasses.fields(value) if field.repr]
    else:
        # Arrays, data frames and Django's query sets abbreviate themselves.
        return not has_address and not hasattr(value, "shape") and "elements truncated" not in text
    return all(identifies(part, repr(part)) for part in parts)


class Format:
    """A format string such as "file:{owner}:{name}". Its methods raise TypeError for an argument that its text does not identify."""

    def __init__(self, template: str) -> None:
        self._template = template
        # The literal text before each field, and after the last one.
        self._literals = [""]
        self._fields: list[tuple[str, str, str | None]] = []
        for literal, name, specification, conversion in _FORMATTER.parse(template):
            self._literals[-1] += literal
            if name is not None:
                self._fields.append((name, specification or "", conversion))
                self._literals.append("")

    def tag(self, arguments: Mapping[str, Any]) -> str:
        """The plain text, which is what the application invalidates. Values that share a tag by accident only lose a hit."""
        return self._fill(arguments)[0]

    def key(self, arguments: Mapping[str, Any]) -> str:
        """The plain text if it splits back into these arguments from the left. Otherwise the lengths of the fields follow it."""
        text, lengths, splits = self._fill(arguments)
        return text if splits and RESERVED not in text else f"{text}{RESERVED}fields:{','.join(map(str, lengths))}"

    def _fill(self, arguments: Mapping[str, Any]) -> tuple[str, list[int], bool]:
        text, lengths, splits = self._literals[0], [], True
        for number, (name, specification, conversion) in enumerate(self._fields, 1):
            value = _FORMATTER.get_field(name, (), arguments)[0]
            converted, specification = _FORMATTER.convert_field(value, conversion), specification.format_map(arguments)
            field, separator = format(converted, specification), self._literals[number]
            if not identifies(value, converted if conversion else field):
                raise TypeError(
                    f"{{{name}}} in {self._template!r} is a {type(value).__name__}, whose text holds a memory address or is abbreviated, "
                    f"so different values would share it; name an attribute that identifies the value, such as {{{name}.id}}")
            splits = splits and (number == len(self._fields) or _has_clear_end(value, specification, field, separator))
            text += field + separator
            lengths.append(len(field))
        return text, lengths, splits


def _has_clear_end(value: Any, specification: str, field: str, separator: str) -> bool:
    """Whether a reader of the key can tell where the field ends."""
    if isinstance(value, uuid.UUID | datetime.date | datetime.time) and "%-" not in specification:
        return True
    if not separator:
        width = _WIDTH.match(specification)
        return width is not None and int(width[1]) == len(field)
    start = 1 if isinstance(value, int) and value < 0 else 0
    return (field + separator).find(separator, start) == len(field)
