"""`tune export`: plans for a host in every mode, and records what the host answers. `exported.py` reads the result."""

import json
import sys
from collections.abc import Callable
from typing import Any, TypeVar

from . import exported, plan, ports, profile, realtime, redaction, refusals, topology
from .machine import Absent, Machine, Refused
from .profile import Knob

Answer = TypeVar("Answer")


class Recorder(Machine):
    def __init__(self, root: str):
        super().__init__(root)
        self.answers: dict[str, Any] = {}

    def _record(self, question: str, ask: Callable[..., Answer], *arguments: str) -> Answer:
        try:
            answer = ask(*arguments)
        except Refused as error:
            self.answers[question] = {"absent" if isinstance(error, Absent) else "refused": str(error)}
            raise
        self.answers[question] = redaction.answer(question, answer) if isinstance(answer, str) else answer
        return answer

    def read(self, path: str) -> str:
        return self._record(f"read {path}", super().read, path)

    def link_name(self, path: str) -> str:
        return self._record(f"link {path}", super().link_name, path)

    def run(self, name: str, *arguments: str) -> str:
        return self._record(" ".join(["run", name, *arguments]), super().run, name, *arguments)

    def exists(self, path: str) -> bool:
        return self._record(f"exists {path}", super().exists, path)

    def names(self, folder: str) -> list[str]:
        return self._record(f"names {folder}", super().names, folder)

    def glob(self, pattern: str) -> list[str]:
        return self._record(f"glob {pattern}", super().glob, pattern)


def text(root: str, knobs: list[Knob], nics: list[str] | None, cgroup: str) -> str:
    """The export. It serves the default NICs and cpuset, these `nics` and this `cgroup`, and any other option of a plan."""
    machine = Recorder(root)
    # A plan asks for these only with some CPUs or options.
    realtime.kernel_obstacle(machine)
    machine.read_or("/proc/cmdline")
    machine.exists(plan.IRQBALANCE)
    for name in machine.names("/sys/class/net"):
        for interface in {name, *ports.below(machine, name)}:
            for kind in ("device", "bonding", "bridge"):
                machine.exists(f"/sys/class/net/{interface}/{kind}")
    for chosen_nics, chosen_cgroup in [(None, "")] + [(nics, cgroup)] * bool(nics or cgroup):
        try:
            _plan(machine, topology.read(machine, chosen_nics, cgroup=chosen_cgroup), knobs)
        except (Refused, ValueError) as error:
            print(f"tune: a plan fails on this host, and will fail from the export: {error}", file=sys.stderr)
    content = {"format": exported.FORMAT, "version": exported.VERSION, "answers": dict(sorted(machine.answers.items()))}
    return redaction.names(json.dumps(content, indent=1))


def _plan(machine: Machine, shape: topology.Topology, knobs: list[Knob]) -> None:
    for mode in profile.MODES:
        for setting in plan.settings(machine, shape, knobs, plan.Wishes(mode)):
            # With other CPUs, a value that holds now may be one to change.
            refusals.standing(machine, setting.address, setting.wanted)
