"""What Redis 8.8 and Valkey 9.1 accept in their configuration and ACL files starts a node, and has its effect."""

import re
import shlex
import subprocess

import pytest

from support import peers, settings
from support.resp import ErrorReply
from support.waiting import wait_for
from test_later_server_commands import pairs, peer

PEERS = pytest.mark.parametrize("binary", [peers.redis8, peers.valkey9], ids=["redis8", "valkey"])


def check(folder, text):
    """Why a node does not start with this file; empty if it does."""
    (folder / "check.conf").write_text(text)
    result = subprocess.run([settings.CORONET, "node", "check.conf", "--check-config"], capture_output=True, text=True, cwd=folder)
    return (result.stdout + result.stderr) * (result.returncode != 0)


@PEERS
def test_every_directive_with_every_choice(folder, binary):
    with peer(binary) as other, other.connect() as client:
        values = {name.decode(): value.decode() for name, value in pairs(client.ask("CONFIG", "GET", "*")).items()}
        # An empty list is written by leaving the line out.
        defaults = "".join(f'{name} "{value}"\n' for name, value in values.items() if value or not name.endswith("of"))
        assert check(folder, defaults) == ""
        choices = {
            (name, word) for name, value in values.items() if value in ("yes", "no") and name != "supervised" for word in ("yes", "no")
        }
        for name, value in values.items():
            # Only a directive with a word for its value can be a choice, and a wrong one makes the peer list them.
            if re.fullmatch("[a-z-]+", value):
                listed = re.search("one of the following: (.*)", str(client.ask("CONFIG", "SET", name, "?")))
                choices |= {(name, word) for word in listed[1].split(", ")} if listed else set()
    assert len(choices) > 100
    # The last line of a directive counts, so all are read without being in force together.
    assert check(folder, "".join(f"{name} {word}\n" for name, word in sorted(choices)) + defaults) == ""


@PEERS
def test_files_that_a_peer_has_written(start, folder, binary):
    """CONFIG REWRITE, and ACL SAVE with a rule for every command, subcommand and category."""
    file, users = folder / "peer.conf", folder / "users.acl"
    file.write_text("maxmemory-policy allkeys-lru\n")
    users.write_text("")
    other = peer(binary, {"aclfile": users})
    line = other.arguments()
    other.arguments = lambda: [line[0], str(file), *line[1:]]
    with other, other.connect() as client:
        names = [name.decode() for name in client.ask("COMMAND", "LIST")]
        categories = [name.decode() for name in client.ask("ACL", "CAT")]
        for user, rules in {"commands": [f"+{name}" for name in names], "categories": [f"-@{name}" for name in categories]}.items():
            assert client.ask("ACL", "SETUSER", user, "on", "nopass", "~*", *rules) == b"OK"
        client.ask("ACL", "SETUSER", "limited", "db=1,2", "(resetdbs +get)")
        assert client.pipeline([("CONFIG", "SET", "maxmemory", "1gb"), ("ACL", "SAVE"), ("CONFIG", "REWRITE")]) == [b"+OK\r\n"] * 3
    assert check(folder, "".join(f'rename-command {name} ""\n' for name in names if "|" not in name)) == ""
    with start([("include", file), ("port", other.port)], port=other.port).connect() as client:
        assert client.ask("CONFIG", "GET", "maxmemory") == [b"maxmemory", b"1073741824"]
        assert client.ask("ACL", "DRYRUN", "commands", "GET", "a") == b"OK"
        assert isinstance(client.ask("ACL", "SETUSER", "commands", "-flushal"), ErrorReply)


@pytest.mark.parametrize(
    "name, given, kept",
    [("save", "''", ""), ("save", '""', ""), ("save", "'60' \"5\"", "60 5"), ("shutdown-on-sigint", "'nosave'  now", "nosave now")],
)
def test_a_list_in_one_argument_has_quotes_of_its_own(start, name, given, kept):
    with start({name: given}).connect() as client:
        assert client.ask("CONFIG", "GET", name)[1].decode() == kept


def test_logfmt(start):
    line = start({"log-format": "logfmt"}).wait_for_log(re.compile(".*level=notice.*\n"))[0]
    fields = dict(word.split("=", 1) for word in shlex.split(line))
    assert fields["level"] == "notice" and fields["message"] and fields["time"]


DATABASE_USES = [
    "GET a",
    "SELECT 1",
    "SET a 1",
    "SELECT 3",
    "MOVE a 3",
    "COPY a b DB 3",
    "COPY a b DB 2",
    "SWAPDB 1 3",
    "SWAPDB 1 2",
    "FLUSHALL",
    "FLUSHDB",
    "KEYS *",
    "PING",
    "EVAL redis.call('select',3) 0",
    "EVAL redis.call('select',2);redis.call('get','a') 0",
    "SELECT 2",
    "GET a",
    "SET a 1",
    "EVAL redis.call('set','a',1) 0",
    "SELECT 1",
    "MULTI",
    "SELECT 2",
    "SET queued 1",
]


def test_a_user_of_some_databases(start):
    verdicts = []
    with peer(peers.valkey9) as valkey:
        for server in (start(cores=2), valkey):
            with server.connect() as client:
                client.ask(
                    *"ACL SETUSER app on nopass ~* +@all db=1".split(), "(db=1,2 ~* +@read +select +copy +swapdb +eval +@transaction)"
                )
                client.ask("AUTH", "app", "x")
                verdicts.append([(line, isinstance(client.ask(*line.split()), ErrorReply)) for line in DATABASE_USES[:-1]])
                # Refused when it is queued or when it runs.
                client.pipeline([DATABASE_USES[-1].split(), ("EXEC",), ("SELECT", 2)])
                assert client.ask("GET", "queued") is None
    assert verdicts[0] == verdicts[1]


@pytest.mark.parametrize("policy", ["allkeys-lrm", "volatile-lrm"])
def test_lrm_evicts_what_is_read_but_not_written(start, policy):
    server = start({"maxmemory-policy": policy, "maxmemory-samples": 64})
    read, written = ([f"{kind}:{number}" for number in range(200)] for kind in ("read", "written"))
    with server.connect() as client:
        client.pipeline([("SET", key, "x" * 20_000, "EX", 9999) for key in read + written] + [("SET", "permanent", 1)])
        wait_for(lambda: client.ask("OBJECT", "IDLETIME", written[-1]) >= 1)
        client.pipeline([("SETRANGE", key, 0, "y") for key in written] + [("STRLEN", key) for key in read])
        assert client.ask("OBJECT", "IDLETIME", read[0]) >= 1

        def has_evicted_enough():
            client.ask("CONFIG", "SET", "maxmemory", int(server.info("memory")["used_memory"]) - 200_000)
            return client.ask("EXISTS", *read) < 170

        wait_for(has_evicted_enough)
        assert client.ask("EXISTS", *written) == 200
        assert policy == "allkeys-lrm" or client.ask("EXISTS", "permanent") == 1


WRITES = """
SET {a} 1; SET {a} 2; SET {a} 3 NX; APPEND {a} 1; INCR {a}; GETSET {a} 1; SETEX {a} 99 1; RPUSH {b} 1; MSET {a} 1 {b} 1 {b}new 1
SADD {b}s 1; SUNIONSTORE {a} {b}s; SUNIONSTORE {a} {b}s; SUNIONSTORE {b} {b}s; ZUNIONSTORE {a} 1 {b}s; SORT {b}s STORE {a}
COPY {b} {a} REPLACE; RENAME {b}new {a}; SET {a}x 1; RENAME {a}x {a}; BITOP NOT {b} {a}; SUNIONSTORE {b} none
HSET h f 1 g,| 2 i 3; HSETNX h j 1; HDEL h f none; HINCRBY h n 1; HINCRBYFLOAT h n 1; HEXPIRE h 99 FIELDS 2 i none; HPERSIST h FIELDS 2 i j
HSETEX h EX 99 FIELDS 1 k 1; HGETEX h PERSIST FIELDS 2 k j; HGETDEL h FIELDS 2 k none; HPEXPIRE h 0 FIELDS 1 i
"""


@pytest.mark.parametrize("classes", ["EAocSTIV", "Kc", "hS"])
def test_newer_notification_classes(start, cores, classes):
    def messages(server):
        found = []
        with server.connect() as writer, server.connect() as subscriber:
            subscriber.ask("PSUBSCRIBE", "__*")
            for line in filter(str.strip, re.split("[;\n]", WRITES)):
                writer.ask(*line.split())
                # Another core's events may leave after the reply, but before it answers INFO.
                writer.ask("INFO", "server")
                writer.ask("PUBLISH", "__end", "")
                found.append((line, sorted(iter(subscriber.read, b"*4\r\n$8\r\npmessage\r\n$3\r\n__*\r\n$5\r\n__end\r\n$0\r\n\r\n"))))
        return found

    directives = {"notify-keyspace-events": classes}
    with peer(peers.redis8, directives) as redis8:
        ours, theirs = messages(start(directives, cores=cores)), messages(redis8)
    # Redis's A includes `new`.
    theirs = [(line, [message for message in events if b"__:new\r" not in message]) for line, events in theirs]
    assert ours == theirs and any(events for _, events in ours)
