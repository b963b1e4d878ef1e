"""The cluster bus port and nodes.conf: bad input, restarts, and files exchanged with redis-server."""

import socket
import struct

import pytest
from support import bus, peers, settings
from support.cluster import eventually
from support.resp import Connection
from support.server import ServerFailed

MALFORMED = {
    "wrong signature": b"PING\r\n",
    "invalid length 100 ": bus.frame(bus.PING, length=100),
    "invalid length 4294967295": bus.frame(bus.PUBLISH, length=2**32 - 1),
    "a field extends beyond the frame": bus.frame(bus.PING, gossip=65535),
    "extra bytes": bus.frame(bus.VOTE, b"x"),
    "invalid node ID": bus.frame(bus.PING, sender=b"a b\n" * 10),
    "invalid IP address": bus.frame(bus.PING, ip=b"1 2\n"),
    "invalid extension length 0": bus.frame(bus.PING, bytes(8), extensions=1),
    "invalid host name": bus.frame(bus.PING, bus.extension(0, b"a b\n\0\0\0\0"), extensions=1),
}


def bus_of(node):
    node.wait_for_log("this node's ID is")
    return ("127.0.0.1", node.port + 10000)


def test_a_malformed_frame_closes_its_link_and_is_logged(cluster):
    node = cluster.add()
    for reason, data in MALFORMED.items():
        with Connection(bus_of(node)) as link:
            link.send(data)
            assert link.read_to_close() == b""
        node.wait_for_log(f"malformed frame: {reason}")
    assert list(node.view()) == [node.id]


def test_newer_messages_are_skipped_and_a_stranger_changes_nothing(cluster):
    node = cluster.add()
    light = struct.pack(">4sIHHHH", b"RCmb", 24, 1, 0, 0x8000 | bus.PUBLISH, 0) + bytes(8)
    ping = bus.frame(bus.PING, bus.extension(3, b"c" * 40), extensions=1, slots=b"\xff" * 2048, epoch=99)
    with socket.create_connection(bus_of(node), timeout=10) as link:
        link.sendall(light + bus.frame(77, b"new") + bus.frame(bus.MODULE, bytes(16)) + ping)
        header = bus.HEADER.unpack(link.makefile("rb").read(bus.HEADER.size))
    assert header[:10] == (b"RCmb", 2256, 1, node.port, bus.PONG, 0, 0, 0, 0, node.id.encode())
    assert node.cluster_info()["cluster_slots_assigned"] == "0"


def test_a_damaged_nodes_conf_stops_the_start_and_is_left_alone(cluster):
    node = cluster.add()
    node.stop()
    path = node.directory / "nodes.conf"
    damaged = path.read_text().replace("lastVoteEpoch 0", "lastVoteEpoch x")
    path.write_text(damaged)
    with pytest.raises(ServerFailed, match="nodes.conf: line 2: invalid epoch"):
        node.start()
    assert path.read_text() == damaged


def test_a_second_node_cannot_use_the_same_nodes_conf(cluster):
    node = cluster.add()
    node.run("CLUSTER", "SAVECONFIG")
    with pytest.raises(ServerFailed, match="in use by another node"):
        cluster.add({"dir": node.directory})


def test_a_failed_save_is_reported_and_retried(cluster):
    node = cluster.add()
    bus_of(node)
    node.run("CLUSTER", "SAVECONFIG")
    obstacle = node.directory / "nodes.conf.tmp"
    obstacle.mkdir()
    assert "could not be saved" in node.ask("CLUSTER", "ADDSLOTSRANGE", 5, 9)
    obstacle.rmdir()
    eventually(lambda: " 5-9\n" in (node.directory / "nodes.conf").read_text(), "the save was not retried")


def test_coronet_and_redis_start_from_each_others_files(cluster):
    old = [cluster.add({"cluster-announce-hostname": "one"}, cores=2), cluster.add(binary=settings.REDIS)]
    cluster.form(primaries=2)
    for number in range(50):
        assert cluster.ask("SET", number, number) == b"OK"
    view = {id: (member.epoch, member.ranges) for id, member in old[0].view().items()}
    for node, binary in zip(old, [settings.REDIS, settings.CORONET], strict=True):
        node.run("SAVE")
        node.kill()
        # On another port: the peer has to follow the move.
        assert cluster.add({"dir": node.directory}, binary=binary, cores=2).id == node.id
        cluster.settle()
    assert {id: (member.epoch, member.ranges) for id, member in cluster.live[0].view().items()} == view
    assert [cluster.ask("GET", number) for number in range(50)] == [b"%d" % number for number in range(50)]


@pytest.mark.parametrize("appendonly", ["no", "yes"])
def test_a_standalone_nodes_data_loads_into_stripes(cluster, start, folder, appendonly):
    directives = {"dir": folder, "appendonly": appendonly}
    server = start(directives, cores=2)
    with server.connect() as connection:
        assert connection.ask("MSET", *[number // 2 for number in range(400)]) == b"OK"
        assert connection.ask("SAVE") == b"OK"
    server.stop()
    node = cluster.add({**directives, "cluster-require-full-coverage": "no"}, cores=2)
    cluster.settle()
    with node.connect() as connection:
        assert [connection.ask("GET", number) for number in range(200)] == [b"%d" % number for number in range(200)]
        assert sum(connection.ask("CLUSTER", "COUNTKEYSINSLOT", slot) for slot in node.myself().slots) == 200


def test_a_link_is_closed_at_its_send_buffer_limit(cluster):
    node = cluster.add({"cluster-link-sendbuf-limit": 1000})
    with Connection(bus_of(node)) as link:
        link.send(bus.frame(bus.PING) * 8)
        link.read_to_close()
    assert node.cluster_info()["total_cluster_links_buffer_limit_exceeded"] == "1"


@pytest.mark.quick("redis8")
@pytest.mark.parametrize("peer", [peers.redis8, peers.valkey9])
def test_coronet_votes_in_a_failover_between_newer_servers(cluster, peer):
    primary = cluster.add(binary=peer())
    voters = cluster.start(2)
    replica = cluster.add({"cluster-announce-hostname": "new", "cluster-announce-human-nodename": "name"}, binary=peer())
    cluster.form(3)
    primary.run("PUBLISH", "channel", "message")
    eventually(lambda: "cluster_stats_messages_publish_received" in voters[0].cluster_info(), "PUBLISH did not arrive")
    with cluster.detecting_failures():
        primary.kill()
        eventually(lambda: voters[0].view()[replica.id].ranges, "the replica was not elected")
    primary.start()
    cluster.settle()
    assert b",new " in voters[0].run("CLUSTER", "NODES")
    voters[0].stop()
    assert "malformed" not in voters[0].whole_log()
