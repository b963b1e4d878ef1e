"""A cluster of real processes, Coronet or redis-server, formed with plain CLUSTER commands.

    with Cluster() as cluster:
        cluster.start(6)
        cluster.form(primaries=3)
        cluster.ask("SET", "key", "value")
"""

import contextlib
import itertools
import os
import subprocess
from dataclasses import dataclass

from . import settings
from .freezing import frozen
from .resp import ErrorReply, encode, parse
from .server import Server, directories
from .slots import SLOTS, slot
from .waiting import wait_for

WAIT_SECONDS = 60
# For tests that need a failure to be noticed. A stall of the machine is then noticed too, so prefer `Cluster.detecting_failures`.
FAILURE_DETECTION = {"cluster-node-timeout": 2000}
DIRECTIVES = {
    "cluster-enabled": "yes",
    # No stall of the machine causes a failover.
    "cluster-node-timeout": 60_000,
    "repl-diskless-sync-delay": 0,
    # redis-server leaves a replica out of CLUSTER SLOTS until its offset has moved.
    "repl-ping-replica-period": 1,
    "shutdown-timeout": 0,
    "cpu-pinning": "no",
    "core-realtime": "no",
}


@dataclass
class Member:
    """A line of CLUSTER NODES."""

    id: str
    flags: set
    primary: str | None
    epoch: int
    ranges: list

    @classmethod
    def parse(cls, line):
        words = line.split()
        ends = [word.split("-") for word in words[8:] if not word.startswith("[")]
        ranges = [range(int(end[0]), int(end[-1]) + 1) for end in ends]
        return cls(words[0], set(words[2].split(",")), None if words[3] == "-" else words[3], int(words[6]), ranges)

    @property
    def slots(self):
        return set(itertools.chain(*self.ranges))


class Node(Server):
    """A server in cluster mode. `start` after `kill` or `stop` brings it back with its nodes.conf."""

    def __init__(self, directives=None, host="127.0.0.1", **options):
        super().__init__(directives={**DIRECTIVES, **(directives or {})}, **options)
        self.host = host
        self.id = None
        self.is_expected_up = False

    def __repr__(self):
        return self.endpoint

    @property
    def address(self):
        return (self.host, self.port)

    @property
    def endpoint(self):
        return f"{self.host}:{self.port}"

    def start(self, wait=True):
        super().start(wait)
        self.is_expected_up = wait
        if wait:
            self.id = self.run("CLUSTER", "MYID").decode()
        return self

    def stop(self):
        self.is_expected_up = False
        return super().stop()

    def kill(self):
        self.is_expected_up = False
        super().kill()

    @contextlib.contextmanager
    def frozen(self):
        self.is_expected_up = False
        with frozen(self):
            yield
        self.is_expected_up = True

    def connect(self, **options):
        connection = super().connect(**options)
        if password := dict(self.directives).get("requirepass"):
            assert connection.ask("AUTH", password) == b"OK"
        return connection

    def ask(self, *command):
        with self.connect() as connection:
            return connection.ask(*command)

    def run(self, *command):
        """Like `ask`, but an error reply fails the test. Waits while the node is loading."""
        def attempt():
            reply = self.ask(*command)
            return [] if isinstance(reply, ErrorReply) and reply.startswith("LOADING") else [reply]

        [reply] = eventually(attempt, f"{self} keeps loading")
        assert not isinstance(reply, ErrorReply), f"{self}: {command[:3]}: {reply}"
        return reply

    def view(self):
        """CLUSTER NODES by node ID."""
        return {member.id: member for member in map(Member.parse, self.run("CLUSTER", "NODES").decode().splitlines())}

    def myself(self):
        return self.view()[self.id]

    def cluster_info(self):
        return dict(line.split(":", 1) for line in self.run("CLUSTER", "INFO").decode().splitlines())

    def keys(self, prefix="key"):
        """An endless supply of keys in the slots that the node owns now."""
        owned = self.myself().slots
        assert owned, f"{self} owns no slots"
        return (key for number in itertools.count() if slot((key := f"{prefix}:{number}").encode()) in owned)


class Cluster:
    """Owns its nodes. Leaving the `with` block ends them, and fails if one died by itself."""

    def __init__(self):
        self.nodes = []

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        crashed = [node for node in self.live if not node.is_alive()]
        for node in self.nodes:
            node.kill()
            # pytest shows this only for a test that failed.
            print(f"--- {node} {node.id} {node.log}\n{node.log_end(60 if node in crashed else 12)}")
        directories.are_kept = directories.are_kept or bool(kind or crashed)
        assert not crashed, f"these nodes died: {crashed}"

    @property
    def live(self):
        return [node for node in self.nodes if node.is_expected_up]

    @property
    def endpoints(self):
        return [node.endpoint for node in self.nodes]

    def add(self, directives=None, **options):
        """Starts a node that knows no other. The options are those of `Server`."""
        self.nodes.append(Node(directives, **options))
        return self.nodes[-1].start()

    def start(self, count, directives=None, **options):
        """Starts several. Unless `cores` is given, they have two cores and one core in turn."""
        return [self.add(directives, **{"cores": 2 - index % 2, **options}) for index in range(count)]

    def form(self, primaries=3):
        """The first nodes get equal, contiguous slot ranges. Node `primaries + i` replicates node `i % primaries`."""
        for index, node in enumerate(self.nodes):
            node.run("CLUSTER", "SET-CONFIG-EPOCH", index + 1)
            if index < primaries:
                node.run("CLUSTER", "ADDSLOTSRANGE", index * SLOTS // primaries, (index + 1) * SLOTS // primaries - 1)
        for node, other in itertools.combinations(self.nodes, 2):
            node.run("CLUSTER", "MEET", *other.address)
        ids = {node.id for node in self.nodes}
        eventually(lambda: all(node.view().keys() == ids for node in self.nodes), "the nodes did not meet")
        for index, node in enumerate(self.nodes[primaries:]):
            node.run("CLUSTER", "REPLICATE", self.nodes[index % primaries].id)
        self.settle()
        return self

    def settle(self, nodes=None):
        """Waits until the nodes (by default the live ones) agree, suspect none of each other, and are in sync."""
        reasons = []

        def is_settled():
            reasons.append(_unsettled(nodes or self.live))
            return reasons[-1] is None

        try:
            eventually(is_settled, "time-out")
        except AssertionError as error:
            raise AssertionError(f"the cluster did not settle: {reasons[-1:]}") from error

    @contextlib.contextmanager
    def detecting_failures(self):
        """The nodes that are live now have the time-out of FAILURE_DETECTION while the block runs."""
        def is_a_live_node_failed():
            ids = {node.id for node in self.live}
            return any("fail" in member.flags for node in self.live for member in node.view().values() if member.id in ids)

        [(name, millis)] = FAILURE_DETECTION.items()
        for node in self.live:
            # A replica stays electable for as long as under the long time-out.
            factor = dict(node.directives).get("cluster-replica-validity-factor", 10 * DIRECTIVES[name] // millis)
            node.run("CONFIG", "SET", name, millis, "cluster-replica-validity-factor", factor)
        yield
        # Redis takes two node time-outs to forgive a primary that has kept its slots.
        eventually(lambda: not is_a_live_node_failed(), "a live node still counts as failed")
        for node in self.live:
            node.run("CONFIG", "SET", name, dict(node.directives)[name])

    def at(self, endpoint):
        return self.nodes[self.endpoints.index(endpoint)]

    def ask(self, *command):
        """Sends a command to a live node and follows MOVED once."""
        reply = self.live[0].ask(*command)
        if isinstance(reply, ErrorReply) and reply.startswith("MOVED"):
            return self.at(reply.split()[2]).ask(*command)
        return reply


def _unsettled(nodes):
    maps = []
    for node in nodes:
        view = node.view()
        maps.append({member.id: (member.primary, member.ranges) for member in view.values()})
        if maps[-1] != maps[0] or any(other.id not in view for other in nodes):
            return f"{node} disagrees with {nodes[0]}"
        if any(view[other.id].flags & {"fail", "fail?"} for other in nodes):
            return f"{node} suspects another node"
        if node.cluster_info()["cluster_state"] != "ok":
            return f"{node} reports the cluster as down"
        if view[node.id].primary and node.info("replication").get("master_link_status") != "up":
            return f"{node} is not in sync"
    return None


def eventually(condition, what):
    return wait_for(condition, what, seconds=WAIT_SECONDS, every=0.1)


def read_all(node, keys):
    """GET of each key at one node, which may be a replica."""
    with node.connect() as connection:
        assert connection.ask("READONLY") == b"OK"
        connection.send(b"".join(encode("GET", key) for key in keys))
        return [parse(reply) for reply in connection.read_many(len(keys))]


def admin(*arguments, status=0, environment=None):
    """Runs `coronet cluster ...`, checks its exit status, and returns all that it printed."""
    result = subprocess.run(
        [settings.CORONET, "cluster", *map(str, arguments)], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
        timeout=150, env={**os.environ, "REDISCLI_AUTH": "", **(environment or {})})
    assert result.returncode == status, result.stdout
    return result.stdout


@contextlib.contextmanager
def admin_running(*arguments):
    """`coronet cluster ...` as a process, which is killed if it outlives the block. Its `stdout` has both streams."""
    with subprocess.Popen(
            [settings.CORONET, "cluster", *map(str, arguments)], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, text=True, env={**os.environ, "REDISCLI_AUTH": ""}) as process:
        try:
            yield process
        finally:
            process.kill()
