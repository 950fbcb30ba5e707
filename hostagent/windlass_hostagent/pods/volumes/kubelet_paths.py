"""One pod's directory in `/var/lib/kubelet/pods`. Everything here blocks, is safe to repeat, and raises OSError.

    DATA/pods/UID/kubelet           -> KUBELET/pods/UID
    DATA/pods/UID/volumes/DRIVER    -> KUBELET/pods/UID/volumes/windlass.dev~DRIVER/~mounts
    DATA/pods/UID/volume-subpaths   -> KUBELET/pods/UID/volume-subpaths

The first link records the directory, and removal touches nothing else. The other two move mounts there. They replace a
target's parent, so a driver gets the same path in both layouts.

`volumes/windlass.dev~views` has each volume under the kubelet's name for it. The mounts are one level deeper, because a
pod's name for one volume can be the PersistentVolume's name of another. No directory has the name of a kubelet's volume
plugin, because a kubelet that is installed later would delete the files in it.
"""

import os
from contextlib import suppress
from itertools import permutations
from pathlib import Path

from windlass import VolumeDriverError
from windlass.libc import checked, libc
from windlass.plugin.hostfs import mounts, trees
from windlass.plugin.hostfs.trees import remove_unless_mounted
from windlass_hostagent.pods.volumes.records import SUBPATHS, VOLUMES
from windlass_hostagent.pods.volumes.subpaths import bind_subpath

RECORD = "kubelet"
PREFIX = "windlass.dev~"
VIEWS = f"{VOLUMES}/{PREFIX}views"
FORMER = "former-mounts"
"""In the data directory: a folder that was moved, until its mounts are removed."""
AT_FDCWD = -100
RENAME_EXCHANGE = 2


def recorded(pod_dir: Path) -> Path | None:
    """Return the kubelet's directory for the pod that has `pod_dir` in the data directory, or None."""
    try:
        return (pod_dir / RECORD).readlink()
    except FileNotFoundError, NotADirectoryError:
        return None


def recorded_pods(data_dir: Path) -> list[Path]:
    """Return the directories in the data directory of the pods that have a record."""
    return [pod_dir for pod_dir in data_dir.glob("pods/*") if recorded(pod_dir)]


def create(pod_dir: Path, kubelet_pods: Path) -> None:
    """Record and create a pod's directory. One that is recorded stays where it is."""
    directory = recorded(pod_dir)
    if directory is None:
        directory = kubelet_pods / pod_dir.name
        pod_dir.mkdir(parents=True, exist_ok=True, mode=0o750)
        (pod_dir / RECORD).symlink_to(directory)
    directory.mkdir(parents=True, exist_ok=True, mode=0o700)
    directory.chmod(0o700)  # it protects Secrets as the data directory does, and a CSI volume may have created it


def place(pod_dir: Path, folder: Path) -> None:
    """Create a driver's folder, or that of the subPaths, in the kubelet's directory. One that exists stays."""
    directory = recorded(pod_dir)
    if directory is None:
        return
    destination = _destination(directory, folder.relative_to(pod_dir))
    if not os.path.lexists(folder):
        folder.parent.mkdir(exist_ok=True, mode=0o750)
        folder.symlink_to(destination)
    if folder.is_symlink():  # a container that runs the node keeps only the data directory
        directory.mkdir(parents=True, exist_ok=True, mode=0o700)
        destination.mkdir(parents=True, exist_ok=True)


def move(pod_dir: Path, folder: Path) -> None:
    """Move such a folder's mounts there. Their paths lead to the same files at every moment, and after a crash."""
    directory = recorded(pod_dir)
    points = [] if folder.is_symlink() else _movable_mounts(folder)
    if directory is None or not points:
        return
    destination = _destination(directory, folder.relative_to(pod_dir))
    former = pod_dir / FORMER
    _remove_mount_points(former)
    try:
        _remove_mount_points(directory / VIEWS)  # they are mounts too, and become links
        for point in points:
            bind_subpath(str(folder), str(point), destination / point)
        former.symlink_to(destination)
        _exchange(former, folder)
    except OSError, VolumeDriverError:
        _remove_mount_points(destination)
        raise
    with suppress(OSError):  # if one is busy, `hide` removes it
        _remove_mount_points(former)


def _destination(directory: Path, folder: Path) -> Path:
    if folder == Path(SUBPATHS):
        return directory / SUBPATHS
    return directory / VOLUMES / (PREFIX + folder.name) / "~mounts"


def _movable_mounts(folder: Path) -> list[Path]:
    """Return a folder's mounts, relative to it. Return none if a volume is no mount, or has a mount inside."""
    real = folder.resolve()
    points = [Path(point.path).relative_to(real) for point in mounts.mounts_at_or_below(str(folder))]
    if any(one.is_relative_to(other) for one, other in permutations(points, 2)):
        return []
    if points and folder.name != SUBPATHS and set(os.listdir(folder)) != set(map(str, points)):  # noqa: PTH208
        return []
    return points


def _exchange(one: Path, other: Path) -> None:
    result = libc.renameat2(AT_FDCWD, os.fsencode(one), AT_FDCWD, os.fsencode(other), RENAME_EXCHANGE)
    checked(result, f"exchange {other}")


def show(pod_dir: Path, target: Path, name: str) -> None:
    """Make a published volume the only match of `volumes/*/NAME`."""
    directory = recorded(pod_dir)
    if directory is None:
        return
    view = directory / VIEWS / name
    if not target.parent.is_symlink():
        bind_subpath(str(target), ".", view)
    elif not os.path.lexists(view):
        view.parent.mkdir(parents=True, exist_ok=True)
        # Relative, because each reader mounts the directory at a path of its own.
        view.symlink_to(os.path.relpath(target.parent.readlink() / target.name, view.parent))


def hide(pod_dir: Path) -> None:
    """Remove the mounts that the agent has added to those of the drivers. They would keep the volumes busy."""
    directory = recorded(pod_dir)
    if directory is not None:
        trees.remove(str(directory / SUBPATHS))
        _remove_mount_points(directory / VIEWS)
        _remove_mount_points(pod_dir / FORMER)


def release(pod_dir: Path) -> None:
    """Unmount the pod's volumes there, and remove its directory. The record stays, and so do CSI volumes."""
    directory = recorded(pod_dir)
    if directory is None:
        return
    hide(pod_dir)
    for folder in list((directory / VOLUMES).glob(f"{PREFIX}*")):  # after a crash in `move`, one has no link
        _remove_mount_points(folder)
    for link in _links(pod_dir):
        link.unlink()
    for folder in (directory / VOLUMES, directory):
        with suppress(OSError):  # the CSI plugin removes it with its last volume
            folder.rmdir()


def remove(pod_dir: Path) -> None:
    """Release the pod's directory, and remove its record."""
    release(pod_dir)
    (pod_dir / RECORD).unlink(missing_ok=True)


def _links(pod_dir: Path) -> list[Path]:
    folders = [*(pod_dir / VOLUMES).glob("*"), pod_dir / SUBPATHS]
    return [folder for folder in folders if folder.is_symlink()]


def _remove_mount_points(folder: Path) -> None:
    if not folder.is_symlink():  # which `unmount_all` would follow
        mounts.unmount_all(str(folder))
    with suppress(FileNotFoundError):
        remove_unless_mounted(folder)  # a call that has timed out may still add a mount
