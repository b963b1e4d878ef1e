"""Which servers take part, which peer is the best, and the verdicts on targets."""

import copy

import pytest

from harness import comparison, lineup, servers, table, targets
from support import settings


def with_peers(whole, **costs):
    """Adds servers whose CPU time is a multiple of redis's."""
    for each in [each for each in whole.measurements if each.server == "redis"]:
        for name, factor in costs.items():
            added = copy.deepcopy(each)
            added.server = name
            added.metrics["cpuMicrosPerOperation"] *= factor
            whole.measurements.append(added)
    whole.scenarios["mix"]["servers"] += costs
    return whole


def test_a_role_stands_for_its_servers():
    assert lineup.of(["redis"], lineup.NAMES, io_threads=True) == ["redis", "redis-io", "valkey", "valkey-io"]
    assert lineup.of(["coronet", "redis"], lineup.NAMES, io_threads=False) == ["coronet", "baseline", "redis", "valkey"]
    assert lineup.of(["coronet", "redis"], ["coronet", "valkey", "floor"], io_threads=True) == ["coronet", "valkey"]


def test_only_the_io_variant_gets_threads_and_a_second_cpu():
    plain, threaded = (" ".join(servers.make(name, "/opt/peer").arguments()) for name in ("valkey", "valkey-io"))
    assert plain.startswith("taskset -c 0 /opt/peer --") and "io-threads" not in plain
    assert threaded.startswith("taskset -c 0,1 /opt/peer --") and "--io-threads 2" in threaded


@pytest.mark.parametrize("is_installed", [True, False])
def test_the_systems_redis_stands_in_for_redis_8(is_installed, monkeypatch, tmp_path, capsys):
    monkeypatch.delenv("REDIS_SERVER", raising=False)
    for name in ("REDIS8", "REDIS", "VALKEY"):
        monkeypatch.setattr(settings, name, str(tmp_path / name))
        if is_installed or name == "REDIS":
            (tmp_path / name).touch()
    found = servers.programs(lineup.PEERS)
    said = capsys.readouterr().err
    if is_installed:
        assert (list(found.values()), said) == ([settings.REDIS8] * 2 + [settings.VALKEY] * 2, "")
    else:
        assert found == {"redis": settings.REDIS, "redis-io": settings.REDIS}
        assert "Redis 8 is not installed" in said and "valkey is left out" in said


@pytest.mark.parametrize("version, is_marked", [("7.0.15", True), ("8.8.0", False)])
def test_the_result_names_an_old_redis(result, version, is_marked):
    whole = result()
    whole.programs["redis"] = {"version": version}
    text = table.whole(whole)
    assert f"redis {version}" in text
    assert ("not Redis 8" in text) is is_marked


def test_ratios_and_targets_are_against_the_best_peer(result):
    whole = with_peers(result(node=0.3, scatter=0), **{"valkey": 0.8, "valkey-io": 0.5, "baseline": 0.4})
    whole.programs["baseline"] = {}
    for cell, limit in zip(whole.scenarios["mix"]["cells"], (0.41, 0.39), strict=True):
        cell["options"]["at-most"] = limit
    head, rows = table.rows(whole, "mix")
    row = dict(zip(head, rows[0], strict=True))
    assert (row["best peer"], row["/ best peer"], row["/ baseline"]) == ("valkey-io", "0.40", "0.50")
    assert [row[2:] for row in targets.rows(whole)[1]] == [["0.40", "0.80", "0.41", "met"], ["0.40", "0.80", "0.39", "MISSED"]]


def test_a_target_is_not_met_without_a_peer_or_under_overload(result):
    whole = result(scatter=0)
    whole.scenarios["mix"]["cells"][0]["options"]["at-most"] = 1000
    whole.measurements = [each for each in whole.measurements if each.server != "redis"]
    assert targets.rows(whole)[1][0][-1] == "not measured"
    whole.scenarios["mix"]["kind"] = "steady"
    for unsent, verdict in ((0, "met"), (0.1, "MISSED (overloaded)")):
        for each in whole.measurements:
            each.metrics |= {"latencyMicrosP99": 500, "unsentShare": unsent}
        assert targets.rows(whole)[1][0][-1] == verdict


def test_runs_are_not_compared_through_different_versions_of_redis(result):
    before, after = result(), result()
    for whole in (before, after):
        whole.measurements = [each for each in whole.measurements if each.server != "floor"]
        whole.programs["redis"] = {"version": "7.0.15"}
    assert "redis" in {line.against for line in comparison.compare(before, after)}
    after.programs["redis"] = {"version": "8.8.0"}
    assert {line.against for line in comparison.compare(before, after)} == {""}
