"""Fragmentation: used and resident memory after each step. The cells are the steps, done in order on one server.

A step's options: `store` keys of the cell's value size under `prefix`, `delete` a share of the keys stored last, or `wait` seconds.
"""

import random
import sys
import time
from collections.abc import Iterator, Sequence
from typing import Any

from .. import filling
from ..load import KEY_DIGITS
from ..results import Measurement
from ..scenario import Cell, Scenario
from ..servers import Contender

starts_own = True


def measure(scenario: Scenario, cells: Sequence[Cell], servers: Sequence[Contender], run: Any) -> Iterator[Measurement]:
    for server in servers:
        with server, server.connect(timeout=filling.TIMEOUT_SECONDS) as connection:
            if (reply := connection.ask("CONFIG", "SET", "activedefrag", "yes")) != b"OK":
                print(f"{server.name} is left out: {reply}", file=sys.stderr)
                continue
            prefix, stored = b"", 0
            for cell in cells:
                if "store" in cell.options:
                    prefix, stored = cell.options["prefix"].encode(), cell.options["store"]
                    filling.fill(server, stored, int(cell.load.value_size), prefix=prefix, width=KEY_DIGITS)
                numbers = random.Random(5).sample(range(stored), int(stored * cell.options.get("delete", 0)))
                filling.send(server, (("DEL", b"%b%0*d" % (prefix, KEY_DIGITS, number)) for number in numbers))
                # The figure is how much memory has come back after this time.
                time.sleep(cell.options.get("wait", 0))
                used, resident = server.used_memory(), server.rss()
                metrics = {"usedBytes": used, "residentBytes": resident, "residentPerUsed": resident / used}
                yield Measurement(scenario.name, cell.name, server.name, run.repetition, metrics)
