"""Decides which tests and cases the quick tier leaves out, beside those marked `long` or `medium`.

1. `each_value_once` keeps the cases that it names, and enough others to have each value of each parameter. The rest are `long`.
   A row of a table counts as one value, and a fixture's parameters count too.
2. `quick` with arguments keeps only the cases that it names. The rest are `medium`.
3. Outside commands/ and cores/, a case on one core is `medium` if the same case on more cores is quick, unless a mark names it.
4. In tuning/, a test without the mark `quick` is `medium`.

Both marks name cases by shell patterns for their IDs.
"""

import collections
import re
from fnmatch import fnmatchcase

import pytest

from . import settings

FOLDERS_WITH_ONE_CORE = {"commands", "cores"}
# A case gives its number of cores in its ID, or in a parameter of such a name.
CORES_IN_ID = re.compile(r"\b(\d+)cores?\b")
CORE_COUNTS = ("cores", "core_count")


def unmarked(cases, *marks):
    return [case for case in cases if not any(map(case.get_closest_marker, marks))]


def named(cases, mark):
    """The cases that the arguments of a mark name."""
    found = set()
    for pattern in (pattern for each in cases[0].iter_markers(mark) for pattern in each.args):
        matches = {case for case in cases if fnmatchcase(case.callspec.id, pattern)}
        # The command line may have named single cases.
        if not matches and not any(f"{cases[0].originalname}[" in argument for argument in cases[0].config.args):
            raise pytest.UsageError(f"{cases[0].path.name}::{cases[0].originalname} has no quick case that matches {pattern!r}")
        found |= matches
    return found


def cores_and_rest(case):
    """A case's number of cores, or 0 if it names none, and what else tells it from the other cases."""
    params = case.callspec.params
    if found := CORES_IN_ID.search(case.callspec.id):
        return int(found[1]), CORES_IN_ID.sub("", case.callspec.id)
    name = next((name for name in CORE_COUNTS if isinstance(params.get(name), int)), None)
    return params.get(name, 0), {**params, name: None}


def also_on_more_cores(cases):
    """The cases on one core that differ from another case only in the number of cores."""
    parts = {case: cores_and_rest(case) for case in cases}
    on_more = [rest for count, rest in parts.values() if count > 1]
    return {case for case, (count, rest) in parts.items() if count == 1 and rest in on_more}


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


def thin_test(cases):
    def leave_out(some, mark):
        for case in some:
            case.add_marker(mark)

    pinned, only = named(cases, "each_value_once"), named(cases, "quick")
    # Under ThreadSanitizer no long test runs, and each combination may have a race of its own.
    if cases[0].get_closest_marker("each_value_once") and not settings.SANITIZED:
        leave_out(set(cases) - covering(cases, pinned) - only, pytest.mark.long)
    if only:
        leave_out(set(cases) - only, pytest.mark.medium)
    if cases[0].path.parent.name not in FOLDERS_WITH_ONE_CORE:
        leave_out(also_on_more_cores(unmarked(cases, "long", "medium")) - pinned - only, pytest.mark.medium)


def thin(items):
    """Marks the cases that the quick tier leaves out."""
    tests = collections.defaultdict(list)
    for item in unmarked(items, "long"):
        if item.path.parent.name == "tuning" and not item.get_closest_marker("quick"):
            item.add_marker(pytest.mark.medium)
        if hasattr(item, "callspec"):
            tests[item.path, item.originalname].append(item)
    for cases in tests.values():
        # pytest's own order depends on which other tests share a fixture.
        thin_test(sorted(cases, key=lambda case: case.name))
