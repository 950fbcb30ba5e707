"""Filling a volume whose storage has no links."""

import errno
import os
from contextlib import asynccontextmanager
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from windlass import RuntimeDriverError
from windlass.plugin.interfaces.runtime import Mount
from windlass_runtime.docker import volumes
from windlass_runtime.linux.filling import UNFINISHED


async def test_docker_repeats_a_failed_fill_of_a_remote_volume(tmp_path, monkeypatch):
    symlink = os.symlink

    @asynccontextmanager
    async def container(_image, mounts):
        """Fill only an empty directory, as Docker does."""
        directory = Path(mounts[0]["VolumeOptions"]["DriverConfig"]["Options"]["device"])
        if not os.listdir(directory):  # noqa: PTH208
            os.mkdir(directory / "plain")  # noqa: PTH102
            symlink("plain", directory / "current")
        yield

    volume = tmp_path / "volume"
    volume.mkdir()
    config = SimpleNamespace(image="app", mounts=[Mount(str(volume), "/data", fill_from_image=True)])
    arguments = (SimpleNamespace(container=container), config, tmp_path / "state")
    monkeypatch.setattr(volumes, "mounted_kind", lambda _path: "fuse.rclone")
    monkeypatch.setattr(os, "symlink", Mock(side_effect=OSError(errno.EOPNOTSUPP, "not supported")))
    for _ in range(2):
        with pytest.raises(RuntimeDriverError, match="'current' is a symbolic link, and the volume's storage has no"):
            await volumes.fill_volumes(*arguments)
    assert list(volume.iterdir()) == []

    (volume / UNFINISHED).touch()  # as after an upload that has failed, and a move to a local class
    monkeypatch.setattr(volumes, "mounted_kind", lambda _path: "ext4")
    monkeypatch.setattr(os, "symlink", symlink)
    await volumes.fill_volumes(*arguments)
    assert sorted(path.name for path in volume.iterdir()) == ["current", "plain"]
    assert list((tmp_path / "state").iterdir()) == []
