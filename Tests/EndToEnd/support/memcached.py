"""Nodes with a Memcached port, Debian's memcached, and a plain connection to either."""

import re
import struct
from typing import NamedTuple

from .ports import free_port
from .resp import Connection
from .server import START_SECONDS, Server, ServerFailed
from .waiting import wait_for


class Reference(Server):
    """The memcached on the PATH."""

    greeting = b"version\r\n"

    def __init__(self, *options):
        super().__init__(binary="memcached")
        self.options = options
        self.memcached = self.address

    def arguments(self):
        return [self.binary, "-l", "127.0.0.1", "-p", str(self.port), "-U", "0", "-u", "root", "-t", "1", *self.options]

    @property
    def release(self):
        return tuple(int(number) for number in re.findall(r"\d+", say(self, "version")[0])[:3])


class Command(Server):
    """`coronet memcached` with these arguments, in which `{port}` is a free port for Memcached and `{resp}` one for RESP."""

    def __init__(self, *words, launcher=(), environment=None):
        super().__init__(environment=environment)
        self.memcached = ("127.0.0.1", free_port())
        self.launcher = launcher
        self.words = [str(word).format(port=self.memcached[1], resp=self.port) for word in words]

    def arguments(self):
        return [*self.launcher, self.binary, "memcached", *self.words]

    def _wait_until_it_answers(self):
        wait_for(lambda: not self.is_alive() or "Ready to accept connections" in self.log.read_text(), seconds=START_SECONDS, every=0.01)
        if not self.is_alive():
            raise ServerFailed(f"{self.arguments()} ended with {self.process.returncode}\n{self.log_end()}")


def with_port(start, directives=None, **options):
    """Starts a node whose `memcached` is the address of its Memcached port."""
    port = free_port()
    server = start({"memcached-port": port, **(directives or {})}, **options)
    server.memcached = ("127.0.0.1", port)
    return server


def exchange(connection, *lines):
    """Sends the lines as one pipeline and returns the lines of all responses."""
    connection.send("".join(f"{line}\r\n" for line in (*lines, "mn")).encode())
    return connection.read_until(b"MN\r\n").decode().split("\r\n")[:-2]


def say(server, *lines):
    with Connection(server.memcached, timeout=30) as connection:
        return exchange(connection, *lines)


def store(key, size):
    return f"set {key} 0 0 {size}", "x" * size


def statistics(server, group=""):
    return dict(line.split(" ", 2)[1:] for line in say(server, f"stats {group}")[:-1])


BINARY_HEADER = struct.Struct(">BBHBBHIIQ")
NOOP = 0x0A


class Packet(NamedTuple):
    """A response of the binary protocol."""

    opcode: int
    status: int
    opaque: int
    cas: int
    extras: bytes
    key: bytes
    value: bytes


def packet(opcode: int, key: bytes = b"", extras: bytes = b"", value: bytes = b"", cas: int = 0, opaque: int = 0) -> bytes:
    body = extras + key + value
    return BINARY_HEADER.pack(0x80, opcode, len(key), len(extras), 0, 0, len(body), opaque, cas) + body


def packets(data: bytes) -> list[Packet]:
    found, start = [], 0
    while start < len(data):
        magic, opcode, key, extras, kind, status, size, opaque, cas = BINARY_HEADER.unpack_from(data, start)
        body, start = data[start + 24 : start + 24 + size], start + 24 + size
        assert (magic, kind, len(body)) == (0x81, 0, size)
        found.append(Packet(opcode, status, opaque, cas, body[:extras], body[extras : extras + key], body[extras + key :]))
    return found


def converse(connection: Connection, *requests: bytes) -> list[Packet]:
    """Sends binary requests as one pipeline and returns their responses."""
    connection.send(b"".join(requests) + packet(NOOP, opaque=0xFEEDC0DE))
    return packets(connection.read_until(b"\x81" + packet(NOOP, opaque=0xFEEDC0DE)[1:]))[:-1]
