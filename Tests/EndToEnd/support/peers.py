"""Redis 8 and Valkey 9 for tests marked `long`: `start(binary=peers.redis8())`. `tuning/setup peers` installs them."""

import os

import pytest

from . import settings


def redis8() -> str:
    """The path of Redis 8's server. Skips the test if it is not installed."""
    return _installed(settings.REDIS8)


def valkey9() -> str:
    """The path of Valkey 9's server. Skips the test if it is not installed."""
    return _installed(settings.VALKEY)


def _installed(path: str) -> str:
    if not os.access(path, os.X_OK):
        pytest.skip(f"{path} is not installed: run tuning/setup peers")
    return path
