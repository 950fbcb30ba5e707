"""Every built-in volume driver through the suite that third parties' drivers run too."""

import base64
from typing import ClassVar

import pytest

from tests.support.nfs import nfs_server
from tests.support.pods import build_pod
from tests.support.suites import OF_PERSISTENT_VOLUMES, without
from windlass import NodeContext
from windlass.plugin.interfaces.volume import CreateVolumeRequest, VolumeAccess
from windlass.testing.conformance.provisioner import ProvisionerConformance, persistent_volume_of
from windlass.testing.conformance.volume import VolumeConformance
from windlass_storage.plugin import register_volume_drivers

pytestmark = pytest.mark.root

DRIVERS = {registration.name: registration for registration in register_volume_drivers()}
OBJECTS = {
    ("ConfigMap", "ns", "data"): {"data": {"key": "value", "other": "more"}},
    ("Secret", "ns", "data"): {"data": {"key": base64.b64encode(b"value").decode()}},
}


async def fetch(kind, namespace, name):
    return OBJECTS.get((kind, namespace, name))


async def token(_pod, audience, seconds):
    return f"token-{audience}-{seconds}", 60.0


@pytest.fixture
def access():
    return VolumeAccess(fetch, token, 1 << 30)


@pytest.fixture
def pod():
    return build_pod(
        "web", namespace="ns", uid="uid", labels={"app": "web"}, containers=[{"name": "main", "image": "i"}]
    )


class Builtin(VolumeConformance):
    name = ""
    source: ClassVar[dict] = {}

    @pytest.fixture
    def driver(self):
        return DRIVERS[self.name].build(NodeContext.of({"node_name": "n"}))

    @pytest.fixture
    def volume(self):
        return {"name": "vol", **self.source}


@without(*OF_PERSISTENT_VOLUMES)
class Inline(Builtin):
    """Drivers of the volumes that a pod declares itself."""


class TestEmptyDir(Inline):
    name = "empty-dir"
    source: ClassVar[dict] = {"emptyDir": {}}


class TestEmptyDirInMemory(Inline):
    name = "empty-dir"
    source: ClassVar[dict] = {"emptyDir": {"medium": "Memory", "sizeLimit": "1Mi"}}


class TestHostPath(Inline):
    name = "host-path"
    source: ClassVar[dict] = {}
    target_holds = False

    @pytest.fixture
    def volume(self, tmp_path):
        return {"name": "vol", "hostPath": {"path": str(tmp_path / "host"), "type": "DirectoryOrCreate"}}


class TestConfigMap(Inline):
    name = "configmap"
    source: ClassVar[dict] = {"configMap": {"name": "data"}}


class TestSecret(Inline):
    name = "secret"
    source: ClassVar[dict] = {"secret": {"secretName": "data"}}


class TestDownwardApi(Inline):
    name = "downward-api"
    source: ClassVar[dict] = {
        "downwardAPI": {"items": [{"path": "in/labels", "fieldRef": {"fieldPath": "metadata.labels"}}]}
    }


class TestProjected(Inline):
    name = "projected"
    source: ClassVar[dict] = {
        "projected": {
            "sources": [
                {"secret": {"name": "data"}},
                {"configMap": {"name": "absent", "optional": True}},
                {"serviceAccountToken": {"path": "token", "audience": "vault"}},
            ]
        }
    }


CLAIM = {"persistentVolumeClaim": {"claimName": "c"}}


class Persistent(Builtin):
    """Drivers of persistent volumes."""

    source: ClassVar[dict] = CLAIM

    @pytest.fixture
    def driver(self, tmp_path):
        return DRIVERS[self.name].build(NodeContext(node_name="n", state_dir=tmp_path / "state"))


class TestHostPathVolume(Persistent):
    name = "host-path"
    target_holds = False

    @pytest.fixture
    def persistent_volume(self, tmp_path):
        return {"metadata": {"name": "pv"}, "spec": {"hostPath": {"path": str(tmp_path / "host")}}}


class Made(Persistent, ProvisionerConformance):
    """Volumes that the driver itself makes."""

    @pytest.fixture
    async def persistent_volume(self, driver):
        return persistent_volume_of("pv", await driver.create_volume(CreateVolumeRequest("pv", 8 << 20)))


@without("test_a_staged_volume_is_not_deleted", "test_what_was_not_grown_in_use_is_larger_when_staged_again")
class TestLocal(Made):
    name = "local"


@pytest.mark.loop
class TestLoop(Made):
    name = "loop"


@pytest.mark.nfs
class TestNfs(Persistent):
    """Against a real nfs-kernel-server on the loopback address."""

    name = "nfs"

    @pytest.fixture
    def persistent_volume(self, tmp_path):
        with nfs_server(tmp_path / "server"):
            yield {"metadata": {"name": "pv"}, "spec": {"nfs": {"server": "127.0.0.1", "path": "/export"}}}


def test_every_driver_is_here():
    tested = {test.name for kind in (Builtin, Inline, Persistent, Made) for test in kind.__subclasses__()}
    assert tested - {""} == set(DRIVERS)
