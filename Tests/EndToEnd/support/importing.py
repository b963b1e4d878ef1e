"""`coronet cluster import` as a process whose JSON events a test can wait for."""

import contextlib
import json
import signal
import threading

from .cluster import admin, admin_running
from .waiting import wait_for


def endpoint(server):
    return "{}:{}".format(*server.address)


def arguments(target, source, *options):
    return "import", endpoint(target), "--from", f"redis://{endpoint(source)}", "--yes", *options


def run_import(target, source, *options, status=0):
    return admin(*arguments(target, source, *options), status=status)


class Following:
    def __init__(self, process):
        self.process, self.lines = process, []
        self.reader = threading.Thread(target=lambda: [self.lines.append(line) for line in process.stdout], daemon=True)
        self.reader.start()

    @property
    def output(self):
        return "".join(self.lines)

    def events(self, name):
        return [event for line in self.lines[:] if line.startswith("{") and (event := json.loads(line))["event"] == name]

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
            print(tool.output[-4000:])
