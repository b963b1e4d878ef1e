"""Changes that a NIC's driver refuses: their likely causes, and the record that keeps `plan` and `check` from asking for them again.

The record is a file beside the journal and not a part of it, so that an older `tune` can still read the journal.
"""

import json

from . import drivers
from .journal import FOLDER, durable_write
from .machine import Absent, Machine, Refused

_FILE = f"{FOLDER}/refused.json"

#: The complaint about a change that has succeeded without an effect.
IGNORED = "the driver kept the old value"

#: By ethtool's complaint.
_CAUSES = {
    IGNORED: "the NIC or the hypervisor probably lacks this feature",
    "not supported": "the driver does not let this be changed",
    "resource busy": "another feature, such as XDP or a traffic class, probably uses the queues",
    "cannot allocate memory": "the driver probably lacks memory for the buffers",
    "indirection table": "a custom RSS table probably uses the queues that would go; `ethtool -X NIC default` resets it",
    "ntuple": "a flow rule probably uses the queues that would go; `ethtool -n NIC` lists the rules",
    "invalid argument": "the driver probably does not take this value with the NIC's other settings",
}


def cause(machine: Machine, address: str, error: Refused) -> str | None:
    """Why the driver has probably refused a write. None if the error is not a driver's refusal, such as a missing permission."""
    complaint = str(error).lower()
    if address.startswith("file:/proc/irq/") and complaint.endswith(("input/output error", "operation not permitted")):
        return "the kernel probably manages this interrupt for the driver"
    if not address.startswith("ethtool:") or "not permitted" in complaint or "permission denied" in complaint:
        return _CAUSES["not supported"] if isinstance(error, Absent) and address.startswith("file:/sys/class/net/") else None
    known = (text for words, text in _CAUSES.items() if words in complaint)
    return _rdma(machine, address) or next(known, "the kernel's log may have the driver's reason")


def _rdma(machine: Machine, address: str) -> str:
    """Intel's ice keeps its channels while an RDMA driver is bound to the port. Empty for any other setting or port."""
    if not address.endswith(":channels:combined"):
        return ""
    port = address.split(":")[1]
    if drivers.name(machine, port) != "ice" or not machine.names(f"/sys/class/net/{port}/device/infiniband"):
        return ""
    return "ice keeps its channels while RDMA is active; unload and blacklist the module irdma if you do not use RDMA"


def standing(machine: Machine, address: str, wanted: str) -> str | None:
    """Why this change was refused when it was last tried. None if it was not, or if the cause has gone since."""
    record = _load(machine).get(address)
    if record is None or record["rdma"] != _rdma(machine, address) or record["wanted"] != wanted:
        return None
    return record["reason"]


def record(machine: Machine, address: str, wanted: str, reason: str) -> None:
    """The caller holds the journal's lock."""
    _save(machine, _load(machine) | {address: {"wanted": wanted, "reason": reason, "rdma": _rdma(machine, address)}})


def forget(machine: Machine, address: str) -> None:
    """The caller holds the journal's lock."""
    records = _load(machine)
    if records.pop(address, None):
        _save(machine, records)


def forget_all(machine: Machine) -> None:
    _save(machine, {})


def _load(machine: Machine) -> dict[str, dict[str, str]]:
    try:
        records = json.loads(machine.read_or(_FILE, "{}"))
        return {address: {name: fields[name] for name in ("wanted", "reason", "rdma")} for address, fields in records.items()}
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise ValueError(f"{_FILE} cannot be understood ({error}); remove it, and the changes in it are tried again") from None


def _save(machine: Machine, records: dict[str, dict[str, str]]) -> None:
    if records:
        durable_write(machine.path(_FILE), json.dumps(records, indent=1))
    else:
        machine.path(_FILE).unlink(missing_ok=True)
