"""Which servers a scenario measures.

A scenario names roles. `coronet` stands for the build under test and for a baseline build beside it. `redis` stands for the peers:
Redis and Valkey, each without and with I/O threads. `other` is any RESP server, given by its command line.
"""

from collections.abc import Collection

ROLES = {
    "coronet": "coronet", "baseline": "coronet",
    "redis": "redis", "redis-io": "redis", "valkey": "redis", "valkey-io": "redis",
    "memcached": "memcached", "floor": "floor", "hop-floor": "hop-floor", "other": "other",
}  # fmt: skip
# Only stored results have `hop-floor`.
NAMES = tuple(name for name in ROLES if name != "hop-floor")
PEERS = tuple(name for name in NAMES if ROLES[name] == "redis")


def role(name: str) -> str:
    return ROLES.get(name, name)


def has_io_threads(name: str) -> bool:
    return name.endswith("-io")


def program(name: str) -> str:
    """The server whose binary this one runs."""
    return name.removesuffix("-io")


def of(roles: Collection[str], available: Collection[str], io_threads: bool) -> list[str]:
    """The available servers that play these roles."""
    return [name for name in NAMES if name in available and role(name) in roles and (io_threads or not has_io_threads(name))]
