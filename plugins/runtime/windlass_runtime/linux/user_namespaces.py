"""A pod's user namespace, in which the IDs from 0 are the host's IDs from `first_id`. Standard library only.

The namespace owns the pod's network, IPC and UTS namespaces, so a container's capabilities apply to those and to
nothing else. A container's root file system is built with the host's privileges, from mounts that map the IDs of their
files. Its process enters the namespace only then, which also locks those mounts.
"""

import contextlib
import os
import stat
from collections.abc import Sequence
from pathlib import Path

from windlass_runtime.linux import syscalls as sys_

IDS = 65_536
"""`IDS_PER_POD` of the runtime's interface, which a shim cannot import."""
OLDEST_KERNEL = (6, 3)
"""The first that maps the IDs of a tmpfs, such as the volume with a ServiceAccount's token."""
LIMIT = Path("/proc/sys/user/max_user_namespaces")


def are_available() -> bool:
    """Return whether this machine can run pods in user namespaces."""
    return sys_.kernel_version() >= OLDEST_KERNEL and LIMIT.exists() and int(LIMIT.read_text()) > 0


def create(first_id: int) -> int:
    """Return a descriptor of a new namespace. Raises OSError.

    Only a process inside can create it, and only one outside can map its IDs. So a child holds it for a moment.
    """
    (result, result_writer) = os.pipe()
    (release, release_writer) = os.pipe()
    child = os.fork()
    if child == 0:
        try:
            os.close(release_writer)
            os.write(result_writer, bytes([_try_unshare()]))
            os.read(release, 1)
        finally:
            os._exit(0)
    os.close(result_writer)
    try:
        with sys_.describing(f"cannot create a user namespace with the host's IDs from {first_id}"):
            if number := int.from_bytes(os.read(result, 1)):
                raise OSError(number, os.strerror(number))
            for name in ("uid_map", "gid_map"):
                Path(f"/proc/{child}/{name}").write_text(f"0 {first_id} {IDS}")
            return of_process(child)
    finally:
        for descriptor in (result, release, release_writer):
            os.close(descriptor)
        os.waitpid(child, 0)


def _try_unshare() -> int:
    try:
        sys_.unshare(sys_.CLONE_NEWUSER)
    except OSError as error:
        return error.errno or 1
    return 0


def of_process(pid: int) -> int:
    """Return a descriptor of a process's namespace. Raises OSError."""
    return os.open(f"/proc/{pid}/ns/user", os.O_RDONLY | os.O_CLOEXEC)


def map_mount(mounted: int, namespace: int) -> None:
    """Make a cloned mount show its files' owners as IDs of a namespace. Raises OSError."""
    try:
        sys_.map_mount(mounted, namespace)
    except OSError as error:
        raise OSError(
            f"hostUsers: false needs a file system that supports idmapped mounts ({error.strerror})"
        ) from error


def create_files_as(first_id: int) -> None:
    """Make the namespace's root the owner of the files that this process creates. It keeps the host's privileges."""
    sys_.set_file_system_ids(first_id)
    held = sys_.permitted_capabilities()
    sys_.set_capabilities(held, held)  # the change has cleared those that concern files


def enter(namespace: int) -> None:
    """Enter a namespace, with all capabilities in it and none on the host. Call `become_root` next. Raises OSError."""
    # Until then this process has the host's user ID 0, so the pod must not be able to trace it.
    sys_.prctl(sys_.PR_SET_DUMPABLE, 0)
    with contextlib.suppress(OSError):  # `become` does it too, but the pod can use up its own users' quota of keys
        sys_.new_session_keyring()
    sys_.enter(namespace, sys_.CLONE_NEWUSER)


def become_root() -> None:
    """Exchange the host's IDs for those of the namespace's root. Raises OSError."""
    os.setgroups([])
    os.setresgid(0, 0, 0)
    os.setresuid(0, 0, 0)


def join(namespace: int, first_id: int, streams: Sequence[int]) -> None:
    """Become the root of a namespace, and the owner of the pipes among the standard `streams`. Raises OSError."""
    for descriptor in streams:
        if stat.S_ISFIFO(os.fstat(descriptor).st_mode):
            os.fchown(descriptor, first_id, first_id)
    enter(namespace)
    become_root()
