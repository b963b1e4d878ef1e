"""The scenario and budget files say what can be measured, and a wrong one is refused with its name."""

import pytest
from harness import budgets, scenario

GOOD = """
title = "t"
kind = "cost"
servers = ["coronet", "redis"]
[left-out]
memcached = "because"
floor = "because"
[load]
mix = "get=100"
[[cells]]
name = "a"
pipeline = 4
[[cells]]
name = "b"
against = "a"
setup = { cores = 2, directives = { core-ports = "yes" } }
[short]
repeats = 2
seconds = 0.1
cells = ["a"]
"""


@pytest.fixture
def read(tmp_path):
    def reader(text, short=False):
        path = tmp_path / "sample.toml"
        path.write_text(text)
        return scenario.read(path, short)

    return reader


@pytest.mark.parametrize("short", [False, True])
def test_all_files_are_good(short):
    found = scenario.load_all(short=short)
    assert len(found) >= 13
    assert {each.kind for each in found} == set(scenario.KINDS) - {"replay"}  # its scenario is made from a recording


def test_a_cell_inherits_the_shared_load(read):
    whole = read(GOOD)
    assert whole.cell("a").load == scenario.Load(mix="get=100", pipeline=4)
    assert whole.cell("b").setup == scenario.Setup(2, (("core-ports", "yes"),))
    assert len(whole.groups()) == 2


def test_a_matrix_multiplies_the_cells_and_flags_replace_its_values():
    changes = {"matrix": {"pipeline": [8], "mix": None}, "load": {"keys": 3}, "repeats": None}
    whole = scenario.read(scenario.DIRECTORY / "generators-plain.toml", changes=changes)
    assert (len(whole.cells), whole.repeats) == (4, 3)
    load = whole.cell("set, pipeline 8, redis-benchmark").load
    assert (load.mix, load.pipeline, load.keys, load.tool) == ("set", 8, 3, "redis-benchmark")


def test_a_cell_has_a_matrix_of_its_own(read):
    whole = read(GOOD.replace('name = "a"', 'name = "{rate:,}/s"\nmatrix = { rate = [1000, 2000] }').replace('against = "a"', ""))
    assert [(cell.name, cell.options) for cell in whole.cells] == [("1,000/s", {"rate": 1000}), ("2,000/s", {"rate": 2000}), ("b", {})]


def test_a_scenario_is_based_on_another(read, tmp_path):
    (tmp_path / "base.toml").write_text(GOOD)
    derived = read('based-on = "base"\nload = { keys = 7 }', short=True)
    assert derived.cell("a").load == scenario.Load(mix="get=100", pipeline=4, keys=7)
    assert (len(derived.cells), derived.left_out.keys()) == (2, {"memcached", "floor"})
    with pytest.raises(scenario.ScenarioError, match="sample.toml.*FileNotFound"):
        read('based-on = "nothing"')


def test_the_floor_is_restarted_for_each_value_size():
    groups = scenario.read(scenario.DIRECTORY / "headline-cpu.toml").groups()
    assert [{cell.load.value_size for cell in cells} for _, cells in groups] == [{"64"}, {"1024"}]


def test_the_short_form(read):
    brief = read(GOOD, short=True)
    assert (brief.repeats, [cell.name for cell in brief.cells], brief.cells[0].load.seconds) == (2, ["a"], 0.1)


@pytest.mark.parametrize("change, complaint", [
    (('kind = "cost"', 'kind = "speed"'), "kind is one of"),
    (('floor = "because"', ""), "stands once in servers or in left-out"),
    (("pipeline = 4", "pipelines = 4"), "load knows no pipelines"),
    (('against = "a"', 'against = "z"'), "there is no cell z"),
    (('name = "b"', 'name = "a"'), "names of their own"),
    (("pipeline = 4", 'tool = "ab"'), "tool is one of"),
    (("repeats = 2", "repeat = 2"), "short knows no repeat"),
])
def test_a_wrong_file_is_refused(read, change, complaint):
    with pytest.raises(scenario.ScenarioError, match="sample.toml.*" + complaint):
        read(GOOD.replace(*change))


def test_the_budgets_name_what_exists():
    found = budgets.read_all()
    assert {each.scenario.name for each in found} >= {"counts", "memory"}
    for each in found:
        assert each.limits and "coronet" in each.scenario.servers
        for limit in each.limits:
            assert not limit.against or limit.against in each.scenario.servers


@pytest.mark.parametrize("cost, good", [(1.0, True), (1.9, False)])
def test_a_budget_is_judged(result, cost, good):
    limit = budgets.Limit("pipeline 16", "cpuMicrosPerOperation", 1.5, "floor")
    scene = scenario.Scenario("mix", "t", 1, "cost", "operation", (), {}, (), 1, False, True, {})
    verdict, sentence = budgets.judge(result(node=cost), budgets.Budget("b", scene, (limit,)), limit)
    assert verdict is good
    assert ("within" if good else "beyond") in sentence


def test_what_could_not_be_measured_is_not_within_its_budget(result):
    limit = budgets.Limit("pipeline 16", "allocationsPerOperation", 1.5)
    scene = scenario.Scenario("mix", "t", 1, "cost", "operation", (), {}, (), 1, False, True, {})
    assert budgets.judge(result(), budgets.Budget("b", scene, (limit,)), limit)[0] is False
