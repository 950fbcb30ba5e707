"""Keep other commands from starting or stopping processes while one changes the store or the machine's role.

An API server that `windlass up` started in the middle of a conversion would acknowledge writes that are never copied.
The lock is a `flock` on the data directory, which the kernel releases however the command ends.
"""

import fcntl
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import progress
from windlass.errors import ConfigError
from windlass.files import descriptor_of
from windlass_cluster.cluster import Cluster


@contextmanager
def changing(cluster: Cluster, data_dir: DataDir) -> Iterator[None]:
    """Exclude other commands, after waiting for those that run. Raises ConfigError if they have changed `cluster`."""
    with descriptor_of(data_dir.root) as directory:
        if not _try_lock(directory, fcntl.LOCK_EX):
            progress(f"Waiting for another windlass command that uses {data_dir.root}")
            fcntl.flock(directory, fcntl.LOCK_EX)
        if Cluster.load(data_dir) != cluster:
            raise ConfigError(f"another command has changed {data_dir.cluster_file}; run this one again")
        yield


@contextmanager
def unchanged(data_dir: DataDir) -> Iterator[None]:
    """Keep a change from starting. Raises ConfigError if one is in progress."""
    if not data_dir.cluster_file.exists():
        yield
        return
    with descriptor_of(data_dir.root) as directory:
        if not _try_lock(directory, fcntl.LOCK_SH):
            raise ConfigError(
                f"`windlass convert`, `demote` or `encrypt-secrets` is changing {data_dir.root}; "
                "try again when it has finished"
            )
        yield


@contextmanager
def restarting(data_dir: DataDir) -> Iterator[None]:
    """Make `wait_for_restarts` wait. The lock is on `logs`, because the supervisor holds one on `run`."""
    data_dir.logs.mkdir(mode=0o700, exist_ok=True)
    with descriptor_of(data_dir.logs) as directory:
        fcntl.flock(directory, fcntl.LOCK_SH)
        try:
            yield
        finally:
            fcntl.flock(directory, fcntl.LOCK_UN)  # a forked child would keep the lock


def wait_for_restarts(data_dir: DataDir) -> None:
    """Wait until no `windlass restart` runs, which would start the processes that the caller is about to stop."""
    with suppress(FileNotFoundError), descriptor_of(data_dir.logs) as directory:
        if not _try_lock(directory, fcntl.LOCK_EX):
            progress("Waiting for `windlass restart` to finish")
            fcntl.flock(directory, fcntl.LOCK_EX)


def _try_lock(descriptor: int, mode: int) -> bool:
    try:
        fcntl.flock(descriptor, mode | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True
