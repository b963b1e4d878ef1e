"""`import-mode` and `CLIENT IMPORT-SOURCE` on a node, beside Valkey 9. The import source stores past deadlines, so nothing waits."""

import contextlib

import pytest

from support import peers
from support.importing import run
from support.replication import ask, follow, position
from support.resp import ErrorReply, words
from support.routing import Client
from support.server import Server
from support.waiting import wait_for

MODE = {"import-mode": "yes"}
# {a} and {b} are on different cores of a node that has two.
EXPIRED = [
    "SET {a}text 5 PXAT 1", "SET {b}text 7 PXAT 2", "RPUSH {a}list x y", "PEXPIREAT {a}list 3", "SADD {a}set 1 2", "PEXPIREAT {a}set 4",
    "ZADD {b}zset 1 p 2 q", "PEXPIREAT {b}zset 5", "HSET {a}hash old 1 live 2", "HPEXPIREAT {a}hash 6 FIELDS 1 old",
    "SET {b}live 1", "SADD {b}set 2 3"]
KEYS = ["{a}text", "{b}text", "{a}list", "{a}set", "{b}zset", "{a}hash", "{b}live", "{b}set", "{a}new", "{b}new"]
READS = [
    "GET {a}text", "GET {b}text", "MGET {a}text {b}text {b}live", "EXISTS {a}text {b}text {b}live", "TYPE {a}list", "PEXPIRETIME {b}text",
    "TTL {a}text", "LRANGE {a}list 0 -1", "SINTER {a}set {b}set", "ZUNION 2 {a}set {b}zset", "TOUCH {a}text {b}text", "DBSIZE",
    "KEYS {a}t*", "SCAN 0 MATCH {b}t* COUNT 100000", "HGET {a}hash old", "HMGET {a}hash old live", "HEXISTS {a}hash old",
    "HPEXPIRETIME {a}hash FIELDS 2 old live", "EVAL_RO \"return redis.call('MGET', KEYS[1], KEYS[2])\" 2 {a}text {b}text"]
KEY_WRITES = [
    "INCR {a}text", "INCR {b}text", "APPEND {b}text x", "SET {a}text 1 NX", "SET {b}text 1 KEEPTTL", "PERSIST {a}text", "GETDEL {b}text",
    "PEXPIREAT {b}text 4000000000000", "RPUSH {a}list z", "MSETNX {a}text 1 {b}new 2",
    "RENAME {a}text {b}new", "RENAME {a}text {a}new", "RENAMENX {b}live {a}text", "COPY {a}list {b}new", "COPY {b}live {a}text",
    "LMOVE {a}list {b}new LEFT LEFT", "SMOVE {a}set {b}set 1", "SUNIONSTORE {b}new {a}set {b}set", "ZUNIONSTORE {a}new 2 {a}set {b}zset",
    "BITOP OR {a}new {a}text {b}text", "SORT {a}list ALPHA STORE {b}new"]
# For other clients, Valkey's DEL counts expired keys.
SOURCE_WRITES = [
    "DEL {a}text {b}text {b}live",
    "HINCRBY {a}hash old 1", "HSETNX {a}hash old 9", "HPERSIST {a}hash FIELDS 1 old", "HPEXPIREAT {a}hash 4000000000000 FIELDS 1 old",
    "HDEL {a}hash old", "HSET {a}hash old 9", "HSETEX {a}hash KEEPTTL FIELDS 1 old 9", "RENAME {a}hash {b}new", "COPY {a}hash {b}new",
    "SET {a}new 1 PXAT 9", "GETEX {b}live PXAT 9", "EXPIREAT {b}live 9", "MSETEX 2 {a}new 1 {b}new 2 PXAT 9",
    "HSETEX {b}new PXAT 9 FIELDS 1 old 1", "HGETEX {a}hash PXAT 9 FIELDS 1 live", "RESTORE {b}new 9 <payload> ABSTTL"]
# The number 1, in version 9 of the format.
PAYLOAD = b"\x00\xc0\x01\t\x00\xf6\x8a\xb6z\x85\x87rM"
CALL = "return redis.call(unpack(ARGV))"
WRAPPERS = {
    "alone": lambda command: [command],
    "transaction": lambda command: [["MULTI"], ["GET", "{a}new"], ["GET", "{b}new"], command, ["EXEC"]],
    "script": lambda command: [command if command[0] == b"EVAL_RO" else ["EVAL", CALL, len(KEYS), *KEYS, *command]],
}


@pytest.fixture(scope="module")
def valkey():
    with Server(peers.valkey9(), directives=MODE) as server:
        yield server


@pytest.fixture(scope="module", params=[1, 2], ids=["1core", "2cores"])
def coronet(request):
    with Server(cores=request.param, directives=MODE) as server:
        yield server


@pytest.fixture(params=["valkey", "1core", "2cores"])
def server(request, start):
    """A server of the test's own, with the mode off."""
    return start(binary=peers.valkey9()) if request.param == "valkey" else start(cores=int(request.param[0]))


@contextlib.contextmanager
def import_source(server):
    with Client(server) as client:
        client.run("CLIENT", "IMPORT-SOURCE", "ON")
        yield client


def store_expired_keys(source):
    source.run_all([["FLUSHALL"], *map(words, EXPIRED)])


def state(client):
    """What the client sees of each key."""
    readers = {b"string": "GET %s", b"list": "LRANGE %s 0 -1", b"set": "SORT %s", b"zset": "ZRANGE %s 0 -1", b"hash": "HMGET %s old live"}
    found = {}
    for key in KEYS:
        if (kind := client.run("TYPE", key)) != b"none":
            fields = [("HPEXPIRETIME", key, "FIELDS", 2, "old", "live")] * (kind == b"hash")
            found[key] = client.run_all([words(readers[kind] % key), ("PEXPIRETIME", key), *fields])
    return found


def outcome(server, line, wrapper, is_source):
    with import_source(server) as source, Client(server) as other:
        store_expired_keys(source)
        command = [PAYLOAD if word == b"<payload>" else word for word in words(line)]
        reply = (source if is_source else other).pipeline(WRAPPERS[wrapper](command))[-1]
        # The error of a script goes on with its own position. Another client's write may or may not delete the expired keys that it names.
        return {"reply": reply[:15] if isinstance(reply, ErrorReply) else reply, **state(source if is_source or line in READS else other)}


def assert_as_valkey(coronet, valkey, lines, wrapper, is_source):
    found = []
    for line in lines:
        ours, theirs = (outcome(server, line, wrapper, is_source) for server in (coronet, valkey))
        names = [name for name in {**ours, **theirs} if ours.get(name) != theirs.get(name)]
        found += [f"{line}: {name} is {ours.get(name)}, on Valkey {theirs.get(name)}" for name in names]
    assert not found, "\n".join(found)


@pytest.mark.quick("2cores-alone")
@pytest.mark.parametrize("wrapper", WRAPPERS)
def test_the_import_source_reads_and_writes_expired_keys_and_fields(coronet, valkey, wrapper):
    assert_as_valkey(coronet, valkey, READS + KEY_WRITES + SOURCE_WRITES, wrapper, is_source=True)


@pytest.mark.quick("2cores-alone")
@pytest.mark.parametrize("wrapper", WRAPPERS)
def test_other_clients_do_not_see_them_and_their_reads_do_not_delete_them(coronet, valkey, wrapper):
    assert_as_valkey(coronet, valkey, READS + KEY_WRITES, wrapper, is_source=False)


def test_a_connection_is_an_import_source_only_in_the_mode_and_until_it_says_off(server):
    with Client(server) as client:
        assert client.run("CONFIG", "GET", "import-mode") == (b"import-mode", b"no")
        assert client.ask("CLIENT", "IMPORT-SOURCE", "ON") == "ERR Server is not in import mode"
        client.run("CONFIG", "SET", "import-mode", "yes")
        assert client.ask("CLIENT", "IMPORT-SOURCE", "maybe") == "ERR syntax error"
        lines = ["CLIENT IMPORT-SOURCE ON", "SET key 1 PXAT 1", "GET key", "CLIENT IMPORT-SOURCE OFF", "GET key", "CLIENT IMPORT-SOURCE on"]
        assert client.run_all([*map(words, lines), ("GET", "key")]) == [b"OK", b"OK", b"1", b"OK", None, b"OK", b"1"]
        assert b" flags=I " in client.run("CLIENT", "INFO")


def test_expired_keys_and_fields_are_reclaimed_only_after_the_mode(server):
    run(server, "CONFIG SET import-mode yes")
    with import_source(server) as source:
        store_expired_keys(source)
        before, seconds = state(source), int(server.info("server")["uptime_in_seconds"])
        # Active expiry runs ten times a second.
        wait_for(lambda: int(server.info("server")["uptime_in_seconds"]) > seconds + 1)
        assert state(source) == before and len(before) == 8
        run(server, "CONFIG SET import-mode no")
        assert source.run("GET", "{a}text") is None
    wait_for(lambda: run(server, "DBSIZE", "HLEN {a}hash") == [3, 1], "the expired keys stay")


def test_a_full_server_refuses_writes_and_evicts_only_after_the_mode(server):
    run(server, "CONFIG SET import-mode yes maxmemory 8mb maxmemory-policy allkeys-lru")
    with import_source(server) as source:
        replies = [source.ask("SETRANGE", number, 50_000, "x") for number in range(300)]
        assert str(replies[-1]).startswith("OOM") and source.run("DBSIZE") == replies.count(50_001)
        assert server.info("stats")["evicted_keys"] == "0"
        run(server, "CONFIG SET import-mode no")
        wait_for(lambda: source.ask("SETRANGE", "more", 500_000, "x") == 500_001, "the server does not evict")
    assert server.info("stats")["evicted_keys"] != "0"


def test_a_replica_gets_the_past_deadlines_and_what_is_written_after_them(server, start):
    run(server, "CONFIG SET import-mode yes repl-diskless-sync-delay 0")
    replica = follow(start(binary=server.binary), server)
    with import_source(server) as source:
        store_expired_keys(source)
        lines = ["INCR {a}text", "PERSIST {a}text", "RENAME {a}list {b}new", "PERSIST {b}new", "HPERSIST {a}hash FIELDS 1 old"]
        source.run_all(list(map(words, lines)))
    wait_for(lambda: position(replica) == position(server), "the replica does not catch up")
    assert run(replica, "GET {a}text", "LLEN {b}new", "HGET {a}hash old", "GET {b}text") == [b"6", 2, b"1", None]


def test_the_aof_keeps_a_key_that_was_saved_after_its_deadline(start, cores):
    node = start({**MODE, "appendonly": "yes"}, cores=cores)
    with import_source(node) as source:
        store_expired_keys(source)
        source.run_all([("INCR", "{b}text"), ("PERSIST", "{b}text"), words("HPERSIST {a}hash FIELDS 1 old")])
    node.stop()
    assert run(node.start(), "GET {b}text", "HGET {a}hash old", "GET {a}text") == [b"8", b"1", None]


def test_a_user_needs_the_permission_for_the_subcommand(server):
    run(server, "CONFIG SET import-mode yes", "ACL SETUSER default -client|import-source")
    assert ask(server, "CLIENT", "IMPORT-SOURCE", "ON").startswith("NOPERM")
