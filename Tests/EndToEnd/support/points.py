"""The hold points of a node: a test stops a job at one, or makes it fail there, instead of racing it."""

import contextlib

from .replication import ask
from .waiting import wait_for


@contextlib.contextmanager
def held(server, point, error=None):
    """Jobs wait at the point while the block runs, or get `error` there: ENOSPC or EIO."""
    assert ask(server, "DEBUG", "POINT", *(("FAIL", point, error) if error else ("HOLD", point))) == b"OK"
    try:
        yield
    finally:
        if server.is_alive():
            assert ask(server, "DEBUG", "POINT", "RELEASE", point) == b"OK"


def reach(server, point):
    wait_for(lambda: ask(server, "DEBUG", "POINT", "REACHED", point) == 1, f"no job gets to {point}", seconds=60)


def condition(server, name):
    """A condition of INFO health; empty if it does not hold."""
    return server.info("health").get(f"condition_{name}", "")


def wait_for_condition(server, name, *words):
    wait_for(lambda: (found := condition(server, name)) and all(word in found for word in words), f"no {name} with {words}", seconds=60)
