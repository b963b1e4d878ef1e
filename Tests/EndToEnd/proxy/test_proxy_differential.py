"""Random clients get the same replies from two proxies of a cluster as from one Redis, and leave the same data.

Meanwhile scripts are flushed, slots move, a node restarts, a shard fails over and the first shard goes down. The differences that are
allowed are those in docs/proxy.md:

- An error has the same code, and may have another text.
- A queued command that a node refuses shows in the reply to EXEC alone.
- A proxy knows only the scripts that were sent or flushed through it. So each has scripts of its own, and shared ones are called as client
  libraries do it, which send the text when it is missing.
- The keys of a transaction share a slot, and so do those of a command that may be refused for one of them.
"""

import contextlib
import hashlib
import itertools
import random

import pytest

from support import memcached, settings
from support.cluster import eventually
from support.proxy import Proxy
from support.resp import Connection, ErrorReply, parse
from support.slots import slot

STEPS_PER_PHASE = 150
DENIABLE = ["eval", "evalsha", "eval_ro", "evalsha_ro", "script|load", "script|exists", "script|flush", "watch", "multi", "incr", "get",
            "publish", "subscribe"]
# What every seed has, besides random users.
DENIALS = {"all": set(), "caller": {"eval", "eval_ro", "script|load", "script|exists"}, "sender": {"evalsha", "evalsha_ro"}}
DIRECTIVES = {"cluster-require-full-coverage": "no", "appendonly": "yes"}


def digest(text):
    return hashlib.sha1(text.encode()).hexdigest()


def comparable(value):
    if isinstance(value, ErrorReply):
        return "-" + value.split()[0]
    return list(map(comparable, value)) if isinstance(value, list) else value


def ask(connection, *commands):
    return [comparable(parse(reply)) for reply in connection.pipeline(commands)]


def execute(connection, commands):
    return ask(connection, ("MULTI",), *commands, ("EXEC",))[-1]


class User:
    def __init__(self, name, denied, keys="*", channels="*"):
        self.name, self.denied = name, denied
        self.rules = ["reset", "on", ">secret", f"~{keys}", f"&{channels}", "+@all", *(f"-{command}" for command in sorted(denied))]

    def may(self, *commands):
        return self.denied.isdisjoint(commands)


class Session:
    """One client's connections to a proxy and to Redis."""

    def __init__(self, scene, user, proxy):
        self.user, self.proxy = user, proxy
        self.connections = [server.connect(timeout=20) for server in (proxy, scene.redis)]
        if user.name != "default":
            assert self.both(ask, ("AUTH", user.name, "wrong"), ("AUTH", user.name, "secret")) == ["-WRONGPASS", b"OK"]

    def both(self, action, *arguments):
        ours, theirs = (action(connection, *arguments) for connection in self.connections)
        assert ours == theirs, (action.__name__, arguments, self.user.rules)
        return ours

    def close(self):
        for connection in self.connections:
            connection.close()


class Scene:
    def __init__(self, seed, cluster, proxies, redis):
        self.random, self.cluster, self.proxies, self.redis = random.Random(seed), cluster, proxies, redis
        self.first, self.second, self.third, self.replica = cluster.nodes
        self.tags = [tag for node in cluster.nodes[:3] for tag in itertools.islice(node.keys("tag"), 3)]
        self.users = self.new_users()
        for server in (*cluster.nodes, redis):
            self.add_users(server)
        self.numbers = itertools.count()
        self.shared_texts = self.new_texts()
        self.texts = {proxy: self.new_texts() for proxy in proxies}
        self.sessions = self.new_sessions()

    def new_users(self):
        return [User("default", set()), *itertools.starmap(User, DENIALS.items())] + [
            User(f"user{number}", set(self.random.sample(DENIABLE, 3)), self.random.choice(["*", "*a"]), self.random.choice(["*", "news"]))
            for number in range(4)]

    def new_sessions(self):
        """The first two have every right."""
        return [Session(self, user, proxy) for user in self.users for proxy in self.proxies]

    def add_users(self, server):
        with server.connect() as connection:
            for user in self.users[1:]:
                assert connection.ask("ACL", "SETUSER", user.name, *user.rules) == b"OK"

    def new_texts(self):
        bodies = ["return redis.call('INCRBY', KEYS[1], 3)", "return redis.call('STRLEN', KEYS[1])",
                  "redis.call('INCRBY', KEYS[1], 5) return redis.error_reply('OWN error')"]
        return [f"{body} -- {next(self.numbers)}" for body in bodies]

    def key(self, tag=None):
        return f"{{{tag or self.random.choice(self.tags)}}}{self.random.choice('ab')}"

    def text(self, session):
        """One of the proxy's own. They are replaced now and then, so that some have not been accepted yet."""
        texts = self.texts[session.proxy]
        index = self.random.randrange(len(texts))
        if self.random.random() < 0.1:
            texts[index] = self.new_texts()[index]
        return texts[index]

    def call(self, text, key, by_digest):
        suffix = "_RO" * ("STRLEN" in text and self.random.random() < 0.5)
        return (f"EVALSHA{suffix}", digest(text), 1, key) if by_digest else (f"EVAL{suffix}", text, 1, key)

    def data_command(self, tag=None):
        key = self.key(tag)
        return self.random.choice([("INCR", key), ("GET", key), ("SET", key, self.random.randrange(100)), ("DEL", key), ("LLEN", key)])

    def queued_commands(self, session, tag):
        return [self.call(self.text(session), self.key(tag), self.random.random() < 0.6) if self.random.random() < 0.6
                else self.data_command(tag) for _ in range(self.random.randint(1, 4))]

    # What clients do

    def use_data(self, session):
        session.both(ask, *(self.data_command() for _ in range(self.random.randint(1, 6))))

    def call_script(self, session):
        text = self.text(session)
        first = self.random.choice([[], [("SCRIPT", "LOAD", text)], [self.call(text, self.key(), by_digest=False)]])
        session.both(ask, *first, *(self.call(text, self.key(), by_digest=True) for _ in range(3)), ("SCRIPT", "EXISTS", digest(text)))

    def run_transaction(self, session):
        if not session.user.may("multi"):
            return session.both(ask, ("MULTI",))
        session.both(execute, self.queued_commands(session, self.random.choice(self.tags)))
        # Whatever became of its texts, another user of the proxy finds the same.
        caller = self.random.choice([each for each in self.sessions if each.proxy is session.proxy])
        return caller.both(ask, *(self.call(text, self.key(), by_digest=True) for text in self.texts[session.proxy]))

    def watch(self, session):
        tag = self.random.choice(self.tags)
        for _ in range(self.random.randint(1, 2)):
            session.both(ask, ("WATCH", self.key(tag)))
        if self.random.random() < 0.3:
            self.random.choice(self.sessions).both(ask, ("SET", self.key(tag), 7))
        if session.user.may("multi"):
            session.both(execute, self.queued_commands(session, tag))
        session.both(ask, ("UNWATCH",))

    def call_shared_script(self, session):
        text, key = self.random.choice(self.shared_texts), self.key()

        def with_fallback(connection):
            [reply] = ask(connection, ("EVALSHA", digest(text), 1, key))
            return ask(connection, ("EVAL", text, 1, key))[0] if reply == "-NOSCRIPT" else reply

        def in_transaction(connection):
            if ask(connection, ("SCRIPT", "EXISTS", digest(text))) == [[0]]:
                ask(connection, ("SCRIPT", "LOAD", text))
            return execute(connection, [("DEL", key), ("EVALSHA", digest(text), 1, key)])

        if session.user.may("eval"):
            session.both(with_fallback)
        if session.user.may("multi", "script|exists", "script|load"):
            session.both(in_transaction)

    def use_no_key(self, session):
        session.both(ask, ("EVAL", "return 1", 0), ("PUBLISH", "nobody", 1), ("ACL", "WHOAMI"), ("FUNCTION", "LIST"), ("SCRIPT", "KILL"))

    def subscribe(self, session):
        channels = self.random.sample(["news", "sport"], self.random.randint(1, 2))

        def subscribe(connection):
            [first] = ask(connection, ("SUBSCRIBE", *channels))
            rest = [] if first == "-NOPERM" else connection.read_many(len(channels) - 1)
            return first, rest, ask(connection, ("PING",))

        with contextlib.closing(Session(self, session.user, session.proxy)) as subscriber:
            if subscriber.both(subscribe)[0] != "-NOPERM":
                for connection in self.random.choice(self.sessions[:2]).connections:
                    assert connection.ask("PUBLISH", channels[0], "text") >= 1
                assert subscriber.both(Connection.read).endswith(b"text\r\n")

    def use_memcached(self, session):
        written, read, value = self.key(), self.key(), self.random.randrange(10, 100)
        with Connection(session.proxy.memcached_address, timeout=20) as client:
            lines = memcached.exchange(client, f"set {written} 0 0 2", value, f"get {read}")
        _, found = ask(self.sessions[0].connections[1], ("SET", written, value), ("GET", read))
        assert lines == ["STORED", *([] if found is None else [f"VALUE {read} 0 {len(found)}", found.decode()]), "END"]

    def play(self):
        actions = [self.use_data, self.call_script, self.run_transaction, self.watch, self.call_shared_script] * 2 + [
            self.use_no_key, self.subscribe, self.use_memcached]
        for _ in range(STEPS_PER_PHASE):
            session, action = self.random.choice(self.sessions), self.random.choice(actions)
            if self.random.random() < 0.7:
                action(session)
            else:
                with contextlib.closing(Session(self, session.user, session.proxy)) as short:
                    action(short)
        self.sessions[0].both(ask, ("MGET", *(f"{{{tag}}}{name}" for tag in self.tags for name in "ab")))

    # What happens meanwhile

    def flush_scripts(self):
        for session in (self.random.choice(self.sessions), self.random.choice(self.sessions[:2])):
            if session.both(ask, ("SCRIPT", "FLUSH")) == [b"OK"]:
                self.texts.update({proxy: self.new_texts() for proxy in self.proxies if proxy is not session.proxy})

    def move_slots(self):
        for tag in itertools.islice((tag for tag in self.tags if slot(tag.encode()) in self.first.myself().slots), 2):
            number = slot(tag.encode())
            self.third.run("CLUSTER", "SETSLOT", number, "IMPORTING", self.first.id)
            self.first.run("CLUSTER", "SETSLOT", number, "MIGRATING", self.third.id)
            self.first.run("MIGRATE", *self.third.address, "", 0, 60_000, "KEYS", f"{{{tag}}}a", f"{{{tag}}}b")
            for node in (self.third, self.first):
                node.run("CLUSTER", "SETSLOT", number, "NODE", self.third.id)
        self.cluster.settle()

    def restart(self):
        self.third.stop()
        self.add_users(self.third.start())
        self.cluster.settle()

    def fail_over(self):
        self.replica.run("CLUSTER", "FAILOVER")
        eventually(lambda: self.second.myself().primary == self.replica.id, "no failover")
        self.cluster.settle()

    def lose_first_shard(self):
        lost = self.first.myself().slots
        self.tags = [tag for tag in self.tags if slot(tag.encode()) not in lost]
        self.first.kill()
        with self.cluster.detecting_failures():
            eventually(lambda: all(proxy.info("proxy")["proxy_slots_uncovered"] != "0" for proxy in self.proxies), "no failure is seen")


@pytest.mark.quick("1")
@pytest.mark.parametrize("seed", [1, 2, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(3, 23))])
def test_two_proxies_answer_as_one_redis(cluster, start, seed):
    print("seed", seed := settings.SEED or seed)
    nodes = cluster.start(3, DIRECTIVES)
    cluster.form(primaries=3)
    replica = cluster.add(DIRECTIVES)
    replica.run("CLUSTER", "MEET", *nodes[1].address)
    eventually(lambda: all(len(node.view()) == 4 for node in cluster.nodes) and nodes[1].id in replica.view(), "the nodes did not meet")
    replica.run("CLUSTER", "REPLICATE", nodes[1].id)
    cluster.settle()
    with Proxy("--cluster", nodes[1]) as one, Proxy("--cluster", nodes[2]) as other:
        scene = Scene(seed, cluster, [one, other], start(binary=settings.ORACLE))
        scene.play()
        events = [scene.flush_scripts, scene.flush_scripts, scene.move_slots, scene.restart, scene.fail_over]
        for event in (*scene.random.sample(events, len(events)), scene.lose_first_shard):
            print(event.__name__)
            event()
            scene.play()
        for session in scene.sessions:
            session.close()
