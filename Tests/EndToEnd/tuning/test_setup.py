"""`tuning/setup` on each supported system. Scripts stand in for dpkg, apt and the toolchain."""

import os
import subprocess

import pytest

from support.settings import ROOT

COMMON = """binutils ca-certificates git libc6-dev libncurses6 libsqlite3-0 libxml2 liburing-dev libnuma-dev liblzf-dev libzstd-dev
libcurl4-openssl-dev libssl-dev libmicrohttpd-dev liblua5.1-0-dev lua-cjson-dev lua-bitop-dev libxxhash-dev libjemalloc2""".split()
T64 = {"libcurl4t64": "libcurl4 (= 8.5.0-2), libcurl3 (= 8.5.0-2)"}
SYSTEMS = {
    "debian 12": {"libcurl4": "", "libstdc++-12-dev": "libstdc++-dev"},
    "debian 13": {**T64, "libstdc++-14-dev": "libstdc++-dev"},
    "ubuntu 24.04": {**T64, "libstdc++-13-dev": "libstdc++-dev"},
}
# The first call of apt ends the run, before anything is changed.
STAND_INS = {"swift": "echo Swift", "id": "echo 0", "apt-get": "exit 77"}
STAND_INS["dpkg-query"] = 'exec /usr/bin/dpkg-query --admindir="$DATABASE" "$@"'


def run_setup(folder, system, removed=()):
    (folder / "os-release").write_text('ID={}\nVERSION_ID="{}"\n'.format(*system.split()))
    (folder / "status").write_text("".join(
        f"Package: {name}\nStatus: {'deinstall ok config-files' if name in removed else 'install ok installed'}\nVersion: 1\n"
        f"Architecture: all\nMaintainer: nobody\nDescription: none\n{f'Provides: {provides}' if provides else 'Section: libs'}\n\n"
        for name, provides in (dict.fromkeys(COMMON, "") | SYSTEMS[system]).items()))
    for name, body in STAND_INS.items():
        (folder / name).write_text(f"#!/bin/sh\n{body}\n")
        (folder / name).chmod(0o755)
    variables = {"PATH": f"{folder}:{os.environ['PATH']}", "DATABASE": str(folder), "CORONET_OS_RELEASE": str(folder / "os-release")}
    return subprocess.run([ROOT / "tuning/setup", "node"], env=os.environ | variables, capture_output=True, text=True, timeout=60)


@pytest.mark.parametrize("system", SYSTEMS)
def test_apt_is_not_run_when_everything_is_installed(tmp_path, system):
    result = run_setup(tmp_path, system)
    assert result.returncode == 0, result.stdout + result.stderr


@pytest.mark.parametrize("system", SYSTEMS)
def test_only_what_is_missing_is_installed(tmp_path, system):
    result = run_setup(tmp_path, system, removed=["libcurl4", "libcurl4t64", "liburing-dev"])
    assert (result.returncode, result.stdout) == (77, "setup: installing Debian packages: libcurl4 liburing-dev\n")
