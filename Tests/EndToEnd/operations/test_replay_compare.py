"""coronet bench --replay --compare: which differences count, and what the report shows of them."""

import json

import pytest

from support.bench import FakeServer
from support.replay import END, ask, endpoint, line_of, record, recorded, replay, replay_as_text
from support.resp import encode, words
from support.server import free_port
from support.waiting import wait_for


@pytest.fixture
def log(tmp_path):
    return tmp_path / "traffic.log"


@pytest.fixture
def compare(redis, node1, oracle, log):
    """Records the lines, gives each server data of its own, and compares the two. `redis` and `oracle` may be one server."""

    def compared(lines, ours=(), theirs=(), options=(), status=2):
        record(redis, log, *lines)
        for server, commands in ((node1, ours), (oracle, theirs)):
            for command in ("FLUSHALL", *commands):
                ask(server, *words(command))
        return replay(node1, log, "--compare", endpoint(oracle), *options, status=status)

    return compared


def found(result):
    return {each["command"]: (each["count"], each["firstLine"]) for each in result["replay"]["differences"]}


def test_differences_are_listed_by_command_with_their_first_line(compare, log):
    result = compare(["GET same", "LLEN list", ("other", "GET planted"), "GET same", "GET planted", "HGET planted a"],
                     ours=["SET same 1", "SET planted a", "RPUSH list a"], theirs=["SET same 1", "SET planted b"])
    assert found(result) == {"get": (2, line_of(log, "planted")), "llen": (1, line_of(log, "LLEN"))}
    assert result["replay"]["compared"] == 7


@pytest.mark.quick("*-resp3")
@pytest.mark.parametrize("protocol", ["resp2", "resp3"])
@pytest.mark.parametrize(("line", "ours", "theirs"), [
    ("GET k", 'SET k ""', "PING"),
    ("GET k", "SADD k a", "SET k a"),
    ("LRANGE k 0 -1", "RPUSH k a b", "RPUSH k b a"),
    ("SMEMBERS k", "SADD k a b", "SADD k a c"),
    ("HVALS k", "HSET k a 1 b 1 c 2", "HSET k a 1 b 2 c 2"),
    ("HGETALL k", "HSET k a 1 b 2", "HSET k a 2 b 1"),
    ("ZSCORE k a", "ZADD k 1 a", "ZADD k 1.5 a"),
    ("SRANDMEMBER k", "SADD k a", "PING"),
    ("TTL k", "SET k 1 EX 1000", "SET k 1"),
    ("BLPOP k 0.001", "RPUSH k a", "RPUSH k b"),
    ("EVAL \"return redis.call('get', KEYS[1])\" 1 k", "SET k a", "SET k b"),
])
def test_a_planted_difference_is_found(compare, protocol, line, ours, theirs):
    assert found(compare([line], [ours], [theirs], ["--protocol", protocol])) == {line.split()[0].lower(): (1, 2)}


def test_a_difference_within_a_transaction_is_found(compare, log):
    result = compare(["MULTI", "TIME", "GET k", "EXEC"], ["SET k a"], ["SET k b"])
    assert found(result) == {"exec": (1, line_of(log, "EXEC"))}


@pytest.mark.parametrize("protocol", ["resp2", "resp3"])
def test_what_may_differ_is_no_difference(compare, protocol):
    members = [f"m{number}" for number in range(200)]
    ours, theirs = ([f"SADD set {' '.join(order)}", f"HSET hash {' '.join(f'{name} v{name}' for name in order)}", f"SET timed 1 EX {ttl}"]
                    for order, ttl in ((members, 1000), (members[::-1], 2000)))
    lines = ["SMEMBERS set", "HGETALL hash", "HKEYS hash", "KEYS *", "SRANDMEMBER set 5", "HRANDFIELD hash", "SCAN 0", "SSCAN set 0",
             "RANDOMKEY", "TTL timed", "TIME", "INFO", "MULTI", "SMEMBERS set", "PTTL timed", "EXEC", "SPOP set 100", "SMEMBERS set",
             "XADD stream * a 1", "XRANGE stream - +", "LLEN timed"]
    report = compare(lines, ours, theirs, ["--protocol", protocol, "--show-values"], status=0)["replay"]
    assert (report["differences"], report["compared"]) == ([], len(lines) + 1)


def test_a_blocked_read_of_a_generated_id_is_no_difference(redis, node1, oracle, log):
    with redis.connect() as waiter, recorded(redis, log):
        waiter.send(encode("XREAD", "BLOCK", 0, "STREAMS", "stream", "$"))
        wait_for(lambda: b"XREAD" in log.read_bytes())
        ask(redis, "XADD", "stream", "*", "a", 1)
    ask(oracle, "XADD", "stream", "9000000000000-0", "a", 0)
    assert replay(node1, log, "--compare", endpoint(oracle))["replay"]["compared"] == 3


@pytest.mark.parametrize("line", [
    "EXPIRETIME timed", "PEXPIRETIME timed", "SORT set BY nosort", "MEMORY USAGE set", "COMMAND COUNT", "LOLWUT",
])
def test_deadlines_and_facts_about_a_server_may_differ(compare, line):
    members = f"SADD set {' '.join(f'm{number}' for number in range(200))}"
    assert compare([line], [members, "SET timed 1 EX 1000"], [members, "SET timed 1 EX 2000"], status=0)["replay"]["compared"] == 2


def test_a_key_is_compared_in_full_again_once_it_is_deleted(compare, log):
    result = compare(["SADD k a b", "SPOP k", "DEL k", "RENAME planted k", "GET k"], ["SET planted a"], ["SET planted b"])
    assert found(result) == {"get": (1, line_of(log, '"GET"'))}


def test_errors_are_compared_by_their_code(redis, node1, log):
    record(redis, log, "SET k 1", "HGET k a", "LLEN k")
    replies = {b"HGET": b"-WRONGTYPE in other words\r\n", b"LLEN": b"-ERR another code\r\n", b"ECHO": f"${len(END)}\r\n{END}\r\n".encode()}
    with FakeServer(lambda request, right: replies.get(request[0], right)) as other:
        assert found(replay(node1, log, "--compare", endpoint(other), status=2)) == {"llen": (1, 4)}


def test_values_appear_only_on_request(compare, node1, oracle, log):
    lines = ["GET private-key", "LRANGE private-list 0 -1", "INCRBY number 0", "XGROUP CREATE stream private-group 0 MKSTREAM",
             "XPENDING private-stream private-group", "EVAL \"return redis.error_reply('private ' .. ARGV[1])\" 0 private-argument",
             "EVAL \"return redis.status_reply(redis.call('get', KEYS[1]))\" 1 private-key"]
    result = compare(lines, ["SET private-key private-ours", "RPUSH private-list private-element", "SET number 918273645"],
                     ["SET private-key private-theirs"])
    assert found(result).keys() == {"get", "lrange", "incrby", "eval"} and result["errors"] == 2
    said = replay_as_text(node1, log, "--compare", endpoint(oracle))
    assert said.code == 2 and "lrange" in said.output
    for text in (json.dumps(result), said.output, said.errors):
        assert "private" not in text and "918273645" not in text
    shown = replay_as_text(node1, log, "--compare", endpoint(oracle), "--show-values").output
    assert [word for word in ("private-key", "private-ours", "private-theirs", "private-element", "918273645") if word not in shown] == []


def test_a_second_server_that_is_away_fails_the_run(redis, node1, log):
    away = f"127.0.0.1:{free_port()}"
    result = replay_as_text(node1, record(redis, log, "PING"), "--compare", away)
    assert result.code == 1 and away in result.errors
