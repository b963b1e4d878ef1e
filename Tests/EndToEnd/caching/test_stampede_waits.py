"""`stampede-prefix`: how long reads wait, whose write may answer them, and MGET."""

import concurrent.futures
import contextlib
import itertools
import random
import select
import threading
import time

import pytest

from support import memcached, settings
from support.replication import advance_clocks
from support.resp import Connection, encode, parse
from support.stampede import LONG, entrance, fresh_keys
from support.waiting import wait_for

_prefixes = itertools.count()


@pytest.fixture(scope="module", params=["1core", "2cores", "proxy"])
def shared_cache(request):
    with entrance(request.param) as cache:
        yield cache


@pytest.fixture
def cache(shared_cache):
    """It knows no load time, and the lease outlasts any test."""
    shared_cache.configure("stampede-prefix", f"page: other{next(_prefixes)}:")
    shared_cache.configure("stampede-wait-factor", 0)
    shared_cache.configure("stampede-lease-ms", LONG)
    shared_cache.wait_for_waiting(0)
    return shared_cache


def measure(cache, millis=0):
    """Lets the shards of `fresh_keys` see some loads. A node gets them in one pipeline, so that this process cannot lengthen them."""
    cache.configure("stampede-wait-factor", 3)
    keys = fresh_keys(6)
    for index, node in enumerate(cache.nodes):
        own = keys[index::len(cache.nodes)]
        with node.connect() as client:
            # The first step returns only when every core has run its reads.
            steps = [("DEBUG", "ADVANCE-CLOCK", step) for step in (0, millis)]
            commands = [*(("GET", key) for key in own), *steps, *(("SET", key, "row") for key in own)]
            assert list(map(parse, client.pipeline(commands))) == [None] * len(own) + [b"OK"] * (len(own) + 2)


@contextlib.contextmanager
def herd(cache, key, count):
    with contextlib.ExitStack() as stack:
        readers = [stack.enter_context(cache.connect()) for _ in range(count)]
        for reader in readers:
            reader.send(encode("GET", key))
        yield readers


def test_a_reader_that_asks_again_does_not_wait_for_the_whole_lease(cache):
    with cache.connect() as client, cache.connect() as pooled, Connection(cache.memcached, timeout=60) as text:
        measure(cache)
        for key in fresh_keys():
            assert [client.ask("GET", key), client.ask("GET", key), pooled.ask("GET", key)] == [None] * 3
            assert memcached.exchange(text, f"get {key}") == ["END"]
            assert client.ask("MGET", key, "other") == [None, None]


def test_a_reader_that_asks_again_does_not_wait_for_the_whole_lease_before_any_load_was_measured(cache):
    cache.configure("stampede-wait-factor", 3)
    cache.configure("stampede-lease-ms", 2500)
    with cache.connect() as client, cache.connect() as pooled:
        def is_let_go_under_the_lease():
            [key], overdue = fresh_keys(1), cache.count("stampede_overdue_misses")
            assert [client.ask("GET", key), pooled.ask("GET", key)] == [None, None]
            return cache.count("stampede_overdue_misses") > overdue
        wait_for(is_let_go_under_the_lease)


@pytest.mark.long
def test_waits_do_not_lengthen_the_next_ones(cache):
    """Each wait would triple the next."""
    with cache.connect() as client:
        measure(cache)
        for key in fresh_keys(200):
            assert [client.ask("GET", key), client.ask("GET", key), client.ask("SET", key, "row")] == [None, None, b"OK"]


def test_a_herd_waits_while_no_load_time_is_known(cache):
    cache.configure("stampede-wait-factor", 3)
    [key] = fresh_keys(1)
    with cache.connect() as loader:
        assert loader.ask("GET", key) is None
        with cache.readers(key, 10) as readers:
            assert select.select([reader.socket for reader in readers], [], [], 0.3)[0] == []
            loader.ask("SET", key, "row")
            assert [parse(reader.read()) for reader in readers] == [b"row"] * 10


def test_a_suddenly_slow_database_gets_few_of_a_herd(cache):
    [key] = fresh_keys(1)
    with cache.connect() as loader:
        measure(cache, 100)
        overdue, began = cache.count("stampede_overdue_misses"), time.monotonic()
        assert loader.ask("GET", key) is None
        with herd(cache, key, 60) as readers:
            wait_for(lambda: cache.count("stampede_overdue_misses") >= overdue + 3)
            loader.ask("SET", key, "row")
            waits = int((time.monotonic() - began) / 0.29)
            assert 3 <= [parse(reader.read()) for reader in readers].count(None) < 2 ** waits


def test_a_herd_on_an_uncached_page_is_let_go_together_while_other_loads_end_in_time(cache):
    [key] = fresh_keys(1)
    with cache.connect() as client:
        measure(cache, 100)
        assert client.ask("GET", key) is None
        began = time.monotonic()
        with herd(cache, key, 60) as readers:
            advance_clocks(10, *cache.nodes)
            measure(cache, 100)
            assert [parse(reader.read()) for reader in readers] == [None] * 60
        if settings.TIMED:
            assert time.monotonic() - began < 0.6


@pytest.mark.parametrize("is_well, misses", [(False, 3), (True, 60)], ids=["slow database", "other loads end in time"])
def test_how_many_of_a_herd_get_a_miss_after_two_waits(cache, is_well, misses):
    [key], load_millis = fresh_keys(1), 60_000
    with cache.connect() as loader:
        measure(cache, load_millis)
        overdue = cache.count("stampede_overdue_misses")
        assert loader.ask("GET", key) is None
        advance_clocks(load_millis * (6 if is_well else 7), *cache.nodes)
        if is_well:
            measure(cache, load_millis)
        with herd(cache, key, 60) as readers:
            wait_for(lambda: cache.count("stampede_overdue_misses") >= overdue + misses)
            cache.wait_for_waiting(60 - misses)
            loader.ask("SET", key, "row")
            assert [parse(reader.read()) for reader in readers].count(None) == misses


@pytest.mark.parametrize("invalidation", ["DEL {key}", "UNLINK {key}", "FLUSHALL"])
def test_no_read_waits_for_a_loader_whose_lease_was_voided(cache, invalidation):
    with cache.connect() as client:
        for key in fresh_keys():
            assert client.ask("GET", key) is None
            client.ask(*invalidation.format(key=key).split())
            assert [client.ask("GET", key), client.ask("GET", key)] == [None, None]
            # When all three loaders have written, the key is protected again.
            client.pipeline([("SET", key, "row")] * 3 + [("DEL", key), ("GET", key)])
            with cache.readers(key, 1) as (reader,):
                client.ask("SET", key, "new")
                assert parse(reader.read()) == b"new"


# What a reader sends to have `key` read after `ahead`, and what it is to get.
QUEUED = {
    "pipeline": (lambda ahead, key: encode("GET", ahead) + encode("GET", key), b"$3\r\nrow\r\n$-1\r\n"),
    "mget": (lambda ahead, key: encode("MGET", ahead, key), b"*2\r\n$3\r\nrow\r\n$-1\r\n"),
    "mget behind get": (lambda ahead, key: encode("GET", ahead) + encode("MGET", key), b"$3\r\nrow\r\n*1\r\n$-1\r\n"),
    "memcached pipeline": (lambda ahead, key: f"mg {ahead} v\r\nmg {key} v\r\n".encode(), b"VA 3\r\nrow\r\nEN\r\n"),
    "memcached get": (lambda ahead, key: f"get {ahead} {key}\r\n".encode(), b"VALUE %s 0 3\r\nrow\r\nEND\r\n"),
}


def receive(connection, count):
    data = b""
    while len(data) < count:
        data += connection.socket.recv(count - len(data)) or pytest.fail("the connection is closed")
    return data


@pytest.mark.parametrize("is_deleted_first", [True, False])
@pytest.mark.parametrize("reads", QUEUED)
def test_the_write_of_a_voided_loader_answers_no_queued_read(cache, reads, is_deleted_first):
    request, expected = QUEUED[reads]
    ahead, key = sorted(fresh_keys())
    expected = expected.replace(b"%s", ahead.encode())
    with cache.connect() as loader, Connection(cache.memcached, timeout=60) if "memcached" in reads else cache.connect() as reader:
        assert [loader.ask("GET", ahead), loader.ask("GET", key)] == [None, None]
        if is_deleted_first:
            loader.ask("DEL", key)
        reader.send(request(ahead, key))
        wait_for(cache.waiting)
        assert select.select([reader.socket], [], [], 0.1)[0] == []
        loader.pipeline([("DEL", key), ("SET", key, "old")][is_deleted_first:])
        loader.ask("SET", ahead, "row")
        assert receive(reader, len(expected)) == expected
        assert loader.ask("GET", key) == b"old"


@pytest.mark.parametrize("is_invalidated, answer", [(False, b"row"), (True, None)])
def test_expire_after_a_store_is_no_invalidation_while_another_client_loads(cache, is_invalidated, answer):
    ahead, key = fresh_keys()
    with cache.connect() as loader, cache.connect() as reader:
        assert loader.ask("GET", key) is None
        cache.configure("stampede-lease-ms", 2500)
        cache.configure("stampede-wait-factor", 3)
        overdue = cache.count("stampede_overdue_misses")
        assert loader.ask("GET", key) is None and cache.count("stampede_overdue_misses") > overdue
        cache.configure("stampede-wait-factor", 0)
        cache.configure("stampede-lease-ms", LONG)
        assert loader.ask("GET", ahead) is None
        reader.send(encode("GET", ahead) + encode("GET", key))
        cache.wait_for_waiting(2)
        loader.pipeline([("SET", key, "row"), *[("EXPIRE", key, 0), ("SET", key, "row")] * is_invalidated, ("EXPIRE", key, 600)])
        loader.ask("SET", ahead, "row")
        assert [parse(reader.read()) for _ in range(2)] == [b"row", answer]


def test_an_invalidation_gives_waiting_reads_the_miss(cache):
    with cache.connect() as loader:
        for key in fresh_keys():
            assert loader.ask("GET", key) is None
            with cache.readers(key, 3) as readers:
                loader.pipeline([("DEL", key), ("SET", key, "old")])
                assert [parse(reader.read()) for reader in readers] == [None] * 3


@pytest.mark.parametrize("expiry", [(), ("EX", 600)])
@pytest.mark.parametrize("invalidation, answer", [
    ("TAG.INVALIDATE row:7", None), ("TAG.INVALIDATE row:7 SOFT", None), ("TAG.INVALIDATEPREFIX row:", None),
    ("TAG.INVALIDATE row:8", b"old")])
def test_a_store_whose_tag_was_invalidated_during_its_load_answers_no_waiting_read(cache, invalidation, answer, expiry):
    with cache.connect() as loader:
        for key in fresh_keys():
            assert [loader.ask("GET", key), loader.ask(*invalidation.split())] == [None, b"OK"]
            with cache.readers(key, 3) as readers:
                loader.ask("TAG.SET", key, "old", *expiry, "TAGS", "other", "row:7")
                assert [parse(reader.read()) for reader in readers] == [answer] * 3


def test_an_invalidation_counts_for_as_long_as_the_load_and_not_for_later_loads(cache):
    earlier, later = fresh_keys(3)[::2]
    with cache.connect() as loader:
        assert [loader.ask("GET", earlier), loader.ask("TAG.INVALIDATE", "row"), loader.ask("GET", later)] == [None, b"OK", None]
        for key, answer in [(later, b"row"), (earlier, None)]:
            with cache.readers(key, 1) as (reader,):
                loader.ask("TAG.SET", key, "row", "TAGS", "row")
                assert parse(reader.read()) == answer


def test_the_tagged_store_of_a_second_loader_answers_no_read_that_waits_under_a_later_lease(cache):
    [key] = fresh_keys(1)
    with cache.connect() as loader:
        assert loader.ask("GET", key) is None
        cache.configure("stampede-lease-ms", 2500)
        cache.configure("stampede-wait-factor", 3)
        assert loader.ask("GET", key) is None
        cache.configure("stampede-wait-factor", 0)
        cache.configure("stampede-lease-ms", LONG)
        store = ("TAG.SET", key, "old", "TAGS", "row")
        assert [loader.ask(*store), loader.ask("TAG.INVALIDATE", "row"), loader.ask("GET", key)] == [b"OK", b"OK", None]
        with cache.readers(key, 1) as (reader,):
            loader.ask(*store)
            assert parse(reader.read()) is None


def is_leased(client, key):
    state, _, token = client.ask("LEASE.GET", key, LONG)
    if token:
        client.ask("LEASE.RELEASE", key, token)
    return state == b"busy"


@pytest.mark.parametrize("protocol", [2, 3])
def test_mget_takes_all_leases_and_the_next_one_waits(cache, protocol):
    first, second, present, other_type = fresh_keys(4)
    keys = [second, present, "other", first, other_type, second]
    with cache.connect() as loader, cache.connect(protocol=protocol) as reader:
        loader.pipeline([("SET", present, "old"), ("LPUSH", other_type, "item")])
        assert loader.ask("MGET", *keys) == [None, b"old", None, None, None, None]
        assert is_leased(loader, first) and is_leased(loader, second)
        waits = cache.count("stampede_misses")
        reader.send(encode("ECHO", "before") + encode("MGET", *keys) + encode("ECHO", "after"))
        assert parse(reader.read()) == b"before"
        assert select.select([reader.socket], [], [], 0.3)[0] == []
        loader.pipeline([("SET", first, 1), ("SET", second, 2)])
        assert list(map(parse, reader.read_many(2))) == [[b"2", b"old", None, b"1", None, b"2"], b"after"]
        assert cache.count("stampede_misses") == waits


@pytest.mark.parametrize("verb", ["get", "gets"])
def test_a_memcached_get_takes_all_leases_and_the_next_one_waits(cache, verb):
    first, second, present = fresh_keys(3)
    request = f"{verb} other {second} {present} {first} {second}"
    with cache.connect() as client, Connection(cache.memcached, timeout=60) as loader, Connection(cache.memcached, timeout=60) as reader:
        client.ask("SET", present, "old")
        assert memcached.exchange(loader, request)[1:] == ["old", "END"]
        assert is_leased(client, first) and is_leased(client, second)
        reader.send(f"{request}\r\n".encode())
        cache.wait_for_waiting(1)
        assert select.select([reader.socket], [], [], 0.1)[0] == []
        memcached.exchange(loader, f"set {first} 7 0 1", "1", f"set {second} 0 0 0", "")
        lines = memcached.exchange(reader)
        assert lines[1::2] == ["", "old", "1", ""]
        assert lines == memcached.exchange(reader, request)


def test_a_memcached_get_holds_no_lease_while_it_waits(cache):
    free, leased = sorted(fresh_keys())
    with cache.connect() as loader, Connection(cache.memcached, timeout=60) as reader:
        assert loader.ask("GET", leased) is None
        misses, leases = cache.count("stampede_misses"), cache.count("stampede_leases")
        reader.send(f"get {leased} {free}\r\n".encode())
        wait_for(lambda: cache.count("stampede_misses") > misses and cache.count("stampede_leases") == leases)
        loader.ask("SET", leased, "row")
        assert memcached.exchange(reader) == [f"VALUE {leased} 0 3", "row", "END"]
        assert is_leased(loader, free)


@pytest.mark.parametrize("count, leases", [(1024, 1024), (1025, 0)])
def test_a_memcached_get_of_too_many_keys_is_not_protected(cache, count, leases):
    with Connection(cache.memcached, timeout=60) as reader:
        misses = cache.count("stampede_misses")
        assert memcached.exchange(reader, "get " + " ".join(fresh_keys(count))) == ["END"]
        assert cache.count("stampede_misses") == misses + leases


@pytest.mark.long
@pytest.mark.timed
def test_the_cost_of_a_missing_key_does_not_grow_with_the_get(start):
    node = memcached.with_port(start, {"stampede-prefix": "page:"})

    def seconds_per_key(count):
        before = node.cpu_seconds()
        for _ in range(4096 // count):
            assert memcached.say(node, "get " + " ".join(fresh_keys(count))) == ["END"]
        return (node.cpu_seconds() - before) / 4096

    assert seconds_per_key(1024) < 3 * seconds_per_key(64)


@pytest.mark.parametrize("count, size", [(1000, 10), (40, 50_000), (100, 100_000), (8, 1_000_000)])
def test_a_memcached_get_is_answered_however_much_it_holds_back(cache, count, size):
    missing, *present = fresh_keys(1 + count)
    value = "v" * size
    with cache.connect() as client, Connection(cache.memcached, timeout=60) as reader:
        client.pipeline([("SET", key, value) for key in present])
        reader.send(f"get {missing} {' '.join(present)}\r\n".encode())
        expected = "".join(f"VALUE {key} 0 {size}\r\n{value}\r\n" for key in present).encode() + b"END\r\n"
        assert receive(reader, len(expected)) == expected
        client.pipeline([("DEL", key) for key in present])


def test_a_memcached_get_that_fails_takes_no_lease(cache):
    missing, other_type = fresh_keys()
    with cache.connect() as client, Connection(cache.memcached, timeout=60) as reader:
        client.ask("LPUSH", other_type, "item")
        [line] = memcached.exchange(reader, f"get {missing} {other_type}")
        assert line.startswith("SERVER_ERROR WRONGTYPE") and not is_leased(client, missing)


def test_mget_holds_no_lease_while_it_waits(cache):
    free, leased = sorted(fresh_keys())
    with cache.connect() as loader, cache.connect() as reader:
        assert loader.ask("GET", leased) is None
        misses = cache.count("stampede_misses")
        reader.send(encode("MGET", leased, free))
        wait_for(lambda: cache.count("stampede_misses") > misses and cache.count("stampede_leases") == 1)
        loader.ask("SET", leased, "row")
        assert parse(reader.read()) == [b"row", None]
        assert is_leased(loader, free)


def test_mget_does_not_see_later_writes_of_its_pipeline(cache):
    with cache.connect() as client:
        for a, b, c in zip(*[iter(fresh_keys(30))] * 3, strict=True):
            replies = client.pipeline([("MGET", a, b), ("GET", c), ("INCR", a), ("INCR", b), ("INCR", c), ("MGET", a, b)])
            assert list(map(parse, replies)) == [[None, None], None, 1, 1, 1, [b"1", b"1"]]


def test_overlapping_mgets_load_each_key_about_once(cache):
    keys, loaded, all_have_asked = fresh_keys(12), [], threading.Barrier(16, timeout=60)

    def render(seed):
        wanted = random.Random(seed).sample(keys, 6)
        with cache.connect() as client:
            client.send(encode("MGET", *wanted))
            all_have_asked.wait()
            values = dict(zip(wanted, parse(client.read()), strict=True))
            assert all(value in (None, key.encode()) for key, value in values.items())
            missing = [key for key in wanted if values[key] is None]
            loaded.extend(missing)
            client.pipeline([("SET", key, key) for key in missing] + [("PING",)])

    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        list(pool.map(render, range(16)))
    assert set(loaded) == set(keys) and len(loaded) <= 2 * len(keys)
