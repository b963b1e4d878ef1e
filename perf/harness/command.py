"""What the scripts share: their flags, how they start and end, and how they report."""

import argparse
import importlib.util
import os
import shlex
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, NoReturn

from . import comparison, results, servers, table, targets
from .session import FAILURES, Run


def main(body: Callable[[], int | None]) -> NoReturn:
    """Runs a script to its exit. A failure ends it with a message, and SIGTERM unwinds it, which stops its servers."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    try:
        sys.exit(body())
    except (results.ResultError, AssertionError, *FAILURES) as error:
        sys.exit(f"perf/{os.path.relpath(sys.argv[0], servers.ROOT / 'perf')}: {error}")


def require_matplotlib() -> None:
    """Restarts under the tests' Python if this one cannot draw. Call it before any time is spent measuring."""
    if importlib.util.find_spec("matplotlib"):
        return
    python = Path(os.environ.get("CORONET_VENV", servers.ROOT / ".build-tests/venv")) / "bin/python"
    if python.exists() and sys.prefix == sys.base_prefix:
        os.execv(python, [str(python), *sys.argv])
    raise RuntimeError("matplotlib is missing: run tuning/setup perf")


def build(package: Path, product: str) -> str:
    """Makes a release build, and returns the program's path."""
    subprocess.run(["swift", "build", "-c", "release", "--package-path", package, "--product", product], check=True)
    return str(package / ".build/release" / product)


def verdicts(rows: Sequence[tuple[str, str, str, bool]]) -> int:
    """Prints rows of (name, figure, target or "", whether it is met). Returns the exit status."""
    cells = [[name, figure, target, target and ("met" if is_met else "MISSED")] for name, figure, target, is_met in rows]
    print(table.markdown(["", "Measured", "Target", ""], cells))
    return int(not all(row[3] for row in rows))


def perform(run: Run, out: Path | None = None, checks_targets: bool = False, threshold: float = comparison.THRESHOLD) -> int:
    """Measures, writes the result and prints its tables. Returns the exit status: with a baseline build that of the comparison,
    and otherwise 1 if a scenario has failed. With `checks_targets`, a missed target gives 1 in either case."""
    path = out or servers.ROOT / ".build-perf" / time.strftime("%Y%m%d-%H%M%S.json")
    result = run.perform(save=lambda so_far: results.write(so_far, path))
    print(table.whole(result))
    print(f"\nwritten to {path}")
    for failure in run.failures:
        print(f"{sys.argv[0]}: {failure}", file=sys.stderr)
    has_missed = checks_targets and any(row[-1] != "met" for row in targets.rows(result)[1])
    if "baseline" not in run.programs:
        return int(bool(run.failures) or has_missed)
    status = against_baseline(comparison.against_baseline(result, threshold), list(result.scenarios), not run.failures)
    return 1 if has_missed else status


def against_baseline(lines: Sequence[comparison.Line], scenarios: Sequence[str], is_complete: bool) -> int:
    """Prints how a build compares with the one given by --baseline. Returns the exit status."""
    print(f"\n### Against the baseline\n\n{comparison.report(lines, scenarios)}")
    return comparison.status(lines, is_complete)


def add_check_targets(made: argparse.ArgumentParser) -> None:
    """For a script whose targets depend so much on the machine that a miss fails it only on request."""
    made.add_argument("--check-targets", action="store_true", help="exit with 1 if Coronet misses a target")


def add_other(made: argparse.ArgumentParser) -> None:
    made.add_argument("--other", type=server_line, metavar="COMMAND",
                      help="also measure this RESP server; {port}, {cores} and {megabytes} in its command line are filled in")


def server_line(text: str) -> str:
    """An argument type. The program's path becomes absolute, because servers run in folders of their own."""
    if "{port}" not in text:
        raise argparse.ArgumentTypeError("must contain {port}")
    try:
        text.format(port=0, cores=0, megabytes=0)
    except (LookupError, AttributeError, ValueError):
        raise argparse.ArgumentTypeError("only {port}, {cores} and {megabytes} may stand in braces") from None
    program, *words = shlex.split(text)
    if not (path := shutil.which(program)):
        raise argparse.ArgumentTypeError(f"there is no program {program}")
    return shlex.join([os.path.abspath(path), *words])


def node_parser(description: str) -> argparse.ArgumentParser:
    """For a script that measures one build. Its path is absolute, because servers run in folders of their own."""
    made = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    made.add_argument("--coronet", type=os.path.abspath, default=str(servers.RELEASE / "coronet"), metavar="PATH",
                      help="the build to measure; default .build/release/coronet")
    return made


def parser(description: str) -> argparse.ArgumentParser:
    """For a script that runs scenarios."""
    made = node_parser(description)
    made.set_defaults(coronet=None)
    made.add_argument("--floor", metavar="PATH", help="another build of the floor server")
    made.add_argument("--out", type=Path, metavar="FILE", help="where the result goes; default .build-perf/DATE.json")
    return made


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
