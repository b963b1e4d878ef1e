"""Signals, the loss of the source and a full target strike an import in any phase. The operator repairs nothing.

Afterwards the keys on the target must have their true deadlines, and all servers their settings. That holds for every instant, so it
does not matter if the import has moved on to the next phase. A seed fixes the shapes, the phase and the faults, but not their timing.
To repeat a run of the long tier: CORONET_SEED=N pytest test_import_interruptions.py -k 'random and coronet-redis8-0'
"""

import contextlib
import random
import signal

import pytest

from support import settings
from support.freezing import frozen
from support.import_sides import TAGS, Sharded, Standalone
from support.import_traffic import Traffic
from support.importing import BINARIES, DELAY_MILLIS, following, is_in_import_mode, run, run_import
from support.routing import Client, Router
from support.waiting import wait_for

PAIRS = [("redis8", "coronet"), ("valkey", "coronet"), ("coronet", "redis8"), ("coronet", "valkey")]
PHASES = ["plan", "copy", "follow", "finish", "quiet", "verify"]
FAULTS = ["SIGINT", "SIGINT", "SIGHUP", "SIGKILL", "dead source", "frozen source", "full target", "evicting target"]
# At 2 MB/s the copy takes a second.
SESSIONS, SESSION_BYTES = 4000, 500
DEADLINE = 4_000_000_000_000


def fill(side, chance):
    """Each session has a deadline of its own, and every tenth has it on a hash field."""
    with Router(side.primaries) as router:
        for first, tag in enumerate(TAGS):
            commands = []
            for number in range(first, SESSIONS, len(TAGS)):
                key, value, expiry = f"{tag}session:{number}", chance.randbytes(SESSION_BYTES), ("PXAT", DEADLINE + number)
                commands.append(("SET", key, value, *expiry) if number % 10 else ("HSETEX", key, *expiry, "FIELDS", 1, "f", value))
            router.owner(tag.encode()).run_all(commands)


def deadlines_by_key(side):
    """The deadlines of each key and of its fields."""
    found = {}
    for server in side.primaries:
        with Client(server) as client:
            keys = client.run("KEYS", "*")
            kinds, times = (client.run_all([(command, key) for key in keys]) for command in ("TYPE", "PEXPIRETIME"))
            for key, kind, time in zip(keys, kinds, times, strict=True):
                fields = client.run("HKEYS", key) if kind == b"hash" else ()
                of_fields = client.run("HPEXPIRETIME", key, "FIELDS", len(fields), *fields) if fields else ()
                found[key] = [each for each in (time, *of_fields) if each > 0]
    return found


def keys_with_wrong_deadlines(found):
    """The traffic's keys may be in any state that they had on the source, but not postponed."""
    wrong = []
    for key, deadlines in found.items():
        _, is_session, number = key.partition(b"session:")
        is_postponed = any(0 <= each - DELAY_MILLIS < 2 * DEADLINE for each in deadlines)
        if is_postponed or (is_session and deadlines != [DEADLINE + int(number)]):
            wrong.append((key, deadlines))
    return wrong


def configuration(side):
    replies = {server.port: run(server, "CONFIG GET *")[0] for server in side.members}
    return {(port, *pair) for port, words in replies.items() for pair in zip(words[::2], words[1::2], strict=True)}


class Trial:
    """One import, and what is done to it. Closing `losses` wakes a frozen source."""

    def __init__(self, tool, source, target, losses):
        self.tool, self.source, self.target, self.losses = tool, source, target, losses
        self.is_asked_to_end = self.is_source_frozen = False

    def wait_until(self, condition):
        wait_for(lambda: condition() or self.tool.process.poll() is not None, "the import does not get there", seconds=120, every=0.002)

    def phases(self, traffic, chance):
        """Leads the import on, and yields at a random place in each of `PHASES`."""
        node = self.target.primary
        self.wait_until(lambda: self.tool.lines)
        yield "plan"
        count = chance.randint(1, SESSIONS // len(self.target.primaries) // 2)
        self.wait_until(lambda: run(node, "DBSIZE")[0] >= count)
        yield "copy"
        self.tool.wait_until_caught_up()
        traffic.go_on(chance.randint(1, 100))
        yield "follow"
        self.strike("SIGINT")
        self.wait_until(lambda: self.tool.events("finishing"))
        yield "finish"
        traffic.stop.set()
        yield "quiet"
        self.wait_until(lambda: self.tool.events("done"))
        yield "verify"

    def strike(self, fault):
        if fault.startswith("SIG"):
            self.tool.process.send_signal(signal.Signals[fault])
            self.is_asked_to_end = True
        elif fault == "dead source":
            for server in self.source.members:
                server.kill()
        elif fault == "frozen source":
            self.is_source_frozen = True
            for server in self.source.members:
                self.losses.enter_context(frozen(server))
        else:
            policy = "noeviction" if fault == "full target" else "allkeys-lru"
            for server in self.target.primaries:
                limit = int(server.info("memory")["used_memory"]) * 2 // 3
                run(server, f"CONFIG SET maxmemory {limit} maxmemory-policy {policy}")

    def has_ended_without_verifying(self):
        """Once the import is done, its verification waits for `--timeout`, or for another Ctrl-C."""
        if self.tool.events("done"):
            self.strike("SIGINT")
        return self.tool.process.poll() is not None

    def end(self):
        if not self.is_asked_to_end:
            self.strike("SIGINT")
        if self.is_source_frozen:
            wait_for(self.has_ended_without_verifying, "the import waits for its source", seconds=90)
        status = self.tool.process.wait(90)
        self.tool.reader.join()
        return status


def interrupt(kinds, phase, faults, chance, shapes=(Standalone,)):
    source, target = (chance.choice(shapes)(BINARIES[kind](), chance.choice((1, 2)), {}) for kind in kinds)
    # With this option, a single Coronet node is not put into import mode either.
    options = chance.choice([(), ("--database", 0)])
    print(f"{type(source).__name__} to {type(target).__name__} {options}: {faults} in the phase {phase}")
    with source, target:
        fill(source, chance)
        before = configuration(source) | configuration(target)
        with (Traffic(source, target, [9 if "valkey" in kinds else 8], chance.random()) as traffic, contextlib.ExitStack() as losses,
              following(target.primary, source.primary, "--rate", 2, "--timeout", 3600, "--verify", "all", *options) as tool):
            trial = Trial(tool, source, target, losses)
            assert phase in trial.phases(traffic, chance)
            assert tool.process.poll() is None or phase in ("finish", "quiet", "verify"), tool.output
            with frozen(tool):
                during = configuration(source) | configuration(target)
                trial.strike(faults[0])
            for fault in faults[1:]:
                trial.strike(fault)
            traffic.stop.set()
            status = trial.end()
        if "dead source" in faults:
            for server in source.members:
                server.start()
        wait_for(lambda: not any(map(is_in_import_mode, target.members)), "import mode does not end", seconds=60)
        for server in target.primaries:
            run(server, "CONFIG SET maxmemory 0 maxmemory-policy noeviction")
        found = deadlines_by_key(target)
        wrong = keys_with_wrong_deadlines(found)
        assert not wrong, f"status {status}, and {len(wrong)} of {len(found)} keys have wrong deadlines, such as {wrong[:3]}"
        changed = (during | configuration(source) | configuration(target)) - before
        assert not changed
        assert status in (0, 1, -signal.SIGINT, -signal.SIGHUP, -signal.SIGKILL)
        # A target that gets its limit once the import is done may still evict.
        if status == 0 and ("evicting target" not in faults or phase not in ("finish", "quiet", "verify")):
            assert sum(b"session:" in key for key in found) == SESSIONS


@pytest.mark.medium
@pytest.mark.parametrize(("target", "phase", "faults"), [
    ("redis8", "quiet", ["dead source", "SIGKILL"]),
    pytest.param("redis8", "finish", ["dead source"], marks=pytest.mark.long),
    pytest.param("redis8", "verify", ["frozen source"], marks=pytest.mark.long),
    pytest.param("redis8", "follow", ["full target", "SIGHUP"], marks=pytest.mark.long),
    pytest.param("valkey", "copy", ["SIGKILL"], marks=pytest.mark.long)])
def test_chosen_faults_leave_true_deadlines(target, phase, faults):
    interrupt(("coronet", target), phase, faults, random.Random(phase))


@pytest.mark.quick("redis8")
@pytest.mark.parametrize("kind", ["redis8", "valkey"])
def test_a_hash_never_arrives_without_the_ttls_of_its_fields(kind):
    """A refusal ends the import at the place where a crash can."""
    with Standalone(BINARIES["coronet"](), 1, {}) as source, Standalone(BINARIES[kind](), 1, {}) as target:
        run(source.primary, f"HSETEX session PXAT {DEADLINE} FIELDS 2 a 1 b 2")
        run(target.primary, "ACL SETUSER default -hpexpireat")
        assert "NOPERM" in run_import(target.primary, source.primary, status=1)
        assert deadlines_by_key(target) == {}
        run(target.primary, "ACL SETUSER default +hpexpireat")
        run_import(target.primary, source.primary)
        assert deadlines_by_key(target) == {b"session": [DEADLINE] * 2}


@pytest.mark.medium
def test_a_hash_with_many_field_ttls_needs_no_room_for_all_their_commands():
    with Standalone(BINARIES["coronet"](), 1, {}) as source, Standalone(BINARIES["redis8"](), 1, {}) as target:
        run(source.primary, *(f"HSETEX big PXAT {DEADLINE + number} FIELDS 1 f{number} v" for number in range(50_000)))
        run(target.primary, "CONFIG SET maxmemory 16mb")
        run_import(target.primary, source.primary)
        assert sorted(deadlines_by_key(target)[b"big"]) == list(range(DEADLINE, DEADLINE + 50_000))


@pytest.mark.long
@pytest.mark.parametrize("number", range(len(PHASES)))
@pytest.mark.parametrize(("source", "target"), PAIRS)
def test_random_faults_leave_true_deadlines(source, target, number):
    seed = settings.seed()
    print(f"seed {seed}")
    chance = random.Random(f"{source} {target} {seed} {number}")
    interrupt((source, target), PHASES[number], chance.sample(FAULTS, chance.randint(1, 3)), chance, (Standalone, Standalone, Sharded))
