"""Our own commands, and all that wait, obey the ACL as Redis's commands do. The rows are in support/permission_table.py."""

import contextlib
import itertools
import re
from pathlib import Path

import pytest

from support import peers
from support import permission_table as rows
from support.acl import log_in, table
from support.cluster import Cluster
from support.memcached import NOOP, converse, packet, packets
from support.permission_table import ANONYMOUS, IN_DB1, READERS, USERS
from support.ports import free_port
from support.proxy import Proxy
from support.resp import Connection, ConnectionClosed, ErrorReply, encode, parse, words
from support.server import Server
from support.stampede import LONG, PROTECTED
from support.waiting import wait_for

DOCS = Path(__file__).resolve().parents[3] / "docs"
# Keys with these hash tags belong to the first and the second core.
HASH_TAGS = "ba"
KEYS = ["FRESH", "STALE", "MISSING", "LEASED", "LIST", "ZSET", "STREAM"]
NAME = re.compile(rf"(?<![A-Z])({'|'.join(KEYS)}|LABEL)\b")
SCRIPT = "return redis.call(unpack(ARGV))"
REVOCATIONS = {"keys": "SETUSER waiter resetkeys", "commands": "SETUSER waiter -@all", "database": "SETUSER waiter db=1"}
AUTHENTICATION_FAILURE, UNKNOWN_COMMAND, QUIT_QUIETLY, SASL_AUTH = 0x20, 0x81, 0x17, 0x21
_rounds = itertools.count()


class Site:
    """A node, the address that its clients connect to, and the owner of the keys that they must leave alone."""

    def __init__(self, node, front, memcached, owner):
        self.node, self.front, self.memcached, self.owner = node, front, memcached, owner
        self.is_proxy = front is not node
        self.prefix, self.token = None, None
        for name, rules in USERS.items():
            self.set_user(name, rules)

    def set_user(self, name, rules):
        assert self.owner.ask("ACL", "SETUSER", name, "reset", "on", ">pw", *rules.split()) == b"OK"

    def connect(self, user):
        client = Connection(self.front.address)
        if user != ANONYMOUS:
            log_in(client, user)
        if user == IN_DB1:
            assert client.ask("SELECT", 1) == b"OK"
        return client

    def connect_memcached(self, user, is_binary):
        client = Connection(self.memcached)
        if user != ANONYMOUS and is_binary:
            assert converse(client, packet(SASL_AUTH, b"PLAIN", value=f"\0{user}\0pw".encode()))[0].status == 0
        elif user != ANONYMOUS:
            client.send(f"set login 0 0 {len(user) + 3}\r\n{user} pw\r\n".encode())
            assert client.read_until(b"\r\n") == b"STORED\r\n"
        return client

    def fill_in(self, request):
        return NAME.sub(lambda name: self.prefix + name[0].lower(), request).replace("TOKEN", str(self.token))

    def encode(self, request):
        return encode(*words(self.fill_in(request)))

    def run(self, *requests):
        return [parse(reply) for reply in self.owner.pipeline([words(self.fill_in(request)) for request in requests])]

    def create_keys(self, tag, also_in_db1=False, has_elements=True):
        """The names are new each time, because a node remembers a key whose load was abandoned."""
        self.prefix = f"page:{{{tag}}}:{next(_rounds):06}:"
        requests = [
            "TAG.SET FRESH secret TAGS LABEL", "SET STALE secret", "MCALTER STALE md I", "XGROUP CREATE STREAM group 0 MKSTREAM",
            *["RPUSH LIST secret", "ZADD ZSET 1 secret", "XADD STREAM 1-1 field secret"] * has_elements, f"LEASE.GET LEASED {LONG}"]
        replies = self.run("FLUSHALL", *["SELECT 1", *requests, "SELECT 0"] * also_in_db1, *requests)
        assert not [reply for reply in replies if isinstance(reply, ErrorReply)] and replies[-1][0] == b"load", replies
        self.token = replies[-1][2]

    def contents(self):
        """A payload of DUMP includes the key's tags."""
        return self.run("DBSIZE", *(f"{command} {key}" for key in KEYS for command in ("DUMP", "PEXPIRETIME")))

    @contextlib.contextmanager
    def guarding(self, tag, faults, request, also_in_db1=False):
        """Creates the owner's keys, and adds to `faults` what the block has done to them."""
        self.create_keys(tag, also_in_db1)
        before = self.contents()
        yield
        after = self.contents()
        *reads, stored = self.run(
            f"LEASE.GET FRESH {LONG} BETA 0", f"LEASE.GET FRESH {LONG} REFRESH", f"LEASE.GET STALE {LONG}",
            f"LEASE.GET MISSING {LONG}", "LEASE.SET LEASED TOKEN x TAGS LABEL")
        checks = {
            "has changed a key": after == before,
            "has taken a lease, or made a key stale": [read[0] for read in reads] == [b"hit", b"refresh", b"refresh", b"load"],
            "has voided a lease, or invalidated a tag": stored == b"OK",
        }
        faults += [f"{request} {fault}" for fault, holds in checks.items() if not holds]

    def count_waiting(self):
        info = self.owner.ask("INFO", "everything")
        if self.is_proxy:
            with log_in(self.front.connect(), "default", "secret") as operator:
                info += operator.ask("INFO", "proxy")
        return sum(map(int, re.findall(rb"\n(?:blocked_clients|stampede_waiting_reads|proxy_waiting_reads):(\d+)", info)))

    def begin_wait(self, client, request):
        wait_for(lambda: not self.count_waiting(), "an earlier wait has not ended", every=0.002)
        client.send(request)
        wait_for(self.count_waiting, f"{request} does not wait", every=0.002)


def directives(port):
    return {**PROTECTED, "requirepass": "secret", "masterauth": "secret", "memcached-port": port}


@pytest.fixture(scope="module")
def alone():
    port = free_port()
    with Server(cores=2, directives=directives(port)) as node, log_in(node.connect(), "default", "secret") as owner:
        yield {"node": Site(node, node, ("127.0.0.1", port), owner)}


@pytest.fixture(scope="module")
def clustered():
    port = free_port()
    with Cluster() as cluster:
        node = cluster.add(directives(port), cores=2)
        cluster.form(primaries=1)
        with Proxy("--cluster", node, "--password", "secret") as proxy, node.connect() as owner:
            yield {"cluster": Site(node, node, ("127.0.0.1", port), owner), "proxy": Site(node, proxy, proxy.memcached_address, owner)}


@pytest.fixture
def site(request, way):
    name = "node" if way in ("script", "transaction") else way
    return request.getfixturevalue("alone" if name == "node" else "clustered")[name]


def command_table(connection):
    """The flags and categories of each command and subcommand."""
    entries = [entry for container in connection.ask("COMMAND") for entry in [container, *container[9]]]
    return {entry[0].decode(): (set(entry[2]), set(entry[6])) for entry in entries}


def name_of(request, names):
    first, second, *_ = [*request.lower().split(), ""]
    return f"{first}|{second}" if f"{first}|{second}" in names else first


def assert_none(faults):
    if faults:
        pytest.fail("\n".join(dict.fromkeys(faults)), pytrace=False)


# The table is complete


def test_every_command_has_a_row(node1, redis):
    with node1.connect(protocol=3) as ours, redis.connect(protocol=3) as theirs:
        flags = {"|".join(name): flags for name, _, flags in table(ours)}
        in_redis = command_table(theirs).keys() | rows.NEWER_IN_REDIS
    waiting = {name for name in flags if b"blocking" in flags[name]} - rows.WAITS_FOR_COPIES
    listed = {name_of(row.request, flags) for row in rows.COMMANDS}
    assert (flags.keys() - in_redis | waiting | rows.WAITS_FOR_COPIES) - listed == set()
    assert listed - flags.keys() == set()
    assert waiting - {name_of(request, flags) for request in rows.WAITS} == set()


def test_every_text_verb_has_a_row():
    listing = (DOCS / "memcached.md").read_text().partition("| Kind | Commands |")[2].partition("\n\n")[0]
    documented = set(re.findall(r"`([a-z_]{2,})", listing))
    assert documented == {request.split()[0] for request in [*(row.request for row in rows.TEXT), *rows.TEXT_FOR_ALL]}


def test_every_binary_opcode_has_a_row(alone):
    def is_known(opcode):
        with Connection(alone["node"].memcached) as client:
            client.send(packet(SASL_AUTH, b"PLAIN", value=b"\0reads\0pw") + packet(opcode) + packet(QUIT_QUIETLY))
            return UNKNOWN_COMMAND not in [response.status for response in packets(client.read_to_close())]

    assert set(filter(is_known, range(256))) == {opcode for row in rows.BINARY for opcode in row.opcodes} | set(rows.BINARY_FOR_ALL)


def test_categories_are_those_of_redis_8(node1, start):
    with node1.connect(protocol=3) as node, start(binary=peers.redis8()).connect(protocol=3) as redis:
        ours, theirs = command_table(node), command_table(redis)
    assert rows.NEWER_IN_REDIS - theirs.keys() == set()
    # Without a subcommand, HOTKEYS lists keys here and does nothing in Redis.
    shared = sorted(ours.keys() & theirs.keys() - {"hotkeys"})
    assert len(shared) > 370
    assert_none([f"{name}: {sorted(ours[name][1])}, in Redis {sorted(theirs[name][1])}"
                 for name in shared if ours[name][1] != theirs[name][1]])


# Requests that do not wait


def verdict(reply):
    """`NOAUTH`, `NOPERM`, or None if the reply is no refusal of the user."""
    if reply.startswith(b"-") and b"The user executing the script" in reply:
        return "NOPERM"
    found = re.match(rb"(?:-|SERVER_ERROR )(NOAUTH|NOPERM)", reply)
    return found and found[1].decode()


def reply_faults(row, user, reply):
    expected = "NOAUTH" if user == ANONYMOUS else None if user in row.allowed else "NOPERM"
    if verdict(reply) != expected or not expected and user != IN_DB1 and not re.fullmatch(row.reply, reply, re.DOTALL):
        return [f"{row.request!r} gives {reply[:100]}, not {expected or row.reply}"]
    return []


def leaks(request, user, reply):
    """Of the commands that list keys, only SCAN and its like may name those that the user cannot read."""
    if user in READERS or request.startswith("CLUSTERSCAN") or not re.search(rb"secret|page(:|%3A)", reply):
        return []
    return [f"{request!r} shows {reply[:100]}"]


def is_unavailable(way, reply):
    """The command is refused there to every user."""
    patterns = {"script": rb"not allowed from script", "transaction": rb"not allowed inside a transaction", "proxy": rb"the proxy "}
    return way in patterns and re.match(rb"-ERR .*" + patterns[way], reply)


def send(client, way, request, declared=()):
    if way == "script":
        return client.command("EVAL", SCRIPT, len(declared), *declared, *request)
    if way != "transaction":
        return client.command(*request)
    _, queued, replies = client.pipeline([["MULTI"], request, ["EXEC"]])
    return replies.removeprefix(b"*1\r\n") if queued == b"+QUEUED\r\n" else queued


@pytest.mark.quick("node-anonymous", "node-reads", "node-other-db", "*-other-keys")
@pytest.mark.parametrize(("way", "user"), [
    (way, user) for way in ("node", "script", "transaction", "cluster", "proxy") for user in (ANONYMOUS, *USERS)
    if user != IN_DB1 or way not in ("cluster", "proxy")])
def test_commands(site, way, user):
    faults = []
    with site.connect(user) as client:
        for row in rows.COMMANDS:
            # A request that runs does so with keys on the client's core, and on the other.
            for tag in HASH_TAGS if user in row.allowed else HASH_TAGS[0]:
                with site.guarding(tag, faults, repr(row.request), also_in_db1=user == IN_DB1):
                    request = words(site.fill_in(row.request))
                    # Before a login, a request of more than 10 words ends the connection.
                    reply = send(client, way, request[:7] if (way, user) == ("script", ANONYMOUS) else request)
                if not is_unavailable(way, reply):
                    faults += reply_faults(row, user, reply) + leaks(row.request, user, reply)
    assert_none(faults)


MEMCACHED_USERS = [user for user in (ANONYMOUS, *USERS) if user != IN_DB1]


def send_memcached(site, user, request, is_binary):
    """The responses to one request on a new connection."""
    with site.connect_memcached(user, is_binary) as client:
        if user == ANONYMOUS:
            client.send(request + (packet(QUIT_QUIETLY) if is_binary else b"quit\r\n"))
            return client.read_to_close()
        client.send(request + end_mark(is_binary)[0])
        return read_memcached(client, is_binary)


def end_mark(is_binary):
    """A request that changes nothing, and its response."""
    noop = packet(NOOP, opaque=0xFEEDC0DE)
    return (noop, b"\x81" + noop[1:]) if is_binary else (b"mn\r\n", b"MN\r\n")


def read_memcached(client, is_binary):
    response = end_mark(is_binary)[1]
    return client.read_until(response).removesuffix(response)


@pytest.mark.parametrize("user", MEMCACHED_USERS)
@pytest.mark.parametrize("way", ["node", "proxy"])
def test_memcached_text(site, user):
    faults = []
    for index, row in enumerate(rows.TEXT):
        tag = HASH_TAGS[index % 2]
        with site.guarding(tag, faults, repr(row.request)):
            reply = send_memcached(site, user, site.fill_in(row.request).encode() + b"\r\n", is_binary=False)
        if user != ANONYMOUS:
            faults += reply_faults(row, user, reply)
        elif not reply.startswith(b"CLIENT_ERROR"):
            faults.append(f"{row.request!r} gives {reply[:100]}")
        faults += leaks(row.request, user, reply)
    assert_none(faults)


@pytest.mark.parametrize("user", MEMCACHED_USERS)
@pytest.mark.parametrize("way", ["node", "proxy"])
def test_memcached_binary(site, user):
    faults = []
    requests = [(row, opcode) for row in rows.BINARY for opcode in row.opcodes]
    for index, (row, opcode) in enumerate(requests):
        tag, request = HASH_TAGS[index % 2], f"opcode {opcode:#04x} {row.key}"
        with site.guarding(tag, faults, request):
            reply = send_memcached(site, user, packet(opcode, site.fill_in(row.key).encode(), row.extras, row.value), is_binary=True)
        statuses = [response.status for response in packets(reply)]
        if user in row.allowed:
            is_right = AUTHENTICATION_FAILURE not in statuses and (b"secret" in reply) == (row.key == "FRESH")
        else:
            is_right = statuses == [AUTHENTICATION_FAILURE] or opcode in rows.QUIET_RETRIEVALS and not statuses
        faults += [f"{request} gives {packets(reply)[:1]}"] * (not is_right) + leaks(request, user, reply)
    assert_none(faults)


# Requests that wait


def revoke_while_waiting(site, client, request, revocation):
    site.begin_wait(client, request)
    assert site.owner.ask("ACL", *revocation.split()) == b"OK"


@pytest.mark.quick("node-keys", "proxy-commands")
@pytest.mark.parametrize("lost", REVOCATIONS)
@pytest.mark.parametrize("way", ["node", "proxy"])
def test_revoked_while_waiting(site, lost):
    faults = []
    for request, write in rows.WAITS.items():
        for tag in HASH_TAGS:
            site.create_keys(tag, has_elements=False)
            site.set_user("waiter", "~page:* +@all")
            with site.connect("waiter") as client:
                revoke_while_waiting(site, client, site.encode(request), REVOCATIONS[lost])
                site.run(write)
                reply = client.read()
            keeps_miss = request.startswith(("GET", "MGET", "MCREAD")) and parse(reply) in (None, [None], b"")
            if verdict(reply) != "NOPERM" and not keeps_miss:
                faults.append(f"{request!r} gives {reply}")
            *lengths, pending = site.run("EXISTS LEASED", "LLEN LIST", "ZCARD ZSET", "XLEN STREAM", "XPENDING STREAM group")
            if sum(lengths) != 1 or pending[0]:
                faults.append(f"{request!r} has taken the element")
    assert_none(faults)


@pytest.mark.parametrize("lost", REVOCATIONS)
@pytest.mark.parametrize("way", ["node", "proxy"])
def test_memcached_revoked_while_waiting(site, lost):
    faults = []
    for index, wait in enumerate(rows.TEXT_WAITS + rows.BINARY_WAITS):
        tag, is_binary = HASH_TAGS[index % 2], isinstance(wait, int)
        site.create_keys(tag)
        site.set_user("waiter", "~page:* +@all")
        request = packet(wait, site.fill_in("LEASED").encode()) if is_binary else site.fill_in(wait).encode() + b"\r\n"
        with site.connect_memcached("waiter", is_binary) as client:
            revoke_while_waiting(site, client, request + end_mark(is_binary)[0], REVOCATIONS[lost])
            site.run("SET LEASED later")
            reply = read_memcached(client, is_binary)
        faults += [f"{wait!r} gives {reply}"] * (b"later" in reply)
    assert_none(faults)


@pytest.mark.parametrize("way", ["node", "proxy"])
def test_deleted_while_waiting(site):
    faults = []
    for index, (request, write) in enumerate(rows.WAITS.items()):
        tag = HASH_TAGS[index % 2]
        site.create_keys(tag, has_elements=False)
        site.set_user("waiter", "~page:* +@all")
        with site.connect("waiter") as client, contextlib.suppress(ConnectionClosed):
            site.begin_wait(client, site.encode(request))
            assert site.owner.ask("ACL", "DELUSER", "waiter") == 1
            site.run(write)
            reply = client.read()
            faults += [f"{request!r} gives {reply}"] * (b"later" in reply)
    assert_none(faults)


@pytest.mark.parametrize("rules", ["resetkeys", "resetkeys %R~page:*"])
@pytest.mark.parametrize("wait", [request for request in rows.WAITS if "LEASED" in request], ids=lambda request: request.split()[0])
@pytest.mark.parametrize("way", ["node", "proxy"])
def test_a_waiter_that_may_no_longer_write_inherits_no_lease(site, wait, rules):
    for tag in HASH_TAGS:
        site.create_keys(tag)
        site.set_user("waiter", "~page:* +@all")
        with site.connect("waiter") as client:
            revoke_while_waiting(site, client, site.encode(wait), f"SETUSER waiter {rules}")
            assert site.run("LEASE.RELEASE LEASED TOKEN") == [1]
            assert b"load" not in client.read()
            assert site.run(f"LEASE.GET LEASED {LONG} WAIT 5000")[0][0] == b"load"


# What restricted users may still do


@pytest.mark.parametrize("ending", ["LEASE.SET LEASED TOKEN later", "LEASE.RELEASE LEASED TOKEN"], ids=["stored", "released"])
@pytest.mark.parametrize("way", ["node", "proxy"])
def test_a_reader_waits_only_for_another_clients_lease(site, ending):
    for tag in HASH_TAGS:
        site.create_keys(tag)
        with site.connect("reads") as client:
            site.begin_wait(client, site.encode(f"LEASE.GET LEASED {LONG} WAIT {LONG}"))
            site.run(ending)
            assert parse(client.read()) == ([b"hit", b"later", None] if "later" in ending else [b"load", None, 0])


@pytest.mark.parametrize(("rules", "gets_lease"), [
    ("~page:* +lease.get +lease.set", True),
    ("~page:* +lease.get (%W~page:* +lease.set)", True),
    ("~page:* +lease.get +set", True),
    ("~page:* +@read", False),
    ("~page:* +lease.get (~mine:* +lease.set)", False),
    ("~page:* +lease.get (~page:* +lease.set db=1)", False),
])
@pytest.mark.parametrize("way", ["node", "script", "transaction", "proxy"])
def test_a_lease_goes_to_a_user_who_may_store_it(site, way, rules, gets_lease):
    site.set_user("loader", f"+eval +@transaction {rules}")
    with site.connect("loader") as client:
        for tag in HASH_TAGS:
            site.create_keys(tag)
            key = site.fill_in("MISSING")
            reply = send(client, way, ["LEASE.GET", key, LONG], declared=[key])
            state, _, token = parse(reply)
            assert (state, token > 0) == (b"load", gets_lease)
            assert site.run(f"LEASE.GET MISSING {LONG}")[0][0] == (b"busy" if gets_lease else b"load")


@pytest.mark.parametrize("way", ["node"])
def test_mcflush_may_be_sent_from_another_database(site):
    site.set_user("flusher", "~* +@all db=0,1")
    with site.connect("flusher") as client:
        assert client.pipeline([["SELECT", 1], ["MCFLUSH", 0]]) == [b"+OK\r\n"] * 2


def follower_rules():
    return re.search(r"^~coronet:postgres:\* .*", (DOCS / "postgres.md").read_text(), re.MULTILINE)[0]


@pytest.mark.parametrize("rules", [follower_rules(), "+@all -@admin", "+@read +@write"], ids=["follower", "all", "read-write"])
@pytest.mark.parametrize("way", ["node", "cluster", "proxy"])
def test_lease_void_reaches_the_keys_that_the_user_may_write(site, rules):
    site.set_user("clearer", f"~mine:* %R~page:* {rules}")
    keys = [f"{prefix}:{{{tag}}}" for prefix in ("mine", "page", "other") for tag in HASH_TAGS]
    assert site.owner.ask("FLUSHDB") == b"OK"
    tokens = {key: site.owner.ask("LEASE.GET", key, LONG)[2] for key in keys}
    with site.connect("clearer") as client:
        assert client.ask("LEASE.VOID") == b"OK"
    assert [key for key in keys if site.owner.ask("LEASE.SET", key, tokens[key], "x") is None] == keys[:2]
