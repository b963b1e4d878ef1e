"""The mark `each_value_once`, which leaves most of a cross product of parameters to the long tier.

The quick tier keeps the cases whose IDs match the mark's arguments, which are shell patterns, and enough others to have each value of
each parameter. A row of a table counts as one value, and a fixture's parameters count too.
"""

import collections
from fnmatch import fnmatchcase

import pytest


def values_of(case):
    """Values are told apart by identity, since not all can be hashed."""
    params = case.callspec.params
    names = [mark.args[0] for mark in case.iter_markers("parametrize")]
    tables = [tuple(each.replace(",", " ").split() if isinstance(each, str) else each) for each in names]
    tables += [(name,) for name in params if not any(name in table for table in tables)]
    return {tuple((name, id(params[name])) for name in table) for table in tables}


def covering(cases, pinned):
    """`pinned`, and further cases until every value occurs. Values that must be repeated take turns."""
    values = {case: values_of(case) for case in cases}
    chosen, every_value = set(pinned), set().union(*values.values())
    uses = collections.Counter(value for case in chosen for value in values[case])
    while uses.keys() != every_value:
        best = min(cases, key=lambda case: (len(values[case] & uses.keys()), sum(uses[value] for value in values[case])))
        chosen.add(best)
        uses.update(values[best])
    return chosen


def thin(items):
    """Marks as long the cases that the quick tier leaves out."""
    tests = collections.defaultdict(list)
    for item in items:
        if item.get_closest_marker("each_value_once") and not item.get_closest_marker("long"):
            tests[item.path, item.originalname].append(item)
    for (path, name), cases in tests.items():
        # The command line may have named single cases.
        is_whole = not any(f"{name}[" in argument for argument in cases[0].config.args)
        pinned = []
        for pattern in cases[0].get_closest_marker("each_value_once").args:
            matches = [case for case in cases if fnmatchcase(case.callspec.id, pattern)]
            if is_whole and not matches:
                raise pytest.UsageError(f"{path.name}::{name} has no quick case that matches {pattern!r}")
            pinned += matches
        # pytest's own order depends on which other tests share a fixture.
        for case in set(cases) - covering(sorted(cases, key=lambda case: case.name), pinned):
            case.add_marker(pytest.mark.long)
