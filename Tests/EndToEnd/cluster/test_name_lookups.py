"""A name server that does not answer delays only the links to the names that need it."""

import shlex
import socket
import subprocess

import pytest

from support.cluster import Cluster, Node, eventually
from support.network import Network
from support.server import Server
from support.sandbox import WrappedServer


@pytest.fixture
def name_server():
    """In a private network, a name server that never answers."""
    if subprocess.run(["unshare", "--net", "--mount", "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("namespaces are not available here")
    with Network(), socket.socket(type=socket.SOCK_DGRAM) as silent:
        silent.bind(("127.0.0.1", 53))
        silent.settimeout(60)
        yield silent


@pytest.fixture
def prefix(tmp_path):
    """Runs a command whose lookups go to that server and wait for minutes. Only `known.test` needs no server."""
    files = {"resolv.conf": "nameserver 127.0.0.1\noptions timeout:30 attempts:5\n", "hosts": "127.0.0.1 known.test\n"}
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    mounts = " && ".join(f"mount --bind {shlex.quote(str(tmp_path / name))} /etc/{name}" for name in files)
    return ["unshare", "--mount", "sh", "-c", f'{mounts} && exec "$@"', "sh"]


def test_a_silent_name_does_not_hold_up_another(name_server, prefix):
    with Server() as primary, WrappedServer(prefix) as replica, replica.connect() as client:
        assert client.ask("REPLICAOF", "silent.test", primary.port) == b"OK"
        assert b"silent" in name_server.recv(512)
        assert client.ask("REPLICAOF", "known.test", primary.port) == b"OK"
        eventually(lambda: replica.info("replication")["master_link_status"] == "up", "the second name is not looked up")


def test_a_silent_name_does_not_hold_up_the_cluster_configuration(name_server, prefix):
    class WrappedNode(Node):
        def arguments(self):
            return [*prefix, *super().arguments()]

    with Cluster() as cluster:
        node = WrappedNode({"region": "east", "region-peer": ["west", "silent.test", 7200]})
        cluster.nodes.append(node.start())
        node.run("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        assert b"silent" in name_server.recv(512)
        # Like a vote, this reply waits until nodes.conf is saved.
        assert node.ask("CLUSTER", "SAVECONFIG") == b"OK"
