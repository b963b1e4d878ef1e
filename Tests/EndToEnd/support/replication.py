"""What the replication tests share: waiting for a copy, a mixed write load, a link that can be cut, a scripted primary."""

import contextlib
import hashlib
import random
import select
import socket
import threading
from functools import partial

from .resp import Incomplete, parse, reply_end
from .waiting import wait_for

REPLICATION_ID = "a" * 40
EMPTY_RDB = b"REDIS0010\xff" + bytes(8)


def ask(server, *command):
    with server.connect(timeout=30) as connection:
        return connection.ask(*command)


def advance_clocks(millis, *servers):
    for server in servers:
        assert ask(server, "DEBUG", "ADVANCE-CLOCK", millis) == b"OK"


@contextlib.contextmanager
def writes_paused(server, least_bytes):
    """After the block, writes stay paused until the server has read at least so many bytes of them, and reads no more."""
    def has_stopped_reading():
        totals.append(int(server.info("stats")["total_net_input_bytes"]))
        # INFO itself adds a few.
        return totals[-1] - totals[0] >= least_bytes and totals[-1] - totals[-2] < 1000

    totals = [int(server.info("stats")["total_net_input_bytes"])]
    assert ask(server, "CLIENT", "PAUSE", 600_000, "WRITE") == b"OK"
    try:
        yield
        wait_for(has_stopped_reading, "the writes do not arrive", seconds=60, every=0.2)
    finally:
        ask(server, "CLIENT", "UNPAUSE")


def with_cores(count, **directives):
    """Directives for a node of more cores than the machine may have."""
    return {"cpus": f"0-{count - 1}", "cpu-pinning": "no", **directives}


def wait_for_link(replica, status="up"):
    wait_for(lambda: replica.info("replication").get("master_link_status") == status, f"the link is not {status}", seconds=60)


def follow(replica, primary):
    assert ask(replica, "REPLICAOF", "127.0.0.1", primary.port) == b"OK"
    wait_for_link(replica)
    return replica


def position(server):
    info = server.info("replication")
    return info["master_replid"], info["master_repl_offset"]


def digests_at_one_position(primary, replica):
    """None if the replica is behind, or if the primary wrote meanwhile, as it does when it reclaims an expired key."""
    reached = position(replica)
    if position(primary) != reached:
        return None
    digests = ask(primary, "DEBUG", "DIGEST"), ask(replica, "DEBUG", "DIGEST")
    return digests if position(primary) == reached else None


def assert_copies(primary, *replicas):
    for replica in replicas:
        original, copy = wait_for(partial(digests_at_one_position, primary, replica), "the replica does not catch up", seconds=60)
        assert copy == original


def syncs(server):
    """Full syncs and partial resyncs that it has served."""
    info = server.info("stats")
    return int(info["sync_full"]), int(info["sync_partial_ok"])


def fill(server, count, size=100, prefix="key"):
    def noise(number):
        return hashlib.shake_128(b"%d %d" % (count, number)).digest(size)

    with server.connect(timeout=60) as connection:
        for first in range(0, count, 200):
            connection.pipeline([("SET", f"{prefix}:{n}", noise(n)) for n in range(first, min(count, first + 200))])


def mixed_writes(chance, count):
    """Every way of propagating: verbatim, by value, across cores, in blocks, on whole databases."""

    def one():
        a, b, c = (f"k{chance.randrange(40)}" for _ in range(3))
        n = chance.randrange(1000)
        return chance.choice([
            ("SET", a, n), ("SET", a, n, "EX", 5000), ("INCR", a), ("APPEND", a, n % 10), ("DEL", a, b), ("MSET", a, n, b, n, c, n),
            ("RENAME", a, b), ("COPY", a, b, "REPLACE"), ("MSETNX", a, n, b, n), ("EXPIRE", a, 9000), ("PERSIST", a), ("GETDEL", a),
            ("INCRBYFLOAT", a, 1.5), ("BITOP", "XOR", a, b, c), ("SETRANGE", a, 2, "x"), ("MOVE", a, n % 3), ("SELECT", n % 3),
            ("INCR", f"counter{n % 8}"), ("SWAPDB", 0, 1) if n < 100 else ("FLUSHDB",) if n < 120 else ("SETNX", a, n),
        ])

    commands = []
    while len(commands) < count:
        commands += [("MULTI",), one(), one(), one(), ("EXEC",)] if chance.random() < 0.1 else [one()]
    return commands


def write_mix(server, seed=1, count=400):
    with server.connect(timeout=60) as connection:
        connection.pipeline(mixed_writes(random.Random(seed), count))


@contextlib.contextmanager
def under_load(server, make=lambda chance: mixed_writes(chance, 20), clients=2, rounds=5000):
    """Clients write while the block runs."""
    done, failures = threading.Event(), []

    def client(seed):
        chance = random.Random(seed)
        try:
            with server.connect(timeout=60) as connection:
                for _ in range(rounds):
                    connection.pipeline(make(chance))
                    if done.wait(0.001):
                        return
        except Exception as error:
            failures.append(error)

    threads = [threading.Thread(target=client, args=(seed,)) for seed in range(clients)]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        done.set()
        for thread in threads:
            thread.join()
    assert not failures


class CuttingRelay:
    """Stands between a replica and its primary, and cuts connection N after `budgets[N]` bytes from the primary."""

    def __init__(self, primary, budgets):
        self.primary, self.budgets, self.cuts = primary, list(budgets), 0
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.done = threading.Event()
        self.thread = threading.Thread(target=self._run)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.done.set()
        self.thread.join()
        self.listener.close()

    def _run(self):
        while not self.done.is_set():
            if select.select([self.listener], [], [], 0.05)[0]:
                with self.listener.accept()[0] as down, socket.create_connection(self.primary.address) as up:
                    # Either node may reset its connection.
                    with contextlib.suppress(ConnectionError):
                        self._copy(down, up, self.budgets.pop(0) if self.budgets else 1 << 40)
                self.cuts += 1

    def _copy(self, down, up, budget):
        while budget and not self.done.is_set():
            for source in select.select([down, up], [], [], 0.05)[0]:
                data = source.recv(min(budget, 65536) if source is up else 65536)
                if not data:
                    return
                budget -= len(data) if source is up else 0
                (down if source is up else up).sendall(data)


class ScriptedPrimary:
    """Answers a replica's handshake; the test sends what follows PSYNC."""

    def __init__(self, replica):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.listener.settimeout(30)
        self.link = None
        assert ask(replica, "REPLICAOF", "127.0.0.1", self.listener.getsockname()[1]) == b"OK"

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.listener.close()
        if self.link:
            self.link.close()

    def accept(self):
        """Gives the PSYNC command of the next connection."""
        if self.link:
            self.link.close()
        self.link, data = self.listener.accept()[0], b""
        self.link.settimeout(30)
        while True:
            received = self.link.recv(4096)
            assert received, "the replica left during the handshake"
            data += received
            with contextlib.suppress(Incomplete):
                command, data = parse(data[: reply_end(data)]), b""
                if command[0] == b"PSYNC":
                    return command
                self.link.sendall(b"+OK\r\n")

    def full_sync(self, rdb=EMPTY_RDB, stream=b"", length=None):
        self.accept()
        self.link.sendall(b"+FULLRESYNC %s 0\r\n$%d\r\n%s%s" % (REPLICATION_ID.encode(), length or len(rdb), rdb, stream))
