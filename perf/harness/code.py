"""Where the functions of a program lie."""

import subprocess

from . import servers

# The node's hot functions, most often met first: the linker lays them in this order. perf/order writes it.
ORDER = servers.ROOT / "Sources" / "Tools" / "coronet" / "functions.order"


def functions(binary) -> dict:
    """The range of addresses of each function, by its symbol."""
    table = subprocess.run(["nm", "--defined-only", "--print-size", binary], stdout=subprocess.PIPE, text=True, check=True, timeout=60)
    rows = (line.split() for line in table.stdout.splitlines())
    return {row[3]: range(int(row[0], 16), int(row[0], 16) + int(row[1], 16)) for row in rows if len(row) == 4 and row[2] in "tT"}


def hot() -> list:
    return ORDER.read_text().split()
