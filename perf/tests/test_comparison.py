"""perf/compare finds what got worse, is not fooled by a slow hour, and says when it cannot tell."""

import subprocess
import sys
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest
from harness import command, comparison, results

pytestmark = pytest.mark.medium

COMPARE = Path(__file__).resolve().parents[1] / "compare"


def verdicts(before, after, metric="cpuMicrosPerOperation") -> set:
    return {line.verdict for line in comparison.compare(before, after) if line.metric == metric}


def test_two_runs_of_the_same_build_are_the_same(result):
    lines = comparison.compare(result(seed=1), result(seed=2))
    assert len(lines) == 4
    assert {line.verdict for line in lines} == {"same"}


def test_a_regression_beyond_the_budget_is_found(result):
    assert verdicts(result(seed=1), result(seed=2, node=1.4)) == {"worse"}


def test_a_call_more_a_turn_is_found_when_times_hide_it(result):
    """The times of a busy machine say nothing; the counts do."""
    before, after = result(seed=1, scatter=0.3), result(seed=2, scatter=0.3, calls=2.0)
    assert verdicts(before, after, "callsPerTurn") == {"worse"}
    assert "worse" not in verdicts(before, after)


def test_a_lower_rate_under_the_latency_bound_is_found():
    metric = "microsPerOperationUnderBound"
    before, after = (results.read(COMPARE.parent / "charts/headline.json") for _ in range(2))
    for result, factor in ((before, 1), (after, 2)):
        first = [each for each in result.measurements if (each.scenario, each.cell, each.repetition) == ("headline-latency", "50,000/s", 0)]
        result.measurements[:] = [
            replace(each, repetition=number, metrics={metric: (1 + number) * (factor if each.server == "coronet" else 1)})
            for each in first for number in range(3)
        ]
    assert verdicts(before, after, metric) == {"worse"} and verdicts(before, before, metric) == {"same"}


def test_an_improvement_is_told(result):
    assert verdicts(result(seed=1), result(seed=2, node=0.6)) == {"better"}


def test_a_change_within_the_budget_is_the_same(result):
    assert verdicts(result(seed=1), result(seed=2, node=1.05)) == {"same"}


@pytest.mark.parametrize("seed", range(10))
def test_noise_gets_no_verdict(result, seed):
    """Repetitions that scatter by half allow no word on one change of 15 %, whichever way they fall."""
    found = verdicts(result(seed=seed, scatter=0.5), result(seed=seed + 100, scatter=0.5))
    assert found <= {"too noisy"}


def test_a_slow_hour_cancels(result):
    """Everything took half as long again, the floor too: no regression."""
    assert verdicts(result(seed=1), result(seed=2, drift=0.5)) == {"same"}


def test_two_repetitions_are_too_few_for_times(result):
    assert verdicts(result(repeats=2), result(repeats=2, node=2.0)) == {"too few repetitions"}


def test_without_the_floor_redis_is_the_reference(result):
    def without_floor(whole):
        whole.measurements = [each for each in whole.measurements if each.server != "floor"]
        return whole

    lines = comparison.compare(without_floor(result(seed=1)), without_floor(result(seed=2, drift=0.5)))
    assert {line.against for line in lines if line.metric == "cpuMicrosPerOperation"} == {"redis"}
    assert not comparison.regressions(lines)


def test_other_machines_are_not_compared(result):
    with pytest.raises(comparison.Incomparable, match="different machines"):
        comparison.compare(result(machine="a"), result(machine="b"))


def run(*arguments):
    return subprocess.run([sys.executable, COMPARE, *map(str, arguments)], capture_output=True, text=True, timeout=60)


def test_the_exit_status_tells(result, tmp_path):
    paths = {}
    for name, whole in (("before", result(seed=1)), ("same", result(seed=2)), ("slow", result(seed=3, calls=2.0)), ("else", result(machine="b"))):
        paths[name] = tmp_path / f"{name}.json"
        results.write(whole, paths[name])
    same, slow, other = (run(paths["before"], paths[name]) for name in ("same", "slow", "else"))
    assert (same.returncode, slow.returncode, other.returncode) == (0, 1, 2)
    assert "4 same" in same.stdout
    assert "callsPerTurn" in slow.stdout and "2 worse" in slow.stdout
    assert "different machines" in other.stderr


@pytest.mark.parametrize("change, budget, flags, verdict, status", [
    ({"node": 1.15}, None, "", "worse", 1),
    ({"node": 1.11}, None, "", "worse", 1),
    ({"node": 1.09}, None, "", "same", 0),
    ({"node": 0.8}, None, "", "better", 0),
    ({"node": 0.91, "scatter": 0.02}, None, "", "no worse", 0),
    ({"node": 1.15}, 0.2, "", "worse", 1),
    ({"node": 1.07}, 0.05, "", "worse", 1),
    ({"node": 1.07}, 0.05, "--threshold 20", "worse", 1),
    ({"node": 1.03}, 0.05, "--threshold 2", "worse", 1),
    ({"node": 1.07}, None, "--threshold 5", "worse", 1),
    ({"node": 1.15}, None, "--threshold 20", "same", 0),
    ({"node": 1.25}, 0.2, "--threshold 30", "same", 0),
    ({"node": 1.1, "scatter": 0.3}, None, "", "too noisy", 3),
    ({"node": 1.1, "scatter": 0.3, "calls": 2}, None, "", "too noisy", 1),
    ({"node": 2, "repeats": 2}, None, "", "too few repetitions", 3),
    ({"repeats": 0}, None, "", "not measured", 3),
])  # fmt: skip
def test_verdict_and_exit_status(result, tmp_path, change, budget, flags, verdict, status):
    """`budget` is the scenario's own for CPU time."""
    after = result(**{"scatter": 0, "repeats": 9} | change)
    if budget:
        after.scenarios["mix"]["budget"][comparison.CPU] = budget
    results.write(result(scatter=0, repeats=9), tmp_path / "before.json")
    results.write(after, tmp_path / "after.json")
    done = run(*flags.split(), tmp_path / "before.json", tmp_path / "after.json")
    assert [line.split("|")[-2].strip() for line in done.stdout.splitlines() if comparison.CPU in line] == [verdict] * 2
    assert (done.returncode, done.stderr) == (status, "")


@pytest.mark.parametrize("threshold", ["0", "-5", "nan", "inf", "ten"])
def test_a_bad_threshold_is_refused(threshold):
    refused = run("--threshold", threshold, "before.json", "after.json")
    assert refused.returncode == 2 and "--threshold" in refused.stderr


@pytest.mark.parametrize("change, kind, failures, threshold, summary, status", [
    ({}, "cost", [], 0.1, "2 same", 0),
    ({"node": 1.15}, "cost", [], 0.1, "2 worse", 1),
    ({"node": 1.15}, "cost", [], 0.2, "2 same", 0),
    ({"node": 1.1, "scatter": 0.3}, "cost", [], 0.1, "2 too noisy", 3),
    ({"node": 2, "repeats": 2}, "cost", [], 0.1, "2 too few repetitions", 3),
    ({}, "cost", ["another: the server died"], 0.1, "2 same", 3),
    ({"node": 1.15}, "cost", ["another: the server died"], 0.1, "2 worse", 1),
    ({}, "idle", [], 0.1, "Not compared: mix.", 3),
])  # fmt: skip
def test_a_run_is_judged_against_its_baseline(result, tmp_path, capsys, change, kind, failures, threshold, summary, status):
    whole = result(**change)
    for each in whole.measurements:
        each.server = each.server.replace("floor", "baseline")
    whole.scenarios["mix"] |= {"kind": kind, "servers": ["coronet", "baseline", "redis"], "budget": {}}
    finished = SimpleNamespace(perform=lambda save: whole, failures=failures, programs={"coronet": "new", "baseline": "old"})
    assert command.perform(finished, tmp_path / "result.json", threshold=threshold) == status
    assert capsys.readouterr().out.splitlines()[-1] == summary


def test_what_is_no_result_is_refused(tmp_path):
    path = tmp_path / "x.json"
    path.write_text('{"version": 99}')
    refused = run(path, path)
    assert refused.returncode == 2 and "not a result of version 1" in refused.stderr
