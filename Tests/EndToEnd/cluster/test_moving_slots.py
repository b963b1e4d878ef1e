"""While a slot moves, nothing creates, reads or depends on a key that may be on the other node."""

import pytest

from support import settings
from support.acl import KEY, keyed_calls, with_keys
from support.cluster import eventually
from support.points import held, reach
from support.replication import with_cores
from support.resharding import outcome
from support.resp import ErrorReply, encode, parse

SLOT, HERE, THERE = 3300, "{b}here", "{b}there"
STEADY = {"cluster-node-timeout": 600_000}
ELSEWHERE = "non local key"
# ARGV[1] names the command, so that the script declares only KEYS[1].
CALL = "return redis.call(unpack(ARGV))"


def half_moved(cluster, **options):
    """The source has {b}here, and the target {b}there."""
    source, target = cluster.start(2, {**STEADY, **options.pop("directives", {})}, **options)
    cluster.form(primaries=2)
    source.run("RPUSH", HERE, "there")
    source.run("RPUSH", THERE, "there")
    open_slot(source, target)
    move(source, target, THERE)
    return source, target


def open_slot(source, target):
    target.run("CLUSTER", "SETSLOT", SLOT, "IMPORTING", source.id)
    source.run("CLUSTER", "SETSLOT", SLOT, "MIGRATING", target.id)


def move(source, target, *keys):
    assert source.run("MIGRATE", *target.address, "", 0, 30_000, "KEYS", *keys) == b"OK"


def code(reply):
    return reply.split()[0] if isinstance(reply, ErrorReply) else None


def asking(connection, *commands):
    return parse(connection.pipeline([("ASKING",), *commands])[-1])


@pytest.mark.quick("*-8")
@pytest.mark.parametrize("count", [1, 8])
@pytest.mark.parametrize("side", ["source", "target"])
def test_no_command_uses_a_key_of_the_other_node(cluster, side, count):
    nodes = half_moved(cluster, directives=with_cores(count))
    node, own, other = (nodes[0], HERE, THERE) if side == "source" else (nodes[1], THERE, HERE)
    digest = node.run("DEBUG", "DIGEST")
    with node.connect(protocol=3) as connection:
        forms = keyed_calls(connection)
        assert len(forms) > 200
        # A script that is unknown is refused for that.
        forms = [form for form in forms if not form[0].startswith(("eval", "fcall"))] + [["eval", "return 1", "1", KEY]]
        for form in forms:
            for at in [index for index, word in enumerate(form) if word is KEY]:
                call = with_keys(form, other, at, own)
                if side == "source" or form.count(KEY) > 1:
                    assert code(asking(connection, call)) in ("ASK", "TRYAGAIN"), call
                    connection.ask("UNWATCH")
                queued = asking(connection, ("MULTI",), ("EXISTS", own), call, ("EXEC",))
                assert code(queued) in ("TRYAGAIN", "EXECABORT") or call[0] == "watch", call
                scripted = ("EVAL", CALL, 1, own, *call)
                for reply in asking(connection, scripted), asking(connection, ("MULTI",), scripted, ("EXEC",))[0]:
                    assert code(reply) and (ELSEWHERE in reply or "not allowed from script" in reply), (call, reply)
    assert node.run("DEBUG", "DIGEST") == digest


@pytest.mark.quick("*-2")
@pytest.mark.parametrize("count", [1, 2, 8])
@pytest.mark.parametrize("side", ["source", "target"])
def test_a_script_uses_the_keys_that_are_here(cluster, side, count):
    source, target = half_moved(cluster, directives=with_cores(count))
    node, own = (source, HERE) if side == "source" else (target, THERE)
    script = "for _, key in ipairs{KEYS[1], KEYS[1] .. ':2'} do redis.call('DEL', key) redis.call('RPUSH', key, 1) end return 7"
    source.run("CLUSTER", "SETSLOT", SLOT, "STABLE")
    source.run("SET", own + ":2", 1)
    open_slot(source, target)
    if side == "target":
        move(source, target, own + ":2")
    for _ in range(2 * count):
        with node.connect() as connection:
            assert asking(connection, ("EVAL", script, 1, own)) == 7
            assert asking(connection, ("MULTI",), ("EVAL", script, 1, own), ("EXEC",)) == [7]


@pytest.mark.parametrize("binary, count", [(settings.ORACLE, 1), (settings.CORONET, 1), (settings.CORONET, 8)], ids=["redis", "1", "8"])
def test_the_source_answers_as_redis_does(cluster, binary, count):
    source, target = half_moved(cluster, binary=binary, directives=with_cores(count))
    with source.connect() as connection:
        assert ELSEWHERE in connection.ask("EVAL", CALL, 1, HERE, "RPUSH", THERE, "new")
        assert connection.ask("WATCH", THERE) == f"ASK {SLOT} {target.endpoint}"
        assert code(connection.ask("WATCH", HERE, THERE)) == "TRYAGAIN"
        assert connection.pipeline([("WATCH", HERE), ("MULTI",), ("LLEN", HERE), ("EXEC",)])[-1] == b"*1\r\n:1\r\n"
        assert connection.ask("WATCH", HERE) == b"OK"
        source.run("RPUSH", HERE, "changed")
        assert connection.pipeline([("MULTI",), ("LLEN", HERE), ("EXEC",)])[-1] == b"*-1\r\n"
    with target.connect() as connection:
        assert asking(connection, ("WATCH", "{b}new")) == b"OK"
        assert asking(connection, ("MULTI",), ("SET", "{b}new", 1), ("EXEC",)) == [b"OK"]


@pytest.mark.parametrize("own, has_ended, refusal", [("{b}own", False, "TRYAGAIN"), ("{c}own", False, None), ("{c}own", True, None)])
def test_a_watched_key_that_appears_on_the_other_node_stops_the_transaction(cluster, cores, own, has_ended, refusal):
    source, target = cluster.start(2, STEADY, cores=cores)
    cluster.form(primaries=2)
    source.run("SET", own, "old")
    with source.connect() as connection, target.connect() as rival:
        assert connection.ask("WATCH", "{b}lock") == b"OK"
        open_slot(source, target)
        assert asking(rival, ("SET", "{b}lock", 1)) == b"OK"
        for node in (target, source) if has_ended else ():
            node.run("CLUSTER", "SETSLOT", SLOT, "NODE", target.id)
        reply = parse(connection.pipeline([("MULTI",), ("SET", own, "new"), ("EXEC",)])[-1])
        assert (code(reply) or reply) == refusal
        assert connection.pipeline([("MULTI",), ("GET", own), ("EXEC",)])[-1] == b"*1\r\n$3\r\nold\r\n"


@pytest.mark.parametrize("call", [("SORT", HERE, "BY", "nosort", "GET", "{b}*"), ("SORT_RO", HERE, "BY", "{b}*")])
def test_sort_forms_no_keys_in_a_moving_slot(cluster, call):
    source, _ = half_moved(cluster)
    with source.connect() as connection:
        assert code(connection.ask(*call)) == code(asking(connection, ("MULTI",), call, ("EXEC",))) == "TRYAGAIN"
        assert ELSEWHERE in connection.ask("EVAL", "#!lua flags=allow-cross-slot-keys\n" + CALL, 1, HERE, *call)
        assert connection.ask("SORT", HERE, "ALPHA") == [b"there"]


def test_a_woken_client_needs_all_of_its_keys(cluster):
    source, target = cluster.start(2, STEADY)
    cluster.form(primaries=2)
    for key in HERE, THERE:
        source.run("XADD", key, "1-1", "field", "value")
    with source.connect() as waiter:
        waiter.send(encode("XREAD", "BLOCK", 0, "STREAMS", HERE, THERE, "$", "$"))
        eventually(lambda: source.info("clients")["blocked_clients"] == "1", "it does not block")
        open_slot(source, target)
        move(source, target, THERE)
        source.run("XADD", HERE, "2-1", "field", "value")
        assert waiter.read().startswith(b"-TRYAGAIN")


def test_a_consumer_is_not_told_that_its_group_is_gone(cluster):
    source, target = cluster.start(2, STEADY)
    cluster.form(primaries=2)
    source.run("XGROUP", "CREATE", THERE, "group", "$", "MKSTREAM")
    with source.connect() as waiter:
        waiter.send(encode("XREADGROUP", "GROUP", "group", "consumer", "BLOCK", 0, "STREAMS", THERE, ">"))
        eventually(lambda: source.info("clients")["blocked_clients"] == "1", "it does not block")
        open_slot(source, target)
        move(source, target, THERE)
        assert waiter.read().startswith(b"-TRYAGAIN")


def test_a_hand_over_that_is_held_gives_up_and_loses_nothing(cluster):
    source, target = cluster.start(2, STEADY)
    cluster.form(primaries=2)
    source.run("SET", HERE, 1)
    command = ("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", SLOT, SLOT, "NODE", target.id)
    with held(source, "slot-handover"), source.connect(timeout=60) as client:
        source.run(*command)
        reach(source, "slot-handover")
        client.send(encode("INCR", HERE))
        assert source.ask("SET", "{c}other", 1) == b"OK"
        assert client.read() == b":2\r\n"
        assert outcome(source)["state"] == "failed"
    eventually(lambda: outcome(target)["state"] == "failed", "the target goes on")
    source.run(*command)
    assert outcome(source)["state"] == "success" and cluster.ask("GET", HERE) == b"2"
