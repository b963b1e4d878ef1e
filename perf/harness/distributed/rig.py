"""Starting servers, replicas and clusters."""

import contextlib
import os
from collections.abc import Iterator, Sequence

from ..load import Generator
from ..servers import Contender

# Importing `servers` puts `support` on the path.
from support.resp import ErrorReply
from support.settings import REDIS8, is_redis
from support.waiting import wait_for

__all__ = ["REDIS8", "Metrics", "ask", "caught_up", "follow", "form_cluster", "is_redis", "node", "wait_for"]

Metrics = dict[str, float]

CPUS = os.cpu_count() or 1
# The measured server has CPU 0 to itself. On two CPUs, the replica and the load generator share the other one.
REPLICA_CPU = min(1, CPUS - 1)
SLOTS = 16384


def generator(binary: str, *flags: str) -> Generator:
    """A load generator on the last CPU."""
    return Generator(binary, (CPUS - 1,), flags)


def fields(server: Contender, section: str, name: str) -> dict[str, str]:
    """The parts of a line of INFO such as `calls=1,usec=2`."""
    return dict(part.split("=") for part in server.info(section)[name].split(","))


def node(binary: str, cpus: Sequence[int] = (0,), **directives: object) -> Contender:
    """A server on loopback, pinned to `cpus`, to be started by `with`. Underscores in directive names stand for hyphens."""
    server = Contender("redis" if is_redis(binary) else "coronet", binary, cores=len(cpus))
    server.cpus = list(cpus)
    given = {"bind": "127.0.0.1", "cpus": ",".join(map(str, cpus)), **directives}
    server.directives = [(name.replace("_", "-"), value) for name, value in given.items()]
    return server


def ask(server: Contender, *words: object) -> str:
    """The reply to one command, as text. An error reply raises."""
    with server.connect(timeout=60) as connection:
        reply = connection.ask(*words)
    if isinstance(reply, ErrorReply):
        raise RuntimeError(f"{words}: {reply}")
    return reply.decode() if isinstance(reply, bytes) else str(reply)


def follow(replica: Contender, primary: Contender) -> None:
    """Starts replication and returns once the full sync is complete."""
    ask(replica, "REPLICAOF", *primary.address)
    wait_for(lambda: replica.info("replication").get("master_link_status") == "up", "the full sync did not finish", 120, 0.01)


def caught_up(replica: Contender, primary: Contender) -> None:
    """Waits until the replica has applied everything that the primary has written so far."""
    offset = int(primary.info("replication")["master_repl_offset"])

    def has_applied() -> bool:
        info = replica.info("replication")
        return info.get("master_link_status") == "up" and int(info["slave_repl_offset"]) >= offset

    wait_for(has_applied, "the replica did not catch up", 60, 0.01)


def form_cluster(primaries: Sequence[Contender], others: Sequence[Contender] = ()) -> None:
    """Divides the slots among `primaries`, in order, and waits until every node knows all others and serves requests."""
    for index, server in enumerate(primaries):
        ask(server, "CLUSTER", "SET-CONFIG-EPOCH", index + 1)
        ask(server, "CLUSTER", "ADDSLOTSRANGE", index * SLOTS // len(primaries), (index + 1) * SLOTS // len(primaries) - 1)
    join([*primaries, *others])


def join(nodes: Sequence[Contender]) -> None:
    for index, server in enumerate(nodes):
        for peer in nodes[:index]:
            ask(server, "CLUSTER", "MEET", *peer.address)
    ids = [ask(server, "CLUSTER", "MYID") for server in nodes]

    def is_ready(server: Contender) -> bool:
        known = ask(server, "CLUSTER", "NODES")
        return all(each in known for each in ids) and "cluster_state:ok" in ask(server, "CLUSTER", "INFO")

    wait_for(lambda: all(map(is_ready, nodes)), "the cluster did not form", 60)


@contextlib.contextmanager
def with_replica(primary: Contender, generator: Generator) -> Iterator[Contender]:
    """A replica on this machine, so that it replicates over the network if the primary is remote."""
    ask(primary, "CONFIG", "SET", "repl-diskless-sync-delay", 0)
    with node(primary.binary, generator.cpus[-1:]) as replica:
        follow(replica, primary)
        yield replica
        caught_up(replica, primary)
        if (syncs := primary.info("stats")["sync_full"]) != "1":
            raise RuntimeError(f"the replica of {primary.name} fell behind and needed {syncs} full syncs")
