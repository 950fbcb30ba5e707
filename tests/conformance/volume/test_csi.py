"""The CSI plugin, with the test driver behind it, through the suite of volume drivers."""

import pytest

from tests.support import csi_node
from tests.support.pods import build_pod
from tests.support.suites import OF_PERSISTENT_VOLUMES, without
from windlass.testing.conformance.volume import VolumeConformance

pytestmark = pytest.mark.root


class Csi(VolumeConformance):
    target_holds = False

    @pytest.fixture
    async def node(self, tmp_path_factory):
        async with csi_node.csi_node(tmp_path_factory.mktemp("csi")) as node:
            modes = {"volumeLifecycleModes": ["Persistent", "Ephemeral"]}
            node.objects["CSIDriver", csi_node.NAME] = {"spec": modes}
            yield node

    @pytest.fixture
    def driver(self, node):
        return node.plugin

    @pytest.fixture
    def access(self, node):
        return node.access

    @pytest.fixture
    def pod(self):
        return build_pod("web", namespace="ns", uid="uid")


class TestPersistent(Csi):
    @pytest.fixture
    def volume(self):
        return {"name": "vol", "persistentVolumeClaim": {"claimName": "data"}}

    @pytest.fixture
    def persistent_volume(self):
        return csi_node.persistent_volume()


@without(*OF_PERSISTENT_VOLUMES)
class TestInline(Csi):
    @pytest.fixture
    def volume(self):
        return {"name": "vol", "csi": {"driver": csi_node.NAME}}
