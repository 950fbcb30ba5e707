"""The processes of containers, as the node sees them."""

from contextlib import suppress

from windlass.aio import readable
from windlass.plugin.hostfs.descriptors import pidfd_open, pidfd_send_signal
from windlass.plugin.hostfs.files import read_or_empty
from windlass_runtime.linux import syscalls as sys_


def belongs_to(pid: int, container_id: str) -> bool:
    """Return whether a process is in the cgroup of a container or sandbox.

    The pid that a runtime reports may have been reused, or be that of gVisor or a virtual machine, which outlive a
    container.
    """
    return container_id in read_or_empty(f"/proc/{pid}/cgroup")


async def wait_exit(pid: int, container_id: str, *, send: int = 0) -> bool:
    """Send a signal, if any, and wait until a container's process has exited. Return False if the pid is not its."""
    with suppress(OSError), sys_.closing(pidfd_open(pid)) as process:
        if belongs_to(pid, container_id):  # after the open, so that the descriptor is of the process checked here
            if send:
                pidfd_send_signal(process, send)
            await readable(process)
            return True
    return False
