"""`tune apply`: record, write, read back.

The order, and why:
1. lock; what the last boot took away is forgotten;
2. every original into the journal and onto the disk: from here on a death can be undone;
3. the clock for link-resetting changes, before the link may be gone;
4. write each value and read it back: what counts is what the kernel took;
5. with --persist, files for what was taken and for what was ours before.
"""

from . import access, journal as journals, persist, undo
from .journal import Journal
from .machine import Absent, Machine, Refused
from .persist import Again
from .plan import CHANGE, Setting, Wishes
from .report import line


def apply(machine: Machine, settings: list, wishes: Wishes, confirm_within: float, again: Again) -> int:
    """Applies what is to be changed; gives the number of settings that failed. `settings` is called with the lock
    held, so that what is recorded is what is there."""
    with journals.session(machine) as journal:
        for entry in journal.forget_last_boot(machine.boot):
            print(f"the last boot undid {access.title(entry.address)}")
        found = settings()
        lasting = persist.lasting(journal, found) if wishes.persist else []
        # A file that is somebody else's is refused here, before the first change.
        persist.texts(machine, persist.lines(journal, lasting, again))
        changes = [setting for setting in found if setting.state == CHANGE]
        failed = _change(machine, journal, changes, confirm_within) if changes else []
        taken = [setting for setting in lasting if setting not in failed]
        made = persist.write(machine, journal, persist.lines(journal, taken, again))
        for path in made:
            print(f"  wrote    {path}")
        if not changes and not made:
            print("nothing to change")
        journals.save(machine, journal)
    return len(failed)


def _change(machine: Machine, journal: Journal, changes: list, confirm_within: float) -> list:
    """Gives the settings that the machine did not take."""
    values = [setting for setting in changes if setting.knob.way != "limit"]
    for setting in values:
        journal.remember(setting.address, setting.knob.name, setting.raw, setting.wanted)
    resetting = [setting.address for setting in changes if setting.knob.resets_link]
    if resetting:
        undo.begin(machine, journal, resetting, confirm_within)
    journals.save(machine, journal)
    if resetting:
        clock = undo.start(machine, journal.pending, confirm_within)
        print(f"undone in {confirm_within:g} s unless you run `tune confirm`: {', '.join(map(access.title, resetting))} ({clock})")
    failed = [setting for setting in values if not _set(machine, journal, setting)]
    if any(":channels:" in setting.address and setting not in failed for setting in changes):
        print("the NIC's queue count changed: run apply once more to configure the new queues")
    return failed


def _set(machine: Machine, journal: Journal, setting: Setting) -> bool:
    """One value: written, read back, told. False when the machine did not take it."""
    try:
        access.write(machine, setting.address, setting.wanted)
        taken = access.read(machine, setting.address)
    except Absent as reason:
        print(line("skipped", setting, str(reason)))
        return True
    except Refused as reason:
        print(line("FAILED", setting, str(reason)))
        return False
    if taken == setting.wanted:
        print(line("set", setting))
        return True
    journal.entry(setting.address).ours.append(taken)
    journals.save(machine, journal)
    print(line("FAILED", setting, f"the kernel set {taken} instead"))
    return False
