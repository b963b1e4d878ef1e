"""How a value is stored: its encoding, its expiry and its tags."""

import math
import uuid
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Protocol

TAGS_MAX, TAG_BYTES_MAX = 128, 1024

Tags = str | int | uuid.UUID | Iterable["Tags"]


class Serializer(Protocol):
    def dumps(self, value: Any, /) -> Any: ...
    def loads(self, payload: bytes, /) -> Any: ...


# Not frozen, which would triple the cost of making one for each hit.
@dataclass(slots=True)
class Terms:
    """How a value is stored: fresh for `ttl` seconds (None for ever), and then served for `stale` more while it is reloaded."""

    ttl: float | None
    stale: float = 0
    tags: tuple[str, ...] = ()

    def __post_init__(self) -> None:
        if self.stale < 0:
            raise ValueError("stale must not be negative")
        if len(self.tags) > TAGS_MAX:
            raise ValueError(f"a value can have {TAGS_MAX} tags at most")

    @property
    def stores(self) -> bool:
        return self.ttl is None or self.ttl > 0

    def arguments(self) -> list[str | int]:
        words: list[str | int] = []
        if self.ttl is not None:
            words += ["PX", millis(self.ttl + self.stale)]
            if self.stale:
                words += ["SOFT", millis(self.ttl)]
        return [*words, "TAGS", *self.tags] if self.tags else words


def millis(seconds: float) -> int:
    return math.ceil(seconds * 1000)


def _each_tag(tags: Tags) -> Iterator[str]:
    if isinstance(tags, str | int | uuid.UUID) and not isinstance(tags, bool):
        yield f"{tags}"
    elif isinstance(tags, Iterable) and not isinstance(tags, bytes | bytearray | Mapping):
        for tag in tags:
            yield from _each_tag(tag)
    else:
        raise TypeError(f"a tag must be a string, an integer or a UUID, not {type(tags).__name__}")


def tag_names(prefix: str, tags: Tags | None) -> tuple[str, ...]:
    """`tags` is one tag, or a collection of tags and collections. Raises TypeError or ValueError for anything else but None."""
    if tags is None or (isinstance(tags, tuple) and not tags):
        return ()
    names = tuple(prefix + tag for tag in _each_tag(tags))
    for name in names:
        if name == prefix or len(name.encode()) > TAG_BYTES_MAX:
            raise ValueError(f"a tag must have 1 to {TAG_BYTES_MAX} bytes")
    return names
