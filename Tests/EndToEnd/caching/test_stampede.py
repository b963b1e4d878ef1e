"""`stampede-prefix`: plain reads of a missing key wait for the first reader's write."""

import concurrent.futures
import contextlib
import random
import struct
import time

import pytest

from support import memcached, regions, settings
from support.cluster import eventually
from support.ports import free_port
from support.proxy import Proxy
from support.replication import advance_clocks, follow
from support.resharding import outcome
from support.resp import Connection, ErrorReply, encode, parse
from support.stampede import LONG, PROTECTED, Entrance, entrance, fresh_keys
from support.waiting import wait_for

HOT = {"hotkeys-min-rate": 20, "hotkeys-factor": 0}


@pytest.fixture(scope="module", params=["1core", "2cores", "proxy"])
def shared_cache(request):
    with entrance(request.param) as cache:
        yield cache


@pytest.fixture
def cache(shared_cache):
    shared_cache.configure("stampede-lease-ms", LONG)
    shared_cache.wait_for_waiting(0)
    return shared_cache


def alone(node):
    return Entrance(node, None, [node])


def replies(connection, count):
    return [parse(reply) for reply in connection.read_many(count)]


def send(connection, *commands):
    connection.send(b"".join(encode(*command) for command in commands))


@pytest.mark.parametrize("protocol", [2, 3])
def test_the_first_reader_gets_the_miss_and_the_others_the_value(cache, protocol):
    with cache.connect(protocol=protocol) as loader, cache.connect() as bystander:
        for key in fresh_keys():
            assert loader.command("GET", key) == (b"$-1\r\n" if protocol == 2 else b"_\r\n")
            with cache.readers(key, 6, protocol=protocol) as readers:
                assert [bystander.ask("GET", "other:" + key) for _ in range(3)] == [None] * 3
                assert loader.ask("SET", key, "row") == b"OK"
                assert [parse(reader.read()) for reader in readers] == [b"row"] * 6
                assert readers[0].ask("PING") == b"PONG"


def test_a_read_that_has_its_reply_does_not_count_as_waiting(cache):
    with cache.connect() as loader:
        for key in fresh_keys(10):
            assert loader.ask("GET", key) is None
            with cache.readers(key, 6) as readers:
                loader.ask("SET", key, "row")
                assert [parse(reader.read()) for reader in readers] == [b"row"] * 6
                assert cache.waiting() == 0


@pytest.mark.parametrize("rules, fills", [
    ("~* +@read", False), ("%R~page:* ~other:* +@all", False), ("~page:* +get +setex", True), ("~* +get (%W~page:* +set)", True)])
def test_only_a_user_who_may_write_the_key_takes_its_lease(cache, rules, fills):
    for node in cache.nodes:
        with node.connect() as admin:
            assert admin.ask("ACL", "SETUSER", "reader", "reset", "on", ">secret", *rules.split()) == b"OK"
    with cache.connect() as reader, cache.connect() as other:
        assert reader.ask("AUTH", "reader", "secret") == b"OK"
        for key in fresh_keys():
            assert reader.ask("GET", key) is None
            assert other.ask("LEASE.GET", key, LONG)[0] == (b"busy" if fills else b"load")
            assert other.ask("SET", key, "row") == b"OK"


WRITES = {
    "set": ["SET {key} row EX 600"],
    "setnx": ["SETNX {key} row"],
    "mset": ["MSET {key} row other:{{a}} 1 other:{{b}} 2"],
    "mset and expire": ["MSET {key} row other:{{a}} 1 other:{{b}} 2", "EXPIRE {key} 600"],
    "msets": ["MSET other:{{a}} 1 other:{{b}} 2", "MSET {key} row other:{{a}} 1 other:{{b}} 2"],
    "tags": ["TAG.SET {key} row TAGS product"],
    "transaction": ["MULTI", "SET {key} row", "EXEC"],
    "script": ["EVAL return(redis.call('set',KEYS[1],'row')) 1 {key}"],
    "behind other commands": ["MGET other:{{a}} other:{{b}}", "DEL other:{{a}} other:{{b}}", "DBSIZE", "SET {key} row"],
}


@pytest.mark.parametrize("write", WRITES)
def test_a_write_behind_waiting_reads_of_its_connection_ends_their_wait(cache, write):
    with cache.connect() as client:
        for key in fresh_keys():
            send(client, *(command for number in range(150) for command in [("GET", key), ("ECHO", number)]))
            assert replies(client, 2) == [None, b"0"]
            cache.wait_for_waiting(149)
            send(client, *(line.format(key=key).split() for line in WRITES[write]))
            assert replies(client, 298) == [reply for number in range(1, 150) for reply in (b"row", b"%d" % number)]
            assert not any(isinstance(reply, ErrorReply) for reply in replies(client, len(WRITES[write])))


@pytest.mark.parametrize("is_transaction", [False, True])
@pytest.mark.parametrize("write", ["MSET {pairs}", "MSETNX {pairs}", "MSETEX {count} {pairs} EX 600"])
def test_a_write_of_keys_on_several_cores_ends_the_wait(cache, write, is_transaction):
    keys = fresh_keys(1 if cache.is_proxy else 2)
    key, write = keys[0], write.format(count=len(keys), pairs=" ".join(f"{key} row" for key in keys)).split()
    with cache.connect() as loader:
        assert loader.ask("GET", key) is None
        with cache.readers(key, 2) as readers:
            loader.pipeline([("MULTI",), write, ("EXEC",)] if is_transaction else [write])
            assert [parse(reader.read()) for reader in readers] == [b"row"] * 2


def test_a_pipeline_that_nobody_is_ahead_of_keeps_its_order(cache):
    with cache.connect() as client:
        commands = [command for key in fresh_keys(40) for command in [("GET", key), ("INCR", key), ("GET", key)]]
        assert list(map(parse, client.pipeline(commands))) == [None, 1, b"1"] * 40


def test_a_read_behind_a_waiting_one_keeps_no_lease(cache):
    first, second = fresh_keys()
    with cache.connect() as loader, cache.connect() as stuck:
        assert loader.ask("GET", first) is None
        send(stuck, ("GET", first), ("GET", second))
        cache.wait_for_waiting(2)
        assert loader.ask("GET", second) is None
        loader.pipeline([("SET", first, 1), ("SET", second, 2)])
        assert replies(stuck, 2) == [b"1", b"2"]


def test_a_released_lease_makes_one_waiting_reader_the_loader(cache):
    with cache.connect() as loader:
        for key in fresh_keys():
            token = loader.ask("LEASE.GET", key, LONG)[2]
            with cache.readers(key, 3) as readers:
                readers.pop().close()
                cache.wait_for_waiting(2)
                assert loader.ask("LEASE.RELEASE", key, token) == 1
                cache.wait_for_waiting(1)
                loader.ask("SET", key, "row")
                assert {parse(reader.read()) for reader in readers} == {None, b"row"}


def test_a_key_that_is_never_filled_is_a_plain_miss_until_it_is_written(cache):
    with cache.connect() as client:
        for key in fresh_keys():
            cache.configure("stampede-lease-ms", 100)
            unfilled = cache.count("stampede_unfilled")
            assert list(map(parse, client.pipeline([("GET", key)] * 5))) == [None] * 5
            wait_for(lambda before=unfilled: cache.count("stampede_unfilled") == before + 1)
            cache.configure("stampede-lease-ms", LONG)
            plain = cache.count("stampede_plain_misses")
            assert [client.ask("GET", key) for _ in range(5)] == [None] * 5
            assert cache.count("stampede_plain_misses") == plain + 5
            client.pipeline([("SET", key, "row"), ("DEL", key), ("GET", key)])
            with cache.readers(key, 1) as (reader,):
                client.ask("SET", key, "again")
                assert parse(reader.read()) == b"again"


def test_other_reads_neither_wait_nor_take_a_lease(cache):
    with cache.connect() as client, cache.connect(protocol=3) as tracker, Connection(cache.memcached, timeout=60) as text:
        assert tracker.ask("CLIENT", "TRACKING", "ON") == b"OK"
        leased, free = fresh_keys()
        assert client.ask("GET", leased) is None
        misses = cache.count("stampede_misses")
        for key in (leased, free):
            assert tracker.ask("MGET", key, "other") == [None, None]
            assert parse(client.pipeline([("MULTI",), ("GET", key), ("EXEC",)])[2]) == [None]
            assert client.ask("EVAL", "return redis.call('get', KEYS[1])", 1, key) is None
            assert tracker.ask("GET", key) is None
            assert memcached.exchange(text, f"gat 0 {key} other", f"mg {key} v q") == ["END"]
            with Connection(cache.memcached, timeout=60) as packed:
                packed.send(binary(0x0D, key) + binary(0x0A, ""))
                assert binary_response(packed)[0] == 0x0A
        assert cache.count("stampede_misses") == misses


def binary(opcode, key):
    return struct.pack(">BBHBBHIIQ", 0x80, opcode, len(key), 0, 0, 0, len(key), 0, 0) + key.encode()


def binary_response(connection):
    """The opcode, the status and the body."""
    def receive(count):
        data = b""
        while len(data) < count:
            data += connection.socket.recv(count - len(data)) or pytest.fail("the connection is closed")
        return data
    _, opcode, _, _, _, status, length, _, _ = struct.unpack(">BBHBBHIIQ", receive(24))
    return opcode, status, receive(length)


def test_memcached_readers_of_every_protocol_wait(cache):
    for key in fresh_keys():
        with contextlib.ExitStack() as stack:
            loader, text, meta, packed = (stack.enter_context(Connection(cache.memcached, timeout=60)) for _ in range(4))
            assert memcached.exchange(loader, f"mg {key} v O7") == ["EN O7"]
            text.send(f"get {key}\r\nversion\r\n".encode())
            meta.send(f"mg {key} v f O8\r\n".encode())
            packed.send(binary(0x00, key))
            cache.wait_for_waiting(3)
            assert memcached.exchange(meta, f"set {key} 5 0 3", "row") == ["VA 3 f5 O8", "row", "STORED"]
            assert memcached.exchange(text)[:3] == [f"VALUE {key} 5 3", "row", "END"]
            assert binary_response(packed) == (0x00, 0, b"\0\0\0\5row")


def test_plain_reads_and_lease_get_share_one_loader(cache):
    plain, explicit = fresh_keys()
    with cache.connect() as client:
        assert client.ask("GET", plain) is None
        assert client.ask("LEASE.GET", plain, LONG) == [b"busy", None, None]
        token = client.ask("LEASE.GET", explicit, LONG)[2]
        send(client, ("GET", explicit), ("LEASE.SET", explicit, token, "row", "PX", LONG))
        assert replies(client, 2) == [b"row", b"OK"]


def test_many_reads_share_a_large_value(cache):
    [key], value = fresh_keys(1), b"v" * 100_000
    with cache.connect() as client:
        assert client.ask("GET", key) is None
        send(client, *[("GET", key)] * 60)
        cache.wait_for_waiting(60)
        send(client, ("SET", key, value), ("QUIT",))
        assert replies(client, 62) == [value] * 60 + [b"OK"] * 2


def test_too_much_output_behind_a_read_ends_its_wait(cache):
    [key], value = fresh_keys(1), b"v" * 500_000
    with cache.connect() as client:
        client.pipeline([("SET", "large", value), ("GET", key)])
        send(client, ("GET", key), *[("GET", "large")] * 12)
        assert replies(client, 13) == [None] + [value] * 12


def test_a_client_that_closes_its_side_gets_the_miss(cache):
    [key] = fresh_keys(1)
    with cache.connect() as loader:
        assert loader.ask("GET", key) is None
        with cache.readers(key, 1) as (reader,):
            reader.socket.shutdown(1)
            assert reader.read_to_close() == b"$-1\r\n"


def test_random_pipelines_keep_every_reply_in_its_place(cache):
    cache.configure("stampede-lease-ms", 20)
    keys = fresh_keys(6)

    def run(seed):
        chance = random.Random(seed)
        with cache.connect(protocol=2 + seed % 2) as client:
            for _ in range(settings.by_tier(8, 200)):
                commands = []
                for key in chance.choices(keys, k=chance.randint(1, 80)):
                    value = key + "=" + "v" * chance.choice([0, 10, 20_000])
                    writes = [("DEL", key), ("DEL", key, "other"), ("SET", key, value), ("ECHO", value)]
                    commands.append(chance.choice([("GET", key)] * 4 + writes))
                for (name, key, *_), reply in zip(commands, map(parse, client.pipeline(commands)), strict=True):
                    if name == "GET":
                        assert reply is None or reply.rstrip(b"v") == key.encode() + b"="
                    else:
                        assert reply in {"DEL": (0, 1), "SET": (b"OK",), "ECHO": (key.encode(),)}[name]

    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(run, range(4)))
    wait_for(lambda: cache.waiting() == 0)


def reads_near_the_expiry(cache, *options):
    """Fifty reads, one load time before a value expires. Each has a chance of 1/e of an early miss."""
    [key], load_millis = fresh_keys(1), 60_000
    with cache.connect() as client:
        assert client.ask("GET", key) is None
        advance_clocks(load_millis, *cache.nodes)
        assert client.ask("SET", key, "old", "PX", 10 * load_millis, *options) == b"OK"
        advance_clocks(9 * load_millis, *cache.nodes)
        return list(map(parse, client.pipeline([("GET", key)] * 50)))


@pytest.mark.parametrize("kind", ["1core", "2cores", "proxy"])
def test_one_reader_of_a_busy_key_gets_an_early_miss(kind):
    with entrance(kind) as cache:
        assert sorted(reads_near_the_expiry(cache), key=bool) == [None] + [b"old"] * 49
        assert cache.count("stampede_early_misses") == 1


def test_a_key_that_is_filled_with_nx_gets_no_early_miss(start):
    cache = alone(start(PROTECTED))
    assert reads_near_the_expiry(cache, "NX") == [b"old"] * 50
    assert cache.count("stampede_early_misses") == 0


def copy_reads(cache):
    return int(cache.front.info()["proxy_hot_key_hits"]) if cache.is_proxy else cache.count("hot_key_copy_reads")


def heat(cache, clients, command):
    """Repeats the command until copies answer it, and returns the replies."""
    before = copy_reads(cache)

    def served():
        batch = [reply for client in clients for reply in client.pipeline([command] * 50)]
        return copy_reads(cache) - before >= 200 and batch
    return [parse(reply) for reply in wait_for(served, "no copy answers", seconds=60, every=0.02)]


@pytest.fixture(scope="module", params=["2cores", "proxy"])
def hot(request):
    """An entrance with copies of hot keys, and a client that does not reach the key `page:{b}...` without them."""
    with entrance(request.param, HOT, ["--hot-keys"]) as cache:
        for _ in range(200):
            with cache.connect() as client:
                hops = cache.count("hops")
                client.pipeline([("STRLEN", "b")] * 50)
                if cache.is_proxy or cache.count("hops") - hops >= 50:
                    yield cache, client
                    return
        pytest.fail("every connection lands on the key's core")


def test_copies_do_not_spread_the_miss_of_a_hot_key(hot):
    (cache, client), [key] = hot, fresh_keys(1)
    client.ask("SET", key, "old")
    assert set(heat(cache, [client], ("GET", key))) == {b"old"}
    assert client.ask("DEL", key) == 1
    send(client, *[("GET", key)] * 100)
    assert parse(client.read()) is None
    cache.wait_for_waiting(99)
    send(client, ("SET", key, "new"))
    assert replies(client, 100) == [b"new"] * 99 + [b"OK"]
    assert set(heat(cache, [client], ("GET", key))) == {b"new"}


def test_no_copy_answers_a_waiting_read_with_the_write_of_a_voided_loader(hot):
    (cache, client), (key, ahead) = hot, fresh_keys()
    assert [client.ask("GET", ahead), client.ask("GET", key)] == [None, None]
    with cache.connect() as reader:
        send(reader, ("GET", ahead), ("GET", key))
        cache.wait_for_waiting(2)
        client.pipeline([("DEL", key), ("SET", key, "old")])
        with cache.nodes[0].connect() as first, cache.nodes[-1].connect() as last:
            wait_for(lambda: set(client.pipeline([("GET", key)] * 500)) == {b"$3\r\nold\r\n"}
                     and key in repr([first.ask("HOTKEYS"), last.ask("HOTKEYS")]), "the key is not hot", seconds=60)
        client.ask("SET", ahead, "row")
        assert replies(reader, 2) == [b"row", None]


@pytest.mark.long
def test_a_hot_key_gets_its_early_miss_and_stays_copied(hot):
    cache, client = hot
    [key], early = fresh_keys(1), cache.count("stampede_early_misses")
    assert client.ask("GET", key) is None
    time.sleep(2)
    client.ask("SET", key, "old", "PX", 20_000)
    assert set(heat(cache, [client], ("GET", key))) == {b"old"}
    wait_for(lambda: None in map(parse, client.pipeline([("GET", key)] * 50)), "no read misses", seconds=30, every=0.01)
    assert cache.count("stampede_early_misses") == early + 1
    assert set(heat(cache, [client], ("GET", key))) == {b"old"}


@pytest.mark.parametrize("options", [(), ("WAIT", LONG)], ids=["at once", "wait"])
def test_copies_answer_lease_get_while_the_value_is_fresh(hot, options):
    (cache, client), [key] = hot, fresh_keys(1)
    read = ("LEASE.GET", key, LONG, "BETA", 0, *options)
    client.ask("LEASE.SET", key, client.ask(*read)[2], "old", "PX", LONG, "SOFT", LONG)
    assert heat(cache, [client], read)[-1] == [b"hit", b"old", None]
    assert isinstance(client.ask("LEASE.GET", key, 0), ErrorReply)

    def is_copied_until_stale():
        """A proxy's clock cannot be advanced, so the value may go stale before it is copied."""
        client.ask("DEL", key)
        state, _, token = client.ask(*read)
        assert state == b"load"
        before, states = copy_reads(cache), []
        client.ask("LEASE.SET", key, token, "new", "PX", LONG, "SOFT", 1000)

        def is_stale():
            states.extend(parse(reply)[0] for reply in client.pipeline([read] * 50))
            return states[-1] == b"stale"

        wait_for(is_stale, "the copy outlives the soft TTL", every=0.02)
        assert states.count(b"refresh") == 1
        return b"hit" in states and copy_reads(cache) > before

    wait_for(is_copied_until_stale, "no copy answers while the value is fresh", seconds=60)


def test_prefixes_are_set_at_run_time(start):
    cache = alone(start([("stampede-prefix", "one:"), ("stampede-prefix", "two:"), ("stampede-lease-ms", LONG)], cores=2))
    with cache.connect() as client:
        assert client.ask("CONFIG", "GET", "stampede-prefix") == [b"stampede-prefix", b"one: two:"]
        cache.configure("stampede-prefix", "three:")
        assert [client.ask("GET", key) for key in ("one:1", "one:1", "three:1")] == [None] * 3
        with cache.readers("three:1", 2) as readers:
            cache.configure("stampede-prefix", "")
            assert [parse(reader.read()) for reader in readers] == [None, None]
        assert cache.count("stampede_leases") == 0


def test_the_tables_are_bounded_and_leave_room_for_lease_get(start):
    cache = alone(start({**PROTECTED, "lease-table-max-keys": 40}))
    with cache.connect() as client:
        keys = fresh_keys(100)
        assert set(client.pipeline([("GET", key) for key in keys])) == {b"$-1\r\n"}
        assert (cache.count("stampede_leases"), cache.count("stampede_overflows")) == (20, 80)
        assert client.ask("LEASE.GET", "other", LONG)[0] == b"load"
        client.pipeline([("DEL", key) for key in keys])
        client.pipeline([command for key in keys for command in [("GET", key), ("SET", key, "row")]])
        assert cache.count("stampede_leases") == 0 and 10 <= cache.count("stampede_keys") <= 20


@pytest.mark.parametrize("directives", [
    {"appendonly": "yes", "appendfsync": "always"}, {"pipeline-order": "strict"}, {"maxmemory-clients": "64mb"},
], ids=lambda directives: next(iter(directives)))
def test_other_reasons_to_hold_replies_back(start, directives):
    cache = alone(start({**PROTECTED, **directives}, cores=2))
    with cache.connect() as client:
        for key in fresh_keys():
            send(client, ("GET", key), ("INCR", "n"), ("GET", key), ("DEL", "n"), ("GET", key))
            assert replies(client, 2) == [None, 1]
            cache.wait_for_waiting(2)
            send(client, ("SET", key, "row"))
            assert replies(client, 4) == [b"row", 1, b"row", b"OK"]


def test_a_stopping_node_answers_its_waiting_reads(start):
    cache = alone(start(PROTECTED, cores=2))
    with cache.connect() as loader:
        assert loader.ask("GET", "page:1") is None
        with cache.readers("page:1", 4) as readers:
            assert cache.front.stop() == 0
            assert [reader.read_to_close() for reader in readers] == [b"$-1\r\n"] * 4


def test_readers_of_a_replica_wait_for_the_replicated_write(start):
    primary, replica = start({"repl-diskless-sync-delay": 0}), start(PROTECTED, cores=2)
    follow(replica, primary)
    with replica.connect() as reader, primary.connect() as writer:
        for key in fresh_keys():
            assert reader.ask("GET", key) is None
            with alone(replica).readers(key, 3) as readers:
                writer.ask("SET", key, "row")
                assert [parse(each.read()) for each in readers] == [b"row"] * 3


def test_a_passive_region_grants_no_lease(start):
    node = start({**PROTECTED, **regions.directives("west", {"east": free_port()}, region_mode="passive")}, cores=2)
    for key in fresh_keys():
        assert regions.ask(node, "LEASE.GET", key, LONG, "WAIT", LONG).startswith("READONLY region west is passive")
        assert [regions.ask(node, "GET", key) for _ in range(2)] == [None, None]


def test_waiting_reads_follow_a_slot_move(cluster):
    source, target = cluster.start(2, PROTECTED)
    cluster.form(primaries=2)
    with Proxy("--cluster", source) as proxy:
        cache, key = Entrance(proxy, None, [source, target]), "page:{b}"
        assert proxy.ask("GET", key) is None
        with cache.readers(key, 3) as readers, alone(source).readers(key, 1) as (direct,):
            source.run("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 3300, 3300, "NODE", target.id)
            assert outcome(source)["state"] == "success"
            assert parse(direct.read()) == f"MOVED 3300 {target.endpoint}"
            cache.wait_for_waiting(2)
            assert proxy.ask("SET", key, "row") == b"OK"
            assert sorted((parse(reader.read()) for reader in readers), key=bool) == [None, b"row", b"row"]


def test_waiting_reads_follow_a_failover_and_the_primary_decides_for_its_replicas(cluster):
    primary, replica = cluster.start(2, PROTECTED, cores=1)
    cluster.form(primaries=1)
    with Proxy("--cluster", primary, "--read-from-replicas") as proxy:
        cache, key = Entrance(proxy, None, [primary, replica]), "page:1"
        assert primary.ask("GET", key) is None
        with cache.readers(key, 6) as readers:
            replica.run("CLUSTER", "FAILOVER", "TAKEOVER")
            eventually(lambda: "slave" in primary.myself().flags, "the primary does not step down")
            wait_for(lambda: cache.waiting() < 6, "no reader becomes the loader")
            assert proxy.ask("SET", key, "row") == b"OK"
            # A node changes its role and its slots in two steps, and each ends the lease.
            values = [parse(reader.read()) for reader in readers]
            assert set(values) == {None, b"row"} and values.count(None) <= 3
