"""Large strings are sent from their shard: what happens to the key meanwhile does not show in the reply."""

import random
import re

import pytest

from support import settings
from support.resp import encode, parse
from support.tls import TLSOnly
from support.waiting import wait_for

pytestmark = pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="INFO fields of ours")

# More than the socket buffers of a connection that does not read.
HUGE = random.Random(1).randbytes(12 << 20)
SETUPS = {
    "default": {},
    "epoll": {"io-backend": "epoll"},
    "aof": {"appendonly": "yes", "appendfsync": "always"},
    "zero-copy": {"zero-copy-send-min-size": "16kb"},
    "limits": {"client-output-buffer-limit": "normal 64mb 0 0", "maxmemory-clients": "256mb"},
}


def lent(node):
    return int(node.info("coronet")["shard_bytes_lent"])


def bulk(value):
    return b"$%d\r\n%b\r\n" % (len(value), value)


def slow_reader(node, key):
    reader = node.connect(receive_buffer=65536, timeout=60)
    reader.send(encode("GET", key))
    wait_for(lambda: lent(node) >= len(HUGE), "the value to be lent")
    return reader


def check_pipelines(node, protocol):
    """Reads and writes of values on both sides of the threshold, against a dictionary."""
    dice, model = random.Random(protocol), {}
    with node.connect(timeout=60) as client:
        client.command("HELLO", protocol)
        for _ in range(12):
            commands, expected = [], []
            for _ in range(dice.randrange(1, 20)):
                key, choice = f"key{dice.randrange(5)}", dice.randrange(13)
                if key not in model or choice == 0:
                    model[key] = dice.randbytes(dice.choice([10, 65535, 65536, 100_000, 300_000]))
                    commands.append(("SET", key, model[key]))
                    expected.append(b"+OK\r\n")
                elif choice == 1:
                    patch = dice.randbytes(4)
                    model[key] = patch + model[key][4:]
                    commands.append(("SETRANGE", key, 0, patch))
                    expected.append(b":%d\r\n" % len(model[key]))
                elif choice == 2:
                    commands += [("CLIENT", "REPLY", "SKIP"), ("GET", key)]
                elif choice == 3:
                    commands += [("MULTI",), ("GET", key), ("EXEC",)]
                    expected += [b"+OK\r\n", b"+QUEUED\r\n", b"*1\r\n" + bulk(model[key])]
                elif choice == 4:
                    commands.append(("EVAL", "return #redis.call('GET', KEYS[1])", 1, key))
                    expected.append(b":%d\r\n" % len(model[key]))
                elif choice == 5:
                    commands.append(("GETS", key))
                    expected.append(b"*2\r\n" + bulk(model[key]) + b":version\r\n")
                elif choice in (6, 7):
                    commands.append(("LEASE.GET", key, 1000, *(("WAIT", 1000) if choice == 7 else ())))
                    expected.append(b"*3\r\n" + bulk(b"hit") + bulk(model[key]) + (b"_\r\n" if protocol == 3 else b"$-1\r\n"))
                else:
                    commands.append(("GET", key))
                    expected.append(bulk(model[key]))
            client.send(b"".join(encode(*command) for command in commands))
            replies = [re.sub(rb"\n:\d+\r\n\Z", b"\n:version\r\n", reply) for reply in client.read_many(len(expected))]
            assert [index for index, reply in enumerate(replies) if reply != expected[index]] == []
        wait_for(lambda: lent(node) == 0, "the loans to end")


@pytest.mark.quick("default", "epoll")
@pytest.mark.parametrize("setup", SETUPS)
def test_pipelines_match_a_model(start, setup):
    node = start(SETUPS[setup], cores=2)
    for protocol in (2, 3):
        check_pipelines(node, protocol)


def test_pipelines_over_tls():
    with TLSOnly(cores=2) as node:
        check_pipelines(node, 2)


@pytest.mark.quick("SETRANGE-auto", "FLUSHALL-epoll")
@pytest.mark.parametrize("backend", ["auto", "epoll"])
@pytest.mark.parametrize("write", [("SETRANGE", "big", len(HUGE) - 2, "xy"), ("SET", "big", None), ("FLUSHALL",)], ids=lambda w: w[0])
def test_a_slow_reader_gets_the_value_as_it_was(start, backend, write):
    node, zeros = start({"io-backend": backend}, cores=2), bytes(len(HUGE))
    with node.connect(timeout=60) as writer:
        writer.command("SET", "big", HUGE)
        with slow_reader(node, "big") as reader:
            assert not writer.command(*(zeros if word is None else word for word in write)).startswith(b"-")
            writer.command("MEMORY", "PURGE")
            writer.command("SET", "{big}2", zeros)
            is_unchanged = reader.read() == bulk(HUGE)
            assert is_unchanged
    wait_for(lambda: lent(node) == 0, "the loan to end")


def test_a_deleted_value_counts_until_its_reader_leaves(start):
    node = start(cores=2)
    with node.connect(timeout=60) as writer:
        writer.command("SET", "big", HUGE)
        with slow_reader(node, "big"):
            writer.command("DEL", "big")
            wait_for(lambda: int(node.info("memory")["mem_clients_normal"]) >= len(HUGE), "the reply to be counted")
    wait_for(lambda: lent(node) == 0, "the loan to end")


def test_waiters_for_a_lease_share_one_value(start, cores):
    node = start(cores=cores)
    with node.connect(timeout=60) as loader:
        token = loader.ask("LEASE.GET", "big", 600_000)[2]
        waiters = [node.connect(receive_buffer=65536, timeout=60) for _ in range(6)]
        for waiter in waiters:
            waiter.send(encode("LEASE.GET", "big", 600_000, "WAIT", 600_000) + encode("PING"))
        wait_for(lambda: node.info("clients")["blocked_clients"] == "6")
        assert loader.ask("LEASE.SET", "big", token, HUGE, "PX", 600_000) == b"OK"
        wait_for(lambda: len(HUGE) <= lent(node) < 2 * len(HUGE), "the value to be lent")
        waiters.pop().close()
        for waiter in waiters:
            with waiter:
                is_whole = parse(waiter.read())[1] == HUGE
                assert is_whole and waiter.read() == b"+PONG\r\n"
    wait_for(lambda: lent(node) == 0, "the loans to end")
