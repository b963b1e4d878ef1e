"""Ports for test servers, safe under pytest-xdist and with several test runs at once.

All test processes of a user advance one cursor, kept in a locked file, through the range. A port is therefore not handed out
again until the whole range has been used, even while its server is still starting or is down for a restart.
"""

import fcntl
import os
import socket
import tempfile
from pathlib import Path

from . import settings

BUS_OFFSET = 10_000
# A client port and the core ports of four cores.
RUN_MIN = 5
CURSOR = Path(tempfile.gettempdir()) / f"coronet-test-ports-{os.getuid()}-{settings.PORTS}"


def free_port(run: int = 1) -> int:
    """The first of `run` free ports in a row, at least RUN_MIN. Their cluster bus ports are free too."""
    low, high = (int(part) for part in settings.PORTS.split("-"))
    run = max(run, RUN_MIN)
    with open(os.open(CURSOR, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600), "r+b", buffering=0) as cursor:
        fcntl.flock(cursor, fcntl.LOCK_EX)
        first = int.from_bytes(cursor.read(4), "little")
        for _ in range((high - low + 1) // run):
            if not low <= first <= high - run + 1:
                first = low
            ports = [port + offset for port in range(first, first + run) for offset in (0, BUS_OFFSET)]
            if all(_is_free(port) for port in ports if port <= 65535):
                os.pwrite(cursor.fileno(), (first + run).to_bytes(4, "little"), 0)
                return first
            first += run
    raise RuntimeError(f"no {run} free ports in a row in {settings.PORTS}: set CORONET_TEST_PORTS to a wider range")


def _is_free(port: int) -> bool:
    with socket.socket() as probe:
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True
