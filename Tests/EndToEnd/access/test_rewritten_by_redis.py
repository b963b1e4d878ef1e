"""A file that Redis 8 has rewritten means the same here: who logs in, what they may do, and the value of every directive."""

import random
import shutil

import pytest
from support import peers, settings
from support.replication import ask
from support.resp import ErrorReply
from support.server import Server

PASSWORDS = ["one", "two", "with space", 'with"quote']
NAMES = ["default", "default", "app", "reports"]
RULES = [
    "on", "on", "on", "off", "nopass", "resetpass", "reset", "resetkeys", "resetchannels", "allkeys", "allchannels", "~app:*", "%R~read:*",
    "&news.*", "+@all", "-@all", "+@read", "-@dangerous", "+set", "-get", "+config|get", "-flushall", "(+del ~tmp:*)", "clearselectors",
    *(sign + password for sign in ">><" for password in PASSWORDS),
]
SETTINGS = {
    "requirepass": ["", *PASSWORDS], "masterauth": PASSWORDS, "masteruser": ["", "app"], "protected-mode": ["yes", "no"],
    "acl-pubsub-default": ["allchannels", "resetchannels"], "acllog-max-len": [0, 7], "save": ["", "900 1 60 5"],
    "appendfsync": ["always", "no"], "stop-writes-on-bgsave-error": ["yes", "no"], "rdb-del-sync-files": ["yes", "no"],
    "maxmemory": ["0", "100mb"], "maxmemory-policy": ["noeviction", "volatile-lru"], "min-replicas-to-write": [0, 2],
    "replica-read-only": ["yes", "no"], "repl-diskless-load": ["swapdb", "on-empty-db"], "notify-keyspace-events": ["", "KEA", "Ex"],
    "tls-auth-clients": ["no", "optional"], "tls-auth-clients-user": ["CN", "off"], "hide-user-data-from-log": ["yes", "no"],
    "slowlog-entry-max-argc": [2, 9], "slowlog-entry-max-string-len": [1, 999], "client-output-buffer-limit": ["normal 1mb 512kb 5"],
}
PROBES = [
    "GET app:1", "SET app:1 x", "GET read:1", "SET read:1 x", "DEL tmp:1", "PUBLISH news.1 x", "PUBLISH x x", "FLUSHALL", "CONFIG GET x"]
OPERATOR = "user operator on >pw ~* &* +@all\n"


class FromFile(Server):
    def __init__(self, binary, text="", *words):
        super().__init__(binary=binary)
        self.file, self.words = self.directory / "redis.conf", words
        self.file.write_text(text)

    def arguments(self):
        program = [self.binary] if self.is_redis else [self.binary, "node"]
        return [*program, str(self.file), "--port", str(self.port), "--dir", str(self.directory), *self.words]


def as_operator(server, *commands):
    with server.connect() as connection:
        assert connection.ask("AUTH", "operator", "pw") == b"OK"
        return [connection.ask(*command) for command in commands]


def logins(server):
    """The passwords that work, with None for a new connection that may send commands."""
    found = {(name, password) for name in NAMES for password in PASSWORDS if ask(server, "AUTH", name, password) == b"OK"}
    return found | ({None} if "NOAUTH" not in str(ask(server, "PING")) else set())


def meaning(server):
    (users,) = as_operator(server, ("ACL", "LIST"))
    calls = [("ACL", "DRYRUN", user.split()[1], *probe.split()) for user in users for probe in PROBES]
    return {
        "logins": logins(server), "users": users, "allowed": [reply == b"OK" for reply in as_operator(server, *calls)],
        "settings": as_operator(server, *(("CONFIG", "GET", name) for name in SETTINGS)),
    }


def change(chance):
    if chance.random() < 0.4:
        name = chance.choice(["requirepass"] * 8 + list(SETTINGS))
        return "CONFIG", "SET", name, chance.choice(SETTINGS[name])
    if chance.random() < 0.1:
        return "ACL", "DELUSER", chance.choice(NAMES)
    return "ACL", "SETUSER", chance.choice(NAMES), *chance.sample(RULES, chance.randint(1, 4))


@pytest.mark.quick("0", "1")
@pytest.mark.parametrize("seed", range(settings.by_tier(16, 300)))
def test_both_servers_read_it_alike(seed):
    chance = random.Random(seed)
    with FromFile(peers.redis8(), f"requirepass {PASSWORDS[0]}\n{OPERATOR}") as writer:
        as_operator(writer, *(change(chance) for _ in range(25)))
        assert as_operator(writer, ("CONFIG", "REWRITE")) == [b"OK"]
    text = writer.file.read_text()
    with FromFile(peers.redis8(), text) as redis:
        expected = meaning(redis)
    node = FromFile(settings.CORONET, text)
    if None in expected["logins"] and expected["settings"][0][1]:
        # Redis lets everybody in although the file has a password.
        assert node.start(wait=False).process.wait(60) == 1
        assert "leave out one of them" in node.whole_log()
        return
    with node:
        assert meaning(node) == expected
        assert as_operator(node, ("CONFIG", "REWRITE")) == [b"OK"]
    # Redis reads the same from the file that the node has rewritten.
    shutil.copy(node.file, redis.file)
    with redis:
        assert logins(redis) == expected["logins"]


@pytest.mark.parametrize("binary", [peers.redis8, lambda: settings.CORONET], ids=["redis", "coronet"])
@pytest.mark.parametrize("place", ["file", "command line"])
@pytest.mark.parametrize(
    "command", [("ACL", "SETUSER", "default", ">two", "<one"), ("CONFIG", "SET", "requirepass", "two")], ids=["acl", "config"])
def test_a_revoked_password_stays_revoked(binary, place, command):
    text, words = ("requirepass one\n", []) if place == "file" else ("", ["--requirepass", "one"])
    server = FromFile(binary(), text + OPERATOR, *words)
    with server:
        assert as_operator(server, command, ("CONFIG", "REWRITE")) == [b"OK", b"OK"]
    with server:
        assert logins(server) == {("default", "two")}


@pytest.mark.parametrize("name, value", [
    ("socket-mark-id", 7), ("aof-disable-auto-gc", "yes"), ("cluster-databases", 16), ("cluster-announce-client-ipv4", "192.0.2.1"),
    ("cluster-announce-client-ipv6", "2001:db8::1"), ("cluster-announce-client-port", 1), ("cluster-announce-client-tls-port", 1),
    ("locale-collate", "de_DE.UTF-8"),
])
def test_what_an_operator_would_rely_on_is_refused(name, value):
    node = FromFile(settings.CORONET, f"{name} {value}\n").start(wait=False)
    assert node.process.wait(60) == 1
    assert f"redis.conf:1: {name}: only " in node.whole_log()


def test_the_slow_log_keeps_no_more_than_it_may(start):
    entries = []
    for binary in (peers.redis8(), settings.CORONET):
        server = start({"slowlog-entry-max-argc": 3, "slowlog-entry-max-string-len": 4, "slowlog-log-slower-than": 0}, binary=binary)
        assert ask(server, "MSET", "{a}card", "4111111111111111", "{a}other", "secret") == b"OK"
        entries.append(ask(server, "SLOWLOG", "GET", 1)[0][3])
        assert isinstance(ask(server, "CONFIG", "SET", "slowlog-entry-max-argc", 1), ErrorReply)
    assert entries == [[b"MSET", b"{a}c... (3 more bytes)", b"... (3 more arguments)"]] * 2
