"""Which ports the replies name to clients with TLS and without. Redis 8 runs the same tests, except those of core ports."""

import pytest

from support import peers, settings
from support.cluster import Node, eventually
from support.ports import free_port
from support.resp import Connection
from support.tls import TLSConnection, TLSNode, identity

BY_NAME = {"cluster-announce-hostname": "localhost", "cluster-preferred-endpoint-type": "hostname"}


def fields(flat):
    return dict(zip(flat[::2], flat[1::2], strict=True))


def connect(field, port):
    return (TLSConnection if field == b"tls-port" else Connection)(("127.0.0.1", port))


def members(connection):
    """The ports of each member of CLUSTER SHARDS, by its ID."""
    found = [fields(member) for shard in connection.ask("CLUSTER", "SHARDS") for member in fields(shard)[b"nodes"]]
    return {member[b"id"].decode(): {name: member[name] for name in (b"port", b"tls-port") if name in member} for member in found}


def slot_ports(reply):
    return {member[1] for served in reply for member in served[2:]}


def add(cluster, kind, directives, binary=None, cores=1):
    """A node, and its ports by the names that CLUSTER SHARDS has for them."""
    other = free_port(run=cores + 1)
    if kind == "plain bus":
        node = Node({**directives, "tls-port": other, **identity().directives}, binary=binary, cores=cores)
        ports = {b"port": node.port, b"tls-port": other}
    else:
        plain = {"port": other} if kind == "both" else {}
        node = TLSNode({**directives, **plain}, binary=binary, cores=cores)
        ports = {b"tls-port": node.port, **({b"port": other} if plain else {})}
    cluster.nodes.append(node)
    return node.start(), ports


@pytest.mark.quick("coronet-both")
@pytest.mark.parametrize("kind", ["TLS only", "both", "plain bus"])
@pytest.mark.parametrize("binary", ["coronet", "redis8"])
def test_every_reply_that_names_a_member(cluster, binary, kind):
    directives = BY_NAME if kind == "both" else {}
    program = peers.redis8() if binary == "redis8" else settings.CORONET
    (first, own), (second, others), (replica, replicas) = added = [add(cluster, kind, directives, program) for _ in range(3)]
    cluster.form(primaries=2)
    host = "localhost" if directives else "127.0.0.1"
    first.run("CLUSTER", "SETSLOT", 3300, "MIGRATING", second.id)
    for field, port in own.items():
        with connect(field, port) as connection:
            wanted = {ports[field] for _, ports in added}
            eventually(lambda wanted=wanted: slot_ports(connection.ask("CLUSTER", "SLOTS")) == wanted, "CLUSTER SLOTS has other ports")
            lines = connection.ask("CLUSTER", "NODES").decode().splitlines()
            assert {line.split()[1].partition("@")[0] for line in lines} == {f"127.0.0.1:{each}" for each in wanted}
            assert f" 127.0.0.1:{replicas[field]}@" in connection.ask("CLUSTER", "REPLICAS", first.id)[0].decode()
            assert connection.ask("GET", "{a}k") == f"MOVED 15495 {host}:{others[field]}"
            assert connection.ask("GET", "{b}k") == f"ASK 3300 {host}:{others[field]}"
            assert members(connection) == {node.id: ports for node, ports in added}
            assert slot_ports(connection.ask("EVAL", "return redis.call('CLUSTER', 'SLOTS')", 0)) == wanted
    assert replica.run("ROLE")[2] == first.port


@pytest.mark.parametrize("is_cluster", [True, False], ids=["cluster", "single node"])
def test_a_core_port_names_core_ports(cluster, start, is_cluster):
    if is_cluster:
        _, main = add(cluster, "both", {"core-ports": "yes"}, cores=2)
        cluster.form(primaries=1)
    else:
        secure = free_port(run=3)
        main = {b"port": start({"core-ports": "yes", "tls-port": secure, **identity().directives}, cores=2).port, b"tls-port": secure}
    for field, port in main.items():
        with connect(field, port + 1) as connection:
            found = list(members(connection).values())
            assert {ports.get(field) for ports in found} == slot_ports(connection.ask("CLUSTER", "SLOTS")) == {port + 1, port + 2}
            # The other kind of port may be left out, but is not wrong.
            assert all(number - main[name] in (1, 2) for ports in found for name, number in ports.items())
