"""One side of an import, standalone or a cluster, and what can happen to it. Each event returns once the side is whole again."""

import contextlib

from .cluster import Cluster, eventually
from .importing import AT_ONCE, run
from .replication import ask, wait_for_link
from .server import Server
from .slots import slot
from .waiting import wait_for

# The hash tags of the keys that clients write. A slot move takes one of them.
TAGS = [f"{{{letter}}}" for letter in "abcdefgh"]
# Redis ends a blocked command's time-out only in its cron. The backlog lets an import resume.
DIRECTIVES = {**AT_ONCE, "hz": 100, "repl-backlog-size": "8mb", "shutdown-timeout": 0, "cpu-pinning": "no", "core-realtime": "no"}


class Side:
    """`primary` has the replica `replica`, which may be None. `servers` are all that were ever started."""

    def __init__(self, binary, cores, directives):
        self.binary, self.cores, self.directives = binary, cores, {**DIRECTIVES, **directives}
        self.stack = contextlib.ExitStack()
        self.reclaims_keys = True
        # How far the side's own events may have shifted the deadlines of its keys.
        self.deadline_slack_millis = 0

    def __enter__(self):
        with self.stack:
            self.form()
            self.stack = self.stack.pop_all()
        return self

    def __exit__(self, *error):
        return self.stack.__exit__(*error)

    @property
    def members(self):
        return [*self.primaries, *filter(None, [self.replica])]

    def need_replica(self):
        if not self.replica:
            self.replica = self.add()
            self.start_replica()

    def set_active_expiry(self, is_on):
        self.reclaims_keys = is_on
        for server in self.members:
            run(server, f"DEBUG SET-ACTIVE-EXPIRE {int(is_on)}")

    def break_client_links(self):
        for server in self.members:
            run(server, "CLIENT KILL TYPE normal")

    def break_replica_links(self):
        for server in reversed(self.members):
            run(server, "CLIENT KILL TYPE replica")
        self.settle()

    def restart_replica(self):
        self.need_replica()
        self.replica.kill()
        self.start_replica()

    def settle(self):
        def is_in_sync():
            own, primary = self.replica.info("replication"), self.primary.info("replication")
            is_online = any(f"port={self.replica.port},state=online" in text for text in primary.values())
            return is_online and own.get("master_link_status") == "up" and own["master_replid"] == primary["master_replid"]

        eventually(lambda: not self.replica or is_in_sync(), "the replica does not follow its primary")
        self.set_active_expiry(self.reclaims_keys)

    def swap_roles(self):
        wait_for(lambda: self.replica.info("replication")["role"] == "master", "the side's own failover has not worked")
        self.primary, self.replica = self.replica, self.primary


class Standalone(Side):
    EVENTS = ("break_client_links", "break_replica_links", "restart_replica", "fail_over", "kill_primary", "detach_replica")

    @property
    def primaries(self):
        return [self.primary]

    def form(self):
        self.servers = []
        self.primary, self.replica = self.add().start(), None
        self.need_replica()

    def add(self):
        self.servers.append(Server(self.binary, self.cores, directives=self.directives))
        self.stack.callback(self.servers[-1].kill)
        return self.servers[-1]

    def start_replica(self):
        # What a full sync has left would bring back the history of an earlier life.
        (self.replica.directory / "dump.rdb").unlink(missing_ok=True)
        self.replica.directives = [*self.directives.items(), ("replicaof", self.primary.address)]
        wait_for_link(self.replica.start())
        self.settle()

    def fail_over(self):
        """The primary chooses its successor."""
        self.need_replica()
        run(self.primary, "FAILOVER")
        self.swap_roles()
        self.settle()

    def kill_primary(self):
        self.need_replica()
        self.primary.kill()
        run(self.replica, "REPLICAOF NO ONE")
        self.swap_roles()
        self.start_replica()

    def detach_replica(self):
        """It goes on running as a primary that no client uses. The side has no replica until an event needs one."""
        self.need_replica()
        run(self.replica, "REPLICAOF NO ONE")
        self.replica = None


class Sharded(Side):
    """Two shards. `other` is the primary without a replica."""

    EVENTS = ("break_client_links", "break_replica_links", "restart_replica", "fail_over", "kill_primary", "move_slot", "move_slot")

    @property
    def primaries(self):
        return [self.primary, self.other]

    def form(self):
        self.cluster = self.stack.enter_context(Cluster())
        self.servers = self.cluster.start(3, self.directives, binary=self.binary, cores=self.cores)
        self.primary, self.other, self.replica = self.cluster.form(primaries=2).nodes
        self.tags = list(TAGS)
        self.settle()

    def settle(self):
        self.cluster.settle()
        super().settle()

    def start_replica(self):
        self.replica.start()
        self.settle()

    def fail_over(self):
        self.replica.run("CLUSTER", "FAILOVER")
        self.swap_roles()
        self.settle()

    def kill_primary(self):
        self.primary.kill()
        self.replica.run("CLUSTER", "FAILOVER", "TAKEOVER")
        self.swap_roles()
        eventually(lambda: self.other.view()[self.primary.id].ranges, "the other shard does not hear of the failover")
        self.start_replica()

    def move_slot(self):
        """Atomically where the servers have CLUSTER MIGRATESLOTS, and otherwise key by key."""
        number = slot(self.tags.pop().encode())
        giver, taker = self.primaries if number in self.primary.myself().slots else reversed(self.primaries)
        if ask(giver, "COMMAND", "INFO", "cluster|migrateslots") != [None]:
            giver.run("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", number, number, "NODE", taker.id)
        else:
            # MIGRATE sends the time that is left.
            self.deadline_slack_millis = 10_000
            taker.run("CLUSTER", "SETSLOT", number, "IMPORTING", giver.id)
            giver.run("CLUSTER", "SETSLOT", number, "MIGRATING", taker.id)
            while keys := giver.run("CLUSTER", "GETKEYSINSLOT", number, 100):
                giver.run("MIGRATE", *taker.address, "", 0, 60_000, "REPLACE", "KEYS", *keys)
            for node in (taker, giver):
                node.run("CLUSTER", "SETSLOT", number, "NODE", taker.id)
        eventually(lambda: number in taker.myself().slots, "the slot does not move")
        self.settle()
