"""`coronet bench` as the load: one run of it, what it reports, and what the run cost the server."""

import contextlib
import itertools
import json
import os
import resource
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from . import counters, filling, prepared, tools
from .scenario import Load
from .servers import Contender

MACHINE_CORES = os.cpu_count() or 1
# Beyond this part of its cores' time the load generator, not the server, may be what sets the pace.
GENERATOR_SHARE_MAX = 0.95
SERVER_SHARE_MIN = 0.90
# So many connections are set up and closed in a time that does not show beside a run.
CONNECTIONS_FREE = 500
# What a run may take beyond its seconds, on a machine with other things to do.
SPARE_SECONDS = 60
# What a run may take that counts requests instead of seconds.
COUNTED_SECONDS_MAX = 840
# A load beside other work ends by itself after so long, should the harness die.
BESIDE_SECONDS_MAX = 3600
# Up to so many keys the load generator itself stores them, and counters too.
KEYS_POPULATED = 1_000_000
# A key is this and a number of so many digits.
KEY_PREFIX, KEY_DIGITS = b"key:", 12
# Of one search, and its exit code.
TRIALS_MAX, NO_RATE_FOUND = 60, 2
PERCENTILES = {"P50": "p50", "P90": "p90", "P99": "p99", "P999": "p99.9", "Max": "max"}
_seeds = itertools.count(1000, 1000)


class LoadFailed(RuntimeError):
    """The load generator ended badly, or the server answered something wrong."""


def own_seconds() -> float:
    """The CPU time of this process, and of its children that have ended."""
    return sum(sum(resource.getrusage(who)[:2]) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))


def _has_pauses(line: list) -> bool:
    """An open loop that sleeps until the next request is due."""
    return ("--rate" in line or "--p99-under" in line) and "--spin" not in line


def _run_first():
    """Time counts from when a request is due: a load generator that waits for a CPU would look like a server that does."""
    with contextlib.suppress(PermissionError):
        os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))


@dataclass
class Generator:
    """The load generator's program and the cores it may use. `flags` are for TLS and the login."""

    binary: str
    cpus: tuple
    flags: tuple[str, ...] = ()

    def arguments(self, server, load: Load, amount: list, rate: float = 0) -> list:
        line = [self.binary, "bench", "--host", server.address[0], "--port", str(server.port), "--protocol", server.protocol,
                "--cpus", ",".join(str(cpu) for cpu in self.cpus[:load.connections]), "--connections", str(load.connections),
                "--pipeline", str(load.pipeline), *amount, "--warmup", "0", "--keys", str(load.keys),
                "--key-prefix", KEY_PREFIX.decode(), "--key-size", str(len(KEY_PREFIX) + KEY_DIGITS), "--distribution", load.distribution, "--value-size", load.value_size, "--quiet"]
        line += self.flags
        line += [word for each in load.command.split(";") for word in ("--command", each.strip())] if load.command else ["--mix", load.mix]
        if load.mget_keys:
            line += ["--mget-keys", str(load.mget_keys)]
        if load.ttl:
            line += ["--ttl", str(load.ttl)]
        if load.reseeds:
            line += ["--seed", str(next(_seeds))]
        if load.cluster:
            line.append("--cluster")
        if rate:
            line += ["--rate", f"{rate:.0f}"] + ["--spin"] * load.spin
        return line

    def run(self, server, load: Load, seconds: float, rate: float = 0) -> dict:
        """One run to its end; the report as the load generator wrote it. Loads of so many round trips have no seconds."""
        if load.tool == "prepared":
            return prepared.run(server, load, seconds)
        if load.tool != "bench":
            return tools.run(server, load, seconds, self.cpus, self.flags)
        if load.round_trips:
            amount = ["--requests", str(load.round_trips * load.pipeline)]
        else:
            amount = ["--duration", f"{seconds:g}"]
        return self._run(server, self.arguments(server, load, amount, rate), seconds, load.connections * load.pipeline, load.misses)

    @contextlib.contextmanager
    def running(self, server: Contender, load: Load, rate: float = 0) -> Iterator[None]:
        """Keeps up a load, which is not measured, while the body runs. Raises if the load ends first."""
        line = self.arguments(server, load, ["--duration", str(BESIDE_SECONDS_MAX), *["--probe-cpus", "none"] * bool(rate)], rate)
        with subprocess.Popen(line, stdin=subprocess.DEVNULL) as process:
            try:
                yield
                if process.poll() is not None:
                    raise LoadFailed(f"{' '.join(line)}: ended early with {process.returncode}")
            finally:
                process.kill()

    def cpu_micros(self, server: Contender, load: Load, seconds: float = 0) -> float:
        """The server's CPU time per operation in one run."""
        return self.measure(server, load, seconds)[0]["cpuMicrosPerOperation"]

    def search(self, server, load: Load, seconds: float, bound_micros: float) -> dict:
        """The report of `--p99-under`, with trials of so many seconds. That no rate keeps the bound is a result too."""
        amount = ["--duration", f"{seconds:g}", "--p99-under", f"{bound_micros:g}us", "--json", "-"]
        line = self.arguments(server, load, amount)
        result = subprocess.run(line, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                                timeout=TRIALS_MAX * (seconds + 5) + SPARE_SECONDS, preexec_fn=_run_first if _has_pauses(line) else None)
        if result.returncode not in (0, NO_RATE_FOUND):
            raise LoadFailed(f"{' '.join(line)}: exit {result.returncode}, {result.stderr[-1000:]}\n{server.name}: {server.log_end(5)}")
        return json.loads(result.stdout)

    def populate(self, server, load: Load):
        """Stores every key that the load may ask for, unless that was done; the floor stores nothing."""
        if load.tool == "prepared":
            return prepared.populate(server, load)
        wanted = (load.keys, load.value_size, "incr" in load.mix)
        if server.name == "floor" or server.filled == wanted:
            return
        if load.keys <= KEYS_POPULATED:
            storing = replace(load, connections=8, pipeline=64, mix=load.mix if load.tool == "bench" else "get")
            self._run(server, self.arguments(server, storing, ["--requests", "64", "--populate"]), 0, misses=load.misses)
        else:
            # memcached alone would need minutes for the answers to so many stores.
            filling.fill(server, load.keys, int(load.value_size), prefix=KEY_PREFIX, width=KEY_DIGITS)
        server.filled = wanted

    def _run(self, server, line: list, seconds: float, in_flight: int = 0, misses: bool = False) -> dict:
        with tempfile.NamedTemporaryFile(suffix=".json", prefix="coronet-perf-") as file:
            result = subprocess.run(line + ["--json", file.name], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                    timeout=(seconds or COUNTED_SECONDS_MAX) + SPARE_SECONDS, text=True,
                                    preexec_fn=_run_first if _has_pauses(line) else None)
            text = Path(file.name).read_text()
        report = json.loads(text) if text else {}
        wrong = {name: count for name, count in what_went_wrong(report, in_flight).items() if not (misses and name == "misses")}
        if result.returncode or wrong:
            raise LoadFailed(f"{' '.join(line)}: exit {result.returncode}, {wrong} {result.stdout[-1000:]}\n"
                             f"{server.name}: {server.log_end(5)}")
        return report

    def measure(self, server, load: Load, seconds: float, rate: float = 0) -> tuple:
        """One run and its metrics: (metrics by name, the load generator's report)."""
        connecting = self._connecting(server, load)
        before, own = counters.usage(server), own_seconds()
        report = self.run(server, load, seconds, rate)
        used = counters.usage(server) - before
        used.cpu_seconds -= connecting
        return self._metrics(server, load, report, used, own_seconds() - own), report

    def _connecting(self, server, load: Load) -> float:
        """CPU seconds that it takes the server to accept and close as many connections: no part of an operation."""
        if load.connections < CONNECTIONS_FREE and "--tls" not in self.flags:
            return 0
        before = server.cpu_seconds()
        self._run(server, self.arguments(server, load, ["--requests", "1"]), 0)
        return server.cpu_seconds() - before

    def _metrics(self, server, load: Load, report: dict, used, own: float) -> dict:
        """Names end in their unit; an operation of an MGET of 20 keys counts as 20. `own` is the CPU time of the harness and the
        generator, whose start weighs in a short round."""
        units = report["operations"] * load.per
        if not units:
            raise LoadFailed(f"{server.name} answered nothing in {report['elapsedSeconds']} s")
        generator = report["cpuSeconds"]["user"] + report["cpuSeconds"]["system"]
        others = used.machine_busy_seconds - used.cpu_seconds - (0 if server.host.is_remote else own)
        machine_seconds = used.seconds * server.host.cpu_count()
        metrics = {
            "cpuMicrosPerOperation": used.cpu_seconds / units * 1e6,
            "operationsPerSecond": units / report["elapsedSeconds"],
            "switchesPerOperation": used.switches / units,
            "residentBytes": server.rss(),
            "generatorMicrosPerOperation": generator / units * 1e6,
            "unsentShare": report.get("unsent", 0) / (report["operations"] + report.get("unsent", 0)),
            "serverShare": used.cpu_seconds / used.seconds / server.cores,
            "generatorShare": generator / used.seconds / len(self.cpus),
            "othersShare": max(0.0, others + used.machine_stolen_seconds) / machine_seconds,
            "stolenShare": used.machine_stolen_seconds / machine_seconds,
        }
        if server.host.is_remote:
            # A NIC's interrupts may be served on other CPUs, outside the server's threads.
            metrics["hostMicrosPerOperation"] = used.machine_busy_seconds / units * 1e6
        if outside := report.get("outsidePauses"):
            # Where nothing is left, the figures of all requests stand.
            kept = outside["latencyMicros"] if outside["operations"] else report["latencyMicros"]
            metrics |= {"outsideMicrosP50": kept["p50"], "outsideMicrosP99": kept["p99"], "leftOutShare": outside["leftOutShare"]}
        return metrics | {f"latencyMicros{name}": report["latencyMicros"][key] for name, key in PERCENTILES.items() if "latencyMicros" in report}

    def calls(self, server, load: Load, seconds: float) -> tuple:
        """System calls per operation by name, and the metrics of them, in a run of its own: counting slows the server
        a little. Both empty where nothing can count them."""
        if server.host.is_remote:
            return {}, {}
        turns = server.turns()
        with counters.counted_calls(server.process.pid) as found:
            report = self.run(server, load, seconds)
        turns = server.turns() - turns
        units = max(1, report["operations"] * load.per)
        if not found:
            return {}, {}
        total = sum(found.values())
        metrics = {"callsPerOperation": total / units}
        if turns:
            metrics |= {"callsPerTurn": total / turns, "turnsPerOperation": turns / units}
        return {name: count / units for name, count in found.items()}, metrics


def what_went_wrong(report: dict, in_flight: int = 0) -> dict:
    """Errors, wrong answers, and misses: every key that is asked for was stored, so a miss means that something else was
    measured than what was meant. What an open loop could not send is no error here, it is told as `unsentShare`; where
    there is such, what was `in_flight` at the end is none either."""
    if not report:
        return {"report": "none"}
    unsent = report.get("unsent", 0)
    errors = max(0, report["errors"] - unsent - (in_flight if unsent else 0))
    found = {"errors": errors, "wrongAnswers": report.get("wrongAnswers", 0), "misses": report.get("misses", 0)}
    return {name: count for name, count in found.items() if count} | ({"samples": report["errorSamples"]} if errors and "errorSamples" in report else {})


def is_bound_by_generator(metrics: dict) -> bool:
    """The server had time to spare while the generator had none: the rate says nothing about the server."""
    return metrics["generatorShare"] >= GENERATOR_SHARE_MAX and metrics["serverShare"] < SERVER_SHARE_MIN


