"""Deletes an imported image from the cluster and from its nodes."""

import asyncio
import json
import re
import tempfile
import uuid
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path
from urllib.parse import quote

from windlass import ApiError, ConflictError, NotFoundError, Obj
from windlass.aio import every
from windlass.apis.resources import NODES
from windlass.client import Client, HttpRequest, error_of
from windlass_images.image import Blob, Image, canonical_json
from windlass_images.imported.listing import list_imports
from windlass_images.imported.names import NAMESPACE, TOMBSTONE, repository_of
from windlass_images.imported.storing import delete_platform, with_name
from windlass_images.pushing import push_image
from windlass_images.workloads import WORKLOADS, list_releases
from windlass_oci.content import normal_name

IMAGE_FIELD = re.compile(r'"(?:image|reference)":\s*"([^"]+)"')
NODE_SECONDS = 60.0
PARALLEL_NODES = 16


async def delete_import(client: Client, name: str, *, force: bool, later: Collection[str] = ()) -> list[str]:
    """Delete an image, and return a warning for each node that may still have it. Raises ApiError.

    `later` has the names that the caller deletes next. An image that only waits for those needs no warning.
    """
    name = normal_name(name)
    stored = [platform for found in await list_imports(client.transport, name) for platform in found.digests]
    if not force and name in await _used_names(client):
        raise ConflictError(f"a workload, an old revision or a release uses {name}; to delete it anyway, pass --force")
    if stored:
        await _leave_tombstone(client, name)
    for platform in stored:
        await delete_platform(client, name, platform)
    holders, errors = await _delete_on_nodes(client, name)
    if not stored and errors:  # it may have been imported with `--node`
        await _leave_tombstone(client, name)
    if not (stored or holders or errors):
        raise NotFoundError(f"no image {name} was imported; `windlass images list --imported` shows the names")
    warnings = [f"{error}; the node deletes the image when it is back" for error in errors]
    for node, result in sorted(holders.items()):
        if _is_kept(result, {normal_name(other) for other in later}):
            warnings.append(f"node {node} keeps {name} in its runtime, because {result['keptBecause']}")
    return warnings


def _is_kept(result: Obj, later: set[str]) -> bool:
    other_names = result.get("otherNames")
    if other_names:
        return not later.issuperset(other_names)
    return bool(result.get("keptBecause"))


async def _used_names(client: Client) -> set[str]:
    names: set[str] = set()
    for prefix, plurals in WORKLOADS.items():
        for plural in plurals:
            with suppress(NotFoundError):  # the kind's plugin is blocked
                listed = await client.raw("GET", f"{prefix}/{plural}")
                names.update(map(normal_name, IMAGE_FIELD.findall(listed.body.decode())))
    with suppress(NotFoundError):
        for release in await list_releases(client):
            names.update(map(normal_name, release["spec"].get("images") or ()))
    return names


async def _leave_tombstone(client: Client, name: str) -> None:
    """Push an empty image. Its digest is new, so that nodes can tell this deletion from an earlier one."""
    with tempfile.TemporaryDirectory() as scratch:
        config = await asyncio.to_thread(Blob.stored, canonical_json({"deletion": uuid.uuid4().hex}), Path(scratch))
        await push_image(client, NAMESPACE, repository_of(name), with_name(Image.of(config, []), name), tag=TOMBSTONE)


async def _delete_on_nodes(client: Client, name: str) -> tuple[dict[str, Obj], list[str]]:
    """Return the responses of the nodes that had the image, and the errors of those that did not respond."""
    holders: dict[str, Obj] = {}
    errors: list[str] = []
    slots = asyncio.Semaphore(PARALLEL_NODES)

    async def delete_on(node: str) -> None:
        path = f"/api/v1/nodes/{quote(node, safe='')}/proxy/images/import"
        try:
            async with slots, asyncio.timeout(NODE_SECONDS):
                response = await client.transport.request(HttpRequest("DELETE", path, [("name", name)]))
        except (ApiError, TimeoutError) as error:
            errors.append(f"{node}: {str(error) or 'no response'}")
            return
        if response.status < 300:
            holders[node] = json.loads(response.body)
        elif response.status in (401, 403):
            raise error_of(response)
        elif response.status != 404:  # otherwise the Node was deleted meanwhile
            errors.append(f"{node}: {error_of(response)}")

    nodes = await client.list(NODES, metadata_only=True)
    await every(*(delete_on(node["metadata"]["name"]) for node in nodes["items"]))
    return holders, sorted(errors)
