"""One run: a topology with the awkward data set and a ledger, and the checks after each fault."""

import contextlib
import dataclasses
import random
import time
from collections.abc import Callable, Iterator
from typing import Any

from .. import regions, tls
from ..awkward import LOW_LIMITS, Awkward
from ..digest import Digest, differences, digest, report, without_functions
from ..key_groups import miscounts
from ..network import SUBNET, Network
from ..resp import ConnectionClosed
from ..routing import Refused, Router
from .ledger import Ledger, accounts
from .machine import PORT, TLS_PORT, Hosted, HostedProxy, Machine
from .sites import ClusterSite, Site

HEAL_SECONDS = 60
SCRATCH = b"scratch:"
PERSISTENCE = {
    "everysec": {"appendonly": "yes", "appendfsync": "everysec"},
    "always": {"appendonly": "yes", "appendfsync": "always"},
    "snapshots": {"save": ["3600", "1"]},
}
DIRECTIVES = {
    # A replica that a burst of writes disconnects would be a second fault.
    **{name: value for name, value in LOW_LIMITS.items() if name != "client-output-buffer-limit"},
    "protected-mode": "no",
    "huge-pages": "no",
    "cluster-node-timeout": 1500,
    # The faults decide who replicates whom, and a replica stays electable however slow this machine is.
    "cluster-allow-replica-migration": "no",
    "cluster-replica-validity-factor": 0,
    # So that the other shards are written while one is down.
    "cluster-require-full-coverage": "no",
    "maxmemory-policy": "volatile-lru",
    "key-group": "tagged { first {t1 busy busy: merged m: mergedbusy m:busy: ledger ledger max 1gb scratch scratch:",
    "hit-ratio-curve": "yes",
}


@dataclasses.dataclass(frozen=True)
class Topology:
    name: str
    nodes: int
    """Of the first site."""
    is_cluster: bool = False
    has_proxy: bool = False
    second_region: str | None = None
    """The `region-mode` of a second site, of one node."""
    has_tls: bool = False
    """Between the nodes, and from the proxy and the tools. The test's own clients use the plain port."""


TOPOLOGIES = [
    Topology("replicated", 3),
    Topology("cluster", 6, is_cluster=True),
    Topology("proxy", 6, is_cluster=True, has_proxy=True),
    Topology("passive region", 1, second_region="passive"),
    Topology("active regions", 1, second_region="active"),
    Topology("cluster with a passive region", 6, is_cluster=True, second_region="passive"),
]


class Run:
    def __init__(self, network: Network, topology: Topology, persistence: str, seed: int) -> None:
        self.network, self.topology, self.seed = network, topology, seed
        self.chance = random.Random(seed)
        self.is_merged = topology.second_region == "active"
        self.has_evicted = False
        self.began = time.monotonic()
        common = {**DIRECTIVES, **PERSISTENCE[persistence], "repl-diskless-load": self.chance.choice(["disabled", "swapdb"])}
        self.client_port, self.tls_flags = PORT, []
        if topology.has_tls:
            identity = tls.authority().issue("hosts", names=",".join(f"IP:{SUBNET}.{number}" for number in range(1, topology.nodes + 1)))
            self.client_port, self.tls_flags = TLS_PORT, identity.flags
            common |= {**identity.directives, "tls-port": TLS_PORT, "tls-cluster": "yes", "tls-replication": "yes"}
            common["cluster-port"] = PORT + 10_000

        def site(name: str, count: int, is_cluster: bool) -> Site:
            given = {**common, "cluster-enabled": "yes" if is_cluster else "no"}
            return (ClusterSite if is_cluster else Site)(name, [Machine(network, f"{name}{index}", given) for index in range(count)])

        # The first site takes the writes; in active regions, both do.
        self.sites = [site("east" if topology.second_region else "node", topology.nodes, topology.is_cluster)]
        if topology.second_region:
            self.sites.append(site("west", 1, False))
            for own, peer in (self.sites, self.sites[::-1]):
                peers = [word for node in peer.nodes for word in (peer.name, node.host, PORT)]
                for node in own.nodes:
                    node.configure(region=own.name, region_peer=peers, region_prefix="m:" if self.is_merged else None)
            self.sites[1].primary.configure(region_mode=topology.second_region)
        self.machines = [node for each in self.sites for node in each.nodes]
        self.proxy = HostedProxy(network, self.machines, self.client_port, self.tls_flags) if topology.has_proxy else None
        self.processes: list[Hosted] = [*self.machines, *filter(None, [self.proxy])]

        # `resting` must stay as it is. `busy` changes all the time, and must be the same on every copy.
        self.resting = Awkward(large_bytes=1_200_000, element_bytes=1000, string_bytes=300_000, small_keys=300)
        if self.is_merged:
            self.resting = dataclasses.replace(self.resting, types=("string",), prefix=b"m:", is_merged=True)
        self.busy = dataclasses.replace(
            self.resting, large_bytes=200_000, string_bytes=20_000, alone=True, prefix=self.resting.prefix + b"busy:")
        # The proxy has no WAIT: there, sync-replicas makes the reply wait for the replica.
        replicas = 0 if self.proxy else 1 if topology.is_cluster else topology.nodes - 1
        self.ledger = Ledger(accounts(self.is_merged, self.resting.prefix), self.busy, self.entrances, replicas, seed)
        self.ledger.began = self.began

    def note(self, text: str) -> None:
        print(f"{time.monotonic() - self.began:6.2f} s  {time.strftime('%T')}  {text}")

    def entrances(self) -> list[Any]:
        if self.proxy:
            return [self.proxy]
        return [node for site in self.sites[:2 if self.is_merged else 1] for node in site.entrances()]

    def boot(self, process: Hosted, cores: int | None = None) -> None:
        """A node gets a new number of cores at each start."""
        cores = cores or self.chance.randint(1, 3)
        if isinstance(process, Machine):
            process.configure(cpus=f"0-{cores - 1}")
        self.note(f"starting {process}" + f" with {cores} cores" * isinstance(process, Machine))
        process.boot()

    @contextlib.contextmanager
    def running(self, *companions: contextlib.AbstractContextManager[None]) -> Iterator[None]:
        """The companions start when the nodes are ready, and before the ledger."""
        with contextlib.ExitStack() as stack:
            first = self.chance.randrange(6)
            for index, node in enumerate(self.machines):
                stack.enter_context(node.mounted())
                # A primary and its replica, three places apart, differ too.
                self.boot(node, (first + index + index // 3) % 3 + 1)
            for site in self.sites:
                site.form()
            self.settle()
            self._fill()
            if self.proxy:
                for node in self.machines:
                    node.run("CONFIG", "SET", "sync-replicas", 1)
                    node.configure(sync_replicas=1)
                stack.callback(self.proxy.kill)
                self.boot(self.proxy)
            for companion in companions:
                stack.enter_context(companion)
            with self.ledger:
                self.settle()
                self.wait_for_confirmations()
                with self.ledger.paused():
                    self.converge()
                yield
            self.check_processes()

    def _fill(self) -> None:
        entrances = self.sites[0].entrances()
        self.resting.fill(*entrances)
        self.expected = self.digest(self.sites[0])
        self.busy.fill(*entrances)
        with Router(entrances) as router:
            for account in self.ledger.accounts:
                account.create(router.owner(account.key))

    # Waiting

    def check_processes(self) -> None:
        for process in self.processes:
            assert not process.is_expected_up or process.is_alive(), f"{process} has crashed, with status {process.process.poll()}"
        self.ledger.check_writers()

    def wait(self, obstacle: Callable[[], Any], every: float = 0.1) -> None:
        """Until `obstacle` returns nothing. What it returns otherwise is the message of the failure."""
        deadline = time.monotonic() + HEAL_SECONDS
        while True:
            is_last = time.monotonic() > deadline
            self.check_processes()
            try:
                reason = obstacle()
            except (Refused, OSError, ConnectionClosed) as error:
                reason = repr(error)
            if not reason:
                return
            assert not is_last, f"after {HEAL_SECONDS} s: {reason}"
            time.sleep(every)

    def wait_for_attempts(self, count: int) -> None:
        goal = self.ledger.attempts + count
        self.wait(lambda: self.ledger.attempts < goal and "the clients hang", every=0.02)

    def wait_for_confirmations(self, count: int = 2) -> None:
        goals = {account: account.confirmed + count for account in self.ledger.accounts}
        self.wait(lambda: [f"{each.key!r} takes no writes: {each.writes[-3:]}" for each, goal in goals.items() if each.confirmed < goal])

    def settle(self) -> None:
        self.wait(lambda: next(filter(None, (site.unsettled() for site in self.sites)), None) or self._link_trouble(drained=False), 0.15)

    def _link_trouble(self, drained: bool) -> str | None:
        for site in self.sites if self.topology.second_region else ():
            for shard in site.shards():
                link, unread = regions.link(shard.primary), shard.primary.info("regions")["region_unread_bytes"]
                states = ("streaming",) if site is self.sites[0] or self.is_merged else ("idle",)
                if link.get("state") not in states or drained and (link["pending"], unread) != ("0", "0"):
                    return f"the region link of {shard.primary} is {link}"
        return None

    # Checking

    def digest(self, site: Site) -> Digest:
        return digest(*(shard.primary for shard in site.shards()))

    def converge(self) -> None:
        """With the ledger paused: waits until all copies agree, then checks what they hold."""
        copies: list[Digest] = []

        def divergence() -> str | None:
            copies.clear()
            for site in self.sites:
                whole: Digest = {}
                for shard in site.shards():
                    offset = int(shard.primary.info("replication")["master_repl_offset"])
                    if any(int(each.info("replication").get("slave_repl_offset", -1)) < offset for each in shard.replicas):
                        return f"a replica of {shard.primary} is behind"
                    whole |= (own := digest(shard.primary))
                    for replica in shard.replicas:
                        if lines := differences(own, digest(replica)):
                            return report(lines, f"{replica} against its primary {shard.primary}")
                # Functions do not travel between regions.
                copies.append(self._promised(without_functions(whole) if self.topology.second_region else whole))
            lines = differences(copies[0], copies[-1])
            return report(lines, f"{self.sites[-1].name} against {self.sites[0].name}") if lines else None

        self.wait(lambda: self._link_trouble(drained=True))
        self.wait(divergence, every=0.5)
        found = copies[0]
        expected = self._promised(without_functions(self.expected) if self.topology.second_region else self.expected)
        if self.has_evicted:
            expected = {name: entry for name, entry in expected.items() if name in found or entry.get("deadline", -1) < 0}
        written = (b"busy:", b"ledger", b"coronet:postgres:", SCRATCH)
        resting = {name: entry for name, entry in found.items() if not any(word in name[1] for word in written)}
        # A key-by-key move may send a deadline as a time to live.
        lines = differences(expected, resting, slack_ms=60_000)
        assert not lines, report(lines, "the data that nobody writes")
        for kind in set(self.busy.types) - {"zset"}:
            assert (0, self.busy.large_key(kind)) in found, f"the large {kind} that is being written is gone"
        self.wait(self._check_accounts)
        self.wait(self._miscounts, every=0.5)

    def _miscounts(self) -> str | None:
        """`other` also has the keys that a node keeps for itself, which SCAN leaves out."""
        nodes = [node for site in self.sites for shard in site.shards() for node in (shard.primary, *shard.replicas)]
        return next((f"{node}: {wrong}" for node in nodes if (wrong := miscounts(node, lambda name: name != "other"))), None)

    def _check_accounts(self) -> None:
        for site in self.sites:
            with Router([shard.primary for shard in site.shards()]) as router:
                for account in self.ledger.accounts:
                    account.check(router.owner(account.key))

    def _promised(self, found: Digest) -> Digest:
        """In active regions, each region evicts for itself, and only keys under the prefix travel."""
        if not self.is_merged:
            return found
        return {name: entry for name, entry in found.items()
                if name[1].startswith(b"m:") and not (self.has_evicted and entry["deadline"] >= 0)}

    def heal(self) -> None:
        """Waits until the fault is over for clients and for every copy, and checks all data."""
        self.settle()
        self.wait_for_confirmations()
        with self.ledger.paused():
            self.converge()
        self.settle()
        self.note(f"healed; {sum(each.confirmed for each in self.ledger.accounts)} writes confirmed, errors {dict(self.ledger.errors)}")

    def print_logs(self) -> None:
        for process in self.processes:
            print(f"--- {process} {getattr(process, 'id', None) or ''} {process.log}\n{process.log_end()}")
