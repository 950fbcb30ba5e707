"""Starts a daemon that outlives its parent.

`os.posix_spawn` cannot start a session if Python was built for a glibc before 2.26, as conda's and uv's builds are.
"""

import ctypes
import os
from collections.abc import Iterable, Mapping, Sequence
from contextlib import ExitStack

from windlass.libc import libc

_SETSIGDEF = 0x04
_SETSIGMASK = 0x08
_SETSID = 0x80
_Opaque = ctypes.c_uint64 * 128
"""Zeroed memory that is large enough for a signal set, and for each of the structures of `posix_spawn`."""


def spawn_in_session(
    command: Sequence[str], environment: Mapping[str, str], streams: Mapping[int, int], closed: Iterable[int] = ()
) -> int:
    """Start a command in a new session, with no signal blocked or ignored. Return its pid. Raises OSError.

    `streams` maps the child's descriptors to ours. The child does not inherit those in `closed`.
    """

    def check(number: int) -> None:
        if number:
            raise OSError(number, os.strerror(number), command[0])

    with ExitStack() as cleanup:
        actions = _Opaque()
        check(libc.posix_spawn_file_actions_init(actions))
        cleanup.callback(libc.posix_spawn_file_actions_destroy, actions)
        for target, source in streams.items():
            check(libc.posix_spawn_file_actions_adddup2(actions, source, target))
        for descriptor in closed:
            check(libc.posix_spawn_file_actions_addclose(actions, descriptor))

        attributes = _Opaque()
        check(libc.posix_spawnattr_init(attributes))
        cleanup.callback(libc.posix_spawnattr_destroy, attributes)
        signals = _Opaque()
        check(libc.posix_spawnattr_setsigmask(attributes, signals))
        libc.sigfillset(signals)
        check(libc.posix_spawnattr_setsigdefault(attributes, signals))
        flags = _SETSID | _SETSIGDEF | _SETSIGMASK
        check(libc.posix_spawnattr_setflags(attributes, flags))

        pid = ctypes.c_int()
        arguments = _strings(command)
        variables = _strings([f"{name}={value}" for name, value in environment.items()])
        check(libc.posix_spawnp(ctypes.byref(pid), arguments[0], actions, attributes, arguments, variables))
        return pid.value


def _strings(texts: Sequence[str]) -> ctypes.Array[ctypes.c_char_p]:
    """Return an array that ends with NULL. Raises ValueError for a text that C would cut short."""
    encoded = [os.fsencode(text) for text in texts]
    if any(b"\0" in text for text in encoded):
        raise ValueError("embedded null byte")
    return (ctypes.c_char_p * (len(encoded) + 1))(*encoded)
