"""Check that the Docker daemon sees what the agent mounts.

Secrets, tokens and most other volumes are mounts that the agent makes. A daemon that does not see them binds the empty
directories beneath them into pods, and reports no error. Different mount namespaces are fine as long as mounts
propagate, so the check tries it: Docker refuses to create a container whose bind source does not exist.
"""

import os
import shutil
from contextlib import suppress
from pathlib import Path
from uuid import uuid4

from windlass.logs import get_logger
from windlass.plugin.hostfs import mounts
from windlass_runtime import pause
from windlass_runtime.docker.engine import DockerApiError
from windlass_runtime.docker.scratch import Scratch

DIRECTORY = "mount-check"
PROBLEM = (
    "Docker at {endpoint} does not see the mounts that the agent makes in {directory}, so pods would start with empty "
    "Secret and token volumes. Run Windlass on dockerd's machine and in its mount namespace: not under "
    "`unshare --mount`, and in a systemd unit without PrivateMounts, PrivateTmp, ProtectSystem, ProtectHome or "
    "ReadWritePaths. Or use --runtime process"
)
log = get_logger(__name__)


async def check_mounts(scratch: Scratch, state_dir: Path) -> str:
    """Return the problem and its fix, or an empty string. Needs the sandbox image. Raises RuntimeDriverError."""
    directory = state_dir / DIRECTORY
    try:
        is_visible = await _is_visible(scratch, _mount_marker(directory))
    except OSError as error:
        return f"cannot write to {directory}: {error}"
    finally:
        remove_leftovers(state_dir)
    return "" if is_visible else PROBLEM.format(endpoint=scratch.engine.endpoint, directory=directory.parent.parent)


def _mount_marker(directory: Path) -> Path:
    directory.mkdir(parents=True, exist_ok=True, mode=0o700)
    with suppress(PermissionError):  # then no volume is a mount either, and only the path has to be the same
        mounts.mount_tmpfs(os.fspath(directory), size_bytes=4096)
    marker = directory / uuid4().hex
    marker.touch()
    return marker


async def _is_visible(scratch: Scratch, source: Path) -> bool:
    mount = {"Type": "bind", "Source": os.fspath(source), "Target": "/marker", "ReadOnly": True}
    try:
        async with scratch.container(pause.IMAGE, [mount]):
            return True
    except DockerApiError as error:
        if "source path does not exist" in error.explanation:
            return False
        log.warning("mount_check_inconclusive", error=error.explanation)
        return True


def remove_leftovers(state_dir: Path) -> None:
    """Remove the check's mount, including one that a killed agent left."""
    try:
        mounts.unmount_all(os.fspath(state_dir / DIRECTORY))
    except OSError as error:
        log.warning("mount_check_not_unmounted", error=str(error))
    shutil.rmtree(state_dir / DIRECTORY, ignore_errors=True)
