"""Idempotent XADD, XREADGROUP CLAIM and XREAD +: beside Redis 8, while blocked, and on every path that copies a stream."""

import random

import pytest

from support import peers, settings
from support.replication import ask, follow, position
from support.resp import encode, parse
from support.waiting import wait_for

COUNTERS = [b"length", b"idmp-duration", b"idmp-maxsize", b"pids-tracked", b"iids-tracked", b"iids-added"]
HOUR = 3_600_000


def counters(server, key="s"):
    with server.connect(protocol=3) as connection:
        info = connection.ask("XINFO", "STREAM", key)
    return [info[name] for name in COUNTERS]


def test_duplicates_are_those_of_redis(start):
    seen = []
    for server in start({"stream-idmp-duration": 3600}, cores=2), start({"stream-idmp-duration": 3600}, binary=peers.redis8()):
        chance, ids, order = random.Random(1), {}, []
        with server.connect() as connection:
            for step in range(600):
                if step % 150 == 100:
                    connection.ask("XCFGSET", "s", "IDMP-MAXSIZE", 3 + step // 300)
                producer, pairs = chance.choice(["p", "p\0", "q"]), [("a", chance.randrange(2)), ("b", chance.randrange(2))]
                chance.shuffle(pairs)
                option = chance.choice([("IDMP", producer, f"\0{chance.randrange(6)}"), ("IDMPAUTO", producer)])
                order.append(ids.setdefault(connection.ask("XADD", "s", *option, "MAXLEN", 50, "*", *pairs[0], *pairs[1]), len(ids)))
            seen.append((order, counters(server), connection.ask("XINFO", "STREAM", "s")[24:26]))
    assert seen[0] == seen[1]


def test_a_message_is_forgotten_after_its_duration(node1):
    with node1.connect() as connection:
        connection.pipeline([("XADD", "s", 1, "f", "v"), ("XCFGSET", "s", "IDMP-DURATION", 1)])
        first = connection.ask("XADD", "s", "IDMP", "p", "m", "*", "f", "v")
        connection.pipeline([("XADD", "s", "IDMP", number, "m", "*", "f", "v") for number in range(10)])
        wait_for(lambda: counters(node1)[3:5] == [0, 0], seconds=30)
        assert connection.ask("XADD", "s", "IDMP", "p", "m", "*", "f", "v") != first
        assert connection.ask("DUMP", "s").count(b"stream-idmp") == 2


def produce(server, messages):
    with server.connect(timeout=60) as connection:
        return connection.pipeline([("XADD", "s", "IDMP", f"p\0{number % 3}", number, "*", "f", "v" * 400) for number in messages])


def prepare(server):
    ask(server, "XGROUP", "CREATE", "s", "g", 0, "MKSTREAM")
    ask(server, "XCFGSET", "s", "IDMP-DURATION", 3600, "IDMP-MAXSIZE", 10_000)


@pytest.mark.quick("4-yes")
@pytest.mark.parametrize("count, preamble", [(4, "yes"), (900, "yes"), (900, "no")])
def test_every_copy_knows_the_messages(start, folder, count, preamble):
    directives = {"appendonly": "yes", "dir": folder, "aof-use-rdb-preamble": preamble, "repl-diskless-sync-delay": 0}
    primary = start(directives, cores=2)
    prepare(primary)
    ids = produce(primary, range(count // 2))
    ask(primary, "BGREWRITEAOF")
    wait_for(lambda: {"aof_rewrites": "1", "aof_rewrite_in_progress": "0"}.items() <= primary.info("persistence").items())
    replica, old = follow(start(cores=2), primary), follow(start({"propagation-error-behavior": "panic"}, binary=settings.REDIS), primary)
    ids += produce(primary, range(count // 2, count))
    wanted = counters(primary)
    wait_for(lambda: position(replica) == position(old) == position(primary))
    assert ask(old, "XLEN", "s") == count and len(ask(old, "XINFO", "GROUPS", "s")) == 1
    ask(replica, "REPLICAOF", "NO", "ONE")
    restored, migrated = start(), start()
    ask(restored, "RESTORE", "s", 0, ask(primary, "DUMP", "s"))
    assert ask(primary, "MIGRATE", "127.0.0.1", migrated.port, "s", 0, 60_000, "COPY") == b"OK"
    primary.stop()
    for copy in replica, restored, migrated, primary.start():
        assert counters(copy) == wanted
        assert produce(copy, range(count)) == ids
    primary.stop()
    assert ask(start(directives, binary=settings.REDIS), "XLEN", "s") == count


def test_the_messages_of_a_redis_primary_are_known_after_a_promotion(start):
    primary = start({"repl-diskless-sync-delay": 0}, binary=peers.redis8())
    prepare(primary)
    ids = produce(primary, range(20))
    replica = follow(start(cores=2), primary)
    ids += produce(primary, range(40))[20:]
    wait_for(lambda: position(replica) == position(primary))
    ask(replica, "REPLICAOF", "NO", "ONE")
    assert counters(replica) == counters(primary) and produce(replica, range(40)) == ids


def test_claims_are_those_of_redis(start):
    """Each entry's idle time is set to a number of hours of its own, so that the clock does not matter."""
    seen = []
    for server in start(cores=2), start(binary=peers.redis8()):
        chance, replies = random.Random(2), []
        with server.connect() as connection:
            connection.pipeline([("XGROUP", "CREATE", key, "g", 0, "MKSTREAM") for key in "ab"])
            for step in range(1, 700):
                key, consumer, entry = chance.choice("ab"), chance.choice("xyz"), chance.randint(max(1, step - 40), step)
                options = [*chance.choice([[], ["NOACK"]]), "COUNT", chance.randint(1, 4)]
                options += ["CLAIM", chance.randrange(700) * HOUR + HOUR // 2]
                command = chance.choice([
                    *[("XADD", key, step, "f", step)] * 4, *[("XCLAIM", key, "g", consumer, 0, entry, "IDLE", step * HOUR, "FORCE")] * 5,
                    ("XACK", key, "g", entry), ("XDEL", key, entry), ("XPENDING", key, "g"),
                    chance.choice([("XGROUP", "DELCONSUMER", key, "g", consumer), ("XGROUP", "SETID", key, "g", entry)]),
                    ("XREADGROUP", "GROUP", "g", consumer, *options, "STREAMS", *chance.choice([[key, ">"], ["a", "b", ">", ">"]])),
                ])
                reply = connection.ask(*command)
                if command[0] == "XREADGROUP":
                    reply = [(name, [(*entry[:2], entry[2] // HOUR, entry[3]) for entry in entries]) for name, entries in reply or []]
                replies.append((command, reply))
        seen.append(replies)
    for ours, theirs in zip(*seen, strict=True):
        assert ours == theirs


def block(node, connection, *command):
    connection.send(encode(*command))
    wait_for(lambda: node.info("clients")["blocked_clients"] == "1", "the reader did not block")


@pytest.mark.parametrize("key", ["a", "b"])
@pytest.mark.parametrize("release", [("XNACK", "FAIL", "IDS", 1, 1), ("XCLAIM", "first", 0, 1, "IDLE", HOUR - 100, "JUSTID")])
def test_a_blocked_reader_claims_an_entry_once_it_is_idle(node, key, release):
    with node.connect() as writer, node.connect() as reader:
        writer.pipeline([("XGROUP", "CREATE", name, "g", 0, "MKSTREAM") for name in "ab"])
        writer.pipeline([("XADD", key, 1, "f", "v"), ("XREADGROUP", "GROUP", "g", "first", "STREAMS", key, ">")])
        block(node, reader, "XREADGROUP", "GROUP", "g", "second", "BLOCK", 0, "CLAIM", HOUR, "STREAMS", "a", "b", ">", ">")
        writer.ask(release[0], key, "g", *release[1:])
        [[name, [[entry, fields, idle, deliveries]]]] = parse(reader.read())
        assert (name, entry, fields, deliveries) == (key.encode(), b"1-0", [b"f", b"v"], 1) and idle >= HOUR
        assert writer.ask("XPENDING", key, "g")[3] == [[b"second", b"1"]]


def test_a_reader_of_the_last_entry_waits_for_the_first(node):
    with node.connect() as writer, node.connect() as reader:
        block(node, reader, "XREAD", "BLOCK", 0, "STREAMS", "a", "b", "+", "+")
        writer.ask("XGROUP", "CREATE", "b", "g", 0, "MKSTREAM")
        writer.ask("XADD", "b", 1, "f", "v")
        assert parse(reader.read()) == [[b"b", [[b"1-0", [b"f", b"v"]]]]]


@pytest.mark.parametrize("between", [
    [],
    [("XGROUP", "CREATECONSUMER", "s", "g", ""), ("XGROUP", "DELCONSUMER", "s", "g", "")],
    [("XGROUP", "SETID", "s", "g", 300)],
    [("XGROUP", "DESTROY", "s", "g"), ("XGROUP", "CREATE", "s", "g", 0), ("XREADGROUP", "GROUP", "g", "reader", "STREAMS", "s", ">")],
    [("XREADGROUP", "GROUP", "g", "r", "CLAIM", HOUR, "STREAMS", "s", ">")],
])  # fmt: skip
def test_entries_that_are_given_back_again_survive_a_dump(node, between):
    with node.connect() as client:
        client.pipeline([("XADD", "s", number, "f", "v") for number in range(1, 301)])
        client.pipeline([("XGROUP", "CREATE", "s", "g", 0), ("XREADGROUP", "GROUP", "g", "reader", "STREAMS", "s", ">")])
        assert client.ask("XNACK", "s", "g", "FAIL", "IDS", 1, 1) == 1
        assert not any(reply.startswith(b"-") for reply in client.pipeline(between))
        assert client.ask("XNACK", "s", "g", "FAIL", "IDS", 150, *range(2, 301, 2)) == 150
        assert client.ask("RESTORE", "copy", 0, client.ask("DUMP", "s")) == b"OK"
        for key in "s", "copy":
            owners = [(entry[0], entry[1]) for entry in client.ask("XPENDING", key, "g", 2, "+", 1000)]
            assert owners == [(b"%d-0" % number, b"reader" if number % 2 else b"") for number in range(2, 301)]
