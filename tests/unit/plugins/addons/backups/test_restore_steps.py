"""The steps of `restore-cluster` that need no cluster."""

import asyncio
import io
import json
import ssl
from contextlib import nullcontext
from datetime import UTC, datetime
from functools import partial
from unittest.mock import AsyncMock, Mock

import pytest

from windlass.apis.resources import (
    CONFIGMAPS,
    NAMESPACES,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    SECRETS,
)
from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass.cli.local.datadir import DataDir
from windlass.errors import BackupError
from windlass.store.backup import encryption
from windlass.store.backup.format import BackupWriter
from windlass_backups.cluster.choosing import Choice
from windlass_backups.cluster.claims import LOST, RESTORED, SHARED
from windlass_backups.cluster.preparing import Target, download, prepare
from windlass_backups.cluster.snapshots import FILE_NAME, REPOSITORY
from windlass_backups.commands import restore_cluster, restored_claims
from windlass_backups.commands.restored_workloads import _wanted_pods
from windlass_backups.names import REPOSITORIES, RESTORES
from windlass_backups.restic.repository import Repository, Snapshot
from windlass_backups.writers.home import HOME_FILE
from windlass_backups.writers.identity import CONFIG_MAP, DRILL, STANDBY, Writer
from windlass_cluster.backup_contents import Objects

NOW = datetime(2026, 1, 1, tzinfo=UTC)
SNAPSHOT = Snapshot("a" * 64, NOW, {REPOSITORY: "main"})


def with_repository():
    file = io.BytesIO()
    BackupWriter(file, "2026-01-01T00:00:00Z").end(1)
    objects = Objects(io.BytesIO(file.getvalue()))
    objects.put(REPOSITORIES, {"metadata": {"name": "main"}, "spec": {"secretName": "main"}})
    objects.put(NAMESPACES, {"metadata": {"name": "kube-system", "uid": "1"}})
    return objects


@pytest.mark.parametrize("standby", [STANDBY, DRILL])
def test_the_cluster_is_on_standby_before_it_starts(monkeypatch, tmp_path, standby):
    monkeypatch.setattr(encryption, "SCRYPT_COST", 2)
    objects = with_repository()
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


LOCAL = (PERSISTENTVOLUMES, {"metadata": {"name": "v"}, "spec": {"local": {"path": "/v"}}})
REMOTE = (PERSISTENTVOLUMES, {"metadata": {"name": "v"}, "spec": {"nfs": {"server": "nas", "path": "/v"}}})
EXPORT = (
    PODS,
    {"metadata": {"name": "p", "namespace": "shop"}, "spec": {"containers": [], "volumes": [{"name": "v", "nfs": {}}]}},
)


@pytest.mark.parametrize(
    ("stored", "standby", "signer", "is_rejected"),
    [
        (REMOTE, STANDBY, "original", True),
        (EXPORT, STANDBY, "original", True),
        (REMOTE, STANDBY, "stranger", False),
        (REMOTE, DRILL, "original", False),
        (LOCAL, STANDBY, "original", False),
    ],
)
async def test_a_restore_does_not_share_remote_volumes_with_a_running_original(
    monkeypatch, tmp_path, stored, standby, signer, is_rejected
):
    monkeypatch.setattr(encryption, "SCRYPT_COST", 2)
    monkeypatch.setattr(restore_cluster, "_windlass", Mock())
    ca = CertificateAuthority(tmp_path / "original").certificate_path.read_bytes()
    pair = CertificateAuthority(tmp_path / signer).issue("agent", CertificateRequest("old", hosts=["127.0.0.1"]))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*pair)
    agent = await asyncio.start_server(lambda _reader, writer: writer.close(), "127.0.0.1", 0, ssl=context)
    status = {
        "addresses": [{"type": "Hostname", "address": "old"}, {"type": "InternalIP", "address": "127.0.0.1"}],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": agent.sockets[0].getsockname()[1]}},
    }
    objects = with_repository()
    objects.put(SECRETS, {"metadata": {"name": "main", "namespace": "kube-system"}})
    objects.put(NODES, {"metadata": {"name": "old"}, "spec": {}, "status": status})
    objects.put(*stored)
    content = encryption.encrypt(objects.to_backup(), {"pki/ca.crt": ca}, "secret")
    repository = Repository("/moved", {"password": "secret"})
    data_dir = DataDir(tmp_path / "new")
    choice = Choice(SNAPSHOT, Writer("uid").successor(standby), [], [])
    prepared = prepare(content, repository, choice, Target(data_dir.root), NOW)
    assert {writer.address for writer in prepared.writers} <= {"127.0.0.1"}
    restore = partial(asyncio.to_thread, restore_cluster._restore_store, repository, prepared, standby, data_dir)
    async with agent:
        with pytest.raises(BackupError, match="still runs on old,") if is_rejected else nullcontext():
            await restore()
    assert data_dir.root.exists() != is_rejected
    await restore()
    assert (data_dir.root / restore_cluster.STORE_RESTORED).exists()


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
