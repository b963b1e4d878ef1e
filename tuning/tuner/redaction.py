"""What an export leaves out. Of a file that can identify a host, only what the plan depends on is kept."""

import re
from collections.abc import Callable
from fnmatch import fnmatch

# udev names some devices after their MAC address or GUID: enx0c42a1b2c3d4, rocex0c42a10300b2c3d4.
_ADDRESS_IN_NAME = re.compile(r"(?<=[a-z]x)[0-9a-f]{12,}")


def _only(pattern: str) -> Callable[[str], str]:
    return lambda text: "\n".join(re.findall(pattern, text, re.MULTILINE))


def _routes(*address_columns: int) -> Callable[[str], str]:
    """Each address becomes all ones, unless it is zero as in a default route."""

    def without_addresses(line: str) -> str:
        if line.startswith("Iface"):
            return line
        fields = enumerate(line.split())
        return " ".join("f" * len(field) if column in address_columns and field.strip("0") else field for column, field in fields)

    return lambda text: "\n".join(dict.fromkeys(map(without_addresses, text.splitlines())))


def _interrupt_names(text: str) -> str:
    return "\n".join(f"{number}: {name}" for number, name in re.findall(r"^ *(\d+):.*[ \t](\S+)$", text, re.MULTILINE))


def _kernel_options(text: str) -> str:
    return _only(r"^CONFIG_RT_GROUP_SCHED=y$")(text) or ("# CONFIG_RT_GROUP_SCHED is not set" if text else "")


_FILTERS: dict[str, Callable[[str], str]] = {
    "read /proc/net/route": _routes(1, 2, 7),
    "read /proc/net/ipv6_route": _routes(0, 2, 4),
    "read /proc/cmdline": _only(r"(?<!\S)(?:isolcpus|nohz_full|rcu_nocbs)=\S+"),
    "read /proc/self/status": _only(r"^Cpus_allowed_list:.*"),
    "read /proc/interrupts": _interrupt_names,
    "read /boot/config-*": _kernel_options,
    "read /proc/config.gz": _kernel_options,
    "read /etc/systemd/*": _only(r"^Limit\w+=.*"),
    # The table without the hash key, with which one could aim traffic at one queue.
    "run ethtool -x *": _only(r"^ *\d+:(?: +\d+)+ *$"),
}


def answer(question: str, text: str) -> str:
    return next((keep(text) for pattern, keep in _FILTERS.items() if fnmatch(question, pattern)), text)


def names(text: str) -> str:
    """Numbers the devices that are named after an address, in the same order."""
    numbers = {address: number for number, address in enumerate(sorted(set(_ADDRESS_IN_NAME.findall(text))), 1)}
    return _ADDRESS_IN_NAME.sub(lambda found: f"{numbers[found[0]]:0{len(found[0])}}", text)
