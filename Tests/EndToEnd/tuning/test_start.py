"""`tuning/start`: the directory that the node runs in. Scripts stand in for the build and the node."""

import shutil
import subprocess

import pytest

from support.settings import ROOT


def test_the_node_runs_in_the_callers_directory(tmp_path):
    arguments = ["my.conf", "--dir", "my data"]
    scripts = {"checkout/tuning/build": "", "checkout/tuning/setup": "", "checkout/.build/release/coronet": 'printf "%s\\n" "$PWD" "$@"'}
    (tmp_path / "caller").mkdir()
    for name, script in scripts.items():
        path = tmp_path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"#!/bin/sh\n{script}\n")
        path.chmod(0o755)
    shutil.copy(ROOT / "tuning/start", tmp_path / "checkout/tuning")
    printed = subprocess.check_output(
        ["../checkout/tuning/start", *arguments], cwd=tmp_path / "caller", text=True, timeout=60)
    assert printed.splitlines() == [str(tmp_path / "caller"), "node", *arguments]


@pytest.mark.parametrize(("script", "command"), [("start", "node"), ("start-cluster", "cluster local")])
def test_an_installed_program_is_used_when_asked(tmp_path, script, command):
    def run():
        return subprocess.run([ROOT / "tuning" / script, "--installed", "--port", "1"], capture_output=True, text=True, timeout=60,
                              env={"PATH": str(tmp_path)})

    # Neither Swift nor apt is on this path.
    for tool in ("bash", "dirname", "readlink"):
        (tmp_path / tool).symlink_to(shutil.which(tool))
    missing = run()
    assert missing.returncode == 1 and "no coronet on the path" in missing.stderr
    (tmp_path / "coronet").write_text('#!/bin/sh\necho "$@"\n')
    (tmp_path / "coronet").chmod(0o755)
    assert run().stdout == f"{command} --port 1\n"
