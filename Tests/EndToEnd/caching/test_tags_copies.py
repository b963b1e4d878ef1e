"""Tags through files, replicas and regions. Reclaiming is mostly off, so that no DEL stands in for an invalidation."""

import contextlib

import pytest
from support import append_log, peers, regions, settings
from support.ports import free_port
from support.replication import ask, follow, with_cores
from support.tags import NO_RECLAIMING, Model, figures, store, wait_until_reclaimed
from support.waiting import wait_for

HUGE = 3 << 20


def holds(model, server, knows_tags=True):
    def is_equal():
        with server.connect(timeout=30) as client, contextlib.suppress(AssertionError):
            model.check(client, knows_tags)
            return True
        return False

    with contextlib.suppress(AssertionError):
        wait_for(is_equal, seconds=60)
    with server.connect(timeout=30) as client:
        model.check(client, knows_tags)


def loaded(server):
    wait_for(lambda: server.info("persistence")["loading"] == "0", "it keeps loading", seconds=60)
    return server


@pytest.mark.quick("aof", "rdb")
@pytest.mark.parametrize("form", ["aof", "rewritten", "rewritten as commands", "rdb"])
def test_restart_after_a_kill(start, form):
    node = start({"appendonly": "no" if form == "rdb" else "yes", "appendfsync": "always",
                  "aof-use-rdb-preamble": "no" if "commands" in form else "yes"}, cores=2)
    model = Model(3, databases=2)
    with loaded(node).connect(timeout=60) as client:
        client.pipeline([NO_RECLAIMING, ("SELECT", 5)])
        for name in ("kept", "stale", "gone"):
            client.ask("TAG.SET", name, "x" * HUGE, "TAGS", name)
        client.pipeline([("TAG.INVALIDATE", "gone"), ("TAG.INVALIDATE", "stale", "SOFT")])
        model.run(client, 500)
        if "rewritten" in form:
            client.ask("BGREWRITEAOF")
            append_log.wait_for_rewrite(append_log.client(node))
        model.run(client, 30)
        if form == "rdb":
            assert client.ask("SAVE") == b"OK"
    node.kill()
    node.cores = 1
    with loaded(node.start()).connect(timeout=60) as client:
        model.check(client)
        model.run(client, 100)
        client.ask("SELECT", 5)
        assert client.ask("EXISTS", "gone") == 0
        assert [client.ask("LEASE.GET", name, 1000)[:2] for name in ("kept", "stale")] == [[b"hit", b"x" * HUGE], [b"refresh", b"x" * HUGE]]
        assert client.ask("TAG.INVALIDATE", "kept", "stale") == b"OK" and client.ask("EXISTS", "kept", "stale") == 0
    wait_until_reclaimed(node)
    model.check_counts(node)


@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_redis_loads_the_files_without_the_invalidated_keys(start, appendonly):
    node, model = start({"appendonly": appendonly}, cores=2), Model(4, databases=2)
    with loaded(node).connect(timeout=60) as client:
        client.ask(*NO_RECLAIMING)
        model.run(client, 400)
        client.ask("SELECT", 5)
        store(client, 500, "t")
        client.ask("TAG.INVALIDATE", "t")
        if appendonly == "no":
            client.ask("SAVE")
    node.stop()
    with loaded(start({"appendonly": appendonly, "dir": node.directory}, binary=settings.REDIS)).connect() as client:
        model.check(client, knows_tags=False)
        assert client.ask("SELECT", 5) == b"OK" and client.ask("DBSIZE") == 0


@pytest.mark.parametrize("replica_cores", [1, 3])
def test_a_replica_applies_invalidations_and_keeps_them_when_promoted(start, replica_cores):
    primary, replica, model = start(cores=2), start(with_cores(replica_cores), cores=replica_cores), Model(5, databases=2)
    with primary.connect(timeout=60) as client:
        client.ask(*NO_RECLAIMING)
        model.run(client, 200)
        follow(replica, primary)
        for _ in range(4):
            model.run(client, 150)
            assert client.ask("WAIT", 1, 50_000) == 1
            with replica.connect() as reader:
                model.check(reader)
        fill = [("TAG.SET", key, "v", "TAGS", "t") for key in "ab"]
        client.pipeline([("SELECT", 5), ("MULTI",), *fill, ("TAG.INVALIDATE", "t"), fill[1], ("EXEC",)])
        assert client.ask("WAIT", 1, 50_000) == 1
    assert ask(replica, "TAG.INVALIDATE", "t").startswith("READONLY") and figures(primary, "sync_full") == (1,)
    append_log.kill(primary)
    with replica.connect() as client:
        client.pipeline([("REPLICAOF", "NO", "ONE"), ("SELECT", 5)])
        assert client.ask("MGET", "a", "b") == [None, b"v"] and client.ask("DEL", "b") == 1
        model.run(client, 100)
        model.check(client)
    wait_until_reclaimed(replica)
    model.check_counts(replica)


@pytest.mark.quick("redis7")
@pytest.mark.parametrize("peer", [lambda: settings.REDIS, peers.redis8, peers.valkey9], ids=["redis7", "redis8", "valkey9"])
def test_replicas_free_the_keys_and_redis_takes_over_without_them(start, peer):
    primary, replica, model = start(cores=2), start(), Model(6, databases=2)
    redis = start({"propagation-error-behavior": "panic"}, binary=peer())
    with primary.connect(timeout=60) as client:
        model.run(client, 200)
        for each in (replica, redis):
            follow(each, primary)
        model.run(client, 400)
        holds(model, redis, knows_tags=False)
        holds(model, replica)
        wait_until_reclaimed(primary, replica)
        model.check_counts(replica)
        client.pipeline([NO_RECLAIMING, ("SELECT", 5)])
        store(client, 500, "t")
        assert client.ask("TAG.INVALIDATE", "t") == client.ask("FAILOVER", "TO", "127.0.0.1", redis.port) == b"OK"
    wait_for(lambda: redis.info("replication")["role"] == "master", "no failover", seconds=60)
    assert "db5" not in redis.info("keyspace")


@pytest.mark.quick("redis7")
@pytest.mark.parametrize("peer", [lambda: settings.REDIS, peers.redis8, peers.valkey9], ids=["redis7", "redis8", "valkey9"])
def test_wait_counts_redis_only_with_the_deletions(start, peer):
    primary, replica, redis, model = start(cores=2), start(), start(binary=peer()), Model(8, databases=2)
    with primary.connect(timeout=60) as client:
        for each in (replica, redis):
            follow(each, primary)
        for _ in range(8):
            model.run(client, 40)
            assert client.ask("WAIT", 2, 50_000) == 2
            with redis.connect() as reader:
                model.check(reader, knows_tags=False)
        client.pipeline([NO_RECLAIMING, ("SELECT", 5)])
        store(client, 500, "t")
        assert client.ask("TAG.INVALIDATE", "t") == b"OK" and client.ask("WAIT", 1, 50_000) == 1
        wait_for(lambda: redis.info("replication")["slave_repl_offset"] == primary.info("replication")["master_repl_offset"])
        assert client.ask("WAIT", 2, 100) == 1
        client.ask(*NO_RECLAIMING[:-1], 1)
        assert client.ask("WAIT", 2, 50_000) == 2 and "db5" not in redis.info("keyspace")


@pytest.mark.parametrize("way", ["full sync", "migrate", "aof after a crash"])
def test_invalidated_keys_do_not_reach_redis(start, way):
    node = start({"appendonly": "yes", "appendfsync": "always"}, cores=2)
    with loaded(node).connect(timeout=60) as client:
        client.ask(*NO_RECLAIMING)
        client.pipeline([("TAG.SET", "gone", "v", "TAGS", "t"), ("TAG.SET", "kept", "v", "TAGS", "u"), ("TAG.INVALIDATE", "t")])
    if way == "aof after a crash":
        node.kill()
        loaded(node.start()).stop()
        redis = loaded(start({"appendonly": "yes", "dir": node.directory}, binary=settings.REDIS))
    else:
        redis = start(binary=settings.REDIS)
        if way == "migrate":
            assert ask(node, "MIGRATE", "127.0.0.1", redis.port, "", 0, 30_000, "KEYS", "gone", "kept") == b"OK"
        else:
            follow(redis, node)
    assert ask(redis, "MGET", "gone", "kept") == [None, b"v"]


def test_a_passive_region_follows_through_a_cut_and_takes_over(start):
    ports, model = [free_port(run=3), free_port(run=3)], Model(7, databases=2)
    with regions.WideArea(ports) as network:
        east = start(regions.directives("east", {"west": network.ports[ports[1]]}), port=ports[0], cores=2)
        west = start(regions.directives("west", {"east": network.ports[ports[0]]}, region_mode="passive"), port=ports[1])
        regions.ask(east, "DEL", "started")
        with east.connect(timeout=60) as client:
            client.ask(*NO_RECLAIMING)
            for is_cut in (False, True, False, True):
                if is_cut:
                    network.cut()
                    regions.wait_for_state(east, "down")
                model.run(client, 60)
                network.heal()
                regions.drain(east)
                holds(model, west)
            assert ask(west, "TAG.INVALIDATE", "row:1").startswith("READONLY")
            model.run(client, 60)
        regions.tool("promote", f"127.0.0.1:{west.port}")
        with west.connect() as client:
            model.check(client)
            model.run(client, 60)
        holds(model, east)


def test_merged_keys_take_no_tags(start):
    node = start(regions.directives("east", {"west": free_port()}, region_prefix="m:"))
    assert regions.ask(node, "TAG.SET", "own", "v", "TAGS", "t") == b"OK"
    assert "region-prefix" in ask(node, "TAG.SET", "m:k", "v", "TAGS", "t")
    assert "region-prefix" in ask(node, "LEASE.SET", "m:k", 1, "v", "PX", 1000, "TAGS", "t")
    assert ask(node, "TAG.INVALIDATE", "t") == b"OK" and ask(node, "GET", "own") is None
