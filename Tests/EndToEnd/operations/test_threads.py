"""What the system does to a running node's threads: other CPUs, a filter of system calls, a limit on processes, another clock."""

import os
import random
import subprocess
import tempfile
from pathlib import Path

import pytest

from support import programs, settings
from support.ports import free_port
from support.sandbox import WrappedServer, needs_io_uring, without
from support.tls import TLSOnly
from support.waiting import wait_for

pytestmark = pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="about Coronet's threads")

CPUS = sorted(os.sched_getaffinity(0))
needs_two_cpus = pytest.mark.skipif(len(CPUS) < 2, reason="needs two CPUs")
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
PINNED = {"cpus": CPUS[0], "cpu-pinning": "yes", "huge-pages": "yes"}


def threads(node):
    """By name, without the kernel's workers, which come and go."""
    found = {}
    for task in Path(f"/proc/{node.process.pid}/task").iterdir():
        try:
            found[(task / "comm").read_text().strip()] = int(task.name)
        except (FileNotFoundError, ProcessLookupError):
            continue
    return {name: thread for name, thread in found.items() if name in ("core-0", "pages", "log", "metrics")}


def masks(node):
    return {name: sorted(os.sched_getaffinity(thread)) for name, thread in threads(node).items()}


@needs_two_cpus
def test_threads_that_the_system_unpins_are_put_back(start):
    node = start({**PINNED, "metrics-port": free_port()}, cores=1)
    placed = {"core-0": CPUS[:1], "pages": CPUS[1:], "log": CPUS[1:], "metrics": CPUS[1:]}
    wait_for(lambda: masks(node) == placed)
    chance = random.Random(1)
    for count in (1, 2, 4):
        for thread in chance.sample(sorted(threads(node).values()), count):
            os.sched_setaffinity(thread, CPUS)
        wait_for(lambda: masks(node) == placed)
    node.wait_for_log("they are back on their CPUs")


@needs_two_cpus
def test_a_core_that_somebody_moves_stays_there_and_is_logged_once(start):
    node = start(PINNED, cores=1)
    os.sched_setaffinity(threads(node)["core-0"], CPUS[1:2])
    node.wait_for_log(f"core 0 now runs on CPU {CPUS[1]}; it began on {CPUS[0]}")
    # The repair shows that the node has looked again.
    os.sched_setaffinity(threads(node)["log"], CPUS)
    node.wait_for_log("they are back on their CPUs")
    assert masks(node)["core-0"] == CPUS[1:2]
    node.stop()
    assert node.whole_log().count("core 0 now runs on") == 1


@needs_two_cpus
def test_a_node_that_was_given_no_cpus_keeps_those_that_somebody_adds():
    with WrappedServer(["taskset", "-c", str(CPUS[0])], {"cpus": ""}) as node:
        os.sched_setaffinity(threads(node)["core-0"], CPUS)
        node.wait_for_log("core 0 now runs on CPU")
        assert masks(node)["core-0"] == CPUS


def test_no_thread_has_idle_priority(start):
    node = start({"huge-pages": "yes"}, cores=1)
    wait_for(lambda: "pages" in threads(node))
    assert {os.sched_getscheduler(thread) & 0xFFFF for thread in threads(node).values()} == {os.SCHED_OTHER}


@pytest.mark.parametrize("backend", ["auto", "epoll"])
@pytest.mark.parametrize("cpus", ["", "0-7"])
def test_a_node_that_is_not_to_pin_sets_nothing(backend, cpus):
    calls = ["sched_setaffinity", "sched_setscheduler", "sched_setattr", "sched_setparam", "setpriority", "mbind", "set_mempolicy"]

    class Filtered(TLSOnly):
        def arguments(self):
            return [*without(*(f"!{call}" for call in calls)), *super().arguments()]

    directives = {"cpu-pinning": "no", "core-realtime": "no", "huge-pages": "yes", "appendonly": "yes"}
    with Filtered(directives={**directives, "io-backend": backend, "cpus": cpus}) as node, node.connect() as client:
        assert client.ask("SET", "key", "v" * 4_000_000) == b"OK"
        assert client.ask("SAVE") == b"OK"


@pytest.mark.parametrize(("directives", "places"), [({}, True), ({"numa": "no"}, False), ({"cpu-pinning": "no"}, False)])
def test_libnuma_is_loaded_only_to_place_memory(start, directives, places):
    node = start({**PINNED, **directives}, cores=1)
    process = Path(f"/proc/{node.process.pid}")
    assert ("libnuma.so" in (process / "maps").read_text()) == places
    if not (process / "numa_maps").exists():
        pytest.skip("this kernel has no NUMA policies")
    assert (" prefer:" in (process / "numa_maps").read_text()) == places


def test_a_node_serves_without_libnuma(start, tmp_path):
    (tmp_path / "libnuma.so.1").write_text("not a library")
    node = start(PINNED, cores=1, environment={"LD_LIBRARY_PATH": str(tmp_path)})
    with node.connect() as client:
        assert client.ask("SET", "key", "v" * 4_000_000) == b"OK"
    assert "libnuma.so" not in Path(f"/proc/{node.process.pid}/maps").read_text()


@pytest.fixture
def open_folder():
    with tempfile.TemporaryDirectory() as path:
        Path(path).chmod(0o777)
        yield path


@needs_root
@needs_io_uring
@pytest.mark.parametrize("policy", ["everysec", "always"])
def test_files_are_written_when_no_thread_can_start(open_folder, policy):
    programs.require("setpriv")
    # The limit does not hold for root. The capability is for reaching the program.
    limited = ["setpriv", "--reuid", "64123", "--inh-caps", "+dac_override", "--ambient-caps", "+dac_override"]
    with WrappedServer(limited, {"dir": open_folder, "appendfsync": policy}) as node, node.connect() as client:
        subprocess.run([*limited, "prlimit", f"--pid={node.process.pid}", "--nproc=1"], check=True)
        assert client.ask("CONFIG", "SET", "appendonly", "yes") == b"OK"
        for number in range(20):
            assert client.pipeline([("SET", f"{number}:{key}", "x" * 5000) for key in range(20)]) == [b"+OK\r\n"] * 20
        assert client.ask("WAITAOF", 1, 0, 0) == [1, 0]
        assert client.ask("SAVE") == b"OK"
    for appendonly in ("yes", "no"):
        with WrappedServer([], {"dir": open_folder, "appendonly": appendonly}) as node, node.connect() as client:
            assert client.ask("DBSIZE") == 400


@needs_root
@pytest.mark.parametrize("backend", ["auto", "epoll"])
def test_timers_work_in_a_time_namespace(backend):
    ahead = ["unshare", "--time", "--monotonic", "86400"]
    if subprocess.run([*ahead, "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("time namespaces are not available here")
    with WrappedServer(ahead, {"io-backend": backend}) as node, node.connect() as client:
        assert client.ask("BLPOP", "queue", 0.05) is None
