"""The directory of Docker's images, where containerd cannot be queried."""

import pytest

from windlass_runtime.docker import image_store

CONTAINERD_STORE = {"Driver": "overlayfs", "DriverStatus": [["driver-type", "io.containerd.snapshotter.v1"]]}


@pytest.mark.parametrize(
    ("info", "is_system_root"),
    [
        ({"Driver": "overlay2", "DriverStatus": [["Backing Filesystem", "extfs"]]}, False),
        (CONTAINERD_STORE, True),
        ({**CONTAINERD_STORE, "Containerd": {"Address": "/missing/docker/containerd/containerd.sock"}}, False),
    ],
)
def test_default_directories(info, is_system_root, tmp_path, monkeypatch):
    monkeypatch.setattr(image_store, "SYSTEM_SOCKET", tmp_path / "containerd.sock")
    monkeypatch.setattr(image_store, "SYSTEM_ROOT", tmp_path)
    found = image_store.image_directory({"DockerRootDir": "/data", **info})
    assert found == (str(tmp_path) if is_system_root else "/data")
