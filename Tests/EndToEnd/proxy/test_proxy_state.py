"""What one Redis remembers for its clients, through the proxy: scripts, the selected database, CLIENT REPLY and SCAN's cursor."""

import hashlib

import pytest

from support.cluster import Cluster, admin, eventually
from support.freezing import frozen
from support.proxy import Proxy
from support.resharding import fill
from support.resp import encode, parse, words
from support.slots import slot

COUNT = "return redis.call('INCR', KEYS[1])"
SCRIPTS_MAX, SCRIPT_BYTES_MAX = 10_000, 64 << 20


@pytest.fixture(scope="module")
def nodes():
    with Cluster() as cluster:
        cluster.start(2, {"core-ports": "yes"})
        yield cluster.form(primaries=2).nodes


@pytest.fixture
def proxy(nodes):
    with Proxy("--cluster", nodes[0]) as proxy:
        assert proxy.ask("FLUSHALL") == proxy.ask("SCRIPT", "FLUSH") == b"OK"
        yield proxy


def digest(script):
    return hashlib.sha1(script.encode()).hexdigest()


def kept_scripts(proxy):
    info = proxy.info("proxy")
    return int(info["proxy_scripts"]), int(info["proxy_script_bytes"])


def check_counting(client, prefix, is_transaction):
    """Runs COUNT by its digest on new keys all over the cluster."""
    for number in range(20):
        call = ("EVALSHA", digest(COUNT), 1, f"{{{prefix}{number}}}count")
        if is_transaction:
            replies = client.pipeline([("MULTI",), ("SET", f"{{{prefix}{number}}}order", 1), call, ("EXEC",)])
            assert parse(replies[-1]) == [b"OK", 1]
        else:
            assert client.ask(*call) == 1


@pytest.mark.parametrize("is_transaction", [False, True])
@pytest.mark.parametrize("first", [("EVAL", COUNT, 1, "first"), ("SCRIPT", "LOAD", COUNT)], ids=["EVAL", "LOAD"])
def test_a_script_that_was_sent_once_runs_on_every_node(proxy, first, is_transaction):
    assert proxy.ask(*first) in (1, digest(COUNT).encode())
    with proxy.connect() as client:
        check_counting(client, "key", is_transaction)
        assert client.ask("SCRIPT", "EXISTS", digest(COUNT), "0" * 40) == [1, 0]


def test_a_read_only_script_runs_on_every_node(proxy, nodes):
    script = "return redis.call('EXISTS', KEYS[1])"
    first, second = (next(node.keys()) for node in nodes)
    assert proxy.ask("EVAL_RO", script, 1, first) == 0
    assert proxy.ask("EVALSHA_RO", digest(script), 1, second) == 0


@pytest.mark.quick("False")
@pytest.mark.parametrize("is_transaction", [False, True])
def test_a_script_survives_a_failover_a_restart_and_a_new_node(cluster, is_transaction):
    first, second, replica = cluster.start(3)
    cluster.form(primaries=2)
    with Proxy("--cluster", second) as proxy, proxy.connect() as client:
        assert client.ask("SCRIPT", "LOAD", COUNT) == digest(COUNT).encode()
        check_counting(client, "before", is_transaction)

        replica.run("CLUSTER", "FAILOVER")
        eventually(lambda: first.myself().primary == replica.id, "no failover")
        cluster.settle()
        check_counting(client, "failover", is_transaction)

        second.stop()
        second.start()
        cluster.settle()
        check_counting(client, "restart", is_transaction)

        new = cluster.add()
        admin("add", new, second, "--yes")
        check_counting(client, "added", is_transaction)
        assert new.run("DBSIZE") > 0


def test_script_flush_empties_the_proxy_and_a_refused_script_is_not_kept(proxy):
    assert proxy.ask("EVAL", "no Lua", 1, "key").startswith("ERR")
    assert proxy.ask("SCRIPT", "LOAD", "no Lua either").startswith("ERR")
    assert kept_scripts(proxy) == (0, 0)
    assert proxy.ask("EVAL", COUNT, 1, "key") == 1
    count, size = kept_scripts(proxy)
    assert count == 1 and size >= len(COUNT)
    assert proxy.ask("SCRIPT", "FLUSH") == b"OK"
    assert kept_scripts(proxy) == (0, 0)
    assert proxy.ask("EVALSHA", digest(COUNT), 1, "key").startswith("NOSCRIPT")


@pytest.mark.medium
@pytest.mark.parametrize(("count", "padding"), [(SCRIPTS_MAX + 100, 0), (70, 1 << 20)], ids=["count", "bytes"])
def test_the_least_recently_used_scripts_are_dropped(proxy, nodes, count, padding):
    scripts = [f"return {number} --{'x' * padding}" for number in range(count)]
    step = count // 10
    with proxy.connect() as client:
        for start in range(0, count, step):
            assert all(reply.startswith(b"$40") for reply in client.pipeline([("SCRIPT", "LOAD", each) for each in scripts[start:][:step]]))
            assert client.ask("EVALSHA", digest(scripts[0]), 1, "key") == 0
        kept, size = kept_scripts(proxy)
        assert count // 2 < kept <= SCRIPTS_MAX and size <= SCRIPT_BYTES_MAX
        for node in nodes:
            node.run("SCRIPT", "FLUSH")
        assert client.ask("EVALSHA", digest(scripts[0]), 1, "key") == 0
        assert client.ask("EVALSHA", digest(scripts[-1]), 1, "key") == count - 1
        assert client.ask("EVALSHA", digest(scripts[1]), 1, "key").startswith("NOSCRIPT")


def test_a_user_without_script_load_keeps_its_scripts(nodes):
    for node in nodes:
        node.run("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all", "-script")
    with Proxy("--cluster", nodes[0]) as proxy, proxy.connect() as client:
        assert proxy.ask("FLUSHALL") == proxy.ask("SCRIPT", "FLUSH") == client.ask("AUTH", "app", "secret") == b"OK"
        assert client.ask("EVAL", COUNT, 1, "first") == 1
        check_counting(client, "key", is_transaction=True)


@pytest.mark.parametrize("is_transaction", [False, True])
def test_a_user_that_may_only_call_scripts_finds_them_on_every_node(proxy, nodes, is_transaction):
    for node in nodes:
        node.run("ACL", "SETUSER", "caller", "on", ">secret", "~*", "+@all", "-@scripting", "+evalsha")
    assert proxy.ask("EVAL", COUNT, 1, "first") == 1
    with proxy.connect() as client:
        assert client.ask("AUTH", "caller", "secret") == b"OK"
        check_counting(client, "key", is_transaction)


LIBRARY = "#!lua name=shop\nredis.register_function('version', function() return %d end)"


@pytest.mark.medium
@pytest.mark.parametrize(("command", "reply"), [
    (("DBSIZE",), 300), (("FLUSHALL",), b"OK"), (("FUNCTION", "LOAD", "REPLACE", LIBRARY % 2), b"shop")
], ids=["DBSIZE", "FLUSHALL", "FUNCTION"])
def test_a_command_for_all_primaries_reaches_one_that_the_proxy_has_not_seen_yet(cluster, command, reply):
    [first] = cluster.start(1)
    fill(cluster.form(primaries=1).nodes, 300)
    first.run("FUNCTION", "LOAD", LIBRARY % 1)
    with Proxy("--cluster", first) as proxy, proxy.connect() as client:
        assert client.ask("DBSIZE") == 300
        with frozen(proxy):
            admin("add", new := cluster.add(), first, "--yes")
            client.send(encode(*command))
        assert parse(client.read()) == reply
    assert (new.run("DBSIZE") == 0) == (command[0] == "FLUSHALL")
    assert new.run("FCALL", "version", 1, next(new.keys())) == (2 if command[0] == "FUNCTION" else 1)


def test_a_digest_may_follow_its_text_in_one_pipeline(proxy):
    calls = [("EVAL", COUNT, 1, "first"), *(("EVALSHA", digest(COUNT), 1, number) for number in range(20))]
    with proxy.connect() as client:
        assert list(map(parse, client.pipeline([("SCRIPT", "FLUSH"), *calls]))) == [b"OK"] + [1] * 21


@pytest.mark.medium
def test_a_function_runs_on_a_node_that_joins_later(cluster):
    [first] = cluster.start(1)
    cluster.form(primaries=1)
    with Proxy("--cluster", first) as proxy:
        assert proxy.ask("FUNCTION", "LOAD", "#!lua name=shop\nredis.register_function('one', function() return 1 end)") == b"shop"
        new = cluster.add()
        admin("add", new, first, "--yes")
        assert proxy.ask("FCALL", "one", 1, next(new.keys())) == 1


@pytest.mark.parametrize("way_back", ["SELECT 0", "RESET"])
def test_after_a_refused_select_no_command_reaches_database_0(proxy, way_back):
    assert proxy.ask("RPUSH", "jobs", "mail") == 1
    lines = ["FLUSHDB", "FLUSHALL", "LPOP jobs", "LLEN jobs", "DEL jobs other", "SET other 1", "KEYS *", "SCAN 0", "DBSIZE",
             "BLPOP jobs 0", "EVAL \"return redis.call('DEL', 'jobs')\" 1 jobs", "WATCH jobs"]
    with proxy.connect() as client:
        # One pipeline: a client need not wait for the reply to SELECT.
        refusal, *replies = client.pipeline([("SELECT", 1), *map(words, lines)])
        assert refusal.startswith(b"-")
        for line, reply in zip(lines, replies, strict=True):
            assert reply.startswith(b"-NOSELECT") and b"--continue-after-select" in reply, line
        assert [client.line(line) for line in ("PING", "ECHO a", "CLIENT SETNAME cache")] == [b"+PONG\r\n", b"$1\r\na\r\n", b"+OK\r\n"]
        assert client.pipeline([("MULTI",), ("SELECT", 0), ("DEL", "jobs"), ("EXEC",)])[-1].startswith(b"-EXECABORT")
        assert client.ask("PUBLISH", "news", "no database") == 0
        assert client.ask("HELLO", 2)[0] == b"server"
        assert "NOSELECT" not in client.ask("AUTH", "nobody", "wrong")
        assert client.line("SELECT 2").startswith(b"-")
        assert client.ask("LLEN", "jobs").startswith("NOSELECT")
        assert proxy.ask("KEYS", "*") == [b"jobs"]
        assert client.line(way_back).startswith(b"+")
        assert client.ask("LLEN", "jobs") == 1


def test_with_the_option_and_on_a_node_a_connection_goes_on_after_select(nodes):
    key = next(nodes[0].keys())
    nodes[0].run("SET", key, "of database 0")
    with Proxy("--cluster", nodes[0], "--continue-after-select") as proxy:
        for server in (proxy, nodes[0]):
            with server.connect() as client:
                assert client.ask("SELECT", 1) == "ERR SELECT is not allowed in cluster mode"
                assert client.ask("GET", key) == b"of database 0"


@pytest.mark.parametrize("lines", [
    "CLIENT REPLY ON; SET a 1",
    "CLIENT REPLY OFF; SET a 1; MSET b 2 c 3; GET a; PING; NOSUCH; LPOP a; CLIENT REPLY ON",
    "CLIENT REPLY SKIP; SET a 1; INCR a; CLIENT REPLY SKIP; MSET b 2 c 3; PING; CLIENT REPLY SKIP; NOSUCH; GET a",
    "CLIENT REPLY SKIP; CLIENT REPLY SKIP; SET a 1; SET b 2; CLIENT REPLY SKIP; CLIENT REPLY ON",
    "CLIENT REPLY OFF; CLIENT REPLY SKIP; SET a 1; SET b 2; RESET",
    "CLIENT REPLY OFF; MULTI; INCR a; INCR a; EXEC; CLIENT REPLY ON",
    "CLIENT REPLY MAYBE; SET a 1",
    "CLIENT REPLY SKIP; RESET; SET a 1",
])
def test_client_reply_as_on_redis(proxy, oracle, lines):
    def replies(server):
        with server.connect() as client:
            client.send(b"".join(encode(*words(line)) for line in [*lines.split("; "), "MGET a b c", "ECHO end"]))
            return client.read_until(b"end\r\n")

    assert replies(proxy) == replies(oracle)


@pytest.mark.parametrize("endpoint_type", ["hostname", "unknown-endpoint"])
def test_redirects_by_host_name_or_without_a_host_are_followed(cluster, endpoint_type):
    source, target = cluster.start(2, {"cluster-announce-hostname": "localhost", "cluster-preferred-endpoint-type": endpoint_type})
    cluster.form(primaries=2)
    eventually(lambda: all(node.run("CLUSTER", "NODES").count(b"localhost") == 2 for node in cluster.nodes), "a host name is missing")
    key = next(source.keys())
    number = slot(key.encode())
    with Proxy("--cluster", source) as proxy, proxy.connect() as client:
        assert client.ask("SET", key, 1) == b"OK"
        target.run("CLUSTER", "SETSLOT", number, "IMPORTING", source.id)
        source.run("CLUSTER", "SETSLOT", number, "MIGRATING", target.id)
        source.run("MIGRATE", *target.address, key, 0, 60_000)
        assert source.ask("GET", key) == f"ASK {number} {'localhost' * (endpoint_type == 'hostname')}:{target.port}"
        assert [client.ask("GET", key), client.ask("INCR", f"{{{key}}}new")] == [b"1", 1]
        for node in (target, source):
            node.run("CLUSTER", "SETSLOT", number, "NODE", target.id)
        assert client.ask("INCR", key) == 2


@pytest.mark.parametrize("core_ports", ["no", "yes"])
def test_cursors_fit_a_double(cluster, core_ports):
    cluster.start(2, {"core-ports": core_ports}, cores=8)
    keys = set(fill(cluster.form(primaries=2).nodes, 1000))
    with Proxy("--cluster", cluster.nodes[0]) as proxy, proxy.connect() as client:
        cursor, found = 0, set()
        while True:
            text, page = client.ask("SCAN", cursor, "COUNT", 20)
            cursor = int(text)
            found.update(page)
            assert cursor < 2**53
            if not cursor:
                break
        assert found == keys
