"""`coronet cluster import` from memcached."""

import time

import pytest

from support.cluster import admin, admin_running
from support.importing import endpoint, event
from support.memcached import Reference, say, with_port
from support.routing import Client
from support.waiting import wait_for

YEAR = 365 * 86400


@pytest.fixture
def sources():
    with Reference() as first, Reference() as second:
        yield first, second


def arguments(target, sources, *options):
    urls = (word for each in sources for word in ("--from", f"memcached://{endpoint(each)}"))
    return "import", endpoint(target), *urls, "--yes", *options


def store(server, keys, value="hello", flags=0, ttl=0):
    assert say(server, *(line for key in keys for line in (f"set {key} {flags} {ttl} {len(value)} noreply", value))) == []


def ttl(server, key):
    return int(say(server, f"mg {key} t")[0].partition(" t")[2])


def test_keys_flags_and_ttls_arrive_and_nothing_is_overwritten(start, sources):
    target = with_port(start, cores=2)
    for number, source in enumerate(sources):
        store(source, (f"page:{number}:{each}" for each in range(2000)))
    store(sources[0], ["50%/a+b", "é"], flags=4294967295, ttl=5000)
    store(sources[0], ["empty"], value="")
    store(sources[0], ["large"], value="x" * 900_000)
    store(sources[1], ["newer"], value="stale")
    now = int(next(line for line in say(sources[0], "stats") if line.startswith("STAT time")).split()[2])
    store(sources[1], ["lasting"], ttl=now + YEAR)
    assert say(sources[1], "ms YSBiAA== 1 b", "x") == ["HD"]
    store(target, ["newer"], value="fresh")

    assert "Imported 4006 keys; 1 were on the target already." in admin(*arguments(target, sources))
    for line in ("get 50%/a+b é empty large", "get page:0:1999"):
        assert say(target, line) == say(sources[0], line)
    assert say(target, "mg YSBiAA== b v", "mg newer v") == ["VA 1", "x", "VA 5", "fresh"]
    assert 4800 < ttl(target, "é") <= 5001 and YEAR - 200 < ttl(target, "lasting") <= YEAR + 2 and 1600 < ttl(target, "empty") <= 3600
    assert "fetch=no" in say(sources[1], "me page:1:0")[0]
    assert '"newer" has another value' in admin(*arguments(target, sources, "--dry-run", "--verify", "all"), status=1)


@pytest.mark.medium
def test_a_slow_import_does_not_hold_up_the_source(start, sources):
    """The listing is larger than the sockets' buffers. memcached keeps a lock while it cannot send it."""
    target, keys = start(), [f"page:{number}" for number in range(150_000)]
    store(sources[0], keys, value="x")
    with admin_running(*arguments(target, sources, "--rate", 0.01)), Client(target) as client:
        wait_for(lambda: client.run("DBSIZE"), "nothing is copied", seconds=60)
        wait_for(lambda: "STAT lru_crawler_running 0" in say(sources[0], "stats"), "the listing is still under way")
        assert len(say(sources[0], *(f"mg {key}" for key in keys[::50]))) == 3000


def test_a_server_that_restarts_is_no_success(start, sources):
    target = start()
    store(sources[0], range(3000), value="x" * 1000)
    with admin_running(*arguments(target, sources, "--rate", 0.2)) as tool, Client(target) as client:
        wait_for(lambda: client.run("DBSIZE"), "nothing is copied")
        sources[0].kill()
        sources[0].start()
        assert tool.wait(60) == 1 and "has restarted" in tool.stdout.read()


def test_max_ttl_bounds_the_life_of_every_key(start, sources):
    target = with_port(start)
    for key, seconds in {"none": 0, "long": 5000, "short": 300}.items():
        store(sources[0], [key], ttl=seconds)
    assert "no differences" in admin(*arguments(target, sources, "--max-ttl", 1000, "--verify"))
    assert all(800 < ttl(target, key) <= 1000 for key in ("none", "long")) and ttl(target, "short") <= 301


def test_keys_without_a_ttl_get_one_of_30_to_60_minutes_and_the_report_says_so(start, sources):
    target, keys = start(cores=2), [f"page:{number}" for number in range(300)]
    store(sources[0], keys[:100])
    store(sources[1], keys[100:])
    store(sources[0], ["long"], ttl=50_000)
    began = time.time()
    output = admin(*arguments(target, sources, "--json", "--verify", "all"))
    with Client(target) as client:
        *deadlines, long = client.run_all([("EXPIRETIME", key) for key in [*keys, "long"]])
    assert began + 1799 <= min(deadlines) and max(deadlines) <= time.time() + 3601 and long > began + 49_000
    # The database need not reload them all at once.
    assert max(deadlines) - min(deadlines) > 900
    done = event(output, "done")
    assert done["given_ttl"] == len(keys) and "--max-ttl" in done["message"] and "30 to 60 minutes" in done["message"]


def test_the_report_counts_the_keys_without_a_ttl_and_the_target_keeps_its_own(start, sources):
    def given(target, *options):
        return event(admin(*arguments(target, sources, "--json", *options)), "done")["given_ttl"]

    store(sources[0], ["first", "second", "kept"])
    store(sources[0], ["timed", "other"], ttl=5000)
    assert given(start(), "--max-ttl", 1000) == 0
    target = with_port(start)
    store(target, ["kept"], value="fresh")
    assert given(target) == 3 and ttl(target, "kept") == -1


@pytest.mark.medium
def test_a_killed_import_is_run_again_into_a_cluster(cluster, sources):
    def key_count():
        with Client(nodes[0]) as first, Client(nodes[1]) as second:
            return first.run("DBSIZE") + second.run("DBSIZE")

    cluster.start(2)
    nodes = cluster.form(primaries=2).nodes
    store(sources[0], range(3000), value="x" * 1000, flags=7)
    with admin_running(*arguments(nodes[0], sources, "--rate", 0.2)):
        wait_for(key_count, "nothing is copied")
    assert "no differences" in admin(*arguments(nodes[0], sources, "--verify", "all"))
    assert key_count() == 3000


def test_a_server_that_stays_away_ends_it_with_an_error(start, sources):
    target = start()
    store(sources[0], range(3000), value="x" * 1000)
    with admin_running(*arguments(target, sources, "--rate", 0.2, "--timeout", 1)) as tool, Client(target) as client:
        wait_for(lambda: client.run("DBSIZE"), "nothing is copied")
        sources[0].kill()
        assert tool.wait(60) == 1 and "gave up" in tool.stdout.read()
        sources[0].start()
