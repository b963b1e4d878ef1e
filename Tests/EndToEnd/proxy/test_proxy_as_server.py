"""What applications expect of one server: transactions and pops over any keys, whole pipelines, and server commands."""

import hashlib
import itertools
import random

import pytest

from support import settings
from support.cluster import Cluster, eventually, read_all
from support.proxy import Proxy
from support.resp import encode, parse
from support.server import Server


@pytest.fixture(scope="module")
def nodes():
    with Cluster() as cluster:
        cluster.start(3, {"maxmemory": "100mb", "maxmemory-policy": "allkeys-lru"})
        for node in cluster.form(primaries=3).nodes:
            node.run("ACL", "SETUSER", "app", "on", ">pw", "~app:*", "&*", "+@read", "+@write", "+@transaction")
        yield cluster.nodes


@pytest.fixture
def proxy(nodes):
    with Proxy("--cluster", nodes[0], "--split-transactions") as proxy:
        assert proxy.ask("FLUSHALL") == b"OK"
        yield proxy


def transact(client, *lines):
    return parse(client.pipeline([["MULTI"], *(line.split() for line in lines), ["EXEC"]])[-1])


@pytest.mark.parametrize("protocol", [2, 3])
def test_split_transactions_in_a_pipeline_get_the_replies_of_one_redis_server(proxy, protocol):
    rng = random.Random(protocol)
    forms = [
        "GET k", "SET k 7", "INCR k", "LPUSH k x", "HGETALL k", "MGET k k k", "MSET k 1 k 2", "DEL k k", "EXISTS k k k", "PING",
        "PUBLISH news k", "EVAL return(redis.call('type',KEYS[1])) 1 k", "RENAME {t}a {t}b", "SET {t}a 1", "BLPOP {t}none 0.001",
    ]
    lines = []
    for _ in range(150):
        chosen = rng.choices(forms, k=rng.randrange(1, 7))
        lines += ["MULTI", *chosen, "EXEC"] if rng.randrange(2) else [line for line in chosen if "BLPOP" not in line]
    commands = [[f"key{rng.randrange(8)}" if word == "k" else word for word in line.split()] for line in lines]
    with Server(settings.REDIS) as reference, reference.connect(protocol=protocol) as theirs:
        with proxy.connect(protocol=protocol, timeout=60) as ours:
            for command, got, wanted in zip(commands, ours.pipeline(commands), theirs.pipeline(commands), strict=True):
                assert got == wanted, command


def test_a_job_is_stored_before_its_id_is_pushed(proxy, nodes):
    job, queue, marker = (next(node.keys()) for node in nodes)
    with proxy.connect(timeout=60) as client:
        nodes[0].run("CLIENT", "PAUSE", 60_000, "WRITE")
        lines = ["MULTI", f"LLEN {queue}", f"SET {marker} 1", f"HSET {job} state new", f"RPUSH {queue} {job}", "EXEC"]
        client.send(b"".join(encode(*line.split()) for line in lines))
        try:
            eventually(lambda: nodes[2].run("EXISTS", marker), "the transaction has not begun")
            assert nodes[1].run("LLEN", queue) == 0
        finally:
            nodes[0].run("CLIENT", "UNPAUSE")
        assert parse(client.read_many(6)[-1]) == [0, b"OK", 1, 1]


def test_a_failed_part_stops_the_rest_and_the_reply_says_what_ran(proxy):
    with proxy.connect() as client:
        assert client.ask("AUTH", "app", "pw") == b"OK"
        ran, denied, skipped = transact(client, "SET app:1 1", "INCR other", "LPUSH app:2 x")
        assert ran == b"OK" and "NOPERM" in denied and "not run" in skipped
        assert transact(client, "INCR other", "SET app:3 1").startswith("EXECABORT")
        assert transact(client, "SET app:3 1", "RENAME app:1 app:2").startswith("EXECABORT")
        assert transact(client, "SET app:3 1", "MSET app:4 1 app:5").startswith("EXECABORT")
    assert proxy.ask("KEYS", "*") == [b"app:1"]


def test_the_error_names_the_flag_and_a_watched_transaction_needs_its_own(nodes, proxy):
    with Proxy("--cluster", nodes[0]) as plain, plain.connect() as client:
        assert b"--split-transactions" in client.pipeline([["MULTI"], ["SET", "a", 1], ["SET", "b", 1]])[2]
    with proxy.connect() as client:
        replies = client.pipeline([["WATCH", "a"], ["MULTI"], ["SET", "b", 1], ["EXEC"]])
        assert b"--split-watched-transactions" in replies[2] and replies[3].startswith(b"-EXECABORT")
    with Proxy("--cluster", nodes[0], "--split-watched-transactions") as lenient, lenient.connect() as client:
        for lines, wanted in ((["INCR b", "INCR c"], [1, 1]), (["INCR b", "GET a"], [2, b"changed"])):
            assert client.ask("WATCH", "a") == proxy.ask("SET", "a", "changed") == b"OK"
            assert transact(client, *lines) is None
            assert client.ask("WATCH", "a") == b"OK"
            assert transact(client, *lines) == wanted


@pytest.mark.parametrize("protocol", [2, 3])
def test_lists_in_several_slots_are_popped_in_order_and_once(proxy, nodes, protocol):
    lists = [next(node.keys()).encode() for node in nodes]
    with proxy.connect(protocol=protocol, timeout=60) as client:
        for name in lists[1:]:
            assert client.ask("RPUSH", name, "left", "right") == 2
        replies = client.pipeline([["BLPOP", *lists, 0], ["BRPOP", *lists, 0], ["BRPOP", *lists, 0], ["BLPOP", *lists, 0]])
        assert list(map(parse, replies)) == [[lists[1], b"left"], [lists[1], b"right"], [lists[2], b"right"], [lists[2], b"left"]]
        assert client.command("BLPOP", *lists, 0.05) == (b"*-1\r\n" if protocol == 2 else b"_\r\n")
        assert "negative" in client.ask("BLPOP", *lists, -1) and "not a float" in client.ask("BLPOP", *lists, "soon")
        for name in lists:
            client.send(encode("BRPOP", *lists, 0))
            eventually(lambda: any(node.info("clients")["blocked_clients"] == "1" for node in nodes), "it does not block")
            assert proxy.ask("LPUSH", name, "job") == 1
            assert parse(client.read()) == [name, b"job"]
        assert client.ask("SET", lists[1], 1) == b"OK" and client.ask("BLPOP", *lists, 0).startswith("WRONGTYPE")
        client.send(encode("BLPOP", lists[0], lists[2], 0))
    eventually(lambda: proxy.info("clients")["connected_clients"] == "1", "the poll outlives its client")


@pytest.mark.parametrize("lines", [
    ["HSET k f 1", "EXPIRE k 900"], ["SET k 1", "GET k"], ["EVAL return(1) 1 k"], ["MSET k 1 k2 1"], ["DEL k k2"],
    ["MULTI", "INCR k", "EXEC"], ["SADD {k}a 1", "RENAME {k}a {k}b"], ["RPUSH k 1", "LTRIM k 0 9"],
    ["ZREMRANGEBYSCORE k 0 0", "ZADD k 1 1", "ZCARD k", "PEXPIRE k 900000"],
], ids=lambda lines: lines[-1].split()[0])
def test_a_pipeline_of_different_keys_travels_together(proxy, nodes, lines):
    def reads():
        return sum(int(node.info("stats")["total_reads_processed"]) for node in nodes)

    commands = [line.replace("k", f"k{number}:").split() for number in range(600) for line in lines]
    with proxy.connect(timeout=120) as client:
        before = reads()
        assert not [reply for reply in client.pipeline(commands) if reply.startswith(b"-")]
        # A round trip per key would be 600 reads, or more.
        assert reads() - before < 450


def test_requests_with_one_hash_tag_keep_their_order(proxy, nodes):
    tag = next(nodes[0].keys())
    commands = [["SET", f"{{{tag}}}{name}", number] for number in range(30) for name in ("data", "data", "flag")]
    with nodes[0].connect() as monitor, proxy.connect(timeout=60) as client:
        assert monitor.ask("MONITOR") == b"OK"
        client.pipeline(commands)
        seen = (line.split(b'"')[3::2] for line in iter(monitor.read, None) if b'"SET"' in line)
        assert list(itertools.islice(seen, 90)) == [[key.encode(), b"%d" % number] for _, key, number in commands]


@pytest.mark.parametrize("protocol", [2, 3])
def test_server_commands(proxy, nodes, protocol):
    with proxy.connect(protocol=protocol) as client, nodes[0].connect(protocol=protocol) as direct:
        assert client.ask("ROLE") == [b"master", 0, []]
        assert int(direct.ask("TIME")[0]) <= int(client.ask("TIME")[0]) <= int(direct.ask("TIME")[0])
        for line in ("CONFIG GET maxmemory-policy", "CONFIG GET nothing", "WAIT 0 0", "WAIT x 0", "WAITAOF 0 0 0", "WAITAOF 1 0 0"):
            assert client.line(line) == direct.line(line)
        assert client.line("CONFIG GET databases").endswith(b"databases\r\n$1\r\n1\r\n")
        assert client.line("CONFIG GET cluster-enabled").endswith(b"\r\nno\r\n")
        assert client.ask("CLIENT", "SETNAME", "worker") == b"OK"
        line = client.ask("CLIENT", "INFO")
        assert line.startswith(b"id=%d addr=127.0.0.1:%d " % (client.ask("CLIENT", "ID"), client.socket.getsockname()[1]))
        assert b" name=worker " in line
        assert line.split(b" age")[0] in proxy.ask("CLIENT", "LIST")
        assert client.ask("AUTH", "app", "pw") == b"OK"
        for line in ("ROLE", "CONFIG GET requirepass", "CLIENT LIST", "INFO memory", "TIME", "WAIT 0 0", "CLIENT TRACKING ON"):
            assert client.line(line).startswith(b"-NOPERM"), line


def test_info_combines_the_primaries_and_does_without_a_silent_one(proxy, nodes):
    with proxy.connect() as client:
        client.pipeline([["SET", number, 1, *(["EX", 600] if number < 20 else [])] for number in range(50)])
    info = eventually(lambda: (info := proxy.info())["proxy_primaries_reporting"] == "3" and info, "a primary is left out")
    assert info["db0"].startswith("keys=50,expires=20,")
    assert (info["maxmemory"], info["maxmemory_human"], info["maxmemory_policy"]) == (str(300 << 20), "300.00M", "allkeys-lru")
    assert int(info["used_memory"]) > 0 and len(info["run_id"]) == 40
    assert int(info["keyspace_hits"]) == sum(int(node.info()["keyspace_hits"]) for node in nodes)
    assert proxy.info("keyspace").keys() == {"db0"}
    with nodes[2].frozen():
        assert int(proxy.info()["proxy_primaries_reporting"]) < 3
    assert proxy.ask("DBSIZE") == 50


@pytest.mark.parametrize("call", ["'KEYS', '*'", "'SCAN', 0", "'DBSIZE'", "'RANDOMKEY'", "'FLUSHDB'", "'flush' .. 'all'"])
def test_a_script_without_keys_cannot_take_one_primary_for_the_keyspace(proxy, nodes, call):
    script = f"return redis.call({call})"
    with proxy.connect() as client:
        client.ask("MSET", *itertools.chain(*((next(node.keys()), 1) for node in nodes)))
        client.ask("FUNCTION", "LOAD", "REPLACE", f"#!lua name=l\nredis.register_function('f', function() {script} end)")
        for command in (["EVAL", script, 0], ["EVALSHA", hashlib.sha1(script.encode()).hexdigest(), 0], ["FCALL", "f", 0]):
            assert "one primary only" in client.ask(*command)
            assert b"one primary only" in client.pipeline([["MULTI"], command, ["EXEC"]])[2]
            assert b"one primary only" in client.pipeline([["WATCH", next(nodes[1].keys())], ["MULTI"], command, ["EXEC"]])[3]
        assert client.ask("DBSIZE") == 3


@pytest.mark.parametrize("call", ["'KEYS', KEYS[1])", "'SCAN', 0, 'COUNT', 1000, 'MATCH', KEYS[1])[2]"])
def test_a_script_with_keys_searches_only_its_own_hash_tag(proxy, call):
    script = f"return #redis.call({call}"
    with proxy.connect() as client:
        client.ask("MSET", "page:{a}:1", 1, "page:{a}:2", 1, "page:{b}:1", 1, "page:{c}:1", 1)
        assert client.ask("EVAL", script, 1, "page:{a}:*") == 2
        for pattern in ("page:*", "page:{*}:1", "page:{?}:1", "page:{[ab]}:1", "page:{}*"):
            assert "one primary only" in client.ask("EVAL", script, 1, pattern)
        for other in ("'KEYS', 'page:{b}:*'", "'SCAN', 0", "'SCAN', 0, 'MATCH', '{a}*', 'MATCH', '*'", "'DBSIZE'", "'FLUSHDB'"):
            assert "one primary only" in client.ask("EVAL", f"return redis.call({other})", 1, "{a}")
        assert client.ask("DBSIZE") == 4


def test_wait_counts_replicas_and_confirms_nothing_across_a_failover(cluster):
    primary, *replicas = cluster.start(3, cores=1)
    cluster.form(primaries=1)
    with Proxy("--cluster", primary) as proxy, proxy.connect(timeout=60) as client:
        assert client.pipeline([["SET", "a", 1], ["WAIT", 2, 0]]) == [b"+OK\r\n", b":2\r\n"]
        assert [read_all(replica, ["a"]) for replica in replicas] == [[b"1"]] * 2
        # One primary has the whole keyspace.
        assert client.ask("EVAL", "return redis.call('DBSIZE')", 0) == 1
        with replicas[1].frozen():
            assert client.pipeline([["SET", "a", 2], ["WAIT", 2, 50]])[1] in (b":0\r\n", b":1\r\n")
        assert client.ask("SET", "a", 3) == b"OK"
        replicas[0].run("CLUSTER", "FAILOVER", "TAKEOVER")
        eventually(lambda: proxy.info("proxy")["proxy_epoch"] == replicas[0].cluster_info()["cluster_current_epoch"], "no new map")
        eventually(lambda: not primary.myself().ranges, "no failover")
        cluster.settle()
        assert client.ask("WAIT", 1, 0) == 0
        assert client.ask("SET", "a", 4) == b"OK" and client.ask("WAIT", 2, 0) == 2


def test_wait_is_refused_in_front_of_redis(cluster):
    node = cluster.add(binary=settings.REDIS)
    cluster.form(primaries=1)
    with Proxy("--cluster", node) as proxy:
        assert "needs Coronet nodes" in proxy.ask("WAIT", 0, 0)
