"""Turns a sandbox's process into the pause program, without privileges that a pod could abuse. Standard library only.

Dropping its capabilities is not enough: the kernel lets a process trace another of the same user that has no more
capabilities than itself, so a container's root could take it over. The program is therefore unreadable for its user,
which makes it not dumpable (prctl(2)). Against pods with SYS_PTRACE, its root is an otherwise empty read-only
directory.
"""

import os
from pathlib import Path

from windlass_runtime.linux import capabilities, programs, user_namespaces
from windlass_runtime.linux import syscalls as sys_

FOLDER = "sandbox-root"
NAME = "pause"


def install(state_dir: Path, program: bytes, *, isolated: bool) -> None:
    """Write the program, unless it is intact. Raises OSError."""
    folder = state_dir / FOLDER
    folder.mkdir(exist_ok=True, mode=0o700)
    programs.install(folder / NAME, program, 0o100 if isolated else 0o700)


def mount_root(state_dir: Path, user_namespace: int | None) -> int:
    """Return a descriptor of the program's root. It is mounted nowhere, so no `..` leads out. Raises OSError."""
    root = sys_.clone_mount(str(state_dir / FOLDER))
    sys_.set_mount(root, readonly=True)
    if user_namespace is not None:
        user_namespaces.map_mount(root, user_namespace)
    return root


def run(state_dir: Path, root: int | None) -> None:
    """Execute the program, and confine it if it has a `root`. Never returns; raises OSError."""
    folder = state_dir / FOLDER
    if root is not None:
        _confine(root)
        folder = Path("/")
    os.execv(folder / NAME, [f"/{NAME}"])  # noqa: S606 - our own program, no shell


def _confine(root: int) -> None:
    os.fchdir(root)
    os.chroot(".")
    capabilities.confine(())
    # Permitted until the exec, so that no container can trace us. Not effective, so that the program is unreadable.
    sys_.set_capabilities(sys_.permitted_capabilities(), 0)
    sys_.no_new_privileges()
