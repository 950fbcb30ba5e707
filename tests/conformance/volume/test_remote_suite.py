"""The suite for remote volumes passes a driver with a write cache, and fails one that uploads stale data."""

import filecmp
import shutil

import pytest

from tests.support.suites import without
from windlass import Published, VolumeAccess, VolumeDriverError
from windlass.plugin.interfaces.unsent_writes import UnsentWrites
from windlass.plugin.interfaces.volume import CreatedSnapshot, CreatedVolume
from windlass.plugin.interfaces.volume_secrets import class_secret
from windlass.testing.conformance.remote_volume import RemoteVolumeConformance

SECRET = {"password": "correct horse"}


class Syncing:
    """Downloads a volume to stage it, and uploads it to unstage it."""

    provisioner = "sync.example.org"
    sources = (provisioner,)
    stages = True

    def __init__(self, service):
        self.service = service
        self.staged = set()

    def folder(self, volume):
        return self.service / volume["spec"]["csi"]["volumeHandle"]

    async def get_capacity(self, _parameters):
        return 1 << 30

    async def create_volume(self, request):
        assert (class_secret(), request.parameters) == (SECRET, {"bucket": "b"})
        if request.capacity_bytes > 1 << 30:
            raise VolumeDriverError("too large", reason="ResourceExhausted")
        if not request.name.startswith("pvc-") or not (self.service / request.snapshot).exists():
            raise VolumeDriverError("invalid name or snapshot")
        (self.service / request.name).mkdir(exist_ok=True)
        if request.source or request.snapshot:
            source = self.folder(request.source) if request.source else self.service / request.snapshot
            shutil.copytree(source, self.service / request.name, dirs_exist_ok=True)
        csi = {"driver": self.provisioner, "volumeHandle": request.name}
        return CreatedVolume(request.capacity_bytes, {"csi": csi}, node_local=False)

    async def delete_volume(self, volume):
        if self.staged:
            raise VolumeDriverError("in use")
        shutil.rmtree(self.folder(volume), ignore_errors=True)

    async def create_snapshot(self, name, volume):
        if not (self.service / name).exists():
            shutil.copytree(self.folder(volume), self.service / name)
        return CreatedSnapshot(name, int(volume["spec"]["capacity"]["storage"]))

    async def delete_snapshot(self, handle):
        shutil.rmtree(self.service / handle, ignore_errors=True)

    async def node_stage_volume(self, volume, staging):
        shutil.copytree(self.folder(volume), staging)
        self.staged.add(staging)

    async def node_fence_volume(self, _volume, staging):
        self.staged.discard(staging)

    async def node_unstage_volume(self, volume, staging):
        if staging in self.staged:
            shutil.copytree(staging, self.folder(volume), dirs_exist_ok=True)
        self.staged.discard(staging)
        shutil.rmtree(staging)

    async def node_get_unsent_writes(self, volume, staging):
        if staging not in self.staged:
            return UnsentWrites()
        compared = filecmp.dircmp(staging, self.folder(volume))
        return UnsentWrites(waiting=[*compared.left_only, *compared.diff_files])

    async def node_publish_volume(self, request, _access):
        return Published(request.staging)

    async def node_unpublish_volume(self, target):
        pass

    async def node_get_volume_condition(self, volume, _staging):
        return "" if self.folder(volume).exists() else "the folder is missing"


@without(
    "test_growing_keeps_the_content_and_never_shrinks", "test_what_was_not_grown_in_use_is_larger_when_staged_again"
)
class TestSyncing(RemoteVolumeConformance):
    @pytest.fixture
    def driver(self, tmp_path_factory):
        return Syncing(tmp_path_factory.mktemp("service"))

    @pytest.fixture
    def other_driver(self, driver):
        return Syncing(driver.service)

    @pytest.fixture
    def parameters(self):
        return {"bucket": "b"}

    @pytest.fixture
    def secret(self):
        return SECRET

    @pytest.fixture
    def pod(self):
        return {}

    @pytest.fixture
    def access(self):
        return VolumeAccess(fetch=None, token=None)

    async def test_the_suite_notices_a_stale_upload(self, driver, other_driver, access, tmp_path, monkeypatch):
        monkeypatch.delattr(Syncing, "node_fence_volume")
        driver.__class__ = type("Unfenced", (Syncing,), {})  # `isinstance` has cached its result for the class
        with pytest.raises(AssertionError):
            await self.test_a_fenced_node_overwrites_nothing(driver, other_driver, access, {}, tmp_path)

    async def test_the_suite_notices_an_unreported_file(self, driver, other_driver, access, tmp_path):
        async def report_nothing(_volume, _staging):
            return UnsentWrites()

        driver.node_get_unsent_writes = report_nothing
        with pytest.raises(AssertionError):
            await self.test_a_closed_file_is_stored_or_reported(driver, other_driver, access, {}, tmp_path)
