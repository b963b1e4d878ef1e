"""perf/overload at a tiny size against a real node."""

import subprocess
import sys

import pytest

from harness import servers
from support import settings


@pytest.mark.long
@pytest.mark.timeout(600)
def test_overload(tmp_path):
    line = [sys.executable, servers.ROOT / "perf/overload", "--coronet", settings.CORONET, "--only", "coronet", "--seconds", "1"]
    line += ["--timeout", "1000", "--out", tmp_path / "chart.svg"]
    output = subprocess.run(line, stdout=subprocess.PIPE, text=True, check=True).stdout
    rows = [[cell.strip() for cell in row.split("|")] for row in output.splitlines() if row.startswith("| Coronet")]
    assert len(rows) == 2 and rows[0][2] == "default" and all(row[4] != "0" for row in rows)
    assert "Replies that arrive in time" in (tmp_path / "chart.svg").read_text()
