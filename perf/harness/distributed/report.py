"""The targets, and the table that holds the measurements against them."""

from dataclasses import dataclass
from statistics import median

from .. import comparison

# One repetition of a scenario: server name -> metric name -> value.
Repetition = dict[str, dict[str, float]]

SERVERS = ("coronet", "redis", "baseline")
HEAD = ("scenario", "metric", *SERVERS, "target", "measured (range)", "verdict")


@dataclass(frozen=True)
class Target:
    """A bound on the metrics whose names start with `metric`: on Coronet's value, or on its ratio to the server `against`."""

    scenario: str
    metric: str
    bound: float
    against: str = ""
    is_minimum: bool = False


TARGETS = (
    Target("replica-set", "CPU us", 0.6, "redis"),
    Target("publish", "CPU us", 0.7, "redis"),
    Target("proxy", "CPU us", 0.7, "twemproxy"),
    Target("proxy", "added ms", 0.15),
    Target("lag", "p99 ms", 100),
    Target("lag", "% of the rate", 99, is_minimum=True),
    Target("full-sync", "seconds", 1, "redis"),
    Target("full-sync", "extra memory", 10),
    Target("failover", "seconds after", 1.5),
    Target("reshard", "keys/s", 5, "redis", is_minimum=True),
    Target("memcached", "CPU us, unpipelined", 0.8, "memcached"),
    Target("regions", "lag p99", 50),
    Target("regions", "CPU, merged", 1.3),
    Target("regions", "extra bytes", 16),
    Target("tls", "CPU us", 0.8, "redis"),
)
# The scenarios in which a baseline build is measured too, and their budgets for time.
BASELINE_BUDGETS = {"get": 0.05} | dict.fromkeys(("everysec", "publish", "replica-set", "tls"), comparison.THRESHOLD)


def against_baseline(measured: dict[str, list[Repetition]], threshold: float) -> list[comparison.Line]:
    """Judges each CPU time and rate that the baseline has too. A rate is judged as the time per operation, so above one is worse."""
    lines = []
    for scenario, repetitions in measured.items():
        for metric in repetitions[0].get("baseline", {}):
            is_rate = metric == "operations/s"
            if not is_rate and not metric.startswith("CPU us"):
                continue
            old, new = (
                {turn: 1e6 / each[name][metric] if is_rate else each[name][metric] for turn, each in enumerate(repetitions)}
                for name in ("baseline", "coronet")
            )
            budget = comparison.time_budget(threshold, BASELINE_BUDGETS[scenario])
            lines.append(comparison.paired(scenario, "-", "us per operation" if is_rate else metric, old, new, budget))
    return lines


def rows(scenario: str, repetitions: list[Repetition]) -> list[list[str]]:
    """One row of medians per metric. The last cell is `met`, `MISSED`, `not compared`, or empty without a target."""
    table = []
    for metric in repetitions[0]["coronet"]:
        medians = [_number(median(each[name][metric] for each in repetitions)) if name in repetitions[0] else "" for name in SERVERS]
        for peer in repetitions[0].keys() & {"memcached", "twemproxy"}:
            medians[SERVERS.index("baseline")] = _number(median(each[peer][metric] for each in repetitions))
        target = next((each for each in TARGETS if each.scenario == scenario and metric.startswith(each.metric)), None)
        table.append([scenario, metric, *medians, *(_judge(target, metric, repetitions) if target else ["", "", ""])])
    return table


def _judge(target: Target, metric: str, repetitions: list[Repetition]) -> list[str]:
    text = f"{'>=' if target.is_minimum else '<='} {target.bound:g}" + (f" x {target.against}" if target.against else "")
    if target.against and target.against not in repetitions[0]:
        return [text, "", "not compared"]
    values = [each["coronet"][metric] / (each[target.against][metric] if target.against else 1) for each in repetitions]
    middle = median(values)
    is_met = middle >= target.bound if target.is_minimum else middle <= target.bound
    return [text, f"{_number(middle)} ({_number(min(values))} to {_number(max(values))})", "met" if is_met else "MISSED"]


def _number(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"
