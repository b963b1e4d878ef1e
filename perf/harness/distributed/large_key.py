"""What it costs both sides when one large list travels: extra memory, and the longest turn."""

import random
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from ..servers import Contender
from .rig import REPLICA_CPU, ask, follow, form_cluster, node, wait_for

KEY = "large"
EXTRA_PERCENT_MAX = 10
TURN_MILLIS_MAX = 5
TIMEOUT_SECONDS = 600


@dataclass(frozen=True)
class Shape:
    """The list."""

    elements: int
    element_bytes: int


@dataclass(frozen=True)
class Side:
    """The figures of the sender or the receiver."""

    name: str
    seconds: float
    extra_bytes: int
    extra_percent: float
    turn_millis: float

    @property
    def meets_targets(self) -> bool:
        return self.extra_percent <= EXTRA_PERCENT_MAX and self.turn_millis <= TURN_MILLIS_MAX


def full_sync(binary: str, shape: Shape) -> list[Side]:
    with _node(binary) as primary, _node(binary, [REPLICA_CPU]) as replica:
        _fill(primary, shape)
        return _measure(primary, replica, shape, lambda: follow(replica, primary))


def slot_move(binary: str, shape: Shape) -> list[Side]:
    with _node(binary, cluster_enabled="yes") as source, _node(binary, [REPLICA_CPU], cluster_enabled="yes") as target:
        form_cluster([source], [target])
        _fill(source, shape)
        slot, target_id = ask(source, "CLUSTER", "KEYSLOT", KEY), ask(target, "CLUSTER", "MYID")
        return _measure(source, target, shape, lambda: ask(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", target_id))


def region_link(binary: str, shape: Shape) -> list[Side]:
    """The passive region starts when the list is complete, so it gets a copy and not the pushes."""
    east, west = _node(binary, region="east"), _node(binary, [REPLICA_CPU], region="west", region_mode="passive")
    east.directives.append(("region-peer", ["west", *west.address]))
    west.directives.append(("region-peer", ["east", *east.address]))
    with east:
        wait_for(lambda: _replies(east, "DEL", KEY) == 0, "the active region takes no writes", 60)
        _fill(east, shape)
        with west:
            return _measure(east, west, shape, lambda: None)


PATHS: dict[str, Callable[[str, Shape], list[Side]]] = {"full-sync": full_sync, "slot-move": slot_move, "region-link": region_link}


def _node(binary: str, cpus: Sequence[int] = (0,), **directives: str) -> Contender:
    """Without huge pages: a growing arena prepares up to 64 MiB of those ahead, whether a key travels or not."""
    return node(binary, cpus, huge_pages="no", **directives)


def _replies(server: Contender, *words: object) -> object:
    """The reply to one command, which may be an error."""
    with server.connect(timeout=60) as connection:
        return connection.ask(*words)


def _fill(server: Contender, shape: Shape) -> None:
    """In commands of about 100 kB, so that no large buffer is left that the transfer could reuse."""
    chance, batch = random.Random(1), max(1, 100_000 // shape.element_bytes)
    with server.connect(timeout=60) as connection:
        for first in range(0, shape.elements, batch):
            end = min(first + batch, shape.elements)
            reply = connection.ask("RPUSH", KEY, *(chance.randbytes(shape.element_bytes) for _ in range(first, end)))
            if reply != end:
                raise RuntimeError(f"RPUSH: {reply}")


def _measure(sender: Contender, receiver: Contender, shape: Shape, begin: Callable[[], object]) -> list[Side]:
    """Extra memory is the growth of the peak resident size; on the receiver, without the list itself."""
    list_bytes = int(ask(sender, "MEMORY", "USAGE", KEY))
    sides = [("sender", sender, sender.rss()), ("receiver", receiver, receiver.rss() + list_bytes)]
    for _, server, _ in sides:
        ask(server, "CONFIG", "RESETSTAT")
        server.forget_peak()
    began = time.monotonic()
    begin()
    wait_for(lambda: _replies(receiver, "LLEN", KEY) == shape.elements, "the list did not arrive", TIMEOUT_SECONDS)
    seconds = time.monotonic() - began
    figures = []
    for name, server, expected in sides:
        extra = max(0, server.peak_rss() - expected)
        figures.append(Side(name, seconds, extra, 100 * extra / list_bytes, int(server.info("coronet")["longest_turn_usec"]) / 1000))
    return figures
