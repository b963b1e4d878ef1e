"""CLIENT: what connections know and do to each other."""

import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from support import settings
from support.resp import ConnectionClosed, ErrorReply, encode
from support.waiting import wait_for

# redis-server 7.0.15's fields; ours may add the ones of later versions behind them.
FIELDS = ("id addr laddr fd name age idle flags db sub psub ssub multi qbuf qbuf-free argv-mem multi-mem rbs rbp obl oll "
          "omem tot-mem events cmd user redir resp").split()


def _fields(line: str) -> dict:
    return dict(part.split("=", 1) for part in line.split(" "))


def _own(connection) -> dict:
    return _fields(connection.ask("CLIENT", "INFO").decode().rstrip("\n"))


def test_list_lines(node):
    with node.connect() as one, node.connect(protocol=3) as two:
        one.command("CLIENT", "SETNAME", "one")
        two.command("SELECT", 5)
        text = two.ask("CLIENT", "LIST").decode()
    assert text.endswith("\n") and "\r" not in text
    lines = [_fields(line) for line in text[:-1].split("\n")]
    named = next(line for line in lines if line["name"] == "one")
    names = [name for name in named if name in FIELDS]
    assert names == FIELDS
    assert re.fullmatch(r"127\.0\.0\.1:\d+", named["addr"]) and named["laddr"].endswith(f":{node.port}")
    other = next(line for line in lines if line["cmd"] == "client|list")
    assert other["db"] == "5" and other["resp"] == "3" and other["user"] == "default"


def test_what_another_client_did_last(node):
    """Refused and queued commands count too."""
    with node.connect() as one, node.connect() as two:
        number = str(one.ask("CLIENT", "ID"))
        seen = []
        for words in (["SET", "k"], ["NOSUCH"], ["MULTI"], ["SET", "k", "v"], ["DISCARD"]):
            one.command(*words)
            fields = _fields(two.ask("CLIENT", "LIST", "ID", number).decode().rstrip("\n"))
            seen.append((fields["cmd"], fields["flags"], fields["multi"]))
    assert seen == [("set", "N", "-1"), ("NULL", "N", "-1"), ("multi", "x", "0"), ("set", "x", "1"), ("discard", "N", "-1")]


def test_a_transaction_sees_itself(node, redis):
    seen = []
    for server in (node, redis):
        with server.connect() as connection:
            reply = connection.pipeline([("MULTI",), ("CLIENT", "INFO"), ("EXEC",), ("CLIENT", "INFO")])
            seen.append([re.findall(rb" (?:flags|multi|cmd)=\S+", line) for line in reply[2:]])
    assert seen[0] == seen[1]


def test_a_watched_key_that_has_changed(node, redis):
    """The flag `d`, wherever the key lives: it is there, was not there, is another one, goes, or stays as it is."""
    seen = []
    for server in (node, redis):
        with server.connect() as one, server.connect() as two:
            number = str(one.ask("CLIENT", "ID"))
            for index in range(8):
                one.command("MSET", f"there{index}", 1, f"same{index}", 1)
                for watched, change in (
                        (f"there{index}", ("SET", f"there{index}", 1)), (f"new{index}", ("SET", f"new{index}", 1)),
                        (f"there{index}", ("DEL", f"there{index}")), (f"same{index}", ("SET", f"other{index}", 1))):
                    one.command("WATCH", f"same{index}", watched)
                    seen.append((server, _flags(two, number)))
                    two.command(*change)
                    seen.append((server, _flags(two, number)))
                    one.command("MULTI")
                    seen.append((server, _flags(two, number)))
                    seen.append((server, one.command("EXEC")))
                    seen.append((server, _flags(two, number)))
                one.command("WATCH", f"same{index}")
                one.command("SET", f"same{index}", 2)
                seen.append((server, _own(one)["flags"]))
                one.command("UNWATCH")
                seen.append((server, _own(one)["flags"]))
            for key in one.ask("KEYS", "*"):
                one.command("DEL", key)
    ours, theirs = ([what for server, what in seen if server is asked] for asked in (node, redis))
    assert ours == theirs and {"N", "d", "x", "xd"} <= set(ours)


def test_who_changes_a_watched_key_by_exec_has_not_lost_it(node):
    """Clients that each increment a key of their own succeed always, and are never shown with `d`."""
    ended = threading.Event()

    def increment(key: str) -> int:
        refused = 0
        with node.connect() as client:
            while not ended.is_set():
                refused += client.pipeline([("WATCH", key), ("MULTI",), ("INCR", key), ("EXEC",)])[3] == b"*-1\r\n"
        return refused

    with ThreadPoolExecutor(4) as pool, node.connect() as observer:
        clients = [pool.submit(increment, f"own{index}") for index in range(4)]
        try:
            seen = [observer.ask("CLIENT", "LIST").decode() for _ in range(500)]
        finally:
            ended.set()
        assert [client.result() for client in clients] == [0] * 4
    flags = {_fields(line)["flags"] for text in seen for line in text.splitlines()}
    assert flags and not [letters for letters in flags if "d" in letters], flags


def _flags(connection, number: str) -> str:
    return _fields(connection.ask("CLIENT", "LIST", "ID", number).decode().rstrip("\n"))["flags"]


def test_info_is_the_list_line(node):
    with node.connect() as connection:
        own = _own(connection)
        assert own["cmd"] == "client|info"
        assert int(own["id"]) == connection.ask("CLIENT", "ID")
        listed = connection.ask("CLIENT", "LIST", "ID", own["id"]).decode()
        assert _fields(listed.rstrip("\n"))["addr"] == own["addr"]


def test_list_by_type_and_ids(node):
    with node.connect() as one, node.connect() as two:
        ids = [str(connection.ask("CLIENT", "ID")) for connection in (one, two)]
        listed = one.ask("CLIENT", "LIST", "ID", *ids).decode().splitlines()
        assert [_fields(line)["id"] for line in listed] == ids
        assert len(one.ask("CLIENT", "LIST", "TYPE", "normal").decode().splitlines()) >= 2
        assert one.ask("CLIENT", "LIST", "TYPE", "pubsub") == b""


def test_ids_grow(node):
    with node.connect() as one:
        first = one.ask("CLIENT", "ID")
    with node.connect() as two:
        assert two.ask("CLIENT", "ID") > first


def test_setinfo(node1):
    if node1.is_redis:
        pytest.skip("redis-server 7.0 does not know CLIENT SETINFO")
    with node1.connect() as connection:
        assert connection.command("CLIENT", "SETINFO", "LIB-NAME", "redis-py") == b"+OK\r\n"
        assert connection.command("CLIENT", "SETINFO", "lib-ver", "8.1.0") == b"+OK\r\n"
        own = _own(connection)
        assert own["lib-name"] == "redis-py" and own["lib-ver"] == "8.1.0"
        for words in (["LIB-NAME", "with space"], ["LIB-NAME"], ["NOSUCH", "x"], ["LIB-VER", "new\nline"]):
            assert isinstance(connection.ask("CLIENT", "SETINFO", *words), ErrorReply)


@pytest.mark.parametrize("how", ["id", "addr", "old form", "laddr and id"])
def test_kill(node, how):
    with node.connect() as killer, node.connect() as victim:
        own = _own(victim)
        words, answer = {
            "id": (["ID", own["id"]], 1), "addr": (["ADDR", own["addr"]], 1), "old form": ([own["addr"]], b"OK"),
            "laddr and id": (["LADDR", own["laddr"], "ID", own["id"]], 1),
        }[how]
        assert killer.ask("CLIENT", "KILL", *words) == answer
        with pytest.raises(ConnectionClosed):
            victim.command("PING")
        assert killer.command("PING") == b"+PONG\r\n"


def test_kill_oneself(node):
    with node.connect() as connection:
        own = str(connection.ask("CLIENT", "ID"))
        assert connection.ask("CLIENT", "KILL", "ID", own) == 0, "SKIPME is yes unless said otherwise"
        assert connection.ask("CLIENT", "KILL", "ID", own, "SKIPME", "no") == 1
        with pytest.raises(ConnectionClosed):
            connection.command("PING")


def test_kill_by_type_and_user(start, cores):
    server = start(cores=cores)
    with server.connect() as killer:
        victims = [server.connect() for _ in range(5)]
        for victim in victims:
            victim.command("PING")
        wait_for(lambda: len(killer.ask("CLIENT", "LIST").splitlines()) == 6, "the start-up probe is still connected")
        assert killer.ask("CLIENT", "KILL", "TYPE", "normal", "USER", "default") == 5
        for victim in victims:
            with pytest.raises(ConnectionClosed):
                victim.command("PING")


def test_reply_off_skip_on(node, redis):
    request = b"".join(encode(*words) for words in [
        ["CLIENT", "REPLY", "SKIP"], ["SET", "k", "1"], ["GET", "k"], ["CLIENT", "REPLY", "OFF"], ["SET", "k", "2"], ["PING"],
        ["CLIENT", "REPLY", "SKIP"], ["PING"], ["PING"], ["CLIENT", "REPLY", "ON"], ["GET", "k"], ["ECHO", "end"]])
    received = []
    for server in (node, redis):
        with server.connect() as connection:
            connection.send(request)
            received.append(connection.read_until(b"$3\r\nend\r\n"))
    assert received[0] == received[1]


def test_pause_holds_writes_only(start, cores):
    node = start(cores=cores)
    with node.connect() as pauser, node.connect() as writer, node.connect() as reader:
        pauser.command("SET", "k", "old")
        assert pauser.command("CLIENT", "PAUSE", 600_000, "WRITE") == b"+OK\r\n"
        writer.send(encode("SET", "k", "new"))
        wait_for(lambda: "cmd=set" in pauser.ask("CLIENT", "LIST").decode(), "nobody has asked for it")
        assert reader.ask("GET", "k") == b"old"
        assert writer.read_for(0.1) == b""
        assert pauser.command("CLIENT", "UNPAUSE") == b"+OK\r\n"
        assert writer.read() == b"+OK\r\n"
        assert reader.ask("GET", "k") == b"new"


def test_pause_holds_a_write_that_is_to_be_queued(start, cores):
    node = start(cores=cores)
    with node.connect() as pauser, node.connect() as writer:
        assert pauser.command("CLIENT", "PAUSE", 600_000, "WRITE") == b"+OK\r\n"
        assert writer.command("MULTI") == b"+OK\r\n"
        assert writer.command("GET", "k") == b"+QUEUED\r\n"
        writer.send(encode("SET", "k", "1"))
        wait_for(lambda: "cmd=set" in pauser.ask("CLIENT", "LIST").decode(), "nobody has asked for it")
        assert writer.read_for(0.1) == b""
        assert pauser.command("CLIENT", "UNPAUSE") == b"+OK\r\n"
        assert writer.read() == b"+QUEUED\r\n"


def test_pause_holds_what_a_subcommand_would_change(start, cores):
    node = start(cores=cores)
    with node.connect() as pauser, node.connect() as writer, node.connect() as other:
        assert pauser.command("CLIENT", "PAUSE", 600_000, "WRITE") == b"+OK\r\n"
        writer.send(encode("FUNCTION", "FLUSH"))
        wait_for(lambda: "cmd=function" in pauser.ask("CLIENT", "LIST").decode(), "nobody has asked for it")
        assert isinstance(other.ask("FUNCTION", "HELP"), list)
        assert other.command("FUNCTION", "FOO").startswith(b"-ERR unknown subcommand")
        assert writer.read_for(0.1) == b""
        assert pauser.command("CLIENT", "UNPAUSE") == b"+OK\r\n"
        assert writer.read() == b"+OK\r\n"


def test_pause_of_all_ends_by_itself(node):
    with node.connect() as pauser, node.connect() as other:
        began = time.monotonic()
        pauser.command("CLIENT", "PAUSE", 200)
        assert other.command("GET", "k") == b"$-1\r\n"
        assert time.monotonic() - began > 0.15
        if settings.TIMED:
            assert time.monotonic() - began < 2


def test_no_touch(node1):
    if node1.is_redis:
        pytest.skip("redis-server 7.0 does not know CLIENT NO-TOUCH")
    with node1.connect() as connection:
        assert connection.command("CLIENT", "NO-TOUCH", "on") == b"+OK\r\n"
        assert connection.command("CLIENT", "NO-TOUCH", "off") == b"+OK\r\n"
        assert isinstance(connection.ask("CLIENT", "NO-TOUCH", "maybe"), ErrorReply)


def _evicted_clients(connection) -> int:
    return int(re.search(rb"evicted_clients:(\d+)", connection.ask("INFO", "stats"))[1])


def test_clients_with_large_buffers_go(start):
    """maxmemory-clients: whoever holds most is disconnected, unless CLIENT NO-EVICT says otherwise."""
    server = start({"maxmemory-clients": "4mb"}, cores=2)
    with server.connect() as kept, server.connect() as other:
        kept.command("CLIENT", "NO-EVICT", "on")
        clients = [server.connect() for _ in range(10)]
        for connection in [kept, *clients]:
            connection.send(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1000000\r\n" + b"x" * 800_000)
        wait_for(lambda: _evicted_clients(other) >= 6, "nobody is disconnected")
        time.sleep(1.5)  # another round of each core, one a second: it must disconnect no more than it has to
        evicted = _evicted_clients(other)
        assert 6 <= evicted < 10
        assert len(other.ask("CLIENT", "LIST").splitlines()) == 2 + len(clients) - evicted
        kept.send(b"x" * 200_000 + b"\r\n")
        assert kept.read() == b"+OK\r\n"
        for connection in clients:
            connection.close()
