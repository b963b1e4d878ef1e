"""In which order servers are filled and measured."""

from types import SimpleNamespace

from harness.kinds import cost


class Generator:
    """Notes what it is asked for."""

    def __init__(self):
        self.said = []

    def populate(self, server, load):
        self.said.append(f"fill {server.name}")

    def run(self, server, load, seconds):
        self.said.append(f"warm {server.name}")

    def measure(self, server, load, seconds, rate):
        self.said.append(f"measure {server.name}")
        return {"cpuMicrosPerOperation": 1.0}, {"operations": 1}


def measure(sizes, options):
    generator = Generator()
    loads = [SimpleNamespace(seconds=1, per=1, keys=10, value_size=size) for size in sizes]
    cells = [SimpleNamespace(name=load.value_size, options=options, setup=SimpleNamespace(cores=1), load=load) for load in loads]
    scenario = SimpleNamespace(name="scenario", servers=("a", "b"), calls=False)
    run = SimpleNamespace(generator=generator, repetition=0)
    return list(cost.measure(scenario, cells, [SimpleNamespace(name="a"), SimpleNamespace(name="b")], run)), generator.said


def test_all_servers_are_filled_before_one_is_measured():
    measured, said = measure(["64"], {})
    assert said == ["fill a", "warm a", "fill b", "warm b", "measure a", "measure b"]
    assert [each.server for each in measured] == ["a", "b"]


def test_cells_take_turns_and_each_finds_its_own_data():
    measured, said = measure(["64", "1024"], {"rounds": 2})
    assert [f"{each.cell}{each.server}" for each in measured] == ["64a", "64b", "1024a", "1024b", "1024b", "1024a", "64b", "64a"]
    assert said.count("fill a") == said.count("fill b") == 3
