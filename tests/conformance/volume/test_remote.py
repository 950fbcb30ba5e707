"""The remote driver through the suites of all drivers. A subclass of `Remote` provides the fixture `url`."""

import pytest

from tests.support.pods import build_pod
from tests.support.remote_storage import PASSWORD, RcloneServer, check, cleaned_up, mounted_share, parameters_of
from tests.support.suites import without
from windlass.plugin.interfaces.volume import VolumeAccess
from windlass.testing.conformance.remote_volume import RemoteVolumeConformance
from windlass.testing.conformance.volume import VolumeConformance
from windlass_storage.remote.driver import RemoteDriver

pytestmark = pytest.mark.root


@without(
    "test_what_was_not_grown_in_use_is_larger_when_staged_again",
    "test_a_snapshot_stays_as_it_was",
    "test_another_node_restores_and_deletes_a_snapshot",
)
class Remote(VolumeConformance, RemoteVolumeConformance):
    @pytest.fixture
    def parameters(self, url):
        return parameters_of(url)

    @pytest.fixture
    def secret(self):
        return {"pass": PASSWORD}

    @pytest.fixture
    async def driver(self, parameters, tmp_path):
        with cleaned_up(tmp_path):
            driver = RemoteDriver(tmp_path / "node1", "node1")
            await check(driver, parameters, "mark", tmp_path)
            yield driver

    @pytest.fixture
    def other_driver(self, tmp_path):
        return RemoteDriver(tmp_path / "node2", "node2")

    @pytest.fixture
    def pod(self):
        return build_pod("web", uid="uid")

    @pytest.fixture
    def access(self):
        return VolumeAccess(None, None)

    @pytest.fixture
    def volume(self):
        return {"name": "vol", "persistentVolumeClaim": {"claimName": "c"}}

    @pytest.fixture
    async def persistent_volume(self, driver):
        return await self._provision(driver, "pv")


class TestDirectory(Remote):
    @pytest.fixture
    def url(self, tmp_path):
        return str(mounted_share(tmp_path / "share"))


@pytest.mark.rclone
@without("test_unpublish_follows_no_symlink")  # these volumes cannot have one
class TestRclone(Remote):
    @pytest.fixture
    def url(self, tmp_path):
        with RcloneServer(tmp_path / "served") as server:
            yield server.url
