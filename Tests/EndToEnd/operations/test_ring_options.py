"""The optional io_uring and NIC features: registered files, receive bundles, zero-copy sends, busy polling and steering."""

import os
import random
import re
import resource
import select
from contextlib import ExitStack
from pathlib import Path

import pytest

from support import programs, settings
from support.bench import bench, good
from support.resp import Connection, encode
from support.sandbox import HAS_IO_URING, WrappedServer, needs_io_uring
from support.tls import TLSOnly
from support.waiting import wait_for

pytestmark = pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="directives of ours")

ZERO_COPY = {"zero-copy-send-min-size": "16kb"}
ALL = {"receive-bundles": "yes", "busy-poll-usecs": 20, "connection-steering": "cpu", **ZERO_COPY}
KERNEL = tuple(int(number) for number in re.findall(r"\d+", os.uname().release)[:2])


def needs_linux(*version):
    return pytest.mark.skipif(not HAS_IO_URING or KERNEL < version, reason=f"needs io_uring of Linux {version}")


needs_zero_copy = pytest.mark.skipif(
    not HAS_IO_URING or (os.geteuid() != 0 and KERNEL >= (6, 14) and resource.getrlimit(resource.RLIMIT_MEMLOCK)[0] >= 0),
    reason="needs io_uring, and no limit on locked memory that rings share")


def features(node):
    """The active ones and the missing ones."""
    active, _, missing = node.info("coronet")["kernel_interface"].partition(": ")[2].partition("; without: ")
    return set(active.split(", ")), set(missing.split(", "))


def counter(node, name):
    return int(node.info("coronet")[name])


@needs_linux(6, 16)
@needs_zero_copy
def test_info_shows_what_is_active(start):
    options = {"registered files", "receive bundles", "zero-copy sends", "busy polling", "connection steering"}
    assert features(start(ALL))[0] >= options
    assert features(start())[0] & options == {"registered files"}
    assert not features(start({"registered-files": "no"}))[0] & options
    assert features(start({**ALL, "io-backend": "epoll"}))[1] == options - {"connection steering"}
    assert "connection steering" in features(start({**ALL, "cpu-pinning": "no"}))[1]


@pytest.mark.parametrize("backend", ["auto", "epoll"])
def test_a_verified_load_with_every_option(start, backend):
    node = start({**ALL, "io-backend": backend, "receive-buffer-size": 4096, "receive-buffers": 64}, cores=2)
    load = ["--keys", 200, "--connections", 8, "--pipeline", 4, "--requests", 1500, "--warmup", 0, "--populate", "--verify"]
    good(bench(node.port, *load, "--mix", "get=70,set=30", "--value-size", "32-100000"))
    active = features(node)[0]
    assert (counter(node, "ring_bundled_buffers") > 0) == ("receive bundles" in active)
    assert (counter(node, "ring_zero_copy_sends") > 0) == ("zero-copy sends" in active)


@needs_linux(6, 13)
def test_a_registered_connection_ends_while_another_is_stuck(start):
    node = start()
    with node.connect(receive_buffer=4096) as stuck:
        for _ in range(100):
            assert stuck.ask("PING") == b"PONG"
        stuck.ask("SETRANGE", "large", 16 << 20, "x")
        stuck.send(encode("GET", "large"))
        for turn in range(5):
            with node.connect() as client:
                assert [client.ask("ECHO", f"{turn}:{n}") for n in range(100)] == [f"{turn}:{n}".encode() for n in range(100)]
                assert counter(node, "ring_registered_sockets") == 2
                client.send(encode("QUIT"))
                assert client.read_to_close() == b"+OK\r\n"
    wait_for(lambda: counter(node, "ring_registered_sockets") == 0)


@needs_zero_copy
def test_unread_replies_are_not_overwritten_by_later_ones(start):
    """The replies wait in the node's socket buffers, where they still refer to its memory. Some connections are closed by then."""
    node = start(ZERO_COPY)
    values = [random.Random(seed).randbytes(200_000) for seed in range(12)]
    with ExitStack() as stack, node.connect() as busy:
        slow = [stack.enter_context(node.connect(receive_buffer=32768)) for _ in values]
        busy.ask("SET", "other", b"-" * 200_000)
        for number, (client, value) in enumerate(zip(slow, values, strict=True)):
            busy.ask("SET", number, value)
            client.send(encode("GET", number) + (encode("QUIT") if number % 2 else b""))
            for _ in range(5):
                assert busy.ask("GET", "other") == b"-" * 200_000
        assert counter(node, "ring_zero_copy_sends") > 0
        assert [client.read() for client in slow] == [b"$200000\r\n" + value + b"\r\n" for value in values]


@pytest.mark.medium
@needs_zero_copy
def test_replies_of_changing_sizes_beside_snapshots(start):
    """Values are replaced and their pages given back right after they were sent."""
    node = start(ZERO_COPY)
    generator = random.Random(1)
    with node.connect() as client:
        client.ask("SET", "small", "goes into a registered chunk")
        for turn in range(60):
            value = generator.randbytes(generator.choice([100, 17_000, 70_000, 70_000, 600_000, 3_000_000, 3_000_000]))
            assert client.ask("SET", "key", value) == b"OK"
            assert client.ask("GET", "key") == value
            if turn % 20 == 10:
                assert client.ask("DEBUG", "RELOAD") == b"OK"
                assert client.ask("MEMORY", "PURGE") == b"OK"
                assert client.ask("GET", "key") == value
    assert counter(node, "ring_zero_copy_sends") > 0
    assert os.geteuid() != 0 or counter(node, "ring_fixed_writes") >= 3


@needs_io_uring
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_replies_are_copied_beyond_the_locked_memory_limit():
    programs.require("setpriv")
    limited = ["prlimit", f"--memlock={1 << 20}", "setpriv", "--bounding-set", "-ipc_lock"]
    with WrappedServer(limited, ZERO_COPY, cores=1) as node, node.connect() as client:
        value = random.Random(1).randbytes(3 << 20)
        client.ask("SET", "key", value)
        assert client.ask("GET", "key") == value
        assert counter(node, "ring_zero_copy_sends") == 0
        assert KERNEL < (6, 14) or "zero-copy sends" in features(node)[1]


@needs_zero_copy
def test_readers_of_one_large_value_take_no_memory_for_it(start):
    node = start({**ZERO_COPY, "maxmemory": "24mb", "maxmemory-policy": "allkeys-lru"})
    value = random.Random(1).randbytes(8 << 20)
    with ExitStack() as stack, node.connect() as client:
        assert client.ask("SET", "key", value) == b"OK"
        readers = [stack.enter_context(node.connect()) for _ in range(8)]
        for reader in readers:
            reader.send(encode("GET", "key"))
        assert all(reader.read() == b"$8388608\r\n" + value + b"\r\n" for reader in readers)
        assert counter(node, "ring_zero_copy_sends") > 0
        assert node.info("stats")["evicted_keys"] == "0"


@needs_linux(6, 2)
@needs_zero_copy
def test_the_first_piece_of_a_reply_is_notified_while_the_rest_is_unread(start):
    """That is how `timeout` sees a slow reader. Over loopback every notification counts as a copy."""
    node = start(ZERO_COPY, cores=1)
    with node.connect(receive_buffer=65536) as client:
        client.ask("SETRANGE", "key", 3_000_000, "x")
        client.send(encode("GET", "key"))
        wait_for(lambda: counter(node, "ring_zero_copy_sends") >= 2)
        left = 1_500_000
        while left:
            assert select.select([client.socket], [], [], 60)[0]
            left -= len(client.socket.recv(min(left, 10_000)))
        wait_for(lambda: counter(node, "ring_zero_copy_copied") > 0)


@needs_zero_copy
def test_killing_a_client_that_never_reads_frees_its_deleted_value(start):
    node = start(ZERO_COPY, cores=1)
    with node.connect() as client, node.connect(receive_buffer=4096) as stuck:
        before, number = int(node.info("memory")["used_memory"]), stuck.ask("CLIENT", "ID")
        client.ask("SETRANGE", "key", 16 << 20, "x")
        stuck.send(encode("GET", "key"))
        wait_for(lambda: "cmd=get" in client.ask("CLIENT", "LIST", "ID", number).decode())
        assert client.ask("DEL", "key") == client.ask("CLIENT", "KILL", "ID", number) == 1
        wait_for(lambda: int(node.info("memory")["used_memory"]) < before + (4 << 20))


def test_tls_and_unix_sockets_with_every_option(tmp_path):
    path = str(tmp_path / "socket")
    value = random.Random(1).randbytes(300_000)
    with TLSOnly(directives={**ALL, "unixsocket": path}) as node, node.connect() as secure, Connection(path) as local:
        for client in (secure, local):
            assert all(client.ask("PING") == b"PONG" for _ in range(100))
            assert client.ask("SET", "key", value) == b"OK"
            assert client.ask("GET", "key") == value
        assert counter(node, "ring_zero_copy_sends") == 0


@needs_linux(6, 13)
@pytest.mark.parametrize(("prefer", "shown"), [("no", "false"), ("yes", "true")])
def test_the_kernel_has_the_busy_poll_time(start, prefer, shown):
    node = start({"busy-poll-usecs": 20, "prefer-busy-poll": prefer})
    process = Path(f"/proc/{node.process.pid}")

    def ring_descriptions():
        # The kernel leaves the details out while the ring is locked, and sockets come and go.
        try:
            rings = [link.name for link in (process / "fd").iterdir() if "io_uring" in os.readlink(link)]
            return "".join((process / "fdinfo" / ring).read_text() for ring in rings)
        except FileNotFoundError:
            return ""

    wait_for(lambda: re.search(rf"napi_busy_poll_dt:\s+20000\s+napi_prefer_busy_poll:\s+{shown}", ring_descriptions()))


@pytest.mark.skipif(KERNEL < (6, 2), reason="needs Linux 6.2")
@pytest.mark.parametrize("cpu", [0, 1])
def test_connections_go_to_the_core_of_their_cpu(start, cpu):
    """On loopback, a packet arrives on the CPU that sends it."""
    node = start({"connection-steering": "cpu"}, cores=2)
    allowed = os.sched_getaffinity(0)
    with ExitStack() as stack:
        stack.callback(os.sched_setaffinity, 0, allowed)
        os.sched_setaffinity(0, {cpu})
        clients = [stack.enter_context(node.connect()) for _ in range(30)]
        assert all(client.ask("PING") == b"PONG" for client in clients)
        wait_for(lambda: ",clients=0," in node.info("cores")[f"core{1 - cpu}"])
