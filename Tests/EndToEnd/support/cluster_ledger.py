"""Clients that write to one primary's slots through a failover, and remember what was acknowledged."""

import itertools
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from .cluster import eventually, read_all
from .resp import ConnectionClosed, ErrorReply, parse

WRITERS = 2
BATCH = 4
BATCHES_MAX = 20_000
UNKNOWN_OUTCOME = ("UNBLOCKED", "REPLTIMEOUT")
EXPECTED_ERRORS = ("MOVED", "CLUSTERDOWN", "LOADING", *UNKNOWN_OUTCOME, "ERR WAIT cannot be used with replica")


class ClusterLedger:
    """Increments each key once, so that a write applied twice shows as well as a lost one.

    `group` is a primary and its replica. A writer stays with one of them until that fails or redirects, then tries the other.
    With `confirm`, WAIT follows every batch.
    """

    def __init__(self, group, confirm):
        self.group = group
        self.confirm = confirm
        self.acknowledged = {node: [] for node in group}
        self.confirmed = []
        self.refused = []
        self.errors = Counter()
        self._stop = threading.Event()
        self._pool = ThreadPoolExecutor(WRITERS)

    def __enter__(self):
        supplies = [self.group[0].keys(f"ledger:{number}") for number in range(WRITERS)]
        self._writers = [self._pool.submit(self._write, keys) for keys in supplies]
        return self

    def __exit__(self, *_):
        self._stop.set()
        self._pool.shutdown()
        for writer in self._writers:
            writer.result()

    def wait_for_writes(self, node, count=40):
        self._wait_for_growth(self.acknowledged[node], count, f"{node} takes no writes")

    def wait_for_confirmations(self, count=200):
        self._wait_for_growth(self.confirmed, count, "WAIT confirms no writes")

    def _wait_for_growth(self, keys, count, what):
        goal = len(keys) + count
        eventually(lambda: len(keys) >= goal or any(writer.done() for writer in self._writers), what)
        assert len(keys) >= goal, "a writer has ended"

    def check(self, primary, keys):
        """The primary has each of `keys` exactly once and no refused write, and its replica ends up with the same data."""
        assert keys
        wrong = {key: value for key, value in zip(keys, read_all(primary, keys), strict=True) if value != b"1"}
        assert not wrong, f"{len(wrong)} of {len(keys)} writes are lost or repeated: {list(wrong.items())[:5]}"
        assert not any(read_all(primary, self.refused)), "a refused write was applied"
        eventually(lambda: len({node.run("DBSIZE") for node in self.group}) == 1, "the replica has other keys")
        everything = list(itertools.chain(*self.acknowledged.values()))
        assert read_all(self.group[0], everything) == read_all(self.group[1], everything)

    def _write(self, keys):
        batches = (list(itertools.islice(keys, BATCH)) for _ in range(BATCHES_MAX))
        for node in itertools.cycle(self.group):
            try:
                with node.connect(timeout=1 if self.confirm else 30) as connection:
                    while not self._stop.wait(0.003) and self._write_batch(node, connection, next(batches)):
                        pass
            except (OSError, ConnectionClosed):
                self.errors["connection"] += 1
            if self._stop.wait(0.02):
                return

    def _write_batch(self, node, connection, keys):
        commands = [("INCR", key) for key in keys] + [("WAIT", 1, 100)] * self.confirm
        replies = [parse(reply) for reply in connection.pipeline(commands)]
        errors = [reply for reply in replies if isinstance(reply, ErrorReply)]
        assert all(error.startswith(EXPECTED_ERRORS) for error in errors), f"{node}: {errors}"
        self.errors.update(error.split()[0] for error in errors)
        for key, reply in zip(keys, replies, strict=False):
            if isinstance(reply, ErrorReply):
                if not reply.startswith(UNKNOWN_OUTCOME):
                    self.refused.append(key)
                continue
            assert reply == 1, f"{node}: INCR {key} gave {reply}"
            self.acknowledged[node].append(key)
            if self.confirm and replies[-1] == 1:
                self.confirmed.append(key)
        return not errors
