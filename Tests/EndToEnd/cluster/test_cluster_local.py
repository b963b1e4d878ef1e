"""`coronet cluster local`, used as from a terminal."""

import os
import re
import shlex
import signal
import socket
import subprocess
from pathlib import Path

import pytest
from redis import AuthenticationError, Redis, RedisCluster
from support import settings
from support.cluster import admin, eventually
from support.ports import BUS_OFFSET, free_port

DATA = {f"key:{number}": b"%d" % number for number in range(200)}


def is_running(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


class Local:
    def __init__(self, arguments, output, scratch):
        self.output = output
        with output.open("w") as file:
            self.process = subprocess.Popen(
                [settings.CORONET, "cluster", "local", *map(str, arguments)], stdout=file, stderr=file, start_new_session=True,
                env={**os.environ, "TMPDIR": str(scratch)}, preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_DFL))

    def wait_for(self, pattern):
        eventually(lambda: self.process.poll() is not None or re.search(pattern, self.output.read_text()), f"no {pattern!r}")
        match = re.search(pattern, self.output.read_text())
        assert match, self.output.read_text()
        return match

    def ready(self):
        """The process IDs by port."""
        text = self.wait_for("Cluster ready").string
        assert "Problem" not in text
        return {int(port): int(pid) for port, pid in re.findall(r"127.0.0.1:(\d+) +(?:primary|replica) +\S+ +(\d+)", text)}

    def stop(self, number=signal.SIGINT):
        os.killpg(self.process.pid, number)
        return self.process.wait(60)


@pytest.fixture
def scratch(tmp_path):
    """The cluster's TMPDIR."""
    path = tmp_path / "odd [name]"
    path.mkdir()
    return path


@pytest.fixture
def local(tmp_path, scratch):
    runs = []

    def begin(*arguments):
        runs.append(Local(arguments, tmp_path / f"output-{len(runs)}", scratch))
        return runs[-1]

    yield begin
    for run in runs:
        print(run.output.read_text())
        if run.process.poll() is None:
            run.stop()


def read_data(port):
    with RedisCluster("127.0.0.1", port) as client:
        return dict(zip(DATA, client.mget_nonatomic(list(DATA)), strict=True))


@pytest.mark.medium
def test_a_killed_primary_is_replaced_and_the_cluster_restarts_with_its_data(local, scratch):
    port, directory = free_port(6), scratch / "new" / "cluster"
    run = local("--port", port, "--dir", directory)
    pids = run.ready()
    assert sorted(pids) == list(range(port, port + 6))
    run.wait_for(f"redis-cli -c -p {port}")
    with RedisCluster("127.0.0.1", port) as client, Redis(port=port) as primary, Redis(port=port + 3) as replica:
        client.mset_nonatomic(DATA)
        assert primary.config_get("maxmemory", "maxmemory-policy") == {"maxmemory": str(256 << 20), "maxmemory-policy": "allkeys-lru"}
        eventually(lambda: replica.dbsize() == primary.dbsize(), "the replica lacks keys")
    assert "already running" in admin("local", "--dir", directory, status=1)

    os.kill(pids[port], signal.SIGKILL)
    command = run.wait_for(rf"127.0.0.1:{port + 3} took over from 127.0.0.1:{port} .*\n(.*)\n")[1]
    assert read_data(port + 3) == DATA
    with subprocess.Popen(shlex.split(command)) as returned:
        try:
            eventually(lambda: "Cluster ok" in admin("status", f"127.0.0.1:{port + 1}"), "the node did not rejoin")
        finally:
            returned.kill()
    assert run.stop() == 0
    assert not any(map(is_running, pids.values()))

    assert "--primaries 3 --replicas 1" in admin("local", "--dir", directory, "--primaries", 4, status=1)
    run = local("--dir", directory)
    run.ready()
    run.wait_for(f"127.0.0.1:{port} +replica")
    assert read_data(port) == DATA


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP, signal.SIGKILL], ids=lambda number: number.name)
def test_no_node_is_left_behind(local, scratch, number):
    port = free_port()
    run = local("--port", port, "--primaries", 2, "--replicas", 0)
    pids = run.ready()
    assert len(pids) == 2
    if number == signal.SIGKILL:
        run.stop(number)
        eventually(lambda: not any(map(is_running, pids.values())), "a node outlived its parent")
    else:
        os.kill(pids[port], signal.SIGSTOP)
        assert run.stop(number) == 0
        assert not any(map(is_running, pids.values()))
        assert not list(scratch.iterdir())


def test_an_interrupted_start_with_a_password_and_directives_is_completed(local, scratch):
    port, password = free_port(), 'pass "word'
    run = local("--port", port, "--primaries", 1, "--dir", scratch, "--password", password)
    run.wait_for("Starting 2 nodes")
    assert run.stop() == 0
    assert "had a password" in admin("local", "--dir", scratch, status=1)
    run = local("--dir", scratch, f"--password={password}", "--maxmemory", "64mb", "--", "--maxmemory-policy", "allkeys-lfu")
    for pid in [run.process.pid, *run.ready().values()]:
        assert password not in Path(f"/proc/{pid}/cmdline").read_text()
    assert password not in run.wait_for("maxmemory 64MB, allkeys-lfu").string
    with pytest.raises(AuthenticationError):
        Redis(port=port, retry=None).get("key")
    with Redis(port=port, password=password) as client:
        assert client.set("key", 1) and client.wait(1, 0) == 1


def test_a_node_that_cannot_start_stops_the_rest_and_its_log_is_shown(local, scratch):
    port = free_port()
    run = local("--port", port, "--primaries", 1, "--dir", scratch)
    run.ready()
    assert run.stop() == 0
    (scratch / str(port + 1) / "nodes.conf").write_text("damaged\n")
    output = admin("local", "--dir", scratch, status=1)
    assert f"127.0.0.1:{port + 1} exited with status 1 while starting" in output and "nodes.conf" in output
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", port))


def test_bad_options_and_busy_ports_create_nothing(scratch):
    port = free_port(6)
    common = ("local", "--port", port, "--dir", scratch / "cluster")
    for arguments, message in [
        (["--primaries", 0], "at least 1"),
        (["--maxmemory", "lots"], "--maxmemory"),
        (["--", "--no-such", 1], "unknown directive"),
        (["--", "--port", port], "cannot be changed"),
    ]:
        assert message in admin(*common, *arguments, status=1)
    for busy in (port + 5, port + BUS_OFFSET):
        with socket.create_server(("127.0.0.1", busy)):
            output = admin(*common, status=1)
            assert f"127.0.0.1:{busy}: Address already in use" in output
            assert (f"the bus port of 127.0.0.1:{port}" in output) == (busy == port + BUS_OFFSET)
    assert not list(scratch.iterdir())
