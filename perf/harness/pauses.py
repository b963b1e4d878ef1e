"""What of a client's wait the machine is to blame for, as `pauses.c` tells it."""

from bisect import bisect_left
from dataclasses import dataclass

# A snapshot has taken its instant and written its first chunks by then.
BEGINNING_NANOS = 50_000_000


@dataclass(frozen=True)
class Pauses:
    """Waits for answers in nanoseconds: as clients had them, and without the time in which the machine stood still."""

    asked: int
    waits: tuple
    own: tuple
    latest: int
    # The longest wait right behind the command, as clients had it. So short a time the machine seldom disturbs.
    at_beginning: int

    @staticmethod
    def parse(text: str, began: int = 0) -> "Pauses":
        """`began`: when the command was sent, by the monotonic clock."""
        spells = {"wait": [], "late": [], "asked": []}
        for line in text.splitlines():
            kind, *numbers = line.split()
            spells[kind].append(tuple(int(number) for number in numbers))
        standstill = union(spells["late"])
        return Pauses(
            asked=spells["asked"][0][0],
            waits=tuple(to - since for since, to in spells["wait"]),
            own=tuple(to - since - overlap(standstill, since, to) for since, to in spells["wait"]),
            latest=max((to - since for since, to in spells["late"]), default=0),
            at_beginning=max((to - since for since, to in spells["wait"] if began < to and since < began + BEGINNING_NANOS), default=0))

    def __add__(self, other: "Pauses") -> "Pauses":
        return Pauses(self.asked + other.asked, self.waits + other.waits, self.own + other.own, max(self.latest, other.latest),
                      max(self.at_beginning, other.at_beginning))


def union(spells) -> list:
    """The same time, each moment once: (from, to) in order, none touching the next."""
    merged = []
    for since, to in sorted(spells):
        if merged and since <= merged[-1][1]:
            merged[-1] = (merged[-1][0], max(merged[-1][1], to))
        else:
            merged.append((since, to))
    return merged


def overlap(spells, since: int, to: int) -> int:
    """How long of a time `spells`, as `union` returns them, take."""
    index = bisect_left(spells, since, key=lambda spell: spell[1])
    taken = 0
    while index < len(spells) and spells[index][0] < to:
        taken += min(to, spells[index][1]) - max(since, spells[index][0])
        index += 1
    return taken
