"""`coronet doctor` agrees with `tune` and `cpu-layout` on the table of model servers."""

import json
import os
import re
import subprocess

import pytest

from support import settings
from support.model_hosts import SERVERS, ModelHost

CHECKS = ("memory limit", "overcommit", "swap", "huge pages", "NUMA balancing", "CPUs", "CPU governor", "accept queue", "NIC queues")


def findings(host: ModelHost, configuration: str) -> dict:
    """Runs `doctor` in a mount namespace of its own, where the model's /sys and /proc hide this machine's."""
    if os.geteuid() != 0 or subprocess.run(["unshare", "--mount", "true"], capture_output=True).returncode:
        pytest.skip("no mount namespace can be made here")
    process = str(os.getpid())
    mounts = {"sys": "/sys", "proc/sys": "/proc/sys", "proc/meminfo": "/proc/meminfo", "proc/self/status": f"/proc/{process}/status"}
    script = "".join(f'mount --bind "$0/{source}" {target} && ' for source, target in mounts.items()) + 'exec "$@"'
    command = [settings.CORONET, "doctor", host.file("coronet.conf", configuration), "--json", "--process", process]
    result = subprocess.run(["unshare", "--mount", "sh", "-c", script, host.root, *command], capture_output=True, text=True, timeout=60)
    assert result.stdout.startswith("{"), result.stdout + result.stderr
    return {finding["check"]: finding for finding in json.loads(result.stdout)["findings"]}


@pytest.mark.parametrize("name", SERVERS)
def test_doctor_is_content_once_all_advice_is_followed(tmp_path, name):
    host = ModelHost(tmp_path, SERVERS[name])
    host.file("proc/meminfo", f"MemTotal: {64 << 20} kB\nSwapTotal: {1 << 20} kB")
    configuration = host.follow_advice()
    host.reboot()
    # The kernel marks the value in force, which a plain file does not.
    pages = "sys/kernel/mm/transparent_hugepage/enabled"
    host.file(pages, f"[{host.text(pages)}]")
    advised = re.search(r"--maxmemory (\w+)", findings(host, configuration)["memory limit"]["remedy"])[1]
    found = findings(host, f"{configuration}maxmemory {advised}\n")
    assert [found[check] for check in CHECKS if found[check]["state"] != "ok"] == []
    assert advised == f"{48 << 10}mb"
