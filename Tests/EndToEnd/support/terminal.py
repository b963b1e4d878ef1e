"""A reader's terminal, for the tests that type the manual's commands."""

import contextlib
import os
import signal
import subprocess
from collections.abc import Sequence
from pathlib import Path


class Terminal:
    """A shell that ends at the first command that fails. `prefix` is a command that runs the shell."""

    def __init__(self, directory: Path, prefix: Sequence[str] = ()) -> None:
        self.shell = subprocess.Popen([*prefix, "bash", "-e"], cwd=directory, env={**os.environ, "TMPDIR": str(directory)}, text=True,
                                      stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True)

    def type(self, command: str) -> None:
        print(f"$ {command}")
        print(f"{{ {command}\n}} </dev/null; echo PROMPT", file=self.shell.stdin, flush=True)

    def read(self, until: str = "PROMPT") -> str:
        assert self.shell.stdout
        output = ""
        while until not in (line := self.shell.stdout.readline()):
            assert line, f"the command failed:\n{output}"
            output += line
        # The output need not end with a line feed.
        output += line.partition(until)[0]
        print(output)
        return output

    def run(self, command: str) -> str:
        self.type(command)
        return self.read()

    def close(self) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.shell.pid, signal.SIGKILL)
        self.shell.communicate()
