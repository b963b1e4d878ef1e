"""The three methods of docs/migrating.md, with keys of every type."""

import subprocess

from support import settings
from support.cluster import eventually
from support.families import contents, writes
from support.replication import follow

TABLE = [write for write in writes(("{b}",) * 3) if not write.is_newer and not write.is_standalone]


def fill(server):
    with server.connect() as connection:
        for write in TABLE:
            connection.pipeline([*write.setup, write.command])
        connection.ask("PFADD", "{b}visitors", 1, 2, 3)
    return state(server)


def state(server):
    with server.connect() as connection:
        return {key: contents(connection, key) for key in connection.ask("KEYS", "*")}


def run(*command):
    subprocess.run(list(map(str, command)), check=True, capture_output=True, timeout=120)


def test_by_rdb_file(start, folder):
    redis = start({"repl-diskless-sync-delay": 0}, binary=settings.REDIS)
    wanted = fill(redis)
    assert {kind for kind, _, _ in wanted.values()} == {b"string", b"list", b"set", b"zset", b"hash", b"stream"}
    run(settings.REDIS_CLI, "-p", redis.port, "--rdb", folder / "dump.rdb")
    run(settings.CORONET, "check", "rdb", folder / "dump.rdb")
    assert state(start({"dir": folder}, cores=2)) == wanted


def test_by_replication(start):
    redis = start({"repl-diskless-sync-delay": 0}, binary=settings.REDIS)
    fill(redis)
    node = follow(start(cores=2), redis)
    wanted = fill(redis)
    eventually(lambda: "state=online" in redis.info("replication").get("slave0", ""), "the replica is not online")
    with redis.connect() as connection:
        assert connection.ask("FAILOVER", "TO", *node.address) == b"OK"
    eventually(lambda: redis.info("replication").get("master_link_status") == "up", "Redis does not follow")
    assert node.info("replication")["role"] == "master" and state(node) == wanted
    wanted = fill(node)
    eventually(lambda: state(redis) == wanted, "Redis differs")


def test_node_by_node(cluster):
    redis, *_ = (cluster.add(binary=settings.REDIS) for _ in range(3))
    cluster.form(primaries=3)
    wanted = fill(redis)
    node = cluster.add(cores=2)
    run(settings.REDIS_CLI, "--cluster", "add-node", node.endpoint, redis.endpoint, "--cluster-slave", "--cluster-master-id", redis.id)
    cluster.settle()
    node.run("CLUSTER", "FAILOVER")
    eventually(lambda: redis.myself().primary == node.id, "no failover")
    cluster.settle()
    run(settings.REDIS_CLI, "--cluster", "del-node", node.endpoint, redis.id)
    assert wanted and state(node) == wanted
