"""The commands of docs/production.md, run as they stand.

Each host has its own network namespace, /etc and /var/lib. guide/stand-in plays ssh, sudo, apt and systemd, and has the tuning tool
change a folder instead of the kernel.
"""

import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from support import programs, settings
from support.fake_machine import FakeMachine
from support.network import Network

STAND_INS = ("ssh", "scp", "sudo", "apt-get", "systemctl", "coronet-tune", "coronet-cpu-layout")
HOLDER = """set -e
mount -t tmpfs tmpfs layers
for folder in etc var/lib; do
    mkdir -p layers/$folder/upper layers/$folder/work
    mount -t overlay overlay -o lowerdir=/$folder,upperdir=$PWD/layers/$folder/upper,workdir=$PWD/layers/$folder/work /$folder
done
rm -rf /etc/coronet /var/lib/coronet
echo $$ >holder
echo ready
exec cat
"""
APP = "REDISCLI_AUTH=$(cat app.password) redis-cli -p 6380 --user app"
GREETING = f'[ "$({APP} GET greeting)" = hello ] && [ "$({APP} DBSIZE)" = 101 ]'
# What happens before a section's commands, and what must hold after them.
BEFORE = {
    "Install": "maxmemory=256mb",
    "Restore": f"{APP} SET greeting spoilt; {APP} SET extra 1",
    "Replace a dead host": """kill -9 "$(cat "$HOSTS/192.0.2.3/node.pid")"
        for _ in {1..120}; do coronet cluster status "$seed" "${login[@]}" | grep -q 'Cluster degraded' && break; sleep 1; done""",
}
AFTER = {
    "Connect": f"for key in {{1..100}}; do echo SET $key 1; done | {APP} >/dev/null; {GREETING}",
    "Monitor": 'cp "$SOURCES/tuning/monitoring/alerts.yml" .; promtool check config prometheus.yml; '
               "curl -fs http://192.0.2.6:9121/topology.json | grep -q '\"zone\":\"c\"'",
    **dict.fromkeys(["Upgrade", "Restore", "Replace a dead host"], GREETING),
    "Grow": f"""{GREETING} && coronet cluster status "$seed" "${{login[@]}}" | grep 'Cluster ok: 5 primaries, 5 replicas'""",
}


def script():
    sections = re.split(r"^## (.+)\n", (settings.ROOT / "docs/production.md").read_text(), flags=re.MULTILINE)[1:]
    assert {*BEFORE, *AFTER} <= set(sections[::2])
    lines = ["set -eu"]
    for title, text in zip(sections[::2], sections[1::2], strict=True):
        blocks = re.findall(r"^```sh\n(.*?)^```", text, flags=re.DOTALL | re.MULTILINE)
        assert blocks, title
        lines += [f"echo '=== {title}'", BEFORE.get(title, ""), *blocks, f"{{ {AFTER.get(title, ':')}; }} || exit 1"]
    return "\n".join(lines)


@contextlib.contextmanager
def host(network, hosts):
    address = network.add_host()
    home = hosts / address
    (home / "layers").mkdir(parents=True)
    FakeMachine(home / "machine").card()
    with network.on(address):
        holder = subprocess.Popen(["unshare", "--mount", "sh", "-c", HOLDER], cwd=home, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    with holder:
        if holder.stdout.readline() != b"ready\n":
            pytest.skip("this machine does not let us mount an overlay")
        yield


@pytest.mark.long
def test_the_guide_works_from_empty_hosts_to_a_grown_cluster(folder):
    if os.geteuid() != 0:
        pytest.skip("namespaces take root")
    for program in ("curl", "nsenter", "openssl", "promtool", "ss"):
        programs.require(program)
    tools, hosts, work = (folder / name for name in ("bin", "hosts", "work"))
    tools.mkdir()
    work.mkdir()
    for name in STAND_INS:
        (tools / name).symlink_to(Path(__file__).parent / "guide/stand-in")
    (tools / "coronet").symlink_to(Path(settings.CORONET).resolve())
    (work / "coronet.deb").touch()
    (folder / "guide.sh").write_text(script())
    environment = {"PATH": f"{tools}:{os.environ['PATH']}", "HOSTS": hosts, "SOURCES": settings.ROOT, "PYTHON": sys.executable}
    with Network() as network, contextlib.ExitStack() as stack, (folder / "output").open("w") as output:
        for _ in range(11):
            stack.enter_context(host(network, hosts))
        shell = subprocess.Popen([shutil.which("bash"), folder / "guide.sh"], cwd=work, env=environment, stdin=subprocess.DEVNULL,
                                 stdout=output, stderr=subprocess.STDOUT, start_new_session=True)
        try:
            status = shell.wait(1500)
        finally:
            # The nodes and the proxy are in its process group.
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
    assert status == 0, (folder / "output").read_text()[-5000:]
