"""The program of a released commit."""

import fcntl
import os
import shutil
import subprocess
import tempfile

import pytest

from . import settings

FIRST_WITH_CLUSTER = "58f2615"
LATEST = "3cbeec3"


def program(commit: str = FIRST_WITH_CLUSTER) -> str:
    """The program that the environment names, or else a debug build from this repository's history, which takes some minutes once."""
    variable = "CORONET_LATEST_RELEASE" if commit == LATEST else "CORONET_RELEASED"
    if given := os.environ.get(variable):
        return given
    built = settings.PEERS / f"coronet-{commit}"
    settings.PEERS.mkdir(parents=True, exist_ok=True)
    with open(f"{built}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if built.exists():
            return str(built)
        archive = subprocess.run(["git", "-C", settings.ROOT, "archive", commit], capture_output=True)
        if archive.returncode != 0:
            pytest.skip(f"this checkout lacks commit {commit}: set {variable} to its program")
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
            # Today's script, which takes half the time of plain `swift build`.
            build = shutil.copy(settings.ROOT / "tuning/build", f"{folder}/tuning/build")
            subprocess.run([build, "--product", "coronet"], check=True)
            shutil.copy(f"{folder}/.build/debug/coronet", f"{built}.new")
        os.rename(f"{built}.new", built)
    return str(built)
