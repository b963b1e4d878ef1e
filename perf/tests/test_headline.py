"""`perf/headline` at a tiny size: the table and the chart show what was measured."""

import json
import subprocess
import sys

import pytest

from harness import servers
from support import peers, settings


@pytest.mark.long
def test_the_table_and_the_chart_show_the_samples(tmp_path):
    peers.redis8()
    peers.valkey9()
    sizes = ["--repeats", "1", "--seconds", "0.2", "--keys", "1000", "--memory-keys", "1000"]
    subprocess.run([sys.executable, servers.ROOT / "perf/headline", "--coronet", settings.CORONET, "--out", tmp_path, *sizes], check=True)
    measured = json.loads((tmp_path / "perf/charts/headline.json").read_text())["servers"]
    assert [title.split(".")[0] for title in measured] == ["Coronet", "Redis 8", "Valkey 9"]
    for server in measured.values():
        for (sample,) in server["pipelines"].values():
            assert f" {round(sample['operationsPerSecond'], -3):,.0f} |" in (tmp_path / "README.md").read_text()
            assert f"{sample['cpuMicrosPerOperation']:.2f} µs" in (tmp_path / "perf/charts/headline.svg").read_text()
