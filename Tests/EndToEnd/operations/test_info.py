"""INFO: Redis's sections, fields and order, so that tools that read it by eye, by strstr and by regexp all work."""

import re

import pytest

from support import settings
from support.replication import follow
from support.resp import encode
from support.slots import keys_on_each_core
from support.waiting import wait_for

SECTIONS = ["server", "clients", "memory", "persistence", "stats", "replication", "cpu", "modules", "errorstats", "cluster", "keyspace"]
# redis-cli finds fields with strstr, first match wins: none of ours may contain these anywhere but in their own place.
SEARCHED = ["used_memory:", "connected_clients:", "blocked_clients:", "total_commands_processed:",
            "total_connections_received:", "loading:", "cluster_enabled:", "bgsave_in_progress:", "aof_rewrite_in_progress:"]
# A fork, a page cache and an allocator we do not have may leave their fields out; the tools read none of these.
OPTIONAL = re.compile("^(executable|config_file|monotonic_clock|atomicvar_api|gcc_version|.*_human)$")


def _sections(server, *names) -> dict:
    """Title -> [(field, value)], in the order of the text."""
    with server.connect() as connection:
        text = connection.ask("INFO", *names).decode()
    sections, current = {}, None
    for line in text.split("\r\n"):
        if line.startswith("# "):
            current = sections.setdefault(line[2:], [])
        elif line:
            name, colon, value = line.partition(":")
            assert colon, f"a line without a colon: {line!r}"
            current.append((name, value))
    return sections


@pytest.mark.parametrize("name", SECTIONS)
def test_fields_and_order(node1, redis, name):
    ours, theirs = _sections(node1, name), _sections(redis, name)
    assert list(ours)[:1] == list(theirs)
    our_names = [field for field, _ in ours[list(ours)[0]]]
    their_names = [field for field, _ in theirs[list(theirs)[0]] if not re.match("^(errorstat_|db[0-9])", field)]
    missing = [field for field in their_names if field not in our_names and not OPTIONAL.match(field)]
    assert not missing
    assert [field for field in our_names if field in their_names] == [field for field in their_names if field in our_names]


@pytest.mark.parametrize("names", [[], ["all"], ["everything"], ["default"], ["server", "clients"], ["SERVER"], ["nosuch"]], ids=str)
def test_sections_and_order(node1, redis, names):
    """Ours come after all of Redis's."""
    ours, theirs = list(_sections(node1, *names)), list(_sections(redis, *names))
    assert ours[: len(theirs)] == theirs


def test_searched_fields_are_unique(node1):
    with node1.connect() as connection:
        text = connection.ask("INFO", "everything").decode()
    for field in SEARCHED:
        places = [line for line in text.split("\r\n") if field in line]
        own = [line for line in places if line.startswith(field)]
        allowed = {"bgsave_in_progress:": "rdb_bgsave_in_progress:", "loading:": "async_loading:"}.get(field)
        others = [line for line in places if line not in own and not (allowed and line.startswith(allowed))]
        assert not others, f"{field} also in {others}"
        assert places[0].startswith(field) or allowed


def test_run_id_is_forty_hex_digits(node1):
    info = node1.info("all")
    assert re.fullmatch("[0-9a-f]{40}", info["run_id"])
    assert re.fullmatch("[0-9a-f]{40}", info["master_replid"])


def test_keyspace_line(node, redis):
    for server in (node, redis):
        with server.connect() as connection:
            connection.command("FLUSHALL")
            connection.command("MSET", "a", 1, "b", 2, "c", 3)
            connection.command("EXPIREAT", "a", 4102444800)
            connection.command("SELECT", 3)
            connection.command("SET", "x", 1)
    ours, theirs = _sections(node, "keyspace")["Keyspace"], _sections(redis, "keyspace")["Keyspace"]
    blank = re.compile("avg_ttl=[0-9]+|,subexpiry=0")
    assert [(db, blank.sub("", value)) for db, value in ours] == [(db, blank.sub("", value)) for db, value in theirs]


def test_counters_count(start):
    server = start()
    before = server.info("stats")
    with server.connect() as connection:
        connection.pipeline([("SET", "k", "v"), ("GET", "k"), ("GET", "missing"), ("NOSUCH",), ("INCR", "k")])
    after = server.info("stats")

    def grown(name):
        return int(after[name]) - int(before[name])

    assert grown("keyspace_hits") == 1
    assert grown("keyspace_misses") == 1
    assert grown("total_error_replies") == 2
    assert grown("total_commands_processed") >= 4
    assert grown("total_connections_received") >= 1
    assert grown("total_net_input_bytes") > 0 and grown("total_net_output_bytes") > 0


COUNTED = [
    "SETBIT bits 5 0", "SETBIT bits 5 0", "SETBIT bits 5 1", "SETBIT bits 100 0", "SETRANGE range 3 x", "SETRANGE range 1 x",
    "BITFIELD fields SET u8 0 0 SET u8 8 1 GET u8 0", "BITFIELD fields SET u8 0 0", "BITFIELD fields SET u8 200 0",
    "APPEND bits x", "SET a 1", "RENAME a b", "RENAME b c", "RENAME c d", "RENAME d e", "COPY e f", "COPY e f REPLACE NOSUCH",
    "COPY e nosuch REPLACE", "BITOP NOT x e f", "BITOP NOSUCH x e f", "BITOP OR x e f", "BITOP OR x nosuch nosuch2", "SWAPDB 0 1",
    "SWAPDB 1 0", "MSETNX e 1 g 2", "MSETNX g 1 h 2", "COPY e e", "COPY e e REPLACE", "COPY e e DB 1",
    "DEL e f g h nosuch",
]


def test_changes_hits_and_misses_are_those_of_redis(node, redis):
    """What save points and hit ratios go by."""
    fields = ["rdb_changes_since_last_save", "keyspace_hits", "keyspace_misses"]

    def counted(server):
        with server.connect() as connection:
            for command in ("FLUSHALL", "SAVE", "CONFIG RESETSTAT"):
                connection.command(*command.split())
            counts = []
            for line in COUNTED:
                reply = connection.command(*line.split())
                info = server.info()
                counts.append((line, reply, *(int(info[field]) for field in fields)))
            return counts

    assert counted(node) == counted(redis)


def test_command_and_error_statistics(start):
    server = start()
    with server.connect() as connection:
        connection.pipeline([("SET", "k", "v"), ("SET", "k"), ("INCR", "k"), ("CONFIG", "GET", "save"), ("NOSUCH",)])
        text = connection.ask("INFO", "commandstats", "errorstats").decode()
    assert re.search(r"cmdstat_set:calls=1,usec=\d+,usec_per_call=[\d.]+,rejected_calls=1,failed_calls=0\r\n", text)
    assert re.search(r"cmdstat_incr:calls=1,usec=\d+,usec_per_call=[\d.]+,rejected_calls=0,failed_calls=1\r\n", text)
    assert re.search(r"cmdstat_config\|get:calls=1,", text)
    assert re.search(r"errorstat_ERR:count=3\r\n", text)


def test_what_does_not_belong_into_a_transaction_has_failed(start, redis):
    """It is executed there, and not refused before; the transaction goes on."""
    def counted(server):
        with server.connect() as connection:
            connection.command("CONFIG", "RESETSTAT")
            replies = connection.pipeline([("MULTI",), ("MULTI",), ("WATCH", "k"), ("WATCH",), ("DISCARD",)])
            text = connection.ask("INFO", "commandstats", "errorstats").decode()
        return replies, sorted(re.sub("usec.*?rejected", "rejected", line) for line in re.findall(r"cmdstat_(?:multi|watch).*|errorstat.*", text))

    assert counted(start()) == counted(redis)


def test_a_call_that_has_to_wait_is_counted_once(start):
    server = start(cores=2)
    with server.connect() as connection:
        connection.pipeline([(*command, key) for key in keys_on_each_core(2, 1) for command in (("GET",), ("WATCH",))])
        assert "cmdstat_watch:calls=2," in connection.ask("INFO", "commandstats").decode()


def test_what_several_cores_answer_is_one_call(start, cores):
    server = start(cores=cores)
    with server.connect() as connection:
        connection.pipeline([("SET", "k", "v"), ("SCAN", 0, "COUNT", 100), ("RANDOMKEY",), ("MGET", "a", "b", "c"), ("DBSIZE",)])
        text = connection.ask("INFO", "commandstats").decode()
    assert {int(calls) for calls in re.findall(r"cmdstat_\w+:calls=(\d+)", text)} == {1}


def test_reset_of_statistics(start):
    server = start()
    with server.connect() as connection:
        connection.pipeline([("GET", "missing"), ("NOSUCH",), ("CONFIG", "RESETSTAT")])
    info = server.info("all")
    assert info["keyspace_misses"] == "0" and info["total_error_replies"] == "0"
    assert "cmdstat_get" not in info and "errorstat_ERR" not in info


def test_the_longest_turn_tells_how_long_clients_were_not_heard(start, cores):
    server = start(cores=cores, directives=[("enable-debug-command", "yes")])

    def longest() -> int:
        return int(server.info("everything")["longest_turn_usec"])

    with server.connect() as connection:
        # What is executed behind something slow looks at the clock again: the turn is as long all the same.
        connection.pipeline([("DEBUG", "SLEEP", "0.5"), ("GET", "k")])
        assert longest() >= 500_000
        connection.ask("CONFIG", "RESETSTAT")
    if settings.TIMED:
        assert 0 < longest() < 500_000


def test_the_peak_has_seen_what_came_and_went(start, cores):
    server = start(cores=cores)
    with server.connect() as connection:
        connection.ask("SET", "k", "v" * 20_000_000)
        connection.ask("DEL", "k")
    assert int(server.info("memory")["used_memory_peak"]) > 20_000_000


def test_what_nobody_read_was_not_sent(start):
    server = start()

    def sent() -> int:
        return int(server.info("stats")["total_net_output_bytes"])

    with server.connect() as connection:
        connection.ask("SET", "k", "v" * 50_000_000)
    with server.connect(receive_buffer=4096) as connection:
        connection.send(encode("GET", "k"))
        connection.read_until(b"v" * 100)
    wait_for(lambda: server.info("clients")["connected_clients"] == "1", "the client is still there")
    assert sent() < 40_000_000
    with server.connect() as connection:
        connection.ask("GET", "k")
    assert 50_000_000 < sent() < 90_000_000


@pytest.mark.parametrize("binary", [None, settings.REDIS], ids=["coronet", "redis"])
def test_who_does_not_speak_the_protocol_gets_an_error_that_counts(start, binary):
    server = start(binary=binary)
    with server.connect() as connection:
        connection.send(b"*x\r\n")
        assert connection.read_to_close().startswith(b"-ERR Protocol error")
    assert server.info("errorstats")["errorstat_ERR"] == "count=1"
    assert server.info("stats")["total_error_replies"] == "1"


@pytest.mark.parametrize("binary", [None, settings.REDIS], ids=["coronet", "redis"])
def test_who_is_not_let_in_is_no_connection(start, binary):
    server = start(binary=binary)
    with server.connect() as connection:
        assert connection.ask("CONFIG", "SET", "maxclients", 1) == b"OK"
        before = connection.ask("INFO", "stats").decode()
        with server.connect() as late:
            assert late.read_to_close().startswith(b"-ERR max number of clients")
        after = connection.ask("INFO", "stats").decode()
    received = [re.search(r"total_connections_received:(\d+)", text)[1] for text in (before, after)]
    assert received[0] == received[1]


@pytest.mark.parametrize("binary", [None, settings.REDIS], ids=["coronet", "redis"])
def test_a_replica_is_no_client_but_its_primary_is(start, binary):
    primary = start({"repl-diskless-sync-delay": 0}, binary=binary)
    replica = follow(start(binary=binary), primary)
    wait_for(lambda: primary.info("clients")["connected_clients"] == "1", "the replica is counted")
    wait_for(lambda: replica.info("clients")["connected_clients"] == "2", "the primary is not counted")
