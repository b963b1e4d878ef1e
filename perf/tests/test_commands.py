"""`perf/commands`: every data command has a load, the loads run, and the report follows from the samples."""

import contextlib
import shutil
import subprocess
import sys

import pytest
from harness import comparison, results, servers
from harness.commands import atomic, loads, report, workloads
from harness.commands.driver import Driver, LoadFailed
from harness.commands.requests import SIZES, Load, Requests, key_name
from harness.commands.session import CPU, Cell
from support import settings, slots
from support.server import Server


@pytest.fixture(scope="module")
def driver():
    with Server(settings.CORONET, cores=2) as server:
        server.is_coronet = True
        with contextlib.closing(Driver(server)) as made:
            yield made


def test_every_data_command_has_a_load_or_a_reason(driver):
    assert loads.uncovered(driver.commands) == []
    assert set(" ".join(loads.LEFT_OUT.values()).split()) <= set(driver.commands)
    assert len({load.name for load in loads.LOADS}) == len(loads.LOADS)


def test_a_command_without_a_load_is_found(driver):
    others = [load for load in loads.LOADS if not load.template.startswith(("HDEL", "XINFO GROUPS"))]
    assert loads.uncovered(driver.commands, others) == ["hdel", "xinfo|groups"]


@pytest.mark.parametrize("size", [SIZES[0], *(pytest.param(size, marks=pytest.mark.long) for size in SIZES[1:])])
def test_every_load_runs_without_an_error(driver, size):
    for load in loads.LOADS:
        if size in load.sizes:
            try:
                driver.prepare(Requests(load, size))
            except LoadFailed as failure:
                driver.reconnect()
                pytest.fail(f"{load.name}: {failure}")


@pytest.mark.parametrize("template", ["LPOP {key}", "MULTI; GET {key}; LPOP {key}; EXEC"])
def test_an_error_reply_fails_the_load(driver, template):
    with pytest.raises(LoadFailed, match="WRONGTYPE"):
        driver.prepare(Requests(Load(template, "string"), 10))
    driver.reconnect()


def test_a_load_that_uses_up_its_data_fails(driver):
    driver.prepare(Requests(Load("LPOP {key}", "list"), 10))
    with pytest.raises(LoadFailed, match="restoring step"):
        for _ in range(10):
            driver.sample(1e-6)


def test_keys_are_spread_over_both_cores():
    cores = [tuple(slots.core(key_name(role, number).encode(), 2) for role in ("key", "other")) for number in range(16)]
    assert sorted(cores) == sorted([(0, 0), (0, 1), (1, 0), (1, 1)] * 4)


def cells(changed=None, slower=1.0):
    """Twenty loads on which Coronet takes half of Valkey's time. `changed` has factors by name and size."""
    made = []
    for name in (f"LOAD{number}" for number in range(20)):
        for size in SIZES:
            ours = slower * (changed or {}).get((name, size), 1)
            micros = {("coronet", 1): ours, ("coronet", 2): 1.5 * ours, ("redis", 1): 3, ("valkey", 1): 2}
            made.append(Cell(name, size, "Sets", {seat: [{CPU: value * size}] * 3 for seat, value in micros.items()}))
    return made


def test_ratios_are_to_the_better_peer_and_growth_is_flagged():
    measured = cells({("LOAD3", 1000): 8} | {("LOAD4", size): 8 for size in SIZES})
    assert (measured[0].ratio(1), measured[0].ratio(2)) == (0.5, 0.75)
    assert report.growth(measured) == [("LOAD3", 2, [0.75, 0.75, 6]), ("LOAD3", 1, [0.5, 0.5, 4])]
    assert "LOAD4, n=10 " in report.text(measured, 1.3) and "LOAD5" not in report.text(measured, 1.3)


@pytest.mark.parametrize(
    "name, one_core, two_cores, is_fault",
    [
        ("LMOVE key other RIGHT LEFT", 1, 3, False),
        ("LMOVE key other RIGHT LEFT", 3, 3, True),
        ("LMOVE key key LEFT RIGHT", 1, 3, True),
        ("LPOP key", 1, 3, True),
        ("LPOP key", 1, 2, False),
        ("DBSIZE", 1, 3, False),
        ("RANDOMKEY", 1, 3, True),
        ("EVALSHA in MULTI", 1, 3, True),
        ("WATCH *keys; UNWATCH", 1, 3, True),
    ],
)
def test_only_atomicity_across_cores_excuses_a_slow_cell(name, one_core, two_cores, is_fault):
    assert name in {load.name for load in loads.LOADS}
    micros = {("coronet", 1): one_core, ("coronet", 2): two_cores, ("redis", 1): 1}
    cell = Cell(name, 10, "Sets", {seat: [{CPU: value}] for seat, value in micros.items()})
    assert report.faults([cell]) == [cell] * is_fault


def test_the_manual_names_real_commands_as_atomic(driver):
    assert {"rename", "sinter"} <= atomic.named_commands() <= set(driver.commands)


@pytest.mark.parametrize(
    "after, worse",
    [
        (cells(), set()),
        (cells({("LOAD3", 100): 2}), {"LOAD3, n=100, one core", "LOAD3, n=100, two cores"}),
        (cells(slower=1.3), {"Sets: mean of 60, one core", "Sets: mean of 60, two cores"}),
    ],
)
def test_a_slower_cell_or_family_is_a_regression(after, worse, monkeypatch):
    monkeypatch.setattr(comparison.stats, "RESAMPLES", 20)
    lines = comparison.compare(report.result(cells(), {}, 1), report.result(after, {}, 1))
    assert {line.cell for line in comparison.regressions(lines)} == worse


@pytest.mark.parametrize(
    "factor, verdict, status", [(1.05, "same", 0), (1.15, "unconfirmed", 3), (1.7, "unconfirmed", 3), (1.8, "worse", 1)]
)
def test_a_cell_above_the_threshold_never_passes(factor, verdict, status, monkeypatch):
    monkeypatch.setattr(comparison.stats, "RESAMPLES", 20)
    lines = comparison.compare(report.result(cells(), {}, 1), report.result(cells({("LOAD3", 100): factor}), {}, 1))
    assert {line.verdict for line in lines if line.cell.startswith("LOAD3, n=100,")} == {verdict}
    assert comparison.status(lines) == status


@pytest.mark.medium
@pytest.mark.parametrize("factor, flags, status", [(1, ["--check-targets"], 0), (8, ["--check-targets"], 1), (8, [], 0)])
def test_a_slow_cell_fails_the_run_on_request(factor, flags, status, tmp_path):
    results.write(report.result(cells({("LOAD3", 100): factor}), {}, 1), tmp_path / "result.json")
    line = [sys.executable, servers.ROOT / "perf/commands", "--read", tmp_path / "result.json", *flags]
    done = subprocess.run(line, capture_output=True, text=True, timeout=60)
    assert (done.returncode, done.stderr) == (status, "")


@pytest.mark.medium
def test_a_saved_result_is_published(tmp_path):
    result = report.result(cells(), {}, 1)
    result.programs = {"redis": {"version": "8"}, "valkey": {"version": "9"}}
    results.write(result, tmp_path / "result.json")
    saved = results.read(tmp_path / "result.json")
    assert report.cells_of(saved) == cells()
    for path in (report.PAGE, report.CHART):
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
    shutil.copy(servers.ROOT / report.PAGE, tmp_path / report.PAGE)
    report.publish(saved, tmp_path)
    assert "`LOAD0`" in (tmp_path / report.PAGE).read_text()
    chart = (tmp_path / report.CHART).read_text()
    assert ">LOAD0, n=" in chart and ">All<" in chart and ">0.75<" in chart


@pytest.mark.long
@pytest.mark.parametrize("workload", workloads.WORKLOADS, ids=lambda workload: workload.name)
def test_a_workload_completes_without_errors(workload):
    if not shutil.which(workload.command[0]):
        pytest.skip("run tuning/setup perf")
    with servers.Contender("coronet", settings.CORONET, cores=2) as server:
        assert len(workloads.samples(workload, [server])[0]) == 3
