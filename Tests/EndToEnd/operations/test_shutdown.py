"""Ending: SIGTERM and SHUTDOWN stop accepting, finish what is in flight, and exit 0."""

import signal
import threading
import time

import pytest

from support import settings
from support.freezing import frozen
from support.hostile import Flood
from support.resp import Connection, ConnectionClosed, Incomplete, encode, parse, reply_end
from support.server import free_port
from support.waiting import wait_for

END_SECONDS = 10


def _end(server, seconds: float = END_SECONDS) -> int:
    """Waits for the exit that something else has asked for."""
    process, server.process = server.process, None
    return process.wait(seconds if settings.TIMED else 30)


class Worker(threading.Thread):
    """Sends pipelines and counts whole replies until the connection ends."""

    def __init__(self, server):
        super().__init__()
        self.connection = server.connect()
        self.whole = 0
        self.rest = b""
        self.ended = False

    def run(self):
        request = encode("INCR", "n") + encode("GET", "k")
        try:
            while True:
                self.connection.send(request * 50)
                self.whole += len(self.connection.read_many(100))
        except ConnectionClosed as closed:
            self._count(closed.received)
        except OSError:
            self._count(bytes(self.connection.buffer))
        self.ended = True

    def _count(self, data: bytes):
        position = 0
        try:
            while position < len(data):
                position = reply_end(data, position)
                self.whole += 1
        except Incomplete:
            self.rest = data[position:]


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_signal_under_load(start, cores, number):
    server = start(cores=cores)
    with server.connect() as connection:
        connection.command("SET", "k", "v" * 2000)
    workers = [Worker(server) for _ in range(8)]
    for worker in workers:
        worker.start()
    wait_for(lambda: all(worker.whole for worker in workers), "the load does not begin")
    server.process.send_signal(number)
    assert _end(server) == 0
    for worker in workers:
        worker.join(5)
        assert worker.ended and worker.whole > 0
        assert not worker.rest, f"a reply was cut: {worker.rest[:100]!r}"


def test_signal_under_load_with_a_last_snapshot(start, cores, folder):
    """Writers are held for the last snapshot; they go with the node, and what they were told is in the file."""
    server = start({"save": "3600 1", "dir": folder}, cores=cores)
    workers = [Worker(server) for _ in range(8)]
    for worker in workers:
        worker.start()
    wait_for(lambda: all(worker.whole for worker in workers), "the load does not begin")
    server.process.send_signal(signal.SIGTERM)
    assert _end(server, 5) == 0
    for worker in workers:
        worker.join(5)
        assert worker.ended and not worker.rest
    with start({"dir": folder}, cores=cores).connect() as connection:
        assert int(parse(connection.command("GET", "n"))) >= sum((worker.whole + 1) // 2 for worker in workers)


def _is_refused(server) -> bool:
    try:
        server.connect().close()
    except ConnectionRefusedError:
        return True
    except ConnectionResetError:
        pass  # it was let in just before
    return False


def _wait_until_refused(server):
    wait_for(lambda: _is_refused(server), "clients still come in", every=0.01)


def _hold_snapshots(server) -> Connection:
    """Returns the connection that can release them: a node that stops accepts no other."""
    operator = server.connect()
    assert operator.ask("DEBUG", "POINT", "HOLD", "snapshot-slice") == b"OK"
    return operator


def _wait_until_held(operator):
    wait_for(lambda: operator.ask("DEBUG", "POINT", "REACHED", "snapshot-slice") == 1, "no snapshot begins")


def _release(operator):
    """The node may end before it replies."""
    operator.send(encode("DEBUG", "POINT", "RELEASE"))


def _wait_for_clients(operator, command: str, count: int = 1):
    wait_for(lambda: operator.ask("CLIENT", "LIST").decode().count(f" cmd={command} ") == count, f"{command} does not arrive")


@pytest.mark.parametrize("ask", ["signal", "command"])
def test_nobody_comes_in_while_the_last_snapshot_is_written(start, cores, ask):
    server = start({"save": "3600 1"}, cores=cores)
    with server.connect() as connection, _hold_snapshots(server) as operator:
        connection.send(b"".join(encode("SET", f"k{key}", "v") for key in range(3000)))
        connection.read_many(3000)
        if ask == "signal":
            server.process.send_signal(signal.SIGTERM)
        else:
            connection.send(encode("SHUTDOWN"))
        _wait_until_held(operator)
        _wait_until_refused(server)
        assert server.process.poll() is None, "it was refused by the node's end"
        _release(operator)
        assert _end(server) == 0


@pytest.mark.parametrize("ask", ["signal", "command"])
def test_clients_come_in_again_if_the_last_snapshot_fails(start, cores, folder, ask):
    server = start({"save": "3600 1", "dir": folder}, cores=cores)
    with server.connect() as connection:
        connection.ask("SET", "k", "v")
        (folder / "dump.rdb").mkdir()
        if ask == "signal":
            server.process.send_signal(signal.SIGTERM)
            server.wait_for_log("can't exit")
        else:
            connection.ask("SHUTDOWN")
        with server.connect() as late:
            assert parse(late.command("GET", "k")) == b"v"
        (folder / "dump.rdb").rmdir()


def _start_filled(start, cores):
    server = start({"save": "3600 1"}, cores=cores)
    with server.connect() as connection:
        connection.pipeline([("SET", f"k{key}", "v") for key in range(600 * cores)])
    return server


def test_the_last_snapshot_waits_for_no_other(start, cores):
    server = _start_filled(start, cores)
    with _hold_snapshots(server) as operator:
        assert operator.ask("BGSAVE") == b"Background saving started"
        _wait_until_held(operator)
        server.process.send_signal(signal.SIGTERM)
        wait_for(lambda: b"rdb_bgsave_in_progress:0" in operator.ask("INFO", "persistence"), "the other snapshot is not given up")
        _release(operator)
        assert _end(server) == 0


def test_an_interrupt_does_not_wait_for_what_the_first_began(start, cores):
    server = _start_filled(start, cores)
    with _hold_snapshots(server) as operator:
        server.process.send_signal(signal.SIGINT)
        _wait_until_held(operator)
        server.process.send_signal(signal.SIGINT)
        assert _end(server) == 1


def test_two_who_want_a_stop_whose_snapshot_fails(start, cores, folder):
    """Both are told, and the node goes on for everybody."""
    server = start({"save": "3600 1", "dir": folder}, cores=cores)
    with server.connect() as one, server.connect() as two, server.connect() as writer, _hold_snapshots(server) as operator:
        writer.send(b"".join(encode("SET", f"k{key}", "v") for key in range(3000)))
        writer.read_many(3000)
        (folder / "dump.rdb").mkdir()
        one.send(encode("SHUTDOWN"))
        _wait_until_held(operator)
        _wait_until_refused(server)
        two.send(encode("SHUTDOWN"))
        _wait_for_clients(operator, "shutdown", 2)
        _release(operator)
        assert one.read().startswith(b"-ERR Errors trying to SHUTDOWN") and two.read().startswith(b"-ERR Errors trying to SHUTDOWN")
        assert writer.command("SET", "k", "v") == b"+OK\r\n" and not _is_refused(server)
        (folder / "dump.rdb").rmdir()


def _wait_until_stuck(server, flood):
    """Until replies wait for that client: before that the node would end at once."""
    flood.run(60)
    with server.connect() as operator:
        _wait_for_clients(operator, "get")


def test_nobody_comes_in_while_replies_are_waited_for(start, cores):
    server = start({"shutdown-timeout": 3600}, cores=cores)
    with server.connect() as connection:
        connection.command("SET", "k", "v" * 1_000_000)
    with Flood(server.address, encode("GET", "k") * 50, receive_buffer=4096) as flood:
        _wait_until_stuck(server, flood)
        server.process.send_signal(signal.SIGTERM)
        _wait_until_refused(server)
        assert server.process.poll() is None, "it was refused by the node's end"
    assert _end(server, 8) == 0


def test_signal_while_writers_are_paused(start, cores):
    server = start(cores=cores)
    with server.connect() as connection, server.connect() as writer:
        connection.command("CLIENT", "PAUSE", "600000", "WRITE")
        writer.send(encode("SET", "k", "v"))
        _wait_for_clients(connection, "set")
        server.process.send_signal(signal.SIGTERM)
        assert _end(server, 3) == 0
        assert writer.read_to_close() == b""


@pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="core ports are ours")
@pytest.mark.parametrize("core", [0, 1])
def test_a_core_without_clients_stays_for_those_of_others(start, core):
    """A core that is busy when the signal comes asks the other one for keys only afterwards."""
    base = free_port(run=3)
    server = start({"core-ports": "yes", "core-port-base": base + 1}, cores=2, port=base)
    with Connection(("127.0.0.1", base + 1 + core)) as connection:
        connection.command("PING")
        with frozen(server):
            connection.send(encode("DEBUG", "SLEEP", "1") + b"".join(encode("SET", f"k{key}", "v") for key in range(50)))
            server.process.send_signal(signal.SIGTERM)
        assert connection.read_to_close() == b"+OK\r\n" * 51
    assert _end(server, 3) == 0


def test_requests_already_sent_are_answered(start, cores):
    """What a client sent before the signal is in flight: its replies come, then the end."""
    server = start(cores=cores)
    if server.is_redis:
        pytest.skip("redis-server may drop replies that were not yet written")
    connections = [server.connect() for _ in range(20)]
    for connection in connections:
        connection.command("PING")
    with frozen(server):
        for number, connection in enumerate(connections):
            connection.send(encode("SET", f"k{number}", "v") * 200)
        server.process.send_signal(signal.SIGTERM)
    for connection in connections:
        assert connection.read_to_close() == b"+OK\r\n" * 200
    assert _end(server) == 0


def test_signal_with_a_reader_that_never_reads(start, cores):
    """A stuck client must not keep the node from ending for longer than `shutdown-timeout`."""
    server = start({"shutdown-timeout": "2"}, cores=cores)
    with server.connect() as connection:
        connection.command("SET", "k", "v" * 1_000_000)
    with Flood(server.address, encode("GET", "k") * 50, receive_buffer=4096) as flood:
        _wait_until_stuck(server, flood)
        server.process.send_signal(signal.SIGTERM)
        assert _end(server, 8) == 0


def test_signal_when_idle_is_quick(start, cores):
    server = start(cores=cores)
    connections = [server.connect() for _ in range(50)]
    began = time.monotonic()
    server.process.send_signal(signal.SIGTERM)
    assert _end(server) == 0
    if settings.TIMED:
        assert time.monotonic() - began < 2
    for connection in connections:
        assert connection.read_to_close() == b""


@pytest.mark.parametrize("words", [["SHUTDOWN"], ["SHUTDOWN", "NOSAVE"], ["shutdown", "nosave", "now"], ["SHUTDOWN", "NOSAVE", "FORCE"]], ids=" ".join)
def test_shutdown_command(start, words):
    server = start(cores=2)
    with server.connect() as connection:
        connection.send(encode(*words))
        assert connection.read_to_close() == b""
    assert _end(server) == 0


def test_the_port_is_free_again_at_once(start):
    first = start()
    with Connection(first.address) as connection:
        connection.command("PING")
        first.process.send_signal(signal.SIGTERM)
        assert _end(first) == 0
    second = start(port=first.port)
    assert second.is_alive()


def test_killed_and_started_again(start):
    """kill -9 leaves nothing that would keep the next start from the port."""
    first = start()
    with Connection(first.address) as connection:
        connection.command("PING")
        first.kill()
        first.process = None
    assert start(port=first.port).is_alive()


@pytest.mark.parametrize("saving, save_points, is_saved", [("save", "", True), ("nosave force", "3600 1", False), ("default", "3600 1", True)])
def test_a_signal_saves_as_it_is_told_to(start, saving, save_points, is_saved):
    server = start({"shutdown-on-sigterm": saving, "save": save_points}, cores=1)
    with server.connect() as connection:
        connection.ask("SET", "k", "v")
    server.process.send_signal(signal.SIGTERM)
    assert _end(server) == 0
    assert (server.directory / "dump.rdb").exists() == is_saved


def test_clients_that_always_wait_for_something_hold_nothing_up(start):
    """Several commands on both cores in flight at any time, and one for copies that there will never be."""
    server = start({"shutdown-timeout": 3600}, cores=2)
    waiting = server.connect()
    waiting.send(encode("WAITAOF", 0, 1, 0))
    request = encode("MSET", "a", 1, "b", 2, "c", 3) * 16

    def ask():
        connection = server.connect()
        try:
            while True:
                connection.send(request)
                connection.read_many(16)
        except (ConnectionClosed, ConnectionError):
            pass

    threads = [threading.Thread(target=ask) for _ in range(5)]
    for thread in threads:
        thread.start()
    with server.connect() as operator:
        _wait_for_clients(operator, "waitaof")
        _wait_for_clients(operator, "mset", len(threads))
    began = time.monotonic()
    server.process.send_signal(signal.SIGTERM)
    assert _end(server) == 0
    if settings.TIMED:
        assert time.monotonic() - began < 5
    for thread in threads:
        thread.join()
