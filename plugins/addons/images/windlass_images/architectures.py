"""The architectures of the cluster's nodes, and whether they can run an image."""

import asyncio

import orjson

from windlass import ApiError, ForbiddenError, NotFoundError
from windlass.apis.resources import NODES
from windlass.client import Client
from windlass_images.image import Image
from windlass_oci import platforms

ARCHITECTURE_LABEL = "kubernetes.io/arch"


async def node_architectures(client: Client, selector: str = "") -> list[str]:
    """Return the architecture of each Node, or the API server's if the user may not list Nodes. Raises ApiError."""
    try:
        nodes = await client.list(NODES, label_selector=selector, metadata_only=True)
    except (ForbiddenError, NotFoundError):
        platform = str(orjson.loads((await client.raw("GET", "/version")).body).get("platform", ""))
        return [platform.removeprefix("linux/")] if platform else []
    labels = [node["metadata"].get("labels") or {} for node in nodes["items"]]
    return sorted(found[ARCHITECTURE_LABEL] for found in labels if ARCHITECTURE_LABEL in found)


async def platform_warning(client: Client, name: str, image: Image) -> str:
    """Return a warning if some nodes cannot run an image, or ''."""
    config = orjson.loads(await asyncio.to_thread(image.blobs[0].path.read_bytes))
    try:
        present = set(await node_architectures(client))
    except ApiError:  # the push has succeeded
        return ""
    matching = sorted(architecture for architecture in present if platforms.runs_on(config, architecture))
    if matching and len(matching) < len(present):
        selector = f"`nodeSelector: {{{ARCHITECTURE_LABEL}: {matching[0]}}}`"
        return f"only the {matching[0]} nodes can run {name}; give its pods {selector}"
    return platforms.no_node_warning(name, [config], present)
