"""What a node may read: the images that the pods on it name, in their own namespace, and the imported ones."""

from collections.abc import Iterator

from windlass import UserInfo
from windlass.objects import annotations_of
from windlass.plugin.interfaces.authn import NODE_PREFIX
from windlass_images.imported.names import is_imported
from windlass_images.references import PushedReference
from windlass_images.server.repositories import Repositories

MIRROR = "kubernetes.io/config.mirror"
CONTAINERS = ("initContainers", "containers", "ephemeralContainers")


async def node_needs(repositories: Repositories, node: UserInfo, wanted: PushedReference) -> bool:
    """Return whether a pod of a node needs a tag, a manifest or a blob."""
    if is_imported(wanted):  # the other images of that namespace share its directory of blobs
        return any(wanted.digest in record["spec"]["blobs"] for record in await repositories.records(wanted.name))
    named = {
        reference
        for reference in _references_on(repositories, node.name.removeprefix(NODE_PREFIX))
        if (reference.namespace, reference.name) == (wanted.namespace, wanted.name)
    }
    if wanted in named:
        return True
    for reference in named:
        record = await repositories.record(reference)
        if record is not None and wanted.digest in record["spec"]["blobs"]:
            return True
    return False


def _references_on(repositories: Repositories, node_name: str) -> Iterator[PushedReference]:
    for pod in repositories.server.reader.list("pods", repositories.namespace, f"spec.nodeName={node_name}"):
        if MIRROR in annotations_of(pod):  # a node can create such a pod in any namespace
            continue
        for field in CONTAINERS:
            images = (container.get("image", "") for container in pod["spec"].get(field) or ())
            yield from filter(None, map(PushedReference.parse, images))
        mounted = ((volume.get("image") or {}).get("reference", "") for volume in pod["spec"].get("volumes") or ())
        yield from filter(None, map(PushedReference.parse, mounted))
