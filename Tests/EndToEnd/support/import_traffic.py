"""An application that writes to the source of an import. The word after a key's hash tag names the client that wrote it."""

import contextlib
import itertools
import random
import threading
from concurrent.futures import ThreadPoolExecutor

from .import_sides import TAGS
from .peer_writes import peer_writes
from .random_states import Episode, write_commands
from .resp import ConnectionClosed, ErrorReply
from .routing import Client, Router
from .waiting import wait_for

SHORT_TTL_MILLIS_MAX = 600
# Names are used again, so that writes meet old, expired and half-expired values, and the data stays small.
NAMES = 40
# The import refuses other databases, a flush would hide earlier differences, and `ANY` may pick other matches on each server.
LEFT_OUT = {"SELECT", "MOVE", "SWAPDB", "DB", "FLUSHALL", "FLUSHDB", "ANY", "PFDEBUG", "RESTORE-ASKING"}
# The fields that the two generators use most.
FIELDS = ["0", "1", "2", "a", "b", "f", "g"]
TIMEOUT_PLACES = {"BLMPOP": 1, "BZMPOP": 1, **dict.fromkeys(["BLPOP", "BRPOP", "BLMOVE", "BRPOPLPUSH", "BZPOPMIN", "BZPOPMAX"], -1)}


def words_of(command):
    return {(word.decode("latin-1") if isinstance(word, bytes) else str(word)).upper() for word in command}


def is_left_out(command):
    words = words_of(command)
    # Coronet counts what such a trim removes in the stream's last deleted ID, and Redis does not.
    return bool(words & LEFT_OUT or "ACKED" in words and words & {"XADD", "XTRIM"})


def persists_fields(command):
    words = words_of(command)
    return "HPERSIST" in words or {"HGETEX", "PERSIST"} <= words


def with_short_wait(command):
    """The key that a blocking command counts on may have expired."""
    if command[0] in TIMEOUT_PLACES:
        command[TIMEOUT_PLACES[command[0]]] = "0.01"
    return command


class Traffic:
    """Its clients write until the block ends, and go on after errors and failovers. `versions` are as in `peer_writes`."""

    def __init__(self, source, target, versions, seed):
        self.source, self.seed = source, seed
        # A Redis replica ignores HPERSIST for a field whose deadline has passed by then, so it loses that field and has no copy to give.
        self.may_persist_fields = not source.primary.is_redis or "valkey_version" in source.primary.info("server")
        with Client(source.primary) as first, Client(target.primary) as second:
            # Coronet has the options of both peers, so the peer's syntax is what both sides take.
            table = write_commands(second if target.primary.is_redis else first)
            self.table = [each for each in table if first.knows(each.name) and second.knows(each.name) and not is_left_out([each.name])]
        lines = [{write.line: write for write in peer_writes(version) if write.is_for_clients} for version in versions]
        self.lines = [write for line, write in lines[0].items() if all(line in each for each in lines) and "$a" in line and "<" not in line]
        with Router(source.primaries) as router:
            self.payloads = [router.owner(b"dumped").run_all([("SET", "dumped", 1), ("DUMP", "dumped")])[1]]
        self.window, self.accepted, self.steps = f"{TAGS[0]}hits:0", set(), 0
        self.stop, self.pool = threading.Event(), ThreadPoolExecutor(4)

    def __enter__(self):
        clients = [(self.random_writes, 0.002), (self.rate_limiter, 0.005), (self.hits, 0.001), (self.hits, 0.001)]
        self.work = [self.pool.submit(self.drive, *client) for client in clients]
        return self

    def __exit__(self, *_):
        self.stop.set()
        for work in self.work:
            work.result()
        self.pool.shutdown()

    def go_on(self, steps):
        goal = self.steps + steps
        wait_for(lambda: self.steps >= goal or any(work.done() for work in self.work), "the source takes no writes", seconds=60)

    def drive(self, client, pause_seconds):
        """A client yields a key and its commands, and is sent their replies, or nothing if the connection broke."""
        script, replies = client(random.Random(f"{self.seed} {client.__name__}")), None
        while not self.stop.wait(pause_seconds):
            primaries = self.source.primaries
            with contextlib.suppress(OSError, ConnectionClosed), Router(primaries) as router:
                while not self.stop.wait(pause_seconds) and primaries == self.source.primaries:
                    key, commands = script.send(replies)
                    commands = [("PING",) if not self.may_persist_fields and persists_fields(each) else each for each in commands]
                    replies = []
                    replies = router.send(key.encode(), commands)[1]
                    self.accepted.update(
                        command[0].upper() for command, reply in zip(commands, replies, strict=True) if not isinstance(reply, ErrorReply))

    def random_writes(self, chance):
        while True:
            number = chance.randrange(NAMES)
            keys, commands = chance.choice((self.episode, self.line, self.line, self.line))(f"{TAGS[number % 8]}random:{number}", chance)
            for command in itertools.filterfalse(is_left_out, commands):
                batch = [command, *self.deadlines(chance.choice(keys), chance)]
                replies = yield keys[0], [("MULTI",), *batch, ("EXEC",)] if chance.random() < 0.1 else batch
                self.steps += any(not isinstance(reply, ErrorReply) for reply in replies)

    def episode(self, name, chance):
        episode = Episode(name, self.table, self.payloads, chance)
        episode.keys = [f"{name}:{episode.group}:{number}" for number in range(len(episode.keys))]
        return episode.keys, [words for _, words in episode.commands() if words[0] != "DUMP"]

    def line(self, name, chance):
        write = chance.choice(self.lines)
        names = {key: f"{name}:{chance.randrange(4)}{key[-1]}" for key in write.keys}
        commands = [with_short_wait([names.get(word, word) for word in command]) for command in write.commands]
        return list(names.values()), [("DEL", *names.values()), *commands]

    def deadlines(self, key, chance):
        """Sometimes a short TTL for the key or its fields, or a command that saves them from one."""
        millis, fields = chance.randint(1, SHORT_TTL_MILLIS_MAX), ("FIELDS", 3, *chance.sample(FIELDS, 3))
        choices = [
            ("PEXPIRE", key, millis), ("HPEXPIRE", key, millis, *fields), ("HPEXPIRE", key, millis, *fields), ("PERSIST", key),
            ("EXPIRE", key, 5000), ("HPERSIST", key, *fields), ("HEXPIRE", key, 5000, *fields)]
        return chance.sample(choices, chance.choice((0, 0, 1, 2)))

    def rate_limiter(self, chance):
        """A visitor's first request sets the TTL of its counter or field. Some visitors then stay for longer."""
        for number in itertools.count():
            key, millis = f"{chance.choice(TAGS)}limit:{number}", chance.randint(50, SHORT_TTL_MILLIS_MAX)
            if chance.random() < 0.7:
                count, expire, keep = ("INCR", key), ("PEXPIRE", key, millis), ("EXPIRE", key, 5000)
            else:
                field = ("FIELDS", 1, "f")
                count, expire, keep = ("HINCRBY", key, "f", 1), ("HPEXPIRE", key, millis, *field), ("HPERSIST", key, *field)
                keep = keep if self.may_persist_fields else ("HEXPIRE", key, 5000, *field)
            yield key, [count, expire]
            yield key, [count, keep] if chance.random() < 0.3 else [count]

    def hits(self, chance):
        """Several clients count in one key, which soon gives way to the next. So a write that is lost or doubled stays visible."""
        while True:
            if chance.random() < 0.1:
                key = self.window = f"{chance.choice(TAGS)}hits:{int(self.window.rpartition(':')[2]) + 1}"
                yield key, [("INCR", key), ("EXPIRE", key, 5000)]
            key = self.window
            yield key, [("INCR", key)] * 5
