"""What clients make a node hold shows in used_memory, counts toward maxmemory-clients, and has a bound."""

import re
from contextlib import ExitStack, suppress

import pytest

from support import regions, settings
from support.cluster import eventually
from support.memcached import Reference, say, with_port
from support.ports import free_port
from support.resp import ConnectionClosed, ErrorReply, encode, parse
from support.slots import keys_on_each_core
from support.waiting import wait_for

pytestmark = pytest.mark.memory_limited

MIB = 1 << 20
CLIENTS = 40


def _names(client, count, size):
    return [f"{client}:{number}:".ljust(size, "x") for number in range(count)]


def _one_by_one(command, count, size):
    return lambda client: [(*command, name) for name in _names(client, count, size)]


# What each of the clients sends; about 300 KB of memory each.
HELD_BY_CLIENTS = {
    "long channels": _one_by_one(["SUBSCRIBE"], 300, 1000),
    "short channels": _one_by_one(["SUBSCRIBE"], 1200, 10),
    "patterns": _one_by_one(["PSUBSCRIBE"], 300, 1000),
    "shard channels": _one_by_one(["SSUBSCRIBE"], 300, 1000),
    "long blocked keys": lambda client: [("BLPOP", *_names(client, 300, 1000), 0)],
    "short blocked keys": lambda client: [("BLPOP", *_names(client, 1500, 10), 0)],
    "long watched keys": lambda client: [("WATCH", *_names(client, 150, 1000))],
    "short watched keys": lambda client: [("WATCH", *_names(client, 1200, 10))],
    "MULTI": lambda client: [("MULTI",), *_one_by_one(["GET"], 240, 1000)(client)],
    "prefixes": lambda client: [
        ("CLIENT", "TRACKING", "ON", "BCAST", *[word for name in _names(client, 250, 1000) for word in ("PREFIX", name)])],
    "names": _one_by_one(["CLIENT", "SETNAME"], 1, 300_000),
    "library names": _one_by_one(["CLIENT", "SETINFO", "LIB-NAME"], 1, 300_000),
}
HELD_BY_THE_NODE = {
    "tracked keys": lambda client: [("CLIENT", "TRACKING", "ON"), *_one_by_one(["GET"], 300, 1000)(client)],
    "scripts": lambda client: [("SCRIPT", "LOAD", f"return '{name}'") for name in _names(client, 8, 20_000)],
    "functions": lambda client: [(
        "FUNCTION", "LOAD",
        f"#!lua name=l{client}\nredis.register_function('f{client}', function() return '{'x' * 150_000}{client}' end)")],
}


def _used(server):
    return int(server.info("memory")["used_memory"])


def _settled_rss(server):
    with server.connect() as client:
        client.ask("MEMORY", "PURGE")
    return server.rss()


def _send(server, client, commands):
    """Returns when the node has run the commands, or has blocked the client."""
    if commands[0][0] != "BLPOP":
        assert not any(reply.startswith(b"-") for reply in client.pipeline(commands))
        return

    def figures():
        info = server.info()
        return int(info["blocked_clients"]), int(info["evicted_clients"])

    before = figures()
    client.send(encode(*commands[0]))
    wait_for(lambda: figures() != before)


@pytest.mark.quick("patterns", "long watched keys", "MULTI")
@pytest.mark.parametrize("kind", [*HELD_BY_CLIENTS, *HELD_BY_THE_NODE])
def test_counted_growth_agrees_with_resident_growth(start, kind):
    server = start({"huge-pages": "no", "receive-buffers": 16}, cores=2)
    work = (HELD_BY_CLIENTS | HELD_BY_THE_NODE)[kind]
    resident, used = _settled_rss(server), _used(server)
    with ExitStack() as stack:
        for number in range(CLIENTS):
            _send(server, stack.enter_context(server.connect(timeout=60)), work(number))
        grown, counted = _settled_rss(server) - resident, _used(server) - used
        assert grown > 5 * MIB
        assert 0.6 * grown < counted < 1.6 * grown
    with server.connect() as client:
        client.pipeline([("SCRIPT", "FLUSH"), ("FUNCTION", "FLUSH")])
    wait_for(lambda: _used(server) - used < 2 * MIB, "the memory was not given back")


@pytest.mark.quick("patterns", "long watched keys", "MULTI")
@pytest.mark.parametrize("kind", HELD_BY_CLIENTS)
def test_maxmemory_clients_covers_it(start, kind):
    server = start({"maxmemory-clients": "1mb"}, cores=2)
    with ExitStack() as stack:
        bystander = stack.enter_context(server.connect())
        for number in range(10):
            with suppress(ConnectionError, ConnectionClosed):  # evicted while it sends
                _send(server, stack.enter_context(server.connect(timeout=60)), HELD_BY_CLIENTS[kind](number))
        wait_for(lambda: int(server.info("stats")["evicted_clients"]) >= 5)
        assert bystander.command("PING") == b"+PONG\r\n"


@pytest.mark.medium
@pytest.mark.parametrize("owners", [(0,), (1,), (0, 1)], ids=str)
def test_a_blocking_request_is_held_once_while_it_waits_for_a_script(start, owners):
    server = start({"huge-pages": "no", "receive-buffers": 16, "busy-reply-threshold": 3_600_000, "connection-migration": "no"}, cores=2)
    held = keys_on_each_core(2, 1)
    with ExitStack() as stack:
        holder, other, *clients = (stack.enter_context(server.connect(timeout=60)) for _ in range(2 + CLIENTS))
        identities = [client.ask("CLIENT", "ID") for client in clients]
        resident = _settled_rss(server)
        holder.send(encode("EVAL", "while true do redis.call('GET', KEYS[1]) redis.call('GET', KEYS[2]) end", 2, *held))
        wait_for(lambda: "cmdstat_get" in server.info("commandstats"), "the script does not start")
        own = [(b"{%s}%d" % (held[owners[-1]], number)).ljust(MIB, b"x") for number in range(CLIENTS)]
        for client, identity, key in zip(clients, identities, own, strict=True):
            client.send(encode("BLPOP", held[owners[0]], key, 0))
            wait_for(lambda who=identity: b"cmd=blpop" in other.ask("CLIENT", "LIST", "ID", who), "the request is not read")
        assert server.rss() - resident < 1.6 * CLIENTS * MIB
        assert other.ask("SCRIPT", "KILL") == b"OK"
        for number, (client, key) in enumerate(zip(clients, own, strict=True)):
            assert other.ask("RPUSH", key, number) == 1
            assert parse(client.read()) == [key, b"%d" % number]


def test_the_logs_do_not_keep_long_client_names(start):
    with start({"slowlog-log-slower-than": 0}).connect() as client:
        client.pipeline([("CLIENT", "SETNAME", "n" * 100_000), ("AUTH", "nobody", "wrong"), ("SET", "k", 1)])
        assert client.ask("SLOWLOG", "GET", 1)[0][5] == b"n" * 1024
        assert 4096 < len(client.command("ACL", "LOG")) < 5000


def test_scripts_do_not_push_out_the_cache(start):
    server = start({"maxmemory": "32mb", "maxmemory-policy": "allkeys-lru"})
    with server.connect(timeout=60) as client:
        client.pipeline([("SET", number, b"x" * 100_000) for number in range(100)])
        for name in _names("eval", 150, 100_000):
            assert client.ask("EVAL", f"return #'{name}'", 0) == 100_000
        replies = [client.ask("SCRIPT", "LOAD", f"return #'{name}'") for name in _names("load", 150, 100_000)]
        assert not isinstance(replies[20], ErrorReply) and replies[-1].startswith("OOM the script cache holds 4 MiB")
        assert client.command("SET", "more", 1) == b"+OK\r\n"
        assert client.ask("DBSIZE") == 101


def test_scripts_that_are_evaluated_first_are_loaded_only_up_to_the_limit(start):
    server = start({"maxmemory": "32mb", "maxmemory-policy": "allkeys-lru"})
    with server.connect(timeout=60) as client:
        texts = [f"return #'{name}'" for name in _names("both", 60, 100_000)]
        replies = [client.pipeline([("EVAL", text, 0), ("SCRIPT", "LOAD", text)])[1] for text in texts]
        assert replies[20].startswith(b"$40") and replies[-1].startswith(b"-OOM the script cache holds 4 MiB")
        assert client.command("SCRIPT", "LOAD", texts[0]) == replies[0]


def test_slow_subscribers_are_evicted_and_the_publisher_is_not(start, cores):
    server = start({"maxmemory-clients": "8mb"}, cores=cores)
    with ExitStack() as stack:
        publisher = stack.enter_context(server.connect(timeout=60))
        for _ in range(20):
            stack.enter_context(server.connect(receive_buffer=4096)).command("SUBSCRIBE", "news")
        replies = publisher.pipeline([("PUBLISH", "news", b"x" * 100_000)] * 200)
        assert (replies[0], replies[-1]) == (b":20\r\n", b":0\r\n")
        assert server.info("stats")["evicted_clients"] == "20"


def test_cluster_messages_wait_for_nodes_conf_up_to_a_bound(cluster):
    sender, receiver = cluster.add({"cluster-node-timeout": 60_000}, cores=2), cluster.add({"cluster-node-timeout": 60_000})
    cluster.form(primaries=2)
    with sender.connect(timeout=60) as publisher, receiver.connect(timeout=60) as subscriber:
        subscriber.command("SUBSCRIBE", "news")
        obstacle = sender.directory / "nodes.conf.tmp"
        eventually(lambda: sender.ask("CLUSTER", "SAVECONFIG") == b"OK", "nodes.conf was not saved")
        obstacle.mkdir()
        # Frames that carry a new epoch may leave only when that is on disk.
        for node in (receiver, sender):
            eventually(lambda: len({peer.cluster_info()["cluster_current_epoch"] for peer in (sender, receiver)}) == 1, "epochs differ")
            node.ask("CLUSTER", "BUMPEPOCH")
        replies = [publisher.ask("PUBLISH", "news", b"%04d" % number + b"x" * 500_000) for number in range(50)]
        accepted = replies.count(0)
        assert 30 < accepted < 40 and all(reply.startswith("MISCONF") for reply in replies[accepted:])
        obstacle.rmdir()
        assert [int(parse(subscriber.read())[2][:4]) for _ in range(accepted)] == list(range(accepted))
        eventually(lambda: publisher.ask("PUBLISH", "news", "last") == 0, "PUBLISH stayed refused")
        assert parse(subscriber.read())[2] == b"last"


def test_pipelined_cluster_messages_arrive_in_order_from_every_core(cluster):
    sender, receiver = cluster.add(cores=2), cluster.add()
    cluster.form(primaries=2)
    with receiver.connect(timeout=60) as subscriber:
        subscriber.command("SUBSCRIBE", "news")
        for _ in range(6):
            with sender.connect(timeout=60) as publisher:
                assert publisher.pipeline([("PUBLISH", "news", number) for number in range(300)]) == [b":0\r\n"] * 300
                assert publisher.ask("EVAL", "return redis.call('PUBLISH', 'news', 300)", 0) == 0
                assert publisher.pipeline([("MULTI",), ("PUBLISH", "news", 301), ("EXEC",)])[-1] == b"*1\r\n:0\r\n"
            assert [int(parse(subscriber.read())[2]) for _ in range(302)] == list(range(302))


FLOODS = {
    "DEL": lambda key: ("DEL", key),
    "DEL across cores": lambda key: ("DEL", key, key + "2"),
    "SET that expires": lambda key: ("SET", key, 1, "PX", 1),
}


@pytest.mark.medium
@pytest.mark.parametrize(("flood", "count", "size"), [
    *[(flood, 8000, 1500) for flood in FLOODS],
    pytest.param("DEL", 200_000, 10, marks=pytest.mark.long),
    pytest.param("DEL across cores", 200_000, 10, marks=pytest.mark.long),
])
def test_tombstones_do_not_push_out_the_cache(start, flood, count, size):
    limits = {"maxmemory": "16mb", "maxmemory_policy": "allkeys-lru", "region_prefix": "m:"}
    server = start(regions.directives("east", {"west": free_port()}, **limits), cores=2)
    regions.ask(server, "SET", "m:first", 1)
    with server.connect(timeout=settings.by_tier(60, 300)) as client:
        client.pipeline([("SET", f"m:page:{number}", b"x" * 8000) for number in range(800)])
        keys = _names("m", count, size)
        for first in range(0, count, 500):
            replies = client.pipeline([FLOODS[flood](key) for key in keys[first:first + 500]])
            assert not any(reply.startswith(b"-") for reply in replies)
            # Expired keys go every 64 ms. A fast client fills the node with them meanwhile, before they leave any tombstone.
            wait_for(lambda: int(re.search(r"expires=(\d+)", server.info("keyspace")["db0"])[1]) <= 500, "no keys expire", every=0.002)
        assert server.info("stats")["evicted_keys"] == "0"
        assert client.command("SET", "m:last", 1) == b"+OK\r\n"


@pytest.mark.medium
def test_deleted_values_stay_deleted_when_their_tombstones_exceed_the_share(start):
    ports = [free_port(run=3), free_port(run=3)]
    limits = {"maxmemory": "16mb", "maxmemory_policy": "allkeys-lru", "region_prefix": "m:"}
    with regions.WideArea(ports) as network:
        east = start(regions.directives("east", {"west": network.ports[ports[1]]}, **limits), port=ports[0], cores=2)
        west = start(regions.directives("west", {"east": network.ports[ports[0]]}, **limits), port=ports[1])
        regions.ask(east, "MSET", "m:{0}value", "old", "m:{0}counter", 100)
        regions.drain(east, west)
        network.cut()
        regions.ask(west, "MSET", "m:{0}value", "stale", "m:{0}counter", 200)
        regions.ask(east, "DEL", "m:{0}value", "m:{0}counter")
        with east.connect(timeout=60) as client:
            client.pipeline([("DEL", key) for key in _names("m", 2000, 1500)])
        wait_for(lambda: regions.ask(east, "HEXISTS", "__region__:{0}", "m:{0}counter") == 0, "the tombstone stayed", seconds=60)
        assert regions.ask(east, "INCR", "m:{0}counter") == 1
        network.heal()
        for server in (east, west):
            regions.wait_for_state(server, "streaming")
        regions.drain(east, west)
        assert [regions.ask(server, "MGET", "m:{0}value", "m:{0}counter") for server in (east, west)] == [[None, b"1"]] * 2


class FullMemcached(Reference):
    """Has 2 MB, and refuses writes instead of evicting."""

    def arguments(self):
        return [*super().arguments(), "-M", "-m", "2"]


@pytest.mark.parametrize("size", [400_000, 2_000_000], ids=["no memory", "too large"])
def test_a_refused_memcached_write_removes_the_old_value_as_memcached_does(start, cores, size):
    server = with_port(start, {"maxmemory": "4mb", "proto-max-bulk-len": "1mb", "appendonly": "yes"}, cores=cores)
    requests = [f"{verb} KEY 0 0 {size}" for verb in ("set", "add", "replace", "append", "prepend")]
    requests += [f"cas KEY 0 0 {size} 1", f"set KEY 0 0 {size} noreply"]
    requests += [f"ms KEY {size} {flags}" for flags in ("T0", "C1", "ME", "MA", "MR")]
    keys = [f"k{number}" for number in range(len(requests))]
    with FullMemcached() as reference:
        for cache in (reference, server):
            for key in keys:
                assert say(cache, f"set {key} 0 0 3", "old") == ["STORED"]
            filled = [say(cache, f"set filler{number} 0 0 400000", "x" * 400_000) for number in range(12)]
            assert filled[-1] == ["SERVER_ERROR out of memory storing object"]
        with server.connect() as client:
            client.ask("CONFIG", "SET", "maxmemory", "1mb")
        for key, request in zip(keys, requests, strict=True):
            lines = (request.replace("KEY", key), "x" * size, f"get {key}")
            assert say(server, *lines) == say(reference, *lines), request
        server.stop()
        server.start()
        assert say(server, "get " + " ".join(keys)) == say(reference, "get " + " ".join(keys))


@pytest.mark.parametrize("commands", [
    [("CLIENT", "SETNAME", "n" * 100_000)],
    [("CLIENT", "SETNAME", "n" * 100_000), ("RESET",)],
    [("CLIENT", "SETINFO", "LIB-NAME", "n" * 100_000)],
    [("CLIENT", "SETINFO", "LIB-VER", "n" * 100_000)],
], ids=["name", "reset", "library", "version"])
def test_a_replaced_name_is_freed(start, commands):
    server = start({"huge-pages": "no", "receive-buffers": 16, "slowlog-log-slower-than": -1})
    with server.connect(timeout=60) as client:
        before = _settled_rss(server)
        for _ in range(200):
            client.pipeline(commands)
        assert _settled_rss(server) - before < 10 * MIB
