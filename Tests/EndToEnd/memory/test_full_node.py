"""A full node that may not evict gives each request the answer of `support/full_node_table.py`, however it comes, as its peers do."""

import pytest

from support import peers
from support.full_node_table import MEMCACHED, ONLY_QUEUED, REFUSED, RUN, RUN_WITHOUT_DATA, SETUP, rows
from support.memcached import Reference, exchange, say, with_port
from support.replication import ask, assert_copies, follow
from support.resp import Connection

pytestmark = pytest.mark.memory_limited

KEYS = {"STRING", "LIST", "SET", "ZSET", "HASH", "HLL", "GEO", "STREAM"}
# On two cores these tags have different owners, and one of those has the connection.
PLACES = ["aa", "bb", "ab", "ba"]
FULL, ROOMY = ("CONFIG", "SET", "maxmemory", 1), ("CONFIG", "SET", "maxmemory", 0)
SCRIPT = "return redis.pcall(unpack(ARGV))"
# The requests after the keys have been created. The last reply tells.
WAYS = {
    "alone": lambda words: [FULL, words],
    "queued": lambda words: [FULL, ("MULTI",), words, ("EXEC",)],
    "transaction": lambda words: [("MULTI",), words, None, ("EXEC",)],
    "script": lambda words: [FULL, ("EVAL", SCRIPT, len(keys_of(words)), *keys_of(words), *words)],
}
MIB = 1 << 20


def name_of(words, known):
    both = "|".join(words[:2]).lower()
    return both if both in known else words[0].lower()


def commands(server):
    """The arity of each command without subcommands, and of each subcommand."""
    return {name.decode(): arity for entry in ask(server, "COMMAND") for name, arity, *_ in entry[9] or [entry]}


def keys_of(words):
    return [word for word in words if word.startswith("{")]


def placed(words, place):
    # A command's own words may be named like a key: XINFO STREAM, BITFIELD SET.
    start = 2 if words[0] == "XINFO" else 1
    names = {**{key: f"{{{place[0]}}}{key}" for key in KEYS}, "OTHER": f"{{{place[1]}}}OTHER"}
    return words[:start] + [word if words[0] == "BITFIELD" and word == "SET" else names.get(word, word) for word in words[start:]]


def outcome(connection, operator, words, way, place):
    setup = connection.pipeline([ROOMY, ("FLUSHALL",), *(placed(line, place) for line in rows(SETUP))])
    assert not any(reply.startswith(b"-") for reply in setup), setup
    replies = []
    for request in WAYS[way](placed(words, place)):
        replies.append(connection.command(*request) if request else operator.command(*FULL))
    if any(b"OOM " in reply for reply in replies):
        return "refused"
    if any(b"not allowed inside a transaction" in reply or b"not allowed from script" in reply for reply in replies):
        return None
    return replies[-1] if replies[-1].removeprefix(b"*1\r\n").startswith(b"-") else "runs"


def test_the_table_has_every_command(start):
    known = commands(start())
    named = {name_of(words, known) for words in rows(REFUSED) + rows(RUN)} | set(f"{RUN_WITHOUT_DATA} {ONLY_QUEUED}".split())
    assert named == set(known)


@pytest.mark.quick("coronet-alone")
@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("peer", ["coronet", "redis8"])
def test_what_adds_data_is_refused_and_the_rest_runs(start, peer, way):
    server = start(cores=2) if peer == "coronet" else start(binary=peers.redis8())
    known, wrong = commands(server), []
    with server.connect() as connection, server.connect() as operator:
        for expected, table in ("refused", REFUSED), ("runs", RUN):
            for words in (each for each in rows(table) if name_of(each, known) in known):
                for place in PLACES if peer == "coronet" else PLACES[:1]:
                    found = outcome(connection, operator, words, way, place)
                    if found not in (expected, None):
                        wrong.append((" ".join(words), place, found))
    assert wrong == []


@pytest.mark.parametrize("peer", ["coronet", "redis8"])
def test_what_stores_nothing_is_never_refused_for_memory(start, peer):
    server = start(cores=2) if peer == "coronet" else start(binary=peers.redis8())
    known = commands(server)
    assert ask(server, *FULL) == b"OK"
    # Redis 8 refuses a subscription, which a full node takes as Redis 7 does.
    spared = {"subscribe", "psubscribe", "ssubscribe"} if peer == "redis8" else set()
    for name in sorted(set(f"{RUN_WITHOUT_DATA} {ONLY_QUEUED}".split()) & set(known) - spared):
        words = name.split("|")
        words += ["x"] * (abs(known[name]) - len(words))
        for before in [[("MULTI",)]] + ([] if name in ONLY_QUEUED.split() else [[]]):
            with server.connect() as connection:
                assert b"-OOM" not in connection.pipeline([*before, words])[-1][:4], words


def try_item(connection, line, item):
    """The first line of the reply, and the item's value afterwards."""
    reply = exchange(connection, line.replace("ITEM", item).replace("ABSENT", item[:-1] + "-"))[0]
    return reply, [*exchange(connection, f"mg {item} v"), None][1]


@pytest.mark.parametrize("tag", "ab")
def test_memcached_verbs(start, tag):
    node = with_port(start, cores=2)
    replica = follow(start(), node)
    with Connection(node.memcached, timeout=30) as connection:
        for line, expected, value in MEMCACHED:
            for request in ROOMY, ("SET", f"{{{tag}}}item", 10), FULL:
                assert ask(node, *request) == b"OK"
            reply, left = try_item(connection, line, f"{{{tag}}}item")
            assert reply.startswith(expected) and left == value, line
            assert_copies(node, replica)


def test_memcached_answers_those_verbs_alike():
    """It is full for items of one size, and a deletion makes room for another."""
    with Reference("-M", "-m", "2") as server, Connection(server.memcached, timeout=30) as connection:
        assert exchange(connection, *(f"set item{number:06} 0 0 2\r\n10" for number in range(len(MEMCACHED))))[-1] == "STORED"
        count = 0
        for number, (line, expected, value) in enumerate(MEMCACHED):
            while say(server, *(f"set fill{count + each:06} 0 0 2\r\n10" for each in range(1000)))[-1] == "STORED":
                count += 1000
            count += 1000
            reply, left = try_item(connection, line, f"item{number:06}")
            # It tells a lack of room for a new counter as NS.
            assert (reply.startswith(expected) or (line, reply) == ("ma ABSENT N100", "NS")) and left == value, (line, reply, left)


@pytest.mark.parametrize("way", ["alone", "queued", "script"])
@pytest.mark.parametrize("write", ["SET", "SETRANGE", "SETBIT", "APPEND", "COPY"])
def test_below_the_limit_every_write_runs_and_above_it_none(start, write, way):
    server = start({"maxmemory": "32mb"}, cores=2)
    words = {
        "SET": ["SET", "{a}new", "x" * 7 * MIB], "APPEND": ["APPEND", "{a}new", "x" * 7 * MIB], "COPY": ["COPY", "{b}old", "{a}new"],
        "SETRANGE": ["SETRANGE", "{a}new", str(7 * MIB), "x"], "SETBIT": ["SETBIT", "{a}new", str(56 * MIB), "1"]}[write]
    requests = [request for request in WAYS[way](words) if request != FULL]
    with server.connect(timeout=60) as connection:
        connection.pipeline([("SETRANGE", "{b}old", 7 * MIB, "x"), *(("SETRANGE", number, 1_000_000, "x") for number in range(18))])
        assert 25 * MIB < int(server.info("memory")["used_memory"]) < 28 * MIB
        if way == "queued":
            # The queue has a copy of the value, which counts.
            requests = requests if len(words[2]) < MIB else [words]
        assert not any(b"OOM" in reply for reply in connection.pipeline(requests))
        assert any(b"OOM" in reply for reply in connection.pipeline(requests))


def test_a_script_that_has_written_stores_a_value_above_the_limit_as_in_redis(start):
    script = "redis.call('SET', KEYS[1], 1) return redis.call('SET', KEYS[2], string.rep('v', 16 * 2 ^ 20))"
    with start([("maxmemory", "16mb")]).connect(timeout=60) as connection:
        assert connection.ask("EVAL", script, 2, "a", "b") == b"OK"
