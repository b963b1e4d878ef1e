"""A relay between two programs, such as a load balancer or a slow link."""

import contextlib
import select
import socket
import threading


class Relay:
    """It holds back what the server sends beyond `budget` bytes until `release`, and closes a connection after `idle_seconds`."""

    def __init__(self, server, budget=1 << 60, idle_seconds=None):
        self.server, self.budget, self.idle_seconds = server, budget, idle_seconds
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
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
                    self.budget -= len(data) if source is far else 0
                    (near if source is far else far).sendall(data)
