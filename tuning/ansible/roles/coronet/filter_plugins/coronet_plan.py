"""The filters `coronet_plan` and `coronet_join_plan`: how the inventory's new hosts join a cluster. Pure."""

import re
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

#: NODE, ID, ROLE, STATE, ZONE and SLOTS in `coronet cluster status`. A primary's replicas follow it.
ROW = re.compile(r"^ *(\S+:\d+) +[0-9a-f]{8} +(primary|replica) +\S+ +(\S+) +(\S+)", re.MULTILINE)


@dataclass
class Shard:
    #: The primary first.
    nodes: list[str]
    has_slots: bool


def read_status(status: str) -> tuple[list[Shard], dict[str, str]]:
    """The shards, and the zone of each member."""
    shards: list[Shard] = []
    zones = {}
    for node, role, zone, slots in ROW.findall(status):
        zones[node] = zone
        if role == "primary":
            shards.append(Shard([node], has_slots=slots not in ("-", "0")))
        else:
            shards[-1].nodes.append(node)
    if not shards:
        raise ValueError(f"no primary in the output of coronet cluster status: {status}")
    return shards, zones


def coronet_plan(status: str, hosts: list[dict[str, Any]], replicas: int) -> dict[str, Any]:
    """New hosts first fill the shards that lack replicas, then form new shards, and any that are left become extra replicas.

    `hosts` have a `node` and a `zone`. The result has the arguments of each `coronet cluster add` as `additions`, whether slots must
    be moved afterwards, the members that the inventory lacks as `strangers`, and the `problems` that `check --strict` would find.
    """
    shards, zones = read_status(status)
    inventory = {str(host["node"]): str(host["zone"]) for host in hosts}
    strangers = [node for node in zones if node not in inventory]
    zones |= inventory
    # An interrupted `add` leaves a primary with neither slots nor replicas.
    shards = [shard for shard in shards if shard.has_slots or len(shard.nodes) > 1]
    free = [node for node in inventory if not any(node in shard.nodes for shard in shards)]
    additions: list[list[str]] = []

    def take(avoiding: list[str]) -> str:
        used, available = Counter(zones[node] for node in avoiding), Counter(zones[node] for node in free)
        node = min(free, key=lambda node: (used[zones[node]], -available[zones[node]]))
        free.remove(node)
        return node

    def add_replica(shard: Shard) -> None:
        shard.nodes.append(take(avoiding=shard.nodes))
        additions.append([shard.nodes[-1], "--replica-of", shard.nodes[0]])

    while free:
        smallest = min(shards, key=lambda shard: len(shard.nodes))
        if len(smallest.nodes) <= replicas or len(free) <= replicas:
            add_replica(smallest)
        else:
            shards.append(Shard([take(avoiding=[shard.nodes[0] for shard in shards])], has_slots=False))
            additions.append([shards[-1].nodes[0], "--no-slots"])

    moves_slots = not all(shard.has_slots for shard in shards)
    return {"additions": additions, "moves_slots": moves_slots, "strangers": strangers,
            "problems": problems(shards, zones) if moves_slots and replicas else []}


def coronet_join_plan(status: str, hosts: list[dict[str, Any]]) -> dict[str, Any]:
    """New hosts become replicas in a cluster that others have made. Each goes to the shard with the fewest hosts of the inventory.

    `hosts` have a `node`, a `zone` and `member`. The result has the arguments of each `coronet cluster add` as `additions`, the members
    that the inventory lacks as `strangers`, and as `outsiders` the hosts that are members of another cluster.
    """
    shards, members = read_status(status)
    zones = {str(host["node"]): str(host["zone"]) for host in hosts}
    # An interrupted `add` leaves a primary without slots.
    own = {shard.nodes[0]: [node for node in shard.nodes if node in zones] for shard in shards if shard.has_slots}
    free = [node for node in zones if not any(node in nodes for nodes in own.values())]
    additions = []
    while free:
        primary = min(own, key=lambda primary: len(own[primary]))
        # A shard's first host is its future primary, so those are spread over the zones.
        rivals = own[primary] or [nodes[0] for nodes in own.values() if nodes]
        # Of the other zones, take the one whose hosts are the hardest to place in the shards that still wait.
        waiting = [node for nodes in own.values() if len(nodes) == len(own[primary]) for node in nodes]
        used, pressure = Counter(zones[node] for node in rivals), Counter(zones[node] for node in free + waiting)
        node = min(free, key=lambda node: (used[zones[node]], -pressure[zones[node]]))
        free.remove(node)
        own[primary].append(node)
        additions.append([node, "--replica-of", primary])
    return {"additions": additions, "strangers": [node for node in members if node not in zones],
            "outsiders": [host["node"] for host in hosts if host["member"] and host["node"] not in members]}


def problems(shards: list[Shard], zones: dict[str, str]) -> list[str]:
    found = [f"The new shard of {shard.nodes[0]} would have no replica in another zone."
             for shard in shards if not shard.has_slots and len({zones[node] for node in shard.nodes}) == 1]
    most_in_one_zone = -(-len(shards) // len(set(zones.values())))
    if 2 * most_in_one_zone >= len(shards):
        found.append(f"One zone would have {most_in_one_zone} of {len(shards)} primaries, and without it the rest could not fail over.")
    return found


class FilterModule:
    def filters(self) -> dict[str, Callable[..., Any]]:
        return {"coronet_plan": coronet_plan, "coronet_join_plan": coronet_join_plan}
