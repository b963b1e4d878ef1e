"""Prints the state of a host as a JSON object. Runs there as root, and changes nothing. What it cannot find out is an error.

    survey.py host ADDRESS TEXT    everything; TEXT is the configuration that the playbook would write
    survey.py process              only whether a node runs, and its ID
    survey.py changes TEXT         the directives that TEXT removes or changes

It takes no path of the node for granted: they come from the process and from its configuration. ask_node.py asks the node itself.
"""

import errno
import glob
import hashlib
import json
import os
import re
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

CONFIGURATION = Path("/etc/coronet")
#: The service's working directory.
HOME = Path("/var/lib/coronet")
#: The package that the playbook has last copied here.
PACKAGE = Path("/var/lib/coronet-ansible/coronet.deb")
#: systemd removes this directory whenever the node stops, and with it the playbook's notes on what the process has yet to load.
RUNTIME = Path("/run/coronet")
#: The directives that the role relies on, with the node's defaults. None of them is secret.
DEFAULTS = {
    "bind": "* -::*", "port": "6379", "tls-port": "0", "cluster-announce-ip": "", "cluster-announce-tls-port": "0",
    "cluster-announce-port": "0",
    "tls-cluster": "no", "tls-replication": "no", "tls-auth-clients": "yes", "cluster-enabled": "no", "availability-zone": "",
    "cluster-config-file": "nodes.conf", "dbfilename": "dump.rdb", "appendonly": "no", "appenddirname": "appendonlydir",
    "appendfilename": "appendonly.aof", "aclfile": "", "tls-cert-file": "", "tls-key-file": "", "tls-ca-cert-file": "",
    "tls-expected-peer-name": "", "logfile": "", "unixsocket": "", "cpus": "", "cpu-pinning": "auto",
    "maxmemory-policy": "noeviction", "appendfsync": "everysec", "save": "3600 1 300 100 60 10000", "min-replicas-to-write": "0",
}
#: Those that name a file, which may be relative to `dir`.
FILES = ("cluster-config-file", "dbfilename", "aclfile", "tls-cert-file", "tls-key-file", "tls-ca-cert-file", "logfile", "unixsocket")
#: Those whose values are words of a fixed set, in any case.
CHOICES = ("tls-cluster", "tls-replication", "tls-auth-clients", "cluster-enabled", "appendonly", "cpu-pinning", "maxmemory-policy",
           "appendfsync")
#: Directives that have a line for each item. The first word names the item.
LISTS = ("include", "key-group", "region-peer", "rename-command", "user", "client-output-buffer-limit")
#: A word of a directive: in double quotes, in single quotes, or plain.
WORD = re.compile(r""""((?:\\.|[^"\\])*)"|'((?:\\'|[^'])*)'|(\S+)""")
INCLUDE_DEPTH_MAX = 16
START_SECONDS = 10


def output(*command: str) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout


def unit(name: str) -> dict[str, str]:
    properties = "MainPID,LoadState,ActiveState,UnitFileState,ExecMainStartTimestampMonotonic,LimitRTPRIOSoft,RestrictRealtime"
    text = output("systemctl", "show", f"--property={properties}", name)
    return dict(line.split("=", 1) for line in text.splitlines())


def forbids_realtime(service: dict[str, str]) -> bool:
    """The package's unit allows real-time priority, but an operator's drop-in may not."""
    return service["LoadState"] == "loaded" and (service.get("LimitRTPRIOSoft") == "0" or service.get("RestrictRealtime") == "yes")


def read(path: str | Path) -> str:
    """Empty if there is no such file."""
    try:
        return Path(path).read_text(encoding="utf-8-sig") if path else ""
    except FileNotFoundError:
        return ""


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


def directives(text: str) -> Iterator[tuple[str, list[str]]]:
    for line in map(str.strip, text.splitlines()):
        if line and not line.startswith("#"):
            name, *words = (plain or re.sub(r"\\(.)", r"\1", double) or single.replace("\\'", "'")
                            for double, single, plain in WORD.findall(line))
            yield name.lower(), words


def settings(text: str) -> dict[str, Any]:
    """What a node would make of this configuration: DEFAULTS, with absolute paths, and its `users` and `renamed` commands."""
    found: dict[str, Any] = {**DEFAULTS, "dir": str(HOME), "users": [], "renamed": []}
    save_points: list[str] = []

    def absolute(path: str) -> str:
        return os.path.normpath(Path(found["dir"], path)) if path else ""

    def load(text: str, depth: int) -> None:
        if depth > INCLUDE_DEPTH_MAX:
            sys.exit("The configuration includes itself.")
        for name, words in directives(text):
            value = " ".join(words)
            if name == "include":
                # On a new host, the playbook has yet to copy the file that it includes.
                for path in sorted(glob.glob(absolute(value))):
                    load(read(path), depth + 1)
            elif name == "user":
                found["users"] += words[:1]
            elif name == "rename-command":
                found["renamed"] += [word.upper() for word in words[:1]]
            elif name == "dir":
                found["dir"] = absolute(value)
            elif name == "save":
                # The lines add up, and an empty one removes those before it.
                save_points[:] = [*save_points, value] if value else []
                found["save"] = " ".join(save_points)
            elif name == "min-slaves-to-write":
                found["min-replicas-to-write"] = value
            elif name in DEFAULTS:
                found[name] = value.lower() if name in CHOICES else value

    load(text, 0)
    found |= {name: absolute(found[name]) for name in FILES}
    found["users"] += re.findall(r"^\s*user\s+(\S+)", read(found["aclfile"]), re.MULTILINE)
    manifest = absolute(f"{found['appenddirname']}/{found['appendfilename']}.manifest")
    found["manifest"] = manifest if found["appendonly"] == "yes" else ""
    found["existing"] = [name for name in (*FILES, "manifest") if os.path.exists(found[name])]
    found["nodes"] = read(found["cluster-config-file"]) if found["cluster-enabled"] == "yes" else ""
    return found


def changes(old: str, new: str) -> dict[str, list[str]]:
    """Names only, since a value that CONFIG REWRITE has saved may be a password."""
    def by_name(text: str) -> dict[str, list[list[str]]]:
        found: dict[str, list[list[str]]] = {}
        for name, words in directives(text):
            found.setdefault(" ".join([name, *words[:1]]) if name in LISTS else name, []).append(words)
        return found

    before, after = by_name(old), by_name(new)
    return {"removed": [name for name in before if name not in after],
            "changed": [name for name in before if name in after and before[name] != after[name]]}


def service() -> dict[str, str]:
    """A node that is starting gets time to open its files, or to fail. After that time, it is loading its data."""
    deadline = time.monotonic() + START_SECONDS
    while (state := unit("coronet.service"))["ActiveState"] == "activating" and state["MainPID"] != "0" and time.monotonic() < deadline:
        time.sleep(0.2)
    return state


def cluster_file(pid: int) -> str:
    """The cluster-config-file of a running node, which holds FILE.lock open until it ends. Empty outside cluster mode."""
    for descriptor in Path(f"/proc/{pid}/fd").iterdir():
        try:
            target = os.readlink(descriptor).removesuffix(" (deleted)")
            if target.endswith(".lock") and "FLOCK" in (descriptor.parents[1] / "fdinfo" / descriptor.name).read_text():
                return target.removesuffix(".lock")
        except FileNotFoundError:
            # A client's connection has been closed.
            continue
    return ""


def process(pid: int) -> dict[str, Any]:
    """`pid` is 0 if no node runs."""
    path = cluster_file(pid) if pid else ""
    return {"running": pid != 0, "cluster_file": path, "saved_nodes": read(path)}


def listener(address: str, port: str) -> str:
    """`free`, `taken`, or `elsewhere` for an address that is not this host's own, as behind NAT."""
    if not port.isdigit() or int(port) > 65535:
        sys.exit(f"port or tls-port is {port}, which is not a port number.")
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((address, int(port)))
        except OSError as error:
            if error.errno not in (errno.EADDRINUSE, errno.EADDRNOTAVAIL):
                raise
            return "taken" if error.errno == errno.EADDRINUSE else "elsewhere"
    return "free"


def node(pid: int, address: str, old: str, new: str) -> dict[str, Any]:
    """The node's process, and its settings under the `current` and the `wanted` configuration."""
    state, wanted = process(pid), settings(new)
    port = wanted["port" if wanted["tls-port"] == "0" else "tls-port"]
    return state | {"address": address, "current": settings(old), "wanted": wanted, "listener": listener(address, port),
                    "keeps_cluster_file": os.path.realpath(wanted["cluster-config-file"]) == state["cluster_file"]}


def proxy_owner() -> str:
    """Who has written proxy.env: `nobody`, the `playbook` or the `operator`."""
    text = read(CONFIGURATION / "proxy.env")
    return "nobody" if not text else "playbook" if "\nANSIBLE_STAMP=" in text else "operator"


def host(address: str, text: str) -> dict[str, Any]:
    state, irqbalance, version = service(), unit("irqbalance.service"), installed_version()
    pid, is_managed = int(state["MainPID"]), PACKAGE.parent.exists()
    runs_old_program = pid != 0 and os.readlink(f"/proc/{pid}/exe").endswith(" (deleted)")
    return node(pid, address, read(CONFIGURATION / "coronet.conf"), text) | {
        "installed": bool(version),
        "package_digest": package_digest(version),
        "foreign_config": bool(version) and not is_managed and "/etc/coronet/coronet.conf" in output("dpkg", "--verify", "coronet"),
        "digests": {name: digest(CONFIGURATION / name) for name in ("ca.crt", "node.crt", "node.key", "users.acl", "replication.conf")},
        "uptime_seconds": int(time.monotonic() - int(state["ExecMainStartTimestampMonotonic"]) / 1e6),
        "restart_needed": runs_old_program or (RUNTIME / "restart-needed").exists(),
        "reload_needed": (RUNTIME / "reload-needed").exists(),
        "forbids_realtime": forbids_realtime(state),
        "proxy_owner": proxy_owner(),
        "irqbalance": irqbalance["ActiveState"] == "active" or irqbalance["UnitFileState"] == "enabled",
    }


def main(verb: str, *arguments: str) -> None:
    if verb == "host":
        state = host(*arguments)
    elif verb == "process":
        state = process(int(service()["MainPID"]))
    else:
        state = changes(read(CONFIGURATION / "coronet.conf"), *arguments)
    json.dump(state, sys.stdout)


if __name__ == "__main__":
    main(*sys.argv[1:])
