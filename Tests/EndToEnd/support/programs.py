"""Programs that `tuning/setup tests` installs. A test that misses one fails: a skip would hide that it has not run."""

import shutil
import subprocess

import pytest


def require(program: str, *probe: str) -> None:
    """Fails the test unless the program is installed and, if `probe` gives arguments, succeeds with them."""
    if not shutil.which(program):
        pytest.fail(f"{program} is not installed: run tuning/setup tests", pytrace=False)
    if probe and subprocess.run([program, *probe], capture_output=True, timeout=60).returncode != 0:
        pytest.fail(f"{program} {' '.join(probe)} fails: run tuning/setup tests", pytrace=False)
