"""The proxy, the publisher and the follower go through the rotations of docs/rotation.md without a restart."""

import contextlib
import shutil
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster.test_cluster_config import STEADY, run, steps
from cluster.test_etcd import KEY, Etcd, Publisher
from support import programs, tls
from support.cluster import Cluster, Node, admin, eventually
from support.configured import FileNode
from support.postgres import Postgres
from support.proxy import Proxy
from support.shop import Shop
from support.slots import SLOTS

pytestmark = pytest.mark.medium


@pytest.fixture(scope="module")
def postgres() -> Iterator[Postgres]:
    with Postgres() as server:
        yield server


class Programs(contextlib.ExitStack):
    """All three, on one node."""

    def start(self, node: Node, postgres: Postgres, options: list[str]) -> None:
        node.run("CONFIG", "SET", "cluster-require-full-coverage", "no")
        self.node, self.shop, self.etcd = node, Shop(postgres), self.enter_context(Etcd())
        self.proxy = Proxy("--cluster", node.endpoint, *options)
        follower = self.shop.follower(node, options=["--cert-key" if word == "--key" else word for word in options])
        self.all = [self.enter_context(each) for each in (self.proxy, Publisher(node, self.etcd.url, options=options), follower)]

    def reload(self, line: str) -> None:
        for program in self.all:
            before = program.log.read_text().count(line)
            program.process.send_signal(signal.SIGHUP)
            eventually(lambda program=program, before=before: program.log.read_text().count(line) > before, f"no line says {line}")

    def reconnect_and_work(self, password: str | None = None) -> None:
        """New connections must work, since open ones prove nothing."""
        self.node.run("CLIENT", "KILL", "TYPE", "normal")
        for change in ("DELSLOTS", "ADDSLOTS"):
            before = self.proxy.log.read_text().count("routing to")
            self.node.run("CLUSTER", change, 0)
            eventually(lambda before=before: self.proxy.log.read_text().count("routing to") > before, "the proxy reads no topology")
        self.etcd.ctl("del", KEY)
        eventually(self.etcd.value, "nothing is published")
        with self.proxy.connect(timeout=60) as client:
            assert not password or client.ask("AUTH", password) == b"OK"
            self.shop.settle(client.ask)


def test_the_password(cluster: Cluster, postgres: Postgres, tmp_path: Path) -> None:
    programs.require("redis-cli")
    cluster.nodes.append(node := FileNode("requirepass old\nmasterauth old\n", password="old"))
    node.start()
    cluster.form(primaries=1)
    file = tmp_path / "password"
    file.write_text("old\n")
    accept_both, use_new, remove_old = (step.replace(" --strict", " || true") for step in steps("Passwords"))
    with Programs() as running:
        running.start(node, postgres, ["--password-file", str(file)])
        run(accept_both + use_new, cluster, tmp_path, REDISCLI_AUTH="old", new="new")
        file.write_text("new\n")
        running.reload("reloaded the password")
        run(remove_old, cluster, tmp_path, REDISCLI_AUTH="old", new="new")
        node.password = "new"
        file.write_text("")
        running.reload("keeping the old password")
        running.reconnect_and_work("new")
        assert node.info("stats")["acl_access_denied_auth"] == "0"
    assert node.ask("AUTH", "old").startswith("WRONGPASS")


def install(files: tls.Identity, own: tls.Identity, *trusted: tls.Identity) -> None:
    shutil.copy(own.cert, files.cert)
    shutil.copy(own.key, files.key)
    files.ca.write_text("".join(each.ca.read_text() for each in trusted))


def files_in(folder: Path, name: str) -> tls.Identity:
    return tls.Identity(folder / f"{name}.crt", folder / f"{name}.key", folder / f"{name}-ca.crt")


def test_the_ca(cluster: Cluster, postgres: Postgres, tmp_path: Path) -> None:
    class Member(tls.TLSNode):
        def connect(self, **options: float) -> tls.TLSConnection:
            return tls.TLSConnection(self.address, of_node.context(), **options)

    old, new = tls.identity(), tls.Authority("successor").issue("node")
    of_node, of_programs = tls.Identity(tmp_path / "node.crt", tmp_path / "node.key", tmp_path / "ca.crt"), files_in(tmp_path, "client")
    for files in (of_node, of_programs):
        install(files, old, old)
    cluster.nodes.append(node := Member({**STEADY, **of_node.directives}))
    node.start()
    cluster.form(primaries=1)
    [reload_nodes] = steps("Certificates")
    with Programs() as running:
        running.start(node, postgres, of_programs.flags)
        for step in [(old, old, new), (new, old, new), (new, new)]:
            for files in (of_node, of_programs):
                install(files, *step)
            run(reload_nodes, cluster, tmp_path, " ".join(of_node.flags))
            running.reload("reloaded the TLS certificates")
        shutil.copy(old.key, of_programs.key)
        running.reload("keeping the old TLS certificates")
        running.reconnect_and_work()
    node.stop()
    assert "verify failed" not in node.whole_log()


@pytest.mark.long
def test_the_ca_of_etcd(cluster: Cluster, tmp_path: Path) -> None:
    """It needs no signal."""
    def serve(own: tls.Identity) -> None:
        etcd.options = ["--cert-file", own.cert, "--key-file", own.key, "--trusted-ca-file", own.ca, "--client-cert-auth"]
        etcd.client_options = own.flags[1:]

    old, new, files = tls.identity(), tls.Authority("successor").issue("node"), files_in(tmp_path, "client")
    environment = {"ETCDCTL_CACERT": str(files.ca), "ETCDCTL_CERT": str(files.cert), "ETCDCTL_KEY": str(files.key)}
    node, etcd = cluster.add(), Etcd("https")
    cluster.form(primaries=1)
    install(files, old, old)
    serve(old)
    with etcd, Publisher(node, etcd.url, environment), Proxy("--etcd", etcd.url, environment=environment) as proxy:
        etcd.kill()
        install(files, new, new)
        serve(new)
        etcd.start()
        node.run("CLUSTER", "DELSLOTS", 0)
        eventually(lambda: etcd.value()["nodes"][0]["slots"] == [[1, SLOTS - 1]], "the key is not replaced")
        epoch = etcd.bump_epoch()
        eventually(lambda: f"etcd has epoch {epoch} " in proxy.log.read_text(), "the proxy does not watch")


def test_a_tool_reads_its_password_from_a_file(cluster: Cluster, tmp_path: Path) -> None:
    node, file = cluster.add({"requirepass": "two words"}), tmp_path / "password"
    cluster.form(primaries=1)
    status = ["status", node.endpoint, "--password-file", file]
    assert "cannot read the password file" in admin(*status, status=1)
    file.write_text("\n")
    assert "must be a password" in admin(*status, status=1)
    file.write_text("two words\r\nmore\n")
    admin(*status, "--user", "default", environment={"REDISCLI_AUTH": "wrong"})
    assert "either" in admin(*status, "--password", "two words", status=64)
