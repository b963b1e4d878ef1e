"""Logs that another server has written, or has gone on with."""

import time

import pytest
import redis

from support import settings
from support.append_log import client, contents, kill, last_increment, refuses_to_start, run_check, start_in, start_redis_in
from support.resp import encode
from support.server import Server
from support.waiting import wait_for
from commands.test_dump import with_footer


@pytest.mark.parametrize("cores", [1, 2])
def test_redis_goes_on_with_the_log_of_a_killed_node(folder, cores):
    """It appends behind the room that the node had made; then both can read it."""
    expected = {}
    for round_number in range(3):
        ours = start_in(folder, cores=cores)
        for number in range(100 + round_number):  # the room begins somewhere else each time
            client(ours).set(f"ours:{round_number}:{number}", number)
        expected = contents(client(ours))
        kill(ours)
        theirs = start_redis_in(folder)
        assert contents(client(theirs)) == expected
        client(theirs).set(f"theirs:{round_number}", "1")
        expected = contents(client(theirs))
        theirs.stop()
        theirs = start_redis_in(folder)
        assert contents(client(theirs)) == expected
        theirs.stop()
    ours = start_in(folder, cores=cores)
    assert contents(client(ours)) == expected
    ours.stop()


@pytest.mark.parametrize("rewrites", [False, True])
def test_redis_goes_on_right_behind_the_last_record(folder, rewrites):
    """A node that is killed while its disk is slow has made no room."""
    ours = start_in(folder, cores=1)
    client(ours).set("ours", 1)
    kill(ours)
    path = last_increment(folder)
    path.write_bytes(path.read_bytes().rstrip(b"#\n") + b"\n")
    theirs = start_redis_in(folder)
    client(theirs).mset({f"theirs:{number}": number for number in range(100)})
    if rewrites:  # another file follows, and this one is not the last any more
        client(theirs).config_set("rdb-key-save-delay", 1_000_000)
        client(theirs).bgrewriteaof()
        client(theirs).set("later", 1)
    expected = contents(client(theirs))
    kill(theirs)
    ours = start_in(folder, cores=1)
    assert contents(client(ours)) == expected
    ours.stop()


@pytest.mark.parametrize("is_first", [False, True])
def test_half_a_batch_is_none_of_redis(folder, is_first):
    """A node selects databases too. What has no checksum was not acknowledged, and may be half of a transaction."""
    ours = start_in(folder, cores=1)
    if not is_first:
        client(ours).set("first", 1)
    with ours.connect() as connection:
        connection.pipeline([("MULTI",), ("SELECT", 1), ("SET", "second", 2), ("SET", "third", 3), ("EXEC",)])
    kill(ours)
    path = last_increment(folder)
    data = path.read_bytes()
    path.write_bytes(data[: data.index(b"*3", data.index(b"second"))])
    ours = start_in(folder, cores=1)
    assert contents(client(ours)) == ({} if is_first else {(0, b"first"): (b"1", -1)})
    ours.stop()


@pytest.mark.medium
@pytest.mark.parametrize("is_torn", [False, True])
def test_a_log_of_old_that_begins_with_a_snapshot(folder, is_torn):
    """One file, as Redis 5 and 6 leave after a rewrite: a snapshot, then commands, perhaps cut off."""
    theirs = start_redis_in(folder, appendonly="no")
    for number in range(1000):
        client(theirs).set(f"old:{number}", number)
    client(theirs).save()
    theirs.stop()
    records = encode("SELECT", 0) + b"".join(encode("SET", f"new:{number}", number) for number in range(100))
    old = folder / "appendonly.aof"
    torn = encode("SET", "torn", "x" * 100)[:-20] if is_torn else b""
    old.write_bytes((folder / "dump.rdb").read_bytes() + records + torn)
    (folder / "dump.rdb").unlink()
    for cores in (2, 1):
        ours = start_in(folder, cores=cores)
        assert client(ours).dbsize() == 1100
        assert client(ours).mget("old:999", "new:99") == [b"999", b"99"]
        client(ours).incr("new:99", -1)
        client(ours).set("new:99", "99")
        kill(ours)


def test_what_was_restored_with_an_expiry_may_have_been_prolonged(folder):
    theirs = start_redis_in(folder)
    connection = client(theirs)
    connection.set("value", "v")
    payload = connection.dump("value")
    connection.execute_command("DEBUG", "SET-ACTIVE-EXPIRE", 0)

    def is_prolonged_in_time():
        commands = connection.pipeline(transaction=False)
        for name in ("persisted", "prolonged", "gone"):
            commands.restore(name, 500, payload, replace=True)
        return all(commands.persist("persisted").expire("prolonged", 1000).execute())

    wait_for(is_prolonged_in_time)
    time.sleep(0.6)  # until the first expiry is over
    theirs.stop()
    ours = start_in(folder)
    assert client(ours).mget("persisted", "prolonged", "gone") == [b"v", b"v", None]
    ours.stop()


def test_what_would_be_lost_is_not_passed_over(folder):
    """The next rewrite would leave it out."""
    theirs = start_redis_in(folder)
    client(theirs).set("before", 1)
    client(theirs).restore("module", 0, with_footer(b"\x00\x01a"))
    name = "'RESTORE': a value has type 7, module"
    client(theirs).set("after", 1)
    kill(theirs)
    path = last_increment(folder)
    path.write_bytes(path.read_bytes().replace(with_footer(b"\x00\x01a"), with_footer(b"\x07\x01\x00")))
    offset = path.read_bytes().index(b"*4")
    assert f"incr.aof: offset {offset}: {name}" in refuses_to_start(folder)
    found = run_check(folder / "appendonlydir")
    assert found.returncode == 1 and f"offset {offset}: {name}" in found.stdout
    assert "damaged" not in found.stdout


@pytest.mark.quick("record0-*")
@pytest.mark.parametrize("record, name", [
    (("MSETLATER", 1, "k", "w"), "unknown command 'MSETLATER'"),
    (("SET", "k", "w", "IFLATER", "v"), "'SET' with options that this version does not know"),
    (("BITOP", "LATER", "k", "a", "b"), "'BITOP' with options that this version does not know"),
    (("EVAL", "redis.call('del', 'k')", 0), "'EVAL' is a script instead of its effects"),
    (("INCRBY", "k", 1, "NEW"), "'INCRBY' with options that this version does not know"),
])
def test_what_a_later_server_can_do_is_not_passed_over(folder, record, name):
    path = _log_of_a_later_server(folder, ("SET", "k", "v"), record)
    said = f"{path.name}: offset {len(encode('SELECT', 0) + encode('SET', 'k', 'v'))}: {name}; run BGREWRITEAOF on the server that wrote"
    assert said in refuses_to_start(folder)
    assert said in run_check(path.parent).stdout


def test_conditions_of_a_later_server_hold_again(folder):
    _log_of_a_later_server(
        folder, ("SET", "k", "v"), ("SET", "k", "w", "IFNE", "x"), ("SET", "m", "v"), ("SET", "m", "w", "IFEQ", "v", "XX"))
    ours = start_in(folder)
    assert client(ours).mget("k", "m") == [b"w", b"w"]
    ours.stop()


def _log_of_a_later_server(folder, *records):
    log = folder / "appendonlydir"
    log.mkdir()
    path = log / "appendonly.aof.1.incr.aof"
    path.write_bytes(encode("SELECT", 0) + b"".join(encode(*record) for record in records))
    (log / "appendonly.aof.manifest").write_text(f"file {path.name} seq 1 type i\n")
    return path


def test_functions_that_are_gone_are_no_loss(folder):
    theirs = start_redis_in(folder)
    client(theirs).set("before", 1)
    client(theirs).function_flush()
    kill(theirs)
    ours = start_in(folder)
    assert client(ours).get("before") == b"1"
    ours.stop()


def test_what_redis_has_replaced_goes_once_the_data_is_loaded(folder):
    """Killed behind its rewrite: the manifest names the old files, which redis-server removes at its next start."""
    theirs = start_redis_in(folder)
    client(theirs).set("kept", 1)
    kill(theirs)
    log = folder / "appendonlydir"
    manifest = log / "appendonly.aof.manifest"
    replaced = [log / "appendonly.aof", log / "appendonly.aof.9.incr.aof"]
    for number, path in enumerate(replaced):
        path.write_bytes(encode("SET", "replaced", 1))
        manifest.write_text(manifest.read_text() + f"file {path.name} seq {number + 8} type h\n")
    ours = start_in(folder)
    assert client(ours).keys() == [b"kept"]
    assert not any(path.exists() for path in replaced)
    assert "type h" not in manifest.read_text()
    kill(ours)
    start_in(folder).stop()
