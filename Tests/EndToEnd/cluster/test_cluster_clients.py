"""Stock cluster clients and tools, on main ports and on core ports, against a cluster that redis-cli has created."""

import json
import os
import subprocess
from pathlib import Path

import pytest
from redis.backoff import ConstantBackoff
from redis.cluster import LoadBalancingStrategy, RedisCluster
from redis.retry import Retry
from support.cluster import Cluster, eventually

CLIENTS = Path(__file__).parent / "cluster_clients"
VALUES = [f"value {number}" for number in range(100)]


def run(*command):
    result = subprocess.run(
        list(map(str, command)), capture_output=True, text=True, timeout=120, env={**os.environ, "NODE_PATH": "/usr/share/nodejs"})
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


@pytest.fixture(scope="module")
def created():
    with Cluster() as cluster:
        cluster.start(6, {"core-ports": "yes"})
        run("redis-cli", "--cluster", "create", *cluster.endpoints, "--cluster-replicas", 1, "--cluster-yes")
        cluster.settle()
        yield cluster


@pytest.fixture(params=["main-port", "core-port"])
def port(request, created):
    """Where a client starts. The cluster is empty."""
    for node in created.nodes[:3]:
        node.run("FLUSHALL")
    return created.nodes[0].port + (request.param == "core-port")


def test_redis_cli_check_passes_from_every_node(created):
    for endpoint in created.endpoints:
        output = run("redis-cli", "--cluster", "check", endpoint)
        assert "All nodes agree about slots configuration" in output
        assert "All 16384 slots covered" in output
        assert output.count("1 additional replica(s)") == 3


def test_redis_cli_follows_redirections(created, port):
    key = next(created.nodes[2].keys())
    assert run("redis-cli", "-c", "-p", port, "SET", key, "there") == "OK\n"
    assert created.nodes[2].run("GET", key) == b"there"


@pytest.mark.quick("core-port")
def test_redis_benchmark_reaches_every_primary(created, port):
    run("redis-benchmark", "--cluster", "-p", port, "-t", "set,get", "-n", 2000, "-c", 10, "-r", 100, "-q")
    assert all(node.run("DBSIZE") > 0 for node in created.nodes[:3])


@pytest.mark.each_value_once
@pytest.mark.parametrize("program, script", [("php", "client.php"), ("ruby", "client.rb"), ("node", "client.js")])
def test_debian_client(created, port, program, script):
    assert json.loads(run(program, CLIENTS / script, port, program)) == {"values": VALUES, "transaction": [1, 2]}
    sizes = [node.run("DBSIZE") for node in created.nodes[:3]]
    assert sum(sizes) == 102 and all(sizes)


@pytest.mark.parametrize("protocol", [2, 3])
def test_redis_py(port, protocol):
    keys = [f"key:{number}" for number in range(100)]
    with RedisCluster("127.0.0.1", port, protocol=protocol, decode_responses=True) as client:
        pipeline = client.pipeline()
        for key, value in zip(keys, VALUES, strict=True):
            pipeline.set(key, value, ex=600)
        assert pipeline.execute() == [True] * 100
        assert client.mget_nonatomic(keys) == VALUES
        assert sorted(client.scan_iter()) == sorted(keys)
        assert client.dbsize(target_nodes=RedisCluster.PRIMARIES) == 100
        assert client.pipeline(transaction=True).incr("{tag}a").incrby("{tag}b", 2).execute() == [1, 2]
        assert client.delete(*keys) == 100


def test_redis_py_reads_from_replicas(created, port):
    def replica_hits():
        return sum(int(node.info("stats")["keyspace_hits"]) for node in created.nodes[3:])

    eventually(lambda: all(len(entry) == 4 for entry in created.nodes[0].run("CLUSTER", "SLOTS")), "replicas are not listed")
    before = replica_hits()
    with RedisCluster("127.0.0.1", port, load_balancing_strategy=LoadBalancingStrategy.ROUND_ROBIN_REPLICAS) as client:
        client.mset_nonatomic(dict.fromkeys(VALUES, port))
        eventually(lambda: all(client.get(key) == b"%d" % port for key in VALUES), "the replicas lack the keys")
    assert replica_hits() > before


def test_a_client_of_core_ports_causes_no_hops(created):
    def hops():
        return sum(int(node.info("coronet")["hops"]) for node in created.nodes[:3])

    with RedisCluster("127.0.0.1", created.nodes[0].port + 1) as client:
        assert len(client.get_primaries()) == sum(node.cores for node in created.nodes[:3])
        before = hops()
        for number in range(300):
            assert client.set(f"key:{number}", number)
        assert hops() == before


@pytest.mark.quick("main-port")
@pytest.mark.parametrize("offset", [0, 1], ids=["main-port", "core-port"])
def test_redis_py_carries_on_after_a_failover(cluster, offset):
    primary, *_, replica = cluster.start(4, {"core-ports": "yes"})
    cluster.form(primaries=3)
    with RedisCluster("127.0.0.1", primary.port + offset, decode_responses=True, retry=Retry(ConstantBackoff(0.1), 10)) as client:
        client.mset_nonatomic({value: value for value in VALUES})
        eventually(lambda: replica.run("DBSIZE") == primary.run("DBSIZE"), "the replica lacks keys")
        with cluster.detecting_failures():
            primary.kill()
            eventually(lambda: replica.myself().ranges, "the replica was not promoted")
        cluster.settle()
        assert [client.getset(key, "new") for key in VALUES] == VALUES
