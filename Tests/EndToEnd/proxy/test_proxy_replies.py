"""The proxy trusts no script's error, and no reply to one client affects another."""

import contextlib
import itertools
import select
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import settings
from support.cluster import Cluster, admin, eventually
from support.proxy import Proxy
from support.replication import writes_paused
from support.resp import encode, parse
from support.slots import slot
from support.waiting import wait_for

BODY = "redis.call('INCR', KEYS[1]) return {err = ARGV[1]}"
LIBRARY = f"#!lua name=errors\nredis.register_function('fail', function(KEYS, ARGV) {BODY} end)"
INCREMENT = "return redis.call('INCR', KEYS[1])"
USERS = {"default": ["AUTH", "default", "secret"], "without-multi": ["AUTH", "app", "app"]}
KEY_NUMBERS = itertools.count()


@pytest.fixture(scope="module", params=[settings.CORONET, settings.REDIS], ids=["coronet", "redis"])
def nodes(request):
    with Cluster() as cluster:
        cluster.start(2, {"requirepass": "secret", "masterauth": "secret"}, binary=request.param)
        for node in cluster.form(primaries=2).nodes:
            node.run("ACL", "SETUSER", "app", "on", ">app", "~*", "+@read", "+@write", "+@scripting", "+asking")
            node.run("FUNCTION", "LOAD", LIBRARY)
        yield cluster.nodes


@pytest.fixture
def proxy(nodes):
    with Proxy("--cluster", nodes[0], "--password", "secret", "--timeout", 20, "--client-buffer-mb", 4) as proxy:
        yield proxy


def log_in(proxy, user="default", protocol=2):
    connection = proxy.connect(timeout=60)
    assert connection.ask(*USERS[user]) == b"OK"
    connection.command("HELLO", protocol)
    return connection


def new_key(node):
    return next(node.keys(f"key{next(KEY_NUMBERS)}"))


@pytest.mark.quick("coronet-*")
@pytest.mark.parametrize("protocol", [2, 3])
@pytest.mark.parametrize("user", USERS)
def test_a_script_that_imitates_its_node_runs_once(nodes, proxy, user, protocol):
    key = new_key(nodes[0])
    number, digest = slot(key.encode()), nodes[0].run("SCRIPT", "LOAD", BODY)
    with socket.create_server(("127.0.0.1", 0)) as outsider, log_in(proxy, user, protocol) as client:
        places = [nodes[0].endpoint, nodes[1].endpoint, f"127.0.0.1:{outsider.getsockname()[1]}"]
        errors = [f"{code} {number} {place}" for code in ("MOVED", "ASK") for place in places] + [
            "TRYAGAIN Multiple keys request during rehashing of slot", "LOADING Redis is loading the dataset in memory",
            "CLUSTERDOWN The cluster is down", "READONLY You can't write against a read only replica.",
            "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.",
            "NOSCRIPT No matching script. Please use EVAL.", "UNBLOCKED this node has become a replica",
            "EXECABORT Transaction discarded because of: CLUSTERDOWN The cluster is down",
        ]
        runs = itertools.count(1)
        for error in errors:
            line = f"-{error}\r\n".encode()
            for call in (["EVAL", BODY], ["EVALSHA", digest], ["FCALL", "fail"]):
                assert client.command(*call, 1, key, error) == line
                assert int(client.ask("GET", key)) == next(runs), (call, error)
            assert client.command("EVAL_RO", "return {err = ARGV[1]}", 1, key, error) == line
            assert client.command("EVAL", "return {err = ARGV[1]}", 0, error) == line
            if user == "default":
                assert client.pipeline([["MULTI"], ["EVAL", BODY, 1, key, error], ["EXEC"]])[2] == b"*1\r\n" + line
                assert int(client.ask("GET", key)) == next(runs), error
        assert client.ask("EVALSHA", "0" * 40, 1, key).startswith("NOSCRIPT")
        assert not select.select([outsider], [], [], 0)[0]
        assert b"proxy_redirects:0\r\n" in log_in(proxy).ask("INFO", "proxy")


@pytest.mark.parametrize("user", USERS)
def test_real_redirects_of_scripts_are_hidden(nodes, proxy, user):
    source, target = nodes
    tag = new_key(source)
    old, new, number = f"{{{tag}}}old", f"{{{tag}}}new", slot(tag.encode())
    with log_in(proxy, user) as client:
        assert client.ask("EVAL", INCREMENT, 1, old) == 1
        target.run("CLUSTER", "SETSLOT", number, "IMPORTING", source.id)
        source.run("CLUSTER", "SETSLOT", number, "MIGRATING", target.id)
        assert [client.ask("EVAL", INCREMENT, 1, key) for key in (new, old, new)] == [1, 2, 2]
        # After this script the node itself would say the same.
        ask = f"ASK {number} {target.endpoint}"
        assert client.ask("EVAL", "redis.call('INCR', KEYS[1]) redis.call('DEL', KEYS[1]) return {err = ARGV[1]}", 1, old, ask) == ask
        assert client.ask("EXISTS", old) == 0
        for node in (target, source):
            node.run("CLUSTER", "SETSLOT", number, "NODE", target.id)
        assert client.ask("EVAL", INCREMENT, 1, new) == 3


def test_a_user_who_loses_multi_can_still_run_scripts(nodes, proxy):
    key = new_key(nodes[0])
    with log_in(proxy, "without-multi") as client:
        for runs, rules in enumerate([["+multi", "+exec"], ["-exec"], ["-multi"], ["-multi"]], start=1):
            nodes[0].run("ACL", "SETUSER", "app", *rules)
            assert client.ask("EVAL", BODY, 1, key, "TRYAGAIN later") == "TRYAGAIN later"
            assert int(client.ask("GET", key)) == runs


def test_a_full_node_runs_a_script_that_adds_nothing(nodes, proxy):
    key = new_key(nodes[0])
    with log_in(proxy) as client:
        client.ask("SET", key, 1)
        nodes[0].run("CONFIG", "SET", "maxmemory", 1)
        try:
            assert client.ask("EVAL", "return redis.call('DEL', KEYS[1])", 1, key) == 1
        finally:
            nodes[0].run("CONFIG", "SET", "maxmemory", 0)


def backend_ids(node):
    lines = node.run("CLIENT", "LIST").decode().splitlines()
    return [line.split()[0] for line in lines if "cmd=incr" in line]


@pytest.mark.quick("coronet-*")
@pytest.mark.parametrize("protocol", [2, 3])
def test_no_reply_breaks_a_shared_connection(nodes, proxy, protocol):
    key = new_key(nodes[0])
    scripts = [
        "local t = {} for i = 1, 1500 do t = {t} end return t", "return {err = string.rep('e', 1100000)}",
        "return {ok = string.rep('s', 1100000)}", "return {{err = string.rep('e', 1100000)}}", "return {big_number = 'no number'}",
        "return {double = 0/0}", "return {err = ''}", "return {ok = 'a\\r\\n+b'}", "return {verbatim_string = {format = '', string = ''}}",
    ]
    with log_in(proxy, protocol=protocol) as client, log_in(proxy, protocol=protocol) as other, nodes[0].connect() as direct:
        direct.command("HELLO", protocol)
        other.ask("INCR", key)
        before = backend_ids(nodes[0])
        for script in scripts:
            assert client.command("EVAL", script, 1, key) == direct.command("EVAL", script, 1, key), script
        client.send(encode("EVAL", "return string.rep('x', 6000000)", 1, key))
        assert client.read_to_close() == b""
        assert other.ask("INCR", key) == 2
        assert set(backend_ids(nodes[0])) & set(before)


@pytest.mark.quick("coronet-*")
@pytest.mark.parametrize("slots", [1, 8])
def test_a_merged_reply_above_the_limit_is_never_built(nodes, proxy, slots):
    keys = [new_key(nodes[index % 2]) for index in range(slots)]
    with log_in(proxy) as client, log_in(proxy) as other:
        for key in keys:
            client.ask("SET", key, b"x" * 400_000)
        assert client.ask("MGET", *keys) == [b"x" * 400_000] * slots
        before = proxy.peak_rss()
        client.send(encode("MGET", *keys * (256 // slots)))
        assert client.read_to_close() == b""
        assert [other.ask("STRLEN", key) for key in keys] == [400_000] * slots
        assert proxy.peak_rss() - before < 40 << 20


@pytest.mark.medium
def test_scripts_run_once_through_failover_and_resharding(cluster):
    primary, _, replica = cluster.start(3, directives := {"core-ports": "yes"})
    cluster.form(primaries=2)
    new, counts = cluster.add(directives, cores=2), itertools.count(1)
    with Proxy("--cluster", primary) as proxy, proxy.connect(timeout=60) as client, ThreadPoolExecutor() as pool:
        def write():
            assert list(map(parse, client.pipeline([["EVAL", INCREMENT, 1, key] for key in range(20)]))) == [next(counts)] * 20

        write()
        replica.run("CLUSTER", "FAILOVER")
        wait_for(lambda: write() or replica.myself().ranges, "no failover", every=0)
        cluster.settle(cluster.nodes[:3])
        tool = pool.submit(admin, "add", new, replica, "--yes")
        while not tool.done():
            write()
        tool.result()
        write()


def test_ask_to_a_core_port_without_slots_is_followed(cluster):
    source, target = cluster.start(2, {"core-ports": "yes"}, cores=2)
    source.run("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    source.run("CLUSTER", "MEET", *target.address)
    eventually(lambda: target.id in source.view(), "the nodes did not meet")
    cluster.settle()
    target.run("CLUSTER", "SETSLOT", slot(b"a"), "IMPORTING", source.id)
    source.run("CLUSTER", "SETSLOT", slot(b"a"), "MIGRATING", target.id)
    with Proxy("--cluster", source) as proxy:
        assert [proxy.ask("INCR", "a"), proxy.ask("EVAL", INCREMENT, 1, "a")] == [1, 2]


def test_invented_error_codes_hide_no_real_one_and_forge_no_field(node1):
    with node1.connect() as client:
        client.ask("CONFIG", "RESETSTAT")
        codes = ["a:b", "\x0bloading:1", "x,count=9"] + [f"A{number}" for number in range(200)]
        client.pipeline([["EVAL", "return {err = ARGV[1]}", 0, f"{code} text"] for code in codes])
        client.pipeline([["SET", "a", 1], ["LPUSH", "a", 1]])
    counts = node1.info("errorstats")
    assert len(counts) <= 128
    assert [counts[f"errorstat_{code}"] for code in ("WRONGTYPE", "a_b", "_loading_1", "x_count_9")] == ["count=1"] * 4


@pytest.mark.parametrize("limit", [{"client-output-buffer-limit": ["normal", "1mb", 0, 0]}, {"maxmemory-clients": "4mb"}], ids=str)
def test_a_reply_above_the_nodes_limit_fails_only_its_command(cluster, limit):
    cluster.start(1, limit)
    [node] = cluster.form(primaries=1).nodes
    node.run("SETRANGE", "large", 8 << 20, "x")
    with Proxy("--cluster", node) as proxy, proxy.connect(timeout=60) as reader, proxy.connect(timeout=60) as writer:
        for number in range(20):
            reader.send(encode("GET", "large"))
            assert writer.pipeline([("INCR", "visits")] * 50)[-1] == b":%d\r\n" % (50 * number + 50)
            assert reader.read() == b"-ERR reply too large\r\n"
    assert (node.info()["closed_for_output_limit"], node.info()["evicted_clients"]) == ("0", "0")


@pytest.mark.parametrize("limit", [{"client-query-buffer-limit": "2mb"}, {"maxmemory-clients": "8mb"}], ids=str)
def test_requests_that_wait_on_a_node_do_not_close_the_shared_connection(cluster, limit):
    cluster.start(1, limit)
    [node] = cluster.form(primaries=1).nodes

    def write(number):
        with proxy.connect(timeout=60) as client:
            return set(client.pipeline([("SET", f"{number}:{index}", bytes(100_000)) for index in range(35)]))

    with Proxy("--cluster", node) as proxy, ThreadPoolExecutor(4) as pool:
        with writes_paused(node, least_bytes=100_000):
            replies = pool.map(write, range(4))
        assert list(replies) == [{b"+OK\r\n"}] * 4


def test_slow_readers_together_stay_within_the_total_limit(cluster):
    cluster.start(1)
    [node] = cluster.form(primaries=1).nodes
    node.run("SETRANGE", "page", 1 << 20, "x")
    with Proxy("--cluster", node, "--client-buffer-mb", 16, "--total-buffer-mb", 20) as proxy, contextlib.ExitStack() as stack:
        bystander = stack.enter_context(proxy.connect(timeout=60))
        for _ in range(8):
            stack.enter_context(proxy.connect(receive_buffer=4096)).send(encode("GET", "page") * 14)
        wait_for(lambda: int(proxy.info("stats")["evicted_clients"]) >= 5, seconds=60)
        wait_for(lambda: 0 < int(proxy.info("memory")["mem_clients_normal"]) <= 20 << 20)
        assert bystander.ask("INCR", "visits") == 1
