"""The filter `coronet_variable_problems`: mistakes in the names and types of the operator's variables. Pure."""

import difflib
from collections.abc import Callable, Mapping
from typing import Any

BOOLEANS = ("true", "false", "yes", "no", "on", "off", "1", "0")


def is_line(value: object) -> bool:
    return isinstance(value, (str, int, float)) and "\n" not in str(value).strip()


def expected(name: str, value: Any, default: object) -> str:
    """What the variable should be, or nothing if it is that. An INI inventory and `-e` give most values as strings."""
    if name == "coronet_users":
        is_valid = isinstance(value, Mapping) and all(isinstance(rules, str) and is_line(rules) for rules in value.values())
        return "" if is_valid else "a mapping from each user's name to one line of ACL rules"
    if name == "coronet_settings":
        is_valid = isinstance(value, Mapping) and all(
            isinstance(item, (str, int, float))
            for setting in value.values() for item in (setting if isinstance(setting, list) else [setting]))
        return "" if is_valid else "a mapping from each directive to a value or a list of values"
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
    found = []
    for name, value in given.items():
        if name not in defaults:
            similar = difflib.get_close_matches(name.lower(), list(defaults), n=1, cutoff=0.8)
            found.append(f"{name} is not a variable of this playbook." + (f" Did you mean {similar[0]}?" if similar else ""))
        elif kind := expected(name, value, defaults[name]):
            found.append(f"{name} must be {kind}.")
    return found


class FilterModule:
    def filters(self) -> dict[str, Callable[..., Any]]:
        return {"coronet_variable_problems": coronet_variable_problems}
