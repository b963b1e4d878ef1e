"""How long it takes to move keys from one node to another."""

import subprocess
import time

from ..filling import fill
from .rig import REPLICA_CPU, SLOTS, Metrics, Rig, ask, form_cluster, is_redis, node, wait_for


def reshard(rig: Rig, binary: str) -> Metrics:
    """Half of the slots move to an empty member, by each server's own tool. The time until the source has deleted their keys."""
    total = 2 * rig.moved_keys
    with node(binary, cluster_enabled="yes") as source, node(binary, [REPLICA_CPU], cluster_enabled="yes") as target:
        form_cluster([source], [target])
        fill(source, total, 64)
        endpoint = f"127.0.0.1:{source.port}"
        command = [binary, "cluster", "rebalance", endpoint, "--yes"]
        if is_redis(binary):
            ends = ["--cluster-from", ask(source, "CLUSTER", "MYID"), "--cluster-to", ask(target, "CLUSTER", "MYID")]
            command = ["redis-cli", "--cluster", "reshard", endpoint, *ends, "--cluster-slots", str(SLOTS // 2), "--cluster-yes"]
        began = time.monotonic()
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL, timeout=1800)
        moved = int(ask(target, "DBSIZE"))
        wait_for(lambda: f"keys={total - moved}," in ask(source, "INFO", "keyspace"), "keys were lost or left behind", 60, 0.005)
        seconds = time.monotonic() - began
    return {"keys/s": moved / seconds, "keys moved": moved, "seconds": seconds}
