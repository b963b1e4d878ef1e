"""The proxy answers a login as a node does, sends a client's requests with its own credentials, and closes it when a node refuses those."""

import contextlib
import random
import signal

import pytest

from support.cluster import eventually
from support.memcached import converse, packet
from support.ports import free_port
from support.proxy import Proxy
from support.resp import Connection, ConnectionClosed, encode
from support.waiting import wait_for


def single(cluster, directives=None):
    cluster.add(directives)
    return cluster.form(primaries=1).nodes[0]


def is_closed(client, *command):
    try:
        client.ask(*command)
    except (ConnectionClosed, ConnectionError):
        return True
    return False


@pytest.mark.parametrize("has_password", [False, True])
def test_random_logins_are_answered_as_on_a_node(cluster, has_password):
    port, chance = free_port(), random.Random(7)
    node = single(cluster, {"memcached-port": port, **({"requirepass": "own"} if has_password else {})})
    with node.connect() as admin, Proxy("--cluster", node, *["--password", "own"] * has_password) as proxy:
        for _ in range(60):
            changed = chance.choice(["app", "other", *["default"] * has_password])
            rules = [">one", ">two", "resetpass", *["on", "off", "nopass"] * (changed != "default")]
            admin.ask("ACL", "SETUSER", changed, "+@all", "~*", *chance.sample(rules, 2), *[">own"] * (changed == "default"))
            user, password = chance.choice(["default", "app", "other", "nobody"]), chance.choice(["own", "one", "two", "wrong"])
            login = chance.choice([("AUTH", password), ("AUTH", user, password), ("HELLO", 2, "AUTH", user, password)])
            outcomes = []
            for address, memcached in ((node.address, ("127.0.0.1", port)), (proxy.address, proxy.memcached_address)):
                with Connection(address) as client, Connection(memcached) as binary:
                    reply = client.command(*login)
                    [response] = converse(binary, packet(0x21, b"PLAIN", value=f"\0{user}\0{password}".encode()))
                    outcomes.append((reply.startswith(b"-") and reply, client.command("ACL", "WHOAMI"), response.status))
            assert outcomes[0] == outcomes[1], login


def test_the_proxys_own_password_is_refused_once_the_node_has_dropped_it(cluster):
    node = single(cluster, {"requirepass": "old"})
    with node.connect() as admin, Proxy("--cluster", node, "--password", "old") as proxy, proxy.connect() as client:
        assert client.ask("AUTH", "old") == b"OK"
        admin.ask("CONFIG", "SET", "requirepass", "new")
        for _ in range(2):
            with proxy.connect() as late:
                assert late.ask("AUTH", "old").startswith("WRONGPASS")
                assert late.ask("AUTH", "new") == late.ask("SET", "a", 1) == b"OK"
            admin.ask("CLIENT", "KILL", "USER", "default")
        admin.ask("CONFIG", "SET", "requirepass", "old")


def test_the_proxys_own_password_passes_while_no_node_answers(cluster):
    node = single(cluster, {"requirepass": "secret"})
    with Proxy("--cluster", node, "--password", "secret", "--miss-after-ms", 50, "--timeout", 600) as proxy:
        with node.frozen(), proxy.connect() as client:
            assert (client.ask("AUTH", "secret"), client.ask("GET", "a")) == (b"OK", None)
        node.kill()
        with proxy.connect() as client:
            assert (client.ask("AUTH", "secret"), client.ask("GET", "a")) == (b"OK", None)


@pytest.mark.parametrize("user", ["default", "app"])
def test_a_rotation_ends_the_old_password_and_fails_no_request_with_the_new_one(cluster, folder, user):
    node = single(cluster, {"requirepass": "old", "hotkeys-min-rate": 50})
    file = folder / "password"
    file.write_text("old\n")
    with contextlib.ExitStack() as stack:
        admin = stack.enter_context(node.connect())
        admin.ask("ACL", "SETUSER", "app", "on", ">old", "~*", "&*", "+@all")
        admin.ask("SET", "hot", "private")
        proxy = stack.enter_context(Proxy("--cluster", node, "--password-file", file, "--hot-keys"))

        def log_in(password):
            client = stack.enter_context(proxy.connect())
            assert isinstance(client.ask("HELLO", 3, "AUTH", user, password), dict)
            return client

        def heat(client):
            def hits():
                return int(client.ask("INFO", "proxy").split(b"proxy_hot_key_hits:")[1].split()[0])
            before = hits()
            if user == "default":
                wait_for(lambda: client.pipeline([("GET", "hot")] * 200) and hits() > before, "no copy is made", seconds=60, every=0)

        reader, writer, subscriber, tracker, waiter = (log_in("old") for _ in range(5))
        heat(reader)
        subscriber.ask("SUBSCRIBE", "news")
        assert (tracker.ask("CLIENT", "TRACKING", "ON", "BCAST"), tracker.ask("GET", "hot")) == (b"OK", b"private")
        waiter.send(encode("BLPOP", "queue", 0))
        eventually(lambda: b"blocked_clients:1" in admin.ask("INFO", "clients"), "it does not block")

        admin.ask("ACL", "SETUSER", user, ">new")
        if user == "default":
            file.write_text("new\n")
            proxy.process.send_signal(signal.SIGHUP)
            proxy.wait_for_log("reloaded the password")
        renewed = log_in("new")
        heat(renewed)
        admin.ask("ACL", "SETUSER", user, "<old")
        assert renewed.ask("SET", "a", 1) == b"OK"
        admin.ask("CLIENT", "KILL", "USER", user)

        for client in (subscriber, tracker):
            assert b"private" not in client.read_to_close()
        assert waiter.read().startswith(b"-ERR")
        assert is_closed(reader, "GET", "hot") and is_closed(writer, "FLUSHALL") and is_closed(waiter, "BLPOP", "queue", 0)
        assert (renewed.ask("GET", "hot"), renewed.ask("SET", "a", 2)) == (b"private", b"OK")
        admin.ask("ACL", "SETUSER", "default", ">old")


def test_a_read_that_waits_ends_at_reset(cluster):
    node = single(cluster, {"requirepass": "secret", "stampede-prefix": "page:", "stampede-wait-factor": 0, "stampede-lease-ms": 600_000})
    with node.connect() as loader, Proxy("--cluster", node, "--password", "secret") as proxy, proxy.connect() as client:
        assert loader.ask("GET", "page:1") is None
        client.send(encode("AUTH", "secret") + encode("GET", "page:1") + encode("RESET"))
        assert client.read_many(3) == [b"+OK\r\n", b"$-1\r\n", b"+RESET\r\n"]


@pytest.mark.quick("another password")
@pytest.mark.parametrize("trouble", ["silent", "full", "another password"])
def test_a_login_does_not_depend_on_the_first_shard(cluster, trouble):
    first, other = cluster.start(2, {"requirepass": "secret"})
    cluster.form(primaries=2)
    with contextlib.ExitStack() as stack:
        proxy = stack.enter_context(Proxy("--cluster", other, "--password", "secret", "--timeout", 600))
        admin = stack.enter_context(first.connect())
        if trouble == "silent":
            stack.enter_context(first.frozen())
        else:
            admin.ask("CONFIG", "SET", *{"full": ("maxclients", 1), "another password": ("requirepass", "other")}[trouble])
            stack.callback(admin.ask, "CONFIG", "SET", "maxclients", 100, "requirepass", "secret")
        for _ in range(40):
            with proxy.connect() as client:
                assert (client.ask("AUTH", "secret"), client.ask("GET", next(other.keys()))) == (b"OK", None)


def test_a_client_of_the_proxys_own_user_is_refused_multi(cluster):
    node = single(cluster)
    node.run("ACL", "SETUSER", "both", "on", ">secret", "~*", "+@all", "-multi")
    with Proxy("--cluster", node, "--user", "both", "--password", "secret") as proxy, proxy.log_in("both") as client:
        assert client.ask("MULTI").startswith("NOPERM")
