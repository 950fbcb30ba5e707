"""Turns the cluster's backup in a repository into the file that a new machine restores."""

import asyncio
import base64
import io
import json
import re
import socket
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

from windlass import Obj
from windlass.apis.resources import CONFIGMAPS, SECRETS
from windlass.errors import BackupError
from windlass.plugin.hostfs.files import staging_directory
from windlass_backups.cluster.choosing import Choice
from windlass_backups.cluster.claims import replace_volumes
from windlass_backups.cluster.drill import isolate, localize_classes
from windlass_backups.cluster.machines import forget_machines
from windlass_backups.cluster.snapshots import FILE_NAME, REPOSITORY
from windlass_backups.names import REPOSITORIES, SECRET_NAMESPACE
from windlass_backups.restic.locations import PASSWORD
from windlass_backups.restic.repository import Repository, Snapshot
from windlass_backups.tags import backup_of
from windlass_backups.writers.home import HOME_FILE
from windlass_backups.writers.identity import DRILL, Writer
from windlass_cluster.backup_contents import OPTIONS_FILE, Objects, decrypt, encrypt

LOCAL_STORES = ("sqlite", "zookeeper")


@dataclass(frozen=True, slots=True)
class Prepared:
    """An encrypted backup, the store that it is for, and what the user must know."""

    content: bytes
    store: str
    warnings: Sequence[str]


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


def prepare(content: bytes, repository: Repository, choice: Choice, store: str, now: datetime) -> Prepared:
    """Adapt a downloaded backup to this machine. Raises BackupError, also for one that the password did not encrypt."""
    passphrase = repository.secret[PASSWORD].strip()
    plain, files = decrypt(content, passphrase)
    objects = Objects(io.BytesIO(plain))
    name = choice.snapshot.tags[REPOSITORY]
    described = (backup_of(snapshot, name) for snapshot in choice.inherited)
    stand_ins = localize_classes(objects) if choice.writer.standby == DRILL else []
    warnings = [f"in a drill, StorageClass {stand_in} keeps its volumes on this machine" for stand_in in stand_ins]
    warnings += replace_volumes(objects, filter(None, described), now, stand_ins)
    forget_machines(objects)
    _point_at(objects, name, repository)
    _put_on_standby(objects, choice.writer)
    files.pop(HOME_FILE, None)
    options = _options_for_this_machine(json.loads(files.get(OPTIONS_FILE, b"{}")), store)
    if choice.writer.standby == DRILL:
        warnings += isolate(objects, files, options)
    if OPTIONS_FILE in files:
        files[OPTIONS_FILE] = json.dumps(options).encode()
    return Prepared(encrypt(objects.to_backup(), files, passphrase), options["store"], warnings)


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
