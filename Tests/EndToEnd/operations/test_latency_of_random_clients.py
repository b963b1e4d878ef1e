"""Random clients measure their own latency. `INFO requests` never shows more slow requests than they saw, and it shows stalls.

A client's time runs from before its send until after its read. It contains the node's time, however busy the machine is.
"""

import collections
import queue
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import settings
from support.freezing import frozen
from support.resp import encode
from support.slots import keys_on_each_core

KEYS = keys_on_each_core(2, 1)
BUSY = """local function now() local time = redis.call('TIME') return time[1] + time[2] / 1e6 end
    local last = now() + ARGV[1] while now() < last do end return 1"""
# Just above the bounds of the histogram's buckets, in seconds.
LIMITS = [0.034, 0.068, 0.136, 0.271]
# The kernel notes a request's arrival only to a tick of its clock.
TICK_SECONDS = 0.01


class Client:
    """One connection. Each public method is a kind of client, which runs until the round has ended."""

    def __init__(self, connection, seed, has_ended):
        self.connection, self.random, self.has_ended = connection, random.Random(seed), has_ended
        self.latencies = []

    def _goes_on_after(self, least_seconds, most_seconds):
        return not self.has_ended.wait(self.random.uniform(least_seconds, most_seconds))

    def _reads(self, count=1):
        return [encode("GET", self.random.choice(KEYS))] * count

    def _send(self, requests):
        sent_at = time.monotonic()
        self.connection.send(b"".join(requests))
        return sent_at

    def _receive(self, sent_at):
        assert not self.connection.read().startswith(b"-")
        self.latencies.append(time.monotonic() - sent_at)

    def _exchange(self, requests):
        sent_at = self._send(requests)
        for _ in requests:
            self._receive(sent_at)

    def _run_slow_command(self):
        """A core goes on with its event loop during a script, but not during any other command."""
        command = ("EVAL", BUSY, 1, self.random.choice(KEYS)) if self.random.random() < 0.25 else ("DEBUG", "SLEEP")
        self._exchange([encode(*command, self.random.uniform(0.1, 0.2))])

    def simple(self):
        while self._goes_on_after(0, 0.04):
            self._exchange(self._reads())

    def shared(self):
        """Sends a steady flow without waiting for replies, as Lettuce, ioredis and the proxy do."""
        def receive():
            for sent_at in iter(outstanding.get, None):
                self._receive(sent_at)

        outstanding, gap = queue.SimpleQueue(), self.random.uniform(0.002, 0.01)
        with ThreadPoolExecutor(1) as pool:
            pool.submit(receive)
            try:
                while self._goes_on_after(0, gap):
                    outstanding.put(self._send(self._reads()))
            finally:
                outstanding.put(None)

    def pipelining(self):
        while self._goes_on_after(0, 0.05):
            self._exchange(self._reads(self.random.randint(2, 100)))

    def idle(self):
        """Its pipelines arrive at any point of a stall, and not only at the beginning."""
        while self._goes_on_after(0.1, 0.6):
            self._exchange(self._reads(self.random.randint(1, 200)))

    def slow_reader(self):
        """Asks for more than the sockets' buffers hold."""
        outstanding = collections.deque()
        while self._goes_on_after(0.005, 0.02):
            while len(outstanding) < 60:
                outstanding.append(self._send([encode("GET", "large")]))
            self._receive(outstanding.popleft())
        for sent_at in outstanding:
            self._receive(sent_at)

    def slow_commands(self):
        while self._goes_on_after(0.05, 0.3):
            self._run_slow_command()

    def pipeline_after_slow_command(self):
        while self._goes_on_after(0.01, 0.05):
            self._run_slow_command()
            self._exchange(self._reads(self.random.randint(100, 500)))

    def burst_after_slow_command(self):
        """Writes each request by itself, as asynchronous clients do."""
        while self._goes_on_after(0.01, 0.05):
            self._run_slow_command()
            for sent_at in [self._send(self._reads()) for _ in range(200)]:
                self._receive(sent_at)


KINDS = [name for name in vars(Client) if not name.startswith("_")]


class Round:
    """Runs one client of each entry of `kinds`. With `stalls`, the node's process is stopped for about half of the time."""

    def __init__(self, node, generator, kinds, stalls, seconds):
        has_ended = threading.Event()
        self.clients = [Client(node.connect(receive_buffer=1 << 16), generator.random(), has_ended) for _ in kinds]
        with node.connect() as operator, ThreadPoolExecutor(len(kinds)) as pool:
            assert operator.ask("SET", "large", bytes(100_000)) == operator.ask("CONFIG", "RESETSTAT") == b"OK"
            for client, kind in zip(self.clients, kinds, strict=True):
                pool.submit(getattr(client, kind))
            try:
                self._pass_time(node, generator, stalls, seconds)
            finally:
                has_ended.set()
        histogram = node.info("requests").get("request_latency_histogram_usec", "0=1")
        self.buckets = [tuple(map(int, pair.split("="))) for pair in histogram.split(",")]
        self.latencies = [latency for client in self.clients for latency in client.latencies]
        for client in self.clients:
            client.connection.close()
        print(f"{len(self.latencies)} requests, {self.buckets[-1][1]} by the node's estimate;",
              *(f"above {limit} s: {self.seen(limit):.1%} seen, {self.reported(limit):.1%} reported;" for limit in LIMITS))

    @staticmethod
    def _pass_time(node, generator, stalls, seconds):
        for _ in range(2 * seconds):
            stall = generator.uniform(0.15, 0.35) if stalls else 0
            time.sleep(0.5 - stall)
            if stall:
                with frozen(node):
                    time.sleep(stall)

    def seen(self, limit):
        """The share of the requests for which the clients waited longer than the limit."""
        return sum(latency > limit for latency in self.latencies) / max(1, len(self.latencies))

    def reported(self, limit):
        """The share of the requests that took longer than the limit according to the node."""
        return 1 - max((count for micros, count in self.buckets if micros <= limit * 1e6), default=0) / self.buckets[-1][1]

    def exaggerates(self):
        return any(self.reported(limit) > 1.25 * self.seen(limit - TICK_SECONDS) + 0.03 for limit in LIMITS)


def check_that_nothing_is_invented(node, generator, kinds, stalls, seconds):
    """One sample can stand for many requests, so a single round may be far off. A fault shows in most rounds, and sampling error in few."""
    lead = 0
    while lead < 2:
        lead += -1 if Round(node, generator, kinds, stalls, seconds).exaggerates() else 1
        assert lead > -12, f"in most rounds the node reports more slow requests than these clients saw: {kinds}"


def seeded(seed):
    print("seed", seed := settings.SEED or seed)
    return random.Random(seed)


@pytest.mark.parametrize(("kinds", "stalls", "core_count"), [
    pytest.param(["pipeline_after_slow_command"], False, 1, id="after a slow command"),
    pytest.param(["burst_after_slow_command"], False, 1, id="separate writes after a slow command"),
    pytest.param(["slow_commands", *["idle"] * 8], False, 1, id="behind slow commands"),
    pytest.param(["simple", *["idle"] * 8], True, 1, id="idle until a stall"),
    pytest.param(KINDS, True, 2, id="all kinds"),
])
def test_no_slow_requests_are_invented(start, kinds, stalls, core_count):
    check_that_nothing_is_invented(start(cores=core_count), seeded(1), kinds, stalls, seconds=1)


@pytest.mark.long
@pytest.mark.parametrize("seed", range(1, 17))
def test_no_slow_requests_are_invented_for_any_mix_of_clients(start, seed):
    generator = seeded(seed)
    kinds = [kind for kind in generator.sample(KINDS, generator.randint(1, 3)) for _ in range(generator.randint(1, 4))]
    node = start({"io-backend": generator.choice(["auto", "epoll"])}, cores=generator.randint(1, 2))
    check_that_nothing_is_invented(node, generator, kinds, stalls=generator.random() < 0.5, seconds=3)


@pytest.mark.long
@pytest.mark.timed
@pytest.mark.parametrize("kinds", [["shared"], ["shared"] * 3, ["simple"] * 10, ["shared", "simple", "simple"]],
                         ids=["one shared", "three shared", "simple", "both"])
def test_stalls_are_reported(start, cores, kinds):
    result = Round(start(cores=cores), seeded(1), kinds, stalls=True, seconds=10)
    assert result.reported(LIMITS[1]) >= result.seen(LIMITS[1]) / 2 > 0
    assert not result.exaggerates()


@pytest.mark.long
@pytest.mark.timed
def test_the_wait_for_a_slow_reader_is_left_out(start, cores):
    result = Round(start(cores=cores), seeded(1), ["slow_reader", "slow_reader", "simple", "simple"], stalls=False, seconds=8)
    assert result.seen(LIMITS[2]) > 0.25
    assert result.reported(LIMITS[2]) <= 0.01
