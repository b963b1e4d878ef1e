"""The systemd.link file that keeps a NIC's channels and ring sizes across boots. `tune` prints it, and the operator installs it.

udev applies only the first file that matches a NIC. The new file therefore repeats everything that the present one sets, above all
how the NIC is named, and its own name sorts directly before the present one's.
"""

import re
from pathlib import PurePosixPath

from . import drivers
from .machine import Absent, Machine, Refused
from .plan import Setting

#: What systemd.link calls the settings that reset a link.
_KEYS = {"channels combined": "CombinedChannels", "rings rx": "RxBufferSize", "rings tx": "TxBufferSize"}
#: A drop-in in a later directory hides one of the same name in an earlier directory.
_DIRECTORIES = [f"{prefix}/systemd/network" for prefix in ("/lib", "/usr/lib", "/usr/local/lib", "/run", "/etc")]


def advice(machine: Machine, settings: list[Setting]) -> list[str]:
    """The lines to print: a whole file for each NIC on which one of the settings resets the link."""
    ports: dict[str, dict[str, str]] = {}
    for setting in settings:
        if setting.knob.resets_link and setting.knob.address in _KEYS:
            ports.setdefault(setting.address.split(":")[1], {})[_KEYS[setting.knob.address]] = setting.wanted
    lines = []
    for port, values in ports.items():
        try:
            name, text = _file(machine, port, values)
        except Absent as reason:
            lines.append(f"  advice   {port}: its queues and ring sizes last until the next boot, and no systemd.link file "
                         f"can be given for it: {reason}")
            continue
        lines.append(f"  advice   {port}: to keep these after a boot, save this whole systemd.link file as /etc/systemd/network/{name}")
        lines += [f"           {line}" for line in text]
    return lines


def _file(machine: Machine, port: str, values: dict[str, str]) -> tuple[str, list[str]]:
    """The file's name and its lines."""
    index = machine.read_or(f"/sys/class/net/{port}/ifindex")
    udev = dict(re.findall(r"^E:(\w+)=(.*)", machine.read_or(f"/run/udev/data/n{index}"), re.MULTILINE))
    if present := udev.get("ID_NET_LINK_FILE"):
        stem, link, others = PurePosixPath(present).stem, *_sections(machine, present)
    else:
        stem, link, others = "10", [f"Name={port}"], []
    link = [line for line in link if line.partition("=")[0].strip() not in values] + [f"{key}={value}" for key, value in values.items()]
    # "-" sorts before the "." of ".link". A file that this advice has made earlier is replaced.
    suffix = f"-coronet-{port}"
    return f"{stem.removesuffix(suffix)}{suffix}.link", ["[Match]", *_match(machine, port, udev), "[Link]", *link, *others]


def _sections(machine: Machine, path: str) -> tuple[list[str], list[str]]:
    """Of a file and its drop-ins: the lines of [Link], and the sections that are neither that nor [Match]."""
    folders = [f"{directory}/{PurePosixPath(path).name}.d" for directory in _DIRECTORIES]
    drop_ins = {name: f"{folder}/{name}" for folder in folders for name in machine.names(folder) if name.endswith(".conf")}
    link: list[str] = []
    others: list[str] = []
    for source in [path, *(drop_ins[name] for name in sorted(drop_ins))]:
        text = re.sub(r"^\s*[#;].*\n?", "", machine.read(source), flags=re.MULTILINE).replace("\\\n", " ")
        section = ""
        for line in filter(None, map(str.strip, text.splitlines())):
            if line.startswith("["):
                section = line
            if section == "[Link]" and line != section:
                link.append(line)
            elif section not in ("", "[Match]", "[Link]"):
                others.append(line)
    return link, others


def _match(machine: Machine, port: str, udev: dict[str, str]) -> list[str]:
    """Conditions that only this port meets. Its name is not set yet at boot, and a bond or VLAN shares its current address."""
    if address := _permanent_address(machine, port):
        # A paravirtual NIC can have the address of the virtual function below it.
        driver = udev.get("ID_NET_DRIVER") or drivers.name(machine, port)
        return [f"PermanentMACAddress={address}", *([f"Driver={driver}"] if driver else [])]
    if "ID_PATH" in udev:
        return [f"Path={udev['ID_PATH']}"]
    raise Absent("it has neither a permanent MAC address nor a device path to match")


def _permanent_address(machine: Machine, port: str) -> str:
    """Empty if the port has none, or ethtool cannot show it."""
    try:
        found = re.search(r"(?:[0-9a-f]{2}:){5,}[0-9a-f]{2}", machine.run("ethtool", "-P", port))
    except Refused:
        return ""
    return found[0] if found and found[0].strip("0:") else ""
