"""Runs a scenario of Tests/Client/ClientChecks, the Swift program that uses CoronetClient and CoronetCache."""

import contextlib
import os
import subprocess

from . import settings

CHECKS = os.environ.get("CORONET_CLIENT_CHECKS") or str(settings.ROOT / ".build/debug/client-checks")


class Scenario:
    """The scenario prints a request and waits. The test does what was asked, inside `with scenario.asks(request):`.

    Leaving the outer `with` block waits for the scenario to pass, unless it was killed.
    """

    def __init__(self, name, *servers, kind=None):
        assert os.path.exists(CHECKS), "build it first: tuning/build --product client-checks"
        kind = kind or ("cluster" if "cluster-enabled" in dict(servers[0].directives) else "single")
        addresses = [getattr(server, "address", ("127.0.0.1", server)) for server in servers]
        self.process = subprocess.Popen(
            [CHECKS, name, kind, *(f"{host}:{port}" for host, port in addresses)],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env={**os.environ, "SWIFT_BACKTRACE": "enable=no"})
        self.is_killed = False

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        try:
            if kind is None and not self.is_killed:
                line = self.request()
                assert line == "passed", line
                assert self.process.wait(60) == 0
        finally:
            self.kill()

    def request(self):
        return self.process.stdout.readline().strip()

    def answer(self, line="done"):
        self.process.stdin.write(f"{line}\n")
        self.process.stdin.flush()

    @contextlib.contextmanager
    def asks(self, request):
        line = self.request()
        assert line == request, line
        yield
        self.answer()

    def kill(self):
        self.is_killed = True
        self.process.kill()
        self.process.communicate()


def run(name, *servers, kind=None):
    with Scenario(name, *servers, kind=kind):
        pass


def ask(server, *command):
    with server.connect(timeout=30) as connection:
        return connection.ask(*command)


def calls(server, command):
    """How often a server has run a command."""
    line = server.info("commandstats").get(f"cmdstat_{command}", "calls=0,")
    return int(line.split(",")[0].removeprefix("calls="))
