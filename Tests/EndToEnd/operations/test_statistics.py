"""Fields of CLIENT LIST and INFO follow what they measure, and diagnostics show no password."""

import socket

import pytest

from support import peers
from support.replication import ask, follow
from support.resp import encode, parse
from support.waiting import wait_for


def client_fields(node, number):
    return dict(field.split("=", 1) for field in ask(node, "CLIENT", "LIST", "ID", number).decode().split())


def count(node, name):
    return float(node.info()[name])


def test_client_list_shows_a_client_that_does_not_read(node):
    with node.connect(receive_buffer=4096) as slow:
        number = slow.ask("CLIENT", "ID")
        # A reply can arrive before its core has seen the send complete.
        wait_for(lambda: [client_fields(node, number)[name] for name in ("obl", "oll", "omem", "argv-mem")] == ["0"] * 4)
        slow.ask("SETRANGE", "large", 16 << 20, "x")
        slow.send(encode("GET", "large"))
        fields = wait_for(lambda: (found := client_fields(node, number))["omem"] != "0" and found)
        assert 8 << 20 < int(fields["omem"]) <= int(fields["tot-mem"])
        assert int(fields["oll"]) == -(-int(fields["omem"]) // 16384) and fields["obl"] == "16384"


def test_waiting_clients_are_counted(start, cores):
    node = start(cores=cores)
    requests = [("BLPOP", "k" * 1000, 0), ("BLPOP", "k", 600), ("WAIT", 1, 600_000), ("WAITAOF", 0, 1, 600_000), ("WAIT", 1, 0)]
    clients = [node.connect() for _ in requests]
    numbers = [client.ask("CLIENT", "ID") for client in clients]
    for client, request in zip(clients, requests, strict=True):
        client.send(encode(*request))
    wait_for(lambda: count(node, "blocked_clients") == 5)
    assert count(node, "clients_in_timeout_table") == 3
    assert int(client_fields(node, numbers[0])["argv-mem"]) > 1000
    for client, number in zip(clients, numbers, strict=True):
        with client:
            assert ask(node, "CLIENT", "UNBLOCK", number) == 1
            assert parse(client.read()) in (None, 0, [0, 0])
    assert count(node, "blocked_clients") == count(node, "clients_in_timeout_table") == 0


def test_collections_that_are_freed_in_slices_are_counted(start):
    node = start()
    with node.connect(timeout=60) as client:
        client.ask("ZADD", "large", *(word for n in range(2000) for word in (n, f"{n:050}")))
        client.ask("SADD", "small", 1)
        replies = client.pipeline([("MULTI",), ("UNLINK", "large", "small"), ("INFO", "memory"), ("EXEC",)])
        assert b"lazyfree_pending_objects:1\r\n" in replies[-1]
        wait_for(lambda: count(node, "lazyfree_pending_objects") == 0)
        assert count(node, "lazyfreed_objects") == 1
        client.ask("CONFIG", "RESETSTAT")
        assert count(node, "lazyfreed_objects") == 0


def test_expiry_reports_its_backlog(start):
    node = start()
    with node.connect() as client:
        client.ask("DEBUG", "SET-ACTIVE-EXPIRE", 0)
        client.pipeline([("SET", n, "x", "PX", 1 if n % 2 else 3_600_000) for n in range(2000)])
        wait_for(lambda: 30 < count(node, "expired_stale_perc") < 70)
        client.ask("DEBUG", "SET-ACTIVE-EXPIRE", 1)
        wait_for(lambda: count(node, "expired_keys") == 1000)
        assert count(node, "expired_stale_perc") == 0 and count(node, "expired_time_cap_reached_count") > 0


def test_migrate_reports_its_connection_and_restore_its_checks(start):
    source, target = start(), start()
    assert count(source, "migrate_cached_sockets") == 0
    ask(source, "SET", "key", 1)
    assert ask(source, "MIGRATE", *target.address, "key", 0, 10_000) == b"OK"
    assert count(source, "migrate_cached_sockets") == count(target, "dump_payload_sanitizations") == 1


def test_supervision_is_reported(start, folder):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(folder / "notify"))
        for address, wanted in ((str(folder / "notify"), "systemd"), ("", "no")):
            assert start(environment={"NOTIFY_SOCKET": address}).info("server")["process_supervised"] == wanted


@pytest.mark.parametrize("policy", ["always", "everysec"])
def test_waitaof_counts_the_replicas_whose_aof_has_the_write(start, cores, policy):
    primary = start({"repl-diskless-sync-delay": 0}, cores=cores)
    durable = follow(start({"appendonly": "yes", "appendfsync": policy}, cores=cores), primary)
    follow(start(), primary)
    with primary.connect(timeout=60) as client:
        for key in "ab":
            client.ask("SET", key, f"value of {key}")
            assert client.ask("WAITAOF", 0, 1, 0) == [0, 1]
            assert any(f"value of {key}".encode() in file.read_bytes() for file in (durable.directory / "appendonlydir").iterdir())
        assert client.ask("WAIT", 2, 0) == 2 and client.ask("WAITAOF", 0, 2, 50)[1] < 2
        assert "replica instances" in ask(durable, "WAITAOF", 0, 1, 0)
        ask(durable, "CONFIG", "SET", "appendonly", "no")
        client.ask("SET", "a", "later")
        assert client.ask("WAIT", 2, 0) == 2 and client.ask("WAITAOF", 0, 1, 50) == [0, 0]


def test_monitor_and_slow_log_show_no_password(start):
    node = start({"slowlog-log-slower-than": 0, "rename-command": ("HELLO", "GREET")})
    carriers = [
        ("AUTH", "secret"), ("auth", "user", "secret"), ("GREET", 3, "AUTH", "user", "secret"),
        ("MIGRATE", "host", "port", "key", 0, 1, "AUTH", "secret"), ("CONFIG", "SET", "requirepass", "secret"),
        ("ACL", "SETUSER", "user", ">secret"), ("COMMAND", "GETKEYS", "AUTH", "secret"),
    ]
    prefixes = [
        ("COMMAND", "GETKEYS"), ("command", "getkeysandflags"), ("ACL", "DRYRUN", "default"),
    ]
    with node.connect() as monitor, node.connect() as client:
        monitor.ask("MONITOR")
        client.pipeline([(*prefix, *carrier) for prefix in prefixes for carrier in carriers])
        client.ask("EVAL", "redis.pcall('command', 'getkeys', 'auth', 'sec' .. 'ret')", 0)
        client.ask("COMMAND", "GETKEYS", "GET", "shown")
        for text in (monitor.read_until(b'"shown"\r\n'), client.command("SLOWLOG", "GET", -1)):
            assert b"secret" not in text and b"(redacted)" in text and b"shown" in text


@pytest.mark.parametrize("is_primary", [True, False], ids=["primary", "replica"])
def test_waitaof_works_with_redis_8(start, is_primary):
    directives = {"appendonly": "yes", "repl-diskless-sync-delay": 0}
    pair = [start(directives, cores=2), start(directives, binary=peers.redis8())]
    primary, replica = pair if is_primary else reversed(pair)
    follow(replica, primary)
    with primary.connect(timeout=60) as client:
        client.ask("SET", "a", 1)
        assert client.ask("WAITAOF", 1, 1, 0) == [1, 1]
