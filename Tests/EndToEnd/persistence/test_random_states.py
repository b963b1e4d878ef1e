"""Whatever state commands can reach goes through every way of storing and copying data, and comes out the same.

    CORONET_LONG=1 CORONET_SEED=5 pytest test_random_states.py     # 40 seeds from that one on; without a seed, from a random one
"""

import contextlib
import random
import shutil

import pytest
from support import settings
from support.digest import FUNCTIONS, differences, digest, report, without_functions
from support.random_states import Episode, write_commands
from support.replication import follow, position, with_cores
from support.resp import ConnectionClosed, ErrorReply
from support.routing import Client
from support.server import Server
from support.waiting import wait_for

EPISODES = settings.scaled(400, 1200)
# Low limits give small values the large encodings.
SMALL_PACKS = {
    "hash-max-listpack-entries": 2, "set-max-intset-entries": 2, "set-max-listpack-entries": 2, "zset-max-listpack-entries": 2,
    "list-max-listpack-size": 2,
}


class Trial:
    def __init__(self, seed, stack):
        self.chance, self.stack = random.Random(seed), stack
        self.history = {}
        self.source = self.start(appendonly="yes")
        self.client = stack.enter_context(Client(self.source))

    def start(self, files=None, **more):
        """A node with a random number of cores and random encodings, and with a copy of one of the source's files or folders."""
        directives = {"huge-pages": "no", "repl-diskless-sync-delay": 0, "auto-aof-rewrite-percentage": 0, **more}
        if self.chance.random() < 0.4:
            directives |= SMALL_PACKS
        server = Server(directives=with_cores(self.chance.choice((1, 2, 3)), **directives))
        if files:
            path = self.source.directory / files
            (shutil.copytree if path.is_dir() else shutil.copy)(path, server.directory / files)
        return self.stack.enter_context(server)

    def write(self):
        """Returns the share of the table's commands that have succeeded."""
        table, succeeded = write_commands(self.client), set()
        self.client.run("SET", "first", 1)
        payloads = [self.client.run("DUMP", "first")]
        for number in range(EPISODES):
            episode = Episode(f"e{number}", table, payloads, self.chance)
            names, commands = zip(*episode.commands(), strict=True)
            if self.chance.random() < 0.1:
                names, commands = ("", *names, ""), (["MULTI"], *commands, ["EXEC"])
            try:
                replies = self.client.pipeline(commands)
                dumped = self.client.run("DUMP", episode.keys[0])
            except (OSError, ConnectionClosed) as error:
                raise AssertionError(f"the node has crashed in or after {shown(commands)}\n{self.source.log_end()}") from error
            done = [(name, words) for name, words, reply in zip(names, commands, replies, strict=True) if not isinstance(reply, ErrorReply)]
            succeeded |= {name for name, _ in done}
            self.history |= {key.encode(): [words for _, words in done if words[0] != "DUMP"] for key in episode.keys}
            payloads = [*payloads[-20:], dumped] if dumped else payloads
        return len(succeeded - {""}) / len(table)

    def settled_state(self):
        """Reading removes the keys that tags have invalidated, so the first look may write."""
        state(self.source)
        return state(self.source)

    def compare(self, expected, found, path):
        if lines := differences(expected, found):
            first = min(name for name in expected.keys() | found.keys() if expected.get(name) != found.get(name))
            raise AssertionError(f"{report(lines, path)}\nthe first after {shown(self.history.get(first[1].partition(b'@')[0], []))}")

    def check_replica(self, expected, replica, path):
        wait_for(lambda: position(replica) == position(self.source), "the replica does not catch up", seconds=120)
        self.compare(expected, state(replica), path)
        replica.stop()

    def check_files(self, expected, files, path, **directives):
        target = self.start(files, **directives)
        self.compare(expected, state(target), path)
        target.stop()

    def check_restore(self, expected):
        target = self.start()
        with Client(target) as receiver:
            for (database, key), entry in without_functions(expected).items():
                payload = self.client.run_all([("SELECT", database), ("DUMP", key)])[1]
                reply = receiver.pipeline([("SELECT", database), ("RESTORE", key, max(0, entry["deadline"]), payload, "ABSTTL")])[1]
                assert reply == b"OK", f"{key}: {reply} after {shown(self.history.get(key.partition(b'@')[0], []))}"
        self.compare(without_functions(expected), state(target), "DUMP and RESTORE")
        target.stop()

    def rewrite(self, preamble):
        self.client.run_all([("CONFIG", "SET", "aof-use-rdb-preamble", preamble), ("BGREWRITEAOF",)])
        busy = ("aof_rewrite_in_progress", "aof_rewrite_scheduled")
        wait_for(lambda: all(self.source.info("persistence")[field] == "0" for field in busy), "the rewrite does not end", seconds=120)
        assert self.source.info("persistence")["aof_last_bgrewrite_status"] == "ok"


def shown(commands):
    lines = [" ".join(repr(word)[:40] for word in words[:16]) for words in commands]
    return "\n    ".join(["", *(lines if len(lines) < 50 else [*lines[:3], "...", *lines[-36:]])])


def state(server):
    """The digest, and the settings of streams for idempotent producers."""
    found = digest(server)
    with Client(server) as client:
        for (database, key), entry in found.items():
            if database != FUNCTIONS and entry["type"] == "stream":
                info = client.run_all([("SELECT", database), ("XINFO", "STREAM", key)])[1]
                entry |= {name.decode(): value for name, value in zip(info[::2], info[1::2], strict=True) if name.startswith(b"idmp-")}
    return found


@pytest.mark.medium
@pytest.mark.parametrize("number", range(settings.scaled(1, 40)))
def test_random_states_survive_every_copy(number):
    seed = settings.seed() + number
    print("seed", seed)
    with contextlib.ExitStack() as stack:
        trial = Trial(seed, stack)
        replica = follow(trial.start(), trial.source)
        assert trial.write() > 0.8, "too few of the generated commands are valid"
        expected = trial.settled_state()
        assert len(expected) > EPISODES / 2
        trial.check_replica(expected, replica, "the replication stream")
        trial.client.run("WAITAOF", 1, 0, 0)
        trial.check_files(expected, "appendonlydir", "the AOF", appendonly="yes")
        trial.check_restore(expected)
        trial.client.run("SAVE")
        trial.check_files(expected, "dump.rdb", "the RDB file")
        for preamble in ("yes", "no"):
            trial.rewrite(preamble)
            trial.check_files(expected, "appendonlydir", f"a rewrite with aof-use-rdb-preamble {preamble}", appendonly="yes")
        trial.check_replica(expected, follow(trial.start(), trial.source), "a full sync")


@pytest.mark.long
@pytest.mark.parametrize("number", range(settings.scaled(1, 10)))
def test_with_every_value_compressed(number, compressing):
    test_random_states_survive_every_copy(number)
