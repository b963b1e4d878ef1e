"""`coronet cluster import --verify` on values whose bytes do not tell whether they are equal, and on what is no key."""

import pytest

from support import settings
from support.importing import AT_ONCE, event, run, run_import

LIBRARY = "FUNCTION LOAD REPLACE \"#!lua name=%s\\nredis.register_function('%s', function() return %d end)\""
DATA = ["PFADD visitors a b c", "XADD events 1-1 f v", LIBRARY % ("shop", "price", 1)]


@pytest.fixture
def sides(start):
    source, target = start(AT_ONCE, binary=settings.REDIS), start()
    for server in (source, target):
        run(server, *DATA)
    return source, target


def verify(source, target, status):
    return event(run_import(target, source, "--dry-run", "--verify", "all", "--json", status=status), "verified")


@pytest.mark.parametrize("line", ["PFCOUNT visitors", "PFDEBUG TODENSE visitors"])
def test_a_hyperloglog_with_other_bytes_is_equal(sides, line):
    run(sides[0], line)
    assert verify(*sides, status=0)["differences"] == 0


@pytest.mark.parametrize(("line", "name"), [
    ("PFADD visitors d", "visitors"), ("XSETID events 9-0", "events"), ("FUNCTION DELETE shop", "shop"),
    (LIBRARY % ("shop", "price", 2), "shop"),
], ids=["another visitor", "last ID", "missing library", "other code"])
def test_a_difference_is_named(sides, line, name):
    run(sides[1], line)
    [example] = verify(*sides, status=1)["examples"]
    assert name in example
