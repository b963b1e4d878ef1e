"""An operator who runs the commands that `coronet cluster check` prints, and the kinds of replica that a cluster may have."""

import os
import re
import subprocess

from . import peers, released, settings
from .cluster import admin, eventually

# Each gives the path of its program.
REPLICA_KINDS = {
    "coronet": lambda: settings.CORONET,
    "redis7": lambda: settings.REDIS,
    "redis8": peers.redis8,
    "valkey9": peers.valkey9,
    "released": released.program,
}


def advised_commands(report):
    return re.findall(r"^  Run: (.*)$", report, re.MULTILINE)


def follow_advice(asked, targets, cause="", options=(), password=None):
    """Waits until a check at the node `asked` names the cause and has advice, which must be one command for each target. Runs them."""
    environment = {"REDISCLI_AUTH": password} if password else {}
    reports = []

    def has_advice():
        reports.append(admin("check", asked.endpoint, *options, status=1, environment=environment))
        return cause in reports[-1] and len(advised_commands(reports[-1])) == len(targets)

    try:
        eventually(has_advice, f"`cluster check` does not print {cause!r} and one command for each of {targets}")
    finally:
        print(*reports[-1:])
    commands = advised_commands(reports[-1])
    addresses = [re.fullmatch(r"redis-cli .*?-h (\S+) -p (\d+) .*CLUSTER .*", command).expand(r"\1:\2") for command in commands]
    assert sorted(addresses) == sorted(target.endpoint for target in targets), "the advice names the wrong node"
    assert not password or password not in reports[-1]
    for number, command in enumerate(commands):
        result = subprocess.run(command, shell=True, capture_output=True, text=True, timeout=60, env=os.environ | environment)
        # An earlier command can restore the majority, which may then elect this replica first.
        is_elected = number > 0 and result.stdout.startswith("ERR You should send CLUSTER FAILOVER to a replica")
        assert result.stdout.strip() == "OK" or is_elected, result
