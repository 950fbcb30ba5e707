"""`/v2/_imported`: the imported images. Every node polls it, so it needs only the cache, and not the registry."""

from typing import Any

from windlass import Attributes, Obj, ObjView
from windlass.objects import annotations_of
from windlass.plugin.apiserver import ServerContext
from windlass_images.imported.names import IMPORTED_NAME, NAMESPACE, TOMBSTONE, platform_of, repository_of
from windlass_images.references import PUSHED_IMAGES
from windlass_images.server.nodes import is_node


def imported_name(record: ObjView) -> str:
    """Return the name of the imported image of which a PushedImage is a tag, or ''."""
    name = annotations_of(record).get(IMPORTED_NAME, "")
    spec = record["spec"]
    is_in_place = record["metadata"]["namespace"] == NAMESPACE and spec["repository"] == repository_of(name)
    return name if is_in_place and spec.get("tag") else ""


class ImportList:
    """The Falcon resource."""

    authorizes_requests = True

    def __init__(self, server: ServerContext) -> None:
        self._server = server

    async def on_get(self, req: Any, resp: Any) -> None:
        """Respond with all imports, or with that of the parameter `name`."""
        user = req.context.user
        if not is_node(user):
            group, version, plural, _ = PUSHED_IMAGES
            self._server.authorize(Attributes(user, "list", group, version, plural, "", NAMESPACE))
        wanted = req.get_param("name")
        items: dict[str, Obj] = {}
        for record in self._server.reader.list(PUSHED_IMAGES.qualified, NAMESPACE):
            name = imported_name(record)
            if not name or wanted not in (None, name):
                continue
            item = items.setdefault(name, {"name": name, "digests": {}, "tombstone": "", "sizeBytes": 0})
            spec = record["spec"]
            if spec["tag"] == TOMBSTONE:
                item["tombstone"] = spec["digest"]
            else:
                item["digests"][platform_of(spec["tag"])] = spec["digest"]
                item["sizeBytes"] += spec.get("sizeBytes", 0)
        resp.media = {"items": list(items.values())}
