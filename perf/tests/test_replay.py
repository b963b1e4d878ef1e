"""A recording as the scenario of perf/run, and its results in perf/compare. The times mean nothing at this size."""

import subprocess
from pathlib import Path

import pytest

from harness import comparison, results
from support import peers, settings
from support.replay import ask, record
from support.server import Server

pytestmark = pytest.mark.medium

PERF = Path(__file__).resolve().parents[1]


@pytest.fixture(scope="module")
def source():
    """Its snapshot has a hash, which the recording reads as a string."""
    with Server() as server:
        ask(server, "HSET", "key", "field", 1)
        ask(server, "SAVE")
        record(server, server.directory / "traffic.log", "GET key", "INCR count", "INCR count")
        yield server.directory


def run(*options):
    line = [PERF / "run", "--server", "coronet", "--coronet", settings.CORONET, "--generator", settings.CORONET, *options]
    return subprocess.run(line, capture_output=True, text=True)


def measured(out, *options):
    done = run("--repeats", "3", "--out", out, *options)
    assert done.returncode == 0, done.stderr
    return results.read(out)


def test_each_repetition_starts_from_the_snapshot(source, tmp_path):
    seeded = measured(tmp_path / "seeded.json", "--replay", source / "traffic.log", "--snapshot", source / "dump.rdb")
    empty = measured(tmp_path / "empty.json", "--replay", source / "traffic.log")
    assert [[each.metrics["errors"] for each in result.measurements] for result in (seeded, empty)] == [[1, 1, 1], [0, 0, 0]]
    with pytest.raises(comparison.Incomparable, match="in common"):
        comparison.compare(empty, seeded)


def test_a_peer_that_cannot_load_the_snapshot_is_left_out(source, tmp_path):
    with Server(binary=peers.valkey9()) as valkey:
        ask(valkey, "SAVE")
        options = ["--replay", source / "traffic.log", "--snapshot", valkey.directory / "dump.rdb", "--server", "coronet,redis"]
        assert {each.server for each in measured(tmp_path / "out.json", *options).measurements} == {"coronet"}


def test_a_build_that_refuses_requests_is_worse(source, tmp_path):
    refusing = tmp_path / "coronet"
    refusing.write_text(f'#!/bin/sh\n[ "$1" = node ] && set -- "$@" --rename-command INCR ""\nexec {settings.CORONET} "$@"\n')
    refusing.chmod(0o755)
    before = measured(tmp_path / "before.json", "--replay", source / "traffic.log")
    after = measured(tmp_path / "after.json", "--replay", source / "traffic.log", "--coronet", refusing)
    lines = {line.metric: line for line in comparison.compare(before, after)}
    assert lines.keys() == {comparison.CPU, "requestsPerSuccess"}
    assert (lines["requestsPerSuccess"].ratio, lines["requestsPerSuccess"].verdict) == (2, "worse")
    assert subprocess.run([PERF / "compare", tmp_path / "before.json", tmp_path / "after.json"]).returncode == comparison.REGRESSION


def test_an_unreadable_recording_fails_the_run(tmp_path):
    (tmp_path / "other.log").write_text("no line of MONITOR\n")
    done = run("--replay", tmp_path / "other.log", "--repeats", "1", "--out", tmp_path / "out.json")
    assert done.returncode == 1 and "FAILED" in done.stderr


@pytest.mark.parametrize(("options", "complaint"), [
    (["--speed", "2"], "need --replay"), (["--replay", "a.log", "--scenario", "memory"], "none of"), (["--replay", "gone.log"], "gone.log"),
])
def test_bad_usage(options, complaint):
    done = run(*options)
    assert done.returncode == 2 and complaint in done.stderr
