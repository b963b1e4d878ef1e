"""`tune apply`: record, write, read back.

The order, and why:
1. lock; what the last boot took away is forgotten;
2. every original into the journal and onto the disk: from here on a death can be undone;
3. the clock for link-resetting changes, before the link may be gone;
4. write each value and read it back: what counts is what the kernel took, and what a driver refuses is skipped;
5. a NIC that was reconfigured may have new queues and interrupts: plan again, and repeat 2 and 4 for them;
6. with --persist, files for what was taken and for what was ours before.
"""

from . import access, journal as journals, link_files, persist, refusals, resets, undo
from .journal import Journal
from .machine import Absent, Machine, Refused
from .persist import Again
from .plan import CHANGE, MISSING, SKIPPED, Setting, Wishes
from .report import line


def apply(machine: Machine, settings: list, wishes: Wishes, confirm_within: float, again: Again) -> int:
    """Applies what is to be changed; gives the number of settings that failed. `settings` is called with the lock
    held, so that what is recorded is what is there."""
    with journals.session(machine) as journal:
        for entry in journal.forget_last_boot(machine.boot):
            print(f"the last boot undid {access.title(entry.address)}")
        found = settings()
        # A file that is somebody else's is refused here, before the first change.
        persist.texts(machine, persist.lines(journal, persist.lasting(journal, found) if wishes.persist else [], again))
        changes = [setting for setting in found if setting.state == CHANGE]
        with resets.keeping_queues(machine, journal) as lost:
            failed = _change(machine, journal, [setting for setting in changes if not _follows_queues(setting)], confirm_within)
        if any(setting.knob.way == "ethtool" for setting in changes):
            found = [setting for setting in found if not _follows_queues(setting)] + list(filter(_follows_queues, settings()))
        queues = [setting for setting in found if setting.state == CHANGE and _follows_queues(setting)]
        failed += _change(machine, journal, queues, confirm_within)
        failed += [setting for setting in found if setting.state == MISSING]
        taken = [setting for setting in persist.lasting(journal, found) if setting not in failed] if wishes.persist else []
        made = persist.write(machine, journal, persist.lines(journal, taken, again))
        for path in made:
            print(f"  wrote    {path}")
        for advice in link_files.advice(machine, taken):
            print(advice)
        if not changes and not made and not failed:
            print("nothing to change")
        journals.save(machine, journal)
    return len(failed) + len(lost)


def _follows_queues(setting: Setting) -> bool:
    """Whether the setting's place or value can depend on what ethtool has made of a NIC."""
    return setting.knob.way == "file" and setting.knob.group in ("nic", "irq") and not setting.knob.resets_link


def _change(machine: Machine, journal: Journal, changes: list, confirm_within: float) -> list:
    """Gives the settings that the machine did not take."""
    if not changes:
        return []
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
    return [setting for setting in values if not _set(machine, journal, setting)]


def _set(machine: Machine, journal: Journal, setting: Setting) -> bool:
    """One value: written, read back, told. False when it has failed. One that a driver refuses becomes SKIPPED instead."""
    try:
        access.write(machine, setting.address, setting.wanted)
        taken = access.read(machine, setting.address)
        if setting.knob.way == "ethtool" and taken == setting.current:
            raise Refused(refusals.IGNORED)
    except Refused as error:
        if cause := refusals.cause(machine, setting.address, error):
            setting.state, setting.reason = SKIPPED, f"{error}; {cause}"
            refusals.record(machine, setting.address, setting.wanted, setting.reason)
            print(line("skipped", setting, setting.reason))
            return True
        print(line("skipped" if isinstance(error, Absent) else "FAILED", setting, str(error)))
        return isinstance(error, Absent)
    refusals.forget(machine, setting.address)
    if taken == setting.wanted:
        print(line("set", setting))
        return True
    journal.entry(setting.address).ours.append(taken)
    journals.save(machine, journal)
    print(line("FAILED", setting, f"the kernel set {taken} instead"))
    return False
