"""A client for tests with much data: it parses long replies in one pass, and follows a cluster's redirects."""

from collections.abc import Sequence
from typing import Any, Self

from .resp import ConnectionClosed, ErrorReply, encode
from .server import Server
from .slots import slot

Command = Sequence[Any]
REDIRECTS_MAX = 8


class Refused(AssertionError):
    """An error reply where none was expected."""


class Client:
    """One RESP2 connection. Arrays become tuples, so every reply can be hashed. Close it after a time-out."""

    def __init__(self, server: Server, timeout: float = 120) -> None:
        self.server = server
        self._socket = server.connect(timeout=timeout).socket
        self._socket.settimeout(timeout)
        self._input = self._socket.makefile("rb", 1 << 16)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self._input.close()
        self._socket.close()

    def pipeline(self, commands: Sequence[Command]) -> list[Any]:
        """The replies, errors included."""
        self._socket.sendall(b"".join([encode(*command) for command in commands]))
        return [self._read() for _ in commands]

    def ask(self, *command: Any) -> Any:
        return self.pipeline([command])[0]

    def run_all(self, commands: Sequence[Command]) -> list[Any]:
        """The replies. An error among them raises `Refused`."""
        replies = self.pipeline(commands)
        for command, reply in zip(commands, replies, strict=True):
            if isinstance(reply, ErrorReply):
                raise Refused(f"{self.server.address}: {repr(command[:3])[:120]}: {reply}")
        return replies

    def run(self, *command: Any) -> Any:
        return self.run_all([command])[0]

    def knows(self, name: str) -> bool:
        return self.run("COMMAND", "INFO", name) != (None,)

    def _read(self) -> Any:
        line = self._input.readline()
        if not line.endswith(b"\r\n"):
            raise ConnectionClosed(line)
        kind = line[:1]
        if kind == b"$":
            length = int(line[1:])
            if length < 0:
                return None
            value = self._input.read(length)
            if self._input.read(2) != b"\r\n":
                raise ConnectionClosed(value)
            return value
        if kind == b"*":
            count = int(line[1:])
            return None if count < 0 else tuple([self._read() for _ in range(count)])
        if kind == b":":
            return int(line[1:])
        assert kind in b"+-", f"not a RESP2 reply: {line[:100]!r}"
        return line[1:-2] if kind == b"+" else ErrorReply(line[1:-2].decode(errors="replace"))


class Router:
    """Sends a key's commands to whichever of `servers` has it, beginning with the first. Works without a cluster too."""

    def __init__(self, servers: Sequence[Server], timeout: float = 120) -> None:
        self.servers = list(servers)
        self._timeout = timeout
        self._clients: dict[Server, Client] = {}
        self._owners: dict[int, Server] = {}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        for client in self._clients.values():
            client.close()
        self._clients.clear()

    def client(self, server: Server) -> Client:
        if server not in self._clients:
            self._clients[server] = Client(server, self._timeout)
        return self._clients[server]

    def owner(self, key: bytes) -> Client:
        """The connection to the node that owns the key's slot."""
        return self.send(key, [("EXISTS", key)])[0]

    def send(self, key: bytes, commands: Sequence[Command]) -> tuple[Client, list[Any]]:
        """Sends one command or one transaction. Returns the connection that gave the last replies, and those."""
        number = slot(key)
        server, is_asking = self._owners.get(number, self.servers[0]), False
        for _ in range(REDIRECTS_MAX):
            client = self.client(server)
            replies = client.pipeline([("ASKING",), *commands])[1:] if is_asking else client.pipeline(commands)
            redirect = next((reply for reply in replies if isinstance(reply, ErrorReply) and reply.startswith(("MOVED ", "ASK "))), None)
            if not redirect or not isinstance(replies[-1], ErrorReply):
                break
            code, _, endpoint = redirect.split()
            named = [each for each in self.servers if "{}:{}".format(*each.address) == endpoint]
            if not named:
                break
            server, is_asking = named[0], code == "ASK"
            if not is_asking:
                self._owners[number] = server
        return client, replies
