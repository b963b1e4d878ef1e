"""`coronet cluster publish` and `coronet proxy --etcd` with a real etcd."""

import json
import subprocess

import pytest

from support.cluster import eventually
from support.ports import free_port
from support.proxy import Proxy
from support.server import Server
from support.tls import authority, identity

KEY = "/coronet/topology"


class Etcd(Server):
    def __init__(self, scheme="http"):
        super().__init__()
        self.url = f"{scheme}://127.0.0.1:{self.port}"
        self.options, self.client_options = [], []

    def arguments(self):
        peer = f"http://127.0.0.1:{self.port + 1}"
        return ["etcd", "--listen-client-urls", self.url, "--advertise-client-urls", self.url, "--listen-peer-urls", peer,
                "--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}",
                "--heartbeat-interval", "10", "--election-timeout", "100", *self.options]

    def _wait_until_it_answers(self):
        eventually(lambda: self.ctl("get", KEY, check=False), "etcd did not start")

    def ctl(self, *words, check=True, typed=""):
        command = ["etcdctl", "--endpoints", self.url, "-w", "json", *self.client_options, *words]
        return subprocess.run(command, input=typed, capture_output=True, text=True, check=check, timeout=30).stdout

    def value(self):
        return json.loads(self.ctl("get", KEY, "-w", "simple", "--print-value-only") or "null")

    def bump_epoch(self):
        value = self.value()
        self.ctl("put", KEY, json.dumps(value | {"epoch": value["epoch"] + 1}))
        return value["epoch"] + 1


class Publisher(Server):
    def __init__(self, node, url, environment=None, options=()):
        super().__init__(environment=environment)
        self.options = [node.endpoint, "--etcd", url, *options]

    def arguments(self):
        return [self.binary, "cluster", "publish", *self.options]

    def _wait_until_it_answers(self):
        self.wait_for_log("\n")


@pytest.fixture
def etcd():
    with Etcd() as etcd:
        yield etcd


@pytest.fixture
def single(cluster):
    cluster.add({"core-ports": "yes"}, cores=2)
    return cluster.form(primaries=1).nodes[0]


@pytest.mark.medium
def test_failover_goes_on_while_etcd_is_down(cluster, etcd):
    primary, other, _, replica = cluster.start(4)
    cluster.form(primaries=3)
    key = next(primary.keys())
    with Publisher(primary, etcd.url), Publisher(other, etcd.url), Proxy("--etcd", etcd.url) as proxy:
        assert proxy.ask("GET", key) is None
        etcd.kill()
        with cluster.detecting_failures():
            primary.kill()
            assert proxy.ask("GET", key) is None
        assert proxy.ask("INCR", key) == 1
        etcd.start()
        eventually(lambda: any(node["id"] == replica.id and node["slots"] for node in etcd.value()["nodes"]), "etcd is behind")
        proxy.wait_for_log(f"etcd has epoch {etcd.value()['epoch']}")


def test_the_value_and_what_it_never_replaces(single, etcd):
    with Publisher(single, f"http://127.0.0.1:{etcd.port + 2},{etcd.url}") as publisher:
        value = eventually(etcd.value, "nothing is published")
        cores = [{"port": single.port + 1 + core, "slots": [[n, n + 15] for n in range(16 * core, 16384, 32)]} for core in (0, 1)]
        node = {"id": single.id, "host": "127.0.0.1", "port": single.port, "epoch": 1, "failed": False, "slots": [[0, 16383]]}
        assert value == {"version": 1, "epoch": 1, "nodes": [{**node, "cores": cores}]}
        for change, reason in [
            ({"epoch": 9}, "newer topology"),
            ({"version": 2}, "format version 2"),
            ({"nodes": [{**node, "cores": [], "id": "other"}]}, "another cluster"),
            ({"nodes": [{**node, "cores": [], "slots": [[0, 99999]]}]}, "valid topology"),
        ]:
            etcd.ctl("put", KEY, json.dumps(value | change))
            publisher.wait_for_log(reason)
            assert etcd.value() == value | change
        etcd.ctl("del", KEY)
        assert eventually(etcd.value, "the key is not restored") == value


def test_a_watcher_survives_bad_values_compaction_and_a_restart(single, etcd):
    with Publisher(single, etcd.url):
        value = eventually(etcd.value, "nothing is published")
    with Proxy("--etcd", etcd.url) as proxy:
        etcd.ctl("put", KEY, "nonsense")
        proxy.wait_for_log("valid topology")
        for epoch in (2, 3):
            revision = json.loads(etcd.ctl("put", "other", "1"))["header"]["revision"]
            etcd.ctl("compact", str(revision))
            if epoch == 3:
                etcd.kill()
                etcd.start()
            etcd.ctl("put", KEY, json.dumps(value | {"epoch": epoch}))
            proxy.wait_for_log(f"etcd has epoch {epoch}")
            assert proxy.ask("SET", "a", 1) == b"OK"


def test_a_user_and_password(single, etcd):
    enable_auth(etcd)
    with Publisher(single, etcd.url, {"ETCDCTL_USER": "root:wrong"}) as publisher:
        publisher.wait_for_log("authentication failed")
    login = {"ETCDCTL_USER": "root:se:cret"}
    with Publisher(single, etcd.url, login), Proxy("--etcd", etcd.url, environment=login) as proxy:
        assert proxy.ask("SET", "a", 1) == b"OK"


def test_tls_with_client_certificates(single, tmp_path):
    cert, key = str(tmp_path / "cert"), str(tmp_path / "key")
    request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /O=test -addext subjectAltName=IP:127.0.0.1"
    subprocess.run([*request.split(), "-out", cert, "-keyout", key], check=True)
    etcd = Etcd("https")
    etcd.options = ["--cert-file", cert, "--key-file", key, "--trusted-ca-file", cert, "--client-cert-auth"]
    etcd.client_options = ["--cacert", cert, "--cert", cert, "--key", key]
    with etcd:
        with Publisher(single, etcd.url) as publisher:
            publisher.wait_for_log("certificate")
        with Publisher(single, etcd.url, {"ETCDCTL_CACERT": cert, "ETCDCTL_CERT": cert, "ETCDCTL_KEY": key}):
            assert eventually(etcd.value, "nothing is published")["nodes"][0]["id"] == single.id


class ConfiguredEtcd(Etcd):
    """Started from a file, which in etcd 3.4 leaves the JSON gateway off."""

    def arguments(self):
        words = super().arguments()[1:]
        file = self.directory / "etcd.yml"
        file.write_text("".join(f"{name[2:]}: {value}\n" for name, value in zip(words[::2], words[1::2], strict=True)))
        return ["etcd", "--config-file", str(file)]


def enable_auth(etcd):
    for line in ("user add root:se:cret", "user grant-role root root", "auth enable"):
        etcd.ctl(*line.split())


def publish_and_watch(single, etcd, environment):
    """The key is created, replaced and watched."""
    with Publisher(single, etcd.url, environment), Proxy("--etcd", etcd.url, environment=environment) as proxy:
        assert proxy.ask("SET", "a", 1) == b"OK"
        single.run("CLUSTER", "DELSLOTS", 0)
        eventually(lambda: etcd.value()["nodes"][0]["slots"] == [[1, 16383]], "the key is not replaced")
        etcd.ctl("put", KEY, json.dumps(etcd.value() | {"epoch": 77}))
        proxy.wait_for_log("etcd has epoch 77")


@pytest.mark.medium
@pytest.mark.parametrize("kind", [Etcd, ConfiguredEtcd])
def test_a_separate_password_before_and_after_auth_is_enabled(single, kind):
    login = {"ETCDCTL_USER": "root", "ETCDCTL_PASSWORD": "se:cret"}
    with kind() as etcd:
        with Publisher(single, etcd.url, login):
            eventually(etcd.value, "nothing is published while auth is off")
            enable_auth(etcd)
            etcd.client_options = ["--user", "root:se:cret"]
            etcd.ctl("del", KEY)
            eventually(etcd.value, "the publisher does not log in")
        with Publisher(single, etcd.url, login | {"ETCDCTL_PASSWORD": "wrong"}) as publisher:
            publisher.wait_for_log("authentication failed")
        publish_and_watch(single, etcd, login)


@pytest.mark.medium
@pytest.mark.parametrize("name, login", [("root", {}), ("nobody", {"ETCDCTL_USER": "root:se:cret"})], ids=["by-name", "by-password"])
def test_a_certificate_with_a_common_name_while_auth_is_on(single, name, login):
    own, root, client = identity(), authority().issue("root"), authority().issue(name)
    etcd = Etcd("https")
    etcd.options = ["--cert-file", own.cert, "--key-file", own.key, "--trusted-ca-file", own.ca, "--client-cert-auth"]
    etcd.client_options = root.flags[1:]
    with etcd:
        enable_auth(etcd)
        files = {"ETCDCTL_CACERT": str(own.ca), "ETCDCTL_CERT": str(client.cert), "ETCDCTL_KEY": str(client.key)}
        publish_and_watch(single, etcd, files | login)


@pytest.mark.parametrize("scheme", ["http", "https"])
def test_a_client_port_that_speaks_only_grpc(single, scheme):
    usage = subprocess.run(["etcd", "--help"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60).stdout
    if "--listen-client-http-urls" not in usage:
        pytest.skip("this etcd lacks --listen-client-http-urls; Tests/Versions/run etcd has a newer one")
    own, etcd, environment = identity(), Etcd(scheme), {"ETCDCTL_USER": "root:se:cret"}
    etcd.options = ["--listen-client-http-urls", f"{scheme}://127.0.0.1:{free_port()}"]
    if scheme == "https":
        etcd.options += ["--cert-file", own.cert, "--key-file", own.key]
        etcd.client_options = ["--cacert", own.ca]
        environment["ETCDCTL_CACERT"] = str(own.ca)
    with etcd:
        enable_auth(etcd)
        etcd.client_options += ["--user", "root:se:cret"]
        with Publisher(single, etcd.url, environment | {"ETCDCTL_USER": "root:wrong"}) as publisher:
            publisher.wait_for_log("authentication failed")
        publish_and_watch(single, etcd, environment)
