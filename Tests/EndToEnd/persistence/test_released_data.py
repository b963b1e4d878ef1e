"""Files that released versions wrote load whole.

9c3704f.tar.gz holds rdb/, aof/ and expected.json (database -> key -> [value in hex, PEXPIRETIME]). Its AOF has one increment per
core: two cores, a rewrite, cross-core writes, SWAPDB and FLUSHDB, then kill -9.

58f2615.tar.gz has every type, field TTLs, consumer groups, a function, Memcached flags and a soft TTL in rdb/ and aof/; three
primaries in cluster/PORT/; and two merging regions in regions/. Its expected.json has an entry for each folder, with
database -> key -> [type, contents with bytes in hex, PEXPIRETIME].
"""

import contextlib
import json
import re
import subprocess
from pathlib import Path

import pytest

from support import peers
from support.append_log import client, contents, kill, start_in, start_redis_in
from support.awkward import NOT_IN_REDIS, assert_same, digest
from support.cluster import eventually
from support.network import Network
from support.ports import free_port
from support.regions import ask, directives, drain
from support.replication import with_cores
from support.routing import Client

CORE_COUNTS = pytest.mark.parametrize("count", [1, 2, 3], ids=lambda count: f"{count}cores")


def unpack(version, folder):
    subprocess.run(["tar", "-xf", Path(__file__).parent / "released" / f"{version}.tar.gz", "-C", folder], check=True)
    return json.loads((folder / "expected.json").read_text())


@pytest.fixture(params=["9c3704f"])
def expected(request, folder):
    databases = unpack(request.param, folder)
    return {
        (int(database), key.encode()): (bytes.fromhex(value), expiry)
        for database, keys in databases.items()
        for key, (value, expiry) in keys.items()
    }


def test_rdb(folder, expected, cores):
    server = start_in(folder / "rdb", cores, appendonly="no")
    assert contents(client(server)) == expected
    server.stop()


def test_aof_loads_and_can_be_continued(folder, expected, cores):
    server = start_in(folder / "aof", cores)
    assert contents(client(server)) == expected
    client(server).mset({"{a}new": 1, "{b}new": 2})
    expected |= {(0, b"{a}new"): (b"1", -1), (0, b"{b}new"): (b"2", -1)}
    kill(server)
    for load in (start_in, start_redis_in):
        server = load(folder / "aof")
        assert contents(client(server)) == expected
        server.stop()


@pytest.fixture
def every_type(folder):
    return unpack("58f2615", folder)


def in_hex(reply):
    if isinstance(reply, (list, tuple)):
        return [in_hex(item) for item in reply]
    return reply.hex() if isinstance(reply, bytes) else reply


def value(connection, key, kind):
    if kind == "hash":
        fields = sorted(connection.run("HKEYS", key))
        return [fields, connection.run("HMGET", key, *fields), connection.run("HPEXPIRETIME", key, "FIELDS", len(fields), *fields)]
    if kind == "stream":
        groups = [group[1] for group in connection.run("XINFO", "GROUPS", key)]
        return [connection.run("XRANGE", key, "-", "+"), [[group, connection.run("XPENDING", key, group)] for group in groups]]
    if kind == "set":
        return sorted(connection.run("SMEMBERS", key))
    return connection.run(*{"string": ("GET", key), "list": ("LRANGE", key, 0, -1), "zset": ("ZRANGE", key, 0, -1, "WITHSCORES")}[kind])


def typed_contents(server):
    """In the form of 58f2615's expected.json."""
    found = {}
    with Client(server) as connection:
        for database in re.findall(r"(?m)^db(\d+):", connection.run("INFO", "keyspace").decode()):
            connection.run("SELECT", database)
            for key in connection.run("KEYS", "*"):
                kind = connection.run("TYPE", key).decode()
                entry = [kind, in_hex(value(connection, key, kind)), connection.run("PEXPIRETIME", key)]
                found.setdefault(database, {})[key.decode()] = entry
    return found


@pytest.mark.quick("*2cores")
@CORE_COUNTS
@pytest.mark.parametrize("files", ["rdb", "aof"])
def test_every_type_loads_and_can_be_saved_again(folder, every_type, start, files, count):
    expected = every_type[files]
    settings = {"dir": folder / files, "appendonly": "yes" if files == "aof" else "no"}
    server = start(with_cores(count, **settings))
    assert typed_contents(server) == expected["keys"]
    assert ask(server, "MCREAD", "flagged", "get").decode() + "END\r\n" == expected["memcached get flagged"]
    assert ask(server, "FCALL", "answer", 0) == expected["FCALL answer 0"]
    assert ask(server, "LEASE.GET", "soft", 1)[0].decode() == expected["LEASE.GET soft 1"]

    assert ask(server, "RPUSH", "1:700:list", "new") == 701
    written = digest(server)
    assert ask(server, "SAVE") == b"OK"
    kill(server)
    server = start(with_cores(count % 3 + 1, **settings))
    assert_same(written, digest(server))
    server.stop()
    if files == "rdb":
        server = start_redis_in(folder / files, peers.redis8(), appendonly="no")
        assert_same(written, digest(server), ignore=tuple(what for what in NOT_IN_REDIS if what != "field deadlines"))
        server.stop()


@contextlib.contextmanager
def released_ports():
    """A network of the test's own, in which the ports that the files name are free."""
    with contextlib.ExitStack() as stack:
        try:
            stack.enter_context(Network())
        except PermissionError:
            pytest.skip("network namespaces need CAP_SYS_ADMIN")
        yield


@pytest.mark.quick("*2cores")
@CORE_COUNTS
def test_a_cluster_comes_back(folder, every_type, cluster, count):
    expected = every_type["cluster"]
    with released_ports():
        for index, port in enumerate(expected):
            settings = {"dir": folder / "cluster" / port, "appendonly": "yes", "cluster-port": int(port) + 10}
            cluster.add(with_cores((count + index) % 3 + 1, **settings), port=int(port))
        cluster.settle()
        for node in cluster.nodes:
            assert {"id": node.id, "keys": typed_contents(node)} == expected[str(node.port)]
        assert cluster.ask("INCR", "k203") == 204


@CORE_COUNTS
def test_regions_come_back_with_their_stamps(folder, every_type, start, count):
    ports = {"east": free_port(), "west": free_port()}

    def begin(name, peer, cores):
        settings = directives(name, {peer: ports[peer]}, region_prefix="g:", appendonly="yes", dir=folder / "regions" / name)
        return start(with_cores(cores, **settings), port=ports[name])

    east = begin("east", "west", count)
    assert typed_contents(east) == every_type["regions"]
    west = begin("west", "east", count % 3 + 1)
    drain(east, west)
    assert typed_contents(east) == typed_contents(west) == every_type["regions"]
    # Without the stamps, the regions would count the old increments again, or overwrite each other's.
    ask(east, "INCRBY", "g:n", 10)
    ask(west, "INCRBY", "g:n", 100)
    eventually(lambda: ask(east, "GET", "g:n") == ask(west, "GET", "g:n") == b"117", "the counter does not converge")
