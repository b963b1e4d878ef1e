"""perf/distributed: its verdicts, and every scenario at a tiny size beside redis-server."""

import json
import os
import shutil
import subprocess
import sys

import pytest

from harness import servers
from harness.distributed import report

GENERATOR = os.environ.get("CORONET") or servers.RELEASE / "coronet"


@pytest.mark.parametrize("scenario, metric, values, verdict", [
    ("replica-set", "CPU us, pipeline 1", {"coronet": 5, "redis": 10}, "met"),
    ("replica-set", "CPU us, pipeline 1", {"coronet": 7, "redis": 10}, "MISSED"),
    ("lag", "p99 ms", {"coronet": 101, "redis": 500}, "MISSED"),
    ("lag", "p50 ms", {"coronet": 101, "redis": 500}, ""),
    ("everysec", "operations/s", {"coronet": 50, "baseline": 100}, "MISSED"),
    ("everysec", "operations/s", {"coronet": 120, "baseline": 100}, "met"),
    ("everysec", "operations/s", {"coronet": 120, "redis": 100}, "not compared"),
])
def test_verdicts(scenario, metric, values, verdict):
    (row,) = report.rows(scenario, [{name: {metric: value} for name, value in values.items()}])
    assert row[-1] == verdict


@pytest.mark.long
@pytest.mark.skipif(not os.path.exists(GENERATOR), reason=f"there is no release build; build: {servers.BUILDS}")
def test_every_target_is_measured(tmp_path):
    redis, out = shutil.which("redis-server"), tmp_path / "result.json"
    sizes = "--repeats 1 --seconds 0.4 --keys 1000 --rate 2000 --sync-mb 5 --moved-keys 1000 --node-timeout 1000".split()
    programs = ["--coronet", GENERATOR, "--redis", redis, "--baseline", GENERATOR, "--generator", GENERATOR]
    command = [sys.executable, servers.ROOT / "perf/distributed", *sizes, *programs, "--out", out]
    done = subprocess.run(command, capture_output=True, text=True)
    assert not done.stderr
    assert done.returncode == ("MISSED" in done.stdout)
    measured = json.loads(out.read_text())["scenarios"]
    for target in report.TARGETS:
        verdicts = {row[-1] for row in report.rows(target.scenario, measured[target.scenario]) if row[1].startswith(target.metric)}
        assert verdicts and verdicts <= {"met", "MISSED"}, target
    assert measured["failover"][0]["redis"]["seconds"] > 1
