"""Random writes during a slow import, while links break and either side fails over or moves slots. Both sides must end up equal.

A seed fixes the shape of each side, the events and the commands, but not their timing.
To repeat a run of the long tier: CORONET_SEED=N pytest test_import_differential.py -k 'pair and redis8-coronet-0'
"""

import collections
import contextlib
import random
import re
import time

import pytest

from support import settings
from support.digest import differences, digest
from support.import_sides import Sharded, Standalone
from support.import_traffic import SHORT_TTL_MILLIS_MAX, Traffic
from support.importing import BINARIES, following, run
from support.routing import Router
from support.waiting import wait_for

PAIRS = [("redis8", "coronet"), ("valkey", "coronet"), ("coronet", "coronet"), ("coronet", "redis8"), ("coronet", "valkey")]
VERSIONS = {"redis8": 8, "valkey": 9}
# The copy takes 1.5 s, which is longer than any short TTL.
PAGES, PAGE_BYTES, MEGABYTES_PER_SECOND = 300, 10_000, 2
SOURCE_LIMIT = {"maxmemory": "48mb", "maxmemory-policy": "allkeys-lru"}
EVENT_COUNT = 4
# Tags are read from DUMP, whose bytes differ between servers. A replica does not count the entries that a group has read.
IGNORED = ("tags", "entries read")


def fill(side, chance):
    with Router(side.primaries) as router:
        for number in range(PAGES):
            key = b"page:%d" % number
            assert router.send(key, [("SET", key, chance.randbytes(PAGE_BYTES), "EX", 5000)])[1] == [b"OK"]


def contents(side):
    """A HyperLogLog stands for its count, because its encoding and its cached count may differ.

    Consumers without pending entries are left out, because Redis and Valkey do not always tell their replicas of them.
    So is the one without a name, which holds for Redis what XNACK has given back. Its pending entries are compared."""
    found = digest(*side.primaries)
    with Router(side.primaries) as router:
        for (_, key), entry in found.items():
            for consumers in entry.get("consumers", {}).values():
                consumers[:] = [(name, pending) for name, pending in consumers if name and pending]
            if entry["type"] == "string" and (client := router.owner(key)).run("GETRANGE", key, 0, 3) == b"HYLL":
                count = client.ask("PFCOUNT", key)
                entry.update(length=0, contents=count if isinstance(count, int) else "damaged")
    return found


def assert_equal(source, target):
    """Redis and Valkey count expired hash fields until they have reclaimed them, so a difference must last."""
    def are_equal():
        lines[:] = differences(contents(source), contents(target), IGNORED, target.deadline_slack_millis)
        return not lines

    lines, end = [], time.monotonic() + 2
    wait_for(lambda: are_equal() or time.monotonic() > end, seconds=60)
    if lines and not are_equal():
        clients = collections.defaultdict(list)
        for line in lines:
            clients[match[1] if (match := re.search(r"'(?:\{.\})?(\w+):", line)) else "other"].append(line)
        reports = [f"{name}: {len(own)} keys differ\n  " + "\n  ".join(own[:5]) for name, own in clients.items()]
        pytest.fail("\n".join(reports), pytrace=False)


def evicted_keys(side):
    return sum(int(server.info("stats")["evicted_keys"]) for server in side.primaries)


def import_under_events(source_kind, target_kind, seed, *options):
    chance = random.Random(f"{source_kind} {target_kind} {seed}")
    source, target = (
        chance.choice((Standalone, Standalone, Sharded))(BINARIES[kind](), chance.choice((1, 2)), directives)
        for kind, directives in [(source_kind, SOURCE_LIMIT), (target_kind, {})])
    sides = {"source": source, "target": target}
    events = [(name, chance.choice(sides[name].EVENTS)) for name in chance.choices(list(sides), (3, 2), k=EVENT_COUNT)]
    # A large source takes minutes to find an expired key, and sends no DEL for it until then.
    reclaims_keys, events_during_copy = chance.random() < 0.3, chance.randint(0, 2)
    shapes = " to ".join(f"{type(side).__name__} with {side.cores} cores" for side in sides.values())
    print(f"seed {seed}: {shapes}, active expiry {reclaims_keys}, {events}, {events_during_copy} of them during the copy")

    versions = [VERSIONS[kind] for kind in (source_kind, target_kind) if kind in VERSIONS] or [8]
    with source, target:
        fill(source, chance)
        source.set_active_expiry(reclaims_keys)
        with contextlib.ExitStack() as stack:
            with Traffic(source, target, versions, seed) as traffic:
                traffic.go_on(100)
                tool = stack.enter_context(
                    following(target.primary, source.primary, "--rate", MEGABYTES_PER_SECOND, "--timeout", 40, *options))
                tool.wait_until(lambda: tool.events("progress"))
                for number, (name, event) in enumerate(events):
                    if number == events_during_copy:
                        tool.wait_until_caught_up()
                    # The count ends with the process.
                    assert evicted_keys(source) == 0
                    print(name, event)
                    getattr(sides[name], event)()
                    traffic.go_on(chance.randint(100, 300))
            last_deadline = time.time() + SHORT_TTL_MILLIS_MAX / 1000
            tool.process.terminate()
            status = tool.process.wait(120)
        print(f"{traffic.steps} random writes; {len(traffic.accepted)} different commands were accepted")
        assert evicted_keys(source) == 0
        source.set_active_expiry(True)
        wait_for(lambda: time.time() > last_deadline)
        # The differences say more than the status.
        assert_equal(source, target)
        assert status == 0


@pytest.mark.medium
@pytest.mark.parametrize(("source", "target", "seed"), [
    ("redis8", "coronet", 2), ("valkey", "coronet", 9), ("coronet", "redis8", 3), ("coronet", "valkey", 10)])
def test_the_copy_is_equal(source, target, seed):
    import_under_events(source, target, seed)


@pytest.mark.medium
@pytest.mark.parametrize("seed", [2, *(pytest.param(seed, marks=pytest.mark.long) for seed in (1, 3, 4))])
def test_the_copy_is_equal_outside_import_mode(seed):
    """A single node is not put into that mode if a database is named."""
    import_under_events("redis8", "coronet", seed, "--database", 0)


@pytest.mark.quick("Standalone")
@pytest.mark.parametrize("shape", [Standalone, Sharded])
def test_a_function_library_that_is_under_way_reaches_the_targets_next_primary(shape):
    with Standalone(settings.CORONET, 1, {}) as source, shape(settings.CORONET, 1, {}) as target:
        with following(target.primary, source.primary, "--timeout", 40) as tool:
            tool.wait_until_caught_up()
            run(target.primary, "CONFIG SET min-replicas-to-write 5")
            with source.primary.connect() as client:
                assert client.ask("FUNCTION", "LOAD", "#!lua name=late\nredis.register_function('late', function() end)") == b"late"
            tool.wait_until(lambda: "refused a function library" in tool.output)
            target.kill_primary()
            tool.process.terminate()
            assert tool.process.wait(120) == 0, tool.output
        assert_equal(source, target)


@pytest.mark.long
@pytest.mark.parametrize("number", range(4))
@pytest.mark.parametrize(("source", "target"), PAIRS)
def test_the_copy_is_equal_for_each_pair(source, target, number):
    import_under_events(source, target, settings.seed() + number)
