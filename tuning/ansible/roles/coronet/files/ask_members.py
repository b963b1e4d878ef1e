"""Asks each member of a cluster for the settings that decide which data it keeps, and prints them as a JSON object by ADDRESS:PORT.

    ask_members.py ADDRESS:PORT [OPTION ...]

Runs on the control machine. The options are redis-cli's. A member that cannot be asked has the reason in place of its settings.
Exits with 1 if the members cannot be listed.
"""

import json
import subprocess
import sys

ANSWER_SECONDS = 20
DIRECTIVES = ("maxmemory", "maxmemory-policy", "appendonly", "appendfsync", "save", "min-replicas-to-write")


class NoAnswerError(Exception):
    pass


def main(seed: str, *options: str) -> None:
    def ask(node: str, *command: str) -> list[str]:
        address, _, port = node.rpartition(":")
        try:
            result = subprocess.run(["redis-cli", "-e", "-h", address, "-p", port, *options, *command], stdin=subprocess.DEVNULL,
                                    capture_output=True, text=True, errors="replace", timeout=ANSWER_SECONDS)
        except subprocess.TimeoutExpired:
            raise NoAnswerError(f"no answer in {ANSWER_SECONDS} seconds") from None
        if result.returncode != 0:
            raise NoAnswerError(" ".join((result.stderr + result.stdout).split()))
        return result.stdout.splitlines()

    def settings(node: str) -> dict[str, str] | str:
        try:
            lines = ask(node, "CONFIG", "GET", *DIRECTIVES)
        except NoAnswerError as error:
            return str(error)
        found = dict(zip(lines[::2], lines[1::2], strict=False))
        missing = [name for name in DIRECTIVES if name not in found]
        return f"the reply lacks {', '.join(missing)}" if missing else found

    try:
        rows = [line.split() for line in ask(seed, "CLUSTER", "NODES") if line]
    except NoAnswerError as error:
        sys.exit(f"CLUSTER NODES fails at {seed}, which coronet_join names: {error}")
    # A node that has met no other does not know its own address.
    members = [seed if row[1].startswith(":") and "myself" in row[2] else row[1].partition("@")[0]
               for row in rows if not {"handshake", "noaddr"} & set(row[2].split(","))]
    json.dump({node: settings(node) for node in sorted(members)}, sys.stdout)


if __name__ == "__main__":
    main(*sys.argv[1:])
