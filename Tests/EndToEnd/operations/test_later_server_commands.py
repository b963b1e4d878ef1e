"""Server and connection commands of Redis 7.2 to 8.8 and Valkey 9.1, beside the server that introduced them."""

import re

import pytest

from support import peers
from support.points import held, reach
from support.resp import ErrorReply, encode, words
from support.server import Server
from support.waiting import wait_for


def peer(binary, directives=()):
    return Server(binary=binary(), directives=directives)


def compare(ours, theirs, script):
    """Every line, or part of one up to a semicolon, has the same reply on both connections."""
    lines = [line.strip() for line in re.split("[;\n]", script) if line.strip()]
    assert {number: (line, ours.command(*words(line))) for number, line in enumerate(lines)} == {
        number: (line, theirs.command(*words(line))) for number, line in enumerate(lines)
    }


def pairs(reply):
    return dict(zip(reply[::2], reply[1::2], strict=True))


LIKE_REDIS8 = """
HOTKEYS GET; HOTKEYS STOP; HOTKEYS RESET; HOTKEYS START; HOTKEYS START METRICS 0; HOTKEYS START METRICS 3 CPU NET X
HOTKEYS START METRICS 1 X; HOTKEYS START METRICS 2 CPU CPU; HOTKEYS START METRICS 2 CPU; HOTKEYS START COUNT 1 X
HOTKEYS START METRICS 1 CPU COUNT 65; HOTKEYS START METRICS 1 CPU DURATION 0; HOTKEYS START METRICS 1 CPU SAMPLE 0
HOTKEYS START METRICS 1 CPU SLOTS 1 1; HOTKEYS START METRICS 1 CPU X; HOTKEYS GET X; HOTKEYS X
HOTKEYS START METRICS 2 CPU NET; HOTKEYS START METRICS 1 CPU; HOTKEYS RESET; HOTKEYS STOP; HOTKEYS STOP; HOTKEYS RESET; HOTKEYS GET
CLUSTER MYSHARDID; CLUSTER SLOT-STATS SLOTSRANGE 0 1; MODULE; MODULE LIST X; CLIENT KILL MAXAGE 0; CLIENT KILL MAXAGE 9999
CLIENT LIST ID x; CLIENT LIST ID 0; CLIENT LIST ID 1 x; CLIENT KILL ID x; CLIENT KILL ID 0
CONFIG SET notify-keyspace-events VITSaocgnmKE; CONFIG GET notify-keyspace-events
"""
LIKE_VALKEY = """
CLIENT CAPA; CLIENT CAPA unknown; CLIENT IMPORT-SOURCE ON; CLIENT IMPORT-SOURCE OFF
CLIENT KILL NOT-ID 0; CLIENT LIST IDLE 0; CLIENT LIST IDLE x; CLIENT LIST FLAGS z; CLIENT LIST NOT-FLAGS z; CLIENT LIST CAPA z
CLIENT LIST NOT-CAPA z; CLIENT LIST DB x; CLIENT LIST DB 99; CLIENT LIST NOT-DB 99; CLIENT LIST NOT-USER z; CLIENT LIST NOT-TYPE z
CLIENT LIST MAXAGE 0; CLIENT LIST TYPE; CLIENT LIST NOT-IDLE 1; CLIENT LIST NAME ""; CLIENT LIST TYPE primary
COMMANDLOG GET 1 x; COMMANDLOG GET -2 slow; COMMANDLOG LEN x; COMMANDLOG GET 1; COMMANDLOG RESET large-reply; COMMANDLOG LEN LARGE-REPLY
CLUSTERSCAN 0; CLUSTER FLUSHSLOT 1; BGSAVE CANCEL; BGSAVE CANCEL X; SHUTDOWN SAFE ABORT
"""


@pytest.mark.parametrize("binary, script", [(peers.redis8, LIKE_REDIS8), (peers.valkey9, LIKE_VALKEY)], ids=["redis8", "valkey"])
def test_replies(start, cores, binary, script):
    with peer(binary) as other, start(cores=cores).connect() as ours, other.connect() as theirs:
        compare(ours, theirs, script)
        assert ours.ask("MODULE", "LIST") == []


def _filtered(server):
    """The names of the clients that each filter lists, and then those that a kill leaves."""
    setups = {
        "plain": ["PING"],
        "library": ["CLIENT SETINFO LIB-NAME lib", "CLIENT SETINFO LIB-VER 1.0", "SELECT 3"],
        "redirected": ["CLIENT CAPA redirect", "CLIENT NO-TOUCH ON", "CLIENT NO-EVICT ON"],
        "user": ["AUTH app x", "MULTI"],
        "subscriber": ["SUBSCRIBE news"],
    }
    with server.connect() as asker:
        asker.ask(*"ACL SETUSER app on nopass +@all".split())
        asker.ask("CLIENT", "SETNAME", "asker")
        clients, ids = [server.connect() for _ in setups], []
        for client, (name, lines) in zip(clients, setups.items(), strict=True):
            ids.append(client.ask("CLIENT", "ID"))
            for line in [f"CLIENT SETNAME {name}", *lines]:
                client.ask(*line.split())
        address = ":".join(map(str, clients[0].socket.getsockname()))
        tests = [f"ID {ids[0]} {ids[2]}", "TYPE pubsub", "USER app", f"ADDR {address}", f"LADDR 127.0.0.1:{server.port}", "IP 127.0.0.1"]
        tests += ["IP 127.0.0", "NAME user", "FLAGS eT", "FLAGS ex", "FLAGS N", "LIB-NAME lib", "LIB-VER 1.0", "DB 3", "CAPA r"]
        tests += [f"NOT-{test}" for test in tests] + ["SKIPME yes", "IDLE 9999", "MAXAGE 9999", f"NOT-ID {ids[0]} DB 0 NOT-TYPE pubsub"]

        def names(*test):
            return sorted(re.findall(rb" name=(\w+)", asker.ask("CLIENT", "LIST", *test)))

        found = [names(*test.split()) for test in tests]
        found += [asker.ask("CLIENT", "KILL", "ID", ids[0], ids[1], ids[2], "NOT-DB", 3, "NOT-CAPA", "r"), names()]
        for client in clients:
            client.close()
        return found


def test_client_filters(start):
    with peer(peers.valkey9) as valkey:
        assert _filtered(start(cores=2)) == _filtered(valkey)


def test_confirmations_are_not_silenced(node, redis):
    """Also behind a reply that another core has yet to give, and after SKIP the next reply arrives."""
    lines = ["GET {a}", "GET {b}", "CLIENT REPLY SKIP", "SUBSCRIBE a", "PING", "CLIENT REPLY OFF", "PSUBSCRIBE b c", "GET {a}", "GET {b}"]
    lines += ["SSUBSCRIBE d", "UNSUBSCRIBE", "PUNSUBSCRIBE b", "SUNSUBSCRIBE", "CLIENT REPLY ON"]
    outputs = []
    for server in (node, redis):
        with server.connect(protocol=3) as connection:
            connection.send(b"".join(encode(*line.split()) for line in lines))
            outputs.append(connection.read_until(b"+OK\r\n"))
    assert outputs[0] == outputs[1] and b"ssubscribe" in outputs[0]


def test_a_replica_redirects_clients_that_understand_it(start, cores):
    primary, other = start(), start()
    script = f"""
        REPLICAOF 127.0.0.1 {primary.port}; GET a; SET a 1; CLIENT CAPA redirect; GET a; SET a 1; DBSIZE; MGET a b; PING; PUBLISH a b
        MULTI; GET a; EXEC; READONLY; GET a; SET a 1; READWRITE; REPLICAOF 127.0.0.1 {other.port}; GET a; REPLICAOF NO ONE; SET a 1
    """
    # The primaries refuse the replicas, so that no reply depends on whether one is loading.
    for server in (primary, other):
        with server.connect() as connection:
            connection.ask("CONFIG", "SET", "requirepass", "secret")
    with peer(peers.valkey9) as valkey, start(cores=cores).connect() as ours, valkey.connect() as theirs:
        compare(ours, theirs, script)


def test_large_requests_and_replies(start, cores):
    """On whichever cores a command runs, it is logged once, with Valkey's sizes, its client, and no secret."""
    value = "x" * 3000
    commands = [("SET", key, value) for key in ("{a}", "{b}")] + [("GET", "{a}"), ("GET", "{b}"), ("MGET", "{a}", "{b}"), ("GET", "none")]
    commands += [
        ("MSET", "{a}1", value, "{b}1", "y"),
        ("SUNION", "{a}2", "{b}" + value),
        ("ECHO", value),
        ("EVAL", "return ARGV[1]", 0, value),
    ]
    commands += [("ACL", "SETUSER", "app", ">" + value)]
    limits = {"commandlog-request-larger-than": 2000, "commandlog-reply-larger-than": 2000}
    logs = []
    with peer(peers.valkey9, limits) as valkey:
        for server in (start(limits, cores=cores), valkey):
            with server.connect() as client:
                client.ask("CLIENT", "SETNAME", "me")
                for command in commands:
                    client.ask(*command)
                entries = [client.ask("COMMANDLOG", "GET", -1, kind) for kind in ("large-reply", "large-request")]
                logs.append([sorted((size, request[0], name) for _, _, size, request, _, name in log) for log in entries])
                assert [b"xxx" in b"".join(entry[3]) for entry in entries[1] if entry[3][0] == b"ACL"] == [False]
                client.ask("CONFIG", "SET", "commandlog-large-request-max-len", 2, "slowlog-log-slower-than", 0)
                client.ask("ECHO", value)
                assert client.ask("COMMANDLOG", "LEN", "large-request") == 2
                assert client.ask("COMMANDLOG", "RESET", "large-request") == b"OK"
                assert client.ask("COMMANDLOG", "GET", 5, "large-request") == []
                assert client.ask("COMMANDLOG", "GET", 1, "slow")[0][3][0] == b"COMMANDLOG"
    assert logs[0] == logs[1]


def test_a_hotkeys_session_counts_like_redis(start, cores):
    commands = [
        ("SET", "{a}big", "x" * 500),
        *[("GET", "{a}big")] * 20,
        *[("INCR", "{b}count")] * 30,
        ("MGET", "{a}big", "{b}count"),
        ("GET", "z"),
    ]
    results = []
    with peer(peers.redis8) as redis8:
        for server in (start(cores=cores), redis8):
            with server.connect() as client:
                client.ask(*"HOTKEYS START METRICS 2 CPU NET COUNT 2".split())
                client.ask("CONFIG", "SET", "maxmemory-samples", 7)
                client.pipeline(commands)
                client.ask("HOTKEYS", "STOP")
                client.ask("GET", "{a}big")
                results.append(pairs(client.ask("HOTKEYS", "GET")[0]))
    ours, theirs = results
    assert list(ours) == list(theirs) and len(ours[b"by-cpu-time-us"]) == 4
    for field in (b"tracking-active", b"sample-ratio", b"selected-slots", b"by-net-bytes"):
        assert ours[field] == theirs[field]


def test_a_hotkeys_session_ends_by_itself_and_hides_keys(start):
    with start(cores=2).connect() as client:
        client.ask(*"HOTKEYS START METRICS 1 NET DURATION 1".split())
        wait_for(lambda: pairs(client.ask("HOTKEYS", "GET")[0])[b"tracking-active"] == 0)
        assert client.ask(*"HOTKEYS START METRICS 1 NET COUNT 2".split()) == b"OK"
        # More keys than a core keeps.
        client.pipeline([("GET", key) for number in range(3000) for key in (f"cold:{number}", ["mine", "theirs", "theirs"][number % 3])])
        assert pairs(client.ask("HOTKEYS", "GET")[0])[b"by-net-bytes"][::2] == [b"theirs", b"mine"]
        client.ask(*"ACL SETUSER app on nopass ~mine +hotkeys".split())
        client.ask("AUTH", "app", "x")
        assert pairs(client.ask("HOTKEYS", "GET")[0])[b"by-net-bytes"][::2] == [b"mine"]
        assert not isinstance(client.ask("HOTKEYS", "COUNT", 3), ErrorReply)


def test_bgsave_cancel(start):
    server = start()
    with server.connect() as client, held(server, "snapshot-slice"):
        client.pipeline([("SET", number, "x") for number in range(2000)])
        assert client.ask("BGSAVE") == b"Background saving started"
        reach(server, "snapshot-slice")
        assert client.ask("BGSAVE", "CANCEL") == b"Background saving cancelled"
        wait_for(lambda: server.info("persistence")["rdb_bgsave_in_progress"] == "0")
        assert server.info("persistence")["rdb_last_bgsave_status"] == "ok"
        assert not list(server.directory.glob("*.rdb"))


def test_the_fields_that_redis_7_4_added(start):
    """Their values are Redis 8's for the same clients."""
    fields = "pubsub_clients watching_clients total_watched_keys total_blocking_keys total_blocking_keys_on_nokey evicted_scripts".split()
    fields += ["client_query_buffer_limit_disconnections", "client_output_buffer_limit_disconnections"]
    seen = []
    with peer(peers.redis8, {"bind": "127.0.0.1"}) as redis8:
        for server in (start({"bind": "127.0.0.1"}, cores=2), redis8):
            with server.connect() as one, server.connect() as two, server.connect() as three, server.connect() as four:
                one.pipeline(
                    ["XGROUP CREATE s g 0 MKSTREAM".split(), ("HSET", "h", "f", 1), "HEXPIRE h 999 FIELDS 1 f".split(), ("WATCH", "a", "b")]
                )
                two.ask("SUBSCRIBE", "news")
                three.send(encode("BLPOP", "{a}", "{b}", 0))
                four.send(encode(*"XREADGROUP GROUP g c BLOCK 0 STREAMS s >".split()))
                wait_for(lambda server=server: server.info("clients")["total_blocking_keys"] == "3")
                info = server.info()
                assert info["listener0"] == f"name=tcp,bind=127.0.0.1,port={server.port}" and int(info["eventloop_cycles"]) > 0
                seen.append([info[field] for field in [*fields, "db0"]] + re.findall(rb"multi=-1 watch=\d+", one.ask("CLIENT", "INFO")))
    assert seen[0] == seen[1]
