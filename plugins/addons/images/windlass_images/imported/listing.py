"""Reads which images the cluster has imported."""

from dataclasses import dataclass

import orjson

from windlass import NotFoundError
from windlass.client import HttpRequest, Transport
from windlass_images.imported.names import LIST_PATH
from windlass_images.remote import send

NOT_KEPT = "the cluster does not keep imported images: unblock its plugin windlass-images"


@dataclass(frozen=True, slots=True)
class StoredImport:
    """The manifests of one name. `digests` has them by platform. `tombstone` is that of its last deletion, or ''."""

    name: str
    digests: dict[str, str]
    tombstone: str


async def list_imports(transport: Transport, name: str = "") -> list[StoredImport]:
    """Return all imports, or that of a normalized name. Raises ApiError: NotFoundError if the cluster keeps none."""
    try:
        response = await send(transport, HttpRequest("GET", LIST_PATH, [("name", name)] if name else []))
    except NotFoundError:
        raise NotFoundError(NOT_KEPT) from None
    items = orjson.loads(response.body)["items"]
    return [StoredImport(item["name"], item["digests"], item["tombstone"]) for item in items]
