"""Redis 8 and Valkey 9: `start(binary=peers.redis8())`. `tuning/setup peers` installs them.

A test that misses one is skipped, or fails if CORONET_PEERS=1. A test that depends on the version of any peer asks `version`."""

import functools
import os
import re
import subprocess
from pathlib import Path

import pytest

from . import settings


@functools.cache
def version(program: str | Path) -> tuple[int, int]:
    """The major and minor version of a Redis, Valkey or PostgreSQL program: `peers.version(server.binary) < (7, 2)`."""
    said = subprocess.check_output([program, "--version"], text=True, timeout=60)
    found = re.search(r"(\d+)\.(\d+)", said)
    assert found, f"{program} --version prints no version: {said}"
    return int(found[1]), int(found[2])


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
    if settings.HIDES_PEERS or not os.access(path, os.X_OK):
        give_up = pytest.fail if settings.NEEDS_PEERS else pytest.skip
        give_up(f"{path} is not installed: run tuning/setup peers, which needs micromamba")
    return path
