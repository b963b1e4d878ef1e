"""Regions on loopback, joined by a relay that delays and cuts their links."""

import asyncio
import math
import re
import subprocess
import threading

from . import settings
from .ports import free_port
from .resp import ErrorReply
from .waiting import wait_for


class WideArea:
    """Relays a port of its own to each given port. It puts its own ports into slot maps, so that links stay on it."""

    def __init__(self, ports, round_trip=0.0):
        self.ports = {port: free_port() for port in ports}
        self.delay = round_trip / 2
        self._is_cut = False
        self._budget = math.inf
        self._writers = set()
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)

    def __enter__(self):
        self._thread.start()
        self._servers = [
            self._call(asyncio.start_server(lambda *ends, port=port: self._relay(port, *ends), "127.0.0.1", own))
            for port, own in self.ports.items()
        ]
        return self

    def __exit__(self, *_):
        self._call(self._close())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    def cut(self):
        self._call(self._cut())

    def heal(self, budget=math.inf):
        """After about `budget` bytes, nothing more arrives."""
        self._budget, self._is_cut = budget, False

    def _call(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result()

    async def _cut(self):
        self._is_cut = True
        for writer in self._writers:
            writer.transport.abort()

    async def _close(self):
        for server in self._servers:
            server.close()
        await self._cut()
        await asyncio.gather(*(asyncio.all_tasks() - {asyncio.current_task()}), return_exceptions=True)

    async def _relay(self, port, near_reader, near_writer):
        writers = {near_writer}
        try:
            far_reader, far_writer = await asyncio.open_connection("127.0.0.1", port)
            writers.add(far_writer)
            self._writers |= writers
            if not self._is_cut:
                await asyncio.gather(self._copy(near_reader, far_writer, False), self._copy(far_reader, near_writer, True))
        except OSError:
            # A node that is down: its peer sees the connection close.
            pass
        finally:
            self._writers -= writers
            for writer in writers:
                writer.transport.abort()

    async def _copy(self, reader, writer, rewrites):
        held = b""
        while data := await reader.read(1 << 16):
            if self._budget <= 0:
                continue
            self._budget -= len(data)
            if rewrites:
                lines, newline, held = (held + data).rpartition(b"\n")
                data = re.sub(rb"(?m)^:(\d{5})\r$", self._own_port, lines) + newline
            self._loop.call_later(self.delay, lambda data=data: writer.is_closing() or writer.write(data))
        raise ConnectionResetError

    def _own_port(self, match):
        return b":%d\r" % self.ports.get(int(match[1]), int(match[1]))


def directives(name, peers, **more):
    """`peers` maps each other region's name to a port."""
    words = [word for peer, port in peers.items() for word in (peer, "127.0.0.1", port)]
    return {"region": name, "region-peer": words, **{key.replace("_", "-"): value for key, value in more.items()}}


def ask(server, *command):
    """Waits while the node is loading, or finding out its role."""
    def attempt():
        with server.connect() as connection:
            reply = connection.ask(*command)
        return [] if isinstance(reply, ErrorReply) and reply.startswith("LOADING") else [reply]

    return wait_for(attempt, "the node keeps loading")[0]


def link(server, index=0):
    field = server.info("regions").get(f"region_link{index}", "")
    return dict(part.split("=", 1) for part in field.split(",") if part)


def wait_for_state(server, *states):
    wait_for(lambda: link(server).get("state") in states, f"the link did not become {states}", seconds=60)


def drain(*servers):
    def is_drained(server):
        unread, status = server.info("regions")["region_unread_bytes"], link(server)
        return unread == "0" and status.get("state") in ("streaming", "idle") and status["pending"] == "0"

    wait_for(lambda: all(map(is_drained, servers)), "the links did not drain", seconds=90)


def tool(*arguments, status=0):
    """Runs `coronet region ...`, and returns what it printed."""
    result = subprocess.run(
        [settings.CORONET, "region", *map(str, arguments)], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=150)
    assert result.returncode == status, result.stdout
    return result.stdout
