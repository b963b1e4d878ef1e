"""Links that are cut without a word, slow or lossy, while the proxy, the Swift client and the follower use them."""

import contextlib
import itertools
import random
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from ..cluster import admin, admin_running
from ..server import directories
from .applications import Applications
from .machine import Machine
from .run import Run
from .sites import Shard

WEATHERS = ("cut", "delay", "loss")
# "route" is the way between the applications and one primary, which keeps its peers.
PLACES = {
    "nothing": ("route", "applications", "primary", "database"),
    # With an empty replica, a lost primary would be a second fault.
    "full sync": ("replica", "applications"),
    "backup": ("replica", "applications"),
}


@dataclass(frozen=True)
class LinkFault:
    weather: str
    place: str
    during: str

    def __str__(self) -> str:
        return f"{self.weather} at the {self.place}, during {self.during}"


LINK_FAULTS = [LinkFault(weather, place, during) for during, places in PLACES.items() for place in places for weather in WEATHERS
               if place != "route" or weather == "cut"]


@dataclass(frozen=True)
class LinkSchedule:
    seed: int
    has_tls: bool
    faults: list[LinkFault]

    @classmethod
    def of(cls, seed: int) -> "LinkSchedule":
        """Odd seeds use TLS. The seeds of either kind deal from a shuffled deck, two faults each."""
        turn, has_tls = divmod(seed, 2)
        decks = (random.Random(f"links {has_tls} {number}").sample(LINK_FAULTS, len(LINK_FAULTS)) for number in itertools.count())
        return cls(seed, bool(has_tls), list(itertools.islice(itertools.chain.from_iterable(decks), 2 * turn, 2 * turn + 2)))

    def __str__(self) -> str:
        return "\n  ".join([f"seed {self.seed}" + ", with TLS" * self.has_tls, *map(str, self.faults)])


def hold_snapshots(*nodes: Machine) -> Callable[[], None]:
    """So that a snapshot is still under way when the link fails. Returns the function that lets it go on."""
    def release() -> None:
        for node in nodes:
            node.run("DEBUG", "POINT", "RELEASE", "full-sync")

    for node in nodes:
        node.run("DEBUG", "POINT", "HOLD", "full-sync")
    return release


def wait_for_snapshot(run: Run, shard: Shard, syncs_before: int) -> None:
    run.wait(lambda: full_syncs(shard) == syncs_before and "no snapshot is sent", every=0.02)


def full_syncs(shard: Shard) -> int:
    return sum(int(node.info("stats")["sync_full"]) for node in shard.nodes)


def begin_full_sync(run: Run, shard: Shard) -> Callable[[], None]:
    [replica] = shard.replicas
    release = hold_snapshots(shard.primary)
    before = int(shard.primary.info("stats")["sync_full"])
    replica.crash()
    replica.lose_data_files()
    run.boot(replica)
    wait_for_snapshot(run, shard, before)
    return release


@contextlib.contextmanager
def backup(run: Run, shard: Shard, host: str) -> Iterator[Callable[[], None]]:
    """It ends by itself, and leaves a manifest only beside files that pass the checks of a restore."""
    folder, seed = directories.make() / "backup", f"{shard.primary.host}:{run.client_port}"
    with contextlib.ExitStack() as stack:
        release = hold_snapshots(*shard.nodes)
        before = full_syncs(shard)
        with run.network.on(host):
            process = stack.enter_context(admin_running("backup", seed, folder, *run.tls_flags))
        wait_for_snapshot(run, shard, before)
        yield release
        output = process.communicate(timeout=150)[0]
    run.note(f"the backup ended with status {process.returncode}")
    assert process.returncode in (0, 1) and (folder / "manifest").exists() == (process.returncode == 0), output
    if process.returncode == 0:
        run.settle()
        admin("restore", seed, folder, "--dry-run", "--replace", *run.tls_flags)


def strike_link(run: Run, applications: Applications, fault: LinkFault) -> None:
    shard = run.chance.choice(run.sites[0].shards())
    hosts = {"primary": shard.primary.host, "replica": shard.replicas[0].host, "database": applications.database_host}
    host = hosts.get(fault.place, applications.host)
    applications.cache_rows()
    run.note(f"{fault}: {host}, with the shard of {shard.primary}")
    with contextlib.ExitStack() as stack:
        release = None
        if fault.during == "full sync":
            release = begin_full_sync(run, shard)
        elif fault.during == "backup":
            release = stack.enter_context(backup(run, shard, applications.host))
        if fault.weather == "cut":
            # So the first write after the cut goes into an open connection.
            with run.ledger.paused() if fault.during == "nothing" else contextlib.nullcontext():
                stack.enter_context(run.network.partition({host}, {shard.primary.host} if fault.place == "route" else None))
                if fault.place in ("route", "applications", "primary"):
                    stack.enter_context(applications.cut_off())
        else:
            stack.enter_context(run.network.degraded(host, **{"delay_ms": 60} if fault.weather == "delay" else {"loss_percent": 10}))
        if release:
            release()
        applications.change_rows()
        # The one under way, and one for each shard.
        applications.wait_for_attempts(4 if fault.weather == "cut" and fault.place != "database" else 16)
    applications.wait_for_closed_connections()
    run.heal()
    applications.wait_for_invalidations()
