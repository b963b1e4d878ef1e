"""The random clients of test_proxy_differential.py go on while a shard has crashed or hangs, with and without core ports.

- Requests for the other shards get the replies of one Redis while the outage lasts, and promptly.
- A transaction that waits for the shard runs whole.
- A subscriber gets every accepted message or is disconnected, and can subscribe whenever messages are accepted.
- The nodes get no more connections than docs/proxy.md says.

The second proxy's own user has only the rights that docs/acl.md lists.
"""

import collections
import contextlib
import statistics
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import settings
from support.cluster import eventually
from support.proxy import (
    AS_OWN_USER,
    OWN_USER,
    script_connections_max,
    Proxy,
    connections_added_by_held_scripts,
    connections_by_user,
    has_reply,
    read_until_message,
)
from support.resp import ConnectionClosed, encode, parse
from support.slots import slot
from test_proxy_differential import DENIABLE, DIRECTIVES, Scene, Session, User, ask, digest
from test_proxy_failing_shards import (
    PATIENT,
    PROMPT_SECONDS,
    check_that_most_infos_are_prompt,
    check_that_transactions_wait_for_no_tick,
    count_twice,
)

pytestmark = pytest.mark.long

STEPS_PER_PHASE = 80


class Channel:
    """A publisher and a subscriber from before an outage, and a subscriber that comes during it. Each uses a random proxy."""

    def __init__(self, scene, stack):
        self.name = f"channel{next(scene.numbers)}"
        self.publisher, self.early, self.late = (stack.enter_context(scene.random.choice(scene.proxies).log_in("all")) for _ in range(3))
        assert self.early.ask("SUBSCRIBE", self.name)[0] == b"subscribe"

    def begin(self):
        self.late.send(encode("SUBSCRIBE", self.name))
        self.publisher.send(encode("PUBLISH", self.name, "first"))

    def check_during_outage(self):
        if has_reply(self.publisher):
            eventually(lambda: has_reply(self.late), "the proxy accepts messages, but no subscriptions")

    def check_after_outage(self, may_disconnect):
        assert isinstance(parse(self.publisher.read()), int)
        assert parse(self.late.read())[0] == b"subscribe"
        assert isinstance(self.publisher.ask("PUBLISH", self.name, "second"), int)
        read_until_message(self.late, b"second")
        try:
            assert {parse(message)[2] for message in self.early.read_many(2)} == {b"first", b"second"}
        except ConnectionClosed:
            assert may_disconnect, "a subscriber is disconnected although its node works"


class OutageScene(Scene):
    def new_users(self):
        def random_user(name):
            return User(name, set(self.random.sample(DENIABLE, self.random.randint(1, 6))), self.random.choice(["*", "*a"]))

        queue = User("queue", {"script|exists", "script|load", "script|flush"})
        return [*super().new_users(), queue, random_user("random1"), random_user("random2")]

    def new_sessions(self):
        """The second proxy cannot load a script, so its users must be allowed to send one."""
        return [Session(self, user, proxy) for user in self.users[1:] for proxy in self.proxies
                if proxy is self.proxies[0] or user.may("eval", "eval_ro") or user.may("script|load")]

    def add_users(self, server):
        super().add_users(server)
        server.directives += [("user", [user.name, *user.rules[1:]]) for user in self.users[1:]]

    def new_texts(self):
        return [text + " " * self.random.choice([0, 2000]) for text in super().new_texts()]

    def primaries(self):
        """In the order of their slots."""
        return sorted((node for node in self.cluster.nodes if node.myself().ranges), key=lambda node: node.myself().ranges[0].start)

    # What clients do

    def evaluate(self, session):
        text = self.text(session)
        session.both(ask, *(self.call(text, self.key(), by_digest) for by_digest in (False, True, True)))

    def log_in(self, session):
        with contextlib.closing(Session(self, session.user, session.proxy)) as short:
            short.both(ask, ("ACL", "WHOAMI"), ("FUNCTION", "LIST"), self.data_command())

    def play(self, *more_actions):
        """By default, does only what needs no shard but those of `tags`."""
        actions = [self.use_data, self.evaluate, self.run_transaction, self.watch, self.log_in, *more_actions]
        seconds = collections.defaultdict(list)
        for action in self.random.sample(actions * STEPS_PER_PHASE, STEPS_PER_PHASE):
            began = time.monotonic()
            action(self.random.choice(self.sessions))
            seconds[action.__name__].append(time.monotonic() - began)
        # A stall of the machine delays a few steps, and a wait for a silent node delays most steps of a kind.
        assert not {name: times for name, times in seconds.items() if len(times) > 4 and statistics.median(times) > PROMPT_SECONDS}
        self.sessions[0].both(ask, ("MGET", *(f"{{{tag}}}{name}" for tag in self.tags for name in "ab")))

    # Faults. Each lasts while its block runs.

    def hang(self, node):
        return node.frozen()

    @contextlib.contextmanager
    def crash(self, node):
        """The node's replica takes over, if it has one."""
        replicas = [other for other in self.cluster.nodes if other.myself().primary == node.id]
        assert node.run("WAIT", len(replicas), 50_000) == len(replicas)
        # Otherwise a write could be sent before the proxy learns of the crash, and its outcome would be unknown.
        with node.connect() as witness:
            assert witness.ask("PING") == b"PONG"
            node.kill()
            witness.read_to_close()
        for session in self.sessions:
            session.both(ask, ("PING",))
        yield
        for replica in replicas:
            replica.run("CLUSTER", "FAILOVER", "TAKEOVER")
        node.start()

    def play_through(self, fault, node):
        all_tags, lost = self.tags, node.myself().slots
        text, tag = f"return redis.call('INCR', KEYS[1]) -- {next(self.numbers)}", next(node.keys(f"waiting{next(self.numbers)}"))
        loader, caller = self.random.sample(self.sessions[:2], 2)
        loader.both(ask, ("SCRIPT", "LOAD", text))
        with ThreadPoolExecutor() as pool, contextlib.ExitStack() as stack:
            channels = [Channel(self, stack) for _ in range(3)]
            client = stack.enter_context(caller.proxy.log_in("all"))
            with fault(node):
                self.tags = [tag for tag in all_tags if slot(tag.encode()) not in lost]
                counts = pool.submit(count_twice, client, text, tag)
                for channel in channels:
                    channel.begin()
                self.play(*([] if 0 in lost else [self.subscribe]))
                for channel in channels:
                    channel.check_during_outage()
                check_that_most_infos_are_prompt(caller.proxy, "all")
            self.tags = all_tags
            self.cluster.settle()
            assert counts.result() == [1, 1]
            for channel in channels:
                channel.check_after_outage(may_disconnect=0 in lost)

    # Bounds

    def check_transactions_of_each_user(self):
        text, key = "return redis.call('STRLEN', KEYS[1]) --" + "x" * 2000, f"{{{self.random.choice(self.tags)}}}a"
        for session in self.sessions[:2]:
            session.both(ask, ("EVAL", text, 1, key))
        for session in self.sessions:
            if session.user.may("multi", "evalsha"):
                check_that_transactions_wait_for_no_tick(session.connections[0], ("EVALSHA", digest(text), 1, key))

    def check_connections(self):
        for node in self.primaries():
            ports = 1 + node.cores * (dict(node.directives)["core-ports"] == "yes")
            # One for reads and one for writes on each port, those for scripts, and that of a session which has watched keys.
            most = len(self.proxies) * (2 * ports + script_connections_max(node) + 1)
            eventually(lambda node=node, most=most: max(connections_by_user(node).values()) <= most, "a user has too many connections")

    def pile_up_scripts(self):
        proxy, node = self.random.choice(self.proxies), self.random.choice(self.primaries())
        assert connections_added_by_held_scripts(proxy, node, "all") <= script_connections_max(node)


@pytest.mark.parametrize("seed", range(1, 9))
def test_two_proxies_stay_right_while_a_shard_is_down(cluster, start, seed):
    print("seed", seed := settings.SEED or seed)
    directives = {**DIRECTIVES, "appendfsync": "always", "user": OWN_USER, "core-ports": "yes" if seed % 2 else "no"}
    nodes = cluster.start(4, directives, cores=4 if seed % 2 else 2)
    cluster.form(primaries=3)
    with Proxy("--cluster", nodes[1], *PATIENT) as one, Proxy("--cluster", nodes[2], *PATIENT, *AS_OWN_USER) as other:
        scene = OutageScene(seed, cluster, [one, other], start(binary=settings.ORACLE))

        def outage(fault, shard):
            return lambda: print(fault.__name__, "of shard", shard) or scene.play_through(fault, scene.primaries()[shard])

        # The first shard has the replica, and takes the commands without keys.
        events = [outage(fault, shard) for fault in (scene.hang, scene.crash) for shard in (0, scene.random.randint(1, 2))]
        events += [scene.pile_up_scripts, scene.check_transactions_of_each_user, scene.flush_scripts]
        for event in scene.random.sample(events, len(events)):
            event()
            scene.play(scene.call_script, scene.call_shared_script)
            scene.check_connections()
        for session in scene.sessions:
            session.close()
