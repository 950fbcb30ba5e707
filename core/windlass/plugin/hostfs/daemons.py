"""Start a process that pods depend on, such as the server of a file system."""

from contextlib import AbstractContextManager

from windlass.serving import oom


def starting_daemon() -> AbstractContextManager[None]:
    """Protect the processes that are started in a `with` block as Windlass's servers are when memory runs out.

    Any other process that a server starts counts as a command, which the kernel kills first.
    """
    return oom.starting_daemon()
