"""Copies an image for image volumes out of a container. CRI's own image mounts need containerd 2.1."""

import asyncio
import os
from dataclasses import replace
from pathlib import Path

from windlass import RuntimeDriverError
from windlass.files import descriptor_of
from windlass.plugin.interfaces.runtime import ContainerConfig, SandboxConfig
from windlass_runtime.cri.client import CriClient
from windlass_runtime.cri.filling import PROGRAM, paused_container, shows_image
from windlass_runtime.ids import digest
from windlass_runtime.process.images.copies import copy_tree

RUNTIME_PATHS = (
    "proc",
    "sys",
    "dev",
    "etc/hosts",
    "etc/hostname",
    "etc/resolv.conf",
    "run/secrets",
    PROGRAM.lstrip("/"),
)
"""What a runtime mounts over the image."""


async def copy_image(
    client: CriClient, sandbox_id: str, sandbox: SandboxConfig, image_id: str, directory: Path, *, state_dir: Path
) -> None:
    """Copy an image's files into a directory. Raises RuntimeDriverError and OSError."""
    if sandbox.first_host_id:
        raise RuntimeDriverError("this runtime cannot provide image volumes to a pod with hostUsers: false")
    # Other pods get the same copy, so this pod's containers must not reach the files through /proc.
    sandbox = replace(sandbox, share_process_namespace=False)
    config = ContainerConfig(f"image-{digest(image_id)[:12]}", 0, image_id)
    async with paused_container(client, sandbox_id, sandbox, config, state_dir) as (pid, container_id):
        await asyncio.to_thread(_copy, pid, container_id, directory)


def _copy(pid: int, container_id: str, directory: Path) -> None:
    with descriptor_of(f"/proc/{pid}/root", os.O_PATH) as root:
        if not shows_image(root, pid, container_id):
            raise RuntimeDriverError("the pod's runtime handler does not show an image's files; use the default one")
        copy_tree(Path(f"/proc/self/fd/{root}"), directory, RUNTIME_PATHS)
