"""The cores of a node evict as one cache, and a value that can never fit costs no other key."""

import struct

import pytest
from support.ports import free_port
from support.replication import ask
from support.resp import Connection, encode
from support.slots import keys_on_each_core
from support.waiting import wait_for

MIB = 1 << 20
OOM = b"-OOM command not allowed when used memory > 'maxmemory'.\r\n"
VALUE = "v" * 1000


def run(connection, commands):
    commands = list(commands)
    replies = [reply for first in range(0, len(commands), 100) for reply in connection.pipeline(commands[first:first + 100])]
    assert OOM not in replies
    return replies


def many_cores(start, count, policy):
    directives = {"maxmemory": "16mb", "maxmemory-policy": policy, "cpus": f"0-{count - 1}", "cpu-pinning": "no"}
    return start(directives), [f"{{{key.decode()}}}" for key in keys_on_each_core(count, 1)]


def let_a_second_pass(connection):
    """The LRU clock counts seconds."""
    began = connection.ask("TIME")[0]
    wait_for(lambda: connection.ask("TIME")[0] != began)


@pytest.mark.quick("allkeys-lru-2")
@pytest.mark.each_value_once
@pytest.mark.parametrize("count", [2, 8])
@pytest.mark.parametrize("policy", ["allkeys-lru", "allkeys-lrm", "allkeys-lfu", "allkeys-s3fifo", "volatile-lru", "volatile-ttl"])
def test_an_idle_core_makes_room_for_a_busy_one(start, policy, count):
    server, tags = many_cores(start, count, policy)
    with server.connect(timeout=60) as connection:
        run(connection, (("SET", f"{tags[0]}{number}", VALUE, "EX", 1000) for number in range(16_000)))
        let_a_second_pass(connection)
        for first in range(0, 8000, 50):
            keys = [f"{tags[-1]}{number}" for number in range(first, first + 50)]
            run(connection, [command for key in keys for command in [("SET", key, VALUE, "EX", 5000), ("GET", key), ("GET", key)]])
        assert len(connection.ask("KEYS", f"{tags[-1]}*")) > 7600


@pytest.mark.quick("2")
@pytest.mark.parametrize("count", [2, 8])
def test_a_large_key_in_use_stays(start, count):
    server, tags = many_cores(start, count, "allkeys-lfu")
    with server.connect(timeout=60) as connection:
        run(connection, (("HSET", f"{tags[0]}catalog", number, VALUE) for number in range(8000)))
        for first in range(0, 30_000, 100):
            run(connection, (("SET", f"{tags[1 + number % (count - 1)]}{number}", VALUE) for number in range(first, first + 100)))
        assert connection.ask("HLEN", f"{tags[0]}catalog") == 8000


HUGE = b"x" * 20 * MIB
PART = b"x" * (MIB // 2)
# The commands, and the index of the reply that refuses.
TOO_LARGE = {
    "SET": ([("SET", "huge", HUGE)], 0),
    "just below the limit": ([("SET", "huge", HUGE[:16 * MIB - 1000])], 0),
    "RPUSH of many parts": ([("RPUSH", "huge", *[PART] * 40)], 0),
    "MSET": ([("MSET", "small", 1, "huge", HUGE)], 0),
    "a transaction": ([("MULTI",), ("SET", "huge", HUGE), ("EXEC",)], 1),
    "a script's argument": ([("EVAL", "return redis.pcall('SET', KEYS[1], ARGV[1])", 1, "huge", HUGE)], 0),
    "a script's own value": ([("EVAL", "redis.call('SET', 'a', 1) return redis.pcall('SET', 'huge', ('x'):rep(2e7))", 0)], 0),
    "SETRANGE": ([("SETRANGE", "huge", len(HUGE), "x")], 0),
}


def half_full(start, cores, **directives):
    server = start({"maxmemory": "16mb", "maxmemory-policy": "allkeys-lru", **directives}, cores=cores)
    with server.connect(timeout=60) as connection:
        run(connection, (("SET", number, VALUE) for number in range(8000)))
    return server


def assert_unharmed(server):
    assert server.info("stats")["evicted_keys"] == "0"
    assert ask(server, "EXISTS", "huge", *range(8000)) == 8000


@pytest.mark.quick("2cores-SET", "2cores-MSET", "2cores-a transaction")
@pytest.mark.each_value_once("2cores-*")
@pytest.mark.parametrize("way", TOO_LARGE)
def test_a_value_that_can_never_fit_is_refused(start, cores, way):
    commands, refusing = TOO_LARGE[way]
    server = half_full(start, cores)
    with server.connect(timeout=60) as connection:
        assert [connection.command(*command) for command in commands][refusing] == OOM
    assert_unharmed(server)


def test_several_of_them_arrive_at_once(start):
    server = half_full(start, 1)
    request = encode("SET", "huge", HUGE)
    with server.connect(timeout=60) as first, server.connect(timeout=60) as second:
        for connection in (first, second):
            connection.send(request[:-2])
        wait_for(lambda: int(server.info("memory")["mem_clients_normal"]) >= 2 * len(HUGE))
        for connection in (first, second):
            connection.send(request[-2:])
            assert connection.read() == OOM
    assert_unharmed(server)


@pytest.mark.quick("text")
@pytest.mark.parametrize(("header", "ending", "refusal"), [
    (b"set huge 0 0 %d\r\n" % len(HUGE), b"\r\n", b"SERVER_ERROR"),
    (b"ms huge %d\r\n" % len(HUGE), b"\r\n", b"SERVER_ERROR"),
    # A binary SET, and the start of a response with the status "out of memory".
    (struct.pack("!BBHB3xI20x", 0x80, 1, 4, 8, 12 + len(HUGE)) + b"huge", b"", b"\x81\x01\0\0\0\0\0\x82"),
], ids=["text", "meta", "binary"])
def test_nor_does_it_cost_keys_from_slow_memcached_clients(start, header, ending, refusal):
    port = free_port()
    server = half_full(start, 2, **{"memcached-port": port})
    request = header + HUGE + ending
    with Connection(("127.0.0.1", port)) as first, Connection(("127.0.0.1", port)) as second:
        for connection in (first, second):
            connection.send(request[:-2])
        wait_for(lambda: int(server.info("memory")["mem_clients_normal"]) >= 2 * len(HUGE))
        for connection in (first, second):
            connection.send(request[-2:])
            assert connection.socket.recv(100).startswith(refusal)
    assert_unharmed(server)


@pytest.mark.parametrize("command", [("SET", "huge", HUGE), ("RPUSH", "huge", *[PART[:50_000]] * 400)], ids=["string", "list"])
def test_nor_when_it_is_moved_here(start, command):
    source, target = start(), half_full(start, 2)
    ask(source, *command)
    assert "error: OOM" in ask(source, "MIGRATE", *target.address, "huge", 0, 60_000)
    assert ask(source, "EXISTS", "huge") == 1
    assert_unharmed(target)
