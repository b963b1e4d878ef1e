"""`perf/headline`: the pages show what was measured, and the capacity example follows its formula."""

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
    loads = [("headline-cpu", "1024 B, pipeline 1"), ("headline-cpu", "1024 B, pipeline 16"), ("headline-production", "pipeline 1")]
    for server in result.programs:
        for scenario, cell in loads:
            rates = result.values(scenario, cell, server, "operationsPerSecond").values()
            assert len(rates) == (server != "floor" or scenario == "headline-cpu")
            assert all(f" {round(rate, -3):,.0f} |" in readme for rate in rates)
        [rate] = result.values(published.LOADED, published.BOUND, server, "underBoundPerSecond").values()
        assert (f" {round(rate, -3):,.0f} |" if rate else " none |") in readme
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
    assert f" {micros:.2f} |" in (tmp_path / "docs/capacity.md").read_text()
