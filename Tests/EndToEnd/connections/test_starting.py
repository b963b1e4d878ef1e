"""A client that connects while a server starts is refused or served, never reset."""

import pytest

from support import programs
from support.proxy import Proxy
from support.resp import Connection
from support.server import Server
from support.waiting import wait_for


@pytest.mark.parametrize("kind", ["node", "proxy"])
def test_the_first_connection_is_served(cluster, tmp_path, monkeypatch, kind):
    programs.require("strace")
    if kind == "node":
        server = Server(cores=2)
    else:
        cluster.add()
        server = Proxy("--cluster", cluster.form(primaries=1).nodes[0].endpoint)
    # Each socket that listens stays so for a while, also one that is then closed.
    strace = ["strace", "-Df", "-o", tmp_path / "trace", "-e", "trace=listen", "-e", "inject=listen:delay_exit=300000"]
    arguments = server.arguments()
    monkeypatch.setattr(server, "arguments", lambda: [*strace, *arguments])

    def connect():
        try:
            return Connection(("127.0.0.1", server.port), timeout=60)
        except ConnectionRefusedError:
            return None

    server.start(wait=False)
    try:
        with wait_for(connect, "it does not listen", seconds=60, every=0.01) as connection:
            assert connection.ask("PING") == b"PONG"
    finally:
        server.stop()
