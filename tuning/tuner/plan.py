"""What would be changed, and what not and why: profiles against the machine, as values. Reads only."""

import re
from dataclasses import dataclass, replace

from . import access, computed, cpulist, directives, layout, polling, ports, realtime, refusals, values
from .computed import Place
from .machine import Absent, Machine, natural_order
from .profile import Knob
from .topology import Topology

CHANGE, HOLDS, SKIPPED, REFUSED, PRINTED = "change", "holds", "skipped", "refused", "printed"
#: There is nothing to set where there must be something; `check` and `apply` fail.
MISSING = "missing"
#: Exists while irqbalance runs.
IRQBALANCE = "/run/irqbalance"


@dataclass
class Setting:
    """One value of one knob. `state` says what apply does about it, `reason` why nothing."""

    knob: Knob
    address: str
    #: As the machine spells it, to be written back; `current` is its one form, to be compared.
    raw: str = ""
    current: str = ""
    wanted: str = ""
    state: str = CHANGE
    reason: str = ""


@dataclass
class Wishes:
    """What was asked for on the command line."""

    mode: str = "throughput"
    groups: tuple = ()
    allow_link_reset: bool = False
    persist: bool = False
    siblings: str = "interrupts"
    keep_links: bool = False
    #: Whether a change that a driver has refused before is tried again.
    retries: bool = False


def settings(machine: Machine, topology: Topology, knobs: list, wishes: Wishes) -> list:
    """Every setting of every knob asked for, in the order in which they are applied."""
    roles = layout.decide(topology, wishes.siblings)
    obstacle = polling.obstacle(machine, topology, roles) if wishes.mode == "polling" else ""
    if obstacle:
        wishes = replace(wishes, mode="latency")
    found = [
        setting for knob in knobs if not wishes.groups or knob.group in wishes.groups
        for setting in _of_knob(machine, topology, roles, wishes, knob)]
    for setting in found:
        if obstacle and setting.state in (HOLDS, PRINTED) and setting.knob.value("polling") != setting.knob.value("latency"):
            setting.state, setting.reason, setting.wanted = SKIPPED, obstacle, ""
    return found


def _of_knob(machine: Machine, topology: Topology, roles: layout.Layout, wishes: Wishes, knob: Knob) -> list[Setting]:
    if knob.address == directives.ADDRESS:
        return [_directive(machine, knob, topology, roles, wishes.mode)]
    if knob.way == "print":
        return [_printed(machine, knob, topology, roles)]
    found = [_judged(machine, topology, roles, wishes, Setting(knob, address), place) for address, place in _places(machine, topology, knob)]
    if "{irq}" in knob.address:
        return _without_interrupts(machine, topology, knob) + found
    reason = "no NIC found" if "{" in knob.address or knob.way == "ethtool" else "not available on this machine"
    return found or [Setting(knob, "", state=SKIPPED, reason=reason)]


def _without_interrupts(machine: Machine, topology: Topology, knob: Knob) -> list[Setting]:
    """A line for each NIC that has no interrupt to place. It is a failure if none has one, unless all are virtual."""
    if not topology.cards:
        return [Setting(knob, "", state=MISSING, reason="no NIC found, so no interrupt is placed")]
    bare = [card.name for card in topology.cards if not card.interrupts]
    fails = len(bare) == len(topology.cards) and any(ports.is_hardware(machine, name) for name in bare)
    return [Setting(knob, "", state=MISSING if fails else SKIPPED, reason=f"no queue interrupts found for {name}") for name in bare]


def _directive(machine: Machine, knob: Knob, topology: Topology, roles: layout.Layout, mode: str) -> Setting:
    if not topology.cards:
        return Setting(knob, "", state=SKIPPED, reason="no NIC found")
    line = directives.line(knob.value(mode), topology, roles)
    if line == realtime.LINE and (reason := realtime.obstacle(machine, roles, mode)):
        return Setting(knob, "", state=SKIPPED, reason=reason)
    return Setting(knob, "", wanted=line, state=PRINTED)


def _printed(machine: Machine, knob: Knob, topology: Topology, roles) -> Setting:
    """Advice, unless the machine already follows it or cannot."""
    text = knob.value("throughput")
    if "{shards}" in text and not set(topology.cpus) - set(roles.shards):
        return Setting(knob, "", state=SKIPPED, reason="every CPU runs a shard, so none can be isolated")
    setting = Setting(knob, "", wanted=text.replace("{shards}", cpulist.text(roles.shards)), state=PRINTED)
    if knob.address.startswith("/"):
        found = {machine.read_or(path) for path in _paths(machine, knob.address)} - {""}
        if not found:
            return Setting(knob, "", state=SKIPPED, reason="not available on this machine")
        setting.current = ", ".join(sorted(found))
    elif "{shards}" in text and set(setting.wanted.split()) <= set(machine.read_or("/proc/cmdline").split()):
        setting.current = setting.wanted
    if setting.current == setting.wanted:
        setting.state = HOLDS
    return setting


def _places(machine: Machine, topology: Topology, knob: Knob) -> list:
    """(address, place) for each value of a knob: one, or one a card, a queue, an interrupt, a CPU."""
    if knob.way == "limit":
        return [(f"limit:{knob.address}", Place())]
    if knob.way == "ethtool":
        kind, name = knob.address.split()
        return [(f"ethtool:{card.name}:{kind}:{name}", Place(card)) for card in topology.cards]
    if "{irq}" in knob.address:
        return [
            (f"file:{knob.address.replace('{irq}', str(number))}", Place(card, queue))
            for card in topology.cards for queue, number in card.interrupts if number is not None]
    if "{nic}" in knob.address:
        return [
            (f"file:{path}", Place(card, _queue(path)))
            for card in topology.cards for path in _paths(machine, knob.address.replace("{nic}", card.name))
            if card.has_queue(_queue(path))]
    return [(f"file:{path}", Place()) for path in _paths(machine, knob.address)]


def _paths(machine: Machine, path: str) -> list:
    return sorted(machine.glob(path), key=natural_order) if "*" in path else [path]


def _queue(path: str) -> int:
    match = re.search(r"/[rt]x-(\d+)/", path)
    return int(match[1]) if match else 0


def _judged(machine: Machine, topology: Topology, roles, wishes: Wishes, setting: Setting, place: Place) -> Setting:
    """Finds the current and the wanted value, and what is to be done."""
    try:
        setting.raw = access.read_raw(machine, setting.address)
        setting.current = access.canonical(setting.address, setting.raw)
        value = setting.knob.value(wishes.mode)
        if value.startswith("layout "):
            value = computed.compute(value.removeprefix("layout "), topology, roles, place)
        most = access.most(machine, setting.address)
        if most is not None and value.isdigit():
            value = str(min(int(value), most))
        setting.wanted = access.canonical(setting.address, values.wanted(value, setting.current, most))
        _check_offered(machine, setting)
    except Absent as reason:
        setting.state, setting.reason = SKIPPED, str(reason)
        return setting
    if setting.wanted == setting.current:
        setting.state = HOLDS
    elif not wishes.retries and (refusal := refusals.standing(machine, setting.address, setting.wanted)):
        setting.state, setting.reason = SKIPPED, f"refused before, and `tune apply` tries again: {refusal}"
    elif setting.knob.way == "limit" and not wishes.persist:
        setting.state, setting.reason = SKIPPED, "needs --persist, which writes a systemd drop-in"
    elif setting.knob.resets_link and wishes.keep_links:
        setting.state, setting.reason = SKIPPED, f"resets the link of {place.card.name}, which --keep-links forbids"
    elif setting.knob.resets_link and place.card.carries_default_route and not wishes.allow_link_reset:
        setting.state = REFUSED
        setting.reason = f"resets the link of {place.card.name}, which carries the default route: needs --allow-link-reset"
    return setting


def _check_offered(machine: Machine, setting: Setting):
    """Where the kernel lists what it offers, what it does not list is not asked for."""
    if not setting.knob.needs or setting.wanted == setting.current:
        return
    path = setting.address.partition(":")[2]
    needs = setting.knob.needs if setting.knob.needs.startswith("/") else f"{path.rpartition('/')[0]}/{setting.knob.needs}"
    if setting.wanted not in machine.read(needs).replace("[", "").replace("]", "").split():
        raise Absent(f"{needs} does not offer {setting.wanted}")
