"""The awkward data set through every path that copies data, idle and while it is written. Digests match, extra memory is bounded.

A row is named PATH-SIZE-idle or PATH-SIZE-written. The sizes:

    small       every type, 3 MB per large key, under limits that are lower than that
    real        every type, 12 MB per large key, among 50,000 small keys
    alone:TYPE  one key of 3 MB, under the low limits
    large:TYPE  one key of 80 MB
    huge:TYPE   one key of 300 MB
"""

import contextlib
import dataclasses
import itertools
import shutil
from collections.abc import Callable

import pytest
from support import peers, settings
from support.awkward import LOW_LIMITS, SLOTS_USED, TYPES, Awkward, Writer, key_of
from support.digest import NOT_IN_REDIS, assert_same, digest, without_functions
from support.points import held, reach
from support.ports import free_port
from support.regions import WideArea, directives, drain, link, wait_for_state
from support.replication import position, with_cores
from support.resharding import migrations, stored_keys
from support.resp import ConnectionClosed
from support.routing import Client
from support.server import Server
from support.waiting import wait_for

MB = 1 << 20
# A copy may take a tenth of the data as extra memory on each side, or this much for buffers of a fixed size.
# One key keeps the buffers of one or two cores busy, the whole data set those of all.
BUFFER_BYTES_ALONE, BUFFER_BYTES = 32 * MB, 48 * MB
BINARIES = {"coronet": lambda: settings.CORONET, "redis": lambda: settings.REDIS, "redis8": peers.redis8, "valkey": peers.valkey9}
# Huge pages are touched ahead of their use, which would count as extra memory.
COMMON = {"huge-pages": "no", "core-realtime": "no", "repl-diskless-sync-delay": 0, "auto-aof-rewrite-percentage": 0}


def run(server, *command):
    with Client(server) as client:
        return client.run(*command)


def until(condition, what):
    return wait_for(condition, what, seconds=settings.by_tier(90, 300))


def number(server, field):
    return int(server.info()[field])


class Trial:
    """One row: its servers, its data, and the checks that all paths share."""

    def __init__(self, path, data, limits, is_written, cores, cluster):
        self.path, self.data, self.is_written, self.cluster = path, data, is_written, cluster
        self.cores = dict(zip(("source", "target"), cores, strict=True))
        self.directives = {**COMMON, **({} if path.sends_keys_whole else limits)}
        self.servers = []
        self.empty_rss = {}
        self.writer = None

    def start(self, side, more=None, clustered=False, **options):
        options["binary"] = BINARIES[getattr(self.path, side)]()
        given = with_cores(self.cores[side], **self.directives, **(more or {}))
        if clustered:
            server = self.cluster.add({**given, "cluster-node-timeout": 60_000}, **options)
        else:
            self.servers.append(server := Server(directives=given, **options))
            server.start()
        self.empty_rss[server] = server.rss()
        return server

    def filled_source(self, more=None, **options):
        source = self.start("source", more, **options)
        self.fill(source)
        return source

    def fill(self, source):
        self.data.fill(source)
        self.data_bytes = number(source, "used_memory")

    @contextlib.contextmanager
    def written(self, *servers):
        """In a written row, the large keys change before, during and after the block."""
        if not self.is_written:
            yield
            return
        with Writer(self.data, *servers, seed=self.writer.seed + 1 if self.writer else 1) as self.writer:
            self.writer.wait_for_changes(1)
            yield
            self.writer.wait_for_changes(120)

    @contextlib.contextmanager
    def sending(self, source):
        source.forget_peak()
        before = source.rss()
        yield
        self.check_memory(source, "source", source.peak_rss() - before)

    def check_target(self, target, allowed=0):
        """Call it before the digest, which takes memory too."""
        # used_memory leaves out the data's own fragmentation, and allocator_active includes pages that are not resident yet.
        data_bytes = min(number(target, "allocator_active"), number(target, "used_memory") * 115 // 100)
        extra = target.peak_rss() - self.empty_rss[target] - data_bytes
        self.check_memory(target, "target", extra, allowed)

    def check_memory(self, server, side, extra, allowed=0):
        if server.is_redis:
            return
        allowed += max(self.data_bytes // 10, BUFFER_BYTES_ALONE if self.data.alone else BUFFER_BYTES)
        if "string" in self.data.types and (self.is_written or self.path.title in ("aof", "active_region")):
            # A string is one block. A write may need another one, also when the AOF repeats it. Merged keys travel whole.
            allowed += 2 * self.data.string_bytes
        # A base of commands has one RESTORE for a string, a stream or a hash with field TTLs.
        is_one_command = self.path.title == "rewrite_as_commands" and side == "target" and {"string", "stream", "hash"} & {*self.data.types}
        if self.path.sends_keys_whole or is_one_command:
            allowed += 4 * max(self.data.large_bytes, self.data.string_bytes)
        print(f"{side}: {extra / MB:.1f} MB extra for {self.data_bytes / MB:.1f} MB of data; {allowed / MB:.1f} MB allowed")
        assert extra <= allowed, f"the {side} took {extra // MB} MB of extra memory for {self.data_bytes // MB} MB of data"

    def compare(self, expected, target, functions=True, slack_ms=0):
        ignore = {"coronet": (), "redis": NOT_IN_REDIS}.get(self.path.peer, ("flags", "soft TTL", "tags", "entries read"))
        found = digest(target)
        if not functions:
            expected, found = without_functions(expected), without_functions(found)
        assert_same(expected, found, self.path.name, ignore, slack_ms)

    def load(self, source, name, more=None):
        """Kills the source, and returns a target that has loaded its file or folder."""
        target = self.start("target")
        source.kill()
        target.kill()
        shutil.move(source.directory / name, target.directory / name)
        target.directives += list((more or {}).items())
        target.start(wait=False)
        until(lambda: is_loaded(target), "the target does not finish loading")
        self.check_target(target)
        return target


def is_loaded(server):
    server.check_alive()
    try:
        return server.info("persistence")["loading"] == "0"
    except (OSError, ConnectionClosed):
        return False


# Files


def snapshot(trial):
    source = trial.filled_source()
    expected = digest(source)
    if trial.is_written:
        # The delay follows each slice of a large key, and a huge one is slow enough without it.
        run(source, "CONFIG", "SET", "rdb-key-save-delay", 0 if trial.data_bytes > 100 * MB else 300_000 // len(expected))
    with trial.sending(source), contextlib.ExitStack() as writing:
        # Redis has no hold points, and has forked when it replies.
        with contextlib.nullcontext() if source.is_redis else held(source, "snapshot-slice"):
            run(source, "BGSAVE")
            if not source.is_redis:
                reach(source, "snapshot-slice")
            writing.enter_context(trial.written(source))
        until(lambda: not number(source, "rdb_bgsave_in_progress"), "the snapshot does not end")
    trial.compare(expected, trial.load(source, "dump.rdb"))


def aof(trial):
    source = trial.filled_source({"appendonly": "yes"})
    with trial.written(source):
        pass
    load_aof(trial, source)


def aof_base(trial, command, **more):
    source = trial.filled_source({name.replace("_", "-"): value for name, value in more.items()})
    with trial.sending(source), trial.written(source):
        run(source, *command)
        until(lambda: not number(source, "aof_rewrite_scheduled") and not number(source, "aof_rewrite_in_progress"), "the rewrite goes on")
    assert source.info("persistence")["aof_last_bgrewrite_status"] == "ok"
    load_aof(trial, source)


def aof_rewrite(trial):
    aof_base(trial, ["BGREWRITEAOF"], appendonly="yes")


def aof_rewrite_as_commands(trial):
    aof_base(trial, ["BGREWRITEAOF"], appendonly="yes", aof_use_rdb_preamble="no")


def aof_switched_on(trial):
    aof_base(trial, ["CONFIG", "SET", "appendonly", "yes"])


def load_aof(trial, source):
    expected = digest(source)
    if trial.path.peer != "coronet":
        # Only a clean end leaves files that the other kind of server takes without a repair.
        assert source.stop() == 0
    trial.compare(expected, trial.load(source, "appendonlydir", {"appendonly": "yes"}))


# Replication


def full_sync(trial, load=None):
    source = trial.filled_source()
    target = trial.start("target", {"repl-diskless-load": load} if load else {})
    if load:
        Awkward(large_bytes=100_000, element_bytes=50, string_bytes=5000, small_keys=1500, databases=(0, 5)).fill(target)
        run(target, "FUNCTION", "LOAD", "#!lua name=stale\nredis.register_function('stale', function() end)")
    with trial.sending(source), trial.written(source):
        run(target, "REPLICAOF", *source.address)
        until(lambda: target.info("replication")["master_link_status"] == "up" or number(source, "sync_full") > 1, "the sync does not end")
        assert number(source, "sync_full") == 1, "the first full sync failed"
    until(lambda: position(target) == position(source), "the replica does not catch up")
    assert number(source, "sync_full") == 1
    # What docs/replication.md says that each way of loading costs.
    # A long sync fills all of the replica's receive buffers and load queues.
    queues = 64 * MB if trial.data_bytes > 100 * MB else 0
    trial.check_target(target, allowed=queues + {"disabled": 8 * MB, "swapdb": trial.data_bytes}.get(load, 0))
    trial.compare(digest(source), target)


# Slots


def slot_move(trial, move):
    source, target = trial.start("source", clustered=True), trial.start("target", clustered=True)
    # Each keeps a slot without data, since a node without slots would become a replica.
    run(source, "CLUSTER", "ADDSLOTSRANGE", 0, 16382)
    run(target, "CLUSTER", "ADDSLOTS", 16383)
    for epoch, node in enumerate((source, target), 1):
        run(node, "CLUSTER", "SET-CONFIG-EPOCH", epoch)
    run(source, "CLUSTER", "MEET", *target.address)
    trial.cluster.settle()
    trial.fill(source)
    expected = digest(source)
    with trial.sending(source), trial.written(source, target):
        move(trial, source, target)
    trial.cluster.settle()
    until(lambda: stored_keys(source) == 0, "the source keeps keys")
    trial.check_target(target)
    assert number(target, "total_net_input_bytes") < 3 * trial.data_bytes, "keys were sent again and again"
    if trial.is_written:
        model = trial.start("source")
        dataclasses.replace(trial.data, alone=True).fill(model)
        trial.writer.replay(model)
        expected |= digest(model, match=trial.data.large_pattern)
    # MIGRATE of Redis sends a time to live, so the deadline moves by the time that the key is under way.
    trial.compare(expected, target, functions=False, slack_ms=0 if move is atomically else 120_000)


def atomically(trial, source, target):
    # It takes about a second, so that many writes meet the copy.
    rate = trial.data_bytes if trial.is_written else 0
    run(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", SLOTS_USED[0], SLOTS_USED[-1], "NODE", target.id, "MAXRATE", rate)
    until(lambda: migrations(source)[0]["state"] in ("success", "failed", "cancelled"), "the migration does not end")
    assert migrations(source)[0]["state"] == "success", migrations(source)


def key_by_key(_, source, target):
    with Client(source) as sender, Client(target) as receiver:
        for slot in SLOTS_USED:
            receiver.run("CLUSTER", "SETSLOT", slot, "IMPORTING", source.id)
            sender.run("CLUSTER", "SETSLOT", slot, "MIGRATING", target.id)
            while keys := sender.run("CLUSTER", "GETKEYSINSLOT", slot, 100):
                sender.run("MIGRATE", *target.address, "", 0, 120_000, "KEYS", *keys)
            for client in (receiver, sender):
                client.run("CLUSTER", "SETSLOT", slot, "NODE", target.id)


# Regions


def regions(trial, west_only, is_cut=False, **common):
    ports = [free_port(), free_port()]
    with WideArea(ports) if is_cut else contextlib.nullcontext() as network:
        east_port, west_port = (network.ports[port] for port in ports) if is_cut else ports
        source = trial.start("source", directives("east", {"west": west_port}, **common), port=ports[0])
        until(lambda: can_write(source), "the region takes no writes")
        trial.fill(source)
        with trial.sending(source), trial.written(source):
            target = trial.start("target", directives("west", {"east": east_port}, **common, **west_only), port=ports[1])
            until(lambda: link_state(source) == "streaming", "the link does not finish its full sync")
        drain(source)
        trial.check_target(target)
        if trial.is_written and not common:
            before = number(target, "total_net_input_bytes")
            with trial.written(source):
                pass
            drain(source)
            assert 0 < number(target, "total_net_input_bytes") - before < trial.data.large_bytes / 2, "changes do not travel as commands"
        if is_cut:
            network.cut()
            wait_for_state(source, "down")
            with trial.sending(source):
                with Writer(trial.data, source, seed=9) as writer:
                    writer.wait_for_changes(120)
                with trial.written(source):
                    network.heal()
                    until(lambda: link_state(source) == "streaming", "the link does not come back")
                drain(source)
        trial.compare(digest(source), target, functions=False)


def can_write(server):
    with Client(server) as client:
        return client.ask("DEL", "probe") == 0


def link_state(server):
    status = link(server)
    assert status.get("state") != "stopped", status
    return status.get("state")


def passive_region(trial, is_cut=False):
    regions(trial, {"region_mode": "passive"}, is_cut)


def active_region(trial):
    trial.data = dataclasses.replace(trial.data, types=("string",), prefix=b"m:", is_merged=True)
    if trial.is_written:
        # The last write wins, so each one carries the whole value.
        trial.data = dataclasses.replace(trial.data, string_bytes=50_000)
    regions(trial, {}, region_prefix="m:")


# Payloads


def dump_and_restore(trial):
    source, target = trial.filled_source(), trial.start("target")
    expected = digest(source)
    large = [name for name in expected if b"large:" in name[1]]
    changes = list(itertools.islice(trial.data.changes(1), 300 * trial.is_written))
    with trial.sending(source), Client(source) as sender, Client(target) as receiver:
        def copy(names, then=()):
            for client in (sender, receiver):
                client.run("SELECT", names[0][0])
            payloads = sender.run_all([*(("DUMP", key) for _, key in names), *then])
            deadlines = (max(expected[name]["deadline"], 0) for name in names)
            for (_, key), deadline, payload in zip(names, deadlines, payloads, strict=False):
                receiver.run("RESTORE", key, deadline, payload, "ABSTTL")

        for database in trial.data.databases:
            names = [name for name in expected if name[0] == database and name not in large]
            for first in range(0, len(names), 100):
                copy(names[first:first + 100])
        # The writes that follow a DUMP in its pipeline must not show in the payload.
        for name in large:
            copy([name], [command for command in changes if key_of(command) == name[1]])
    trial.check_target(target)
    trial.compare(expected, target, functions=False)


@dataclasses.dataclass(frozen=True)
class Path:
    title: str
    copy: Callable
    source: str = "coronet"
    target: str = "coronet"
    # The payload of a key is one argument or one reply, so the limits must admit it and both sides hold it.
    sends_keys_whole: bool = False

    @property
    def peer(self):
        return self.target if self.source == "coronet" else self.source

    @property
    def name(self):
        return self.title + ("" if self.peer == "coronet" else f"_{'to' if self.source == 'coronet' else 'from'}_{self.peer}")


RDB = Path("rdb", snapshot)
AOF = Path("aof", aof)
REWRITE = Path("rewrite", aof_rewrite)
SYNC = Path("sync", full_sync)
KEY_MOVE = Path("key_move", lambda trial: slot_move(trial, key_by_key))
DUMP = Path("dump", dump_and_restore, sends_keys_whole=True)
OWN_PATHS = [
    RDB, AOF, REWRITE, Path("rewrite_as_commands", aof_rewrite_as_commands), Path("aof_switched_on", aof_switched_on), SYNC,
    *(Path(f"sync_filled_{load}", lambda trial, load=load: full_sync(trial, load)) for load in ("disabled", "swapdb", "flushdb")),
    Path("slot_move", lambda trial: slot_move(trial, atomically)), KEY_MOVE,
    Path("passive_region", passive_region), Path("passive_region_cut", lambda trial: passive_region(trial, is_cut=True)),
    Path("active_region", active_region), DUMP,
]
WITH_REDIS = [RDB, AOF, REWRITE, SYNC, dataclasses.replace(KEY_MOVE, sends_keys_whole=True), DUMP]
PATHS = [
    *OWN_PATHS,
    *(dataclasses.replace(path, **{side: "redis"}) for path in WITH_REDIS for side in ("source", "target")),
    *(dataclasses.replace(path, source=peer) for path in (RDB, AOF, SYNC) for peer in ("redis8", "valkey")),
    *(dataclasses.replace(SYNC, target=peer) for peer in ("redis8", "valkey")),
    dataclasses.replace(RDB, target="redis8"),
]

# Each path at least once, each type alone, and three keys so large that holding one twice would show.
QUICK = {
    *(f"{path.name}-small-written" for path in OWN_PATHS),
    *(f"{name}-small-written" for name in ("sync_from_redis", "sync_to_redis", "key_move_to_redis", "rewrite_from_redis", "aof_to_redis")),
    *(f"{name}-small-idle" for name in ("rdb_to_redis", "rdb_from_redis", "dump_from_redis", "sync")),
    *(f"sync-alone:{kind}-idle" for kind in TYPES),
    "sync_from_redis-alone:hash-idle", "sync-large:list-written", "slot_move-large:hash-written", "passive_region-large:zset-written",
}


def sized(size):
    """The data set and the directives that a size stands for."""
    name, _, kind = size.partition(":")
    if name == "small":
        return Awkward(), LOW_LIMITS
    if name == "real":
        return Awkward(large_bytes=12 * MB, string_bytes=8 * MB, small_keys=50_000), {}
    if name == "alone":
        return Awkward(types=(kind,), alone=True), LOW_LIMITS
    total = {"large": 80 * MB, "huge": 300 * MB}[name]
    element = 4000 if name == "large" else 300 if kind == "list" else 1000
    return Awkward(large_bytes=total, element_bytes=element, string_bytes=total, types=(kind,), alone=True), {}


def rows():
    kinds = itertools.cycle(("list", "hash", "set", "zset", "stream", "string", "list"))
    modes = itertools.cycle(("idle", "written"))
    names = set(QUICK)
    for path in PATHS:
        # A written row does all that an idle one does, but allows more memory for strings.
        names.add(f"{path.name}-real-written")
        if path.peer == "coronet":
            names.add(f"{path.name}-small-idle")
        if path.title != "active_region" and (path.peer == "coronet" or (path.title, path.peer) == ("sync", "redis")):
            names.add(f"{path.name}-huge:{next(kinds)}-{next(modes)}")
    names.update(f"{path}-huge:list-written" for path in ("sync", "slot_move", "passive_region"))
    names.update(f"sync_to_{peer}-small-written" for peer in ("redis8", "valkey"))
    return [pytest.param(name, marks=[] if name in QUICK else [pytest.mark.long]) for name in sorted(names)]


@pytest.mark.quick("active_region-*", "aof-small-*", "slot_move-small-*", "sync-small-written", "sync-alone:hash-*", "sync-alone:string-*")
@pytest.mark.parametrize("row", rows())
def test_the_copy_is_whole(row, cluster):
    name, size, mode = row.split("-")
    [path] = [path for path in PATHS if path.name == name]
    data, limits = sized(size)
    data = dataclasses.replace(data, field_ttls=path.peer != "redis")
    cores = [(2, 1), (1, 2), (2, 3), (3, 2)][sum(row.encode()) % 4]
    print(f"{cores[0]} cores to {cores[1]}")
    trial = Trial(path, data, limits, mode == "written", cores, cluster)
    try:
        path.copy(trial)
    finally:
        for server in trial.servers:
            server.kill()
            print(f"--- {server.log}\n{server.log_end(15)}")
    # A long run would otherwise keep gigabytes until it ends.
    for server in trial.servers:
        shutil.rmtree(server.directory)


@pytest.mark.long
@pytest.mark.parametrize("path", [path.name for path in OWN_PATHS])
def test_with_every_value_compressed(path, cluster, compressing):
    test_the_copy_is_whole(f"{path}-small-written", cluster)
