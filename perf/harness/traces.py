"""Recorded requests of a cache."""

import lzma
import struct
from pathlib import Path


def read_trace(path: Path, count: int) -> list[int]:
    """The first keys of a file of big-endian 4-byte keys, packed with xz."""
    with lzma.open(path) as file:
        return [key for (key,) in struct.iter_unpack(">I", file.read(4 * count))]
