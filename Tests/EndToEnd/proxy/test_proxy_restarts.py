"""systemd holds the proxy's sockets during a restart, and the proxy answers what it has accepted before it stops."""

import contextlib
import os
import socket
import subprocess
import sys
import threading

import pytest

from support.ports import free_port
from support.proxy import Proxy
from support.resp import Connection, ConnectionClosed, encode
from support.waiting import wait_for

# Passes descriptors as sd_listen_fds(3) describes.
LAUNCHER = """
import fcntl, os, sys
copies = [fcntl.fcntl(int(number), fcntl.F_DUPFD_CLOEXEC, 500) for number in sys.argv[1].split()]
for index, copy in enumerate(copies):
    os.dup2(copy, 3 + index)
os.execve(sys.argv[2], sys.argv[2:], {**os.environ, "LISTEN_PID": str(os.getpid()), "LISTEN_FDS": str(len(copies))})
"""


class Activated(Proxy):
    def begin(self, sockets):
        """`sockets` has pairs of a name and a descriptor."""
        numbers = [number for _, number in sockets]
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(
                [sys.executable, "-c", LAUNCHER, " ".join(map(str, numbers)), *self.arguments()], pass_fds=numbers, stdout=log, stderr=log,
                env={**os.environ, **self.environment, "LISTEN_FDNAMES": ":".join(name for name, _ in sockets)})

    def __enter__(self):
        return self


class Store:
    """A service manager's file descriptor store."""

    def __init__(self, path):
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(str(path))
        self.socket.settimeout(60)
        self.sockets = []

    def serve_until_ready(self):
        while True:
            text, passed, _, _ = socket.recv_fds(self.socket, 4096, 1)
            fields = dict(line.split("=") for line in text.decode().splitlines())
            if "READY" in fields:
                return
            if "FDSTORE" in fields:
                self.sockets.append((fields["FDNAME"], passed[0]))
            if "FDSTOREREMOVE" in fields:
                self.remove(lambda name, wanted=fields["FDNAME"]: name == wanted)

    def remove(self, is_meant):
        for name, number in [pair for pair in self.sockets if is_meant(pair[0])]:
            self.sockets.remove((name, number))
            os.close(number)


@pytest.fixture
def only(cluster):
    cluster.add()
    return cluster.form(primaries=1).nodes[0]


def two_threads():
    cpus = sorted(os.sched_getaffinity(0))[:2]
    return "--cpus", ",".join(map(str, cpus))


def test_clients_wait_in_the_socket_of_a_unit_and_page_views_finish(only):
    with socket.create_server(("127.0.0.1", 0)) as listener, Activated("--cluster", only, *two_threads()) as proxy:
        proxy.port = listener.getsockname()[1]
        for count in (1, 2):
            with proxy.connect() as early:
                early.send(encode("INCR", "views"))
                proxy.begin([("coronet-proxy.socket", listener.fileno())])
                assert early.read() == b":%d\r\n" % count
                only.run("CLIENT", "PAUSE", 600_000, "WRITE")
                early.send(encode("PING") + encode("SET", "cart", count))
                assert early.read() == b"+PONG\r\n"
                proxy.process.terminate()
                proxy.wait_for_log("shutting down")
                only.run("CLIENT", "UNPAUSE")
                assert early.read() == b"+OK\r\n"
            assert proxy.process.wait(60) == 0
        proxy.begin([("coronet-proxy.socket", listener.fileno())])
        assert proxy.ask("GET", "cart") == b"2"


@pytest.mark.quick("2")
@pytest.mark.parametrize("queues", [["jobs"], ["jobs", "other"]], ids=len)
def test_a_stop_loses_no_job_of_a_waiting_worker(only, queues):
    with Proxy("--cluster", only) as proxy, only.connect() as producer:
        got, workers = [], [proxy.connect() for _ in range(20)]

        def work(worker):
            with worker, contextlib.suppress(ConnectionClosed, OSError):
                while True:
                    got.append(int(worker.ask("BLPOP", *queues, 0)[1]))

        threads = [threading.Thread(target=work, args=[worker]) for worker in workers]
        for thread in threads:
            thread.start()
        process, count = proxy.process, 0
        while process.poll() is None:
            producer.ask("RPUSH", "jobs", count)
            count += 1
            if count == 100:
                process.terminate()
            # Most workers are blocked at any time.
            wait_for(lambda pushed=count: len(got) == pushed or not all(thread.is_alive() for thread in threads), every=0)
        for thread in threads:
            thread.join()
        assert sorted(got + [int(job) for job in producer.ask("LRANGE", "jobs", 0, -1)]) == list(range(count))
        proxy.process = None


def test_a_socket_on_another_port_is_refused(only):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        proxy = Activated("--cluster", only)
        proxy.begin([("stray", listener.fileno())])
        assert proxy.process.wait(60) == 1
        assert "LISTEN_FDS is no TCP listener on --port" in proxy.whole_log()


def test_the_store_keeps_the_sockets_of_all_threads_and_loses_those_of_an_old_port(only, folder):
    store = Store(folder / "notify")
    with store.socket, Activated(environment={"NOTIFY_SOCKET": str(folder / "notify")}) as proxy:
        def restart(*options):
            proxy.options = "--cluster", only, *options
            proxy.begin(store.sockets)
            store.serve_until_ready()

        restart()
        for options in (two_threads(), ()):
            proxy.kill()
            waiting = [Connection(proxy.address) for _ in range(20)]
            restart(*options)
            for client in waiting:
                with client:
                    assert client.ask("PING") == b"PONG"
        assert len(store.sockets) == 2 * len(two_threads()[1].split(","))

        proxy.stop()
        old, proxy.port = proxy.address, free_port()
        restart()
        assert proxy.ask("PING") == b"PONG"
        with socket.socket() as probe:
            wait_for(lambda: probe.connect_ex(old) != 0)
        assert not any(f"/{old[1]}/" in name for name, _ in store.sockets)
        store.remove(lambda _: True)
