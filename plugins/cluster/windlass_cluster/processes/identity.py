"""Give a forked process its own command line and environment in /proc, where `ps` and Windlass's commands read them."""

import ctypes
import mmap
import os
import struct
from collections.abc import Mapping, Sequence
from pathlib import Path

from windlass.libc import checked, libc

PR_SET_MM = 35
PR_SET_MM_MAP = 14
"""Unlike the other forms of PR_SET_MM, this one needs no capability."""
MEMORY_MAP = struct.Struct("11QPIi")
"""The kernel's `struct prctl_mm_map`: eleven addresses, the auxiliary vector and its size, and the executable."""
_regions: list[mmap.mmap] = []
"""The kernel reads them for as long as the process lives."""


def show_as(command: Sequence[str], environment: Mapping[str, str]) -> None:
    """Replace /proc/self/cmdline and /proc/self/environ. Raises OSError without CONFIG_CHECKPOINT_RESTORE."""
    arguments = _place(command)
    variables = _place([f"{name}={value}" for name, value in environment.items()])
    # The call sets all addresses at once, so the others are copied. The numbers are those in proc_pid_stat(5).
    fields = dict(enumerate(Path("/proc/self/stat").read_bytes().rpartition(b")")[2].split(), start=3))
    code_range = (int(fields[26]), int(fields[27]))
    data_range = (int(fields[45]), int(fields[46]))
    heap_start = int(fields[47])
    stack_start = int(fields[28])
    sbrk = ctypes.CFUNCTYPE(ctypes.c_size_t, ctypes.c_ssize_t)(("sbrk", libc))
    heap_end = sbrk(0)
    addresses = (*code_range, *data_range, heap_start, heap_end, stack_start, *arguments, *variables)
    packed = MEMORY_MAP.pack(*addresses, 0, 0, -1)  # the auxiliary vector and the executable stay as they are
    size = ctypes.c_ulong(len(packed))
    unused = ctypes.c_ulong(0)
    checked(libc.prctl(PR_SET_MM, ctypes.c_ulong(PR_SET_MM_MAP), packed, size, unused), "set the command line")


def _place(words: Sequence[str]) -> tuple[int, int]:
    """Copy strings into memory of their own, and return where they start and end."""
    text = b"".join(os.fsencode(word) + b"\0" for word in words)
    region = mmap.mmap(-1, len(text) + 1, flags=mmap.MAP_PRIVATE)
    region.write(text)
    _regions.append(region)
    start = ctypes.addressof(ctypes.c_char.from_buffer(region))
    return start, start + len(text)
