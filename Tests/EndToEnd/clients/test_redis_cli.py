"""redis-cli and redis-benchmark, the programs people reach for first."""

import re
import subprocess

import pytest

from support import settings
from support.resp import encode
from support.server import free_port

SECONDS = 30


def cli(server, *arguments, stdin: bytes = b"", seconds: float = SECONDS) -> str:
    """Runs redis-cli to its end; it must end well."""
    result = subprocess.run(
        [settings.REDIS_CLI, "-p", str(server.port), *arguments], input=stdin, stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT, timeout=seconds)
    assert result.returncode == 0, result.stdout.decode(errors="replace")
    return result.stdout.decode(errors="replace")


def first_line(server, pattern: str, *arguments) -> str:
    """Runs a redis-cli mode that may never end until it prints a line that matches."""
    command = ["timeout", str(SECONDS), "stdbuf", "-oL", settings.REDIS_CLI, "-p", str(server.port), *arguments]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        line = next((line for line in process.stdout if re.match(pattern, line)), "")
        process.terminate()
    return line


@pytest.fixture
def filled(node):
    """A thousand keys of different sizes."""
    with node.connect() as connection:
        connection.command("FLUSHALL")
        connection.pipeline([("SET", f"key:{number}", "x" * number) for number in range(1000)])
    return node


def test_one_shot(node):
    assert cli(node, "PING") == "PONG\n"
    assert cli(node, "SET", "k", "a value") == "OK\n"
    assert cli(node, "GET", "k") == "a value\n"
    assert cli(node, "-3", "GET", "nosuch") == "\n"
    assert cli(node, "-n", "5", "DBSIZE") in ("0\n", "(integer) 0\n")
    assert "redis_version" in cli(node, "-3", "INFO", "server")
    assert cli(node, "-r", "3", "INCR", "counter").split()[-1].isdigit()


def test_commands_from_standard_input(node):
    assert cli(node, stdin=b"FLUSHALL\nSET k v\nGET k\nNOSUCH\nSELECT 2\nGET k\n").startswith("OK\nOK\nv\nERR unknown command")


def test_same_text_as_redis(node, redis):
    for words in (["COMMAND", "COUNT", "x"], ["CLIENT", "GETNAME"], ["LCS", "a", "b", "IDX"], ["-3", "CONFIG", "GET", "save"]):
        options = [word for word in words if word.startswith("-")]
        rest = [word for word in words if not word.startswith("-")]
        assert cli(node, *options, *rest) == cli(redis, *options, *rest)


def test_scan(filled):
    assert len(cli(filled, "--scan").split()) == 1000
    assert set(cli(filled, "--scan", "--pattern", "key:99?").split()) == {f"key:99{digit}" for digit in range(10)}


def test_bigkeys_and_memkeys(filled):
    text = cli(filled, "--bigkeys")
    assert "Sampled 1000 keys" in text
    assert re.search(r'Biggest string found .*"key:999"\D* has 999 bytes', text)
    assert "Sampled 1000 keys" in cli(filled, "--memkeys")


def test_stat(filled):
    assert first_line(filled, r"1000\s+\d", "--stat", "-i", "0.2")


def test_latency(node):
    samples = cli(node, "--latency", "-i", "1", "--raw").split()
    assert len(samples) >= 4
    if settings.TIMED:
        assert float(samples[0]) < 50


def test_pipe(node):
    requests = b"".join(encode("SET", f"piped:{number}", number) for number in range(20_000))
    text = cli(node, "--pipe", stdin=requests)
    assert "errors: 0, replies: 20000" in text


def test_pipe_counts_errors(node):
    text = subprocess.run(
        [settings.REDIS_CLI, "-p", str(node.port), "--pipe"], input=encode("SET", "k", "abc") + encode("INCR", "k"),
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=SECONDS).stdout.decode()
    assert "errors: 1, replies: 2" in text


def benchmark(server, *arguments) -> str:
    """Runs redis-benchmark, which leaves at the first error reply."""
    result = subprocess.run(
        [settings.REDIS_BENCHMARK, "-p", str(server.port), *arguments], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT, timeout=SECONDS)
    output = result.stdout.decode(errors="replace")
    assert result.returncode == 0, output
    assert "Error from server" not in output, output
    return output


@pytest.mark.parametrize("pipeline", [1, 16])
@pytest.mark.parametrize("resp3", [False, True], ids=["resp2", "resp3"])
def test_benchmark(node, pipeline, resp3):
    count = settings.scaled(settings.by_tier(2000, 10_000), 500_000)
    options = ["-3"] if resp3 else []
    output = benchmark(
        node, "-t", "ping,set,get,incr,mset", "-n", str(count), "-P", str(pipeline), "-r", "10000", "--csv", *options)
    rows = [line for line in output.splitlines() if line.startswith('"') and '"test"' not in line]
    assert len(rows) == 6, output


def test_benchmark_with_large_values(node):
    benchmark(node, "-t", "set,get", "-n", "2000", "-d", "100000", "-q")


@pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="core ports are ours")
def test_benchmark_as_a_cluster_client(start):
    base = free_port(run=3)
    server = start([("core-ports", "yes"), ("core-port-base", base + 1)], cores=2, port=base)
    before = server.info("everything")["hops"]
    # It keeps to the port it was given for the node that answers as `myself`, so it is given a core's own.
    output = benchmark(server, "-p", str(base + 1), "--cluster", "-t", "set,get", "-n", "20000", "-P", "8", "-r", "10000", "-q")
    assert "GET:" in output
    assert server.info("everything")["hops"] == before
    assert "cluster_state:ok" in cli(server, "CLUSTER", "INFO")
    assert "[OK] All 16384 slots covered" in cli(server, "--cluster", "check", f"127.0.0.1:{base + 1}")


@pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="redis-server takes them as they come")
@pytest.mark.long
@pytest.mark.timed
def test_busy_cores_take_requests_up_together(start):
    node = start(cores=1)
    if "minimum waits" not in node.info("coronet")["kernel_interface"].split("; without")[0]:
        pytest.skip("the kernel cannot wait so")

    def waits() -> int:
        return int(node.info("coronet")["ring_coalesced_waits"])

    for _ in range(20):  # a machine that gives it little time makes it look idle
        benchmark(node, "-t", "get", "-n", "50000", "-c", "50", "-q")
        if waits():
            break
    assert waits() > 0
    benchmark(node, "-t", "get", "-n", "1000", "-c", "1", "-q")
    before = waits()
    benchmark(node, "-t", "get", "-n", "5000", "-c", "1", "-q")
    assert waits() == before, "a single client waited for company"
    with node.connect() as client:
        assert client.ask("CONFIG", "SET", "coalesce-usecs", "0") == b"OK"
    benchmark(node, "-t", "get", "-n", "50000", "-c", "50", "-q")
    assert waits() - before < 1000, "switched off"
