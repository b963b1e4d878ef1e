"""Client limits apply while replies are built, large values are copied once, and received commands always run."""

import socket
import struct
from contextlib import ExitStack, suppress

import pytest

from support.resp import encode
from support.waiting import wait_for

pytestmark = pytest.mark.memory_limited

MIB = 1 << 20
VALUE = b"x" * 500_000
KEYS = ["a", "b"] * 200  # 200 MB of replies, from both cores
OUTPUT_LIMIT = ("client-output-buffer-limit", ["normal", "4mb", "0", "0"])
MEMORY_LIMIT = ("maxmemory-clients", "4mb")
COUNTERS = {OUTPUT_LIMIT[0]: "closed_for_output_limit", MEMORY_LIMIT[0]: "evicted_clients"}
with_each_limit = pytest.mark.parametrize("limit", [OUTPUT_LIMIT, MEMORY_LIMIT], ids=lambda limit: limit[0])


def _encoded(commands):
    return b"".join(encode(*command) for command in commands)


def _transaction(*commands):
    return [("MULTI",), *commands, ("INCR", "done"), ("EXEC",)]


def _watch_growth(server):
    server.forget_peak()
    before = server.rss()
    return lambda: server.peak_rss() - before


TOO_LARGE = {
    "MGET": [("MGET", *KEYS)],
    "MGET of one core": [("MGET", *["a"] * 400)],
    "MGET of the other": [("MGET", *["b"] * 400)],
    "MGET with locks": [("MSET", "{a}x", 1, "{b}x", 1), ("MGET", *KEYS)],
    "GET": [("GET", "huge")],
    "KEYS": [("KEYS", "*")],
    "SCAN": [("SCAN", 0, "COUNT", 100_000)],
    "EXEC": _transaction(*[("GET", key) for key in KEYS]),
    "EXEC with PING": _transaction(("PING",), *[("GET", key) for key in KEYS]),
    "EXEC of MGETs": _transaction(*[("MGET", "a", "b")] * 200),
}


@with_each_limit
def test_a_reply_is_abandoned_at_the_limit(start, cores, limit):
    server = start([limit, ("huge-pages", "no")], cores=cores)
    with server.connect(timeout=60) as other:
        other.ask("MSET", "a", VALUE, "b", VALUE)
        other.ask("SETRANGE", "huge", 50 * MIB, "x")
        for number in range(100):
            other.ask("SET", b"{%d}" % number + VALUE, 1)
        for count, (name, commands) in enumerate(TOO_LARGE.items(), 1):
            growth = _watch_growth(server)
            with server.connect(timeout=60, receive_buffer=4096) as client:
                client.send(_encoded(commands))
                wait_for(lambda count=count: int(server.info()[COUNTERS[limit[0]]]) == count, name)
                assert b"-ERR" not in client.read_to_close(), name
            assert growth() < 32 * MIB, name
        assert other.ask("GET", "done") == b"3", "transactions run to their end"


@with_each_limit
def test_replies_within_the_limit_or_switched_off_cost_no_connection(start, cores, limit):
    with start([limit], cores=cores).connect() as client:
        client.ask("MSET", "a", VALUE, "b", VALUE)
        for _ in range(10):
            assert client.ask("MGET", *KEYS[:6]) == [VALUE] * 6
            assert client.pipeline(_transaction(*[("GET", key) for key in KEYS[:6]]))[-1].count(VALUE) == 6
        client.send(_encoded([("CLIENT", "REPLY", "SKIP"), ("MGET", *KEYS)]))
        assert client.ask("MGET", "a", "b") == [VALUE] * 2


def test_no_evict_is_exempt_from_maxmemory_clients(start, cores):
    with start([MEMORY_LIMIT], cores=cores).connect() as client:
        client.pipeline([("CLIENT", "NO-EVICT", "ON"), ("MSET", "a", VALUE, "b", VALUE)])
        assert client.ask("MGET", *KEYS[:20]) == [VALUE] * 20


@pytest.mark.parametrize("sent", [encode("MGET", *KEYS[:14]), encode("SET", "k", VALUE * 6)[:-10]], ids=["output", "input"])
def test_many_clients_do_not_push_out_the_cache(start, cores, sent):
    limits = [("maxmemory", "48mb"), ("maxmemory-policy", "allkeys-lru"), ("maxmemory-clients", "8mb")]
    server = start([*limits, ("receive-buffers", 64)], cores=cores)
    with ExitStack() as stack:
        small = [stack.enter_context(server.connect()) for _ in range(6)]
        for key in ["a", "b", *range(40)]:
            small[0].ask("SET", key, VALUE)
        growth = _watch_growth(server)
        for client in [stack.enter_context(server.connect(receive_buffer=4096)) for _ in range(50)]:
            with suppress(ConnectionError):  # evicted while it sends
                client.send(sent)
        wait_for(lambda: small[0].ask("INCR", "writes") and int(server.info("stats")["evicted_clients"]) >= 48)
        assert [client.ask("DBSIZE") for client in small] == [43] * 6
        assert growth() < 80 * MIB


@pytest.mark.quick("SET")
@pytest.mark.parametrize("form", ["SET", "MSET", "MSETNX", "EXEC", "EXEC with PING", "EXEC with PING and STRLEN"])
def test_storing_a_large_value_takes_one_copy(start, form):
    server = start([("slowlog-log-slower-than", 0), ("receive-buffers", 64), ("huge-pages", "no")], cores=2)
    value = b"x" * (48 * MIB)
    with server.connect(timeout=60) as client:
        for key in "ab":  # one on the connection's core, and one on the other
            commands = {
                "SET": [("SET", key, value)],
                "EXEC": _transaction(("SET", key, value)),
                "EXEC with PING": _transaction(("SET", key, value), ("PING",)),
                "EXEC with PING and STRLEN": _transaction(("SET", key, value), ("PING",), ("STRLEN", key)),
            }.get(form, [(form, key, value, "{a}other" + key, 1)])
            growth = _watch_growth(server)
            client.pipeline(commands)
            assert client.ask("STRLEN", key) == len(value)
            assert growth() < 2.6 * len(value), key


@pytest.mark.parametrize("ending", ["close", "reset", pytest.param("timeout", marks=pytest.mark.long)])
@pytest.mark.parametrize("write", [[("INCR", "done")], _transaction(("MGET", "a", "b"))], ids=["INCR", "EXEC"])
def test_received_commands_run_although_nobody_reads_the_replies(start, cores, ending, write):
    server = start([("timeout", 1 if ending == "timeout" else 0)], cores=cores)
    with server.connect() as other:
        other.ask("SET", "page", b"x" * 50_000)
        with server.connect(receive_buffer=4096) as sender:
            # Small enough for the server's receive window; the last command is incomplete.
            sender.send(_encoded([("GET", "page"), *write] * 300) + encode("INCR", "done")[:-3])
            wait_for(lambda: int(other.ask("GET", "done") or 0) > (299 if ending == "timeout" else 0), seconds=60)
            if ending == "reset":
                sender.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        wait_for(lambda: other.ask("CLIENT", "LIST").count(b"\n") == 1)
        assert other.ask("GET", "done") == b"300"


def test_replication_is_subject_to_neither_client_limits_nor_renames(start, cores):
    shared = [OUTPUT_LIMIT, MEMORY_LIMIT, ("databases", 1000), ("dbfilename", ""), ("repl-diskless-sync-delay", 0)]
    primary = start([*shared, ("rename-command", ["SET", "put"])], cores=cores)
    disabled = [("rename-command", [name, ""]) for name in ("SET", "MULTI", "EXEC", "INCR")]
    replica = start([*shared, *disabled, ("pipeline-order", "strict"), ("replicaof", primary.address)], cores=2)
    wait_for(lambda: replica.info("replication")["master_link_status"] == "up")
    with primary.connect() as writer, replica.connect() as reader:
        writer.pipeline([("CLIENT", "NO-EVICT", "ON"), ("SELECT", 999), ("put", "large", VALUE * 20)])
        writer.pipeline(_transaction(("MSET", "a", 1, "b", 2, "c", 3, "d", 4), ("DEL", "c", "d"), ("put", "b", 5)))
        reader.ask("SELECT", 999)
        wait_for(lambda: reader.ask("GET", "done"))
        assert reader.ask("MGET", "a", "b", "c", "d") == [b"1", b"5", None, None]
        assert reader.ask("STRLEN", "large") == 20 * len(VALUE)
    assert primary.info("stats")["sync_full"] == "1"


@pytest.mark.parametrize("command", [("MGET", *KEYS), ("PUBLISH", "news", VALUE * 4)], ids=["MGET", "PUBLISH"])
def test_a_subscriber_that_exceeds_its_limit_itself(start, cores, command):
    server = start([("client-output-buffer-limit", ["pubsub", "1mb", "0", "0"])], cores=cores)
    with server.connect(protocol=3) as client:
        client.pipeline([("MSET", "a", VALUE, "b", VALUE), ("SUBSCRIBE", "news")])
        growth = _watch_growth(server)
        client.send(_encoded([("STRLEN", "a"), ("STRLEN", "b"), command]))
        assert b"-ERR" not in client.read_to_close()
    assert server.info()["closed_for_output_limit"] == "1"
    assert growth() < 32 * MIB
