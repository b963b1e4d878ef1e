"""`--check-config` refuses what a start refuses, and changes nothing."""

import subprocess

import pytest
from support import settings
from support.ports import free_port
from support.tls import identity, stranger

MISSING_BASE = {"appendonlydir/appendonly.aof.manifest": b"file appendonly.aof.1.base.rdb seq 1 type b\n"}
# Options, files, and a part of the message. PORT is the node's own.
MISTAKES = {
    "certificate": ("--port 0 --tls-port PORT --tls-cert-file gone.crt --tls-key-file KEY --tls-ca-cert-file CA", {}, "gone.crt"),
    "key": ("--port 0 --tls-port PORT --tls-cert-file CERT --tls-key-file OTHER --tls-ca-cert-file CA", {}, "tls-key-file"),
    "authority": ("--tls-replication yes", {}, "tls-ca-cert-file"),
    "log": ("--logfile missing/log", {}, "logfile"),
    "socket": ("--unixsocket missing/socket", {}, "unixsocket"),
    "address": ("--bind 192.0.2.99", {}, "bind"),
    "same port": ("--metrics-port PORT", {}, "metrics-port"),
    "core port": ("--core-ports yes --core-port-base PORT", {}, "core-port"),
    "cpus": ("--cpus 8191 --cpu-pinning yes", {}, "cpus"),
    "nodes.conf": ("--cluster-enabled yes", {"nodes.conf": b"nonsense\n"}, "nodes.conf: line 1"),
    "place of nodes.conf": ("--cluster-enabled yes --cluster-config-file missing/nodes.conf", {}, "nodes.conf"),
    "region": ("--region-peer west 127.0.0.1 1", {}, "region"),
    "snapshot": ("", {"dump.rdb": b"REDIS0009\xff" + b"\x01" * 8}, "dump.rdb cannot be loaded"),
    "log files": ("--appendonly yes", MISSING_BASE, "appendonly.aof"),
}


def node(folder, *arguments):
    done = subprocess.run([settings.CORONET, "node", "--cpus", "0", "--cpu-pinning", "no", "--bind", "127.0.0.1", *map(str, arguments)],
                          cwd=folder, capture_output=True, text=True, timeout=60)
    return done.returncode, done.stdout + done.stderr


def contents(folder):
    return {path: path.is_file() and path.read_bytes() for path in folder.rglob("*")}


@pytest.mark.parametrize("mistake", MISTAKES)
def test_the_check_fails_where_the_start_does(folder, mistake):
    options, files, message = MISTAKES[mistake]
    for name, data in files.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_bytes(data)
    values = {"PORT": free_port(run=2), "CERT": identity().cert, "KEY": identity().key, "CA": identity().ca, "OTHER": stranger().key}
    arguments = [values.get(word, word) for word in ["--port", "PORT", *options.split()]]
    before = contents(folder)
    status, said = node(folder, *arguments, "--check-config")
    assert status == 1 and message in said and "configuration is valid" not in said, said
    assert contents(folder) == before
    assert node(folder, *arguments)[0] == 1


@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_it_passes_beside_the_running_node_and_after_it(cluster, appendonly):
    running = cluster.add({"appendonly": appendonly, "save": "3600 1", "logfile": "node.log", "unixsocket": "socket"})
    cluster.form(primaries=1)
    running.run("SET", "key", "value")
    arguments = [*running.arguments()[2:], "--check-config"]
    status, said = node(running.directory, *arguments)
    assert status == 0 and f"in use: port {running.port}" in said, said
    # A second node, whose configuration is a copy with other ports.
    status, said = node(running.directory, "--port", free_port(), "--cluster-enabled", "yes", "--cluster-port", free_port(),
            "--check-config")
    assert status == 0 and "nodes.conf. The start fails unless" in said, said
    assert running.run("GET", "key") == b"value"
    assert running.stop() == 0
    before = contents(running.directory)
    status, said = node(running.directory, *arguments)
    assert status == 0 and "in use" not in said, said
    assert contents(running.directory) == before
