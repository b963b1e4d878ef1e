"""CoronetClient against Coronet, redis-server, Sentinel and servers that misbehave. The Swift side is Tests/Client/ClientChecks."""

import contextlib
import re
import signal
import socket
import subprocess
import sys
import threading

import pytest

from support import another_cluster, settings
from support.cluster import Cluster, eventually
from support.freezing import freeze
from support.replication import follow
from support.server import Server
from support.slots import slot
from support.swift_checks import Scenario, ask, calls, run


@pytest.fixture(scope="module")
def three():
    with Cluster() as cluster:
        cluster.start(3)
        yield cluster.form(primaries=3)


@pytest.fixture(params=["coronet", "redis", "cluster"])
def servers(request):
    """Empty servers. The client is told of the first only."""
    if request.param != "cluster":
        return [request.getfixturevalue("node1" if request.param == "coronet" else "redis")]
    nodes = request.getfixturevalue("three").nodes
    for node in nodes:
        node.run("FLUSHALL")
    return nodes


@pytest.mark.quick("coronet-*", "cluster-commands", "redis-commands")
@pytest.mark.parametrize("name", ["commands", "pipelining", "transactions", "ordered", "binary-keys", "scans", "lua-script"])
def test_scenario(servers, name):
    run(name, servers[0])


def test_the_generated_commands_match_the_command_table():
    command = [sys.executable, settings.ROOT / "Sources/Client/Generator/generate-commands", settings.CORONET, "--check"]
    result = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert result.returncode == 0, result.stderr


def test_every_generated_command_is_checked():
    def names(pattern, files):
        return {name for path in settings.ROOT.glob(files) for name in re.findall(pattern, path.read_text())}

    generated = names(r"public func (\w+)", "Sources/Client/CoronetClient/Generated/*.swift")
    assert len(generated) > 200
    assert generated - names(r"client\.(\w+)\(", "Tests/Client/ClientChecks/Typed*.swift") == set(), "call these in Typed*.swift"


def test_typed_commands(start):
    run("typed", start())


def test_typed_commands_find_their_nodes(three):
    for node in three.nodes:
        node.run("CONFIG", "RESETSTAT")
    run("typed", three.nodes[0])
    assert [node for node in three.nodes if "errorstat_MOVED" in node.info("errorstats")] == []


def test_blocking_commands_have_their_own_time(node1):
    run("blocking", node1)


def test_compare_and_set(node1):
    run("versions", node1)


def test_subscriptions_come_back_and_report_the_gap(servers):
    with Scenario("pubsub", servers[0]) as scenario, scenario.asks("kill subscribers"):
        assert sum(ask(server, "CLIENT", "KILL", "TYPE", "pubsub") for server in servers) == 3


@pytest.mark.parametrize("binary", [settings.CORONET, settings.REDIS], ids=["coronet", "redis"])
def test_authentication(start, binary):
    run("authentication", start({"requirepass": "secret"}, binary=binary))


def test_deadlines_and_cancellation(start):
    server = start(binary=settings.REDIS)
    with Scenario("deadlines", server) as scenario:
        with scenario.asks("freeze"):
            freeze(server)
        with scenario.asks("thaw"):
            server.process.send_signal(signal.SIGCONT)


def test_a_silent_server_is_left_and_its_successor_found(start):
    server = start()
    with Scenario("silence", server) as scenario:
        with scenario.asks("freeze"):
            freeze(server)
        with scenario.asks("restart"):
            server.kill()
            server.start()


@contextlib.contextmanager
def scripted_server(answer):
    """Gives its port. `answer(request)` returns the reply to anything but HELLO, or None to close the connection."""
    def serve():
        with contextlib.suppress(OSError):  # the listener was shut down
            while True:
                with listener.accept()[0] as connection:
                    while request := connection.recv(4096):
                        reply = b"%0\r\n" if b"HELLO" in request else answer(request)
                        if reply is None:
                            break
                        connection.sendall(reply)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=serve, daemon=True).start()
        yield listener.getsockname()[1]
        listener.shutdown(socket.SHUT_RDWR)


def test_a_read_is_repeated_and_a_write_is_not():
    seen = []

    def answer(request):
        seen.append(request.split(b"\r\n")[2])
        return b"$5\r\nagain\r\n" if seen.count(seen[-1]) > 1 else None

    with scripted_server(answer) as port:
        run("lost-reply", port, kind="single")
    assert seen == [b"INCRBY", b"GET", b"GET"]


@pytest.mark.parametrize("reply", [b"HTTP/1.1 400 Bad Request\r\n", b"$99999999999\r\n"])
def test_a_malformed_reply_is_a_typed_error(reply):
    with scripted_server(lambda _: reply) as port:
        run("malformed", port, kind="single")


def test_a_pipeline_repeats_a_command_only_if_none_has_passed_it():
    replies = [b"-TRYAGAIN later\r\n", b":1\r\n", b"-TRYAGAIN later\r\n", b"-TRYAGAIN later\r\n", b":2\r\n", b":3\r\n"]
    seen = []

    def answer(request):
        names = re.findall(rb"INCR|DECR", request)
        seen.extend(names)
        return b"".join(replies.pop(0) for _ in names)

    with scripted_server(answer) as port:
        run("ordered-refusal", port, kind="single")
    assert seen == [b"INCR", b"DECR"] * 3


def two_nodes(cluster, binary=settings.CORONET):
    """The slot of the hash tag m, its owner, and the other node."""
    cluster.start(2, binary=binary)
    cluster.form(primaries=2)
    number = slot(b"m")
    return number, *sorted(cluster.nodes, key=lambda node: number not in node.myself().slots)


def begin_migration(number, source, target):
    target.run("CLUSTER", "SETSLOT", number, "IMPORTING", source.id)
    source.run("CLUSTER", "SETSLOT", number, "MIGRATING", target.id)
    source.run("MIGRATE", *target.address, "{m}moved", 0, 30_000)


def end_migration(number, source, target):
    source.run("MIGRATE", *target.address, "{m}stays", 0, 30_000)
    for node in (target, source):
        node.run("CLUSTER", "SETSLOT", number, "NODE", target.id)


@pytest.mark.parametrize("binary", [settings.CORONET, settings.REDIS], ids=["coronet", "redis"])
def test_pipelines_keep_their_order_across_redirects(cluster, binary):
    move = two_nodes(cluster, binary)
    with Scenario("ordered-redirects", cluster.nodes[0]) as scenario:
        with scenario.asks("begin the migration"):
            begin_migration(*move)
        with scenario.asks("end the migration"):
            end_migration(*move)
        with scenario.asks("nothing"):
            pass
    run("lua-script", cluster.nodes[0])


def test_a_scan_finds_a_slot_that_moves_to_a_scanned_node(cluster):
    number, source, target = two_nodes(cluster)
    assert 0 in target.myself().slots
    with Scenario("scan-resharding", source) as scenario, scenario.asks("move the slot"):
        begin_migration(number, source, target)
        end_migration(number, source, target)


@pytest.mark.parametrize("binary", [settings.CORONET, settings.REDIS], ids=["coronet", "redis"])
def test_a_scan_finds_the_keys_of_a_slot_that_is_still_moving(cluster, binary):
    number, source, target = two_nodes(cluster, binary)
    with Scenario("scan-resharding", source) as scenario, scenario.asks("move the slot"):
        begin_migration(number, source, target)


@pytest.mark.medium
def test_a_scan_finds_slots_that_leave_and_come_back(cluster):
    _, last, first = two_nodes(cluster)
    with Scenario("scan-interrupted", first) as scenario:
        for request, source, target in [("200 keys", first, last), ("400 keys", last, first)]:
            with scenario.asks(request):
                source.run("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 100, 4000, "NODE", target.id)
                eventually(lambda new=target.id: all(100 in node.view()[new].slots for node in cluster.nodes), "the slots did not move")


@pytest.mark.medium
def test_a_scan_starts_over_on_a_node_that_restarts_between_pages(cluster):
    [node] = cluster.start(1)
    cluster.form(primaries=1)
    with Scenario("scan-interrupted", node) as scenario:
        for request in ("200 keys", "400 keys"):
            with scenario.asks(request):
                node.run("SAVE")
                node.stop()
                node.start()
                cluster.settle()


def test_ask_and_moved_are_followed(cluster):
    number, source, target = two_nodes(cluster)
    with Scenario("redirects", target) as scenario:
        with scenario.asks("begin the migration"):
            begin_migration(number, source, target)
        with scenario.asks("end the migration"):
            end_migration(number, source, target)
        with scenario.asks("forget the redirects"):
            source.run("CONFIG", "RESETSTAT")
    assert "errorstat_MOVED" not in source.info("errorstats")


@pytest.mark.parametrize("binary", [settings.CORONET, settings.REDIS], ids=["coronet", "redis"])
def test_a_scripts_error_is_not_taken_for_the_nodes(cluster, binary):
    cluster.start(2, binary=binary)
    cluster.form(primaries=2)
    number = slot(b"m")
    source, target = sorted(cluster.nodes, key=lambda node: number not in node.myself().slots)
    with Scenario("script-errors", source) as scenario:
        assert scenario.request() == "name errors"
        scenario.answer(f"MOVED {number} {target.endpoint}|ASK {number} {source.endpoint}|TRYAGAIN later|LOADING data|CLUSTERDOWN now")
        with scenario.asks("move the slot"):
            target.run("CLUSTER", "SETSLOT", number, "IMPORTING", source.id)
            source.run("CLUSTER", "SETSLOT", number, "MIGRATING", target.id)
            source.run("MIGRATE", *target.address, "m", 0, 30_000)


def test_a_core_port_as_seed_reaches_every_core(cluster):
    [node] = cluster.start(1, {"core-ports": "yes"}, cores=2)
    cluster.form(primaries=1)
    with Scenario("spread", node.port + 1, kind="cluster") as scenario, scenario.asks("look"):
        lines = [line for line in node.run("CLIENT", "LIST").decode().splitlines() if " name=spread " in line]
        assert sorted(line.split("laddr=")[1].split()[0] for line in lines) == [f"127.0.0.1:{node.port + core}" for core in (1, 2)]
    node.run("FLUSHALL")
    run("scans", node.port + 1, kind="cluster")


def test_reads_prefer_replicas_and_zones(cluster):
    nodes = [cluster.add({"availability-zone": zone}) for zone in "abc"]
    cluster.form(primaries=1)
    nodes[0].run("SET", "offset", 1)
    eventually(lambda: all(str(node.run("CLUSTER", "SHARDS")).count("online") == 3 for node in nodes), "a replica is not online")
    expected = {"primary": [True, False, False], "replica": [False, True, True], "b": [False, True, False]}
    with Scenario("replica-reads", nodes[0]) as scenario:
        for name, readers in expected.items():
            with scenario.asks(f"read from {name}"):
                assert [calls(node, "get") > 0 for node in nodes] == readers
                for node in nodes:
                    node.run("CONFIG", "RESETSTAT")
        with scenario.asks("kill b"):
            nodes[1].kill()


def test_cluster_failover_repeats_no_write(cluster):
    cluster.start(4, cores=1)
    cluster.form(primaries=3)
    assert slot(b"kept") in cluster.nodes[0].myself().slots
    with Scenario("failover", cluster.nodes[0]) as scenario:
        with scenario.asks("kill the primary"):
            cluster.nodes[0].kill()
        with cluster.detecting_failures():
            eventually(lambda: cluster.nodes[3].myself().ranges, "the replica was not promoted")


class Sentinel(Server):
    def __init__(self, primary):
        super().__init__(binary=settings.REDIS)
        (self.directory / "sentinel.conf").write_text(
            f"bind 127.0.0.1\nport {self.port}\nsentinel monitor coronet 127.0.0.1 {primary.port} 1\n"
            "sentinel down-after-milliseconds coronet 2000\nsentinel failover-timeout coronet 5000\n")

    def arguments(self):
        return ["redis-sentinel", str(self.directory / "sentinel.conf")]


def test_sentinel_failover_repeats_no_write(start):
    primary = start()
    follow(start(), primary)
    with Sentinel(primary) as sentinel:
        eventually(lambda: b"ok" in sum(ask(sentinel, "SENTINEL", "REPLICAS", "coronet"), []), "the sentinel sees no replica")
        with Scenario("failover", sentinel, kind="sentinel") as scenario, scenario.asks("kill the primary"):
            primary.kill()
        primary.start()


@pytest.mark.quick("rebuilt")
@pytest.mark.parametrize("case", another_cluster.CASES)
def test_it_stays_with_its_cluster(case):
    @contextlib.contextmanager
    def program(seeds):
        with Scenario("relay", *seeds, kind="cluster") as scenario:
            assert scenario.request() == "ready"

            def push(number):
                scenario.answer(f"m:{number} 1")
                scenario.request()

            yield another_cluster.Program(push, another_cluster.has_key, prefers_working_nodes=True)
            scenario.answer()

    another_cluster.check(case, program)
