"""Memcached's binary protocol on a node and through the proxy: compared with memcached, and used by real clients."""

import json
import random
import struct
import subprocess

import pytest

from support import programs, settings
from support.cluster import Cluster
from support.memcached import Reference, converse, packet, packets, say, with_port
from support.ports import free_port
from support.proxy import Proxy
from support.replication import ask
from support.resp import Connection
from support.server import Server

GET, SET, ADD, QUIT, GETK, GETKQ, STAT, SETQ, QUITQ, MECHANISMS, AUTH, STEP = 0, 1, 2, 7, 12, 13, 16, 17, 23, 32, 33, 34
FOREVER = bytes(8)


@pytest.fixture(scope="module", params=["node", "proxy"])
def front(request):
    """A server whose `memcached` is its Memcached address, and whose `nodes` hold the data."""
    limit = {"proto-max-bulk-len": "1mb"}
    if request.param == "node":
        with Server(cores=2, directives={"memcached-port": (port := free_port()), **limit}) as node:
            node.memcached, node.nodes = ("127.0.0.1", port), [node]
            yield node
        return
    with Cluster() as cluster:
        cluster.start(2, {"cluster-node-timeout": 60000})
        with Proxy("--cluster", cluster.form(primaries=2).nodes[0], "--client-buffer-mb", 1) as proxy:
            proxy.memcached, proxy.nodes = proxy.memcached_address, cluster.nodes
            yield proxy


@pytest.fixture
def cache(front):
    assert say(front, "flush_all") == ["OK"]
    return front


def random_request(chance):
    """The arguments of `packet`, and whether to send the key's CAS token."""
    pick = chance.choice
    key = pick([b"a", b"b", b"c d\r\n\0\xff", b"k" * 250])
    # Counters keep their length: memcached pads one that shrinks with spaces.
    value = pick([b"", b"x", b"two\r\nlines", b"v" * 3000, b"500000"])
    ttl = pick([0, 0, 1000, 2592000])
    return pick([
        (pick([0, 9, 12, 13]), key),
        (pick([1, 1, 2, 3, 17, 18, 19]), key, struct.pack(">II", pick([0, 7, 2**32 - 1]), pick([ttl, ttl, 2592001])), value),
        (pick([14, 15, 25, 26]), key, b"", value),
        (pick([4, 20]), key),
        (pick([5, 6, 21, 22]), key, struct.pack(">QQI", pick([0, 3]), 500000, pick([ttl, 2**32 - 1]))),
        (pick([28, 29, 30, 35, 36]), key, struct.pack(">I", ttl)),
        # After an unknown command with a key or extras, memcached skips too many bytes.
        pick([(10, b""), (11, b""), (0x77, b"", b"", value)]),
    ]), pick([None, None, None, "right", "wrong"])


@pytest.mark.quick("node-0")
@pytest.mark.parametrize("seed", range(settings.by_tier(1, 20)))
def test_random_requests_are_answered_like_memcached(cache, seed):
    """Every byte is compared, except for the values of CAS tokens."""
    chance = random.Random(seed)
    with Reference() as reference, Connection(reference.memcached) as a, Connection(cache.memcached, timeout=60) as b:
        tokens = {a: {}, b: {}}
        for step in range(1500):
            request, token = random_request(chance)
            seen = []
            for connection in (a, b):
                cas = {None: 0, "wrong": 2**62, "right": tokens[connection].get(request[1], 2**62)}[token]
                responses = converse(connection, packet(*request, cas=cas, opaque=step))
                tokens[connection].update((request[1], each.cas) for each in responses if each.cas)
                seen.append([each._replace(cas=each.cas != 0) for each in responses])
            assert seen[1] == seen[0], (step, request, token)


def test_malformed_requests_end_the_connection_like_memcached(cache):
    cases = [
        packet(GET), packet(GET, b"k" * 251), packet(GET, b"a", b"1234"), packet(GET, b"a", value=b"x"), packet(SET, b"a"),
        packet(5, b"a", bytes(8)), packet(10, b"a"), packet(8, extras=b"1"), packet(QUIT), packet(QUITQ),
        packet(GET, b"abc")[:8] + bytes(16) + b"abc", packet(10) + b"get a\r\n" * 4,
    ]
    with Reference() as reference:
        for case in cases:
            seen = []
            for server in (reference, cache):
                with Connection(server.memcached) as connection:
                    connection.send(case + packet(SET, b"late", FOREVER))
                    seen.append(packets(connection.read_to_close(30)))
            # memcached drops the responses before a request without the magic byte.
            assert seen[1] == seen[0] or case.endswith(b"\n") and [each.opcode for each in seen[1]] == [10], case
    assert ask(cache, "EXISTS", "late") == 0


def test_a_long_pipeline_and_a_value_that_is_too_large(cache):
    keys = [b"key%d" % n for n in range(600)]
    with Connection(cache.memcached, timeout=60) as connection:
        assert converse(connection, *(packet(SETQ, key, FOREVER, key) for key in keys[::2])) == []
        responses = converse(connection, *(packet(GETK, key) for key in keys))
        assert [(each.key, each.value) for each in responses] == [(key, b"" if n % 2 else key) for n, key in enumerate(keys)]
        large = packet(GET, b"key0") * 60000
        responses = converse(connection, packet(ADD, b"key0", FOREVER, large), packet(GET, b"key0"), packet(SET, b"key0", FOREVER, large),
                             packet(GET, b"key0"))
        assert [each.status for each in responses] == [3, 0, 3, 1]


def test_an_error_inside_a_multi_get_is_a_miss(cache):
    ask(cache, "LPUSH", "list", 1)
    ask(cache, "SET", "text", "x")
    with Connection(cache.memcached) as connection:
        found, refused = converse(connection, packet(GETKQ, b"list"), packet(GETKQ, b"text"), packet(GET, b"list"))
    assert (found.key, found.value, refused.status, refused.value[:9]) == (b"text", b"x", 0x84, b"WRONGTYPE")


def test_only_a_refused_set_removes_the_old_value(start):
    node = with_port(start, {"maxmemory-policy": "noeviction"})
    ask(node, "SET", "lock", 1)
    ask(node, "CONFIG", "SET", "maxmemory", 1)
    with Connection(node.memcached) as connection:
        responses = converse(connection, packet(ADD, b"lock", FOREVER), packet(GET, b"lock"), packet(SET, b"lock", FOREVER),
                             packet(GET, b"lock"))
    assert [each.status for each in responses] == [0x82, 0, 0x82, 1]
    assert "STAT store_no_memory 1" in say(node, "stats")


def test_statistics(cache):
    say(cache, "stats reset", *(f"ms {key} 0\r\n" for key in "abcdefgh"), "get a z")
    with Connection(cache.memcached) as connection:
        *fields, end = converse(connection, packet(STAT))
        unknown, *items = converse(connection, packet(STAT, b"what"), packet(STAT, b"items"))
        assert (unknown.status, [(each.status, each.key) for each in items]) == (1, [(0, b"items:1:number"), (0, b"")])
    stats = {each.key.decode(): each.value.decode() for each in fields}
    assert (end.key, end.value) == (b"", b"") and list(stats) == [line.split()[1] for line in say(cache, "stats")[:-1]]
    expected = {"curr_items": 8, "cmd_set": 8, "get_hits": 1, "get_misses": 1, "pointer_size": 64, "pid": cache.process.pid}
    assert {name: int(stats[name]) for name in expected} == expected
    # What Prometheus's memcached_exporter reads.
    assert stats.keys() >= set("""
        uptime time version rusage_user rusage_system bytes limit_maxbytes total_items bytes_read bytes_written curr_connections
        total_connections rejected_connections conn_yields listen_disabled_num evictions reclaimed store_too_large store_no_memory
        lru_crawler_starts direct_reclaims crawler_items_checked crawler_reclaimed moves_to_cold moves_to_warm moves_within_lru
        cas_hits cas_misses cas_badval cmd_flush""".split())
    assert [say(cache, f"stats {group}")[-1] for group in ("slabs", "items", "settings")] == ["END"] * 3


@pytest.mark.parametrize("protocol", ["-a", "-b"], ids=["text", "binary"])
def test_memccapable(cache, protocol):
    programs.require("memccapable")
    line = ["memccapable", "-h", "127.0.0.1", "-p", str(cache.memcached[1]), "-t", "60", protocol]
    done = subprocess.run(line, capture_output=True, text=True)
    assert done.returncode == 0 and "All tests passed" in done.stdout, done.stdout + done.stderr


def run(*command):
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=150)
    assert done.returncode == 0, done.stdout + done.stderr
    return json.loads(done.stdout.splitlines()[-1])


@pytest.mark.quick("node")
def test_dalli_and_rails(cache):
    script = """
        require 'json'; require 'dalli'; require 'active_support'; require 'active_support/cache'
        d = Dalli::Client.new(ARGV[0], socket_timeout: 60)
        values = (1..200).to_h { |n| ["key #{n}", [n, 'é' * n]] }
        d.multi { values.each { |key, value| d.set(key, value) } }
        dalli = [d.get_multi(*values.keys, 'none') == values, d.add('key 1', 0), !!d.cas('key 1') { |old| old[0] + 1 }, d.gat('key 1', 99),
                 d.incr('n', 2, 0, 40), d.incr('n', 2), d.decr('none'), d.touch('n', 99), d.delete('n'), d.stats.values[0]['curr_items']]
        rails = ActiveSupport::Cache.lookup_store(:mem_cache_store, ARGV[0], socket_timeout: 60)
        rails.write('hits', 1, raw: true)
        puts JSON.dump(dalli: dalli, rails: [rails.fetch('page', expires_in: 99) { 'first' }, rails.fetch('page') { 'second' },
            rails.read_multi('page', 'none'), rails.increment('hits'), rails.delete('page'), rails.exist?('page')])
    """
    assert run("ruby", "-e", script, f"127.0.0.1:{cache.memcached[1]}") == {
        "dalli": [True, False, True, 2, 40, 42, None, True, True, "200"], "rails": ["first", "first", {"page": "first"}, 2, True, False]}


def test_php_and_its_sessions(cache):
    script = """
        $m = new Memcached(); $m->setOption(Memcached::OPT_BINARY_PROTOCOL, true); $m->setOption(Memcached::OPT_POLL_TIMEOUT, 60000);
        $m->addServer('127.0.0.1', (int) $argv[1]);
        $values = ['a' => [1, 2.5], 'b' => true, 'z' => str_repeat('z', 9000)];
        $m->setMulti($values, 100);
        $cas = $m->get('b', null, Memcached::GET_EXTENDED)['cas'];
        session_id('ada'); session_start();
        $_SESSION['visits'] = ($_SESSION['visits'] ?? 0) + 1;
        $visits = $_SESSION['visits']; $isLocked = $m->get('memc.sess.key.lock.ada') !== false;
        session_write_close();
        // Unchanged, so it is only touched.
        session_start(); session_write_close();
        echo json_encode([$m->getMulti(array_keys($values)) === $values, $m->cas($cas, 'b', 1), $m->cas($cas, 'b', 2), $m->add('a', 1),
            $m->increment('n', 1, 7, 0), $m->touch('a', 9), $visits, $isLocked]);
    """
    port = cache.memcached[1]
    php = ["php", "-d", "session.save_handler=memcached", "-d", f"session.save_path=127.0.0.1:{port}"]
    for visit in (1, 2):
        assert run(*php, "-r", script, port) == [True, True, False, False, 6 + visit, True, visit, True]
    assert ask(cache, "GET", "memc.sess.key.ada") == b"visits|i:2;" and ask(cache, "TTL", "memc.sess.key.ada") > 0


@pytest.mark.quick("node")
@pytest.mark.parametrize("through_proxy", [False, True], ids=["node", "proxy"])
def test_sasl_logs_in_as_an_acl_user(cluster, through_proxy):
    node = with_port(cluster.add, {"requirepass": "secret"})
    cluster.form(primaries=1)
    node.run("ACL", "SETUSER", "shop", "on", ">with space", "~shop:*", "+@read", "+@write")
    with Proxy("--cluster", node, "--password", "secret") as proxy:
        address = proxy.memcached_address if through_proxy else node.memcached
        with Connection(address, timeout=60) as connection:
            def statuses(*requests):
                return [each.status for each in converse(connection, *requests)]

            assert converse(connection, packet(MECHANISMS))[0].value == b"PLAIN"
            for refused in [
                packet(AUTH, b"PLAIN", value=b"\0shop\0wrong"), packet(AUTH, b"PLAIN", value=b"default\0shop\0with space"),
                packet(AUTH, b"PLAIN", value=b"shop"), packet(AUTH, b"CRAM-MD5", value=b"\0shop\0with space"),
                packet(STEP, b"PLAIN", value=b"\0shop\0with space"),
            ]:
                assert statuses(refused, packet(SET, b"shop:a", FOREVER), packet(GET, b"shop:a"), packet(STAT), packet(8)) == [0x20] * 5
            login = packet(AUTH, b"PLAIN", value=b"shop\0shop\0with space")
            assert statuses(login, packet(SET, b"shop:a", FOREVER), packet(SET, b"other", FOREVER), packet(STAT)) == [0, 0, 0x20, 0x20]
        ruby = "require 'dalli'; d = Dalli::Client.new(ARGV[0], username: 'shop', password: 'with space', socket_timeout: 60)"
        assert run("ruby", "-e", f"{ruby}; d.set('shop:r', 7); p d.get('shop:r')", f"127.0.0.1:{address[1]}") == 7
        php = """
            $m = new Memcached(); $m->setOption(Memcached::OPT_BINARY_PROTOCOL, true); $m->setSaslAuthData('shop', 'with space');
            $m->addServer('127.0.0.1', (int) $argv[1]); echo json_encode([$m->set('shop:p', 8), $m->get('shop:p'), $m->set('other', 1)]);
        """
        assert run("php", "-r", php, address[1]) == [True, 8, False]


@pytest.mark.parametrize("default, stranger", [("+@all", 0), ("-@admin", 0x20)])
def test_a_node_that_needs_no_login_ignores_that_of_an_unknown_user(start, default, stranger):
    node = with_port(start)

    def statuses(login):
        with Connection(node.memcached) as connection:
            return [each.status for each in converse(connection, packet(AUTH, b"PLAIN", value=login), packet(SET, b"a", FOREVER))]

    assert statuses(b"\0shop\0secret") == [0, 0]
    assert ask(node, "AUTH", "shop", "secret").startswith("WRONGPASS")
    assert ask(node, "ACL", "SETUSER", "reader", "on", ">secret", "~*", "+@read") == b"OK"
    assert statuses(b"\0reader\0secret") == [0, 0x20]
    assert statuses(b"\0reader\0wrong")[0] == 0x20
    assert ask(node, "ACL", "SETUSER", "default", default) == b"OK"
    assert statuses(b"\0shop\0secret")[0] == stranger


def test_a_proxy_that_needs_no_login_accepts_any_unknown_user(cluster):
    cluster.start(1)
    [node] = cluster.form(primaries=1).nodes
    node.run("ACL", "SETUSER", "reader", "on", ">secret", "~*", "+@read")
    with Proxy("--cluster", node) as proxy, Connection(proxy.memcached_address, timeout=60) as connection:
        for login, statuses in [(b"\0shop\0secret", [0, 0]), (b"\0reader\0secret", [0, 0x20]), (b"\0reader\0wrong", [0x20, 0x20])]:
            replies = converse(connection, packet(AUTH, b"PLAIN", value=login), packet(SET, b"a", FOREVER))
            assert [each.status for each in replies] == statuses, login
        assert proxy.ask("AUTH", "shop", "secret").startswith("WRONGPASS")
