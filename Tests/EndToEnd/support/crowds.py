"""Many clients on one thread, each of which sends and reads at its own speed, and checks every reply."""

import socket
import ssl
import struct
import time
from collections.abc import Iterator
from dataclasses import dataclass

from .memcached import packet
from .resp import encode

PAUSE_SECONDS = 0.004


@dataclass(frozen=True)
class Exchange:
    """Some requests, and their replies in pieces."""

    request: bytes
    replies: tuple[bytes, ...]
    # The places of those pieces that are CAS tokens, which may have any value.
    tokens: tuple[int, ...] = ()


def _bulk(value: bytes) -> tuple[bytes, ...]:
    return b"$%d\r\n" % len(value), value, b"\r\n"


def _item(key: bytes, value: bytes) -> tuple[bytes, ...]:
    return b"VALUE %s 0 %d\r\n" % (key, len(value)), value, b"\r\n"


def _joined(parts: Iterator[tuple[bytes, ...]]) -> tuple[bytes, ...]:
    return tuple(piece for part in parts for piece in part)


def _binary_header(opcode: int, extras: int, length: int) -> bytes:
    return struct.pack(">BBHBBHII", 0x81, opcode, 0, extras, 0, 0, extras + length, 0)


def read(form: str, items: list[tuple[bytes, bytes]]) -> Exchange:
    """Asks for these keys, which have these values."""
    keys = [key for key, _ in items]
    bulks = _joined(_bulk(value) for _, value in items)
    if form == "GET":
        return Exchange(b"".join(encode("GET", key) for key in keys), bulks)
    if form == "MGET":
        return Exchange(encode("MGET", *keys), (b"*%d\r\n" % len(keys), *bulks))
    if form == "MULTI":
        request = encode("MULTI") + b"".join(encode("GET", key) for key in keys) + encode("EXEC")
        return Exchange(request, (b"+OK\r\n" + b"+QUEUED\r\n" * len(keys) + b"*%d\r\n" % len(keys), *bulks))
    if form in ("get", "gat 0"):
        return Exchange(b"%s %s\r\n" % (form.encode(), b" ".join(keys)), (*_joined(_item(*item) for item in items), b"END\r\n"))
    if form in ("mg", "mg N0"):
        request = b"".join(b"mg %s v%s\r\n" % (key, form[2:].encode()) for key in keys)
        return Exchange(request, _joined((b"VA %d\r\n" % len(value), value, b"\r\n") for _, value in items))
    assert form == "binary"
    replies = _joined((_binary_header(0, 4, len(value)), bytes(8), bytes(4), value) for _, value in items)
    return Exchange(b"".join(packet(0, key) for key in keys), replies, tokens=tuple(range(1, len(replies), 4)))


def write(form: str, key: bytes, value: bytes) -> Exchange:
    if form in ("GET", "MGET"):
        return Exchange(encode("SET", key, value), (b"+OK\r\n",))
    if form == "MULTI":
        return Exchange(encode("MULTI") + encode("SET", key, value) + encode("EXEC"), (b"+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n",))
    if form == "binary":
        return Exchange(packet(1, key, bytes(8), value), (_binary_header(1, 0, 0), bytes(8)), tokens=(1,))
    return Exchange(b"set %s 0 0 %d\r\n%s\r\n" % (key, len(value), value), (b"STORED\r\n",))


class Member:
    """One connection. It moves at most `step` bytes at a time, and then pauses."""

    def __init__(self, address: tuple[str, int], exchanges: list[Exchange], step: int, context: ssl.SSLContext | None) -> None:
        self.socket = socket.socket()
        # Over loopback the kernel would otherwise take megabytes at once.
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1448)
        self.socket.connect(address)
        if context:
            self.socket = context.wrap_socket(self.socket, server_hostname=address[0])
        self.socket.setblocking(False)
        self.exchanges, self.step = list(exchanges), step
        self.unsent = memoryview(b"")
        self.awaited: list[tuple[memoryview, bool]] = []

    def advance(self) -> bool:
        """Returns whether it has more to do."""
        if not self.awaited:
            if not self.exchanges:
                return False
            exchange = self.exchanges.pop(0)
            self.unsent = memoryview(exchange.request)
            pieces = [(memoryview(piece), place not in exchange.tokens) for place, piece in enumerate(exchange.replies) if piece]
            self.awaited = pieces[::-1]
        try:
            if self.unsent:
                self.unsent = self.unsent[self.socket.send(self.unsent[:self.step]):]
            else:
                self._receive()
        except (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError):
            pass
        return True

    def _receive(self) -> None:
        left = self.step
        while left > 0 and self.awaited:
            piece, is_known = self.awaited[-1]
            data = self.socket.recv(min(left, len(piece)))
            assert data, "the server has closed a connection"
            is_right = not is_known or data == piece[:len(data)].tobytes()
            assert is_right, f"expected {piece[:60].tobytes()!r}, got {data[:60]!r}"
            left -= len(data)
            self.awaited[-1:] = [(piece[len(data):], is_known)] if len(data) < len(piece) else []


def ask_at_once(members: list[Member]) -> None:
    """Each sends its first request, which must fit into the kernel's buffers, and reads nothing."""
    while asking := [member for member in members if member.unsent or not member.awaited]:
        for member in asking:
            member.advance()


def run(members: list[Member]) -> None:
    """Until all have had their replies."""
    try:
        active = members
        while active := [member for member in active if member.advance()]:
            time.sleep(PAUSE_SECONDS)
    finally:
        for member in members:
            member.socket.close()
