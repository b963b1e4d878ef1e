"""coronet bench --replay: what reaches the target, and in which order."""

import contextlib
import hashlib

import pytest

from support import peers, settings
from support.bench import FakeServer, bench
from support.replay import END, ask, assert_same_keys, endpoint, line_of, record, recorded, replay, replay_as_text
from support.replay_traffic import Traffic, has_ipv6
from support.resp import encode
from support.server import free_port
from support.waiting import wait_for

SOURCES = {"redis": lambda: settings.REDIS, "redis8": peers.redis8, "valkey9": peers.valkey9, "coronet": lambda: settings.CORONET}


@pytest.fixture
def log(tmp_path):
    return tmp_path / "traffic.log"


@pytest.mark.quick("redis8-resp3")
@pytest.mark.parametrize(("name", "protocol"), [("redis", "resp2"), ("redis8", "resp3"), ("valkey9", "resp2"), ("coronet", "resp3")])
def test_random_traffic_gets_the_same_replies_and_leaves_the_same_data(start, oracle, log, tmp_path, name, protocol):
    source = start({"unixsocket": tmp_path / "s", "bind": ["127.0.0.1", "-::1"]}, binary=SOURCES[name](), cores=2)
    with recorded(source, log):
        Traffic(source, settings.seed()).run(settings.scaled(500, 5000))
    text = log.read_bytes()
    assert b" unix:" in text and (b" [::1]:" in text) == has_ipv6()

    target = start(cores=2)
    result = replay(target, log, "--compare", endpoint(oracle), "--protocol", protocol, "--show-values")
    assert result["errors"] == 0, result["errorSamples"]
    report = result["replay"]
    assert (report["differences"], report["unreadable"], report["leftOut"], report["lastLineCutOff"]) == ([], 0, {}, False)
    assert report["lines"] == text.count(b"\n")
    assert report["scriptCommands"] == text.count(b' lua] "') > 0
    # All but the first OK and the subscription.
    assert report["compared"] == report["lines"] - report["scriptCommands"] - 2
    for server in (target, oracle):
        assert_same_keys(source, server)


@pytest.mark.quick("2cores-max")
@pytest.mark.parametrize("speed", ["max", 1, 50.5])
def test_each_client_keeps_its_order_and_database(redis, node, log, speed):
    with recorded(redis, log), contextlib.ExitStack() as stack:
        clients = [stack.enter_context(redis.connect()) for _ in range(6)]
        for number, client in enumerate(clients):
            client.ask("SELECT", number % 3)
        for turn in range(20):
            for number, client in enumerate(clients):
                pushes = [("RPUSH", f"list:{number}", f"{turn}.{part}") for part in range(20)]
                client.pipeline([*pushes, ("MULTI",), ("APPEND", f"text:{number}", turn), ("EXEC",)])
    result = replay(node, log, speed=speed)
    assert result["errors"] == 0
    assert {name: row["operations"] for name, row in result["commands"].items()} == {
        "select": 6, "rpush": 2400, "multi": 120, "append": 120, "exec": 120, "echo": 1}
    assert_same_keys(redis, node)


def test_the_speed_is_a_factor_on_the_recorded_times(redis, node1, log):
    """Only lower bounds are asserted, and that `max` does not wait for a day."""
    first, second = record(redis, log, "PING").read_text().splitlines()[1:]
    log.write_text(f"1000000000.000000 {first.partition(' ')[2]}\n1000086400.000000 {second.partition(' ')[2]}\n")
    assert replay(node1, log, speed=86400 * 4)["elapsedSeconds"] >= 0.25
    assert replay(node1, log, speed="max")["operations"] == 2


def test_a_request_waits_from_when_it_was_due(node1, log):
    """The PING is due with the script, but follows a SELECT, whose reply comes behind the script's."""
    log.write_text('1000000000.000000 [0 127.0.0.1:5000] "EVAL" "for i = 1, 1e6 do end" "0"\n1000000000.000000 [1 127.0.0.1:5000] "PING"\n')
    rows = replay(node1, log, speed=1)["commands"]
    assert rows["ping"]["latencyMicros"]["max"] >= rows["eval"]["latencyMicros"]["max"]


def test_a_command_that_still_blocks_at_the_end_is_ended(redis, node1, log):
    with redis.connect() as waiter, recorded(redis, log):
        waiter.send(encode("BRPOP", "nothing", 0))
        wait_for(lambda: b"BRPOP" in log.read_bytes())
    result = replay(node1, log)
    assert (result["replay"]["blockingCutShort"], result["errors"]) == (1, 0)


def test_errors_are_counted_by_kind(redis, node1, log):
    record(redis, log, "SET text 1", "HGET text a", "HGET text b", "GET text")
    result = replay(node1, log)
    assert result["errors"] == 2
    [sample] = result["errorSamples"]
    assert sample.startswith("hget: WRONGTYPE") and sample.endswith("(2 times)")


def test_a_script_from_before_the_recording_is_reported_once(redis, start, log):
    sha = ask(redis, "SCRIPT", "LOAD", "return 137").decode()
    record(redis, log, "PING", *[f"EVALSHA {sha} 0"] * 3)
    target = start()
    result = replay(target, log)
    assert (result["replay"]["missingScriptLine"], result["errors"]) == (line_of(log, "EVALSHA"), 3)
    said = replay_as_text(target, log)
    assert (said.output + said.errors).count("SCRIPT LOAD") == 1
    ask(target, "SCRIPT", "LOAD", "return 137")
    result = replay(target, log)
    assert (result["replay"]["missingScriptLine"], result["errors"]) == (None, 0)


def test_a_script_that_the_recording_loads_after_a_miss_is_not_reported(redis, start, log):
    sha = hashlib.sha1(b"return 138").hexdigest()
    record(redis, log, f"EVALSHA {sha} 0", 'SCRIPT LOAD "return 138"', f"EVALSHA {sha} 0")
    result = replay(start(), log)
    assert (result["replay"]["missingScriptLine"], result["errors"]) == (None, 1)


def test_what_administers_a_server_or_logs_in_never_arrives(redis, log):
    """MONITOR hides most of these, so they are written into the recording."""
    barred = [
        "CONFIG SET maxmemory 1", "config get *", "SHUTDOWN NOSAVE", "sHuTdOwN", "REPLICAOF NO ONE", "SLAVEOF NO ONE", "DEBUG RELOAD",
        "MIGRATE 127.0.0.1 0 a 0 1", "ACL SETUSER default off", "ACL WHOAMI", "AUTH (redacted)", "HELLO 3", "CLIENT KILL TYPE normal",
        "CLIENT REPLY OFF", "CLUSTER RESET", "FAILOVER", "MODULE UNLOAD a", "MONITOR", "SYNC", "PSYNC ? -1", "SAVE", "BGSAVE",
        "BGREWRITEAOF", "SLOWLOG RESET", "SCRIPT KILL", "SCRIPT DEBUG YES", "QUIT", "RESET", "CONFIG UNHEARD-OF"]
    ok, first, *rest = record(redis, log, "SET a 1", "FLUSHALL").read_text().splitlines()
    lines = [first.partition('"')[0] + " ".join(f'"{word}"' for word in command.split()) for command in barred]
    log.write_text("\n".join([ok, first, *lines, *rest, ""]))
    arrived = []

    def answer(words, _):
        arrived.append(b" ".join(words).decode())
        return b"+OK\r\n"

    with FakeServer(answer) as target:
        result = replay(target, log)
    assert sorted(arrived) == [f"ECHO {END}", "FLUSHALL", "SET a 1"]
    assert sum(result["replay"]["leftOut"].values()) == len(barred)
    assert result["replay"]["leftOut"]["shutdown"] == 2


@pytest.mark.parametrize("connections", [1, 4])
def test_more_clients_than_connections(redis, start, log, connections):
    record(redis, log, *[(str(client), f"INCR count:{client % 7}") for _ in range(3) for client in range(50)])
    target = start()
    before = int(target.info("stats")["total_connections_received"])
    assert replay(target, log, "--connections", connections)["operations"] == 151
    # One of them asks for INFO.
    assert int(target.info("stats")["total_connections_received"]) - before <= connections + 1
    assert_same_keys(redis, target)


def test_a_new_client_does_not_inherit_a_watch_or_a_subscription(redis, node1, log):
    record(redis, log, ("a", "WATCH key"), ("b", "SUBSCRIBE news"), ("c", "SET key 1"), ("d", "MULTI"), ("d", "SET done 1"), ("d", "EXEC"))
    result = replay(node1, log, "--connections", 1)
    assert (result["replay"]["replacedClients"], result["errors"]) == (2, 0)
    assert ask(node1, "MGET", "key", "done") == [b"1", b"1"]


@pytest.mark.parametrize(("options", "named"), [
    ([], "--yes"), (["--yes", "--speed", "0"], "--speed"), (["--yes", "--speed", "fast"], "--speed"), (["--yes", "--rate", 10], "load"),
    (["--yes", "--populate"], "load"), (["--yes", "--protocol", "memcached"], "RESP"), (["--yes", "--cpus", "0,1"], "one CPU"),
])
def test_a_refused_command_line_writes_nothing(redis, node1, log, options, named):
    result = bench(node1.port, "--replay", record(redis, log, "SET a 1"), *options)
    assert result.code != 0 and named in result.errors
    assert ask(node1, "DBSIZE") == 0


def test_a_target_that_is_away_fails_the_run(redis, log):
    port = free_port()
    result = bench(port, "--replay", record(redis, log, "PING"), "--yes")
    assert result.code == 1 and str(port) in result.errors


def test_a_refused_database_stops_the_run(redis, start, log):
    ok, _, *rest = record(redis, log, "SELECT 9", "SET a 1").read_text().splitlines(keepends=True)
    log.write_text("".join([ok, *rest]))
    target = start({"databases": 2})
    result = replay_as_text(target, log)
    assert result.code == 1 and "line 2" in result.errors
    assert ask(target, "DBSIZE") == 0


def test_a_blocking_command_that_was_ended_takes_nothing_later(redis, node, log):
    _, wait, push, _ = record(redis, log, "BRPOP KEY 0.001", "LPUSH KEY a").read_text().splitlines(keepends=True)
    log.write_text("".join((wait.replace("0.001", "0") + push).replace("KEY", f"list:{number}") for number in range(50)))
    assert replay(node, log)["replay"]["blockingCutShort"] == 50
    assert ask(node, "DBSIZE") == 50


@pytest.mark.parametrize("lines", [
    [(0, "MULTI"), (0, "INCR a")], [(0, "MULTI"), (0, "RESET"), (0, "INCR a")],
    [(0, "MULTI"), (0, "INCRBY a 5"), (2, "WATCH b"), (2, "DECRBY a 4")],
    [(0, "WATCH a"), (0, "SET a 0"), (0, "QUIT"), (0, "MULTI"), (0, "INCR a"), (0, "EXEC")],
], ids=["end", "reset", "later", "watch"])
def test_what_a_client_has_left_behind_does_not_affect_the_next_on_its_address(node, log, lines):
    quoted = [(second, " ".join(f'"{word}"' for word in command.split())) for second, command in lines]
    log.write_text("".join(f"{1700000000 + second}.000000 [0 127.0.0.1:5000] {words}\n" for second, words in quoted))
    assert replay(node, log)["errors"] == 0
    assert ask(node, "GET", "a") == b"1"
