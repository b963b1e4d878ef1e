"""Model servers drawn from a seed, each with options for `tune`."""

import random
from pathlib import Path

from .model_hosts import ModelHost, Server
from .model_nic import DRIVERS

MODES = ("throughput", "latency", "polling")


def random_host(root: Path, seed: int) -> tuple[ModelHost, list[str]]:
    """Its NICs may have any number of queues, and another tool may have turned receive flow steering on."""
    pick = random.Random(seed)
    nodes, ports = pick.choice([1, 1, 2]), pick.choice([1, 1, 2])
    server = Server(
        list(DRIVERS)[seed % len(DRIVERS)], nodes, pick.choice([2, 4, 6, 10, 20]), smt=pick.random() < 0.7, steering="",
        ports=tuple(pick.randrange(nodes) for _ in range(ports)), stack=("bond0",) * (ports - 1),
        siblings=pick.choice(["interrupts"] * 4 + ["shards"]))
    host = ModelHost(root, server)
    release = pick.choice(["6.1.0-28-amd64", "6.12.9-amd64"])
    host.file("proc/sys/kernel/osrelease", release)
    host.file(f"boot/config-{release}", "CONFIG_RPS=y\n# CONFIG_RT_GROUP_SCHED is not set")
    for nic in host.nics:
        for name in ("napi_defer_hard_irqs", "gro_flush_timeout"):
            host.file(f"sys/class/net/{nic.name}/{name}", "0")
        nic.change("combined", str(pick.choice([nic.state["most"], pick.randint(1, nic.state["most"])])))
    if pick.random() < 0.3:
        host.file("proc/sys/net/core/rps_sock_flow_entries", "32768")
        for path in root.glob("sys/class/net/*/queues/rx-*/rps_flow_cnt"):
            path.write_text("2048\n")
    return host, ["--mode", pick.choice(MODES), pick.choice(["--allow-link-reset", "--allow-link-reset", "--keep-links"])]
