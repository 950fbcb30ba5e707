"""What the helper and a starting machine share."""

import fcntl
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path

from windlass.cli.local.datadir import DataDir
from windlass.cli.local.rollout_default import Default
from windlass.config import load_config
from windlass.files import descriptor_of, make_directories
from windlass_cluster.cluster import Cluster
from windlass_cluster.processes import ProcessTable
from windlass_cluster.rollouts.directory import KEY, PLUGIN, SECTION, RolloutDir
from windlass_cluster.rollouts.machine.connection import Connection
from windlass_cluster.rollouts.machine.step import Host
from windlass_cluster.rollouts.machine.wheels import download
from windlass_cluster.rollouts.model import Change, Rollout, RolloutError


def build_host(cluster: Cluster, data_dir: DataDir, processes: ProcessTable, connection: Connection) -> Host:
    """Return the machine as a step sees it."""
    fetch = partial(download, RolloutDir(data_dir).downloads, connection.chunks)
    return Host(cluster, data_dir, processes, fetch, connection.labels)


def accepts_rollouts(cluster: Cluster, directory: RolloutDir, rollout: Rollout) -> bool:
    """Return whether the machine accepts rollouts, as its configuration file is now. Raises ConfigError."""
    config = load_config(Path(cluster.config) if cluster.config else None, {}).plugins
    is_loaded = PLUGIN not in config.blocked and (config.built_in is None or PLUGIN in config.built_in)
    section = config.config.get(SECTION, {})
    if directory.default is Default.NEW:
        section = {KEY: rollout.accepts_new_machines, **section}
    return is_loaded and directory.accepts(section)


def adopt_default(directory: RolloutDir, rollout: Rollout) -> None:
    """Give a new machine the cluster's choice. No later change of the object can opt it in."""
    if directory.default is Default.NEW:
        directory.record_default(Default.ACCEPT if rollout.accepts_new_machines else Default.REJECT)


def as_catch_up(rollout: Rollout) -> Rollout:
    """Return a rollout that installs the cluster's current plugins."""
    return replace(rollout, change=Change(settle_seconds=rollout.change.settle_seconds), plugins=rollout.installed)


def delete_downloads(directory: RolloutDir) -> None:
    """Delete the downloaded files, which steps have unpacked."""
    shutil.rmtree(directory.downloads, ignore_errors=True)


@contextmanager
def locked(directory: RolloutDir, *, waits: bool) -> Iterator[None]:
    """Keep other processes from changing the folder. Unless it `waits`, raises RolloutError if one is doing so."""
    make_directories(directory.root)
    with descriptor_of(directory.root) as descriptor:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | (0 if waits else fcntl.LOCK_NB))
        except BlockingIOError as error:
            raise RolloutError("a rollout is changing this machine; see `windlass status`") from error
        yield
