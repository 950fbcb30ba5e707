"""hostPath: a file or directory on the node, checked against its declared type."""

import stat
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from windlass import VolumeDriverError
from windlass.apimachinery.names import HOST_DEVICES
from windlass.objects import annotations_of
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.volume import Published, PublishRequest, VolumeAccess, VolumeUsage
from windlass_storage.binding import file_system_usage
from windlass_storage.ephemeral import EphemeralDriver

DEVICE_ROOT = "/dev/"
CHECKS: dict[str, tuple[Callable[[int], bool], str]] = {
    "Directory": (stat.S_ISDIR, "a directory"),
    "DirectoryOrCreate": (stat.S_ISDIR, "a directory"),
    "File": (stat.S_ISREG, "a file"),
    "FileOrCreate": (stat.S_ISREG, "a file"),
    "Socket": (stat.S_ISSOCK, "a socket file"),
    "CharDevice": (stat.S_ISCHR, "a character device"),
    "BlockDevice": (stat.S_ISBLK, "a block device"),
}


class HostPathDriver(EphemeralDriver):
    """Exposes a path on the node without changing its owner or content."""

    sources = ("hostPath",)

    async def node_publish_volume(self, request: PublishRequest, access: VolumeAccess) -> Published:  # noqa: ARG002
        """Check the path, and create it if its type requires that.

        Without a type, a missing path becomes a directory.
        """
        spec = (request.persistent_volume or {}).get("spec") or request.volume
        source = spec["hostPath"]
        path = source["path"]
        kind = source.get("type") or ""
        if not path.startswith("/"):
            raise VolumeDriverError(f"hostPath {path!r} must be an absolute path")
        if path.startswith(DEVICE_ROOT) and HOST_DEVICES in annotations_of(request.pod) and not kind:
            # A directory in a missing device's place would keep the kernel from creating it later.
            return Published(path, readonly=request.readonly)
        try:
            await in_own_thread(check, path, kind)
        except OSError as error:
            raise VolumeDriverError(f"hostPath type check failed: {path}: {error.strerror or error}") from error
        return Published(path, readonly=request.readonly)

    async def node_unpublish_volume(self, target: str) -> None:
        """Do nothing: the path belongs to the node."""

    async def node_get_volume_stats(self, path: str) -> VolumeUsage:
        """Return the usage of the path's file system. The files do not count against the pod."""
        return replace(await in_own_thread(file_system_usage, path), shared=True)


def check(path: str, kind: str) -> None:
    """Check a path against its type, after creating it if the type requires that.

    Blocks. Raises VolumeDriverError, OSError.
    """
    found = Path(path)
    if not found.exists():
        if kind in ("", "DirectoryOrCreate"):
            found.mkdir(mode=0o755, parents=True, exist_ok=True)
        elif kind == "FileOrCreate":
            found.touch(mode=0o644)
    if not kind:
        return
    has_type, description = CHECKS[kind]
    try:
        is_valid = has_type(found.stat().st_mode)
    except FileNotFoundError:
        is_valid = False
    if not is_valid:
        raise VolumeDriverError(f"hostPath type check failed: {path} is not {description}")
