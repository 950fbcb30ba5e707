"""The process that carries out a machine's part of a rollout. The supervisor restarts it until it has finished."""

import fcntl
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress

from windlass.cli.local.datadir import DataDir
from windlass.config.cluster_plugins import FILE_VARIABLE, NODE_VARIABLE
from windlass.config.interpreter import OWN_PYTHON
from windlass.files import descriptor_of
from windlass_cluster.processes.table import ProcessTable

HELPER = "rollout"
HELPER_COMMAND = (OWN_PYTHON, "-X", "windlass_previous", "-P", "-m", "windlass_cluster.rollouts.machine")
"""During an upgrade, `-X` selects the release that the machine had before."""
GRACE_SECONDS = 5.0


def start_helper(data_dir: DataDir) -> None:
    """Start the helper unless it runs, without the cluster's plugins. Raises WindlassError."""
    processes = ProcessTable(data_dir.run, data_dir.logs)
    try:
        processes.start(HELPER, [*HELPER_COMMAND, str(data_dir.root)], {FILE_VARIABLE: "", NODE_VARIABLE: ""})
    finally:
        processes.disconnect()


def stop_helper(processes: ProcessTable) -> None:
    """Stop the helper, which would start stopped processes again. Its journal lets it continue later."""
    if processes.get(HELPER):
        processes.stop(HELPER, GRACE_SECONDS)


@contextmanager
def helper_paused(data_dir: DataDir, processes: ProcessTable) -> Iterator[None]:
    """Stop the helper, and hold its lock. The manager or an agent may start another, which then does nothing."""
    stop_helper(processes)
    with ExitStack() as held:
        # Without the folder, the helper has no work. A command that has the lock keeps it waiting too.
        with suppress(FileNotFoundError, BlockingIOError):
            descriptor = held.enter_context(descriptor_of(data_dir.cluster_plugins.parent))
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        try:
            yield
        finally:
            stop_helper(processes)
