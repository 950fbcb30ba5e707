"""Reads one request as JSON from standard input, and prints its result or error."""

import errno
import json
import os
import resource
import subprocess
import sys
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from windlass_storage.remote.worker import kernel, owners
from windlass_storage.remote.worker.aborting import keep_aborting
from windlass_storage.remote.worker.layout import Layout, ShareError
from windlass_storage.remote.worker.posix import PosixFiles, opened
from windlass_storage.remote.worker.reconnecting import reconnect

MOUNT_SECONDS = 60
"""A mount that is left hanging blocks all later mounts of its server."""
FULL = (errno.ENOSPC, errno.EDQUOT)
ADVICE = {
    errno.EACCES: "if the server squashes root, let its anonymous user write there, or export it with no_root_squash",
    errno.EROFS: "export and mount it with rw",
    **dict.fromkeys(FULL, "the share is full"),
}


def _enter(directory: str) -> None:
    """Work in a private copy of a mount. The original is then not busy, and its removal changes nothing here."""
    try:
        os.fchdir(kernel.clone_mount(directory))
    except OSError:  # an old kernel; any other error occurs again
        os.chdir(directory)


def mount_nfs(command: list[str], target: str) -> None:
    """Mount an export. `command` is the program, the export and the options."""
    program, export, options = command
    try:
        done = subprocess.run(  # noqa: S603 - no shell
            [program, export, target, "-n", "-o", options],
            check=False,
            capture_output=True,
            timeout=MOUNT_SECONDS,
            preexec_fn=kernel.die_with_parent,
        )
    except subprocess.TimeoutExpired:
        raise ShareError("the server does not respond", "Unavailable") from None
    if done.returncode:
        message = (done.stderr or done.stdout).decode(errors="replace").strip()
        raise ShareError(message or f"{program} exited with {done.returncode}", "Unavailable")


def on_share(root: str, nfs: list[str], identity: list[str], method: str, arguments: list[Any]) -> Any:
    """Call a method of `Layout`. An export is mounted where only this process sees it, so no crash leaves a mount."""
    if nfs:
        with kernel.mount_namespace():
            mount_nfs(nfs, root)
            handle = os.open(root, os.O_PATH)
        os.fchdir(handle)
    else:
        _enter(root)
    layout = Layout(PosixFiles(), *identity, keeps_empty_directories=True)
    return getattr(layout, method)(*arguments)


def stage(directory: str, nfs: list[str], identity: list[str], name: str, staging: str) -> None:
    """Mount a share, and check through that very mount that it has the volume."""
    if nfs:
        mount_nfs(nfs, staging)
    else:
        kernel.mount(f"{directory}/.", staging, kernel.MS_BIND)  # the dot triggers an automounter
    try:
        on_share(staging, [], identity, "data_of", [name])
    except OSError, ShareError:
        kernel.detach(staging)
        raise


def publish(staging: str, path: str, target: str, group: int | None, *, only_on_mismatch: bool) -> None:
    """Apply `fsGroup` to a directory of a staged mount, and bind it to `target`."""
    os.chdir(staging)
    if os.stat(".").st_dev == os.stat("..").st_dev and not path:
        raise ShareError("the volume is not mounted")
    with opened(path) as handle:
        if group is not None:
            owners.give_to_group(handle, group, only_on_mismatch=only_on_mismatch)
        with suppress(OSError):  # there is one only if it is stale
            kernel.detach(target)
        with suppress(FileExistsError):
            os.mkdir(target, 0o750)
        kernel.mount(owners.path_of(handle), target, kernel.MS_BIND)


def usage(path: str) -> dict[str, int]:
    """Return the fields of a `VolumeUsage`."""
    _enter(path)
    with opened("") as handle:
        used, inodes = owners.measure(handle)
    return {"used_bytes": used, "used_inodes": inodes, **space(".")}


def space(path: str) -> dict[str, int]:
    """Return the fields of a `VolumeUsage` that describe the share."""
    share = os.statvfs(path)
    return {
        "capacity_bytes": share.f_blocks * share.f_frsize,
        "available_bytes": share.f_bavail * share.f_frsize,
        "capacity_inodes": share.f_files or -1,
        "available_inodes": share.f_ffree if share.f_files else -1,
    }


def _mount_id(path: str) -> str:
    with open(f"/proc/self/fdinfo/{os.open(path, os.O_PATH | os.O_DIRECTORY)}", encoding="ascii") as details:
        return next(line for line in details if line.startswith("mnt_id:"))


def require_mounted(directory: str, state_dir: str) -> None:
    """Reject a directory on the node's own disk. Until the marker exists, nothing else shows a missing mount."""
    if _mount_id(directory) in (_mount_id("/"), _mount_id(state_dir)):
        advice = f"if this node serves it to the others, run `mount --bind {directory} {directory}`"
        raise ShareError(f"it is not mounted: the directory is on the node's own disk. Mount the share, or {advice}")


OPERATIONS: tuple[Callable[..., Any], ...] = (
    on_share,
    stage,
    publish,
    usage,
    space,
    require_mounted,
    reconnect,
    keep_aborting,
    kernel.detach,
)


def main() -> None:
    """Serve the request."""
    kernel.die_with_parent()
    os.umask(0)
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))  # a walk has a descriptor for each level
    name, arguments = json.load(sys.stdin)
    operation = next(operation for operation in OPERATIONS if operation.__name__ == name)
    try:
        response = {"result": operation(**arguments)}
    except ShareError as error:
        response = {"error": str(error), "reason": error.reason}
    except OSError as error:
        message = "; ".join(filter(None, (error.strerror or str(error), ADVICE.get(error.errno or 0))))
        response = {"error": message, "reason": "ResourceExhausted" if error.errno in FULL else "Internal"}
    json.dump(response, sys.stdout)
