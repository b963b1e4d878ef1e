"""Bytes per key, by the node's own count of its shards. Resident memory is the scenario `memory` of perf/run."""

from pathlib import Path

from support.resp import encode

from . import nodes
from .loads import SHAPES, Setup, key
from .native import NativeNode

KEYS = 50_000
BATCH = 1000


def bytes_per_key(program: Path, shape: str) -> float:
    words = SHAPES[shape].split()
    with NativeNode(program, Setup([], [])) as node:
        before = int(nodes.info(node.ask, "coronet")["shard_bytes"])
        for first in range(0, KEYS, BATCH):
            node.send_all([encode(words[0], key(number), *words[2:]) for number in range(first, first + BATCH)])
        return (int(nodes.info(node.ask, "coronet")["shard_bytes"]) - before) / KEYS
