"""Reads a callgrind profile: https://valgrind.org/docs/manual/cl-format.html"""

import collections
import functools
import os
import re
import subprocess
from dataclasses import dataclass, field

from . import CannotMeasure

ALLOCATORS = {"malloc", "calloc", "realloc", "aligned_alloc", "posix_memalign", "memalign"}
# These never enter the kernel, or lockstep.c counts them.
UNCOUNTED_CALLS = {"clock_gettime", "gettimeofday", "time", "getcpu", "epoll_wait", "io_uring_enter"}
# The C library has other names for these than the kernel.
RENAMED_CALLS = {"send", "recv", "fstatat", "sigaction", "sigprocmask", "pthread_sigmask", "posix_fallocate", "posix_fadvise"}


@dataclass
class Profile:
    # By function, without what it calls.
    instructions: collections.Counter[str] = field(default_factory=collections.Counter)
    allocations: int = 0
    system_calls: int = 0


@functools.cache
def system_call_names() -> set[str]:
    macros = subprocess.run(["cc", "-E", "-dM", "-"], input="#include <sys/syscall.h>", capture_output=True, text=True, check=True)
    return {plain(name) for name in re.findall(r"\bSYS_(\w+)", macros.stdout)} - UNCOUNTED_CALLS | RENAMED_CALLS


def plain(name: str) -> str:
    """Without what tells the variants of one function of the C library apart."""
    return re.sub(r"^__(libc_)?|(64)?(_nocancel)?(@.*)?$", "", name)


def read(text: str, program: str | None = None) -> Profile:
    """With `program`, only that file and the Swift runtime count.

    System calls are the calls of their functions in the C library. Callgrind's own count of them mixes up threads."""
    profile = Profile()
    library = function = callee = ""
    is_counted = is_cost_of_call = False
    for line in text.splitlines():
        kind, _, rest = line.partition("=")
        if kind == "ob":
            library = os.path.basename(rest)
            is_counted = not program or library == program or library.startswith("libswift")
        elif kind == "fn":
            # A function without a symbol is known by its address, which says nothing to a reader.
            function = library if rest.startswith("0x") else rest
        elif kind == "cfn":
            callee = plain(rest)
        elif kind == "calls":
            is_cost_of_call, count = True, int(rest.split()[0]) * is_counted
            if callee in ALLOCATORS and plain(function) not in ALLOCATORS:
                profile.allocations += count
            elif callee in system_call_names():
                profile.system_calls += count
        elif cost := re.fullmatch(r"[-+*\d]+(?: (\d+))?", line):
            if is_counted and not is_cost_of_call:
                profile.instructions[function] += int(cost[1] or 0)
            is_cost_of_call = False
    if not profile.instructions.total():
        raise CannotMeasure("callgrind has counted nothing")
    return profile
