"""The runbooks' commands, taken from the documents, on a cluster whose configuration, certificates and users are the playbook's.

The nodes run on loopback, so only addresses and paths are replaced. The tests share the cluster, and each leaves it as it was.
"""

import itertools
import os
import random
import re
import subprocess
import textwrap
from pathlib import Path

import pytest
import yaml
from support import settings
from support.fleet.role import ADDRESS, Host, make_secrets
from support.waiting import wait_for

TROUBLESHOOTING = (settings.ROOT / "docs/troubleshooting.md").read_text()
MAINTENANCE = (settings.ROOT / "docs/maintenance.md").read_text()
RULES = yaml.safe_load((settings.ROOT / "tuning/monitoring/alerts.yml").read_text())["groups"][0]["rules"]
ALERTS = {rule["alert"]: rule["annotations"]["runbook"] for rule in RULES}
NODE = '"$seed" "${login[@]}"'
# These name a tool without being a command line, or ask no node.
MENTIONS = {
    "coronet keys", "coronet cluster replace", "coronet cluster config set", "coronet doctor", "coronet proxy --hot-keys",
    "coronet follow-postgres"}
# These commands of the server need a failure, or would stop a node. The login must be allowed to send them.
DRASTIC = ("CLUSTER FAILOVER", "SHUTDOWN", "SCRIPT KILL")


def section(page, title):
    return re.search(rf"^## {title}\n(.*?)(?=^## |\Z)", page, flags=re.DOTALL | re.MULTILINE)[1]


def blocks(text):
    return [textwrap.dedent(block) for block in re.findall(r"^ *```sh\n(.*?)^ *```", text, flags=re.DOTALL | re.MULTILINE)]


def quoted(text, pattern):
    """The distinct code spans of the prose that match."""
    spans = re.findall(r"`([^`]+)`", re.sub(r"```.*?```", "", text, flags=re.DOTALL))
    return list(dict.fromkeys(span for span in spans if re.fullmatch(pattern, span)))


def tool_commands(text):
    return [command for command in quoted(text, r"(coronet|redis-cli) .+") if command not in MENTIONS]


class Site:
    """Three shards, and an operator's shell in the directory that has `secrets`."""

    def __init__(self, folder):
        self.folder = folder
        (folder / "secrets").mkdir()
        (folder / "bin").mkdir()
        (folder / "bin/coronet").symlink_to(Path(settings.CORONET).resolve())
        secrets = make_secrets(folder / "secrets")
        self.hosts = [Host(folder / str(number), secrets, {"availability-zone": zone}) for number, zone in enumerate("abcabc")]
        self.primary = self.hosts[0]

    def create(self):
        endpoints = [f"{ADDRESS}:{host.start().port}" for host in self.hosts]
        result = self.primary.as_admin(settings.CORONET, "cluster", "create", *endpoints, "--replicas", "1")
        assert result.returncode == 0, result.stdout + result.stderr
        self.primary = next(host for host in self.hosts if "role:master" in host.ask("INFO", "replication"))

    def run(self, script):
        """Runs it after the assignments at the top of the troubleshooting page. Every command must succeed."""
        login = [line for line in blocks(TROUBLESHOOTING)[0].splitlines() if re.match(r"(export )?\w+=", line)]
        # Without -e, redis-cli exits with 0 after an error reply.
        script = "\n".join(['redis-cli() { command redis-cli -e "$@"; }', *login, script])
        for old, new in [("192.0.2.1", ADDRESS), ("6379", self.primary.port), ("/etc/coronet", self.primary.root / "etc"),
                         ("sudo -u coronet ", "")]:
            script = script.replace(old, str(new))
        result = subprocess.run(
            ["bash", "-euo", "pipefail", "-c", script], cwd=self.folder, env={"PATH": f"{self.folder}/bin:{os.environ['PATH']}"},
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=150)
        assert result.returncode == 0, f"{script}\n{result.stdout}"
        return result.stdout

    def settings(self):
        return [dict(zip(words[::2], words[1::2], strict=True)) for words in (host.ask("CONFIG", "GET", "*") for host in self.hosts)]

    def serve_reads(self, chance):
        """As the application does: it stores what it misses."""
        with self.primary.connect("app") as connection:
            tag = next(tag for tag in itertools.count() if connection.ask("EXISTS", f"{{{tag}}}") == 0)
            keys = [f"page:{{{tag}}}{chance.randrange(2000)}" for _ in range(2000)]
            values = connection.ask("MGET", *keys)
            if missing := [key for key, value in zip(keys, values, strict=True) if value is None]:
                assert connection.ask("MSET", *(word for key in missing for word in (key, "x" * 100))) == b"OK"


@pytest.fixture(scope="module")
def created(tmp_path_factory):
    site = Site(tmp_path_factory.mktemp("runbooks"))
    try:
        site.create()
        site.serve_reads(random.Random(0))
        yield site
    finally:
        for host in site.hosts:
            host.stop()


@pytest.fixture
def site(created):
    before = created.settings()
    yield created
    assert created.settings() == before, "a runbook has left a setting changed"


def test_the_runbook_for_the_hit_ratio_gives_a_curve_and_turns_it_off(site):
    look, turn_on, read_and_turn_off = blocks(section(TROUBLESHOOTING, "The hit ratio falls"))
    output = site.run(look)
    assert "keyspace_misses:" in output and "page:" in output
    site.run(turn_on)
    chance = random.Random(1)

    def has_seen_enough():
        site.serve_reads(chance)
        with site.primary.connect() as connection:
            return isinstance(connection.ask("MEMORY", "CURVE"), list)

    wait_for(has_seen_enough, "MEMORY CURVE keeps saying that it is too early", seconds=120)
    *curve, reply = site.run(read_and_turn_off).split()
    assert (len(curve), reply) == (16, "OK")


def test_the_other_blocks_of_the_troubleshooting_page(site):
    others = blocks(TROUBLESHOOTING.replace(section(TROUBLESHOOTING, "The hit ratio falls"), ""))
    assert "health_level:" in site.run("\n".join(others))


def test_the_tools_in_the_sentences_of_the_troubleshooting_page(site):
    assert f"`NODE` stands for `{NODE}`" in TROUBLESHOOTING
    commands = tool_commands(TROUBLESHOOTING)
    assert len(commands) >= 6
    for command in commands:
        site.run(command.replace("NODE", NODE) + " --dry-run" * ("rebalance" in command))


def test_the_server_commands_in_the_sentences_of_the_troubleshooting_page(site):
    commands = quoted(TROUBLESHOOTING, r"BGSAVE|(ACL|CLIENT|CLUSTER|CONFIG|INFO|SCRIPT|SHUTDOWN|SLOWLOG) .+")
    assert len(commands) >= 10
    for command in commands:
        output = site.run(f'redis-cli "${{node[@]}}" {"ACL DRYRUN admin " * command.startswith(DRASTIC)}{command}')
        assert not command.startswith(DRASTIC) or output == "OK\n"


@pytest.mark.parametrize("title", ["Reboot the hosts", "Roll back an upgrade"])
def test_the_rolling_restarts_make_their_plans(site, title):
    [block] = blocks(section(MAINTENANCE, title))
    # The tool refuses one command for two nodes, and these nodes share a host.
    plan = site.run(block.replace("{host}", "{host}:{port}").rstrip() + " --dry-run")
    assert all(f"{ADDRESS}:{host.port}" in plan for host in site.hosts)


def test_the_tools_in_the_runbooks_of_the_alerts(site):
    assert [alert for alert, runbook in ALERTS.items() if tool_commands(runbook) and "your TLS and login options" not in runbook] == []
    placeholders = {"NODE": NODE, "NAME VALUE": "maxmemory-policy allkeys-s3fifo", "COMMAND": "'echo {id}' --dry-run",
                    "redis-cli": 'redis-cli "${node[@]}"'}
    commands = tool_commands("".join(ALERTS.values()))
    assert len(commands) >= 6
    # test_production_guide.py replaces a dead host.
    for command in (command for command in commands if "DEAD" not in command):
        site.run(re.sub("|".join(placeholders), lambda match: placeholders[match[0]], command))
