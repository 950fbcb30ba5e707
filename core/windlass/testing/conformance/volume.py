"""The conformance suite for node volume drivers. Subclass `VolumeConformance`. Requires root if the driver mounts.

Provide the fixtures `driver`, `pod`, `access` and `volume`, an entry of `spec.volumes` named `vol` that the driver
serves. `target_holds` is True if the driver fills the target directory.

For persistent volumes, also provide the async fixture `persistent_volume`: an existing volume, which the suite stages
if the driver stages. A provisioner must also pass `windlass.testing.conformance.provisioner`.
"""

import asyncio
import os
from collections.abc import AsyncIterator, Mapping
from dataclasses import replace
from pathlib import Path

import pytest

from windlass.apimachinery.types import Obj
from windlass.plugin.hostfs import mounts
from windlass.plugin.interfaces.volume import NodeVolumeDriver, PublishRequest, VolumeAccess

CANARY = "untouched"


class VolumeConformance:
    """The tests that every node volume driver must pass."""

    target_holds = True

    @pytest.fixture
    def target(self, tmp_path: Path) -> str:
        """Provide a target path as the agent does: only its parent exists."""
        parent = tmp_path / "pods/uid/volumes/driver"
        parent.mkdir(parents=True)
        return str(parent / "vol")

    @pytest.fixture
    def persistent_volume(self) -> Obj | None:
        """Provide None, for a driver whose volumes are defined inline in pods."""
        return None

    @pytest.fixture
    async def request_(
        self, driver: NodeVolumeDriver, pod: Obj, volume: Obj, target: str, persistent_volume: Obj | None
    ) -> AsyncIterator[PublishRequest]:
        """Provide the request for one volume of one pod. The volume is staged if the driver supports staging."""
        staging = str(Path(target).parent / "staging") if driver.stages else ""
        if persistent_volume is not None and staging:
            await driver.node_stage_volume(persistent_volume, staging)
        yield PublishRequest(
            pod=pod, volume=volume, target=target, persistent_volume=persistent_volume, staging=staging
        )
        if persistent_volume is not None and staging:
            await driver.node_unstage_volume(persistent_volume, staging)

    def test_it_says_what_it_serves(self, driver: NodeVolumeDriver) -> None:
        """`sources` is not empty, and `stages` is a bool."""
        assert driver.sources
        assert isinstance(driver.stages, bool)

    async def test_publish_gives_a_path_that_is_there(
        self, driver: NodeVolumeDriver, request_: PublishRequest, access: VolumeAccess
    ) -> None:
        """The published path can be bind-mounted."""
        published = await driver.node_publish_volume(request_, access)
        assert _exists(published.path)
        if self.target_holds:
            assert published.path == request_.target
        assert published.refresh_seconds is None or published.refresh_seconds > 0
        await driver.node_unpublish_volume(request_.target)

    async def test_publish_may_be_repeated(
        self, driver: NodeVolumeDriver, request_: PublishRequest, access: VolumeAccess
    ) -> None:
        """A second publish rewrites no unchanged file and mounts nothing twice."""
        first = await driver.node_publish_volume(request_, access)
        before = _snapshot(first.path)
        mounted = len(mounts.mounts_at_or_below(first.path))
        second = await driver.node_publish_volume(request_, access)
        assert (second.path, second.readonly) == (first.path, first.readonly)
        assert _snapshot(second.path) == before
        assert len(mounts.mounts_at_or_below(second.path)) == mounted
        await driver.node_unpublish_volume(request_.target)

    async def test_unpublish_leaves_nothing_and_may_be_repeated(
        self, driver: NodeVolumeDriver, request_: PublishRequest, access: VolumeAccess
    ) -> None:
        """Unpublishing needs only the path, leaves no mount or file, and succeeds if nothing was published."""
        await driver.node_unpublish_volume(request_.target)
        await driver.node_publish_volume(request_, access)
        await driver.node_unpublish_volume(request_.target)
        await driver.node_unpublish_volume(request_.target)
        assert not _exists(request_.target)
        assert mounts.mounts_at_or_below(request_.target) == []

    async def test_unpublish_leaves_nothing_beside_the_target(
        self, driver: NodeVolumeDriver, request_: PublishRequest, access: VolumeAccess, tmp_path: Path
    ) -> None:
        """A pod leaves no file next to its target, and no mount elsewhere in `tmp_path`, such as the driver's state."""
        await driver.node_publish_volume(request_, access)  # the first pod may create what all pods share
        before = _traces(request_.target, tmp_path)
        other = replace(request_, target=f"{request_.target}-2")
        await driver.node_publish_volume(other, access)
        await driver.node_unpublish_volume(other.target)
        left = _traces(request_.target, tmp_path) - before
        await driver.node_unpublish_volume(request_.target)
        assert not left, f"`node_unpublish_volume` left behind: {'; '.join(sorted(left))}"

    async def test_unpublish_follows_no_symlink(
        self, driver: NodeVolumeDriver, request_: PublishRequest, access: VolumeAccess, tmp_path: Path
    ) -> None:
        """The target of a symlink in the volume is not removed."""
        outside = tmp_path / "outside"
        outside.mkdir()
        (outside / CANARY).write_text(CANARY)
        published = await driver.node_publish_volume(request_, access)
        if self.target_holds:
            _link(f"{published.path}/away", outside)
        await driver.node_unpublish_volume(request_.target)
        assert (outside / CANARY).read_text() == CANARY

    async def test_a_target_that_is_a_symlink_is_not_followed(
        self, driver: NodeVolumeDriver, request_: PublishRequest, tmp_path: Path
    ) -> None:
        """If the target is a symlink, unpublishing removes at most the symlink."""
        outside = tmp_path / "outside"
        outside.mkdir()
        (outside / CANARY).write_text(CANARY)
        _link(request_.target, outside)
        await driver.node_unpublish_volume(request_.target)
        assert (outside / CANARY).read_text() == CANARY

    async def test_after_a_lost_mount_publish_makes_it_again(
        self, driver: NodeVolumeDriver, request_: PublishRequest, access: VolumeAccess
    ) -> None:
        """Publishing restores the mounts after a reboot, which keeps only the directories."""
        first = await driver.node_publish_volume(request_, access)
        if self.target_holds:
            mounts.unmount_all(request_.target)
        again = await driver.node_publish_volume(request_, access)
        assert again.path == first.path
        assert _exists(again.path)
        await driver.node_unpublish_volume(request_.target)

    async def test_many_at_once(
        self, driver: NodeVolumeDriver, request_: PublishRequest, access: VolumeAccess, target: str
    ) -> None:
        """Volumes of several pods are published concurrently."""
        requests = [replace(request_, target=f"{target}-{i}") for i in range(8)]
        await asyncio.gather(*(driver.node_publish_volume(r, access) for r in requests))
        await asyncio.gather(*(driver.node_unpublish_volume(r.target) for r in requests))
        assert [m for i in range(8) for m in mounts.mounts_at_or_below(f"{target}-{i}")] == []

    async def test_stats_never_fail(
        self, driver: NodeVolumeDriver, request_: PublishRequest, access: VolumeAccess
    ) -> None:
        """Every value is at least -1, even for a deleted path."""
        published = await driver.node_publish_volume(request_, access)
        found = await driver.node_get_volume_stats(published.path)
        assert min(found.used_bytes, found.capacity_bytes, found.used_inodes, found.capacity_inodes) >= -1
        await driver.node_unpublish_volume(request_.target)
        gone = await driver.node_get_volume_stats(request_.target + "-gone")
        assert gone.used_bytes == -1

    async def test_staging_may_be_repeated_and_undone(
        self, driver: NodeVolumeDriver, persistent_volume: Obj | None, tmp_path: Path
    ) -> None:
        """Staging and unstaging are idempotent, and unstaging needs no staging. Drivers without staging do nothing."""
        staging = str(tmp_path / "staging")
        volume = persistent_volume or {}
        await driver.node_unstage_volume(volume, staging)
        await driver.node_stage_volume(volume, staging)
        await driver.node_stage_volume(volume, staging)
        assert len(mounts.mounts_at_or_below(staging)) == (1 if driver.stages else 0)
        await driver.node_unstage_volume(volume, staging)
        await driver.node_unstage_volume(volume, staging)
        assert not _exists(staging)

    async def test_what_is_written_stays_for_the_next_pod(
        self, driver: NodeVolumeDriver, request_: PublishRequest, access: VolumeAccess
    ) -> None:
        """A persistent volume outlives its pod."""
        if request_.persistent_volume is None:
            pytest.skip("the driver's volumes are deleted with their pods")
        first = await driver.node_publish_volume(request_, access)
        (Path(first.path) / CANARY).write_text(CANARY)
        await driver.node_unpublish_volume(request_.target)
        second = await driver.node_publish_volume(replace(request_, target=request_.target + "-2"), access)
        assert (Path(second.path) / CANARY).read_text() == CANARY
        await driver.node_unpublish_volume(request_.target + "-2")


def _exists(path: str) -> bool:
    return os.path.lexists(path)


def _traces(target: str, root: Path) -> set[str]:
    files = {f"file {path}" for path in Path(target).parent.iterdir()}
    return files | {f"mount {point.path}" for point in mounts.mounts_at_or_below(str(root))}


def _link(path: str, destination: Path) -> None:
    Path(path).symlink_to(destination)


def _snapshot(path: str) -> Mapping[str, tuple[int, int, bytes]]:
    """Return the mode, inode and content of every file, which an unnecessary rewrite would change."""
    found = {}
    for parent, _, names in os.walk(path):
        for name in names:
            file = Path(parent) / name
            status = file.lstat()
            content = b"" if file.is_symlink() else file.read_bytes()
            found[str(file)] = (status.st_mode, status.st_ino, content)
    return found
