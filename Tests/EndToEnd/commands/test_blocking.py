"""Blocking commands: order, time-outs, clients that leave, and what is journaled."""

import collections
import contextlib
import random
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import settings
from support.proxy import Proxy
from support.replication import ask, assert_copies, follow
from support.resp import encode, parse
from support.server import Server
from support.slots import slot
from support.waiting import wait_for

# On a node of two cores, "a" belongs to one and "b" and "c" to the other.


def blocked(server):
    return int(server.info("clients")["blocked_clients"])


@pytest.fixture
def block():
    """Sends a command on a new connection, and returns that once it is blocked."""
    with contextlib.ExitStack() as stack:

        def send(server, line, protocol=2):
            before, connection = blocked(server), stack.enter_context(server.connect(protocol=protocol))
            connection.id = connection.ask("CLIENT", "ID")
            connection.send(b"".join(encode(*command.split()) for command in line.split(";")))
            wait_for(lambda: blocked(server) > before, "the client does not block", every=0.002)
            return connection

        yield send


def reply(connection):
    return parse(connection.read())


def test_waiters_are_served_in_order_before_the_next_command(node, block):
    waiters = [block(node, line) for line in ["BLPOP a 0", "BLPOP b a 0", "BLMPOP 0 2 a c LEFT COUNT 2", "BRPOP a a 0", "BLPOP a 0"]]
    with node.connect() as client:
        assert client.pipeline([("RPUSH", "a", 1, 2, 3, 4, 5), ("EXISTS", "a")]) == [b":5\r\n", b":0\r\n"]
    assert [reply(waiter)[1] for waiter in waiters[:4]] == [b"1", b"2", [b"3", b"4"], b"5"]
    assert ask(node, "RPUSH", "b", "kept") == 1 and ask(node, "RPUSH", "a", 6) == 1
    assert reply(waiters[4]) == [b"a", b"6"]
    assert ask(node, "LRANGE", "b", 0, -1) == [b"kept"] and blocked(node) == 0


FILLS = {
    "BLPOP {} {} 0": "RPUSH {} x",
    "BRPOP {} {} 0": "RPUSH {} x",
    "BLMPOP 0 2 {} {} LEFT": "RPUSH {} x",
    "BZPOPMIN {} {} 0": "ZADD {} 1 x",
    "BZMPOP 0 2 {} {} MAX": "ZADD {} 1 x",
    "XREAD BLOCK 0 STREAMS {} {} $ $": "XADD {} 1-1 f x",
}


@pytest.mark.parametrize("wait", FILLS)
@pytest.mark.parametrize("way", ["transaction", "script"])
def test_keys_that_are_filled_at_one_instant_are_seen_together(node, block, wait, way):
    for keys in ["ab", "ba"] * 6:
        ask(node, "DEL", *keys)
        waiter = block(node, wait.format(*keys))
        fills = [FILLS[wait].format(key).split() for key in keys]
        with node.connect() as client:
            if way == "transaction":
                client.pipeline([("MULTI",), *fills, ("EXEC",)])
            else:
                client.ask("EVAL", " ".join(f"redis.call{tuple(fill)}" for fill in fills), 0)
        found = reply(waiter)
        if wait.startswith("XREAD"):
            assert b"".join(stream[0] for stream in found) == keys.encode()
        else:
            assert found[0] == keys[0].encode() and ask(node, "EXISTS", keys[1]) == 1


def test_a_waiter_passes_over_a_key_that_a_transaction_gives_another_type(node, block):
    waiter = block(node, "BLPOP a b 0")
    with node.connect() as client:
        client.pipeline([("MULTI",), ("SET", "a", "text"), ("RPUSH", "b", 1), ("EXEC",)])
    assert reply(waiter) == [b"b", b"1"]


def test_moves_keep_their_order_and_wake_the_next_list(node, block):
    first, second, third = block(node, "BLMOVE a b LEFT RIGHT 0"), block(node, "BLPOP a 0"), block(node, "BRPOPLPUSH b a 0")
    ask(node, "RPUSH", "a", 1, 2)
    assert [reply(first), reply(second), reply(third)] == [b"1", [b"a", b"2"], b"1"]
    assert ask(node, "LRANGE", "a", 0, -1) == [b"1"]


def test_a_move_to_a_wrong_type_leaves_the_element(node, block):
    first, second = block(node, "BLMOVE a b LEFT RIGHT 0"), block(node, "BLPOP a 0")
    ask(node, "SET", "b", "text")
    ask(node, "RPUSH", "a", 1)
    assert reply(first).startswith("WRONGTYPE") and reply(second) == [b"a", b"1"]


@pytest.mark.parametrize("protocol, score", [(2, b"1.5"), (3, 1.5)])
def test_a_waiter_takes_only_its_own_type_and_database(node, block, protocol, score):
    elsewhere, for_list = block(node, "SELECT 1;BZPOPMIN a 0"), block(node, "BLPOP a c 0")
    for_set = block(node, "BZPOPMAX a 0", protocol)
    ask(node, "ZADD", "a", 1.5, "x", 1, "y")
    assert reply(for_set) == [b"a", b"x", score]
    ask(node, "RPUSH", "c", 1)
    assert reply(for_list) == [b"c", b"1"]
    ask(node, "MOVE", "a", 1)
    assert [reply(elsewhere), reply(elsewhere)] == [b"OK", [b"a", b"y", b"1"]]


@pytest.mark.parametrize(
    "line",
    [
        "RPUSH b x;RENAME b a", "RPUSH b x;COPY b a", "SADD b x;SORT b ALPHA STORE a", "SELECT 1;RPUSH a x;SWAPDB 0 1",
        "MULTI;RPUSH a gone;DEL a;RPUSH a x;EXEC", "MULTI;RPUSH a y;LPUSH a x;SET b 1;PING;EXEC", "MULTI;RPUSH a y;SET b 1;LPUSH a x;EXEC",
    ],
)
def test_other_writes_wake_waiters_when_they_are_complete(node, block, line):
    waiter = block(node, "BLPOP a 0")
    with node.connect() as client:
        client.pipeline([command.split() for command in line.split(";")])
    assert reply(waiter) == [b"a", b"x"]


def test_time_outs_and_pipelines(node, block):
    with node.connect() as client:
        commands = [("PING",), ("BLPOP", "a", "b", 0.01), ("BLMOVE", "a", "b", "LEFT", "LEFT", 0.01), ("BZPOPMIN", "b", 0.0001), ("PING",)]
        assert client.pipeline(commands) == [b"+PONG\r\n", *[b"*-1\r\n"] * 3, b"+PONG\r\n"]
        assert client.pipeline([("MULTI",), ("BLPOP", "a", "b", 0), ("BRPOPLPUSH", "a", "b", 0), ("EXEC",)])[-1] == b"*2\r\n*-1\r\n$-1\r\n"
        for timeout, text in [(-1, "negative"), ("x", "not a float"), ("1e300", "out of range")]:
            assert text in client.ask("BLPOP", "a", timeout)
    waiter = block(node, "PING;CLIENT REPLY SKIP;BLPOP a 0;BLPOP a 0;LLEN a")
    assert reply(waiter) == b"PONG"
    ask(node, "RPUSH", "a", 1, 2, 3)
    assert [reply(waiter), reply(waiter)] == [[b"a", b"2"], 1]


@pytest.mark.parametrize("key", ["a", "b"])
def test_pops_and_a_protocol_error_wait_behind_a_pop_that_blocks(node, key):
    """Among them are inline commands and a pop without a reply."""
    pop, inline = encode("BLPOP", key, 0), f"BLPOP {key} 0\r\n".encode()
    with node.connect() as client, node.connect() as producer:
        producer.ask("RPUSH", key, 0, 1)
        producer.ask("RPUSH", f"{{{key}}}2", "x")
        client.send(pop * 3 + encode("BLPOP", f"{{{key}}}2", 0) + inline + b"CLIENT REPLY SKIP\r\n" + pop * 2 + inline + pop + b"*x\r\n")
        assert [reply(client)[1] for _ in range(2)] == [b"0", b"1"]
        wait_for(lambda: blocked(node) == 1)
        assert producer.ask("LLEN", f"{{{key}}}2") == 1
        producer.ask("RPUSH", key, 2, 3, 4, 5)
        assert [reply(client)[1] for _ in range(4)] == [b"2", b"x", b"3", b"5"]
        for element in (b"6", b"7"):
            wait_for(lambda: blocked(node) == 1)
            producer.ask("RPUSH", key, element)
            assert reply(client)[1] == element
        assert client.read().startswith(b"-ERR Protocol error")


def test_client_list_unblock_and_kill(node, block):
    timed_out, failed, killed = (block(node, "BLPOP a b 0;PING") for _ in range(3))
    assert b" flags=b " in ask(node, "CLIENT", "LIST", "ID", killed.id)
    assert ask(node, "CLIENT", "UNBLOCK", timed_out.id) == ask(node, "CLIENT", "UNBLOCK", failed.id, "ERROR") == 1
    assert [reply(timed_out), reply(timed_out)] == [None, b"PONG"]
    assert reply(failed) == "UNBLOCKED client unblocked via CLIENT UNBLOCK"
    assert ask(node, "CLIENT", "UNBLOCK", timed_out.id) == 0
    assert "TIMEOUT or ERROR" in ask(node, "CLIENT", "UNBLOCK", killed.id, "NOW")
    assert ask(node, "CLIENT", "KILL", "ID", killed.id) == 1
    assert ask(node, "RPUSH", "a", 1) == ask(node, "LLEN", "a") == 1 and blocked(node) == 0


def test_a_client_that_has_left_gets_nothing(node, block):
    with node.connect() as client:
        for count in range(1, 21):
            wait_for(lambda: blocked(node) == 0, every=0.002)
            block(node, f"BLPOP a{count} b{count} 0").close()
            assert client.pipeline([("RPUSH", f"a{count}", 1), ("LLEN", f"a{count}")]) == [b":1\r\n"] * 2


def test_no_element_is_lost_or_doubled_while_waiters_time_out(start):
    primary = start({"repl-diskless-sync-delay": 0}, cores=2)
    replica = follow(start(cores=2), primary)
    total, received = settings.by_tier(300, 50_000), []

    def consume(line):
        with primary.connect(timeout=60) as client:
            while not client.ask("EXISTS", "finished"):
                popped = client.ask(*line.split())
                assert not isinstance(popped, str), popped
                if isinstance(popped, list):
                    received.append(int(popped[1]))

    lines = ["BLPOP a b c 0.001", "BRPOP c a 0.001", "BLPOP b 0.002", "BLMOVE a c LEFT LEFT 0.001", "BLMOVE b a LEFT LEFT 0.001"]
    with ThreadPoolExecutor(len(lines)) as pool, primary.connect() as client:
        consumers = [pool.submit(consume, line) for line in lines]
        try:
            for number in range(total):
                push = ("RPUSH", "ab"[number % 2], number)
                client.pipeline([("MULTI",), push, ("LLEN", "a"), ("LLEN", "b"), ("EXEC",)] if number % 3 == 0 else [push])
            wait_for(lambda: client.ask("EXISTS", "a", "b", "c") == 0, "elements stay in the lists", seconds=60)
        finally:
            client.ask("SET", "finished", 1)
    for consumer in consumers:
        consumer.result()
    assert collections.Counter(received) == collections.Counter(range(total))
    assert_copies(primary, replica)
    assert primary.info("stats")["sync_full"] == "1"


def test_served_pops_survive_a_crash(start, folder, block):
    directives = {"appendonly": "yes", "appendfsync": "always", "dir": folder}
    node = Server(directives=directives, cores=2).start()
    try:
        waiters = [block(node, line) for line in ["BLPOP a b 0", "BLMOVE a b LEFT LEFT 0", "BZPOPMIN c 0"]]
        ask(node, "RPUSH", "a", 1, 2, 3)
        ask(node, "ZADD", "c", 1, "x", 2, "y")
        assert all(reply(waiter) for waiter in waiters)
    finally:
        node.kill()
    node = start(directives, cores=2)
    assert [ask(node, "LRANGE", "a", 0, -1), ask(node, "LRANGE", "b", 0, -1), ask(node, "ZRANGE", "c", 0, -1)] == [[b"3"], [b"2"], [b"y"]]


def test_a_served_pop_waits_for_synchronous_replicas(start, block):
    primary = start({"repl-diskless-sync-delay": 0, "sync-replicas": 1}, cores=2)
    replica = follow(start(), primary)
    waiter = block(primary, "BLPOP a b 0")
    ask(primary, "RPUSH", "a", 1, 2)
    assert reply(waiter) == [b"a", b"1"]
    assert ask(replica, "LRANGE", "a", 0, -1) == [b"2"]
    assert reply(block(primary, "SET c 1;BLPOP b 0")) == b"OK"


def test_waiters_are_released_when_the_node_becomes_a_replica_or_stops(start, block):
    node, primary = start(cores=2), start({"repl-diskless-sync-delay": 0})
    waiters = [block(node, "BLPOP a b 0") for _ in range(4)]
    follow(node, primary)
    assert all(reply(waiter).startswith("UNBLOCKED") for waiter in waiters)
    waiter = block(primary, "BLPOP a 0")
    assert primary.stop() == 0
    assert waiter.read_to_close() == b""


def test_scripts_do_not_block_and_wake_waiters_when_they_end(node, block):
    assert ask(node, "EVAL", "return redis.call('BLMPOP', 0, 2, 'a', 'b', 'LEFT')", 2, "a", "b") is None
    for keys in (["a"], ["a", "b"], []):
        waiter = block(node, "BLPOP a 0")
        script = "redis.call('RPUSH', 'a', 'gone', 'x'); return redis.call('LPOP', 'a')"
        assert ask(node, "EVAL", script, len(keys), *keys) == b"gone"
        assert reply(waiter) == [b"a", b"x"]


MOVE = "LMOVE c b LEFT LEFT"
MOVES = {
    "command": MOVE,
    "transaction": f"MULTI;{MOVE};EXEC",
    "watching transaction": f"WATCH b;MULTI;{MOVE};EXEC",
    "transaction across cores": f"MULTI;{MOVE};LLEN a;EXEC",
    "transaction that locks": f"MULTI;{MOVE};SMOVE a d x;EXEC",
    "script": "EVAL redis.call('LMOVE',KEYS[1],KEYS[2],'LEFT','LEFT') 2 c b",
    "script without keys": "EVAL redis.call('LMOVE','c','b','LEFT','LEFT') 0",
    "script in a transaction": "MULTI;EVAL redis.call('LMOVE',KEYS[1],KEYS[2],'LEFT','LEFT') 2 c b;EXEC",
}
# The last reply of each.
MOVED = {
    "command": b"x", "transaction": [b"x"], "watching transaction": [b"x"], "transaction across cores": [b"x", 0],
    "transaction that locks": [b"x", 0], "script": None, "script without keys": None, "script in a transaction": [None],
}
# Requests that find nothing if the waiter has been served, and their replies.
LOOKS = {"LMPOP 2 a b LEFT": None, "EXISTS a b": 0, "DEL a b": 0, "MULTI;LLEN a;LLEN b;EXEC": [0, 0], "LPOP b": None}


@pytest.mark.parametrize("move", MOVES)
@pytest.mark.parametrize("push", ["RPUSH c x", "EVAL return(redis.call('RPUSH',ARGV[1],'x')) 0 c"], ids=["at once", "behind a lock"])
def test_a_write_serves_waiters_before_the_next_request(node, block, push, move):
    for look, nothing in [*LOOKS.items()] * 8:
        waiter = block(node, "BLPOP b 0")
        with node.connect() as client:
            replies = client.pipeline([line.split() for line in f"{push};{MOVES[move]};{look}".split(";")])
        assert replies[0] == b":1\r\n" and parse(replies[len(MOVES[move].split(";"))]) == MOVED[move]
        assert parse(replies[-1]) == nothing, look
        assert reply(waiter) == [b"b", b"x"]


def test_waiters_in_a_slot_that_is_imported_and_then_fails_over(cluster, block):
    source, target, replica = cluster.start(3, {"cluster-node-timeout": 15000, "repl-diskless-sync-delay": 0})
    cluster.form(primaries=2)
    other = slot(b"c")
    target.run("CLUSTER", "SETSLOT", other, "IMPORTING", source.id)
    source.run("CLUSTER", "SETSLOT", other, "MIGRATING", target.id)
    assert source.ask("BLPOP", "c", 0) == f"ASK {other} {target.endpoint}"
    waiter = block(target, "ASKING;BLPOP c 0")
    with target.connect() as client:
        client.pipeline([("ASKING",), ("RPUSH", "c", "x")])
    assert [reply(waiter), reply(waiter)] == [b"OK", [b"c", b"x"]]

    with Proxy("--cluster", source, "--cpus", "0") as proxy:
        direct = block(source, "BLPOP b 0")
        with proxy.connect() as client:
            client.send(encode("BLPOP", "b", 0))
            wait_for(lambda: blocked(source) == 2)
            replica.run("CLUSTER", "FAILOVER")
            assert reply(direct).split()[0] in ("MOVED", "UNBLOCKED")
            assert proxy.ask("RPUSH", "b", "y") == 1
            assert reply(client) == [b"b", b"y"]


def test_a_move_into_a_full_shard_leaves_the_element(start):
    node = start({"shard-reserve": "64mb"}, cores=2)
    element = b"x" * (1 << 20)
    with node.connect(timeout=60) as client:
        # A shard may refuse a value with several megabytes still free, so the element is larger than that.
        assert client.ask("RPUSH", "a", element * 20) == 1
        assert any(isinstance(client.ask("SET", f"{{b}}{number}", element), str) for number in range(100))
        assert client.ask("BLMOVE", "a", "b", "LEFT", "LEFT", 0).startswith("OOM")
        assert [client.ask("LLEN", "a"), client.ask("EXISTS", "b")] == [1, 0]


def test_a_stream_reader_is_retried_only_for_its_entries(node, block):
    """Each try of XREAD and XREADGROUP counts as a hit."""
    with node.connect() as control:
        control.ask("XGROUP", "CREATE", "a", "g", "$", "MKSTREAM")
        before = int(node.info("stats")["keyspace_hits"])
        readers = [block(node, "XREAD BLOCK 0 STREAMS a 100") for _ in range(10)]
        workers = [block(node, f"XREADGROUP GROUP g {number} BLOCK 0 STREAMS a >") for number in range(10)]
        for number, worker in enumerate(workers, 1):
            control.ask("XADD", "a", number, "f", "v")
            assert reply(worker) == [[b"a", [[b"%d-0" % number, [b"f", b"v"]]]]]
            assert control.ask("XACK", "a", "g", number) == 1
        assert int(node.info("stats")["keyspace_hits"]) - before == len(readers) + 2 * len(workers)
        control.ask("XADD", "a", 101, "f", "v")
        assert [reply(reader) for reader in readers] == [[[b"a", [[b"101-0", [b"f", b"v"]]]]]] * len(readers)


def test_a_stream_named_twice_and_a_group_moved_back_end_waits(node, block):
    with node.connect() as control:
        control.ask("XGROUP", "CREATE", "a", "g", 9, "MKSTREAM")
        reader, worker = block(node, "XREAD BLOCK 0 STREAMS a a 9 1"), block(node, "XREADGROUP GROUP g c BLOCK 0 STREAMS a >")
        control.ask("XADD", "a", 5, "f", "v")
        assert reply(reader) == [[b"a", [[b"5-0", [b"f", b"v"]]]]]
        control.ask("XGROUP", "SETID", "a", "g", 0)
        assert reply(worker) == [[b"a", [[b"5-0", [b"f", b"v"]]]]]


def test_waiters_on_many_queues_are_served_oldest_first(node, block):
    """Some name a key twice, and some leave from the middle of their queues."""
    chance, keys, waiting = random.Random(1), [f"queue:{number}" for number in range(300)], []
    with node.connect() as control:
        for step in range(90):
            if step < 30 or step < 50 and step % 2:
                own = chance.choices(keys, k=400)
                waiting.append((own, block(node, f"BRPOP {' '.join(own)} 0")))
            elif waiting and step % 5 == 0:
                _, connection = waiting.pop(chance.randrange(len(waiting)))
                assert control.ask("CLIENT", "UNBLOCK", connection.id) == 1
                assert reply(connection) is None
            elif waiting:
                key = chance.choice(chance.choice(waiting)[0])
                control.ask("LPUSH", key, step)
                _, connection = waiting.pop(next(place for place, (own, _) in enumerate(waiting) if key in own))
                assert reply(connection) == [key.encode(), b"%d" % step]
        assert (waiting, control.ask("DBSIZE")) == ([], 0)
