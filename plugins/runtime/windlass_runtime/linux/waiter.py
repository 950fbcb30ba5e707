"""The waiter: a static program of some 200 bytes that is a container's parent. Standard library only.

    wait4(-1, &status, 0, NULL); write(1, &status, 4); close(1); for (;;) pause();

Only a parent learns an exit status, and a pipe needs a reader or its writer gets SIGPIPE. The waiter does these two
jobs in a few pages of memory. It never reads the descriptors that it inherits: other processes open them through /proc.
"""

import os
import struct
from collections.abc import Sequence
from pathlib import Path

from windlass_runtime.linux import elf, programs

NAME = "waiter"
STATUS = struct.Struct("=i")
_X86 = (
    "bfffffffff 4889e6 31d2 4531d2 b83d000000 0f05"  # wait4(-1, rsp, 0, 0)
    "bf01000000 ba04000000 b801000000 0f05"  # write(1, rsp, 4)
    "b803000000 0f05"  # close(1)
)
_ARM = (
    *(0x92800000, 0x910003E1, 0xD2800002, 0xD2800003, 0xD2802088, 0xD4000001),  # wait4(-1, sp, 0, 0)
    *(0xD2800020, 0xD2800082, 0xD2800808, 0xD4000001),  # write(1, sp, 4)
    *(0xD2800020, 0xD2800728, 0xD4000001),  # close(1)
)
_CODE = {"x86_64": bytes.fromhex(_X86), "aarch64": struct.pack(f"<{len(_ARM)}I", *_ARM)}


def program(machine: str) -> bytes:
    """Assemble the program for a machine as `uname -m` names it. Raises KeyError for an unknown one."""
    return elf.pausing_after(_CODE[machine], machine)


def install(state_dir: Path) -> None:
    """Write the program, unless it is intact. Raises OSError."""
    programs.install(state_dir / NAME, program(os.uname().machine), 0o700)


def run(state_dir: Path, container_id: str, *, status: int, held: Sequence[int]) -> None:
    """Become the waiter, which writes to `status` and keeps `held` open. Never returns; raises OSError."""
    os.dup2(status, 1)
    for descriptor in held:
        os.set_inheritable(descriptor, True)
    os.execve(state_dir / NAME, ["windlass-shim", container_id], {})  # noqa: S606 - our own program, no shell
