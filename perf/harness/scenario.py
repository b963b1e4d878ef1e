"""A scenario: what is measured, read from one small TOML file. perf/docs/scenarios.md says how to write one."""

import fnmatch
import itertools
import tomllib
from dataclasses import dataclass, field, replace
from pathlib import Path

DIRECTORY = Path(__file__).resolve().parents[1] / "scenarios"
SERVERS = ("coronet", "redis", "memcached", "floor")
KINDS = ("cost", "count", "latency", "memory", "loaded", "production", "scaling", "defaults", "full", "replay")
TOOLS = ("bench", "redis-benchmark", "prepared")


class ScenarioError(ValueError):
    """A scenario file that says something impossible; names the file."""


@dataclass(frozen=True)
class Load:
    """What the load generator is told. Sizes in bytes, times in seconds; `per` is the units one operation counts as
    (an MGET of 20 keys counts as 20); with `round_trips` a run is so long, whatever time it takes. `misses` allows
    them. `tool` is one of TOOLS. With `reseeds`, each run
    draws other keys than the runs before it."""

    mix: str = "get=95,set=5"
    command: str = ""
    value_size: str = "64"
    keys: int = 100_000
    connections: int = 50
    pipeline: int = 1
    distribution: str = "uniform"
    mget_keys: int = 0
    ttl: int = 0
    seconds: float = 1.0
    cluster: bool = False
    spin: bool = False
    per: int = 1
    round_trips: int = 0
    misses: bool = False
    tool: str = "bench"
    reseeds: bool = False

    def of(self, requests: int) -> "Load":
        """The same load, as long as so many requests."""
        return replace(self, round_trips=max(1, requests // self.pipeline))


@dataclass(frozen=True)
class Setup:
    """How a server is started for a cell; cells that agree share one start."""

    cores: int = 1
    directives: tuple = ()
    # What no other server knows.
    coronet_directives: tuple = ()
    # The load runs on all cores, the servers' too, even if there were one for it alone.
    shares_load: bool = False
    # Where the load shares the servers' CPUs, it uses only the last one.
    one_load_cpu: bool = False
    # The load reaches Coronet on its `memcached-port`.
    memcached_protocol: bool = False


@dataclass(frozen=True)
class Cell:
    """One thing measured on each server. `against` names the cell it is set beside; `options` are the kind's own."""

    name: str
    load: Load
    setup: Setup
    against: str = ""
    options: dict = field(default_factory=dict, hash=False, compare=False)


@dataclass(frozen=True)
class Scenario:
    """`order` is the place in tables; `calls` asks for a sample of the system calls; `short` tells if the short run has it.
    `servers` are roles (see `lineup`); `io_threads` adds the peers with I/O threads; an `optional` scenario runs only when named.
    Up to `repeats_max`, it is repeated further while a ratio to the best peer is unsteady."""

    name: str
    title: str
    order: int
    kind: str
    unit: str
    servers: tuple
    left_out: dict
    cells: tuple
    repeats: int
    calls: bool
    short: bool
    budget: dict
    io_threads: bool = False
    optional: bool = False
    repeats_max: int = 0

    def groups(self) -> list:
        """The cells by setup, in the order of the file: each group is one start of the servers. The floor's answer is fixed at its start."""
        found = {}
        for cell in self.cells:
            found.setdefault((cell.setup, "floor" in self.servers and cell.load.value_size), []).append(cell)
        return [(setup, cells) for (setup, _), cells in found.items()]

    def cell(self, name: str) -> Cell:
        return next(cell for cell in self.cells if cell.name == name)


def load_all(globs=(), short: bool = False, directory: Path = DIRECTORY) -> list:
    """The scenarios whose names match one of the globs (all without one), in their short form if asked."""
    scenarios = [read(path, short) for path in sorted(directory.glob("*.toml"))]
    scenarios.sort(key=lambda each: (each.order, each.name))
    return [each for each in scenarios if not globs or any(fnmatch.fnmatch(each.name, glob) for glob in globs)]


def read(path: Path, short: bool = False, changes: dict = None) -> Scenario:
    """`changes` replace what the file says, key by key within tables; None changes nothing."""
    try:
        return _scenario(path.stem, _merged(_inherited(path), changes or {}), short)
    except (KeyError, TypeError, ValueError, FileNotFoundError) as error:
        raise ScenarioError(f"{path.name}: {error!r}") from error


def _inherited(path: Path) -> dict:
    """A file's data over that of the scenario that it is `based-on`. Its own `cells` or `servers` replace what goes with the other's."""
    data = tomllib.loads(path.read_text())
    if "based-on" not in data:
        return data
    base = tomllib.loads(path.with_stem(data.pop("based-on")).read_text())
    dropped = ["short", *["matrix"] * ("cells" in data), *["left-out"] * ("servers" in data)]
    return _merged({key: value for key, value in base.items() if key not in dropped}, data)


def _merged(data: dict, changes: dict) -> dict:
    return data | {key: _merged(data.get(key, {}), value) if isinstance(value, dict) else value
                   for key, value in changes.items() if value is not None}


_SCENARIO_KEYS = {"title", "order", "kind", "unit", "servers", "left-out", "load", "setup", "options", "matrix", "cells", "repeats", "calls",
                  "short", "budget", "io-threads", "optional", "repeats-max"}
_SHORT_KEYS = {"run", "repeats", "seconds", "cells", "options", "servers", "io-threads"}


def _scenario(name: str, data: dict, short: bool) -> Scenario:
    _refuse_unknown("the scenario", data, _SCENARIO_KEYS)
    _refuse_unknown("short", data.get("short", {}), _SHORT_KEYS)
    brief = data.get("short", {}) if short else {}
    io_threads = brief.get("io-threads", False) if short else data.get("io-threads", data["kind"] in ("cost", "latency"))
    skipped = {server: "only in the full run" for server in data["servers"] if server not in brief.get("servers", [server])}
    scenario = Scenario(
        name=name, title=data["title"], order=int(data.get("order", 99)), kind=data["kind"], unit=data.get("unit", "operation"),
        servers=tuple(server for server in data["servers"] if server not in skipped), left_out=data.get("left-out", {}) | skipped,
        cells=tuple(_cell(cell, data, brief) for cell in _multiplied(data) if cell["name"] in brief.get("cells", [cell["name"]])),
        repeats=int(brief.get("repeats", data.get("repeats", 5))), calls=bool(data.get("calls", False)),
        short=bool(data.get("short", {}).get("run", True)), budget=dict(data.get("budget", {})),
        io_threads=bool(io_threads), optional=bool(data.get("optional", False)), repeats_max=0 if short else int(data.get("repeats-max", 0)))
    _check(scenario)
    return scenario


def _multiplied(data: dict):
    """Each cell once for each combination of the values in the scenario's `matrix` and its own. A matrix has fields of the load, `cores`
    or `rate`. Names show them as {field}."""
    for shared, cell in itertools.product(_combinations(data), data["cells"]):
        for chosen in (shared | own for own in _combinations(cell)):
            names = {key: cell[key].format_map(chosen) for key in ("name", "against") if key in cell and chosen}
            placed = {"setup": {"cores": chosen.pop("cores", None)}, "options": {"rate": chosen.pop("rate", None)}}
            yield _merged(cell | names, chosen | placed)


def _combinations(data: dict) -> list[dict]:
    matrix = data.get("matrix", {})
    return [dict(zip(matrix, values, strict=True)) for values in itertools.product(*matrix.values())]


def _cell(cell: dict, data: dict, brief: dict) -> Cell:
    """A cell with what it shares with the others, and with the short form's seconds and options over both."""
    own = {key: value for key, value in cell.items() if key not in ("name", "setup", "against", "options", "matrix")}
    load = _load({**data.get("load", {}), **own})
    if "seconds" in brief:
        load = replace(load, seconds=float(brief["seconds"]))
    setup = _setup(_merged(data.get("setup", {}), cell.get("setup", {})))
    options = {**data.get("options", {}), **cell.get("options", {}), **brief.get("options", {})}
    return Cell(cell["name"], load, setup, cell.get("against", ""), options)


def _load(data: dict) -> Load:
    fields = {key.replace("-", "_"): value for key, value in data.items()}
    _refuse_unknown("load", fields, set(Load.__dataclass_fields__))
    if "value_size" in fields:
        fields["value_size"] = str(fields["value_size"])
    return replace(Load(), **fields)


def _setup(data: dict) -> Setup:
    switches = ("shares-load", "one-load-cpu", "memcached-protocol")
    _refuse_unknown("setup", data, {"cores", "directives", "coronet-directives", *switches})
    directives, own = (
        tuple((name, str(value)) for name, value in data.get(key, {}).items()) for key in ("directives", "coronet-directives"))
    return Setup(int(data.get("cores", 1)), directives, own, *(bool(data.get(key, False)) for key in switches))


def _refuse_unknown(what: str, data: dict, known: set):
    unknown = sorted(set(data) - known)
    if unknown:
        raise ValueError(f"{what} knows no {', '.join(unknown)}")


def _check(scenario: Scenario):
    """Every server is measured or said to be left out, and why; names are unique; `against` names a cell."""
    if scenario.kind not in KINDS:
        raise ValueError(f"kind is one of {', '.join(KINDS)}")
    mentioned = [server for server in scenario.servers if server != "other"] + list(scenario.left_out)
    if sorted(mentioned) != sorted(SERVERS):
        raise ValueError(f"each of {', '.join(SERVERS)} stands once in servers or in left-out")
    names = [cell.name for cell in scenario.cells]
    if not names or len(set(names)) != len(names):
        raise ValueError("cells need names of their own")
    for cell in scenario.cells:
        if cell.load.tool not in TOOLS:
            raise ValueError(f"{cell.name}: tool is one of {', '.join(TOOLS)}")
        if cell.against and cell.against not in names:
            raise ValueError(f"{cell.name}: there is no cell {cell.against} to set it against")
