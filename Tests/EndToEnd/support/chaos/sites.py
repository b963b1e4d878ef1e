"""A site is one copy of the keyspace: a primary with any number of replicas, or a cluster."""

from dataclasses import dataclass

from ..cluster import Cluster, _unsettled
from .machine import Machine


@dataclass
class Shard:
    primary: Machine
    replicas: list[Machine]

    @property
    def nodes(self) -> list[Machine]:
        return [self.primary, *self.replicas]

    def lag(self) -> str | None:
        """Why the replicas are not attached yet."""
        info = self.primary.info("replication")
        online = [value for name, value in info.items() if name.startswith("slave") and "state=online" in value]
        if info["role"] != "master" or len(online) != len(self.replicas):
            return f"{self.primary} is a {info['role']} with {len(online)} replicas online"
        for replica in self.replicas:
            own = replica.info("replication")
            if own.get("master_link_status") != "up" or own["master_replid"] != info["master_replid"]:
                return f"{replica} does not follow {self.primary}: {own.get('master_link_last_error')}"
        return None


class Site:
    """Outside a cluster, the test is the operator who promotes replicas."""

    def __init__(self, name: str, nodes: list[Machine]) -> None:
        self.name, self.nodes = name, nodes
        self.primary = nodes[0]

    def form(self) -> None:
        self.follow(self.primary)

    def shards(self) -> list[Shard]:
        """Only of a settled site."""
        return [Shard(self.primary, [node for node in self.nodes if node is not self.primary])]

    def entrances(self) -> list[Machine]:
        return [self.primary]

    def unsettled(self) -> str | None:
        """Why the site is not whole."""
        return next(filter(None, (shard.lag() for shard in self.shards())), None)

    def follow(self, primary: Machine, absent: Machine | None = None) -> None:
        """Gives every node its role, also for its next start."""
        self.primary = primary
        for node in sorted(self.nodes, key=lambda node: node is not primary):
            node.configure(replicaof=None if node is primary else primary.address)
            if node is not absent and len(self.nodes) > 1:
                node.run("REPLICAOF", *(("NO", "ONE") if node is primary else primary.address))


class ClusterSite(Site):
    """Three primaries with a replica each."""

    def form(self) -> None:
        cluster = Cluster()
        cluster.nodes = self.nodes
        cluster.form(primaries=3)

    def shards(self) -> list[Shard]:
        view = self.nodes[0].view()
        primaries = sorted((node for node in self.nodes if view[node.id].ranges), key=lambda node: view[node.id].ranges[0].start)
        return [Shard(primary, [node for node in self.nodes if view[node.id].primary == primary.id]) for primary in primaries]

    def entrances(self) -> list[Machine]:
        return self.nodes

    def unsettled(self) -> str | None:
        if reason := _unsettled(self.nodes):
            return reason
        for node in self.nodes:
            text = node.run("CLUSTER", "NODES").decode()
            if missing := [other for other in self.nodes if f"{other.id} {other.endpoint}@" not in text]:
                return f"{node} has a wrong address for {missing[0]}"
            if "disconnected" in text:
                return f"{node} lacks a bus link"
        if [len(shard.replicas) for shard in self.shards()] != [1, 1, 1]:
            return f"the shards are {self.shards()}"
        return super().unsettled()
