"""A simulated cluster of 200 nodes converges, rebalances and fails over, with bounded traffic. All times are simulated."""

import re
import subprocess
from pathlib import Path

import pytest

PROGRAM = Path(__file__).parent.parent / "cluster-scale"


@pytest.mark.long
@pytest.mark.timeout(900)
def test_two_hundred_nodes():
    result = subprocess.run([PROGRAM, "200"], capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    idle = re.search(r"idle +\S+ +(\d+) +(\d+)", result.stdout)
    assert int(idle[1]) < 100 and int(idle[2]) < 350, "messages and KB a second"
    outages = re.findall(r"primaries lost (\d+), detected (\S+) s, serving (\S+) s", result.stdout)
    assert [int(lost) for lost, _, _ in outages] == [1, 33]
    for _, detected, serving in outages:
        assert float(detected) < 18 and float(serving) < float(detected) + 2
