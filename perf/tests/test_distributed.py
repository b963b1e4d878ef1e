"""perf/distributed: its verdicts, and every scenario at a tiny size beside redis-server."""

import json
import os
import shutil
import subprocess
import sys

import pytest

from harness import comparison, servers
from harness.distributed import report

GENERATOR = os.environ.get("CORONET") or servers.RELEASE / "coronet"


@pytest.mark.parametrize("scenario, metric, values, verdict", [
    ("replica-set", "CPU us, pipeline 1", {"coronet": 5, "redis": 10}, "met"),
    ("replica-set", "CPU us, pipeline 1", {"coronet": 7, "redis": 10}, "MISSED"),
    ("lag", "p99 ms", {"coronet": 101, "redis": 500}, "MISSED"),
    ("lag", "p50 ms", {"coronet": 101, "redis": 500}, ""),
    ("reshard", "keys/s", {"coronet": 400, "redis": 100}, "MISSED"),
    ("reshard", "keys/s", {"coronet": 600, "redis": 100}, "met"),
    ("reshard", "keys/s", {"coronet": 600}, "not compared"),
])
def test_verdicts(scenario, metric, values, verdict):
    (row,) = report.rows(scenario, [{name: {metric: value} for name, value in values.items()}])
    assert row[-1] == verdict


@pytest.mark.parametrize("scenario, metric, values, threshold, status", [
    ("everysec", "operations/s", [85, 85, 85], 0.1, 1),
    ("everysec", "operations/s", [85, 85, 85], 0.2, 0),
    ("everysec", "operations/s", [120, 120, 120], 0.1, 0),
    ("publish", "CPU us per PUBLISH, pipeline 1", [115, 115, 115], 0.1, 1),
    ("publish", "CPU us per PUBLISH, pipeline 1", [107, 107, 107], 0.1, 0),
    ("get", "CPU us, plain, pipeline 1", [107, 107, 107], 0.1, 1),
    ("tls", "CPU us, pipeline 1", [90, 100, 140], 0.1, 3),
    ("tls", "CPU us, pipeline 1", [100, 100], 0.1, 3),
])
def test_a_build_is_judged_against_a_baseline_of_100(scenario, metric, values, threshold, status):
    repetitions = [{"coronet": {metric: value}, "baseline": {metric: 100}} for value in values]
    assert comparison.status(report.against_baseline({scenario: repetitions}, threshold)) == status


@pytest.mark.long
@pytest.mark.skipif(not os.path.exists(GENERATOR), reason=f"there is no release build; build: {servers.BUILDS}")
def test_every_target_is_measured(tmp_path):
    redis, out = shutil.which("redis-server"), tmp_path / "result.json"
    sizes = "--repeats 1 --seconds 0.4 --keys 1000 --rate 2000 --sync-mb 5 --moved-keys 1000 --node-timeout 1000".split()
    programs = ["--coronet", GENERATOR, "--redis", redis, "--baseline", GENERATOR, "--generator", GENERATOR]
    command = [sys.executable, servers.ROOT / "perf/distributed", *sizes, *programs, "--out", out]
    done = subprocess.run(command, capture_output=True, text=True)
    assert not done.stderr
    # One repetition cannot tell whether the build is slower than its baseline.
    assert done.returncode == (1 if "MISSED" in done.stdout else 3)
    measured = json.loads(out.read_text())["scenarios"]
    assert {line.scenario for line in report.against_baseline(measured, 0.1)} == set(report.BASELINE_BUDGETS)
    for target in report.TARGETS:
        verdicts = {row[-1] for row in report.rows(target.scenario, measured[target.scenario]) if row[1].startswith(target.metric)}
        assert verdicts and verdicts <= {"met", "MISSED"}, target
    assert measured["failover"][0]["redis"]["seconds"] > 1
