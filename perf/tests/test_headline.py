"""`perf/headline`: the pages show what was measured, and the capacity example follows its formula."""

import copy
import itertools
import math
import re
import subprocess
import sys

import pytest

from harness import capacity, figures, published, readings, results, scenario, servers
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


def checked_ratios(root):
    """Divides as a reader would, in each column of the users' pages that is headed `A / B`. Returns how many it checked."""
    text = "\n".join((root / page).read_text() for page in published.PAGES if not page.startswith("perf/"))
    count = 0
    for block in re.findall(r"(?m)(?:^\|.*\n)+", text):
        head, _, *lines = ([cell.strip() for cell in line.lower().split("|")[2:-1]] for line in block.splitlines())
        names = [re.sub(r" [\d.]+$", "", title) for title in head]
        for line in lines if any(" / " in name for name in names) else []:
            found = {name: re.match(r"(?:≥ )?([\d,.]+)", cell) for name, cell in zip(names, line, strict=True)}
            row = {name: float(each[1].replace(",", "")) for name, each in found.items() if each}
            others = [row[name] for name in ("redis", "valkey", "memcached") if name in row]
            row |= {"lowest peer": min(others, default=0), "highest peer": max(others, default=0)}
            for name in filter(lambda name: " / " in name, row):
                above, below = name.split(" / ")
                assert row[name] == round(row[above] / row[below], 2), (name, line)
                count += 1
    assert not re.search(r"\d\.\d+ (times|×|of)\s", text), "a ratio without its figures"
    return count


def test_each_ratio_is_the_quotient_of_the_figures_beside_it():
    assert checked_ratios(servers.ROOT) >= 20


@pytest.mark.parametrize("page", published.PAGES)
def test_the_pages_show_the_stored_samples(stored, page):
    for make in published.PAGES[page].values():
        assert make(stored) in (servers.ROOT / page).read_text()


def test_the_readme_has_one_chart_and_one_table():
    section = (servers.ROOT / "README.md").read_text().partition("\n## Performance")[2].partition("\n## ")[0]
    assert section.count("![") == section.count("\n| ---") == section.count("goal is") == 1


def drop(result, name):
    result.measurements = [each for each in result.measurements if each.scenario != name]


def with_steps(result, micros):
    """Made-up samples: a p99 of 300 µs unless `micros` names the cell, and memcached a fifth slower on its own protocol."""
    for name in (readings.STEPS, readings.MEMCACHED):
        whole = scenario.read(scenario.DIRECTORY / f"{name}.toml")
        result.scenarios[name] = results.describe(whole)
        drop(result, name)
        for cell, turn in itertools.product(whole.cells, range(3)):
            for server in cell.options.get("servers", whole.servers):
                p99, rate = micros.get(cell.name, 300), 50_000 if server == "coronet" else 40_000
                metrics = {readings.P99: p99, readings.OUTSIDE_P99: 100, "latencyMicrosP50": p99 / 2, "unsentShare": 0}
                metrics |= {"operationsPerSecond": rate, "generatorShare": 0.5}
                result.measurements.append(results.Measurement(name, cell.name, server, turn, metrics))
    return result


def test_the_readme_has_eight_full_rows_and_none_without_a_peer(stored):
    lines = rows(published.headline(with_steps(stored, {})))
    assert len(lines) == 8 and all(cell.strip() for line in lines for cell in line.split("|")[1:-1])
    assert re.search(r"Memcached's protocol.*\| 50,000 \| 40,000 \| memcached [\d.]+ \| 1.25 \(1.25–1.25\) \|", "\n".join(lines))
    stored.measurements = [each for each in stored.measurements if (each.scenario, each.server) != (readings.MEMCACHED, "memcached")]
    assert len(rows(published.headline(stored))) == 7


@pytest.mark.parametrize(("micros", "clauses"), [
    ({}, ["holds with everything on", "holds with everything on", "holds without pipelining"]),
    ({"everything on": 2400, "real-time, everything on, pipeline 4": 1600, "real-time, everything on, pipeline 1": 50_000},
     ["holds for the node alone, but not with everything on", "holds with everything on",
      "holds with pipelines of 8, but not with pipelines of 4"]),
    ({"alone": 1000, "real-time, everything on": 1500},
     ["does not hold, even for the node alone", "holds with everything on except the AOF's sync, but not with everything on",
      "does not hold, even with pipelines of 16"]),
])  # fmt: skip
def test_the_first_sentence_judges_each_condition_by_all_requests(stored, micros, clauses):
    assert re.findall(r"(?m)^- .*?, it (.*)[;.]$", published.headline(with_steps(stored, micros))) == clauses


def test_every_step_is_in_the_manual_and_the_chart(stored, tmp_path):
    published.write(with_steps(stored, {"alone": 770, "everything on": 50_000}), tmp_path)
    assert {cell["name"] for cell in stored.scenarios[readings.STEPS]["cells"]} == {*readings.STEP_TITLES, *readings.SHALLOW_TITLES}
    manual, chart = (tmp_path / "docs/performance.md").read_text(), (tmp_path / published.CHART).read_text()
    assert manual.count("| 770 |") == manual.count("| Alone: p99, µs | 770 |") == 1
    assert "| p99 with pipelines of 16, µs | overloaded |" in manual
    assert all(title in manual for cell, title in readings.STEP_TITLES.items() if "real-time" in cell or "disk" in cell)
    assert published.RATES_CHART in manual and (tmp_path / published.RATES_CHART).exists()
    assert chart.count(">0.30 ms<") == 6 and ">0.77 ms<" in chart and ">overloaded<" in chart
    assert checked_ratios(tmp_path) >= 28


@pytest.mark.parametrize(("samples", "text"), [
    ([], ""), ([100], "100"), ([98, 100, 103], "100"), ([80, 100, 130], "100 (80–130)"), ([0, 0, 5], "0 (0–5)"),
    ([90, 100, math.inf], "100 (90–overloaded)"), ([math.inf] * 3, "overloaded"),
])  # fmt: skip
def test_an_unsteady_figure_shows_its_range(samples, text):
    assert figures.figure(samples, figures.whole) == text


def test_the_plan_follows_from_the_measured_rate(stored):
    planning = scenario.read(scenario.DIRECTORY / f"{readings.PLANNING}.toml")
    stored.scenarios[planning.name] = results.describe(planning)
    drop(stored, planning.name)
    for cell in planning.cells:
        p99 = 999 if cell.options.get("rate", 0) <= 100_000 else 5000
        metrics = {readings.P99: p99, "latencyMicrosP50": 1, "unsentShare": 0, "cpuMicrosPerOperation": 3 * cell.setup.cores}
        stored.measurements.append(results.Measurement(planning.name, cell.name, "coronet", 0, metrics))
    assert "1 ms |  | 100,000 |" in published.plan_inputs(stored)
    assert "| Cores of all primaries | 1,000 | 1,000 | 1,667 |" in published.plan_example(stored)


@pytest.mark.parametrize("page", published.PAGES)
def test_every_page_names_the_measured_version(stored, page):
    stored.programs["coronet"]["version"] = "9.8.7"
    assert any("Coronet 9.8.7" in make(stored) for make in published.PAGES[page].values())


@pytest.mark.parametrize(("micros", "rate"), [((100, 500, 2000), 250), ((500, 2000, 500), 150), ((1000, 1, 1), 0), ((1, 2, 3), math.inf)])
def test_the_rate_under_the_bound_is_where_the_curve_first_crosses_it(micros, rate):
    assert readings.crossing(dict(zip((100, 200, 300), micros, strict=True))) == pytest.approx(rate)


@pytest.mark.parametrize(("micros", "words"), [
    ({16: 300}, "depth of 16, the smallest depth measured"),
    ({16: 300, 8: 500, 4: 900}, "depth of 4, the smallest depth measured"),
    ({16: 300, 8: 500, 4: 1400}, "depth of 8, but with pipelines of 4 the p99 is 1.4 ms"),
    ({16: 300, 8: 50_000, 4: 900}, "depth of 16, but falls behind with pipelines of 8"),
    ({16: 1100, 8: 500}, "misses the goal"),
])  # fmt: skip
def test_the_goal_names_the_depth_from_which_it_holds(stored, micros, words):
    drop(stored, readings.STEPS)
    scenario = stored.scenarios[readings.LOADED]
    first = copy.deepcopy(scenario["cells"][0])
    scenario["cells"] = [first] + [first | {"name": f"200,000/s, pipeline {depth}", "load": {"pipeline": depth}} for depth in micros]
    drop(stored, readings.LOADED)
    for cell, p99 in zip(scenario["cells"], [100, *micros.values()], strict=True):
        metrics = {readings.P99: p99, "latencyMicrosP50": p99 / 2, "unsentShare": 0}
        stored.measurements.append(results.Measurement(readings.LOADED, cell["name"], "coronet", 0, metrics))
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
    other = f"{settings.REDIS8} --port {{port}} --bind 127.0.0.1 --save '' --maxmemory {{megabytes}}mb --maxmemory-policy allkeys-lru"
    options = ["--coronet", settings.CORONET, "--out", tmp_path, "--trial", "--other", other]
    subprocess.run([sys.executable, servers.ROOT / "perf/headline", *options], check=True)
    result = results.read(tmp_path / published.SAMPLES)
    assert set(result.programs) - {"floor"} == {"coronet", "redis", "valkey", "memcached"}
    readme = (tmp_path / "README.md").read_text()
    pages = readme + (tmp_path / "docs/performance.md").read_text()
    loads = [("headline-cpu", "1024 B, pipeline 1"), ("headline-cpu", "1024 B, pipeline 16"), ("headline-production", "pipeline 1")]
    for server in ("coronet", "redis", "valkey"):
        for name, cell in [*loads, (readings.SECOND_CORE, "two cores")]:
            [rate] = result.values(name, cell, server, "operationsPerSecond").values()
            assert f" {figures.rate(rate)} " in pages
        [micros] = result.values(readings.FULL, "100 B, LRU", server, "cpuMicrosPerOperation").values()
        assert f" {figures.micros(micros)} |" in pages
    assert len(rows(published.headline(result))) == 8
    assert figures.NO_SAMPLES not in pages + (tmp_path / "docs/capacity.md").read_text()
    assert "with pipelines of 4, µs" in pages
    assert "The node alone" in (tmp_path / published.CHART).read_text() and "1 ms" in (tmp_path / published.RATES_CHART).read_text()
    assert checked_ratios(tmp_path) >= 20
    [micros] = result.values("headline-cores", "64 B, pipeline 16, core ports", "coronet", "cpuMicrosPerOperation").values()
    assert f" {micros:.2f} |" in (tmp_path / "perf/docs/results.md").read_text()
