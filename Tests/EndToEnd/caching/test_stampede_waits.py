"""`stampede-prefix`: how long reads wait, whose write may answer them, and MGET."""

import concurrent.futures
import contextlib
import itertools
import random
import select
import time

import pytest

from support import memcached, settings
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
    shared_cache.wait_for_waiting(0)
    return shared_cache


def measure(cache, client, seconds=0):
    """Lets the shards of `fresh_keys` see some loads."""
    cache.configure("stampede-wait-factor", 3)
    keys = fresh_keys(6)
    assert set(client.pipeline([("GET", key) for key in keys])) == {b"$-1\r\n"}
    time.sleep(seconds)
    client.pipeline([("SET", key, "row") for key in keys])


@contextlib.contextmanager
def herd(cache, key, count):
    with contextlib.ExitStack() as stack:
        readers = [stack.enter_context(cache.connect()) for _ in range(count)]
        for reader in readers:
            reader.send(encode("GET", key))
        yield readers


def test_a_reader_that_asks_again_does_not_wait_for_the_whole_lease(cache):
    with cache.connect() as client, cache.connect() as pooled, Connection(cache.memcached, timeout=60) as text:
        measure(cache, client)
        for key in fresh_keys():
            assert [client.ask("GET", key), client.ask("GET", key), pooled.ask("GET", key)] == [None] * 3
            assert memcached.exchange(text, f"get {key}") == ["END"]
            assert client.ask("MGET", key, "other") == [None, None]


@pytest.mark.long
def test_waits_do_not_lengthen_the_next_ones(cache):
    """Each wait would triple the next."""
    with cache.connect() as client:
        measure(cache, client)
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
        measure(cache, loader, 0.1)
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
        measure(cache, client, 0.1)
        assert client.ask("GET", key) is None
        began = time.monotonic()
        with herd(cache, key, 60) as readers:
            time.sleep(0.01)
            measure(cache, client, 0.1)
            assert [parse(reader.read()) for reader in readers] == [None] * 60
        if settings.TIMED:
            assert time.monotonic() - began < 0.6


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
    keys, loaded = fresh_keys(12), []

    def render(seed):
        wanted = random.Random(seed).sample(keys, 6)
        with cache.connect() as client:
            values = dict(zip(wanted, client.ask("MGET", *wanted), strict=True))
            assert all(value in (None, key.encode()) for key, value in values.items())
            missing = [key for key in wanted if values[key] is None]
            loaded.extend(missing)
            time.sleep(0.05)
            client.pipeline([("SET", key, key) for key in missing] + [("PING",)])

    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        list(pool.map(render, range(16)))
    assert set(loaded) == set(keys) and len(loaded) <= 2 * len(keys)
