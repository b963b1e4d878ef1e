"""Connects to a cluster through any of its nodes, and stays with that cluster."""

from collections.abc import Sequence
from typing import Any

import redis
from redis.connection import parse_url
from redis.exceptions import SlotNotCoveredError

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
    return redis.RedisCluster.from_url(url, **{**options, "redis_connect_func": _Membership(url, options).check})


def node_of(client: Any, key: str) -> Any:
    """The key's primary, or None if the client knows none and has to look for it."""
    try:
        return client.get_node_from_key(key)
    except SlotNotCoveredError:
        return None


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
        nodes = [node for _, _, *shard in connection.read_response() for node in shard]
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
