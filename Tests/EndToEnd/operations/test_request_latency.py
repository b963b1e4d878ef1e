"""The latency that a node reports includes what its clients wait for."""

import contextlib
import socket
import time

import pytest

from support.freezing import frozen
from support.metrics import Port
from support.resp import encode
from support.slots import keys_on_each_core
from support.waiting import wait_for

HELD_SECONDS = 0.05
# Each core owns one of them.
KEYS = keys_on_each_core(2, 1)
SLOW = f"""local function now() local time = redis.call('TIME') return time[1] + time[2] / 1e6 end
    local last = now() + {HELD_SECONDS} while now() < last do end return 1"""


def percentiles(node):
    """In seconds, by name."""
    pairs = (pair.split("=") for pair in node.info("requests").get("request_latency_percentiles_usec", "p99=0").split(","))
    return {name: float(micros) / 1e6 for name, micros in pairs}


def samples(node):
    return int(node.info("requests")["request_latency_count"])


def reset(node):
    with node.connect() as operator:
        assert operator.ask("CONFIG", "RESETSTAT") == b"OK"


@contextlib.contextmanager
def running_a_script(node):
    with node.connect() as client:
        client.send(encode("EVAL", SLOW, 1, KEYS[0]))
        yield
        assert client.read() == b":1\r\n"


@contextlib.contextmanager
def holding_the_disk(node):
    with node.connect() as operator:
        assert operator.ask("DEBUG", "POINT", "HOLD", "aof-sync") == b"OK"
        yield
        assert operator.ask("DEBUG", "POINT", "RELEASE", "aof-sync") == b"OK"


def scene(start, cause):
    """A node, and a function whose `with` block delays its writes."""
    if cause == "disk":
        node = start({"appendonly": "yes", "appendfsync": "always"}, cores=2)
        return node, lambda: holding_the_disk(node)
    if cause == "replica":
        node = start({"sync-replicas": 1, "sync-replicas-timeout": 120_000}, cores=2)
        replica = start({"replicaof": node.address})
        with node.connect() as client:
            wait_for(lambda: client.ask("SET", KEYS[0], 1) == b"OK", "the replica does not sync", seconds=60)
        return node, lambda: frozen(replica)
    node = start(cores=2)
    return node, lambda: running_a_script(node) if cause == "script" else frozen(node)


def delayed_writes(clients, delay):
    """Every client sends one write during the delay. Returns how many seconds each has waited."""
    sent, waits = [], []
    with delay():
        for client in clients:
            sent.append(time.monotonic())
            client.send(encode("SET", KEYS[0], 1))
        time.sleep(HELD_SECONDS)
    for client, since in zip(clients, sent, strict=True):
        assert client.read() == b"+OK\r\n"
        waits.append(time.monotonic() - since)
    return waits


@contextlib.contextmanager
def connections(node, count):
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(node.connect()) for _ in range(count)]
        assert all(client.ask("PING") == b"PONG" for client in clients)
        yield clients


def check_against(node, waits):
    measured = sorted(waits)[len(waits) * 99 // 100]
    assert measured > 0.001 and measured / 2 <= percentiles(node)["p99"] <= measured * 2


def test_info_and_metrics_show_the_samples(start):
    def has_samples():
        for key in KEYS * 100:
            client.command("GET", key)
        return samples(node) >= 20

    port = Port()
    node = start({"metrics-port": port.number}, cores=2)
    with node.connect() as client:
        wait_for(has_samples, "no requests are sampled", seconds=60, every=0)
        assert b"request_latency" not in client.ask("INFO")
    assert "request_latency_count" in node.info("all").keys() & node.info("everything").keys()
    shown = percentiles(node)
    assert list(shown) == ["p50", "p99", "p99.9"] and 0 < shown["p50"] <= shown["p99"] <= shown["p99.9"]

    wait_for(lambda: port.metrics()["request_duration_seconds_count"] >= 20)
    metrics = port.metrics()
    assert metrics['request_duration_seconds_bucket{le="+Inf"}'] == metrics["request_duration_seconds_count"]
    assert metrics["request_duration_seconds_sum"] > 0
    # The limit of the alert.
    assert 'request_duration_seconds_bucket{le="0.001"}' in metrics
    reset(node)
    assert samples(node) < 20


@pytest.mark.parametrize("cause", ["script", "disk", "replica", "stopped process"])
def test_the_p99_shows_a_wait(start, cause):
    def shows_the_wait():
        delayed_writes(clients, delay)
        return percentiles(node)["p99"] > HELD_SECONDS / 2

    node, delay = scene(start, cause)
    with connections(node, 200) as clients:
        reset(node)
        wait_for(shows_the_wait, "the p99 stays below the wait", seconds=60, every=0)


@pytest.mark.long
@pytest.mark.parametrize("cause", ["script", "disk", "replica"])
@pytest.mark.timed
def test_the_p99_is_that_of_the_clients(start, cause):
    node, delay = scene(start, cause)
    with connections(node, 50) as clients:
        reset(node)
        check_against(node, [wait for _ in range(100) for wait in delayed_writes(clients, delay)])


def test_a_stall_shows_although_the_last_request_of_a_shared_connection_has_just_come(start):
    def shows_the_stall():
        assert client.ask("GET", KEYS[0]) is None
        with frozen(node):
            for _ in range(20):
                time.sleep(0.01)
                client.send(encode("GET", KEYS[0]))
        for _ in range(20):
            client.read()
        return percentiles(node)["p50"] > 0.05

    node = start(cores=1)
    with node.connect() as client:
        client.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        reset(node)
        wait_for(shows_the_stall, "the median stays below the stall", seconds=60, every=0)


@pytest.mark.long
@pytest.mark.timed
def test_the_p99_is_that_of_the_clients_under_overload(start):
    """Each request is short, but they arrive faster than the core runs them."""
    node, waits = start(cores=1), []
    request = encode("EVAL", SLOW.replace(str(HELD_SECONDS), "0.0005"), 1, KEYS[0])
    with connections(node, 100) as clients:
        reset(node)
        for _ in range(100):
            sent = []
            for client in clients:
                sent.append(time.monotonic())
                client.send(request)
            for client, since in zip(clients, sent, strict=True):
                assert client.read() == b":1\r\n"
                waits.append(time.monotonic() - since)
    check_against(node, waits)


@pytest.mark.long
@pytest.mark.parametrize("command", [("BLPOP", "empty", 0.5), ("WAIT", 1, 500), ("SET", "paused", 1)], ids=lambda command: command[0])
@pytest.mark.timed
def test_waits_that_were_asked_for_are_left_out(start, command):
    node = start(cores=2)
    with connections(node, 200) as clients, node.connect() as operator:
        reset(node)
        for _ in range(10):
            if command[0] == "SET":
                assert operator.ask("CLIENT", "PAUSE", 500, "WRITE") == b"OK"
            for client in clients:
                client.send(encode(*command))
            for client in clients:
                client.read()
    assert percentiles(node)["p99"] < 0.25
