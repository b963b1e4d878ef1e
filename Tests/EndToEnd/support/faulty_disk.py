"""A folder on a disk with faults: a FUSE file system that passes everything on to another folder.

    with FaultyDisk(tmp_path) as disk:
        disk.fail_syncs(); disk.slow_syncs(0.5); disk.heal()

Runs itself as a program of Debian's Python, which has python3-fusepy. Needs root and /dev/fuse.
"""

import ctypes
import errno
import os
import subprocess
import sys
import time
from pathlib import Path

PYTHON = "/usr/bin/python3"


def is_possible() -> bool:
    return os.path.exists("/dev/fuse") and os.geteuid() == 0


class FaultyDisk:
    def __init__(self, folder, program=(__file__,)):
        self.program = program
        self.back = Path(folder) / "back"
        self.path = Path(folder) / "faulty"
        self.process = None
        self.holds = 0

    def __enter__(self):
        self.back.mkdir()
        self.path.mkdir()
        self._set("")
        self.process = subprocess.Popen([PYTHON, *self.program, str(self.back), str(self.path)])
        for _ in range(200):
            if os.path.ismount(self.path):
                return self
            time.sleep(0.05)
        raise AssertionError("the faulty disk does not come up")

    def __exit__(self, *_):
        self.heal()
        subprocess.run(["umount", "-l", self.path], capture_output=True)
        try:
            self.process.wait(10)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait(10)

    def fail_syncs(self):
        self._set("eio 0")

    def slow_syncs(self, seconds: float):
        self._set(f"slow {seconds}")

    def hold(self, operation: str):
        """Each "sync" or "read" of an increment that begins from now on waits for the next setting. Earlier ones go on."""
        self.holds += 1
        self._set(f"hold-{operation} {self.holds}")

    def is_holding(self) -> bool:
        """Whether the latest `hold` has stopped an operation."""
        return (self.back / f".held-{self.holds}").exists()

    def fail_opens(self, ending: str):
        """Of files that are there and whose names end so; new ones are made all the same."""
        self._set(f"no-opens {ending}")

    def take_calls(self) -> list:
        """The writes, syncs and renames since the last time, in order: [operation, name] or ["rename", old, new]."""
        path = self.back / ".calls"
        calls = [line.split() for line in path.read_text().splitlines()] if path.exists() else []
        path.unlink(missing_ok=True)
        return calls

    def heal(self):
        self._set("")

    def _set(self, fault: str):
        """In one step, so that no operation slips through between two faults."""
        (self.back / ".next-fault").write_text(fault)
        (self.back / ".next-fault").replace(self.back / ".fault")


def serve(back: str, path: str):
    from fusepy import FUSE, FuseOSError, Operations

    def wait_if_held(operation, name):
        fault = Path(back, ".fault").read_text()
        if fault.startswith(f"hold-{operation} ") and name.endswith(".incr.aof"):
            Path(back, f".held-{fault.split()[1]}").touch()
            while Path(back, ".fault").read_text() == fault:
                time.sleep(0.01)

    def note(*words):
        with open(Path(back, ".calls"), "a") as calls:
            print(*words, file=calls)

    class Through(Operations):
        """Each call on the folder behind, and the fault of the moment at each sync."""

        def there(self, name):
            return back + name

        def getattr(self, name, handle=None):
            try:
                facts = os.lstat(self.there(name))
            except OSError as error:
                raise FuseOSError(error.errno)
            return {key: getattr(facts, key) for key in (
                "st_mode", "st_nlink", "st_size", "st_ctime", "st_mtime", "st_atime", "st_uid", "st_gid")}

        def readdir(self, name, handle):
            return [".", "..", *os.listdir(self.there(name))]

        def create(self, name, mode, info=None):
            return os.open(self.there(name), os.O_RDWR | os.O_CREAT, mode)

        def open(self, name, flags):
            words = Path(back, ".fault").read_text().split()
            if words and words[0] == "no-opens" and name.endswith(words[1]):
                raise FuseOSError(errno.EIO)
            return os.open(self.there(name), flags)

        def read(self, name, count, offset, handle):
            wait_if_held("read", name)
            return os.pread(handle, count, offset)

        def write(self, name, data, offset, handle):
            note("write", name)
            return os.pwrite(handle, data, offset)

        def truncate(self, name, length, handle=None):
            os.truncate(self.there(name), length)

        def fsync(self, name, data_only, handle):
            wait_if_held("sync", name)
            words = Path(back, ".fault").read_text().split()
            if words and words[0] == "slow":
                time.sleep(float(words[1]))
            elif words and words[0] == "eio" and name.endswith(".incr.aof"):
                raise FuseOSError(errno.EIO)
            os.fdatasync(handle)
            note("sync", name)
            return 0

        def release(self, name, handle):
            return os.close(handle)

        def mkdir(self, name, mode):
            os.mkdir(self.there(name), mode)

        def unlink(self, name):
            os.unlink(self.there(name))

        def rmdir(self, name):
            os.rmdir(self.there(name))

        def rename(self, old, new):
            note("rename", old, new)
            os.rename(self.there(old), self.there(new))

        def fsyncdir(self, name, data_only, handle):
            note("sync", name)
            return 0

        def chmod(self, name, mode):
            os.chmod(self.there(name), mode)

    ctypes.CDLL(None).prctl(1, 15)  # goes when its parent goes
    FUSE(Through(), path, foreground=True)


if __name__ == "__main__":
    serve(sys.argv[1], sys.argv[2])
