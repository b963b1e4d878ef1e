"""Runs a program to which the kernel refuses system calls: forbid.py CALL[,CALL...] PROGRAM [argument ...]

A call with a `!` before it ends the process.
"""

import ctypes
import errno
import os
import platform
import struct
import sys

# Numbers of x86-64, then of ARM.
CALLS = {"io_uring_setup": (425, 425), "io_uring_enter": (426, 426), "sched_setaffinity": (203, 122),
         "sched_setscheduler": (144, 119), "io_uring_register": (427, 427), "epoll_pwait2": (441, 441),
         "mbind": (237, 235), "get_mempolicy": (239, 236), "set_mempolicy": (238, 237), "sched_setattr": (314, 274),
         "sched_setparam": (142, 118), "setpriority": (141, 140)}
PR_SET_NO_NEW_PRIVS, PR_SET_SECCOMP, SECCOMP_MODE_FILTER = 38, 22, 2
LOAD_WORD, JUMP_IF_EQUAL, RETURN = 0x20, 0x15, 0x06
ALLOW, REFUSE, KILL = 0x7FFF0000, 0x00050000, 0x80000000


def forbid(call: str):
    """For this process and all it becomes: the call fails with EPERM."""
    number = CALLS[call.lstrip("!")][platform.machine() != "x86_64"]
    action = KILL if call.startswith("!") else REFUSE | errno.EPERM
    steps = [(LOAD_WORD, 0, 0, 0), (JUMP_IF_EQUAL, 0, 1, number), (RETURN, 0, 0, action), (RETURN, 0, 0, ALLOW)]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    program = ctypes.create_string_buffer(struct.pack("HxxxxxxQ", len(steps), ctypes.addressof(code)))
    library = ctypes.CDLL(None, use_errno=True)
    for arguments in ((PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), (PR_SET_SECCOMP, SECCOMP_MODE_FILTER, program, 0, 0)):
        if library.prctl(*arguments) != 0:
            raise OSError(ctypes.get_errno(), "prctl")


if __name__ == "__main__":
    for name in sys.argv[1].split(","):
        forbid(name)
    os.execvp(sys.argv[2], sys.argv[2:])
