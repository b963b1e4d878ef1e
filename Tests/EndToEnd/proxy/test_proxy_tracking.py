"""CLIENT TRACKING through the proxy."""

import contextlib

import pytest

from support import settings
from support.cluster import FAILURE_DETECTION, Cluster, admin, eventually
from support.proxy import Proxy
from support.resp import encode, parse
from support.server import Server

EVERYTHING = None


@pytest.fixture(scope="module", params=[settings.CORONET, settings.REDIS], ids=["coronet", "redis"])
def nodes(request):
    with Cluster() as cluster:
        cluster.start(2, {"core-ports": "yes"}, binary=request.param)
        yield cluster.form(primaries=2).nodes


@pytest.fixture
def proxy(nodes):
    with Proxy("--cluster", nodes[0], "--cpus", "0,1") as proxy:
        assert proxy.ask("FLUSHALL") == b"OK"
        yield proxy


class Tracker:
    """A tracking connection, and the one that receives its invalidations."""

    def __init__(self, stack, proxy, options="", protocol=3, redirects=False):
        self.client = self.listener = stack.enter_context(proxy.connect(protocol=protocol, timeout=60))
        self.early = []
        if redirects:
            self.listener = stack.enter_context(proxy.connect(protocol=protocol, timeout=60))
            options += f" REDIRECT {self.listener.ask('CLIENT', 'ID')}"
            self.listener.ask("SUBSCRIBE", "__redis__:invalidate")
        assert self.ask("CLIENT", "TRACKING", "ON", *options.split()) == b"OK"

    def ask(self, *command):
        self.client.send(encode(*command))
        while (frame := self.client.read()).startswith(b">"):
            self.early.append(frame)
        return parse(frame)

    def next_keys(self):
        return parse(self.early.pop(0) if self.early else self.listener.read())[-1]

    def wait_for(self, wanted):
        """The keys that are invalidated until all of `wanted` are. A loaded machine may add a "drop everything"."""
        seen = set()
        while not wanted <= seen:
            seen |= {key.decode() for key in self.next_keys() or []}
        return seen


@pytest.fixture
def stack():
    with contextlib.ExitStack() as stack:
        yield stack


# The options; what the client sends for key k before another client writes it; whether it is told.
MODES = {
    "default": ("", ["GET k"], True),
    "not-read": ("", [], False),
    "mget": ("", ["MGET k other"], True),
    "transaction": ("", ["MULTI", "GET k", "EXEC"], True),
    "watched": ("OPTIN", ["WATCH k", "CLIENT CACHING YES", "MULTI", "GET k", "EXEC"], True),
    "script": ("", ["EVAL_RO return(redis.call('GET',KEYS[1])) 1 k"], True),
    "opted-in": ("OPTIN", ["CLIENT CACHING YES", "GET k"], True),
    "not-opted-in": ("OPTIN", ["CLIENT CACHING YES", "PING", "GET k"], False),
    "opted-out": ("OPTOUT", ["CLIENT CACHING NO", "GET k"], False),
    "not-opted-out": ("OPTOUT", ["CLIENT CACHING NO", "PING", "GET k"], True),
    "broadcast": ("BCAST", [], True),
    "other-prefix": ("BCAST PREFIX {", [], False),
}


@pytest.mark.parametrize(("protocol", "redirects"), [(3, False), (3, True), (2, True)])
def test_modes(proxy, nodes, protocol, redirects):
    for name, (options, lines, is_told) in MODES.items():
        keys = {next(node.keys(name)) for node in nodes}
        # In the slots of the keys, so their invalidations follow those of the keys.
        markers = {f"{{{key}}}end" for key in keys}
        with contextlib.ExitStack() as stack:
            tracker = Tracker(stack, proxy, options, protocol, redirects)
            for key in keys:
                for line in lines:
                    assert not isinstance(tracker.ask(*(key if word == "k" else word for word in line.split())), str)
            for marker in markers:
                if options == "OPTIN":
                    tracker.ask("CLIENT", "CACHING", "YES")
                tracker.ask("GET", marker)
            for key in [*keys, *markers]:
                assert proxy.ask("SET", key, 1) == b"OK"
            assert tracker.wait_for(markers) == markers | (keys if is_told else set()), name


@pytest.mark.parametrize("options", ["NOLOOP", "NOLOOP OPTIN", "NOLOOP BCAST"])
def test_noloop(proxy, stack, options):
    tracker = Tracker(stack, proxy, options)
    for key in ("{t}own", "{t}foreign"):
        if "OPTIN" in options:
            tracker.ask("CLIENT", "CACHING", "YES")
        tracker.ask("GET", key)
    assert tracker.ask("SET", "{t}own", 1) == proxy.ask("SET", "{t}foreign", 1) == b"OK"
    assert tracker.wait_for({"{t}foreign"}) == {"{t}foreign"}


def test_the_commands_reply_as_redis_does(proxy):
    lines = """CLIENT GETREDIR, CLIENT TRACKINGINFO, CLIENT CACHING YES, CLIENT TRACKING MAYBE, CLIENT TRACKING ON PREFIX a,
        CLIENT TRACKING ON REDIRECT 99999, CLIENT TRACKING ON OPTIN NOLOOP, CLIENT CACHING NO, CLIENT CACHING YES, CLIENT TRACKINGINFO,
        CLIENT TRACKING ON BCAST, CLIENT GETREDIR, CLIENT TRACKING OFF, CLIENT TRACKING ON BCAST PREFIX a PREFIX b, CLIENT TRACKINGINFO,
        RESET, CLIENT TRACKINGINFO""".split(",")
    with Server(settings.REDIS) as reference, reference.connect() as theirs, proxy.connect() as ours:
        for line in lines:
            assert ours.line(line) == theirs.line(line), line


def test_redirects_cross_threads_and_a_lost_target_is_reported(proxy, stack):
    trackers = [Tracker(stack, proxy, redirects=True) for _ in range(8)]
    for tracker in trackers:
        tracker.ask("MGET", "a", "b")
    proxy.ask("SET", "a", 1)
    for tracker in trackers:
        assert tracker.wait_for({"a"}) == {"a"}
        tracker.listener.close()
    eventually(lambda: proxy.info("clients")["connected_clients"] == "9", "the targets are still connected")
    proxy.ask("SET", "b", 1)
    assert {parse(tracker.client.read())[0] for tracker in trackers} == {b"tracking-redir-broken"}


def test_an_invalidation_passes_a_blocked_command_and_follows_an_older_reply(proxy, nodes, stack):
    slow, key = (next(node.keys()) for node in nodes)
    tracker = Tracker(stack, proxy)
    tracker.ask("MGET", slow, key)
    tracker.client.send(encode("BLPOP", "jobs", 0))
    proxy.ask("SET", key, "old")
    tracker.wait_for({key})
    proxy.ask("LPUSH", "jobs", 1)
    assert tracker.ask("PING") == [b"jobs", b"1"] and tracker.client.read() == b"+PONG\r\n"

    hits = nodes[1].info()["keyspace_hits"]
    with nodes[0].frozen():
        tracker.client.send(encode("GET", slow) + encode("GET", key))
        eventually(lambda: nodes[1].info()["keyspace_hits"] != hits, "the key has not been read")
        nodes[1].run("SET", key, "new")
        tracker.wait_for({key})
    while parse(tracker.client.read()) != b"old":
        pass
    assert tracker.next_keys() in ([key.encode()], EVERYTHING)


@pytest.mark.parametrize(("options", "protocol"), [("", 3), ("", 2), ("BCAST", 3)])
def test_a_lost_connection_drops_everything_and_tracking_resumes(proxy, nodes, stack, options, protocol):
    key = next(nodes[0].keys())
    tracker = Tracker(stack, proxy, options, protocol, redirects=protocol == 2)
    tracker.ask("GET", key)
    clients = [dict(field.split("=", 1) for field in line.split()) for line in nodes[0].run("CLIENT", "LIST").decode().splitlines()]
    # In RESP2 it is the connection that receives the invalidations that is lost.
    for client in clients:
        if "t" in client["flags"]:
            nodes[0].run("CLIENT", "KILL", "ID", client["redir"] if protocol == 2 else client["id"])
    assert tracker.next_keys() is EVERYTHING
    if options:
        assert tracker.next_keys() is EVERYTHING
    else:
        tracker.ask("GET", key)
    nodes[0].run("SET", key, 1)
    tracker.wait_for({key})


@pytest.mark.long
def test_a_silent_node_drops_everything(proxy, nodes, stack):
    tracker = Tracker(stack, proxy)
    tracker.ask("GET", next(nodes[0].keys()))
    with nodes[0].frozen():
        assert tracker.next_keys() is EVERYTHING


@pytest.mark.long
@pytest.mark.parametrize("event", ["crash", "failover", "slot-move"])
def test_no_cache_outlives_a_change_of_owner(cluster, stack, event):
    primary, other, _, replica = cluster.start(4, FAILURE_DETECTION if event == "crash" else {}, cores=1)
    cluster.form(primaries=3)
    key = next(primary.keys())
    proxy = stack.enter_context(Proxy("--cluster", other))
    reader, broadcast = Tracker(stack, proxy), Tracker(stack, proxy, "BCAST")
    assert reader.ask("GET", key) is None
    if event == "crash":
        primary.kill()
    elif event == "failover":
        replica.run("CLUSTER", "FAILOVER")
    else:
        admin("remove", primary, "--yes")
    assert reader.next_keys() is broadcast.next_keys() is EVERYTHING
    owners = [node for node in cluster.live if node is not primary]

    def is_tracked_at_the_new_owner():
        reader.ask("GET", key)
        return any(node.info("clients")["tracking_clients"] == "2" and node.ask("SET", key, 1) == b"OK" for node in owners)

    eventually(is_tracked_at_the_new_owner, "tracking has not followed the key")
    broadcast.wait_for({key})
    assert reader.ask("GET", key) == b"1"
    proxy.ask("SET", key, 2)
    reader.wait_for({key})


def test_an_invalidation_follows_a_reply_behind_a_read_that_waits_for_a_loader(cluster, stack):
    node = cluster.add({"stampede-prefix": "page:", "stampede-lease-ms": 600_000})
    cluster.form(primaries=1)
    proxy = stack.enter_context(Proxy("--cluster", node))
    assert node.run("SET", "key", "old") == b"OK"
    assert stack.enter_context(node.connect()).ask("GET", "page:1") is None
    tracker = Tracker(stack, proxy, "OPTIN")
    tracker.client.send(encode("GET", "page:1") + encode("CLIENT", "CACHING", "YES") + encode("GET", "key"))
    eventually(lambda: proxy.info("proxy")["proxy_waiting_reads"] == node.info()["tracking_total_keys"] == "1", "the read does not wait")
    node.run("SET", "key", "new")
    while parse(tracker.client.read()) != b"old":
        pass
    assert tracker.next_keys() in ([b"key"], EVERYTHING)
