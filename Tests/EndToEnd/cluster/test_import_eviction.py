"""Status 0 of an import or a restore tells the operator to switch the clients, so the target then has every key that the source keeps."""

import random

import pytest

from support.cluster import Cluster, admin, admin_running
from support.importing import AT_ONCE, BINARIES, endpoint, event, following, run, run_import
from support.memcached import Reference, say
from support.routing import Client
from support.waiting import wait_for

ROOM_MEGABYTES = 8
# In pages of 10 kB: what fits, what the plan lets pass although it does not fit, and more than twice the room.
FEW, MANY, FAR_TOO_MANY = 100, 1100, 2500
ADVICE = "--allow-eviction"
# The source's maxmemory and policy, the target's policy, and whether the source would have evicted whatever the target does.
POLICIES = [
    ("1gb", "noeviction", "allkeys-lru", False),
    ("1gb", "noeviction", "volatile-lru", False),
    (0, "allkeys-lru", "allkeys-lru", False),
    (0, "volatile-lru", "volatile-lru", False),
    ("1gb", "volatile-lru", "allkeys-lfu", False),
    ("1gb", "volatile-lru", "volatile-ttl", True),
    ("1gb", "allkeys-lru", "volatile-lru", True),
    ("1gb", "allkeys-lfu", "allkeys-lru", True),
]


def fill(server, count):
    chance = random.Random(count)
    with Client(server) as client:
        client.run_all([("SET", f"page:{number}", chance.randbytes(10_000), "EX", 5000) for number in range(count)])


def small(policy="allkeys-lru"):
    return {"maxmemory": f"{ROOM_MEGABYTES}mb", "maxmemory-policy": policy}


def key_count(server):
    return run(server, "DBSIZE")[0]


@pytest.fixture
def store(start):
    """A Redis with its defaults, which never evicts."""
    return start(AT_ONCE, binary=BINARIES["redis8"]())


@pytest.mark.quick("coronet-1gb-noeviction-allkeys-lru*")
@pytest.mark.parametrize(("limit", "policy", "target_policy", "is_cache"), POLICIES)
@pytest.mark.parametrize("kind", ["coronet", pytest.param("redis8", marks=pytest.mark.long)])
def test_the_status_says_whether_the_target_has_evicted_what_the_source_keeps(start, store, kind, limit, policy, target_policy, is_cache):
    target = start(small(target_policy), binary=BINARIES[kind]())
    run(store, f"CONFIG SET maxmemory {limit} maxmemory-policy {policy}")
    fill(store, MANY)
    output = run_import(target, store, status=0 if is_cache else 1)
    assert "the target has evicted" in output and (ADVICE in output) != is_cache
    assert 0 < key_count(target) < MANY


def test_a_coronet_source_that_never_evicts_is_a_store_too(start):
    source, target = start(AT_ONCE), start(small(), binary=BINARIES["redis8"]())
    fill(source, MANY)
    assert "the target has evicted" in run_import(target, source, status=1)


def test_a_store_that_fits_is_imported_with_a_warning_about_the_policy(start, store):
    target = start(small())
    fill(store, FEW)
    output = run_import(target, store, "--json")
    assert any("maxmemory-policy" in text for text in event(output, "plan")["warnings"])
    assert (event(output, "done")["evicted"], key_count(target)) == (0, FEW)


def test_a_store_that_is_far_too_large_is_refused_before_any_change_unless_eviction_is_allowed(start, store):
    target = start(small())
    fill(store, FAR_TOO_MANY)
    run(target, "SET precious 1")
    for options in (["--dry-run"], []):
        assert ADVICE in run_import(target, store, "--replace", *options, status=1)
    assert run(target, "KEYS *") == [(b"precious",)] and store.info("stats")["sync_full"] == "0"
    assert event(run_import(target, store, "--replace", "--json", ADVICE), "done")["evicted"] > 0


@pytest.mark.medium
def test_buffers_and_other_databases_of_the_source_refuse_nothing(start, store):
    fill(store, FAR_TOO_MANY)
    run(store, "SWAPDB 0 1")
    fill(store, FEW)
    with Client(store) as client:
        client.run_all([("SET", f"small:{number}", 1) for number in range(10_000)])
    assert event(run_import(start(small()), store, "--json", "--database", 0), "done")["evicted"] == 0


@pytest.mark.medium
def test_a_backup_that_fits_once_it_is_compressed_is_restored(cluster, folder):
    cluster.start(1, {**small(), "value-compression": "yes", "value-compression-idle": 0})
    [node] = cluster.form(primaries=1).nodes
    with Client(node) as client:
        for batch in range(20):
            client.run_all([("SET", f"page:{batch}:{number}", f"<p>{number}</p>" * 1000) for number in range(100)])
            wait_for(lambda batch=batch: int(node.info("compression")["compressed_values"]) >= 100 * batch)
    admin("backup", node.endpoint, folder / "backup")
    admin("restore", node.endpoint, folder / "backup", "--yes", "--replace")
    assert key_count(node) == 2000


def test_a_store_that_is_scanned_counts_too(start, store):
    fill(store, MANY)
    run(store, "ACL SETUSER default -psync -sync")
    assert "the target has evicted" in run_import(start(small()), store, status=1)


@pytest.mark.medium
@pytest.mark.parametrize("options", [(), ("--database", 0)], ids=["import mode", "checks"])
def test_a_store_that_outgrows_the_target_while_it_is_followed_is_no_success(start, store, options):
    target = start(small())
    with following(target, store, *options) as tool:
        tool.wait_until_caught_up()
        fill(store, MANY)
        if options:
            tool.wait_until(lambda: "will end with status 1" in tool.output)
            tool.process.terminate()
        assert ADVICE in tool.end(1)
    assert not tool.events("done")


@pytest.mark.medium
def test_the_operator_is_not_told_to_switch_to_a_target_that_lacks_keys(start, store):
    fill(store, MANY)
    with following(start(small()), store) as tool:
        tool.wait_until_caught_up()
        tool.process.terminate()
        tool.end(1)
    [caught_up] = tool.events("caught-up")
    assert caught_up["evicted"] > 0 and "Do not switch" in caught_up["message"]


@pytest.mark.medium
def test_a_target_that_will_evict_once_import_mode_ends_is_no_success(start, store):
    target = start({"maxmemory": "1gb", "maxmemory-policy": "allkeys-lru"})
    fill(store, MANY)
    with following(target, store) as tool:
        tool.wait_until_caught_up()
        run(target, f"CONFIG SET maxmemory {ROOM_MEGABYTES}mb")
        tool.process.terminate()
        assert ADVICE in tool.end(1)


@pytest.mark.quick("flags1-*")
@pytest.mark.parametrize(("flags", "options", "status"), [((), (), 0), (("-M",), (), 1), (("-M",), (ADVICE,), 0)])
def test_memcached_is_a_store_only_if_it_does_not_evict(start, flags, options, status):
    target, chance = start(small()), random.Random(1)
    with Reference(*flags) as source:
        lines = (line for number in range(MANY) for line in (f"set page:{number} 0 0 10000 noreply", chance.randbytes(5000).hex()))
        assert say(source, *lines) == []
        output = admin("import", endpoint(target), "--from", f"memcached://{endpoint(source)}", "--yes", *options, status=status)
    assert "the target has evicted" in output and 0 < key_count(target) < MANY


@pytest.fixture
def backup(folder):
    with Cluster() as old:
        old.start(1)
        fill(old.form(primaries=1).nodes[0], MANY)
        admin("backup", old.endpoints[0], folder / "backup")
    return folder / "backup"


@pytest.mark.medium
@pytest.mark.parametrize("policy", ["allkeys-lru", "volatile-lru"])
def test_a_backup_that_does_not_fit_is_refused_before_any_change_unless_eviction_is_allowed(cluster, backup, policy):
    cluster.start(1, small(policy))
    [node] = cluster.form(primaries=1).nodes
    run(node, "SET precious 1")
    restore = "restore", node.endpoint, backup, "--yes", "--replace"
    for options in (["--dry-run"], []):
        assert ADVICE in admin(*restore, *options, status=1)
    assert run(node, "KEYS *") == [(b"precious",)]
    assert "Warning: the cluster has evicted" in admin(*restore, ADVICE)
    assert 0 < key_count(node) < MANY


@pytest.mark.medium
def test_a_restore_during_which_the_cluster_evicts_is_no_success(cluster, backup):
    cluster.start(1, {"maxmemory": "1gb", "maxmemory-policy": "allkeys-lru"})
    [node] = cluster.form(primaries=1).nodes
    run(node, "CLIENT PAUSE 600000 WRITE")
    with admin_running("restore", node.endpoint, backup, "--yes") as process:
        wait_for(lambda: node.info("clients")["blocked_clients"] != "0", "the restore does not write", seconds=60)
        run(node, f"CONFIG SET maxmemory {ROOM_MEGABYTES}mb", "CLIENT UNPAUSE")
        output = process.communicate(timeout=150)[0]
    assert process.returncode == 1 and "has evicted" in output and ADVICE in output, output
