"""Through the proxy, a client has only its own rights, and waits neither for another's script nor for a shard that it does not use."""

import contextlib
import hashlib
import itertools

import pytest

from support import memcached, settings
from support.cluster import Cluster, eventually
from support.proxy import Proxy
from support.resp import Connection, encode, parse
from support.slots import slot
from support.waiting import wait_for

COUNT = "return redis.call('INCR', KEYS[1])"
USERS = {"app": ["+@all"], "caller": ["+@all", "-@scripting", "+evalsha"], "sender": ["+@all", "-@scripting", "+eval"]}
LIBRARY = "#!lua name=reports\nredis.register_function('spin', function() while true do end end)"
ENDLESS = "while true do redis.call('GET', KEYS[1]) end"


def digest(text):
    return hashlib.sha1(text.encode()).hexdigest()


def add_users(nodes):
    for node, (name, rules) in itertools.product(nodes, USERS.items()):
        node.run("ACL", "SETUSER", name, "on", ">secret", "~*", "&news", *rules)


def log_in(proxy, user):
    client = proxy.connect(timeout=20)
    assert client.ask("AUTH", user, "secret") == b"OK"
    return client


def execute(client, *commands):
    return parse(client.pipeline([("MULTI",), *commands, ("EXEC",)])[-1])


def calls(nodes, command):
    return sum(int(node.info("commandstats").get(f"cmdstat_{command}", "calls=0").split(",")[0][6:]) for node in nodes)


@pytest.fixture(scope="module", params=[settings.CORONET, settings.REDIS], ids=["coronet", "redis"])
def nodes(request):
    with Cluster() as cluster:
        cluster.start(2, binary=request.param)
        add_users(cluster.form(primaries=2).nodes)
        yield cluster.nodes


@pytest.fixture
def proxy(nodes):
    with Proxy("--cluster", nodes[0], "--split-transactions") as proxy:
        assert proxy.ask("FLUSHALL") == proxy.ask("SCRIPT", "FLUSH") == b"OK"
        yield proxy


SEND, CALL = ("EVAL", COUNT, 1, "{a}"), ("EVALSHA", digest(COUNT), 1, "{b}")
# Each sends the text without the right to, and ends with a call.
ATTEMPTS = {
    "pipeline": [SEND, CALL],
    "read-only": [("EVAL_RO", *SEND[1:]), CALL],
    "load": [("SCRIPT", "LOAD", COUNT), CALL],
    "transaction": [("MULTI",), SEND, ("EXEC",), CALL],
    "discarded": [("MULTI",), SEND, ("DISCARD",), CALL],
    "watched": [("WATCH", "{a}"), ("MULTI",), SEND, ("EXEC",), CALL],
    "split": [("MULTI",), CALL, SEND, CALL, ("EXEC",), CALL],
    "split, call first": [("MULTI",), CALL, SEND, ("EXEC",), CALL],
}


@pytest.mark.quick("coronet-*")
@pytest.mark.parametrize("attempt", ATTEMPTS)
def test_a_refused_text_never_runs(proxy, attempt):
    with log_in(proxy, "caller") as client:
        assert client.pipeline(ATTEMPTS[attempt])[-1].startswith(b"-NOSCRIPT")
    assert (proxy.ask("DBSIZE"), proxy.info("proxy")["proxy_scripts"]) == (0, "0")


def test_the_text_is_not_sent_for_a_user_without_evalsha(proxy):
    with log_in(proxy, "sender") as client:
        assert client.ask(*SEND) == 1
        assert client.ask(*CALL).startswith("NOPERM")
        assert execute(client, CALL).startswith("EXECABORT")
    assert proxy.ask("GET", "{b}") is None


def test_a_digest_may_follow_its_text_in_a_split_transaction(proxy):
    with log_in(proxy, "app") as client:
        assert execute(client, SEND, CALL, CALL) == [1, 1, 2]


@pytest.mark.parametrize("user", ["app", "caller"])
def test_a_watched_transaction_finds_its_script(proxy, nodes, user):
    assert proxy.ask("SCRIPT", "LOAD", COUNT) == digest(COUNT).encode()
    for count in (1, 2, 3):
        for node in nodes:
            node.run("SCRIPT", "FLUSH")
        with log_in(proxy, user) as client:
            assert client.ask("WATCH", "{b}") == b"OK"
            assert execute(client, CALL) == [count]


def test_an_evaluated_script_is_not_loaded_and_its_text_is_sent_once_for_each_node(proxy, nodes):
    with log_in(proxy, "app") as client:
        loads = calls(nodes, "script|load")
        assert client.ask(*SEND) == 1
        assert [client.ask(*CALL), execute(client, CALL)] == [1, [2]]
        texts = calls(nodes, "eval")
        assert [client.ask(*CALL), execute(client, CALL)] == [3, [4]]
        assert (calls(nodes, "script|load"), calls(nodes, "eval")) == (loads, texts)


def test_a_long_text_is_not_copied_for_each_call_under_way(proxy, nodes):
    text, keys = COUNT + " --" + "x" * 100_000, [f"key:{number}" for number in range(500)]
    assert proxy.ask("SCRIPT", "LOAD", text) == digest(text).encode()
    for node in nodes:
        node.run("SCRIPT", "FLUSH")

    def received():
        return sum(int(node.info("stats")["total_net_input_bytes"]) for node in nodes)

    before = received()
    with log_in(proxy, "app") as client:
        assert client.pipeline([("EVALSHA", digest(text), 1, key) for key in keys]) == [b":1\r\n"] * len(keys)
    assert received() - before < len(text) * len(keys) / 10


def test_a_script_that_exists_outlasts_the_next_drop(cluster):
    (node,) = cluster.start(1, {"maxmemory": "32mb"})
    assert node.ask("EVAL", "return 7", 0) == 7
    assert node.ask("SCRIPT", "EXISTS", digest("return 7")) == [1]
    for number in itertools.takewhile(lambda _: node.info("stats")["evicted_scripts"] == "0", range(1000)):
        assert node.ask("EVAL", f"return {number} --" + "x" * 20_000, 0) == number
    assert node.info("stats")["evicted_scripts"] != "0"
    assert node.ask("EVALSHA", digest("return 7"), 0) == 7


def test_a_read_only_script_does_not_wait_behind_held_writes(cluster):
    (node,) = cluster.start(1)
    cluster.form(primaries=1)
    with Proxy("--cluster", node) as proxy, contextlib.ExitStack() as stack:
        assert proxy.ask(*SEND) == 1
        node.run("CLIENT", "PAUSE", 600_000, "WRITE")
        writers = [stack.enter_context(proxy.connect(timeout=20)) for _ in range(4)]
        for count, writer in enumerate(writers, 1):
            writer.send(encode(*SEND))
            wait_for(lambda count=count: int(node.info("clients")["blocked_clients"]) >= min(count, 1), "no write is held")
        assert proxy.ask("EVAL_RO", "return redis.call('GET', KEYS[1])", 1, "{a}") == b"1"
        node.run("CLIENT", "UNPAUSE")
        assert sorted(parse(writer.read()) for writer in writers) == [2, 3, 4, 5]


def test_a_refused_subscription_leaves_none_and_keeps_the_connection(proxy):
    with log_in(proxy, "app") as client:
        refusal, reply = client.pipeline([("SUBSCRIBE", "news", "secrets"), ("INCR", "count")])
        assert refusal.startswith(b"-NOPERM") and reply == b":1\r\n"
        wait_for(lambda: proxy.ask("PUBLISH", "news", "text") == 0, "the node keeps the subscription")
        assert client.ask("PING") == b"PONG"


def test_a_refused_hello_does_not_log_in(proxy):
    with proxy.connect() as client:
        assert client.ask("HELLO", 2, "AUTH", "app", "secret", "SETNAME", "two words").startswith("ERR")
        assert client.ask("ACL", "WHOAMI") == b"default"


def test_info_reuses_no_old_sums(proxy):
    def micros():
        return int(proxy.info("server")["server_time_usec"])

    with proxy.connect() as reader:
        assert b"\ndb0:" not in reader.ask("INFO")
        assert proxy.ask("SET", "key", 1) == b"OK"
        written = micros()
        wait_for(lambda: micros() > written + 60_000)
        assert all(b"db0:keys=1," in reply for reply in reader.pipeline([("INFO",)] * 60))


def test_a_script_without_keys_reaches_the_keys_with_the_tag_of_slot_0(proxy):
    assert slot(b"{06S}") == 0
    assert proxy.ask("EVAL", "return redis.call('INCR', ARGV[1])", 0, "{06S}asgi:count") == 1


@pytest.mark.quick("0-EVAL")
@pytest.mark.parametrize("endless", [("EVAL", ENDLESS), ("EVAL_RO", ENDLESS), ("FCALL", "spin")], ids=lambda call: call[0])
@pytest.mark.parametrize("shard", [0, 1])
def test_other_clients_get_busy_while_a_script_does_not_end(cluster, endless, shard):
    nodes = cluster.start(2, {"busy-reply-threshold": 50})
    add_users(cluster.form(primaries=2).nodes)
    key, neighbour = itertools.islice(nodes[shard].keys(), 2)
    elsewhere, is_function = next(nodes[1 - shard].keys()), endless[0] == "FCALL"
    with Proxy("--cluster", nodes[0]) as proxy, log_in(proxy, "app") as caller, log_in(proxy, "app") as other:
        assert other.ask("FUNCTION", "LOAD", LIBRARY) == b"reports"
        caller.send(encode(*endless, 1, key))
        wait_for(lambda: str(nodes[shard].ask("PING")).startswith("BUSY"), "the script does not run")
        caller.send(encode("INCR", neighbour))
        for command in (("GET", key), ("SET", key, 1), ("EVAL", COUNT, 1, key), ("EVAL_RO", "return 1", 1, key)):
            assert other.ask(*command).startswith("BUSY"), command
        assert "BUSY" in execute(other, ("EVAL", COUNT, 1, key))
        assert execute(other, ("EVAL", COUNT, 1, elsewhere)) == [1]
        assert (b"spin" in other.command("FUNCTION", "STATS")) == is_function
        assert other.ask("FUNCTION" if is_function else "SCRIPT", "KILL") == b"OK"
        assert b"killed" in caller.read()
        assert caller.read() == b":1\r\n"


@pytest.mark.quick("0-killed", "1-frozen")
@pytest.mark.parametrize("fault", ["killed", "frozen"])
@pytest.mark.parametrize("lost", [0, 1])
def test_commands_without_keys_need_no_particular_shard(cluster, lost, fault):
    """The cluster does not notice the failure."""
    nodes = cluster.start(2)
    add_users(cluster.form(primaries=2).nodes)
    key = next(nodes[1 - lost].keys())
    with Proxy("--cluster", nodes[1 - lost]) as proxy, contextlib.ExitStack() as stack:
        assert proxy.ask("DBSIZE") == 0
        if fault == "killed":
            nodes[lost].kill()
        else:
            stack.enter_context(nodes[lost].frozen())
        with log_in(proxy, "app") as client, Connection(proxy.memcached_address, timeout=20) as text_client:
            assert client.ask("SCRIPT", "LOAD", COUNT) == digest(COUNT).encode()
            assert execute(client, ("EVALSHA", digest(COUNT), 1, key)) == [1]
            assert client.ask("ACL", "WHOAMI") == b"app"
            assert client.ask("FUNCTION", "LIST") == []
            assert client.ask("CLIENT", "TRACKING", "ON") == b"OK"
            assert "STAT curr_items 1" in memcached.exchange(text_client, "stats")
            if fault == "killed":
                assert client.ask("PUBLISH", "news", "text") == 0


def test_a_listing_of_keys_waits_for_its_reader(cluster):
    [node] = cluster.start(1)
    cluster.form(primaries=1)
    count = 60_000
    for first in range(0, count, 5000):
        node.run("MSET", *(word for number in range(first, first + 5000) for word in (f"{{shop}}:{number:0230}", 1)))
    with Proxy("--cluster", node, "--client-buffer-mb", 2) as proxy:
        with Connection(proxy.memcached_address, timeout=60, receive_buffer=4096) as reader:
            reader.send(b"stats cachedump 1 0\r\n")
            sent = []
            eventually(lambda: sent.append(calls([node], "mcstats")) or sent[-1] > 0 and sent[-3:] == sent[-1:] * 3, "it does not pause")
            lines = iter(reader.socket.makefile("rb").readline, b"END\r\n")
            assert sum(1 for _ in itertools.takewhile(bool, lines)) == count
