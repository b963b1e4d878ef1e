"""io-backend: the choice between io_uring and epoll, and a node's work on each."""

import json
import os
import re
import resource
import subprocess
import sys
from pathlib import Path

import pytest

from support import programs, settings
from support.bench import command_line
from support.sandbox import CONTAINER, HAS_IO_URING, WrappedServer, needs_io_uring, without
from support.server import Server

pytestmark = pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="Redis has one backend")
# What a command does is the same on each backend, so only the tour covers that.
SOCKETS_AND_FILES = [
    "tour", "access/test_tls.py", "connections/test_hostile_connections.py", "connections/test_large_replies.py",
    "connections/test_large_requests.py", "connections/test_overload.py", "connections/test_unix_socket.py",
    "cores/test_connection_migration.py", "cores/test_mixed_load.py", "operations/test_shutdown.py", "persistence/test_append_only.py",
    "persistence/test_append_only_disk.py", "persistence/test_snapshots.py", "replication/test_replication_flows.py",
    "connections/test_silent_peers.py", "connections/test_many_connections.py", "connections/test_client_limits.py",
    "proxy/test_proxy_faults.py",
]


def backend(node):
    return node.info("server")["multiplexing_api"]


def test_auto_prefers_io_uring(node):
    assert backend(node) == ("io_uring" if HAS_IO_URING else "epoll")


@needs_io_uring
@pytest.mark.parametrize("call", ["io_uring_setup", "io_uring_enter", "io_uring_register"])
def test_auto_falls_back_with_one_warning(call):
    with WrappedServer(without(call)) as node:
        assert backend(node) == "epoll"
        assert node.info("coronet")["kernel_interface"].startswith("epoll on Linux")
    [warning] = [line for line in node.whole_log().splitlines() if "using epoll" in line]
    assert "seccomp filter" in warning and "allow io_uring_setup" in warning


def test_epoll_by_choice_is_no_warning():
    with Server(directives={"io-backend": "epoll"}) as node:
        assert backend(node) == "epoll"
    assert "io_uring" not in node.whole_log()


@needs_io_uring
def test_all_cores_fall_back_if_one_has_no_ring(start, tmp_path):
    library = tmp_path / "fail.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, Path(__file__).parents[1] / "support/native/one_ring_fails.c"], check=True)
    node = start({"cpu-pinning": "no"}, cores=3, environment={"LD_PRELOAD": str(library)})
    with node.connect() as client:
        assert backend(node) == "epoll"
        node.wait_for_log("ulimit -l")
        assert [client.ask("INCR", key) for key in range(50)] == [1] * 50
        assert node.info("coronet")["ring_wakes_failed"] == "0"


@pytest.mark.quick("aof-container")
@pytest.mark.each_value_once
@pytest.mark.parametrize("prefix", [[], CONTAINER, CONTAINER + without("epoll_pwait2")], ids=["host", "container", "old-container"])
@pytest.mark.parametrize("persistence", [{"appendonly": "yes", "appendfsync": "always"}, {"rdb-direct-min-size": 1}], ids=["aof", "rdb"])
def test_data_survives_a_crash(folder, prefix, persistence):
    values = {f"key:{number}": os.urandom(number**4) for number in range(40)}
    directives = {"dir": folder, **persistence}
    node = WrappedServer(prefix, directives).start()
    try:
        with node.connect() as client:
            for key, value in values.items():
                assert client.ask("SET", key, value) == b"OK"
            assert client.ask("SAVE") == b"OK"
    finally:
        node.kill()
    with WrappedServer(prefix, directives) as node, node.connect() as client:
        assert client.ask("MGET", *values) == list(values.values())


def test_bench_and_doctor_work_in_a_container():
    with WrappedServer(CONTAINER) as node:
        load = command_line(node.port, "--duration", 0.5, "--warmup", 0.1, "--keys", 500, "--connections", 8, "--populate", "--json", "-")
        result = json.loads(subprocess.check_output(CONTAINER + load, timeout=60))
    assert result["operations"] > 0 and result["errors"] == result["misses"] == 0
    report = json.loads(subprocess.check_output([*CONTAINER, settings.CORONET, "doctor", "--json"], timeout=60))
    [ring] = [finding for finding in report["findings"] if finding["check"] == "io_uring"]
    assert ring["state"] == "warn" and "epoll" in ring["found"]


@needs_io_uring
@pytest.mark.skipif(os.geteuid() != 0 and resource.getrlimit(resource.RLIMIT_MEMLOCK)[0] >= 0, reason="locked memory is limited")
def test_snapshot_buffers_stay_registered_until_memory_purge(tmp_path):
    programs.require("strace")
    trace = tmp_path / "trace"
    strace = ["strace", "-Df", "-X", "raw", "-e", "trace=io_uring_register", "-o", str(trace)]

    def unregistrations():
        return len(re.findall(r"io_uring_register\(\d+, 0x(?:8000000)?1,", trace.read_text()))

    with WrappedServer(strace, cores=1) as node, node.connect() as client:
        at_start = unregistrations()
        for purges in range(2):
            for _ in range(3):
                value = os.urandom(1000)
                client.ask("SET", "key", value)
                assert client.ask("SAVE") == b"OK"
                assert value in (node.directory / "dump.rdb").read_bytes()
            assert unregistrations() == at_start + purges
            assert client.ask("MEMORY", "PURGE") == b"OK"
        assert int(node.info("coronet")["ring_fixed_writes"]) >= 6


@pytest.mark.long
@needs_io_uring
def test_the_tests_of_sockets_and_files_pass_in_a_container():
    environment = {name: value for name, value in os.environ.items() if name not in ("CORONET_LONG", "CORONET_TIMED", "CORONET_FULL")}
    tests = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", "-n", "2", "--dist", "loadfile", "-m", "not long"]
    files = [str(Path(__file__).parents[1] / name) for name in SOCKETS_AND_FILES]
    result = subprocess.run(CONTAINER + tests + files, env=environment, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout[-8000:] + result.stderr
