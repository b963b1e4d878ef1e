"""Connections move to the core whose keys they write. `Tests/run races` runs this file too."""

import os
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import settings
from support.ports import free_port
from support.replication import ask, assert_copies, follow, with_cores
from support.slots import keys_on_each_core, slot
from support.waiting import wait_for

pytestmark = pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="Redis has no cores")

CORES = 3
SETUPS = {
    "plain": {},
    "epoll": {"io-backend": "epoll"},
    "always": {"appendonly": "yes", "appendfsync": "always"},
    "limits": {"maxmemory": "64mb", "maxmemory-policy": "volatile-lru", "maxmemory-clients": "16mb"},
}


def node_with(start, **directives):
    return start(with_cores(CORES, **{"shard-reserve": "1gb", **directives}))


def clients_by_core(client):
    return [int(part[8:]) for part in client.ask("INFO", "cores").split(b",") if part.startswith(b"clients=")]


def draw(client, core, key=None):
    """Writes until the node's only client is on that core."""

    def is_there():
        for _ in range(20):
            client.ask("INCR", key or keys_on_each_core(CORES, 1)[core])
        return clients_by_core(client) == [int(each == core) for each in range(CORES)]

    wait_for(is_there, seconds=60)


@pytest.mark.quick("plain")
@pytest.mark.parametrize("setup", SETUPS)
def test_writers_roam_and_are_always_listed(start, setup):
    primary = node_with(start, **SETUPS[setup])
    replica = follow(start(), primary)
    clients = [primary.connect(timeout=120) for _ in range(3)]
    for client in clients:
        assert client.ask("CLIENT", "SETNAME", "writer") == b"OK"

    def write(number, lap):
        for key in keys_on_each_core(CORES, settings.by_tier(1, 8), f"{number}:{lap}"):
            assert [clients[number].ask("INCR", key) for _ in range(80)] == list(range(1, 81))
            assert clients[number].ask("WAIT", 1, 0) == 1 and ask(replica, "GET", key) == b"80"

    laps = iter(range(1000))

    def have_roamed():
        lap = next(laps)
        with ThreadPoolExecutor(3) as pool:
            work = [pool.submit(write, number, lap) for number in range(3)]
            while not all(one.done() for one in work):
                assert ask(primary, "CLIENT", "LIST").count(b"name=writer") == 3
        for one in work:
            one.result()
        return int(primary.info("coronet")["connections_migrated"]) >= 4

    wait_for(have_roamed, seconds=180)
    assert_copies(primary, replica)
    for client in clients:
        client.close()
    assert primary.stop() == 0
    assert "ThreadSanitizer" not in primary.whole_log()


def test_a_client_keeps_its_session_and_leaves_nothing_behind(start):
    node = node_with(start)
    assert ask(node, "ACL", "SETUSER", "worker", "on", ">secret", "~key:*", "+@all") == b"OK"
    descriptors = len(os.listdir(f"/proc/{node.process.pid}/fd"))
    with node.connect(timeout=60) as client:
        client.pipeline([("AUTH", "worker", "secret"), ("SELECT", 3), ("CLIENT", "SETNAME", "mail")])

        def session():
            return [part for part in client.ask("CLIENT", "INFO").split() if part.startswith((b"id=", b"addr", b"name", b"db", b"user"))]

        before = session()
        for core in range(CORES):
            draw(client, core)
            assert session() == before and client.command("GET", "other").startswith(b"-NOPERM")
        assert ask(node, "ACL", "DELUSER", "worker") == 1
        assert client.read_to_close() == b""
    wait_for(lambda: len(os.listdir(f"/proc/{node.process.pid}/fd")) <= descriptors)


@pytest.mark.parametrize("reason", [
    ("CONFIG", "SET", "connection-migration", "no"),
    # Needs most of a CPU for itself.
    pytest.param(("EVAL", "for i = 1, 1e7 do end return redis.call('INCR', KEYS[1])", 1, "KEY"),
                 marks=[pytest.mark.long, pytest.mark.timed]),
], ids=["switched off", "busy"])  # fmt: skip
def test_a_guest_returns_home(start, reason):
    with node_with(start).connect(timeout=60) as client:
        wait_for(lambda: sum(clients_by_core(client)) == 1)
        home = clients_by_core(client).index(1)
        host = (home + 1) % CORES
        draw(client, host)
        command = [keys_on_each_core(CORES, 1)[host] if word == "KEY" else word for word in reason]
        wait_for(lambda: client.ask(*command) and clients_by_core(client)[home] == 1, seconds=60, every=0)


def test_the_connection_of_a_slot_import_stays(start):
    node = node_with(start, **{"cluster-enabled": "yes", "cluster-port": free_port()})
    with node.connect(timeout=60) as client:
        client.ask("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        wait_for(lambda: b"cluster_state:ok" in client.ask("CLUSTER", "INFO"))
        # Stripes of 16 slots.
        keys = {slot(key) // 16 % CORES: key for key in keys_on_each_core(CORES, 10)}
        for core in (1, 0):
            draw(client, core, keys[core])
        client.command("CLUSTER", "SYNCSLOTS", "COMMIT", 99)
        before, key = clients_by_core(client), keys[2]
        assert [client.ask("INCR", key) for _ in range(2000)][-1] == 2000
        assert clients_by_core(client) == before
