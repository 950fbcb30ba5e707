"""The steps of `restore-cluster` that need no cluster."""

import io
import json
from datetime import UTC, datetime
from unittest.mock import AsyncMock, Mock

import pytest

from windlass.apis.resources import CONFIGMAPS, NAMESPACES, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, SECRETS
from windlass.errors import BackupError
from windlass.store.backup import encryption
from windlass.store.backup.format import BackupWriter
from windlass_backups.cluster.choosing import Choice
from windlass_backups.cluster.claims import LOST, RESTORED, SHARED
from windlass_backups.cluster.preparing import Target, download, prepare
from windlass_backups.cluster.snapshots import FILE_NAME, REPOSITORY
from windlass_backups.commands import restored_claims
from windlass_backups.commands.restored_workloads import _wanted_pods
from windlass_backups.names import REPOSITORIES, RESTORES
from windlass_backups.restic.repository import Repository, Snapshot
from windlass_backups.writers.home import HOME_FILE
from windlass_backups.writers.identity import CONFIG_MAP, DRILL, STANDBY, Writer
from windlass_cluster.backup_contents import Objects

NOW = datetime(2026, 1, 1, tzinfo=UTC)
SNAPSHOT = Snapshot("a" * 64, NOW, {REPOSITORY: "main"})


@pytest.mark.parametrize("standby", [STANDBY, DRILL])
def test_the_cluster_is_on_standby_before_it_starts(monkeypatch, tmp_path, standby):
    monkeypatch.setattr(encryption, "SCRYPT_COST", 2)
    file = io.BytesIO()
    BackupWriter(file, "2026-01-01T00:00:00Z").end(1)
    objects = Objects(io.BytesIO(file.getvalue()))
    objects.put(REPOSITORIES, {"metadata": {"name": "main"}, "spec": {"secretName": "main"}})
    objects.put(NAMESPACES, {"metadata": {"name": "kube-system", "uid": "1"}})
    files = {HOME_FILE: b"elsewhere", "inherited.json": b'{"windlass-network-acme": {}}'}
    writer = Writer("uid").successor(standby)

    def prepared():
        content = encryption.encrypt(objects.to_backup(), files, "secret")
        repository = Repository("/moved", {"password": "secret"})
        return prepare(content, repository, Choice(SNAPSHOT, writer, [], []), Target(tmp_path), NOW).content

    with pytest.raises(BackupError, match="lacks BackupRepository main"):
        prepared()
    objects.put(SECRETS, {"metadata": {"name": "main", "namespace": "kube-system"}})
    plain, restored_files = encryption.decrypt(prepared(), "secret")
    assert Writer.of(Objects(io.BytesIO(plain)).get(CONFIGMAPS, CONFIG_MAP, "kube-system"), {}) == writer
    assert HOME_FILE not in restored_files
    assert bool(json.loads(restored_files["inherited.json"])) == (standby == STANDBY)


def test_a_link_in_place_of_the_clusters_backup_is_not_followed():
    async def restore(_snapshot, directory):
        (directory / FILE_NAME).symlink_to(__file__)

    with pytest.raises(BackupError, match="has no file"):
        download(Mock(restore=restore), SNAPSHOT)


async def test_claims_are_reported_as_restored_waiting_or_lost(monkeypatch, capsys):
    def claim(name, phase="Bound", **annotations):
        metadata = {"name": name, "namespace": "shop", "annotations": annotations}
        return {"metadata": metadata, "spec": {"volumeName": name}, "status": {"phase": phase}}

    restored = {RESTORED: "noon"}
    marks = {"lost": {LOST: "old"}, "shared": {LOST: SHARED}, "remote": {}}
    listed = {
        PERSISTENTVOLUMECLAIMS: [claim("data", **restored), claim("waits", "Pending", **restored), *map(claim, marks)],
        PERSISTENTVOLUMES: [{"metadata": {"name": name, "annotations": mark}} for name, mark in marks.items()],
        RESTORES: [],
    }
    monkeypatch.setattr(restored_claims, "items", AsyncMock(side_effect=lambda _client, resource: listed[resource]))
    assert await restored_claims.follow_claims(None, -1) == (["shop/waits"], ["shop/lost"])
    assert "claim shop/data: restored as of noon" in capsys.readouterr().out


def test_a_daemon_set_wants_a_pod_on_each_of_its_nodes():
    assert _wanted_pods({"spec": {}, "status": {"desiredNumberScheduled": 3}}, "DaemonSet") == 3


@pytest.mark.parametrize(
    ("arguments", "name"),
    [("", "host"), ("--node-name a", "a"), ("--node-name a --node-name=b", "b"), ("--nodes 2", "node1")],
)
def test_the_plan_knows_the_name_that_up_gives_the_node(tmp_path, arguments, name):
    assert Target(tmp_path, "", arguments.split()).node_name({"node_name": "host"}) == name
