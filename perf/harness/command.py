"""What perf/run shares with the scripts that run one scenario with flags of their own."""

import argparse
import signal
import sys
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from . import lineup, results, scenario, servers, table
from .session import Run


def perform(run: Run, out: Path | None = None) -> int:
    """Measures, writes the result and prints its tables. Returns the exit status."""
    path = out or servers.ROOT / ".build-perf" / time.strftime("%Y%m%d-%H%M%S.json")
    result = run.perform(save=lambda so_far: results.write(so_far, path))
    print(table.whole(result))
    print(f"\nwritten to {path}")
    for failure in run.failures:
        print(f"{sys.argv[0]}: {failure}", file=sys.stderr)
    return 1 if run.failures else 0


def parser(description: str) -> argparse.ArgumentParser:
    """The flags that every script has."""
    made = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    made.add_argument("--coronet", metavar="PATH", help="another build of the node; default .build/release/coronet")
    made.add_argument("--floor", metavar="PATH", help="another build of the floor server")
    made.add_argument("--out", type=Path, metavar="FILE", help="where the result goes; default .build-perf/DATE.json")
    return made


def run_one(name: str, options: argparse.Namespace, changes: dict[str, Any], names: Sequence[str] = ()) -> int:
    """Runs one scenario with `changes` over its file, on the servers `names` or else on all that it lists."""
    # Unwinding stops the servers.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    try:
        chosen = scenario.read(scenario.DIRECTORY / f"{name}.toml", changes=changes)
    except scenario.ScenarioError as error:
        print(f"{sys.argv[0]}: {error}", file=sys.stderr)
        return 2
    programs = servers.programs(names or lineup.of(chosen.servers, lineup.NAMES, chosen.io_threads), options.coronet, options.floor)
    generator = servers.programs(["coronet"], options.coronet).get("coronet")
    if not generator or not lineup.of(chosen.servers, programs, chosen.io_threads):
        return 2
    return perform(Run([chosen], programs, generator), options.out)


def positive(text: str) -> int:
    """An argument type."""
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be positive")
    return int(text)


def list_of(kind: Callable[[str], Any]) -> Callable[[str], list[Any]]:
    """An argument type: values with commas between them."""

    def values(text: str) -> list[Any]:
        return [kind(word) for word in text.split(",")]

    return values
