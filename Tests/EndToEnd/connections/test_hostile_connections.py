"""Connections that end badly: half-closed, reset, abandoned, by the thousand. Nothing may leak."""

import os
import socket
import time

import pytest

from support import settings
from support.hostile import Bystander, Flood
from support.resp import Connection, encode
from support.waiting import wait_for


@pytest.fixture
def server(start, cores):
    node = start(cores=cores)
    # A core opens its last descriptors in its first turn, and this needs them all.
    with node.connect() as connection:
        connection.ask("DBSIZE")
    return node


def _clients(server) -> int:
    return int(server.info("clients")["connected_clients"])


def _clients_by(connection) -> int:
    """The same, asked over a connection that is there already."""
    return len(connection.ask("CLIENT", "LIST").splitlines())


def _descriptors(server) -> int:
    return len(os.listdir(f"/proc/{server.process.pid}/fd"))


def _settles(question, wanted, seconds: float = 20.0):
    """Waits until `question()` gives at most `wanted`. Asking may itself open a connection,
    and connections reset in the accept queue still come and go."""
    wait_for(lambda: question() <= wanted, f"still more than {wanted} after {seconds} s", seconds)


def test_half_closed_after_requests(server):
    """A client that has said all it will say still gets its answers, then the end."""
    with Connection(server.address) as connection:
        connection.send(encode("PING") * 1000)
        connection.socket.shutdown(socket.SHUT_WR)
        assert connection.read_to_close() == b"+PONG\r\n" * 1000


def test_half_closed_in_the_middle_of_a_request(server):
    with Connection(server.address) as connection:
        connection.send(encode("PING") + b"*2\r\n$3\r\nGET\r\n$10\r\nabc")
        connection.socket.shutdown(socket.SHUT_WR)
        assert connection.read_to_close() == b"+PONG\r\n"


def test_half_closed_with_large_replies(server):
    """Many megabytes of replies to a client that closed its half: they come or they do not, but nothing stays."""
    with server.connect() as connection:
        connection.command("SET", "k", "v" * 1_000_000)
    before = _descriptors(server)
    for _ in range(20):
        connection = Connection(server.address, receive_buffer=4096)
        connection.send(encode("GET", "k") * 10)
        connection.socket.shutdown(socket.SHUT_WR)
        connection.close()
    _settles(lambda: _descriptors(server), before)


def test_resets_with_replies_under_way(server):
    with server.connect() as connection:
        connection.command("SET", "k", "v" * 1_000_000)
    before = _descriptors(server)
    with Bystander(server):
        for _ in range(settings.by_tier(40, 200)):
            Flood(server.address, encode("GET", "k") * 20, receive_buffer=4096).run(0.02).abort()
        _settles(lambda: _descriptors(server), before + 1)
    _settles(lambda: _clients(server), 1)


def test_connect_and_leave(server):
    """Five thousand connections that say nothing, a third of them reset."""
    before = _descriptors(server)
    with Bystander(server):
        for number in range(5000):
            flood = Flood(server.address, b"")
            flood.abort() if number % 3 == 0 else flood.close()
    _settles(lambda: _descriptors(server), before)
    _settles(lambda: _clients(server), 1)


def test_one_request_per_connection(server):
    for number in range(2000):
        with Connection(server.address) as connection:
            assert connection.command("INCR", "n") == b":%d\r\n" % (number + 1)
    _settles(lambda: _clients(server), 1)


def test_killed_while_it_floods(server):
    """CLIENT KILL in the midst of a pipeline of large replies."""
    with server.connect() as killer:
        killer.command("SET", "k", "v" * 100_000)
        for _ in range(20):
            flood = Flood(server.address, encode("GET", "k") * 200, receive_buffer=4096).run(60)
            _settles(lambda: 2 - _clients_by(killer), 0)
            assert killer.ask("CLIENT", "KILL", "TYPE", "normal") == 1
            # What the kernel had taken comes first, through a small window.
            flood.drain(60, quiet=60)
            assert flood.closed
            flood.close()
    _settles(lambda: _clients(server), 1)


def test_idle_timeout(start, cores):
    """`timeout 1` closes the idle. That it spares the busy takes a clock that no stall moves: see `theIdleAreClosed` in Tests/Server/NodeTests."""
    with start(cores=cores).connect() as idle:
        began = time.monotonic()
        assert idle.ask("CONFIG", "SET", "timeout", 1) == b"OK"
        assert idle.read_to_close(60) == b""
        assert time.monotonic() - began > 0.9
