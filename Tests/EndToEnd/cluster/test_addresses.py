"""The tools, the proxy and core ports with each kind of address, and the commands that cluster clients send to all primaries."""

import socket

import pytest

from support.cluster import Node, admin, eventually
from support.proxy import Proxy
from support.replication import ask, assert_copies, follow, with_cores
from support.resp import Connection, ErrorReply

LIBRARY = "#!lua name=shop\nredis.register_function('one', function() return 1 end)"


def has_ipv6():
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        return False
    return True


@pytest.mark.quick("::1-*")
@pytest.mark.parametrize("host, seed", [
    ("127.0.0.1", "127.0.0.1"), ("localhost", "127.0.0.1"), ("localhost", "localhost"),
    pytest.param("::1", "[::1]", marks=pytest.mark.skipif(not has_ipv6(), reason="this machine has no IPv6 loopback")),
])
def test_a_cluster_is_created_grown_and_served(cluster, host, seed):
    nodes = cluster.start(3, {"cluster-announce-ip": host, "bind": ["127.0.0.1", "-::1"]}, cores=1)
    seeds = [f"{seed}:{node.port}" for node in nodes]
    admin("create", *seeds[:2], "--replicas", 0)
    with Proxy("--cluster", seeds[0]) as proxy:
        assert proxy.ask("MSET", *(word for number in range(50) for word in (number, number))) == b"OK"
        admin("add", seeds[2], seeds[0], "--yes")
        assert nodes[2].run("DBSIZE") > 0
        assert proxy.ask("MGET", *range(50)) == [b"%d" % number for number in range(50)]
        eventually(lambda: proxy.ask("DBSIZE") == 50, "the proxy does not count all primaries")
    assert "Cluster ok: 3 primaries" in admin("status", seeds[1])


def test_the_bus_comes_from_the_source_address(cluster):
    cluster.add({"protected-mode": "no"})
    cluster.nodes.append(Node({"bind": ["127.0.0.1", "127.0.0.9"], "bind-source-addr": "127.0.0.9"}))
    first, second = cluster.nodes[0], cluster.nodes[1].start()
    second.run("CLUSTER", "MEET", *first.address)
    eventually(lambda: f"{second.id} 127.0.0.9:".encode() in first.run("CLUSTER", "NODES"), "the node is not listed at its address")


def test_commands_for_all_primaries_work_on_core_ports(start):
    node = start(with_cores(3, **{"core-ports": "yes", "slowlog-log-slower-than": 0}), cores=3)
    replica = follow(start(), node)
    ports = [Connection(("127.0.0.1", node.port + 1 + core)) for core in range(3)]

    def everywhere(*command):
        replies = [port.ask(*command) for port in ports]
        return ["error" if isinstance(reply, ErrorReply) else reply for reply in replies]

    assert everywhere("FUNCTION", "LOAD", LIBRARY) == [b"shop"] * 3
    dump = ask(node, "FUNCTION", "DUMP")
    for command, reply in [
        (("FUNCTION", "LOAD", LIBRARY), "error"), (("FUNCTION", "LOAD", LIBRARY + " "), "error"),
        (("FUNCTION", "LOAD", "REPLACE", LIBRARY), b"shop"), (("FUNCTION", "DELETE", "shop"), b"OK"),
        (("FUNCTION", "DELETE", "shop"), "error"), (("FUNCTION", "DELETE", "never"), "error"), (("FUNCTION", "RESTORE", dump), b"OK"),
        (("FUNCTION", "FLUSH"), b"OK"), (("FUNCTION", "LOAD", LIBRARY), b"shop"), (("SCRIPT", "FLUSH"), b"OK"), (("FLUSHALL",), b"OK"),
    ]:
        assert everywhere(*command) == [reply] * 3, command
    assert_copies(node, replica)
    assert ask(replica, "FUNCTION", "DUMP") == dump
    assert node.info("stats")["sync_full"] == "1"

    with node.connect() as subscriber:
        subscriber.ask("SUBSCRIBE", "news")
        subscriber.ask("PSUBSCRIBE", "n*")
        assert sum(count for _, count in everywhere("PUBSUB", "NUMSUB", "news")) == 1
        assert sum(everywhere("PUBSUB", "NUMPAT")) == 1
        assert sorted(everywhere("PUBSUB", "CHANNELS")) == [[], [], [b"news"]]
    ask(node, "CONFIG", "SET", "slowlog-log-slower-than", -1)
    assert sum(everywhere("SLOWLOG", "LEN")) == ask(node, "SLOWLOG", "LEN") > 0
    for port in ports:
        port.close()
