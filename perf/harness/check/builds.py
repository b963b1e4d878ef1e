"""The program that an argument of perf/check stands for: a file, or a commit, which is built once."""

import fcntl
import os
import re
import shutil
import subprocess
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from . import BadInput, CannotMeasure

ANSWER_SECONDS = 30


@dataclass(frozen=True)
class Build:
    name: str
    program: Path
    # Set if the program comes from a commit.
    commit: str = ""


def find(argument: str, repository: Path) -> Build:
    """Builds nothing, so that a mistake in the second argument shows before the first is built."""
    path = Path(argument)
    if path.is_file():
        if not os.access(path, os.X_OK):
            raise BadInput(f"{argument} is not executable")
        check_is_coronet(path.resolve())
        return Build(argument, path.resolve())
    result = subprocess.run(["git", "-C", repository, "rev-parse", "--verify", "--quiet", "--end-of-options", f"{argument}^{{commit}}"],
                            capture_output=True, text=True)
    if result.returncode:
        raise BadInput(f"{argument} is neither a program nor a commit")
    commit = result.stdout.strip()
    name = commit[:8] if commit.startswith(argument) else f"{argument} ({commit[:8]})"
    return Build(name, repository / ".build-perf/check/programs" / commit, commit)


def check_is_coronet(program: Path) -> None:
    try:
        said = subprocess.run([program, "--version"], stdin=subprocess.DEVNULL, capture_output=True, timeout=ANSWER_SECONDS).stdout
    except (OSError, subprocess.TimeoutExpired) as error:
        raise BadInput(f"{program} does not run: {error}") from error
    if not re.match(rb"(coronet )?\d+\.\d+", said):
        raise BadInput(f"{program} is not Coronet: --version prints {said[:60].decode(errors='replace').strip()!r}")


def make(build: Build, repository: Path, say: Callable[[str], None]) -> None:
    """All commits are built in one clone, so that each build after the first is incremental. The working tree is not touched."""
    if build.program.exists():
        return
    folder = build.program.parents[1]
    source, log = folder / "source", folder / "build.log"
    build.program.parent.mkdir(parents=True, exist_ok=True)
    say(f"building {build.name}; the log is {log}")
    with open(folder / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        with open(log, "w") as output:
            def run(*command: str | Path, within: Path = source) -> None:
                if subprocess.run(command, cwd=within, stdin=subprocess.DEVNULL, stdout=output, stderr=output).returncode:
                    ending = "\n".join(log.read_text(errors="replace").splitlines()[-15:])
                    raise CannotMeasure(f"{build.name} does not build\n{ending}")

            # The commit need not be on a branch, and the repository may be shallow.
            run("git", "init", "--quiet", source, within=folder)
            run("git", "fetch", "--quiet", "--depth", "1", repository, build.commit)
            run("git", "checkout", "--quiet", "--force", "--detach", build.commit)
            has_script = (source / "tuning/build").exists()
            run(*(["tuning/build"] if has_script else ["swift", "build", "-c", "release", "--product", "coronet"]))
        # In two steps, so that an interrupted copy is not taken for a program.
        shutil.copy(source / ".build/release/coronet", folder / "copy")
        (folder / "copy").rename(build.program)
