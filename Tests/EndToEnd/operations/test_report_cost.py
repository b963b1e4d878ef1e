"""What clients ask on every page view is cheap on a node with many cores."""

import contextlib
import statistics

import pytest

from support.cluster import Cluster
from support.resp import Connection
from support.server import raise_file_limit

CORES = 8
CALLS = 1000


@pytest.fixture
def node8(shared):
    server = shared.get(cores=CORES, directives=(("cpu-pinning", "no"), ("core-realtime", "no")))
    yield server
    server.check_alive()


@pytest.fixture(scope="module")
def two_core_member():
    """Wide stripes keep the slot map small. The bus takes turns too while the client reads."""
    with Cluster() as cluster:
        cluster.start(1, {"core-ports": "yes", "cluster-stripe-width": 1024}, cores=2)
        yield cluster.form(primaries=1).nodes[0]


def core_messages(node):
    return int(node.info("coronet")["core_messages"])


def test_info_server_asks_no_other_core(node8):
    before = core_messages(node8)
    with node8.connect() as client:
        assert all(b"redis_version:" in client.ask("INFO", "server") for _ in range(CALLS))
    assert core_messages(node8) - before < CALLS


@pytest.mark.parametrize("command", ["INFO", "INFO keyspace", "INFO memory"])
def test_pipelined_reports_share_their_round_trips_between_cores(node8, command):
    before = core_messages(node8)
    with node8.connect() as client:
        assert all(reply.startswith(b"$") for reply in client.pipeline([command.split()] * CALLS))
    # A round trip for each would take two messages for every other core.
    assert core_messages(node8) - before < CALLS * CORES / 4


@pytest.mark.quick("INFO", "CLUSTER SLOTS", "SLOWLOG LEN")
@pytest.mark.parametrize("command", [
    "INFO", "INFO everything", "MEMORY STATS", "SLOWLOG LEN", "LATENCY LATEST", "CLUSTER SLOTS", "CLUSTER SHARDS", "CLUSTER NODES",
    "CLUSTER INFO", "CLUSTER MYID", "CLUSTER COUNTKEYSINSLOT 20", "CONFIG GET maxmemory", "DBSIZE", "ROLE",
    "CLIENT SETINFO lib-name shop", "CLIENT SETNAME shop", "CLIENT ID", "CLIENT INFO", "HELLO 2", "SELECT 0", "READONLY", "ACL WHOAMI",
    "COMMAND COUNT", "SCRIPT LOAD return", "SCRIPT EXISTS none", "MEMORY USAGE key", "PUBSUB NUMSUB news", "TIME"])
def test_no_administrative_command_takes_a_round_trip_each_when_pipelined(two_core_member, command):
    """A round trip takes a turn of each core."""
    def turns():
        return int(two_core_member.info("stats")["eventloop_cycles"])

    for port in two_core_member.info("coronet")["core_ports"].split(","):
        with Connection(("127.0.0.1", int(port))) as client:
            before = turns()
            assert not any(reply.startswith(b"-") for reply in client.pipeline([command.split()] * CALLS))
            assert turns() - before < CALLS * 0.75


def test_a_report_from_sleeping_cores_is_current(node8):
    with node8.connect() as reader, node8.connect() as writer:
        assert writer.ask("FLUSHALL") == b"OK"
        for count in range(1, 200):
            assert writer.ask("SET", count, 1) == b"OK"
            assert all(b"db0:keys=%d," % count in reader.ask("INFO") for _ in range(2))


def test_a_pipelined_report_shows_the_writes_before_it(node8):
    with node8.connect() as client:
        assert client.ask("FLUSHALL") == b"OK"
        replies = client.pipeline([command for number in range(50) for command in (("SET", number, 1), ("INFO", "keyspace"))])
    assert all(b"db0:keys=%d," % count in reply for count, reply in enumerate(replies[1::2], start=1))


@pytest.mark.long
@pytest.mark.timed
def test_the_cost_of_info_does_not_grow_with_connections(start):
    def cost():
        before = node.cpu_seconds()
        for _ in range(500):
            client.command("INFO")
        return node.cpu_seconds() - before

    raise_file_limit(10_000)
    node = start(cores=2)
    with node.connect() as client, contextlib.ExitStack() as stack:
        alone = statistics.median(cost() for _ in range(5))
        for _ in range(5000):
            assert stack.enter_context(node.connect()).ask("PING") == b"PONG"
        assert statistics.median(cost() for _ in range(5)) < 2 * alone
