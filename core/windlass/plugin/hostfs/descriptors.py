"""Linux's descriptors for processes, and for files in memory.

Python's own functions for these depend on the headers that it was built with, and conda's and uv's builds lack them.
"""

import ctypes
import os

from windlass.libc import checked, libc

P_PIDFD = 3
"""The first argument of `os.waitid` for a descriptor from `pidfd_open`."""
_PIDFD_SEND_SIGNAL = ctypes.c_long(424)
_PIDFD_OPEN = ctypes.c_long(434)
_MFD_CLOEXEC = 1


def pidfd_open(pid: int) -> int:
    """Return a descriptor that becomes readable when a process exits. Raises ProcessLookupError and OSError."""
    return checked(libc.syscall(_PIDFD_OPEN, pid, 0), f"open process {pid}")


def pidfd_send_signal(descriptor: int, number: int) -> None:
    """Signal a process, never a later one with its ID. Raises ProcessLookupError and OSError."""
    checked(libc.syscall(_PIDFD_SEND_SIGNAL, descriptor, number, None, 0), f"send signal {number}")


def memfd_create(name: str) -> int:
    """Return a descriptor of a new file that is never written to a file system. Raises OSError."""
    return checked(libc.memfd_create(os.fsencode(name), _MFD_CLOEXEC), f"create {name} in memory")
