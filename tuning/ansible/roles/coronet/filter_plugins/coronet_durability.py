"""The filter `coronet_data_risks`: where a host would keep less data than the nodes whose place it takes, and nobody has said so. Pure."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

Settings = Mapping[str, Any]

#: For each directive but `save`, a number that is higher for a value that loses less.
SAFETY: dict[str, Callable[[str], int]] = {
    "maxmemory-policy": lambda policy: 2 if policy == "noeviction" else int(policy.startswith("volatile-")),
    "appendonly": lambda value: int(value == "yes"),
    "appendfsync": lambda value: {"always": 2, "everysec": 1}.get(value, 0),
    "min-replicas-to-write": lambda count: int(count) if count.isdecimal() else 0,
}
DIRECTIVES = (*SAFETY, "save")


def save_points(value: str) -> list[tuple[int, int]]:
    """Seconds and changes. The node's own check refuses a value that is not numbers."""
    numbers = [int(word) for word in value.split() if word.isdecimal()]
    return list(zip(numbers[::2], numbers[1::2], strict=False))


def keeps_more(name: str, theirs: str, ours: str) -> bool:
    if name != "save":
        return SAFETY[name](theirs) > SAFETY[name](ours)
    return not all(any(own[0] <= seconds and own[1] <= changes for own in save_points(ours)) for seconds, changes in save_points(theirs))


def safest(name: str, values: Iterable[str]) -> str:
    if name != "save":
        return max(values, key=SAFETY[name])
    points = {point for value in values for point in save_points(value)}
    return " ".join(f"{seconds} {changes}" for seconds, changes in sorted(points, reverse=True))


def in_effect(settings: Settings) -> Settings:
    """Without a limit no policy evicts, and without an AOF nothing is synced."""
    return {**settings, **({"maxmemory-policy": "noeviction"} if settings.get("maxmemory") == "0" else {}),
            **({"appendfsync": "no"} if settings["appendonly"] == "no" else {})}


def coronet_data_risks(host: Mapping[str, Any], chosen: Iterable[str], members: Mapping[str, Settings | str]) -> list[str]:
    """Sentences that stop the run. The operator has `chosen` some directives, and those may have any value.

    A member is compared with its own configuration. Any other host is compared with the `members` of the cluster that it joins,
    as ask_members.py prints them.
    """
    wanted, named = host["wanted"], {str(name).lower() for name in chosen}
    left_open = [name for name in DIRECTIVES if name not in named]
    models = {"its present coronet.conf": host["current"]} if host["member"] else members
    known = {node: in_effect(settings) for node, settings in models.items() if not isinstance(settings, str)}
    found, advice = [], {}
    for name in left_open:
        # With an AOF, a restart loads no snapshot.
        if name == ("save" if "appendonly" in advice or wanted["appendonly"] == "yes" else "appendfsync"):
            continue
        safer = {node: settings[name] for node, settings in known.items() if keeps_more(name, settings[name], wanted[name])}
        for value in dict.fromkeys(safer.values()):
            nodes = ", ".join(node for node in safer if safer[node] == value)
            found.append(f"{name} would be {wanted[name] or 'empty'}, but is in effect {value} in {nodes}.")
        if safer:
            advice[name] = safest(name, safer.values())
    if advice:
        lines = ", ".join(f"{name}: {value}" for name, value in advice.items())
        found = ["This host could lose data that is kept now.", *found,
                 f"To keep it, add {{{lines}}} to coronet_settings. To accept the loss, give these directives other values there."]
    if left_open and (unknown := [f"{node} ({reason})" for node, reason in models.items() if isinstance(reason, str)]):
        found.append(f"CONFIG GET fails at {', '.join(unknown)}, so the playbook cannot tell which data the cluster must keep. "
                     f"Give the cluster's values for {', '.join(left_open)} in coronet_settings.")
    return found


class FilterModule:
    def filters(self) -> dict[str, Callable[..., Any]]:
        return {"coronet_data_risks": coronet_data_risks}
