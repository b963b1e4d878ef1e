"""Nodes with a Memcached port, Debian's memcached, and a plain connection to either."""

from .ports import free_port
from .resp import Connection
from .server import Server


class Reference(Server):
    """Debian's memcached."""

    greeting = b"version\r\n"

    def __init__(self):
        super().__init__(binary="/usr/bin/memcached")
        self.memcached = self.address

    def arguments(self):
        return [self.binary, "-l", "127.0.0.1", "-p", str(self.port), "-U", "0", "-u", "root", "-t", "1"]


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
