"""Servers in restricted surroundings, and whether the tests themselves run in such."""

import ctypes
import errno
import os
import re
import sys
from pathlib import Path

import pytest

from .server import Server

IO_URING_SETUP = 425


def _has_io_uring() -> bool:
    """Asks the kernel, not Coronet: a fault in Coronet's io_uring setup must fail tests rather than skip them."""
    if [int(number) for number in re.findall(r"\d+", os.uname().release)[:2]] < [6, 1]:
        return False
    ctypes.CDLL(None, use_errno=True).syscall(IO_URING_SETUP, 1, None)
    return ctypes.get_errno() == errno.EFAULT


HAS_IO_URING = _has_io_uring()
needs_io_uring = pytest.mark.skipif(not HAS_IO_URING, reason="io_uring is not available here")


def without(*calls: str) -> list[str]:
    """A command prefix under which these system calls fail with EPERM."""
    return [sys.executable, str(Path(__file__).with_name("forbid.py")), ",".join(calls)]


# What Docker's default seccomp profile refuses of the calls that a node makes.
CONTAINER = without("io_uring_setup", "io_uring_enter", "io_uring_register", "mbind", "get_mempolicy")


class WrappedServer(Server):
    """A server started through a command prefix that ends in exec."""

    def __init__(self, prefix: list[str], directives: dict[str, object] | None = None, cores: int = 2) -> None:
        super().__init__(directives=directives or {}, cores=cores)
        self.prefix = prefix

    def arguments(self) -> list[str]:
        return [*self.prefix, *super().arguments()]
