"""The host's OpenSSL policy holds on every TLS connection, and a peer that renegotiates or updates its keys is answered."""

import contextlib
import re
import ssl
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from support.cluster import Cluster, admin, admin_running
from support.ports import free_port
from support.proxy import Proxy
from support.regions import ask
from support.resp import ConnectionClosed
from support.server import Server, ServerFailed
from support.tls import TLSConnection, TLSNode, TLSOnly, identity
from support.waiting import wait_for

AES_128, AES_256 = "ECDHE-ECDSA-AES128-GCM-SHA256", "ECDHE-ECDSA-AES256-GCM-SHA384"
SUITE_128, SUITE_256 = "TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384"
# A line of the host's policy, and the directives of a peer that offers only what the line forbids.
POLICIES = {
    "version": ("MinProtocol = TLSv1.3", {"tls-protocols": "TLSv1.2"}),
    "cipher": (f"CipherString = {AES_256}", {"tls-protocols": "TLSv1.2", "tls-ciphers": AES_128}),
    "suite": (f"Ciphersuites = {SUITE_256}", {"tls-protocols": "TLSv1.3", "tls-ciphersuites": SUITE_128}),
}


def host_with(policy: str, folder: Path) -> dict[str, str]:
    """The environment of a program on such a host."""
    file = folder / "openssl.cnf"
    file.write_text(f"openssl_conf = start\n[start]\nssl_conf = tls\n[tls]\nsystem_default = policy\n[policy]\n{policy}\n")
    return {"OPENSSL_CONF": str(file)}


def as_options(directives: dict[str, object]) -> list[object]:
    return [word for name, value in directives.items() for word in (f"--{name}", value)]


@contextlib.contextmanager
def listening(kind: str, cluster: Cluster, directives: dict[str, object], environment: dict[str, str] | None = None) -> Iterator[int]:
    """The TLS port of a node, a node with epoll, or a proxy."""
    port = free_port()
    directives = {"tls-port": port, **identity().directives, **directives}
    if kind == "proxy":
        if not cluster.nodes:
            cluster.add()
            cluster.form(primaries=1)
        server: Server = Proxy("--cluster", cluster.endpoints[0], *as_options(directives), environment=environment)
    else:
        server = Server(directives={"io-backend": "epoll" if kind == "epoll" else "auto", **directives}, environment=environment)
    with server:
        yield port


class OpenSSL:
    """`openssl s_client` or `s_server`, which takes a line of one letter as a command."""

    def __init__(self, folder: Path, *words: object) -> None:
        own, self.log = identity(), folder / "openssl.log"
        line = ["openssl", *words, "-msg", "-cert", own.cert, "-key", own.key]
        with self.log.open("wb") as log:
            self.process = subprocess.Popen(list(map(str, line)), bufsize=0, stdin=subprocess.PIPE, stdout=log, stderr=log)

    def __enter__(self) -> "OpenSSL":
        return self

    def __exit__(self, kind: type | None, *_: object) -> None:
        with self.process:
            self.process.kill()
        if kind:
            print(self.log.read_text(errors="replace")[-2000:])

    def type(self, line: str) -> None:
        self.process.stdin.write(f"{line}\n".encode())

    def wait_for(self, pattern: str) -> None:
        wait_for(lambda: re.search(pattern, self.log.read_text(errors="replace")), f"openssl does not print {pattern}")


def is_served(port: int, offer: dict[str, str]) -> bool:
    if "tls-ciphersuites" in offer:
        # Python cannot choose the suites of TLS 1.3.
        own = identity()
        line = ["openssl", "s_client", "-connect", f"127.0.0.1:{port}", "-cert", own.cert, "-key", own.key, "-tls1_3",
                "-ciphersuites", offer["tls-ciphersuites"]]
        return subprocess.run(line, stdin=subprocess.DEVNULL, capture_output=True, timeout=60).returncode == 0
    context = identity().context()
    if offer:
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.set_ciphers(offer.get("tls-ciphers", "DEFAULT"))
    with contextlib.suppress(ssl.SSLError, ConnectionError, ConnectionClosed), TLSConnection(("127.0.0.1", port), context) as connection:
        return connection.ask("PING") == b"PONG"
    return False


@pytest.mark.each_value_once("*-version")
@pytest.mark.parametrize("name", POLICIES)
@pytest.mark.parametrize("kind", ["node", "proxy"])
def test_a_listener_keeps_to_the_policy_unless_it_is_told_otherwise(cluster: Cluster, tmp_path: Path, kind: str, name: str) -> None:
    policy, forbidden = POLICIES[name]
    with listening(kind, cluster, {}, host_with(policy, tmp_path)) as port:
        assert is_served(port, {})
        assert not is_served(port, forbidden)
    with listening(kind, cluster, forbidden, host_with(policy, tmp_path)) as port:
        assert is_served(port, forbidden)


def test_a_lax_policy_does_not_allow_versions_before_1_2(cluster: Cluster, tmp_path: Path) -> None:
    with listening("node", cluster, {}, host_with("MinProtocol = TLSv1\nCipherString = DEFAULT@SECLEVEL=0", tmp_path)) as port:
        with OpenSSL(tmp_path, "s_client", "-connect", f"127.0.0.1:{port}", "-tls1_1", "-cipher", "DEFAULT@SECLEVEL=0") as client:
            client.wait_for("<<< .*fatal protocol_version")


@pytest.mark.quick("version")
@pytest.mark.parametrize("name", POLICIES)
def test_outgoing_connections_keep_to_the_policy(cluster: Cluster, tmp_path: Path, name: str) -> None:
    policy, forbidden = POLICIES[name]
    host, login = host_with(policy, tmp_path), identity().flags
    cluster.nodes.append(node := TLSNode(forbidden))
    node.start()
    cluster.form(primaries=1)
    admin("status", node.endpoint, *login)
    assert " alert " in admin("status", node.endpoint, *login, environment=host, status=1)
    with pytest.raises(ServerFailed, match=" alert "), Proxy("--cluster", node.endpoint, *login, environment=host):
        pass
    with TLSOnly(directives={"tls-replication": "yes"}, environment=host) as replica:
        assert ask(replica, "REPLICAOF", *node.address) == b"OK"
        replica.wait_for_log(" alert ")
        assert node.info("stats")["sync_full"] == "0"
        node.run("CONFIG", "SET", *(word for directive in forbidden for word in (directive, "")))
        wait_for(lambda: replica.info("replication")["master_link_status"] == "up", "the replica does not connect", 60)
    admin("status", node.endpoint, *login, environment=host)


@pytest.mark.parametrize("kind", ["node", "epoll", "proxy"])
def test_a_client_that_renegotiates_is_refused_at_once(cluster: Cluster, tmp_path: Path, kind: str) -> None:
    with listening(kind, cluster, {}) as port, OpenSSL(tmp_path, "s_client", "-connect", f"127.0.0.1:{port}", "-tls1_2") as client:
        client.type("ping")
        client.wait_for(r"\+PONG")
        client.type("R")
        client.wait_for("<<< .*no_renegotiation")


@pytest.mark.parametrize("kind", ["node", "epoll", "proxy"])
def test_a_client_may_update_the_keys(cluster: Cluster, tmp_path: Path, kind: str) -> None:
    """K asks the server to update its keys too, which it must do before its next reply. k does not."""
    with listening(kind, cluster, {}) as port, OpenSSL(tmp_path, "s_client", "-connect", f"127.0.0.1:{port}", "-tls1_3") as client:
        client.type("ping")
        client.wait_for(r"\+PONG")
        for count, letter in enumerate("KkK", 1):
            client.type(letter)
            client.wait_for(f"(?s)(KEYUPDATE.*){{{count}}}")
            client.type(f"echo after-{count}")
            client.wait_for(f"after-{count}")
        assert len(re.findall("<<< .*KeyUpdate", client.log.read_text(errors="replace"))) == 2


# A tool waits only 5 s for its reply, which a stall can outlast.
@pytest.mark.parametrize("kind", ["replica", pytest.param("tool", marks=[pytest.mark.long, pytest.mark.timed])])
def test_a_server_that_renegotiates_is_refused_at_once(tmp_path: Path, kind: str) -> None:
    port = free_port()
    with OpenSSL(tmp_path, "s_server", "-accept", f"127.0.0.1:{port}", "-tls1_2") as server, contextlib.ExitStack() as stack:
        server.wait_for("ACCEPT")
        if kind == "replica":
            stack.enter_context(TLSOnly(directives={"tls-replication": "yes", "replicaof": ["127.0.0.1", port]}))
        else:
            tool = stack.enter_context(admin_running("status", f"127.0.0.1:{port}", *identity().flags))
        server.wait_for(r"\*\d+\s+\$\d")
        server.type("r")
        server.wait_for("<<< .*no_renegotiation")
        assert kind == "replica" or "timed out" not in tool.communicate(timeout=60)[0]
