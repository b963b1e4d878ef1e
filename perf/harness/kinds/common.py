"""What several kinds share."""

from collections.abc import Callable, Iterator, Sequence
from typing import Any

from ..results import Measurement
from ..scenario import Cell, Scenario
from ..servers import Contender


def each_alone(metrics: Callable[[Contender, Cell, Any], dict[str, float]]) -> Callable[..., Iterator[Measurement]]:
    """Makes a kind's `measure` from a function of one server and one cell. Each server runs alone, and is restarted for each cell."""

    def measure(scenario: Scenario, cells: Sequence[Cell], servers: Sequence[Contender], run: Any) -> Iterator[Measurement]:
        for cell in cells:
            for server in servers:
                with server:
                    found = metrics(server, cell, run)
                yield Measurement(scenario.name, cell.name, server.name, run.repetition, found)

    return measure
