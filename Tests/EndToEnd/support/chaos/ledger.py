"""Clients that write through every fault, and remember what became of each write.

A write is *confirmed* once the manual promises that it survives, *refused* if its reply says that it did not run, and *open*
otherwise. In the end a confirmed write is there once, a refused one is not there, and an open one is there at most once.
"""

import itertools
import random
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, Self

from ..awkward import TAGS, Awkward, key_of, noise
from ..resp import ConnectionClosed, ErrorReply
from ..routing import Client, Command, Router
from ..server import Server
from ..slots import SLOTS, slot

CONFIRMED, OPEN, REFUSED = "confirmed", "open", "refused"
NOT_RUN = ("MOVED", "ASK", "TRYAGAIN", "CLUSTERDOWN", "LOADING", "READONLY", "MISCONF", "OOM", "EXECABORT")
MAYBE_RUN = ("REPLTIMEOUT", "UNBLOCKED", "ERR the command may or may not have run")
WRITERS = 2
PAUSE_SECONDS = 0.02
TIMEOUT_SECONDS = 1.5
WAIT_MS = 500


@dataclass
class Write:
    number: int
    seconds: float
    state: str = OPEN
    how: str = "no reply"

    def __repr__(self) -> str:
        return f"write {self.number} at {self.seconds:.2f} s, {self.state} ({self.how})"


class Account:
    """A list to which each write appends its number, and a counter that the same transaction or script increments."""

    SCRIPT = "#!lua\nredis.call('RPUSH', KEYS[1], ARGV[1]) return redis.call('INCR', KEYS[2])"

    def __init__(self, key: bytes, ballast: int = 0) -> None:
        self.key, self.counter, self.ballast = key, key + b":count", ballast
        self.writes: list[Write] = []
        self.confirmed = 0

    def create(self, client: Client) -> None:
        """The ballast makes the list so large that it travels in pieces."""
        client.run_all([("RPUSH", self.key, noise(number, 1000)) for number in range(self.ballast + 1)] + [("SET", self.counter, 0)])

    def commands(self, number: int) -> list[Command]:
        if number % 2:
            return [("EVAL", self.SCRIPT, 2, self.key, self.counter, number)]
        return [("MULTI",), ("RPUSH", self.key, number), ("INCR", self.counter), ("EXEC",)]

    def numbers(self, client: Client) -> list[int]:
        reads = [("MULTI",), ("LRANGE", self.key, self.ballast + 1, -1), ("GET", self.counter), ("EXEC",)]
        items, count = client.run_all(reads)[-1]
        assert count is not None and int(count) == len(items), f"{self.key!r} has {len(items)} entries, but its counter is {count}"
        return list(map(int, items))

    def stored(self, client: Client) -> Counter[int]:
        numbers = self.numbers(client)
        confirmed = [number for number in dict.fromkeys(numbers) if self.writes[number].state == CONFIRMED]
        assert confirmed == sorted(confirmed), f"{self.key!r}: confirmed writes have changed places"
        return Counter(numbers)

    def check(self, client: Client) -> None:
        stored = self.stored(client)
        allowed = {CONFIRMED: (1,), OPEN: (0, 1), REFUSED: (0,)}
        wrong = [f"{write} is there {stored[write.number]} times" for write in self.writes
                 if stored[write.number] not in allowed[write.state]]
        assert not wrong, "\n  ".join([f"{self.key!r} on {client.server}: {len(wrong)} of {len(self.writes)} writes are wrong", *wrong[:8]])


class MergedAccount(Account):
    """For regions that merge. Each write adds 1 to a base-4 digit of its own, so a counter shows how often each has been applied."""

    DIGITS = 30

    def create(self, client: Client) -> None:
        pass

    def commands(self, number: int) -> list[Command]:
        return [("INCRBY", b"%b:%d" % (self.key, number // self.DIGITS), 4 ** (number % self.DIGITS))]

    def stored(self, client: Client) -> Counter[int]:
        values = client.run_all([("GET", b"%b:%d" % (self.key, index)) for index in range(len(self.writes) // self.DIGITS + 1)])
        assert all(int(value or 0) >= 0 for value in values), f"{self.key!r} has a negative counter"
        return Counter({number: int(values[number // self.DIGITS] or 0) >> 2 * (number % self.DIGITS) & 3
                        for number in range(len(self.writes))})


class TaggedAccount(Account):
    """Of three writes, two store a tagged key, and the third invalidates the second's tag. A confirmed invalidation leaves no key,
    and no key goes without one."""

    def create(self, client: Client) -> None:
        pass

    def _name(self, number: int) -> bytes:
        return b"%b:tagged:%d" % (self.key, number)

    def commands(self, number: int) -> list[Command]:
        if number % 3 < 2:
            return [("TAG.SET", self._name(number), number, "TAGS", self.key, self._name(number))]
        # The SET leads a client to the key's node, whose replicas WAIT then counts.
        return [("TAG.INVALIDATE", self._name(number - 1)), ("SET", self.key, number)]

    def check(self, client: Client) -> None:
        stores = [write for write in self.writes if write.number % 3 < 2]
        for write, value in zip(stores, client.run_all([("GET", self._name(write.number)) for write in stores]), strict=True):
            invalidation = self.writes[write.number + 1:write.number + 2] if write.number % 3 == 1 else []
            if write.state == REFUSED or write.state == CONFIRMED and invalidation and invalidation[0].state == CONFIRMED:
                assert value is None, f"{self.key!r} on {client.server}: {write} is served after {invalidation}"
            elif write.state == CONFIRMED and not invalidation:
                assert value == b"%d" % write.number, f"{self.key!r} on {client.server}: {write} is lost"


class Ledger:
    """`entrances` gives the servers that a client would try now. WAIT must count `replicas` replicas to confirm a write; with 0,
    the reply confirms it. One more thread changes the large keys of `busy`, and keeps no record. Another has the tagged accounts,
    since an invalidation waits for every shard."""

    def __init__(self, accounts: Sequence[Account], busy: Awkward, entrances: Callable[[], Sequence[Server]], replicas: int, seed: int):
        self.accounts, self.busy, self.entrances, self.replicas, self.seed = accounts, busy, entrances, replicas, seed
        self.began = time.monotonic()
        self.attempts = 0
        self.errors: Counter[str] = Counter()
        self._stop = threading.Event()
        self._running = threading.Event()
        self._writers: list[Future[None]] = []
        tagged = [account for account in self.accounts if isinstance(account, TaggedAccount)]
        plain = [account for account in self.accounts if account not in tagged]
        self._jobs = [*(self._entries(plain[index::WRITERS]) for index in range(WRITERS)), self._changes()]
        self._jobs += [self._entries(tagged)] if tagged else []

    def add_writer(self, accounts: Sequence[Account], jobs: Iterator[Callable[[Router], bool]]) -> None:
        """Before the start: one more thread, with accounts of its own."""
        self.accounts = [*self.accounts, *accounts]
        self._jobs.append(jobs)

    def __enter__(self) -> Self:
        self._running.set()
        self._turns = [threading.Lock() for _ in self._jobs]
        self._pool = ThreadPoolExecutor(len(self._jobs))
        self._writers = [self._pool.submit(self._work, index, each) for index, each in enumerate(self._jobs)]
        return self

    def __exit__(self, kind: Any, *_: object) -> None:
        self._stop.set()
        self._pool.shutdown()
        if kind is None:
            self.check_writers()

    def check_writers(self) -> None:
        for writer in self._writers:
            if writer.done():
                writer.result()

    @contextmanager
    def paused(self) -> Iterator[None]:
        self._running.clear()
        for turn in self._turns:
            with turn:
                pass
        yield
        self._running.set()

    def _work(self, index: int, jobs: Iterator[Callable[[Router], bool]]) -> None:
        chance = random.Random(self.seed * 10 + index)
        router = None
        while not self._stop.wait(PAUSE_SECONDS):
            with self._turns[index]:
                if not self._running.is_set():
                    continue
                if router is None or chance.random() < 0.03:
                    if router:
                        router.close()
                    entrances = self.entrances()
                    router = Router(chance.sample(list(entrances), len(entrances)), TIMEOUT_SECONDS)
                try:
                    is_served = next(jobs)(router)
                except (OSError, ConnectionClosed):
                    self.errors["connection"] += 1
                    is_served = False
                self.attempts += 1
                if not is_served:
                    router.close()
                    router = None
        if router:
            router.close()

    def _entries(self, accounts: Sequence[Account]) -> Iterator[Callable[[Router], bool]]:
        for account in itertools.cycle(accounts):
            yield lambda router, account=account: self.write(router, account)

    def _changes(self) -> Iterator[Callable[[Router], bool]]:
        for command in self.busy.changes(self.seed):
            yield lambda router, command=command: self.outcome(router.send(key_of(command), [command])[1]) is None

    def write(self, router: Router, account: Account) -> bool:
        account.writes.append(write := Write(len(account.writes), time.monotonic() - self.began))
        client, replies = router.send(account.key, account.commands(write.number))
        write.how = f"{client.server}: {replies}"
        if account.commands(write.number)[0][0] == "TAG.INVALIDATE" and any(isinstance(reply, ErrorReply) for reply in replies):
            assert all(each.startswith(("PARTIAL", *NOT_RUN, *MAYBE_RUN)) for each in replies if isinstance(each, ErrorReply)), replies
            return False
        if state := self.outcome(replies):
            write.state = state
            return False
        if self.replicas:
            count = client.ask("WAIT", self.replicas, WAIT_MS)
            write.how += f", WAIT: {count}"
            if isinstance(count, ErrorReply) or count < self.replicas:
                return False
        write.state = CONFIRMED
        account.confirmed += 1
        return True

    def outcome(self, replies: list[Any]) -> str | None:
        """None if the write has run."""
        errors = [reply for reply in replies if isinstance(reply, ErrorReply)]
        assert all(error.startswith(NOT_RUN + MAYBE_RUN) for error in errors), f"an unexpected reply: {replies}"
        assert not (isinstance(replies[-1], tuple) and any(isinstance(each, ErrorReply) for each in replies[-1])), \
            f"a transaction ran in part: {replies}"
        self.errors.update(error.split()[0] for error in errors[:1])
        if not errors:
            return None
        assert isinstance(replies[-1], ErrorReply), f"a transaction ran in part: {replies}"
        return OPEN if any(error.startswith(MAYBE_RUN) for error in errors) else REFUSED


def accounts(is_merged: bool, prefix: bytes) -> list[Account]:
    """Two in each third of the slots, so that every shard of a cluster has some."""
    tags = [tag for third in range(3) for tag in [tag for tag in TAGS if slot(tag) * 3 // SLOTS == third][:2]]
    kind = MergedAccount if is_merged else Account
    tagged = [] if is_merged else [TaggedAccount(prefix + tag + b"ledger of tags") for tag in tags[::2]]
    return [*(kind(prefix + tag + b"ledger", ballast=400 * (index % 2)) for index, tag in enumerate(tags)), *tagged]
