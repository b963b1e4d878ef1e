"""Filters that judge a host by the output of survey.py and ask_node.py: what its node is, and what a run would do to it. Pure."""

import json
import re
from collections.abc import Callable, Iterator
from pathlib import PurePosixPath
from typing import Any

State = dict[str, Any]

SLOT_COUNT = 16384
#: Where the playbook puts its files. A directive that names another file leaves that file to the operator.
OWN_FILES = {"aclfile": "/etc/coronet/users.acl", "tls-cert-file": "/etc/coronet/node.crt", "tls-key-file": "/etc/coronet/node.key",
             "tls-ca-cert-file": "/etc/coronet/ca.crt"}
#: The playbook and `coronet cluster` send these.
COMMANDS = {"ACL", "AUTH", "CLIENT", "CLUSTER", "CONFIG", "INFO", "PING"}


def read_nodes(text: str) -> State:
    """From CLUSTER NODES, or from a cluster-config-file."""
    nodes = [line.split() for line in text.splitlines() if re.match("[0-9a-f]{40} ", line)]
    myself = [fields for fields in nodes if "myself" in fields[2].split(",")]
    if text.strip() and len(myself) != 1:
        raise ValueError(f"The node's list of members cannot be understood: {text}")

    def slot_count(nodes: list[list[str]]) -> int:
        ranges = [word.split("-") for fields in nodes for word in fields[8:] if word[0].isdigit()]
        return sum(int(ends[-1]) - int(ends[0]) + 1 for ends in ranges)

    return {"id": myself[0][0] if myself else "", "member": len(nodes) > 1 or slot_count(nodes) > 0,
            "serves_slots": slot_count(myself) > 0, "knows_all_slots": slot_count(nodes) == SLOT_COUNT}


def port_directives(settings: State) -> tuple[str, str]:
    """The directives for the port that the playbook uses, and for its announced number."""
    return ("port", "cluster-announce-port") if settings["tls-port"] == "0" else ("tls-port", "cluster-announce-tls-port")


def coronet_port(settings: State) -> str:
    """The port at which the control machine and the other nodes reach a node with these settings."""
    own, announced = port_directives(settings)
    return str(settings[own if settings[announced] == "0" else announced])


def coronet_membership(process: State, answer: str) -> State:
    """What the host's running node is to the cluster. Without a process in cluster mode, the host has no member that runs."""
    if not process["cluster_file"]:
        return read_nodes("")
    found = read_nodes(json.loads(answer)["nodes"])
    if not found["id"] or found["id"] != read_nodes(process["saved_nodes"])["id"]:
        raise ValueError(f"The node that answers at coronet_address is not the one in this host's {process['cluster_file']}.")
    return found


def coronet_state(survey: State, answer: str) -> State:
    """The survey, with the node's membership, users and connections. `connections` is None for a running node that was not asked."""
    wanted = survey["wanted"]
    told = json.loads(answer) if answer else {"users": survey["current"]["users"], "connections": None if survey["running"] else {}}
    paths = [wanted[name] for name in ("cluster-config-file", "logfile", "unixsocket") if wanted[name]]
    return survey | (coronet_membership(survey, answer) if survey["running"] else read_nodes(wanted["nodes"])) | {
        "port": coronet_port(wanted), "node": f"{survey['address']}:{coronet_port(wanted)}", "zone": wanted["availability-zone"],
        "users": told["users"], "connections": told["connections"], "unsaved": told.get("unsaved", ""),
        "default_is_on": told.get("default_is_on", False),
        "directories": sorted({wanted["dir"], *(str(PurePosixPath(path).parent) for path in paths)} - {"/dev"})}


def coronet_advised(outputs: list[str], host: State) -> list[str]:
    """The lines of the tuning tools that hold for this host. Real-time priority suits only cores that stay on the CPUs of the tools'
    layout, and a node that is refused it does not start."""
    lines, wanted = "\n".join(outputs).splitlines(), host["wanted"]
    keeps_layout = wanted["cpu-pinning"] != "no" and (not wanted["cpus"] or f"cpus {wanted['cpus']}" in lines)
    return [line for line in lines if line != "core-realtime yes" or (keeps_layout and not host["forbids_realtime"])]


def transport_problems(wanted: State, has_tls: bool) -> Iterator[str]:
    """Settings that contradict coronet_tls."""
    if not has_tls:
        for name, off in (("tls-port", "0"), ("tls-cluster", "no"), ("tls-replication", "no")):
            if wanted[name] != off:
                yield f"{name} must be {off} while coronet_tls is false. For clients with and without TLS, keep coronet_tls and set port."
        if wanted["port"] == "0":
            yield "port must not be 0 while coronet_tls is false."
        return
    if wanted["tls-port"] == "0":
        yield ("tls-port must not be 0, because the playbook connects with TLS. Set port to serve clients without TLS too, "
               "or coronet_tls to false for a cluster without TLS.")
    if wanted["tls-auth-clients"] == "yes":
        yield "tls-auth-clients must be no or optional, because the playbook logs in without a certificate."
    for name in ("tls-cluster", "tls-replication"):
        if wanted[name] != "yes" and wanted["port"] == "0":
            yield f"{name} must be yes while port is 0."


def unusable_settings(host: State) -> Iterator[str]:
    """Settings under which the playbook could not reach or manage the node."""
    wanted, address = host["wanted"], host["address"]
    if wanted["cluster-enabled"] != "yes":
        yield "cluster-enabled must be yes."
    yield from transport_problems(wanted, host.get("choices", {}).get("coronet_tls", True))
    if wanted["cluster-announce-ip"] not in ("", address):
        yield f"cluster-announce-ip must be the host's coronet_address, {address}. Set that variable instead."
    # A host name may stand for the address.
    bound = [word.lstrip("-") for word in wanted["bind"].split()]
    if host["listener"] != "elsewhere" and not any(word in (address, "*", "0.0.0.0") or re.fullmatch("[a-z][^:]*", word) for word in bound):
        yield f"bind must include the host's coronet_address, {address}."
    for command in sorted(COMMANDS.intersection(wanted["renamed"])):
        yield f"rename-command must not rename {command}, which the playbook needs. Deny it in the users' ACL rules instead."
    if not wanted["aclfile"]:
        yield "aclfile must not be empty, because the playbook loads users with ACL LOAD."
    for name, own in OWN_FILES.items():
        if wanted[name] not in ("", own) and name not in wanted["existing"]:
            yield f"{name} names {wanted[name]}, which the host lacks. Supply that file, or remove the setting to use the playbook's {own}."


def harmful_changes(host: State) -> Iterator[str]:
    """Changes after which a member would come back as a stranger, without its data, or out of its peers' reach."""
    current, wanted = host["current"], host["wanted"]
    before = host if host["running"] else read_nodes(current["nodes"])
    if not before["member"] and not host["member"]:
        return
    remedy = "Restore the setting, or stop the node and move its files there first."
    if before["member"] and not (host["keeps_cluster_file"] if host["running"] else host["id"] == before["id"]):
        yield (f"The member's identity is in {host['cluster_file'] or current['cluster-config-file']}, but dir and cluster-config-file "
               f"now name {wanted['cluster-config-file']}. {remedy}")
    # A running member restarts as a replica, and gets its data from its primary.
    data = "manifest" if "manifest" in current["existing"] else "dbfilename"
    if not host["running"] and data in current["existing"] and data not in wanted["existing"]:
        yield (f"The stopped member's data is in {current[data]}, which it would not load under the new dir, dbfilename, appendonly, "
               f"appenddirname or appendfilename. Run the playbook with the earlier settings first.")
    # A stopped member is started before the running ones load their new certificates.
    if not host["running"] and wanted["tls-expected-peer-name"] not in ("", current["tls-expected-peer-name"]):
        yield ("The stopped member would refuse the nodes whose certificates do not have the new coronet_peer_name yet. "
               "Start its service, or run the playbook with the earlier value first.")
    if current["cluster-enabled"] == "yes" and port_directives(current) != port_directives(wanted):
        yield "coronet_tls cannot change on a member, which would lose contact with the cluster."
        return
    for name in (*port_directives(wanted), "tls-cluster"):
        if current["cluster-enabled"] == "yes" and current[name] != wanted[name]:
            yield f"{name} cannot change from {current[name]} to {wanted[name]} on a member, which would lose contact with the cluster."


def coronet_obstacles(host: State, hosts: list[State]) -> list[str]:
    """Why the playbook must leave this host alone, in sentences. `hosts` are all that the run has."""
    found = [*unusable_settings(host), *harmful_changes(host)]
    if not host["running"] and host["listener"] == "taken":
        port = host["wanted"][port_directives(host["wanted"])[0]]
        found.append(f"coronet.service is not running, but another process listens on {host['address']}:{port}.")
    if len(names := [other["name"] for other in hosts if other["address"] == host["address"]]) > 1:
        found.append(f"{' and '.join(names)} have the same coronet_address.")
    found += [f"{name} must be the same on all hosts." for name, value in host.get("choices", {}).items()
              if any(other["choices"][name] != value for other in hosts)]
    return found


def coronet_removals(host: State, changes: dict[str, list[str]], users: list[str], consent: list[str] | str, *,
                     reloads: bool, restarts: bool) -> dict[str, list[str]]:
    """The `lines` that name what the node loses, and the removed users that may have connections and are `unconsented`."""
    kept = users if host["wanted"]["aclfile"] == OWN_FILES["aclfile"] else ["default", *host["wanted"]["users"]]
    # Turning default off locks its clients out as a removal does.
    present = {user for user in host["users"] if user != "default" or host["default_is_on"]}
    removed = sorted(present - set(kept)) if reloads or restarts else []
    counts = {user: "unknown" if host["connections"] is None else host["connections"].get(user, 0) for user in removed}
    lines = [f"Removes the user {user} (connections: {count})." for user, count in counts.items()]
    lines += [f"Removes the setting {name}." for name in changes.get("removed", [])]
    lines += [f"Changes the setting {name}." for name in changes.get("changed", [])]
    if restarts and host["unsaved"]:
        lines.append(f"A restart discards the values that are in force but not in coronet.conf: {host['unsaved']}.")
    consented = [name.strip() for name in consent.split(",")] if isinstance(consent, str) else list(map(str, consent))
    return {"lines": lines, "unconsented": [user for user, count in counts.items() if count and user not in consented]}


class FilterModule:
    def filters(self) -> dict[str, Callable[..., Any]]:
        return {"coronet_port": coronet_port, "coronet_membership": coronet_membership, "coronet_state": coronet_state,
                "coronet_advised": coronet_advised, "coronet_obstacles": coronet_obstacles, "coronet_removals": coronet_removals}
