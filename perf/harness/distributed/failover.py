"""How long a shard takes no writes after its primary is killed."""

import contextlib
import time

from .rig import CPUS, Metrics, Rig, ask, caught_up, form_cluster, node, wait_for

# In slot 3300, which the first of three primaries owns.
KEY = "b"


def failover(rig: Rig, binary: str) -> Metrics:
    """Three primaries, the first with a replica. The time from kill -9 until that replica accepts a write."""
    directives = {"cluster_enabled": "yes", "cluster_node_timeout": rig.node_timeout_millis, "repl_diskless_sync_delay": 0}
    with contextlib.ExitStack() as stack:
        *primaries, replica = (stack.enter_context(node(binary, [index % CPUS], **directives)) for index in range(4))
        victim = primaries[0]
        form_cluster(primaries, [replica])
        ask(replica, "CLUSTER", "REPLICATE", ask(victim, "CLUSTER", "MYID"))
        caught_up(replica, victim)
        ask(victim, "SET", KEY, 1)
        caught_up(replica, victim)
        wait_for(lambda: all("slave" in ask(each, "CLUSTER", "NODES") for each in primaries), "the replica is not known to all")
        with replica.connect() as connection:
            began = time.monotonic()
            victim.kill()
            victim.process = None
            limit = 60 + rig.node_timeout_millis / 1000
            wait_for(lambda: connection.command("INCR", KEY).startswith(b":"), "writes did not resume", limit, 0.005)
            seconds = time.monotonic() - began
        if ask(replica, "GET", KEY) != "2":
            raise RuntimeError("the promoted replica lost a replicated write")
    return {"seconds": seconds, "seconds after the node timeout": seconds - rig.node_timeout_millis / 1000}
