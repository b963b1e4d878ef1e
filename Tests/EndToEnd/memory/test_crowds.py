"""Crowds that read or write a few values at once evict nothing, and keep the process near its limit."""

import random
from contextlib import ExitStack

import pytest

from support import crowds, settings, tls
from support.memcached import say, store, with_port
from support.ports import free_port
from support.replication import with_cores
from support.resp import Connection, ConnectionClosed, encode
from support.waiting import wait_for

MIB = 1 << 20
LIMIT = 64 * MIB
CLIENTS = 150
RESP_FORMS = ["GET", "MGET", "MULTI"]
MEMCACHED_FORMS = ["get", "gat 0", "mg", "mg N0", "binary"]


def filled(start, cores, is_secure=False, **directives):
    """A cache that is just too empty to evict once it has 6 MiB more."""
    directives |= {"maxmemory": LIMIT, "maxmemory-policy": "allkeys-lru"}
    if is_secure:
        directives |= {"tls-port": free_port(), "tls-memcached": "yes", **tls.identity().directives}
    node = with_port(start, directives, cores=cores)
    node.resp = ("127.0.0.1", directives["tls-port"]) if is_secure else node.address
    with node.connect() as client:
        for first in range(0, 5000, 500):
            client.pipeline([("SET", f"row:{number}", "r" * 10_000) for number in range(first, first + 500)])
    return node


def growth_max(node, is_secure):
    """What docs/memory.md states."""
    info = node.info()
    cores = int(info["cores"])
    budget = 4 * MIB * cores + (LIMIT - int(info["shard_bytes"])) // 2
    return budget + 12 * MIB * cores + CLIENTS * ((128 + 192 * is_secure) << 10)


def run_crowd(node, address, plans, chance, is_secure=False, is_burst=False):
    """In a burst of MGETs, nobody reads before some have to wait."""
    context = tls.identity().context() if is_secure else None
    members = [crowds.Member(address, plan, chance.choice([16 << 10, 64 << 10, MIB]), context) for plan in plans]
    node.forget_peak()
    before = node.rss()
    if is_burst:
        crowds.ask_at_once(members)
        wait_for(lambda: int(node.info()["buffer_waiters"]) > 0)
    crowds.run(members)
    info = node.info()
    assert info["evicted_keys"] == "0"
    divided = 3 * sum(len(plan[0].request) for plan in plans) if is_burst else 0
    assert node.peak_rss() - before < growth_max(node, is_secure) + divided
    wait_for(lambda: node.info()["shard_bytes_lent"] == node.info()["buffer_waiters"] == "0")


@pytest.mark.each_value_once()
@pytest.mark.parametrize("cores", [1, 2])
@pytest.mark.parametrize("is_secure", [False, True], ids=["plain", "TLS"])
@pytest.mark.parametrize("writers", [0, 0.3, 1], ids=["readers", "both", "writers"])
@pytest.mark.parametrize("form", RESP_FORMS + MEMCACHED_FORMS)
def test_a_crowd_costs_no_key(start, form, writers, is_secure, cores):
    chance = random.Random(f"{settings.seed()} {form} {writers} {is_secure} {cores}")
    node = filled(start, cores, is_secure)
    sizes = [chance.randrange(500_000, 1_000_000) for _ in range(3)] + [int(600 * 100 ** chance.random()) for _ in range(12)]
    items = [(b"shared:%d" % number, chance.randbytes(size)) for number, size in enumerate(sizes)]
    with node.connect() as client:
        client.pipeline([("SET", *item) for item in items])
    writes = [crowds.write(form, *item) for item in items[:4]]

    def exchange():
        if chance.random() < writers:
            return chance.choice(writes)
        return crowds.read(form, [chance.choice(items[:3])] if chance.random() < 0.5 else chance.choices(items[3:], k=60))

    plans = [[exchange(), exchange()] for _ in range(CLIENTS)]
    run_crowd(node, node.resp if form in RESP_FORMS else node.memcached, plans, chance, is_secure)


@pytest.mark.parametrize("directives", [{}, {"appendonly": "yes"}, {"client-output-buffer-limit": "normal 32mb 0 0"}], ids=str)
def test_readers_of_a_collection_wait_for_room(start, cores, directives):
    chance = random.Random(settings.seed())
    node = filled(start, cores, **directives)
    elements = [chance.randbytes(5000) for _ in range(160)]
    with node.connect() as client:
        client.ask("RPUSH", "feed", *elements)
        client.ask("CONFIG", "RESETSTAT")
    feed = crowds.Exchange(encode("LRANGE", "feed", 0, -1), (encode(*elements),))
    length = crowds.Exchange(encode("LLEN", "feed"), (b":160\r\n",))
    run_crowd(node, node.address, [[feed, length, feed] for _ in range(CLIENTS)], chance)
    info = node.info()
    assert int(info["buffer_waits"]) > 0
    assert info["cmdstat_lrange"].startswith(f"calls={2 * CLIENTS},") and int(info["keyspace_hits"]) == 3 * CLIENTS


@pytest.mark.each_value_once()
@pytest.mark.parametrize("cores", [1, 2, 8])
@pytest.mark.parametrize("tag", [b"", b"{one}"], ids=["any shard", "one shard"])
@pytest.mark.parametrize("kind", ["short", "large request", "compressed"])
def test_readers_of_values_that_cannot_be_pinned_wait_for_room(start, kind, tag, cores):
    chance = random.Random(f"{settings.seed()} {kind} {tag}")
    is_compressed = kind == "compressed"
    count, digits = 50 if is_compressed else 2500, 25 if kind == "large request" else 4
    node = filled(start, cores, **with_cores(cores))
    sizes = [chance.randrange(10_000, 30_000) if is_compressed else chance.choice([0, 511, 512, *range(400, 420)]) for _ in range(count)]
    items = [(b"%s%0*d" % (tag, digits, number), (chance.randbytes(8) * size)[:size]) for number, size in enumerate(sizes)]
    with node.connect() as client:
        client.pipeline([("SET", *item) for item in items])
        if is_compressed:
            client.ask("CONFIG", "SET", "value-compression", "yes", "value-compression-idle", 0)
            wait_for(lambda: int(node.info()["compressed_values"]) == 5000 + count)
            client.pipeline([("SET", f"large:{number}", chance.randbytes(MIB)) for number in range(50)])
    many = crowds.Exchange(encode("MGET", *dict(items)), (encode(*dict(items).values()),))
    plans = [[many, crowds.read("MGET", chance.choices(items, k=3))] for _ in range(CLIENTS)]
    run_crowd(node, node.address, plans, chance, is_burst=True)


@pytest.mark.parametrize("events", ["", "Em"])
def test_a_burst_of_multi_gets_counts_and_announces_each_miss_once(start, events):
    node = filled(start, 1, **{"notify-keyspace-events": events})
    items = {b"%d" % number: bytes(400) for number in range(2500)}
    many = crowds.Exchange(encode("MGET", *items, "absent"), (b"*2501\r\n" + encode(*items.values())[7:] + b"$-1\r\n",))
    with node.connect() as client:
        client.pipeline([*[("SET", *item) for item in items.items()], ("CONFIG", "RESETSTAT")])
        client.ask("SUBSCRIBE", "__keyevent@0__:keymiss")
        members = [crowds.Member(node.address, [many], MIB, None) for _ in range(CLIENTS)]
        crowds.ask_at_once(members)
        wait_for(lambda: (info := node.info())["buffer_waiters"] != "0" or int(info["keyspace_misses"]) >= CLIENTS)
        crowds.run(members)
        client.send(encode("PING"))
        assert client.read_until(encode("pong", "")).count(b"absent") == CLIENTS * bool(events)
    info = node.info()
    assert (int(info["keyspace_hits"]), int(info["keyspace_misses"])) == (CLIENTS * len(items), CLIENTS)


def test_stalled_uploads_are_closed_and_hold_up_nobody(start, cores):
    node = filled(start, cores)
    with ExitStack() as stack:
        stalled = [stack.enter_context(node.connect()) for _ in range(40)]
        for client in stalled:
            client.send(encode("SET", "stalled", bytes(2 * MIB))[:1000])
            client.send(bytes(40_000))
        wait_for(lambda: int(node.info()["buffer_waiters"]) > 0)
        with node.connect() as client:
            assert client.pipeline([("SET", "small", 1), ("GET", "small")]) == [b"+OK\r\n", b"$1\r\n1\r\n"]
            assert client.ask("SET", "large", bytes(MIB)) == b"OK"
        with pytest.raises(ConnectionClosed):
            stalled[0].read()
        node.wait_for_log("stalled in a large request or reply")
    assert node.info()["evicted_keys"] == "0"


def test_a_pipeline_that_is_written_whole_before_it_is_read_ends(start, cores):
    node = filled(start, cores)
    with node.connect() as client:
        client.ask("RPUSH", "feed", *["e" * 1000] * 100)
        padding = "p" * 100_000
        replies = client.pipeline([("LRANGE", "feed", 0, -1), ("ECHO", padding)] * 300)
    assert set(replies) == {encode(*["e" * 1000] * 100), encode(padding)[4:]}
    assert node.info()["evicted_keys"] == "0"


def test_waits_end_with_the_limit(start, cores):
    node = filled(start, cores)
    request = encode("SET", "value", bytes(2 * MIB))
    with ExitStack() as stack:
        writers = [stack.enter_context(node.connect()) for _ in range(40)]
        for client in writers:
            assert client.ask("CLIENT", "NO-EVICT", "ON") == b"OK"
            client.send(request[:40_000])
        wait_for(lambda: int(node.info()["buffer_waiters"]) > 0)
        with node.connect() as client:
            client.ask("CONFIG", "SET", "maxmemory", 0)
        assert node.info()["buffer_waiters"] == "0"
        for client in writers:
            client.send(request[40_000:])
            assert client.read() == b"+OK\r\n"


def test_a_read_that_has_waited_still_wins_the_right_to_refresh(start, cores):
    node = with_port(start, {"maxmemory": LIMIT}, cores=cores)
    assert say(node, *store("page", 100_000), "md page I") == ["STORED", "HD"]
    with ExitStack() as stack:
        writer = stack.enter_context(node.connect())
        for count in (1, 2, 3):
            writer.ask("SET", "large", bytes(20 * MIB))
            stack.enter_context(node.connect()).send(encode("GET", "large"))
            wait_for(lambda lent=count * 20 * MIB: int(node.info()["shard_bytes_lent"]) >= lent)
        writer.ask("DEL", "large")
        wait_for(lambda: int(node.info()["mem_not_counted_for_evict"]) >= 60 * MIB)
        with Connection(node.memcached) as reader:
            reader.send(b"mg page v h\r\n")
            assert set(reader.read_until(b"x\r\n").split(b"\r\n")[0].split()) == {b"VA", b"100000", b"h0", b"W", b"X"}


def test_strings_are_read_while_uploads_wait(start, cores):
    node = filled(start, cores)
    with ExitStack() as stack:
        reader = stack.enter_context(node.connect())
        reader.ask("SET", "page", bytes(MIB))
        for _ in range(40):
            uploader = stack.enter_context(node.connect())
            uploader.ask("CLIENT", "NO-EVICT", "ON")
            uploader.send(encode("SET", "upload", bytes(2 * MIB))[:40_000])
        wait_for(lambda: int(node.info()["mem_not_counted_for_evict"]) >= 40 * 40_000)
        waits = node.info()["buffer_waits"]
        assert all(reader.ask("GET", "page") == bytes(MIB) for _ in range(10))
        assert node.info()["buffer_waits"] == waits != "0"


@pytest.mark.parametrize(("count", "size"), [(200, 60_000), (2, 5 * MIB)])
def test_a_transaction_that_is_larger_than_the_node_is_refused(start, cores, count, size):
    node = start({"maxmemory": "8mb"}, cores=cores)
    with node.connect() as client:
        replies = client.pipeline([("MULTI",), *[("SET", number, "x" * size) for number in range(count)], ("EXEC",)])
        assert replies[-2].startswith(b"-OOM") and replies[-1].startswith(b"-EXECABORT")
        assert client.ask("DBSIZE") == 0
