"""coronet bench --replay to a Unix socket, with TLS and a user, to a cluster and through the proxy."""

import hashlib
import json

import pytest

from support import settings, tls
from support.cluster import Cluster
from support.proxy import Proxy
from support.replay import ask, assert_same_keys, endpoint, piped, record, replay, replay_as_text
from support.resp import words
from support.waiting import wait_for

SCRIPT = "return redis.call('incr', KEYS[1])"


@pytest.fixture
def log(redis, tmp_path):
    """Traffic of three clients that a cluster accepts. Each has keys of its own, in many slots."""
    sha = ask(redis, "SCRIPT", "LOAD", SCRIPT).decode()
    lines = [(str(client), f'SCRIPT LOAD "{SCRIPT}"') for client in range(3)]
    for number in range(30):
        tag = f"{{{number}}}"
        commands = [f"SET {tag}text {number}", f"GET {tag}text", f"WATCH {tag}text", "MULTI", f"RPUSH {tag}list a b",
                    f"HSET {tag}hash a 1", "EXEC", f"EVALSHA {sha} 1 {tag}count"]
        lines += [(str(number % 3), command) for command in commands]
    return record(redis, tmp_path / "traffic.log", *lines)


@pytest.fixture(scope="module")
def formed():
    with Cluster() as cluster:
        cluster.start(3)
        yield cluster.form(primaries=3).nodes


@pytest.fixture
def nodes(formed):
    for node in formed:
        node.run("FLUSHALL")
        node.run("SCRIPT", "FLUSH")
    return formed


def test_a_unix_socket(redis, start, log, tmp_path):
    target = start({"unixsocket": tmp_path / "s"})
    assert replay(target, log, "--socket", tmp_path / "s")["errors"] == 0
    assert_same_keys(redis, target)


def test_tls_and_the_user_apply_to_both_servers(redis, log):
    with tls.TLSOnly() as target, tls.TLSOnly(binary=settings.REDIS) as other:
        for server in (target, other):
            ask(server, *words("ACL SETUSER app on >secret ~* +@all -@admin"))
            ask(server, *words("ACL SETUSER default -@write"))
        options = [*tls.identity().flags, "--compare", endpoint(other), "--user", "app", "--password"]
        refused = replay_as_text(target, log, *options, "wrong")
        assert refused.code == 1 and "WRONGPASS" in refused.errors
        assert replay(target, log, *options, "secret")["errors"] == 0
        for server in (target, other):
            assert sorted(ask(server, "KEYS", "*")) == sorted(ask(redis, "KEYS", "*"))


@pytest.mark.parametrize("compares", [False, True])
def test_a_cluster(redis, node1, nodes, log, compares):
    result = replay(nodes[0], log, "--cluster", *["--compare", endpoint(node1)] * compares)
    assert (result["errors"], result["moved"]) == (0, 0), result["errorSamples"]
    assert all(node.run("DBSIZE") for node in nodes)
    assert_same_keys(redis, *nodes)


def test_a_cluster_gets_watches_channels_and_scripts_where_their_keys_are(redis, nodes, tmp_path):
    sha = hashlib.sha1(b"return(1)").hexdigest()
    forms = ["WATCH {}", "SPUBLISH {} 1", "MEMORY USAGE {}", f"EVALSHA {sha} 1 {{}}"]
    log = record(redis, tmp_path / "keys.log", "EVAL return(1) 1 a", *(form.format(key) for form in forms for key in "abc"))
    result = replay(nodes[0], log, "--cluster")
    assert result["errors"] == 0, result["errorSamples"]


def test_unwatch_reaches_every_node_that_watches(nodes, tmp_path):
    commands = ["WATCH a", "GET b", "UNWATCH", "SET a 2", "MULTI", "INCR a", "EXEC"]
    quoted = (" ".join(f'"{word}"' for word in command.split()) for command in commands)
    (log := tmp_path / "watch.log").write_text("".join(f"1700000000.000000 [0 127.0.0.1:5000] {words}\n" for words in quoted))
    assert replay(nodes[0], log, "--cluster")["errors"] == 0
    assert [ask(node, "GET", "a") for node in nodes if node.run("DBSIZE")] == [b"3"]


def test_a_subscriber_needs_no_ping(node, tmp_path):
    ask(node, "ACL", "SETUSER", "listener", "on", ">secret", "allchannels", "+subscribe")
    (log := tmp_path / "one.log").write_text('1700000000.000000 [0 127.0.0.1:5000] "SUBSCRIBE" "news"\n')
    result = replay(node, log, "--user", "listener", "--password", "secret")
    assert (result["errors"], result["commands"]["subscribe"]["operations"]) == (0, 1)


def test_a_flush_goes_to_every_primary(redis, nodes, log, tmp_path):
    replay(nodes[0], log, "--cluster")
    replay(nodes[0], record(redis, tmp_path / "flush.log", "FLUSHALL"), "--cluster")
    assert [node.run("DBSIZE") for node in nodes] == [0, 0, 0]


def test_a_redirect_renews_the_map(redis, cluster, tmp_path):
    old, new = cluster.start(2)
    cluster.form(primaries=2)
    key = next(old.keys())
    line = record(redis, tmp_path / "one.log", f"SET {key} 1").read_bytes().splitlines(keepends=True)[1]

    def arrives_at(node):
        process.stdin.write(line)
        process.stdin.flush()
        return node.run("DBSIZE")

    with piped(old, "--cluster") as process:
        process.stdin.write(line)
        process.stdin.flush()
        wait_for(lambda: old.run("DEL", key))
        for node in (new, old):
            node.run("CLUSTER", "SETSLOT", old.run("CLUSTER", "KEYSLOT", key), "NODE", new.id)
        wait_for(lambda: arrives_at(new), "the replay keeps its old map")
        result = json.loads(process.communicate(timeout=60)[0])
    assert result["errors"] == result["moved"] > 0


def test_without_the_option_a_redirect_is_an_error(nodes, log):
    result = replay(nodes[0], log)
    assert 0 < result["moved"] <= result["errors"]


def test_the_proxy(redis, node1, nodes, log):
    with Proxy("--cluster", nodes[0]) as proxy:
        result = replay(proxy, log, "--compare", endpoint(node1))
    assert result["errors"] == 0, result["errorSamples"]
    assert_same_keys(redis, *nodes)
