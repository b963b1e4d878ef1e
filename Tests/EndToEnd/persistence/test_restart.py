"""A node that is started while its predecessor still writes its last snapshot."""

import contextlib
import signal
import socket

import pytest

from support import settings
from support.freezing import freeze
from support.server import Server
from support.waiting import wait_for

pytestmark = pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="Redis refuses to start instead of waiting")

KEYS = 20


def accepts(node):
    with socket.socket() as probe:
        return probe.connect_ex(node.address) == 0


@pytest.fixture(params=["SIGTERM", "SHUTDOWN"])
def saving(request, folder):
    """A node frozen in its shutdown save, with an older snapshot on disk. SIGCONT lets it finish."""
    node = Server(directives={"dir": folder, "save": "3600 1"}, cores=2).start()
    try:
        with node.connect() as client, node.connect() as operator:
            assert client.ask("SAVE") == b"OK"
            for key in range(KEYS):
                client.ask("SET", key, key)
            assert operator.ask("DEBUG", "POINT", "HOLD", "snapshot-slice") == b"OK"
            if request.param == "SIGTERM":
                node.process.terminate()
            else:
                client.send(b"SHUTDOWN\r\n")
            wait_for(lambda: not accepts(node) and operator.ask("DEBUG", "POINT", "REACHED", "snapshot-slice") == 1)
            freeze(node)
            operator.send(b"DEBUG POINT RELEASE\r\n")
            yield node
    finally:
        node.kill()


@contextlib.contextmanager
def successor(node, folder):
    second = Server(port=node.port, directives={"dir": folder, "save": "3600 1"}).start(wait=False)
    try:
        yield second
    finally:
        second.kill()


def test_the_successor_waits_and_loads_the_last_snapshot(saving, folder):
    with successor(saving, folder) as second:
        second.wait_for_log("is shutting down: waiting")
        assert not accepts(second)
        saving.process.send_signal(signal.SIGCONT)
        assert saving.process.wait(60) == 0
        second.wait_for_log("listening on")
        with second.connect() as client:
            wait_for(lambda: not client.command("DBSIZE").startswith(b"-LOADING"))
            assert client.ask("DBSIZE") == KEYS


def test_a_waiting_successor_can_be_stopped_and_writes_nothing(saving, folder):
    before = (folder / "dump.rdb").stat().st_mtime_ns
    with successor(saving, folder) as second:
        second.wait_for_log("is shutting down: waiting")
        assert second.stop() == 0
    assert (folder / "dump.rdb").stat().st_mtime_ns == before


def test_another_port_in_the_same_directory_starts_at_once(saving, folder, start):
    with start({"dir": folder}).connect() as client:
        assert client.ask("PING") == b"PONG"


def test_the_port_stays_taken_during_the_save(saving, folder):
    (folder / "other").mkdir()
    with successor(saving, folder / "other") as second:
        assert second.process.wait(60) == 1
        assert "in use" in second.whole_log()
