"""The plan as it is shown before `apply`: for the queues that a NIC will have once its channels are changed.

`apply` does not use the forecast. A driver may refuse the change, so `apply` reads the NIC again and plans for the queues that it finds.
"""

from dataclasses import replace

from . import drivers, plan
from .machine import Machine
from .plan import Setting, Wishes
from .profile import Knob
from .topology import Card, Topology

_CHANNELS = "channels combined"


def settings(machine: Machine, topology: Topology, knobs: list[Knob], wishes: Wishes) -> list[Setting]:
    channels = plan.settings(machine, topology, [knob for knob in knobs if knob.address == _CHANNELS], wishes)
    counts = {setting.address.split(":")[1]: int(setting.wanted) for setting in channels if setting.state == plan.CHANGE}
    cards = [_with_queues(card, counts[card.name]) if card.name in counts else card for card in topology.cards]
    found: list[Setting] = plan.settings(machine, replace(topology, cards=cards), knobs, wishes)
    for setting in found:
        if setting.knob.address == _CHANNELS and setting.state == plan.CHANGE:
            setting.reason = "the plan lists only the queues that stay; apply reads the NIC again and places all that it then has"
    return found


def _with_queues(card: Card, count: int) -> Card:
    # An RSS table that leaves queues out today shows the hardware's limit.
    hashed = len(card.rss_queues) if len(card.rss_queues) < card.receive_queues else drivers.RSS_QUEUES_MAX.get(card.driver, count)
    # Nobody knows the IRQ numbers of added queues yet.
    added = [(queue, None) for queue in range(card.receive_queues, count) if card.interrupts and queue not in dict(card.interrupts)]
    return replace(
        card, receive_queues=count, send_queues=count, rss_queues=frozenset(range(min(count, hashed))),
        interrupts=(*((queue, irq) for queue, irq in card.interrupts if queue < count), *added))
