"""Plans and knobs in words: the plan's lines, `explain`, the README's tables."""

from itertools import groupby

from . import access
from .plan import CHANGE, HOLDS, MISSING, PRINTED, REFUSED, SKIPPED, Setting
from .profile import MODES, Knob

_WORDS = {CHANGE: "change", HOLDS: "ok", SKIPPED: "skipped", REFUSED: "REFUSED", PRINTED: "advice", MISSING: "MISSING"}


def line(word: str, setting: Setting, reason: str = "") -> str:
    """One setting: what happens to it, where, from what to what, why not."""
    name = access.title(setting.address) if setting.address else setting.knob.name
    values = dict.fromkeys(value for value in (setting.current, setting.wanted) if value)
    change = f": {' -> '.join(values)}" if values else ""
    return f"  {word:<8} {name}{change}" + (f"  ({reason})" if reason else "")


def print_plan(settings: list, everything: bool):
    """The plan, group by group, with the first sentence of each knob's reason. What is already set is only counted,
    unless everything is asked for."""
    shown = [setting for setting in settings if everything or setting.state != HOLDS]
    for group, members in groupby(shown, lambda setting: setting.knob.group):
        print(group)
        for knob, values in groupby(members, lambda setting: setting.knob):
            states = set()
            for setting in values:
                print(line(_WORDS[setting.state], setting, setting.reason))
                states.add(setting.state)
            if states - {HOLDS, SKIPPED}:
                print(f"           why: {knob.why.partition('. ')[0].rstrip('.')}.")
    print(f"\n{summary(settings)}")


def summary(settings: list) -> str:
    counts = [(word, sum(setting.state == state for setting in settings)) for state, word in (
        (CHANGE, "to change"), (HOLDS, "already set"), (REFUSED, "refused"), (MISSING, "missing"),
        (SKIPPED, "skipped"), (PRINTED, "to consider by hand"))]
    return ", ".join(f"{count} {word}" for word, count in counts if count) or "no settings selected"


def print_knob(knob: Knob, settings: list):
    """What a profile says of a knob, and how it stands on this machine."""
    print(f"{knob.name}  ({knob.group}; {knob.scope})")
    print(f"  set by    {_place(knob)}")
    differs = len(set(knob.values.values())) > 1
    for mode in MODES if differs else MODES[:1]:
        print(f"  value     {knob.value(mode)}" + (f"  (mode {mode})" if differs else ""))
    for title, text in (("what", knob.what), ("why", knob.why), ("measured", knob.measured), ("undo", knob.undo.replace("`", ""))):
        print(f"  {title:<9} {text}")
    if knob.resets_link:
        print("  warning   resets the link: on the default route's NIC this needs --allow-link-reset")
    print("  on this machine")
    for setting in settings:
        if setting.state == PRINTED:
            print(f"    advice   {setting.wanted}")
        else:
            print("  " + line(_WORDS[setting.state], setting, setting.reason))


def _place(knob: Knob) -> str:
    places = {
        "file": knob.address, "ethtool": f"ethtool, {knob.address}", "limit": f"{' and '.join(access.LIMITS)}, {knob.address}",
        "print": "you (advice only)"}
    return places[knob.way]


def tables(knobs: list) -> str:
    """The README's tables: one a group, one row a knob."""
    lines = []
    for group in dict.fromkeys(knob.group for knob in knobs):
        lines += [f"### {group}", "", "| Setting | Value | Meaning |", "|---|---|---|"]
        for knob in knobs:
            if knob.group == group:
                lines.append(f"| {' | '.join(_row(knob))} |")
        lines.append("")
    return "\n".join(lines)


def _row(knob: Knob) -> list:
    values = f"`{knob.value('throughput')}`"
    for before, mode in zip(MODES, MODES[1:]):
        if knob.value(mode) != knob.value(before):
            values += f"; {mode}: `{knob.value(mode)}`"
    flags = " (advice only)" if knob.way == "print" else " (resets the link)" if knob.resets_link else ""
    has_figures = any(character.isdigit() for character in knob.measured) and not knob.measured.startswith("Not measured")
    meaning = f"{knob.what} {knob.measured}" if has_figures else knob.what
    return [cell.replace("|", "\\|") for cell in (f"`{knob.name}`{flags}", values, meaning)]
