"""The common Memcached requests are served in the receive buffer. The translator, which serves all others, is their oracle."""

import contextlib
import random
import socket
import struct

import pytest

from support.memcached import NOOP, packet, packets, say, with_port
from support.replication import ask, with_cores
from support.resp import Connection
from support.waiting import wait_for

# A limit on clients makes a node translate every request.
TRANSLATING = {"maxmemory-clients": "8gb"}
KEYS = [b"a", b"key:1", b"key:000000000002", b"k" * 250, b"\xc3\xa9\x7f", *(b"name:%d" % n for n in range(12))]
ODD_KEYS = [b"k" * 251, b"tab\tkey", b"cr\rkey", b"list", b"absent", b"YQ=="]
# A version is chosen by its shard, and a time depends on the clock, so the replies show neither.
META_READS = [b"", b" v", b" v f", b" s v k", b" q v Oabc", b" k b v", b" v T9000", b" v N9000", b" u v", b"  v ", b" v v", b" B", b" !"]
META_WRITES = [b"", b" T9000", b" F77 q", b" ME", b" MR k", b" MA", b" MP Oxyz", b" I", b" b", b" F-1", b" C0", b" B"]
END = packet(NOOP, opaque=0xFEEDC0DE)


def some_key(chance):
    return chance.choice(ODD_KEYS if chance.random() < 0.03 else KEYS)


def some_value(chance):
    return chance.randbytes(chance.choices([0, 1, 7, 100, 1500, 20_000, 70_000], [5, 5, 30, 30, 10, 1, 0.3])[0])


def text_request(chance):
    key, value, kind = some_key(chance), some_value(chance), chance.random()
    end = b"\n" if chance.random() < 0.01 else b"\r\n"
    if kind < 0.25:
        return b"get " + key + chance.choice([b""] * 20 + [b" ", b"  "]) + end
    if kind < 0.4:
        keys = [some_key(chance) for _ in range(chance.choice([2, 3, 20, 150]))]
        return b"get " + chance.choice([b" "] * 20 + [b"  "]).join(keys) + end
    if kind < 0.7:
        flags = chance.choice([b"0", b"1", b"4294967295", b"007"] * 10 + [b"4294967296", b"-1", b"+5", b"x"])
        exptime = chance.choice([b"0", b"9000"] * 10 + [b"-1", b"4000000000", b"1000000000", b"soon"])
        last = chance.choice([b""] * 20 + [b" noreply"] * 5 + [b" NOREPLY", b" more", b" ", b" noreply more"])
        block = value + (b"!!" if chance.random() < 0.01 else b"\r\n")
        return b"set %s %s %s %d%s%s%s" % (key, flags, exptime, len(value), last, end, block)
    if kind < 0.83:
        return b"mg " + key + chance.choice(META_READS) + end
    if kind < 0.96:
        return b"ms %s %d%s%s%s\r\n" % (key, len(value), chance.choice(META_WRITES), end, value)
    return chance.choice([b"delete " + key, b"touch " + key + b" 9000", b"version", b"get", b"GET a", b""]) + end


def binary_request(chance):
    key, opaque = chance.choice([*KEYS, b"with space\r\n", b"list", b"absent"]), chance.getrandbits(31)
    if chance.random() < 0.55:
        return packet(chance.choice([0x00, 0x09, 0x0C, 0x0D]), key, opaque=opaque)
    if chance.random() < 0.1:
        return chance.choice([packet(0x04, key, opaque=opaque), packet(NOOP, opaque=opaque), packet(0x55, opaque=opaque)])
    extras = struct.pack(">II", chance.choice([0, 1, 2**32 - 1]), chance.choice([0, 9000, 1_000_000_000]))
    return packet(chance.choice([0x01, 0x11]), key, extras, some_value(chance), cas=chance.choice([0] * 9 + [5]), opaque=opaque)


def send_in_pieces(connection, node, data, chance):
    """After some pieces the node is asked something, so that it has received them apart."""
    start = 0
    while start < len(data):
        size = chance.choice([1, 2, 5, 23, 60, 400, 3000, 50_000])
        connection.send(data[start : start + size])
        start += size
        if chance.random() < 0.5:
            node.ask("PING")


def converse(server, is_binary, seed):
    """The replies to a seeded load, and what it leaves."""
    chance, replies = random.Random(seed), []
    with server.connect() as node, Connection(server.memcached) as connection:
        connection.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for _ in range(40):
            node.ask("DEL", "list", "absent")
            node.ask("RPUSH", "list", "element")
            requests = b"".join((binary_request if is_binary else text_request)(chance) for _ in range(chance.choice([1, 4, 30, 100])))
            send_in_pieces(connection, node, requests + (END if is_binary else b"mn\r\n"), chance)
            if is_binary:
                replies += [each._replace(cas=each.cas > 0) for each in packets(connection.read_until(b"\x81" + END[1:]))]
            else:
                replies += connection.read_until(b"MN\r\n").split(b"\r\n")
        kept = {key: (node.ask("DUMP", key), node.ask("TTL", key) > 0) for key in node.ask("KEYS", "*")}
    counts = [line for line in say(server, "stats") if line.split()[-2:-1] in (["cmd_get"], ["get_hits"], ["cmd_set"], ["total_items"])]
    calls = {name: value.split(",")[0] for name, value in server.info("commandstats").items() if name.startswith("cmdstat_mc")}
    return replies, kept, counts, calls


@pytest.mark.quick("eight cores-text")
@pytest.mark.parametrize("is_binary", [False, True], ids=["text", "binary"])
@pytest.mark.parametrize(("cores", "directives"), [(1, {}), (8, {}), (2, {"appendonly": "yes", "appendfsync": "always"})],
                         ids=["one core", "eight cores", "aof"])
def test_both_ways_give_the_same_replies_and_keys(start, cores, directives, is_binary):
    plain, translating = (with_port(start, with_cores(cores) | directives | more) for more in ({}, TRANSLATING))
    for seed in range(2):
        assert converse(plain, is_binary, seed) == converse(translating, is_binary, seed)


@pytest.mark.parametrize("directives", [{}, TRANSLATING])
def test_the_logs_name_the_command(start, directives):
    server = with_port(start, {"slowlog-log-slower-than": 0, "commandlog-request-larger-than": 0, **directives})
    say(server, "version", "set k 0 0 5", "hello")
    [entry] = [each for each in ask(server, "COMMANDLOG", "GET", -1, "LARGE-REQUEST") if each[3][0] == b"MCSTORE"]
    assert entry[3] == [b"MCSTORE", b"k", b"set", b"0 0 5", b"hello"]
    assert entry[3] in [each[3] for each in ask(server, "SLOWLOG", "GET", -1)]


@pytest.mark.parametrize("cores", [1, 8])
def test_a_refusal_in_the_middle_of_a_retrieval_ends_it(start, cores):
    server = with_port(start, with_cores(cores))
    ask(server, "MSET", "open:1", "a", "open:2", "b", "secret", "c")
    ask(server, "ACL", "SETUSER", "default", "resetkeys", "~open:*")
    lines = say(server, "version", "get open:1 secret open:2", "get open:2", "set secret 0 0 1", "x")
    assert [line.split(" this")[0].split(" No")[0] for line in lines[1:]] == [
        "VALUE open:1 0 1", "a", "SERVER_ERROR NOPERM", "VALUE open:2 0 1", "b", "END", "SERVER_ERROR NOPERM"]


def test_a_command_that_is_turned_off_is_off_here_too(start):
    server = with_port(start, {"rename-command": ["MCSTORE", ""]})
    assert say(server, "version", "set k 0 0 1", "x")[1].startswith("SERVER_ERROR ERR unknown command")
    assert ask(server, "EXISTS", "k") == 0


@pytest.mark.parametrize("cores", [1, 8])
def test_a_set_without_memory_removes_the_old_value(start, cores):
    server = with_port(start, with_cores(cores) | {"maxmemory-policy": "noeviction"})
    with contextlib.closing(Connection(server.memcached)) as connection:
        connection.send(b"".join(b"set k%d 0 0 1 noreply\r\nx\r\n" % n for n in range(16)) + b"mn\r\n")
        connection.read_until(b"MN\r\n")
        ask(server, "CONFIG", "SET", "maxmemory", 1)
        connection.send(b"".join(b"set k%d 0 0 1\r\ny\r\nget k%d\r\n" % (n, n) for n in range(16)) + b"mn\r\n")
        assert connection.read_until(b"MN\r\n") == b"SERVER_ERROR out of memory storing object\r\nEND\r\n" * 16 + b"MN\r\n"


@pytest.mark.parametrize("cores", [1, 8])
def test_a_retrieval_that_fails_ahead_of_large_values_holds_nothing_up(start, cores):
    server = with_port(start, with_cores(cores))
    ask(server, "RPUSH", "list", "element")
    ask(server, "SET", "big", "v" * 70_000)
    with contextlib.closing(Connection(server.memcached)) as connection:
        for _ in range(2):
            connection.send(b"get list big big big\r\nmn\r\n")
            assert [line.split()[0] for line in connection.read_until(b"MN\r\n").splitlines()] == [b"SERVER_ERROR", b"MN"]


@pytest.mark.parametrize("silent", [b"set k 0 0 1 noreply\r\nx\r\n", b"ms k 1 q\r\nx\r\n"])
def test_a_request_without_a_reply_keeps_no_buffer(start, silent):
    server = with_port(start)
    ask(server, "SET", "big", "v" * 15_000)
    with contextlib.closing(Connection(server.memcached)) as connection:
        connection.send(b"mn\r\nget big big big\r\n")
        connection.read_until(b"END\r\n")
        connection.send(silent)
        wait_for(lambda: ask(server, "EXISTS", "k"))
        [line] = [line for line in ask(server, "CLIENT", "LIST").splitlines() if b"cmd=mcstore" in line]
        assert b" rbs=0 " in line
