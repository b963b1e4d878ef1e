"""A node of another cluster takes over an address. The same cases serve every program that finds a topology again."""

import contextlib
import itertools
from collections.abc import Callable
from dataclasses import dataclass

from .cluster import Cluster, Node, eventually
from .ports import free_port

CASES = ["one of two seeds", "the only seed", "while it is down", "rebuilt"]


@dataclass
class Program:
    """`change` has the program write or delete a key. `is_changed` says whether that has reached a node."""

    change: Callable[[int], object]
    is_changed: Callable[[Node, int], bool]
    prepare: Callable[[Node, int], object] = lambda node, number: None
    # It does not return to a node that has failed while another one answers.
    prefers_working_nodes: bool = False


def check(case: str, program: Callable[[list[int]], contextlib.AbstractContextManager[Program]], directives: dict | None = None) -> None:
    """`program` starts it with the ports of its seeds."""
    directives = directives or {}
    is_healthy = "seed" in case
    with Cluster() as ours, Cluster() as theirs:
        ours.start(2 if is_healthy else 1, directives, cores=1)
        # With a bus port of its own, our nodes do not notice it, and keep listing the address.
        theirs.start(1, {**directives, "cluster-port": free_port()}, cores=1)
        ours.form(primaries=1)
        theirs.form(primaries=1)
        own, gone, stranger = ours.nodes[0], ours.nodes[-1], theirs.nodes[0]
        seeds = [gone.port] + {"one of two seeds": [own.port], "while it is down": [free_port()]}.get(case, [])
        with program(seeds) as running:
            numbers = itertools.count()

            def reaches(node: Node) -> None:
                running.prepare(node, number := next(numbers))
                eventually(lambda: [running.change(number)] and running.is_changed(node, number), f"no change reaches {node}")

            reaches(own)
            stranger.stop()
            gone.kill()
            stranger.port = gone.port
            stranger.start()
            theirs.settle()
            if case == "rebuilt":
                return reaches(stranger)
            running.prepare(stranger, number := next(numbers))
            # By then the program has made up its mind.
            asked, times = (own, 8) if is_healthy and running.prefers_working_nodes else (stranger, 3)
            enough = _questions(asked) + times
            eventually(lambda: [running.change(number)] and _questions(asked) >= enough, f"{asked} is not asked")
            running.change(number)
            if is_healthy:
                reaches(own)
            assert not running.is_changed(stranger, number)


def _questions(node: Node) -> int:
    """How often the node has told its topology."""
    stats = node.info("commandstats")
    calls = [stats.get(f"cmdstat_cluster|{name}", "calls=0") for name in ("nodes", "slots", "shards")]
    return sum(int(text.split(",")[0].removeprefix("calls=")) for text in calls)


def has_key(node: Node, number: int) -> bool:
    return node.run("EXISTS", f"m:{number}") == 1
