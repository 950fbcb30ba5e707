"""The images of a real registry are copied to a repository and back."""

import shutil
from dataclasses import replace
from types import SimpleNamespace

import pytest

from tests.support.backup_cluster import FakeRepository, Storage
from tests.support.pushed import control_plane, image_of
from windlass_backups.cluster import images as module
from windlass_backups.cluster.images import (
    IMAGE,
    IMAGES,
    Image,
    ImageError,
    Images,
    by_label,
    listing_tag,
    unneeded_images,
)
from windlass_backups.cluster.snapshots import REPOSITORY
from windlass_backups.commands.restored_workloads import restore_images
from windlass_backups.restic.repository import Snapshot
from windlass_backups.tags import CLUSTER
from windlass_images.public import push_image


@pytest.fixture
async def registry(tmp_path, monkeypatch):
    """A registry with the same image in two namespaces, and another that shares its first layer."""
    monkeypatch.setattr(module, "SCRYPT_COST", 2)
    monkeypatch.setattr(module, "CHUNK_BYTES", 100)
    monkeypatch.setattr(module, "RESERVED_SHARE", 0)
    storage = Storage()
    storage.keys = ["secret"]
    repository = FakeRepository(storage, "/backups", {"password": "secret"})
    async with control_plane(tmp_path, "server") as plane:
        client = plane.client()
        assert (await Images.of(client, repository, tmp_path)).all == []
        for namespace, name in (("shop", "app"), ("shop", "web"), ("other", "app")):
            image = image_of(tmp_path, "base", name)
            await push_image(client, namespace, name, image, tag="1", create_namespace=True)
        images = await Images.of(client, repository, tmp_path)
        by_name = {image.reference.removeprefix("windlass.internal/"): image for image in images.all}
        yield SimpleNamespace(plane=plane, repository=repository, storage=storage, images=images, by_name=by_name)


async def test_images_come_back_and_are_unreadable_without_the_password(registry, tmp_path, capsys):
    plane, storage = registry.plane, registry.storage
    assert registry.by_name.keys() == {"shop/app:1", "shop/web:1", "other/app:1"}
    for name in ("shop/app:1", "shop/web:1"):
        await registry.images.back_up(registry.by_name[name], "writer")
    app, web = (set(files.values()) for files in storage.files.values())
    originals = {path: path.read_bytes() for path in plane.root.glob("*/*")}
    assert len(app & web) == 1  # restic stores the shared layer once
    assert (app | web).isdisjoint(originals.values())
    with_other_password = replace(registry.repository, secret={"password": "of a node"})
    guessed = await Images.of(plane.client(), with_other_password, tmp_path)
    assert by_label(storage.snapshots).keys().isdisjoint(image.label for image in guessed.all)

    assert await restore_images(plane.client(), registry.repository, tmp_path)
    assert "restore" not in storage.calls
    shutil.rmtree(plane.root)
    assert not await restore_images(plane.client(), registry.repository, tmp_path)
    assert "image windlass.internal/other/app:1 is in no backup" in capsys.readouterr().out
    restored = {path: path.read_bytes() for path in plane.root.glob("*/*")}
    assert len(restored) == 7
    assert restored.items() <= originals.items()
    assert not (tmp_path / module.STAGING).exists()


async def test_a_faulty_image_is_named_and_not_stored(registry, monkeypatch):
    image = registry.by_name["shop/app:1"]

    async def error_of(faulty):
        with pytest.raises(ImageError, match=r"image windlass\.internal/shop/app:1") as raised:
            await registry.images.back_up(faulty, "writer")
        return str(raised.value)

    assert "larger than" in await error_of(replace(image, size_bytes=image.size_bytes - 1))
    assert "cannot spare" in await error_of(replace(image, size_bytes=1 << 62))
    assert "not found" in await error_of(replace(image, blobs=[f"sha256:{'0' * 64}"]))
    for path in registry.plane.root.glob("*/*"):
        path.write_bytes(b"damaged")
    assert "is damaged" in await error_of(image)
    assert registry.storage.snapshots == []


@pytest.mark.parametrize(("free", "spare"), [(200, 40), (100, 50)])
def test_a_copy_keeps_the_disk_above_the_eviction_threshold(tmp_path, monkeypatch, free, spare):
    monkeypatch.setattr(shutil, "disk_usage", lambda _path: SimpleNamespace(total=1000, free=free))
    module._prepare_staging(tmp_path / "staging", spare)
    with pytest.raises(OSError, match="cannot spare"):
        module._prepare_staging(tmp_path / "staging", spare + 1)


def test_a_backup_with_too_many_images_to_list_keeps_all(monkeypatch):
    named = [Image(label * 64, "", "", (), 0) for label in "ab"]
    stored = [Snapshot(label, None, {IMAGE: label * 64}) for label in "abc"]

    def unneeded():
        backup = Snapshot("backup", None, {CLUSTER: "a", REPOSITORY: "main", IMAGES: listing_tag(named)})
        return [snapshot.id for snapshot in unneeded_images([*stored, backup])]

    assert unneeded() == ["c"]
    monkeypatch.setattr(module, "MAX_LISTED", 1)
    assert unneeded() == []
