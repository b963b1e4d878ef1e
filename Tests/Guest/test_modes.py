"""The effects that tuning/README.md claims, in each mode, on a host with a NIC queue for each core."""

import os
import random
import re
import resource
import socket
import struct
from contextlib import ExitStack

import pytest
from machine import ADDRESS, PATIENCE
from tuned import CPUS, MODES, NARROWED, interrupt_counts, risen, tcp_count, tuned

#: More than the accept queues of all cores hold by default, at 511 each.
BURST = 2200


@pytest.fixture(scope="module", params=MODES)
def mode(request):
    return request.param


@pytest.fixture(scope="module")
def node(guest, mode):
    with tuned(guest, mode, NARROWED, "maxmemory 96mb\nmaxmemory-policy allkeys-lru") as node:
        yield node


def test_nothing_is_left_to_change(guest, mode, node):
    assert "to change" not in guest.run(f"tune check --keep-links --mode {mode} {NARROWED}")


def test_cores_that_take_interrupts_are_pinned_at_normal_priority(node):
    assert node.cores() == [(str(cpu), os.SCHED_OTHER) for cpu in CPUS]


def test_each_core_gets_interrupts_and_connections(guest, node):
    assert "connection steering" in node.features()[0]
    irqs = re.findall(r"^ *(\d+):.*virtio\d+-(?:in|out)put", guest.run("cat /proc/interrupts"), re.MULTILINE)
    before, clients = interrupt_counts(guest), node.numbers("cores", r",clients=(\d+)")
    with ExitStack() as stack:
        for _ in range(100):
            stack.enter_context(node.connect())
        assert risen(clients, node.numbers("cores", r",clients=(\d+)")) == set(range(len(CPUS)))
    after = interrupt_counts(guest)
    assert set().union(*(risen(before[irq], after[irq]) for irq in irqs)) == set(CPUS)


def test_only_the_latency_modes_poll_and_they_do_not_wait_for_batches(guest, mode, node):
    polls = mode != "throughput" and guest.version >= (6, 9)
    assert ("busy polling" in node.features()[0]) == polls
    polled = tcp_count(guest, "BusyPollRxPackets")
    node.serve_verified_load("64:80,9000:15,100000:5", 1000)
    if polls:
        guest.wait_until(
            lambda: all(node.client.ping() for _ in range(200)) and tcp_count(guest, "BusyPollRxPackets") > polled, "nothing was polled")
        assert node.numbers("coronet", r"ring_coalesced_waits:(\d+)") == [0]
    else:
        assert tcp_count(guest, "BusyPollRxPackets") == polled


def test_interrupts_are_deferred_only_for_rings_that_prefer_polling(guest, mode, node):
    defers = mode == "polling" and guest.version >= (6, 9)
    assert (int(guest.run("cat /sys/class/net/eth0/napi_defer_hard_irqs")) > 0) == defers
    if mode != "throughput" and guest.version >= (6, 9):
        rings = f"cat /proc/{node.pid}/fdinfo/* 2>/dev/null || true"
        guest.wait_until(lambda: re.search(rf"napi_prefer_busy_poll:\s+{str(defers).lower()}", guest.run(rings)), "no ring has the setting")


def test_large_values_lie_in_huge_pages_and_reading_them_evicts_nothing(guest, node):
    assert node.client.flushall()
    value = random.Random(1).randbytes(1 << 20)
    keys = [f"chunk:{number}" for number in range(48)]
    assert all(node.client.set(key, value) for key in keys)
    assert int(re.search(r"AnonHugePages: +(\d+)", guest.run(f"cat /proc/{node.pid}/smaps_rollup"))[1]) > 0
    with ExitStack() as stack:
        readers = [stack.enter_context(node.connect()).connection for _ in range(4)]
        for number, reader in enumerate(readers):
            reader.send_command("MGET", *keys[number::4])
        assert all(reader.read_response() == [value] * 12 for reader in readers)
    assert node.client.exists(*keys) == len(keys)
    assert node.numbers("coronet", r"ring_zero_copy_sends:(\d+)") == [0]


def test_a_burst_of_connections_waits_for_a_paused_node(guest, node):
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    overflows = tcp_count(guest, "ListenOverflows")
    with ExitStack() as stack:
        guest.run(f"kill -STOP {node.pid}")
        stack.callback(guest.run, f"kill -CONT {node.pid}")
        for _ in range(BURST):
            client = stack.enter_context(socket.create_connection((ADDRESS, node.port), timeout=PATIENCE / 20))
            # A reset leaves nothing in TIME_WAIT.
            client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        client.sendall(b"PING\r\n")
        assert tcp_count(guest, "ListenOverflows") == overflows
        guest.run(f"kill -CONT {node.pid}")
        client.settimeout(PATIENCE)
        assert client.recv(7) == b"+PONG\r\n"
