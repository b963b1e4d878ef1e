"""Reads a callgrind profile: https://valgrind.org/docs/manual/cl-format.html"""

import collections
import os
from dataclasses import dataclass, field

from . import CannotMeasure

ALLOCATORS = {"malloc", "calloc", "realloc", "aligned_alloc", "posix_memalign", "memalign"}


@dataclass
class Profile:
    # By function, without what it calls.
    instructions: collections.Counter[str] = field(default_factory=collections.Counter)
    allocations: int = 0
    system_calls: int = 0


def read(text: str, program: str | None = None) -> Profile:
    """With `program`, only that file and the Swift runtime count for instructions and allocations."""
    profile, calls_column = Profile(), 0
    library = function = callee = ""
    is_cost_of_call = False
    for line in text.splitlines():
        kind, _, rest = line.partition("=")
        is_counted = not program or library == program or library.startswith("libswift")
        if line.startswith("events:"):
            calls_column = line.split().index("sysCount")
        elif kind == "ob":
            library = os.path.basename(rest)
        elif kind == "fn":
            # A function without a symbol is known by its address, which says nothing to a reader.
            function = library if rest.startswith("0x") else rest
        elif kind == "cfn":
            callee = rest.partition("@")[0]
        elif kind == "calls":
            is_cost_of_call = True
            if is_counted and callee in ALLOCATORS and function.partition("@")[0] not in ALLOCATORS:
                profile.allocations += int(rest.split()[0])
        elif line[:1] in tuple("0123456789+-*"):
            if not is_cost_of_call:
                costs = line.split()
                profile.instructions[function] += int(costs[1]) if is_counted and len(costs) > 1 else 0
                # lockstep.c waits through `syscall`, and counts the node's own uses of it.
                profile.system_calls += int(costs[calls_column]) if len(costs) > calls_column and function != "syscall" else 0
            is_cost_of_call = False
    if not profile.instructions.total():
        raise CannotMeasure("callgrind has counted nothing")
    return profile
