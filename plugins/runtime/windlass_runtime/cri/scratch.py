"""Short-lived containers that prepare a pod's volumes."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from windlass.plugin.interfaces.runtime import ContainerConfig, SandboxConfig
from windlass_runtime.cri import translate
from windlass_runtime.cri.client import CHANGE_SECONDS, CriClient

OWNER = "filling"
"""Takes the place of the node's name in the label, so that the agent does not see the container."""


@asynccontextmanager
async def scratch_container(
    client: CriClient, sandbox_id: str, sandbox: SandboxConfig, config: ContainerConfig
) -> AsyncIterator[str]:
    """Create a container for the block, in place of any that a killed agent left, and yield its ID."""
    own = {"pod_sandbox_id": sandbox_id, "label_selector": {translate.NODE: OWNER}}
    for left in (await client.call("ListContainers", filter=own)).containers:
        if left.metadata.name == config.name:  # the others may be in use for other containers of the pod
            await client.call_if_exists("RemoveContainer", CHANGE_SECONDS, id=left.id)
    created = await client.call(
        "CreateContainer",
        CHANGE_SECONDS,
        pod_sandbox_id=sandbox_id,
        config=translate.container_fields(config, sandbox, OWNER),
        sandbox_config=translate.sandbox_fields(sandbox, OWNER),
    )
    try:
        yield created.id
    finally:
        await client.call_if_exists("RemoveContainer", CHANGE_SECONDS, id=created.id)
