"""Servers behind a remote shell. `env` stands in for ssh; the long test puts a veth pair and `ip netns exec` in between."""

import contextlib
import os
import subprocess
import sys
from pathlib import Path

import pytest

from harness import hosts, machine, results, servers
from support import settings
from support.network import Network
from support.waiting import wait_for

pytestmark = pytest.mark.medium

FAR = "198.51.100.2"


@pytest.fixture
def host():
    with contextlib.closing(hosts.RemoteHost("127.0.0.1", ["env"])) as made:
        yield made


def test_the_facts_read_through_the_shell_are_the_machines(host):
    here, there = machine.environment(), machine.environment(host)
    assert there["machine"] != here["machine"] and there["network"]["remote"]
    assert there["network"]["cards"] == here["network"]["cards"]
    for name in here.keys() - {"machine", "network", "loadAverage"}:
        assert there[name] == here[name], name
    assert servers.identity("redis", settings.REDIS, host) == servers.identity("redis", settings.REDIS)


def test_a_server_is_started_measured_and_removed(host):
    server = servers.make("redis", settings.REDIS, host=host).start()
    pid = server.process.pid
    folder = Path(f"/proc/{pid}/cwd").resolve()
    assert int(server.info()["process_id"]) == pid
    assert server.port in host.listening_ports()
    assert server.cpu_seconds() > 0 and server.rss() > 1 << 20
    assert server.stop() == 0
    assert not folder.exists() and not host.exists(f"/proc/{pid}")


def test_a_port_that_the_host_uses_is_passed_over(host, monkeypatch):
    offered = iter([13000, 13005])
    monkeypatch.setattr(servers, "free_port", lambda run: next(offered))
    monkeypatch.setattr(host, "listening_ports", lambda: {13001})
    assert servers.make("redis", settings.REDIS, host=host).port == 13005


def test_a_server_that_cannot_start_says_why(host):
    with pytest.raises(servers.ServerFailed, match="(?s)ended with 1.*Bad directive"):
        servers.make("redis", settings.REDIS, directives=[("no-such-directive", 1)], host=host).start()


def test_a_server_dies_with_the_harness():
    program = f"""
import os
from harness import hosts
process = hosts.RemoteProcess(hosts.RemoteHost("127.0.0.1", ["env"]), ["sleep", "150"], open({os.devnull!r}, "wb"))
print(process.pid, flush=True)
os._exit(0)
"""
    pid = int(subprocess.check_output([sys.executable, "-c", program], cwd=servers.ROOT / "perf"))
    wait_for(lambda: not Path(f"/proc/{pid}").exists(), "the server outlived the harness")


@pytest.mark.parametrize("flags, complaint", [
    (["--host", "127.0.0.1", "--remote-shell", "false"], "the remote shell ended with 1"),
    (["--host", "127.0.0.1", "--remote-shell", "env", "--baseline", "/no/such/build"], "there is no /no/such/build"),
    (["--remote-shell", "env"], "needs --host"),
])  # fmt: skip
def test_bad_flags_are_refused(flags, complaint):
    done = subprocess.run([sys.executable, servers.ROOT / "perf/run", *flags], capture_output=True, text=True)
    assert done.returncode == 2 and complaint in done.stderr


@pytest.fixture
def namespace():
    """The name of a network namespace with the address FAR, at the other end of a veth pair from a private one that the test is in."""
    if os.geteuid():
        pytest.skip("network namespaces need root")
    name = f"coronet-perf-{os.getpid()}"
    with Network():
        subprocess.run(["ip", "netns", "add", name], check=True)
        try:
            for command in (
                f"link add near type veth peer name far netns {name}",
                "address add 198.51.100.1/24 dev near",
                "link set near up",
                f"-n {name} address add {FAR}/24 dev far",
                f"-n {name} link set far up",
            ):
                subprocess.run(["ip", *command.split()], check=True)
            yield name
        finally:
            subprocess.run(["ip", "netns", "delete", name], check=True)


@pytest.mark.long
@pytest.mark.timeout(600)
def test_a_run_over_a_veth_pair(namespace, tmp_path):
    out = tmp_path / "result.json"
    flags = ["--host", FAR, "--remote-shell", f"ip netns exec {namespace}", "--out", out, "--short", "--repeats", "1"]
    flags += ["--coronet", settings.CORONET, "--generator", settings.CORONET, "--server", "coronet,redis,memcached,floor"]
    flags += [word for name in ("mix-1k", "counts") for word in ("--scenario", name)]
    done = subprocess.run([sys.executable, servers.ROOT / "perf/run", *flags], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert "over a network" in done.stdout and "counts, the floor" in done.stderr
    result = results.read(out)
    assert result.measured_scenarios() == ["mix-1k"]
    assert result.servers("mix-1k") == ["coronet", "redis", "memcached"]
    assert all(each.metrics["cpuMicrosPerOperation"] > 0 and each.metrics["hostMicrosPerOperation"] > 0 for each in result.measurements)
    assert not subprocess.check_output(["ip", "netns", "pids", namespace])
