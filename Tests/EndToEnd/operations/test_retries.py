"""A peer that refuses a program for good is dialled ever more rarely, and is used again once it stops refusing.

Each case waits for many seconds and does little else, so all run at once, each with servers of its own.
"""

import contextlib
import itertools
import signal
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass

import pytest

from cluster.test_etcd import KEY, Etcd, Publisher, enable_auth
from support import regions, settings
from support.cluster import Cluster, Node, eventually
from support.ports import free_port
from support.postgres import Postgres
from support.proxy import Proxy
from support.regions import ask
from support.resp import encode
from support.server import Server
from support.shop import Shop
from support.tls import TLSNode, TLSOnly, identity, stranger
from support.waiting import wait_for

# The first and the longest pause in seconds, by docs/limits.md.
REFUSED, COSTLY = (0.25, 8), (1, 30)
# Only the longer time tells those from one attempt a second.
WATCH_SECONDS = settings.by_tier(5, 16)
LOGIN = ["--user", "program", "--password", "secret"]
NODE_LOGIN = {"masteruser": "program", "masterauth": "secret"}
REPLICATION = {"repl-diskless-sync-delay": 0, "shutdown-timeout": 0}


@dataclass
class Case:
    """A running program, and the controls of its peer."""

    refuse: Callable[[], object]
    admit: Callable[[], object]
    attempts: Callable[[], int]
    wait_until_it_works: Callable[[], object]
    # What an operator does to end a pause.
    hurry: Callable[[], object] | None = None
    # How many loops of the program dial this peer, each with pauses of its own.
    loops: int = 1
    # Attempts of connections that meet the first refusal side by side.
    spare: int = 1
    pauses: tuple[float, float] = REFUSED

    def attempts_max(self, seconds: float) -> int:
        """Jitter takes up to a quarter off each pause."""
        first, longest = self.pauses
        starts = itertools.accumulate((0.75 * min(first * 2**count, longest) for count in itertools.count()), initial=0)
        return self.spare + self.loops * len(list(itertools.takewhile(lambda start: start <= seconds, starts)))


Stack = contextlib.ExitStack
CASES: dict[str, Callable[[Stack], Case]] = {}


def case(function: Callable[[Stack], Case]) -> Callable[[Stack], Case]:
    CASES[function.__name__] = function
    return function


def counter(server: Server, field: str) -> Callable[[], int]:
    return lambda: int(server.info()[field])


def with_user(node: Server) -> Server:
    assert ask(node, "ACL", "SETUSER", "program", "on", ">secret", "~*", "&*", "+@all") == b"OK"
    return node


def single(stack: Stack, node: Node | None = None) -> Node:
    cluster = stack.enter_context(Cluster())
    cluster.nodes.append(node or Node())
    with_user(cluster.nodes[0].start())
    return cluster.form(primaries=1).nodes[0]


def user_of(node: Server, off: str = "off", on: str = "on", field: str = "acl_access_denied_auth") -> tuple[Callable, Callable, Callable]:
    """`refuse`, `admit` and `attempts` of a node that applies these rules to the program's user."""
    def refuse() -> None:
        assert ask(node, "ACL", "SETUSER", "program", off) == b"OK"
        ask(node, "CLIENT", "KILL", "USER", "program")

    return refuse, lambda: ask(node, "ACL", "SETUSER", "program", on), counter(node, field)


def trust_of(node: Server) -> tuple[Callable, Callable, Callable]:
    """`refuse`, `admit` and `attempts` of a node that stops trusting the program's CA. The test uses its plain port."""
    def refuse() -> None:
        assert ask(node, "CONFIG", "SET", "tls-ca-cert-file", str(stranger().cert)) == b"OK"
        ask(node, "CLIENT", "KILL", "USER", "program")

    return refuse, lambda: ask(node, "CONFIG", "SET", "tls-ca-cert-file", str(identity().ca)), counter(node, "tls_failures")


def with_tls() -> dict[str, object]:
    return {"tls-port": free_port(), **identity().directives}


def copying(source: Server, target: Server) -> Callable[[], None]:
    def wait() -> None:
        count = b"%d" % ask(source, "INCR", "count")
        eventually(lambda: ask(target, "GET", "count") == count, "the write does not arrive")

    return wait


def connected(node: Server, mark: str) -> Callable[[], object]:
    def is_there() -> bool:
        return any("user=program" in line and mark in line for line in ask(node, "CLIENT", "LIST").decode().splitlines())

    return lambda: eventually(is_there, f"no connection has {mark}")


def publishing(etcd: Etcd) -> Callable[[], None]:
    def wait() -> None:
        etcd.ctl("del", KEY)
        eventually(etcd.value, "nothing is published")

    return wait


def hang_up(program: Server) -> Callable[[], None]:
    return lambda: program.process.send_signal(signal.SIGHUP)


def change_login(node: Server) -> Callable[[], object]:
    passwords = itertools.cycle(["other", "secret"])
    return lambda: ask(node, "CONFIG", "SET", "masterauth", next(passwords))


@case
def replica_by_password(stack: Stack) -> Case:
    primary = with_user(stack.enter_context(Server(directives=REPLICATION)))
    replica = stack.enter_context(Server(directives={"replicaof": primary.address, **NODE_LOGIN}))
    return Case(*user_of(primary), copying(primary, replica), change_login(replica))


@case
def replica_by_certificate(stack: Stack) -> Case:
    tls = with_tls()
    primary = with_user(stack.enter_context(Server(directives=REPLICATION | tls)))
    directives = {"replicaof": ["127.0.0.1", tls["tls-port"]], "tls-replication": "yes", **NODE_LOGIN}
    return Case(*trust_of(primary), copying(primary, stack.enter_context(TLSOnly(directives=directives))))


@case
def region_by_password(stack: Stack) -> Case:
    port = free_port()
    west = with_user(stack.enter_context(Server(directives=regions.directives("west", {"east": port}, region_mode="passive"))))
    east = stack.enter_context(Server(port=port, directives=regions.directives("east", {"west": west.port}) | NODE_LOGIN))
    return Case(*user_of(west), copying(east, west), change_login(east), spare=2)


@case
def bus_by_certificate(stack: Stack) -> Case:
    def present(cert: object, key: object) -> None:
        other.run("CONFIG", "SET", "tls-client-cert-file", str(cert), "tls-client-key-file", str(key))

    def refuse() -> None:
        present(stranger().cert, stranger().key)
        node.stop()
        node.start()

    def has_both_links() -> bool:
        lines = other.run("CLUSTER", "NODES").decode().splitlines()
        return all(" connected" in line and line.split()[4] == "0" for line in lines)

    cluster = stack.enter_context(Cluster())
    cluster.nodes += [TLSNode({"cluster-node-timeout": 600_000}) for _ in range(2)]
    node, other = (each.start() for each in cluster.nodes)
    cluster.form(primaries=2)
    return Case(refuse, lambda: present(identity().cert, identity().key), counter(node, "tls_failures"),
                lambda: eventually(has_both_links, "the bus does not connect"))


@case
def proxy_by_password(stack: Stack) -> Case:
    def works() -> None:
        before = node.info("commandstats")["cmdstat_cluster|nodes"]
        eventually(lambda: node.info("commandstats")["cmdstat_cluster|nodes"] != before, "the proxy does not read the topology")

    node = single(stack)
    stack.enter_context(Proxy("--cluster", node.endpoint, *LOGIN))
    return Case(*user_of(node), works)


@case
def proxy_by_certificate(stack: Stack) -> Case:
    def attempts_under_load() -> int:
        clients.append(stack.enter_context(proxy.connect(timeout=60)))
        clients[-1].send(encode("AUTH", "program", "secret") + encode("GET", "key"))
        return attempts()

    def works() -> None:
        while clients:
            clients.pop().close()
        with proxy.log_in("program") as client:
            eventually(lambda: client.ask("SET", "key", 1) == b"OK", "the proxy does not serve")

    tls, clients = with_tls(), []
    node = single(stack, Node(tls))
    proxy = stack.enter_context(Proxy("--cluster", f"127.0.0.1:{tls['tls-port']}", *LOGIN, *identity().flags))
    refuse, admit, attempts = trust_of(node)
    # One loop reads the topology. The connections for logins and for requests can both be dialled as a pause ends.
    return Case(refuse, admit, attempts_under_load, works, hang_up(proxy), loops=3)


@case
def hot_key_feed_by_permission(stack: Stack) -> Case:
    node = single(stack)
    stack.enter_context(Proxy("--cluster", node.endpoint, "--hot-keys", *LOGIN))
    return Case(*user_of(node, "-subscribe", "+subscribe", "acl_access_denied_cmd"), connected(node, " sub=1"))


@case
def tracking_by_permission(stack: Stack) -> Case:
    node = single(stack)
    proxy = stack.enter_context(Proxy("--cluster", node.endpoint, "--password", "secret"))
    client = stack.enter_context(proxy.log_in("program"))
    client.command("HELLO", 3)
    assert client.ask("CLIENT", "TRACKING", "ON", "BCAST") == b"OK"
    return Case(*user_of(node, "-client|tracking", "+client|tracking", "acl_access_denied_cmd"), connected(node, "flags=t"))


@case
def publisher_by_password(stack: Stack) -> Case:
    node, etcd = single(stack), stack.enter_context(Etcd())
    publisher = stack.enter_context(Publisher(node, etcd.url, options=LOGIN))
    return Case(*user_of(node), publishing(etcd), hang_up(publisher))


def user_of_etcd(etcd: Etcd) -> tuple[Callable, Callable, Callable]:
    def change(password: str) -> None:
        etcd.ctl("user", "passwd", "program", "--interactive=false", typed=password)

    def refuse() -> None:
        change("other")
        # An open watch would outlive its login.
        etcd.kill()
        etcd.start()

    for line in ("user add program:secret", "user grant-role program root"):
        etcd.ctl(*line.split())
    return refuse, lambda: change("secret"), lambda: etcd.log.read_text().count("invalid password")


def etcd_with_auth(stack: Stack) -> Etcd:
    etcd = Etcd()
    etcd.options = ["--logger", "zap", "--bcrypt-cost", "4"]
    enable_auth(stack.enter_context(etcd))
    etcd.client_options = ["--user", "root:se:cret"]
    return etcd


@case
def publisher_by_etcd_password(stack: Stack) -> Case:
    etcd = etcd_with_auth(stack)
    controls = user_of_etcd(etcd)
    publisher = stack.enter_context(Publisher(single(stack), etcd.url, {"ETCDCTL_USER": "program:secret"}))
    return Case(*controls, publishing(etcd), hang_up(publisher), pauses=COSTLY)


@case
def proxy_by_etcd_password(stack: Stack) -> Case:
    def works() -> None:
        assert proxy.ask("SET", "key", 1) == b"OK"
        epoch = etcd.bump_epoch()
        eventually(lambda: f"etcd has epoch {epoch} " in proxy.log.read_text(), "the proxy does not watch")

    etcd = etcd_with_auth(stack)
    controls = user_of_etcd(etcd)
    with Publisher(single(stack), etcd.url, {"ETCDCTL_USER": "program:secret"}):
        eventually(etcd.value, "nothing is published")
    proxy = stack.enter_context(Proxy("--etcd", etcd.url, environment={"ETCDCTL_USER": "program:secret"}))
    return Case(*controls, works, hang_up(proxy), pauses=COSTLY)


@case
def follower_by_password(stack: Stack) -> Case:
    def refuse_and_write() -> None:
        refuse()
        shop.run("UPDATE products SET cents = cents + 1")

    node, shop = with_user(stack.enter_context(Server())), Shop(stack.enter_context(Postgres()))
    follower = stack.enter_context(shop.follower(node, options=LOGIN))
    refuse, admit, attempts = user_of(node)
    return Case(refuse_and_write, admit, attempts, lambda: shop.settle(lambda *command: ask(node, *command)), hang_up(follower))


@case
def follower_by_postgres_password(stack: Stack) -> Case:
    def refuse() -> None:
        shop.run("ALTER ROLE program PASSWORD 'other'", "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'program'")

    def attempts() -> int:
        return (shop.postgres.directory / "log").read_text().count("password authentication failed")

    node, shop = stack.enter_context(Server()), Shop(stack.enter_context(Postgres()))
    shop.run("CREATE ROLE program LOGIN REPLICATION PASSWORD 'secret'")
    follower = stack.enter_context(shop.follower(node, login="program", environment={"PGPASSWORD": "secret"}))
    return Case(refuse, lambda: shop.run("ALTER ROLE program PASSWORD 'secret'"), attempts,
                lambda: shop.settle(lambda *command: ask(node, *command)), hang_up(follower))


def run(name: str) -> None:
    def refuse() -> Callable[[], tuple[int, int]]:
        """Returns how to ask for the attempts since, and for how many the pauses allow. A stall only raises the second."""
        before, start = made.attempts(), time.monotonic()
        made.refuse()
        eventually(lambda: made.attempts() > before, "the program does not try again")
        return lambda: (made.attempts() - before, made.attempts_max(time.monotonic() - start))

    def is_hurried() -> bool:
        made.hurry()
        attempts, allowed = measure()
        return attempts > allowed

    with Stack() as stack:
        made = CASES[name](stack)
        made.wait_until_it_works()
        measure, end = refuse(), time.monotonic() + WATCH_SECONDS
        wait_for(lambda: measure() and time.monotonic() > end, every=0.25)
        attempts, allowed = measure()
        assert attempts <= allowed
        made.admit()
        made.wait_until_it_works()
        if made.hurry:
            measure = refuse()
            eventually(is_hurried, "the pause goes on")


@pytest.fixture(scope="module")
def runs(request: pytest.FixtureRequest) -> Iterator[dict[str, Future[None]]]:
    names = [item.callspec.params["name"] for item in request.session.items if item.module is request.module]
    # These make their files at the first call.
    identity(), stranger()
    with ThreadPoolExecutor(len(names)) as pool:
        yield {name: pool.submit(run, name) for name in names}


@pytest.mark.quick("replica_by_password", "proxy_by_password")
@pytest.mark.parametrize("name", CASES)
def test_a_refusal_costs_little_and_ends_with_its_cause(runs: dict[str, Future[None]], name: str) -> None:
    runs[name].result()
