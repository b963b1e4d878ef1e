"""Prints the state of a host as a JSON object. Runs there as root, and changes nothing."""

import hashlib
import json
import os
import re
import subprocess
import sys
import time
from pathlib import Path

CONFIGURATION = Path("/etc/coronet")
#: The package that the playbook has last copied here.
PACKAGE = Path("/var/lib/coronet-ansible/coronet.deb")
#: systemd removes this directory whenever the node stops, and with it the playbook's notes on what the process has yet to load.
RUNTIME = Path("/run/coronet")
SLOT_COUNT = 16384


def output(*command: str) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout


def unit(name: str) -> dict[str, str]:
    text = output("systemctl", "show", "--property=MainPID,ActiveState,UnitFileState,ExecMainStartTimestampMonotonic", name)
    return dict(line.split("=", 1) for line in text.splitlines())


def digest(path: Path) -> str:
    # As text, like credentials.py, so that line ends do not count.
    return hashlib.sha256(path.read_text().encode()).hexdigest() if path.exists() else ""


def installed_version() -> str:
    """Empty unless the package is installed and configured."""
    result = subprocess.run(["dpkg-query", "-W", "-f=${db:Status-Status} ${Version}", "coronet"], capture_output=True, text=True)
    if result.returncode > 1:
        sys.exit(result.stderr)
    status, _, version = result.stdout.partition(" ")
    return version if status == "installed" else ""


def package_digest(version: str) -> str:
    """Empty unless that file is what is installed. Two builds can have the same version, so the contents are compared too."""
    if not version or not PACKAGE.exists() or output("dpkg-deb", "--field", str(PACKAGE), "Version").strip() != version:
        return ""
    if output("dpkg-deb", "--info", str(PACKAGE), "md5sums") != output("dpkg-query", "--control-show", "coronet", "md5sums"):
        return ""
    return hashlib.sha256(PACKAGE.read_bytes()).hexdigest()


def known_nodes() -> list[list[str]]:
    path = Path("/var/lib/coronet/nodes.conf")
    return [line.split() for line in path.read_text().splitlines() if re.match("[0-9a-f]{40} ", line)] if path.exists() else []


def slot_count(nodes: list[list[str]]) -> int:
    ranges = [word.split("-") for fields in nodes for word in fields[8:] if word[0].isdigit()]
    return sum(int(ends[-1]) - int(ends[0]) + 1 for ends in ranges)


def main() -> None:
    service, irqbalance = unit("coronet.service"), unit("irqbalance.service")
    version, nodes, is_running = installed_version(), known_nodes(), service["MainPID"] != "0"
    is_managed = PACKAGE.parent.exists()
    runs_old_program = is_running and os.readlink(f"/proc/{service['MainPID']}/exe").endswith(" (deleted)")
    state = {
        "installed": bool(version),
        "package_digest": package_digest(version),
        "foreign_config": bool(version) and not is_managed and "/etc/coronet/coronet.conf" in output("dpkg", "--verify", "coronet"),
        "digests": {name: digest(CONFIGURATION / name) for name in ("ca.crt", "node.crt", "node.key", "users.acl", "replication.conf")},
        "running": is_running,
        "uptime_seconds": int(time.monotonic() - int(service["ExecMainStartTimestampMonotonic"]) / 1e6),
        "restart_needed": runs_old_program or (RUNTIME / "restart-needed").exists(),
        "reload_needed": (RUNTIME / "reload-needed").exists(),
        "member": len(nodes) > 1,
        "knows_all_slots": slot_count(nodes) == SLOT_COUNT,
        "irqbalance": irqbalance["ActiveState"] == "active" or irqbalance["UnitFileState"] == "enabled",
    }
    json.dump(state, sys.stdout)


if __name__ == "__main__":
    main()
