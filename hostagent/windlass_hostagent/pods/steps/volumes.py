"""Step: a pod's volumes. Mounted before its containers, removed after them; both safe to repeat."""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from windlass import Obj
from windlass.plugin.interfaces.runtime import Device, Mount
from windlass_hostagent.pod_fields import image_volumes
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.volumes.manager import Mounted
from windlass_hostagent.pods.volumes.unsent.pod_end import Uploads, writable_claims

READY = Mounted(ready=True)
NOT_READY = Mounted(ready=False)
LOCAL_SOURCES = ("configMap", "downwardAPI", "emptyDir", "hostPath", "image", "projected", "secret")


def may_wait(pod: Obj) -> bool:
    """Return whether mounting a pod's volumes may wait for a storage system or for another pod."""
    volumes = pod["spec"].get("volumes") or ()
    return any(all(volume.get(source) is None for source in LOCAL_SOURCES) for volume in volumes)


def earlier_writers(context: AgentContext, pod: Obj) -> list[asyncio.Task[Any]]:
    """Return the stops of the orphans that may write to a new pod's data. Their workload cannot wait for them."""
    volumes = pod["spec"].get("volumes") or ()
    if not any(volume.get("persistentVolumeClaim") or volume.get("hostPath") for volume in volumes):
        return []
    namespace = pod["metadata"]["namespace"]
    return [stop for stop, its_namespace in context.orphans.items() if its_namespace == namespace]


async def mount(context: AgentContext, pod: Obj, ips: Sequence[str], wake: Callable[[], None]) -> Mounted:
    """Mount the pod's volumes. If they are not ready, an Event gives the reason and the containers must wait."""
    if context.volumes is None or not pod["spec"].get("volumes"):
        return READY
    return await context.volumes.mount(pod, ips, wake)


async def announce(context: AgentContext, pod: Obj) -> None:
    """Give a pod without volumes its directory in the kubelet's layout. A backup agent expects one for every pod."""
    if context.volumes is not None:
        await context.volumes.layout.add(pod)


async def container_mounts(context: AgentContext, pod: Obj, container: Obj, env: Mapping[str, str]) -> Sequence[Mount]:
    """Return what a container mounts. Raises RuntimeDriverError whose reason is shown as waiting."""
    if context.volumes is not None and (container.get("volumeMounts") or container.get("volumeDevices")):
        await context.volumes.confirm_grants(pod)
    if context.volumes is None or not container.get("volumeMounts"):
        return ()
    return await context.volumes.container_mounts(pod, container, env)


def container_devices(context: AgentContext, pod: Obj, container: Obj) -> Sequence[Device]:
    """Return the block volumes that a container gets. Raises RuntimeDriverError whose reason is shown as waiting."""
    if context.volumes is None or not container.get("volumeDevices"):
        return ()
    return context.volumes.container_devices(pod, container)


async def uploads(context: AgentContext, pod: Obj, wake: Callable[[], None]) -> Uploads:
    """Return the files that the pod may have written, and that their server lacks. `wake` is called at a change."""
    names = writable_claims(pod)
    if context.volumes is None or not names:
        return Uploads()
    return await context.volumes.uploads.at_end(pod, names, wake)


async def unmount(context: AgentContext, pod: Obj) -> None:
    """Remove the pod's volumes, also when they were never mounted.

    Raises VolumeDriverError for what is still in use.
    """
    if context.volumes is not None:
        await context.volumes.unmount(pod["metadata"]["uid"])
    if image_volumes(pod):
        await context.image_copies.release(pod["metadata"]["uid"])
