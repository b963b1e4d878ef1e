"""A node of a setup that runs at full speed."""

from pathlib import Path
from typing import Any, Self

from support import tls
from support.resp import Connection, ConnectionClosed, ErrorReply
from support.server import Server
from support.waiting import wait_for

from . import CannotMeasure, nodes
from .loads import Setup

PATIENCE_SECONDS = 60


class NativeNode(Server):
    """For a `with` block, after which the node is killed."""

    def __init__(self, program: Path, setup: Setup, cpus: list[int] | None = None) -> None:
        super().__init__(binary=str(program), cores=setup.cores)
        self.directives = list(nodes.directives(setup, self.port).items())
        self.uses_tls, self.cpus = setup.is_secured_cluster, cpus

    def arguments(self) -> list[str]:
        return [*(["taskset", "-c", ",".join(map(str, self.cpus))] if self.cpus else []), *super().arguments()]

    def __enter__(self) -> Self:
        self.start(wait=False)
        self.connection: Connection = wait_for(self.try_connecting, "the node does not start", seconds=PATIENCE_SECONDS, every=0.01)
        return self

    def __exit__(self, *_: object) -> None:
        self.connection.close()
        Server.kill(self)

    def try_connecting(self) -> Connection | None:
        if not self.is_alive():
            raise CannotMeasure(f"the node of {self.binary} has ended\n{self.log_end(8)}")
        try:
            connection = (tls.TLSConnection if self.uses_tls else Connection)(self.address, timeout=PATIENCE_SECONDS)
            if connection.command("DBSIZE").startswith(b":"):
                return connection
            connection.close()
        except (OSError, ConnectionClosed):
            pass  # It does not listen yet.
        return None

    def ask(self, *command: object) -> Any:  # noqa: ANN401
        reply = self.connection.ask(*command)
        if isinstance(reply, ErrorReply):
            raise CannotMeasure(f"the node replies to {command[0]}: {reply}")
        return reply

    def send_all(self, requests: list[bytes]) -> None:
        self.connection.send(b"".join(requests))
        if errors := [reply for reply in self.connection.read_many(len(requests)) if reply.startswith(b"-")]:
            raise CannotMeasure(f"the node replies {errors[0].decode(errors='replace').strip()}")
