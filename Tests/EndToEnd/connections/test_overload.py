"""A node or a proxy whose clients time out and reconnect faster than it can serve them."""

import contextlib
import socket
import time

import pytest

from support.proxy import Proxy
from support.resp import Connection, encode
from support.sandbox import needs_io_uring
from support.waiting import wait_for

# 10 ms of work, whatever the build.
SLOW_WRITE = encode("EVAL", """
    local function now() local time = redis.call('TIME') return time[1] * 1e6 + time[2] end
    local finish = now() + 10000
    while now() < finish do end
    return redis.call('INCR', KEYS[1])""", 1, "count")


def send_until_kept_out(server, request, count_max):
    """Clients send the request, and give up 50 at a time. Returns how many have sent it."""
    with contextlib.ExitStack() as waiting:
        for sent in range(count_max):
            try:
                waiting.enter_context(socket.create_connection(server.address, timeout=0.5)).sendall(request)
            except TimeoutError:
                return sent
            if sent % 50 == 49:
                waiting.close()
            time.sleep(0.001)  # slowly enough not to fill an ordinary listener's queue at once
    pytest.fail("every connection was accepted")


@pytest.mark.parametrize("backend", [pytest.param("io_uring", marks=needs_io_uring), "epoll"])
def test_new_clients_wait_outside_and_no_request_is_lost(start, folder, backend):
    path = str(folder / "socket")
    node = start(directives={"io-backend": backend, "unixsocket": path})
    with node.connect(timeout=60) as established:
        sent = send_until_kept_out(node, SLOW_WRITE, 2000)
        with Connection(path, timeout=60) as operator:
            assert operator.ask("PING") == b"PONG"
        node.wait_for_log("overloaded: many clients have left")
        wait_for(lambda: established.ask("GET", "count") == b"%d" % sent, "a request has not run", seconds=120, every=0.2)
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(node.connect(timeout=60)) for _ in range(100)]
        assert all(client.ask("PING") == b"PONG" for client in clients)
    node.wait_for_log("no longer overloaded")
    assert node.info()["overloaded_cores"] == "0" and int(node.info()["overloads"]) > 0


@pytest.mark.long
def test_the_proxy_does_the_same(cluster):
    cluster.start(1, {"cluster-node-timeout": 600_000})
    [node] = cluster.form(primaries=1).nodes
    with Proxy("--cluster", node, "--timeout", 120) as proxy:
        # Fewer than its listener's queue holds.
        sent = send_until_kept_out(proxy, encode("INCR", "count") + encode("MGET", *range(1000)) * 2, 4000)
        wait_for(lambda: node.ask("GET", "count") == b"%d" % sent, "a request has not run", seconds=120, every=0.2)
        assert proxy.ask("PING") == b"PONG"
        proxy.wait_for_log("no longer overloaded")
        wait_for(lambda: proxy.info()["proxy_overloaded_threads"] == "0")
        assert int(proxy.info()["proxy_overloads"]) > 0


def test_blocked_clients_that_leave_a_proxy_are_no_overload(cluster):
    cluster.start(1)
    [node] = cluster.form(primaries=1).nodes
    with Proxy("--cluster", node) as proxy:
        with contextlib.ExitStack() as stack:
            for _ in range(100):
                stack.enter_context(proxy.connect()).send(encode("BRPOP", "jobs", 0))
            wait_for(lambda: node.info()["blocked_clients"] == "100")
        with contextlib.ExitStack() as stack:
            busy = [stack.enter_context(proxy.connect()) for _ in range(20)]
            for client in busy:
                client.send(encode("MGET", *range(1000)) * 5)
            assert all(len(client.read_many(5)) == 5 for client in busy)
        wait_for(lambda: node.info()["blocked_clients"] == "0")
        assert proxy.info()["proxy_overloads"] == "0"
