"""What Redis 8.10 and Valkey 9.2 store and propagate, made by support/made_rdb.py: hash templates, new commands, and versions."""

import contextlib
import itertools
import select as sockets
import socket
import socketserver
import subprocess
import threading

import pytest

from support import peers, settings
from support.append_log import refuses_to_start, run_check
from support.importing import following
from support.made_rdb import (
    HASH,
    PACKED_BY_ID,
    PACKED_WITH_NAMES,
    PATH_HASH,
    SINGLE_BY_ID,
    SINGLE_WITH_NAMES,
    by_id,
    entry,
    in_order,
    length,
    listpack,
    payload,
    plain,
    rdb,
    select,
    string,
    strings,
    template,
    with_names,
)
from support.replication import ScriptedPrimary, ask
from support.resp import ConnectionClosed, ErrorReply, encode, parse
from support.server import Server
from support.waiting import wait_for

EXPIRY = 4102444800000
USER = {b"age": b"42", b"name": b"Ada", b"email": b"ada@example.com"}
# By template ID. The IDs need not be dense.
SHAPES = {
    0: USER,
    1: {b"f": b""},
    200: {b"": b"no name", b"7": b"-7", b"007": b"1.50", b"1000": b"-9223372036854775808", b"\0\r\n\xff": bytes(range(256))},
    70_000: {b"n" * 1000: b"v" * 2000, b"short": b"70000"},
    1 << 40: {b"field:%d" % number: b"%d" % number for number in range(700)},
}
CARRIED = {
    b"carried:%d:%d:%d" % (number, kind, packs): (with_names(kind, *in_order(fields), packs), fields)
    for (number, fields), kind, packs in itertools.product(SHAPES.items(), (PACKED_WITH_NAMES, SINGLE_WITH_NAMES), (True, False))
}


def sample(databases=(0, 3)):
    """A file with every form of every shape, and what it holds."""
    items = [template(number, in_order(fields)[0]) for number, fields in SHAPES.items()] + [template(9, [b"unused"])]
    held = {}
    for database in databases:
        items += [select(database), entry(b"text", plain(b"value"))]
        held[database, b"text"] = b"value", -1
        for (number, fields), kind in itertools.product(SHAPES.items(), (PACKED_BY_ID, SINGLE_BY_ID)):
            key, value = b"%d:%d" % (number, kind), by_id(kind, number, in_order(fields)[1])
            items += [entry(key, value), entry(b"expiring:" + key, value, EXPIRY)]
            held |= {(database, key): (fields, -1), (database, b"expiring:" + key): (fields, EXPIRY)}
        for key, (value, fields) in CARRIED.items():
            items.append(entry(key, value))
            held[database, key] = fields, -1
    return rdb(*items), held


def restores():
    """What Redis propagates for HIMPORT SET, and what it leads to."""
    commands = [encode("RESTORE", b"new:" + key, 0, payload(value, has_checksum=False), "REPLACE") for key, (value, _) in CARRIED.items()]
    return encode("SELECT", 0) + b"".join(commands), {(0, b"new:" + key): (fields, -1) for key, (_, fields) in CARRIED.items()}


def contents(server):
    found = {}
    with server.connect(protocol=3) as connection:
        for database in range(4):
            connection.ask("SELECT", database)
            for key in connection.ask("KEYS", "*"):
                read = {b"string": ["GET", key], b"hash": ["HGETALL", key], b"list": ["LRANGE", key, 0, -1]}[connection.ask("TYPE", key)]
                found[database, key] = connection.ask(*read), connection.ask("PEXPIRETIME", key)
    return found


def check_rdb(path):
    return subprocess.run([settings.CORONET, "check", "rdb", str(path)], capture_output=True, text=True, timeout=120)


def refusal(folder, data, **directives):
    """What a node logs about a snapshot that it does not load. It leaves the file as it is."""
    (folder / "dump.rdb").write_bytes(data)
    log = refuses_to_start(folder, appendonly="no", save="1 1", **directives)
    assert (folder / "dump.rdb").read_bytes() == data
    return log.replace(str(folder), "")


def write_aof(folder, base, increment):
    directory = folder / "appendonlydir"
    directory.mkdir()
    name = "appendonly.aof.1.base." + ("aof" if base.startswith(b"*") else "rdb")
    (directory / name).write_bytes(base)
    (directory / "appendonly.aof.1.incr.aof").write_bytes(increment)
    (directory / "appendonly.aof.manifest").write_text(f"file {name} seq 1 type b\nfile appendonly.aof.1.incr.aof seq 1 type i\n")
    return directory


def replicate(start, data, stream, cores=2):
    """A replica that has applied this snapshot and this stream."""
    replica = start(cores=cores)
    with ScriptedPrimary(replica) as primary:
        primary.full_sync(data, stream)

        def has_applied():
            info = replica.info("replication")
            return info["master_link_status"] == "up" and info["slave_repl_offset"] == str(len(stream))

        wait_for(lambda: has_applied() or " is down: " in replica.log_end(5))
        assert has_applied(), replica.log_end(5)
    return replica


class Source(socketserver.ThreadingTCPServer):
    """Stands before a real server for `coronet cluster import`, and answers PSYNC itself with this snapshot and this stream."""

    daemon_threads = True

    def __init__(self, server, data, stream=b""):
        super().__init__(("127.0.0.1", 0), None)
        self.address, self.server = self.server_address, server
        self.sync = b"+FULLRESYNC %s 0\r\n$%d\r\n%s%s" % (server.info("replication")["master_replid"].encode(), len(data), data, stream)
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def finish_request(self, down, _):
        with contextlib.suppress(ConnectionError), socket.create_connection(self.server.address) as up:
            is_syncing = False
            while data := (ready := sockets.select([down, up], [], [])[0][0]).recv(65536):
                if ready is up:
                    down.sendall(data)
                elif b"PSYNC" in data.upper().split(b"\r\n"):
                    is_syncing = True
                    down.sendall(self.sync)
                elif not is_syncing:
                    up.sendall(data)


def counted(start, keys, database=0):
    """A server for `Source`. An import ends by comparing the numbers of keys."""
    server = start(binary=peers.redis8())
    with server.connect() as connection:
        connection.pipeline([("SELECT", database), ("DEBUG", "POPULATE", keys)])
    return server


def test_redis_8_reads_the_strings_and_listpacks_that_these_tests_make(start):
    server = start({"sanitize-dump-payload": "yes"}, binary=peers.redis8())
    for fields in SHAPES.values():
        flat = list(itertools.chain(*fields.items()))
        for value in (b"\x10" + listpack(flat), bytes([HASH]) + length(len(fields)) + strings(flat)):
            assert ask(server, "RESTORE", "k", 0, payload(value, 14), "REPLACE") == b"OK"
            assert contents(server) == {(0, b"k"): (fields, -1)}


# Hash templates


def test_a_snapshot_is_loaded_and_saved_for_redis_7(start, folder, cores):
    data, held = sample()
    (folder / "dump.rdb").write_bytes(data)
    assert check_rdb(folder / "dump.rdb").returncode == 0
    node = start({"dir": folder}, cores=cores)
    assert contents(node) == held
    assert ask(node, "OBJECT", "ENCODING", "0:30") == ask(node, "OBJECT", "ENCODING", "0:32") == b"listpack"
    assert ask(node, "SAVE") == b"OK"
    assert (folder / "dump.rdb").read_bytes().startswith(b"REDIS0010")
    assert contents(start({"dir": folder}, binary=settings.REDIS)) == held


def test_expired_keys_are_passed_over(start, folder):
    names, values = in_order(USER)
    gone = [entry(b"gone:%d" % kind, by_id(kind, 0, values), expiry=1000) for kind in (PACKED_BY_ID, SINGLE_BY_ID)]
    (folder / "dump.rdb").write_bytes(rdb(template(0, names), select(0), *gone, entry(b"stays", plain(b"v"))))
    assert contents(start({"dir": folder}, cores=2)) == {(0, b"stays"): (b"v", -1)}


@pytest.mark.medium
def test_many_keys_and_large_ones(start, folder):
    """The file is read in several pieces, and some keys are larger than a piece."""
    names = [b"%06d" % number for number in range(70_000)]
    large = {b"wide:%d" % kind: by_id(kind, 1, names) for kind in (PACKED_BY_ID, SINGLE_BY_ID)}
    large[b"wide:carried"] = with_names(PACKED_WITH_NAMES, names, names)
    long = bytes(range(256)) * 12_000
    large[b"long"] = by_id(SINGLE_BY_ID, 0, [long, b"last"])
    small = [entry(b"k%d" % number, by_id((PACKED_BY_ID, SINGLE_BY_ID)[number % 2], 0, [b"%d" % number, b"v"])) for number in range(20_000)]
    items = [template(0, [b"a", b"b"]), template(1, names), select(0), *small[:10_000], *itertools.starmap(entry, large.items())]
    # A checksum of zero is not checked, and saves computing one.
    (folder / "dump.rdb").write_bytes(b"REDIS0015" + b"".join(items + small[10_000:]) + b"\xff" + bytes(8))
    assert check_rdb(folder / "dump.rdb").returncode == 0
    with start({"dir": folder}, cores=2).connect(protocol=3) as connection:
        assert connection.ask("DBSIZE") == 20_004
        replies = connection.pipeline([("HGET", f"k{number}", "a") for number in range(20_000)])
        assert [int(parse(reply)) for reply in replies] == list(range(20_000))
        assert connection.ask("HGETALL", "long") == {b"a": long, b"b": b"last"}
        for key in large.keys() - {b"long"}:
            assert connection.ask("HGETALL", key) == {name: name for name in names}


def test_restore(node):
    with node.connect() as connection:
        for key, (value, _) in CARRIED.items():
            assert connection.ask("RESTORE", key, EXPIRY, payload(value), "ABSTTL") == b"OK"
            assert connection.ask("DUMP", key)[-10:-8] == b"\x0a\0"
    assert contents(node) == {(0, key): (fields, EXPIRY) for key, (_, fields) in CARRIED.items()}


@pytest.mark.parametrize("base_kind", ["snapshot", "commands"])
def test_an_aof(start, folder, base_kind):
    base, held = sample() if base_kind == "snapshot" else restores()
    increment, added = restores()
    directory = write_aof(folder, base, increment + encode("HSET", "new:carried:0:29:1", "age", 43))
    assert run_check(directory).stdout.splitlines()[-1] == "valid"
    changed = {(0, b"new:carried:0:29:1"): (USER | {b"age": b"43"}, -1)}
    assert contents(start({"dir": folder, "appendonly": "yes"}, cores=2)) == held | added | changed


def test_a_replica_and_its_aof_for_redis_7(start, folder, cores):
    (data, held), (stream, added) = sample(), restores()
    replica = start({"dir": folder, "appendonly": "yes"}, cores=cores)
    with ScriptedPrimary(replica) as primary:
        primary.full_sync(data)
        wait_for(lambda: replica.info("replication")["master_link_status"] == "up" or " is down: " in replica.log_end(5))
        assert contents(replica) == held
        # The stream then reaches the AOF as commands, and not in its base.
        wait_for(lambda: (info := replica.info("persistence"))["aof_rewrite_in_progress"] == info["aof_rewrite_scheduled"] == "0")
        primary.link.sendall(stream)
        wait_for(lambda: ask(replica, "DBSIZE") == sum(database == 0 for database, _ in held | added))
        assert contents(replica) == held | added
        replica.stop()
    assert contents(start({"dir": folder, "appendonly": "yes"}, binary=settings.REDIS)) == held | added


def test_templates_last_for_one_snapshot(start):
    replica = start(cores=2)
    with ScriptedPrimary(replica) as primary:
        for name in (b"first", b"second"):
            primary.full_sync(rdb(template(0, [name]), select(0), entry(b"k", by_id(SINGLE_BY_ID, 0, [b"v"]))))
            wait_for(lambda name=name: ask(replica, "HGETALL", "k") == [name, b"v"])


def test_an_import(start):
    (data, held), (stream, added) = sample(databases=[0]), restores()
    target = start(cores=2)
    with Source(counted(start, len(held | added)), data, stream) as source, following(target, source) as tool:
        tool.wait_until(lambda: ask(target, "DBSIZE") == len(held | added))
        tool.wait_until_caught_up()
        tool.finish()
    assert contents(target) == held | added


def test_an_import_passes_over_the_templated_hashes_of_other_databases(start):
    data, held = sample()
    wanted = {(0, key): value for (database, key), value in held.items() if database == 3}
    target = start(cores=2)
    with Source(counted(start, len(wanted), 3), data, encode("PING")) as source, following(target, source, "--database", 3) as tool:
        tool.wait_until_caught_up()
        tool.finish()
    assert contents(target) == wanted


# Bad templates

AB = template(0, [b"a", b"b"])
BAD_VALUES = {
    "too few values": with_names(PACKED_WITH_NAMES, [b"a", b"b"], [b"1"]),
    "too many values": with_names(PACKED_WITH_NAMES, [b"a"], [b"1", b"2"]),
    "a repeated name in a listpack": with_names(PACKED_WITH_NAMES, [b"a", b"b", b"a"], [b"1", b"2", b"3"]),
    "a repeated name": with_names(SINGLE_WITH_NAMES, [b"a", b"a"], [b"1", b"2"], packs_names=False),
    "a name as a number and as text": bytes([SINGLE_WITH_NAMES, 1, 2]) + string(b"7") + b"\x017" + strings([b"v", b"w"]),
    "no names in a listpack": with_names(PACKED_WITH_NAMES, [], []),
    "no names": with_names(SINGLE_WITH_NAMES, [], [], packs_names=False),
    "an unknown format of names": bytes([SINGLE_WITH_NAMES, 2, 1]) + strings([b"a", b"v"]),
    "names that are no listpack": bytes([SINGLE_WITH_NAMES, 0]) + strings([b"no listpack", b"v"]),
    "a huge count of names": bytes([SINGLE_WITH_NAMES, 1]) + length(1 << 60) + strings([b"a", b"v"]),
    "an empty listpack of values": bytes([PACKED_WITH_NAMES, 0]) + listpack([b"a"]) + listpack([]),
}
# What stands before the keys, and the value.
BAD_FILES = {
    **{name: (b"", value) for name, value in BAD_VALUES.items()},
    "an unknown ID in a listpack": (AB, by_id(PACKED_BY_ID, 5, [b"1", b"2"])),
    "an unknown ID": (AB, by_id(SINGLE_BY_ID, 5, [b"1", b"2"])),
    "no templates": (b"", by_id(SINGLE_BY_ID, 0, [b"1", b"2"])),
    "a negative ID": (template(2**64 - 1, [b"a"]), by_id(PACKED_BY_ID, -1, [b"1"])),
    "an ID that is no number": (AB, bytes([PACKED_BY_ID]) + listpack([b"x", b"1", b"2"])),
    "no ID": (AB, bytes([PACKED_BY_ID]) + listpack([])),
    "too few values for the template": (AB, by_id(PACKED_BY_ID, 0, [b"1"])),
    "too many values for the template": (AB, by_id(PACKED_BY_ID, 0, [b"1", b"2", b"3"])),
    "an ID defined twice": (AB + template(0, [b"c", b"d"]), by_id(SINGLE_BY_ID, 0, [b"1", b"2"])),
    "a template with a repeated name": (template(0, [b"a", b"a"]), by_id(SINGLE_BY_ID, 0, [b"1", b"2"])),
    "a template without names": (template(0, []), by_id(SINGLE_BY_ID, 0, [])),
    "a template with a huge count": (b"\xf2\0" + length(1 << 60) + string(b"a"), plain(b"v")),
}
BAD_PAYLOADS = {
    **BAD_VALUES,
    "a reference in a listpack": by_id(PACKED_BY_ID, 0, [b"1"]),
    "a reference": by_id(SINGLE_BY_ID, 0, [b"1"]),
    "a missing value": with_names(SINGLE_WITH_NAMES, [b"a", b"b"], [b"1"]),
}


def bad_file(name):
    head, value = BAD_FILES[name]
    return rdb(head, select(0), entry(b"before", plain(b"v")), entry(b"bad", value))


@pytest.mark.quick("too few values", "a repeated name", "an unknown format of names")
@pytest.mark.parametrize("name", BAD_FILES)
def test_a_bad_file_is_refused_by_the_node_and_by_check_alike(folder, name):
    log = refusal(folder, bad_file(name))
    found = check_rdb(folder / "dump.rdb")
    assert found.returncode == 1
    for text in (log, found.stdout):
        assert "it has version" not in text
        assert "template" in text.replace(str(folder), "") or " ID" not in name


@pytest.mark.parametrize("name", BAD_PAYLOADS)
def test_a_bad_payload_replaces_nothing(node1, name):
    with node1.connect() as connection:
        connection.ask("SET", "k", "kept")
        assert connection.ask("RESTORE", "k", 0, payload(BAD_PAYLOADS[name]), "REPLACE") == "ERR Bad data format"
        assert connection.ask("GET", "k") == b"kept"


@pytest.mark.parametrize("kind", [PACKED_WITH_NAMES, SINGLE_WITH_NAMES])
def test_a_payload_that_is_cut_anywhere(node1, kind):
    for packs_names in (True, False):
        value = with_names(kind, *in_order(USER), packs_names)
        with node1.connect() as connection:
            replies = connection.pipeline([("RESTORE", "k", 0, payload(value[:end]), "REPLACE") for end in range(1, len(value) + 1)])
        assert [isinstance(parse(reply), ErrorReply) for reply in replies] == [True] * (len(value) - 1) + [False]


def test_a_bad_payload_replaces_nothing_on_a_replica_and_ends_the_link(start):
    replica = start(cores=2)
    bad = encode("RESTORE", "before", 0, payload(BAD_VALUES["too few values"], has_checksum=False), "REPLACE")
    with ScriptedPrimary(replica) as primary:
        primary.full_sync(rdb(), encode("SET", "before", 1) + bad)
        replica.wait_for_log("ERR Bad data format")
        assert ask(replica, "GET", "before") == b"1"


def test_a_bad_full_sync_is_tried_again(start):
    replica = start(cores=2)
    with ScriptedPrimary(replica) as primary:
        primary.full_sync(bad_file("an unknown ID"))
        replica.wait_for_log("template")
        data, held = sample()
        primary.full_sync(data)
        wait_for(lambda: replica.info("replication")["master_link_status"] == "up")
        assert contents(replica) == held


def test_a_small_file_does_not_unfold_beyond_the_shards(folder):
    """150 KB that stand for 10 GB: each key has a name of 1 MB."""
    keys = (entry(b"k%d" % number, by_id(SINGLE_BY_ID, 0, [b"v"])) for number in range(10_000))
    (folder / "dump.rdb").write_bytes(rdb(template(0, [b"n" * 1_000_000]), select(0), *keys))
    assert_little_memory(folder, "shard-reserve")


@pytest.mark.medium
def test_a_small_file_of_templates_does_not_fill_the_memory(folder):
    """12 MB that stand for 1 GB of names, which no key uses. Loading the file and refusing it are both right."""
    name = string(b"n" * 1_000_000)
    templates = b"".join(b"\xf2" + length(number) + length(1) + name for number in range(1000))
    (folder / "dump.rdb").write_bytes(b"REDIS0015" + templates + b"\xff" + bytes(8))
    assert_little_memory(folder, "template", may_load=True)


def assert_little_memory(folder, reason, may_load=False):
    server = Server(cores=2, directives={"dir": folder, "shard-reserve": "64mb"}).start(wait=False)
    peaks = [0]

    def has_decided():
        if not server.is_alive():
            return True
        with contextlib.suppress(OSError, ConnectionClosed):
            peaks.append(server.peak_rss())
            return peaks[-1] > 600 << 20 or server.info("persistence")["loading"] == "0"

    try:
        wait_for(has_decided, seconds=120, every=0.01)
        if server.is_alive():
            assert may_load and server.peak_rss() < 600 << 20
        else:
            assert server.process.returncode == 1 and reason in server.whole_log().replace(str(folder), "")
        assert max(peaks) < 600 << 20
    finally:
        server.kill()


# New commands in the stream

def test_an_import_stops_before_a_command_that_we_lack(start):
    stream = encode("RPUSH", "s", "a") + encode("LMOVEM", "s", "d", "LEFT", "RIGHT") + encode("SET", "after", 1)
    target = start(cores=2)
    with Source(counted(start, 2), rdb(), stream) as source, following(target, source) as tool:
        assert "LMOVEM" in tool.end(1).upper()
    assert not ask(target, "EXISTS", "after")


@pytest.mark.parametrize("record, reason", [
    ("LMOVEM a b LEFT LEFT COUNT 2 OBO", "LMOVEM"), ("MOVE k 1 REPLACE", "MOVE"), ("PHSET k path FIELDS 1 f v", "path hashes"),
])
def test_an_aof_with_what_is_not_understood(folder, record, reason):
    (folder / "appendonly.aof").write_bytes(encode("SET", "before", 1) + encode(*record.split()) + encode("SET", "after", 1))
    found = run_check(folder / "appendonly.aof")
    assert found.returncode == 1 and reason in found.stdout
    assert reason in refuses_to_start(folder)


# Valkey 9.2, and later versions

PATHS = bytes([PATH_HASH, 1]) + string(b"/path") + length(1) + strings([b"f", b"v"])


def test_what_valkey_9_1_writes_under_the_version_of_9_2(start, folder):
    valkey = start(binary=peers.valkey9())
    with valkey.connect() as connection:
        connection.pipeline([("SET", "text", "v"), ("HSET", "h", "f", "v", "g", "w"), ("HPEXPIREAT", "h", EXPIRY, "FIELDS", 1, "f")])
        connection.ask("SAVE")
        value = connection.ask("DUMP", "h")[:-10]
    (folder / "dump.rdb").write_bytes(rdb((valkey.directory / "dump.rdb").read_bytes()[9:-9], signature=b"VALKEY081"))
    assert check_rdb(folder / "dump.rdb").returncode == 0
    node = start({"dir": folder}, cores=2)
    assert contents(node) == contents(valkey)
    assert ask(node, "RESTORE", "restored", 0, payload(value, 81)) == b"OK"
    for key in ("h", "restored"):
        assert ask(node, "HPEXPIRETIME", key, "FIELDS", 2, "f", "g") == [EXPIRY, -1]


def test_a_path_hash_is_refused_by_name(node1, folder):
    assert "path hash" in refusal(folder, rdb(select(0), entry(b"k", PATHS), signature=b"VALKEY081"))
    assert isinstance(ask(node1, "RESTORE", "k", 0, payload(PATHS, 81)), ErrorReply)


@pytest.mark.parametrize("signature", [b"REDIS0014", b"VALKEY081"])
def test_other_versions_have_no_templates(folder, signature):
    log = refusal(folder, rdb(AB, select(0), entry(b"k", by_id(SINGLE_BY_ID, 0, [b"1", b"2"])), signature=signature))
    assert "0xf2" in log


def test_a_file_that_valkey_has_compressed_as_a_whole(folder):
    assert "rdbcompression" in refusal(folder, b"VCS\x01\x01\0\x01" + b"\x04\x22\x4d\x18" + bytes(40))


@pytest.mark.parametrize("signature, version, newest", [(b"REDIS0016", 16, 15), (b"VALKEY082", 82, 81)])
def test_a_later_version_is_named_with_the_newest_that_is_read(folder, signature, version, newest):
    log = refusal(folder, rdb(select(0), entry(b"k", plain(b"v")), signature=signature))
    for text in (log, check_rdb(folder / "dump.rdb").stdout):
        [line, *_] = [line for line in text.splitlines() if f"version {version}" in line]
        assert f" {newest}" in line.partition(f"version {version}")[2]


@pytest.mark.quick("path hash")
@pytest.mark.parametrize("data", [
    rdb(select(0), entry(b"paths", PATHS), entry(b"after", plain(b"v")), signature=b"VALKEY081"),
    rdb(template(0, [b"n" * 1_000_000]), select(0), *(entry(b"k%d" % number, by_id(SINGLE_BY_ID, 0, [b"v"])) for number in range(400))),
], ids=["path hash", "unfolds too far"])
def test_a_whole_file_that_cannot_be_loaded_is_not_repaired(folder, data):
    (folder / "dump.rdb").write_bytes(data)
    found = subprocess.run([settings.CORONET, "check", "rdb", folder / "dump.rdb", "--fix"], capture_output=True, text=True, check=False)
    assert found.returncode == 1 and "cannot load it" in found.stdout
    assert (folder / "dump.rdb").read_bytes() == data


@pytest.mark.medium
def test_a_payload_is_refused_before_its_names_are_unpacked(start):
    node = start({"maxmemory": "20mb"})
    names = [bytes([number]) * 1_000_000 for number in range(200)]
    value = payload(with_names(SINGLE_WITH_NAMES, names, [b"v"] * 200, packs_names=False))
    before = node.peak_rss()
    assert ask(node, "RESTORE", "k", 0, value).startswith("OOM")
    assert node.peak_rss() - before < 50 << 20


def test_restored_functions_reach_the_aof_in_a_version_that_redis_7_reads(start, folder):
    node = start({"dir": folder, "appendonly": "yes"})
    ask(node, "FUNCTION", "LOAD", "#!lua name=library\nredis.register_function('one', function() return 1 end)")
    records = ask(node, "FUNCTION", "DUMP")[:-10]
    ask(node, "FUNCTION", "FLUSH")
    assert ask(node, "FUNCTION", "RESTORE", payload(records)) == b"OK"
    node.stop()
    assert ask(start({"dir": folder, "appendonly": "yes"}, binary=settings.REDIS), "FCALL", "one", 0) == 1
