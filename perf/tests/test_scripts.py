"""The scripts that run one scenario, and the targets, at tiny sizes against real servers."""

import os
import subprocess
import sys

import pytest

from harness import lineup, results, scenario, servers, table, targets
from harness.session import Run
from support import peers, settings

pytestmark = [pytest.mark.long, pytest.mark.timeout(600), pytest.mark.usefixtures("affinity")]


@pytest.fixture
def affinity():
    """A run pins its own process."""
    before = os.sched_getaffinity(0)
    yield
    os.sched_setaffinity(0, before)


@pytest.fixture
def script(tmp_path):
    def run(line):
        name, *flags = line.split()
        out = tmp_path / "result.json"
        subprocess.run([sys.executable, servers.ROOT / "perf" / name, *flags, "--coronet", settings.CORONET, "--out", out], check=True)
        return results.read(out)

    return run


def measure(name, changes, names=("coronet",)):
    """A scenario with smaller sizes than its script's flags can give."""
    chosen = scenario.read(scenario.DIRECTORY / f"{name}.toml", changes={"repeats": 1, **changes})
    run = Run([chosen], servers.programs(names, settings.CORONET, baseline=settings.CORONET), settings.CORONET)
    result = run.perform()
    assert not run.failures
    assert chosen.title in table.whole(result)
    return result


def test_ratios(script):
    result = script("ratios --starts 1 --rounds 2 --operations SET --pipelines 4 --sizes 16")
    assert result.values("ratios", "SET of 16 B, pipeline 4", "redis", targets.CPU).keys() == {0, 1}


def test_cores(script):
    result = script("cores --rounds 1 --one-load")
    hops = {port: result.values("core-scaling", f"GET, pipeline 16, {port}", "coronet", "hopsPerOperation")[0]
            for port in ("one port", "core ports")}  # fmt: skip
    assert hops["core ports"] < hops["one port"]


def test_data_types():
    sizes = "--repeats 1 --requests 1600 --elements 1000".split()
    line = [sys.executable, servers.ROOT / "perf/data-types", "--coronet", settings.CORONET, "--peers", settings.REDIS, *sizes]
    done = subprocess.run(line, stdout=subprocess.PIPE, text=True)
    verdicts = [row.split("|")[-2].strip() for row in done.stdout.partition("### Targets")[2].splitlines() if "/ best peer" in row]
    assert len(verdicts) == 15 and set(verdicts) <= {"met", "MISSED"}
    assert done.returncode == ("MISSED" in verdicts)


def test_eviction_resident(script):
    (measured,) = script("eviction resident --seconds 5 --megabytes 32 --cores 1 --policy allkeys-lfu --servers coronet").measurements
    assert measured.metrics["limitBytes"] == 32 << 20 and measured.metrics["evictedKeys"] > 0


def test_eviction_latency(script):
    result = script("eviction latency --seconds 3 --repeat 1 --read-rate 500 --write-rate 20000 --servers coronet")
    assert [each.metrics["evictedKeys"] > 0 for each in result.measurements] == [False, True]


def test_eviction_waste():
    steps = [{"store": 20_000, "prefix": "key:"}, {"delete": 0.7}]
    result = measure("eviction-waste", {"cells": [{"name": str(step), "value-size": 1000, "options": step} for step in steps]})
    full, thinned = (each.metrics["usedBytes"] for each in result.measurements)
    assert full - thinned > 14_000 * 1000


@pytest.mark.skipif(not (servers.RELEASE / "floor").exists(), reason=f"there is no floor; build: {servers.BUILDS}")
def test_generators(script):
    result = script("generators --rounds 1 --operations 8000 --pipeline 4")
    assert [each.metrics["generatorMicrosPerOperation"] > 0 for each in result.measurements] == [True] * 3


@pytest.mark.skipif(os.geteuid() != 0, reason="real-time priorities need root")
def test_pauses():
    result = measure("pauses", {"load": {"keys": 1000, "seconds": 1}, "options": {"rounds": 1, "rate": 500}, "matrix": {"cores": [1]}})
    assert [each.metrics["requests"] > 0 for each in result.measurements] == [True, True]


def test_the_cpu_targets_are_measured_beside_every_peer_and_a_baseline():
    peers.redis8()
    peers.valkey9()
    names = ["coronet", "baseline", *lineup.PEERS]
    result = measure("target-cpu", {"load": {"keys": 1000, "seconds": 0.1}}, names)
    assert result.servers("target-cpu") == names
    assert [row[-1] in ("met", "MISSED") and "-" not in row for row in targets.rows(result)[1]] == [True] * 6


def test_a_peer_takes_the_latency_target_too():
    result = measure("target-latency", {"load": {"seconds": 1}, "options": {"rate": 10_000}}, ["redis"])
    assert [each.metrics["evictedKeys"] > 0 for each in result.measurements] == [False, True, True]


def test_overload(tmp_path):
    line = [sys.executable, servers.ROOT / "perf/overload", "--coronet", settings.CORONET, "--only", "coronet", "--seconds", "1"]
    line += ["--timeout", "1000", "--out", tmp_path / "chart.svg"]
    output = subprocess.run(line, stdout=subprocess.PIPE, text=True, check=True).stdout
    rows = [[cell.strip() for cell in row.split("|")] for row in output.splitlines() if row.startswith("| Coronet")]
    assert len(rows) == 2 and rows[0][2] == "default" and all(row[4] != "0" for row in rows)
    assert "Replies that arrive in time" in (tmp_path / "chart.svg").read_text()
