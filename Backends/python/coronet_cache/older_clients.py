"""Makes up for faults in the cluster client of older versions of redis-py."""

import functools
from collections.abc import Callable
from typing import Any

import redis
from redis.cluster import NodesManager

_VERSION = tuple(redis.VERSION[:2])


def recognize_redirections(connection: Any) -> None:
    """With RESP3, redis-py 5 takes MOVED and ASK for ordinary errors, and does not follow them."""
    if _VERSION < (6, 0):
        connection._parser.parse_error = redis.cluster.ClusterParser.parse_error  # type: ignore[attr-defined]


def guard_metrics(client: Any) -> None:
    """redis-py 7.3 raises AttributeError in place of a failure to connect, because it records a metric of the missing connection."""
    if _VERSION == (7, 3):
        client._record_command_metric = functools.partial(_record_if_connected, client._record_command_metric)
        client._record_error_metric = functools.partial(_record_if_connected, client._record_error_metric)


def _record_if_connected(record: Callable[..., None], *, connection: Any, **details: Any) -> None:
    if connection is not None:
        record(connection=connection, **details)


def keep_failed_nodes(manager: Any) -> None:
    """Before 7.2, redis-py forgets a node that fails until another one lists it. If all fail, it never reads the topology again."""
    if _VERSION < (7, 2):
        manager.__class__ = _KeepingManager
        manager.startup_nodes = _StartupNodes(manager.startup_nodes)


class _StartupNodes(dict[str, Any]):
    """The nodes to ask for the topology. The one that redis-py removes stays, and is asked last."""

    _failed: str | None = None

    def pop(self, name: str, default: Any = None) -> Any:
        self._failed = name
        return self.get(name, default)

    def values(self) -> Any:
        return sorted(super().values(), key=lambda node: node.name == self._failed)


class _KeepingManager(NodesManager):
    """redis-py replaces `startup_nodes` whenever it has read the topology."""

    def __setattr__(self, name: str, value: Any) -> None:
        super().__setattr__(name, _StartupNodes(value) if name == "startup_nodes" else value)
