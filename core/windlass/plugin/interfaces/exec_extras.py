"""What `pods/exec` offers beyond Kubernetes, and the optional methods of a runtime for it.

A request names one of these commands as its program. A server that lacks the command then fails to find that program,
whereas it would ignore a parameter. Policies and the audit log see an ordinary exec.
"""

from collections.abc import AsyncIterator, Sequence
from typing import Protocol, runtime_checkable

from windlass.plugin.interfaces.runtime import ContainerStream

AS_USER_COMMAND = "as-user.windlass.dev"
"""With the arguments `USER[:GROUP] PROGRAM...`, runs a program as that user."""
ARCHIVE_COMMAND = "archive.windlass.dev"
"""With the argument `PATH`, prints a tar archive of that path, also if the container has exited."""
PROCESSES_COMMAND = "processes.windlass.dev"
"""Prints the container's processes as JSON."""


@runtime_checkable
class UserSwitching(Protocol):
    """Optional for a runtime: commands as another user than the container's."""

    async def exec_as(
        self, container_id: str, user: str, command: Sequence[str], *, stdin: bool, tty: bool
    ) -> ContainerStream:
        """Do as `exec` does, as `USER[:GROUP]`. The names are the container's, and a number is never a name."""
        ...


@runtime_checkable
class ArchiveReading(Protocol):
    """Optional for a runtime: the files of a container, which may have exited."""

    def read_archive(self, container_id: str, path: str) -> AsyncIterator[bytes]:
        """Yield a tar archive whose members start with the path's last name. Raises RuntimeDriverError."""
        ...
