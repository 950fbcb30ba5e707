"""The C library, for the system calls that `os` lacks.

The process runtime's shim has its own handle, because it cannot afford to import `windlass`.
"""

import ctypes
import os
import signal

PR_SET_PDEATHSIG = 1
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
