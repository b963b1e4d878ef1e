"""A replica that only acknowledges, so that a measurement shows the primary's cost without that of applying its writes."""

import os
import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager

ACK_SECONDS = 0.1
# The kernel wakes the reader only for so many bytes.
BATCH_BYTES = 32 << 10


@contextmanager
def acknowledging_replica(address: tuple[str, int], cpu: int) -> Iterator[None]:
    """Follows a primary from a thread on `cpu`, and discards what it sends. Raises if the link has ended meanwhile."""
    stops = threading.Event()
    with socket.create_connection(address, timeout=60) as link:
        offset = _sync(link)
        thread = threading.Thread(target=_acknowledge, args=(link, offset, cpu, stops))
        thread.start()
        try:
            yield
            if not thread.is_alive():
                raise ConnectionError("the primary has dropped the replica")
        finally:
            stops.set()
            thread.join()


def _sync(link: socket.socket) -> int:
    """Reads a full sync, and returns the offset behind it."""
    link.sendall(b"PSYNC ? -1\r\n")
    with link.makefile("rb", buffering=0) as stream:
        # A primary sends empty lines while it prepares the snapshot.
        lines = (line for line in stream if line.strip())
        offset, left = int(next(lines).split()[2]), int(next(lines)[1:])
    while left:
        left -= _receive(link, bytearray(min(left, 1 << 20)))
    return offset


def _acknowledge(link: socket.socket, offset: int, cpu: int, stops: threading.Event) -> None:
    os.sched_setaffinity(0, {cpu})
    link.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, BATCH_BYTES)
    link.settimeout(ACK_SECONDS)
    buffer, reads = bytearray(1 << 20), 0
    while not stops.is_set():
        try:
            offset += _receive(link, buffer)
            reads += 1
        except TimeoutError:
            reads = 0
        if reads % 32 == 0:
            link.sendall(b"*3\r\n$8\r\nREPLCONF\r\n$3\r\nACK\r\n$%d\r\n%d\r\n" % (len(str(offset)), offset))


def _receive(link: socket.socket, buffer: bytearray) -> int:
    # With MSG_TRUNC, TCP discards the bytes without copying them.
    count = link.recv_into(buffer, 0, socket.MSG_TRUNC)
    if not count:
        raise ConnectionError("the primary has closed the link")
    return count
