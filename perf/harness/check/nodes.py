"""The nodes of a setup, and how they are made ready. Counting and timing differ only in how they talk to them."""

from collections.abc import Callable
from typing import Any

from support import tls
from support.resp import encode
from support.server import Server

from .loads import KEYS, Load, Setup, key

USER, PASSWORD = "application", "secret"
FILL_BATCH = 256


def directives(setup: Setup, port: int) -> dict[str, object]:
    found: dict[str, object] = {"bind": "127.0.0.1", "cpu-pinning": "no", "core-realtime": "no", "repl-diskless-sync-delay": 0}
    if setup.is_secured_cluster:
        found |= {"cluster-enabled": "yes", "port": 0, "tls-port": port, "tls-cluster": "yes", **tls.identity().directives}
    return found | setup.directives


def info(ask: Callable[..., Any], section: str) -> dict[str, str]:
    return dict(line.split(":", 1) for line in ask("INFO", section).decode().splitlines() if ":" in line)


def form_cluster(ask: Callable[..., Any], wait: Callable[[Callable[[], bool], str], object]) -> None:
    ask("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    ask("ACL", "SETUSER", USER, "on", f">{PASSWORD}", "~key:*", "+@all", "-@admin")
    wait(lambda: b"cluster_state:ok" in ask("CLUSTER", "INFO"), "the cluster does not come up")


def follow(primary: Server, ask_primary: Callable[..., Any], ask_replica: Callable[..., Any],
           wait: Callable[[Callable[[], bool], str], object]) -> None:
    ask_replica("REPLICAOF", *primary.address)
    wait(lambda: "state=online" in info(ask_primary, "replication").get("slave0", "")
         and info(ask_replica, "replication")["master_link_status"] == "up", "the replica does not sync")


def filling(load: Load) -> list[list[bytes]]:
    """Batches of requests that leave the data that a load begins with."""
    lines = [command.replace("__key__", key(number)).replace("__value__", "v" * load.value_size)
             for command in load.fill for number in range(KEYS)]
    requests = [encode(*line.split()) for line in lines]
    return [[encode("FLUSHALL", "SYNC")], *(requests[first:first + FILL_BATCH] for first in range(0, len(requests), FILL_BATCH))]
