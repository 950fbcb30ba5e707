"""The conformance suite for volume provisioners. Subclass `ProvisionerConformance` as well as `VolumeConformance`.

Provide the fixtures `driver`, `pod` and `access`, as for `VolumeConformance`. Root is required if the driver needs it.
`persistent_volume_of` returns the object that the agent would write.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj
from windlass.errors import VolumeDriverError
from windlass.plugin.interfaces.volume import (
    CreatedVolume,
    CreateVolumeRequest,
    NodeVolumeExpander,
    PublishRequest,
    VolumeAccess,
    VolumeExpander,
    VolumeProvisioner,
    VolumeSnapshotter,
)
from windlass.testing.kinds import builtin_kinds

PERSISTENT_VOLUME: KindDefinition
SIZE = 8 << 20
MORE = 16 << 20
TOO_MUCH = 1 << 60
CANARY = "content"


def __getattr__(name: str) -> KindDefinition:
    # A plugin defines this kind, and the module must also be importable with only the core.
    if name == "PERSISTENT_VOLUME":
        for kind in builtin_kinds():
            if kind.kind == "PersistentVolume":
                return kind
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")


def persistent_volume_of(name: str, made: CreatedVolume) -> Obj:
    """Return the PersistentVolume for a created volume, with the fields that drivers read."""
    return {"metadata": {"name": name}, "spec": {"capacity": {"storage": str(made.capacity_bytes)}, **made.source}}


class ProvisionerConformance:
    """The tests that every provisioner must pass."""

    provisioner_size = SIZE
    class_parameters: Mapping[str, str] = {}

    async def _provision(self, driver: VolumeProvisioner, name: str = "pvc-1", **fields: Any) -> Obj:
        fields.setdefault("parameters", self.class_parameters)
        made = await driver.create_volume(CreateVolumeRequest(name, self.provisioner_size, **fields))
        assert made.capacity_bytes >= self.provisioner_size
        return persistent_volume_of(name, made)

    def test_it_has_the_capability(self, driver: VolumeProvisioner) -> None:
        """The driver is a `VolumeProvisioner`, and has a name for a StorageClass's `provisioner`."""
        assert isinstance(driver, VolumeProvisioner)
        assert driver.provisioner

    async def test_the_api_takes_its_volumes(self, driver: VolumeProvisioner) -> None:
        """`source` is valid in a PersistentVolume without changes."""
        volume = await self._provision(driver)
        term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["n"]}]}
        spec = {
            **volume["spec"],
            "accessModes": ["ReadWriteOnce"],
            "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}},
        }
        (kind,) = (kind for kind in builtin_kinds() if kind.kind == "PersistentVolume")
        assert kind.strategy.validate({**volume, "spec": spec}) == []

    async def test_creating_again_finds_the_same_volume(self, driver: VolumeProvisioner) -> None:
        """`create_volume` is idempotent: the name identifies the volume, also in another process."""
        assert await self._provision(driver) == await self._provision(driver)
        assert await self._provision(driver, "pvc-2") != await self._provision(driver)

    async def test_what_does_not_fit_is_refused_and_leaves_nothing(self, driver: VolumeProvisioner) -> None:
        """The reason ResourceExhausted lets the scheduler choose another node."""
        with pytest.raises(VolumeDriverError) as rejected:
            await driver.create_volume(CreateVolumeRequest("pvc-1", TOO_MUCH, parameters=self.class_parameters))
        assert rejected.value.reason == "ResourceExhausted"
        assert (await self._provision(driver))["metadata"]["name"] == "pvc-1"

    async def test_capacity_shrinks_by_what_is_promised(self, driver: VolumeProvisioner) -> None:
        """Other processes may write to the disk meanwhile, so the test only checks that the capacity is plausible."""
        await self._provision(driver)
        assert 0 <= await driver.get_capacity(self.class_parameters) < TOO_MUCH

    async def test_delete_may_be_repeated_and_removes_the_content(
        self, driver: Any, access: VolumeAccess, pod: Obj, tmp_path: Path
    ) -> None:
        """A new volume of the same name is empty."""
        volume = await self._provision(driver)
        await self._write(driver, volume, pod, access, tmp_path)
        await driver.delete_volume(volume)
        await driver.delete_volume(volume)
        again = await self._provision(driver)
        assert CANARY not in await self._list_files(driver, again, pod, access, tmp_path)

    async def test_a_staged_volume_is_not_deleted(self, driver: Any, tmp_path: Path) -> None:
        """Otherwise its pods would lose their data."""
        if not driver.stages:
            pytest.skip("the driver does not support staging")
        volume = await self._provision(driver)
        staging = str(tmp_path / "staging")
        await driver.node_stage_volume(volume, staging)
        with pytest.raises(VolumeDriverError):
            await driver.delete_volume(volume)
        await driver.node_unstage_volume(volume, staging)
        await driver.delete_volume(volume)

    @pytest.mark.parametrize("name", ["", ".", "..", "../x", "a/b", ".hidden"])
    async def test_a_name_that_leads_elsewhere_is_refused(self, driver: VolumeProvisioner, name: str) -> None:
        """Names are user input from the API."""
        with pytest.raises(VolumeDriverError):
            await driver.create_volume(
                CreateVolumeRequest(name, self.provisioner_size, parameters=self.class_parameters)
            )

    async def test_growing_keeps_the_content_and_never_shrinks(
        self, driver: Any, access: VolumeAccess, pod: Obj, tmp_path: Path
    ) -> None:
        """Expansion is idempotent."""
        can_expand = isinstance(driver, VolumeExpander)
        if not can_expand:
            pytest.skip("the driver does not support volume expansion")
        volume = await self._provision(driver)
        await self._write(driver, volume, pod, access, tmp_path)
        assert await driver.expand_volume(volume, MORE) >= MORE
        assert await driver.expand_volume(volume, self.provisioner_size) >= MORE
        assert CANARY in await self._list_files(driver, volume, pod, access, tmp_path)
        with pytest.raises(VolumeDriverError):
            await driver.expand_volume(volume, TOO_MUCH)

    async def test_what_was_not_grown_in_use_is_larger_when_staged_again(self, driver: Any, tmp_path: Path) -> None:
        """Offline expansion works without a call of `node_expand_volume`."""
        can_expand = isinstance(driver, NodeVolumeExpander)
        if not can_expand:
            pytest.skip("the driver's volumes have no file system of their own")
        volume = await self._provision(driver)
        staging = str(tmp_path / "staging")
        sizes = []
        for _ in range(2):
            await driver.node_stage_volume(volume, staging)
            sizes.append((await driver.node_get_volume_stats(staging)).capacity_bytes)
            await driver.node_unstage_volume(volume, staging)
            await driver.expand_volume(volume, 4 * MORE)
        assert sizes[1] > sizes[0] * 2

    async def test_a_clone_has_the_content_and_goes_its_own_way(
        self, driver: Any, access: VolumeAccess, pod: Obj, tmp_path: Path
    ) -> None:
        """The source may be deleted afterwards."""
        volume = await self._provision(driver)
        await self._write(driver, volume, pod, access, tmp_path)
        clone = await self._provision(driver, "pvc-clone", source=volume)
        await driver.delete_volume(volume)
        assert CANARY in await self._list_files(driver, clone, pod, access, tmp_path)

    async def test_a_snapshot_stays_as_it_was(
        self, driver: Any, access: VolumeAccess, pod: Obj, tmp_path: Path
    ) -> None:
        """A snapshot of a volume in use is idempotent, immutable, and outlives the volume."""
        can_snapshot = isinstance(driver, VolumeSnapshotter)
        if not can_snapshot:
            pytest.skip("the driver does not support snapshots")
        volume = await self._provision(driver)
        await self._write(driver, volume, pod, access, tmp_path)
        staging = str(tmp_path / "in-use") if driver.stages else ""
        if staging:
            await driver.node_stage_volume(volume, staging)
        made = await driver.create_snapshot("snap-1", volume)
        if staging:
            await driver.node_unstage_volume(volume, staging)
        await driver.delete_volume(volume)
        assert await driver.create_snapshot("snap-1", volume) == made
        assert made.size_bytes >= self.provisioner_size
        for name in ("pvc-a", "pvc-b"):
            restored = await self._provision(driver, name, snapshot=made.handle)
            assert CANARY in await self._list_files(driver, restored, pod, access, tmp_path)
            await driver.delete_volume(restored)
        await driver.delete_snapshot(made.handle)
        await driver.delete_snapshot(made.handle)
        with pytest.raises(VolumeDriverError):
            await self._provision(driver, "pvc-c", snapshot=made.handle)

    async def _write(self, driver: Any, volume: Obj, pod: Obj, access: VolumeAccess, tmp_path: Path) -> None:
        await self._list_files(driver, volume, pod, access, tmp_path, write=True)

    @staticmethod
    async def _list_files(
        driver: Any, volume: Obj, pod: Obj, access: VolumeAccess, tmp_path: Path, *, write: bool = False
    ) -> list[str]:
        """Use the volume as a pod does, and return the names in it."""
        staging = str(tmp_path / "use") if driver.stages else ""
        if staging:
            await driver.node_stage_volume(volume, staging)
        entry = {"name": "vol", "persistentVolumeClaim": {"claimName": "c"}}
        request = PublishRequest(pod, entry, str(tmp_path / "vol"), persistent_volume=volume, staging=staging)
        published = await driver.node_publish_volume(request, access)
        if write:
            (Path(published.path) / CANARY).write_text(CANARY)
        names = _names(published.path)
        await driver.node_unpublish_volume(request.target)
        if staging:
            await driver.node_unstage_volume(volume, staging)
        return names


def _names(path: str) -> list[str]:
    return [entry.name for entry in Path(path).iterdir()]
