"""The Rails store under failures, on this machine's Rails and, in the long tier, on Debian 13's Rails 7.2 with redis-rb 5."""

import contextlib
import json
import socket
import subprocess
from pathlib import Path

import pytest

from support import programs, settings
from support.cluster import Cluster
from support.freezing import frozen
from support.server import Server
from support.stampede import entrance, fresh_keys
from support.waiting import wait_for

pytestmark = pytest.mark.medium

LIBRARY = Path(__file__).resolve().parents[3] / "Backends/ruby/lib"
CLIENTS = Path(__file__).resolve().parent / "backend_clients"
# The client's time-out in the tests that stop a server. A healthy server that misses it costs the test another try.
TIMEOUT_SECONDS = 0.5


def long(value):
    return pytest.param(value, marks=pytest.mark.long)


@pytest.fixture(scope="module", params=["host", long("debian-13")])
def ruby(request):
    """The command that runs a Ruby program with the gem."""
    programs.require("ruby" if request.param == "host" else "debootstrap")
    return [*([] if request.param == "host" else [CLIENTS / "debian-13"]), "ruby", "-I", LIBRARY]


@pytest.fixture(scope="module", params=["node", long("proxy"), long("cluster")])
def location(request):
    with entrance("2cores" if request.param == "node" else "proxy") as servers:
        yield url(servers.nodes[0] if request.param == "cluster" else servers.front), request.param


def url(*servers):
    return ",".join(f"redis://127.0.0.1:{server.port}" for server in servers)


def run(ruby, folder, program, *arguments):
    words = list(map(str, [*ruby, CLIENTS / program, *arguments]))
    done = subprocess.run(words, cwd=folder, stdout=subprocess.PIPE, text=True, timeout=1700)
    assert done.returncode == 0, done.stdout
    return done.stdout


@contextlib.contextmanager
def application(ruby, folder, *arguments):
    """Yields a function that calls a method of rails_outage.rb."""
    words = list(map(str, [*ruby, CLIENTS / "rails_outage.rb", *arguments]))
    with subprocess.Popen(words, cwd=folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        def ask(*request):
            print(json.dumps(request), file=process.stdin, flush=True)
            return json.loads(process.stdout.readline())
        try:
            yield ask
        finally:
            process.kill()


def fill(ask, keys):
    wait_for(lambda: not ask("misses", keys), "the fragments are not cached", seconds=90)
    ask("recover")


def test_a_lease_ends_on_every_path(ruby, location, tmp_path):
    run(ruby, tmp_path, "rails_leases.rb", *location, settings.by_tier(23, 1 if location[1] == "node" else 11))


def test_keys_tags_and_stale_entries(ruby, location, tmp_path):
    run(ruby, tmp_path, "rails_entries.rb", *location)


def test_an_application_observes_what_it_would_with_the_stock_store(ruby, location, node1, tmp_path):
    run(ruby, tmp_path, "rails_stock.rb", *location, url(node1))


def test_options_mean_what_they_do_in_the_stock_store(ruby, start, tmp_path):
    run(ruby, tmp_path, "rails_options.rb", url(start()), "node")


def test_every_removal_stops_a_load_and_wrapped_clients_keep_their_keys(ruby, location, tmp_path):
    run(ruby, tmp_path, "rails_removal.rb", *location)


def test_round_trips_do_not_grow_with_the_keys_of_a_batch(ruby, location, tmp_path):
    run(ruby, tmp_path, "rails_batches.rb", *location)


@pytest.mark.long
def test_the_framework_checks_pass(ruby, location, tmp_path):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        run(ruby, tmp_path, "rails_app.rb", *location, "checks", closed.getsockname()[1])


def test_the_store_is_ours_where_rails_would_return_its_own(ruby, node1, tmp_path):
    assert run(ruby, tmp_path, "rails_next.rb", url(node1)).split() == ["ActiveSupport::Cache::CoronetStore", "row"]


def test_a_hung_cache_costs_one_time_out_and_keeps_no_lease(ruby, tmp_path):
    with Server(cores=1) as node, application(ruby, tmp_path, url(node), "node") as ask:
        for pool in (None, 1):
            ask("boot", TIMEOUT_SECONDS, pool)
            fill(ask, fresh_keys(1))
            keys = fresh_keys(10)
            with frozen(node):
                assert ask("pages", 5, keys) == {"sent": 1, "errors": 50}
            ask("recover")
            assert int(node.info("coronet")["leases_active"]) == 0
            fill(ask, keys)


@pytest.mark.parametrize("kind", ["cluster", long("ring")])
def test_a_hung_node_costs_one_time_out_and_the_others_keep_serving(ruby, kind, tmp_path):
    with contextlib.ExitStack() as stack:
        nodes = two_shards(stack) if kind == "cluster" else [stack.enter_context(Server(cores=1)) for _ in range(2)]
        ask = stack.enter_context(application(ruby, tmp_path, url(*nodes), kind))
        ask("boot", TIMEOUT_SECONDS, 1)
        keys = fresh_keys(2) + [f"row{number}" for number in range(40)]
        fill(ask, keys)
        lost = keys_of(nodes[0], keys)
        with frozen(nodes[0]):
            assert ask("pages", 1, lost) == {"sent": 1, "errors": len(lost)}
            wait_for(lambda: ask("misses", keys) == lost, "the healthy node is not used", seconds=90)
            assert ask("pages", 1, lost)["sent"] == 0
        fill(ask, keys)


@pytest.mark.parametrize("fate", ["killed", "hung"])
def test_a_cluster_does_not_need_its_first_node(ruby, fate, tmp_path):
    with contextlib.ExitStack() as stack:
        nodes = two_shards(stack)
        ask = stack.enter_context(application(ruby, tmp_path, url(*nodes), "cluster"))
        ask("boot", TIMEOUT_SECONDS, 1)
        keys = fresh_keys(20)
        fill(ask, keys)
        kept = keys_of(nodes[1], keys)
        if fate == "killed":
            nodes[0].kill()
        else:
            stack.enter_context(frozen(nodes[0]))
        ask("boot", TIMEOUT_SECONDS, 1)
        wait_for(lambda: not ask("misses", kept), "the healthy node is not used", seconds=90)


def two_shards(stack):
    cluster = stack.enter_context(Cluster())
    cluster.start(2, {"cluster-node-timeout": 600_000}, cores=1)
    return cluster.form(primaries=2).nodes


def keys_of(node, keys):
    """Those of the keys whose fragments the node has."""
    with node.connect() as connection:
        names = {name.decode().removeprefix("shop:views/") for name in connection.ask("KEYS", "*")}
    found = [key for key in keys if key in names]
    assert found
    return found
