"""Give a new control plane the plugins in a backup, so that its API server never starts without them."""

import base64
from collections.abc import Iterator, Mapping
from functools import partial
from typing import IO

import orjson

from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.scheme import Resource
from windlass.apimachinery.types import Obj
from windlass.apis.resources import NODES
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import warn
from windlass.cli.local.rollout_default import Default
from windlass.errors import WindlassError
from windlass.store.backup.format import BackupReader
from windlass_cluster.cluster import Cluster
from windlass_cluster.processes import ProcessTable
from windlass_cluster.rollouts import wire
from windlass_cluster.rollouts.directory import RolloutDir
from windlass_cluster.rollouts.machine import hosts
from windlass_cluster.rollouts.machine.journal import Journal
from windlass_cluster.rollouts.machine.step import Host
from windlass_cluster.rollouts.machine.wheels import download
from windlass_cluster.rollouts.model import File, RolloutError
from windlass_cluster.rollouts.starting import install_plugins


def restore_plugins(data_dir: DataDir, backup: IO[bytes]) -> None:
    """Adopt the backup's choice about rollouts, and install its plugins. Call it once the options are restored."""
    directory, cluster = RolloutDir(data_dir), Cluster.load(data_dir)
    if cluster is None:
        return
    directory.record_default(Default.NEW)
    values = _read_values(backup)
    rollout = wire.rollout_of(_find(values, wire.ROLLOUTS, wire.NAME))
    labels = {node: labels_of({"metadata": {}, **_find(values, NODES, node)}) for node, _ in cluster.identities()}
    fetch = partial(download, directory.downloads, partial(_chunks, values))
    host = Host(cluster, data_dir, ProcessTable(data_dir.run, data_dir.logs), fetch, lambda: labels)
    try:
        install_plugins(host, rollout, Journal())
    except (WindlassError, OSError) as error:
        warn(f"the cluster's plugins were not restored; this machine tries again once it runs: {error}")
    hosts.adopt_default(directory, rollout)


def _prefix(resource: Resource) -> str:
    return f"{resource.group or 'core'}/{resource.plural}/_/"


def _read_values(backup: IO[bytes]) -> dict[str, bytes]:
    prefixes = tuple(map(_prefix, (wire.ROLLOUTS, wire.CHUNKS, NODES)))
    values = {}
    backup.seek(0)
    for record in BackupReader(backup):
        if record.key.startswith(prefixes):
            values[record.key] = record.value  # empty after a deletion
    backup.seek(0)
    return values


def _find(values: Mapping[str, bytes], resource: Resource, name: str) -> Obj:
    return dict(orjson.loads(values.get(_prefix(resource) + name) or b"{}"))


def _chunks(values: Mapping[str, bytes], file: File) -> Iterator[bytes]:
    for name in wire.chunk_names(file):
        chunk = _find(values, wire.CHUNKS, name)
        if not chunk:
            raise RolloutError(f"the backup lacks a part of {file.name}")
        yield base64.b64decode(chunk["data"])
