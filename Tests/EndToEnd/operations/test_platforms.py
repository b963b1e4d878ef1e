"""Machines unlike the test machine: large pages, cgroup limits, isolated CPUs."""

import contextlib
import json
import os
import random
import subprocess
from pathlib import Path

import pytest

from support import settings
from support.ports import free_port
from support.sandbox import WrappedServer

pytestmark = pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="about Coronet's cores and allocator")

CPUS = sorted(os.sched_getaffinity(0))
needs_two_cpus = pytest.mark.skipif(len(CPUS) < 2, reason="needs two CPUs")


@pytest.mark.parametrize("page", [16 << 10, 64 << 10])
def test_freed_memory_is_returned_and_its_neighbours_are_intact(start, tmp_path, page):
    if page < os.sysconf("SC_PAGESIZE"):
        pytest.skip("this machine's pages are larger")
    library = tmp_path / "pages.so"
    source = Path(__file__).parents[1] / "support/native/large_pages.c"
    subprocess.run(["cc", "-shared", "-fPIC", f"-DPAGE={page}", "-o", library, source], check=True)
    node = start({"huge-pages": "no"}, environment={"LD_PRELOAD": str(library)})
    sizes = random.Random(page)
    values = {key: os.urandom(sizes.randrange(20_000, 200_000)) for key in range(400)}
    with node.connect() as client:
        for key, value in values.items():
            assert client.ask("SET", key, value) == b"OK"
        before = node.rss()
        doomed = [key for key in values if key % 4]
        freed = sum(len(values.pop(key)) for key in doomed)
        assert client.ask("DEL", *doomed) == len(doomed)
        assert client.ask("MEMORY", "PURGE") == b"OK"
        after = node.rss()
        assert [key for key, value in values.items() if client.ask("GET", key) != value] == []
        assert before - after > freed / 2


@pytest.fixture
def cgroup(tmp_path):
    """A command prefix under which /sys/fs/cgroup shows 1.5 CPUs and 256 MiB, in the files of both cgroup versions."""
    files = {
        "cpu.max": "150000 100000",
        "memory.max": 256 << 20,
        "cpu/cpu.cfs_quota_us": 150000,
        "cpu/cpu.cfs_period_us": 100000,
        "memory/memory.limit_in_bytes": 256 << 20,
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(f"{text}\n")
    prefix = ["unshare", "--map-root-user", "--mount", "sh", "-c", 'mount --bind "$0" /sys/fs/cgroup && exec "$@"', str(tmp_path)]
    if subprocess.run([*prefix, "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("mount namespaces are not available here")
    return prefix


def core_affinities(node):
    tasks = Path(f"/proc/{node.process.pid}/task").iterdir()
    return sorted(sorted(os.sched_getaffinity(int(task.name))) for task in tasks if thread_name(task).startswith("core-"))


def thread_name(task):
    try:
        return (task / "comm").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return ""


@needs_two_cpus
@pytest.mark.parametrize(
    ("directives", "expected"),
    [
        ({"cpus": ""}, [CPUS]),
        ({"cpus": "", "cpu-pinning": "yes"}, [CPUS[:1]]),
        ({"cpus": f"{CPUS[0]},{CPUS[-1]}"}, [CPUS[:1], CPUS[-1:]]),
    ],
)
def test_a_cpu_quota_sets_the_default_core_count(cgroup, directives, expected):
    with WrappedServer(cgroup, {"huge-pages": "no", **directives}) as node:
        assert core_affinities(node) == expected


@needs_two_cpus
@pytest.mark.parametrize(("directives", "moves"), [
    ({}, True), ({"io-backend": "epoll"}, True), ({"cpu-pinning": "yes"}, False), ({"connection-steering": "cpu"}, False),
    ({"cpus": ",".join(map(str, CPUS[:2]))}, False)])
def test_cores_stay_on_one_cpu_only_if_that_was_asked_for(directives, moves):
    if len(list(Path("/sys/devices/system/node").glob("node[0-9]*"))) > 1:
        pytest.skip("needs a machine with one NUMA node")
    with WrappedServer(["taskset", "-c", f"{CPUS[0]},{CPUS[1]}"], {"cpus": "", "huge-pages": "no", **directives}) as node:
        assert core_affinities(node) == ([CPUS[:2]] * 2 if moves else [CPUS[:1], CPUS[1:2]])


@needs_two_cpus
@pytest.mark.parametrize(("megabytes", "cpus", "count"), [(64, "", 1), (255, "", 1), (256, "", 2), (64, f"{CPUS[0]},{CPUS[-1]}", 2)])
def test_a_memory_limit_sets_the_default_core_count(cgroup, tmp_path, megabytes, cpus, count):
    for name, text in {"cpu.max": "max 100000", "cpu/cpu.cfs_quota_us": -1}.items():
        (tmp_path / name).write_text(f"{text}\n")
    for name in "memory.max", "memory/memory.limit_in_bytes":
        (tmp_path / name).write_text(f"{megabytes << 20}\n")
    with WrappedServer(cgroup, {"cpus": cpus}) as node:
        assert len(core_affinities(node)) == count


@needs_two_cpus
def test_cpus_may_name_an_isolated_cpu():
    """To a process, an isolated CPU is one that its inherited affinity mask lacks."""
    with WrappedServer(["taskset", "-c", str(CPUS[0])], {"cpus": CPUS[1], "huge-pages": "no"}) as node:
        assert core_affinities(node) == [[CPUS[1]]]


@needs_two_cpus
@pytest.mark.parametrize("backend", ["auto", "epoll"])
@pytest.mark.parametrize("pinning", ["yes", "no"])
def test_other_threads_stay_off_the_cpu_of_a_pinned_core(start, pinning, backend):
    directives = {"cpus": CPUS[0], "cpu-pinning": pinning, "io-backend": backend, "appendonly": "yes", "metrics-port": free_port()}
    node = start({**directives, "huge-pages": "yes"}, cores=1)
    with node.connect() as client:
        assert client.ask("SET", "k", "v" * 4_000_000) == b"OK"
        assert client.ask("SAVE") == b"OK"
    others = {}
    for task in Path(f"/proc/{node.process.pid}/task").iterdir():
        with contextlib.suppress(ProcessLookupError):
            others[f"{thread_name(task).strip()}/{task.name}"] = sorted(os.sched_getaffinity(int(task.name)))
    others = {name: cpus for name, cpus in others.items() if not name.startswith("core-")}
    assert {"log", "metrics", "pages"} <= {name.partition("/")[0] for name in others}
    assert others == {name: CPUS[1:] if pinning == "yes" else CPUS for name in others}


@needs_two_cpus
def test_doctor_sees_the_cpus_of_a_running_nodes_cores(start, tmp_path):
    node = start({"cpus": CPUS[0], "cpu-pinning": "yes"}, cores=1)
    (file := tmp_path / "coronet.conf").write_text(f"cpus {CPUS[0]}\n")
    command = [settings.CORONET, "doctor", file, "--json", "--process", str(node.process.pid)]
    findings = json.loads(subprocess.run(command, capture_output=True, timeout=60, check=False).stdout)["findings"]
    assert {finding["check"]: finding["state"] for finding in findings}["CPUs"] == "ok"
