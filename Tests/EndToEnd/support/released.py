"""The program of the last release, 0.8.0."""

import fcntl
import os
import shutil
import subprocess
import tempfile

import pytest

from . import settings

COMMIT = "3cbeec3"
VARIABLE = "CORONET_LATEST_RELEASE"


def program() -> str:
    """The program that the environment names, or else a debug build from this repository's history, which takes some minutes once."""
    if given := os.environ.get(VARIABLE):
        return given
    built = settings.PEERS / f"coronet-{COMMIT}"
    settings.PEERS.mkdir(parents=True, exist_ok=True)
    with open(f"{built}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if built.exists():
            return str(built)
        archive = subprocess.run(["git", "-C", settings.ROOT, "archive", COMMIT], capture_output=True)
        if archive.returncode != 0:
            pytest.skip(f"this checkout lacks commit {COMMIT}: set {VARIABLE} to its program")
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
            # Today's script, which takes half the time of plain `swift build`.
            build = shutil.copy(settings.ROOT / "tuning/build", f"{folder}/tuning/build")
            subprocess.run([build, "--product", "coronet"], check=True)
            shutil.copy(f"{folder}/.build/debug/coronet", f"{built}.new")
        os.rename(f"{built}.new", built)
    return str(built)
