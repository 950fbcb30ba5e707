"""How a sandbox's process becomes the pause program, with nothing that a pod could want. Standard library only.

Dropping its capabilities alone would make things worse: the kernel lets a process trace another of the same user that has no
more capabilities than itself, so a container's root could take it over. Hence the program cannot be read by who runs it, which
makes it not dumpable (prctl(2)); and for pods with SYS_PTRACE, its root is a read-only folder with nothing else in it.
"""

import os
from pathlib import Path

from windlass_runtime.linux import capabilities
from windlass_runtime.linux import syscalls as sys_

FOLDER, NAME = "sandbox-root", "pause"


def install(state_dir: Path, program: bytes, *, isolated: bool) -> None:
    """Put the program in its place, unless it is there."""
    path = state_dir / FOLDER / NAME
    if not path.exists():
        path.parent.mkdir(exist_ok=True, mode=0o700)
        path.write_bytes(program)
    path.chmod(0o100 if isolated else 0o700)


def run(state_dir: Path, *, isolated: bool) -> None:
    """Turn into the program. Never returns; raises OSError."""
    folder = state_dir / FOLDER
    if isolated:
        _confine(folder)
        folder = Path("/")
    os.execv(folder / NAME, [f"/{NAME}"])  # noqa: S606 - our own program, no shell


def _confine(folder: Path) -> None:
    root = sys_.clone_mount(str(folder))  # mounted nowhere, so no `..` leads out
    sys_.set_mount(root, readonly=True)
    os.fchdir(root)
    os.chroot(".")
    capabilities.confine(())
    # Permitted until the exec, so that no container can trace us. Not effective, so that the program is unreadable.
    sys_.set_capabilities(sys_.permitted_capabilities(), 0)
    sys_.no_new_privileges()
