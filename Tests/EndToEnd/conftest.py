"""Fixtures: the server under test on one and two cores, and the servers that it is compared with."""

import contextlib
import gc
import os
import sys

import pytest

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))

from support import settings  # noqa: E402
from support.cluster import Cluster  # noqa: E402
from support.futures import raising_unread_errors  # noqa: E402
from support.pausing import pausing  # noqa: E402
from support.server import Server, directories  # noqa: E402
from support.thinning import thin  # noqa: E402
from support.timed import reads_timed  # noqa: E402


def pytest_report_header():
    return [f"server under test: {settings.CORONET}", f"oracle: {settings.ORACLE}", f"long: {settings.LONG}"]


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    """Without a server there is nothing to say: fail with the reason instead of a hundred stack traces."""
    if not os.path.exists(settings.CORONET):
        pytest.exit(f"{settings.CORONET} does not exist: build it or set CORONET", returncode=2)
    thin(items)
    for item in items:
        if settings.FULL or settings.PAUSES or item.get_closest_marker("long"):
            # Appended, so that a test's own time-out takes precedence.
            item.add_marker(pytest.mark.timeout(1800))
        if settings.FULL and reads_timed(item.function):
            item.add_marker(pytest.mark.timed)


def pytest_collection_finish():
    """Keeps the garbage collector from walking thousands of collected tests again and again."""
    gc.freeze()


@pytest.hookimpl(wrapper=True)
def pytest_pyfunc_call(pyfuncitem):
    pauses = []
    try:
        with raising_unread_errors(), contextlib.ExitStack() as stack:
            if settings.PAUSES:
                stack.enter_context(pausing(settings.PAUSES, lambda line, seconds: pauses.append(f"{seconds:.1f} s before {line}")))
            return (yield)
    finally:
        pyfuncitem.add_report_section("call", "last pauses", "\n".join(pauses[-8:]))


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    """When a test fails, the ends of the logs of its servers join the report, and their folders stay."""
    outcome = yield
    report = outcome.get_result()
    directories.are_kept = directories.are_kept or report.failed
    if report.when != "call" or not report.failed:
        return
    for name, value in item.funcargs.items():
        if isinstance(value, Server) and not value.is_redis:
            report.sections.append((f"log of {name}", value.log_end(12)))


class Shared:
    """Servers shared by the tests of a session. One that died is started again for the next test, so that a crash
    fails the test that caused it and no other."""

    def __init__(self):
        self.servers = {}

    def get(self, **options) -> Server:
        name = tuple(sorted(options.items()))
        server = self.servers.get(name)
        if server is None or not server.is_alive():
            server = self.servers[name] = Server(**options).start()
        return server

    def stop(self):
        for server in self.servers.values():
            server.stop()


@pytest.fixture(scope="session")
def shared():
    shared = Shared()
    yield shared
    shared.stop()


def _lend(shared, **options):
    """A shared server for one test, which must leave it alive."""
    server = shared.get(**options)
    # Which test had it before depends on how the files are spread over workers.
    with server.connect(timeout=30) as connection:
        assert connection.command("FLUSHALL") == b"+OK\r\n"
    yield server
    server.check_alive()


@pytest.fixture
def redis(shared):
    """Redis 7.0 as Debian ships it: the oldest release that reads our files, payloads and replication stream."""
    yield from _lend(shared, binary=settings.REDIS)


@pytest.fixture
def oracle(shared):
    """The Redis that replies are compared with; support/oracle.py says where it may differ."""
    yield from _lend(shared, binary=settings.ORACLE)


@pytest.fixture(params=[1, 2], ids=["1core", "2cores"])
def node(request, shared):
    """The server under test: tests flush what they use and change no settings for good."""
    yield from _lend(shared, cores=request.param)


@pytest.fixture
def node1(shared):
    """The server under test on one core, for tests to which the number of cores means nothing."""
    yield from _lend(shared, cores=1)


@pytest.fixture(params=[1, 2], ids=["1core", "2cores"])
def cores(request):
    return request.param


@pytest.fixture
def start(request):
    """Starts servers of a test's own: `start(directives, cores=2)`. They are stopped, and must then still be alive."""
    servers = []

    def begin(directives=(), **options):
        server = Server(directives=directives, **options)
        if request.node.get_closest_marker("memory_limited"):
            server.heap_growth_max = 1 << 30
        servers.append(server)
        return server.start()

    yield begin
    for server in servers:
        server.stop()


@pytest.fixture
def compressing(monkeypatch):
    """Every node that the test starts compresses each string as soon as it is stored."""
    monkeypatch.setattr(settings, "COMPRESS", True)


@pytest.fixture
def cluster():
    """An empty cluster of the test's own: `cluster.start(6)`, then `cluster.form(primaries=3)`."""
    with Cluster() as cluster:
        yield cluster


@pytest.fixture
def folder(tmp_path):
    """A folder of the test's own, for servers that follow each other in it."""
    return tmp_path
