"""Step: pull and unpack the images that a container mounts as volumes. Each is resolved once in a pod's life."""

import posixpath
from collections.abc import Awaitable, Mapping
from pathlib import Path

from windlass import Obj, RuntimeDriverError
from windlass.aio import shielded
from windlass.plugin.hostfs import beneath
from windlass.plugin.interfaces.runtime import Image, Mount, is_host_image
from windlass.plugin.interfaces.runtime_features import ImageUnpacking
from windlass_hostagent.pod_fields import image_volumes
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.steps.images import ensure_image
from windlass_hostagent.pods.steps.node_files import SIMULATED
from windlass_hostagent.pods.volumes.translate import CONFIG_ERROR, subpath_of


class VolumePullError(RuntimeDriverError):
    """The `image` of a volume could not be pulled."""

    def __init__(self, volume: str, image: str, cause: RuntimeDriverError) -> None:
        super().__init__(f'image volume "{volume}": {cause}', reason=cause.reason)
        self.image = image


async def ensure_image_volumes(context: AgentContext, pod: Obj, container: Obj, sandbox_id: str) -> dict[str, Path]:
    """Return the directory of each image volume of a container. Raises RuntimeDriverError."""
    uid = pod["metadata"]["uid"]
    directories: dict[str, Path] = {}
    for volume in image_volumes(pod):
        if all(mount["name"] != volume for mount in container.get("volumeMounts") or ()):
            continue
        if context.runtime_name == SIMULATED:
            await _pull(context, pod, container, volume)
            continue
        async with context.image_copies.lock(uid):  # all containers must get the same version
            known = context.image_copies.find(uid, volume)
            directories[volume] = known or await _provide(context, pod, container, volume, sandbox_id)
    return directories


async def _pull(context: AgentContext, pod: Obj, container: Obj, volume: str) -> Image | None:
    source = image_volumes(pod)[volume]
    wanted = {"name": container["name"], "image": source["reference"], "imagePullPolicy": source.get("pullPolicy")}
    try:
        _, image = await ensure_image(context, pod, wanted, is_restart=False)
    except RuntimeDriverError as error:
        raise VolumePullError(volume, source["reference"], error) from error
    return image


async def _provide(context: AgentContext, pod: Obj, container: Obj, volume: str, sandbox_id: str) -> Path:
    def failure(problem: str, reason: str = CONFIG_ERROR) -> RuntimeDriverError:
        message = f'image volume "{volume}": {problem}'
        context.event(pod, "Warning", "Failed", f"Error: {message}", container["name"])
        return RuntimeDriverError(message, reason=reason)

    runtime = context.runtime
    if not isinstance(runtime, ImageUnpacking):
        raise failure(f"the runtime {context.runtime_name} does not support image volumes; use another node")
    if is_host_image(image_volumes(pod)[volume]["reference"]):
        raise failure("the image `host` cannot be a volume; use a hostPath volume")
    image = await _pull(context, pod, container, volume)
    if image is None:
        raise failure("the image was removed after its pull")

    def unpack(directory: str) -> Awaitable[None]:
        return runtime.unpack_image(image.id, directory, sandbox_id)

    try:
        with context.starts.aside(pod):
            # A cancellation would not stop the thread that writes the files.
            return await shielded(context.image_copies.provide(pod["metadata"]["uid"], volume, image.id, unpack))
    except (RuntimeDriverError, OSError) as error:
        raise failure(f"cannot unpack the image: {error}", "CreateContainerError") from error


def image_mounts(container: Obj, directories: Mapping[str, Path], env: Mapping[str, str]) -> list[Mount]:
    """Return a container's mounts of image volumes, which are always read-only. Raises RuntimeDriverError."""
    return [
        Mount(
            _source(directories[mount["name"]], mount["name"], subpath_of(mount, env)),
            posixpath.join("/", mount["mountPath"]),
            readonly=True,
            selinux_relabel="shared",
        )
        for mount in container.get("volumeMounts") or ()
        if mount["name"] in directories
    ]


def _source(directory: Path, volume: str, subpath: str) -> str:
    """Resolve a subPath. Nothing writes to the directory, so the result stays inside it without a mount of its own."""
    if not subpath:
        return str(directory)
    try:
        with beneath.opened(str(directory), subpath) as descriptor:
            return str(Path(f"/proc/self/fd/{descriptor}").readlink())
    except OSError as error:
        raise RuntimeDriverError(f'image volume "{volume}": subPath {error.strerror}', reason=CONFIG_ERROR) from error
