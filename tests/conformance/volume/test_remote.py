"""The remote driver through the suites of all drivers. A subclass of `Remote` provides the fixture `url`."""

from dataclasses import replace

import pytest

from tests.support.pods import build_pod
from tests.support.remote_storage import PASSWORD, RcloneServer, check, cleaned_up, mounted_share, parameters_of
from tests.support.suites import without
from windlass.plugin.interfaces.volume import VolumeAccess
from windlass.plugin.interfaces.volume_secrets import using_secret
from windlass.testing.conformance.provisioner import ProvisionerConformance
from windlass.testing.conformance.volume import VolumeConformance
from windlass_storage.remote.driver import RemoteDriver

pytestmark = pytest.mark.root


class DriverOfClass(RemoteDriver):
    """Adds a class's parameters to the suites' requests."""

    def __init__(self, directory, url):
        super().__init__(directory, directory.name)
        self.parameters = parameters_of(url)

    async def create_volume(self, request):
        return await super().create_volume(replace(request, parameters=self.parameters))

    async def get_capacity(self, _parameters):
        return await super().get_capacity(self.parameters)


@without("test_what_was_not_grown_in_use_is_larger_when_staged_again", "test_a_snapshot_stays_as_it_was")
class Remote(VolumeConformance, ProvisionerConformance):
    @pytest.fixture
    async def driver(self, url, tmp_path):
        with cleaned_up(tmp_path):
            driver = DriverOfClass(tmp_path / "node1", url)
            await check(driver, driver.parameters, "mark", tmp_path)
            yield driver

    @pytest.fixture
    def other_driver(self, url, tmp_path):
        return DriverOfClass(tmp_path / "node2", url)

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
        with RcloneServer(tmp_path / "served") as server, using_secret({"pass": PASSWORD}):
            yield server.url
