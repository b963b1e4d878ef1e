"""Which network interfaces are tuned: the hardware ports, also those below a bond, VLAN or bridge."""

from .machine import Machine

_NET = "/sys/class/net"
_IFF_UP = 0x1


def chosen(machine: Machine, names: list[str] | None) -> list[str]:
    """The ports behind the named interfaces, each once. Without names, every port that is enabled."""
    if not names:
        return [name for name in machine.names(_NET) if is_hardware(machine, name) and _is_enabled(machine, name)]
    return list(dict.fromkeys(port for name in names for port in _behind(machine, name)))


def are_up(machine: Machine, names: list[str] | None) -> bool:
    """Whether each named interface has an enabled port. Without names, whether the machine has one."""
    if not names:
        return bool(chosen(machine, None))
    try:
        return all(any(_is_enabled(machine, port) for port in _behind(machine, name) if machine.exists(f"{_NET}/{port}")) for name in names)
    except ValueError:
        # A bond or bridge that has no port yet.
        return False


def is_hardware(machine: Machine, name: str) -> bool:
    return machine.exists(f"{_NET}/{name}/device")


def has_link(machine: Machine, name: str) -> bool:
    return machine.read_or(f"{_NET}/{name}/operstate") != "down"


def below(machine: Machine, name: str) -> set[str]:
    """The interfaces that this one is stacked on, at any depth."""
    found: set[str] = set()
    waiting = [name]
    while waiting:
        lower = {entry.removeprefix("lower_") for entry in machine.names(f"{_NET}/{waiting.pop()}") if entry.startswith("lower_")}
        waiting += lower - found
        found |= lower
    return found


def _is_enabled(machine: Machine, name: str) -> bool:
    """Whether the port is set up, with or without a carrier. The carrier comes seconds after a boot or a link reset, and
    the layout must be the same before and after."""
    flags = machine.read_or(f"{_NET}/{name}/flags")
    return bool(int(flags, 16) & _IFF_UP) if flags else has_link(machine, name)


def _behind(machine: Machine, name: str) -> list[str]:
    """An interface with no port below it, such as a port or a container's veth, stands for itself."""
    lower = below(machine, name)
    if found := sorted(other for other in lower if is_hardware(machine, other)):
        return found
    if any(machine.exists(f"{_NET}/{other}/{kind}") for other in {name, *lower} for kind in ("bonding", "bridge")):
        raise ValueError(f"{name} leads to no hardware port")
    return [name]
