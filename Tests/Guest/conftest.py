"""One boot for each kernel; the tests start their nodes in it."""

import re
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).parents[1] / "EndToEnd"))

from machine import KERNELS, Machine
from node import Node


@pytest.fixture(scope="session", params=KERNELS)
def guest(request, tmp_path_factory):
    with Machine(request.param, tmp_path_factory.mktemp("guest")) as machine:
        yield machine
        assert not re.search(r"BUG:|Oops|WARNING: CPU.*(io_uring|net/)", machine.run("/busybox dmesg"))


@pytest.fixture
def start(guest):
    """Starts a node with these configuration lines, behind the command `wrapper`."""
    with ExitStack() as stack:

        def start_node(configuration="", wrapper=""):
            node = Node(guest, configuration, wrapper)
            stack.callback(node.stop)
            return node

        yield start_node
