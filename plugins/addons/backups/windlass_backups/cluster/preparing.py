"""Turns the cluster's backup in a repository into the file that a new machine restores."""

import asyncio
import base64
import io
import json
import re
import socket
import tempfile
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from itertools import pairwise
from pathlib import Path

from windlass import Obj
from windlass.apis.resources import CONFIGMAPS, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODS, SECRETS
from windlass.errors import BackupError
from windlass.objects import annotations_of
from windlass.plugin.hostfs.files import staging_directory
from windlass.plugin.interfaces.restore import Restore
from windlass_backups.cluster.choosing import Choice
from windlass_backups.cluster.claims import LOST, RESTORED, Loss, replace_volumes
from windlass_backups.cluster.drill import (
    avoid_original,
    detach_storage,
    is_job_running,
    limit_egress,
    localize_classes,
)
from windlass_backups.cluster.pins import keep_nodes
from windlass_backups.cluster.snapshots import FILE_NAME, REPOSITORY
from windlass_backups.cluster.survivors import Agent, possible_writers
from windlass_backups.names import REPOSITORIES, SECRET_NAMESPACE, awaits_backup
from windlass_backups.restic.locations import PASSWORD
from windlass_backups.restic.repository import Repository, Snapshot
from windlass_backups.tags import backup_of
from windlass_backups.writers.home import HOME_FILE
from windlass_backups.writers.identity import DRILL, Writer
from windlass_cluster.backup_contents import OPTIONS_FILE, Objects, decrypt, encrypt, plan_recovery
from windlass_kinds.objects.egress import EgressLimit

CA_FILE = "pki/ca.crt"
LOCAL_STORES = ("sqlite", "zookeeper")
NO_EGRESS = EgressLimit()


@dataclass(frozen=True, slots=True)
class Prepared:
    """An encrypted backup, the store that it is for, the lines of the plan, and those of them that are losses.

    `writers` must have stopped before the cluster starts. `ca` has signed their certificates.
    """

    content: bytes
    store: str
    plan: Sequence[str]
    losses: Sequence[str] = ()
    writers: Sequence[Agent] = ()
    ca: bytes = b""


@dataclass(frozen=True, slots=True)
class Target:
    """The new cluster's data directory, its `--store` if one was given, and the arguments for `windlass up`.

    `egress` applies only to a drill. None allows all.
    """

    data_dir: Path
    store: str = ""
    up_options: Sequence[str] = ()
    kept_nodes: Sequence[str] = ()
    egress: EgressLimit | None = NO_EGRESS

    def option(self, name: str) -> str:
        """Return the last value of an option of `up`, or ''."""
        words = []
        for word in self.up_options:
            if word.startswith("--"):
                words += word.split("=", 1)
            else:
                words.append(word)
        return dict(pairwise(words)).get(name, "")

    def node_name(self, options: Obj) -> str:
        """Return the name that `up` gives this machine's node, or its first simulated host."""
        has_hosts = (self.option("--nodes") or str(options.get("nodes", 0))) != "0"
        return "node1" if has_hosts else self.option("--node-name") or options["node_name"]


def download(repository: Repository, snapshot: Snapshot) -> bytes:
    """Return the encrypted backup. Raises WindlassError."""
    with tempfile.TemporaryDirectory(prefix="windlass-restore-", dir=staging_directory()) as private:
        directory = Path(private, "snapshot")  # it gets the snapshot's mode
        directory.mkdir()
        asyncio.run(repository.restore(snapshot, directory))
        file = directory / FILE_NAME
        if file.is_symlink() or not file.is_file():
            raise BackupError(f"snapshot {snapshot.id[:8]} has no file {FILE_NAME}. Give an earlier one as --snapshot")
        return file.read_bytes()


def prepare(content: bytes, repository: Repository, choice: Choice, target: Target, now: datetime) -> Prepared:
    """Adapt a downloaded backup to this machine. Raises BackupError, also for one that the password did not encrypt."""
    passphrase = repository.secret[PASSWORD].strip()
    plain, files = decrypt(content, passphrase)
    objects = Objects(io.BytesIO(plain))
    is_drill = choice.writer.standby == DRILL
    writers = [] if is_drill else possible_writers(objects)
    name = choice.snapshot.tags[REPOSITORY]
    _point_at(objects, name, repository)
    _put_on_standby(objects, choice.writer)
    files.pop(HOME_FILE, None)
    restore = Restore(objects=objects, backup=objects.unedited(), data_dir=target.data_dir, is_drill=is_drill)
    restore.warnings += choice.warnings
    described = (backup_of(snapshot, name) for snapshot in choice.inherited)
    _plan_volumes(restore, filter(None, described), now)
    options = _options_for_this_machine(json.loads(files.get(OPTIONS_FILE, b"{}")), target.store)
    if is_drill:
        restore.warnings += avoid_original(options)
        limit_egress(restore, target.egress, target.option("--network") or options.get("network", ""))
    if OPTIONS_FILE in files:
        files[OPTIONS_FILE] = json.dumps(options).encode()
    restore.node_name = target.node_name(options)
    keep_nodes(restore, target.kept_nodes)
    config = target.option("--config")
    plan = plan_recovery(restore, files, objects.saved, Path(config) if config else None)
    losses = [warning for warning in restore.warnings if isinstance(warning, Loss)]
    edited = encrypt(objects.to_backup(), files, passphrase)
    return Prepared(edited, options["store"], plan, losses, writers, files.get(CA_FILE, b""))


def _plan_volumes(restore: Restore, stored: Iterable[Obj], now: datetime) -> None:
    """Give the claims their backups.

    This is no restore rule, because those can be turned off, and a drill must never reach the original's data.
    """
    objects = restore.objects
    if restore.is_drill:
        restore.remove_all(PODS, is_job_running)
    drill_classes = localize_classes(objects) if restore.is_drill else []
    restore.warnings += [f"in a drill, StorageClass {name} keeps its volumes on this machine" for name in drill_classes]
    restore.warnings += replace_volumes(objects, stored, now, drill_classes)
    for claim in objects.of(PERSISTENTVOLUMECLAIMS):
        volume = objects.get(PERSISTENTVOLUMES, claim["spec"].get("volumeName", ""))
        if awaits_backup(claim) and RESTORED in annotations_of(claim):
            taken = annotations_of(claim)[RESTORED]
            restore.notes.append(f"fill claim {restore.name_of(claim)} from its backup of {taken}")
        elif volume and LOST in annotations_of(volume):
            restore.notes.append(f"leave claim {restore.name_of(claim)} without data, because it is in no backup")
    if restore.is_drill:
        restore.warnings += detach_storage(objects)


def _put_on_standby(objects: Objects, writer: Writer) -> None:
    config_map = writer.to_config_map()
    config_map["metadata"] |= objects.new_identity()
    objects.put(CONFIGMAPS, config_map)


def _point_at(objects: Objects, name: str, repository: Repository) -> None:
    """Use the URL and the credentials that work on this machine."""
    described = objects.get(REPOSITORIES, name)
    secret = described and objects.get(SECRETS, described["spec"]["secretName"], SECRET_NAMESPACE)
    if not described or not secret:
        raise BackupError(f"the cluster's backup lacks BackupRepository {name}. Give an earlier one as --snapshot")
    described["spec"]["url"] = repository.url
    described.get("status", {}).pop("conditions", None)  # no restore starts until the nodes' Secret is renewed
    secret["data"] = {key: base64.b64encode(value.encode()).decode() for key, value in repository.secret.items()}


def _options_for_this_machine(options: Mapping[str, object], store: str) -> Obj:
    """Replace the name and the address. A store that the user runs may still exist, so it is never overwritten."""
    former_store = options.get("store")
    default_store = former_store if former_store in LOCAL_STORES else "sqlite"
    name = re.sub(r"[^a-z0-9.]+", "-", socket.gethostname().lower())[:63].strip("-.") or "node"
    return {**options, "store": store or default_store, "node_name": name, "node_ip": "127.0.0.1", "auto_node_ip": True}
