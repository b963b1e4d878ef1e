"""A node whose clients time out and reconnect faster than it can serve them."""

import contextlib
import socket

import pytest

from support.resp import Connection, encode
from support.waiting import wait_for

# 3 ms of work, whatever the build.
SLOW_WRITE = encode("EVAL", """
    local function now() local time = redis.call('TIME') return time[1] * 1e6 + time[2] end
    local finish = now() + 3000
    while now() < finish do end
    return redis.call('INCR', KEYS[1])""", 1, "count")


@pytest.mark.parametrize("backend", ["io_uring", "epoll"])
def test_new_clients_wait_outside_and_no_request_is_lost(start, folder, backend):
    path = str(folder / "socket")
    node = start(directives={"io-backend": backend, "unixsocket": path})
    with node.connect(timeout=60) as established:
        sent = 0
        with contextlib.suppress(TimeoutError):
            while sent < 5000:
                with socket.create_connection(node.address, timeout=0.5) as client:
                    client.sendall(SLOW_WRITE)
                sent += 1
        assert sent < 5000, "the node has accepted every connection"
        with Connection(path, timeout=60) as operator:
            assert operator.ask("PING") == b"PONG"
        wait_for(lambda: established.ask("GET", "count") == b"%d" % sent, "a request has not run", seconds=120, every=0.2)
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(node.connect(timeout=60)) for _ in range(100)]
        assert all(client.ask("PING") == b"PONG" for client in clients)
