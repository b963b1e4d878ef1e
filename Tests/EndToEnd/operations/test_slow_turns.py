"""`slow-turn-usecs`: INFO, LATENCY and the metrics name the phase behind a slow turn."""

import pytest
from support.metrics import Port


def phases(server):
    rows = {name.removeprefix("slowturn_"): row for name, row in server.info("coronet").items() if name.startswith("slowturn_")}
    return {name: {part: int(value) for part, value in (pair.split("=") for pair in row.split(","))} for name, row in rows.items()}


def test_turns_are_timed_only_when_asked(start):
    server = start({"latency-monitor-threshold": 1, "enable-debug-command": "yes"})
    with server.connect() as connection:
        connection.ask("DEBUG", "SLEEP", "0.05")
        assert phases(server) == {}
        assert not [row for row in connection.ask("LATENCY", "LATEST") if row[0].startswith(b"turn-")]
        connection.ask("CONFIG", "SET", "slow-turn-usecs", 60_000_000)
        connection.ask("DEBUG", "SLEEP", "0.05")
        assert {row["turns"] for row in phases(server).values()} == {0}


@pytest.mark.parametrize("cores", [1, 2])
def test_a_core_that_does_not_run_is_off_cpu(start, cores):
    port = Port()
    directives = {"slow-turn-usecs": 1000, "latency-monitor-threshold": 1, "enable-debug-command": "yes", "metrics-port": port.number}
    server = start(directives, cores=cores)
    with server.connect() as connection:
        connection.ask("DEBUG", "SLEEP", "0.3")
        found = phases(server)["off-cpu"]
        assert found["turns"] >= 1 and found["usec"] >= 250_000 and found["longest_usec"] >= 300_000
        assert max(millis for _, millis in connection.ask("LATENCY", "HISTORY", "turn-off-cpu")) >= 290
        assert b"steal time" in connection.ask("LATENCY", "DOCTOR")
        metrics = port.metrics()
        assert metrics['slow_turns_total{phase="off-cpu"}'] >= 1 and metrics['slow_turn_seconds_total{phase="off-cpu"}'] >= 0.25
        connection.ask("CONFIG", "SET", "slow-turn-usecs", 60_000_000)
        connection.ask("CONFIG", "RESETSTAT")
        assert phases(server)["off-cpu"]["turns"] == 0


@pytest.mark.parametrize(
    "phase, commands",
    [
        ("commands", [("EVAL", "for i = 1, 2e7 do end", 0)]),
        ("aof", [("SET", "k", b"x" * (32 << 20))]),
        ("snapshot", [("RPUSH", "k", b"x" * (32 << 20)), ("SAVE",)]),
    ],
)
def test_work_counts_for_its_phase(start, phase, commands):
    server = start({"slow-turn-usecs": 500, "appendonly": "yes" if phase == "aof" else "no"}, cores=1)
    with server.connect(timeout=60) as connection:
        connection.ask("CONFIG", "RESETSTAT")
        for command in commands:
            connection.ask(*command)
    assert phases(server)[phase]["usec"] >= 1000
