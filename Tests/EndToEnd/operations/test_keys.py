"""`coronet keys` and MEMORY SAMPLE."""

import os
import re
import subprocess
import uuid

import pytest

from support import settings
from support.records import records
from support.replication import ask, with_cores
from support.routing import Client, Router
from support.waiting import wait_for


def keys(server, *arguments, status=0):
    done = subprocess.run([settings.CORONET, "keys", f"127.0.0.1:{server.port}", *map(str, arguments)], stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=120, env={**os.environ, "REDISCLI_AUTH": ""})
    assert done.returncode == status, done.stderr
    return done.stdout + done.stderr


def rows(text):
    """By prefix: the share of the memory, the keys, and the share without a TTL."""
    found = re.findall(r"(?m)^(.+?) +\S+ +\+/-\S+ +([\d.]+)% +(\d+) +([\d.]+)%$", text)
    return {prefix: (float(share), int(count), float(lasting)) for prefix, share, count, lasting in found}


@pytest.mark.medium
def test_it_weighs_cores_and_databases_by_their_keys_and_counts_no_read(start):
    node = start(with_cores(4))
    assert keys(node) == "There are no keys.\n"
    with Client(node) as client:
        client.run_all([("SET", f"{{hot}}:cart:{number}", "v" * 100) for number in range(3000)])
        client.run("SELECT", 3)
        client.run_all([("SET", f"session:{uuid.UUID(int=number * 7**51 % 2**128)}", "v" * 72, "EX", 1000) for number in range(1000)])
    text = keys(node, "--samples", 4000)
    found = rows(text)
    assert list(found) == ["{hot}:cart:", "session:"], text
    assert abs(found["{hot}:cart:"][1] - 3000) < 300 and abs(found["session:"][1] - 1000) < 300
    assert (found["{hot}:cart:"][2], found["session:"][2]) == (100, 0)
    assert node.info("stats")["keyspace_hits"] == "0"
    lines = re.findall(r"(?m)^key-group (.*)$", text)
    assert lines == ["hot_cart {hot}:cart:", "session session:"]
    assert ask(node, "CONFIG", "SET", "key-group", " ".join(lines)) == b"OK"


def test_it_adds_up_the_primaries_of_a_cluster(cluster):
    *primaries, replica = cluster.start(3)
    cluster.form(primaries=2)
    with Router(primaries) as router:
        for number in range(100):
            key = b"\x1b[2J page:%d" % number
            router.owner(key).run("SET", key, 1)
    text = keys(replica)
    assert re.match(r"100 keys in \S+ on 2 nodes. All were read.", text) and "\x1b" not in text
    assert rows(text) == {r"\x1b[2J page:": (100, 100, 100)}


def test_a_user_sees_only_the_names_that_it_may_read(start):
    node = start(cores=2)
    with Client(node) as client:
        client.run_all([("SET", f"{owner}:{number}", 1) for owner in ("mine", "secret") for number in range(20)])
        client.run("ACL", "SETUSER", "reader", "on", ">word", "%R~mine:*", "%W~secret:*", "+info", "+memory")
        client.run("ACL", "SETUSER", "plain", "on", ">word", "~*", "+@all", "-@dangerous", "+info")
        for count in (0, 1001, "x"):
            assert client.ask("MEMORY", "SAMPLE", count) == "ERR count must be between 1 and 1000"
    text = keys(node, "--user", "reader", "--password", "word")
    assert "secret" not in text
    assert {prefix: row[1] for prefix, row in rows(text).items()} == {"mine:": 20, "(not readable by this user)": 20}
    assert "NOPERM" in keys(node, "--user", "plain", "--password", "word", status=1)


@pytest.mark.medium
def test_it_foresees_what_compression_saves(start):
    node = start({"value-compression-idle": 0}, cores=2)
    with Client(node) as client:
        client.run_all([("SET", *pair) for pair in records(3000).items()])
        client.run_all([("SET", f"noise:{number}", os.urandom(900)) for number in range(1000)])
    share = float(re.search(r"value-compression would save about \S+ \(([\d.]+)%\)", keys(node, "--samples", 2000))[1])

    def saved_percent():
        info = node.info("compression")
        return 100 * (int(info["compressed_plain_bytes"]) - int(info["compressed_stored_bytes"])) / (4000 * 950)

    ask(node, "CONFIG", "SET", "value-compression", "yes")
    wait_for(lambda: saved_percent() > 55, seconds=90)
    assert abs(share - 62) < 10 and saved_percent() < 70


def test_names_are_sampled_only_from_the_users_databases(start):
    with Client(start()) as client:
        for database in (1, 0):
            client.run_all([("SELECT", database), ("SET", f"in{database}", "v")])
        client.run("ACL", "SETUSER", "tenant", "on", ">word", "+memory", "+eval", "~*", "db=0")
        client.run("AUTH", "tenant", "word")
        assert {(row[0], row[1]) for row in client.run("MEMORY", "SAMPLE", 10)} == {(b"in0", 0), (None, 1)}
        assert "not allowed from script" in client.ask("EVAL", "return redis.call('MEMORY', 'SAMPLE', 10)", 0)


def test_values_are_sampled_only_for_users_who_may_get_them(start):
    node = start()
    with Client(node) as client:
        for database in (1, 0):
            client.run_all([("SELECT", database), *(("SET", key, "v" * 100) for key in ("mine", "named", "secret"))])
        client.run("ACL", "SETUSER", "reader", "on", ">word", "+memory", "~named", "(+get ~mine db=0)")
        assert {row[5] for row in client.run("MEMORY", "SAMPLE", 10, "VALUES", 0)} == {b""}
        for words in (["VALUES"], ["VALUES", -1], ["VALUES", 2**20 + 1], ["OTHER", 1]):
            assert client.ask("MEMORY", "SAMPLE", 10, *words).startswith("ERR ")
        client.run("AUTH", "reader", "word")
        assert [row[:2] for row in client.run("MEMORY", "SAMPLE", 10, "VALUES", 1000) if row[5] is not None] == [(b"mine", 0)]
