"""The cluster's plugins in a restore. A new control plane gets them first, so that it never starts without them."""

import base64
from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.types import Obj
from windlass.apis.resources import NODES
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import warn
from windlass.cli.local.rollout_default import Default
from windlass.errors import BackupError, WindlassError
from windlass.plugin.interfaces.restore import Restore
from windlass.plugin.interfaces.stored_objects import StoredObjects
from windlass_cluster.cluster import Cluster
from windlass_cluster.processes import ProcessTable
from windlass_cluster.rollouts import wire
from windlass_cluster.rollouts.directory import RolloutDir
from windlass_cluster.rollouts.machine import hosts
from windlass_cluster.rollouts.machine.journal import Journal
from windlass_cluster.rollouts.machine.plugin_sets import unpack_plugins
from windlass_cluster.rollouts.machine.step import Host
from windlass_cluster.rollouts.machine.wheels import download
from windlass_cluster.rollouts.model import File, Phase, Rollout, RolloutError
from windlass_cluster.rollouts.starting import install_plugins

ABANDONED = "a backup was restored that was taken during this rollout"


def restore_plugins(data_dir: DataDir, objects: StoredObjects) -> None:
    """Adopt the backup's choice about rollouts, and install its plugins. Call it once the options are restored."""
    host = _new_host(data_dir, objects)
    if host is None:
        return
    rollout = _rollout_in(objects)
    try:
        install_plugins(host, rollout, Journal())
    except (WindlassError, OSError) as error:
        warn(f"the cluster's plugins were not restored; this machine tries again once it runs: {error}")
    hosts.adopt_default(RolloutDir(data_dir), rollout)


def preview_plugins(preview: DataDir, restore: Restore) -> None:
    """Unpack the backup's plugins in a temporary data directory, so that their rules apply. Raises BackupError."""
    rollout = _rollout_in(restore.backup)
    host = _new_host(preview, restore.backup) if rollout.installed else None
    if host is None or not hosts.accepts_rollouts(host.cluster, RolloutDir(preview), rollout):
        return
    try:
        unpack_plugins(host, rollout.installed)
    except (WindlassError, OSError) as error:
        if restore.is_drill:  # the machine would install them later
            raise BackupError(f"the drill cannot load the cluster's plugins to silence them: {error}") from error
        restore.warnings.append(f"the cluster's plugins have no part in this plan: {error}")


def plugin_configurations(objects: StoredObjects) -> list[Obj]:
    """Return the sections that were installed with each of the cluster's plugins, for editing."""
    spec = (objects.get(wire.ROLLOUTS, wire.NAME) or {}).get("spec", {})
    plugins = [*spec.get("plugins", ()), *spec.get("previousPlugins", ())]
    return [plugin["config"] for plugin in plugins if plugin.get("config")]


def keep(restore: Restore) -> None:
    """Keep a rollout that was in progress from starting again, and name the plugins that go back."""
    rollout = _rollout_in(restore.objects)
    stored = restore.objects.get(wire.ROLLOUTS, wire.NAME)
    current = _rollout_in(restore.present) if restore.present else None
    if stored and rollout.is_active and current != rollout:
        stored["spec"] = wire.encode(replace(rollout, phase=Phase.ROLLED_BACK, turn="", message=ABANDONED))
        restore.notes.append(f"abandon the backup's unfinished rollout: {rollout.change.description}")
    if current is not None:
        before = {f"{plugin.name} {plugin.version}" for plugin in current.installed}
        after = {f"{plugin.name} {plugin.version}" for plugin in rollout.installed}
        restore.note("uninstall plugins", sorted(before - after))
        restore.note("install plugins", sorted(after - before))
    restore.keep_present(wire.REPORTS)


def forget_machines(restore: Restore) -> None:
    """Remove the machines' reports."""
    restore.remove_all(wire.REPORTS)


def _rollout_in(objects: StoredObjects) -> Rollout:
    return wire.rollout_of(objects.get(wire.ROLLOUTS, wire.NAME) or {})


def _new_host(data_dir: DataDir, objects: StoredObjects) -> Host | None:
    cluster = Cluster.load(data_dir)
    if cluster is None:
        return None
    directory = RolloutDir(data_dir)
    directory.record_default(Default.NEW)
    labels = {node: labels_of(objects.get(NODES, node) or {"metadata": {}}) for node, _ in cluster.identities()}
    fetch = partial(download, directory.downloads, partial(_chunks, objects))
    return Host(cluster, data_dir, ProcessTable(data_dir.run, data_dir.logs), fetch, lambda: labels)


def _chunks(objects: StoredObjects, file: File) -> Iterator[bytes]:
    for name in wire.chunk_names(file):
        chunk = objects.get(wire.CHUNKS, name)
        if not chunk:
            raise RolloutError(f"the backup lacks a part of {file.name}")
        yield base64.b64decode(chunk["data"])
