"""MULTI, EXEC, DISCARD, WATCH: as redis-server answers them, and as one step to everybody, also over two cores."""

import random
import socket
import struct
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from support import settings
from support.resp import encode
from support.slots import keys_on_each_core
from support.waiting import wait_for

KEYS = keys_on_each_core(2, 4)

SEQUENCES = [
    ["MULTI", "SET a 1", "INCR a", "GET a", "MGET a b a", "DEL a b", "EXISTS a", "EXEC"],
    ["MULTI", "EXEC"],
    ["EXEC"], ["DISCARD"], ["UNWATCH"],
    ["MULTI", "MULTI", "WATCH a", "PING", "EXEC"],
    ["MULTI", "SET a", "SET a 1", "EXEC", "GET a"],
    ["MULTI", "NOSUCH a", "SET a 1", "EXEC", "GET a"],
    ["MULTI", "SAVE", "EXEC"],
    ["MULTI", "SET a x", "INCR a", "SET b y", "EXEC", "MGET a b"],
    ["MULTI", "SET a 1", "DISCARD", "GET a", "EXEC"],
    ["MULTI", "SELECT 3", "SET a 3", "GET a", "EXEC", "GET a", "DEL a", "SELECT 0", "GET a"],
    ["MSET a 1 b 2 c 3 d 4", "MULTI", "RENAME a b", "COPY b c REPLACE", "BITOP OR d b c", "MSET a 5 b 6", "MGET a b c d", "DBSIZE", "EXEC"],
    ["SET a 1", "MULTI", "FLUSHALL", "DBSIZE", "SET b 1", "DBSIZE", "KEYS *", "EXEC"],
    ["WATCH a b c d", "SET a 2", "MULTI", "SET b 1", "EXEC", "GET b", "MULTI", "SET b 2", "EXEC", "GET b"],
    ["WATCH a", "UNWATCH", "SET a 2", "MULTI", "SET b 1", "EXEC"],
    ["WATCH a", "EXEC x", "SET a 2", "MULTI", "SET b 1", "EXEC", "GET b"],
    ["SET a 1", "WATCH a", "GET a", "MULTI", "SET a 2", "EXEC", "GET a"],
    ["WATCH nosuch", "MULTI", "PING", "ECHO x", "EXEC"],
    ["SET a 1", "WATCH a", "DEL a", "MULTI", "PING", "EXEC"],
    ["WATCH a b", "SET a 1", "DEL a", "MULTI", "SET c 1", "EXEC", "GET c"],
    ["WATCH a b", "SET c 1", "DEL c", "MULTI", "SET c 2", "EXEC", "GET c"],
    ["WATCH a b", "MSET b 1 c 1", "RENAME b d", "MULTI", "SET c 2", "EXEC", "GET c"],
    ["WATCH a", "SWAPDB 0 1", "MULTI", "PING", "EXEC"],
    ["SET a 1", "WATCH a", "SWAPDB 0 1", "SWAPDB 0 1", "MULTI", "PING", "EXEC"],
    ["SET a 1", "SWAPDB 0 1", "SWAPDB 0 1", "WATCH a", "SWAPDB 1 2", "MULTI", "PING", "EXEC"],
    ["SET a x", "WATCH a", "BITFIELD a OVERFLOW FAIL INCRBY u8 #100 300", "MULTI", "STRLEN a", "EXEC"],
    ["SET a x", "WATCH a", "BITFIELD a SET u8 #100 0", "MULTI", "STRLEN a", "EXEC"],
    ["SELECT 1", "SET a 1", "SELECT 0", "WATCH a", "SWAPDB 0 1", "DEL a", "MULTI", "PING", "EXEC"],
    ["MULTI", "SET a 1", "RESET", "GET a", "EXEC"],
    ["MULTI", "MONITOR", "EXEC", "PING"],
    ["MULTI", "SET a 1 PX 100000", "PERSIST a", "TTL a", "OBJECT ENCODING a", "TYPE a", "EXEC"],
]


@pytest.mark.parametrize("protocol", [2, 3])
@pytest.mark.parametrize("at_once", [True, False])
def test_replies(start, cores, redis, protocol, at_once):
    """Byte for byte, in one packet and command by command."""
    server = start(cores=cores)
    with server.connect(protocol=protocol) as ours, redis.connect(protocol=protocol) as theirs:
        for sequence in SEQUENCES:
            commands = [line.split() for line in ["SELECT 0", "FLUSHALL"] + sequence]
            answers = []
            for connection in (ours, theirs):
                if at_once:
                    answers.append(connection.pipeline(commands))
                else:
                    answers.append([connection.command(*words) for words in commands])
            assert answers[0] == answers[1], sequence
            for connection in (ours, theirs):
                if protocol == 3 and "RESET" in sequence:
                    connection.command("HELLO", "3")


@pytest.mark.parametrize("sequence", [
    ["MULTI", "CLIENT REPLY SKIP", "SET a 1", "GET a", "EXEC", "ECHO x", "ECHO y"],
    ["MULTI", "CLIENT REPLY SKIP", "CLIENT REPLY ON", "GET a", "EXEC", "ECHO x", "ECHO y"],
    ["MULTI", "SET a 1", "CLIENT REPLY OFF", "GET a", "EXEC", "ECHO x", "CLIENT REPLY ON", "ECHO y"],
    ["MULTI", "CLIENT REPLY OFF", "EXEC", "MULTI", "GET a", "CLIENT REPLY ON", "GET a", "EXEC", "ECHO y"],
])
def test_silence(start, cores, redis, sequence):
    """CLIENT REPLY SKIP in a transaction means the command behind it."""
    seen = []
    for server in (start(cores=cores), redis):
        with server.connect() as connection:
            connection.send(b"".join(encode(*line.split()) for line in ["FLUSHALL"] + sequence + ["ECHO end"]))
            seen.append(connection.read_until(b"$3\r\nend\r\n"))
    assert seen[0] == seen[1]


def test_monitors_see_them_in_the_same_order(start, cores, redis):
    seen = []
    # What has the wrong number of arguments is shown to nobody; Redis makes an exception of EXEC.
    sequences = [sequence for sequence in SEQUENCES if "EXEC x" not in sequence]
    for server in (start(cores=cores), redis):
        with server.connect() as monitor, server.connect() as connection:
            monitor.command("MONITOR")
            for sequence in sequences:
                connection.pipeline([line.split() for line in ["FLUSHALL"] + sequence])
            connection.command("ECHO", "end")
            lines = monitor.read_until(b'"ECHO" "end"\r\n').splitlines()
            # Without time and address.
            seen.append([(line.split()[1], line.partition(b"] ")[2]) for line in lines])
    assert seen[0] == seen[1]


def test_default_pipelines_of_a_library(start, cores):
    client = redis.Redis(port=start(cores=cores).port)
    pipeline = client.pipeline()
    for number in range(1000):
        pipeline.set(f"k{number}", number).get(f"k{number}")
    assert pipeline.execute() == [value for number in range(1000) for value in (True, b"%d" % number)]
    with pytest.raises(redis.ResponseError):
        client.pipeline().set("a", "x").incr("a").set("b", "y").execute()
    assert client.get("b") == b"y"


@pytest.mark.quick("2cores")
def test_watched_counters_lose_nothing(start, cores):
    """Read, add, write: whoever was overtaken does it again."""
    server = start(cores=cores)

    def count(number):
        client = redis.Redis(port=server.port)

        def add(pipeline):
            values = [int(pipeline.get(key) or 0) for key in KEYS[:2]]
            pipeline.multi()
            for key, value in zip(KEYS, values):
                pipeline.set(key, value + 1)

        for _ in range(100):
            client.transaction(add, *KEYS[:2])

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(count, range(4)))
    assert redis.Redis(port=server.port).mget(KEYS[:2]) == [b"400", b"400"]


@pytest.mark.long
def test_who_watches_and_goes_disturbs_nobody(start, cores):
    """However many have watched keys that were not there, and have not said EXEC."""
    server = start(cores=cores)
    with server.connect(timeout=60) as watcher, server.connect(timeout=60) as others:
        assert watcher.command("WATCH", "absent") == b"+OK\r\n"
        for first in range(0, 140_000, 10_000):
            names = [[f"gone:{number}"] for number in range(first, first + 10_000)]
            others.pipeline([call for name in names for call in (("WATCH", *name, *name), ("UNWATCH",))])
        others.command("SWAPDB", "1", "2")
        replies = watcher.pipeline([("MULTI",), ("SET", "absent", "1"), ("EXEC",)])
        assert replies[-1] == b"*1\r\n+OK\r\n"


@pytest.mark.quick("2cores")
def test_nobody_sees_half_of_one(start, cores):
    """Money moves between accounts of both cores in every way; the sum is always the same."""
    server = start(cores=cores)
    client = redis.Redis(port=server.port)
    client.mset({key: 1000 for key in KEYS})
    done = threading.Event()
    moves, seen = [0] * 4, [set(), set()]

    def move(number):
        dice = random.Random(number)
        mine = redis.Redis(port=server.port)
        while not done.is_set():
            source, target = dice.sample(KEYS, 2)
            amount = dice.randrange(10)
            pipeline = mine.pipeline().decrby(source, amount)
            if dice.random() < 0.3:
                pipeline.mget(KEYS)
            pipeline.incrby(target, amount).execute()
            moves[number] += 1

    def look(number):
        mine = redis.Redis(port=server.port)
        while not done.is_set():
            assert sum(int(value) for value in mine.mget(KEYS)) == 1000 * len(KEYS)
            inside = mine.pipeline()
            for key in KEYS:
                inside.get(key)
            balances = tuple(inside.execute())
            assert sum(int(value) for value in balances) == 1000 * len(KEYS)
            seen[number].add(balances)

    def is_enough():
        """Only a reader that runs between the writes sees different balances."""
        return min(moves) >= 400 and min(map(len, seen)) >= 100

    with ThreadPoolExecutor(6) as pool:
        jobs = [pool.submit(look, number) for number in range(2)] + [pool.submit(move, number) for number in range(4)]
        try:
            wait_for(lambda: is_enough() or any(job.done() for job in jobs), "writers or readers do not get on", seconds=120)
        finally:
            done.set()
    for job in jobs:
        job.result()


def test_whoever_leaves_has_done_all_or_nothing(start, cores):
    server = start(cores=cores)
    with server.connect() as control:
        for number in range(200):
            client = server.connect()
            client.send(encode("MULTI") + b"".join(encode("INCR", key) for key in KEYS * 20) + encode("EXEC"))
            if number % 2:
                client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            client.close()
            values = {int(value or 0) for value in control.ask("MGET", *KEYS)}
            assert len(values) == 1, values
        wait_for(lambda: int(server.info("clients")["connected_clients"]) <= 2, "somebody stays")
        assert control.ask("MSET", *[word for key in KEYS for word in (key, 0)]) == b"OK"  # no key is held


def test_replies_that_nobody_reads_hold_no_key(start, cores):
    """More output than a client is worked for otherwise."""
    server = start(cores=cores)
    with server.connect() as slow, server.connect() as other:
        other.ask("SET", KEYS[0], b"v" * 1_000_000)
        slow.send(encode("MULTI") + encode("GET", KEYS[0]) * 20 + encode("SET", KEYS[1], "last") + encode("EXEC"))
        wait_for(lambda: other.ask("GET", KEYS[1]) == b"last", "it does not get there", seconds=10)
        assert other.command("DEL", KEYS[0]) == b":1\r\n"
        assert len(slow.read_many(23)[-1]) > 20_000_000


def test_who_kills_itself_in_a_transaction_hears_nothing_of_the_rest(start, cores):
    server = start(cores=cores)
    with server.connect() as client, server.connect() as other:
        me = client.ask("CLIENT", "ID")
        client.send(b"".join(encode(*command) for command in [
            ("MULTI",), ("SET", KEYS[0], 1), ("CLIENT", "KILL", "ID", me, "SKIPME", "no"), ("CLIENT", "REPLY", "ON"), ("GET", KEYS[0]),
            ("INCR", KEYS[1]), ("EXEC",), ("PING",)]))
        assert client.read_to_close() == b"+OK\r\n" + b"+QUEUED\r\n" * 5 + b"*5\r\n+OK\r\n:1\r\n"
        assert other.ask("GET", KEYS[1]) == b"1"


@pytest.mark.quick("2cores-*")
@pytest.mark.parametrize("inside", [["UNWATCH"], ["CLIENT", "KILL", "ID", "me", "SKIPME", "no"], ["CONFIG", "SET", "proto-max-bulk-len", "1mb"],
                                    ["RANDOMKEY"], ["SCAN", "0"], ["INFO"], ["CLIENT", "PAUSE", "100"], ["SWAPDB", "0", "1"]])
def test_no_command_keeps_the_keys(start, cores, inside):
    """Whatever is done between the first and the last: others get at the keys afterwards, and both of them are done."""
    server = start(cores=cores)
    with server.connect() as client:
        inside = [str(client.ask("CLIENT", "ID")) if word == "me" else word for word in inside]
        client.send(encode("MULTI") + encode("SET", KEYS[0], b"v" * 2_000_000) + encode(*inside) + encode("SET", KEYS[1], 1) + encode("EXEC"))
        with server.connect() as other:
            wait_for(lambda: other.ask("DBSIZE") == 2 or inside[0] == "SWAPDB", "not all of it is done")
            assert other.command("MSET", *[word for key in KEYS for word in (key, 0)]) == b"+OK\r\n"
            assert other.command("FLUSHALL") == b"+OK\r\n"


def test_memory_is_asked_for_before_not_in_the_middle(start, cores):
    server = start(cores=cores)
    with server.connect() as client, server.connect() as other:
        client.pipeline([("SET", KEYS[0], "old"), ("MULTI",), ("DEL", KEYS[0]), ("SET", KEYS[1], "new")])
        other.command("CONFIG", "SET", "maxmemory", "1")
        assert client.command("EXEC").startswith(b"-EXECABORT")
        assert client.ask("MGET", KEYS[0], KEYS[1]) == [b"old", None]


def test_a_long_pipeline_of_transactions(start, cores):
    """What waits behind each is not moved for it."""
    server = start(cores=cores)
    with server.connect(timeout=60) as client:
        one = encode("MULTI") + encode("INCR", KEYS[0]) + encode("INCR", KEYS[1]) + encode("EXEC")
        sender = threading.Thread(target=lambda: client.send(one * 10_000))
        sender.start()
        assert client.read_many(40_000)[-1] == b"*2\r\n:10000\r\n:10000\r\n"
        sender.join()


def test_inline_commands_are_done_once(start, cores):
    server = start(cores=cores)
    with server.connect() as client:
        for line in ("INFO server", "CONFIG RESETSTAT", "SCAN 0", "MGET a b c d", "CLIENT LIST", "WATCH a", "MSET a 1 b 2 c 3"):
            client.send(line.encode() + b"\r\n")
            client.read()
            assert client.command("ECHO", line) == b"$%d\r\n%s\r\n" % (len(line), line.encode())


@pytest.mark.parametrize("between", ["PING", "SELECT 1|SELECT 0", "SWAPDB 3 4", "MSET {p} 1 {q} 2", "DBSIZE", "MOVE {p} 2", "RANDOMKEY", "SCAN 0"])
def test_time_stands_for_all_of_it(node, between):
    """What it stores for a millisecond is still there behind something slow, whatever comes in between."""
    with node.connect() as client:
        client.pipeline([("SELECT", 1), ("SETBIT", "large", settings.by_tier(200_000_000, 1_000_000_000), "1"), ("SELECT", 0)])
        p, q = (key.decode() for key in KEYS[2:4])
        # MGET waits for what comes before it, and so does the next.
        slow = ["SELECT 1", "BITCOUNT large", "SELECT 0", f"MGET {p} {q}"]
        for key in (key.decode() for key in KEYS[:2] * settings.by_tier(1, 5)):
            commands = [f"SET {key} v PX 1", *slow, *between.format(p=p, q=q).split("|"), *slow, f"GET {key}"]
            replies = client.pipeline([command.split() for command in ["MULTI", *commands, "EXEC"]])
            assert replies[-1].endswith(b"$1\r\nv\r\n"), (key, replies[-1])
        client.ask("FLUSHALL")


def test_time_stands_where_each_core_executes_its_own(node):
    with node.connect() as client:
        for key, large in zip(KEYS[:2], KEYS[2:4]):
            client.ask("SETBIT", large, "400000000", "1")
            commands = [("SET", key, "v", "PX", 1), *[("BITCOUNT", large)] * 5, ("GET", key)]
            assert client.pipeline([("MULTI",), *commands, ("EXEC",)])[-1].endswith(b"$1\r\nv\r\n")
        client.ask("FLUSHALL")


@pytest.mark.quick("each core its own")
@pytest.mark.parametrize("first", ["STRLEN x", "SELECT 0"], ids=["each core its own", "by the connection"])
def test_what_is_watched_has_expired_for_all_of_it_or_not_at_all(start, first):
    """One core looks at it at once, another is busy for longer than it lives."""
    server = start(cores=2)
    with server.connect() as client, server.connect() as busy:
        for key, other in [KEYS[:2], KEYS[1::-1]] * settings.by_tier(2, 10):
            busy.ask("SETBIT", other, "400000000", "1")
            watch = [("UNWATCH",), ("SET", key, "v", "PX", 20), ("WATCH", key), ("PTTL", key)]
            wait_for(lambda watch=watch: client.pipeline(watch)[-1] != b":-2\r\n", "it is never watched in time")
            busy.send(encode("MULTI") + encode("BITCOUNT", other) * 20 + encode("EXEC"))
            reply = client.pipeline([("MULTI",), first.split(), ("GET", key), ("STRLEN", other), ("EXEC",)])[-1]
            assert reply == b"*-1\r\n" or b"\r\nv\r\n" in reply, reply
            busy.read_many(22)


@pytest.mark.parametrize("is_watched", [False, True])
def test_a_transaction_that_meets_unsynced_writes(start, cores, folder, is_watched):
    """With `always` somebody else's write to a watched key may still wait for the disk; EXEC then waits too, and is answered once."""
    server = start({"appendonly": "yes", "appendfsync": "always", "dir": folder}, cores=cores)
    with server.connect() as connection, server.connect() as other:
        for number in range(100):
            if is_watched:
                connection.command("WATCH", *KEYS)
            for key in KEYS:
                other.send(encode("SET", key, number))
            # SELECT makes it one that no core can execute by itself.
            connection.send(encode("MULTI") + encode("SELECT", 0) + encode("SET", KEYS[0], "x") + encode("EXEC"))
            replies = connection.read_many(4)
            assert replies[:3] == [b"+OK\r\n", b"+QUEUED\r\n", b"+QUEUED\r\n"]
            assert replies[3] in ([b"*-1\r\n"] if is_watched else []) + [b"*2\r\n+OK\r\n+OK\r\n"]
            assert other.read_many(len(KEYS)) == [b"+OK\r\n"] * len(KEYS)
