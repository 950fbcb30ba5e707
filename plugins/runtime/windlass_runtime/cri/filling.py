"""Fills empty volumes from the image. CRI shows an image's files only in a running container, so one runs `pause`."""

import asyncio
import os
import platform
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path

from windlass import RuntimeDriverError
from windlass.files import descriptor_of
from windlass.plugin.hostfs.files import write_atomically
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.runtime import ContainerConfig, Mount, SandboxConfig
from windlass_runtime import pause
from windlass_runtime.cri import translate
from windlass_runtime.cri.client import CHANGE_SECONDS, CriClient
from windlass_runtime.cri.processes import belongs_to
from windlass_runtime.cri.scratch import OWNER, scratch_container
from windlass_runtime.cri.selinux import SHARED_LEVEL
from windlass_runtime.linux.filling import fill, is_unfilled

PROGRAM = "/.windlass-pause"


async def fill_volumes(
    client: CriClient, sandbox_id: str, sandbox: SandboxConfig, config: ContainerConfig, state_dir: Path
) -> None:
    """Fill a container's empty volumes. Raises RuntimeDriverError and OSError."""
    wanted = [mount for mount in config.mounts if mount.fill_from_image and not sandbox.first_host_id]
    empty = [mount for mount in wanted if await asyncio.to_thread(is_unfilled, mount.host_path)]
    if not empty:
        return
    async with paused_container(client, sandbox_id, sandbox, config, state_dir) as (pid, container_id):
        await in_own_thread(_copy, pid, container_id, tuple(empty))


@asynccontextmanager
async def paused_container(
    client: CriClient, sandbox_id: str, sandbox: SandboxConfig, config: ContainerConfig, state_dir: Path
) -> AsyncIterator[tuple[int, str]]:
    """Run `pause` in a container's image for the block, and yield its PID and its container's ID."""
    program = await asyncio.to_thread(_write_program, state_dir)
    helper = ContainerConfig(f"{config.name}.{OWNER}", 0, config.image, [PROGRAM], user=pause.USER, working_dir="/")
    program_mount = Mount(str(program), PROGRAM, readonly=True, selinux_relabel="private")
    helper = replace(helper, mounts=[program_mount], drop_capabilities=["ALL"])
    helper = replace(helper, selinux_options={"level": SHARED_LEVEL})  # all pods mount the same program
    async with scratch_container(client, sandbox_id, sandbox, helper) as container_id:
        await client.call("StartContainer", CHANGE_SECONDS, id=container_id)
        status = await client.call("ContainerStatus", id=container_id, verbose=True)
        yield translate.details_of(status).get("pid") or 0, container_id


def shows_image(root: int, pid: int, container_id: str) -> bool:
    """Return whether a process's root directory is that of a paused container. With gVisor and Kata it is not."""
    return belongs_to(pid, container_id) and os.access(PROGRAM.lstrip("/"), os.F_OK, dir_fd=root)


def _write_program(state_dir: Path) -> Path:
    path = state_dir / "pause"
    write_atomically(path, pause.pause_program(platform.machine()), mode=0o755)
    return path


def _copy(pid: int, container_id: str, mounts: Sequence[Mount]) -> None:
    with descriptor_of(f"/proc/{pid}/root", os.O_PATH) as root:
        if not shows_image(root, pid, container_id):
            raise RuntimeDriverError("this runtime does not show an image's files to fill a volume; set `nocopy: true`")
        for mount in mounts:
            with descriptor_of(mount.host_path, os.O_PATH) as volume:
                fill(root, mount.container_path, volume)
