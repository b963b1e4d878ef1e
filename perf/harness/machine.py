"""The machine a result comes from: what is needed to understand its figures later, and an id to compare only like with
like."""

import hashlib
import os
import re
import subprocess
from pathlib import Path

from .hosts import LOCAL

ROOT = Path(__file__).resolve().parents[2]


def environment(host=LOCAL) -> dict:
    """Facts about the servers' machine, all of them readable without privileges. Nothing that names its owner."""
    def first(path: str, otherwise: str = "unknown") -> str:
        return host.read(path).strip() or otherwise

    is_virtual = re.search(r"^flags.*\bhypervisor\b", host.read("/proc/cpuinfo"), re.MULTILINE)
    memory = re.search(r"MemTotal:\s+(\d+)", host.read("/proc/meminfo"))
    huge_pages = re.search(r"\[(\w+)\]", host.read("/sys/kernel/mm/transparent_hugepage/enabled"))
    return {
        # A run over a network compares only with one between the same two machines.
        "machine": machine_id(host) + (f"-from-{machine_id()[-8:]}" if host.is_remote else ""),
        "cpu": cpu_model(host),
        "cores": host.cpu_count(),
        "memoryBytes": int(memory[1]) * 1024 if memory else 0,
        "kernel": first("/proc/sys/kernel/osrelease"),
        "governor": first("/sys/devices/system/cpu/cpu0/cpufreq/scaling_governor", "none offered"),
        "turbo": first("/sys/devices/system/cpu/cpufreq/boost"),
        "hypervisor": first("/sys/hypervisor/type", "yes") if is_virtual else "none seen",
        "clocksource": first("/sys/devices/system/clocksource/clocksource0/current_clocksource"),
        "transparentHugePages": huge_pages[1] if huge_pages else "unknown",
        "numaNodes": len(host.paths("/sys/devices/system/node/node[0-9]*")) or 1,
        "mitigations": mitigations(host),
        "network": network(host),
        "loadAverage": float(first("/proc/loadavg", "0").split()[0]),
        "commit": commit(),
    }


def network(host) -> dict:
    """What lay between the load and the servers."""
    is_loopback = host.address == "localhost" or host.address.startswith("127.")
    found = {"used": "lo (loopback TCP)" if is_loopback else "over a network", "remote": host.is_remote, "cards": network_cards(host)}
    if host.is_remote:
        found["loadHost"] = {"cpu": cpu_model(), "cores": LOCAL.cpu_count(), "cards": network_cards()}
    return found


def machine_id(host=LOCAL) -> str:
    """A readable name and a hash that differs between machines. The hash is keyed: machine-id(5) is not to be shown."""
    words = re.sub(r"[^a-z0-9]+", "-", re.sub(r"\((r|tm)\)|@.*|processor|cpu", "", cpu_model(host).lower())).strip("-")
    secret = host.read("/etc/machine-id").strip() + cpu_model(host) + str(host.cpu_count())
    digest = hashlib.sha256(b"coronet perf machine " + secret.encode()).hexdigest()[:8]
    return f"{words or 'machine'}-{host.cpu_count()}-{digest}"


def cpu_model(host=LOCAL) -> str:
    for line in host.read("/proc/cpuinfo").splitlines():
        if line.startswith(("model name", "Model", "CPU part")):
            return line.split(":", 1)[1].strip()
    return host.output("uname", "-m").strip()


def mitigations(host=LOCAL) -> dict:
    """Vulnerability -> what the kernel does about it, without those that this CPU does not have."""
    found = {}
    for path in host.paths("/sys/devices/system/cpu/vulnerabilities/*"):
        state = host.read(path).strip()
        if state and state != "Not affected":
            found[Path(path).name] = state
    return found


def network_cards(host=LOCAL) -> list:
    """Cards with their drivers; loopback and what is not backed by a device are left out."""
    cards = []
    for device in host.paths("/sys/class/net/*/device"):
        driver = re.search(r"^DRIVER=(.*)", host.read(f"{device}/uevent"), re.MULTILINE)
        cards.append({"driver": driver[1] if driver else "unknown", "receiveQueues": len(host.paths(f"{Path(device).parent}/queues/rx-*"))})
    return cards


def commit() -> str:
    """The commit that was measured, with a plus when the tree had changes on top."""
    def git(*words):
        return subprocess.run(["git", *words], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, cwd=ROOT).stdout.strip()

    short = git("rev-parse", "--short", "HEAD")
    return f"{short}+" if short and git("status", "--porcelain", "--untracked-files=no", "Sources", "CShims", "perf/floor") else short or "unknown"


def cpu_times(host=LOCAL) -> tuple:
    """(busy, idle, stolen) seconds of all cores since the start: what others took shows in their growth."""
    fields = [int(word) for word in host.read("/proc/stat").splitlines()[0].split()[1:9]]
    hertz = os.sysconf("SC_CLK_TCK")
    user, nice, system, idle, waiting, interrupt, soft, stolen = fields
    return ((user + nice + system + interrupt + soft) / hertz, (idle + waiting) / hertz, stolen / hertz)
