"""Reading many large values at once returns the right bytes, evicts nothing, and does not copy them all."""

import contextlib
import random
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import settings
from support.memcached import NOOP, packet, packets, with_port
from support.ports import free_port
from support.replication import with_cores
from support.resp import Connection, encode
from support.slots import keys_on_each_core
from support.tls import TLSConnection, TLSOnly
from support.waiting import wait_for

pytestmark = pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="Redis has no Memcached port")

MIB = 1 << 20
LIMIT, CHUNKS = 192 * MIB, 128
# What the manual advises for that limit.
CONTAINER = LIMIT * 4 // 3
READERS, BATCH = 16, 24
GETKQ = 0x0D


def bulk(value, null=b"$-1\r\n"):
    return null if value is None else b"$%d\r\n%b\r\n" % (len(value), value)


def exchange(connection, request, last_request, last_reply):
    """All replies to `request`."""
    connection.send(request + last_request)
    return connection.read_until(last_reply).removesuffix(last_reply)


def exchange_resp(connection, request):
    return exchange(connection, request, encode("ECHO", "the end"), bulk(b"the end"))


# Each of these reads the keys of `items`, which pairs them with their values or None, and tells whether the replies are right.


def gets(connection, items):
    return exchange_resp(connection, b"".join(encode("GET", key) for key, _ in items)) == b"".join(bulk(value) for _, value in items)


def mget(connection, items, null=b"$-1\r\n"):
    expected = b"*%d\r\n" % len(items) + b"".join(bulk(value, null) for _, value in items)
    return exchange_resp(connection, encode("MGET", *(key for key, _ in items))) == expected


def gets_in_transaction(connection, items, last=(), last_reply=b""):
    commands = [*(("GET", key) for key, _ in items), *last]
    request = b"".join(encode(*command) for command in [("MULTI",), *commands, ("EXEC",)])
    queued = b"+OK\r\n" + b"+QUEUED\r\n" * len(commands) + b"*%d\r\n" % len(commands)
    return exchange_resp(connection, request) == queued + b"".join(bulk(value) for _, value in items) + last_reply


def gets_in_transaction_that_locks(connection, items):
    return gets_in_transaction(connection, items, [("PUBLISH", "news", "read")], b":0\r\n")


def gets_in_transaction_that_borrows(connection, items):
    return gets_in_transaction(connection, items, [("COPY", "{a}absent", "{b}absent")] * 40, b":0\r\n" * 40)


def mget_resp3(connection, items):
    connection.command("HELLO", 3)
    return mget(connection, items, null=b"_\r\n")


def text(connection, items):
    expected = b"".join(b"VALUE %b 0 %d\r\n%b\r\n" % (key, len(value), value) for key, value in items if value is not None)
    return exchange(connection, b"get %b\r\n" % b" ".join(key for key, _ in items), b"mn\r\n", b"MN\r\n") == expected + b"END\r\n"


def meta(connection, items):
    expected = b"".join(b"EN\r\n" if value is None else b"VA %d\r\n%b\r\n" % (len(value), value) for _, value in items)
    return exchange(connection, b"".join(b"mg %b v\r\n" % key for key, _ in items), b"mn\r\n", b"MN\r\n") == expected


def binary(connection, items):
    request = b"".join(packet(GETKQ, key, opaque=index) for index, (key, _) in enumerate(items))
    last = packet(NOOP, opaque=0xFEEDC0DE)
    found = [(each.status, each.opaque, each.key, each.value) for each in packets(exchange(connection, request, last, b"\x81" + last[1:]))]
    return found == [(0, index, key, value) for index, (key, value) in enumerate(items) if value is not None]


READS = [gets, gets_in_transaction, gets_in_transaction_that_locks, gets_in_transaction_that_borrows, mget, mget_resp3, text, meta, binary]
# The cores of the node, and whether all keys share one of them.
LAYOUTS = {"1core": (1, False), "2cores-one-owner": (2, True), "2cores": (2, False), "8cores": (8, False)}


def address(node, read):
    return node.memcached if read in (text, meta, binary) else node.address


def keys_of(layout, count):
    cores, has_one_owner = LAYOUTS[layout]
    return [b"{one}%d" % number for number in range(count)] if has_one_owner else keys_on_each_core(cores, count // cores)


def node_with(start, layout, **directives):
    return with_port(start, with_cores(LAYOUTS[layout][0], **{"shard-reserve": "1gb", **directives}))


def store(node, values):
    with node.connect() as client:
        for key, value in values.items():
            assert client.ask("SET", key, value) == b"OK"


@pytest.mark.quick("mget-2cores")
@pytest.mark.each_value_once("mget-2cores", "text-2cores", "gets_in_transaction*-2cores", "gets-2cores-one-owner")
@pytest.mark.parametrize("layout", LAYOUTS)
@pytest.mark.parametrize("read", [read for read in READS if read is not mget_resp3])
def test_readers_of_a_cache_that_is_two_thirds_full_evict_nothing(start, read, layout):
    node = node_with(start, layout, **{"maxmemory": LIMIT, "maxmemory-policy": "allkeys-lru"})
    dice = random.Random(settings.seed())
    noise = dice.randbytes(MIB + CHUNKS)
    chunks = {key: noise[first:first + MIB] for first, key in enumerate(keys_of(layout, CHUNKS))}
    index = {key + b":index": key for key in chunks}
    store(node, chunks | index)
    assert node.info("stats")["evicted_keys"] == "0"
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(READERS) as pool:
        readers = [stack.enter_context(Connection(address(node, read))) for _ in range(READERS)]
        # Small replies come first, so that a node that goes by a connection's earlier replies expects small ones.
        assert all(read(reader, list(index.items())) for reader in readers)
        are_right = list(pool.map(read, readers, [dice.sample(list(chunks.items()), BATCH) for _ in readers]))
    evicted, peak = int(node.info("stats")["evicted_keys"]), node.peak_rss()
    assert evicted == 0 and peak <= CONTAINER, f"{evicted} keys were evicted, and {peak // MIB} MiB were resident"
    assert all(are_right)


@pytest.mark.quick("mget-2cores", "transaction-2cores")
@pytest.mark.parametrize("layout", LAYOUTS)
@pytest.mark.parametrize("form", ["mget", "transaction", "transaction that locks"])
def test_values_are_not_copied_for_a_reply_that_is_dropped(start, form, layout):
    node = node_with(start, layout)
    keys = keys_of(layout, 64)
    store(node, dict.fromkeys(keys, b"v" * MIB))
    locking = [("PUBLISH", "news", "read")] if "locks" in form else []
    reads = [("MGET", *keys)] if form == "mget" else [("MULTI",), ("MGET", *keys), *locking, ("EXEC",)]
    request = b"".join(encode(*command) for command in [("CLIENT", "REPLY", "OFF"), *reads, ("CLIENT", "REPLY", "ON")])
    before = node.peak_rss()
    with Connection(node.address) as connection:
        assert exchange_resp(connection, request) == b"+OK\r\n"
        connection.send(encode("CLIENT", "REPLY", "SKIP") + encode("MGET", *keys))
        assert mget(connection, [(keys[0], b"v" * MIB)])
    assert node.peak_rss() - before < 32 * MIB
    wait_for(lambda: node.info("coronet")["shard_bytes_lent"] == "0", "values are still lent")


def check_mixed_batches(node, layout, read, connect):
    """Values on both sides of the size from which they are sent from their shard, among misses and repeated keys."""
    dice = random.Random(settings.seed())
    sizes = [None, 0, 10, 4000, 65_535, 65_536, 300_000, MIB]
    keys = keys_of(layout, 4 * len(sizes))
    dice.shuffle(keys)
    values = {key: size if size is None else dice.randbytes(size) for key, size in zip(keys, sizes * 4, strict=True)}
    store(node, {key: value for key, value in values.items() if value is not None})
    # Several connections, so that they are on different cores.
    for count in (1, 2, 3, 8, 20, 70):
        with connect(address(node, read)) as connection:
            for _ in range(3):
                items = dice.choices(list(values.items()), k=count)
                is_right = read(connection, items)
                assert is_right, [(key, value and len(value)) for key, value in items]
    wait_for(lambda: node.info("coronet")["shard_bytes_lent"] == "0", "values are still lent")


@pytest.mark.quick("gets-2cores", "mget-2cores", "text-2cores")
@pytest.mark.each_value_once("*-2cores")
@pytest.mark.parametrize("layout", LAYOUTS)
@pytest.mark.parametrize("read", READS)
def test_large_values_among_small_ones_and_misses(start, read, layout):
    check_mixed_batches(node_with(start, layout), layout, read, Connection)


@pytest.mark.quick("mget")
@pytest.mark.parametrize("read", READS)
def test_large_values_among_small_ones_and_misses_over_tls(read):
    port = free_port()
    with TLSOnly(cores=2, directives={"memcached-port": port, "tls-memcached": "yes"}) as node:
        node.memcached = ("127.0.0.1", port)
        check_mixed_batches(node, "2cores", read, TLSConnection)
