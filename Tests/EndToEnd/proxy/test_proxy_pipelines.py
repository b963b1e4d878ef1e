"""Pipelines through the proxy: their order across slots, their cost for the nodes, and clients that leave or read slowly."""

import contextlib
import itertools
import socket

import pytest

from support.cluster import eventually, read_all
from support.proxy import Proxy
from support.resp import Connection, encode, parse
from support.slots import slot
from support.waiting import wait_for


@pytest.fixture
def pair(cluster):
    cluster.start(2, {"cluster-require-full-coverage": "no"})
    return cluster.form(primaries=2).nodes


def calls(node, command):
    return int(node.info("commandstats").get(f"cmdstat_{command}", "calls=0,").split(",")[0].split("=")[1])


@pytest.mark.quick("LPUSH")
@pytest.mark.parametrize("push", [("LPUSH", "id"), ("ZADD", 1, "id"), ("XADD", "*", "job", "id")], ids=lambda push: push[0])
def test_a_job_is_announced_only_after_its_data(pair, push):
    data, queue, other = next(pair[0].keys()), *itertools.islice(pair[1].keys(), 2)
    with Proxy("--cluster", pair[0]) as proxy, proxy.connect() as producer:
        pair[0].run("CLIENT", "PAUSE", 600_000, "WRITE")
        producer.send(encode("HSET", data, "task", "mail") + encode(push[0], queue, *push[1:]) + encode("SET", other, 1))
        wait_for(lambda: pair[1].run("EXISTS", other))
        assert pair[1].run("EXISTS", queue) == 0
        pair[0].run("CLIENT", "UNPAUSE")
        assert not any(reply.startswith(b"-") for reply in producer.read_many(3))


def test_a_read_of_many_slots_is_one_command_for_each_node_even_while_a_slot_moves(pair):
    keys = [f"key:{number}" for number in range(200)]
    with Proxy("--cluster", pair[0]) as proxy, proxy.connect() as client:
        client.ask("MSET", *[word for key in keys[::2] for word in (key, key)])
        wanted = [None if number % 2 else key.encode() for number, key in enumerate(keys)]
        assert (client.ask("MGET", *keys), client.ask("EXISTS", *keys)) == (wanted, 100)
        assert [calls(node, command) for node in pair for command in ("mget", "exists")] == [1] * 4
        own = list(itertools.islice(pair[0].keys(), 2))
        assert pair[0].ask("MGET", *own).startswith("CROSSSLOT")

        moved = next(key for key in pair[0].keys() if key in keys[::2])
        pair[1].run("CLUSTER", "SETSLOT", slot(moved.encode()), "IMPORTING", pair[0].id)
        pair[0].run("CLUSTER", "SETSLOT", slot(moved.encode()), "MIGRATING", pair[1].id)
        pair[0].run("MIGRATE", *pair[1].address, moved, 0, 60_000)
        assert (client.ask("MGET", *keys), client.ask("EXISTS", *keys)) == (wanted, 100)


@pytest.mark.medium
def test_writes_to_one_key_keep_their_order_while_its_slot_moves(cluster, pair):
    key, (source, target) = next(pair[0].keys()), pair
    number = slot(key.encode())
    with Proxy("--cluster", source) as proxy, proxy.connect() as client:
        count = 0
        for _ in range(4):
            steps = [
                (target, ("CLUSTER", "SETSLOT", number, "IMPORTING", source.id)),
                (source, ("CLUSTER", "SETSLOT", number, "MIGRATING", target.id)),
                (source, ("MIGRATE", *target.address, key, 0, 60_000)),
                *((node, ("CLUSTER", "SETSLOT", number, "NODE", target.id)) for node in (target, source))]
            for node, command in steps:
                client.send(encode("INCR", key) * 1000)
                node.run(*command)
                assert [parse(reply) for reply in client.read_many(1000)] == list(range(count + 1, count + 1001))
                count += 1000
            cluster.settle()
            source, target = target, source


def test_the_sources_replica_redirects_reads_of_keys_that_have_moved(cluster):
    source, target, replica = cluster.start(3)
    cluster.form(primaries=2)
    keys = [f"{{b}}session:{number}" for number in range(20)]
    source.run("MSET", *[word for key in keys for word in (key, "alive")])
    target.run("CLUSTER", "SETSLOT", 3300, "IMPORTING", source.id)
    source.run("CLUSTER", "SETSLOT", 3300, "MIGRATING", target.id)
    source.run("MIGRATE", *target.address, "", 0, 60_000, "KEYS", *keys[:10])
    eventually(lambda: read_all(replica, keys) == [f"ASK 3300 {target}"] * 10 + [b"alive"] * 10, "the replica does not redirect")
    with replica.connect() as reader, Proxy("--cluster", source, "--read-from-replicas") as proxy:
        assert reader.ask("GET", keys[0]) == f"MOVED 3300 {source}"
        reader.ask("READONLY")
        assert reader.ask("MGET", *keys).startswith("TRYAGAIN")
        assert reader.ask("EVAL_RO", "return redis.call('GET', KEYS[1])", 1, keys[0]) == f"ASK 3300 {target}"
        assert [proxy.ask("GET", key) for key in keys] == [b"alive"] * 20
        source.run("CLUSTER", "SETSLOT", 3300, "STABLE")
        eventually(lambda: reader.ask("GET", keys[0]) is None, "the replica still redirects")


@pytest.mark.parametrize("queues", [["high"], ["high", "default"]], ids=["one queue", "two queues"])
def test_no_job_is_popped_for_a_worker_that_has_left(pair, queues):
    with Proxy("--cluster", pair[0]) as proxy, proxy.connect() as producer:
        for _ in range(10):
            with proxy.connect() as worker:
                worker.send(encode("BRPOP", *queues, 0))
                wait_for(lambda: any(node.info("clients")["blocked_clients"] == "1" for node in pair), every=0)
                worker.socket.shutdown(socket.SHUT_WR)
                assert worker.read_to_close() == b""
            wait_for(lambda: all(node.info("clients")["blocked_clients"] == "0" for node in pair), every=0)
            assert (producer.ask("LPUSH", "high", "job"), producer.ask("DEL", "high")) == (1, 1)


def test_clients_that_have_left_a_dead_shard_make_room_for_others(pair):
    lost = next(pair[1].keys())
    with Proxy("--cluster", pair[0], "--maxclients", 10, "--timeout", 3600) as proxy:
        pair[1].kill()

        def is_admitted():
            with proxy.connect() as client, contextlib.suppress(ConnectionError):
                return client.ask("PING") == b"PONG" and client.send(encode("GET", lost)) is None

        for _ in range(30):
            wait_for(is_admitted, "the proxy stays full")


@pytest.mark.medium
@pytest.mark.parametrize("is_memcached", [False, True], ids=["GET", "multi-get"])
def test_a_batch_far_above_the_clients_limit_arrives_whole(pair, is_memcached):
    keys, size = [f"chunk:{number}" for number in range(64)], 1 << 20
    with Proxy("--cluster", pair[0], "--client-buffer-mb", 8) as proxy:
        for number, key in enumerate(keys):
            assert proxy.ask("SET", key, bytes([65 + number]) * size) == b"OK"
        with Connection(proxy.memcached_address if is_memcached else proxy.address, receive_buffer=1 << 16) as reader:
            reader.send(f"get {' '.join(keys)}\r\n".encode() if is_memcached else b"".join(encode("GET", key) for key in keys))
            with reader.socket.makefile("rb") as file:
                for number in range(len(keys)):
                    assert file.readline().endswith(b"%d\r\n" % size)
                    assert file.read(size + 2) == bytes([65 + number]) * size + b"\r\n"
