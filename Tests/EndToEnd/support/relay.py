"""A relay between two programs, such as a load balancer or a slow link."""

import contextlib
import select
import socket
import threading

# An AUX field at the beginning of every RDB, also in Valkey's format.
SNAPSHOT = b"redis-bits"


class Relay:
    """It holds back what the server sends beyond `budget` bytes until `release`, and closes a connection after `idle_seconds`."""

    def __init__(self, server, budget=1 << 60, idle_seconds=None):
        self.server, self.budget, self.idle_seconds = server, budget, idle_seconds
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.address = "127.0.0.1", self.port
        self.idle_closes = 0

    def __enter__(self):
        threading.Thread(target=self._accept, daemon=True).start()
        return self

    def __exit__(self, *_):
        self.release()
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def release(self):
        self.budget = 1 << 60

    def note_request(self, client, data):
        """A subclass sees here what a client sends, before the server does."""

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._carry, args=(self.listener.accept()[0],), daemon=True).start()

    def _carry(self, near):
        with contextlib.suppress(OSError), near, socket.create_connection(self.server.address) as far:
            while True:
                is_held = self.budget <= 0
                ready = select.select([near] if is_held else [near, far], [], [], 0.05 if is_held else self.idle_seconds)[0]
                if not ready and not is_held:
                    self.idle_closes += 1
                    return
                for source in ready:
                    if not (data := source.recv(1 << 18)):
                        return
                    if source is near:
                        self.note_request(near, data)
                    self.budget -= len(data) if source is far else 0
                    (near if source is far else far).sendall(data)


class GatedRelay:
    """Stands on a server's host, in front of its port, and stops what the server sends at an exact place.

    A connection stops at the first word of `gates` that it carries, until that word is removed. The server is not slowed down: the
    relay takes all that it sends, like a large network buffer.
    """

    def __init__(self, host, server_port):
        self.server_address, self.gates = (host, server_port), frozenset()
        self.listener = socket.create_server((host, 0))
        self.port = self.listener.getsockname()[1]
        # Whether what clients send on a connection that has carried a snapshot is lost, as a replica's acknowledgements are.
        self.drops_acknowledgements = False
        # For each connection, all that the server has sent.
        self._received = {}
        threading.Thread(target=self._accept, daemon=True).start()

    def has_received(self, word):
        """Whether the server has sent it on a connection that is still open."""
        return any(word in received for received in list(self._received.values()))

    def cut(self):
        """Closes all connections. What they hold back is lost."""
        connections, self._received = self._received, {}
        for near in list(connections):
            with contextlib.suppress(OSError):
                near.shutdown(socket.SHUT_RDWR)

    def close(self):
        """Also refuses new connections."""
        with contextlib.suppress(OSError):
            self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        self.cut()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._carry, args=(self.listener.accept()[0],), daemon=True).start()

    def _carry(self, near):
        received, sent = self._received.setdefault(near, bytearray()), 0
        with contextlib.suppress(OSError), near, socket.create_connection(self.server_address) as far:
            ends = [near, far]
            for end in ends:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while near in ends and (far in ends or sent < len(received)):
                for source in select.select(ends, [], [], 0.05 if sent < len(received) else None)[0]:
                    if not (data := source.recv(1 << 18)):
                        ends.remove(source)
                    elif source is far:
                        received += data
                    elif not (self.drops_acknowledgements and SNAPSHOT in received):
                        far.sendall(data)
                places = [received.find(word, max(0, sent - len(word))) for word in self.gates]
                limit = max(sent, min((place for place in places if place >= 0), default=len(received)))
                near.sendall(received[sent:limit])
                sent = limit
        self._received.pop(near, None)
