"""What makes changes last: files of our own, each with our mark in its first line, removed by revert.

    /etc/sysctl.d/90-coronet.conf                        the sysctls that are ours
    /etc/systemd/system/coronet.service.d/90-tune.conf   the service's limits; coronet@.service.d has the same
    /etc/systemd/system/coronet-tune.service             applies the rest again at boot (cards and interrupts are
                                                         numbered anew then), wanted by multi-user.target

The journal knows what each file sets, line by line. An apply puts its own lines in, so those of earlier ones stay.

A link is never reset at boot: ring sizes and channels belong into the machine's own network configuration.
"""

import os
import shlex
import sys
from dataclasses import dataclass
from pathlib import Path

from . import access, journal as journals
from .journal import File, Journal, digest, durable_write, make_folders, remove_empty
from .machine import Machine, Refused
from .plan import CHANGE, HOLDS, Setting

MARK = "# Written by coronet's tuning/tune; `tune revert` removes it."
SYSCTL = "/etc/sysctl.d/90-coronet.conf"
UNIT = "/etc/systemd/system/coronet-tune.service"
WANTED = "/etc/systemd/system/multi-user.target.wants/coronet-tune.service"
_SYS = "file:/proc/sys/"
#: The exit status with which the unit asks systemd to run it again, because a NIC is not there yet.
TRY_AGAIN = os.EX_TEMPFAIL


@dataclass
class Again:
    """How the unit repeats an apply, in words of the command line: on what (cards, profiles), and with which choices
    (mode, siblings, CPUs). The same group on the same has one line, the latest."""

    where: list
    how: list


def lasting(journal: Journal, settings: list) -> list:
    """What --persist makes last: what is to be changed, what holds because we set it, and what holds now where a file of ours
    says something else."""
    known = {name for file in journal.files.values() for name in file.lines}
    return [
        setting for setting in settings
        if setting.state == CHANGE
        or setting.state == HOLDS and (journal.is_ours(setting.address, setting.current) or setting.address in known)]


def lines(journal: Journal, settings: list, again: Again) -> dict:
    """path -> name -> value: all that the files these settings live in have to say, earlier applies' lines included."""
    found = {}
    for setting in settings:
        for path, name, value in _lines(setting, again):
            if path not in found:
                found[path] = dict(journal.files.get(path, File()).lines)
            if setting.state == CHANGE:
                # To the end: at boot, too, the last change wins.
                found[path].pop(name, None)
            found[path][name] = value
    return found


def _lines(setting: Setting, again: Again) -> list:
    """(path, name, value) of each line that makes a setting last."""
    if setting.knob.way == "limit":
        return [(path, setting.knob.address, setting.wanted) for path in access.LIMITS]
    if setting.address.startswith(_SYS):
        return [(SYSCTL, setting.address, setting.wanted)]
    if setting.knob.resets_link:
        return []
    return [(UNIT, shlex.join(["--only", setting.knob.group, *again.where]), shlex.join(again.how))]


def texts(machine: Machine, files: dict) -> dict:
    """path -> text of those files that do not stand as they should. One that is not ours is `Refused`."""
    found = {path: _text(path, content) for path, content in files.items()}
    stale = {path: text for path, text in found.items() if not _stands(machine, path, text)}
    for path in stale:
        if machine.exists(path) and not machine.read_or(path).startswith(MARK):
            raise Refused(f"{path} exists and was not written by tune; nothing was changed")
    return stale


def _stands(machine: Machine, path: str, text: str) -> bool:
    return machine.read_or(path) == text.strip() and (path != UNIT or machine.path(WANTED).is_symlink())


def _text(path: str, content: dict) -> str:
    if path == UNIT:
        return _unit([f"--again={name} {value}" for name, value in content.items()])
    if path == SYSCTL:
        body = [f"{address.removeprefix(_SYS).replace('/', '.')} = {value}" for address, value in content.items()]
    else:
        body = ["[Service]", *(f"{name}={value}" for name, value in content.items())]
    return "\n".join([MARK, *body, ""])


def _unit(applies: list) -> str:
    script = Path(__file__).resolve().parents[1] / "tune"
    command = " ".join(_quoted(word) for word in [sys.executable, str(script), "apply", *applies])
    return (
        f"{MARK}\n[Unit]\nDescription=Tuning for coronet: cards, interrupts, memory\n"
        "Wants=network-online.target\nAfter=network-online.target systemd-sysctl.service\nBefore=coronet.service\n"
        "StartLimitIntervalSec=0\n\n"
        f"[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart={command}\n"
        # Status 1 is a setting that has failed, and would fail again.
        "Restart=on-failure\nRestartSec=5\nRestartPreventExitStatus=1\n\n"
        "[Install]\nWantedBy=multi-user.target\n")


def _quoted(word: str) -> str:
    return '"' + word.replace("\\", "\\\\").replace('"', '\\"').replace("%", "%%").replace("$", "$$") + '"'


def write(machine: Machine, journal: Journal, files: dict) -> list:
    """Makes the files say this, known to the journal on the disk before; gives the paths of those that did not yet."""
    stale = texts(machine, files)
    for path, content in files.items():
        _note(journal, path, content)
    journals.save(machine, journal)
    for path, text in stale.items():
        make_folders(machine, journal, path.rpartition("/")[0])
        durable_write(machine.path(path), text)
    if UNIT in stale:
        _enable(machine, journal)
    _tell_systemd(machine, stale)
    return sorted(stale)


def _note(journal: Journal, path: str, content: dict):
    file = journal.files.setdefault(path, File())
    file.lines = content
    # Earlier texts are still ours: a death may leave one of them there.
    written = digest(_text(path, content))
    file.ours = [earlier for earlier in file.ours if earlier != written] + [written]
    if path == UNIT:
        journal.files.setdefault(WANTED, File())


def _enable(machine: Machine, journal: Journal):
    make_folders(machine, journal, WANTED.rpartition("/")[0])
    link = machine.path(WANTED)
    if not link.is_symlink():
        link.symlink_to("../coronet-tune.service")


def remove(machine: Machine, journal: Journal, force: bool) -> list:
    """Removes our files. Those that somebody changed stay (unless forced) and are returned, with the reason."""
    drift, removed = [], []
    for path, file in list(journal.files.items()):
        target = machine.path(path)
        if not os.path.lexists(target):
            del journal.files[path]
            continue
        if not force and _was_changed(target, file):
            drift.append((path, "modified since apply; use --force to remove it"))
            continue
        target.unlink()
        removed.append(path)
        del journal.files[path]
    _tell_systemd(machine, removed)
    remove_empty(machine, journal.folders)
    return drift


def standing(machine: Machine, journal: Journal) -> list:
    """(path, "ours", "changed" or "gone") of each file of ours."""
    found = []
    for path, file in journal.files.items():
        target = machine.path(path)
        there = os.path.lexists(target)
        found.append((path, "gone" if not there else "changed" if _was_changed(target, file) else "ours"))
    return found


def _was_changed(target: Path, file: File) -> bool:
    if target.is_symlink():
        return os.readlink(target) != "../coronet-tune.service"
    return digest(target.read_text()) not in file.ours


def _tell_systemd(machine: Machine, paths):
    if any(path.startswith("/etc/systemd/") for path in paths) and machine.exists("/run/systemd/system"):
        try:
            machine.run("systemctl", "daemon-reload")
        except Refused as error:
            print(f"systemctl daemon-reload failed: {error}", file=sys.stderr)
