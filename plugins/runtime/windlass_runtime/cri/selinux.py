"""Gives mounts the SELinux label that all containers may use.

CRI can only give a mount the label of its container, when that is created. The shared label is that of a container
whose level has no categories, so such a container is created and removed. It never starts.
"""

import json
from collections.abc import Mapping
from dataclasses import replace

from windlass.plugin.interfaces.runtime import ContainerConfig, SandboxConfig
from windlass_runtime import pause
from windlass_runtime.cri.client import CriClient
from windlass_runtime.cri.scratch import scratch_container

SHARED_LEVEL = "s0"


def is_enabled(info: Mapping[str, str]) -> bool:
    """Return whether a verbose status is that of a runtime that uses SELinux.

    CRI-O does so by default, and omits this.
    """
    try:
        return bool(json.loads(info["config"])["enableSelinux"])
    except KeyError, ValueError, TypeError:
        return True


async def share_mounts(client: CriClient, sandbox_id: str, sandbox: SandboxConfig, config: ContainerConfig) -> None:
    """Label a container's shared mounts. Raises RuntimeDriverError."""
    shared = [mount for mount in config.mounts if mount.selinux_relabel == "shared"]
    if not shared or not is_enabled((await client.call("Status", verbose=True)).info):
        return
    labelling = ContainerConfig(
        f"{config.name}.labelling",
        0,
        config.image,
        [pause.PROGRAM],
        user=pause.USER,
        mounts=[replace(mount, selinux_relabel="private") for mount in shared],
        selinux_options={"level": SHARED_LEVEL},
    )
    async with scratch_container(client, sandbox_id, sandbox, labelling):
        pass
