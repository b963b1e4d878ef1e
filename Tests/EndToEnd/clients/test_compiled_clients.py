"""Debian's hiredis, go-redis, redigo and redisc with their default settings, on a node and on a cluster."""

import os
import subprocess
from pathlib import Path

import pytest

pytestmark = pytest.mark.long

SOURCES = Path(__file__).parent / "compiled_clients"
GO_PATH = Path("/usr/share/gocode")


def run(*command, **environment):
    result = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=900, env={**os.environ, **environment})
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def need(*paths):
    for path in paths:
        if not Path(path).exists():
            pytest.skip(f"{path} is not installed: run tuning/setup long")


@pytest.fixture(scope="module")
def hiredis(tmp_path_factory):
    need("/usr/include/hiredis/hiredis.h")
    program = tmp_path_factory.mktemp("hiredis") / "client"
    run("cc", SOURCES / "hiredis.c", "-o", program, "-lhiredis")
    return program


@pytest.fixture(scope="module")
def go(tmp_path_factory):
    need("/usr/bin/go", GO_PATH / "src/gopkg.in/redis.v5", GO_PATH / "src/github.com/mna/redisc")
    program = tmp_path_factory.mktemp("go") / "clients"
    run("/usr/bin/go", "build", "-o", program, SOURCES / "clients.go", GO111MODULE="off", GOPATH=str(GO_PATH), GOFLAGS="", CGO_ENABLED="0")
    return program


@pytest.fixture(params=["node", "cluster"])
def target(request, start, cluster):
    """The kind and a port. Afterwards the client's hundred keys must be spread over the primaries."""
    servers = [start(cores=2)] if request.param == "node" else cluster.start(4)[:3]
    if request.param == "cluster":
        cluster.form(primaries=3)
    yield request.param, servers[0].port
    sizes = []
    for server in servers:
        with server.connect() as connection:
            sizes.append(connection.ask("DBSIZE"))
    assert sum(sizes) == 100 and all(sizes)


def test_hiredis(hiredis, target):
    assert run(hiredis, target[1]) == "ok\n"


@pytest.mark.parametrize("library", ["go-redis", "redigo"])
def test_go(go, target, library):
    assert run(go, library, target[0], f"127.0.0.1:{target[1]}") == "ok\n"
