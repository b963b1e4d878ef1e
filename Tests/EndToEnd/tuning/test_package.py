"""What the Debian package does beside its files: its units' folders, and what purging leaves."""

import os
import subprocess
from itertools import permutations

import pytest

from support.fake_machine import JOURNAL
from support.settings import ROOT

PACKAGE = ROOT / "tuning/package"


def purge(machine):
    """Runs the package's own script with the machine as its root, and this machine's programs, read-only."""
    if os.geteuid() != 0:
        pytest.skip("another root takes root")
    script = machine.file("postrm", (PACKAGE / "debian/postrm").read_text())
    machine.folder("dev")
    for name in ("bin", "lib", "lib64"):
        (machine.root / name).symlink_to(f"usr/{name}")
    result = subprocess.run(
        ["unshare", "-m", "sh", "-ec", """
            mount --bind /usr "$1/usr"
            mount -o remount,bind,ro "$1/usr"
            exec chroot "$1" /bin/sh /postrm purge""", "sh", str(machine.root)],
        capture_output=True, text=True, timeout=60)
    if "unshare:" in result.stderr or "mount:" in result.stderr:
        pytest.skip(result.stderr.strip())
    assert result.returncode == 0, result.stdout + result.stderr
    script.unlink()
    return result.stdout


def test_a_purge_leaves_what_revert_needs(machine):
    machine.file("var/lib/coronet/dump.rdb", "data")
    machine.run("apply", "--persist")
    assert "still tuned" in purge(machine)
    assert not (machine.root / "var/lib/coronet").exists()
    machine.run("revert")
    assert machine.sysctl("net/core/somaxconn") == "128"
    assert not (machine.root / JOURNAL).exists()
    assert not [path for path in machine.root.glob("etc/**/*") if "tune" in path.name or "coronet" in path.name]


def test_a_purge_of_an_untuned_machine_says_nothing(machine):
    assert purge(machine) == ""


def test_no_service_removes_the_sockets_of_another(tmp_path):
    """systemd removes a RuntimeDirectory, with all that is in it, when its service stops."""
    subprocess.run([PACKAGE / "units", tmp_path], check=True)
    lines = [line for unit in tmp_path.iterdir() for line in unit.read_text().splitlines()]
    folders = [
        line.partition("=")[2].replace("%i", "second") for line in lines if line.startswith("RuntimeDirectory=")]
    assert len(folders) == 2
    assert not any(f"{one}/".startswith(f"{other}/") for one, other in permutations(folders, 2))
