"""`coronet cluster import` as a process whose JSON events a test can wait for."""

import contextlib
import json
import re
import signal
import threading

from . import peers, settings
from .cluster import admin, admin_running
from .resp import words
from .routing import Client
from .waiting import wait_for

AT_ONCE = {"repl-diskless-sync-delay": 0}
# How much later the imports of 0.8.0 and earlier wrote each deadline, until they ended.
DELAY_MILLIS = 2**45
BINARIES = {"redis7": lambda: settings.REDIS, "redis8": peers.redis8, "valkey": peers.valkey9, "coronet": lambda: settings.CORONET}


def run(server, *lines):
    """The replies to lines of commands, which are sent as one pipeline. An error fails the test."""
    with Client(server) as client:
        return client.run_all([words(line) for line in lines])


def endpoint(server):
    return "{}:{}".format(*server.address)


def arguments(target, source, *options):
    return "import", endpoint(target), "--from", f"redis://{endpoint(source)}", "--yes", *options


def run_import(target, source, *options, status=0):
    return admin(*arguments(target, source, *options), status=status)


def event(output, name):
    """The first event of that name in the output of `--json`."""
    found = [each for line in output.splitlines() if line.startswith("{") and (each := json.loads(line))["event"] == name]
    assert found, output
    return found[0]


def calls(server, command):
    return int(re.match(r"calls=(\d+)", server.info("commandstats").get(f"cmdstat_{command}", "calls=0"))[1])


def is_in_import_mode(server):
    return "condition_import_mode" in server.info("health")


class Following:
    def __init__(self, process):
        self.process, self.lines = process, []
        self.reader = threading.Thread(target=lambda: [self.lines.append(line) for line in process.stdout], daemon=True)
        self.reader.start()

    @property
    def output(self):
        return "".join(self.lines)

    @property
    def last_message(self):
        """The plain text after the last event."""
        return self.output.rpartition("}\n")[2]

    def events(self, name):
        return [each for line in self.lines[:] if line.startswith("{") and (each := json.loads(line))["event"] == name]

    def wait_until(self, condition):
        wait_for(lambda: condition() or self.process.poll() is not None, "the import does not get there", seconds=120)
        assert condition(), self.output

    def wait_until_caught_up(self, times=1):
        self.wait_until(lambda: len(self.events("caught-up")) >= times)

    def end(self, status):
        assert self.process.wait(120) == status, self.output
        self.reader.join()
        return self.output

    def finish(self):
        self.process.send_signal(signal.SIGTERM)
        self.end(0)
        return self.events("done")[0]


@contextlib.contextmanager
def following(target, source, *options):
    with admin_running(*arguments(target, source, "--follow", "--json", *options)) as process:
        tool = Following(process)
        try:
            yield tool
        finally:
            # pytest shows this only for a test that failed.
            print("".join(line for line in tool.lines[:-1] if '"progress"' not in line)[-4000:], *tool.lines[-1:])
