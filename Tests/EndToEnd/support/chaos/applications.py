"""What runs on an application's host beside the proxy: the Swift client and `coronet follow-postgres`."""

import contextlib
import itertools
import subprocess
import time
from collections.abc import Callable, Iterator

from ..awkward import TAGS
from ..postgres import Follower, Postgres
from ..resp import ErrorReply
from ..routing import Client, Command, Router
from ..slots import SLOTS, slot
from ..swift_checks import Scenario
from .ledger import CONFIRMED, OPEN, REFUSED, TIMEOUT_SECONDS, Account, Write
from .machine import Hosted
from .run import HEAL_SECONDS, SCRATCH, Run

ROWS = 12


class OrderedAccount(Account):
    """A write that was given up behind a cut has not reached its node, and so must never follow a newer confirmed one."""

    def __init__(self, key: bytes) -> None:
        super().__init__(key)
        self.cut_off: set[int] = set()

    def commands(self, number: int) -> list[Command]:
        return [("RPUSH", self.key, number)]

    def numbers(self, client: Client) -> list[int]:
        numbers, newest = list(map(int, client.run("LRANGE", self.key, 1, -1))), -1
        for number in numbers:
            assert number >= newest or number not in self.cut_off, f"{self.key!r}: {self.writes[number]} follows {self.writes[newest]}"
            if self.writes[number].state == CONFIRMED:
                newest = max(newest, number)
        return numbers


class Courier:
    """Writes through a program, with an account in each shard. After a failure it makes a newer write directly to the node."""

    def __init__(self, run: Run, name: str, send: Callable[[bytes, int], tuple[str, str]]) -> None:
        self.run, self.name, self.send = run, name, send
        tags = [next(tag for tag in TAGS if slot(tag) * 3 // SLOTS == third) for third in range(3)]
        self.accounts = [OrderedAccount(tag + b"ledger:" + name.replace(" ", "-").encode()) for tag in tags]
        self.is_cut_off = False
        self.attempts = 0

    def jobs(self) -> Iterator[Callable[[Router], bool]]:
        for account in itertools.cycle(self.accounts):
            yield lambda _, account=account: self._write(account)

    def _write(self, account: OrderedAccount) -> bool:
        account.writes.append(write := Write(len(account.writes), time.monotonic() - self.run.began))
        was_cut_off = self.is_cut_off
        write.state, write.how = self.send(account.key, write.number)
        if write.state == CONFIRMED:
            account.confirmed += 1
        else:
            self.run.ledger.errors[f"{self.name}: {write.state}"] += 1
            if was_cut_off and self.is_cut_off:
                account.cut_off.add(write.number)
            with Router(self.run.machines, TIMEOUT_SECONDS) as router:
                # Only the program's own writes show that it has recovered.
                account.confirmed -= self.run.ledger.write(router, account)
        self.attempts += 1
        return True


class HostedFollower(Hosted, Follower):
    def __init__(self, run: Run, host: str, url: str) -> None:
        self.network, self.name, self.host = run.network, "follower", host
        caches = [f"--cache={node.host}:{run.client_port}" for node in run.machines]
        flags = ["--cert-key" if flag == "--key" else flag for flag in run.tls_flags]
        Follower.__init__(self, url, [], *caches, *flags, "--key", f"products={SCRATCH.decode()}product:{{id}}")


class Applications:
    """They share the proxy's host. PostgreSQL has a host of its own."""

    def __init__(self, run: Run) -> None:
        assert run.proxy
        self.run, self.host, self.database_host = run, run.proxy.host, run.network.add_host()
        self.couriers = [Courier(run, "the proxy", self._through_proxy), Courier(run, "the Swift client", self._through_swift)]
        for courier in self.couriers:
            run.ledger.add_writer(courier.accounts, courier.jobs())

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        with contextlib.ExitStack() as stack:
            with self.run.network.on(self.database_host):
                self.postgres = Postgres(listen_addresses="*")
                with open(self.postgres.data / "pg_hba.conf", "a") as rules:
                    rules.write(f"host all admin {self.host}/32 trust\n")
                stack.enter_context(self.postgres)
                self.postgres.run(
                    "CREATE TABLE products (id int PRIMARY KEY, cents int)",
                    f"INSERT INTO products SELECT n, 0 FROM generate_series(0, {ROWS - 1}) n",
                    "CREATE PUBLICATION coronet FOR TABLE products")
            follower = HostedFollower(self.run, self.host, self.postgres.url().replace("127.0.0.1", self.database_host))
            self.run.processes.append(follower)
            stack.callback(follower.kill)
            self.run.boot(follower)
            with self.run.network.on(self.host):
                self.swift = Scenario("relay", *self.run.machines)
            stack.callback(self.swift.kill)
            assert self.swift.request() == "ready"
            yield

    def _through_proxy(self, key: bytes, number: int) -> tuple[str, str]:
        """Waits for the proxy's verdict: the requests of a client that leaves still run."""
        with Client(self.run.proxy, HEAL_SECONDS) as client:
            reply = client.ask("RPUSH", key, number)
        return self.run.ledger.outcome([reply]) or CONFIRMED, f"the proxy: {reply}"

    def _through_swift(self, key: bytes, number: int) -> tuple[str, str]:
        self.swift.answer(f"{key.decode()} {number}")
        state, _, error = self.swift.request().partition(" ")
        assert state in (CONFIRMED, OPEN, REFUSED), f"the Swift client has ended: {state} {error}"
        return state, f"the Swift client: {error}"

    @contextlib.contextmanager
    def cut_off(self) -> Iterator[None]:
        """Inside a cut between this host and a primary."""
        for courier in self.couriers:
            courier.is_cut_off = True
        yield
        for courier in self.couriers:
            courier.is_cut_off = False

    def wait_for_attempts(self, count: int) -> None:
        goals = {courier: courier.attempts + count for courier in self.couriers}
        self.run.wait(lambda: [f"{each.name} hangs" for each, goal in goals.items() if each.attempts < goal])

    def wait_for_closed_connections(self) -> None:
        """The kernel goes on sending what a connection held when it was closed without a reset."""
        def senders() -> str:
            with self.run.network.on(self.host):
                return subprocess.check_output(["ss", "-Htn", "state", "fin-wait-1"], text=True)

        self.run.wait(senders)

    def _ask_for_rows(self, name: str, *arguments: object) -> dict[bytes, object]:
        keys = [b"%bproduct:%d" % (SCRATCH, row) for row in range(ROWS)]
        with Router(self.run.machines) as router:
            return {key: router.send(key, [(name, key, *arguments)])[1][0] for key in keys}

    def cache_rows(self) -> None:
        self.run.wait(lambda: [reply for reply in self._ask_for_rows("SET", "old").values() if isinstance(reply, ErrorReply)])

    def change_rows(self) -> None:
        with self.run.network.on(self.database_host):
            self.postgres.run(*(f"UPDATE products SET cents = cents + 1 WHERE id = {row}" for row in range(ROWS)))

    def wait_for_invalidations(self) -> None:
        self.run.wait(lambda: [f"{key!r} is stale: {value!r}" for key, value in self._ask_for_rows("GET").items() if value is not None])
