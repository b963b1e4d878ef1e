"""Redis 8 and Valkey 9: `start(binary=peers.redis8())`. `tuning/setup peers` installs them.

A test that misses one is skipped, or fails if CORONET_PEERS=1."""

import os

import pytest

from . import settings


def redis8() -> str:
    """The path of Redis 8's server."""
    return _installed(settings.REDIS8)


def valkey9() -> str:
    """The path of Valkey 9's server."""
    return _installed(settings.VALKEY)


def postgres18() -> str:
    """The path of PostgreSQL 18's server."""
    return _installed(settings.POSTGRES18)


def _installed(path: str) -> str:
    if not os.access(path, os.X_OK):
        give_up = pytest.fail if settings.NEEDS_PEERS else pytest.skip
        give_up(f"{path} is not installed: run tuning/setup peers, which needs micromamba")
    return path
