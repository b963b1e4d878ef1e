"""The README's row on Swift. These need the debug build, so they run in `Tests/run rest`."""

import pytest

from support.swift_checks import run


@pytest.mark.parametrize("scenario", ["commands", "reads"])
def test_swift(start, scenario):
    run(scenario, start())
