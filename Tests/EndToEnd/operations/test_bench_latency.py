"""`coronet bench` in an open loop: the figure outside the host's pauses, and the search of `--p99-under`."""

import contextlib
import itertools
import json
import os
import resource
import signal
import subprocess
import time
from types import SimpleNamespace

import pytest

from support import faulty_disk, settings
from support.bench import FakeServer, Memcached, bench, command_line, good
from support.freezing import frozen
from support.replication import ask
from support.server import free_port
from support.waiting import wait_for

pytestmark = pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="Redis has a load generator of its own")
needs_probe = pytest.mark.skipif(
    subprocess.run(["chrt", "--fifo", "2", "true"], capture_output=True).returncode != 0, reason="the probe needs real-time priority"
)

SMALL = ("--keys", 200, "--connections", 4, "--warmup", 0)
TRIALS = (*SMALL, "--duration", 0.1)
STALL_SECONDS = 1
RATE = 2000
BUSY_SCRIPT = """local function now() local time = redis.call('time') return time[1] + time[2] / 1e6 end
local start = now() while now() - start < tonumber(ARGV[1]) do end return 1"""


def commands(server):
    return int(server.info("stats")["total_commands_processed"])


@contextlib.contextmanager
def loading(server, *arguments):
    """Yields the generator's process once its load has begun."""
    before = commands(server)
    line = command_line(server.port, *arguments, "--json", "-")
    with subprocess.Popen(line, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        try:
            wait_for(lambda: commands(server) > before + 300, seconds=30)
            yield process
        finally:
            process.kill()


def interrupt(process):
    process.send_signal(signal.SIGINT)
    return json.loads(process.communicate(timeout=30)[0])


def report_around(server, disturb, requests_after=3000 * STALL_SECONDS):
    with loading(server, *SMALL, "--rate", RATE, "--duration", 3600, "--mix", "set=1") as process:
        disturb(process)
        before = commands(server)
        wait_for(lambda: commands(server) > before + requests_after, seconds=30)
        return interrupt(process)


def assert_the_stall_counts(report):
    """The host may pause meanwhile. That can hide no more of the stall than the time that is left out."""
    outside = report["outsidePauses"]
    longest = report["latencyMicros"]["max"] / 1e6
    assert longest > 0.9 * STALL_SECONDS
    if settings.TIMED:
        assert outside["longestPauseMicros"] / 1e6 < STALL_SECONDS / 2
    assert outside["latencyMicros"]["max"] / 1e6 > longest - outside["leftOutShare"] * report["elapsedSeconds"] - 0.1


@pytest.mark.quick("sleep-real-time coronet")
@pytest.mark.each_value_once("*-real-time coronet")
@needs_probe
@pytest.mark.parametrize("server_kind", ["coronet", "real-time coronet", "redis"])
@pytest.mark.parametrize("stall", [("DEBUG", "SLEEP", STALL_SECONDS), ("EVAL", BUSY_SCRIPT, 0, STALL_SECONDS)], ids=["sleep", "script"])
def test_a_stall_of_the_server_is_not_left_out(start, server_kind, stall):
    directives = {"core-realtime": "yes"} if server_kind == "real-time coronet" else {}
    server = start(directives, cores=1, **({"binary": settings.REDIS} if server_kind == "redis" else {}))
    assert_the_stall_counts(report_around(server, lambda _: ask(server, *stall)))


@pytest.mark.medium
@needs_probe
@pytest.mark.skipif(not faulty_disk.is_possible(), reason="needs FUSE")
def test_a_blocked_write_is_not_left_out(start, folder):
    with faulty_disk.FaultyDisk(folder) as disk:
        server = start({"dir": disk.path, "appendonly": "yes", "appendfsync": "always"}, cores=1)

        def block(_):
            disk.slow_syncs(STALL_SECONDS)
            ask(server, "SET", "waits", 1)
            disk.heal()

        # Each request costs a sync through FUSE, and only those that waited for the blocked one need their replies.
        report = report_around(server, block, requests_after=300)
        server.stop()
    assert_the_stall_counts(report)


@needs_probe
def test_a_pause_of_the_generators_host_is_left_out(start):
    """A stopped process sees what a stopped machine does: its timers come late."""
    server = start(cores=1)
    seconds = STALL_SECONDS / 2

    def pause(process):
        with frozen(SimpleNamespace(process=process)):
            ask(server, "DEBUG", "SLEEP", seconds)

    def waited(part):
        return part["operations"] * part["latencyMicros"]["mean"] / 1e6

    report = report_around(server, pause)
    outside, least = report["outsidePauses"], 0.8 * seconds
    assert report["latencyMicros"]["max"] / 1e6 > least and outside["longestPauseMicros"] / 1e6 > least
    assert outside["leftOutShare"] == pytest.approx(1 - outside["operations"] / report["operations"], abs=1e-5)
    # The requests that were due in the pause are left out, and have waited for half of it on average. A stall only adds to both.
    # The maximum shows nothing: a request that is over 1 ms old when the pause begins counts, with the pause.
    assert report["operations"] - outside["operations"] > RATE * least
    assert waited(report) - waited(outside) > RATE * least * least / 2
    if settings.TIMED:
        assert waited(outside) < waited(report) / 2


@pytest.mark.parametrize("search", [(), ("--p99-under", "10s")], ids=["one run", "search"])
def test_without_the_privilege_it_says_so(node1, search):
    powerless = ["setpriv", "--bounding-set", "-sys_nice", "--inh-caps", "-sys_nice"] if os.geteuid() == 0 else []
    line = powerless + command_line(node1.port, *TRIALS, "--rate", 1000, *search, "--json", "-")
    done = subprocess.run(
        line, capture_output=True, text=True, timeout=60, preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_RTPRIO, (0, 0))
    )
    report = json.loads(done.stdout)
    assert done.returncode == 0 and report["outsidePauses"] is None
    assert "real-time priority" in report["probeError"] and "real-time priority" in done.stderr
    assert 0 < report["all"]["operationsPerSecond"] <= 1000 if search else report["latencyMicros"]["p99"] > 0
    # A trial that ends 0.2 s late counts as overloaded.
    if search and settings.TIMED:
        assert report["all"]["operationsPerSecond"] == 1000


def test_the_probe_can_be_turned_off(node1):
    report = good(bench(node1.port, *TRIALS, "--rate", 1000, "--probe-cpus", "none"))
    assert report["outsidePauses"] is None and "--probe-cpus" in report["probeError"]


@pytest.fixture(params=["coronet", "redis", "memcached", "cluster"])
def target(request, start):
    """A port, and the options that it needs."""
    if request.param == "memcached":
        with Memcached() as server:
            yield server.port, "--protocol", "memcached"
    elif request.param == "cluster":
        base = free_port(run=3)
        start({"port": base, "core-ports": "yes", "core-port-base": base + 1}, port=base, cores=2)
        yield base, "--cluster"
    else:
        yield (start(cores=1, **({"binary": settings.REDIS} if request.param == "redis" else {})).port,)


@pytest.mark.quick("coronet")
def test_a_wide_bound_holds_up_to_the_peak(target):
    result = bench(*target, *TRIALS, "--populate", "--p99-under", "30s", seconds=300)
    assert result.code == 0, result.errors
    rates = [step["offeredPerSecond"] for step in result.json["steps"]]
    assert rates == sorted(rates) and result.json["all"]["operationsPerSecond"] in rates
    assert result.json["all"]["operationsPerSecond"] <= result.json["peakPerSecond"]
    if settings.TIMED:
        assert result.json["all"]["operationsPerSecond"] > result.json["peakPerSecond"] / 4
    assert result.errors.count("ops/s: p99") == sum(step["trials"] for step in result.json["steps"])
    assert "Highest rate with a p99 under" in result.errors


@pytest.mark.medium
def test_no_rate_keeps_an_impossible_bound(node1):
    result = bench(node1.port, *TRIALS, "--p99-under", "1us", "--rate", 4000)
    assert result.code == 2 and result.json["all"]["operationsPerSecond"] is None
    rates = [step["offeredPerSecond"] for step in result.json["steps"]]
    if result.json["peakPerSecond"] is None:
        assert rates == [125, 250, 500, 1000, 2000, 4000]
    else:
        # The server fell behind in a trial, so the search has measured the peak and begun again below it.
        assert rates[-1] <= 4000 and rates == pytest.approx([rates[-1] / 2**times for times in range(5, -1, -1)], rel=0.02)


@pytest.mark.medium
def test_a_rate_that_the_server_cannot_deliver_fails_under_any_bound():
    def slowly(words, right):
        # Not a wait: under the server's lock, it caps the rate at 1,000 a second.
        time.sleep(0.001)
        return right

    with FakeServer(slowly) as fake:
        result = bench(fake.port, *SMALL, "--duration", 0.5, "--p99-under", "60s", "--rate", 3000, seconds=300)
    assert result.code == 0 and result.json["all"]["operationsPerSecond"] <= result.json["peakPerSecond"] <= 1000


@pytest.mark.medium
def test_fast_errors_do_not_count_as_replies():
    with FakeServer(lambda words, right: b"-OOM full\r\n" if words[0] == b"SET" else right) as fake:
        result = bench(fake.port, *TRIALS, "--mix", "get=3,set=1", "--p99-under", "30s", "--rate", 3200, "--duration", 1)
    assert result.code == 2 and result.json["all"] == {"operationsPerSecond": None, "limit": "errors"}
    assert "OOM full" in result.errors


def test_a_search_that_is_interrupted_says_so(start):
    with loading(start(cores=1), *SMALL, "--duration", 3600, "--p99-under", "1us", "--rate", 4000) as process:
        process.send_signal(signal.SIGINT)
        output, errors = process.communicate(timeout=60)
    assert process.returncode == 1 and json.loads(output)["incomplete"] and "incomplete" in errors


def test_a_search_whose_server_dies_says_so():
    requests = itertools.count()

    def die_in_time(words, right):
        if next(requests) == 300:
            fake.stop()
        return right

    with FakeServer(die_in_time) as fake:
        result = bench(fake.port, *SMALL, "--duration", 0.5, "--p99-under", "1us", "--rate", 4000)
    assert result.code == 1 and result.json["incomplete"] and "incomplete" in result.errors


@pytest.mark.parametrize("arguments, reason", [
    (["--p99-under", "1"], "unit"),
    (["--p99-under", "1ms", "--requests", "5"], "--requests"),
    (["--p99-under", "1ms", "--verify"], "--verify"),
    (["--p99-under", "1ms", "--rate", "0"], "--rate"),
    (["--p99-under", "1ms", "--json", "/no/such/folder/result"], "cannot write"),
    (["--probe-cpus", "0"], "--rate"),
    (["--probe-cpus", "some", "--rate", "5"], "--probe-cpus"),
    (["--probe-cpus", "1000", "--rate", "5"], "--probe-cpus"),
])  # fmt: skip
def test_options_that_make_no_sense(arguments, reason):
    done = subprocess.run(command_line(free_port(), *arguments), capture_output=True, text=True, timeout=60)
    assert done.returncode not in (0, 2) and reason in done.stderr
