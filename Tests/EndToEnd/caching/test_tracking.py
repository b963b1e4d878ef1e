"""CLIENT TRACKING, beside redis-server and with redis-py's client-side cache."""

import random
import re
import threading

import pytest
import redis as redis_py
from redis.cache import CacheConfig

from support import settings
from support.replication import advance_clocks, ask, follow, wait_for_link, with_cores
from support.resp import encode, parse
from support.waiting import wait_for

# On two cores, each has one of these.
KEYS = [b"a", b"b"]


def tracker(server, *options):
    connection = server.connect(protocol=3)
    assert connection.ask("CLIENT", "TRACKING", "ON", *options) == b"OK"
    return connection


def run(connection, script):
    """Runs commands, and returns the invalidated keys up to the reply of a read that visits every core."""
    commands = [line.split() for line in re.split(r",(?!['a-z]|KEYS)", script) if line] + [("DBSIZE",)]
    keys = []
    for command in commands:
        connection.send(encode(*command))
        while (frame := connection.read()).startswith(b">"):
            keys += parse(frame)[1] or [None]
        assert not frame.startswith(b"-"), (command, frame)
    return keys


def invalidated(connection, script=""):
    return sorted(run(connection, script) + run(connection, ""), key=str)


def test_options_and_their_errors_are_those_of_redis(node, redis):
    lines = """GETREDIR,TRACKINGINFO,CACHING YES,TRACKING maybe,TRACKING ON PREFIX a,TRACKING ON BCAST OPTIN,TRACKING ON OPTIN OPTOUT,\
TRACKING ON REDIRECT,TRACKING ON REDIRECT x,TRACKING ON REDIRECT 999999,TRACKING ON what,TRACKING ON,GETREDIR,TRACKINGINFO,CACHING NO,\
TRACKING ON BCAST,TRACKING ON OPTIN NOLOOP,CACHING NO,CACHING x,CACHING YES,TRACKINGINFO,TRACKING ON OPTOUT,TRACKING OFF,\
TRACKING ON OPTOUT,\
CACHING YES,CACHING NO,TRACKINGINFO,TRACKING OFF,TRACKING ON BCAST PREFIX ab PREFIX a,TRACKING ON BCAST PREFIX b PREFIX a,\
TRACKING ON BCAST PREFIX bc,TRACKING ON BCAST PREFIX c,TRACKINGINFO,TRACKING ON,TRACKING OFF,TRACKING ON BCAST,TRACKINGINFO"""
    for protocol in (2, 3):
        with node.connect(protocol=protocol) as ours, redis.connect(protocol=protocol) as theirs:
            for line in lines.split(","):
                assert ours.line("CLIENT " + line) == theirs.line("CLIENT " + line), line
            assert b"flags=tB " in ours.ask("CLIENT", "INFO") and b" redir=0 " in ours.ask("CLIENT", "INFO")
            ours.ask("RESET")
            assert ours.ask("CLIENT", "GETREDIR") == -1


SCENES = [
    ("", "GET a,GET b", "SET a 2,SET a 3,APPEND b x"),
    ("", "MGET a b c", "MSET a 1 b 2 c 3 d 4"),
    ("", "EXISTS a b,TTL c", "DEL a b c"),
    ("", "GET a,GET b,GET c", "RENAME a b"),
    ("", "GET a,GET b,GET c", "COPY a c,EXPIRE b 100"),
    ("", "GET a,GET b", "SET a 1 NX,GET b,DEL c"),
    ("", "INCR a,GETEX b", "SET a 1,SET b 1"),
    ("", "GET a", "SELECT 1,SET a 1"),
    ("", "GET a", "FLUSHALL"),
    ("", "OBJECT ENCODING a,TYPE b", "MSET a x b x"),
    ("", "MULTI,GET a,MGET b c,EXEC", "MULTI,INCR a,INCR b,EXEC"),
    ("", "GET a,GET b,INCR a,MULTI,GET b,INCR b,EXEC", ""),
    ("", "GET a,GET b,MSET a 1 b 2", ""),
    ("", "GET a,CLIENT TRACKING OFF", "SET a 1"),
    ("NOLOOP", "MGET a b c d,INCR a,MSET b 1 c 1,GET b", "INCR b,INCR d"),
    ("OPTIN", "GET a,CLIENT CACHING YES,GET b,GET c", "MSET a 1 b 1 c 1"),
    ("OPTIN", "CLIENT CACHING YES,MULTI,GET a,GET b,EXEC,GET c", "MSET a 1 b 1 c 1"),
    ("OPTOUT", "GET a,CLIENT CACHING NO,GET b,GET c", "MSET a 1 b 1 c 1"),
    ("", "HGETALL c,LRANGE d 0 -1", "HSET c f 1,RPUSH d 1"),
    ("", "SADD c 1 2,SUNION c d,ZRANGE e 0 -1", "SMOVE c d 1,ZUNIONSTORE e 2 c d"),
    ("", "RPUSH c 1 2,LLEN c,LLEN d,SINTERCARD 1 e", "BLMOVE c d LEFT LEFT 0,SADD e 1"),
    ("", "XREAD STREAMS c 0,PFCOUNT d,GEOPOS e m", "XADD c 1 f v,PFADD d x,GEOADD e 1 1 m"),
    ("", "EVAL return{redis.call('get','a'),redis.call('get',KEYS[1])} 2 b a", "MSET a 1 b 1"),
    ("", "GET a,GET b", "EVAL redis.call('incr','a')redis.call('del','b') 0"),
    ("", "MULTI,INCR a,GET a,EXEC,MULTI,INCR b,GET b,EXEC", ""),
    ("", "MULTI,INCR a,GET a,INCR b,OBJECT ENCODING b,EXEC", "INCR a,INCR b"),
    ("", "WATCH a,INCR a,MULTI,GET a,GET b,EXEC", "MSET a 1 b 1"),
    ("", "LCS a b,RENAME a b,LCS a b", "SET a 1"),
    ("OPTIN", "CLIENT CACHING YES,MULTI,PTTL a,GET a,EXEC,MULTI,GET b,EXEC", "MSET a 1 b 1"),
    ("OPTOUT", "CLIENT CACHING NO,MULTI,GET a,EXEC,MULTI,GET b,EXEC", "MSET a 1 b 1"),
    ("", "MULTI,EVAL return{redis.call('get',KEYS[1])} 1 a,GET b,EXEC", "MSET a 1 b 1"),
    ("NOLOOP", "MGET a b,MULTI,INCR a,EXEC,MULTI,INCR b,EXEC,COPY a b REPLACE,RENAME a b", ""),
    ("BCAST", "", "MSET a 1 b 1,DEL c,SET d 1"),
    ("BCAST PREFIX a PREFIX c:", "GET b", "SET ab 1,SET b 1,SET c 1,SET c:1 1"),
    ("BCAST NOLOOP", "SET a 1,SET b 1,MSET a 1 b 1,RENAME a b,MULTI,SET a 1,DEL a b,EXEC", "SET c 1"),
]


def play(server, options, reads, writes):
    with server.connect() as writer:
        run(writer, "FLUSHALL,MSET a 1 b 1")
        with tracker(server, *options.split()) as reader:
            keys = run(reader, reads)
            run(writer, writes)
            return sorted(keys + invalidated(reader), key=str)


@pytest.mark.parametrize("scene", SCENES, ids=lambda scene: ";".join(scene))
def test_invalidates_what_redis_does(node, redis, scene):
    assert play(node, *scene) == play(redis, *scene)


def test_the_undeclared_reads_of_a_script_are_tracked_too(node):
    assert play(node, "", "EVAL return{redis.call('get','a'),redis.call('get','b')} 0", "MSET a 1 b 1") == KEYS


@pytest.mark.parametrize("options", ["NOLOOP", "BCAST NOLOOP"])
@pytest.mark.parametrize("calls", ["redis.call('incr','a')redis.call('incr','b')", "redis.call('del','a','b')"])
def test_noloop_covers_the_writes_of_a_script(node, options, calls):
    assert play(node, options, f"MGET a b c,EVAL {calls} 0,MULTI,EVAL {calls} 0,INCR a,INCR b,EXEC", "SET c 1") == [b"c"]


def test_expiry_eviction_and_a_full_table_invalidate(start, cores):
    server = start({"tracking-table-max-keys": 10}, cores=cores)
    with tracker(server) as reader:
        reader.pipeline([("MULTI",), ("SET", "a", 1, "EX", 600), ("GET", "a"), ("EXEC",)])
        advance_clocks(601_000, server)
        assert parse(reader.read()) == [b"invalidate", [b"a"]]
        dropped = invalidated(reader, ",".join(f"GET {number}" for number in range(50)))
        assert len(dropped) == 40 and server.info("stats")["tracking_total_keys"] == "10"
    wait_for(lambda: server.info("stats")["tracking_total_keys"] == "0", "the table outlives its clients")
    ask(server, "MSET", "a", 1, "b", 1)
    with tracker(server) as reader:
        reader.ask("MGET", *KEYS)
        ask(server, "CONFIG", "SET", "maxmemory-policy", "allkeys-random", "maxmemory", 1)
        assert sorted(parse(reader.read())[1][0] for _ in KEYS) == KEYS


def test_redirect(node):
    with node.connect() as writer:
        # Enough connections for every pair of cores.
        for key in KEYS * 4:
            with node.connect() as listener, node.connect() as reader:
                number = listener.ask("CLIENT", "ID")
                listener.ask("SUBSCRIBE", "__redis__:invalidate")
                assert reader.ask("CLIENT", "TRACKING", "ON", "REDIRECT", number) == b"OK"
                assert reader.ask("CLIENT", "GETREDIR") == number
                reader.ask("GET", key)
                writer.ask("SET", key, 1)
                assert parse(listener.read()) == [b"message", b"__redis__:invalidate", [key]]
                writer.ask("FLUSHALL")
                assert parse(listener.read()) == [b"message", b"__redis__:invalidate", None]
        with node.connect() as listener:
            number = listener.ask("CLIENT", "ID")
            reader = tracker(node, "REDIRECT", number)
        with reader:
            wait_for(lambda: not writer.ask("CLIENT", "LIST", "ID", number), "the listener stays")
            reader.ask("GET", "a")
            writer.ask("SET", "a", 1)
            assert parse(reader.read()) == [b"tracking-redir-broken", number]
            assert b"broken_redirect" in reader.ask("CLIENT", "TRACKINGINFO")[b"flags"]


def test_a_replica_invalidates_for_the_stream_and_a_full_sync(start):
    primary, replica = start(), start(cores=2)
    with tracker(replica) as reader:
        reader.ask("GET", "a")
        follow(replica, primary)
        assert parse(reader.read()) == [b"invalidate", None]
        wait_for_link(replica)
        run(reader, "MGET a b")
        for key in KEYS:
            ask(primary, "SET", key, 1)
            assert parse(reader.read()) == [b"invalidate", [key]]


def test_a_waiting_client_gets_invalidations_of_other_keys(node):
    with node.connect() as writer, tracker(node) as reader:
        token = writer.ask("LEASE.GET", "b", 60000)[2]
        reader.ask("GET", "a")
        reader.send(encode("LEASE.GET", "b", 60000, "WAIT", 60000))
        wait_for(lambda: node.info("coronet")["lease_waiters"] == "1")
        writer.ask("SET", "a", 1)
        assert parse(reader.read()) == [b"invalidate", [b"a"]]
        writer.ask("LEASE.SET", "b", token, "v", "PX", 60000)
        assert parse(reader.read()) == [b"hit", b"v", None]


def test_a_blocked_client_gets_invalidations_and_fields_that_expire_invalidate(start, cores):
    node = start(cores=cores)
    with node.connect() as writer, tracker(node) as reader:
        reader.pipeline([("MULTI",), ("HSET", "a", "f", 1, "g", 1), ("HEXPIRE", "a", 600, "FIELDS", 1, "f"), ("HGETALL", "a"), ("EXEC",)])
        reader.send(encode("BLPOP", "b", 0))
        wait_for(lambda: node.info("clients")["blocked_clients"] == "1")
        advance_clocks(601_000, node)
        assert parse(reader.read()) == [b"invalidate", [b"a"]]
        writer.ask("RPUSH", "b", 1)
        assert parse(reader.read()) == [b"b", b"1"]


def test_a_user_hears_only_of_keys_that_it_may_read(start):
    server = start(cores=2)
    ask(server, "ACL", "SETUSER", "narrow", "on", "nopass", "+@all", "~a")
    with tracker(server, "BCAST") as listener, tracker(server) as reader:
        reader.ask("GET", "b")
        for each in (listener, reader):
            each.ask("AUTH", "narrow", "any")
        ask(server, "MSET", "a", 1, "b", 1)
        assert (invalidated(listener), invalidated(reader)) == ([b"a"], [None])


def test_a_client_that_does_not_read_is_told_to_drop_everything(start):
    server = start()
    with server.connect(protocol=3, receive_buffer=4096) as reader, server.connect() as writer:
        reader.ask("CLIENT", "TRACKING", "ON", "BCAST")
        for number in range(60):
            writer.ask("SET", b"%d" % number + b"k" * 500_000, 1)
        assert int(server.info("clients")["client_recent_max_output_buffer"]) < 30 << 20
        keys = invalidated(reader)
        assert None in keys and len(keys) < 60


@pytest.mark.parametrize("order", ["parallel", pytest.param("strict", marks=pytest.mark.long)])
def test_a_cache_that_follows_the_connection_ends_up_right(start, order):
    """An invalidation that overtook its reply, or got lost, would leave an old value in the cache."""
    server = start(with_cores(3, **{"pipeline-order": order}), cores=3)
    keys = [b"k%d" % number for number in range(6)]

    def write(seed):
        chance = random.Random(seed)
        with server.connect() as writer:
            for _ in range(8):
                a, b = chance.sample(keys, 2)
                forms = [("INCR", a), ("MSET", a, seed, b, seed), ("RENAME", a, b), ("DEL", a, b)]
                writer.pipeline(chance.choices(forms, k=2))

    def follow_replies(reader, commands, cache):
        reader.send(b"".join(encode(*command) for command, _ in commands))
        for _, names in commands:
            while (frame := reader.read()).startswith(b">"):
                for key in parse(frame)[1]:
                    cache.pop(key, None)
            if names:
                value = parse(frame)
                cache.update(zip(names, value if isinstance(value, list) else [value], strict=True))

    chance, cache, checked = random.Random(1), {}, 0
    with tracker(server) as reader:
        for turn in range(settings.by_tier(20, 1000)):
            writers = [threading.Thread(target=write, args=(2 * turn + number,)) for number in range(2)]
            for writer in writers:
                writer.start()
            while any(writer.is_alive() for writer in writers):
                a, b = chance.sample(keys, 2)
                forms = [
                    [(("GET", a), [a])], [(("MGET", a, b), [a, b])], [(("INCR", a), None)],
                    [(("MULTI",), None), (("GET", a), None), (("GET", b), None), (("EXEC",), [a, b])],
                ]
                follow_replies(reader, [step for form in chance.choices(forms, k=3) for step in form], cache)
            truth = dict(zip(keys, ask(server, "MGET", *keys), strict=True))
            follow_replies(reader, [(("DBSIZE",), None), (("DBSIZE",), None)], cache)
            assert cache.items() <= truth.items()
            checked += len(cache)
    assert checked > 0


def test_the_cache_of_redis_py(node):
    with redis_py.Redis(*node.address, protocol=3, cache_config=CacheConfig()) as cached, node.connect() as other:
        other.ask("MSET", "a", 1, "b", 1)
        other.ask("CONFIG", "RESETSTAT")
        assert [cached.get(key) for key in KEYS * 20] == [b"1"] * 40
        assert node.info("stats")["keyspace_hits"] == "2"
        for key in KEYS:
            other.ask("SET", key, 2)
            wait_for(lambda key=key: cached.get(key) == b"2", "the cache is not invalidated")
        other.ask("FLUSHALL")
        wait_for(lambda: cached.get("a") is None, "the cache is not flushed")


@pytest.mark.parametrize("fetch", [("BLPOP", 0), ("RPOP",)], ids=["blocked", "polling"])
def test_invalidations_come_before_a_reply_that_shows_a_later_write(start, fetch):
    node = start(with_cores(3))
    keys = [b"price:%d" % n for n in range(20)]
    for number in range(12):
        queue = f"jobs:{number}"
        with tracker(node) as worker, node.connect() as writer:
            worker.ask("MGET", *keys)
            request = encode(fetch[0], queue, *fetch[1:])
            worker.send(request)
            if fetch[0] == "BLPOP":
                wait_for(lambda: node.info("clients")["blocked_clients"] == "1", every=0.005)
            writer.send(b"".join(encode("SET", key, number) for key in keys) + encode("LPUSH", queue, "job"))
            stale = set(keys)
            while not (frame := worker.read()).endswith(b"job\r\n"):
                if frame.startswith(b">"):
                    stale -= set(parse(frame)[1])
                else:
                    worker.send(request)
            assert not stale


@pytest.mark.parametrize("leave", ["QUIT", "close", "KILL"])
def test_a_reader_is_told_when_its_listener_has_just_left(node, leave):
    with node.connect() as writer:
        for key in KEYS * settings.by_tier(25, 500):
            with node.connect() as listener:
                number = listener.ask("CLIENT", "ID")
                listener.ask("SUBSCRIBE", "__redis__:invalidate")
                with tracker(node, "REDIRECT", number) as reader:
                    reader.ask("GET", key)
                    if leave == "QUIT":
                        listener.ask("QUIT")
                    elif leave == "KILL":
                        writer.ask("CLIENT", "KILL", "ID", number)
                    else:
                        listener.close()
                    writer.ask("SET", key, 1)
                    assert parse(reader.read()) == [b"tracking-redir-broken", number]
