"""The shell examples of each page, typed in order into one terminal, succeed and give the output that the page shows.

Each page gets a directory, and namespaces for its network and its processes. So its ports and addresses stay as they are written,
and reach nothing outside. Where a page relies on its reader being slow, the test waits for a condition.

- A server that is started with `&` stays. Any other is stopped once it is ready, as by a reader who wants the terminal back.
- A command of a `console` block must print the lines below it. A command of an `sh` block must only succeed."""

import contextlib
import re
import shlex
import subprocess
import textwrap
from pathlib import Path

import pytest

from support import programs, settings
from support.cluster import DIRECTIVES, eventually
from support.terminal import Terminal

NAMESPACES = ["unshare", "--map-root-user", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
# What each kind of server prints when it is ready.
SERVERS = {
    r"coronet (node|memcached)(?!.*--check-config)": r"\* Ready to accept connections",
    r"coronet proxy": "routing to (?s:.*)ready to accept connections|ready to accept connections(?s:.*)routing to",
    r"coronet cluster local": "Cluster ready",
    r"coronet cluster publish": "published",
    r"redis-cli SUBSCRIBE": "subscribe",
    r"redis-server": "Ready to accept connections",
    r"redis-sentinel": r"\+monitor",
    r"prometheus": "Server is ready to receive web requests",
    r"etcd ": "serving insecure client requests|serving client traffic insecurely",
}
# The test has no keyboard.
WITHOUT_KEYS = {"coronet top": "coronet top --once", "--rate 50 ": "--rate 50 --yes ", "6379 --follow": "6379 --yes",
                "10.0.0.2:11211": "10.0.0.2:11211 --yes"}
# These read what an earlier command has written elsewhere, so they are repeated until that has arrived.
READS = r"redis-cli .*\bH?GET "
# The output shown for these has IDs, sizes or the effects of a load or a failure.
ILLUSTRATIONS = r"coronet cluster (create|status|config get) |redis-cli INFO health"


def hosts(*addresses, directives="--protected-mode no"):
    """An empty cluster node on port 6379 of each address."""
    return [command for index, address in enumerate(addresses) for command in (
        f"ip address add {address}/32 dev lo; mkdir {address}; touch {address}.conf",
        f"coronet node {address}.conf --dir {address} --bind {address} --bind-source-addr {address} --cluster-enabled yes"
        f" --availability-zone {'abc'[index % 3]} {directives} &")]


def cluster(*addresses):
    return [*hosts(*addresses), "coronet cluster create --replicas 0 " + " ".join(f"{address}:6379" for address in addresses)]


def until(condition):
    return f"until {condition}; do sleep 0.1; done"


def redis(options):
    return f"redis-server --save '' --protected-mode no --repl-diskless-sync-delay 0 {options} &"


NODE = ["coronet node &"]
LOCAL = ["coronet cluster local &"]
# What a page takes for granted: the commands that provide it, by the beginning of the first example that needs it.
GIVEN = {
    "README.md": {"redis-cli": LOCAL},
    "docs/acl.md": {"": NODE},
    "docs/backup.md": {"": [*cluster("192.0.2.1", "192.0.2.2"), *cluster("192.0.2.21"), "redis-cli -c -h 192.0.2.1 SET key value"]},
    "docs/cluster-tools.md": {
        "": LOCAL,
        "export": [*hosts(*(f"192.0.2.{number}" for number in range(1, 7)), directives="--requirepass secret --masterauth secret"),
                   "password=another-secret"]},
    "docs/cluster.md": {},
    "docs/commands.md": {"": NODE},
    "docs/compression.md": {"": NODE},
    "docs/configuration.md": {"": ["touch redis.conf"], "redis-cli": NODE},
    "docs/data-types.md": {"": NODE},
    "docs/frameworks.md": {"": [*NODE, "redis-cli SET :1:views.decorators.cache.cache_page.home page"]},
    "docs/health.md": {"": NODE},
    "docs/hot-keys.md": {"": NODE, "coronet proxy": LOCAL},
    "docs/key-groups.md": {"": [*NODE, "redis-cli SET session:1 value"], "coronet cluster": LOCAL},
    "docs/limits.md": {"": NODE},
    "docs/memcached.md": {},
    "docs/memory.md": {"": NODE},
    "docs/migrating.md": {
        "": ["ip address add 10.0.0.1/32 dev lo", redis("--bind 10.0.0.1 127.0.0.1"), "redis-cli SET key value"],
        "coronet bench": ["""echo '1700000000.000000 [0 127.0.0.1:50000] "GET" "key"' >traffic.log"""],
        "coronet cluster import": [
            "redis-cli -p 6380 SHUTDOWN", *cluster("10.0.1.1"), "ip address add 10.0.0.2/32 dev lo",
            *(f"coronet memcached -l 10.0.0.{number} &" for number in (1, 2))],
        "redis-cli -p 6379 FAILOVER": [until("redis-cli INFO replication | grep -q port=6380,state=online")],
        "mkdir node-7100": [redis("--port 7000 --cluster-enabled yes"), "redis-cli -p 7000 CLUSTER ADDSLOTSRANGE 0 16383"],
        "redis-cli -p 7100 CLUSTER": [until("redis-cli -p 7100 INFO replication | grep -q master_link_status:up")]},
    "docs/monitoring.md": {},
    "docs/networking.md": {"": NODE},
    "docs/persistence.md": {
        "redis-cli BGSAVE": NODE,
        "cp -a": ["redis-cli SET key value", "redis-cli FLUSHALL", "redis-cli SHUTDOWN; wait"]},
    "docs/proxy.md": {
        "": LOCAL,
        "coronet cluster publish": [
            *cluster("10.0.0.1"), "ip address add 10.0.0.9/32 dev lo",
            "etcd --listen-client-urls http://10.0.0.9:2379 --advertise-client-urls http://10.0.0.9:2379 &"]},
    "docs/pubsub.md": {"": NODE},
    "docs/regions.md": {
        "coronet region status": [
            until("coronet region status 127.0.0.1:7200 | grep -q streaming && coronet region status 127.0.0.1:7100")]},
    "docs/replication.md": {"redis-cli -p 6379 FAILOVER": [until("redis-cli INFO replication | grep -q state=online")]},
    "docs/resharding.md": {"": [*cluster("10.0.0.1", "10.0.0.2"), *hosts("10.0.0.5")]},
    "docs/scripting.md": {"": NODE},
    "docs/stampede.md": {},
    "docs/streams.md": {"": NODE},
    "docs/tags.md": {"": NODE},
    "docs/tls.md": {},
}
LEFT_OUT = {
    r"sudo |tuning/start|Tests/run|coronet-tune|addr2line": "it installs, builds or reads the host",
    r"redis-cli .* monitor >": "it records until Ctrl-C",
    r"redis-cli MEMORY CURVE": "it needs a long load; memory/test_hit_ratio_curve.py has one",
    r"coronet cluster \w+ .*(tls-expected-peer-name|192\.0\.2\.1:6379 --strict)": "access/test_peer_names.py takes these steps",
}
OTHER_PAGES = {
    "docs/bench.md": "its runs last for minutes; test_bench*.py and test_replay*.py use the same options",
    "docs/capacity.md": "its search lasts for minutes; test_bench_latency.py has a short one",
    "docs/containers.md": "it needs Docker; `Tests/run package` runs the image",
    "docs/contributing.md": "it builds and runs the tests",
    "docs/deployment.md": "it changes the host; `Tests/run package` installs the files",
    "docs/maintenance.md": "test_runbooks.py",
    "docs/postgres.md": "it needs a database; caching/test_follow_postgres*.py have one",
    "docs/production.md": "test_production_guide.py",
    "docs/rotation.md": "cluster/test_cluster_config.py",
    "docs/troubleshooting.md": "test_runbooks.py",
    "docs/tutorial.md": "test_tutorial.py",
}


def is_complete(command):
    try:
        shlex.split(command, comments=True)
    except ValueError:
        return False
    return True


def examples(text):
    """Each command, with the output that is shown for it or None."""
    for language, block in re.findall(r"^ *```(\w*)\n(.*?)^ *```", text, flags=re.DOTALL | re.MULTILINE):
        if language == "console":
            yield from re.findall(r"^\$ (.+)\n((?:(?!\$ ).*\n)*)", textwrap.dedent(block), flags=re.MULTILINE)
        elif language == "sh":
            command = ""
            for line in textwrap.dedent(block).splitlines():
                command += line
                if not is_complete(command):
                    command += "\n"
                elif command:
                    yield command, None
                    command = ""


class Reader:
    def __init__(self, terminal, folder):
        self.terminal, self.folder, self.servers = terminal, folder, 0

    def enter(self, command, shown=None):
        for written, typed in WITHOUT_KEYS.items():
            command = command.replace(written, typed)
        if ready := next((line for server, line in SERVERS.items() if re.match(server, command)), None):
            return self.serve(re.sub(r" +# .*", "", command), ready)
        is_read = re.match(READS, command)
        is_compared = shown is not None and not re.match(ILLUSTRATIONS, command)
        if command.startswith("redis-cli") and " | " not in command:
            # As on a terminal, which gets quoted replies and the mark `(error)`.
            command = command.replace("redis-cli", "redis-cli --no-raw", 1)

        def has_succeeded():
            output = self.terminal.run(command)
            is_right = output == shown if is_compared else "(error)" not in output
            assert is_right or is_read or output.startswith("(error) LOADING"), f"{command}\n{output}"
            return is_right

        return eventually(has_succeeded, f"{command} does not print {shown}")

    def serve(self, command, ready):
        self.servers += 1
        log = self.folder / f"server-{self.servers}.log"
        log.touch()
        # No stall of the machine may pass for a failure.
        patience = f" -- --cluster-node-timeout {DIRECTIVES['cluster-node-timeout']}" if "cluster local" in command else ""
        self.terminal.run(f"{command.removesuffix('&')}{patience} >>{log} 2>&1 &")

        def is_ready():
            assert self.terminal.run("kill -0 $! 2>&1 || true") == "", f"{command}\n{log.read_text()}"
            return re.search(ready, log.read_text())

        eventually(is_ready, f"{command} does not get ready; see {log}")
        if not command.endswith("&"):
            self.terminal.run("kill $!; wait $!")


@pytest.fixture
def reader(tmp_path):
    programs.require("ip")
    if subprocess.run([*NAMESPACES, "true"], capture_output=True, timeout=60).returncode != 0:
        pytest.skip("user namespaces are not available here")
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/coronet").symlink_to(Path(settings.CORONET).resolve())
    (tmp_path / "tuning").symlink_to(settings.ROOT / "tuning")
    with contextlib.closing(Terminal(tmp_path, NAMESPACES)) as terminal:
        terminal.run('ip link set lo up; PATH="$PWD/bin:$PATH"; unset REDISCLI_AUTH http_proxy HTTP_PROXY')
        yield Reader(terminal, tmp_path)


@pytest.mark.parametrize("page", GIVEN)
def test_the_examples_work_in_order(reader, page):
    given = dict(GIVEN[page])
    steps = [step for step in examples((settings.ROOT / page).read_text()) if not re.match("|".join(LEFT_OUT), step[0])]
    assert steps
    for command, shown in steps:
        for beginning in [beginning for beginning in given if command.startswith(beginning)]:
            for preparation in given.pop(beginning):
                reader.enter(preparation)
        reader.enter(command, shown)
    assert not given, "no example needs this"


def test_every_page_with_examples_is_run_or_has_a_reason():
    pages = [settings.ROOT / "README.md", *(settings.ROOT / "docs").glob("*.md")]
    assert {str(page.relative_to(settings.ROOT)) for page in pages if any(examples(page.read_text()))} == {*GIVEN, *OTHER_PAGES}


@pytest.mark.parametrize(("command", "shown"), [("false", None), ("redis-cli NONSENSE", None), ("redis-cli PING", "PANG\n"), (*NODE, None)],
                         ids=["exit status", "error reply", "other output", "port in use"])
def test_a_wrong_example_fails(reader, command, shown):
    reader.enter("coronet node --dbfilename first.rdb &")
    with pytest.raises(AssertionError, match=command.split()[0] if command != "false" else "the command failed"):
        reader.enter(command, shown)
