"""A Django or Rails program sees with the backends of Backends/ what it sees with the framework's own, through crashes and restarts."""

import contextlib
import json
import os
import random
import select
import signal
import socket
import subprocess
import sys
import threading
from pathlib import Path

import pytest

from support import programs, settings
from support.stampede import entrance
from support.waiting import wait_for

pytestmark = pytest.mark.medium

BACKENDS = Path(__file__).resolve().parents[3] / "Backends"
CLIENTS = Path(__file__).resolve().parent / "backend_clients"
# A lease lasts 600 seconds and is renewed every 20 ms, so it ends only when a test moves the node's clock.
PATIENT = {"lease": 900, "wait": 1800}
LEASE_SECONDS = 600
TUNING = {"renewal.RENEWALS_PER_LEASE": 30_000, "invalidations.EXIT_SECONDS": 600}
SAVING = {"save": "3600 1"}
# A value expires when the clock moves by twice this, and at no other time.
TTL_SECONDS = 1_000_000


@pytest.fixture(params=["django", "rails", pytest.param("debian-13", marks=pytest.mark.long)])
def framework(request):
    if request.param != "django":
        programs.require("ruby" if request.param == "rails" else "debootstrap")
    if request.param == "debian-13":
        # Its first run installs the system, which takes longer than a program may be silent.
        subprocess.run([CLIENTS / "debian-13", "true"], check=True)
    return request.param


class Program:
    """A process of django_calls.py or rails_calls.rb. Calling it makes a request."""

    def __init__(self, process, log):
        self.process, self.log = process, log
        assert self.reply() == "ready"

    def __call__(self, *request):
        self.send(*request)
        return self.reply()

    def send(self, *request):
        self.process.stdin.write(json.dumps(request).encode() + b"\n")

    def reply(self):
        line = select.select([self.process.stdout], [], [], 120)[0] and self.process.stdout.readline()
        assert line, f"the program does not answer\n{self.log.read_text()}"
        return json.loads(line)

    def die_loading(self, key):
        """A forked worker is killed in its loader, unless the key is cached. Returns what the call gave until then."""
        worker = self("fork")
        reply = self("load", key)
        os.kill(worker, signal.SIGKILL)
        assert self.reply() == -signal.SIGKILL
        return reply


@pytest.fixture
def launch(framework, tmp_path_factory):
    with contextlib.ExitStack() as stack:
        def launch(port, backend="ours", options=PATIENT, tuning=TUNING, host=()):
            command = [sys.executable, "-B", CLIENTS / "django_calls.py"]
            if framework != "django":
                system = [] if framework == "rails" else [CLIENTS / "debian-13"]
                command = [*system, "ruby", "-I", BACKENDS / "ruby/lib", CLIENTS / "rails_calls.rb"]
            arguments = [f"redis://127.0.0.1:{port}", backend, json.dumps(options if backend == "ours" else {}), json.dumps(tuning), *host]
            # Tests/Versions/run chooses redis-py and Django by PYTHONPATH.
            path = os.pathsep.join(filter(None, [str(BACKENDS / "python"), os.environ.get("PYTHONPATH")]))
            log = tmp_path_factory.mktemp("program") / "log"
            process = stack.enter_context(subprocess.Popen(
                [*command, *arguments], cwd=log.parent, env={**os.environ, "PYTHONPATH": path}, bufsize=0, start_new_session=True,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=stack.enter_context(log.open("w"))))
            # The group includes forked workers.
            stack.callback(lambda: process.poll() is None and os.killpg(process.pid, signal.SIGKILL))
            return Program(process, log)
        yield launch


def ask(node, *words):
    with node.connect(timeout=60) as connection:
        return connection.ask(*words)


def advance(seconds, *nodes):
    for node in nodes:
        assert ask(node, "DEBUG", "ADVANCE-CLOCK", seconds * 1000) == b"OK"


def renewals(node):
    return int(node.info("commandstats").get("cmdstat_lease.extend", "calls=0").split(",")[0].removeprefix("calls="))


def outlast_lease(*nodes, leases=1):
    """Moves the clocks past the option `lease`, in steps between which each node's leases are renewed."""
    for _ in range(3):
        advance(LEASE_SECONDS * 2 // 3, *nodes)
        for node in nodes:
            enough = renewals(node) + leases
            wait_for(lambda node=node, enough=enough: renewals(node) >= enough, "the lease is not renewed", seconds=90, every=0.005)


def is_leased(node, key):
    return ask(node, "LEASE.GET", key, 600_000)[0] == b"busy"


class Comparison:
    """Makes each call on both backends, which have a node each."""

    KEYS = [f"key{number}" for number in range(6)]

    def __init__(self, seed, start, launch):
        self.random, self.history = random.Random(seed), []
        self.nodes = [start(SAVING, cores=2), start(SAVING)]
        self.ours, self.stock = launch(self.nodes[0].port), launch(self.nodes[1].port, "stock")

    def both(self, *request):
        self.history.append(request)
        reply = self.stock(*request)
        assert self.ours(*request) == reply != "raised", self.history
        self.ours("settle")
        return reply

    def value(self):
        return self.random.choice([None, len(self.history), f"row {len(self.history)}", [len(self.history)]])

    def call(self, keys=KEYS):
        key, some, ttl = self.random.choice(keys), self.random.sample(keys, 3), self.random.choice([None, TTL_SECONDS])
        self.both(*self.random.choice([
            ("get", key), ("has", key), ("delete", key), ("get_many", some), ("delete_many", some), ("set", key, self.value(), ttl),
            ("add", key, self.value(), ttl), ("set_many", {name: self.value() for name in some}, ttl), ("fetch", key, self.value(), ttl),
            ("fetch_many", some, self.value(), ttl)]))

    def slow_load(self):
        key = self.random.choice(self.KEYS)
        self.both("delete", key)
        assert self.both("load", key) == "loading"
        self.call([other for other in self.KEYS if other != key])
        outlast_lease(self.nodes[0])
        self.both("return", self.value())
        self.both("fetch", key, "later")

    def killed_worker(self):
        key = self.random.choice(self.KEYS)
        self.both("delete", key)
        assert self.ours.die_loading(key) == self.stock.die_loading(key) == "loading"
        advance(LEASE_SECONDS + 200, *self.nodes)
        self.both("fetch", key, self.value())
        self.both("fetch", key, "later")

    def restart(self):
        """Meanwhile a transaction commits. The framework has no tags, so its program deletes the key once it can."""
        key = self.random.choice(self.KEYS)
        self.both("delete", key)
        self.both("fetch", key, "old", None, "tag")
        for node in self.nodes:
            node.stop()
        assert self.ours("commit", "tag") == ["callback"]
        for node in self.nodes:
            node.start()
        self.stock("delete", key)
        self.ours("settle")
        self.both("fetch", key, "new")

    def expiry(self):
        advance(2 * TTL_SECONDS, *self.nodes)


@pytest.mark.parametrize("seed", range(settings.by_tier(2, 10)))
def test_random_calls_slow_loaders_and_restarts_give_the_same_results(start, launch, seed):
    comparison = Comparison(seed, start, launch)
    steps = [comparison.call] * 150 + [comparison.slow_load, comparison.killed_worker, comparison.restart, comparison.expiry] * 2
    comparison.random.shuffle(steps)
    for step in steps:
        comparison.history.append(step.__name__)
        step()
        comparison.both("get_many", comparison.KEYS)


@contextlib.contextmanager
def interleaving(node, between):
    """Yields the port of a relay for one client, which passes its commands on one at a time and calls `between` after each."""
    def relay():
        with listener.accept()[0] as client, client.makefile("rb") as requests, node.connect(timeout=60) as server:
            while head := requests.readline():
                words = [requests.read(int(requests.readline()[1:]) + 2)[:-2] for _ in range(int(head[1:]))]
                reply = server.command(*words)
                between()
                client.sendall(reply)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=relay, daemon=True).start()
        yield listener.getsockname()[1]


PAIR = ["{a}page", "{b}etag"]


def test_nobody_sees_half_of_a_call_that_writes_several_keys(start, launch, framework):
    node, seen = start(cores=2), set()
    # Django has no `fetch_multi`, and Rails 7.2's own `write_multi` is not atomic.
    writes = [("set_many", dict.fromkeys(PAIR, 1), ttl) for ttl in (None, TTL_SECONDS)] if framework == "django" else [
        ("fetch_many", PAIR, 1), *[("set_many", dict.fromkeys(PAIR, 1), None)] * (framework == "rails")]
    with interleaving(node, lambda: seen.add(ask(node, "EXISTS", *PAIR))) as port:
        program = launch(port, tuning={})
        for write in writes:
            program(*write)
            program("delete_many", PAIR)
    assert seen == {0, 2}


def test_a_call_that_reads_several_keys_sees_no_half_of_a_write(start, launch, framework):
    node = start(cores=2)
    writer, versions = launch(node.port, "stock"), iter(range(1000))
    with interleaving(node, lambda: writer("set_many", dict.fromkeys(PAIR, next(versions)), None)) as port:
        program = launch(port)
        program("get", "other")
        for read in [("get_many", PAIR), *[("fetch_many", PAIR, "loaded")] * (framework != "django")]:
            page, etag = program(*read).values()
            assert page == etag != "loaded"


def test_several_keys_are_stored_through_a_proxy_that_refuses_their_transaction(launch):
    with entrance("proxy") as servers:
        program = launch(servers.front.port)
        assert program("fetch_many", PAIR, 1) == program("get_many", PAIR) == dict.fromkeys(PAIR, 1)
        program("set_many", dict.fromkeys(PAIR, 2), TTL_SECONDS)
        assert program("get_many", PAIR) == dict.fromkeys(PAIR, 2)
        assert program.log.read_text() == ""


@pytest.mark.parametrize("options", [{}, {"lease": 3600}], ids=["defaults", "long-lease"])
def test_the_lease_of_a_killed_worker_ends_well_before_others_stop_waiting(start, launch, options):
    node = start()
    assert launch(node.port, options=options, tuning={}).die_loading("key") == "loading"
    advance(5, node)
    assert not is_leased(node, "key")


def test_a_worker_renews_its_own_lease_without_the_pool_and_not_its_parents(start, launch):
    node = start()
    program = launch(node.port)
    assert program("load", "parent's") == "loading"
    program("fork")
    os.kill(program.process.pid, signal.SIGSTOP)
    assert [program("load", "key"), program("hold_connection")] == ["loading", "holding"]
    outlast_lease(node, leases=2)
    assert not is_leased(node, "parent's")
    assert [program("return", None), program("return", "row"), program("get", "key")] == [None, "row", "row"]


@pytest.mark.parametrize("framework, host", [("django", "gevent"), ("django", "asyncio")], indirect=["framework"])
def test_a_loader_that_blocks_the_event_loop_keeps_its_lease(start, launch, host):
    node = start()
    program = launch(node.port, host=[host])
    assert program("load", "key") == "loading"
    outlast_lease(node)
    assert [program("return", "row"), program("get", "key")] == ["row", "row"]


@pytest.mark.parametrize("kind", ["cluster", "proxy"])
def test_leases_are_renewed_on_every_shard(launch, kind):
    with entrance("proxy") as servers:
        program = launch((servers.front if kind == "proxy" else servers.nodes[0]).port, options={**PATIENT, "cluster": kind == "cluster"})
        assert [program("load", key) for key in PAIR] == ["loading"] * 2
        outlast_lease(*servers.nodes)
        assert [program("return", "row"), program("return", "row"), program("get_many", PAIR)] == ["row", "row", dict.fromkeys(PAIR, "row")]


@pytest.mark.parametrize("framework", ["rails", pytest.param("debian-13", marks=pytest.mark.long)], indirect=True)
def test_a_slow_batch_keeps_the_leases_of_all_its_keys(start, launch):
    node = start()
    program = launch(node.port)
    assert program("load_many", PAIR) == "loading"
    outlast_lease(node, leases=2)
    assert program("return", "row") == "loading"
    assert program("return", "row") == program("get_many", PAIR) == dict.fromkeys(PAIR, "row")


def test_quick_loads_share_one_thread_and_send_no_renewals(start, launch):
    node = start()
    program = launch(node.port, tuning={})
    assert [program("fetch", f"key{number}", number) for number in range(20)] == list(range(20))
    # The first lease shows whether the node renews leases.
    assert (renewals(node), program("count_renewers")) == (1, 1)


def test_a_hung_loader_loses_its_lease(start, launch):
    node = start()
    program = launch(node.port, options={"lease": 0.2}, tuning={"renewal.LOAD_SECONDS_MAX": 0})
    assert program("load", "key") == "loading"
    wait_for(lambda: not is_leased(node, "key"), seconds=90)


def test_a_load_has_the_option_lease_on_a_node_that_does_not_renew(start, launch):
    node = start({"rename-command": ["LEASE.EXTEND", ""]})
    program = launch(node.port)
    for key in PAIR:
        assert program("load", key) == "loading"
        advance(LEASE_SECONDS + 1, node)
        assert [program("return", "row"), program("get", key)] == ["row", "row"]
    assert len(program.log.read_text().splitlines()) == 1 and "does not renew leases" in program.log.read_text()
    node.stop()
    upgraded = start(port=node.port)
    assert [program("get", "key"), program("fetch", "first", "row"), program("load", "key")] == [None, "row", "loading"]
    advance(LEASE_SECONDS + 200, upgraded)
    assert not is_leased(upgraded, "key")


def test_redis_caches_every_value_that_has_no_tags(redis, launch):
    program = launch(redis.port)
    assert [program("load", "slow", TTL_SECONDS), program("return", "row"), program("fetch", "slow", "later")] == ["loading", "row", "row"]
    assert ask(redis, "TTL", "slow") > TTL_SECONDS / 2
    assert [program("fetch_many", PAIR, value) for value in (1, 2)] == [dict.fromkeys(PAIR, 1)] * 2
    assert program.log.read_text() == ""
    assert [program("fetch", "tagged", value, None, "tag") for value in ("é", "later")] == ["é", "later"]
    assert "unknown command" in program.log.read_text()


@pytest.mark.parametrize("is_forked", [False, True])
def test_a_process_delivers_its_invalidations_before_it_exits(start, launch, is_forked):
    node = start(SAVING)
    program = launch(node.port)
    assert program("fetch", "price", "old", None, "tag") == "old"
    node.stop()
    if is_forked:
        assert program("commit", "parent's") == ["callback"]
        program("fork")
    assert program("commit", "tag") == ["callback"]
    program.send("return", None)
    node.start()
    assert (program.reply() if is_forked else program.process.wait(120)) == 0
    assert ask(node, "EXISTS", "price") == 0


@pytest.mark.parametrize("framework", ["django"], indirect=True)
@pytest.mark.parametrize("does_return", [False, True])
def test_a_gevent_worker_tries_its_invalidations_at_exit_and_then_ends(start, launch, does_return):
    node = start(SAVING)
    program = launch(node.port, tuning={"invalidations.EXIT_SECONDS": 600 * does_return}, host=["gevent"])
    assert program("fetch", "price", "old", None, "tag") == "old"
    node.stop()
    assert program("commit", "tag") == ["callback"]
    program.send("return", None)
    if does_return:
        node.start()
    assert program.process.wait(120) == 0
    assert ask(node, "EXISTS", "price") == 0 if does_return else "the process exits" in program.log.read_text()


def test_a_gevent_worker_that_has_just_held_a_lease_ends_without_a_crash():
    """The garbage makes Python's shutdown last until the thread that renews wakes."""
    program = """
import gevent.monkey; gevent.monkey.patch_all()
import time
from coronet_cache.renewal import Renewer
renewer = Renewer(lambda: None, False, 0.05, 1)
renewer._renew = lambda: None
renewer.hold(("key", 1))
time.sleep(0.005)
garbage = [{number: [number]} for number in range(100_000)]
"""
    environment = {**os.environ, "PYTHONPATH": str(BACKENDS / "python")}
    assert [subprocess.run([sys.executable, "-c", program], env=environment, timeout=120).returncode for _ in range(8)] == [0] * 8


def test_an_invalidation_is_repeated_on_a_cluster(launch):
    with entrance("proxy") as servers:
        program = launch(servers.nodes[0].port, options={**PATIENT, "cluster": True})
        assert [program("fetch", key, "old", None, "tag") for key in PAIR] == ["old"] * 2
        for node in servers.nodes:
            ask(node, "ACL", "SETUSER", "default", "-tag.invalidate")
        assert [program("commit", "tag"), program("get_many", PAIR)] == [["callback"], dict.fromkeys(PAIR, "old")]
        for node in servers.nodes:
            ask(node, "ACL", "SETUSER", "default", "+tag.invalidate")
        assert [program("settle"), program("get_many", PAIR)] == [None, {}]


def test_an_invalidation_that_cannot_be_kept_raises_or_at_exit_is_logged(start, launch, framework):
    node = start()
    program = launch(node.port, tuning={"invalidations.PENDING_MAX": 1, "invalidations.EXIT_SECONDS": 0})
    node.stop()
    assert [program("commit", tag) for tag in ("first", "first", "second")] == [["callback"], ["callback"], "raised"]
    program.send("return", None)
    assert program.process.wait(120) == 0
    assert "which is repeated" in program.log.read_text()
    assert framework == "django" or "invalidate_tags failed" in program.log.read_text()
    [line] = [line for line in program.log.read_text().splitlines() if "the process exits" in line]
    assert "first" in line


def test_an_invalidation_that_is_always_refused_does_not_block_the_others(start, launch):
    node = start()
    program = launch(node.port)
    assert program("fetch", "price", "old", None, "tag") == "old"
    ask(node, "ACL", "SETUSER", "default", "resetkeys", "~price")
    assert [program("commit", tag) for tag in ("forbidden", "tag")] == [["callback"]] * 2
    ask(node, "ACL", "SETUSER", "default", "~*tag")
    wait_for(lambda: ask(node, "EXISTS", "price") == 0, seconds=90)
