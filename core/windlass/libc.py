"""The C library, for the system calls that `os` lacks in some or all builds of Python.

The process runtime's shim has its own handle, because it cannot afford to import `windlass`.
"""

import ctypes
import os
import signal

PR_SET_PDEATHSIG = 1
P_PIDFD = 3
"""The first argument of `os.waitid` for a descriptor from `pidfd_open`."""
_PIDFD_SEND_SIGNAL = ctypes.c_long(424)
_PIDFD_OPEN = ctypes.c_long(434)
_MFD_CLOEXEC = 1
libc = ctypes.CDLL(None, use_errno=True)


def checked(result: int, action: str) -> int:
    """Return the result of a call.

    If it is negative, raise OSError with the call's errno and a message about `action`.
    """
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, f"{action}: {os.strerror(number)}")
    return result


def die_with_parent() -> None:
    """Have the kernel kill this process when the thread that started it exits. Only Linux can."""
    if hasattr(libc, "prctl"):
        libc.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


def pidfd_open(pid: int) -> int:
    """Return a descriptor that becomes readable when a process exits. Raises ProcessLookupError and OSError."""
    return checked(libc.syscall(_PIDFD_OPEN, pid, 0), f"open process {pid}")


def pidfd_send_signal(descriptor: int, number: int) -> None:
    """Signal a process, never a later one with its ID. Raises ProcessLookupError and OSError."""
    checked(libc.syscall(_PIDFD_SEND_SIGNAL, descriptor, number, None, 0), f"send signal {number}")


def memfd_create(name: str) -> int:
    """Return a descriptor of a new file that is never written to a file system. Raises OSError."""
    return checked(libc.memfd_create(os.fsencode(name), _MFD_CLOEXEC), f"create {name} in memory")
