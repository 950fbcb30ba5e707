"""File system images: their size, reserved space, mount points and copies. Blocking."""

import contextlib
import errno
import fcntl
import os
import shutil
from collections.abc import Iterator
from pathlib import Path

from windlass import VolumeDriverError
from windlass.files import descriptor_of
from windlass.plugin.hostfs import mounts
from windlass.plugin.hostfs.files import make_directories, read_or_empty

EXHAUSTED = "ResourceExhausted"
MEBIBYTE = 1 << 20
SUPERBLOCK = 1024  # the offset of ext4's superblock
BLOCK = 512  # the unit of st_blocks
# ioctls from linux/fs.h
FIFREEZE = 0xC0045877
FITHAW = 0xC0045878


def file_system_bytes(image: Path) -> int:
    """Read the file system's size from its ext4 superblock."""
    with image.open("rb") as file:
        file.seek(SUPERBLOCK)
        block = file.read(0x154)
    # The fields s_blocks_count_lo, s_log_block_size and s_blocks_count_hi.
    low, log_size, high = (int.from_bytes(block[at : at + 4], "little") for at in (0x04, 0x18, 0x150))
    return ((high << 32) + low) * (1024 << log_size)


def round_up_to_mebibytes(size: int) -> int:
    """Round up to whole MiB. Pure."""
    return -(-size // MEBIBYTE) * MEBIBYTE


def free_bytes(folder: Path) -> int:
    """Return the free bytes of a folder's disk. The folder is created if needed."""
    make_directories(folder)
    return shutil.disk_usage(folder).free


def allocate(image: Path, size: int) -> int:
    """Create or grow an image, allocating all of its blocks including holes. Return its size.

    Raises VolumeDriverError if the disk lacks the space, and OSError.
    """
    left = free_bytes(image.parent)
    with image.open("ab") as file:
        found = os.fstat(file.fileno())
        if size <= found.st_size and found.st_blocks * BLOCK >= found.st_size:
            return found.st_size
        size = max(size, found.st_size)
        wanted = size - found.st_blocks * BLOCK
        if wanted > left:
            raise VolumeDriverError(
                f"not enough free space: {wanted} bytes requested, {left} available", reason=EXHAUSTED
            )
        try:
            os.posix_fallocate(file.fileno(), 0, size)
        except OSError:
            with contextlib.suppress(OSError):
                file.truncate(found.st_size)
            raise
    return size


def _backing_file(device: str) -> str:
    """Return a loop device's backing file, or '' if it has none."""
    return read_or_empty(f"/sys/block/{Path(device).name}/loop/backing_file").strip()


def mounted_at(image: Path) -> str:
    """Return an image's mount point on this node, or '' if it is not mounted."""
    real = str(image.resolve())
    points = mounts.mount_points(containing=" /dev/loop")
    return next((point.path for point in points if _backing_file(point.source) == real), "")


def device_of(image: Path) -> str:
    """Return the loop device that an image is attached to, or '' if there is none."""
    real = str(image.resolve())
    devices = (f"/dev/{entry.parent.name}" for entry in Path("/sys/block").glob("loop*/loop"))
    return next((device for device in devices if _backing_file(device) == real), "")


@contextlib.contextmanager
def frozen(path: str) -> Iterator[None]:
    """Freeze a mounted file system ('' for none), so that its image can be copied. Raises OSError."""
    if not path:
        yield
        return
    _freeze(path, FIFREEZE)
    try:
        yield
    finally:
        thaw(path)


def thaw(path: str) -> None:
    """Unfreeze a file system, if it is frozen."""
    try:
        _freeze(path, FITHAW)
    except OSError as error:
        if error.errno != errno.EINVAL:  # EINVAL means that it was not frozen
            raise


def thaw_all(folder: Path) -> None:
    """Thaw a folder's mounted images at startup, in case the previous agent died while one was frozen.

    A process that is blocked on a frozen file system cannot be killed, so its pod would never terminate.
    """
    for point in mounts.mount_points(containing=" /dev/loop"):
        if Path(_backing_file(point.source)).parent == folder.resolve():
            thaw(point.path)


def _freeze(path: str, request: int) -> None:
    with descriptor_of(path, os.O_RDONLY | os.O_DIRECTORY) as descriptor:
        fcntl.ioctl(descriptor, request, 0)
