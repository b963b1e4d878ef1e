"""What perf/check is made of.

In reading order: `loads` (what is measured), `builds` (a program from a commit), `nodes` (how a node is set up),
`lockstep.c` and `stepped` (a node that does the same work in every run), `callgrind` (its profile),
`counts`, `sizes` and `times` (the measurements), `findings` (the verdicts),
`stored` (counts that are kept in the repository), `session` (what runs when) and `report`.
"""

# That module makes the tests' `support` package importable.
from .. import servers  # noqa: F401


class CannotMeasure(Exception):
    """The machine or one of the programs does not allow a measurement. The text says why."""


class BadInput(Exception):
    """An argument, or a file that one names, cannot be used. The text says why."""
