"""The commands of docs/tutorial.md, typed into two shells, give the output that it shows.

Only the ports and the timers differ. Where the tutorial relies on its reader being slow, the test waits for a condition."""

import contextlib
import fcntl
import os
import re
import signal
import socket
from pathlib import Path

import pytest
from redis import Redis
from support import settings
from support.cluster import DIRECTIVES, FAILURE_DETECTION, eventually
from support.ports import free_port
from support.slots import slot
from support.terminal import Terminal

TUTORIAL = (settings.ROOT / "docs/tutorial.md").read_text()
NODE_TIMEOUT = "cluster-node-timeout"
CROWD = 50
# The database query, the load and `top` end without a timer or a key press, and no time-out expires.
WITHOUT_TIMERS = {
    "sleep 2": "echo >>queries; flock --shared queries true",
    "cluster local --": f"cluster local --port 7000 --metrics-port 0 -- --{NODE_TIMEOUT} {DIRECTIVES[NODE_TIMEOUT]}"
                        " --stampede-lease-ms 600000 --cluster-replica-validity-factor 0 --cpu-pinning no --core-realtime no",
    "coronet proxy": "coronet proxy --timeout 600",
    "--duration 20 >/dev/null 2>&1 &": "--requests 100",
    "coronet top": "coronet top --once",
}


def steps(node_ports, proxy_port):
    """Each `sh` block with None, and each command of a `console` block with its output."""
    text = TUTORIAL
    for shown, used in WITHOUT_TIMERS.items():
        assert text.count(shown) == 1, shown
        text = text.replace(shown, used)
    ports = {"6380": proxy_port} | {str(7000 + index): port for index, port in enumerate(node_ports)}
    text = re.sub(rf"\b({'|'.join(ports)})\b", lambda match: str(ports[match[0]]), text)
    # A terminal gets quoted replies.
    text = text.replace("$ redis-cli", "$ redis-cli --no-raw")
    for language, block in re.findall(r"```(\w+)\n(.*?)```", text, flags=re.DOTALL):
        yield from [(block, None)] if language == "sh" else re.findall(r"^\$ (.+)\n((?:[^$].*\n)*)", block, flags=re.MULTILINE)


@pytest.fixture
def terminals(tmp_path):
    program = tmp_path / ".build/release/coronet"
    program.parent.mkdir(parents=True)
    program.symlink_to(Path(settings.CORONET).resolve())
    with contextlib.closing(Terminal(tmp_path)) as first, contextlib.closing(Terminal(tmp_path)) as second:
        yield first, second


def ask(port, *command):
    with Redis("127.0.0.1", port, socket_timeout=60) as client:
        return client.execute_command(*command)


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def in_tutorial_order(ports):
    """The placement of slots depends on the addresses, so whichever primary owns `user:2` plays the one on port 7001."""
    [owner] = [node[1] for low, high, node, *_ in ask(ports[0], "CLUSTER", "SLOTS") if low <= slot(b"user:2") <= high]
    primaries = [port for port in ports[:3] if port != owner]
    primaries.insert(1, owner)
    return primaries + [port + 3 for port in primaries]


def run_crowd(terminal, command, queries, ports):
    """The database answers once every client has either queried it or is waiting in a node."""
    def arrived():
        return queries.stat().st_size + sum(ask(port, "INFO", "coronet")["stampede_waiting_reads"] for port in ports)

    with queries.open("w") as database:
        fcntl.flock(database, fcntl.LOCK_EX)
        terminal.type(command)
        eventually(lambda: arrived() == CROWD, "some clients neither query nor wait")
    return terminal.read()


def run_kill(terminal, command, ports):
    """Kills the owner of `user:2` once its replica has the key, and lets the others notice. Returns the output and their ports."""
    victim, replica = ports[1], ports[4]
    survivors = [port for port in ports if port != victim]
    assert ask(victim, "EXISTS", "user:2")
    offset = ask(victim, "INFO", "replication")["master_repl_offset"]
    eventually(lambda: ask(replica, "INFO", "replication")["slave_repl_offset"] >= offset, "the replica lacks writes")
    output = terminal.run(command)
    set_node_timeout(survivors, FAILURE_DETECTION)
    return output, survivors


def set_node_timeout(ports, directives):
    for port in ports:
        ask(port, "CONFIG", "SET", NODE_TIMEOUT, directives[NODE_TIMEOUT])


def end_failure_detection(ports):
    def failed_count(port):
        return sum("fail" in node["flags"] for node in ask(port, "CLUSTER NODES").values())

    eventually(lambda: all(failed_count(port) == 1 for port in ports), "a live node counts as failed")
    set_node_timeout(ports, DIRECTIVES)


def test_the_commands_give_the_output_shown(terminals, tmp_path):
    first, second = terminals
    port, proxy_port = free_port(6), free_port()
    ports = range(port, port + 6)
    (set_path, _), (start_cluster, _), *_ = steps(ports, proxy_port)
    for terminal in terminals:
        assert terminal.run(set_path + "command -v coronet") == f"{tmp_path}/.build/release/coronet\n"
    first.type(start_cluster)
    first.read(until="Cluster ready")
    ports = in_tutorial_order(ports)

    for command, shown in list(steps(ports, proxy_port))[2:]:
        if command.startswith("crowd"):
            output = run_crowd(second, command, tmp_path / "queries", ports)
        elif command.startswith("kill -9"):
            output, survivors = run_kill(second, command, ports)
        elif command.startswith("coronet cluster status"):
            end_failure_detection(survivors)
            eventually(lambda status=command: "Cluster degraded" in second.run(status), "some slots are not served")
            continue
        else:
            output = second.run(command)
        assert shown is None or output == shown, command
        if command.startswith("coronet proxy"):
            eventually(lambda: is_listening(proxy_port), "the proxy did not start")

    eventually(lambda: not is_listening(proxy_port), "the proxy did not stop")
    os.killpg(first.shell.pid, signal.SIGINT)
    assert f"To bring 127.0.0.1:{ports[1]} back" in first.read(until="Stopped.")
