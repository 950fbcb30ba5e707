"""The backup controllers in the test cluster, with a repository in memory. The test plays the nodes."""

import base64
import hashlib
import secrets
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import dataclass, field
from datetime import datetime, timedelta

from tests.support.pods import pod_manifest
from tests.support.volume_moves import CLAIM_SPEC, mounting
from windlass_backups.commands.take_over import take_over_repositories
from windlass_backups.names import BACKUPS, GROUP, RESTORES, phase_of
from windlass_backups.restic.errors import ResticError
from windlass_backups.restic.repository import Listing, Snapshot
from windlass_backups.tags import tags_of
from windlass_backups.writers.home import read_writer
from windlass_backups.writers.identity import STANDBY
from windlass_backups.writers.line import line_of

PASSWORD = "secret"
MAX_WAIT_SECONDS = 400
START = datetime.fromisoformat("2001-01-01T00:00:00Z")


class Storage:
    """What is at a repository's URL. `failures` has a reason by operation."""

    def __init__(self):
        self.keys, self.snapshots, self.calls, self.failures = [], [], [], {}
        self.unreadable = set()
        self.files = {}
        """By the ID of a snapshot that the manager has written, its content by file name."""


@dataclass(frozen=True)
class FakeRepository:
    storage: Storage
    url: str
    secret: dict = field(repr=False)
    lock_wait_seconds: float = 0

    def _open(self, operation):
        self.storage.calls.append(operation)
        if not self.storage.keys:
            raise ResticError("NotARepository", "there is no repository")
        if self.secret["password"] not in self.storage.keys:
            raise ResticError("WrongPassword", "the password is wrong")
        if operation in self.storage.failures:
            raise ResticError(self.storage.failures[operation], f"{operation} has failed")

    async def exists(self):
        self._open("exists")
        return True

    async def initialize(self):
        self.storage.keys = self.storage.keys or [self.secret["password"]]
        self._open("initialize")

    async def add_key(self, password):
        self._open("add_key")
        self.storage.keys.append(password)

    async def snapshots(self):
        self._open("snapshots")
        return [snapshot for snapshot in self.storage.snapshots if snapshot.id not in self.storage.unreadable]

    async def listing(self):
        return Listing(await self.snapshots(), sorted(self.storage.unreadable))

    async def backup(self, directory, *, series, tags):
        self._open("backup")
        snapshots = self.storage.snapshots
        time = max((snapshot.time for snapshot in snapshots), default=START) + timedelta(milliseconds=1)
        snapshots.append(Snapshot(secrets.token_hex(32), time, tags))
        self.storage.files[snapshots[-1].id] = {path.name: path.read_bytes() for path in directory.iterdir()}
        return snapshots[-1]

    async def restore(self, snapshot, directory):
        self._open("restore")
        for name, content in self.storage.files[snapshot.id].items():
            (directory / name).write_bytes(content)

    async def forget(self, snapshots):
        self._open("forget")
        self.storage.snapshots = [snapshot for snapshot in self.storage.snapshots if snapshot not in snapshots]

    async def prune(self, _is_own):
        self._open("prune")

    async def check(self):
        self._open("check")


def manifest(kind, name, namespace="", api_version="v1", **fields):
    metadata = {"name": name, **({"namespace": namespace} if namespace else {}), **fields.pop("metadata", {})}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields}


def backup_manifest(name, claim="data", namespace="default", **metadata):
    spec = {"claimName": claim}
    return manifest("VolumeBackup", name, namespace, BACKUPS.api_version, spec=spec, metadata=metadata)


def restoring(backup, **spec):
    return {"dataSourceRef": {"apiGroup": GROUP, "kind": "VolumeBackup", "name": backup}, **spec}


class BackupCluster:
    def __init__(self, cluster, storage):
        self.cluster, self.storage = cluster, storage

    def __getattr__(self, name):
        return getattr(self.cluster, name)

    def until(self, plural, name, condition=bool, namespace="default"):
        return self.wait_for(plural, name, condition, namespace=namespace, seconds=MAX_WAIT_SECONDS)

    def until_gone(self, plural, name, namespace="default"):
        self.until(plural, name, lambda obj: not obj, namespace)

    def status(self, plural, name, namespace="default", **expected):
        """Wait for fields of a status, and return the object."""
        return self.until(plural, name, lambda obj: expected.items() <= obj.get("status", {}).items(), namespace)

    def names(self, plural, namespace="default"):
        return sorted(obj["metadata"]["name"] for obj in self.list(plural, namespace))

    def set_password(self, password):
        data = {"password": base64.b64encode(password.encode()).decode()}
        self.apply(manifest("Secret", "main", "kube-system", data=data))

    def add_repository(self, name="main", state="Ready", **spec):
        self.set_password(PASSWORD)
        spec = {
            "url": "/backups",
            "secretName": "main",
            "schedule": "",
            "checkSchedule": "@every 240h",
            "includeCluster": False,
            **spec,
        }
        self.apply(manifest("BackupRepository", name, "", BACKUPS.api_version, spec=spec))
        return self.condition("Ready", state, name)

    def condition(self, condition_type, reason, name="main"):
        def has_condition(repository):
            conditions = repository.get("status", {}).get("conditions", ())
            return any((found["type"], found["reason"]) == (condition_type, reason) for found in conditions)

        return self.until("backuprepositories", name, has_condition)

    def writer(self):
        return self.run(read_writer)

    def put_on_standby(self, reason=STANDBY):
        """Turn the cluster into a restored copy of itself."""
        self.apply(self.writer().successor(reason).to_config_map())
        self.condition("Writable", reason)

    def take_over(self, **options):
        """Run the command's work, while virtual time passes."""
        with ThreadPoolExecutor(1) as pool:
            result = pool.submit(self.run, lambda client: take_over_repositories(client, 60, **options))
            while not wait([result], timeout=0.05).done:
                self.advance(0.01)
            result.result()

    def record_takeover(self):
        """Do what a restored copy does when it takes over."""
        line = line_of(self.writer().successor(), self.storage.snapshots)
        self.storage.snapshots.append(Snapshot(secrets.token_hex(32), START, line.record_tags()))

    def synchronize(self):
        """Have the manager list the repository."""
        self.patch("secrets", "main", {"metadata": {"annotations": {"touched": secrets.token_hex(4)}}}, "kube-system")
        self.advance(1)

    def add_claim(self, name, namespace="default", metadata=None, **spec):
        claim = manifest("PersistentVolumeClaim", name, namespace, spec=CLAIM_SPEC | spec, metadata=metadata or {})
        return self.apply(claim)[0]

    def add_pod(self, name, claim, node="node1", namespace="default", annotations=None):
        container = {"volumeMounts": [{"name": claim, "mountPath": "/data"}]}
        selector = {"kubernetes.io/hostname": node}
        pod = pod_manifest(name, volumes=mounting(claim), container=container, nodeSelector=selector)
        pod["metadata"] |= {"namespace": namespace, "annotations": annotations or {}}
        self.apply(pod)

    def add_application(self, claim="data", namespace="default", metadata=None, annotations=None, **spec):
        self.add_claim(claim, namespace, metadata, **spec)
        self.add_pod(claim, claim, namespace=namespace, annotations=annotations)
        self.status("pods", claim, namespace, phase="Running")

    def report(self, task, **status):
        resource = BACKUPS if task["kind"] == "VolumeBackup" else RESTORES
        arguments = (resource, task["metadata"]["name"], {"status": status}, task["metadata"]["namespace"])
        return self.run(lambda client: client.patch(*arguments, subresource="status"))

    def upload(self, backup, size_bytes=5):
        """Put an assigned backup into the repository, and return what its node would report."""
        status = {"pointInTime": backup["status"]["startTime"], **backup["status"]}
        snapshot_id = hashlib.sha256(backup["metadata"]["uid"].encode()).hexdigest()
        time = datetime.fromisoformat(status["pointInTime"])
        self.storage.snapshots.append(Snapshot(snapshot_id, time, tags_of({**backup, "status": status}), size_bytes))
        return {"snapshotID": snapshot_id, "sizeBytes": size_bytes, "pointInTime": status["pointInTime"]}

    def complete(self, name, namespace="default", size_bytes=5):
        backup = self.status("volumebackups", name, namespace, phase="Assigned")
        return self.report(backup, phase="Succeeded", **self.upload(backup, size_bytes))

    def back_up(self, name, claim="data", namespace="default", size_bytes=5):
        self.apply(backup_manifest(name, claim, namespace))
        return self.complete(name, namespace, size_bytes)

    def unfinished(self):
        backups = self.list("volumebackups", "")
        return [backup["metadata"]["name"] for backup in backups if phase_of(backup) not in ("Succeeded", "Failed")]

    def event_reasons(self, name):
        return {event["reason"] for event in self.list("events") if event["involvedObject"]["name"] == name}

    def assert_no_temporaries(self):
        self.advance(10)
        for plural in ("pods", "persistentvolumeclaims", "volumesnapshots"):
            assert self.list(plural, "", label_selector=f"{GROUP}/temporary") == []
        assert all(volume["status"]["phase"] == "Bound" for volume in self.list("persistentvolumes", ""))
