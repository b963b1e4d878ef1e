"""TAG.SET and TAG.INVALIDATE on one node: commands, leases, tracking, copies, limits and ACLs."""

import pytest
from support import memcached
from support.acl import log_in
from support.resp import ErrorReply, encode, parse
from support.tags import NO_RECLAIMING, Model, figures, store, wait_until_reclaimed
from support.waiting import wait_for
from cores.test_read_copies import HOT, connect_beside, copy_reads, heat

LONG = 600_000
# On two cores, each has one of these.
KEYS = ["a", "b"]


def take(client, key, expected=b"load"):
    state, _, token = client.ask("LEASE.GET", key, LONG)
    assert state == expected
    return token


@pytest.mark.parametrize("seed", [1, 2])
@pytest.mark.parametrize("reclaims", [0, 1], ids=["unreclaimed", "reclaimed"])
def test_random_commands_agree_with_a_model(start, cores, seed, reclaims):
    node, model = start(cores=cores), Model(seed, databases=2)
    with node.connect() as client:
        client.ask("DEBUG", "SET-ACTIVE-EXPIRE", reclaims)
        for _ in range(10):
            model.run(client, 200)
            model.check(client)
        client.ask("DEBUG", "SET-ACTIVE-EXPIRE", 1)
        wait_until_reclaimed(node)
        model.check_counts(node)


def test_an_invalidation_visits_no_key_and_memory_returns_in_the_background(start):
    node = start(cores=2)
    with node.connect() as client:
        client.pipeline([NO_RECLAIMING, ("SET", "plain", "v"), ("TAG.SET", "other", "v", "TAGS", "other")])
        store(client, 3000, "all")
        assert client.ask("TAG.INVALIDATE", "all") == b"OK"
        assert figures(node, "tagged_keys", "tags", "tags_reclaiming", "tag_keys_reclaimed") == (3001, 1, 2, 0)
        assert sorted(client.ask("KEYS", "*")) == [b"other", b"plain"]
        assert client.ask("TAG.SET", "key:7", "new", "TAGS", "all") == b"OK"
        client.ask("DEBUG", "SET-ACTIVE-EXPIRE", 1)
        wait_until_reclaimed(node)
        assert client.ask("MGET", "key:6", "key:7") == [None, b"new"] and client.ask("DBSIZE") == 3
        assert figures(node, "tagged_keys", "tags", "tag_keys_reclaimed", "tag_invalidations", "expired_keys") == (2, 2, 3000, 1, 0)


def test_an_mset_that_has_waited_for_a_lock_frees_what_it_replaces(start):
    node = start(cores=2)
    with node.connect() as client:
        for _ in range(20):
            fill = [("TAG.SET", key, "v", "TAGS", "t") for key in KEYS]
            client.pipeline([*fill, ("TAG.INVALIDATE", "other"), ("MSET", "a", 1, "b", 2), ("TAG.INVALIDATE", "other")])
        wait_for(lambda: figures(node, "tags", "tagged_keys") == (0, 0))


def test_expiry_and_eviction_leave_no_tags(start):
    node = start({"maxmemory-policy": "allkeys-lru"}, cores=2)
    with node.connect() as client:
        client.pipeline([("TAG.SET", f"key:{number}", "v", "PX", 1, "TAGS", f"own:{number}", "all") for number in range(2000)])
        wait_for(lambda: figures(node, "tags", "tagged_keys") == (0, 0))
        client.ask("CONFIG", "SET", "maxmemory", int(node.info("memory")["used_memory"]) + (2 << 20))
        for first in range(0, 3000, 100):
            client.pipeline([("TAG.SET", number, "v" * 2000, "TAGS", f"own:{number}") for number in range(first, first + 100)])
        wait_for(lambda: figures(node, "tags", "tagged_keys") == (client.ask("DBSIZE"),) * 2)
        assert figures(node, "evicted_keys")[0] > 1000


@pytest.mark.parametrize(("command", "error"), [
    ("TAG.SET k v EX 10", "syntax"), ("TAG.SET k v EX 10 TAGS", "syntax"), ("TAG.SET k v NX TAGS t", "syntax"),
    ("TAG.SET k v EX 1 PX 1 TAGS t", "syntax"), ("TAG.SET k v EX 0 TAGS t", "invalid expire time"),
    ("TAG.SET k v PX soon TAGS t", "not an integer"), ("TAG.SET k v TAGS", "wrong number"), ("TAG.SET k v TAGS t ", "1 to 1024 bytes"),
    pytest.param("TAG.SET k v TAGS " + "t" * 1025, "1 to 1024 bytes", id="long tag"),
    pytest.param("TAG.SET k v TAGS" + " t" * 129, "at most 128", id="many tags"),
    ("LEASE.SET k 1 v PX 10 TAGS", "syntax"), ("LEASE.SET k 1 v PX TAGS t", "syntax"), ("TAG.INVALIDATE", "wrong number"),
    pytest.param("TAG.INVALIDATEPREFIX" + " old" * 257, "at most 256", id="many prefixes"), ("TAG.APPLY FIRM TAGS  old", "syntax"),
])
def test_a_mistake_changes_nothing(node1, command, error):
    with node1.connect() as client:
        client.ask("TAG.SET", "k", "old", "TAGS", "old")
        assert error in client.ask(*command.split(" "))
        assert client.ask("GET", "k") == b"old" and figures(node1, "tags") == (1,)


def test_odd_tags_and_the_largest_list(node):
    longest = [b"%04d" % number + b"\x00" * 1020 for number in range(128)]
    with node.connect() as client:
        for tags, words in ((longest, longest[-1:]), (["soft"], ["soft"]), (["soft"], ["soft", "x"]), (["t", "t"], ["t", "t", ""])):
            client.ask("TAG.SET", "a", "v", "EX", 100, "TAGS", *tags)
            assert client.ask("RESTORE", "b", 0, client.ask("DUMP", "a")) == client.ask("DEBUG", "RELOAD") == b"OK"
            assert client.ask("TAG.INVALIDATE", "SOFT", "T") == b"OK"
            assert client.ask("MGET", *KEYS) == [b"v", b"v"] and client.ask("TTL", "a") > 0
            assert client.ask("TAG.INVALIDATE", *words) == b"OK" and client.ask("MGET", *KEYS) == [None, None]


def test_the_number_of_tags_is_bounded(start):
    with start({"tag-table-max-tags": 2}).connect() as client:
        assert client.ask("TAG.SET", "a", "v", "TAGS", "t", "u") == client.ask("TAG.SET", "b", "v", "TAGS", "u") == b"OK"
        assert "tag-table-max-tags" in client.ask("TAG.SET", "b", "new", "TAGS", "u", "third")
        assert "tag-table-max-tags" in client.ask("LEASE.SET", "c", take(client, "c"), "v", "PX", LONG, "TAGS", "third")
        assert client.ask("DEL", "a") == 1 and client.ask("GET", "b") == b"v"
        assert client.ask("TAG.SET", "b", "new", "TAGS", "u", "third") == b"OK"


@pytest.mark.parametrize("invalidation", ["TAG.INVALIDATE row:1", "TAG.INVALIDATE row:1 SOFT", "TAG.INVALIDATEPREFIX row:"])
def test_a_load_that_began_earlier_is_not_stored(node, invalidation):
    with node.connect() as client, node.connect(timeout=30) as waiter:
        for key in KEYS:
            late, unrelated = take(client, key), take(client, key * 2)
            waiter.send(encode("LEASE.GET", key, LONG, "WAIT", LONG))
            wait_for(lambda: figures(node, "lease_waiters") == (1,))
            assert client.ask(*invalidation.split()) == b"OK"
            assert client.ask("LEASE.SET", key, late, "old", "PX", LONG, "SOFT", LONG, "TAGS", "page", "row:1") is None
            assert client.ask("LEASE.SET", key * 2, unrelated, "v", "PX", LONG, "TAGS", "page") == b"OK"
            state, _, token = parse(waiter.read())
            assert state == b"load" and client.ask("LEASE.SET", key, token, "new", "PX", LONG, "TAGS", "row:1") == b"OK"
            assert client.ask("LEASE.GET", key, LONG, "BETA", 0) == [b"hit", b"new", None]


def test_a_forgotten_invalidation_still_stops_an_earlier_load(node1):
    with node1.connect(timeout=60) as client:
        token = take(client, "k")
        client.ask("TAG.INVALIDATE", "row", *range(70_000))
        later = take(client, "later")
        assert client.ask("LEASE.SET", "k", token, "old", "PX", LONG, "TAGS", "row") is None
        assert client.ask("LEASE.SET", "later", later, "v", "PX", LONG, "TAGS", "row") == b"OK"


def test_soft_invalidation_gives_one_reader_the_refresh_in_either_protocol(start):
    node = memcached.with_port(start, cores=2)
    with node.connect() as client:
        client.pipeline([*(("TAG.SET", key, "1", "TAGS", "t") for key in "abc"), ("TAG.INVALIDATE", "t", "SOFT")])
        token = take(client, "a", expected=b"refresh")
        assert client.ask("LEASE.GET", "a", LONG) == [b"stale", b"1", None] and client.ask("GET", "a") == b"1"
        assert [set(line.split()[1:]) for line in memcached.say(node, "mg b", "mg b")] == [{"X", "W"}, {"X", "Z"}]
        assert client.ask("LEASE.SET", "a", token, "2", "PX", LONG, "TAGS", "t") == b"OK"
        assert client.ask("LEASE.GET", "a", LONG, "BETA", 0)[0] == b"hit"
        assert memcached.say(node, "set b 0 0 1", "3", "incr c 1", "append c 0 0 1", "0") == ["STORED", "2", "STORED"]
        client.ask("TAG.INVALIDATE", "t")
        assert memcached.say(node, "get a b c") == ["VALUE b 0 1", "3", "END"]


def pushed(tracker):
    """The keys of the invalidations that precede the reply to a PING; None stands for "drop everything"."""
    tracker.send(encode("PING"))
    keys = []
    while (reply := parse(tracker.read())) != b"PONG":
        keys += reply[1] or [None]
    return keys


@pytest.mark.parametrize("invalidation", ["TAG.INVALIDATE t", "TAG.INVALIDATE t SOFT", "TAG.INVALIDATEPREFIX t"])
def test_tracking_clients_are_told_without_waiting_for_the_reclaiming(start, invalidation):
    node = start(cores=2)
    with node.connect() as client, node.connect(protocol=3) as tracker, node.connect(protocol=3) as listener:
        client.pipeline([NO_RECLAIMING, *(("TAG.SET", key, "v", "TAGS", "t") for key in "abc"), ("TAG.SET", "d", "v", "TAGS", "u")])
        tracker.pipeline([("CLIENT", "TRACKING", "ON", "NOLOOP"), ("MGET", *"abde"), ("TAG.SET", "e", "own", "TAGS", "t")])
        listener.ask("CLIENT", "TRACKING", "ON", "BCAST")
        client.ask("TAG.INVALIDATE", "unknown")
        assert pushed(tracker) == pushed(listener) == []
        client.ask(*invalidation.split())
        assert sorted(pushed(tracker)) == [b"a", b"b", b"e"] and set(pushed(listener)) == {None}
        keys = store(client, 2400, "t")
        tracker.ask("MGET", *keys)
        client.ask(*invalidation.split())
        assert set(pushed(tracker)) == {None}


def test_a_read_copy_goes_with_its_tag_and_with_no_other(start):
    node = start(HOT, cores=2)
    with connect_beside(node) as reader, node.connect() as writer:
        writer.pipeline([NO_RECLAIMING, ("TAG.SET", "a", "v", "TAGS", "t")])
        heat(reader)

        def survives():
            before = copy_reads(reader)
            reader.pipeline([("TAG.SET", "b", "v", "TAGS", "u"), ("TAG.INVALIDATE", "u")])
            return reader.ask("GET", "a") == b"v" and copy_reads(reader) > before

        wait_for(lambda: heat(reader) and survives())
        for client in (reader, writer):
            writer.ask("TAG.SET", "a", "v", "TAGS", "t")
            heat(reader)
            assert client.pipeline([("TAG.INVALIDATE", "t"), ("GET", "a")])[1] == b"$-1\r\n" and reader.ask("GET", "a") is None


def test_transactions_scripts_and_watch(node):
    with node.connect() as client, node.connect() as other:
        fill = [("TAG.SET", key, "v", "TAGS", "t") for key in KEYS]
        replies = client.pipeline([("MULTI",), *fill, ("TAG.INVALIDATE", "t"), fill[1], ("MGET", *KEYS), ("EXEC",)])
        assert parse(replies[-1])[-1] == [None, b"v"]
        script = "redis.call('TAG.SET', KEYS[1], 'v', 'TAGS', 't') redis.call('TAG.INVALIDATE', 't') return redis.call('EXISTS', KEYS[1])"
        assert client.ask("EVAL", script, 1, "a") == 0 and client.ask("GET", "b") is None
        for words, outcome in ((["other"], []), (["t", "SOFT"], []), (["t"], None)):
            client.pipeline([fill[0], ("WATCH", "a"), ("MULTI",)])
            other.ask("TAG.INVALIDATE", *words)
            assert client.ask("EXEC") == outcome


def test_invalidating_needs_write_permission_for_the_name(start):
    node = start(cores=2)
    with node.connect() as operator, node.connect() as client:
        operator.ask("ACL", "SETUSER", "shop", "on", ">pw", "~shop:*", "%R~blog:*", "~b?og:x*", "+@all")
        operator.ask("TAG.SET", "blog:page", "v", "TAGS", "blog:post")
        log_in(client, "shop")
        for line in ("TAG.SET blog:page v TAGS shop:t", "TAG.INVALIDATE shop:t blog:post", "TAG.INVALIDATE blog:post SOFT",
                     "TAG.INVALIDATEPREFIX ", "TAG.INVALIDATEPREFIX shop", "TAG.INVALIDATEPREFIX blog:", "TAG.APPLY HARD TAGS  blog:post"):
            assert client.ask(*line.split(" ")).startswith("NOPERM"), line
        assert isinstance(client.ask("EVAL", "return redis.call('TAG.INVALIDATE', 'blog:post')", 0), ErrorReply)
        # From a client, the journal's record is what it says.
        assert len(client.ask("COMMAND", "INFO", "TAG.APPLY", "HARD", "TAGS", "", "blog:post")) == 5
        for line in ("TAG.INVALIDATE shop:t", "TAG.INVALIDATEPREFIX shop:"):
            assert client.ask("TAG.SET", "shop:page", "v", "TAGS", "shop:t") == client.ask(*line.split()) == b"OK"
            assert client.ask("MGET", "shop:page", "blog:page") == [None, b"v"]
