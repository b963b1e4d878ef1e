"""`coronet cluster create` and `coronet cluster status`."""

import os
import re
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from support import settings
from support.cluster import admin, eventually
from support.ports import BUS_OFFSET, free_port


def rows(output):
    """The table at the top of the output, by node."""
    heading, *lines = (line.split() for line in output.split("\n\n")[0].splitlines())
    return {line[0]: dict(zip(heading, line, strict=True)) for line in lines}


def is_untouched(node):
    return len(node.view()) == 1 and not node.myself().ranges and node.myself().epoch == 0


def test_create_and_status_of_coronet_and_redis_nodes(cluster):
    for binary in [settings.CORONET, settings.REDIS] * 3:
        cluster.add({"maxmemory": "100mb"}, binary=binary, cores=2)
    create = ("create", *cluster.endpoints, "--replicas", 1)
    plan = rows(admin(*create, "--dry-run"))
    assert all(map(is_untouched, cluster.nodes))
    output = admin(*create)
    assert rows(output) == plan
    assert "all nodes share host 127.0.0.1" in output
    assert sorted(len(node.myself().slots) for node in cluster.nodes) == [0, 0, 0, 5456, 5456, 5472]
    subprocess.run(["redis-cli", "--cluster", "check", cluster.endpoints[0]], check=True, stdout=subprocess.DEVNULL, timeout=60)
    assert all(cluster.ask("SET", f"key:{number}", number) == b"OK" for number in range(50))
    assert rows(admin(*create)) == plan

    eventually(lambda: sum(node.run("DBSIZE") for node in cluster.nodes) == 100, "the replicas lack keys")
    output = admin("status", cluster.endpoints[4])
    assert output.endswith("Cluster ok: 3 primaries, 3 replicas, 16384 of 16384 slots served, 50 keys.\n")
    for node in cluster.nodes:
        row, planned = rows(output)[node.endpoint], plan[node.endpoint]
        assert (row["ID"], row["ROLE"], row["SLOTS"], row["STATE"]) == (node.id[:8], planned["ROLE"], planned["SLOTS"], "ok")
        assert int(row["KEYS"]) == node.run("DBSIZE")
        assert row["MEMORY"].endswith("B/100MB")
        assert re.fullmatch("-" if row["ROLE"] == "primary" else r"[\d.]+K?B(/\d+ms)?", row["LAG"])

    cluster.nodes[3].kill()
    output = admin("status", cluster.endpoints[1])
    assert "Cluster degraded" in output and f"Problem: {cluster.nodes[3]}: cannot connect" in output
    cluster.nodes[0].kill()
    assert "Cluster down" in admin("status", cluster.endpoints[1], status=1)


def test_create_honours_zones_and_weights(cluster):
    for zone, weight in zip("aabbcc", (2, 2, 1, 1, 1, 1), strict=True):
        cluster.add({"availability-zone": zone, "cluster-weight": weight})
    admin("create", *cluster.endpoints, "--replicas", 1)
    zones = {node.id: dict(node.directives)["availability-zone"] for node in cluster.nodes}
    members = cluster.nodes[0].view().values()
    assert {zones[member.id]: len(member.slots) for member in members if not member.primary} == {"a": 8192, "b": 4096, "c": 4096}
    assert all(zones[member.id] != zones[member.primary] for member in members if member.primary)
    table = rows(admin("status", cluster.endpoints[0]))
    assert all(table[node.endpoint]["ZONE"] == zones[node.id] for node in cluster.nodes)
    assert all(row["LAG"].endswith("ms") for row in table.values() if row["ROLE"] == "replica")


@pytest.mark.parametrize("host", ["localhost", "[::1]"])
def test_create_with_host_names_ipv6_and_another_bus_port(cluster, host):
    cluster.add()
    cluster.add({"cluster-port": free_port() + BUS_OFFSET})
    if host == "[::1]":
        try:
            socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        except OSError:
            pytest.skip("this machine has no IPv6 loopback address")
    admin("create", *(f"{host}:{node.port}" for node in cluster.nodes))
    assert "Cluster ok: 2 primaries" in admin("status", f"{host}:{cluster.nodes[0].port}")


def test_status_shows_a_node_that_is_loading(cluster):
    # Redis has no hold points. This load takes 200 s, which is longer than a test may run.
    slow = {"key-load-delay": 100_000, "loading-process-events-interval-bytes": 1024}
    primary, replica = cluster.add(), cluster.add(slow, binary=settings.REDIS)
    cluster.form(primaries=1)
    primary.run("MSET", *(word for number in range(2000) for word in (f"{{tag}}{number}", os.urandom(1024))))
    replica.kill()
    (replica.directory / "dump.rdb").unlink()
    replica.start(wait=False)
    eventually(lambda: rows(admin("status", primary))[replica.endpoint]["STATE"] == "loading", "no node is shown as loading")
    assert "is still loading its data" in admin("status", replica, status=1)


def test_passwords(cluster):
    cluster.start(2, {"requirepass": "se cret"})
    create = ("create", *cluster.endpoints, "--replicas", 1)
    assert "a password is required" in admin(*create, status=1)
    assert "authentication failed" in admin(*create, "--password", "wrong", status=1)
    assert "set masterauth" in admin(*create, "--password", "se cret", status=1)
    for node in cluster.nodes:
        assert is_untouched(node)
        node.run("CONFIG", "SET", "masterauth", "se cret")
    assert "se cret" not in admin(*create, "--user", "default", "-a", "se cret")
    assert "Cluster ok" in admin("status", cluster.endpoints[1], environment={"REDISCLI_AUTH": "se cret"})


@pytest.mark.medium
def test_create_changes_nothing_if_one_node_is_unfit(cluster, start):
    fresh, used = cluster.start(2, {"core-ports": "yes"})
    assert "no node owns 16384 slots" in admin("status", used, status=1)
    admin("create", used)
    used.run("SET", "key", "kept")
    for other, message in [
        (used, "already owns 16384 slots"),
        (f"localhost:{fresh.port}", "are the same node"),
        (f"127.0.0.1:{free_port()}", "cannot connect: Connection refused"),
        (f"127.0.0.1:{start().port}", "cluster mode is off"),
        (f"127.0.0.1:{start({'core-ports': 'yes'}).port}", "cluster mode is off"),
        (f"127.0.0.1:{used.port + 1}", "this is a core port"),
    ]:
        output = admin("create", fresh, other, status=1)
        assert message in output and str(other) in output
    assert "needs 2 nodes per primary" in admin("create", fresh, "--replicas", 1, status=1)
    assert "expected HOST:PORT" in admin("create", fresh, "localhost", status=64)
    assert is_untouched(fresh)
    assert used.run("GET", "key") == b"kept"


@pytest.mark.parametrize("reply, message", [
    (b"HTTP/1.1 400 Bad Request\r\n\r\n", "not in the Redis protocol"),
    (b"$100\r\ncut", "closed the connection"),
    (b":1\r\n", "unexpected reply"),
    (None, "no answer within 5 s"),
])
def test_status_of_something_that_is_no_node(reply, message):
    def answer():
        with listener.accept()[0] as connection:
            connection.recv(4096)
            connection.sendall(reply)

    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor(1) as pool:
        listener.settimeout(30)
        if reply:
            pool.submit(answer)
        assert message in admin("status", f"127.0.0.1:{listener.getsockname()[1]}", status=1)
