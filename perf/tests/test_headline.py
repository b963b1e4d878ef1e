"""`perf/headline`: the pages show what was measured, and the capacity example follows its formula."""

import copy
import math
import subprocess
import sys

import pytest

from harness import capacity, published, results, servers, table
from support import peers, settings


def test_every_page_has_its_marks():
    for page, parts in published.PAGES.items():
        before = (servers.ROOT / page).read_text()
        for name in parts:
            after = published.with_part(before, name, r"new \1 figures")
            assert after.count(r"new \1 figures") == 1
            assert after.partition(f"<!-- {name}:")[0] == before.partition(f"<!-- {name}:")[0]
            assert after.partition(f"<!-- end of {name} ")[2] == before.partition(f"<!-- end of {name} ")[2]
    with pytest.raises(RuntimeError, match="lacks the lines"):
        published.with_part("no marks", "headline", "")


def rows(part):
    """The rows of the first table."""
    return next(block for block in part.split("\n\n") if block.startswith("|")).splitlines()[2:]


@pytest.fixture
def stored():
    return results.read(servers.ROOT / published.SAMPLES)


def test_the_readme_shows_the_stored_samples(stored):
    part = published.headline(stored)
    assert part in (servers.ROOT / "README.md").read_text()
    assert len(rows(part)) <= 6 and part.count("![") == 1 and "pauses" not in part and "Floor" not in part


def test_a_row_without_samples_is_left_out(stored):
    others = (each for each in stored.measurements if each.scenario not in (published.SECOND_CORE, published.SCALING))
    stored.measurements = [each for each in others if each.cell != published.PARTIAL]
    part = published.headline(stored)
    assert len(rows(part)) == 4 and "mixed" not in part and "core ports" not in part


def test_the_readme_says_that_a_xeon_misses_the_goal_only_while_the_samples_agree(stored):
    if all(word in stored.environment["cpu"] for word in ("Xeon", "2.00GHz")) and "meets the goal" in published.headline(stored):
        assert "Xeon misses it" not in (servers.ROOT / "README.md").read_text()


@pytest.mark.parametrize("page", published.PAGES)
def test_every_page_names_the_measured_version(stored, page):
    stored.programs["coronet"]["version"] = "9.8.7"
    assert any("Coronet 9.8.7" in make(stored) for make in published.PAGES[page].values())


def test_core_ports_stand_beside_the_main_port_and_separate_nodes(stored):
    stored.scenarios[published.SCALING] = {}
    stored.measurements = [each for each in stored.measurements if each.scenario != published.SCALING]
    for cell, rate, micros in [("one core", 11e5, 0.9), ("main port", 14e5, 1.5), ("core ports", 19e5, 1.2), ("two nodes", 20e5, 1)]:
        metrics = {"operationsPerSecond": rate, "cpuMicrosPerOperation": micros}
        stored.measurements.append(results.Measurement(published.SCALING, cell, "coronet", 0, metrics))
    part = published.headline(stored)
    assert "main port | 1,400,000 | 0.70 |" in part and "core ports | 1,900,000 | 0.95 |" in part
    assert "1.25 times as much CPU time" in part


@pytest.mark.parametrize(("micros", "rate"), [((100, 500, 2000), 250), ((500, 2000, 500), 150), ((1000, 1, 1), 0), ((1, 2, 3), math.inf)])
def test_the_rate_under_the_bound_is_where_the_curve_first_crosses_it(micros, rate):
    assert published.crossing(dict(zip((100, 200, 300), micros, strict=True))) == pytest.approx(rate)


@pytest.mark.parametrize(("micros", "words"), [
    ({16: 300}, "depth of 16, the smallest depth measured"),
    ({16: 300, 8: 500, 4: 900}, "depth of 4, the smallest depth measured"),
    ({16: 300, 8: 500, 4: 1400}, "depth of 8, but with pipelines of 4 the p99 is 1.4 ms"),
    ({16: 300, 8: 50_000, 4: 900}, "depth of 16, but falls behind with pipelines of 8"),
    ({16: 1100, 8: 500}, "misses the goal"),
])  # fmt: skip
def test_the_goal_names_the_depth_from_which_it_holds(stored, micros, words):
    scenario = stored.scenarios[published.LOADED]
    first = copy.deepcopy(scenario["cells"][0])
    scenario["cells"] = [first] + [first | {"name": f"200,000/s, pipeline {depth}", "load": {"pipeline": depth}} for depth in micros]
    stored.measurements = [each for each in stored.measurements if each.scenario != published.LOADED]
    for cell, p99 in zip(scenario["cells"], [100, *micros.values()], strict=True):
        metrics = {published.P99: p99, "latencyMicrosP50": p99 / 2, "unsentShare": 0}
        stored.measurements.append(results.Measurement(published.LOADED, cell["name"], "coronet", 0, metrics))
    assert words in published.headline(stored)


def test_the_capacity_formula():
    rows = capacity.example([capacity.Inputs(64, 1, 5.5, 10, 40), capacity.Inputs(1024, 16, 0.55, 1, 260)])
    assert [row[1] for row in rows] == ["1,000", "219", "2,000", "64 (cores)", "64 (cores)", "64 (cores)"]
    assert [row[2] for row in rows] == ["100", "1,469", "1,667", "294 (NIC)", "118 (NIC)", "30 (NIC)"]


@pytest.mark.long
@pytest.mark.timeout(900)
def test_the_pages_and_the_chart_show_the_samples(tmp_path):
    peers.redis8()
    peers.valkey9()
    options = ["--coronet", settings.CORONET, "--out", tmp_path, "--trial"]
    subprocess.run([sys.executable, servers.ROOT / "perf/headline", *options], check=True)
    result = results.read(tmp_path / published.SAMPLES)
    assert {"coronet", "redis", "valkey"} <= set(result.programs)
    readme = (tmp_path / "README.md").read_text()
    pages = readme + (tmp_path / "docs/performance.md").read_text()
    loads = [("headline-cpu", "1024 B, pipeline 1"), ("headline-cpu", "1024 B, pipeline 16"), ("headline-production", "pipeline 1")]
    for server in ("coronet", "redis", "valkey"):
        for scenario, cell in [*loads, (published.SECOND_CORE, "two cores")]:
            [rate] = result.values(scenario, cell, server, "operationsPerSecond").values()
            assert f" {round(rate, -3):,.0f} " in pages
        [micros] = result.values(published.SECURED, published.PARTIAL, server, "cpuMicrosPerOperation").values()
        assert f" {micros:.1f} |" in readme
    assert len(rows(published.headline(result))) == 6 and "× one core" in readme
    assert all(f"| {title} |" in readme for title in published.ARRANGEMENTS.values())
    assert "with pipelines of 4, µs" in pages
    assert "1 ms" in (tmp_path / published.CHART).read_text()
    # A figure has one method.
    for line in (tmp_path / "docs/performance.md").read_text().splitlines():
        if line.startswith("| 1 KiB, no pipelining |"):
            [row] = [row for row in table.rows(result, "headline-cpu")[1] if row[0] == "1024 B, pipeline 1"]
            assert line.split("|")[2].strip() == row[table.rows(result, "headline-cpu")[0].index("/ best peer")].rstrip("~")
            break
    else:
        pytest.fail("docs/performance.md has no ratios")
    [micros] = result.values("headline-cores", "64 B, pipeline 16, core ports", "coronet", "cpuMicrosPerOperation").values()
    assert f" {micros:.2f} |" in (tmp_path / "perf/docs/capacity.md").read_text()
