"""The filter `coronet_variable_problems`: mistakes in the names and values of the operator's variables. Pure."""

import difflib
import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any

BOOLEANS = ("true", "false", "yes", "no", "on", "off", "1", "0")
#: The units that a node reads.
UNIT_BYTES = {"": 1, "b": 1, "k": 10**3, "kb": 2**10, "m": 10**6, "mb": 2**20, "g": 10**9, "gb": 2**30}
MAXMEMORY = "0, or a size of at least 1mb with one of the units k, kb, m, mb, g and gb, such as 48gb"


def is_line(value: object) -> bool:
    return isinstance(value, (str, int, float)) and "\n" not in str(value).strip()


def is_maxmemory(value: object) -> bool:
    """A node accepts a limit below 1mb, which is a forgotten unit, and then refuses every write. It reads an empty value as 0."""
    size = re.fullmatch(r"""(["']?)(?:([0-9]+)([a-z]*))?\1""", str(value).strip().lower())
    if not size or (size[3] or "") not in UNIT_BYTES:
        return False
    return not 0 < int(size[2] or 0) * UNIT_BYTES[size[3] or ""] < UNIT_BYTES["mb"]


def is_rate(value: object) -> bool:
    return bool(re.fullmatch(r"[0-9]*[.]?[0-9]+", str(value))) and 0.001 <= float(str(value)) <= 1_000_000


def setting_problems(settings: Mapping[Any, Any]) -> Iterator[str]:
    for directive, setting in settings.items():
        values = setting if isinstance(setting, list) else [setting]
        if not all(isinstance(value, (str, int, float)) for value in values):
            yield f'{directive} in coronet_settings must be a value or a list of values. Write "" for an empty value.'
        elif str(directive).lower() == "maxmemory" and not all(map(is_maxmemory, values)):
            yield f"{directive} in coronet_settings must be {MAXMEMORY}."


def expected(name: str, value: Any, default: object) -> str:
    """What the variable should be, or nothing if it is that. An INI inventory and `-e` give most values as strings."""
    if name == "coronet_users":
        is_valid = isinstance(value, Mapping) and all(isinstance(rules, str) and is_line(rules) for rules in value.values())
        return "" if is_valid else "a mapping from each user's name to one line of ACL rules"
    if name == "coronet_settings":
        return "" if isinstance(value, Mapping) else "a mapping from each directive to a value or a list of values"
    if name == "coronet_maxmemory":
        return "" if is_maxmemory(value) else MAXMEMORY
    # These two have the ranges of `coronet cluster`'s --timeout and --rate.
    if name == "coronet_timeout_seconds":
        return "" if str(value).isdecimal() and 1 <= int(value) <= 86400 else "a whole number from 1 to 86400"
    if name == "coronet_rebalance_rate":
        return "" if is_rate(value) else "a number from 0.001 to 1000000"
    if name == "coronet_placement":
        return "" if value in ("", "ring", "ranges") else "ring or ranges"
    if name == "coronet_remove_users":
        return "" if isinstance(value, (list, str)) else "a list of names"
    if isinstance(default, bool):
        return "" if str(value).lower() in BOOLEANS else "true or false"
    if isinstance(default, int):
        return "" if str(value).isdigit() else "a whole number"
    if isinstance(default, list):
        return "" if isinstance(value, list) else "a list"
    return "" if is_line(value) else "a single value"


def coronet_variable_problems(given: Mapping[str, Any], defaults: Mapping[str, Any]) -> list[str]:
    found: list[str] = []
    for name, value in given.items():
        if name not in defaults:
            similar = difflib.get_close_matches(name.lower().replace("-", "_"), list(defaults), n=1, cutoff=0.8)
            found.append(f"{name} is not a variable of this playbook." + (f" Did you mean {similar[0]}?" if similar else ""))
        elif kind := expected(name, value, defaults[name]):
            found.append(f"{name} must be {kind}.")
        elif name == "coronet_settings":
            found += setting_problems(value)
    return found


class FilterModule:
    def filters(self) -> dict[str, Callable[..., Any]]:
        return {"coronet_variable_problems": coronet_variable_problems}
