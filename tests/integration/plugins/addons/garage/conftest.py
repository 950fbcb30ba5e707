# ruff: noqa: A002, N803 - the names are those of the API
import itertools

import pytest

from windlass_garage import plugin
from windlass_garage.admin import Admin, GarageError


class FakeGarage:
    """The administration API of servers that are always connected. A server's ID is its node's name."""

    def __init__(self):
        self.down = set()
        self.free_bytes = 50
        self.version = 0
        self.roles = {}
        self.buckets = {}
        self.keys = {}
        self.repairs = 0
        self._seen = set()
        self._staged = []
        self._numbers = itertools.count()

    def call(self, node, endpoint, body, query):
        if node in self.down:
            raise GarageError("timed out")
        self._seen.add(node)
        local = {"GetNodeInfo": {"nodeId": node}, "ListBlockErrors": [], "ListWorkers": []}
        if query.get("node"):
            self.repairs += endpoint == "LaunchRepairOperation"
            return {"error": {}, "success": {node: local.get(endpoint)}}
        if endpoint in ("GetClusterLayoutHistory", "ConnectClusterNodes", "RevertClusterLayout"):
            return {}
        return getattr(self, endpoint)(**(body or {}), **query)

    def GetClusterStatus(self):
        disk = {"total": 100, "available": self.free_bytes}
        common = {"draining": False, "dataPartition": disk}
        nodes = [{"id": key, "role": self.roles.get(key), "isUp": key not in self.down} | common for key in self._seen]
        return {"layoutVersion": self.version, "nodes": nodes}

    def UpdateClusterLayout(self, roles):
        self._staged = roles

    def ApplyClusterLayout(self, version):
        assert version == self.version + 1
        self.version = version
        roles = self.roles | {role["id"]: role for role in self._staged}
        self.roles = {key: role for key, role in roles.items() if not role.get("remove")}

    def GetBucketInfo(self, globalAlias):
        if globalAlias not in self.buckets:
            raise GarageError("not found", "NoSuchBucket")
        return self.buckets[globalAlias]

    def CreateBucket(self, globalAlias):
        return self.buckets.setdefault(globalAlias, {"id": globalAlias, "objects": 0})

    def UpdateBucket(self, id, quotas):
        self.buckets[id]["quota"] = quotas["maxSize"]

    def DeleteBucket(self, id):
        if self.buckets[id]["objects"]:
            raise GarageError("not empty", "BucketNotEmpty")
        del self.buckets[id]

    def ListKeys(self):
        return list(self.keys.values())

    def CreateKey(self, name):
        key = f"GK{next(self._numbers)}"
        self.keys[key] = {"id": key, "name": name, "accessKeyId": key, "secretAccessKey": f"secret-{key}"}
        return self.keys[key]

    def GetKeyInfo(self, id, **_):
        return self.keys[id]

    def AllowBucketKey(self, bucketId, accessKeyId, permissions):
        self.keys[accessKeyId]["grants"] = {bucketId: permissions}

    def DeleteKey(self, id):
        del self.keys[id]


@pytest.fixture
def garage(monkeypatch):
    fake = FakeGarage()

    async def call(admin, endpoint, body=None, **query):
        return fake.call(admin.pod["spec"]["nodeName"], endpoint, body, query)

    monkeypatch.setattr(Admin, "call", call)
    return fake


@pytest.fixture
def cluster(windlass_cluster_factory, garage):
    """A cluster of three nodes with a FileStore that has started."""
    cluster = windlass_cluster_factory(nodes=3, plugins=[plugin], virtual_clock=True)
    store = {"apiVersion": "garage.windlass.dev/v1", "kind": "FileStore", "metadata": {"name": "cluster"}}
    cluster.apply(store | {"spec": {"image": "garage"}})
    cluster.wait_for("filestores", "cluster", lambda found: found.get("status", {}).get("readyServers") == 3)
    return cluster
