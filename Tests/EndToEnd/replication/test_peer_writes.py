"""Everything that Redis 7.0, Redis 8 and Valkey 9 put into a replication stream or an AOF."""

import random
import shutil

import pytest

from support import peers, settings
from support.append_log import refuses_to_start, run_check
from support.peer_writes import ELSEWHERE, REFUSED, peer_writes
from support.replication import ScriptedPrimary, ask, follow, position, syncs
from support.resp import ErrorReply, encode, parse
from support.waiting import wait_for

LIBRARY = "#!lua name=shop\nredis.register_function('one', function() return 1 end)"
SCRIPT = "redis.call('SET', KEYS[1], 1) return redis.call('INCR', KEYS[2])"
LOGGED = {"appendonly": "yes", "appendfsync": "no", "repl-diskless-sync-delay": 0}


def binary(version):
    return {7: lambda: settings.REDIS, 8: peers.redis8, 9: peers.valkey9}[version]()


def run(server, table):
    """The replies to each line, none of which is an error."""
    with server.connect(timeout=60) as connection:
        connection.pipeline([("SET", "dumped", "v"), ("FUNCTION", "LOAD", LIBRARY)])
        words = {"<payload>": connection.ask("DUMP", "dumped"), "<functions>": connection.ask("FUNCTION", "DUMP")}
        words |= {"<library>": LIBRARY, "<script>": SCRIPT}
        replies = {}
        for write in table:
            answers = connection.pipeline([[words.get(word, word) for word in command] for command in write.commands])
            replies[write.line, write.keys[0]] = [parse(answer) for answer in answers]
            assert not any(isinstance(reply, ErrorReply) for reply in replies[write.line, write.keys[0]]), (write.line, answers)
        return replies


def value(connection, key, with_fields):
    """A key's value. `with_fields` is applied to the deadlines of hash fields; None leaves them out."""
    match connection.ask("TYPE", key):
        case b"string":
            text = connection.ask("GET", key)
            # Its encoding and cached count may differ.
            return connection.ask("PFCOUNT", key) if text.startswith(b"HYLL") else text
        case b"list":
            return connection.ask("LRANGE", key, 0, -1)
        case b"set":
            return sorted(connection.ask("SMEMBERS", key))
        case b"zset":
            flat = connection.ask("ZRANGE", key, 0, -1, "WITHSCORES")
            return [(member, round(float(score), 6)) for member, score in zip(flat[::2], flat[1::2], strict=True)]
        case b"hash":
            names = sorted(connection.ask("HKEYS", key))
            deadlines = connection.ask("HPEXPIRETIME", key, "FIELDS", len(names), *names) if with_fields else []
            return names, connection.ask("HMGET", key, *names), [with_fields(deadline) for deadline in deadlines]
        case b"stream":
            groups = [(group[1], group[7]) for group in connection.ask("XINFO", "GROUPS", key)]
            lists = [connection.ask("XPENDING", key, name, "-", "+", 99) for name, _ in groups]
            pending = [[(entry[0], entry[1], entry[3]) for entry in entries] for entries in lists]
            return connection.ask("XRANGE", key, "-", "+"), groups, pending
    return None


def state(server, table, version, exact=True):
    """All keys of the table. Unless `exact`, a deadline that was given as a duration only counts as present."""

    def deadline(millis):
        return millis if exact or not 0 < millis < 3e12 else "soon"

    lines = {key.encode(): write.line for write in table for key in write.keys}
    found = {}
    with server.connect(timeout=60) as connection:
        for database in range(6):
            connection.ask("SELECT", database)
            for key in set(connection.ask("KEYS", "*")) & set(lines):
                held = value(connection, key, deadline if version > 7 else None)
                found[lines[key], database, key] = held, deadline(connection.ask("PEXPIRETIME", key))
        found["functions"] = [library[1] for library in connection.ask("FUNCTION", "LIST")]
    return found


def assert_same(ours, theirs):
    different = {name: (ours.get(name), theirs.get(name)) for name in ours.keys() | theirs.keys() if ours.get(name) != theirs.get(name)}
    assert not different, "\n".join(f"{name}\n  {pair[0]}\n  {pair[1]}" for name, pair in different.items())


def catch_up(replica, primary):
    wait_for(lambda: position(replica) == position(primary) or " is down: " in replica.log_end(5), seconds=60)
    assert " is down: " not in replica.log_end(5)


def tokens(arguments):
    own = {argument.get(b"token", b"").decode().upper() for argument in arguments}
    return own.union(*(tokens(argument.get(b"arguments", [])) for argument in arguments))


@pytest.mark.parametrize("version", [7, 8, 9])
def test_the_table_has_every_write_command_and_option(start, version):
    with start(binary=binary(version)).connect(protocol=3) as connection:
        entries = [entry for top in connection.ask("COMMAND") for entry in [top, *top[9]]]
        docs = {name: connection.ask("COMMAND", "DOCS", name)[name] for name in (entry[0] for entry in entries if b"write" in entry[2])}
    commands = [command for write in peer_writes(version) for command in write.commands]
    missing = []
    for raw, doc in docs.items():
        name = raw.decode().upper().split("|")
        if " ".join(name) not in ELSEWHERE.union(*REFUSED.values()):
            used = {word for command in commands if command[: len(name)] == name for word in command}
            missing += [(name, word) for word in (tokens(doc.get(b"arguments", [])) | set(name)) - used - {""}]
    assert len(docs) > 90 and not missing


@pytest.mark.quick("8")
@pytest.mark.parametrize("version", [7, 8, 9])
def test_a_replica_and_a_load_of_the_aof_equal_the_peer(start, folder, version):
    table, theirs, ours = peer_writes(version), folder / "theirs", folder / "ours"
    for directory in (theirs, ours):
        directory.mkdir()
    primary = start({**LOGGED, "dir": theirs}, binary=binary(version))
    replica = follow(start({**LOGGED, "dir": ours}, cores=2), primary)
    wait_for(lambda: replica.info("persistence")["aof_rewrite_in_progress"] == "0")
    # FLUSHALL makes Redis kill a snapshot process that has not exited yet, and drop its replica.
    wait_for(lambda: primary.info("persistence")["rdb_bgsave_in_progress"] == "0")
    run(primary, table)
    catch_up(replica, primary)
    wanted = state(primary, table, version)
    assert_same(state(replica, table, version), wanted)
    assert syncs(primary) == (1, 0)
    assert_same(state(follow(start(cores=2), primary), table, version), wanted)
    replica.stop()
    primary.stop()
    assert run_check(theirs / "appendonlydir").stdout.splitlines()[-1] == "valid"
    shutil.copytree(theirs, folder / "copy")
    for directory, cores in [(theirs, 2), (folder / "copy", 1), (ours, 2)]:
        node = start({**LOGGED, "dir": directory}, cores=cores)
        assert_same(state(node, table, version), wanted)
        node.stop()
        assert "skipped" not in node.whole_log()


@pytest.mark.parametrize("version", [8, 9])
def test_clients_get_the_replies_and_events_of_the_peer(start, version):
    table = [write for write in peer_writes(version) if write.is_for_clients and not write.is_random and write.line[0] in "89"]
    # Redis and Valkey disagree about the events of a deadline in the past; Coronet follows Redis.
    directives = {"notify-keyspace-events": "EA"}
    seen = []
    for server in start(directives, cores=2), start(directives, binary=binary(version)):
        with server.connect() as listener:
            listener.ask("PSUBSCRIBE", "__keyevent@0__:*")
            replies = run(server, table)
            ask(server, "MSET", "{a}end", 1, "{b}end", 1)
            events = {}
            while not {b"{a}end", b"{b}end"} <= events.keys():
                _, _, channel, key = parse(listener.read())
                events.setdefault(key, []).append(channel.split(b":")[1])
        named = {(write.line, key): sorted(events.get(key.encode(), [])) for write in table for key in write.keys}
        seen.append((replies, state(server, table, version, exact=False), named if version == 8 else {}))
    for ours, theirs in zip(*seen, strict=True):
        assert_same(ours, theirs)


def test_redis_7_follows_the_newer_commands(start, cores):
    """They are journaled as older ones. Only the deadline of a hash field has no such form."""
    table = [write for version in (8, 9) for write in peer_writes(version) if write.is_for_clients and write.line[0] == str(version)]
    table = [write for write in table if not any(word in write.line for word in ("EXPIRE", "HSETEX $a FIELDS"))]
    primary = start(cores=cores)
    replica = follow(start({"propagation-error-behavior": "panic"}, binary=settings.REDIS), primary)
    for number, write in enumerate(table):
        write.commands = [[f"{word}:{number}" if word in write.keys else word for word in command] for command in write.commands]
        write.keys = [f"{key}:{number}" for key in write.keys]
    run(primary, table)
    catch_up(replica, primary)
    assert_same(state(replica, table, 7), state(primary, table, 7))


def test_in_scripts_and_transactions(start):
    table = [write for write in peer_writes(8) if write.is_for_clients and not write.is_random and write.line[0] == "8"]
    plain, node = start(cores=1), start(cores=2)
    run(plain, table)
    with node.connect(timeout=60) as connection:
        for number, write in enumerate(table):
            if number % 2:
                connection.pipeline([["MULTI"], *write.commands, ["EXEC"]])
            else:
                for command in write.commands:
                    connection.ask("EVAL", "return server.call(unpack(ARGV))", 3, *write.keys, *command)
        connection.ask("FUNCTION", "LOAD", LIBRARY)
    assert_same(state(node, table, 8, exact=False), state(plain, table, 8, exact=False))


MISTAKES = """
    HSETEX h EX -1 FIELDS 1 a 1; HSETEX h EX x FIELDS 1 a 1; HSETEX h EX 99999999999999 FIELDS 1 a 1; HSETEX h EX 1 PX 1 FIELDS 1 a 1
    HSETEX h FNX FXX FIELDS 1 a 1; HSETEX h FIELDS 2 a 1; HSETEX h FIELDS 0 a 1; HSETEX h FIELDS 1 a 1 b; HSETEX h PERSIST FIELDS 1 a 1
    HSETEX h FIELDS 1 a 1 FIELDS 1 a 1; HSETEX h FIELDS 1 a 1 EX; HSETEX h FNX EX 1 FIELDS; HSETEX text FIELDS 1 a 1
    HGETEX h EX 1 PERSIST FIELDS 1 a; HGETEX h KEEPTTL FIELDS 1 a; HGETEX h FIELDS 2 a; HGETEX text FIELDS 1 a; HGETEX none EX 1 FIELDS 1 a
    HGETDEL h FIELDS 2 b; HGETDEL h FIELDS 0 b; HGETDEL h F 1 b; HGETDEL text FIELDS 1 b; HGETDEL none FIELDS 1 b
    MSETEX 0 a 1; MSETEX x a 1; MSETEX 2 a 1; MSETEX 1 a 1 GET; MSETEX 1 a 1 EX 0; MSETEX 1 a 1 NX XX; MSETEX 9223372036854775807 a 1
    SET text x IFDEQ 1; SET none x IFDEQ 1; SET text x XX IFEQ x; SET h x IFDNE 0123456789abcdef; DIGEST none; DIGEST h
    DELEX text IFDNE 12; DELEX none FOO y; DELEX none FOO; DELEX text FOO y; DELEX h IFEQ y
    BITOP DIFF d a; BITOP DIFF1 d a; BITOP ANDOR d a; BITOP ONE d h; BITOP DIFF d text h; BITOP ONE d none
    XDELEX s DELREF ACKED IDS 1 2; XDELEX s IDS 2 2; XDELEX s IDS 1 2 3; XDELEX s IDS 0 2; XDELEX s IDS 1 x; XDELEX h IDS 1 1
    XACKDEL none g IDS 1 x; XACKDEL s g IDS 1 x; XADD s DELREF KEEPREF 8 a b; XTRIM s DELREF ACKED MAXLEN 1; XADD s ACKED MAXLEN 1
    XNACK s no FAIL IDS 1 3; XNACK s g X IDS 1 3; XNACK s g FAIL X 1 3; XNACK s g FAIL IDS 2 3; XNACK s g FAIL IDS 0 3
    XNACK s g FAIL IDS 1 3 RETRYCOUNT -1; XNACK s g FAIL FORCE FORCE FORCE; XNACK s g FAIL IDS 1 x
    XCFGSET s; XCFGSET none X; XCFGSET h IDMP-MAXSIZE 1; XCFGSET s IDMP-MAXSIZE; XCFGSET s IDMP-MAXSIZE x; XCFGSET s IDMP-MAXSIZE 0
    XCFGSET s IDMP-DURATION 86401; XCFGSET s IDMP-DURATION 1 IDMP-DURATION 1; XCFGSET s IDMP-MAXSIZE 1 IDMP-MAXSIZE 1; XCFGSET s X 1
    XIDMPRECORD s p i x; XIDMPRECORD s p i 99; XIDMPRECORD none p i 1; XADD s IDMP p i 1-1 f v; XADD s IDMP p i IDMPAUTO p * f v
    XADD s IDMP p i *; XADD s MAXLEN 1 IDMP p; XTRIM s MAXLEN 1 IDMPAUTO p; XADD none NOMKSTREAM IDMP p i * f v; XREAD CLAIM 1 STREAMS s 0
    XREADGROUP GROUP g c CLAIM x STREAMS s >; XREADGROUP GROUP g c CLAIM -1 STREAMS s >
"""


def test_errors_command_facts_and_digests_are_those_of_redis_8(start):
    commands = [part.split() for line in MISTAKES.strip().splitlines() for part in line.split(";")]
    # Every branch of XXH3, and the ends of its stripes and blocks.
    for length in [*range(0, 20), 32, 33, 64, 65, 96, 97, 128, 129, 143, 144, 240, 241, 256, 257, 1024, 1025, 1088, 2048, 5000]:
        commands += [["SET", "long", random.Random(length).randbytes(length)], ["DIGEST", "long"]]
    names = ["DELEX", "DIGEST", "MSETEX", "HGETDEL", "HGETEX", "HSETEX", "XACKDEL", "XDELEX", "XNACK", "INCREX", "XCFGSET", "XIDMPRECORD"]
    seen = []
    for server in start(cores=2), start(binary=peers.redis8()):
        with server.connect() as connection:
            connection.pipeline([("SET", "text", "v"), ("HSET", "h", "a", 1), ("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM")])
            found = {(number, str(command)[:80]): connection.ask(*command) for number, command in enumerate(commands)}
            for entry in connection.ask("COMMAND", "INFO", *names):
                found[entry[0]] = entry[1], set(entry[2]), entry[3:6], set(entry[6]), entry[8][0][-4:]
            seen.append(found)
    assert_same(*seen)


def test_comparing_a_value_needs_the_right_to_read_it(start):
    node = start()
    ask(node, "SET", "secret", "v")
    ask(node, "ACL", "SETUSER", "writer", "on", "nopass", "+@all", "%W~*")
    with node.connect() as connection:
        connection.ask("AUTH", "writer", "any")
        for line in ["DELEX secret IFEQ v", "DELIFEQ secret v", "SET secret w IFDNE 0123456789abcdef", "DIGEST secret"]:
            assert connection.ask(*line.split()).startswith("NOPERM"), line
        assert "only from a primary" in connection.ask("TRIMSLOTS", "RANGES", 1, 0, 16383)
        assert connection.ask("DELEX", "secret") == 1


# What is not understood

LATER = [
    "LATER k", "CLUSTER LATER", "XGROUP LATER k g", "FUNCTION LATER", "FUNCTION LOAD #!js", "XADD k LATER MAXLEN 5 1-1 f v",
    "XTRIM k MAXLEN 1 LATER", "XDEL k 1 LATER", "XACK k g LATER 1", "XCLAIM k g c 0 1 LATER", "XSETID k 1 LATER 1",
    "XDELEX k LATER IDS 1 1",
    "XGROUP CREATE k g 0 LATER", "XNACK k g FAIL IDS 1 1 LATER", "HSET k LATER f v", "HSETEX k LATER FIELDS 1 f v", "MSET k v LATER",
    "HPEXPIREAT k 1 LATER FIELDS 1 f", "HPERSIST k LATER FIELDS 1 f", "MSETEX 1 k v LATER", "PEXPIREAT k 1 LATER", "ZADD k LATER LATER 1 m",
    "ZUNIONSTORE k 1 z AGGREGATE LATER", "ZRANGESTORE k z 0 1 LATER", "GEOADD k LATER 1 1 m", "SORT l LATER STORE k", "LPOP k 1 LATER",
    "GEOSEARCHSTORE k z FROMLONLAT 1 1 BYLATER 1 m", "LMOVE k l LATER LEFT", "LINSERT k LATER a b", "BITFIELD k LATER u8 0",
    "COPY k l LATER", "RESTORE k 0 damaged", "FLUSHALL LATER", "INCRBY k 1.5", "TRIMSLOTS LATER 1 0 1", "DELEX k LATER v",
    "FUNCTION RESTORE damaged",
]


@pytest.mark.quick("LATER k-*", "XGROUP LATER*", "FUNCTION LOAD*")
@pytest.mark.parametrize("record, reason", [
    *((line, line.split()[0]) for line in LATER), ("JSON.SET k $ 1", "modules are not supported"),
    *((f"{names[0]} k 0 v", f"{kind} are not supported") for kind, names in REFUSED.items()),
])
def test_an_aof_is_refused_by_the_node_and_by_check_alike(folder, record, reason):
    (folder / "appendonly.aof").write_bytes(encode("SET", "before", 1) + encode(*record.split()) + encode("SET", "after", 1))
    found = run_check(folder / "appendonly.aof")
    assert found.returncode == 1 and reason in found.stdout and found.stdout.splitlines()[-1] != "valid"
    log = refuses_to_start(folder)
    assert f"offset {len(encode('SET', 'before', 1))}: " in log and reason in log


@pytest.mark.parametrize("record, reason", [
    ("XADD k LATER MAXLEN 5 1-1 f v", "'XADD' in a form"), ("CLUSTER LATER", "'CLUSTER' in a form"),
    ("ARSET k 0 v", "arrays are not supported"), ("VADD k VALUES 1 1 e", "vector sets are not supported"),
])
def test_a_replica_stops_before_it(start, record, reason):
    replica = start(cores=2)
    with ScriptedPrimary(replica) as primary:
        primary.full_sync(stream=encode("SET", "before", 1) + encode(*record.split()) + encode("SET", "after", 1))
        replica.wait_for_log(reason)
        assert ask(replica, "MGET", "before", "after") == [b"1", None]


# Their slot migrations


def peer_cluster(start, folder, version):
    """Two primaries; the first has the slot of {b}, 3300, and the second that of {x}."""
    nodes = []
    for name, slots in [("source", (0, 16000)), ("target", (16001, 16383))]:
        (folder / name).mkdir()
        nodes.append(start({**LOGGED, "cluster-enabled": "yes", "dir": folder / name}, binary=binary(version)))
        ask(nodes[-1], "CLUSTER", "ADDSLOTSRANGE", *slots)
    ask(nodes[0], "CLUSTER", "MEET", "127.0.0.1", nodes[1].port)
    wait_for(lambda: all(b"cluster_state:ok" in ask(node, "CLUSTER", "INFO") for node in nodes), seconds=30)
    return nodes


def contents(server):
    with server.connect() as connection:
        return {key: (value(connection, key, int), connection.ask("PEXPIRETIME", key)) for key in connection.ask("KEYS", "*")}


@pytest.mark.quick("9")
@pytest.mark.parametrize("version", [8, 9])
def test_replicas_and_aofs_follow_an_atomic_slot_migration(start, folder, version):
    source, target = primaries = peer_cluster(start, folder, version)
    (folder / "replica").mkdir()
    replicas = [follow(start({**LOGGED, "dir": folder / "replica"}, cores=2), source), follow(start(cores=2), target)]
    with source.connect() as connection:
        connection.pipeline([line.split() for line in [
            "SET {b}text v EX 1000", "HSETEX {b}hash EX 1000 FIELDS 1 f v", "XADD {b}stream 1 f v", "XGROUP CREATE {b}stream g 0",
            "XREADGROUP GROUP g c STREAMS {b}stream >", "RPUSH {b}list a b", "SET {c}stays v", "SET {a}stays v",
        ]])
    if version == 8:
        ask(target, "CLUSTER", "MIGRATION", "IMPORT", 3300, 3301)
    else:
        # A full sync in the middle of the import, which its RDB file mentions.
        ask(source, "DEBUG", "SLOTMIGRATION", "PREVENT-PAUSE", 1)
        ask(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 3300, 3301, "NODE", ask(target, "CLUSTER", "MYID"))
        wait_for(lambda: ask(replicas[1], "DBSIZE") == 4)
        replicas.append(follow(start(cores=2), target))
        ask(source, "DEBUG", "SLOTMIGRATION", "PREVENT-PAUSE", 0)
    wait_for(lambda: ask(replicas[0], "DBSIZE") == 2 and ask(target, "DBSIZE") == 4, "the slot does not move", seconds=30)
    if version == 9:
        assert ask(source, "CLUSTER", "SETSLOT", 0, "STABLE") == ask(source, "CLUSTER", "FLUSHSLOT", 7365) == b"OK"
    wanted = [contents(primary) for primary in primaries]
    assert len(wanted[0]) == (2 if version == 8 else 1)
    for index, replica in enumerate(replicas):
        catch_up(replica, primaries[min(index, 1)])
        assert contents(replica) == wanted[min(index, 1)]
    assert (syncs(source), syncs(target)) == ((1, 0), (len(replicas) - 1, 0))
    for server in [*replicas, *primaries]:
        server.stop()
    for name, data in [("source", wanted[0]), ("target", wanted[1]), ("replica", wanted[0])]:
        assert contents(start({**LOGGED, "dir": folder / name}, cores=2)) == data


@pytest.mark.parametrize("record", ["TRIMSLOTS RANGES 2 3300 3300 15000 16000", "CLUSTER FLUSHSLOT 3300; CLUSTER FLUSHSLOT 15495 ASYNC"])
@pytest.mark.parametrize("in_transaction", [False, True])
def test_dropped_slots_reach_the_aof_as_deletions(start, folder, cores, record, in_transaction):
    replica = start({**LOGGED, "dir": folder}, cores=cores)
    drops = [part.split() for part in record.split(";")]
    with ScriptedPrimary(replica) as primary:
        primary.full_sync(stream=encode("SET", "synced", 1))
        wait_for(lambda: ask(replica, "GET", "synced") == b"1" and replica.info("persistence")["aof_rewrite_in_progress"] == "0")
        commands = [["DEL", "synced"], *(["SET", f"{{{tag}}}{number}", 1] for tag in "abc" for number in range(200))]
        commands += [["MULTI"], *drops, ["EXEC"]] if in_transaction else drops
        commands += [["MSET", "{a}0", 2, "{b}0", 2]]
        primary.link.sendall(b"".join(encode(*command) for command in commands))
        wait_for(lambda: ask(replica, "GET", "{b}0") == b"2", "the replica has stopped")
        assert ask(replica, "DBSIZE") == 202
        replica.stop()
    theirs = start({**LOGGED, "dir": folder}, binary=settings.REDIS)
    assert (ask(theirs, "DBSIZE"), ask(theirs, "MGET", "{a}0", "{b}0")) == (202, [b"2", b"2"])
