"""A result as markdown tables, side by side: what perf/run prints and the README shows."""

from collections.abc import Callable, Sequence
from statistics import geometric_mean

from . import lineup, stats, targets
from .load import is_bound_by_generator
from .results import Result

# Whose rates and calls stand in the table; those of the others are in the file.
RATED = ("coronet", "redis")
# Half the distance between the quartiles beyond which a figure is marked.
SPREAD_MARKED = 0.10
# From so many samples on, a ratio is given with the range in which nine of ten such medians lie.
SAMPLES_FOR_INTERVAL = 10

# Kind -> (heading, metric, how to write it): the columns where each server has a row of its own. Kinds that are no longer measured
# are here for stored results.
COLUMNS = {
    "count": [("calls/op", "callsPerOperation", "short"), ("calls/turn", "callsPerTurn", "short"),
              ("turns/op", "turnsPerOperation", "short"), ("allocations/op", "allocationsPerOperation", "short"),
              ("references/op", "referencesPerOperation", "short"), ("replica's turns/op", "replicaTurnsPerOperation", "short")],
    "latency": [("offered/s", "operationsPerSecond", "count"), ("p50 µs", "latencyMicrosP50", "short"),
                ("p90 µs", "latencyMicrosP90", "short"), ("p99 µs", "latencyMicrosP99", "short"),
                ("p99.9 µs", "latencyMicrosP999", "short"), ("max µs", "latencyMicrosMax", "short"),
                ("p99 µs outside pauses", "outsideMicrosP99", "short"), ("left out", "leftOutShare", "percent"),
                ("unsent", "unsentShare", "percent")],
    "memory": [("used B/key", "usedBytesPerKey", "short"), ("resident B/key", "residentBytesPerKey", "short"),
               ("stored/s", "storedPerSecond", "count")],
    "idle": [("CPU µs/s", "cpuMicrosPerSecond", "short"), ("switches/s", "switchesPerSecond", "short"),
             ("resident", "residentBytes", "bytes"), ("resident/client", "residentBytesPerClient", "bytes")],
    "expiry": [("p99 µs before", "quietMicrosP99", "short"), ("p99 µs in the storm", "stormMicrosP99", "short"),
               ("max µs before", "quietMicrosMax", "short"), ("max µs in the storm", "stormMicrosMax", "short"),
               ("CPU µs/expired key", "cpuMicrosPerExpiredKey", "short"), ("memory back after s", "reclaimedAfterSeconds", "short"),
               ("left at the end", "leftShare", "percent"), ("unsent", "unsentShare", "percent")],
    "snapshot": [("p99 µs before", "quietMicrosP99", "short"), ("p99 µs during", "busyMicrosP99", "short"), ("ratio", "ratioOfP99", "short"),
                 ("p99.9 µs before", "quietMicrosP999", "short"), ("p99.9 µs during", "busyMicrosP999", "short"),
                 ("max µs before", "quietMicrosMax", "short"), ("max µs during", "busyMicrosMax", "short"),
                 ("away µs before", "quietMicrosAway", "short"), ("away µs during", "busyMicrosAway", "short"),
                 ("seconds", "jobSeconds", "short"), ("MB/s", "jobMegabytesPerSecond", "short"), ("held of the data", "heldShare", "percent"),
                 ("unsent", "unsentShare", "percent")],
    "load": [("seconds", "loadSeconds", "short"), ("keys/s", "loadedPerSecond", "count"), ("CPU µs/key, start included", "cpuMicrosPerKey", "short")],
    "generator": [("generator's CPU µs/op", "generatorMicrosPerOperation", "short"), ("offered/s", "operationsPerSecond", "count")],
    "pauses": [("requests", "requests", "count"), ("longest wait, ms", "waitMillisMax", "short"), ("above 2 ms", "longWaits", "count"),
               ("the latest sleeper, ms", "sleeperMillisMax", "short"), ("without that: longest, ms", "ownWaitMillisMax", "short"),
               ("above 2 ms", "longOwnWaits", "count"), ("longest in the first 50 ms", "earlyWaitMillisMax", "short")],
    "resident": [("maxmemory", "limitBytes", "bytes"), ("written/s", "writtenBytesPerSecond", "bytes"), ("refused", "refusedWrites", "count"),
                 ("max used / maxmemory", "usedShareMax", "exact"), ("max resident / maxmemory", "residentShareMax", "exact"),
                 ("evicted", "evictedKeys", "count")],
    "scaling": [("op/s", "operationsPerSecond", "count"), ("µs/op", "cpuMicrosPerOperation", "short"),
                ("generator's CPU µs/op", "generatorMicrosPerOperation", "short"), ("hops/op", "hopsPerOperation", "short")],
    "defaults": [("op/s", "operationsPerSecond", "count"), ("p99 µs", "latencyMicrosP99", "short"),
                 ("client's preemptions/op", "clientPreemptionsPerOperation", "exact"), ("µs/op", "cpuMicrosPerOperation", "short")],
    "full": [("µs/op", "cpuMicrosPerOperation", "short"), ("op/s", "operationsPerSecond", "count"),
             ("writes that evict", "evictingShare", "percent"), ("resident", "residentBytes", "bytes")],
    "replay": [("µs/op", "cpuMicrosPerOperation", "short"), ("op/s", "operationsPerSecond", "count"), ("p99 µs", "latencyMicrosP99", "short"),
               ("errors", "errors", "count"), ("generator's CPU µs/op", "generatorMicrosPerOperation", "short")],
    "waste": [("used", "usedBytes", "bytes"), ("resident", "residentBytes", "bytes"), ("resident / used", "residentPerUsed", "exact")],
}
COLUMNS["steady"] = COLUMNS["latency"] + [("CPU µs/op", "cpuMicrosPerOperation", "short"), ("evicted", "evictedKeys", "count"),
                                          ("misses", "missShare", "percent")]
COLUMNS["loaded"] = [column for column in COLUMNS["latency"] if column[0] not in ("p90 µs", "p99.9 µs", "max µs")] + [
    ("CPU µs/op", "cpuMicrosPerOperation", "short"), ("reads that hit", "hitShare", "percent"),
    ("writes that evict", "evictingShare", "percent"), ("the event, s", "eventSeconds", "short"),
    ("p99.9 µs with it", "eventMicrosP999", "short"), ("max µs with it", "eventMicrosMax", "short"),
    ("share of turns under 250 µs", "shortTurnShare", "exact"),
    ("op/s under the bound", "underBoundPerSecond", "count"), ("the same outside pauses", "underBoundOutsidePerSecond", "count")]
# Kind -> (heading, metric): what a cell with `against` is compared in.
COMPARED = {"generator": [("CPU", "generatorMicrosPerOperation"), ("offered", "operationsPerSecond")], "steady": [("p99", "latencyMicrosP99")],
            "loaded": [("CPU", "cpuMicrosPerOperation")], "scaling": [("rate", "operationsPerSecond"), ("CPU", "cpuMicrosPerOperation")]}


def whole(result: Result) -> str:
    """The environment and a section a scenario, then the targets if there are any."""
    head, verdicts = targets.rows(result)
    sections = [section(result, name) for name in result.measured_scenarios()]
    return "\n\n".join([environment(result), *sections] + (["### Targets", markdown(head, verdicts)] if verdicts else []))


def environment(result: Result) -> str:
    facts = result.environment
    lines = [f"{facts['cpu']}, {facts['cores']} cores ({facts['machine']}), Linux {facts['kernel']}, "
             f"governor {facts['governor']}, hypervisor: {facts['hypervisor']}, {facts['network']['used']}, commit {facts['commit']}, "
             f"{'short run' if result.options['short'] else 'full run'} of {facts.get('seconds', 0)} s"]
    lines.append(f"Mitigations: {'; '.join(f'{name}: {state}' for name, state in facts['mitigations'].items()) or 'none'}.")
    lines += [peers(result)] * bool(peers(result)) + [noise(result)]
    return "\n\n".join(lines)


def peers(result: Result) -> str:
    """Their versions, and whether they are the ones that the targets mean."""
    versions = {lineup.program(name): program["version"] for name, program in result.programs.items() if name in lineup.PEERS}
    if not versions:
        return ""
    text = f"Peers: {', '.join(f'{name} {version}' for name, version in versions.items())}."
    if any(map(lineup.has_io_threads, result.programs)):
        is_crowded = result.environment["cores"] <= 2 and not result.environment["network"].get("remote")
        text += " -io is with I/O threads" + ", which share a CPU with the load here" * is_crowded + "."
    is_old = int(versions.get("redis", "8").partition(".")[0] or 0) < 8
    return text + " This is not Redis 8, which `tuning/setup peers` installs." * is_old


def noise(result: Result) -> str:
    """How far the figures can be trusted, in one sentence."""
    others = [each.metrics["othersShare"] for each in result.measurements if "othersShare" in each.metrics]
    spreads = [stats.spread(list(values.values())) for values in _costs(result) if len(values) > 1]
    text = f"Noise: others used {stats.median(others) * 100:.0f} % of the machine in the median measurement" if others else "Noise: not known"
    if spreads:
        text += f"; the median ± of CPU per operation is {stats.median(spreads) * 100:.0f} %, the largest {max(spreads) * 100:.0f} %"
    return text + "."


def _costs(result: Result):
    for (name, cell), part in result.by_cell().items():
        for server in part.servers(name):
            yield part.values(name, cell, server, "cpuMicrosPerOperation")


def section(result: Result, name: str) -> str:
    return "\n\n".join([f"### {result.scenarios[name]['title']}", markdown(*rows(result, name)), *notes(result, name)])


def rows(result: Result, name: str) -> tuple:
    """(headings, rows) of a scenario."""
    return _cost_rows(result, name) if result.scenarios[name]["kind"] in ("cost", "production") else _rows_by_server(result, name)


def notes(result: Result, name: str) -> list:
    """Who is not in the table, and why."""
    scenario = result.scenarios[name]
    left_out = "; ".join(f"{server} ({reason})" for server, reason in scenario["leftOut"].items())
    repetitions = {each.repetition for each in result.measurements if each.scenario == name}
    count = f"{len(repetitions)} repetition{'s' * (len(repetitions) != 1)}"
    missing = ", ".join(server for server in scenario["servers"] if server not in result.servers(name))
    return _gains(result, name) + [f"{count}."] + [f"Left out: {left_out}."] * bool(left_out) + [f"Not measured in this run: {missing}."] * bool(missing)


def _gaining_cells(scenario: dict) -> list[dict]:
    """The cells of two cores whose rate compares with that of one: only a prepared load leaves the CPUs to the server."""
    return [cell for cell in scenario["cells"] if cell["against"] and cell["setup"]["cores"] == 2 and cell["load"].get("tool") == "prepared"]


def _gains(result: Result, name: str) -> list[str]:
    """What the second core adds over all mixes: a paragraph for each depth of pipeline."""
    def medians(cells: list[dict], other: str, metric: str) -> list[float]:
        ratios = (stats.paired_ratios(result.values(name, cell["name"], "coronet", metric),
                                      result.values(name, cell["against" if other == "coronet" else "name"], other, metric)) for cell in cells)
        return [stats.median(each) for each in ratios if each]

    found, gaining = [], _gaining_cells(result.scenarios[name])
    for depth in dict.fromkeys(cell["load"]["pipeline"] for cell in gaining):
        cells = [cell for cell in gaining if cell["load"]["pipeline"] == depth]
        if rates := medians(cells, "coronet", "operationsPerSecond"):
            costs = [f"{geometric_mean(ratios):.2f} of {'one core' if other == 'coronet' else other}'s"
                     for other in result.servers(name) if (ratios := medians(cells, other, targets.CPU))]
            found.append(f"Pipeline {depth}, geometric means: two cores serve {geometric_mean(rates):.2f} times one core's rate "
                         f"(at worst {min(rates):.2f}). Their CPU time is {', '.join(costs)}.")
    return found


def _cost_rows(result: Result, name: str) -> tuple:
    """One row a cell: CPU time by server, ratios, rates, system calls."""
    scenario, measured = result.scenarios[name], result.servers(name)
    others = [other for other in ("baseline", "memcached", "other", "floor", "hop-floor") if other in measured and "coronet" in measured]
    has_peer = "coronet" in measured and any(peer in measured for peer in lineup.PEERS)
    is_remote = result.environment["network"].get("remote", False)
    beside = any(cell["against"] for cell in scenario["cells"])
    called = [server for server in measured if server in RATED and any(result.values(name, cell["name"], server, "callsPerOperation") for cell in scenario["cells"])]
    hops = any(cell["setup"]["cores"] > 1 for cell in scenario["cells"])
    head = ["", *(f"{server} µs/{_short(scenario['unit'])}" for server in measured)]
    head += ["/ best peer", "best peer"] * has_peer + [f"/ {other}" for other in others] + ["coronet's host µs/op"] * is_remote
    paired = [server for server in measured if beside and not lineup.has_io_threads(server)]
    rated = [server for server in measured if server in RATED]
    head += [f"{server} {_short(scenario['unit'])}/s" for server in rated]
    head += [f"{server} calls/{_short(scenario['unit'])}" for server in called]
    head += ["hops/op"] * hops + [f"{server} / cell beside" for server in paired]
    gaining = [server for server in paired if server not in lineup.PEERS and _gaining_cells(scenario)]
    head += [f"{server} rate / cell beside" for server in gaining]
    rows = []
    for cell in scenario["cells"]:
        row = [cell["name"]]
        row += [_cost(result, name, cell["name"], server) for server in measured]
        best = targets.best_peer(result, name, cell["name"])
        row += [_ratio(result, name, cell["name"], "coronet", cell["name"], best), best or "-"] * has_peer
        row += [_ratio(result, name, cell["name"], "coronet", cell["name"], other) for other in others]
        row += [_median(result, name, cell["name"], "coronet", "hostMicrosPerOperation", "short")] * is_remote
        row += [_rate(result, name, cell["name"], server) for server in rated]
        row += [_median(result, name, cell["name"], server, "callsPerOperation", "short") for server in called]
        row += [_median(result, name, cell["name"], "coronet", "hopsPerOperation", "short")] if hops else []
        row += [_ratio(result, name, cell["name"], server, cell["against"], server) if cell["against"] else "" for server in paired]
        row += [_ratio(result, name, cell["name"], server, cell["against"], server, "operationsPerSecond") if cell["against"] else ""
                for server in gaining]
        rows.append(row)
    return head, rows


def _rows_by_server(result: Result, name: str) -> tuple:
    scenario = result.scenarios[name]
    columns = [column for column in COLUMNS[scenario["kind"]]
               if any(column[1] in each.metrics for each in result.measurements if each.scenario == name)]
    compared = COMPARED.get(scenario["kind"], []) if any(cell["against"] for cell in scenario["cells"]) else []
    rows = []
    for cell in scenario["cells"]:
        for server in result.servers(name):
            if lineup.role(server) not in cell["options"].get("servers", [lineup.role(server)]):
                continue
            rows.append([cell["name"], server] + [_median(result, name, cell["name"], server, metric, form) for _, metric, form in columns])
            rows[-1] += [_ratio(result, name, cell["name"], server, cell["against"], server, metric) for _, metric in compared]
    return ["", "server"] + [heading for heading, _, _ in columns] + [f"{heading} / cell beside" for heading, _ in compared], rows


def _cost(result, scenario, cell, server) -> str:
    values = list(result.values(scenario, cell, server, "cpuMicrosPerOperation").values())
    if not values:
        return "-"
    return written(stats.median(values), "short") + (f" ±{stats.spread(values) * 100:.0f} %" if len(values) > 1 else "")


def _ratio(result, scenario, cell, server, other_cell, other, metric=targets.CPU) -> str:
    """The median of the ratios within repetitions; two marks say that it scatters."""
    ratios = stats.paired_ratios(result.values(scenario, cell, server, metric), result.values(scenario, other_cell, other, metric))
    if not ratios:
        return "-"
    if len(ratios) >= SAMPLES_FOR_INTERVAL:
        low, high = stats.median_interval(ratios, confidence=0.9)
        return f"{stats.median(ratios):.2f} ({low:.2f}-{high:.2f})"
    return f"{stats.median(ratios):.2f}" + ("~" if stats.spread(ratios) > SPREAD_MARKED else "")


def _rate(result, scenario, cell, server) -> str:
    values = result.values(scenario, cell, server, "operationsPerSecond")
    if not values:
        return "-"
    bound = [is_bound_by_generator(each.metrics) for each in result.measurements
             if (each.scenario, each.cell, each.server) == (scenario, cell, server)]
    return written(stats.median(values.values()), "count") + (" >" if sum(bound) * 2 > len(bound) else "")


def _median(result, scenario, cell, server, metric, form) -> str:
    values = result.values(scenario, cell, server, metric)
    return written(stats.median(values.values()), form) if values else "-"


def written(value: float, form: str) -> str:
    """A number as people read it: three digits are enough."""
    if form == "percent":
        return f"{value * 100:.0f} %"
    if form == "exact":
        return f"{value:.3f}"
    if form == "bytes":
        for unit, size in (("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10)):
            if abs(value) >= size:
                return f"{value / size:.1f} {unit}"
        return f"{value:.0f} B"
    if form == "count" or abs(value) >= 1000:
        return f"{value:,.0f}"
    if abs(value) >= 100:
        return f"{value:.0f}"
    return f"{value:.1f}" if abs(value) >= 10 else f"{value:.2f}" if abs(value) >= 0.1 else f"{value:.3f}"


def _short(unit: str) -> str:
    return "op" if unit == "operation" else unit


def markdown(head: list, rows: list) -> str:
    """A table that is also readable as plain text."""
    widths = [max(len(str(row[column])) for row in [head, *rows]) for column in range(len(head))]
    texts = sum(1 for cell in (rows[0] if rows else head) if not str(cell)[:1].isdigit() and str(cell) != "-") or 1

    def line(row):
        return "| " + " | ".join(str(cell).ljust(width) if index < min(texts, 2) else str(cell).rjust(width)
                                 for index, (cell, width) in enumerate(zip(row, widths))) + " |"

    rule = "|" + "|".join("-" * (width + 2) if index < min(texts, 2) else "-" * (width + 1) + ":" for index, width in enumerate(widths)) + "|"
    return "\n".join([line(head), rule, *(line(row) for row in rows)])


def streamed(head: Sequence[str], texts: int = 1) -> Callable[..., None]:
    """Prints a table's head, and returns a function that prints one row at once. Columns after the first `texts` hold numbers."""
    def row(*cells: object) -> None:
        print(f"| {' | '.join(map(str, cells))} |", flush=True)

    row(*head)
    print("|---" * texts + "|--:" * (len(head) - texts) + "|")
    return row


READING = """µs/op: CPU time of the server's threads per operation, median of the repetitions, ± half the distance between the quartiles.
/ best peer, / baseline, / memcached, / floor: coronet's CPU time as a part of theirs, side by side in the same repetition; ~ scatters by more
than 10 %. Rates with > were held back by the load generator, not by the server. calls/op: system calls per operation."""
