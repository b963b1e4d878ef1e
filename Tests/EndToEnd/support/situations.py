"""A shard that loses its primary for good, on Coronet or on Redis, in a cluster or under Sentinel. Needs root.

    with ClusterShard(settings.CORONET, folder, "catching up") as shard:
        shard.lose_primary("power cut")
        shard.wait_until_it_serves()

Each state of the replica is made from outside, by the network or the disk, so it is the same for both programs, and lasts until
the primary is lost. Time-outs are long until then.
"""

import contextlib
import itertools
import time

from . import settings
from .cluster import DIRECTIVES, FAILURE_DETECTION, Cluster, eventually
from .faulty_disk import FaultyDisk
from .network import Network
from .points import held, reach
from .ports import BUS_OFFSET, free_port
from .relay import SNAPSHOT, GatedRelay
from .replication import ask, position, wait_for_link
from .resp import ConnectionClosed
from .server import Server
from .waiting import wait_for

DETECTION_MILLIS = FAILURE_DETECTION["cluster-node-timeout"]
# By default, a cluster and Sentinel both pass over a replica whose link has been down for ten times the detection time.
AGE_FACTOR = 10
# Less than the default of cluster-saved-writes-timeout, so that a shard which waits for its primary without cause fails.
SERVE_SECONDS = 45
SETTINGS = {
    "protected-mode": "no", "save": "3600 1000000", "rdbcompression": "no", "repl-backlog-size": "1mb", "repl-timeout": 600,
    **{name: value for name, value in DIRECTIVES.items() if not name.startswith("cluster-")}}
# In the order in which they are written. The tag puts them into the first third of the slots.
GROUPS = {name: [f"{{b}}{name}:{number}" for number in range(10)] for name in ("early", "missed", "later", "latest")}
PROBE = GROUPS["early"][0]


def gates(*groups):
    return frozenset(f"{{b}}{group}:".encode() for group in groups)


class Shard:
    """A primary and its replica, each on a host of its own. Other nodes reach the primary through a relay."""

    def __init__(self, binary, folder, state, replica_binary=None):
        self.binary, self.folder, self.state = binary, folder, state
        self.replica_binary = replica_binary or binary
        self.disk = self.lost_at = self.kept = None
        self.written = {}

    def __enter__(self):
        with contextlib.ExitStack() as self._cleanup:
            self.network = self._cleanup.enter_context(Network())
            self.hosts = [self.network.add_host() for _ in range(3)]
            port = free_port()
            with self.network.on(self.hosts[0]):
                self.relay = GatedRelay(self.hosts[0], port)
            self._cleanup.callback(self.relay.close)
            of_replica = {"replica-announce-ip": self.hosts[1]}
            if self.state == "disk stalled":
                self.folder.mkdir(exist_ok=True)
                self.disk = self._cleanup.enter_context(FaultyDisk(self.folder))
                of_replica |= {"dir": self.disk.path, "appendonly": "yes", "appendfsync": "everysec"}
            self._start(port, of_replica)
            if self.disk:
                # A process that waits for the disk cannot be killed.
                self._cleanup.callback(self.disk.heal)
            if self.disk:
                self._stall_next_sync()
            self._write("early")
            self._wait_for_keys("early")
            STATES[self.state](self)
            self.kept = {key: self.written[key] for key in self._keys()}
            self._cleanup = self._cleanup.pop_all()
        return self

    def __exit__(self, *error):
        return self._cleanup.__exit__(*error)

    def _write(self, group, size=10):
        values = {key: key.encode().ljust(size) for key in GROUPS[group]}
        assert ask(self.primary, "MSET", *itertools.chain(*values.items())) == b"OK"
        self.written |= values

    def _keys(self):
        """Of the replica, which answers KEYS even while it redirects reads. None while it loads."""
        keys = ask(self.replica, "KEYS", "*")
        return {key.decode() for key in keys} if isinstance(keys, list) else None

    def _wait_for_keys(self, *groups):
        wanted = {key for group in groups for key in GROUPS[group]}
        eventually(lambda: self._keys() == wanted, f"the replica does not get exactly the keys of {groups}")

    # The states of the replica

    def _be_in_sync(self):
        assert ask(self.primary, "WAIT", 1, 20_000) == 1

    def _be_cut_off_while_idle(self):
        """The replica misses only PINGs."""
        self._cleanup.enter_context(self.network.partition({self.hosts[0]}, {self.hosts[1]}))
        offset = position(self.primary)
        eventually(lambda: position(self.primary) != offset, "the primary sends no PING")

    def _be_cut_off(self):
        self._cleanup.enter_context(self.network.partition({self.hosts[0]}, {self.hosts[1]}))
        self._write("missed")

    def _be_receiving(self, restarts=False):
        """The replica has missed more than the backlog holds. Its snapshot stops at the first of the keys that it has missed."""
        self.relay.gates = gates("missed", "later", "latest")
        self._write("missed", size=300_000)
        with contextlib.ExitStack() as stack:
            if not self.primary.is_redis:
                # A primary that has sent its whole snapshot, and has no writes to add, takes the replica to have caught up.
                stack.enter_context(held(self.primary, "full-sync"))
            if restarts:
                self.replica.kill()
                self.relay.cut()
                with self.network.on(self.hosts[1]):
                    self.replica.start()
            else:
                self.relay.cut()
            if self.primary.is_redis:
                eventually(lambda: self.relay.has_received(SNAPSHOT), "no snapshot is sent")
            else:
                reach(self.primary, "full-sync")
            self._write("later")
        eventually(lambda: self.relay.has_received(SNAPSHOT), "no snapshot is sent")
        eventually(lambda: self.replica.info("replication")["master_sync_in_progress"] == "1", "the replica is not syncing")

    def _load(self):
        self.relay.gates = gates("later", "latest")
        self._wait_for_keys("early", "missed")
        if self.replica.is_redis:
            wait_for_link(self.replica)
        else:
            eventually(lambda: self.replica.info("replication").get("master_sync_catching_up") == "1", "the replica is not catching up")

    def _be_loaded(self):
        """The replica has the snapshot, and none of the writes that came after it."""
        self._be_receiving()
        self._load()

    def _be_loaded_after_a_restart(self):
        """The replica's process has never been in sync."""
        self._be_receiving(restarts=True)
        self._load()

    def _be_loaded_after_a_long_transfer(self):
        """The replica's old data had become too old for a failover."""
        self._be_receiving()
        seconds = (AGE_FACTOR + 3) * DETECTION_MILLIS // 1000
        eventually(lambda: int(self.replica.info("replication")["master_link_down_since_seconds"]) >= seconds, "the link is not down")
        self._load()

    def _be_catching_up(self):
        """The replica has the snapshot, and half of the writes that came after it."""
        self._be_loaded()
        # A replica applies a frame of the stream whole, so the two halves must not share one.
        eventually(lambda: self.relay.has_received(GROUPS["later"][-1].encode()), "the primary does not send its writes")
        self._write("latest")
        # Otherwise Coronet's primary would learn that the replica has the first half, and declare it caught up.
        self.relay.drops_acknowledgements = True
        self.relay.gates = gates("latest")
        self._wait_for_keys("early", "missed", "later")
        assert self.replica.is_redis or self.replica.info("replication")["master_sync_catching_up"] == "1"

    def _stall_next_sync(self):
        def is_aof_ready():
            info = self.replica.info("persistence")
            return (info["aof_enabled"], info["aof_rewrite_in_progress"], info["aof_rewrite_scheduled"]) == ("1", "0", "0")

        eventually(is_aof_ready, "the replica does not begin its AOF")
        self.disk.hold("sync")

    def _have_a_stalled_disk(self):
        """The replica has the only write, and the fsync of its AOF does not return. A second write would block Redis altogether."""
        eventually(self.disk.is_holding, "the replica does not sync its AOF")

    # The loss and what follows

    def stop_primary(self, option):
        with contextlib.suppress(ConnectionClosed, ConnectionResetError):
            reply = ask(self.primary, "SHUTDOWN", option)
            raise AssertionError(f"the primary does not stop: {reply}")
        assert self.primary.process.wait(60) == 0

    def lose_primary(self, loss):
        self.lost_at = time.monotonic()
        if loss == "power cut":
            self.network.unplug(self.hosts[0])
        if loss.startswith("stop"):
            self.stop_primary({"stop with saving": "SAVE", "stop without saving": "NOSAVE"}[loss])
        self.primary.kill()
        self.relay.close()
        self._detect_failures()

    def wait_until_it_serves(self):
        """Returns the seconds since the loss. The new primary must have the keys that it had as a replica, and take writes."""
        try:
            wait_for(self.serves, seconds=SERVE_SECONDS, every=0.1)
        except AssertionError:
            state = self.replica.info("replication") | self.replica.info("health")
            raise AssertionError(f"the shard of {self.binary} stays down; its replica says {state}") from None
        seconds = time.monotonic() - self.lost_at
        assert self._keys() == self.kept.keys()
        assert [key for key, value in self.kept.items() if ask(self.replica, "GET", key) != value] == []
        if self.disk:
            self.disk.heal()
        assert ask(self.replica, "SET", "{b}afterwards", 1) == b"OK"
        return seconds


STATES = {
    "in sync": Shard._be_in_sync,
    "cut off": Shard._be_cut_off,
    "cut off while idle": Shard._be_cut_off_while_idle,
    "receiving": Shard._be_receiving,
    "loaded": Shard._be_loaded,
    "loaded after a restart": Shard._be_loaded_after_a_restart,
    "loaded after a long transfer": Shard._be_loaded_after_a_long_transfer,
    "catching up": Shard._be_catching_up,
    "disk stalled": Shard._have_a_stalled_disk,
}


class ClusterShard(Shard):
    """Two more primaries, on the third host, are the voters."""

    def _start(self, port, of_replica):
        def add(host, directives, binary=self.binary, **options):
            with self.network.on(host):
                return self.cluster.add(common | directives, host=host, binary=binary, **options)

        self.cluster = self._cleanup.enter_context(Cluster())
        # Otherwise `detecting_failures` chooses a factor that no stall of the machine exceeds.
        common = SETTINGS | ({"cluster-replica-validity-factor": AGE_FACTOR} if "long transfer" in self.state else {})
        announced = {"cluster-announce-port": self.relay.port, "cluster-announce-bus-port": port + BUS_OFFSET}
        self.primary = add(self.hosts[0], announced, port=port, cores=2)
        self.voters = [add(self.hosts[2], {}) for _ in range(2)]
        self.replica = add(self.hosts[1], of_replica, self.replica_binary, cores=2)
        self.cluster.form(primaries=3)

    def _detect_failures(self):
        self._cleanup.enter_context(self.cluster.detecting_failures())

    def serves(self):
        """Clients that ask a voter are sent to the replica, and it answers them."""
        moved = f" {self.replica.endpoint}"
        return all(str(voter.ask("GET", PROBE)).endswith(moved) for voter in self.voters) and self.replica.ask("EXISTS", PROBE) == 1


class HostedServer(Server):
    def __init__(self, host, **options):
        super().__init__(**options)
        self.host = host

    @property
    def address(self):
        return (self.host, self.port)


class Sentinel(HostedServer):
    """Stock Redis Sentinel with the configuration that we ship. It decides alone, since split votes would only blur the times."""

    def __init__(self, host, primary_address):
        super().__init__(host, binary=settings.REDIS)
        text = (settings.ROOT / "tuning/sentinel.conf").read_text()
        for old, new in [("127.0.0.1 6379 2", "{} {} 1".format(*primary_address)), (" 26379\n", f" {self.port}\n"),
                         (" 5000\n", " 600000\n"), (" 30000\n", " 8000\n")]:
            assert old in text
            text = text.replace(old, new)
        (self.directory / "sentinel.conf").write_text(text)

    def arguments(self):
        return ["redis-sentinel", str(self.directory / "sentinel.conf")]

    def knows_a_replica_in_sync(self):
        replicas = [dict(zip(words[::2], words[1::2], strict=True)) for words in ask(self, "SENTINEL", "REPLICAS", "coronet")]
        return any((replica[b"flags"], replica[b"master-link-status"]) == (b"slave", b"ok") for replica in replicas)


class SentinelShard(Shard):
    """A sentinel on the third host watches the primary."""

    def _start(self, port, of_replica):
        def run(server):
            self._cleanup.callback(lambda: print(f"--- {server.host} {server.log}\n{server.log_end(12)}"))
            self._cleanup.callback(server.kill)
            with self.network.on(server.host):
                return server.start()

        address = (self.hosts[0], self.relay.port)
        self.primary = run(HostedServer(self.hosts[0], binary=self.binary, cores=2, port=port, directives=SETTINGS))
        of_replica = SETTINGS | of_replica | {"replicaof": address}
        self.replica = run(HostedServer(self.hosts[1], binary=self.replica_binary, cores=2, directives=of_replica))
        wait_for_link(self.replica)
        self.sentinel = run(Sentinel(self.hosts[2], address))
        eventually(self.sentinel.knows_a_replica_in_sync, "the sentinel does not find the replica")

    def _detect_failures(self):
        """Sentinel has no setting for AGE_FACTOR. So a link that is down must have been so for under 20 s; it takes a test under 1 s."""
        assert ask(self.sentinel, "SENTINEL", "SET", "coronet", "down-after-milliseconds", DETECTION_MILLIS) == b"OK"

    def serves(self):
        """Clients that ask the sentinel are sent to the replica, which it does only once that is a primary."""
        return ask(self.sentinel, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "coronet")[0].decode() == self.replica.host
