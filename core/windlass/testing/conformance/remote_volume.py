"""The conformance suite for provisioners whose volumes are in a remote service. It includes `ProvisionerConformance`.

Also provide the fixture `other_driver`: the driver of a second node, which shares nothing with `driver` but the
service. Override `parameters` and `secret` with those of the StorageClass.
"""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

from windlass.apimachinery.types import Obj
from windlass.errors import VolumeDriverError
from windlass.plugin.interfaces.unsent_writes import UnsentWrites, VolumeUploader
from windlass.plugin.interfaces.volume import (
    CreateVolumeRequest,
    PublishRequest,
    VolumeAccess,
    VolumeExpander,
    VolumeFencer,
    VolumeMonitor,
    VolumeSnapshotter,
)
from windlass.plugin.interfaces.volume_secrets import using_secret
from windlass.testing.conformance.provisioner import CANARY, MORE, ProvisionerConformance


class RemoteVolumeConformance(ProvisionerConformance):
    """The tests for a provisioner that returns `node_local=False`."""

    @pytest.fixture
    def parameters(self) -> Mapping[str, str]:
        """Return the StorageClass's parameters."""
        return {}

    @pytest.fixture
    def secret(self) -> Mapping[str, str]:
        """Return the data of the StorageClass's Secret. Use values that appear nowhere else."""
        return {}

    @pytest.fixture(autouse=True)
    def _storage_class(self, parameters: Mapping[str, str], secret: Mapping[str, str]) -> Iterator[None]:
        self.class_parameters = parameters
        with using_secret(secret):
            yield

    async def test_any_node_can_finish_a_creation(self, driver: Any, other_driver: Any) -> None:
        """A node may be lost before it has written the PersistentVolume."""
        request = CreateVolumeRequest("pvc-1", self.provisioner_size, parameters=self.class_parameters)
        created = await driver.create_volume(request)
        assert not created.node_local
        assert await other_driver.create_volume(request) == created

    async def test_the_next_node_sees_every_write(
        self, driver: Any, other_driver: Any, access: VolumeAccess, pod: Obj, tmp_path: Path
    ) -> None:
        """Nothing waits in a cache after unstaging, and a repeated creation keeps the data."""
        volume = await self._provision(driver)
        await self._write(driver, volume, pod, access, tmp_path)
        await self._provision(other_driver)
        assert CANARY in await self._list_files(other_driver, volume, pod, access, tmp_path)

    async def test_another_node_expands_clones_and_deletes(
        self, driver: Any, other_driver: Any, access: VolumeAccess, pod: Obj, tmp_path: Path
    ) -> None:
        """It has only the PersistentVolume and the Secret."""
        volume = await self._provision(driver)
        await self._write(driver, volume, pod, access, tmp_path)
        can_expand = isinstance(other_driver, VolumeExpander)
        if can_expand:
            assert await other_driver.expand_volume(volume, MORE) >= MORE
        clone = await self._provision(other_driver, "pvc-clone", source=volume)
        await other_driver.delete_volume(volume)
        assert CANARY in await self._list_files(driver, clone, pod, access, tmp_path)
        assert CANARY not in await self._list_files(driver, await self._provision(driver), pod, access, tmp_path)

    async def test_another_node_restores_and_deletes_a_snapshot(
        self, driver: Any, other_driver: Any, access: VolumeAccess, pod: Obj, tmp_path: Path
    ) -> None:
        """A remote volume's snapshots are remote too."""
        can_snapshot = isinstance(driver, VolumeSnapshotter)
        if not can_snapshot:
            pytest.skip("the driver does not support snapshots")
        volume = await self._provision(driver)
        await self._write(driver, volume, pod, access, tmp_path)
        snapshot = await driver.create_snapshot("snap-1", volume)
        restored = await self._provision(other_driver, "pvc-a", snapshot=snapshot.handle)
        assert CANARY in await self._list_files(other_driver, restored, pod, access, tmp_path)
        await other_driver.delete_snapshot(snapshot.handle)
        with pytest.raises(VolumeDriverError):
            await self._provision(driver, "pvc-b", snapshot=snapshot.handle)

    async def test_a_cleanup_needs_no_secret_and_keeps_the_data(
        self, driver: Any, other_driver: Any, access: VolumeAccess, pod: Obj, tmp_path: Path
    ) -> None:
        """`windlass down --purge` has no API server."""
        volume = await self._provision(driver)
        await self._write(driver, volume, pod, access, tmp_path)
        await _mount(driver, volume, pod, access, tmp_path)
        with using_secret({}):
            await _unmount(driver, volume, tmp_path)
        assert CANARY in await self._list_files(other_driver, volume, pod, access, tmp_path)

    async def test_the_secret_is_in_no_object_log_or_command_line(
        self, driver: Any, access: VolumeAccess, pod: Obj, tmp_path: Path, request: pytest.FixtureRequest
    ) -> None:
        """Only the command lines of processes that run while the volume is mounted can be checked."""
        secret = request.getfixturevalue("secret")
        if not secret:
            pytest.skip("the driver uses no Secret")
        output = request.getfixturevalue("capfd")
        logged = request.getfixturevalue("caplog")
        logged.set_level("DEBUG")
        earlier = _command_lines()  # the test's own server may have the password as an argument
        volume = await self._provision(driver)
        await _mount(driver, volume, pod, access, tmp_path)
        commands = _command_lines() - earlier
        await _unmount(driver, volume, tmp_path)
        shown = " ".join([str(volume), *commands, *output.readouterr(), logged.text])
        assert [key for key, value in secret.items() if value and value in shown] == []

    async def test_a_working_volume_is_healthy(
        self, driver: Any, access: VolumeAccess, pod: Obj, tmp_path: Path
    ) -> None:
        """Any other result is a warning for its pods."""
        can_monitor = isinstance(driver, VolumeMonitor)
        if not can_monitor:
            pytest.skip("the driver does not report health")
        volume = await self._provision(driver)
        await _mount(driver, volume, pod, access, tmp_path)
        fault = await driver.node_get_volume_condition(volume, str(tmp_path / "staging"))
        await _unmount(driver, volume, tmp_path)
        assert not fault

    async def test_a_fenced_node_overwrites_nothing(
        self, driver: Any, other_driver: Any, access: VolumeAccess, pod: Obj, tmp_path: Path
    ) -> None:
        """A node returns after another has had its volume. A driver that delays writes must be a `VolumeFencer`."""
        volume = await self._provision(driver)
        stale = await _mount(driver, volume, pod, access, tmp_path)
        (stale / CANARY).write_text("stale")
        can_fence = isinstance(driver, VolumeFencer)
        if can_fence:
            await driver.node_fence_volume(volume, str(tmp_path / "staging"))
            await driver.node_fence_volume(volume, str(tmp_path / "staging"))
        await self._write(other_driver, volume, pod, access, tmp_path)
        await _unmount(driver, volume, tmp_path)
        current = await _mount(driver, volume, pod, access, tmp_path)
        content = (current / CANARY).read_text()
        await _unmount(driver, volume, tmp_path)
        assert content == CANARY

    async def test_an_unstaged_volume_has_no_unsent_writes(
        self, driver: Any, access: VolumeAccess, pod: Obj, tmp_path: Path
    ) -> None:
        """A new agent queries its volumes before it has staged them, or has read their Secret."""
        can_report = isinstance(driver, VolumeUploader)
        if not can_report:
            pytest.skip("the driver does not report unsent writes")
        volume = await self._provision(driver)
        written = await _mount(driver, volume, pod, access, tmp_path)
        (written / CANARY).write_text(CANARY)
        await _unmount(driver, volume, tmp_path)
        with using_secret({}):
            unsent = await driver.node_get_unsent_writes(volume, str(tmp_path / "staging"))
        assert _paths(unsent) == []

    async def test_a_closed_file_is_stored_or_reported(
        self, driver: Any, other_driver: Any, access: VolumeAccess, pod: Obj, tmp_path: Path
    ) -> None:
        """A pod succeeds as soon as no file waits, before its volume is unstaged."""
        can_report = isinstance(driver, VolumeUploader)
        if not can_report:
            pytest.skip("the driver does not report unsent writes")
        volume = await self._provision(driver)
        writer = tmp_path / "writer"
        writer.mkdir()
        written = await _mount(driver, volume, pod, access, writer)
        (written / CANARY).write_text(CANARY)
        unsent = await driver.node_get_unsent_writes(volume, str(writer / "staging"))
        stored = await self._list_files(other_driver, volume, pod, access, tmp_path)
        await _unmount(driver, volume, writer)
        assert CANARY in stored or CANARY in unsent.waiting


def _paths(unsent: UnsentWrites) -> list[str]:
    return [*unsent.waiting, *unsent.still_open, *unsent.set_aside]


async def _mount(driver: Any, volume: Obj, pod: Obj, access: VolumeAccess, folder: Path) -> Path:
    staging = str(folder / "staging") if driver.stages else ""
    if staging:
        await driver.node_stage_volume(volume, staging)
    entry = {"name": "vol", "persistentVolumeClaim": {"claimName": "c"}}
    request = PublishRequest(pod, entry, str(folder / "target"), persistent_volume=volume, staging=staging)
    return Path((await driver.node_publish_volume(request, access)).path)


async def _unmount(driver: Any, volume: Obj, folder: Path) -> None:
    await driver.node_unpublish_volume(str(folder / "target"))
    await driver.node_unstage_volume(volume, str(folder / "staging"))


def _command_lines() -> set[str]:
    found = set()
    for path in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):  # the process has exited
            found.add((path / "cmdline").read_text(errors="replace"))
    return found
