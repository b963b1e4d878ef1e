"""Clients that wait: for the end of a pause, for a long reply, behind others with large values."""

import re
import socket
import struct
import threading
import time

import pytest
import redis

from support import settings
from support.resp import Connection, encode
from support.server import free_port
from support.waiting import wait_for


def _wait_for_clients(control, command: str, count: int):
    wait_for(lambda: control.ask("CLIENT", "LIST").decode().count(f" cmd={command} ") == count, f"not {count} clients in {command}")


def test_what_was_given_up_during_a_pause_is_not_done(start):
    for cores in (1, 2):
        server = start(cores=cores)
        with server.connect() as control:
            control.ask("CLIENT", "PAUSE", "60000", "WRITE")
            gone = server.connect()
            gone.send(encode("SET", "k", "old"))
            _wait_for_clients(control, "set", 1)
            gone.close()
            _wait_for_clients(control, "set", 0)
            retry = server.connect()
            retry.send(encode("SET", "k", "new"))
            _wait_for_clients(control, "set", 1)
            control.ask("CLIENT", "UNPAUSE")
            assert retry.read() == b"+OK\r\n"
            assert control.ask("GET", "k") == b"new"


def test_what_was_done_before_the_wait_is_answered(start):
    """Also to a client that sends no more, and is not waited for."""
    server = start({"appendonly": "yes"}, cores=2)
    with server.connect() as control:
        for _ in range(20):
            with server.connect() as client:
                client.send(encode("INCR", "n") + encode("WAITAOF", 0, 1, 0) + encode("INCR", "n"))
                client.socket.shutdown(socket.SHUT_WR)
                # The write is on disk already if the sync of this second fell between the two commands.
                assert re.fullmatch(rb":\d+\r\n\*2\r\n:[01]\r\n:0\r\n:\d+\r\n", client.read_to_close())
        control.ask("CLIENT", "PAUSE", "60000", "WRITE")
        for _ in range(20):
            with server.connect() as client:
                client.send(encode("GET", "n") + encode("INCR", "n"))
                client.socket.shutdown(socket.SHUT_WR)
                assert client.read_to_close() == b"$2\r\n40\r\n"


def test_a_pause_ends_on_time(start):
    server = start(cores=1)
    with server.connect() as control, server.connect() as writer:
        for _ in range(3):
            began = time.monotonic()
            control.ask("CLIENT", "PAUSE", "100", "ALL")
            writer.ask("SET", "k", "v")
            assert time.monotonic() - began > 0.05
            if settings.TIMED:
                assert time.monotonic() - began < 2


def test_timeout_is_for_clients_that_are_silent(start):
    with start(cores=1).connect() as writer:
        assert writer.pipeline([("CONFIG", "SET", "timeout", 1), ("CLIENT", "PAUSE", 3000, "WRITE"), ("SET", "k", "v")]) == [b"+OK\r\n"] * 3


@pytest.mark.long
@pytest.mark.timed
def test_others_are_served_while_large_replies_are_made_in_vain(start):
    """On two cores, for clients that ask for more than can be copied, give up and come back."""
    server = start(cores=2)
    with server.connect() as control:
        control.ask("SET", "a", b"x" * 5_000_000)
        is_over = threading.Event()

        def give_up():
            while not is_over.is_set():
                impatient = Connection(("127.0.0.1", server.port))
                impatient.send(encode("GET", "a") * 16)
                time.sleep(0.02)  # its patience
                impatient.close()

        thread = threading.Thread(target=give_up)
        thread.start()
        end = time.monotonic() + 3
        while time.monotonic() < end:
            assert control.ask("PING") == b"PONG"
        is_over.set()
        thread.join()


def test_limits_without_end_are_limits(start):
    server = start(cores=2)
    with server.connect() as control:
        for limit in (2**63 - 1, 2**64 - 1):
            assert control.ask("CONFIG", "SET", "maxmemory", str(limit)) == b"OK"
            assert control.ask("SET", "k", "v") == b"OK"
        control.ask("CONFIG", "SET", "latency-monitor-threshold", "1")
        control.ask("DEBUG", "SLEEP", "0.01")
        control.ask("CONFIG", "SET", "latency-monitor-threshold", str(2**63 - 1))
        assert isinstance(control.ask("LATENCY", "DOCTOR"), bytes)


def test_each_endpoint_of_a_cluster_has_its_own_keys(start):
    base = free_port(run=3)
    server = start([("core-ports", "yes"), ("core-port-base", base + 1)], cores=2, port=base)
    cluster = redis.RedisCluster(host="127.0.0.1", port=base + 1)
    for number in range(500):
        cluster.set(f"k{number}", number)
    assert len(list(cluster.scan_iter(count=100))) == 500
    assert sum(redis.Redis(port=base + 1 + core).dbsize() for core in range(2)) == 500
    assert redis.Redis(port=server.port).dbsize() == 500


def test_clients_that_are_killed_while_they_wait(start):
    """With more to say than is taken from who waits; their wait ends when they have been closed."""
    server = start(cores=2)
    pipeline = encode("GET", "k") * 60_000
    with server.connect() as control:
        for _ in range(settings.by_tier(1, 15)):
            control.ask("CLIENT", "PAUSE", "600000")
            waiting = [server.connect() for _ in range(10)]
            for client in waiting:
                client.socket.setblocking(False)
                try:
                    client.socket.send(pipeline)
                except BlockingIOError:
                    pass
            _wait_for_clients(control, "get", len(waiting))
            control.send(encode("CLIENT", "KILL", "TYPE", "normal") + encode("CLIENT", "UNPAUSE"))
            assert control.read().startswith(b":") and control.read() == b"+OK\r\n"
            for client in waiting:
                client.close()
        assert control.ask("PING") == b"PONG"


def test_a_long_pipeline_of_commands_on_two_cores(start):
    """Longer than the query buffer may be: it is taken as it is executed, and what follows is not moved with each."""
    server = start({"client-query-buffer-limit": "3mb"}, cores=2)
    count, value = 8_000, "v" * 500
    with server.connect(timeout=60) as connection:
        began = time.monotonic()
        requests = b"".join(encode("MSET", f"a{n}", value, f"b{n}", value) for n in range(count))
        sender = threading.Thread(target=connection.send, args=(requests,))
        sender.start()
        assert connection.read_many(count) == [b"+OK\r\n"] * count
        sender.join()
        if settings.TIMED:
            assert time.monotonic() - began < 30
        assert connection.ask("DBSIZE") == 2 * count


def test_who_waits_for_the_disk_and_leaves_is_gone(start):
    server = start(cores=2)
    waiting = [server.connect() for _ in range(20)]
    for client in waiting:
        client.send(encode("WAITAOF", 0, 1, 0))
    with server.connect() as control:
        wait_for(lambda: server.info("clients")["blocked_clients"] == "20", "they do not wait")
        for client in waiting:
            client.close()
        # One, and those that ask for it.
        wait_for(
            lambda: int(control.ask("INFO", "clients").split(b"connected_clients:")[1].split()[0]) <= 3, "they stay")


def test_what_follows_a_large_reply_is_read_as_it_came(start, cores):
    """A reply that makes its client wait ends a receive buffer; the request behind it begins in the next and has not come whole."""
    server = start({"receive-buffer-size": "16kb"}, cores=cores)
    value = b"".join(b"%06d," % number for number in range(3000))
    with server.connect() as control:
        control.ask("SET", "big", b"B" * (1 << 20))
        control.ask("SET", "precious", "1")
        last = encode("GET", "big")
        # Up to the end of a buffer, with the large reply at its end.
        filler = 16384 - len(last) - len(encode("SET", "pad", b"x" * 10_000)) + 10_000
        first = encode("SET", "pad", b"x" * filler) + last
        assert len(first) == 16384
        for _ in range(10):
            with server.connect() as client:
                client.send(first + encode("SET", "x", value + b"\r\nDEL precious\r\n") + encode("ECHO", "end"))
                assert client.read_many(4)[2:] == [b"+OK\r\n", b"$3\r\nend\r\n"]
            assert control.ask("GET", "x") == value + b"\r\nDEL precious\r\n"
        assert control.ask("EXISTS", "precious") == 1


def test_who_has_gone_is_not_waited_for(start):
    server = start(cores=1)

    def blocked() -> int:
        return int(server.info("clients")["blocked_clients"])

    clients = [server.connect() for _ in range(20)]
    for client in clients:
        client.send(encode("WAITAOF", 0, 1, 0))
    wait_for(lambda: blocked() == 20, "they do not wait")
    for client in clients:
        client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # a reset, not an end
        client.close()
    wait_for(lambda: blocked() == 0, "the node goes on waiting for them")


def test_what_came_before_the_client_left_is_done(start, cores):
    """A client that sends, reads nothing and leaves: the first reply breaks the connection, with requests still to be executed."""
    server = start(cores=cores)
    several = encode("MSET", "a", 1, "b", 2, "c", 3)
    transaction = encode("MULTI") + several + encode("EXEC")
    with server.connect() as other:
        for number in range(60):
            with server.connect() as client:
                client.send((several if number % 2 else transaction) * 3 + encode("SET", "last", number))
            wait_for(lambda: other.ask("GET", "last") == b"%d" % number, "the last request was not executed")


def test_half_a_request_keeps_no_broken_connection_open(start):
    server = start(cores=1)
    client, half = server.connect(), b"*2\r\n$3\r\nGET\r\n$5\r\nab"
    number = client.ask("CLIENT", "ID")
    client.send(half)
    with server.connect() as other:
        shown = lambda: other.ask("CLIENT", "LIST", "ID", number)
        wait_for(lambda: b" qbuf=%d " % len(half) in shown(), "it has not arrived")
    client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    client.socket.close()
    wait_for(lambda: server.info("clients")["connected_clients"] == "1", "it is still there")


def test_a_long_row_of_transactions_takes_no_memory(start):
    """What waits behind a transaction waits with the client, not in the place of the data."""
    server = start({"maxmemory": "64mb", "maxmemory-policy": "allkeys-lru"}, cores=2)
    value = "v" * 6000
    one = encode("MULTI") + encode("MSET", "a", value, "b", value, "c", value, "d", value) + encode("EXEC")
    with server.connect(timeout=60) as connection:
        connection.pipeline([("SET", f"key:{number}", value) for number in range(6000)])
        sender = threading.Thread(target=connection.send, args=(one * 3000 + encode("ECHO", "end"),))
        sender.start()
        connection.read_until(b"$3\r\nend\r\n")
        sender.join()
        assert server.info("stats")["evicted_keys"] == "0"
