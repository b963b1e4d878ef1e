"""Which loads may cost more on two cores because they are atomic across them. docs/limits.md decides, by naming their commands."""

import functools
import re

from ..servers import ROOT
from . import loads, workloads
from .requests import Load, command_names

PAGE, HEADING = "docs/limits.md", "## The cost of atomicity across cores"


@functools.cache
def named_commands() -> frozenset[str]:
    """Those in the first column of the section's table."""
    section = (ROOT / PAGE).read_text().partition(HEADING)[2].partition("\n## ")[0]
    cells = re.findall(r"(?m)^\|([^|]*)\|", section)
    return frozenset(name.lower() for name in re.findall(r"`([A-Z_]+)", " ".join(cells)))


def spans_cores(load: Load) -> bool:
    """It has several keys or all of them, or is a pipeline of blocking pops."""
    if load.data == "keyspace" or load.pipeline > 1 and re.match(r"B\w*POP", load.template):
        return True
    requests = f"{load.template} {load.consumer}"
    keys = set(re.findall(r"\{(key|other|small|new|new2)\}", requests))
    return len(keys) > 1 or bool(re.search(r"\*keys|\*pairs|BY \w+:\*", requests))


@functools.cache
def names() -> frozenset[str]:
    """The names of the loads and workloads that are atomic across cores."""
    return frozenset(
        load.name for load in loads.LOADS if spans_cores(load) and command_names(load.consumer or load.template) & named_commands()
    ) | {workload.name for workload in workloads.WORKLOADS if workload.spans_with in named_commands()}
