"""Runs the volume and provisioner conformance suites. Mounting requires root."""

import sqlite3
from contextlib import closing

import pytest
from windlass_sqlite_volumes.driver import SqliteVolumes

from windlass import VolumeAccess
from windlass.plugin.hostfs.privileges import Ability, can
from windlass.plugin.interfaces.volume import CreateVolumeRequest
from windlass.testing.conformance.provisioner import ProvisionerConformance, persistent_volume_of
from windlass.testing.conformance.volume import VolumeConformance

pytestmark = pytest.mark.skipif(not can(Ability.MOUNT | Ability.CHOWN), reason="needs permission to mount")


@pytest.fixture
def driver(tmp_path):
    return SqliteVolumes(tmp_path / "volumes.db")


@pytest.fixture
def pod():
    return {"metadata": {"name": "web", "namespace": "ns", "uid": "uid"}, "spec": {"containers": []}}


@pytest.fixture
def access():
    return VolumeAccess(fetch=None, token=None)


class TestNodeDriver(VolumeConformance):
    target_holds = False

    @pytest.fixture
    def volume(self):
        return {"name": "vol", "persistentVolumeClaim": {"claimName": "c"}}

    @pytest.fixture
    async def persistent_volume(self, driver):
        return persistent_volume_of("pvc-1", await driver.create_volume(CreateVolumeRequest("pvc-1", 1 << 20)))


class TestProvisioner(ProvisionerConformance):
    pass


async def test_a_pods_files_can_be_queried_in_sql(driver, tmp_path):
    volume = persistent_volume_of("v", await driver.create_volume(CreateVolumeRequest("v", 1 << 20)))
    staging = tmp_path / "staging"
    await driver.node_stage_volume(volume, str(staging))
    (staging / "deep").mkdir()
    (staging / "deep/file").write_text("content")
    (staging / "link").symlink_to("/etc/passwd")
    await driver.node_unstage_volume(volume, str(staging))
    with closing(sqlite3.connect(tmp_path / "volumes.db")) as connection, connection:
        rows = dict(connection.execute("select path, content from files where volume = 'v'"))
    connection.close()
    assert rows["deep/file"] == b"content"
    assert rows["link"] == b"/etc/passwd"
    await driver.node_stage_volume(volume, str(staging))
    assert (staging / "deep/file").read_text() == "content"
    assert (staging / "link").is_symlink()
    await driver.node_unstage_volume(volume, str(staging))
