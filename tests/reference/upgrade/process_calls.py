"""Gives 0.6.0 the calls that conda's and uv's Pythons lack, so that the tests can run it on any Python 3.14."""

import ctypes
import os
import signal

libc = ctypes.CDLL(None, use_errno=True)


def checked(result):
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def spawn(path, arguments, environment, *, setsid=False, real=os.posix_spawnp, **options):
    if setsid:
        return real("setsid", ["setsid", path, *arguments[1:]], environment, **options)
    return real(path, arguments, environment, **options)


os.posix_spawn = os.posix_spawnp = spawn
os.P_PIDFD = 3
os.pidfd_open = lambda pid, flags=0: checked(libc.syscall(434, pid, flags))
os.memfd_create = lambda name, flags=1: checked(libc.memfd_create(os.fsencode(name), flags))
signal.pidfd_send_signal = lambda descriptor, number: checked(libc.syscall(424, descriptor, number, None, 0))
