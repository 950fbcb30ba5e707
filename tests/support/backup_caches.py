"""The backup controllers' caches, which a test fills, and a client that only records. One sync takes a millisecond."""

import itertools
from datetime import timedelta
from types import SimpleNamespace

from windlass.client import InformerFactory
from windlass.clock import rfc3339
from windlass.testing.clock import FakeClock
from windlass_backups.controllers.cluster import Cluster
from windlass_backups.names import BACKUPS

READY = {"conditions": [{"type": "Ready", "status": "True"}]}
DELETING = {"deletionTimestamp": "2026-01-01T00:00:00Z"}
CACHES = {
    "BackupRepository": "repositories",
    "Namespace": "namespaces",
    "Node": "nodes",
    "PersistentVolume": "volumes",
    "PersistentVolumeClaim": "claims",
    "Pod": "pods",
    "StorageClass": "classes",
    "VolumeBackup": "backups",
    "VolumeRestore": "restores",
    "VolumeSnapshot": "snapshots",
    "VolumeSnapshotClass": "snapshot_classes",
}
CLUSTER_WIDE = ("BackupRepository", "Namespace", "Node", "PersistentVolume", "StorageClass", "VolumeSnapshotClass")


def mounting(claim, node="node1", **source):
    """Return the spec of a pod that writes to a claim."""
    container = {"name": "app", "volumeMounts": [{"name": "v", "mountPath": "/data"}]}
    volume = {"name": "v", "persistentVolumeClaim": {"claimName": claim, **source}}
    return {"nodeName": node, "containers": [container], "volumes": [volume]}


class RecordingClient:
    """`writes` has (verb, plural, name, body)."""

    def __init__(self):
        self.writes = []

    async def create(self, resource, obj, _namespace=""):
        self.writes.append(("create", resource.plural, obj["metadata"]["name"], obj))

    async def update(self, resource, obj, subresource=""):
        self.writes.append(("update", resource.plural, obj["metadata"]["name"], obj))
        return obj

    async def patch(self, resource, name, patch, _namespace="", subresource=""):
        self.writes.append(("patch", resource.plural, name, patch))

    async def delete(self, resource, name, _namespace="", **options):
        self.writes.append(("delete", resource.plural, name, options))


class Caches:
    """Starts with two nodes, a writable repository `main`, and the bound claim `data`. An object's UID is its name."""

    def __init__(self):
        self.clock, self.client, self.events = FakeClock(), RecordingClient(), []
        self._revisions = itertools.count(1)
        recorder = SimpleNamespace(event=lambda _obj, _type, reason, _text: self.events.append(reason))
        informers = InformerFactory(self.client, self.clock)
        context = SimpleNamespace(client=self.client, clock=self.clock, recorder=recorder, informers=informers)
        self.cluster = Cluster(context)
        self.cluster.check_writable = lambda _repository: None
        for name in ("default", "kube-system"):
            self.put("Namespace", name)
        for name in ("node1", "node2"):
            self.put("Node", name, {}, READY, labels={"host": name})
        self.add_repository()
        self.add_volume("pv", "data")
        self.add_claim("data", volumeName="pv")

    def ago(self, **duration):
        return rfc3339(self.clock.now() - timedelta(**duration))

    def put(self, kind, name, spec=None, status=None, fields=None, **metadata):
        metadata = {"name": name, "uid": name, "creationTimestamp": self.ago(hours=1), **metadata}
        metadata["resourceVersion"] = str(next(self._revisions))
        if kind not in CLUSTER_WIDE:
            metadata["namespace"] = "default"
        obj = {"apiVersion": BACKUPS.api_version if kind.startswith("Volume") else "v1", "kind": kind}
        obj |= {"metadata": metadata, "spec": spec or {}, "status": status or {}, **(fields or {})}
        getattr(self.cluster, CACHES[kind])._set(obj)
        return obj

    def remove(self, kind, name):
        getattr(self.cluster, CACHES[kind])._drop(("" if kind in CLUSTER_WIDE else "default", name), None)

    def add_repository(self, name="main", status=READY, **spec):
        return self.put("BackupRepository", name, {"maxClaimsPerNamespace": 9, "maxRequestsPerHour": 9, **spec}, status)

    def add_volume(self, name, claim, node="node1", **spec):
        term = {"matchExpressions": [{"key": "host", "operator": "In", "values": [node]}]}
        affinity = {"nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}} if node else {}
        reference = {"namespace": "default", "name": claim, "uid": claim}
        return self.put("PersistentVolume", name, {"claimRef": reference, **affinity, **spec})

    def add_claim(self, name, metadata=None, **spec):
        size = {"storage": "1Mi"}
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": size}, "storageClassName": "local", **spec}
        status = {"phase": "Bound", "capacity": size} if spec.get("volumeName") else {"phase": "Pending"}
        return self.put("PersistentVolumeClaim", name, spec, status, **(metadata or {}))

    def add_backup(self, name, status=None, claim="data", **metadata):
        return self.put("VolumeBackup", name, {"claimName": claim}, status, **metadata)

    async def sync(self, loop, key="default/data"):
        """Reconcile once, and return the writes without their bodies."""
        self.client.writes.clear()
        self.delay = await loop.reconcile(key)
        return [write[:3] for write in self.client.writes]

    def status(self, name):
        """Return the last status that the sync wrote to an object."""
        bodies = [body for _, _, written, body in self.client.writes if written == name and "status" in body]
        return bodies[-1]["status"] if bodies else {}

    def state(self, name):
        status = self.status(name)
        return status.get("phase"), status.get("reason")
