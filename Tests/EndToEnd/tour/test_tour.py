"""One test for each row of the README's features, with redis-py, redis-cli, pymemcache, Redis and PostgreSQL."""

import json
import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pymemcache
import pytest
import redis

from support import settings, tls
from support.cluster import admin, eventually
from support.memcached import Command
from support.metrics import Port
from support.ports import free_port
from support.postgres import Postgres
from support.proxy import Proxy
from support.regions import directives
from support.replication import ask, follow, with_cores
from support.shop import Shop
from support.slots import keys_on_each_core
from support.waiting import wait_for


def needs(program):
    return pytest.mark.skipif(not shutil.which(program), reason=f"{program} is not installed: tuning/setup tour does that, as root")


def client(server, **options):
    return redis.Redis(port=server.port, decode_responses=True, socket_timeout=60, **options)


def test_every_row_of_the_readme_has_a_test():
    table = (settings.ROOT / "README.md").read_text().split("## Features")[1].split("\n## ")[0]
    areas = {area.lower().replace("-", "_") for area in re.findall(r"(?m)^\| (\S+) \|", table)} - {"area"}
    tests = " ".join(path.read_text() for path in Path(__file__).parent.glob("test_*.py"))
    assert len(areas) > 10 and {area for area in areas if f"def test_{area}" not in tests} == set()


def test_cores_run_on_io_uring(start):
    if (backend := start().info("server")["multiplexing_api"]) == "epoll":
        pytest.skip("io_uring is not available here, so all nodes run on epoll: coronet doctor says why")
    assert backend == "io_uring"


def test_protocols(start):
    server = start({"memcached-port": (port := free_port())}, cores=2)
    memcached = pymemcache.Client(("127.0.0.1", port), default_noreply=False)
    assert memcached.set("greeting", "hello") and memcached.raw_command("mg greeting s") == b"HD s5"
    assert [client(server, protocol=version).get("greeting") for version in (2, 3)] == ["hello", "hello"]


def test_memcached_with_its_own_flags():
    with Command("-l", "127.0.0.1", "-p", "{port}", "-m", "128") as server:
        memcached = pymemcache.Client(server.memcached, default_noreply=False)
        assert memcached.set("greeting", "hello") and memcached.get("greeting") == b"hello"
        assert memcached.stats()[b"limit_maxbytes"] == 128 << 20


def test_replay(start, tmp_path):
    first, second = start(), start()
    (recording := tmp_path / "monitor.txt").write_text('1700000000.000000 [0 127.0.0.1:50000] "INCR" "visits"\n')
    line = [settings.CORONET, "bench", "--port", str(first.port), "--replay", recording, "--yes"]
    subprocess.run([*line, "--compare", f"127.0.0.1:{second.port}"], check=True, timeout=60)
    assert [client(server).get("visits") for server in (first, second)] == ["1", "1"]


def test_data(start):
    cache = client(start(cores=2))
    assert (cache.rpush("list", "a", "b"), cache.sadd("set", "a"), cache.zadd("ranks", {"a": 2, "b": 1})) == (2, 1, 2)
    assert cache.zrange("ranks", 0, -1) == ["b", "a"]
    cache.hset("hash", mapping={"stays": 1, "goes": 2})
    cache.hpexpire("hash", 1, "goes")
    wait_for(lambda: cache.hgetall("hash") == {"stays": "1"})
    entry = cache.xadd("stream", {"n": 1})
    assert cache.xrange("stream") == [(entry, {"n": "1"})]
    with cache.pubsub() as subscriber:
        subscriber.subscribe("news")
        assert subscriber.get_message(timeout=60)["type"] == "subscribe"
        assert cache.publish("news", "hello") == 1 and subscriber.get_message(timeout=60)["data"] == "hello"


def test_atomicity(start):
    cache, accounts = client(start(with_cores(4))), keys_on_each_core(4, 1)
    move = cache.register_script("redis.call('DECR', KEYS[1]) redis.call('INCR', KEYS[2])")
    cache.mset(dict.fromkeys(accounts, 100))

    def transfer(number):
        cache.pipeline().decr(accounts[number % 4]).incr(accounts[(number + 1) % 4]).execute()
        move([accounts[number % 3], accounts[3]])
        return sum(map(int, cache.mget(accounts)))

    with ThreadPoolExecutor(4) as pool:
        assert set(pool.map(transfer, range(200))) == {400}
    cache.function_load("#!lua name=tour\nredis.register_function('answer', function() return 42 end)")
    assert cache.fcall("answer", 0) == 42


def test_stampedes(start):
    server = start({"stampede-prefix": "page:", "stampede-lease-ms": 60_000}, cores=2)
    loader = client(server, single_connection_client=True)
    assert loader.get("page:1") is None
    with ThreadPoolExecutor(10) as pool:
        readers = [pool.submit(client(server).get, "page:1") for _ in range(10)]
        wait_for(lambda: server.info()["stampede_waiting_reads"] == "10")
        loader.set("page:1", "loaded once")
        assert {reader.result() for reader in readers} == {"loaded once"}


def test_invalidation_by_tag_reaches_a_client_side_cache(start):
    server = start(cores=2)
    cache = client(server, protocol=3, cache_config=redis.cache.CacheConfig())
    assert ask(server, "TAG.SET", "page:1", "old", "TAGS", "product:1") == b"OK" and cache.get("page:1") == "old"
    ask(server, "TAG.INVALIDATE", "product:1")
    wait_for(lambda: cache.get("page:1") is None)


@needs("pg_ctlcluster")
def test_invalidation_from_postgres(start):
    cache = start()
    with Postgres() as postgres:
        shop = Shop(postgres)
        with shop.follower(cache):
            assert shop.invalidated(cache, ["product:1", "product:2"], "UPDATE products SET cents = 5 WHERE id = 1") == {"product:1"}


def test_cluster(cluster):
    first, second, replica, third = cluster.start(4)
    admin("create", first, second, "--replicas", 0)
    keys = {f"key:{number}": str(number) for number in range(100)}
    redis.RedisCluster(port=first.port, host=first.host).mset_nonatomic(keys)
    admin("add", third, first, "--yes")
    assert third.run("DBSIZE") > 0
    admin("add", replica, first, "--replica-of", first, "--yes")
    cluster.settle()
    with Proxy("--cluster", second) as proxy:
        replica.run("CLUSTER", "FAILOVER")
        eventually(lambda: replica.info("replication")["role"] == "master", "no failover")
        assert client(proxy).mget(keys) == list(keys.values())


@needs("redis-server")
def test_replication_from_and_to_redis(start):
    source = start({"repl-diskless-sync-delay": 0}, binary=settings.REDIS)
    middle = follow(start(cores=2), source)
    last = follow(start(binary=settings.REDIS), middle)
    client(source, protocol=2).set("key", "value")
    wait_for(lambda: ask(last, "GET", "key") == b"value")


def test_replication_that_waits_and_between_regions(start):
    east, west = free_port(), free_port()
    primary = start(directives("east", {"west": west}), port=east)
    far = start(directives("west", {"east": east}, region_mode="passive"), port=west)
    wait_for(lambda: ask(primary, "SET", "key", "value") == b"OK")
    wait_for(lambda: ask(far, "GET", "key") == b"value")
    primary = start({"sync-replicas": 1, "sync-replicas-timeout": 60_000})
    replica = follow(start(), primary)
    assert client(primary).set("key", "safe") and client(replica).get("key") == "safe"


def test_multi_core(start):
    server = start(with_cores(2, **{"core-ports": "yes"}), cores=2)
    cache, keys = redis.RedisCluster(host="127.0.0.1", port=server.port + 1), keys_on_each_core(2, 20)
    assert len(cache.get_primaries()) == 2 and all(cache.set(key, 1) for key in keys)
    assert (server.info()["hops"], ask(server, "DBSIZE")) == ("0", 40)


def test_storage_evicts_and_compresses(start):
    server = start({"maxmemory": "16mb", "maxmemory-policy": "allkeys-lru"}, cores=2)
    cache, value = client(server), json.dumps([{"name": "lamp", "price": number} for number in range(300)])
    for number in range(3000):
        cache.set(number, value)
    assert cache.info()["evicted_keys"] > 0
    cache.config_set("value-compression-idle", 0, "value-compression", "yes")
    cache.set("last", value)
    wait_for(lambda: cache.object("encoding", "last") == "compressed")
    assert cache.get("last") == value


@pytest.mark.parametrize("kind", ["snapshot", "AOF"])
def test_storage_survives_a_kill(start, kind):
    server = start({"appendonly": "yes", "appendfsync": "always"} if kind == "AOF" else {}, cores=2)
    assert client(server).set("key", "value") and (kind == "AOF" or client(server).save())
    server.kill()
    assert client(server.start()).get("key") == "value"


@needs("redis-cli")
@needs("openssl")
def test_operations_tls_users_and_metrics(start):
    metrics, identity, port = Port(), tls.identity(), free_port()
    server = start({"tls-port": port, "metrics-port": metrics.number, **identity.directives})
    ask(server, "ACL", "SETUSER", "reader", "on", ">secret", "~*", "+get")
    line = ["redis-cli", "-p", str(port), *identity.flags, "--user", "reader", "--pass", "secret", "--no-auth-warning"]
    assert subprocess.check_output(line, input="GET key\nSET key 1\n", text=True, timeout=60).split()[0] == "NOPERM"
    wait_for(lambda: any("keyspace_misses" in name and float(value) == 1 for name, value in metrics.metrics().items()))


def test_operations_backup(cluster, tmp_path):
    cluster.start(2)
    first = cluster.form(primaries=2).nodes[0]
    cluster.ask("SET", "key", "value")
    admin("backup", first, tmp_path / "backup")
    cluster.ask("DEL", "key")
    admin("restore", first, tmp_path / "backup", "--yes")
    assert cluster.ask("GET", "key") == b"value"
