"""TLS between servers: replication, the cluster bus, migration and the proxy, with redis-server as a peer."""

import random
import re
import shutil
import signal
import subprocess

import pytest
import redis as redis_py

from support import settings
from support.cluster import admin, eventually
from support.ports import free_port
from support.proxy import Proxy
from support.resp import Connection, encode
from support.server import Server
from support.slots import slot
from support.tls import TLSConnection, TLSNode, TLSOnly, authority, expired, identity, stranger
from test_etcd import Etcd, Publisher

REPLICATION = {"tls-replication": "yes", "repl-diskless-sync-delay": 0, "shutdown-timeout": 0}
OURS, REDIS = settings.CORONET, settings.REDIS


def join(cluster, *nodes):
    cluster.nodes += nodes
    return [node.start() for node in nodes]


def cluster_client(node):
    own = identity()
    return redis_py.RedisCluster(node.host, node.port, ssl=True, ssl_ca_certs=own.ca, ssl_certfile=own.cert, ssl_keyfile=own.key)


@pytest.mark.quick("epoll")
@pytest.mark.parametrize("primary_binary, replica_binary, backend", [(OURS, OURS, "epoll"), (OURS, REDIS, "auto"), (REDIS, OURS, "auto")],
                         ids=["epoll", "redis-replica", "redis-primary"])
def test_replication(primary_binary, replica_binary, backend):
    directives = {**REPLICATION, "io-backend": backend, "repl-backlog-size": "32mb"}
    value = random.Random(1).randbytes(100_000)
    with TLSOnly(primary_binary, cores=2, directives=directives) as primary, TLSOnly(replica_binary, directives=directives) as replica:
        with primary.connect() as writer, replica.connect() as reader:
            def write(prefix):
                writer.send(b"".join(encode("SET", f"{prefix}{index}", value) for index in range(50)))
                assert set(writer.read_many(50)) == {b"+OK\r\n"}

            write("snapshot")
            assert reader.ask("REPLICAOF", *primary.address) == b"OK"
            eventually(lambda: "state=online" in primary.info("replication").get("slave0", ""), "no full sync")
            assert f"port={replica.port}," in primary.info("replication")["slave0"]
            write("stream")
            assert writer.ask("WAIT", 1, 25_000) == 1
            assert writer.ask("CLIENT", "KILL", "TYPE", "replica") == 1
            write("backlog")
            assert writer.ask("WAIT", 1, 25_000) == 1
            assert primary.info("stats")["sync_full"] == "1"
            assert reader.ask("DBSIZE") == 150
            assert reader.ask("MGET", "snapshot49", "stream49", "backlog49") == [value] * 3


def test_a_replica_refuses_an_untrusted_primary_until_it_is_renewed():
    port = free_port()
    with Server(directives={"tls-port": port, **expired().directives, **REPLICATION}) as primary, Server() as replica:
        with primary.connect() as to_primary, replica.connect() as to_replica:
            def present(own):
                assert to_primary.ask("CONFIG", "SET", "tls-cert-file", str(own.cert), "tls-key-file", str(own.key)) == b"OK"

            own = identity()
            assert "need a CA" in to_replica.ask("CONFIG", "SET", "tls-replication", "yes")
            files = ["tls-ca-cert-file", str(own.ca), "tls-client-cert-file", str(own.cert), "tls-client-key-file", str(own.key)]
            assert to_replica.ask("CONFIG", "SET", "tls-replication", "yes", *files) == b"OK"
            assert to_replica.ask("REPLICAOF", "localhost", port) == b"OK"
            replica.wait_for_log("certificate has expired")
            present(stranger())
            replica.wait_for_log("unable to get local issuer certificate")
            assert primary.info("stats")["sync_full"] == "0"
            present(own)
            eventually(lambda: replica.info("replication")["master_link_status"] == "up", "no sync")


@pytest.mark.medium
def test_a_cluster_shared_with_redis(cluster):
    ours, theirs, _, _, our_replica = join(
        cluster, TLSNode(both=True, cores=2), TLSNode(both=True, binary=REDIS), TLSNode(both=True),
        TLSNode(both=True, binary=REDIS), TLSNode(both=True))
    cluster.form(primaries=3)

    # Redirects and the slot map keep a client on its transport, whichever server it asks.
    for asked, owner in [(ours, theirs), (theirs, ours)]:
        key = next(owner.keys())
        assert asked.ask("GET", key).endswith(f":{owner.port}")
        with Connection((asked.host, asked.plain_port)) as plain:
            ending = f":{owner.plain_port}"
            eventually(lambda key=key, ending=ending: plain.ask("GET", key).endswith(ending), "no redirect to the plain port")
            assert owner.plain_port in [entry[2][1] for entry in plain.ask("CLUSTER", "SLOTS")]

    # MIGRATE in both directions.
    key = next(ours.keys())
    number = slot(key.encode())
    assert ours.run("SET", key, "moved") == b"OK"
    for source, target in [(ours, theirs), (theirs, ours)]:
        target.run("CLUSTER", "SETSLOT", number, "IMPORTING", source.id)
        source.run("CLUSTER", "SETSLOT", number, "MIGRATING", target.id)
        assert source.run("MIGRATE", *target.address, key, 0, 20_000) == b"OK"
        assert source.ask("GET", key) == f"ASK {number} {target.endpoint}"
        with Connection((source.host, source.plain_port)) as plain:
            assert plain.ask("GET", key) == f"ASK {number} {target.host}:{target.plain_port}"
        for node in (target, source):
            node.run("CLUSTER", "SETSLOT", number, "NODE", target.id)
        cluster.settle()
    assert ours.run("GET", key) == b"moved"

    key = next(theirs.keys())
    with theirs.connect() as connection:
        assert connection.ask("SET", key, "kept") == b"OK" and connection.ask("WAIT", 1, 25_000) == 1
    with cluster.detecting_failures():
        theirs.kill()
        eventually(lambda: our_replica.ask("GET", key) == b"kept", "no failover")


@pytest.mark.medium
def test_the_admin_commands_create_and_grow_a_cluster(cluster):
    first, second, third = join(cluster, TLSNode(cores=2), TLSNode({"io-backend": "epoll"}), TLSNode())
    flags = identity().flags
    assert "closed the connection" in admin("status", first.endpoint, status=1)
    assert "TLS: " in admin("status", first.endpoint, *stranger().flags, status=1)
    admin("create", first.endpoint, second.endpoint, *flags)
    with cluster_client(first) as client:
        client.mset_nonatomic({f"key{index}": index for index in range(200)})
    admin("add", third.endpoint, first.endpoint, "--yes", *flags)
    assert third.run("DBSIZE") > 0
    assert third.endpoint in admin("status", first.endpoint, *flags)
    assert third.endpoint in subprocess.check_output([OURS, "top", first.endpoint, "--once", *flags], text=True, timeout=60)
    with cluster_client(third) as client:
        assert [int(client.get(f"key{index}")) for index in range(200)] == list(range(200))


def test_the_bus_always_needs_a_trusted_certificate(cluster):
    member, outsider = join(cluster, TLSNode({"tls-auth-clients": "no"}), TLSNode())
    own = stranger()
    outsider.run("CONFIG", "SET", "tls-client-cert-file", str(own.cert), "tls-client-key-file", str(own.key))
    outsider.run("CLUSTER", "MEET", *member.address)
    member.wait_for_log("unable to get local issuer certificate")
    cluster.add().run("CLUSTER", "MEET", *member.address)
    member.wait_for_log("plain text on a TLS port")
    assert list(member.view()) == [member.id]


def test_announced_ports(cluster):
    [node] = join(cluster, TLSNode({"cluster-announce-port": 1111, "cluster-announce-tls-port": 2222}, both=True))
    node.run("CLUSTER", "ADDSLOTS", 0)
    assert node.run("CLUSTER", "SLOTS")[0][2][1] == 2222
    with Connection((node.host, node.plain_port)) as plain:
        assert plain.ask("CLUSTER", "SLOTS")[0][2][1] == 1111


def test_a_plain_bus_with_tls_for_clients_and_replication(cluster):
    ports = [free_port() for _ in range(3)]
    nodes = [cluster.add({"tls-port": port, "core-ports": "yes", **identity().directives, **REPLICATION}) for port in ports]
    cluster.form(primaries=2)
    assert nodes[2].info("replication")["master_port"] == str(ports[0])
    for offset in (0, 1):
        with TLSConnection(("127.0.0.1", ports[0] + offset)) as connection:
            assert connection.ask("GET", next(nodes[1].keys())).endswith(f":{ports[1] + offset}")


def test_the_proxy_on_both_sides(cluster, tmp_path):
    first, _ = join(cluster, TLSNode({"core-ports": "yes"}, cores=2), TLSNode(binary=REDIS))
    cluster.form(primaries=2)
    own, address = identity(), ("127.0.0.1", free_port())
    cert, key = shutil.copy(own.cert, tmp_path), shutil.copy(own.key, tmp_path)
    listening = ["--tls-port", address[1], "--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", own.ca, "--tls-memcached"]
    with Proxy("--cluster", first.endpoint, *own.flags, *listening) as proxy, TLSConnection(address) as client:
        values = {f"key{index}": bytes([index]) * 30_000 for index in range(40)}
        assert client.ask("MSET", *(word for pair in values.items() for word in pair)) == b"OK"
        assert client.ask("MGET", *values) == proxy.ask("MGET", *values) == list(values.values())
        with TLSConnection(proxy.memcached_address) as memcached:
            memcached.send(b"set %b 0 0 1\r\nx\r\n" % next(first.keys()).encode())
            assert memcached.read_until(b"\r\n") == b"STORED\r\n"

        with Connection(address) as plain:
            plain.send(encode("PING"))
            assert plain.read_to_close() == b""
        proxy.wait_for_log("plain text on a TLS port")
        refused = subprocess.run(["redis-cli", "-p", str(address[1]), *expired().flags, "PING"], capture_output=True, timeout=30)
        assert b"PONG" not in refused.stdout
        proxy.wait_for_log("certificate has expired")

        renewed = authority().issue("renewed")
        shutil.copy(renewed.cert, cert)
        proxy.process.send_signal(signal.SIGHUP)
        proxy.wait_for_log("keeping the old TLS certificates")
        shutil.copy(renewed.key, key)
        proxy.process.send_signal(signal.SIGHUP)
        proxy.wait_for_log("reloaded the TLS certificates")
        with TLSConnection(address) as later:
            assert later.socket.getpeercert()["subject"][0][0][1] == "renewed"
        assert client.ask("PING") == b"PONG"


@pytest.mark.long
def test_etcd_and_the_nodes_with_tls(cluster):
    [node] = join(cluster, TLSNode({"core-ports": "yes"}, cores=2))
    cluster.form(primaries=1)
    own, etcd = identity(), Etcd("https")
    etcd.options = ["--cert-file", own.cert, "--key-file", own.key, "--trusted-ca-file", own.ca, "--client-cert-auth"]
    etcd.client_options = own.flags[1:]
    environment = {"ETCDCTL_CACERT": str(own.ca), "ETCDCTL_CERT": str(own.cert), "ETCDCTL_KEY": str(own.key)}
    publisher = Publisher(node, etcd.url, environment)
    publisher.options += own.flags
    with etcd, publisher, Proxy("--etcd", etcd.url, *own.flags, environment=environment) as proxy:
        assert proxy.ask("SET", "a", "1") == b"OK"
        assert node.run("GET", "a") == b"1"


class Local(Server):
    def arguments(self):
        shape = ["--primaries", "2", "--replicas", "1", "--port", str(self.port), "--metrics-port", "0"]
        return [self.binary, "cluster", "local", *shape, *identity().flags]

    def _wait_until_it_answers(self):
        eventually(lambda: not self.is_alive() or "Ctrl-C" in self.log.read_text(), "the cluster did not start")


@pytest.mark.long
def test_a_local_cluster():
    with Local(port=free_port(run=20)) as local:
        command = local.wait_for_log(re.compile("Connect: +(.*)"))[1]
        status = local.wait_for_log(re.compile("Status: +(.*)"))[1]
        assert subprocess.run(status, shell=True, capture_output=True, timeout=30).returncode == 0
        for key in "abc":
            assert subprocess.run(f"{command} SET {key} 1", shell=True, capture_output=True, timeout=30).stdout == b"OK\n"
