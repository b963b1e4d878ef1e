"""Connects to a cluster through any of its nodes, and stays with that cluster."""

import random
from collections.abc import Iterator, Sequence
from typing import Any

import redis
from redis.client import NEVER_DECODE
from redis.cluster import PRIMARY, ClusterNode
from redis.connection import parse_url
from redis.exceptions import SlotNotCoveredError

from . import older_clients
from .recovery import CACHE_ERRORS, logger

Address = tuple[str, int]
# How the names of the options begin that a connection needs to log in.
_CONNECTION_OPTIONS = ("socket_", "ssl_", "username", "password", "credential_provider", "protocol")


def connect(urls: Sequence[str], options: dict[str, Any]) -> Any:
    """A client for the cluster of the first URL that answers. Raises the last one's error if none does."""
    for url in urls[:-1]:
        try:
            return _connect(url, options)
        except CACHE_ERRORS as error:
            logger.warning("a node of the cluster cannot be used, so the next one is tried: %s", error)
    return _connect(urls[-1], options)


def _connect(url: str, options: dict[str, Any]) -> Any:
    return _Cluster.from_url(url, **{**options, "redis_connect_func": _Membership(url, options).check})


def node_of(client: Any, key: str) -> Any:
    """The key's primary, or None if the client knows none and has to look for it."""
    try:
        return client.get_node_from_key(key)
    except SlotNotCoveredError:
        return None


def next_primary(client: Any, asked: set[str]) -> Any:
    """A primary for a command without keys, if possible one whose name is not yet in `asked`. Adds its name.

    Given a flag such as RANDOM in place of a node, redis-py 7.1 to 8.1 still demand a key of any command that Redis does not have.
    """
    primaries = client.get_primaries()
    node = random.choice([node for node in primaries if node.name not in asked] or primaries)
    asked.add(node.name)
    return node


class _Cluster(redis.RedisCluster):
    """redis-py knows only the nodes that have slots, but a new primary gets keys and leases before it owns their slot."""

    def __init__(self, **options: Any) -> None:
        self._newcomers: dict[str, Any] = {}
        self._uses_tls = options["url"].startswith("rediss:") or bool(options.get("ssl"))
        super().__init__(**options)
        older_clients.guard_metrics(self)
        older_clients.keep_failed_nodes(self.nodes_manager)

    def get_node(self, host: str | None = None, port: int | None = None, node_name: str | None = None) -> Any:
        """redis-py calls this with the address in an ASK reply, and fails on None."""
        node = self.nodes_manager.get_node(host, port, node_name)
        if node is not None:
            return node
        name = node_name or f"{host}:{port}"
        if name not in self._newcomers:
            host, _, digits = name.rpartition(":")
            self._newcomers[name] = ClusterNode(host, int(digits), PRIMARY)  # type: ignore[no-untyped-call]
        return self._newcomers[name]

    def pipeline(self, *arguments: Any, **options: Any) -> Any:
        """A pipeline follows redirections by itself. Commands on keys of several slots use one too."""
        pipeline = super().pipeline(*arguments, **options)  # type: ignore[no-untyped-call]
        pipeline.get_node = self.get_node
        older_clients.guard_metrics(pipeline)
        return pipeline

    def flushdb(self, *arguments: Any, **options: Any) -> Any:
        """Also empties the primaries that redis-py does not know. They come last, since keys move towards them."""
        known = {node.name for node in self.get_primaries()}  # type: ignore[no-untyped-call]
        result = super().flushdb(*arguments, **options)
        if "target_nodes" not in options:
            for node in self._online_primaries():
                if node.name not in known:
                    super().flushdb(*arguments, **options, target_nodes=node)
        return result

    def _online_primaries(self) -> Iterator[Any]:
        asked: Any = self.nodes_manager.default_node
        connection: Any = self.get_redis_connection(asked)
        # In two words, the command gets its reply unparsed, whatever the version of redis-py.
        for shard in connection.execute_command("CLUSTER", "SHARDS", **{NEVER_DECODE: True}):
            for node in map(_fields, _fields(shard)[b"nodes"]):
                if node[b"role"] == b"master" and node[b"health"] == b"online":
                    ports = [node.get(b"port"), node.get(b"tls-port")]
                    port = next(filter(None, reversed(ports) if self._uses_tls else ports))
                    yield self.get_node(*self.nodes_manager.remap_host_port(node[b"endpoint"].decode() or asked.host, port))


def _fields(reply: Any) -> dict[bytes, Any]:
    """A map of RESP3, or the list that stands for it in RESP2."""
    return reply if isinstance(reply, dict) else dict(zip(reply[::2], reply[1::2], strict=True))


class _Membership:
    """Checks each new connection. redis-py takes the topology from whichever node answers at a known address, even another cluster's.

    A node belongs to the cluster if it lists a node ID that was listed before. If no such node is left, the cluster was rebuilt.
    """

    def __init__(self, url: str, options: dict[str, Any]) -> None:
        self._options = options
        settings = {**options, **parse_url(url)}  # type: ignore[no-untyped-call]
        self._connection_options = {name: value for name, value in settings.items() if name.startswith(_CONNECTION_OPTIONS)}
        self._nodes: dict[bytes, Address] = {}

    def check(self, connection: Any) -> None:
        older_clients.recognize_redirections(connection)
        nodes, known = self._listed(connection), self._nodes
        if nodes and known and known.keys().isdisjoint(nodes):
            others = set(known.values()) - {(connection.host, connection.port)}
            if any(self._is_member(address, connection) for address in others):
                raise redis.ConnectionError(f"the node at {connection.host}:{connection.port} belongs to another cluster")
            logger.warning("no known node is left, so the cluster of %s:%s is used", connection.host, connection.port)
        if nodes:
            self._nodes = nodes
        if (callers_function := self._options.get("redis_connect_func")) is not None:
            callers_function(connection)

    def _listed(self, connection: Any) -> dict[bytes, Address]:
        connection.send_command("CLUSTER", "SLOTS")
        nodes = [node for _, _, *shard in connection.read_response(disable_decoding=True) for node in shard]
        remap = self._options.get("address_remap") or (lambda address: address)
        return {name: remap((host.decode() if host else connection.host, port)) for host, port, name, *_ in nodes}

    def _is_member(self, address: Address, model: Any) -> bool:
        """Asks over a connection of its own, with the settings of the connection `model`."""
        connection = type(model)(**{**self._connection_options, "host": address[0], "port": address[1]})
        try:
            return not self._nodes.keys().isdisjoint(self._listed(connection))
        except redis.RedisError as error:
            logger.warning("the node at %s:%s does not answer: %s", *address, error)
            return False
        finally:
            connection.disconnect()
