"""The annotation `windlass.dev/image-ids`, with which a pod keeps its image after the tag has moved to another one."""

import re

from windlass import Obj
from windlass.apimachinery.meta import annotations_of
from windlass.plugin.interfaces.runtime import Image
from windlass_hostagent.pods.context import AgentContext

IMAGE_IDS = "windlass.dev/image-ids"
_ID = re.compile(r"sha256:[0-9a-f]{64}")
_DEFAULT_OR_VERSION = re.compile(r"^(docker\.io/)?(library/)?|(:[^:/@]+)?(@.*)?$")


async def earlier_image(context: AgentContext, pod: Obj, container: Obj) -> Image | None:
    """Return the image that a pod has pinned, or None if the container's `image` is to be used."""
    name = container["image"]
    pins = dict(entry.partition("=")[::2] for entry in annotations_of(pod).get(IMAGE_IDS, "").split())
    wanted = pins.get(name, "")
    if not _ID.fullmatch(wanted):
        return None
    current = await context.images.status(name)
    if current is not None and current.id == wanted:
        return None
    found = await context.images.status(wanted)
    # Admission has checked only the name, so the annotation must not select the image of another repository.
    if found is not None and (not found.repo_tags or _repository(name) in map(_repository, found.repo_tags)):
        return found
    if current is not None:
        message = f'This node does not have the version {wanted[:19]} of image "{name}", so it runs {current.id[:19]}'
        context.event(pod, "Warning", "ImageDiffers", message, container["name"])
    return None


def _repository(name: str) -> str:
    return _DEFAULT_OR_VERSION.sub("", name)
